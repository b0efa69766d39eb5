/* The agent's conditions: as the cause of blocked pods, and as notes where no cause has covered them. */
#include <string.h>

#include "peer/command/why/why_state.h"
#include "protocol/base/hint.h"
#include "protocol/check/probe.h"

#define LASTS_MS 20000 /* the pod network needs some time to start */

static bool is_one_of(const json_t *object, const char *key, const char *words)
{
    return strstr(TEXTF(" %s ", words), TEXTF(" %s ", jpath_text(object, key))) != NULL;
}

void why_find_blocked_pods(struct why *w)
{
    bool has_all = !w->cluster && jpath_is(w->status, "phase", "settling") &&
                   (json_int_t)json_array_size(w->alive) >= w->expect;

    if (!w->own || w->ready || !(has_all || is_one_of(w->facts, "waiting", "probe apps")) ||
        jpath_number(w->self, "phase_ms") < LASTS_MS)
        return;
    json_each (c, json_object_get(w->status, "conditions"))
        if (jpath_is(c, "host", jpath_text(w->here, "name")) && jpath_is(c, "source", "preflight") &&
            !jpath_is(c, "severity", "error") && is_one_of(c, "name", "firewall cidr ip-forward"))
            why_add_condition(w, jpath_text(c, "name"), w->here, c);
}

/* A host warns of its pod network's pod. After a later fault, that warning is no longer updated. */
static bool is_network_warning(const json_t *condition)
{
    return jpath_is(condition, "name", "system-pod") && jpath_is(condition, "severity", "warning");
}

/* The subject's own pod first. Another host's pod does not explain an error of the subject. */
void why_find_network_pod(struct why *w)
{
    const json_t *conditions = json_object_get(w->status, "conditions");

    for (int others = 0; !w->ready && *jpath_text(w->subject, "cluster") && others < 2; others++)
        json_each_while (c, conditions, !json_array_size(w->causes)) {
            const json_t *m = why_first(w->alive, "name", jpath_text(c, "host"));

            if (m && is_network_warning(c) && !why_has_report(m) &&
                (m == w->subject || (others && (why_has_report(w->subject) || !*why_error(w, w->subject)))))
                why_add_condition(w, "health", m, c);
        }
}

void why_find_lost_claims(struct why *w)
{
    const json_t *lost =
        why_first(json_object_get(w->status, "conditions"), "name", probes[PROBE_LOST_CLAIMS].check);

    if (lost && w->ready)
        why_cover(w, why_add(w, "claims", NULL, jpath_text(lost, "next"), "%s", jpath_text(lost, "cause")),
                  lost);
}

/* Whether a cause stands for this condition. One about a missing host or master also does in other words. */
static bool is_covered(struct why *w, const json_t *condition, const json_t *host)
{
    json_each (cause, w->causes) {
        bool is_absent = jpath_is(condition, "name", "unreachable") &&
                         is_one_of(cause, "kind", "absent master quorum") &&
                         why_find_host(json_object_get(cause, "hosts"), host);

        if (is_absent || (is_one_of(condition, "name", "masters-down two-clusters") &&
                          is_one_of(cause, "kind", "master cluster")))
            why_cover(w, cause, condition);
    }
    json_each (each, w->covered)
        if (json_equal(each, condition))
            return true;
    return false;
}

/* Hosts with the same condition share a note. */
static void note_condition(struct why *w, const json_t *c, json_t *host)
{
    json_each (note, w->notes)
        if (jpath_is(note, "name", jpath_text(c, "name")) &&
            jpath_is(note, "severity", jpath_text(c, "severity")) &&
            jpath_is(note, "text", jpath_text(c, "cause")) && jpath_is(note, "next", jpath_text(c, "next"))) {
            json_array_append(json_object_get(note, "hosts"), host);
            why_cover(w, note, c);
            return;
        }
    why_cover(w,
              why_note(w, jpath_text(c, jpath_is(c, "source", "health") ? "name" : "source"), host,
                       jpath_text(c, "next"), jpath_text(c, "cause")),
              c);
}

/* What to do is meant for the host that has the condition. */
static void address_hint(const struct why *w, json_t *note)
{
    const json_t *hosts = json_object_get(note, "hosts");
    const char *next = jpath_text(note, "next");
    size_t count = json_array_size(hosts);

    if (*next && count > 1 && !hint_names_host(next))
        json_object_set_new(note, "next", json_sprintf(HINT_ON "each: %s", next));
    else if (*next && count == 1 && !why_find_host(hosts, w->self))
        json_object_set_new(note, "next",
                            json_string(WHY_STEP_ON(jpath_text(json_array_get(hosts, 0), "name"), next)));
}

void why_note_conditions(struct why *w)
{
    const json_t *conditions = json_object_get(w->status, "conditions");

    json_each (c, conditions) {
        json_auto_t *host = *jpath_text(c, "host") ? json_pack("{s:s, s:s}", "name", jpath_text(c, "host"),
                                                               "address", jpath_text(c, "address"))
                                                   : NULL;

        if (w->cut_off && is_one_of(c, "name", "masters-down unreachable"))
            continue; /* This host cannot know whether the others are down. */
        if (is_network_warning(c) && why_has_report(why_first(w->alive, "name", jpath_text(c, "host"))))
            continue;
        if (jpath_is(c, "reason", "no-network") && why_first(conditions, "name", "system-pod"))
            continue; /* Its operator fails, so the advice to install one is wrong. */
        if (w->ready && !json_array_size(w->causes) && jpath_is(c, "severity", "error") &&
            jpath_is(c, "host", jpath_text(w->subject, "name")))
            why_add_condition(w, jpath_text(c, "name"), w->subject, c);
        if (!is_covered(w, c, host))
            note_condition(w, c, host);
    }
    json_each (note, w->notes)
        address_hint(w, note);
}
