/* What this host and its group do, until this host is ready. */
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/command/up/up.h"
#include "peer/report/conditions.h"
#include "protocol/check/probe.h"

#define SETTINGS_MS 8000 /* Behind a closed firewall, finding the cluster takes about five seconds. */

#define DRAW_MS  100
#define FOUND_MS 3000   /* whoever comes within so long is told of in one line */
#define CURE_MS  300000 /* so long an adopted host may count as failed, while the agent fixes it */
#define UNWELL_MS                                                                                            \
    5000 /* so long a host may be ready and not healthy, as while its address is proven anew                 \
          */

/* "found 3 hosts: node2, node3, node4" */
static void tell_found(struct up *up)
{
    if (up->found_count)
        progress_say(&up->progress, TINT_NONE, "found %zu other host%s: %s", up->found_count,
                     up->found_count == 1 ? "" : "s", up->found);
    up->found_count = 0;
    up->found[0] = '\0';
}

static void note_found(struct up *up, const json_t *event)
{
    size_t used = strlen(up->found);

    if (used + 80 < sizeof up->found)
        snprintf(up->found + used, sizeof up->found - used, "%s%.64s", used ? ", " : "",
                 jpath_text(event, "name"));
    else if (up->found[used - 1] != '.')
        strcat(up->found, ", ...");
    up->found_count++;
    up->found_ms = progress_now_ms();
}

static void note_event(struct up *up, const json_t *event)
{
    if (jpath_is(event, "event", "member-discovered"))
        note_found(up, event);
    else if (jpath_is(event, "event", "elected") || jpath_is(event, "event", "join-started"))
        tell_found(up);
    if (jpath_is(event, "event", "blocked"))
        (void)recent_is_new(&up->told, jpath_text(event, "text"), progress_now_ms());
    if (!jpath_is(event, "event", "step-failed"))
        return;
    up->failed_code = err_code(jpath_text(event, "code"));
    writer_safe(up->failed_step, sizeof up->failed_step, jpath_text(event, "step"));
}

/* ---- a failed step ----
 * If it ends this command, the final error reports it. So its line waits until this host continues. */

static bool is_refusal(const json_t *event)
{
    return jpath_is(event, "code", err_word(KPEER_EPREFLIGHT));
}

static int print_failure(struct up *up, struct err *err)
{
    json_auto_t *event = up->failure;

    up->failure = NULL;
    if (!event || !recent_is_new(&up->told, jpath_text(event, "text"), progress_now_ms()))
        return 0;
    mem_clip_text(up->printed_failure, sizeof up->printed_failure, jpath_text(event, "text"));
    return progress_milestone(&up->progress, event, err);
}

/* A host that is refused as a master is checked again as a worker, and only that result counts. */
static int defer_failure(struct up *up, json_t *event, struct err *err)
{
    int code = is_refusal(up->failure) && is_refusal(event) ? 0 : print_failure(up, err);

    json_decref(up->failure);
    up->failure = json_incref(event);
    return code;
}

static bool is_checked_again(const struct up *up)
{
    static const char *const steps[] = {"fix", "preflight", NULL};
    const json_t *step = json_object_get(up->status.last, "step");

    return is_refusal(up->failure) && jpath_flag(step, "runs") &&
           text_is_one_of(jpath_text(step, "name"), steps);
}

static bool is_repeated_by(const json_t *event, const struct err *final)
{
    if (final->code == KPEER_EPREFLIGHT && is_refusal(event))
        return true;
    return strstr(final->text, jpath_text(event, "text")) != NULL;
}

/* `final` is the command's error, or NULL. */
static void settle_failure(struct up *up, const struct err *final)
{
    if (!final || !is_repeated_by(up->failure, final))
        (void)print_failure(up, &(struct err){0});
    json_decref(up->failure);
    up->failure = NULL;
}

/* ---- watching ---- */

static int show_event(struct up *up, json_t *event, struct err *err)
{
    bool is_text = !writer_is_data(&up->call->out);

    if (is_text && up->call->cfg.expect == 1 && jpath_is(event, "event", "blocked"))
        return defer_failure(up, event, err); /* no other host will lift it */
    note_event(up, event);
    if (is_text && jpath_is(event, "event", "step-failed"))
        return defer_failure(up, event, err);
    return progress_milestone(&up->progress, event, err);
}

