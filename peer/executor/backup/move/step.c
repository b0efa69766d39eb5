#include "peer/base/file.h"
#include "peer/executor/backup/move/abandoned.h"
#include "peer/executor/backup/move/restore.h"

static const struct task {
    migrate_function *run;
    enum { STARTS_MOVE, READS_NO_ORDER, NEEDS_ORDER, NEEDS_RESTORE_ORDER, DONE_WITHOUT_ORDER } order;
} tasks[TASK_KIND_COUNT] = {
    [TASK_MOVE_CHECK] = {migrate_check, STARTS_MOVE},
    [TASK_MOVE_CHECK_HOST] = {migrate_check_host, READS_NO_ORDER},
    [TASK_MOVE_BEGIN] = {migrate_begin, STARTS_MOVE},
    [TASK_MOVE_PREPARE] = {migrate_prepare, NEEDS_ORDER},
    [TASK_MOVE_COPY] = {migrate_copy, NEEDS_ORDER},
    [TASK_MOVE_STOP] = {migrate_stop, NEEDS_ORDER},
    [TASK_MOVE_COMMIT] = {migrate_commit, NEEDS_ORDER},
    [TASK_MOVE_ABORT] = {migrate_abort, DONE_WITHOUT_ORDER},
    [TASK_MOVE_CLEAN] = {migrate_clean, DONE_WITHOUT_ORDER},
    [TASK_MOVE_END] = {migrate_end, DONE_WITHOUT_ORDER},
    [TASK_RESTORE_CHECK] = {restore_check, STARTS_MOVE},
    [TASK_RESTORE_CHECK_HOST] = {restore_check_host, READS_NO_ORDER},
    [TASK_RESTORE_BEGIN] = {restore_begin, STARTS_MOVE},
    [TASK_RESTORE_FETCH] = {restore_fetch, NEEDS_RESTORE_ORDER},
    [TASK_RESTORE_STOP] = {restore_stop, NEEDS_RESTORE_ORDER},
    [TASK_RESTORE_INSTALL] = {restore_install, NEEDS_RESTORE_ORDER},
    [TASK_RESTORE_COMMIT] = {restore_commit, NEEDS_RESTORE_ORDER},
};

/* One at a time, so that no task of an earlier phase changes a verified copy. */
static int run_task(const struct task *task, struct migrate_task *t, struct err *err)
{
    cleanup_fd int lock = order_lock(t->ctx, true, err);
    int code = 0;

    if (lock < 0)
        return lock;
    if (task->order == STARTS_MOVE)
        code = abandoned_finish_other(t->ctx, t->request.id, err);
    else if (task->order != READS_NO_ORDER)
        code = order_read(t->ctx, t->request.id, &t->order, err);
    if (code == KPEER_ENOTFOUND && task->order == DONE_WITHOUT_ORDER)
        return 0;
    if (!code && task->order == NEEDS_RESTORE_ORDER && !t->order.restores)
        return order_refuse(&t->order, err);
    return code ? code : task->run(t, err);
}

int migrate_step(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct migrate_task t = {.ctx = ctx, .force = step->force};

    if (step->task >= TASK_KIND_COUNT || !tasks[step->task].run ||
        (step->task == TASK_MOVE_PREPARE) != (step->kind == STEP_MIGRATE_PREPARE))
        return err_set(err, KPEER_EINVAL, "invalid task for a move");
    if (ctx->dry_run)
        return err_set(err, KPEER_ESTATE, "an agent that was started with --dry-run has no volumes");
    int code = schema_decode(&migration_schema, step->blob, step->blob_bytes, &t.request, err);
    if (!code)
        code = run_task(&tasks[step->task], &t, err);
    order_fini(&t.order);
    t.request.lost_count = 0;
    t.request.notes = (const uint8_t *)t.notes;
    t.request.notes_bytes = strlen(t.notes);
    return code ? code
                : schema_encode(&migration_schema, &t.request, MIGRATION_BYTES, &result->blob,
                                &result->blob_bytes, err);
}
