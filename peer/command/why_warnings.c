/* This host's preflight warnings. kpeer continues despite them, so they may explain a later failure. */
#include <string.h>

#include "peer/command/why_state.h"

#define LASTS_MS 20000 /* the pod network needs some time to start */

/* The checks that have just run, or else the agent's last ones. A dry run turns errors into warnings. */
static json_t *list_warnings(const struct why *w)
{
    const json_t *checks = json_object_get(w->picture, "checks");

    if (!json_is_array(checks))
        checks = json_object_get(w->status, "preflight_warnings");
    return why_select(!w->status || why_flag(w->status, "rehearsal") ? NULL : checks, "level", "warn", true);
}

static bool is_one_of(const json_t *object, const char *key, const char *words)
{
    return strstr(TEXTF(" %s ", words), TEXTF(" %s ", writer_text(object, key))) != NULL;
}

void why_find_blocked_pods(struct why *w)
{
    json_auto_t *warnings = list_warnings(w);

    if (!w->own || w->ready || !is_one_of(w->facts, "waiting", "probe apps") ||
        why_number(w->self, "phase_ms") < LASTS_MS)
        return;
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const json_t *each = json_array_get(warnings, i);

        if (is_one_of(each, "check", "firewall cidr ip-forward"))
            why_add(w, writer_text(each, "check"), w->here, writer_text(each, "next"), "%s",
                    writer_text(each, "detail"));
    }
}

/* Warnings that affect applications are always shown, the others once something fails on this host. */
void why_note_warnings(struct why *w)
{
    json_auto_t *warnings = list_warnings(w);
    const json_t *cause = json_array_get(w->causes, 0);
    bool fails = why_find_host(json_object_get(cause, "hosts"), w->here) &&
                 is_one_of(cause, "kind", "step health packages preflight image ticket waiting");

    if (why_flag(w->step, "runs") && is_one_of(w->step, "name", "inspect fix"))
        return; /* they are being fixed */
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const json_t *each = json_array_get(warnings, i);
        const char *detail = writer_text(each, "detail");

        if ((fails ||
             is_one_of(each, "check", "firewall cidr ip-forward iptables kernel proxy inotify limits")) &&
            !why_first(w->causes, "text", detail))
            why_note(w, "preflight", w->here, writer_text(each, "next"), detail);
    }
}
