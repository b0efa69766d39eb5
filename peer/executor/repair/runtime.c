/* containerd's state. Its databases and directories refer to each other, so they are only replaced together.
 */
#include <errno.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/space.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/checks/drift/set_aside.h"
#include "peer/executor/checks/drift/snapshots.h"
#include "peer/executor/checks/drift/state.h"
#include "peer/executor/base/formats/parse_toml.h"
#include "peer/executor/host/images/images.h"
#include "peer/executor/host/images/loaded/salvage.h"
#include "peer/executor/host/images/loaded/install.h"
#include "peer/executor/host/images/parse_images.h"
#include "peer/executor/kube/last_words.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/host/node/services.h"
#include "peer/executor/cluster/power/power.h"
#include "peer/executor/repair/node.h"
#include "peer/executor/repair/parts.h"
#include "peer/executor/base/system/unit.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define UNIT       "containerd"
#define SOCKET     "/run/containerd/containerd.sock"
#define TRIAL      "/run/kpeer-containerd"
#define TASKS      "io.containerd.runtime.v2.task"
#define MARK(ctx)  FILES_STATE(ctx, "runtime-reset") /* exists while the state is being replaced */
#define AGAIN      ", then: `sudo kpeer repair`"
#define CALL_MS    30000
#define START_S    120
#define SETTLE_MS  2000
#define INODES_MIN 10000
#define EXPANSION  3 /* of a layer that is imported and unpacked */

struct daemon {
    struct repair *r;
    struct exec_ctx *ctx;
    char root[EXECUTOR_PATH_BYTES], pause[REFERENCE_BYTES];
    bool overlay; /* it uses the default snapshotter */
};

/* False: another runtime, an invalid configuration, or flags that may override it. */
static bool open_daemon(struct repair *r, struct daemon *d)
{
    *d = (struct daemon){r, r->ctx, .overlay = true};
    if (strcmp(services_runtime(r->ctx), UNIT) != 0 ||
        (files_exists(r->ctx, SOCKET) && !*kubeadm_cri_socket(r->ctx)))
        return false; /* the latter: an old kubelet uses Docker */
    cleanup_free char *command = unit_command(r->ctx, UNIT);
    cleanup_free char *config =
        exec_output(r->ctx, (const char *const[]){UNIT, "config", "dump", NULL}, CALL_MS, false);
    if (!config || !command || strstr(command, "-root") || strstr(command, "-c"))
        return false;
    for (struct text_lines l = {.rest = config}; text_next_line(&l);) {
        const char *value = text_after(l.line, "snapshotter = ");
        d->overlay = d->overlay && (!value || strlen(value) == 2 || text_after(value + 1, "overlayfs"));
    }
    return parse_images_pinned(config, d->pause) && toml_get(config, "root", d->root, sizeof d->root);
}

/* KPEER_ESTATE: containerd runs without its CRI plugin. KPEER_ETIMEOUT: no answer yet. */
static int ask_cri(struct exec_ctx *ctx, const char *socket)
{
    const char *const argv[] = {"", "--runtime-endpoint", TEXTF("unix://%s", socket), "pods", "-q", NULL};
    cleanup_result struct spawn_result res = {0};
    int code = !files_exists(ctx, socket) ? KPEER_EIO : exec_ask(ctx, TOOL_CRICTL, argv, CALL_MS, &res, NULL);

    if (code == 0 || code == KPEER_ENOTFOUND) /* a host without crictl */
        return 0;
    return res.errout && strstr(res.errout, "Unimplemented") ? KPEER_ESTATE : KPEER_ETIMEOUT;
}

/* KPEER_ESTATE: it has failed. KPEER_ETIMEOUT: it may only be slow. */
static int start_daemon(struct repair *r, struct err *err)
{
    struct exec_ctx *ctx = r->ctx;
    struct waiting wait = waiting_begin(START_S);

    wait.hint = "wait until the host is less busy" AGAIN;
    int code = services_force_restart(r->ctx, UNIT);
    while (code != KPEER_EIO && services_runtime_accepts(ctx) &&
           (code = ask_cri(ctx, SOCKET)) == KPEER_ETIMEOUT)
        if (waiting_pause(ctx, &wait, err, "containerd is still starting"))
            return err->code;
    return code || !services_runtime_accepts(ctx) ? err_set(err, KPEER_ESTATE, "containerd does not start")
                                                  : 0;
}

/* ---- whether the state is at fault ---- */

