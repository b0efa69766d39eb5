/*
 * Gets the runtime, the kubelet and the control plane running, in this order. An edit is reverted only if
 * the program keeps running without it, and does not with it.
 */
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/backup/etcd/backup.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/cluster/controlplane/component.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/checks/drift/blame.h"
#include "peer/executor/checks/drift/files.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/host/etcd/trial.h"
#include "peer/executor/checks/health/cause.h"
#include "peer/executor/kube/last_words.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/node/kubelet.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/host/node/sandboxes.h"
#include "peer/executor/host/node/services.h"
#include "peer/executor/repair/node.h"
#include "peer/executor/repair/cluster.h"
#include "peer/executor/repair/parts.h"
#include "peer/executor/apps/storage/volumes.h"
#include "peer/executor/base/system/process.h"
#include "peer/executor/apps/users/users.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define SLOW_MS     240000 /* for a program that runs, but is not ready … */
#define EDITED_MS   90000  /* … or so long if there is something else to try */
#define ABSENT_PART 3      /* of that time, for a static pod that does not run */
#define QUERY_MS    15000
#define STABLE_MS   2000 /* the kubelet responds before it has read all of its state */
#define LASTING_S   10   /* an edited program must run for so long … */
#define ELECTED_S   30   /* … or so long, if it reads some files only once it has its lease */
#define CREATE_MS   5000 /* for the kubelet to create a static pod */
#define BUSY_TRIES  2    /* a busy program may miss a request */
#define POLL_MS     250

static bool is_working(struct repair *r, const char *program)
{
    if (repair_is_unit(program))
        return *program == 'k' ? kubelet_responds() : services_runtime_accepts(r->ctx);
    if (!files_lexists(r->ctx, COMPONENT_MANIFEST(program)))
        return false;
    if (strcmp(program, COMPONENT_ETCD) == 0)
        return trial_live_revision(r->ctx, NULL) > 0;
    if (strcmp(program, COMPONENT_API) == 0)
        return api_check_ready(r->ctx, r->step->address, WEB_MS, NULL) == 0;
    return cause_is_listening(r->ctx, program);
}

static bool is_running(struct repair *r, const char *program)
{
    return repair_is_unit(program) ? services_state(r->ctx, program) == SERVICE_RUNS
                                   : component_runs(r->ctx, program);
}

/* A program may run with a damaged certificate that it read before that was replaced. */
static bool predates_its_files(const struct repair *r, const char *program)
{
    static const char *const directories[] = {ETCD_PKI, KUBE_PKI, "/etc/kubernetes"};
    time_t started = process_started(r->ctx, program);
    struct stat status;

    for (size_t i = 0; started && i < (strcmp(program, COMPONENT_ETCD) ? COUNT_OF(directories) : 1); i++) {
        cleanup_list struct file_list files =
            file_list(exec_at(r->ctx, directories[i]), "*.@(crt|key|pub|conf)");
        for (size_t k = 0; k < files.count; k++)
            if (stat(files.of[k].path, &status) == 0 && status.st_ctime >= started)
                return true;
    }
    return false;
}

/* A program may respond for some seconds before each crash. */
static bool keeps_running(struct repair *r, const char *program)
{
    pid_t pid = process_find(r->ctx, program, NULL);
    time_t until = process_started(r->ctx, program) +
                   (blame_check_of(program) == PROBE_CONTROLLERS ? ELECTED_S : LASTING_S);

    while (time(NULL) < until)
        if (exec_pause(r->ctx, POLL_MS, NULL) || !files_exists(r->ctx, TEXTF("/proc/%d", (int)pid)))
            return false;
    return pid || is_working(r, program);
}

static void stop_pod(struct repair *r, const char *program)
{
    if (strcmp(program, COMPONENT_ETCD) != 0 || repair_take_snapshot(r, &(struct err){0}) == 0)
        sandboxes_each(r->ctx, TEXTF("^%s-%s$", program, r->step->node_name), sandbox_end);
}

/* A restart of the kubelet would cancel the creation of the sandbox, which may then be left behind. */
static void await_pod(struct repair *r, const char *program)
{
    for (uint64_t until_ms = clock_ms() + CREATE_MS;
         !is_running(r, program) && waiting_until(r->ctx, until_ms, POLL_MS);)
        ;
}

