/*
 * kpeer restore --to. The steps replace etcd's data while no API server runs, so until they end, nothing has
 * seen the backup and the old data can be put back. The cleanup starts the control plane in either case.
 *
 * The plan's data is the backup's name with its NUL, followed by the answer of TASK_ROLLBACK_MERGE.
 */
#include "protocol/base/fault.h"
#include "protocol/node/operations/operations_state.h"

#define TIMEOUT_MS 300000

enum {
    STAGED = 1 << 0,
    PAUSED = 1 << 1, /* the controllers, or a kubelet */
    API_STOPPED = 1 << 2,
    SWAPPED = 1 << 3,
    UNSETTLED = 1 << 4,
    UNSAVED = 1 << 5,
};

static int admit_host(const struct step_context *c, struct err *err)
{
    if (!c->host->master && peer_id_equal(&c->host->id, &c->plan->origin)) {
        err_set(err, KPEER_ESTATE, "only a master can roll the cluster back");
        return err_hint(err, "repeat this command on %s", c->n->acting.name);
    }
    c->host->skipped = !c->host->master && !operation_is_alive(c) && c->plan->options & OPTION_FORCE;
    if (c->host->skipped)
        return 0;
    if (operation_need_host(c, KPEER_EREFUSED, err))
        return c->host->master ? err->code
                               : err_hint(err, "switch it on, or add --force if you are sure that it is off");
    return 0;
}

static size_t name_bytes(const struct operation_plan *p)
{
    const uint8_t *end = memchr(p->data, 0, p->data_bytes);
    return end ? (size_t)(end - p->data) + 1 : p->data_bytes;
}

static int keep_writers(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    size_t at = name_bytes(c->plan);
    if (reply->code || !reply->blob_bytes)
        return reply->code;
    if (at + reply->blob_bytes > OPERATION_ORDER_MAX)
        return err_set(err, KPEER_ELIMIT, "too many pods with volumes are newer than the backup");
    memcpy(c->plan->data + at, reply->blob, reply->blob_bytes);
    c->plan->data_bytes = at + reply->blob_bytes;
    return 0;
}

static bool has_writers(const struct step_context *c)
{
    return c->plan->data_bytes > name_bytes(c->plan);
}

static bool has_final_data(const struct step_context *c)
{
    return !(c->host->changes & SWAPPED);
}

static bool has_api(const struct step_context *c)
{
    return !(c->host->changes & API_STOPPED);
}

#define ON_MASTERS(...) FOR_ALL, __VA_ARGS__, .applies = operation_is_master

static const struct operation_step steps[] = {
    {FOR_ALL, .task = TASK_ROLLBACK_CHECK},

    {ON_MASTERS(TASK_ROLLBACK_BEGIN, .confirms = true, .makes = STAGED)},
    {FOR_CLUSTER, TASK_BACKUP, .doing = "backing up the current state"},
    {FOR_CLUSTER, TASK_ROLLBACK_REPORT, .judge = operation_keep_notes},
    {ON_MASTERS(TASK_ROLLBACK_UNPACK, "unpacking the backup")},
    {FOR_CLUSTER, TASK_NONE, .makes = OPERATION_SUSPENDED},
    {ON_MASTERS(TASK_ROLLBACK_PAUSE, "stopping the controllers", .makes = PAUSED)},
    {ON_MASTERS(TASK_ROLLBACK_SAVE)},
    {ON_MASTERS(TASK_ROLLBACK_SWAP, "replacing etcd's data", .makes = API_STOPPED | SWAPPED)},
    {FOR_CLUSTER, TASK_ROLLBACK_MERGE, "keeping the current Nodes", .judge = keep_writers},
    {FOR_ALL, TASK_NONE, .makes = PAUSED},
    {FOR_ALL, TASK_ROLLBACK_FENCE, "stopping newer pods that have volumes", .applies = has_writers},
    {FOR_CLUSTER, TASK_NONE, .makes = UNSETTLED | UNSAVED, .clears = SWAPPED},
};

/* The controllers start even if the volumes are not settled: an admission webhook may need them. */
static const struct operation_step cleanup[] = {
    {FOR_ALL, TASK_ROLLBACK_REVERT, "reverting etcd's data", .clears = SWAPPED},
    {FOR_ALL, TASK_ROLLBACK_START, "starting the API server", .clears = API_STOPPED,
     .applies = has_final_data},
    {FOR_CLUSTER, TASK_ROLLBACK_SETTLE, "checking the volumes", .clears = UNSETTLED},
    {FOR_ALL, TASK_ROLLBACK_RESUME, "restarting the kubelet", "resumed", .clears = PAUSED,
     .applies = has_api},
    {FOR_CLUSTER, TASK_NONE, .clears = OPERATION_SUSPENDED, .after = UNSETTLED},
    {FOR_CLUSTER, TASK_BACKUP, "backing up the restored state", .clears = UNSAVED, .after = UNSETTLED,
     .judge = operation_ignore_failure},
    {FOR_ALL, TASK_ROLLBACK_END, .clears = STAGED, .after = UNSETTLED | PAUSED},
};

/* It may be canceled between storing its last step and finishing that. */
static void drop_remaining_work(const struct step_context *c)
{
    if (c->plan->code)
        c->plan->cluster.changes &= (uint16_t) ~(UNSETTLED | UNSAVED);
    for (size_t i = 0; FAULT(REVERT_SKIPPED) && i < c->plan->host_count; i++)
        c->plan->host[i].changes &= (uint16_t)~SWAPPED;
}

const struct operation_type operation_rollback = {OPERATION_TABLES(steps, cleanup), .timeout_ms = TIMEOUT_MS,
                                                  .admit = admit_host, .ended = drop_remaining_work};
