/* The faults that members' health checks report, in the reports' own words: one cause for each probe. */
#include <stdio.h>
#include <string.h>

#include "peer/command/why_state.h"
#include "peer/report/writer.h"
#include "protocol/base/hint.h"
#include "protocol/check/probe.h"

static const json_t *report_of(const json_t *member)
{
    const json_t *report = json_object_get(member, "fault");

    return why_alive(member) && json_is_object(report) ? report : NULL;
}

bool why_has_report(const json_t *member)
{
    return report_of(member) != NULL;
}

bool why_is_reported(const struct why *w, const char *check)
{
    for (size_t i = 0; i < json_array_size(w->members); i++)
        if (*check && why_is(report_of(json_array_get(w->members, i)), "check", check))
            return true;
    return false;
}

/* Only the host of a failing pod knows its error. A probe that knows more than its row has a step of its own.
 */
static int rank_report(const struct why *w, const json_t *member)
{
    const json_t *report = report_of(member);
    const char *usual = probe_find(writer_text(report, "check"))->next;

    return 4 * (*writer_text(report, "cause") != '\0') + 2 * (usual && !why_is(report, "next", usual)) +
           (member == w->subject);
}

/* The hosts that report one probe's failure. */
struct affected {
    json_t *hosts;
    const json_t *best; /* the member whose report explains it best */
    bool all;           /* several hosts, and no other is ready */
};

static struct affected find_affected(const struct why *w, const char *check)
{
    struct affected a = {json_array(), NULL, true};

    for (size_t i = 0; i < json_array_size(w->members); i++) {
        const json_t *m = json_array_get(w->members, i);

        if (why_alive(m) && why_is(m, "phase", "ready"))
            a.all = false;
        if (!why_is(report_of(m), "check", check))
            continue;
        json_array_append_new(a.hosts, why_host(writer_text(m, "name"), writer_text(m, "address")));
        if (!a.best || rank_report(w, m) > rank_report(w, a.best))
            a.best = m;
    }
    a.all = a.all && json_array_size(a.hosts) > 1 && probe_find(check)->flags & PROBE_SHARED;
    return a;
}

static void add_affected(struct why *w, const struct affected *a)
{
    const json_t *report = report_of(a->best);
    const char *name = writer_text(a->best, "name"), *cause = writer_text(report, "cause");
    const char *step = writer_text(report, "next");
    char scope[WHY_HOST_BYTES] = "", from[WHY_HOST_BYTES] = "", next[WHY_TEXT_BYTES];
    bool own = a->best == w->self;

    if (a->all)
        snprintf(scope, sizeof scope, "the whole cluster is affected: ");
    else if (json_array_size(a->hosts) > 1)
        snprintf(scope, sizeof scope, "%zu hosts are affected: ", json_array_size(a->hosts));
    if (!own && !*cause) /* a cause names its host */
        snprintf(from, sizeof from, "%.80s reports: ", name);
    if (own || hint_names_host(step))
        snprintf(next, sizeof next, "%s", step);
    else
        snprintf(next, sizeof next, HINT_ON "%.80s: %s", name, step);
    why_add(w, "health", json_incref(a->hosts), next, "%s%s%s", scope, from,
            *cause ? cause : writer_text(report, "text"));
}

static bool is_surveyed(const struct why *w, const char *check)
{
    const json_t *faults = json_object_get(json_object_get(w->picture, "group"), "faults");

    for (size_t i = 0; i < json_array_size(faults); i++)
        if (why_is(json_array_get(faults, i), "check", check))
            return true;
    return false;
}

/* The subject's fault first. A host that is down may have had the pods that the others miss. */
static void find_reports(struct why *w, bool explained)
{
    for (size_t i = 0; !w->ready && i <= json_array_size(w->members); i++) {
        const json_t *m = i ? json_array_get(w->members, i - 1) : w->subject;
        const char *check = writer_text(report_of(m), "check");

        if (!*check)
            continue;
        struct affected a = find_affected(w, check);
        if (explained == (*writer_text(report_of(a.best), "cause") || is_surveyed(w, check))) {
            add_affected(w, &a);
            if (a.all && !explained)
                why_add_absent_members(w);
        }
        json_decref(a.hosts);
    }
}

void why_find_explained(struct why *w)
{
    find_reports(w, true);
}

void why_find_unexplained(struct why *w)
{
    find_reports(w, false);
}

void why_find_warning(struct why *w)
{
    const json_t *warning = json_object_get(w->status, "warning");
    const char *check = writer_text(warning, "check");

    if (*check && !why_is_reported(w, check) && json_array_size(w->causes) == 0)
        json_array_append_new(w->notes, json_pack("{s:s, s:o, s:s, s:s}", "kind", check, "hosts",
                                                  why_this_host(w), "text", writer_text(warning, "text"),
                                                  "next", writer_text(warning, "next")));
}
