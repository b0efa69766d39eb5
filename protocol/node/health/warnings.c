/* Decides when a finding of the health check is confirmed, and keeps those that do not fail this host. */
#include <string.h>

#include "protocol/check/probe.h"
#include "protocol/node/health/health_state.h"

/* Once is no proof: services restart. After a repair that the user asked for, they get some time. */
bool health_is_lost(const struct health *h)
{
    return h->check[0] && !h->tolerated && !h->is_deferred &&
           h->seen >= (h->asked ? ASKED_LOOKS : SURE_LOOKS);
}

/* Operations restart services and pods, but they damage no files. */
bool health_follows_operation(const struct node *n, const char *check, uint64_t since_ms)
{
    const struct probe *row = probe_find(check);
    return since_ms < n->health->settled_ms &&
           n->now_ms < since_ms + (uint64_t)DEFERRED_TIMES * n->cfg.health_ms &&
           (row->has_repair || row->flags & PROBE_DAMAGE) && !(row->flags & ROOT_FILES);
}

bool health_has_working_peer(const struct node *n)
{
    for (const EACH_MEMBER(m, n))
        if (!m->self && m->state == STATE_ALIVE && node_in_cluster(n, m) && health_node_works(n, m))
            return true;
    return false;
}

/* Pods of a site that is offline need no outside names. */
static bool is_warning(const struct node *n, const struct finding *f)
{
    return f->level == FINDING_WARN && probe_find(f->check)->flags & (PROBE_APPS | PROBE_HEALTH) &&
           (!probe_is(f->check, PROBE_POD_TRAFFIC) || health_has_working_peer(n)) &&
           (n->health->named ||
            !(probe_is(f->check, PROBE_OUTSIDE_NAME) || probe_is(f->check, PROBE_NAME_SERVER)));
}

bool new_pod_is_test(const char *check)
{
    return probe_is(check, PROBE_NEW_POD) || probe_is(check, PROBE_SCHEDULING);
}

/* The probe pod of a host that has just joined is a new pod, so what came before needs no test. */
void new_pod_note(struct node *n, const struct step_result *r)
{
    struct test_calls *t = n->tests;

    if (!n->health->of_proven || n->health->check[0])
        return;
    if (r->health.changed_s > t->changed_s && !t->has_just_joined) {
        t->is_due = true;
        t->retry_ms = 0;
    }
    t->changed_s = r->health.changed_s;
    t->has_just_joined &= !n->health->passed;
    t->has_failed = false;
    for (size_t i = 0; i < r->finding_count; i++)
        t->has_failed |= r->findings[i].level == FINDING_RED && new_pod_is_test(r->findings[i].check);
    if (!t->has_failed)
        t->failures = 0;
    t->is_confirmed &= t->has_failed;
}

/* A check that began before the last test ended has read an older failure, which that test may have cleared.
 */
static bool is_failure_confirmed(const struct node *n)
{
    return n->tests->is_confirmed && n->health->judged_ms >= n->tests->ended_ms;
}

static bool is_damage(const struct node *n, const struct finding *f)
{
    /* No test can confirm it now. */
    if (new_pod_is_test(f->check) && (n->tests->is_off || (n->health->check[0] && !n->tests->is_confirmed)))
        return false;
    return f->level == FINDING_RED && probe_find(f->check)->flags & PROBE_DAMAGE;
}

/* A finding is confirmed by a later check, once it has lasted for `lasts_ms`. True: one awaits that. */
static bool note_findings(const struct node *n, const struct step_result *r, struct health_warnings *list,
                          bool (*is_wanted)(const struct node *, const struct finding *), uint64_t lasts_ms)
{
    struct health_warnings found = {.count = 0};
    bool is_new = false;
    for (size_t i = 0; i < r->finding_count && i < STEP_FINDINGS_MAX; i++) {
        struct health_warning each = {r->findings[i], false, n->now_ms};
        if (!is_wanted(n, &each.finding) || found.count == HEALTH_WARNINGS_MAX)
            continue;
        for (const struct health_warning *old = list->item; old < list->item + list->count; old++)
            if (strcmp(old->finding.check, each.finding.check) == 0) {
                each.since_ms = old->since_ms;
                each.confirmed =
                    old->confirmed || (n->now_ms >= old->since_ms + lasts_ms &&
                                       (is_wanted != is_damage || !new_pod_is_test(old->finding.check) ||
                                        is_failure_confirmed(n)) &&
                                       !health_follows_operation(n, old->finding.check, old->since_ms));
            }
        found.item[found.count++] = each;
        is_new |= !each.confirmed;
    }
    *list = found;
    return is_new;
}

static bool was_unchecked(const struct health_warnings *list)
{
    return list->count && probe_is(list->item[list->count - 1].finding.check, PROBE_UNCHECKED);
}

/* A fault makes the check skip probes, so it ends no warning. Damage without a fault gets some time: a write
 * may be slow, or a user may be replacing a component. True: a new finding awaits confirmation. */
bool warnings_note(struct node *n, const struct step_result *r)
{
    struct health *h = n->health;
    if (h->damage.count && h->check[0] && h->seen < SURE_LOOKS)
        return false; /* the new fault may hide the damage, and is not reported yet */
    bool is_new = note_findings(n, r, &h->damage, is_damage, health_is_lost(h) ? 0 : n->cfg.health_ms / 2);
    for (size_t i = 0; i < r->finding_count && i < STEP_FINDINGS_MAX; i++) {
        const struct finding *f = &r->findings[i];
        if (f->level == FINDING_RED && !is_damage(n, f) && !probe_is(f->check, PROBE_NAME_SERVER)) {
            h->warnings.count -= was_unchecked(&h->warnings);
            return is_new;
        }
    }
    return note_findings(n, r, &h->warnings, is_warning, 0) || is_new;
}

/* A check that cannot run does not hold this host back, and it ends no fault or warning. */
void warnings_note_unchecked(struct health *h, const char *why)
{
    struct health_warnings *list = &h->warnings;
    bool repeats = was_unchecked(list);
    list->count += !repeats && list->count < HEALTH_WARNINGS_MAX;
    list->item[list->count - 1] = (struct health_warning){
        probe_finding(PROBE_UNCHECKED, FINDING_WARN, TEXTF("the health check cannot run: %s", why), NULL),
        repeats, 0};
    h->passed |= h->of_proven;
    h->is_deferred &= !repeats;
}

void warnings_list(const struct node *n, struct conditions *list)
{
    if (network_is_awaited(n))
        conditions_add(list,
                       HOST_CONDITION("pod-network", CONDITION_HEALTH, SEVERITY_WARNING, REASON_NO_NETWORK),
                       PROBE_INSTALL_NETWORK, PROBE_NO_NETWORK);
    for (size_t i = 0; i < n->health->warnings.count; i++) {
        const struct finding *f = &n->health->warnings.item[i].finding;
        enum severity severity = probe_find(f->check)->flags & PROBE_NOTE ? SEVERITY_INFO : SEVERITY_WARNING;
        bool is_cause =
            probe_is(f->check, PROBE_SYSTEM_POD) && health_is_lost(n->health) && n->health->cause[0];
        if (n->health->warnings.item[i].confirmed && !is_cause)
            conditions_add(list, HOST_CONDITION(f->check, CONDITION_HEALTH, severity, f->reason), f->next,
                           "%s", f->detail);
    }
    if (n->disk->usage.warning[0])
        conditions_add(list, probe_condition(PROBE_VOLUME_DISK),
                       "free up space before pods are evicted or cannot write; see `sudo kpeer volumes`",
                       "%s", n->disk->usage.warning);
}