struct trial {
    struct exec_ctx *ctx;
    const char *socket;
    int answer;
};

static int watch_trial(void *arg, pid_t group, uint64_t *end_ms, struct err *err)
{
    struct trial *t = arg;

    (void)group;
    (void)err;
    if (t->answer == KPEER_ETIMEOUT && (t->answer = ask_cri(t->ctx, t->socket)) != KPEER_ETIMEOUT)
        *end_ms = clock_ms();
    return 0;
}

/* Runs containerd without its unit, with its own state or an empty one. Errors as of start_daemon. */
static int try_daemon(const struct daemon *d, bool empty, struct err *err)
{
    const char *root = TEXTF("%s/kpeer-trial", d->root);
    struct trial t = {d->ctx, empty ? TRIAL "/socket" : SOCKET, KPEER_ETIMEOUT};
    const char *const argv[] = {UNIT,        "--log-level=warn", empty ? "--root" : NULL,
                                root,        "--state",          TRIAL,
                                "--address", t.socket,           NULL};
    const struct spawn_request request = {UNIT, argv, .timeout_ms = START_S * 1000, .look = watch_trial,
                                          .look_ctx = &t};
    cleanup_result struct spawn_result res = {0};
    char said[LAST_WORDS_BYTES];

    exec_say(d->ctx, "repair", -1, "trying containerd with %s state", empty ? "an empty" : "its own");
    int code = spawn_run(&request, &res, NULL);
    (void)file_remove_tree(root, true, NULL);
    (void)file_remove_tree(exec_at(d->ctx, TRIAL), true, NULL);
    last_words_of(res.errout ? res.errout : "", said);
    return t.answer ? err_set(err, code ? t.answer : KPEER_ESTATE, "containerd does not start: %s", said) : 0;
}

/* 0 only if containerd works with an empty state, and fails with its own. */
static int blame_state(const struct daemon *d, struct err *err)
{
    if (exec_systemctl(d->ctx, "stop", UNIT, err))
        return err->code;
    int with_empty = try_daemon(d, true, err);
    int code = with_empty ? with_empty : try_daemon(d, false, err);
    if (!with_empty && code == KPEER_ESTATE)
        return 0;
    (void)exec_systemctl(d->ctx, "start", UNIT, NULL);
    if (code == KPEER_ETIMEOUT)
        return err_hint(err, "wait until the host is less busy" AGAIN);
    if (code == 0)
        err_set(err, KPEER_EINVAL, "containerd works, but not as a service");
    err->code = KPEER_EINVAL;
    return err_hint(err, "correct %s" AGAIN,
                    code ? "/etc/containerd/config.toml" : "its unit (`systemctl cat containerd`)");
}

/* KPEER_EIO only if containerd answers with an error, or crashes. */
static int list_objects(const struct daemon *d, const char *kind, struct spawn_result *res)
{
    const char *const argv[] = {"",  "-n", "k8s.io", kind, "ls", strcmp(kind, "snapshots") ? "-q" : NULL,
                                NULL};
    int code = exec_ask(d->ctx, TOOL_CTR, argv, CALL_MS, res, NULL);

    return code == KPEER_EIO && (res->exit_status != 1 || strstr(res->errout, "deadline")) ? KPEER_ETIMEOUT
                                                                                           : code;
}

/* Of a containerd that runs. NULL: its state is consistent, or it is too busy to answer. */
static const char *find_damage(const struct daemon *d)
{
    cleanup_result struct spawn_result containers = {0};
    cleanup_result struct spawn_result snapshots = {0};
    char id[NAME_MAX];
    int balance = 0;

    if (state_database_is_lost(d->ctx))
        return "containerd's database was deleted or replaced";
    if (snapshots_are_lost(d->ctx))
        return SNAPSHOTS_LOST;
    int code = list_objects(d, "containers", &containers);
    if (code == 0 && (orphans_exist(d->ctx, containers.out) || state_has_lost_task(d->ctx)))
        return "containerd has lost track of running containers";
    if (code == 0 && d->overlay)
        code = list_objects(d, "snapshots", &snapshots);
    if (code || !d->overlay)
        return code == KPEER_EIO ? "containerd cannot read its database" : NULL;
    for (const char *at = containers.out; text_next_word(&at, TEXT_BLANKS, id, sizeof id);)
        balance += strstr(snapshots.out, id) ? 1 : -1;
    return balance < 0 || !strstr(snapshots.out, "sha256:") ? "containerd has lost its unpacked images"
                                                            : NULL;
}

