#include "protocol/base/phrases.h"
#include "protocol/node/state.h"

#define RETRY_MS   5000
#define RESULT_MS  30000 /* for a command to read the result of the previous operation */
#define STORED_MAX ((size_t)STEP_BLOB_MAX + 2048)

static const struct schema_field status_fields[] = {
    SCHEMA_VERSION(1),
    SCHEMA_BLOB(repository_status, report, report_bytes, STEP_BLOB_MAX, .optional = true),
    SCHEMA_FIELD(repository_status, error),
    SCHEMA_FIELD(repository_status, hint),
    SCHEMA_FIELD(repository_status, verdict),
};
static const struct schema status_schema =
    SCHEMA(repository_status, status_fields, .fields_min = 4, .fields_max = 16);

void repository_load(struct node *n, const struct stored *s)
{
    struct repository *r = &n->repository;
    free(r->stored);
    r->stored = s->bytes ? node_copy(n, s->bytes, s->n) : NULL;
    r->stored_bytes = r->stored ? s->n : 0;
    r->status = (struct repository_status){0};
    if (r->stored)
        (void)schema_decode(&status_schema, r->stored, r->stored_bytes, &r->status, NULL);
}

struct repository_status node_repository(const struct node *n)
{
    struct repository_status status = n->repository.status;
    status.configured = n->cfg.repository || n->repository.on_master;
    return status;
}

/* False if the plan has no result yet. An empty report says that backups are off. */
static bool update_status(struct repository_status *s, const struct operation_plan *p)
{
    bool has_report = p->checked && p->data[0] == '{', has_verdict = p->notes[0] == '{';
    if (has_report) {
        s->report = p->data_bytes > 2 ? p->data : NULL;
        s->report_bytes = s->report ? p->data_bytes : 0;
    }
    if (has_verdict || (has_report && !s->report))
        mem_clip_text(s->verdict, sizeof s->verdict, p->notes);
    if (p->kind == OPERATION_BACKUP || (has_verdict && strstr(s->error, PHRASE_DAMAGED))) {
        memcpy(s->error, p->error, sizeof s->error);
        memcpy(s->hint, p->hint, sizeof s->hint);
    }
    return has_report || p->state == OPERATION_ENDED;
}

static void keep_status(struct node *n, const struct operation_plan *p)
{
    struct repository *r = &n->repository;
    struct repository_status next = r->status;
    cleanup_free uint8_t *bytes = NULL;
    size_t size = 0;
    if ((p->kind != OPERATION_BACKUP && p->kind != OPERATION_CHECK_BACKUPS) ||
        !mem_put(&r->seen, &p->at, sizeof r->seen) || !update_status(&next, p))
        return;
    r->on_master = false;
    if (schema_encode(&status_schema, &next, STORED_MAX, &bytes, &size, NULL) ||
        (size == r->stored_bytes && memcmp(bytes, r->stored, size) == 0))
        return;
    repository_load(n, &(struct stored){bytes, size});
    struct action *a = out_action(n, ACT_PERSIST);
    a->store = STORE_REPOSITORY;
    a->bytes = out_copy(n, bytes, size);
    a->n = size;
}

static void run_server(struct node *n, const struct operation_plan *p)
{
    struct repository *r = &n->repository;
    const struct operation_type *type = operation_type_of(p->kind);
    bool wanted = n->operation.term && type && p->state == OPERATION_RUNNING && p->step < type->step_count &&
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

/* A master without the setting continues with the cluster's Secret. */
static bool is_in_use(const struct node *n)
{
    const struct repository_status *s = &n->repository.status;
    return n->cfg.repository || s->report || s->error[0];
}

void repository_mark_reply(const struct node *n, struct rpc_reply *reply)
{
    static const uint8_t mark = 1;
    reply->blob = is_in_use(n) ? &mark : NULL;
    reply->blob_bytes = reply->blob ? sizeof mark : 0;
}

void repository_take_reply(struct node *n, struct member *from, uint64_t number,
                           const struct rpc_reply *reply)
{
    uint64_t request = forward_take(n, from, number, reply);
    if (request)
        n->repository.on_master = reply->blob_bytes > 0;
    out_reply(n, request, reply->code, reply->text, reply->hint);
}

static bool is_due(const struct node *n)
{
    return n->backup.unsent && is_in_use(n) && !n->stopped && node_is_acting(n);
}

/* A scheduled backup continues after a dry run, and starts again after any other operation. */
static void resume_parked(struct node *n)
{
    struct operation *o = &n->operation;
    struct operation_plan *p = o->parked;
    if (p->at.term != o->term || !operation_only_checks(o->plan)) {
        n->backup.unsent |= o->plan->kind != OPERATION_BACKUP;
        free(p);
        o->parked = NULL;
    } else if (o->plan->state == OPERATION_ENDED && node_operation_idle_ms(n, n->now_ms) >= RESULT_MS) {
        p->at = o->plan->at;
        o->step_ms = p->cluster.heard_ms = n->now_ms;
        for (size_t i = 0; i < p->host_count; i++)
            p->host[i].heard_ms = n->now_ms;
        free(o->plan);
        o->plan = p;
        o->parked = NULL;
        operation_store(n);
    }
}

static void repository_tick(struct node *n)
{
    if (n->operation.parked)
        resume_parked(n);
    const struct operation_plan *p = n->operation.plan;
    if (p && !n->stopped) {
        keep_status(n, p);
        run_server(n, n->operation.parked ? n->operation.parked : p);
    }
    if (!is_due(n) || n->now_ms < n->repository.start_ms)
        return;
    n->repository.start_ms = n->now_ms + RETRY_MS;
    if (p && (p->state != OPERATION_ENDED || node_operation_idle_ms(n, n->now_ms) < RESULT_MS))
        return;
    const struct operation_order order = {ORDER_START, (uint32_t)node_random(n) | 1, OPERATION_BACKUP,
                                          .options = OPTION_SCHEDULED};
    (void)operation_take_order(n, n->self, &order);
    n->backup.unsent = !n->operation.plan || n->operation.plan->id != order.id;
}

static uint64_t repository_wake(struct node *n)
{
    if (n->operation.parked)
        return n->now_ms + RETRY_MS;
    return is_due(n) ? n->repository.start_ms : UINT64_MAX;
}

static void end_server(struct node *n, const struct running *run, const struct step_result *r)
{
    (void)run, (void)r;
    n->repository.server = 0;
}

static void repository_free(struct node *n)
{
    free(n->repository.stored);
}

const struct part part_repository = {
    .tick = repository_tick, .wake = repository_wake, .free = repository_free, .result = end_server};
