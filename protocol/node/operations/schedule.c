/* Starts scheduled backups, and serves the repository while hosts need it. */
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
        if (o->plan->kind != OPERATION_BACKUP)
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

static void repository_tick(struct node *n)
{
    if (n->operation->parked)
        resume_parked(n);
    const struct operation_plan *p = n->operation->plan;
    if (p && !n->stopped) {
        repository_keep_status(n, p);
        run_server(n, n->operation->parked ? n->operation->parked : p);
    }
    if (!repository_is_due(n) || n->now_ms < n->operation->start_ms)
        return;
    n->operation->start_ms = n->now_ms + RETRY_MS;
    if (p && (p->state != OPERATION_ENDED || node_operation_idle_ms(n, n->now_ms) < RESULT_MS))
        return;
    const struct operation_order order = {ORDER_START, (uint32_t)node_random(n) | 1, OPERATION_BACKUP,
                                          .options = OPTION_SCHEDULED};
    (void)operation_take_order(n, n->self, &order);
    repository_schedule(n, !n->operation->plan || n->operation->plan->id != order.id);
}

static uint64_t repository_wake(struct node *n)
{
    if (n->operation->parked)
        return n->now_ms + RETRY_MS;
    return repository_is_due(n) ? n->operation->start_ms : UINT64_MAX;
}

static void end_server(struct node *n, const struct running *run, const struct step_result *r)
{
    (void)run, (void)r;
    n->operation->server = 0;
}

const struct part part_repository = {
    .tick = repository_tick, .wake = repository_wake, .free = repository_free, .result = end_server};
