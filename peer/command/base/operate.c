#include "peer/command/base/operate.h"

#include <signal.h>
#include <sodium.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/command/base/awaited.h"
#include "protocol/base/hint.h"
#include "protocol/wire/schema.h"

#define WILL      " will " /* a dry run prints "would" */
#define ANSWER_MS 5000
#define ORDER_MS  40000
#define POLL_MS   150
#define AGENT_MS  60000 /* for this host's agent to restart */
#define TO_FOLLOW "to follow it, repeat this command; to stop it: `sudo kpeer cancel`"

static bool plan_is(const struct operating *op, const char *key)
{
    return jpath_flag(op->plan, key);
}

void operate_fini(struct operating *op)
{
    json_decref(op->plan);
}

int operate_need_root(const struct call *call, struct err *err)
{
    if (geteuid() == 0)
        return 0;
    err_set(err, KPEER_EREFUSED, "only root can do that");
    return call->typed[0] ? err_hint(err, "`sudo %s`", HINT_SYNTAX(call->typed))
                          : err_hint(err, "repeat it with sudo");
}

uint32_t operate_options(const struct call *call)
{
    return (command_flag(call, "dry-run") ? OPTION_DRY_RUN : 0U) |
           (command_flag(call, "force") ? OPTION_FORCE : 0U) |
           (command_flag(call, "skip-unreachable") ? OPTION_SKIP : 0U) |
           (command_flag(call, "needed") ? OPTION_NEEDED : 0U);
}

size_t operate_data(const struct operating *op, uint8_t *out)
{
    const char *hex = jpath_text(op->plan, "data");
    size_t size = 0;
    return sodium_hex2bin(out, STEP_BLOB_MAX, hex, strlen(hex), NULL, &size, NULL) ? 0 : size;
}

const char *operate_all_hosts(const struct operating *op)
{
    return jpath_number(op->plan, "options") & OPTION_SKIP ? "all reachable hosts" : "all hosts";
}

void operate_say(const struct operating *op, const char *text)
{
    progress_say(&(struct progress){.out = &op->call->out}, TINT_NONE, "%s", text);
}

void operate_show_note(struct progress *p, const char *note, bool dry_run)
{
    const char *will = dry_run ? strstr(note, WILL) : NULL;

    if (will)
        progress_say(p, TINT_WARN, "%.*s would %s", (int)(will - note), note, will + strlen(WILL));
    else
        progress_say(p, TINT_WARN, "%s", note);
}

void operate_show_notes(const struct operating *op)
{
    for (struct text_lines l = {.rest = jpath_text(op->plan, "notes")}; text_next_line(&l);)
        operate_show_note(&(struct progress){.out = &op->call->out}, l.line,
                          op->call->cfg.dry_run || command_flag(op->call, "dry-run"));
}

/* ---- the agent ---- */

static json_t *encode_order(const struct operating *op, enum operation_verb verb, uint32_t options)
{
    struct operation_order order = op->order;
    uint8_t bytes[OPERATION_ORDER_MAX];
    char hex[2 * sizeof bytes + 1];

    order.verb = verb;
    order.options = options;
    mem_hex(hex, bytes, schema_encode_into(&operation_order_schema, &order, bytes, sizeof bytes));
    return json_pack("{s:s}", "order", hex);
}

static int send_order(const struct operating *op, enum operation_verb verb, uint32_t options, struct err *err)
{
    json_auto_t *answer = NULL;
    return command_ask(op->call, "operate", encode_order(op, verb, options), ORDER_MS, &answer, err);
}

static int fetch_plan(struct operating *op, struct err *err)
{
    json_t *plan = NULL;
    if (command_ask(op->call, "plan", NULL, ANSWER_MS, &plan, err) != 0)
        return err->code == KPEER_EINVAL
                   ? err_hint(err, "the agent may run another kpeer: `sudo systemctl restart kpeer`")
                   : err->code;
    json_decref(op->plan);
    op->plan = plan;
    return 0;
}

/* ---- progress ---- */

struct display {
    struct progress progress;
    struct awaited stream;
    json_t *lines; /* the latest of each host, by its ID */
    const char *name;
    long long begun_ms;
};

static void close_display(struct display *d)
{
    progress_end(&d->progress);
    awaited_close(&d->stream);
    json_decref(d->lines);
}

