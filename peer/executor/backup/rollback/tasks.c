#include <errno.h>
#include <sodium.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/base/timestamp.h"
#include "peer/executor/backup/etcd/backup.h"
#include "peer/executor/backup/rollback/rollback.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/shared.h"
#include "peer/executor/checks/drift/objects.h"
#include "peer/executor/cluster/archive/keep.h"
#include "peer/executor/cluster/controlplane/component.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/cluster/power/power.h"
#include "peer/executor/host/node/maintenance.h"
#include "protocol/base/mem.h"

#define ORDER       ROLLBACK_DIR "/order.json"
#define SAVED       ROLLBACK_DIR "/current.json"
#define UNBUMPED    ROLLBACK_DIR "/unbumped"
#define LIVE        ETCD_DATA "/member"
#define UNPACKED    ROLLBACK_DIR "/unpacked"
#define PREVIOUS    ROLLBACK_DIR "/previous"
#define REPLACED    ROLLBACK_DIR "/replaced" /* the same, once the API has served the backup */
#define PARKED(pod) TEXTF(ROLLBACK_DIR "/%s.yaml", plane_pods[pod].name)

#define ORDER_VALID_S 1800
#define MANIFEST_MAX  ((size_t)1 << 20)

struct rollback {
    struct exec_ctx *ctx;
    const struct step *step;
    const json_t *order, *saved; /* NULL until their tasks have run on this host */
    char *answer;                /* STEP_BLOB_MAX bytes */
};

/* ---- the static pods ---- */

static int copy_manifest(const struct exec_ctx *ctx, const char *from, const char *to, struct err *err)
{
    cleanup_free char *text = NULL;

    if (!files_lexists(ctx, from) || files_lexists(ctx, to))
        return 0;
    int rc = files_read(ctx, from, MANIFEST_MAX, &text, &(size_t){0}, err);
    return rc ? rc : files_put(ctx, to, text, S_IRUSR | S_IWUSR, err);
}

static int unpark_pod(const struct exec_ctx *ctx, int pod, struct err *err)
{
    return copy_manifest(ctx, PARKED(pod), COMPONENT_MANIFEST(plane_pods[pod].name), err);
}

static int stop_kubelet(struct exec_ctx *ctx, struct err *err)
{
    maintenance_own_stop(ctx, true);
    return exec_systemctl(ctx, "stop", "kubelet", err);
}

/* component_stop finds the process by its manifest, which an interrupted call may have removed. */
static int stop_pod(struct exec_ctx *ctx, int pod, struct err *err)
{
    if (stop_kubelet(ctx, err) || unpark_pod(ctx, pod, err) ||
        copy_manifest(ctx, COMPONENT_MANIFEST(plane_pods[pod].name), PARKED(pod), err))
        return err->code;
    return component_stop(ctx, plane_pods[pod].name, err);
}

static int start_pod(struct exec_ctx *ctx, int pod, struct err *err)
{
    return unpark_pod(ctx, pod, err) ? err->code : component_await(ctx, plane_pods[pod].name, err);
}

static int unpark_controllers(const struct exec_ctx *ctx, struct err *err)
{
    return unpark_pod(ctx, PLANE_CONTROLLERS, err) ? err->code : unpark_pod(ctx, PLANE_SCHEDULER, err);
}

/* Does nothing if `from` is gone. */
static int move_data(const struct exec_ctx *ctx, const char *from, const char *to, struct err *err)
{
    if (rename(exec_at(ctx, from), exec_at(ctx, to)) != 0)
        return errno == ENOENT ? 0 : err_errno(err, errno, "cannot move %s to %s", from, to);
    return file_sync_folder(exec_at(ctx, to), err) ? err->code : file_sync_folder(exec_at(ctx, from), err);
}

/* ---- the tasks, in their order ---- */

static int check_host(struct rollback *r, struct err *err)
{
    if (power_check_tools(r->ctx, err))
        return err->code;
    return maintenance_admit(r->ctx, STEP_CONFIGURE, err); /* which restarts the kubelet too */
}

static int remove_work(struct exec_ctx *ctx, struct err *err)
{
    if (!files_lexists(ctx, COMPONENT_MANIFEST(COMPONENT_API)) && files_lexists(ctx, PARKED(PLANE_API)))
        return err_set(err, KPEER_ESTATE, "an unfinished rollback is in " ROLLBACK_DIR);
    return unpark_controllers(ctx, err) ? err->code : file_remove_tree(exec_at(ctx, ROLLBACK_DIR), true, err);
}

