#include "peer/executor/checks/drift/files.h"

#include <fnmatch.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/process.h"
#include "peer/executor/checks/drift/blame.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/host/kubeadm/config/edits.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"

#define STORE      "known-good.json" /* {PATH: copy} */
#define COMPLETE   "complete"        /* a key in it, from the first passed health check on */
#define ONSETS     "onsets"          /* a key in it: see blame.h */
#define TRIED      "tried"           /* a key in it: {PATH: an edit that has run only during a fault} */
#define RECOVERED  "recovered_s"     /* a key in it: when the last fault ended */
#define STABLE_S   60                /* a program has run for so long with an edit … */
#define DATA_S     10                /* … or so long, if the old copy would bring back old data */
#define PROBED_S   360               /* … or so long, if a changed probe may still kill it */
#define ETC        "/etc/kubernetes"
#define KUBELET    "/var/lib/kubelet"
#define UNITS      "/lib/systemd/system"
#define OWN_UNITS  "/etc/systemd/system"
#define PLANE      "@(etcd|kube-apiserver|kube-controller-manager|kube-scheduler)"
#define PAIR(name) name ".crt " name ".key "

enum {
    NEEDED = 1 << 0, /* once it exists; other files may be deleted on purpose */
    OF_NODE = 1 << 1,
    OF_MASTER = 1 << 2,
    RELOADED = 1 << 3, /* a change needs no restart of the program to be verified */
    OFFLINE = 1 << 4,  /* the user may keep it elsewhere, so its deletion alone is an edit */
};

static const struct tracked {
    const char *directory;
    const char *names; /* separated by spaces; may be patterns, unless it is OF_NODE or OF_MASTER */
    const char *program;
    unsigned flags;
} tracked[] = {
    {KUBE_PKI, "ca.key", "kube-controller-manager", OF_MASTER | RELOADED | OFFLINE},
    {KUBE_PKI, "ca.crt", "kubelet", OF_NODE | RELOADED},
    {KUBE_PKI,
     PAIR("front-proxy-ca") PAIR("etcd/ca") PAIR("apiserver") PAIR("apiserver-kubelet-client")
         PAIR("apiserver-etcd-client") PAIR("front-proxy-client"),
     "kube-apiserver", OF_MASTER | RELOADED},
    {KUBE_PKI, "sa.key sa.pub", "kube-apiserver", OF_MASTER},
    {ETCD_PKI, PAIR("server") PAIR("peer") PAIR("healthcheck-client"), "etcd", OF_MASTER | RELOADED},
    {ETC, "admin.conf", "kube-apiserver", OF_MASTER | RELOADED},
    {ETC, "super-admin.conf", "", RELOADED},
    {ETC, "manifests/etcd.yaml", "etcd", OF_MASTER},
    {ETC, "manifests/kube-apiserver.yaml", "kube-apiserver", OF_MASTER},
    {ETC, "controller-manager.conf manifests/kube-controller-manager.yaml", "kube-controller-manager",
     OF_MASTER},
    {ETC, "scheduler.conf manifests/kube-scheduler.yaml", "kube-scheduler", OF_MASTER},
    {ETC, "kubelet.conf", "kubelet", OF_NODE},
    {KUBELET, "config.yaml kubeadm-flags.env", "kubelet", OF_NODE},
    {KUBELET, "instance-config.yaml", "", NEEDED | RELOADED},
    {KUBELET "/pki", "kubelet-client-current.pem", "kubelet", OF_NODE | RELOADED},
    {KUBELET "/pki", PAIR("kubelet") "kubelet-server-current.pem", "kubelet", RELOADED},
    {"/etc/default", "kubelet", "kubelet", 0},
    {"/etc/sysconfig", "kubelet", "kubelet", 0},
    {UNITS, "kubelet.service", "kubelet", NEEDED},
    {UNITS "/kubelet.service.d", "10-kubeadm.conf", "kubelet", NEEDED},
    {OWN_UNITS, "kubelet.service", "kubelet", 0},
    {OWN_UNITS "/kubelet.service.d", "20-kpeer-host.conf", "kubelet", NEEDED | RELOADED},
    {OWN_UNITS "/kubelet.service.d", "!(20-kpeer-@(endpoint|members|defaults|shutdown)).conf", "kubelet", 0},
    {UNITS, "containerd.service", "containerd", NEEDED},
    {OWN_UNITS "/containerd.service.d", "*.conf", "containerd", 0},
    {"/etc/containerd", "config.toml", "containerd", NEEDED},
    {"/etc", "crictl.yaml", "", RELOADED},
    {"/etc/cni/net.d", "10-flannel.conflist", "", RELOADED},
};

