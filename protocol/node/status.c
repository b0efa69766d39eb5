/* What a host waits for and what is wrong with it, in words and as an enum matter. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "protocol/node/state.h"

static const char *const matter_words[MATTER_COUNT] = {
    "",        "step",   "check",        "hosts",   "settling", "decided",  "deadlock",     "quorum",
    "address", "master", "ticket",       "probe",   "evicted",  "former",   "two-clusters", "moved",
    "full",    "twin",   "certificates", "upgrade", "backup",   "replaced", "health",       "firewall",
    "apps",    "master",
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

static void say_waiting(struct node_status *out, enum matter matter, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

static void say_waiting(struct node_status *out, enum matter matter, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(out->waiting, sizeof out->waiting, fmt, ap);
    va_end(ap);
    out->waiting_for = matter;
}

static bool decides_without_us(const struct node *n, const struct member *m)
{
    return !m->self && is_here(m) && m->ballot && m->ballot->bound &&
           m->ballot->floor < m->ballot->set.number && electorate_index(&m->ballot->set, &n->me->id) < 0;
}

/* A set that is decided upon without us, as far as we were told; NULL: none. */
static const struct electorate *set_of_others(const struct node *n)
{
    for (size_t i = 0; i < n->member_count; i++)
        if (decides_without_us(n, n->member[i]))
            return &n->member[i]->ballot->set;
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
        say_waiting(out, MATTER_DECIDED, "%u other host%s to create the cluster; this host will then join",
                    set->count, set->count == 1 ? "" : "s");
        return;
    }
    say_waiting(out, MATTER_DEADLOCK, "an earlier election among %u hosts, of which only %u %s reachable",
                set->count, here, here == 1 ? "is" : "are");
    for (size_t i = 0; i < n->member_count; i++)
        if (decides_without_us(n, n->member[i]))
            add_host(out, &n->member[i]->id);
}

