/* What a host waits for and what is wrong with it, in words and as an enum matter. */
#include <stdio.h>
#include <string.h>

#include "protocol/base/address.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "protocol/node/joining/joining_state.h"

static const char *const matter_words[MATTER_COUNT] = {
    "",        "step",   "check",        "hosts",   "settling", "decided",  "deadlock",     "quorum",
    "address", "master", "ticket",       "probe",   "evicted",  "former",   "two-clusters", "moved",
    "full",    "twin",   "certificates", "upgrade", "backup",   "replaced", "health",       "firewall",
    "apps",    "master", "manifests",    "inviter",
};

const char *matter_word(enum matter matter)
{
    return (size_t)matter < COUNT_OF(matter_words) ? matter_words[matter] : "";
}

static bool is_here(const struct member *m)
{
    return m && (m->self || node_lives(m));
}

static void add_host(struct node_status *out, const struct peer_id *id)
{
    if (out->host_count < STATUS_HOSTS_MAX)
        out->host[out->host_count++] = *id;
}

/* ---- waiting ---- */

static bool decides_without_us(const struct node *n, const struct member *m)
{
    return !m->self && is_here(m) && m->ballot && m->ballot->bound &&
           m->ballot->floor < m->ballot->set.number && electorate_index(&m->ballot->set, &n->me->id) < 0;
}

/* A set that is decided upon without us, as far as we were told; NULL: none. */
static const struct electorate *set_of_others(const struct node *n)
{
    for (EACH_MEMBER(m, n))
        if (decides_without_us(n, m))
            return &m->ballot->set;
    return NULL;
}

static uint32_t count_here(const struct node *n, const struct electorate *set)
{
    uint32_t here = 0;
    for (uint32_t i = 0; i < set->count; i++)
        here += is_here(node_member(n, &set->member[i]));
    return here;
}

/* Those who are bound to it wait for hosts that are gone, and keep the others from deciding. */
static void waiting_for_others(const struct node *n, const struct electorate *set, struct node_status *out)
{
    uint32_t here = count_here(n, set);
    if (2 * here > set->count) {
        status_waiting(out, MATTER_DECIDED, "%u other host%s to create the cluster; this host will then join",
                       set->count, set->count == 1 ? "" : "s");
        return;
    }
    status_waiting(out, MATTER_DEADLOCK, "an earlier election among %u hosts, of which only %u %s reachable",
                   set->count, here, here == 1 ? "is" : "are");
    for (EACH_MEMBER(m, n))
        if (decides_without_us(n, m))
            add_host(out, &m->id);
}

/* A host that is here and was not invited is still describing itself, or sends its cluster's record. */
static bool is_inviter_missing(const struct node *n)
{
    for (const EACH_MEMBER(m, n))
        if (node_lives(m) && !member_can(m, IS_INVITED))
            return false;
    return forming_awaits_inviter(n);
}

static void waiting_for_inviter(const struct node *n, struct node_status *out)
{
    status_waiting(out, MATTER_INVITER, "the host that started the group with --invite");
    text_format(
        out->hint, sizeof out->hint,
        "check that kpeer runs on that host, and that no firewall blocks it; if it is permanently gone, "
        "on each remaining host: `sudo kpeer up --expect %u`",
        n->alive_count);
}

static void waiting_to_settle(const struct node *n, struct node_status *out)
{
    uint32_t alive = n->alive_count, expect = n->expected;
    const struct electorate *others = n->formation.mine.bound ? NULL : set_of_others(n);
    if (others)
        waiting_for_others(n, others, out);
    else if (expect > alive)
        status_waiting(out, MATTER_HOSTS, "%u more host%s: found %u of %u expected", expect - alive,
                       expect - alive == 1 ? "" : "s", alive, expect);
    else if (alive == 1 && !n->cfg.pinned && expect != 1)
        status_waiting(out, MATTER_HOSTS, "other hosts: run kpeer up on them too (none was found yet)");
    else if (n->address[0] == '\0')
        status_waiting(out, MATTER_ADDRESS, "another host to verify this host's address");
    else if (n->formation.mine.bound)
        status_waiting(out, MATTER_SETTLING, "the other hosts to confirm the list of voters (%u hosts)",
                       n->formation.mine.set.count);
    else if (is_inviter_missing(n))
        waiting_for_inviter(n, out);
    else
        status_waiting(out, MATTER_SETTLING,
                       "more hosts (%u so far): the election starts after %u s without a new one", alive,
                       (alive == 1 ? FORMATION_LONE_SETTLES : 1) * n->cfg.settle_ms / 1000);
}