/* A new kubelet starts static pods without a backoff, and reads manifests without an API server. */
static bool try_start(struct repair *r, const char *program, uint32_t limit_ms)
{
    uint64_t began_ms = clock_ms(), failing_ms = began_ms, polled_ms = began_ms, absent_ms = 0;

    if (repair_is_unit(program))
        (void)exec_systemctl(r->ctx, "daemon-reload", NULL, NULL);
    /* Without etcd, an API server blocks the requests that a kubelet makes before it starts a pod. */
    if (strcmp(program, COMPONENT_ETCD) == 0 && !is_running(r, program))
        stop_pod(r, COMPONENT_API);
    if (!repair_is_unit(program) && !is_running(r, program))
        await_pod(r, program);
    if (repair_is_unit(program) || !is_running(r, program))
        services_force_restart(r->ctx, repair_is_unit(program) ? program : "kubelet");
    while (waiting_until(r->ctx, began_ms + limit_ms, POLL_MS)) {
        if (!is_working(r, program))
            failing_ms = clock_ms();
        else if (!repair_is_unit(program) || clock_ms() > failing_ms + STABLE_MS)
            return true;
        absent_ms += is_running(r, program) ? 0 : clock_ms() - polled_ms;
        polled_ms = clock_ms();
        if (absent_ms > (repair_is_unit(program) ? 0 : limit_ms / ABSENT_PART))
            break;
    }
    return false;
}

static int report_failure(struct repair *r, const char *program, time_t since, struct err *err)
{
    char said[LAST_WORDS_BYTES] = "";

    if (exec_pause(r->ctx, 0, err))
        return err->code;
    if (repair_is_unit(program))
        last_words_kubelet(r->ctx, since, said);
    else
        last_words_pod(r->ctx, TEXTF("kube-system_%s-", program), since, said);
    err_set(err, KPEER_EIO, "%s does not become ready%s%s", program, said[0] ? ": " : "", said);
    if (strcmp(program, COMPONENT_ETCD) == 0 && r->masters.count > 1)
        return err_hint(err,
                        "most masters must be running (`sudo kpeer masters`), then: `sudo kpeer repair %s`",
                        HINT_WORD(r->step->node_name));
    return err_hint(err, "fix that, then: `sudo kpeer repair %s`", HINT_WORD(r->step->node_name));
}

/* A static pod also needs the kubelet and the runtime. */
static json_t *list_suspects(const struct repair *r, const char *program)
{
    return repair_list_edits(r, repair_is_unit(program) ? program : TEXTF("%s kubelet containerd", program),
                             blame_check_of(program));
}

/* The first process that responds may still be the one from before the change. */
static bool try_lasting_start(struct repair *r, const char *program)
{
    for (int i = 0; i < 2 && try_start(r, program, EDITED_MS); i++)
        if (keeps_running(r, program))
            return true;
    return false;
}

static void find_reverts(struct repair *r, const char *program, const json_t *edits)
{
    repair_find_reverts(r, edits, TEXTF("%s is not working", program));
}

static bool try_reverts(struct repair *r, const char *program, const json_t *edits)
{
    find_reverts(r, program, edits);
    json_auto_t *confirmed = repair_confirm_reverts(r, edits);
    return repair_try_reverts(r, confirmed, try_lasting_start, program);
}

static bool start_with_reverts(struct repair *r, const char *program, bool has_fallback)
{
    json_auto_t *edits = list_suspects(r, program);

    exec_say(r->ctx, NULL, -1, "starting %s", program);
    if (!json_array_size(edits))
        return try_start(r, program, has_fallback ? EDITED_MS : SLOW_MS);
    return try_lasting_start(r, program) || try_reverts(r, program, edits);
}

/* Without a copy that has worked, kubeadm's own manifest is the last one to try. */
static json_t *list_unproven_manifest(const struct repair *r, const char *program)
{
    json_auto_t *changes = drift_list_files(r->ctx, DRIFT_MASTER);
    json_t *edit = jpath_find(changes, "path", COMPONENT_MANIFEST(program));

    return jpath_at(edit, "saved") || jpath_at(edit, "fault") || repair_ignores(r, PROBE_FILES)
               ? NULL
               : json_pack("[O*]", edit);
}

static bool has_suspects(const struct repair *r, const char *program)
{
    json_auto_t *edits = list_suspects(r, program);

    return json_array_size(edits) > 0;
}

static bool needs_start(struct repair *r, const char *program, bool works)
{
    return works ? has_suspects(r, program) && !keeps_running(r, program)
                 : r->order.remedy != ETCD_KEEP || !repair_ignores(r, blame_check_of(program));
}

