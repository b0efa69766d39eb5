/* What the agent is asked while `kpeer up` runs, and what its answers say this host waits for. */
#include <string.h>

#include "peer/base/text.h"
#include "peer/command/base/remote.h"
#include "peer/command/up/up.h"
#include "peer/command/why/assess.h"
#include "protocol/trust/invite.h"

#define WAITING_MS 1500  /* what lasts shorter is not worth a line */
#define CAUSE_MS   10000 /* what goes away by itself sooner is not worth a warning */
#define STEP_MS    90000 /* a slow host's step may print nothing for a minute or more */
#define DIAL_MS    5000  /* between two tests of the cluster's network */
#define PROBE_MS   90000 /* A ready master has tried twice to reach the probe pod by then. */
#define INVITED    "waiting for the other hosts to join with the code"

const char *up_phase(const struct up *up)
{
    return jpath_text(up->status.last, "phase");
}

bool up_in_time(const struct up *up)
{
    return progress_now_ms() - up->started_ms < (long long)up->call->cfg.timeout_ms;
}

int up_connect(struct up *up, struct err *err)
{
    int code = up->status.client ? 0 : command_connect(up->call, &up->status.client, err);

    if (!code && !up->members.client)
        code = command_connect(up->call, &up->members.client, err);
    if (code)
        up_disconnect(up); /* the agent went away in between: the next one is not asked over what is left */
    return code;
}

static void end_question(struct up_question *q)
{
    control_close(q->client);
    json_decref(q->last);
    json_decref(q->answer);
}

void up_disconnect(struct up *up)
{
    end_question(&up->status);
    end_question(&up->members);
    up->status = up->members = (struct up_question){0};
}

/* What it is at, or what comes by itself, is no line: a cause is told once it lasts. */
static bool needs_somebody(const struct up *up)
{
    static const char *const own[] = {"", "step", "settling", "decided", "ticket", "probe", "apps", NULL};
    const char *what = jpath_text(up->status.last, "facts.waiting");

    return !text_is_one_of(what, own);
}

/* Whether a user may still be on the way to other hosts with the code. An invited host does not know when the
 * code expires, and should hear the host that invited it. */
static bool is_invitation_open(const struct up *up)
{
    bool invited = command_flag(up->call, "code") && progress_now_ms() - up->started_ms < INVITE_LIFE_MS &&
                   json_array_size(json_object_get(up->members.last, "members")) > 1;

    return invited || jpath_flag(up->status.last, "inviting");
}

/* Whether this host has nothing else to do, such as installing packages. */
static bool waits_for_invited(const struct up *up)
{
    return is_invitation_open(up) && jpath_is(up->status.last, "facts.waiting", "hosts");
}

/* Says what this host waits for once that has lasted a moment, unless an event has said it already. */
static void tell_waiting(struct up *up)
{
    const char *waiting = jpath_text(up->status.last, "waiting");
    long long now = progress_now_ms();

    if (strcmp(waiting, up->waiting) != 0) {
        text_format(up->waiting, sizeof up->waiting, "%s", waiting);
        up->waiting_ms = now;
        return;
    }
    if (!*waiting || !needs_somebody(up) || up->progress.live || now - up->waiting_ms < WAITING_MS)
        return;
    if (!waits_for_invited(up)) {
        if (recent_is_new(&up->told, waiting, now))
            progress_say(&up->progress, TINT_WARN, "waiting: %s", waiting);
    } else if (!up->told_invited) {
        up->told_invited = true;
        progress_say(&up->progress, TINT_NONE, INVITED);
    }
}

static bool is_master_ready(const struct up *up)
{
    const json_t *list = json_object_get(up->members.last, "members");

    json_each (member, list)
        if (jpath_is(member, "id", jpath_text(up->members.last, "cluster.founder")))
            return jpath_is(member, "phase", "ready");
    return false;
}

bool up_needs_user(const struct up *up)
{
    long long lasted_ms = progress_now_ms() - up->cause_ms;

    if (strcmp(up->cause, "waiting") == 0)
        return up->probe_ms && progress_now_ms() - up->probe_ms >= PROBE_MS;
    if (strcmp(up->cause, "interface") == 0)
        return up->call->cfg.expect == 1 && !is_invitation_open(up) && lasted_ms >= CAUSE_MS;
    /* The first host keeps waiting, because others may still join. */
    if (strcmp(up->cause, "nat") == 0 || strcmp(up->cause, "subnet") == 0)
        return up->call->cfg.seed_count && !command_flag(up->call, "invite") && lasted_ms >= CAUSE_MS &&
               !*jpath_text(up->status.last, "address");
    return strcmp(up->cause, "unreachable") == 0 && lasted_ms >= CAUSE_MS;
}

