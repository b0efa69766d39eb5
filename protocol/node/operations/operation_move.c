/*
 * kpeer volumes move, and volumes restore. The steps end with a verified copy on the target. The cleanup,
 * which cannot be canceled, then rebinds the volumes to the target, or after a failure to the source.
 */
#include <stdio.h>

#include "protocol/base/fault.h"
#include "protocol/node/operations/operations_state.h"
#include "protocol/wire/migration.h"

#define TIMEOUT_MS 300000
#define STOPPED_MS 20000 /* how long stopped pods wait for a host */

enum { ORDERED = 1 << 0, UNBOUND = 1 << 1, MARKED = 1 << 2, FETCHED = 1 << 3 };

static struct migration migration_of(const struct operation_plan *p)
{
    struct migration m;
    (void)schema_decode(&migration_schema, p->data, p->data_bytes, &m, NULL);
    return m;
}

static bool is_source(const struct step_context *c)
{
    return strcmp(c->host->name, migration_of(c->plan).source) == 0;
}

static bool is_target(const struct step_context *c)
{
    const struct migration m = migration_of(c->plan);
    for (size_t i = 0; i <= m.more_count; i++)
        if (strcmp(c->host->name, migration_part(&m, i).target) == 0)
            return true;
    return false;
}

static bool has_failed(const struct step_context *c)
{
    return c->plan->code != 0;
}

static bool is_copied(const struct step_context *c)
{
    return !has_failed(c);
}

static bool keeps_data(const struct step_context *c)
{
    return has_failed(c) ? is_source(c) : is_target(c);
}

/* If the host that keeps the data is lost, the other copy is the only one. */
static bool may_discard(const struct step_context *c)
{
    for (size_t i = 0; i < c->plan->host_count && !FAULT(SOURCE_DELETED_EARLY); i++)
        if (c->plan->host[i].changes && keeps_data(&(struct step_context){c->n, c->plan, &c->plan->host[i]}))
            return false;
    return true;
}

/* A move gives the target a claim's data, as the admin kubeconfig would. */
static int admit_host(const struct step_context *c, struct err *err)
{
    if (!peer_id_equal(&c->plan->origin, &c->n->me->id) &&
        !serve_may_be_console(c->n, node_member(c->n, &c->plan->origin))) {
        err_set(err, KPEER_EREFUSED, "roles.console does not allow this host to move or restore volumes");
        return err_hint(err, "repeat this command on the master");
    }
    return 0;
}

/* A host may add only notes and the size. */
static int keep_findings(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    struct migration found;
    if (reply->code || schema_decode(&migration_schema, reply->blob, reply->blob_bytes, &found, err))
        return err->code;
    struct migration m = c->host == &c->plan->cluster ? found : migration_of(c->plan);
    operation_add_notes(c, (const char *)found.notes, found.notes_bytes);
    m.used_bytes = found.used_bytes;
    m.notes = NULL;
    m.notes_bytes = 0;
    c->plan->data_bytes = schema_encode_into(&migration_schema, &m, c->plan->data, sizeof c->plan->data);
    return 0;
}

static int include_host(const struct step_context *c, const char *name, struct err *err)
{
    for (size_t i = 0; i < c->plan->host_count; i++) {
        const struct step_context host = {c->n, c->plan, &c->plan->host[i]};
        if (strcmp(host.host->name, name) == 0 && operation_is_alive(&host)) {
            host.host->skipped = false;
            return 0;
        }
    }
    err_set(err, KPEER_EREFUSED, "%s does not respond", name);
    return err_hint(err, "switch it on, " OPERATION_REPEAT);
}

static int choose_hosts(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    if (keep_findings(c, reply, err))
        return err->code;
    struct migration m = migration_of(c->plan);
    for (size_t i = 0; i < c->plan->host_count; i++)
        c->plan->host[i].skipped = true;
    if (m.volume_count == 0) { /* it is there already */
        c->plan->options |= OPTION_DRY_RUN;
        return 0;
    }
    if (include_host(c, m.source, err) || include_host(c, m.target, err))
        return err->code;
    m.compares_digests = true;
    c->plan->data_bytes = schema_encode_into(&migration_schema, &m, c->plan->data, sizeof c->plan->data);
    return 0;
}

