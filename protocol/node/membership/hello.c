#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/mem.h"
#include "protocol/node/membership/membership_state.h"

#define CLOCK_MOVED_MS  250
#define MISSED_TOLD_MS  2000
#define MISSED_AGAIN_MS 250
#define REST_BEATS      10  /* after so many without a change the group is at rest: then */
#define REST_GAP        2   /* … one goes out in so many beats in all, */
#define SEARCH_RATE     8   /* … and so many in one beat while somebody was lost lately, who may be back */
#define SEARCH_BEATS    600 /* that is so long ago at most */
#define CROWD           8 /* each so many members more, the first beacons of a start are as much further apart */
#define PULL_GAP_MS     4 /* and member: news are pushed, so most of what differs at a beacon is on its way */

/* Smaller differences than this are the network's. */
static void take_clock(struct node *n, struct member *m, int64_t offset_ms)
{
    int64_t moved = offset_ms - m->clock_offset_ms;
    if (m->heard && moved < CLOCK_MOVED_MS && moved > -CLOCK_MOVED_MS)
        return;
    m->clock_offset_ms = offset_ms;
    n->group_checked = false;
}

/* The id is the hash of the key. That of a key which we hold already needs no second look. */
static bool id_fits(const struct hello *h, const struct member *m)
{
    struct peer_id id;
    if (m && m->keyed && memcmp(m->sign_pk, h->sign_pk, SIGN_PK_BYTES) == 0)
        return true;
    identity_id_of(h->sign_pk, &id);
    return peer_id_equal(&id, &h->id);
}

static void take_capabilities(struct node *n, struct member *m)
{
    bool is_adopted = member_can(m, IS_ADOPTED);
    bool is_too_old = !member_can(m, CAPABILITIES_REQUIRED);

    if (m->is_adopted != is_adopted || m->is_too_old != is_too_old)
        n->group_checked = false;
    if (m->is_too_old != is_too_old)
        n->formation_stale = true;
    m->is_adopted = is_adopted;
    m->is_too_old = is_too_old;
}

void net_hello(struct node *n, const struct node_event *ev, struct member *m)
{
    const struct hello *h = ev->hello;
    if (!id_fits(h, m)) {
        n->dropped[DROP_FORGED]++;
        return;
    }
    if (peer_id_equal(&h->id, &n->me->id)) {
        if (key_lives(n, h->epoch)) /* whoever holds a closed key alone has no say in who we are */
            home_meet(n, h);
        else
            n->dropped[DROP_UNKNOWN]++;
        return;
    }
    if (!key_accepts(n, h->epoch, m)) {
        key_stray(n, ev, m);
        return;
    }
    m = m ? m : node_member_add(n, &h->id);
    if (!m) {
        n->dropped[DROP_LIMIT]++;
        return;
    }
    bool first = !m->heard, starts = first || h->boot > m->boot;
    if (!net_of_this_start(m, h->boot, h->instance)) {
        n->alive->hello.outbid = m->id; /* if it lives, it should know */
        n->alive->hello.outbid_boot = m->boot;
        n->alive->hello.outbid_instance = m->instance;
        n->dropped[DROP_STALE]++;
        return;
    }
    if (h->counter <= m->hello_counter && !FAULT(BEACON_REPLAY_TAKEN)) {
        n->dropped[DROP_REPLAYED]++;
        return;
    }
    bool was_gone = m->state == STATE_FAILED || m->state == STATE_LEFT;
    n->formation_stale |= member_can(n->self, IS_INVITED) && !member_has_announced(m);
    m->hello_counter = h->counter;
    take_capabilities(n, m);
    m->claim = h->age_ms;
    m->heard_epoch = h->epoch;
    key_heard(m, h->epoch);
    memcpy(m->sign_pk, h->sign_pk, sizeof m->sign_pk);
    if (peer_id_equal(&h->outbid, &n->me->id) && h->outbid_instance != n->instance)
        home_outbid(n, h->outbid_boot);
    take_clock(n, m, h->wall_ms - n->wall_ms);
    alive_stopping(n, m, peer_id_equal(&h->failed, &h->id));
    alive_doubted(n, h);
    n->formation_stale |= !m->keyed;
    m->keyed = m->heard = true;
    m->next_ms = h->next_ms;
    if ((m->sees > CLOSE_GROUP) != (h->members > CLOSE_GROUP))
        pulse_soon(n);
    m->sees = h->members;
    net_digest_heard(n, m, h->digest);
    if (starts || was_gone)
        net_answer(n);
    if (first && m->name[0])
        out_event(n, EVENT_MEMBER_DISCOVERED, &m->id);
    net_link(n, m, ev);
    alive_heard(n, m);
    if (!m->name[0])
        node_named(n, m, h->name);
}

static bool is_moving(const struct node *n)
{
    return n->now_ms < n->moved_ms + REST_BEATS * n->cfg.beat_ms;
}

/* Between two beacons. All listen to all at each beat while something moves, and where they are few; at rest
 * those who watch do, and the subnet carries the same however many there are. */