/* Shows events until there are none for `wait_ms`. */
static int take_events(struct up *up, int wait_ms, struct err *err)
{
    for (;;) {
        enum control_kind kind = CONTROL_DONE;
        json_auto_t *event = NULL;
        int code = control_next(up->events, wait_ms, &kind, &event, err);

        if (code == KPEER_ECANCELED || (!code && kind == CONTROL_NOTHING))
            return 0;
        if (!code && kind != CONTROL_EVENT)
            code = err_set(err, KPEER_EIO, "the agent closed the event stream");
        if (!code)
            code = show_event(up, event, err);
        if (code)
            return code;
        wait_ms = 0;
        up->looked_ms = 0; /* something happened: ask anew */
    }
}

static bool is_being_cured(const struct up *up)
{
    return up->cures && progress_now_ms() - up->started_ms < CURE_MS && up_in_time(up);
}

/* KPEER_ENOTFOUND: not yet known. */
static int is_well(struct up *up)
{
    if (report_is_working(up->status.last))
        return 0;
    if (!up->unwell_ms || is_being_cured(up))
        up->unwell_ms = progress_now_ms();
    return progress_now_ms() - up->unwell_ms < UNWELL_MS ? KPEER_ENOTFOUND : KPEER_EIO;
}

/* Preflight can refuse a new host before the cluster's settings have arrived, and those may accept it. */
static bool awaits_cluster_settings(const struct up *up, long long failed_for_ms)
{
    if (up->failed_code != KPEER_EPREFLIGHT || up->call->cfg.expect == 1 || !up_in_time(up))
        return false;
    return failed_for_ms < SETTINGS_MS;
}

/* Until ready, failed, timed out or detached. */
static int watch_loop(struct up *up, struct err *err)
{
    long long unfailed_ms = progress_now_ms();

    while (!command_stopped()) {
        long long now = progress_now_ms();
        int code = now - up->looked_ms >= UP_LOOK_MS ? up_look(up, err) : 0;

        bool ready = !code && strcmp(up_phase(up), "ready") == 0;

        up->unwell_ms = ready ? up->unwell_ms : 0;
        if (ready && is_well(up) == 0) {
            code = take_events(up, 0, err); /* what led to it is there before the answer was */
            settle_failure(up, NULL);
            return code ? code : up_ready(up, err);
        }
        if (ready && (is_well(up) == KPEER_EIO || !up_in_time(up)))
            code = up_unwell(up, err);
        bool is_hopeless =
            up->call->cfg.expect == 1 && probe_is(jpath_text(up->status.last, "facts.check"), PROBE_MASTER);
        up->failed_code = is_hopeless ? KPEER_EPREFLIGHT : up->failed_code;
        bool has_failed = strcmp(up_phase(up), "failed") == 0 && !is_being_cured(up);
        if (!has_failed)
            unfailed_ms = now;
        if (!code && (is_hopeless || (has_failed && !awaits_cluster_settings(up, now - unfailed_ms))))
            code = up_failed(up, err);
        if (!code && (!up_in_time(up) || up_needs_user(up)))
            code = up_timed_out(up, err);
        if (!code && !has_failed && !is_checked_again(up))
            code = print_failure(up, err);
        if (code)
            return command_stopped() ? up_detached(up) : code;
        if (now - up->found_ms >= FOUND_MS)
            tell_found(up);
        progress_draw(&up->progress, &(struct board){up->members.last, up->members.last_ms});
        code = take_events(up, up->progress.live ? DRAW_MS : UP_LOOK_MS, err);
        if (code)
            return command_stopped() ? up_detached(up) : code;
    }
    return up_detached(up);
}

int up_watch(struct up *up, json_int_t since_ms, struct err *err)
{
    int code = command_connect(up->call, &up->events, err);

    if (!code)
        code = up_connect(up, err);
    if (!code)
        code = control_request(up->events, "events",
                               json_pack("{s:I, s:b}", "since_ms", since_ms, "follow", 1), err);
    if (!code)
        code = watch_loop(up, err);
    settle_failure(up, code < 0 ? err : NULL);
    progress_end(&up->progress);
    /* The agent went away in the middle of it: not that, but what it ended with is the matter. */
    if ((code == KPEER_EIO || code == KPEER_ENOAGENT) && command_ending(up->call, err) == 0)
        err_wrap(err, "the agent of this host has exited");
    return code;
}