static void show_event(void *ctx, const json_t *event)
{
    struct display *d = ctx;
    const char *text = jpath_text(event, "text"), *member = jpath_text(event, "member");
    bool on_board = d->progress.live && *member && strchr(text, ' ');

    if (!jpath_is(event, "step", "upgrade") || !progress_is_own_line(event))
        return;
    if (on_board)
        json_object_set_new(d->lines, member, json_string(strchr(text, ' ') + 1));
    progress_report(&d->progress, d->name, on_board ? "" : text, progress_now_ms() - d->begun_ms);
}

/* On a terminal, one line for each host. The last picture stays. */
static void draw_hosts(struct display *d, const json_t *plan, bool last)
{
    json_auto_t *rows = json_array(), *members = json_pack("{s:O}", "members", rows);
    const json_t *hosts = json_object_get(plan, "hosts");

    awaited_events(&d->stream);
    json_each (host, hosts) {
        const char *line = jpath_text(d->lines, jpath_text(host, "id"));

        if (!*line && jpath_flag(host, "finished"))
            line = "done";
        else if (!*line && jpath_is(plan, "host", jpath_text(host, "name")))
            line = jpath_text(plan, "step");
        if (last && *line && d->progress.live && jpath_flag(plan, "changed"))
            progress_say(&d->progress, TINT_NONE, "%s: %s", jpath_text(host, "name"), line);
        json_array_append_new(rows,
                              json_pack("{s:s, s:s, s:s, s:s}", "name", jpath_text(host, "name"), "role",
                                        jpath_text(host, "role"), "state", "alive", "phase", line));
    }
    if (last)
        progress_end(&d->progress);
    else
        progress_draw(&d->progress, &(struct board){members, progress_now_ms()});
}

/* ---- following ---- */

/* The plan ends only after this host's reboot. */
static bool is_going_down(const struct operating *op)
{
    const json_t *hosts = json_object_get(op->plan, "hosts");
    json_each_while (host, hosts, jpath_is(op->plan, "step", OPERATION_REBOOTING))
        if (jpath_flag(host, "self"))
            return jpath_is(op->plan, "host", jpath_text(host, "name"));
    return false;
}

/* Until the plan is over, or has passed its checks. */
static int follow_plan(struct operating *op, struct display *d, bool checks, struct err *err)
{
    for (long long seen_ms = progress_now_ms();; command_pause(POLL_MS)) {
        if (command_stopped())
            return err_set(err, KPEER_ECANCELED, "stopped waiting; the operation continues");
        if (fetch_plan(op, err) != 0) {
            if (progress_now_ms() > seen_ms + AGENT_MS)
                return err_hint(err, "the operation may continue; " TO_FOLLOW);
            continue;
        }
        seen_ms = progress_now_ms();
        if (jpath_number(op->plan, "id") != op->order.id)
            return err_set(err, KPEER_ESTATE, "its result is unknown: another operation has started since");
        if (plan_is(op, "over") || (checks && plan_is(op, "checked")) || is_going_down(op))
            return 0;
        if (plan_is(op, "stalled")) {
            err_set(err, KPEER_ETIMEOUT, "the master is not back, so the operation cannot continue");
            return err_hint(err, "check its console; then: `sudo kpeer status`");
        }
        (void)awaited_subscribe(&d->stream, op->call, NULL);
        draw_hosts(d, op->plan, false);
    }
}

static int report_outcome(const struct operating *op, struct err *err)
{
    int code = err_code(jpath_text(op->plan, "code"));
    const char *stuck = jpath_text(op->plan, "cleanup_error");

    if (!plan_is(op, "checked") && code)
        operate_show_notes(op);
    if (*stuck && *jpath_text(op->plan, "result")) {
        err_set(err, KPEER_EIO, "%s, but the cleanup is incomplete, and is retried: %s",
                jpath_text(op->plan, "result"), stuck);
        return err_hint(err, "`sudo kpeer why`");
    }
    if (*stuck) {
        err_set(err, code ? code : KPEER_EIO, "%s%sthe cleanup is incomplete, and is retried: %s",
                jpath_text(op->plan, "error"), code ? "; " : "", stuck);
        return err_hint(err, "%s", code ? jpath_text(op->plan, "hint") : "`sudo kpeer why`");
    }
    if (!code)
        return 0;
    if (plan_is(op, "changed") && op->order.verb != ORDER_CANCEL)
        operate_say(op, "the operation has stopped, and its cleanup has ended");
    err_set(err, code, "%s", jpath_text(op->plan, "error"));
    err_reason(err, (enum reason_kind)jpath_number(op->plan, "reason"), jpath_text(op->plan, "subject"));
    return err_hint(err, "%s", jpath_text(op->plan, "hint"));
}