/* The final error, or the line of a failed step, has that text. */
static bool repeats_failure(const struct up *up, const char *text)
{
    return up->failure || (*up->printed_failure && strstr(text, up->printed_failure));
}

/* The same for the cause, with what to do about it. Its text may count seconds, so only another kind or other
 * advice is news. */
static void tell_cause(struct up *up)
{
    const json_t *cause = json_array_get(up->causes, 0);
    const char *kind = jpath_text(cause, "kind");
    long long now = progress_now_ms();
    bool is_slow = strcmp(kind, "step") == 0 && !*jpath_text(up->status.last, "error") &&
                   jpath_flag(up->status.last, "step.runs");

    /* With a host named, that one was given another --expect. */
    if (is_invitation_open(up) && strcmp(kind, "hosts") == 0 &&
        json_array_size(json_object_get(cause, "hosts")) == 0)
        kind = "";
    if (is_slow && now - up->progress.moved_ms < CAUSE_MS)
        kind = "";
    if (strcmp(kind, up->cause) != 0) {
        text_format(up->cause, sizeof up->cause, "%s", kind);
        up->cause_ms = now;
    }
    if (!*kind || now - up->cause_ms < (is_slow ? STEP_MS : CAUSE_MS) || up_needs_user(up) ||
        repeats_failure(up, jpath_text(cause, "text")) ||
        !recent_is_new(&up->told, TEXTF("%s %s", kind, jpath_text(cause, "next")), now))
        return;
    progress_say(&up->progress, TINT_WARN, "cause: %s", jpath_text(cause, "text"));
    progress_advise(&up->progress, "  try: ", jpath_text(cause, "next"));
}

/* They may be why the work that follows fails. Once this host is ready, up_ready prints all conditions. */
static void print_warnings(struct up *up)
{
    const json_t *warnings = json_object_get(up->status.last, "preflight_warnings");

    up->warned = up->warned ? up->warned : json_object();
    json_each_while (each, warnings, strcmp(up_phase(up), "ready") != 0) {
        const char *text = jpath_text(each, "detail");

        if (json_object_get(up->warned, text))
            continue;
        json_object_set_new(up->warned, text, json_true());
        progress_say(&up->progress, TINT_WARN, "warning: %s", text);
        progress_advise(&up->progress, "  try: ", jpath_text(each, "next"));
    }
}

/* Asks, or goes on waiting for the answer to what was asked before. KPEER_ETIMEOUT: the agent is silent. */
static int ask_question(struct up_question *q, const char *what, struct err *err)
{
    int code = q->asked ? 0 : control_request(q->client, what, NULL, err);

    q->asked = code == 0;
    while (!code && q->asked) {
        enum control_kind kind = CONTROL_DONE;
        json_t *data = NULL;

        code = control_next(q->client, UP_ANSWER_MS, &kind, &data, err);
        if (!code && kind == CONTROL_NOTHING)
            return KPEER_ETIMEOUT;
        if (!code && kind == CONTROL_DONE) {
            q->asked = false;
        } else if (!code) {
            json_decref(q->answer);
            q->answer = data;
        }
    }
    if (!code && q->answer) {
        json_decref(q->last);
        q->last = q->answer;
        q->last_ms = progress_now_ms();
        q->answer = NULL;
    }
    return code;
}

/* An agent that stands still for a while, on a disk that is busy say, is waited for as everything else is. */
int up_look(struct up *up, struct err *err)
{
    int code = ask_question(&up->status, "status", err);

    if (!code)
        code = ask_question(&up->members, "members", err);
    up->looked_ms = progress_now_ms();
    if (code == KPEER_ETIMEOUT && !up->silent)
        progress_say(&up->progress, TINT_WARN, "waiting for this host's agent to respond");
    up->silent = code == KPEER_ETIMEOUT;
    if (code)
        return up->silent ? 0 : code;
    if (progress_now_ms() - up->dialed_ms >= DIAL_MS) {
        up->is_unreachable = remote_is_unreachable(&up->call->cfg, up->status.last, up->members.last);
        up->dialed_ms = progress_now_ms();
    }
    json_object_set_new(up->members.last, "unreachable", json_boolean(up->is_unreachable));
    json_decref(up->causes);
    up->causes = assess_causes(up->status.last, up->members.last, true);
    if (!jpath_is(up->status.last, "facts.waiting", "probe") || !is_master_ready(up))
        up->probe_ms = 0;
    else if (!up->probe_ms)
        up->probe_ms = progress_now_ms();
    progress_download(&up->progress, json_object_get(up->status.last, "download"));
    print_warnings(up);
    tell_waiting(up);
    tell_cause(up);
    const char *detail = *up->waiting ? up->waiting : up->progress.detail;
    progress_set(&up->progress, up_phase(up), waits_for_invited(up) ? INVITED : detail,
                 jpath_number(up->status.last, "phase_ms"));
    return 0;
}