/* The plan also has the reverts that are tried if the start fails. */
static bool find_stopped(struct repair *r, const char *program)
{
    bool works = is_working(r, program);

    for (int i = 0; !works && !repair_has_found(r) && i < BUSY_TRIES && is_running(r, program); i++)
        works = exec_pause(r->ctx, POLL_MS, NULL) == 0 && is_working(r, program);
    if (!needs_start(r, program, works))
        return false;
    json_auto_t *edits = list_suspects(r, program), *manifest = list_unproven_manifest(r, program);
    repair_propose(r, REPAIR_START, program, TEXTF("%s is not working", program));
    find_reverts(r, program, edits);
    find_reverts(r, program, manifest);
    return true;
}

int repair_find_runtime_edits(struct repair *r, struct err *err)
{
    (void)err;
    if (has_suspects(r, "containerd"))
        (void)find_stopped(r, "containerd");
    return 0;
}

int repair_runtime_edits(struct repair *r, struct err *err)
{
    (void)err;
    if (has_suspects(r, "containerd") && needs_start(r, "containerd", is_working(r, "containerd")))
        (void)start_with_reverts(r, "containerd", false);
    return 0;
}

static void find_disabled_units(struct repair *r)
{
    const char *const units[] = {services_runtime(r->ctx), "kubelet"};

    for (size_t i = 0; i < COUNT_OF(units) && !repair_ignores(r, PROBE_STOPPED); i++) {
        cleanup_result struct spawn_result res = {0};

        (void)exec_ask(r->ctx, TOOL_SYSTEMCTL, (const char *const[]){"", "is-enabled", units[i], NULL},
                       QUERY_MS, &res, NULL);
        if (res.out && text_after(res.out, "disabled"))
            repair_propose(r, REPAIR_ENABLE, units[i], TEXTF("%s does not start at boot", units[i]));
    }
}

static void find_deleted_node(struct repair *r)
{
    if (maintenance_node_is_deleted(r->ctx) && !repair_ignores(r, PROBE_NODE))
        repair_propose(r, REPAIR_REGISTER_NODE, r->step->node_name, "its Node was deleted");
}

static int start_kubelet(struct repair *r, struct err *err)
{
    time_t since = time(NULL);

    find_disabled_units(r);
    json_auto_t *units = repair_confirm(r);
    json_each_key (key, units)
        (void)exec_systemctl(r->ctx, "enable", key, NULL);
    find_deleted_node(r);
    if (repair_confirm_any(r)) {
        maintenance_forget(r->ctx);
        services_force_restart(r->ctx, "kubelet");
    }
    if (r->order.joins || !needs_start(r, "kubelet", is_working(r, "kubelet")) ||
        start_with_reverts(r, "kubelet", false))
        return 0;
    if (!r->unconfirmed[0] && !exec_pause(r->ctx, 0, NULL) && !repair_kubelet_state(r, err) &&
        try_start(r, "kubelet", EDITED_MS))
        return 0;
    return report_failure(r, "kubelet", since, err);
}

static int place_manifest(struct repair *r, const char *program, struct err *err)
{
    if (component_unpark(r->ctx, program, err))
        return err->code;
    return files_lexists(r->ctx, COMPONENT_MANIFEST(program)) || repair_ignores(r, PROBE_FILES)
               ? 0
               : repair_regenerate(r, COMPONENT_MANIFEST(program), true, err);
}

static int start_pod(struct repair *r, const char *program, bool has_fallback, struct err *err)
{
    time_t since = time(NULL);

    if (!needs_start(r, program, is_working(r, program)))
        return 0;
    if (place_manifest(r, program, err))
        return err->code;
    if (predates_its_files(r, program))
        stop_pod(r, program);
    if (start_with_reverts(r, program, has_fallback))
        return 0;
    if (r->unconfirmed[0])
        return err_set(err, KPEER_EREFUSED, "%s is not working", program);
    if (!has_fallback && is_running(r, program) && !exec_pause(r->ctx, 0, NULL)) { /* it may hang */
        stop_pod(r, program);
        if (try_lasting_start(r, program))
            return 0;
    }
    if (!is_running(r, program)) {
        if (repair_static_pod(r, program, err))
            return err->code;
        if (try_lasting_start(r, program))
            return 0;
    }
    json_auto_t *manifest = list_unproven_manifest(r, program);
    return try_reverts(r, program, manifest) ? 0 : report_failure(r, program, since, err);
}

int repair_start_etcd(struct repair *r, struct err *err)
{
    return start_kubelet(r, err) ? err->code : start_pod(r, COMPONENT_ETCD, false, err);
}