static bool can_attach(const struct operating *op)
{
    uint32_t options = (uint32_t)jpath_number(op->plan, "options");
    return jpath_is(op->plan, "name", operation_name(op->order.kind)) && !plan_is(op, "over") &&
           jpath_is(op->plan, "wanted", op->order.wanted) &&
           !((options | op->order.options) & OPTION_DRY_RUN) &&
           !((options ^ op->order.options) & OPTION_NEEDED) &&
           (!(options & OPTION_ASK) || jpath_is(op->plan, "state", "running") || plan_is(op, "changed")) &&
           (!op->is_same || op->is_same(op));
}

/* A plan that waits for this command is canceled if the command fails or is killed. A hangup waits for the
 * review, which may have staged something. */
static int start_plan(struct operating *op, struct display *d, struct err *err)
{
    sigset_t hangup, before;
    struct err ignored = {0};
    bool asks = op->order.options & OPTION_ASK;

    op->order.id = op->ordered ? op->ordered : randombytes_random() | 1;
    int code = send_order(op, ORDER_START, op->order.options, err);
    if (code)
        return code;
    if (asks && (code = command_connect(op->call, &d->stream.asks, err)) == 0)
        code = control_request(d->stream.asks, "operate", encode_order(op, ORDER_ATTEND, 0), err);
    if (code == 0)
        code = follow_plan(op, d, true, err);
    progress_end(&d->progress);
    sigemptyset(&hangup);
    sigaddset(&hangup, SIGHUP);
    sigprocmask(SIG_BLOCK, &hangup, &before);
    if (code == 0 && op->review && plan_is(op, "checked"))
        code = op->review(op, err);
    if (code == 0 && asks && plan_is(op, "checked"))
        code = send_order(op, ORDER_CONFIRM, op->order.options, err);
    sigprocmask(SIG_SETMASK, &before, NULL);
    if (code && asks && send_order(op, ORDER_CANCEL, 0, &ignored) == 0) {
        op->only_detaches = false; /* nothing continues */
        (void)follow_plan(op, d, false, &ignored);
    }
    return code;
}

int operate_run(struct operating *op, struct err *err)
{
    const struct command *top = op->call->parent ? op->call->parent : op->call->command;
    __attribute__((cleanup(close_display))) struct display d = {.stream = {.on_event = show_event, .ctx = &d},
                                                                .lines = json_object(),
                                                                .name = top->name,
                                                                .begun_ms = progress_now_ms()};

    progress_init(&d.progress, &op->call->out);
    progress_set(&d.progress, d.name, "", 0);
    command_stop_by_signals();
    if (fetch_plan(op, err) != 0 || awaited_subscribe(&d.stream, op->call, err) != 0)
        return err->code;
    bool cancels = op->order.verb == ORDER_CANCEL;
    bool is_started = op->ordered && op->ordered == jpath_number(op->plan, "id");
    op->attached = cancels || is_started || can_attach(op);
    op->order.id = cancels ? op->order.id : (uint32_t)jpath_number(op->plan, "id");
    if (op->attached && !cancels && !is_started)
        progress_say(&d.progress, TINT_NONE, "attached to the %s that is in progress",
                     jpath_text(op->plan, "name"));
    int code = cancels        ? send_order(op, ORDER_CANCEL, op->order.options, err)
               : op->attached ? 0
                              : start_plan(op, &d, err);
    if (code == 0)
        code = follow_plan(op, &d, false, err);
    draw_hosts(&d, op->plan, true);
    if (code == KPEER_ECANCELED && command_stopped() && (op->attached || op->only_detaches))
        return err_hint(err, TO_FOLLOW);
    if (code == KPEER_ECANCELED && command_stopped())
        return send_order(op, ORDER_CANCEL, 0, err)
                   ? err->code
                   : err_set(err, code, "canceled; temporary changes are undone in the background");
    return code == OPERATE_DECLINE ? 0 : code ? code : report_outcome(op, err);
}
