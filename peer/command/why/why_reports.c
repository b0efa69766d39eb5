/* The faults that members' health checks report, in the reports' own words: one cause for each probe. */
#include "peer/command/why/why_state.h"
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
    json_each (member, w->members)
        if (*check && jpath_is(report_of(member), "check", check))
            return true;
    return false;
}

/* Only the host of a failing pod knows its error. A probe that knows more than its row has a step of its own.
 */
static int rank_report(const struct why *w, const json_t *member)
{
    const json_t *report = report_of(member);
    const char *usual = probe_find(jpath_text(report, "check"))->next;
    bool is_specific = usual && !jpath_is(report, "next", usual);

    return 4 * (*jpath_text(report, "cause") != '\0') + 2 * is_specific + (member == w->subject);
}

/* The hosts that report one probe's failure. */
struct affected {
    json_t *hosts;
    const json_t *best; /* the member whose report explains it best */
    bool all;           /* several hosts, and no other is ready */
};

static struct affected find_affected(const struct why *w, const char *check)
{
    struct affected a = {json_array(), NULL, !why_first(w->alive, "phase", "ready")};

    json_each (m, w->alive) {
        if (!jpath_is(report_of(m), "check", check))
            continue;
        json_array_append(a.hosts, m);
        if (!a.best || rank_report(w, m) > rank_report(w, a.best))
            a.best = m;
    }
    a.all = a.all && json_array_size(a.hosts) > 1 && probe_find(check)->flags & PROBE_SHARED;
    return a;
}

/* A report has less room than its condition. */
static const char *find_whole_text(const struct why *w, const json_t *member)
{
    const json_t *primary = why_primary(w, member);

    return jpath_is(member, "fault.check", jpath_text(primary, "name")) ? jpath_text(primary, "cause")
                                                                        : jpath_text(member, "fault.text");
}

static void add_affected(struct why *w, const struct affected *a)
{
    const json_t *report = report_of(a->best);
    const char *name = jpath_text(a->best, "name"), *cause = jpath_text(report, "cause");
    const char *step = jpath_text(report, "next");
    size_t count = json_array_size(a->hosts);
    bool own = a->best == w->self;
    const char *scope = count > 1 ? TEXTF("%zu hosts are affected: ", count) : "";
    const char *from = own || *cause ? "" : TEXTF("%.80s reports: ", name); /* a cause names its host */

    json_t *added = why_add(w, "health", a->hosts, own ? step : WHY_STEP_ON(name, step), "%s%s%s",
                            a->all ? "the whole cluster is affected: " : scope, from,
                            *cause ? cause : find_whole_text(w, a->best));

    why_cover_all(w, added, jpath_text(report, "check"), true);
    json_each_while (m, a->hosts, added)
        if (*cause)
            json_object_del(w->quoted, jpath_text(m, "name"));
        else if (!why_primary(w, m))
            json_object_set(w->quoted, jpath_text(m, "name"), added);
}

/* The subject's fault first. A host that is down may have had the pods that the others miss. */
static void find_reports(struct why *w, bool explained)
{
    json_auto_t *seen = json_object();

    for (size_t i = 0; !w->ready && i <= json_array_size(w->members); i++) {
        const json_t *m = i ? json_array_get(w->members, i - 1) : w->subject;
        const char *check = jpath_text(report_of(m), "check");

        if (!*check || json_object_get(seen, check) || why_is_unrelated(w, m))
            continue;
        json_object_set_new(seen, check, json_true());
        struct affected a = find_affected(w, check);
        if (explained == (*jpath_text(report_of(a.best), "cause") || why_first(w->faults, "check", check))) {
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
