/* What is wrong with this host, for its status and for operations. */

#include "protocol/check/probe.h"
#include "protocol/node/health/health_state.h"

static void show_health(const struct node *n, struct node_status *out)
{
    const struct health *h = n->health;
    struct condition_type type = HOST_CONDITION(h->check, CONDITION_HEALTH, SEVERITY_ERROR, h->reason);

    type.is_primary = health_is_lost(h) && !out->error[0];
    if (health_is_lost(h))
        status_error(out, MATTER_HEALTH, h->hint, "%s", h->error);
    if (health_is_lost(h) || h->asked)
        conditions_add(out->conditions, type, h->hint, "%s", h->cause[0] ? h->cause : h->error);
}

static void show_damage(const struct node *n, struct node_status *out)
{
    for (size_t i = 0; i < n->health->damage.count; i++) {
        const struct finding *f = &n->health->damage.item[i].finding;
        struct condition_type type = HOST_CONDITION(f->check, CONDITION_HEALTH, SEVERITY_ERROR, f->reason);

        if (!n->health->damage.item[i].confirmed)
            continue;
        type.is_primary = !out->error[0];
        status_error(out, MATTER_HEALTH, f->next, "%s", f->detail);
        conditions_add(out->conditions, type, f->next, "%s", f->detail);
    }
}

void status_own_error(const struct node *n, const struct rpc_reply *upgrade, struct node_status *out)
{
    /* Why a Node is not well any more is also why it cannot be proven. */
    if (!health_is_lost(n->health) || (work_is_ready(n) && health_spares_node(n)))
        work_show_step_error(n, out);
    home_show_twin(n, out);
    masters_show_errors(n, out);
    work_show_address_errors(n, out);
    succeed_show_error(n, out);
    if (!n->health->passed) /* A rejected object can be why there is no pod network. */
        manifests_show(n, out);
    if (!health_spares_node(n))
        show_health(n, out);
    upkeep_show_error(n, out);
    if (upgrade->code)
        status_error(out, MATTER_UPGRADE, upgrade->hint, "the upgrade stopped: %s", upgrade->text);
    backup_show_error(n, out);
    show_health(n, out); /* a fault of Services or DNS comes last, so that it hides no other */
    show_damage(n, out);
    manifests_show(n, out);
}

void health_show(const struct node *n, struct node_status *out)
{
    const struct health *h = n->health;
    out->disk = n->disk->usage;
    if (h->asked || h->is_deferred)
        status_waiting(out, MATTER_HEALTH, "this host to become healthy again: %s", h->error);
    else if (work_is_member(n) && n->manifests->is_pending && !n->manifests->code)
        status_waiting(out, MATTER_MANIFESTS, "the %s",
                       n->manifests->text[0] ? n->manifests->text : "manifests to be applied");
    else if (health_is_pending(n) && network_find_promise(n))
        status_waiting(out, MATTER_MANIFESTS, "the pod network from the manifests of %s",
                       network_find_promise(n)->profile.name);
    else if (work_is_ready(n) && health_is_pending(n) && !health_is_lost(h))
        status_waiting(out, MATTER_APPS, "Services and DNS to work on this host%s%s", h->error[0] ? ": " : "",
                       h->error);
}

void health_update_phase(struct node *n)
{
    const struct manifests *m = n->manifests;

    /* A rejected object does not fail a host whose Node works. */
    bool is_unhealthy =
        health_is_lost(n->health) || succeed_is_replaced(n) || (m->code && !n->health->passed);

    work_update_phase(n, is_unhealthy,
                      n->health->asked || health_is_pending(n) || (m->is_pending && !m->code));
}

void health_check_now(struct node *n)
{
    n->health->look_ms = n->now_ms;
}

/* The usual advice for such a fault is the repair that has just run. */
static struct rpc_reply report_uncured(int code, const char *check, const char *detail, const char *next)
{
    char hint[2 * ERR_HINT_BYTES];

    text_format(hint, sizeof hint,
                "repair has no remedy: check the firewall and your recent changes; then: %s", next);
    return rpc_done(code, detail, probe_find(check)->has_repair ? hint : next);
}

struct rpc_reply health_verdict(struct node *n, uint64_t since_ms)
{
    const struct health *h = n->health;
    if (n->cfg.health_ms && h->judged_ms < since_ms) {
        health_check_now(n);
        return rpc_done(KPEER_ETIMEOUT, "its health check has not finished", "`sudo kpeer status`");
    }
    if (health_is_lost(h))
        return report_uncured(probe_find(h->check)->has_repair ? KPEER_EPREFLIGHT : KPEER_ESTATE, h->check,
                              h->error, h->hint);
    const struct health_warning *damage = NULL;
    for (const struct health_warning *each = h->damage.item; each < h->damage.item + h->damage.count; each++)
        if (!damage || probe_id_of(each->finding.check) < probe_id_of(damage->finding.check))
            damage = each;
    if (damage && new_pod_is_test(damage->finding.check)) {
        bool is_outdated = n->tests->ended_ms < since_ms || h->judged_ms < n->tests->ended_ms;
        n->tests->retry_ms = n->tests->ended_ms < since_ms ? 0 : n->tests->retry_ms;
        return report_uncured(damage->confirmed && !is_outdated ? KPEER_EPREFLIGHT : KPEER_ETIMEOUT,
                              damage->finding.check, damage->finding.detail, damage->finding.next);
    }
    if (damage)
        return report_uncured(probe_is(damage->finding.check, PROBE_VERIFIED) ? KPEER_EREFUSED
                              : damage->confirmed                             ? KPEER_ESTATE
                                                                              : KPEER_ETIMEOUT,
                              damage->finding.check, damage->finding.detail, damage->finding.next);
    return work_phase(n) == PHASE_READY && !h->check[0] ? rpc_done(0, "", "") : rpc_progress(h->error);
}

const char *health_boot_obstacle(const struct node *n)
{
    for (size_t i = 0; i < n->health->damage.count; i++) {
        const struct finding *f = &n->health->damage.item[i].finding;
        if (probe_find(f->check)->flags & ROOT_FILES)
            return f->detail;
    }
    return NULL;
}