/* Without a majority of the set nothing can be decided, and nobody but its hosts, or whoever gives them up,
 * can change that. */
static bool lost_majority(const struct node *n, struct node_status *out)
{
    const struct electorate *set = &n->formation.mine.set;
    uint32_t here = count_here(n, set);
    size_t used = 0;
    char names[160] = "";
    if (2 * here > set->count)
        return false;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct member *m = node_member(n, &set->member[i]);
        if (is_here(m))
            continue;
        add_host(out, &set->member[i]);
        if (m && m->name[0] && used < sizeof names)
            used += (size_t)snprintf(names + used, sizeof names - used, "%s%s", used ? ", " : "", m->name);
    }
    status_waiting(out, MATTER_QUORUM, "a majority of the %u voting hosts: only %u %s reachable%s%s",
                   set->count, here, here == 1 ? "is" : "are", names[0] ? "; unreachable: " : "", names);
    return true;
}

static bool has_candidate(const struct node *n)
{
    for (const EACH_MEMBER(m, n))
        if (!m->self && node_lives(m) && m->outline.able)
            return true;
    return !peer_id_is_zero(&n->formation.mine.vote);
}

static void waiting_as_worker(const struct node *n, struct node_status *out)
{
    if (has_candidate(n)) {
        status_waiting(out, MATTER_SETTLING, "the master to create the cluster; as a master, %s",
                       n->work->unfit);
        return;
    }
    status_waiting(out, MATTER_SETTLING, "a host that can be the master; here, %s", n->work->unfit);
    mem_copy_text(out->hint, sizeof out->hint, n->work->unfit_hint);
}

static void waiting_for_decision(const struct node *n, struct node_status *out)
{
    if (lost_majority(n, out))
        return;
    if (peer_id_equal(&n->formation.mine.vote, &n->me->id) && version_awaited(n))
        status_waiting(out, MATTER_SETTLING,
                       "%s to install its packages, which determine the Kubernetes version",
                       version_awaited(n)->name);
    else if (n->work->master_red && strcmp(n->work->unfit, n->work->error) != 0)
        waiting_as_worker(n, out);
    else
        status_waiting(out, MATTER_SETTLING, "the master to create the cluster");
}

static void waiting_for_ticket(const struct node *n, struct node_status *out)
{
    char mine[STEP_ADDRESS_BYTES + 8];
    const char *name = n->acting.name;
    work_endpoint(n, mine);
    if (strcmp(mine, n->record.endpoint) == 0)
        status_waiting(out, MATTER_MASTER, "the master %s, which has this host's address", name);
    else if (!is_here(node_member(n, &n->acting.id)))
        status_waiting(out, MATTER_MASTER, "the master %s, which is unreachable", name);
    else
        status_waiting(out, MATTER_TICKET, "a join token from the master %s", name);
}

static bool lacks_adopted_master(const struct node *n)
{
    return !n->committed && n->work->is_adopted && !n->cfg.adoption.is_master && !has_candidate(n);
}

static void waiting_for_adoption(struct node_status *out)
{
    status_waiting(out, MATTER_SETTLING, "the cluster's master to be adopted");
    mem_copy_text(out->hint, sizeof out->hint,
                  "on the master: `sudo kpeer up --adopt`; if you have done that, there: `sudo kpeer why`");
}

/* What this host waits for. */
static void waiting_for(const struct node *n, struct node_status *out)
{
    const struct work *w = n->work;
    if (w->ready_told || w->leaving)
        return;
    for (size_t i = 0; w->blocked[0] && i < w->blocked_count; i++)
        add_host(out, &w->blocked_host[i]);
    if (w->blocked[0])
        status_waiting(out, MATTER_CHECK, "%s", w->blocked);
    else if (w->main_step)
        status_waiting(out, MATTER_STEP, "%s on this host%s%s", step_describe(step_word(w->main_kind)),
                       w->missing[0] ? ": " : "", w->missing);
    else if (n->cfg.pinned && n->address[0] == '\0')
        status_waiting(out, MATTER_ADDRESS, "an IPv4 address on the configured interface or subnet");
    else if (lacks_adopted_master(n))
        waiting_for_adoption(out);
    else if (!n->committed && !n->formation.constituted)
        waiting_to_settle(n, out);
    else if (!n->committed)
        waiting_for_decision(n, out);
    else if (w->ticket_nonce)
        waiting_for_ticket(n, out);
    else if (w->proved)
        status_waiting(out, MATTER_PROBE, "the master to reach the probe pod %s on this host",
                       w->pod_address);
    else if (n->address[0] == '\0')
        /* Whoever starts alone, after a power cut perhaps, is heard by nobody. */
        status_waiting(out, MATTER_ADDRESS, "another host to verify this host's address");
    if (out->waiting_for == MATTER_ADDRESS)
        mem_copy_text(
            out->hint, sizeof out->hint,
            n->cfg.pinned
                ? "list the interfaces: `ip -br address`; then name another one: `sudo kpeer up --interface "
                  "NAME`"
                : "on another host of the group: `sudo kpeer up`; or here: `sudo kpeer up --interface NAME`");
}