struct scan {
    const struct exec_ctx *ctx;
    enum drift_scope scope;
    json_t *copies, *changes;
};

/* Without "text" if the file is not text. NULL: it does not exist. */
static json_t *read_copy(const char *path, struct stat *status)
{
    cleanup_text char *text = NULL;
    char link[PATH_MAX] = "";
    size_t n = 0;

    if (stat(path, status) != 0 || S_ISCHR(status->st_mode)) /* a masked unit */
        return NULL;
    bool is_text = file_read(path, DRIFT_FILE_MAX, &text, &n, NULL) == 0 && strlen(text) == n;
    return json_pack("{s:o*, s:i, s:s*}", "text", is_text ? json_string(text) : NULL, "mode",
                     (int)(status->st_mode & ACCESSPERMS), "link",
                     readlink(path, link, sizeof link - 1) > 0 ? link : NULL);
}

static const char *judge_copy(const struct scan *s, const char *path, const json_t *now, const json_t *last,
                              bool needed)
{
    const char *text = jpath_text_or_null(now, "text");

    if (now && !text)
        return "is unreadable";
    if (!now || !*text)
        return !needed ? NULL : now ? "is empty" : "is missing";
    return drift_find_fault(s->ctx, path, text, jpath_text(last, "text"));
}

static void scan_file(const struct scan *s, const struct tracked *row, const char *path)
{
    struct stat status = {0};
    json_auto_t *now = read_copy(exec_at(s->ctx, path), &status);
    json_t *saved = json_object_get(s->copies, path);
    json_t *tried = json_object_get(json_object_get(s->copies, TRIED), path);
    bool is_offline = !now && row->flags & OFFLINE && files_exists(s->ctx, KUBE_CA_CERT);
    bool expected = !is_offline && s->scope != DRIFT_SAVED && row->flags & (OF_NODE | OF_MASTER);
    bool needed = !is_offline && row->flags & (NEEDED | OF_NODE | OF_MASTER);

    if (json_equal(now, saved) || (!now && !saved && !expected) || jpath_find(s->changes, "path", path))
        return;
    const char *fault = judge_copy(s, path, now, tried ? tried : saved, needed);
    if (tried && !json_equal(now, tried))
        saved = tried;
    if (fault && !saved && !expected)
        return;
    if (!now)
        (void)stat(exec_at(s->ctx, row->directory), &status);
    if (row->names && drift_is_outdated(s->ctx, path, jpath_text(saved, "text")))
        saved = NULL;
    bool is_new = !needed && row->names && json_object_get(s->copies, COMPLETE);
    json_array_append_new(s->changes, json_pack("{s:s, s:s, s:s*, s:I, s:o*, s:O*, s:b, s:b}", "path", path,
                                                "program", row->program, "fault", fault, "changed_s",
                                                (json_int_t)status.st_ctime, "saved",
                                                saved    ? json_incref(saved)
                                                : is_new ? json_object()
                                                         : NULL,
                                                "now", now, "reloaded", !is_offline && row->flags & RELOADED,
                                                "tried", json_equal(now, tried)));
}

