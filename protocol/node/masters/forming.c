/* Formation, run by the core: when, with what, and what of it is stored and told. */

#include "protocol/base/fault.h"
#include "protocol/base/mem.h"
#include "protocol/check/check.h"
#include "protocol/node/masters/masters_state.h"

/* The set that will found, or those who would be in it. */
static void node_check_group(struct node *n)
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
    bool green = work_check_versions(n, &fault) && check_group(host, count, n->formation.constituted, &fault);
    work_take_group_check(n, &fault, green || settings_may_resolve(n, &fault), id,
                          check_config_digest(host, count));
}

static void tell_formation(struct node *n, uint32_t done)
{
    const struct ballot *b = &n->formation.mine;
    if (done & FORMATION_RELEASED)
        out_text(out_event(n, EVENT_ELECTORATE_RELEASED, NULL),
                 "the hosts have changed; restarting discovery");
    if (done & FORMATION_BOUND)
        out_text(out_event(n, EVENT_ELECTORATE_BOUND, NULL), "%u hosts, attempt %u", b->set.count,
                 b->set.number);
    if (done & FORMATION_CONSTITUTED)
        out_text(out_event(n, EVENT_ELECTORATE_CONSTITUTED, NULL), "%u in total", b->set.count);
    if (done & FORMATION_STANDS)
        out_event(n, EVENT_ELECTION_STARTED, &n->me->id)->term = b->term;
    if (done & FORMATION_VOTED)
        out_event(n, EVENT_ELECTED, &b->vote)->term = b->term;
    if (done & FORMATION_ELECTED)
        out_event(n, EVENT_ELECTED, &n->me->id)->term = b->term;
    if (done & FORMATION_LEASE_LOST)
        out_event(n, EVENT_LEASE_LOST, &n->me->id)->term = b->term;
}

static void commit_if_decided(struct node *n, const struct formation_input *in)
{
    cleanup_free uint8_t *blob = NULL;
    size_t bytes = 0;
    if (!formation_accepted(&n->formation, in))
        return;
    cleanup_free struct committed *c = node_alloc(n, sizeof *c);
    if (!c)
        return;
    int rc = formation_committed(&n->formation, in, c) ? committed_encode(c, &blob, &bytes, NULL) : 0;
    if (blob && node_adopt(n, blob, bytes) == 1)
        net_push(n, NULL, true);
    n->no_memory |= rc == KPEER_ENOMEM;
}

/* In a large group what others say is looked at together. */
static bool formation_waits(const struct node *n)
{
    return n->alive_count > SMALL_GROUP && n->hears &&
           n->now_ms < n->forming->formed_ms + node_pause_ms(n, FORMATION_GAP_MS) &&
           n->now_ms < n->forming->formation_ms;
}

/* Formation depends on what changed since it ran, and on time only as far as it said so. */
static bool formation_due(struct node *n)
{
    if (formation_waits(n))
        return false;
    node_check_group(n);
    return n->formation_stale || n->now_ms >= n->forming->formation_ms ||
           work_able(n) != n->forming->was_able;
}

/* Formation runs until nothing changes: a vote may elect at once in a group of one. */
static void run_formation(struct node *n)
{
    if ((n->committed && !FAULT(ELECTS_AFTER_COMMIT)) || work_leaving(n))
        return;
    if (!formation_due(n))
        return;
    n->formation_stale = false;
    n->forming->formation_ms = 0;
    n->forming->formed_ms = n->now_ms;
    n->forming->was_able = work_able(n);
    for (int i = 0; i < 4; i++) {
        struct formation_input in = node_formation_input(n);
        uint32_t done = formation_tick(&n->formation, &in);
        if (done & (FORMATION_BOUND | FORMATION_CONSTITUTED | FORMATION_RELEASED))
            n->group_checked = false;
        if (done & FORMATION_RELEASED)
            work_released(n);
        if (done & FORMATION_PROMISED) {
            if (FAULT(TOLD_BEFORE_STORED))
                net_publish_ballot(n);
            if (!(FAULT(VOTE_NOT_STORED) &&
                  (done & (FORMATION_VOTED | FORMATION_ACCEPTED)) == FORMATION_VOTED) &&
                !(FAULT(ACCEPTANCE_NOT_STORED) && done & FORMATION_ACCEPTED))
                node_persist_promises(n);
            net_publish_ballot(n);
        } else if (done & FORMATION_CONSTITUTED) {
            node_persist_promises(n);
        }
        tell_formation(n, done);
        if (done & (FORMATION_LEASE_LOST | FORMATION_RELEASED))
            work_lease_lost(n);
        if (done & FORMATION_ASK_LEASE)
            net_ask_lease(n);
        commit_if_decided(n, &in);
        if (!(done & ~(uint32_t)FORMATION_ASK_LEASE) || n->committed)
            return;
    }
}

static void forming_tick(struct node *n)
{
    run_formation(n);
    n->forming->formed_count = n->statement_count;
}

static uint64_t forming_wake(struct node *n)
{
    uint64_t at = UINT64_MAX;
    if (n->committed || work_leaving(n))
        return at;
    if (formation_waits(n)) {
        at = n->forming->formed_ms + node_pause_ms(n, FORMATION_GAP_MS);
    } else if (n->forming->formation_ms <= n->now_ms || n->formation_stale) {
        struct formation_input in = node_formation_input(n);
        n->forming->formation_ms = formation_wake(&n->formation, &in);
    }
    return at < n->forming->formation_ms ? at : n->forming->formation_ms;
}

void forming_repeat(struct node *n)
{
    if (n->statement_count != n->forming->formed_count)
        run_formation(n);
}

const struct part part_forming = {.tick = forming_tick, .wake = forming_wake, .evicted = true};