static uint64_t interval_ms(const struct node *n)
{
    uint64_t beat = n->cfg.beat_ms, alive = n->alive_count, busy = alive_beat_ms(n);
    if (alive <= CLOSE_GROUP || is_moving(n))
        return busy;
    bool searching = n->alive->lost_ms && n->now_ms < n->alive->lost_ms + SEARCH_BEATS * beat;
    uint64_t rest = searching ? alive * beat / SEARCH_RATE : alive * beat * REST_GAP;
    rest = rest < NODE_REST_MS ? rest : NODE_REST_MS;
    return rest < busy ? busy : rest;
}

static void send_beacon(struct node *n)
{
    static const uint32_t early_ms[] = {50, 150, 300, 500}; /* after the first, second, … of a start */
    struct hello *h = &n->alive->hello;
    static const struct peer_id nobody;
    bool told = n->alive->missed_ms && n->now_ms < n->alive->missed_ms + MISSED_TOLD_MS;
    uint64_t steady = interval_ms(n);
    *h = (struct hello){.id = n->me->id,
                        .boot = n->boot,
                        .instance = n->instance,
                        .counter = ++n->hello_counter,
                        .age_ms = home_claim(n),
                        .wall_ms = n->wall_ms,
                        .digest = net_digest(n),
                        .members = n->alive_count,
                        .next_ms = (uint32_t)steady,
                        .port = n->cfg.port,
                        .epoch = key_beacon(n),
                        .outbid = h->outbid,
                        .outbid_boot = h->outbid_boot,
                        .outbid_instance = h->outbid_instance,
                        .failed = told ? h->failed : nobody,
                        .failed_instance = told ? h->failed_instance : 0};
    memcpy(h->sign_pk, n->me->sign_pk, sizeof h->sign_pk);
    memcpy(h->box_pk, n->me->box_pk, sizeof h->box_pk);
    if (is_moving(n)) /* somebody may have come who knows nobody yet */
        memcpy(h->name, n->cfg.name, sizeof h->name);
    out_action(n, ACT_BEACON)->hello = h;
    uint64_t wait = n->alive->beacons_sent < COUNT_OF(early_ms)
                        ? early_ms[n->alive->beacons_sent] * (1 + n->alive_count / CROWD)
                        : steady;
    if (told && n->now_ms < n->alive->missed_ms + MISSED_AGAIN_MS && wait > MISSED_AGAIN_MS)
        wait = MISSED_AGAIN_MS; /* the first one that tells of it may be lost */
    if (wait >= steady)
        wait = steady - steady / 10 + node_random(n) % (steady / 5 + 1);
    n->alive->beacons_sent++;
    n->answering = false;
    n->beacon_ms = n->now_ms + wait;
}

/* Once, in the last beacon of this start: with it lost, this host has failed until it is back. */
void net_say_stopping(struct node *n)
{
    if (n->evicted || work_leaving(n) != LEAVE_NONE)
        return;
    n->alive->hello.failed = n->me->id;
    n->alive->hello.failed_instance = n->instance;
    n->alive->missed_ms = n->moved_ms = n->now_ms;
    send_beacon(n);
}

/* False if it has nothing that we lack, as far as we know. */
static bool pull_news(struct node *n, struct member *m, uint64_t mine)
{
    if (m->self || m->digest == 0 || m->digest == mine)
        return false;
    if (!net_reachable(m) || !m->kept)
        return true;
    if (n->now_ms < n->alive->pull_ms || (m->pulled_ms && n->now_ms < m->pulled_ms + NET_PULL_AGAIN_MS))
        return true;
    net_pull(n, m);
    n->alive->pull_ms = n->now_ms + PULL_GAP_MS * n->alive_count;
    m->digest = 0; /* until its next beacon */
    return true;
}

static void pull_all(struct node *n)
{
    uint64_t mine = net_digest(n);
    bool differ = false;
    if (n->now_ms < n->alive->pull_ms || mine == n->agreed)
        return;
    for (size_t i = 0; i < n->member_count && n->now_ms >= n->alive->pull_ms; i++)
        differ |= pull_news(n, n->member[i], mine);
    n->agreed = differ ? 0 : mine;
}

void net_beat(struct node *n)
{
    if (n->stopped || n->evicted)
        return;
    if (n->now_ms >= n->beacon_ms)
        send_beacon(n);
    pulse_tick(n);
}

static void net_tick(struct node *n)
{
    if (n->stopped || n->evicted)
        return;
    net_beat(n);
    pull_all(n);
    net_news_tick(n);
}

static uint64_t hello_wake(struct node *n)
{
    uint64_t at = pulse_wake(n);
    at = MIN(at, n->beacon_ms);
    return n->news_ms && n->news_ms < at ? n->news_ms : at;
}

static void follow_member(struct node *n, const struct member *m, enum member_state was)
{
    if (state_lives(was) != node_lives(m))
        pulse_soon(n);
    net_stir(n);
}

const struct part part_hello = {.tick = net_tick, .wake = hello_wake, .member_changed = follow_member};