static void scan_pattern(const struct scan *s, const struct tracked *row, const char *pattern)
{
    cleanup_list struct file_list found = file_list(exec_at(s->ctx, row->directory), pattern);

    for (size_t i = 0; i < found.count; i++)
        scan_file(s, row, TEXTF("%s/%s", row->directory, found.of[i].name));
    json_each_key (path, s->copies)
        if (fnmatch(TEXTF("%s/%s", row->directory, pattern), path, FNM_EXTMATCH) == 0)
            scan_file(s, row, path);
}

static json_t *scan_files(const struct exec_ctx *ctx, enum drift_scope scope, json_t *copies)
{
    static const struct tracked mounted = {ETC, NULL, "kube-apiserver", 0};
    const struct scan s = {ctx, scope, copies, json_array()};
    json_auto_t *custom = NULL;
    char name[NAME_MAX];

    for (const struct tracked *row = tracked; row < tracked + COUNT_OF(tracked); row++)
        for (const char *rest = row->names; text_next_word(&rest, " ", name, sizeof name);)
            if (strpbrk(name, "*("))
                scan_pattern(&s, row, name);
            else if (scope != DRIFT_WORKER || !(row->flags & OF_MASTER))
                scan_file(&s, row, TEXTF("%s/%s", row->directory, name));
    cleanup_text char *manifest = files_text_up_to(ctx, COMPONENT_MANIFEST("kube-apiserver"), DRIFT_FILE_MAX);
    (void)custom_load(ctx, &custom, NULL);
    json_each_key (path, json_object_get(custom, "files")) {
        struct tracked row = mounted;

        row.flags = !manifest || strstr(manifest, path) ? NEEDED : 0;
        cleanup_text char *text = files_text_up_to(ctx, path, DRIFT_FILE_MAX);
        if (text && strstr(text, "EncryptionConfiguration")) { /* never reverted: a new key may be in use */
            row.program = "";
            row.flags |= RELOADED;
        }
        scan_file(&s, &row, path);
    }
    return s.changes;
}

static json_t *load_copies(const struct exec_ctx *ctx)
{
    cleanup_text char *text = file_text(FILES_STATE(ctx, STORE), (size_t)CUSTOM_ENCODED_MAX);
    json_t *copies = text ? json_loads(text, 0, NULL) : NULL;

    return copies ? copies : json_object();
}

static int store_copies(const struct exec_ctx *ctx, const json_t *copies, struct err *err)
{
    cleanup_text char *text = json_dumps(copies, JSON_COMPACT);

    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    return ctx->dry_run ? 0 : file_put_text(FILES_STATE(ctx, STORE), text, 0600, err);
}

json_t *drift_list_files(const struct exec_ctx *ctx, enum drift_scope scope)
{
    json_auto_t *copies = load_copies(ctx);

    return scan_files(ctx, scope, copies);
}

bool drift_is_offline_key(const json_t *change)
{
    return jpath_is(change, "path", KUBE_PKI "/ca.key") && !json_object_get(change, "now");
}

json_t *drift_load_onsets(const struct exec_ctx *ctx)
{
    json_auto_t *copies = load_copies(ctx);

    return json_incref(json_object_get(copies, ONSETS));
}

static time_t choose_trial_s(const json_t *change)
{
    static const char *const fields[] = {"spec.containers.0.livenessProbe.httpGet",
                                         "spec.containers.0.startupProbe.httpGet"};
    const char *before = jpath_text(change, "saved.text"), *after = jpath_text(change, "now.text");
    json_auto_t *old_pod = NULL, *new_pod = NULL;

    if (blame_changes_data(change))
        return DATA_S;
    (void)yamljson_load_first(before, strlen(before), &old_pod, NULL);
    (void)yamljson_load_first(after, strlen(after), &new_pod, NULL);
    for (size_t i = 0; i < COUNT_OF(fields); i++)
        if (jpath_at(new_pod, fields[i]) &&
            !json_equal(jpath_at(old_pod, fields[i]), jpath_at(new_pod, fields[i])))
            return PROBED_S;
    return STABLE_S;
}