static int begin_work(struct rollback *r, struct err *err)
{
    cleanup_text char *text = NULL;

    if (etcd_get(r->ctx, ROLLBACK_ORDER_KEY, &text, &(size_t){0}, err))
        return err->code;
    json_auto_t *order = json_loads(text, 0, NULL);
    if (jpath_number(order, "ordered_s") + ORDER_VALID_S < time(NULL))
        return err_set(err, KPEER_EREFUSED, "no administrator has ordered a rollback in the last 30 minutes");
    const struct step_backup backup = keep_backup_of(json_object_get(order, "backup"));
    if (remove_work(r->ctx, err) || files_put(r->ctx, ORDER, text, S_IRUSR | S_IWUSR, err))
        return err->code;
    return keep_pin(r->ctx, &backup, err);
}

static int report_backups(struct rollback *r, struct err *err)
{
    json_auto_t *list = keep_list(r->ctx);
    const char *newest = jpath_text(json_array_get(list, 0), "made");
    int64_t made_s = timestamp_parse(newest);

    /* Another master may have taken over before it had its copy. Clocks may differ a little. */
    if (!made_s || made_s + 60 < jpath_number(r->order, "ordered_s"))
        return err_set(err, KPEER_ESTATE, "this master lacks the backup of the current state");
    exec_say(r->ctx, "restore", -1, "the current state is in the backup %s", newest);
    (void)snprintf(r->answer, STEP_BLOB_MAX, "%s %s", jpath_text(r->order, "backup.made"), newest);
    return 0;
}

static int unpack_backup(struct rollback *r, struct err *err)
{
    cleanup_parts struct parts_folder parts = {0};
    struct step open = {.backup = keep_backup_of(json_object_get(r->order, "backup"))};
    const char *key = jpath_text(r->order, "key");
    const struct etcd_target target = {.name = r->step->node_name,
                                       .address = r->step->address,
                                       .members = jpath_text(r->order, "members"),
                                       .token = TEXTF("kpeer-%lld", jpath_number(r->order, "ordered_s")),
                                       .bump = jpath_number(r->order, "bump"),
                                       .path = UNPACKED};
    bool bumped = false;

    if (!shared_make_room(r->ctx, 3 * open.backup.bytes))
        return err_set(err, KPEER_ENOSPC, "too little free disk space to unpack the backup");
    sodium_hex2bin(open.backup_key, sizeof open.backup_key, key, strlen(key), NULL, NULL, NULL);
    bool failed = keep_fetch(r->ctx, &open.backup, err) ||
                  parts_open(r->ctx, &open, NULL, &parts, NULL, err) ||
                  file_remove_tree(exec_at(r->ctx, UNPACKED), true, err) ||
                  etcd_restore_as(r->ctx, parts.path, &target, &bumped, err) ||
                  (!bumped && files_put(r->ctx, UNBUMPED, "", S_IRUSR, err));
    sodium_memzero(&open, sizeof open);
    return failed ? err->code : exec_sync(r->ctx, err);
}

static int pause_controllers(struct rollback *r, struct err *err)
{
    return stop_pod(r->ctx, PLANE_SCHEDULER, err) ? err->code : stop_pod(r->ctx, PLANE_CONTROLLERS, err);
}

static int save_current(struct rollback *r, struct err *err)
{
    json_auto_t *saved = json_object();

    if (rollback_save(r->ctx, saved, err))
        return err->code;
    cleanup_free char *text = json_dumps(saved, JSON_COMPACT);
    return files_put(r->ctx, SAVED, text, S_IRUSR | S_IWUSR, err);
}

/* The restored members have another cluster ID, so they ignore a master that still has the previous data. */
static int swap_data(struct rollback *r, struct err *err)
{
    if (!files_lexists(r->ctx, PREVIOUS) &&
        (stop_pod(r->ctx, PLANE_API, err) || stop_pod(r->ctx, PLANE_ETCD, err) ||
         move_data(r->ctx, LIVE, PREVIOUS, err)))
        return err->code;
    return move_data(r->ctx, UNPACKED, LIVE, err) ? err->code : start_pod(r->ctx, PLANE_ETCD, err);
}

static int merge_current(struct rollback *r, struct err *err)
{
    return rollback_merge(r->ctx, r->saved, r->answer, err);
}

/* A kubelet would start the backup's pods while their successors are still shutting down. One that starts
 * without an API server neither starts nor stops a pod. */
