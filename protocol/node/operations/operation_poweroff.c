/* kpeer poweroff: pods stop on all hosts, applications before what they depend on; then the hosts go off. */
#include "protocol/node/operations/operations_state.h"

#define WAIT_MS 120000
#define OFF_MS  10000

/* Both end with the host's next boot: the master then restores its pods' tolerations. */
enum { HELD = 1 << 0, STOPPED = 1 << 1 };

static int admit_host(const struct step_context *c, struct err *err)
{
    static const char skipped[] = "does not respond, and is skipped";
    (void)err;
    c->host->rank = c->host->master;
    c->host->skipped = !operation_is_alive(c);
    if (c->host->skipped)
        operation_add_notes(c, skipped, strlen(skipped));
    return 0;
}

static bool goes_last(const struct step_context *c)
{
    return c->host->master || peer_id_equal(&c->host->id, &c->n->me->id);
}

static bool goes_first(const struct step_context *c)
{
    return !goes_last(c);
}

static int advise_manual(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    (void)c;
    return reply->code ? err_hint(err, "on that host: `sudo systemctl poweroff`") : 0;
}

/* The power may be about to fail, and a clean stop protects the data better than none. */
static int note_failure(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    if (reply->code)
        operation_add_notes(c, err->text, strlen(err->text));
    return 0;
}

/* The pods have stopped by then, so one host that fails does not keep the others on. */
#define SWITCH_OFF(which)                                                                                    \
    FOR_ALL, TASK_POWER_OFF, .done = "switching off", .clears = HELD | STOPPED, .silence_ms = OFF_MS,        \
                             .tolerant = true, .applies = (which), .judge = advise_manual

static const struct operation_step steps[] = {
    {FOR_ALL, TASK_POWER_CHECK, .judge = operation_keep_power_check},

    {FOR_CLUSTER, TASK_BACKUP, "taking a backup", .confirms = true, .optional = true, .judge = note_failure},
    {FOR_EACH, TASK_POWER_HOLD, "extending the tolerations of its pods", .makes = HELD},
    {FOR_ALL, TASK_POWER_STOP_APPLICATIONS, "stopping its pods", .makes = STOPPED},
    {FOR_ALL, TASK_POWER_STOP, .makes = STOPPED, .applies = operation_never_applies},
    {FOR_ALL, TASK_POWER_STOP_SERVICES, .doing = "stopping storage, DNS and network"},
    {FOR_ALL, TASK_POWER_STOP, "stopping Kubernetes", .makes = STOPPED},
    {SWITCH_OFF(goes_first)},
    {SWITCH_OFF(goes_last)},
};

static const struct operation_step cleanup[] = {
    {FOR_ALL, TASK_POWER_RESUME, "starting its pods again", .clears = STOPPED},
    {FOR_EACH, TASK_POWER_RELEASE, "restoring the tolerations of its pods", .clears = HELD},
};

const struct operation_type operation_poweroff = {OPERATION_TABLES(steps, cleanup), .timeout_ms = WAIT_MS,
                                                  .expires = true, .resumes = true, .admit = admit_host};