/* ---- replacing the state ---- */

static int check_disk(const char *directory, struct err *err)
{
    cleanup_list struct file_list blobs = file_list(TEXTF("%s/" SALVAGE_BLOBS, directory), "*");
    const struct space_guard guard = space_guard_of(directory);
    struct statvfs fs;
    struct stat st;
    uint64_t bytes = 0;

    if (statvfs(directory, &fs))
        return 0;
    for (size_t i = 0; i < blobs.count; i++)
        bytes += stat(blobs.of[i].path, &st) ? 0 : (uint64_t)st.st_size;
    if (!(fs.f_flag & ST_RDONLY) && (!fs.f_files || fs.f_ffree > INODES_MIN))
        return space_check(&guard, EXPANSION * bytes, err);
    err_set(err, KPEER_ENOSPC, "the file system of %s is read-only or out of inodes", directory);
    return err_hint(err, "make it writable" AGAIN);
}

/* Each namespace that has run a container has a directory. Docker's own storage drivers keep no data here. */
static int refuse_shared(const struct daemon *d, struct err *err)
{
    cleanup_list struct file_list others = file_list(TEXTF("%s/" TASKS "/moby", d->root), "*");
    cleanup_list struct file_list spaces = file_list(TEXTF("%s/" TASKS, d->root), "!(k8s.io|moby)");
    bool has_docker_images = exec_has_program("dockerd") &&
                             !files_exists(d->ctx, "/var/lib/docker/image/overlay2") &&
                             files_lexists(d->ctx, TEXTF("%s/" SALVAGE_BLOBS, d->root));

    if (!others.count && !spaces.count && !has_docker_images)
        return 0;
    err_set(err, KPEER_EREFUSED, "containerd's state is damaged, but also holds data of %s",
            spaces.count ? TEXTF("the namespace %s", spaces.of[0].name) : "Docker");
    return err_hint(err, "save that data, stop containerd, move the contents of %s elsewhere" AGAIN, d->root);
}

static int set_state_aside(const struct daemon *d, struct err *err)
{
    const char *old = TEXTF("%s/damaged-%jd", d->root, (intmax_t)time(NULL));
    cleanup_list struct file_list entries = file_list(d->root, "@(io.containerd.*|tmpmounts)");

    if (salvage_keep(d->root, err) || file_make_dirs(old, S_IRWXU, err))
        return err->code;
    for (size_t i = 0; i < entries.count; i++)
        if (rename(entries.of[i].path, TEXTF("%s/%s", old, entries.of[i].name)))
            return err_errno(err, errno, "cannot move %s", entries.of[i].path);
    set_aside_record(d->ctx, old);
    repair_note(d->r, "containerd's old state is in %s", old);
    return 0;
}

static int reset_state(const struct daemon *d, struct err *err)
{
    struct exec_ctx *ctx = d->ctx;

    if (check_disk(d->root, err) || repair_take_snapshot(d->r, err) ||
        file_put(MARK(ctx), "", 0, S_IRUSR, (uid_t)-1, (gid_t)-1, err))
        return err->code;
    maintenance_own_stop(ctx, true);
    if (exec_systemctl(ctx, "stop", "kubelet", err))
        return err->code;
    if (services_runtime_accepts(ctx)) {
        salvage_note(ctx, d->root);
        (void)power_stop_containers(ctx, POWER_ALL,
                                    &(struct err){0}); /* with their hooks and grace periods */
    }
    if (exec_systemctl(ctx, "stop", UNIT, err) || orphans_stop(ctx, err) || set_state_aside(d, err) ||
        start_daemon(d->r, err) || salvage_import(ctx, d->root, NULL, err) || file_remove(MARK(ctx), err))
        return err->code;
    int code = images_prepare(
        ctx, &(struct step){.role = d->r->is_master ? STEP_ROLE_MASTER : STEP_ROLE_WORKER}, NULL, err);
    (void)exec_systemctl(ctx, "start", "kubelet", NULL);
    maintenance_own_stop(ctx, false);
    return code;
}

/* ---- finding the actions ---- */

static int propose_reset(const struct daemon *d, const char *fault, struct err *err)
{
    if (repair_ignores(d->r, PROBE_RUNTIME))
        return 0;
    if (refuse_shared(d, err))
        return err->code;
    d->r->answer.resets_runtime = true;
    repair_propose(d->r, REPAIR_RESET_RUNTIME, UNIT, fault);
    return 0;
}

