/* Starts the upload of each backup, and serves the repository while hosts need it. */
#include <stdlib.h>

#include "protocol/node/operations/operations_state.h"

#define RETRY_MS  5000
#define RESULT_MS 30000 /* for a command to read the result of the previous operation */

static void run_server(struct node *n, const struct operation_plan *p)
{
    struct operation *r = n->operation;
    const struct operation_type *type = operation_type_of(p->kind);
    bool wanted = n->operation->term && type && p->state == OPERATION_RUNNING && p->step < type->step_count &&
                  task_has(type->steps[p->step].task, TASK_USES_REPOSITORY);
    if (r->served_plan && (!wanted || r->served_plan != p->id)) {
        if (r->server)
            out_cancel(n, r->server);
        r->served_plan = 0;
    }
    if (wanted && !r->server && !r->served_plan) {
        struct step s = work_step(n, STEP_REPOSITORY_SERVE);
        r->server = out_run(n, &part_repository, &s, &n->me->id, 0);
        r->served_plan = r->server ? p->id : 0;
    }
}

/* A scheduled backup continues after a dry run, and starts again after any other operation. */
static void resume_parked(struct node *n)
{
    struct operation *o = n->operation;
    struct operation_plan *p = o->parked;
    if (p->at.term != o->term || !operation_only_checks(o->plan)) {
        if (o->plan->kind != OPERATION_BACKUP && !repository_due(n))
            repository_schedule(n, true);
        free(p);
        o->parked = NULL;
    } else if (o->plan->state == OPERATION_ENDED && node_operation_idle_ms(n, n->now_ms) >= RESULT_MS) {
        p->at = o->plan->at;
        o->step_ms = p->cluster.heard_ms = n->now_ms;
        for (size_t i = 0; i < p->host_count; i++)
            p->host[i].heard_ms = n->now_ms;
        free(o->plan);
        n->latest_plan = o->plan = p;
        o->parked = NULL;
        operation_store(n);
    }
}

static bool may_schedule(const struct node *n)
{
    const struct operation *o = n->operation;
    if (!o->plan)
        return true;
    if (operation_is_replaceable(o->plan))
        return n->now_ms >= o->over_ms + RESULT_MS;
    return o->plan->state == OPERATION_ENDED && node_operation_idle_ms(n, n->now_ms) >= RESULT_MS;
}

/* A scheduled one waits for other operations. A user's is refused, which the command learns when it repeats
 * the order, and then waits like a scheduled one. */
static void start_upload(struct node *n, const struct backup_order *due)
{
    struct operation *o = n->operation;
    const struct operation_order order = {ORDER_START, due->plan, OPERATION_BACKUP,
                                          .options = due->request ? 0 : OPTION_SCHEDULED};
    if (!due->request && n->now_ms < o->start_ms)
        return;
    o->start_ms = n->now_ms + RETRY_MS;
    int code = due->request || may_schedule(n) ? operation_take_order(n, n->self, &order).code : 0;
    if ((code && due->request) || (o->plan && o->plan->id == order.id))
        repository_schedule(n, code != 0);
}

static void repository_tick(struct node *n)
{
    if (n->operation->parked)
        resume_parked(n);
    const struct operation_plan *p = n->operation->plan;
    if (p && !n->stopped) {
        repository_keep_status(n, p);
        run_server(n, n->operation->parked ? n->operation->parked : p);
    }
    if (repository_due(n))
        start_upload(n, repository_due(n));
    repository_catch_up(n);
}

static uint64_t repository_wake(struct node *n)
{
    uint64_t upload_ms = repository_due(n) ? n->operation->start_ms : UINT64_MAX;

    if (n->operation->parked)
        upload_ms = n->now_ms + RETRY_MS;
    return MIN(upload_ms, repository_catch_up_wake(n));
}

static void end_server(struct node *n, const struct running *run, const struct step_result *r)
{
    (void)run, (void)r;
    n->operation->server = 0;
}

const struct part part_repository = {
    .tick = repository_tick, .wake = repository_wake, .free = repository_free, .result = end_server};
