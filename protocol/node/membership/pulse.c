/* Each member is watched by the next one on a ring, and tells it at each beat that it is there. */
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/node/membership/membership_state.h"

#define CHANGE_MS 200 /* many come or go at once: who watches whom is chosen so long after the first */

/* It goes to one alone: sent on to others by somebody else it says nothing. */
static uint32_t address_of(const struct peer_id *id)
{
    return (uint32_t)id->b[0] << 24 | (uint32_t)id->b[1] << 16 | (uint32_t)id->b[2] << 8 | id->b[3];
}

void pulse_send(struct node *n, const struct member *to, enum pulse_wish wish)
{
    uint64_t beat = n->cfg.beat_ms, until_beacon = n->beacon_ms > n->now_ms ? n->beacon_ms - n->now_ms : 0;
    if (n->evicted)
        return;
    struct action *a = out_action(n, ACT_PULSE);
    a->peer = to->id;
    a->port = to->port;
    memcpy(a->address, to->address, sizeof a->address);
    a->pulse = (struct pulse){.instance = n->instance,
                              .boot = n->boot,
                              .to = address_of(&to->id),
                              .counter = ++n->hello_counter,
                              .digest = net_digest(n),
                              .every_ms = to->watches ? (uint32_t)beat : 0,
                              .next_ms = (uint32_t)(until_beacon > beat ? until_beacon : beat),
                              .wish = wish,
                              .epoch = keyring_for(&n->ring, to->key_epoch)->epoch};
}

/* Whoever has not told who it is, or sees few others, does not hear the group, and whoever is told to stop
 * will not: they watch nobody. */
static bool on_ring(const struct member *m)
{
    return node_lives(m) && m->linked && m->has_profile && m->sees > CLOSE_GROUP && !m->stopping;
}

/* The next one on the ring, in steps of one to this side; NULL: nobody else is on it. */
static struct member *next_on_ring(struct node *n, size_t me, size_t step)
{
    for (size_t i = (me + step) % n->member_count; i != me; i = (i + step) % n->member_count)
        if (on_ring(n->member[i]))
            return n->member[i];
    return NULL;
}

/* The members are a ring by their ids. One who watches is enough: if both die, the one that is watched by
 * somebody who lives is missed first, and from then on all are to be heard at each beat. */
static void choose_neighbours(struct node *n)
{
    size_t me = 0;
    while (n->member[me] != n->self)
        me++;
    bool close = n->alive_count <= CLOSE_GROUP;
    const struct member *before = close ? NULL : next_on_ring(n, me, n->member_count - 1);
    const struct member *behind = close ? NULL : next_on_ring(n, me, 1);
    for (EACH_MEMBER(m, n)) {
        bool watched = m->watched, watches = m->watches;
        m->watched = m == before;
        m->watches = m == behind;
        if (m->watched && !watched) {
            m->since_ms = m->every_ms ? m->since_ms : n->now_ms; /* from now on it is to be heard */
            n->alive->alive_ms = 0;
        }
        if (watches && !m->watches && m->linked)
            pulse_send(n, m, PULSE_NOTHING); /* it is to miss us no more */
    }
}

void pulse_soon(struct node *n)
{
    n->alive->pulse_ms = MIN(n->alive->pulse_ms, n->now_ms + CHANGE_MS);
}

void pulse_tick(struct node *n)
{
    uint64_t beat = n->cfg.beat_ms;
    if (n->stopped || n->evicted || n->now_ms < n->alive->pulse_ms)
        return;
    choose_neighbours(n);
    n->alive->pulse_ms = UINT64_MAX;
    for (EACH_MEMBER(m, n))
        if (m->watches) {
            pulse_send(n, m, PULSE_NOTHING);
            n->alive->pulse_ms = n->now_ms + beat - beat / 10 + node_random(n) % (beat / 5 + 1);
        }
}

uint64_t pulse_wake(const struct node *n)
{
    return n->stopped || n->evicted ? UINT64_MAX : n->alive->pulse_ms;
}

/* The member that runs as this instance, as far as it was heard. */
static struct member *member_running(struct node *n, uint64_t instance)
{
    for (EACH_MEMBER(m, n))
        if (m->instance == instance)
            return m;
    return NULL;
}

/* The member that said it, if it is one that may; counted as dropped otherwise. */
static struct member *sender_of(struct node *n, const struct pulse *p)
{
    struct member *m = member_running(n, p->instance);
    if (p->to != address_of(&n->me->id)) {
        n->dropped[DROP_FORGED]++;
        return NULL;
    }
    if (!m || !p->instance || m->self || !m->keyed || !key_accepts(n, p->epoch, m)) {
        n->dropped[DROP_UNKNOWN]++;
        return NULL;
    }
    if (p->boot != m->boot) {
        n->dropped[DROP_STALE]++;
        return NULL;
    }
    /* A beacon that it overtook is still heard (on a wireless network all multicast waits), an older pulse is
     * not. */
    if ((p->counter <= m->hello_counter || p->counter <= m->pulse_counter) && !FAULT(BEACON_REPLAY_TAKEN)) {
        n->dropped[DROP_REPLAYED]++;
        return NULL;
    }
    m->pulse_counter = p->counter;
    return m;
}

void pulse_heard(struct node *n, const struct node_event *ev)
{
    const struct pulse *p = ev->pulse;
    struct member *m = sender_of(n, p);
    if (!m)
        return;
    key_heard(m, p->epoch);
    if (!m->heard) { /* it was held for failed, and its link is gone: its beacon makes a new one */
        if (p->wish != PULSE_BEACON)
            pulse_send(n, m, PULSE_BEACON);
        return;
    }
    m->every_ms = p->every_ms;
    m->next_ms = p->next_ms;
    net_digest_heard(n, m, p->digest);
    alive_heard(n, m);
    if (p->wish == PULSE_BEACON)
        net_answer(n);
    else if (p->wish == PULSE_ANSWER)
        pulse_send(n, m, PULSE_NOTHING);
}
