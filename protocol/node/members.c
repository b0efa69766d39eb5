#include <sodium.h>
#include <string.h>
#include <stdlib.h>

#include "protocol/check/check.h"
#include "protocol/base/mem.h"
#include "protocol/node/state.h"

/* A rehearsal needs no kubeadm, but its documents name a version. */
#define REHEARSED_VERSION "v1.31.0"

void node_random_bytes(struct node *n, uint8_t *out, size_t bytes)
{
    uint8_t nonce[crypto_stream_chacha20_NONCEBYTES] = {0};
    uint64_t count = n->rng_count++;
    memcpy(nonce, &count, sizeof count);
    crypto_stream_chacha20(out, bytes, nonce, n->rng_key);
}

uint64_t node_random(struct node *n)
{
    uint64_t v = 0;
    node_random_bytes(n, (uint8_t *)&v, sizeof v);
    return v;
}

/* ---- members ---- */

static int order_member(const void *id, const void *element)
{
    return peer_id_compare(id, &(*(struct member *const *)element)->id);
}

struct member *node_member(const struct node *n, const struct peer_id *id)
{
    size_t i;
    return mem_search(id, n->member, n->member_count, sizeof n->member[0], order_member, &i) ? n->member[i]
                                                                                             : NULL;
}

struct member *node_member_add(struct node *n, const struct peer_id *id)
{
    size_t i;
    if (mem_search(id, n->member, n->member_count, sizeof n->member[0], order_member, &i))
        return n->member[i];
    if (n->member_count == MEMBERS_MAX)
        return NULL;
    struct member *m = node_alloc(n, sizeof *m);
    if (!m)
        return NULL;
    m->id = *id;
    m->state = STATE_FAILED; /* until heard */
    m->discovered_ms = m->phase_since_ms = n->now_ms;
    memmove(&n->member[i + 1], &n->member[i], (n->member_count - i) * sizeof n->member[0]);
    n->member[i] = m;
    n->member_count++;
    return m;
}

const char *node_name_of(struct node *n, const struct peer_id *id)
{
    const struct member *m = node_member(n, id);
    if (peer_id_equal(id, &n->me->id))
        return n->cfg.name;
    return m ? m->name : "";
}

/* Of a member one is told once, when it has been heard and has a name. */
void node_named(struct node *n, struct member *m, const char name[static STEP_NAME_BYTES])
{
    bool first = !m->name[0];
    memcpy(m->name, name, sizeof m->name);
    if (first && m->name[0] && m->heard && n->started)
        out_event(n, EVENT_MEMBER_DISCOVERED, &m->id);
}

static bool is_alive(enum member_state state)
{
    return state == STATE_ALIVE || state == STATE_SUSPECT;
}

bool node_lives(const struct member *m)
{
    return is_alive(m->state);
}

/* The largest number that anybody alive was told to wait for: raised at once, and counted anew when it may
 * fall. */
static void count_expected(struct node *n, const struct outline *was, const struct member *m)
{
    if (m->state == STATE_ALIVE && m->outline.expect >= n->expected) {
        n->expected = m->outline.expect;
        return;
    }
    if (was->expect < n->expected || n->expected == n->cfg.expect)
        return;
    n->expected = n->cfg.expect;
    for (size_t i = 0; i < n->member_count; i++)
        if (n->member[i]->state == STATE_ALIVE && n->member[i]->outline.expect > n->expected)
            n->expected = n->member[i]->outline.expect;
}

void node_set_state(struct node *n, struct member *m, enum member_state state)
{
    if (m->state == state)
        return;
    n->alive_count -= is_alive(m->state);
    n->alive_count += is_alive(state);
    if (is_alive(m->state) != is_alive(state)) {
        net_keep_soon(n);
        pulse_soon(n);
        apps_hosts_changed(n, !is_alive(state));
    }
    if (state == STATE_FAILED || m->state == STATE_FAILED)
        failover_recheck(n);
    net_stir(n);
    m->state = state;
    n->work.unique = false;
    n->group_checked = false;
    n->formation_stale = true;
    count_expected(n, &m->outline, m);
    if (state != STATE_ALIVE)
        n->alive_ms = 0;
}

uint64_t node_pause_ms(const struct node *n, uint64_t ms)
{
    return ms * n->alive_count / 32;
}

bool node_has_joined(const struct node *n, const struct member *m)
{
    return m->has_profile && n->committed && strcmp(m->profile.cluster_id, n->record.cluster_id) == 0;
}

bool node_in_cluster(const struct node *n, const struct member *m)
{
    return node_has_joined(n, m) && !m->evicted && m->state != STATE_LEFT;
}

bool node_is_acting(const struct node *n)
{
    return n->committed && peer_id_equal(&n->acting.id, &n->me->id) && masters_act(n, n->now_ms);
}

/* The version that this host would found or join with; empty: no kubeadm was found and none was asked for. */
const char *node_kubernetes_version(const struct node *n)
{
    if (n->cfg.kubernetes_version[0])
        return n->cfg.kubernetes_version;
    if (n->facts.kubernetes_version[0] || !n->cfg.dry_run)
        return n->facts.kubernetes_version;
    return REHEARSED_VERSION;
}