static void waiting_to_settle(const struct node *n, struct node_status *out)
{
    uint32_t alive = n->alive_count, expect = n->expected;
    const struct electorate *others = n->formation.mine.bound ? NULL : set_of_others(n);
    if (others)
        waiting_for_others(n, others, out);
    else if (expect > alive)
        say_waiting(out, MATTER_HOSTS, "%u more host%s: found %u of %u expected", expect - alive,
                    expect - alive == 1 ? "" : "s", alive, expect);
    else if (alive == 1 && !n->cfg.pinned && expect != 1)
        say_waiting(out, MATTER_HOSTS, "other hosts: run kpeer up on them too (none was found yet)");
    else if (n->address[0] == '\0')
        say_waiting(out, MATTER_ADDRESS, "another host to verify this host's address");
    else if (n->formation.mine.bound)
        say_waiting(out, MATTER_SETTLING, "the other hosts to confirm the list of voters (%u hosts)",
                    n->formation.mine.set.count);
    else
        say_waiting(out, MATTER_SETTLING,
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
    say_waiting(out, MATTER_QUORUM, "a majority of the %u voting hosts: only %u %s reachable%s%s", set->count,
                here, here == 1 ? "is" : "are", names[0] ? "; unreachable: " : "", names);
    return true;
}

static void waiting_for_decision(const struct node *n, struct node_status *out)
{
    if (lost_majority(n, out))
        return;
    if (peer_id_equal(&n->formation.mine.vote, &n->me->id) && version_awaited(n))
        say_waiting(out, MATTER_SETTLING,
                    "%s to install its packages, which determine the Kubernetes version",
                    version_awaited(n)->name);
    else if (n->work.master_red && strcmp(n->work.unfit, n->work.error) != 0)
        say_waiting(out, MATTER_SETTLING, "the master to create the cluster; as a master, %s", n->work.unfit);
    else
        say_waiting(out, MATTER_SETTLING, "the master to create the cluster");
}

static void waiting_for_ticket(const struct node *n, struct node_status *out)
{
    char mine[STEP_ADDRESS_BYTES + 8];
    const char *name = n->acting.name;
    work_endpoint(n, mine);
    if (strcmp(mine, n->record.endpoint) == 0)
        say_waiting(out, MATTER_MASTER, "the master %s, which has this host's address", name);
    else if (!is_here(node_member(n, &n->acting.id)))
        say_waiting(out, MATTER_MASTER, "the master %s, which is unreachable", name);
    else
        say_waiting(out, MATTER_TICKET, "a join token from the master %s", name);
}

static const char *describe_step(enum step_kind kind)
{
    static const char *const descriptions[STEP_KIND_COUNT] = {
        [STEP_INSPECT] = "inspection",
        [STEP_FIX] = "installation and repairs",
        [STEP_PREPARE] = "preparation",
        [STEP_PROVE] = "Node verification",
    };
    return descriptions[kind] ? descriptions[kind] : step_word(kind);
}

/* What this host waits for. */
static void waiting_for(const struct node *n, struct node_status *out)
{
    const struct work *w = &n->work;
    if (n->health.asked)
        say_waiting(out, MATTER_HEALTH, "this host to become healthy again: %s", n->health.error);
    else if (w->ready_told && health_is_pending(n) && !health_is_lost(&n->health))
        say_waiting(out, MATTER_APPS, "Services and DNS to work on this host%s%s",
                    n->health.error[0] ? ": " : "", n->health.error);
    if (w->ready_told || w->leaving)
        return;
    for (size_t i = 0; w->blocked[0] && i < w->blocked_count; i++)
        add_host(out, &w->blocked_host[i]);
    if (w->blocked[0])
        say_waiting(out, MATTER_CHECK, "%s", w->blocked);
    else if (w->main_step)
        say_waiting(out, MATTER_STEP, "%s on this host%s%s", describe_step(w->main_kind),
                    w->missing[0] ? ": " : "", w->missing);
    else if (n->cfg.pinned && n->address[0] == '\0')
        say_waiting(out, MATTER_ADDRESS, "an IPv4 address on the configured interface or subnet");
    else if (!n->committed && !n->formation.constituted)
        waiting_to_settle(n, out);
    else if (!n->committed)
        waiting_for_decision(n, out);
    else if (w->ticket_nonce)
        waiting_for_ticket(n, out);
    else if (w->proved)
        say_waiting(out, MATTER_PROBE, "the master to reach the probe pod %s on this host", w->pod_address);
    else if (n->address[0] == '\0')
        /* Whoever starts alone, after a power cut perhaps, is heard by nobody. */
        say_waiting(out, MATTER_ADDRESS, "another host to verify this host's address");
    if (out->waiting_for == MATTER_ADDRESS)
        mem_copy_text(
            out->hint, sizeof out->hint,
            n->cfg.pinned
                ? "list the interfaces: `ip -br address`; then name another one: `sudo kpeer up --interface "
                  "NAME`"
                : "on another host of the group: `sudo kpeer up`; or here: `sudo kpeer up --interface NAME`");
}

/* ---- errors ---- */

/* A second cluster is an error for as long as a host of it is met. */
static void show_conflict(const struct node *n, struct node_status *out)
{
    const struct record *ours = n->committed ? &n->record : &n->formation.mine.record;
    const char *master = n->committed ? n->acting.name : ours->founder_name;
    if (!n->conflict_ms)
        return;
    for (size_t i = 0; i < n->member_count; i++) {
        const struct member *m = n->member[i];
        if (m->self || !is_here(m) || !m->has_profile ||
            strcmp(m->profile.cluster_id, n->other.cluster_id) != 0)
            continue;
        out->other = &n->other;
        status_error(
            out, MATTER_CLUSTERS, "to see which hosts must leave: `sudo kpeer why`",
            "two clusters in one group: %.8s, whose master is %s at %s, and %.8s, whose master is %s at %s",
            ours->cluster_id, master, ours->endpoint, n->other.cluster_id, n->other.founder_name,
            n->other.endpoint);
        return;
    }
}

/* A Node and a control plane stay at the address under which they began: a host that has another one now is
 * cut off, however alive its agent is. */
static void show_moved(const struct node *n, struct node_status *out)
{
    const struct member *master = n->committed ? node_member(n, &n->acting.id) : NULL;
    if (!master || !n->work.joined[0] || !n->address[0])
        return;
    char built_at[STEP_ADDRESS_BYTES];
    address_of_endpoint(n->record.endpoint, built_at);
    const char *at = master->self ? n->address : master->profile.address;
    bool led =
        master->self ? strcmp(n->masters.plane_at, at) == 0 || masters_plane_moved(n) : n->way.led[0] != '\0';
    if (n->master.number || !peer_id_equal(&master->id, &n->decided.founder) || led)
        return; /* each host's own rule leads to it, or will in a moment */
    if ((master->self || (is_here(master) && master->has_profile && at[0])) && strcmp(built_at, at) != 0)
        status_error(out, MATTER_MOVED,
                     "restore the master's old address and make it static; or recreate the cluster: on each "
                     "host: `sudo kpeer leave --force`; when all have left: `sudo kpeer up`",
                     "the master %s is at %s now, but the cluster's endpoint is %s", n->acting.name, at,
                     n->record.endpoint);
    else if (!master->self && !home_has_moved(n) && n->work.proved &&
             strcmp(n->work.proven_address, n->address) != 0)
        status_error(out, MATTER_MOVED,
                     "give it that address again; or: `sudo kpeer leave`, then `sudo kpeer up`",
                     "this host is at %s now, but its Node is at %s", n->address, n->work.proven_address);
}

/* Nothing is guessed then: what there is goes on, and nothing can be changed. */
static void show_masters(const struct node *n, struct node_status *out)
{
    const struct master_list *l = &n->masters.list;
    size_t here = masters_alive(n);
    if (!n->committed || !n->work.joined[0] || l->number == 0 || here >= masters_majority(l))
        return;
    if (l->count == 1) {
        status_error(out, MATTER_MASTER,
                     "switch it on; if it is permanently lost, on a worker: `sudo kpeer restore`",
                     "the master is unreachable"); /* short: `members` has it in each row */
        return;
    }
    status_error(out, MATTER_MASTER,
                 "switch the others on; if they are permanently lost, on a worker: `sudo kpeer restore`",
                 "%zu of the %u masters %s reachable, which is not a majority: the API does not answer", here,
                 l->count, here == 1 ? "is" : "are");
}

/* Nothing is taken away that etcd still counts on. */
static void show_former_master(const struct node *n, struct node_status *out)
{
    if (n->masters.demote_error[0] && !masters_has(n, &n->me->id))
        status_error(
            out, MATTER_DEMOTION, "kpeer retries; check the masters, on one of them: `sudo kpeer why`",
            "this host is no longer a master, and keeps its control plane: %.180s", n->masters.demote_error);
}

static void show_lost(const struct node *n, struct node_status *out)
{
    char hint[ERR_HINT_BYTES];
    if (n->address[0] || !n->lost_address[0] || !n->work.joined[0])
        return;
    snprintf(hint, sizeof hint, "give %s its address %s again; check with: `ip address show %s`",
             n->lost_interface, n->lost_address, n->lost_interface);
    status_error(out, MATTER_ADDRESS, hint, "this host has lost its address %s on %s", n->lost_address,
                 n->lost_interface);
}

static void show_twin(const struct node *n, struct node_status *out)
{
    if (home_has_twin(n))
        status_error(
            out, MATTER_TWIN,
            "switch the copy off, and give it new hardware addresses in its hypervisor before it starts "
            "again",
            "another machine runs with this host's disk, hardware addresses and address: one is a copy of "
            "the other");
}

/* Nobody is forgotten, and a host that left and came back is another member. */
static void show_full(const struct node *n, struct node_status *out)
{
    if (n->member_count == MEMBERS_MAX && n->alive_count < MEMBERS_MAX)
        status_error(out, MATTER_FULL,
                     "on all hosts: `sudo systemctl stop kpeer`; then on each: remove agent/members from its "
                     "state directory (/var/lib/kpeer), `sudo kpeer up`",
                     "%d members are known, including those that are gone: no more hosts can join",
                     MEMBERS_MAX);
}

static void show_backup(const struct node *n, struct node_status *out)
{
    if (backup_is_alone(n))
        status_error(
            out, MATTER_BACKUP,
            "see why on another member: `sudo kpeer events --since 1h`; until then: `sudo kpeer backup "
            "FILE`, and copy FILE off this host",
            "no other member has had a copy of the cluster's backup for %d hours", BACKUP_ALONE_MS / 3600000);
}

static void show_step_error(const struct node *n, struct node_status *out)
{
    const struct work *w = &n->work;
    bool expired = w->told_kind == STEP_NONE && w->told_code == KPEER_ETIMEOUT; /* its ticket */
    if (w->error[0])
        status_error(out, expired ? MATTER_TICKET : MATTER_STEP, w->hint, "%s", w->error);
}

static void show_health(const struct node *n, struct node_status *out)
{
    const struct health *h = &n->health;
    if (health_is_lost(h))
        status_error(out, MATTER_HEALTH, h->hint, "%s", h->error);
    if (health_is_lost(h) || h->asked)
        conditions_add(out->conditions, HOST_CONDITION(h->check, CONDITION_HEALTH, SEVERITY_ERROR), h->hint,
                       "%s", h->cause[0] ? h->cause : h->error);
}

static void show_damage(const struct node *n, struct node_status *out)
{
    for (size_t i = 0; i < n->health.damage.count; i++) {
        const struct finding *f = &n->health.damage.item[i].finding;
        if (!n->health.damage.item[i].confirmed)
            continue;
        status_error(out, MATTER_HEALTH, f->next, "%s", f->detail);
        conditions_add(out->conditions, HOST_CONDITION(f->check, CONDITION_HEALTH, SEVERITY_ERROR), f->next,
                       "%s", f->detail);
    }
}

void status_own_error(const struct node *n, struct node_status *out)
{
    const struct work *w = &n->work;
    /* Where others are heard, what is wrong with the network is not this host's matter. */
    bool alone = !w->joined[0] && n->alive_count == 1;
    /* Why a Node is not well any more is also why it cannot be proven. */
    if (!health_is_lost(&n->health) || (w->ready_told && health_spares_node(&n->health)))
        show_step_error(n, out);
    show_twin(n, out);
    show_masters(n, out);
    show_former_master(n, out);
    show_moved(n, out);
    show_lost(n, out);
    if (w->shut[0] && alone && n->cfg.expect != 1)
        status_error(out, MATTER_FIREWALL, w->shut_hint, "no other host is found, and %s", w->shut);
    if (w->rival[0] && alone)
        status_error(out, MATTER_ADDRESS, w->rival_hint, "%s", w->rival);
    succeed_show_error(n, out);
    if (!health_spares_node(&n->health))
        show_health(n, out);
    upkeep_show_error(n, out);
    if (n->operation.stopped_upgrade.code)
        status_error(out, MATTER_UPGRADE, n->operation.stopped_upgrade.hint, "the upgrade stopped: %s",
                     n->operation.stopped_upgrade.text);
    show_backup(n, out);
    show_health(n, out); /* a fault of Services or DNS comes last, so that it hides no other */
    show_damage(n, out);
}

static void show_step(const struct node *n, struct node_status *out)
{
    const struct work *w = &n->work;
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

void status_trouble(const struct node *n, struct node_status *out)
{
    const struct work *w = &n->work;
    waiting_for(n, out);
    show_step(n, out);
    out->unadmitted = w->unadmitted;
    out->admission_error = &w->admission_error;
    key_show(n, out);
    former_show(n, out);
    status_own_error(n, out);
    if (w->blocked[0])
        status_error(out, MATTER_CHECK, w->blocked_hint, "%s", w->blocked);
    show_conflict(n, out);
    show_full(n, out);
}