/* For a runtime that open_daemon does not accept. */
static void find_stopped_runtime(struct repair *r)
{
    const char *unit = services_runtime(r->ctx);

    if (!services_runtime_accepts(r->ctx))
        repair_propose(r, REPAIR_START, unit, TEXTF("%s does not run", unit));
}

static bool find_stopped_daemon(struct repair *r)
{
    if (access(MARK(r->ctx), F_OK) == 0 || (services_runtime_accepts(r->ctx) && !ask_cri(r->ctx, SOCKET)))
        return false;
    r->answer.resets_runtime = true;
    repair_propose(r, REPAIR_START, UNIT, "containerd is not working");
    return true;
}

static int find_damaged_state(const struct daemon *d, struct err *err)
{
    if (access(MARK(d->ctx), F_OK) == 0)
        return propose_reset(d, "a repair was interrupted", err);
    /* Twice, because pods may start or stop between two queries. */
    const char *fault = find_damage(d);
    if (fault && !exec_pause(d->ctx, SETTLE_MS, NULL) &&
        (!services_runtime_accepts(d->ctx) || find_damage(d)))
        return propose_reset(d, fault, err);
    return 0;
}

int repair_find_runtime(struct repair *r, struct err *err)
{
    struct daemon d;

    if (repair_ignores(r, PROBE_RUNTIME))
        return 0;
    if (!open_daemon(r, &d))
        find_stopped_runtime(r);
    else if (find_stopped_daemon(r))
        repair_propose(r, REPAIR_RESET_RUNTIME, UNIT, "if containerd starts only with an empty state");
    else
        return find_damaged_state(&d, err);
    return 0;
}

/* *d is open if this proposes anything. */
static int find_images(struct repair *r, json_t *names, struct daemon *d, struct err *err)
{
    if (!names || !services_runtime_accepts(r->ctx) || !open_daemon(r, d))
        return 0;
    json_object_set_new(names, d->pause, json_true());
    json_each_key (name, names) {
        enum salvage_verdict verdict = salvage_verify(r->ctx, d->root, name);

        if (verdict == SALVAGE_DAMAGED)
            return propose_reset(d, TEXTF("the image %.90s is damaged", name), err);
        if (verdict == SALVAGE_MISSING && install_is_system_image(r->ctx, name))
            repair_propose(r, REPAIR_GET_IMAGE, name, TEXTF("the image %s is missing", name));
    }
    return 0;
}

int repair_find_images(struct repair *r, json_t *names, struct err *err)
{
    return find_images(r, names, &(struct daemon){0}, err);
}

/* ---- performing them ---- */

static int start_runtime(struct repair *r, struct err *err)
{
    const char *unit = services_runtime(r->ctx);

    if (!services_force_restart(r->ctx, unit))
        return 0;
    err_set(err, KPEER_EINVAL, "%s does not start", unit);
    return err_hint(err, "correct its configuration (`sudo journalctl -u %s -n 20`)" AGAIN, HINT_WORD(unit));
}

int repair_runtime(struct repair *r, struct err *err)
{
    struct daemon d;

    if (repair_ignores(r, PROBE_RUNTIME))
        return 0;
    if (!open_daemon(r, &d)) {
        find_stopped_runtime(r);
        return repair_confirm_any(r) ? start_runtime(r, err) : 0;
    }
    int code = find_stopped_daemon(r) && repair_confirm_any(r) ? start_daemon(r, err) : 0;
    if (code == 0)
        code = find_damaged_state(&d, err);
    else if (code == KPEER_ESTATE && !check_disk(d.root, err) && !blame_state(&d, err))
        code = propose_reset(&d, "containerd starts only with an empty state", err);
    if (code)
        return err->code;
    return repair_confirm_any(r) ? reset_state(&d, err) : 0;
}

int repair_images(struct repair *r, json_t *names, struct err *err)
{
    struct daemon d = {r, .ctx = r->ctx};
    struct err refusal = {0};
    int code = find_images(r, names, &d, &refusal);
    json_auto_t *confirmed = repair_confirm(r);

    json_each_member (name, kind, confirmed)
        if (json_integer_value(kind) == REPAIR_RESET_RUNTIME
                ? reset_state(&d, err)
                : salvage_keep(d.root, err) || salvage_import(r->ctx, d.root, name, err) ||
                      images_get(r->ctx, name, err))
            return err->code;
    return code ? (*err = refusal).code : 0;
}
