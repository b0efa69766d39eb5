#include "protocol/node/backup/backup_state.h"

#define STORED_MAX     ((size_t)STEP_BLOB_MAX + 2048)
#define FIRST_CLAIM_MS 600000
#define ASK_AGAIN_MS   5000

static const struct schema_field status_fields[] = {
    SCHEMA_VERSION(1),
    SCHEMA_BLOB(repository_status, report, report_bytes, STEP_BLOB_MAX, .optional = true),
    SCHEMA_FIELD(repository_status, error),
    SCHEMA_FIELD(repository_status, hint),
    SCHEMA_FIELD(repository_status, verdict),
    SCHEMA_FIELD(repository_status, reason),
};
static const struct schema status_schema =
    SCHEMA(repository_status, status_fields, .fields_min = 4, .fields_max = 16);

void repository_load(struct node *n, const struct stored *s)
{
    struct repository *r = n->repository;
    free(r->stored);
    r->stored = s->bytes ? node_copy(n, s->bytes, s->n) : NULL;
    r->stored_bytes = r->stored ? s->n : 0;
    r->status = (struct repository_status){0};
    if (r->stored)
        (void)schema_decode(&status_schema, r->stored, r->stored_bytes, &r->status, NULL);
}

static bool expects_builtin(const struct node *n)
{
    struct claim_summary summary;
    size_t hosts = 0;

    for (const EACH_MEMBER(m, n))
        hosts += node_in_cluster(n, m) && view_shows(n, m);
    return n->cfg.builtin_backups && hosts > 1 && node_claims(n, &summary) && summary.has_local;
}

struct repository_status node_repository(const struct node *n)
{
    struct repository_status status = n->repository->status;
    status.configured = n->cfg.repository || n->repository->on_master;
    status.expects_builtin = expects_builtin(n);
    status.master = n->acting.name;
    return status;
}

static const struct schema_field summary_fields[] = {SCHEMA_FIELD(claim_summary, json),
                                                     SCHEMA_FIELD(claim_summary, has_local)};
static const struct schema summary_schema = SCHEMA(claim_summary, summary_fields, .fields_max = 16);

bool node_claims(const struct node *n, struct claim_summary *out)
{
    const struct gossip_item *item = further_current(n, node_member(n, &n->acting.id), STATEMENT_CLAIMS);

    return item && schema_decode(&summary_schema, item->payload, item->payload_bytes, out, NULL) == 0;
}

void repository_publish_claims(struct node *n, const struct repeat_result *result)
{
    struct claim_summary summary = {0};

    if (!result->claims[0] || !node_is_acting(n))
        return;
    if (node_claims(n, &summary) && strcmp(summary.json, result->claims) == 0)
        return;
    /* The cluster's first claim does not wait for the hourly backup. */
    if (result->has_local_claims && !summary.has_local && !n->repository->status.report)
        n->backup->due_ms = MIN(n->backup->due_ms, n->now_ms + FIRST_CLAIM_MS);
    summary.has_local = result->has_local_claims;
    memcpy(summary.json, result->claims, sizeof summary.json);
    further_publish(n, STATEMENT_CLAIMS, &summary_schema, &summary);
}

/* False if the plan has no result yet. */
static bool update_status(struct repository_status *s, const struct operation_plan *p)
{
    enum backup_stage stage = backup_stage_of(p->data, p->data_bytes);
    bool is_final = backup_pass_of(p->options) == PASS_CONFIGURED || p->options & OPTION_COPIED;
    bool has_report = p->checked && stage != BACKUP_COLLECTING && is_final;
    bool has_verdict = p->notes[0] == '{';
    if (has_report) {
        s->report = stage == BACKUP_REPORTED ? p->data : NULL;
        s->report_bytes = s->report ? p->data_bytes : 0;
    }
    if (has_verdict || (has_report && !s->report))
        mem_clip_words(s->verdict, sizeof s->verdict, p->notes);
    if (p->kind == OPERATION_BACKUP || (has_verdict && s->reason == REASON_DAMAGED)) {
        s->reason = p->reason.kind;
        memcpy(s->error, p->error, sizeof s->error);
        memcpy(s->hint, p->hint, sizeof s->hint);
    }
    return has_report || p->state == OPERATION_ENDED;
}

static void store_status(struct node *n, const uint8_t *bytes, size_t size)
{
    const struct repository *r = n->repository;

    if (size == r->stored_bytes && memcmp(bytes, r->stored, size) == 0)
        return;
    repository_load(n, &(struct stored){bytes, size});
    node_store(n, STORE_REPOSITORY, out_copy(n, bytes, size), size);
}

void repository_keep_status(struct node *n, const struct operation_plan *p)
{
    struct repository *r = n->repository;
    struct repository_status next = r->status;
    cleanup_free uint8_t *bytes = NULL;
    size_t size = 0;
    if ((p->kind != OPERATION_BACKUP && p->kind != OPERATION_CHECK_BACKUPS) || p->options & OPTION_RESCUE ||
        !mem_put(&r->seen, &p->at, sizeof r->seen) || !update_status(&next, p))
        return;
    r->on_master = false;
    if (schema_encode(&status_schema, &next, STORED_MAX, &bytes, &size, NULL) == 0)
        store_status(n, bytes, size);
}

uint64_t repository_catch_up_wake(const struct node *n)
{
    if (n->repository->has_caught_up || n->stopped || !work_has_joined(n) || node_is_acting(n))
        return UINT64_MAX;
    return n->repository->ask_ms;
}

void repository_catch_up(struct node *n)
{
    if (n->now_ms < repository_catch_up_wake(n))
        return;
    n->repository->ask_ms = n->now_ms + ASK_AGAIN_MS;
    rpc_send(n, node_member(n, &n->acting.id), &(struct rpc){.number = 1, .kind = RPC_BACKUP_STATUS});
}

void repository_serve_status(struct node *n, struct member *from, const struct rpc *rpc)
{
    const struct rpc_reply reply = {
        .done = true, .blob = n->repository->stored, .blob_bytes = n->repository->stored_bytes};

    if (node_is_acting(n) && node_in_cluster(n, from))
        rpc_answer(n, from, rpc->kind, rpc->number, &reply);
}

void repository_take_status(struct node *n, struct member *from, uint64_t number,
                            const struct rpc_reply *reply)
{
    (void)number;
    if (n->repository->has_caught_up || !peer_id_equal(&from->id, &n->acting.id))
        return;
    n->repository->has_caught_up = true;
    if (reply->blob_bytes)
        store_status(n, reply->blob, reply->blob_bytes);
}

/* A master without the setting continues with the cluster's Secret. */
static bool is_in_use(const struct node *n)
{
    const struct repository_status *s = &n->repository->status;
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
        n->repository->on_master = reply->blob_bytes > 0;
    out_reply(n, request, reply->code, reply->text, reply->hint);
}

struct backup_order repository_scheduled(struct node *n)
{
    return (struct backup_order){.plan = (uint32_t)node_random(n) | 1, .for_builtin = expects_builtin(n)};
}

void repository_schedule(struct node *n, bool is_due)
{
    n->backup->upload = is_due ? repository_scheduled(n) : (struct backup_order){0};
}

const struct backup_order *repository_due(const struct node *n)
{
    if (!n->backup->upload.plan || n->stopped || !node_is_acting(n))
        return NULL;
    return is_in_use(n) || n->backup->upload.for_builtin ? &n->backup->upload : NULL;
}

void repository_free(struct node *n)
{
    free(n->repository->stored);
}