static bool is_proven(const struct exec_ctx *ctx, const json_t *copies, const json_t *change,
                      bool is_verified)
{
    enum probe_id fault = blame_find_fault(json_object_get(copies, ONSETS), change);

    if (fault != PROBE_NONE &&
        (fault == blame_check_of(jpath_text(change, "program")) || !blame_changes_data(change)))
        return false;
    if (text_after(jpath_text(change, "path"), "/etc/cni/") && jpath_at(change, "saved.text"))
        return jpath_number(change, "changed_s") + STABLE_S <= time(NULL); /* only a new pod reads it */
    if (jpath_flag(change, "reloaded") || (is_verified && !json_object_get(change, "saved")))
        return true;
    time_t started = is_verified ? process_started(ctx, jpath_text(change, "program")) : 0;
    return started && started >= jpath_number(change, "changed_s") &&
           started + choose_trial_s(change) <= time(NULL);
}

/* Returns whether a fault lasts, or has ended so recently that a second one may not have shown yet. */
static bool record_faults(json_t *copies, const struct step_result *health, const json_t *changes)
{
    json_t *before = json_object_get(copies, ONSETS), *onsets = blame_update(before, health, changes);
    bool has_fault = json_object_size(onsets) > 0;

    if (!has_fault && json_object_size(before))
        json_object_set_new(copies, RECOVERED, json_integer(time(NULL)));
    json_object_set_new(copies, ONSETS, onsets);
    return has_fault || llabs(time(NULL) - jpath_number(copies, RECOVERED)) < STABLE_S;
}

/* A key is checked against its certificate, and the old copy of some manifests would bring back old data. */
static bool needs_earlier_copy(const json_t *change)
{
    return json_object_get(change, "saved") && !strstr(jpath_text(change, "path"), "/pki/") &&
           !blame_changes_data(change);
}

/* Saves the files that a health check has verified, or without one those that have changed since `since`.
 * Without the right CA, the checks of the other files may be wrong. */
static void save_changes(const struct exec_ctx *ctx, time_t since, const struct step_result *health,
                         bool is_verified)
{
    json_auto_t *copies = load_copies(ctx), *before = json_copy(copies);
    json_auto_t *changes = scan_files(ctx, DRIFT_SAVED, copies);
    json_auto_t *tried = json_object();
    bool is_unsettled = health && record_faults(copies, health, changes), is_complete = is_verified;

    json_each (change, changes) {
        const char *path = jpath_text(change, "path");
        bool is_new_key = !json_object_get(change, "saved") && text_after(path, KUBE_PKI);

        if (json_object_get(change, "fault") && strstr(path, "ca.crt"))
            return;
        if (json_object_get(change, "fault") ||
            !(is_new_key ||
              (health ? is_proven(ctx, copies, change, is_verified)
                      : jpath_number(change, "changed_s") >= since && !drift_is_offline_key(change)))) {
            is_complete = false;
            json_object_set(tried, path, json_object_get(json_object_get(copies, TRIED), path));
            continue;
        }
        json_t *target = is_unsettled && needs_earlier_copy(change) ? tried : copies;
        json_object_del(target, path);
        json_object_set(target, path, json_object_get(change, "now"));
    }
    json_object_set(copies, TRIED, tried);
    if (is_complete)
        json_object_set(copies, COMPLETE, json_true());
    if (!json_equal(copies, before) && files_exists(ctx, KUBE_KUBELET))
        (void)store_copies(ctx, copies, NULL); /* the next check tries again */
}

int drift_supply_copy(const struct exec_ctx *ctx, const char *path, const char *source, struct err *err)
{
    json_auto_t *copies = load_copies(ctx);

    if (!json_object_get(copies, path))
        json_object_set_new(copies, path, read_copy(source, &(struct stat){0}));
    return store_copies(ctx, copies, err);
}

void drift_save_since(const struct exec_ctx *ctx, time_t since)
{
    save_changes(ctx, since, NULL, false);
}

void drift_save_proven(const struct exec_ctx *ctx, const struct step_result *result, bool is_verified)
{
    save_changes(ctx, 0, result, is_verified);
}