/* ---- formation's view of the group ---- */

static uint32_t rank_of(const struct profile *p)
{
    uint32_t not_pinned = p->role != ROLE_MASTER;
    uint32_t unfit = p->facts.cpus < CHECK_MASTER_CPUS || p->facts.memory_mb < CHECK_MASTER_MEMORY_MB;
    return not_pinned << 1 | unfit;
}

static bool is_presentable(const struct node *n, const struct profile *p)
{
    return p->address[0] && p->has_facts && p->rehearse == n->cfg.dry_run && p->cluster_id[0] == '\0' &&
           p->phase != PHASE_LEAVING && p->phase != PHASE_LEFT;
}

void node_profile_taken(struct node *n, struct member *m)
{
    const struct profile *p = &m->profile;
    struct outline was = m->outline;
    m->outline =
        (struct outline){.presentable = is_presentable(n, p),
                         .able = p->able,
                         .hopeful = check_fit_for_master(p) && p->phase != PHASE_FAILED,
                         .awaited = p->role == ROLE_MASTER && !p->note[0] && p->phase != PHASE_FAILED,
                         .rank = rank_of(p),
                         .expect = p->expect};
    n->formation_stale |= memcmp(&was, &m->outline, sizeof was) != 0;
    n->work.unique = false;
    apps_hosts_changed(n, false);
    count_expected(n, &was, m);
}

/* The set that will found, or those who would be in it. */
void node_check_group(struct node *n)
{
    struct check_host host[ELECTORATE_MAX];
    const struct peer_id *id[ELECTORATE_MAX];
    struct check_fault fault;
    size_t count = 0;
    if (n->group_checked)
        return;
    n->group_checked = true;
    size_t most = ELECTORATE_MAX;
    uint32_t expected = n->formation.mine.bound ? 0 : n->expected;
    if (expected > 0 && expected < most)
        most = expected;
    for (size_t i = 0; i < n->member_count && count < most; i++) {
        const struct member *m = n->member[i];
        if (m->state != STATE_ALIVE || !m->has_profile || !m->outline.presentable)
            continue;
        if (n->formation.mine.bound && electorate_index(&n->formation.mine.set, &m->id) < 0)
            continue;
        id[count] = &m->id;
        host[count++] = (struct check_host){&m->profile, m->clock_offset_ms, m->self || m->heard, false};
    }
    n->work.group_digest = check_config_digest(host, count);
    bool green = check_group(host, count, n->formation.constituted, &fault) && network_check(n, &fault);
    if (!work_block(n, &fault, green))
        return;
    n->formation_stale = true;
    n->work.blocked_count = 0;
    for (size_t i = 0; i < fault.host_count && i < CHECK_NAMED_MAX && i < STATUS_HOSTS_MAX; i++)
        n->work.blocked_host[n->work.blocked_count++] = *id[fault.host[i]];
}

/* Who is alive and not known yet may be in a cluster already: a moment is given to learn that. */
#define UNKNOWN_MS 15000

/* Nothing is known of it, or not yet what it is bound to, or it is in a cluster whose record we have not got
 * yet: a host that was installed anew is not let in at once where its earlier self had the address. */
static bool is_untold(const struct node *n, const struct member *m)
{
    return !m->has_profile || (!m->self && !m->ballot) ||
           (m->profile.cluster_id[0] && m->profile.rehearse == n->cfg.dry_run);
}

struct formation_input node_formation_input(struct node *n)
{
    uint64_t unknown_until_ms = 0;
    for (size_t i = 0; i < n->member_count; i++) {
        const struct member *m = n->member[i];
        const struct outline *o = &m->outline;
        bool profile = m->has_profile;
        n->peers[i] = (struct formation_peer){
            .id = m->id,
            .alive = is_alive(m->state),
            .left = m->state == STATE_LEFT,
            .in_view = m->state == STATE_ALIVE && profile && o->presentable && (m->self || m->ballot),
            .eligible = profile && (m->self ? work_able(n) : o->able),
            .hopeful = profile && o->hopeful,
            .awaited = profile && o->awaited,
            .rank = profile ? o->rank : UINT32_MAX,
            .discovered_ms = m->discovered_ms,
            .sign_pk = m->keyed ? m->sign_pk : NULL,
            .ballot = m->ballot,
        };
        if (is_alive(m->state) && is_untold(n, m) && m->discovered_ms + UNKNOWN_MS > unknown_until_ms)
            unknown_until_ms = m->discovered_ms + UNKNOWN_MS;
    }
    return (struct formation_input){.now_ms = n->now_ms,
                                    .me = n->me,
                                    .group_id = n->group_id,
                                    .peer = n->peers,
                                    .peer_count = n->member_count,
                                    .expect = n->expected,
                                    .lone = n->cfg.pinned || n->cfg.expect == 1,
                                    .checks_green = n->work.blocked[0] == '\0',
                                    .abstains = n->network.unanswered,
                                    .unknown_until_ms = unknown_until_ms,
                                    .settle_ms = n->cfg.settle_ms,
                                    .lease_ms = n->cfg.lease_ms};
}
