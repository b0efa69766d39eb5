/* Keeps this host's list of conditions current: since when each has lasted, events, and the other members. */
#include <fcntl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "peer/agent/agent_state.h"
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/executor.h"
#include "peer/report/backups.h"
#include "peer/report/conditions.h"
#include "peer/report/operation.h"
#include "peer/report/report.h"
#include "peer/report/unavailable.h"
#include "protocol/base/clock.h"
#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"

enum { IDLE_ROUNDS = 5 };

/* Only the latest operation is on record, and backups start by themselves. They settle no other's failure. */
static void keep_failed_operation(const struct agent *a, struct conditions *list)
{
    json_auto_t *latest = report_operation(a->node);

    for (const struct condition *c = a->conditions.item; c < a->conditions.item + a->conditions.count; c++)
        if (probe_is(c->name, PROBE_OPERATION_FAILED) && text_after(jpath_text(latest, "name"), "backup"))
            conditions_add(list, probe_condition(PROBE_OPERATION_FAILED), c->next, "%s", c->cause);
}

static void note_end_of_support(const struct agent *a, struct conditions *list)
{
    const struct record *cluster = node_record(a->node);
    struct support_notice notice;
    struct tm now;

    if (cluster && !executor_ignores(&a->cfg->executor, probes[PROBE_END_OF_SUPPORT].check) &&
        gmtime_r(&(time_t){time(NULL)}, &now) &&
        kubernetes_support_ends(cluster->kubernetes_version, now.tm_year + 1900, now.tm_mon + 1, &notice))
        conditions_add(list, probe_condition(PROBE_END_OF_SUPPORT), notice.next, "%s", notice.cause);
}

/* One note for all hosts. */
static void note_unsupported_runtime(const struct agent *a, struct conditions *list)
{
    struct member_view first = {0};
    size_t count = 0;
    struct tm now;

    if (!node_record(a->node) || executor_ignores(&a->cfg->executor, probes[PROBE_RUNTIME_SUPPORT].check) ||
        !gmtime_r(&(time_t){time(NULL)}, &now))
        return;
    for (size_t i = 0; i < node_member_count(a->node); i++) {
        struct member_view member;

        node_member_view(a->node, i, clock_ms(), &member);
        if (member.state == STATE_LEFT ||
            !kubernetes_runtime_is_unsupported(member.runtime, now.tm_year + 1900, now.tm_mon + 1))
            continue;
        if (count == 0 || strcmp(member.name, first.name) < 0)
            first = member;
        count++;
    }
    if (count)
        conditions_add(list, probe_condition(PROBE_RUNTIME_SUPPORT),
                       "see \"Upgrade containerd\" in upgrading.md: set packages.runtime: containerd.io, "
                       "then on one host at "
                       "a time: `sudo kpeer preflight --fix`",
                       "%s on %s%s gets fixes only from your distribution, not from its project",
                       first.runtime, first.name, count > 1 ? TEXTF(" (and on %zu more)", count - 1) : "");
}

static void collect_conditions(const struct agent *a, struct conditions *list)
{
    json_auto_t *conflicts = agent_setting_conflicts(a);
    json_auto_t *unavailable = report_unavailable_claims(a->node, clock_ms());

    node_conditions(a->node, list);
    report_operation_conditions(a->node, list);
    keep_failed_operation(a, list);
    report_backup_conditions(a->node, list);
    unavailable_add_condition(unavailable, list);
    note_end_of_support(a, list);
    note_unsupported_runtime(a, list);
    if (!a->cfg->dry_run && faccessat(AT_FDCWD, "/run/reboot-required", F_OK, 0) == 0)
        conditions_add(list, probe_condition(PROBE_REBOOT_REQUIRED), "`sudo kpeer reboot --needed`",
                       "installed updates need a reboot");
    json_each (conflict, conflicts)
        conditions_add(list, probe_condition(PROBE_SETTING_CONFLICT), jpath_text(conflict, "next"), "%s",
                       jpath_text(conflict, "text"));
    for (struct condition *c = list->item; c < list->item + list->count; c++)
        if (c->severity == SEVERITY_WARNING && executor_ignores(&a->cfg->executor, c->name) &&
            (c->source == CONDITION_PREFLIGHT || c->source == CONDITION_HEALTH))
            c->severity = SEVERITY_INFO;
}

/* The cause is not compared: its text may hold figures that change. */
static const struct condition *find_same(const struct conditions *list, const struct condition *wanted)
{
    for (const struct condition *c = list->item; c < list->item + list->count; c++)
        if (strcmp(c->name, wanted->name) == 0 && c->source == wanted->source)
            return c;
    return NULL;
}

/* One event for each condition of `list` that `other` lacks, or that has become more severe. */
static void emit_difference(struct agent *a, enum event_kind event, const struct conditions *list,
                            const struct conditions *other)
{
    for (const struct condition *c = list->item; c < list->item + list->count; c++) {
        struct action act = {.kind = ACT_EVENT, .event = event, .condition = c};
        const struct condition *same = find_same(other, c);

        if (same && (event == EVENT_CONDITION_CLEARED || same->severity >= c->severity))
            continue;
        mem_clip_words(act.text, sizeof act.text, TEXTF("%s: %s", c->name, c->cause));
        if (event == EVENT_CONDITION_RAISED)
            mem_clip_words(act.hint, sizeof act.hint, c->next);
        agent_event(a, &act);
    }
}

void agent_update_conditions(struct agent *a)
{
    struct conditions list;

    collect_conditions(a, &list);
    for (struct condition *c = list.item; c < list.item + list.count; c++) {
        const struct condition *before = find_same(&a->conditions, c);

        c->since_s = before ? before->since_s : (uint64_t)time(NULL);
    }
    emit_difference(a, EVENT_CONDITION_CLEARED, &a->conditions, &list);
    emit_difference(a, EVENT_CONDITION_RAISED, &list, &a->conditions);
    bool were_any = a->conditions.count > 0;
    a->conditions.count = list.count;
    memcpy(a->conditions.item, list.item, list.count * sizeof *list.item);
    if (were_any || list.count > 0 || ++a->idle_rounds % IDLE_ROUNDS == 0)
        agent_feed(a, &(struct node_event){.kind = EV_CONDITIONS, .conditions = &list});
}

json_t *agent_conditions(struct agent *a)
{
    agent_update_conditions(a);
    return report_conditions(a->node, &a->conditions, clock_ms());
}