void drift_forget_files(const struct exec_ctx *ctx)
{
    if (!ctx->dry_run)
        (void)file_remove(FILES_STATE(ctx, STORE), NULL);
}

/* A running etcd keeps its files open, and does not notice. */
static bool has_etcd_lost_files(const struct exec_ctx *ctx)
{
    json_auto_t *lost = etcd_list_deleted(ctx), *pod = NULL;

    if (!files_lexists(ctx, ETCD_DATA "/member"))
        (void)files_load(ctx, COMPONENT_MANIFEST("etcd"), &pod, NULL);
    return json_object_size(lost) ||
           (strcmp(EDITS_HOST_VALUE(pod, "data-dir"), ETCD_DATA) == 0 && process_find(ctx, "etcd", ETCD_PKI));
}

/* Only the kubelet can validate its configuration. */
static void warn_of_untested(const struct exec_ctx *ctx, const json_t *changes, struct step_result *result)
{
    const json_t *edit = jpath_find(changes, "path", KUBELET "/config.yaml");
    time_t changed = jpath_number(edit, "changed_s");
    time_t started = json_object_get(edit, "saved") ? process_started(ctx, "kubelet") : 0;

    if (started && started < changed && changed + STABLE_S < time(NULL))
        probe_add(result, probe_finding(
                              PROBE_FILES, FINDING_WARN,
                              KUBELET "/config.yaml was edited, and the kubelet has not started with it yet",
                              "test it before the next reboot does: `sudo systemctl restart kubelet`"));
}

/* The kubelet reads every file there whose name does not start with a dot. */
static bool warn_of_copy(const struct exec_ctx *ctx, struct step_result *result)
{
    cleanup_list struct file_list others = file_list(exec_at(ctx, ETC "/manifests"), "!(.*|" PLANE ".yaml)");

    for (size_t i = 0; i < others.count; i++) {
        const char *path = TEXTF(ETC "/manifests/%s", others.of[i].name);
        json_auto_t *pod = NULL;

        if (files_load(ctx, path, &pod, NULL) ||
            fnmatch(PLANE, jpath_text(pod, "metadata.name"), FNM_EXTMATCH))
            continue;
        probe_add(result,
                  probe_finding(
                      PROBE_FILES, FINDING_WARN,
                      TEXTF("the kubelet also reads %s, so edits of the original may have no effect", path),
                      "move that copy out of " ETC "/manifests"));
        return true;
    }
    return false;
}

void drift_check_files(struct exec_ctx *ctx, struct step_result *result)
{
    json_auto_t *changes = drift_list_files(ctx, DRIFT_SAVED);
    char text[sizeof result->findings[0].detail] = "";
    size_t count = 0;

    json_each (change, changes) {
        if (jpath_number(change, "changed_s") > (json_int_t)result->health.changed_s)
            result->health.changed_s = (uint64_t)jpath_number(change, "changed_s");
        if (json_object_get(change, "fault") && count++ == 0)
            text_append(text, sizeof text, "", "%s %s", jpath_text(change, "path"),
                        jpath_text(change, "fault"));
    }
    if (count > 1)
        text_append(text, sizeof text, "; ", "%zu files are damaged", count);
    if (!count && files_exists(ctx, KUBE_ADMIN) && has_etcd_lost_files(ctx))
        mem_clip_words(text, sizeof text,
                       "files in " ETCD_DATA " were deleted or moved: do not restart etcd or this host");
    if (text[0])
        probe_add(result, probe_finding(PROBE_FILES, FINDING_RED, text, NULL));
    else if (drift_is_offline_key(json_array_get(changes, 0)))
        probe_add(result,
                  probe_finding(PROBE_FILES, FINDING_WARN,
                                KUBE_PKI
                                "/ca.key is gone, and the controller manager has not started without it yet",
                                "copy it back; or to keep it offline, remove the --cluster-signing flags "
                                "from kube-controller-manager.yaml"));
    else if (!warn_of_copy(ctx, result))
        warn_of_untested(ctx, changes, result);
}