static int recheck_volumes(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    (void)err;
    if (!reply->code)
        apps_recheck(c->n, node_member(c->n, &c->host->id));
    return reply->code;
}

static void explain_failure(const struct step_context *c)
{
    if (has_failed(c) && c->plan->changed && !c->plan->hint[0])
        text_format(c->plan->hint, sizeof c->plan->hint,
                    "the data stays on %s; to move it, repeat this command", migration_of(c->plan).source);
}

static bool is_rebound(const struct operation_plan *p)
{
    return !p->code && !(p->cluster.changes & UNBOUND);
}

static void describe_move(const struct operation_plan *p, char out[static OPERATION_TEXT_BYTES])
{
    const struct migration m = migration_of(p);

    if (is_rebound(p))
        text_format(out, OPERATION_TEXT_BYTES, "claim %s is now on %s", m.claim, m.target);
}

static void describe_restore(const struct operation_plan *p, char out[static OPERATION_TEXT_BYTES])
{
    if (is_rebound(p))
        text_format(out, OPERATION_TEXT_BYTES, "claim %s has the restored data", migration_of(p).claim);
}

static const struct operation_step steps[] = {
    {FOR_CLUSTER, TASK_MOVE_CHECK, .judge = choose_hosts},
    {FOR_ALL, TASK_MOVE_CHECK_HOST, .applies = is_source, .judge = keep_findings},
    {FOR_ALL, TASK_MOVE_CHECK_HOST, .applies = is_target, .judge = keep_findings},
    {FOR_CLUSTER, TASK_MOVE_BEGIN, .confirms = true, .makes = ORDERED | UNBOUND},
    {FOR_ALL, TASK_MOVE_PREPARE, .makes = MARKED},
    {FOR_ALL, TASK_MOVE_COPY, .doing = "copying the data"},
    {FOR_CLUSTER, TASK_MOVE_STOP, .doing = "stopping the pods"},
    {FOR_ALL, TASK_MOVE_COPY, "copying the changes and verifying", .silence_ms = STOPPED_MS},
};

static const struct operation_step cleanup[] = {
    {FOR_CLUSTER, TASK_MOVE_COMMIT, "rebinding the claims", .clears = UNBOUND, .applies = is_copied},
    {FOR_CLUSTER, TASK_MOVE_ABORT, "undoing the move", .clears = UNBOUND, .applies = has_failed},
    {FOR_ALL, TASK_MOVE_CLEAN, .done = "has the data", .clears = MARKED, .after = UNBOUND,
     .applies = keeps_data, .judge = recheck_volumes},
    {FOR_ALL, TASK_MOVE_CLEAN, "deleting its copy", "deleted its copy", .clears = MARKED, .after = UNBOUND,
     .applies = may_discard, .judge = recheck_volumes},
    {FOR_CLUSTER, TASK_MOVE_END, "waiting for the pods", .clears = ORDERED, .after = UNBOUND | MARKED,
     .judge = keep_findings},
};

const struct operation_type operation_move = {
    OPERATION_TABLES(steps, cleanup), .timeout_ms = TIMEOUT_MS, .reconciled = true,
    .spares_masters = true,           .admit = admit_host,      .ended = explain_failure,
    .describe_result = describe_move};

/* ---- volumes restore ---- */

static bool is_name_in_use(const struct node *n, const char *name)
{
    for (const EACH_MEMBER(m, n))
        if (node_in_cluster(n, m) && (m->self || node_lives(m)) && strcmp(m->profile.name, name) == 0)
            return true;
    return false;
}

/* A failed member may have lost only its agent, so it counts only if the user says that its data is missing.
 */
static bool is_lost(const struct node *n, const struct member *m, bool data_is_missing)
{
    if (!node_has_joined(n, m) || is_name_in_use(n, m->profile.name))
        return false;
    return data_is_missing || !node_in_cluster(n, m);
}

