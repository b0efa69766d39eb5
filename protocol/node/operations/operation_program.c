/* kpeer upgrade --kpeer. The plan's data is the signed order (protocol/wire/program_order.h). A host's agent
 * restarts during its task, and keeps the new program only when it gets that task again. */
#include "protocol/node/operations/operations_state.h"

#define WAIT_MS 480000 /* a host that tries another kpeer has the old one again by then */

enum { ON_TRIAL = 1 << 0 };

static bool is_source(const struct step_context *c)
{
    return peer_id_equal(&c->host->id, &c->plan->origin);
}

static int admit_host(const struct step_context *c, struct err *err)
{
    c->host->rank = is_source(c) ? 0 : 1 + c->host->master;
    c->host->skipped = operation_need_host(c, KPEER_ETIMEOUT, err) != 0;
    if (c->host->skipped)
        operation_set_problem(c, "it does not answer", err->hint);
    return 0;
}

/* The reply is the host's version, or empty if it has the new program. One that cannot take it is left out.
 */
static int choose_host(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    c->host->skipped = reply->code || !reply->blob_bytes;
    c->host->finished = !reply->code && !reply->blob_bytes;
    if (reply->code) {
        operation_set_problem(c, reply->text, reply->hint);
        return is_source(c) ? reply->code : 0;
    }
    char version[STEP_VERSION_BYTES] = "";
    if (reply->blob_bytes)
        mem_append_text(version, sizeof version, (const char *)reply->blob, reply->blob_bytes);
    mem_clip_text(c->host->version, sizeof c->host->version, version);
    if (!is_source(c) || c->host->finished)
        return 0;
    err_set(err, KPEER_ESTATE, "the agent of this host runs another kpeer");
    return err_hint(err, "`sudo systemctl restart kpeer`");
}

/* After a failure, and without a further call, the host returns to its old program. */
static int end_trial(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    (void)err;
    c->host->changes = 0;
    return reply->code;
}

static const struct operation_step steps[] = {
    {FOR_ALL, TASK_PROGRAM_LOOK, .judge = choose_host},
    {FOR_EACH, TASK_PROGRAM_TAKE, "installing kpeer", "done", .makes = ON_TRIAL, .clears = ON_TRIAL,
     .confirms = true, .judge = end_trial},
};

static const struct operation_step cleanup[] = {
    {FOR_EACH, TASK_PROGRAM_TAKE, "finishing", "done", .clears = ON_TRIAL, .silence_ms = WAIT_MS,
     .judge = end_trial},
};

const struct operation_type operation_program = {OPERATION_TABLES(steps, cleanup), .timeout_ms = WAIT_MS,
                                                 .admit = admit_host};