/* ---- errors ---- */

static bool is_on_own_network(const struct node *n, const char *endpoint)
{
    struct address address;
    struct network net;
    uint16_t port = 0;
    if (address_parse_endpoint(endpoint, &address, &port, NULL) != 0)
        return false;
    for (size_t i = 0; i < n->nets.net_count; i++)
        if (network_parse(n->nets.net[i], &net, NULL) == 0 && network_contains(&net, &address))
            return true;
    return false;
}

/* A member has started without the cluster's network, for example before its VPN. */
static void show_missing_network(const struct node *n, struct node_status *out)
{
    if (n->address[0] || n->lost_address[0] || !home_address(n)[0] || !n->nets.net_count)
        return;
    if (!n->cfg.home_here && !is_on_own_network(n, home_address(n)) &&
        !is_on_own_network(n, n->record.endpoint))
        status_error(
            out, MATTER_ADDRESS,
            "start its VPN or interface, and kpeer continues automatically; if the cluster has moved "
            "to another network, start another member, or here: `sudo kpeer up --interface NAME`",
            "this host has no interface on the cluster's network; it joined with the address %s",
            home_address(n));
}

static void show_lost(const struct node *n, struct node_status *out)
{
    if (n->address[0] || !n->lost_address[0] || !n->work->joined[0])
        return;
    status_error(out, MATTER_ADDRESS,
                 TEXTF("give %s its address %s again; check with: `ip address show %s`", n->lost_interface,
                       n->lost_address, HINT_WORD(n->lost_interface)),
                 "this host has lost its address %s on %s", n->lost_address, n->lost_interface);
}

void work_show_step_error(const struct node *n, struct node_status *out)
{
    const struct work *w = n->work;
    bool expired = w->told_kind == STEP_NONE && w->told_code == KPEER_ETIMEOUT; /* its ticket */
    adoption_show_error(n, out);
    if (w->error[0])
        status_error(out, expired ? MATTER_TICKET : MATTER_STEP, w->hint, "%s", w->error);
}

static void show_step(const struct node *n, struct node_status *out)
{
    const struct work *w = n->work;
    uint64_t since = w->main_step ? w->step_since_ms : w->told_ms;
    out->step = w->main_step ? w->main_kind : w->told_kind;
    out->step_runs = w->main_step != 0;
    out->code = w->error[0] ? w->told_code : 0;
    if (out->step == STEP_NONE)
        return;
    out->step_ms = n->now_ms > since ? n->now_ms - since : 0;
    out->quiet_ms = w->main_step && n->now_ms > w->moved_ms ? n->now_ms - w->moved_ms : 0;
    memcpy(out->step_line, w->step_line, sizeof out->step_line);
}

void work_show_address_errors(const struct node *n, struct node_status *out)
{
    const struct work *w = n->work;
    /* Where others are heard, what is wrong with the network is not this host's matter. */
    bool alone = !w->joined[0] && n->alive_count == 1;
    if (!n->address[0] && w->new_interface[0])
        status_error(out, MATTER_ADDRESS,
                     TEXTF("`sudo kpeer up --interface %s`; also change it in kpeer.yaml, if it is set there",
                           HINT_WORD(w->new_interface)),
                     "the configured interface %s is gone or has no address; %s has this host's address %s",
                     w->old_interface, w->new_interface, home_address(n));
    else
        show_lost(n, out);
    show_missing_network(n, out);
    if (w->shut[0] && alone && n->cfg.expect != 1)
        status_error(out, MATTER_FIREWALL, w->shut_hint, "no other host is found, and %s", w->shut);
    if (w->rival[0] && alone)
        status_error(out, MATTER_ADDRESS, w->rival_hint, "%s", w->rival);
}

void work_show(const struct node *n, struct node_status *out)
{
    waiting_for(n, out);
    show_step(n, out);
}

void work_show_blocked(const struct node *n, struct node_status *out)
{
    out->check = n->work->blocked[0] ? n->work->blocked_check : NULL;
    if (n->work->blocked[0])
        status_error(out, MATTER_CHECK, n->work->blocked_hint, "%s", n->work->blocked);
}