void operation_add_lost_hosts(struct node *n, struct step *step)
{
    struct migration request;
    uint8_t *blob = out_alloc(n, MIGRATION_BYTES);

    if (!blob || schema_decode(&migration_schema, step->blob, step->blob_bytes, &request, NULL))
        return;
    request.lost_count = 0;
    for (size_t i = n->member_count; i-- > 0 && request.lost_count < MIGRATION_LOST_MAX;)
        if (is_lost(n, n->member[i], request.missing))
            memcpy(request.lost[request.lost_count++], n->member[i]->profile.name, STEP_NAME_BYTES);
    size_t bytes = schema_encode_into(&migration_schema, &request, blob, MIGRATION_BYTES);
    if (!bytes)
        return;
    step->blob = blob;
    step->blob_bytes = bytes;
}

static int choose_restoring_hosts(const struct step_context *c, const struct rpc_reply *reply,
                                  struct err *err)
{
    if (keep_findings(c, reply, err))
        return err->code;
    struct migration m = migration_of(c->plan);
    for (size_t i = 0; i < c->plan->host_count; i++)
        c->plan->host[i].skipped = true;
    for (size_t i = 0; i <= m.more_count; i++) {
        struct migration_part part = migration_part(&m, i);
        int code = part.source[0] ? include_host(c, part.source, err) : 0;
        if (include_host(c, part.target, err))
            return err->code;
        part.source_down |= code != 0;
        migration_set_part(&m, i, &part);
    }
    c->plan->data_bytes = schema_encode_into(&migration_schema, &m, c->plan->data, sizeof c->plan->data);
    return 0;
}

static bool reads_repository(const struct step_context *c)
{
    return migration_of(c->plan).copy_count == 0;
}

static bool fetches_data(const struct step_context *c)
{
    return reads_repository(c) && is_target(c);
}

static const struct operation_step restore_steps[] = {
    {FOR_CLUSTER, TASK_RESTIC_ON_MASTER, .doing = "finding the backup", .applies = reads_repository},
    {FOR_CLUSTER, TASK_RESTORE_CHECK, .judge = choose_restoring_hosts},
    {FOR_ALL, TASK_RESTORE_CHECK_HOST, .applies = is_target},
    {FOR_CLUSTER, TASK_RESTORE_BEGIN, .confirms = true, .makes = ORDERED | UNBOUND},
    {FOR_ALL, TASK_RESTIC_ON_HOST, .applies = fetches_data},
    {FOR_ALL, TASK_MOVE_PREPARE, .makes = MARKED},
    {FOR_ALL, TASK_RESTORE_FETCH, "fetching the data", .makes = FETCHED, .applies = is_target},
    {FOR_CLUSTER, TASK_RESTORE_STOP, .doing = "stopping the pods"},
};

static const struct operation_step restore_cleanup[] = {
    {FOR_ALL, TASK_RESTORE_INSTALL, "exchanging the data", "has the data", .clears = FETCHED,
     .applies = is_copied},
    {FOR_CLUSTER, TASK_RESTORE_COMMIT, "binding the claims", .clears = UNBOUND, .after = FETCHED,
     .applies = is_copied},
    {FOR_CLUSTER, TASK_MOVE_ABORT, "undoing the restore", .clears = UNBOUND | FETCHED, .applies = has_failed},
    {FOR_ALL, TASK_MOVE_CLEAN, .clears = MARKED, .after = UNBOUND, .judge = recheck_volumes},
    {FOR_CLUSTER, TASK_MOVE_END, "waiting for the pods", .clears = ORDERED, .after = UNBOUND | MARKED,
     .judge = keep_findings},
};

const struct operation_type operation_restore_volumes = {OPERATION_TABLES(restore_steps, restore_cleanup),
                                                         .timeout_ms = TIMEOUT_MS,
                                                         .reconciled = true,
                                                         .spares_masters = true,
                                                         .admit = admit_host,
                                                         .describe_result = describe_restore};