/* Sound data does not help a member that the others have removed, or left behind in an earlier repair. */
static int start_member(struct repair *r, struct err *err)
{
    struct planes peers;

    /* A replacement of the data stops all members, so one that serves has joined before this task was
     * repeated. */
    if (repair_rejoins_etcd(&r->order, r->step->node_name))
        return r->order.remedy != ETCD_KEEP && is_working(r, COMPONENT_ETCD) ? 0 : repair_rejoin_etcd(r, err);
    bool is_retired = r->order.remedy == ETCD_KEEP && r->masters.count > 1 &&
                      files_exists(r->ctx, REPAIR_UNSETTLED) && !is_working(r, COMPONENT_ETCD);
    if (is_retired) /* the verdict lacks the mark if the data could not be checked */
        return repair_rejoin_etcd(r, err);
    int rc = start_pod(r, COMPONENT_ETCD, r->masters.count > 1, err);
    if (rc != KPEER_EIO || !repair_find_peers(r, &peers))
        return rc;
    repair_propose(r, REPAIR_REJOIN_ETCD, ETCD_DATA, "the other masters do not accept this etcd member");
    return repair_confirm_any(r) ? repair_rejoin_etcd(r, err) : rc;
}

/* As after the restore of a lost master. The scheduler binds claims, so it starts after this. */
static int settle_data(struct repair *r, struct err *err)
{
    cleanup_free char *unbumped = files_text_up_to(r->ctx, REPAIR_UNSETTLED, NAME_MAX);

    if (!unbumped)
        return 0;
    if (volumes_withdraw(r->ctx, err))
        return err->code;
    if (*unbumped)
        restore_restart_watchers(r->ctx);
    cni_restart_everywhere(r->ctx);
    return file_remove(exec_at(r->ctx, REPAIR_UNSETTLED), err);
}

int repair_find_services(struct repair *r, struct err *err)
{
    const struct etcd_verdict *verdict = repair_verdict_of(&r->order, r->step->node_name);

    find_disabled_units(r);
    maintenance_check_node(r->ctx);
    find_deleted_node(r);
    if (!r->order.joins)
        (void)find_stopped(r, "kubelet");
    if (verdict && etcd_is_damaged(verdict->state)) {
        bool rejoins = r->masters.count > 1 && repair_rejoins_etcd(&r->order, r->step->node_name);
        repair_propose(
            r, rejoins ? REPAIR_REJOIN_ETCD : REPAIR_SET_ASIDE, ETCD_DATA,
            TEXTF("etcd's data is %smissing or damaged", verdict->state == ETCD_LOST ? "" : "partly "));
        return 0;
    }
    for (size_t i = 0; verdict && i < PLANE_PODS; i++) {
        const char *program = plane_pods[i].name;
        bool is_explained = repair_has_found(r) || has_suspects(r, program);

        if (find_stopped(r, program) && !is_explained && repair_find_static_pod(r, program, err))
            return err->code;
    }
    return 0;
}

int repair_services(struct repair *r, struct err *err)
{
    int rc = start_kubelet(r, err);

    if (rc || !r->is_master)
        return rc;
    if (start_member(r, err) || (!is_working(r, COMPONENT_API) && repair_etcd_space(r, err)) ||
        (files_exists(r->ctx, REPAIR_UNSETTLED) && users_prune_etcd(r->ctx, err)) ||
        start_pod(r, COMPONENT_API, false, err) || settle_data(r, err))
        return err->code;
    for (size_t i = 0; rc == 0 && i < PLANE_PODS; i++)
        rc = place_manifest(r, plane_pods[i].name, err);
    for (size_t i = PLANE_CONTROLLERS; rc == 0 && i < PLANE_PODS; i++)
        rc = start_pod(r, plane_pods[i].name, false, err);
    return rc;
}

/* A kubelet does not start a pod again that it remembers as terminated. After a failure, a control plane
 * without usable data stays parked for the next repair. */
int repair_resume(struct repair *r, struct err *err)
{
    const struct etcd_verdict *verdict = repair_verdict_of(&r->order, r->step->node_name);
    bool has_data = verdict && verdict->state != ETCD_LOST && files_lexists(r->ctx, ETCD_DATA "/member") &&
                    !files_exists(r->ctx, REPAIR_UNSETTLED);
    int rc = 0;

    for (size_t i = 0; rc == 0 && has_data && i < PLANE_PODS; i++)
        rc = component_unpark(r->ctx, plane_pods[i].name, err);
    rc = rc ? rc : maintenance_restart_kubelet(r->ctx, err);
    maintenance_own_stop(r->ctx, false);
    return rc;
}
