/* How `kpeer up` ends, in words. */
#include "discovery/places.h"
#include "peer/base/platform.h"
#include "peer/base/text.h"
#include "peer/command/base/folders.h"
#include "peer/command/up/outcome.h"
#include "peer/command/up/up.h"
#include "peer/command/why/assess.h"
#include "peer/report/conditions.h"
#include "protocol/check/probe.h"

int up_failed(struct up *up, struct err *err)
{
    /* The cause may lie deeper than the error, and what to do is about the cause. */
    const json_t *cause = json_array_get(up->causes, 0);
    const json_t *told = *jpath_text(cause, "next") ? cause : up->status.last;
    const char *name = jpath_text(up->status.last, "name");
    const char *error = jpath_text(told, told == cause ? "text" : "error");
    const char *hint = jpath_text(told, told == cause ? "next" : "hint");
    int code = up->failed_code ? up->failed_code : KPEER_EIO;

    /* A wrong value that a step met is a failure here, not a wrong use of this command. */
    if (err_exit_status(code) == 2)
        code = KPEER_EIO;
    if (code == KPEER_EPREFLIGHT) /* the cause itself is the first thing that people read */
        err_set(err, code, "%s (host %s is not ready)", error, name);
    else
        err_set(err, code, "host %s failed%s%s: %s", name, *up->failed_step ? " in " : "", up->failed_step,
                *error ? error : "see sudo kpeer events --since 10m");
    return err_hint(err, "%s",
                    *hint ? hint : "for details: `sudo kpeer status`; when it is fixed: `sudo kpeer up`");
}

int up_timed_out(struct up *up, struct err *err)
{
    const json_t *cause = json_array_get(up->causes, 0);
    const char *waiting = jpath_text(up->status.last, "waiting"),
               *error = *jpath_text(cause, "text") ? jpath_text(cause, "text")
                                                   : jpath_text(up->status.last, "error");
    uint32_t waited_ms =
        up_in_time(up) ? (uint32_t)(progress_now_ms() - up->started_ms) : up->call->cfg.timeout_ms;

    if (up->silent) {
        err_set(err, KPEER_ETIMEOUT, "the agent of this host did not answer within %u s", waited_ms / 1000);
        return err_hint(err, "is its disk full or slow? See `sudo journalctl -u kpeer`, or %s/agent.log",
                        up->call->cfg.state_dir);
    }
    err_set(err, KPEER_ETIMEOUT, "host %s is not ready after %u s: phase %s%s%s",
            jpath_text(up->status.last, "name"), waited_ms / 1000, up_phase(up),
            *error     ? ", cause: "
            : *waiting ? ", waiting: "
                       : "",
            *error ? error : waiting);
    if (*jpath_text(cause, "next"))
        return err_hint(err, "%s", jpath_text(cause, "next"));
    return err_hint(err, "the agent continues; check again with: `sudo kpeer up`, `sudo kpeer status`, `sudo "
                         "kpeer events --since 10m`");
}

static void print_note(struct up *up, const json_t *note)
{
    struct assess_note told = assess_describe(note);

    progress_say(&up->progress, told.tint, "%s: %s", told.title, told.text);
    progress_advise(&up->progress, "  try: ", jpath_text(note, "next"));
}

static bool has_problem(const json_t *notes)
{
    const json_t *first = json_array_get(notes, 0); /* the most severe */

    return jpath_is(first, "severity", "error") || jpath_is(first, "severity", "warning");
}

/* A warning may be from before the join, or the user may have changed this host since the last check. */
static void refresh_status(struct up *up)
{
    json_t *status = NULL;

    if (up->stood || assess_is_outdated(up->status.last, NULL))
        assess_recheck(up->call);
    if (control_ask(up->status.client, "status", NULL, UP_ANSWER_MS, &status, NULL) == 0 &&
        report_is_working(status)) {
        json_decref(up->status.last);
        up->status.last = json_incref(status);
    }
    json_decref(status);
}

/* Only the `up` that has made this host ready says it. */
static void print_exposure(struct up *up)
{
    json_auto_t *state = json_load_file(TEXTF("%s/" EXECUTOR_FIREWALL, up->call->cfg.state_dir), 0, NULL);

    if (up->stood)
        return;
    for (struct text_lines l = {.rest = jpath_text(state, "exposure")}; text_next_line(&l);)
        progress_say(&up->progress, TINT_NONE, "note: %s", l.line);
}

/* A new worker gets the control plane's images later, a restored cluster has no volumes to back up yet, and
 * most distributions have an old containerd. */
static bool is_expected(const struct up *up, const json_t *note)
{
    if (jpath_is(note, "name", probes[PROBE_STANDBY_IMAGES].check) ||
        jpath_is(note, "name", probes[PROBE_RUNTIME_SUPPORT].check))
        return true;
    return up->restores && jpath_is(note, "name", "backup-pending");
}

/* What the others are is told where it can be had: this host is ready without it. */
int up_ready(struct up *up, struct err *err)
{
    json_auto_t *members = NULL;

    refresh_status(up);
    if (writer_is_data(up->progress.out))
        return writer_line(up->progress.out, up->status.last, err);
    control_ask(up->status.client, "members", NULL, UP_ANSWER_MS, &members, NULL);
    json_auto_t *answer = assess_judge(up->status.last, members, false), *causes = assess_causes_of(answer);
    const json_t *notes = json_object_get(answer, "notes");
    outcome_tell(&up->progress,
                 &(struct outcome){.has_pool = up->call->cfg.executor.pool_count > 0,
                                   .cloud = platform_cloud(""),
                                   .routed = places_routed_address(),
                                   .status = up->status.last,
                                   .members = members,
                                   .took_ms = up->stood ? 0 : progress_now_ms() - up->started_ms,
                                   .has_problem = json_array_size(causes) > 0 || has_problem(notes),
                                   .is_established = up->established,
                                   .rehearsed = up->call->cfg.dry_run,
                                   .flags = folders_flags()});
    print_exposure(up);
    json_each (caus, causes) {
        char text[ASSESS_TEXT_BYTES] = "in the group";

        assess_append_text(text, sizeof text, caus);
        progress_say(&up->progress, TINT_WARN, "%s", text);
        progress_advise(&up->progress, "  try: ", jpath_text(caus, "next"));
    }
    json_each (note, notes)
        if (!is_expected(up, note))
            print_note(up, note);
    return 0;
}

/* Ready once, and something is amiss now. */
int up_unwell(struct up *up, struct err *err)
{
    const json_t *cause = json_array_get(up->causes, 0);
    const char *text = jpath_text(cause, "text");

    err_set(err, KPEER_EIO, "host %s is ready, but: %s", jpath_text(up->status.last, "name"),
            *text ? text : "no other host can reach it now");
    return err_hint(err, "%s", *text ? jpath_text(cause, "next") : "`sudo kpeer why`");
}

int up_detached(struct up *up)
{
    progress_say(&up->progress, TINT_WARN, "detached: the agent continues");
    progress_advise(&up->progress, "  ", "to resume: `sudo kpeer up`; to cancel: `sudo kpeer leave`");
    return COMMAND_DETACHED;
}