static int fence_writers(struct rollback *r, struct err *err)
{
    size_t skip = strnlen((const char *)r->step->blob, r->step->blob_bytes - 1) + 1;
    cleanup_free char *uids = strndup((const char *)r->step->blob + skip, r->step->blob_bytes - skip);

    if (!uids)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    if (stop_kubelet(r->ctx, err) || power_stop_pods(r->ctx, uids, err))
        return err->code;
    return exec_systemctl(r->ctx, "start", "kubelet", err);
}

static int revert_data(struct rollback *r, struct err *err)
{
    if (files_lexists(r->ctx, PREVIOUS) &&
        (stop_pod(r->ctx, PLANE_ETCD, err) || file_remove_tree(exec_at(r->ctx, LIVE), true, err) ||
         move_data(r->ctx, PREVIOUS, LIVE, err)))
        return err->code;
    return start_pod(r->ctx, PLANE_ETCD, err);
}

static int start_api(struct rollback *r, struct err *err)
{
    if (files_lexists(r->ctx, PREVIOUS))
        drift_forget_objects(r->ctx);
    if (move_data(r->ctx, PREVIOUS, REPLACED, err) || start_pod(r->ctx, PLANE_API, err))
        return err->code;
    return plane_await_api(r->ctx, r->step->address, err);
}

static int settle_objects(struct rollback *r, struct err *err)
{
    int rc = rollback_settle(r->ctx, r->saved, err);

    if (rc == 0 && files_lexists(r->ctx, UNBUMPED))
        restore_restart_watchers(r->ctx);
    return rc;
}

/* A kubelet does not start a pod again that it remembers as terminated. */
static int resume_host(struct rollback *r, struct err *err)
{
    if (unpark_controllers(r->ctx, err) || maintenance_restart_kubelet(r->ctx, err))
        return err->code;
    maintenance_own_stop(r->ctx, false);
    return 0;
}

static int end_work(struct rollback *r, struct err *err)
{
    if (etcd_call(r->ctx, "deleterange", etcd_range(ROLLBACK_ORDER_KEY), NULL, err) ||
        keep_pin(r->ctx, NULL, err))
        return err->code;
    return remove_work(r->ctx, err);
}

static const struct {
    int (*run)(struct rollback *r, struct err *err);
    const char *needs, *or_needs; /* what an earlier task has left; NULL: nothing */
    bool cleans;                  /* without that, it has nothing to do */
} tasks[TASK_KIND_COUNT] = {
    [TASK_ROLLBACK_CHECK] = {.run = check_host},
    [TASK_ROLLBACK_BEGIN] = {begin_work, .needs = LIVE},
    [TASK_ROLLBACK_REPORT] = {report_backups, .needs = ORDER},
    [TASK_ROLLBACK_UNPACK] = {unpack_backup, .needs = ORDER},
    [TASK_ROLLBACK_PAUSE] = {pause_controllers, .needs = UNPACKED},
    [TASK_ROLLBACK_SAVE] = {save_current, .needs = UNPACKED},
    [TASK_ROLLBACK_SWAP] = {swap_data, UNPACKED, .or_needs = PREVIOUS},
    [TASK_ROLLBACK_MERGE] = {merge_current, .needs = PREVIOUS},
    [TASK_ROLLBACK_FENCE] = {.run = fence_writers},
    [TASK_ROLLBACK_REVERT] = {revert_data, ORDER, .cleans = true},
    [TASK_ROLLBACK_START] = {start_api, ORDER, .cleans = true},
    [TASK_ROLLBACK_SETTLE] = {settle_objects, SAVED, .cleans = true},
    [TASK_ROLLBACK_RESUME] = {.run = resume_host},
    [TASK_ROLLBACK_END] = {end_work, ROLLBACK_DIR, .cleans = true},
};

int rollback_task(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    if (ctx->dry_run || step->task >= TASK_KIND_COUNT || !tasks[step->task].run)
        return err_set(err, KPEER_EINVAL, "this task is not part of a rollback");
    const char *needs = tasks[step->task].needs, *or_needs = tasks[step->task].or_needs;
    if (needs && !files_lexists(ctx, needs) && !(or_needs && files_lexists(ctx, or_needs)))
        return tasks[step->task].cleans ? 0 : err_set(err, KPEER_ESTATE, "%s does not exist", needs);
    json_auto_t *order = json_load_file(exec_at(ctx, ORDER), 0, NULL);
    json_auto_t *saved = json_load_file(exec_at(ctx, SAVED), 0, NULL);
    struct rollback r = {ctx, step, order, saved, calloc(1, STEP_BLOB_MAX)};
    if (!r.answer)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int rc = tasks[step->task].run(&r, err);
    result->blob = (uint8_t *)r.answer;
    result->blob_bytes = strlen(r.answer);
    return rc;
}
