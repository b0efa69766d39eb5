/*
 * kpeer reboot: each host is drained and rebooted, and has its workloads back before the next one.
 *
 * The plan's data is empty, or has the names or IDs of the hosts to reboot, each ended by a NUL. The other
 * hosts are marked as skipped when the plan starts.
 */
#include "protocol/node/operations/operations_state.h"

#define RETURN_MS   900000 /* servers take minutes to test their memory */
#define SHUTDOWN_MS 10000

enum { CORDONED = 1 << 0, REBOOTING = 1 << 1 };

/* Skips the host unless the plan's data names it. Refuses a name that does not identify a running host. */
static int skip_unnamed(const struct step_context *c, struct err *err)
{
    const char *names = (const char *)c->plan->data;
    const char *end = names + c->plan->data_bytes;

    if (end[-1] != '\0')
        return err_set(err, KPEER_EINVAL, "the list of hosts is malformed");
    c->host->skipped = true;
    for (const char *name = names; name < end; name += strlen(name) + 1) {
        size_t found = 0;
        const struct member *m = node_member_named(c->n, name, false, &found);

        if (!m || !node_in_cluster(c->n, m) || !view_shows(c->n, m)) {
            err_set(err, KPEER_ENOTFOUND, "the cluster has no host %.64s", name);
            return err_hint(err, "to list the hosts: `sudo kpeer members`");
        }
        if (found > 1) {
            err_set(err, KPEER_EINVAL, "%.64s matches several hosts", name);
            return err_hint(err, "use a full ID from `sudo kpeer members -o wide`");
        }
        if (!node_lives(m)) {
            err_set(err, KPEER_EREFUSED, "kpeer on %s is unreachable, and a named host is never skipped",
                    m->profile.name);
            return err_hint(err, "switch it on, or on %s: `sudo kpeer up`", m->profile.name);
        }
        if (peer_id_equal(&m->id, &c->host->id))
            c->host->skipped = false;
    }
    return 0;
}

/* Workers, then masters; the user's host is last, because the command exits with it. */
static int admit_host(const struct step_context *c, struct err *err)
{
    c->host->rank = peer_id_equal(&c->host->id, &c->plan->origin) ? 2 : c->host->master;
    if (c->plan->data_bytes && skip_unnamed(c, err))
        return err->code;
    return operation_need_host(c, KPEER_ESTATE, err);
}

static bool is_ready(const struct node *n, const struct operation_host *h)
{
    const struct member *m = node_member(n, &h->id);
    return m && m->state == STATE_ALIVE && m->profile.phase == PHASE_READY &&
           (m->self || m->profile_boot == m->boot);
}

static int choose_host(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    int rc = operation_keep_power_check(c, reply, err);
    c->host->skipped = c->plan->options & OPTION_NEEDED && !c->host->checked.needs_reboot;
    return rc;
}

/* The next host itself need not be ready: the reboot may be the fix. */
static int await_others(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    for (const struct operation_host *h = c->plan->host; h < c->plan->host + c->plan->host_count; h++) {
        if (h == c->host || h->absent || is_ready(c->n, h))
            continue;
        err_set(err, KPEER_ESTATE, "%s is not ready", h->name);
        err_hint(err, "on that host: `sudo kpeer why`; " OPERATION_REPEAT);
        return c->plan->changed ? OPERATION_AGAIN : err->code;
    }
    return reply->code;
}

static bool has_restarted(const struct step_context *c, const struct rpc_reply *reply)
{
    struct task_result now;
    return !reply->code &&
           schema_decode(&task_result_schema, reply->blob, reply->blob_bytes, &now, NULL) == 0 &&
           strcmp(now.boot, c->host->checked.boot) != 0;
}

/* KPEER_ESTATE: its API server is starting. */
static int skip_restarted(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    (void)err;
    if (has_restarted(c, reply)) {
        c->host->skipped = c->host->finished = true;
        operation_say(c->n, c->host, "has restarted in the meantime");
    }
    return reply->code == KPEER_ESTATE ? OPERATION_AGAIN : reply->code;
}

/* A host that restarted during its drain may have pods again, so the drain is repeated. */
static int check_drained(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    if (!has_restarted(c, reply))
        return reply->code == KPEER_ESTATE ? OPERATION_AGAIN : await_others(c, reply, err);
    c->plan->step -= 2;
    return operation_keep_result(c, reply, err);
}

static int await_return(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    if (has_restarted(c, reply) && is_ready(c->n, c->host))
        return 0;
    err_set(err, KPEER_ETIMEOUT, "%s is not %s after its reboot, so no further host is rebooted",
            c->host->name, operation_is_alive(c) ? "ready" : "back");
    err_hint(err, "%s", operation_is_alive(c) ? "on that host: `sudo kpeer why`" : "check its console");
    return reply->code == KPEER_ETIMEOUT ? err->code : OPERATION_AGAIN;
}

/* No pod should start on a host whose reboot is scheduled. */
static int await_shutdown(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    (void)reply;
    (void)err;
    return operation_is_alive(c) && c->n->now_ms < c->n->operation->step_ms + SHUTDOWN_MS ? OPERATION_AGAIN
                                                                                          : 0;
}

/* No host misses a reboot of named hosts, and only those that have rebooted catch up on an earlier one. */
static void record_missed(const struct step_context *c)
{
    if (!c->plan->data_bytes) {
        operation_record_missed(c, c->plan->changed);
        return;
    }
    for (struct operation_host *h = c->plan->host; h < c->plan->host + c->plan->host_count; h++)
        if (h->finished)
            h->missed &= ~(1U << OPERATION_REBOOT);
}

static const struct operation_step steps[] = {
    {FOR_ALL, TASK_POWER_CHECK, .judge = choose_host},
    {FOR_EACH, TASK_DRAIN_CHECK, .tolerant = true, .judge = operation_keep_notes},

    {FOR_EACH, TASK_NONE, "checking the other hosts", .confirms = true, .judge = await_others},
    {THEN_HOST, TASK_POWER_CHECK, .judge = skip_restarted},
    {THEN_HOST, TASK_POWER_DRAIN, "draining", .makes = CORDONED},
    {THEN_HOST, TASK_POWER_CHECK, .judge = check_drained},
    {THEN_HOST, TASK_POWER_REBOOT, .makes = REBOOTING},
    {THEN_HOST, TASK_POWER_CHECK, OPERATION_REBOOTING, .clears = REBOOTING, .judge = await_return},
    {THEN_HOST, TASK_POWER_AWAIT, "waiting for its workloads", "ready", .clears = CORDONED},
};

static const struct operation_step cleanup[] = {
    {FOR_ALL, TASK_NONE, .clears = REBOOTING, .judge = await_shutdown},
    {FOR_EACH, TASK_POWER_RELEASE, "uncordoning", .clears = CORDONED},
};

const struct operation_type operation_reboot = {OPERATION_TABLES(steps, cleanup),
                                                .timeout_ms = RETURN_MS,
                                                .expires = true,
                                                .resumes = true,
                                                .admit = admit_host,
                                                .ended = record_missed};
