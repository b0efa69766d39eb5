/* What a large group does so as not to be busy with itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "protocol/node/joining/joining_state.h"
#include "tests/unit/node_world.h"

#define LARGE WORLD_PEERS
#define ALONE 99 /* more than there are, so that nobody founds */

struct seen {
    struct hello hello[LARGE]; /* the last beacon of each */
    unsigned beacons[LARGE], suspected[LARGE], ballots[LARGE];
    bool pulled; /* the step under way is about a pull */
    unsigned votes, grants, requests, astray;
};

static void note_action(struct world *w, size_t who, const struct action *a)
{
    struct seen *s = w->ctx;
    if (a->kind == ACT_BEACON) {
        s->hello[who] = *a->hello;
        s->beacons[who]++;
    }
    s->suspected[who] += a->kind == ACT_EVENT && a->event == EVENT_MEMBER_SUSPECT;
}

static struct world *start_all(size_t count, uint32_t expect, struct seen *s)
{
    struct world *w = world_new(count, expect);
    *s = (struct seen){0};
    w->ctx = s;
    w->on_action = note_action;
    for (size_t i = 0; i < count; i++)
        world_start(w, i);
    return w;
}

static void hear_next_beacon(struct world *w, size_t who, size_t from)
{
    struct seen *s = w->ctx;
    struct node_event ev = {.kind = EV_HELLO, .hello = &s->hello[from]};
    s->hello[from].counter = ++w->peer[from].node->hello_counter;
    memcpy(ev.address, w->peer[from].address, sizeof ev.address);
    world_feed(w, who, &ev);
}

/* Each beacon of the burst takes a while, and the last is read long after it was due. */
static void test_a_burst_is_heard_before_anybody_is_judged(void **state)
{
    struct seen s;
    struct world *w = start_all(LARGE, ALONE, &s);
    world_run(w, 3000);
    unsigned beacons = s.beacons[0];
    w->hold = true;
    for (size_t from = 1; from < LARGE; from++)
        for (int copy = 0; copy < 4; copy++) {
            w->now_ms += 40;
            hear_next_beacon(w, 0, from);
            assert_int_equal(w->peer[0].wake_ms, w->now_ms);
        }
    assert_int_equal(s.suspected[0], 0);
    assert_in_range(s.beacons[0] - beacons, 2, 4); /* it was heard itself meanwhile, at each beat */
    world_feed(w, 0, &(struct node_event){.kind = EV_TICK});
    assert_true(w->peer[0].wake_ms > w->now_ms);
    world_free(w);
}

/* The type, and `r` before the fields. */
static enum message open_message(const struct world *w, const uint8_t *bytes, size_t n, uint8_t **plain,
                                 struct pack_reader *r)
{
    size_t size = 0;
    world_open(w, bytes, n, plain, &size);
    assert_int_equal(pack_open(r, *plain, size, 5, NULL), 0);
    pack_array(r, 5, 16);
    enum message type = (enum message)pack_uint(r, MSG_COUNT);
    for (int i = 0; i < 4; i++)
        pack_raw(r, &size);
    return type;
}

static void note_pull(struct world *w, size_t who, const struct node_event *ev)
{
    struct seen *s = w->ctx;
    struct pack_reader r;
    uint8_t *plain = NULL;
    s->pulled = ev->kind == EV_MESSAGE && open_message(w, ev->bytes, ev->n, &plain, &r) == MSG_PULL;
    free(plain);
}

static void note_statement(struct seen *s, const struct statement *said, const struct node *from,
                           const struct peer_id *to)
{
    static struct ballot b;
    bool own = peer_id_equal(&from->me->id, &said->owner);
    s->grants += own && said->kind == STATEMENT_GRANT && peer_id_equal(to, &said->subject);
    s->requests += own && said->kind == STATEMENT_PROFILE && from->work->ticket_nonce &&
                   !from->work->have_ticket && peer_id_equal(to, &from->acting.id);
    if (said->kind != STATEMENT_BALLOT)
        return;
    assert_int_equal(ballot_decode(said->payload, said->payload_bytes, &b), 0);
    if (peer_id_is_zero(&b.vote) || peer_id_equal(&b.vote, &said->owner))
        return;
    s->votes++;
    s->astray += !peer_id_equal(to, &b.vote);
}

static void note_push(struct world *w, size_t who, const struct action *a)
{
    struct seen *s = w->ctx;
    struct pack_reader r;
    uint8_t *plain = NULL;
    if (a->kind != ACT_SEND || s->pulled)
        return;
    bool push = open_message(w, a->bytes, a->n, &plain, &r) == MSG_PUSH;
    for (uint32_t left = push ? pack_array(&r, 0, NET_ITEMS_MAX) : 0; left > 0; left--) {
        struct statement said;
        size_t bytes = 0;
        const uint8_t *wire = pack_raw(&r, &bytes);
        assert_int_equal(statement_decode(wire, bytes, w->peer[who].node->group_id, false, &said, NULL), 0);
        note_statement(s, &said, w->peer[who].node, &a->peer);
    }
    free(plain);
}

static void test_votes_and_grants_go_straight_to_who_waits(void **state)
{
    struct seen s;
    struct world *w = start_all(LARGE, LARGE, &s);
    w->on_event = note_pull;
    w->on_action = note_push;
    assert_true(world_run_ready(w, 60000));
    assert_in_range(s.votes, LARGE, 2 * (LARGE - 1)); /* for the founder, and for its record */
    assert_int_equal(s.grants, 2 * (LARGE - 1));      /* a ticket, and that the pod was reached */
    assert_int_equal(s.requests, LARGE - 1);          /* for a ticket */
    assert_int_equal(s.astray, 0);                    /* the others pull the votes */
    world_run(w, 10000);
    for (size_t i = 1; i < LARGE; i++)
        assert_int_equal(net_digest(w->peer[i].node), net_digest(w->peer[0].node));
    world_free(w);
}

/* Notes the version of the own ballot as the set is bound, and compares when it is constituted. */
static void note_ballot(struct world *w, size_t who, const struct action *a)
{
    struct seen *s = w->ctx;
    const struct node *n = w->peer[who].node;
    if (a->kind != ACT_EVENT || a->event != EVENT_ELECTORATE_BOUND)
        return;
    s->ballots[who] =
        (unsigned)gossip_find(&n->gossip, &n->me->id, STATEMENT_BALLOT, &(struct peer_id){0})->version;
}

/* Each statement costs each member the check of a signature. */
static void test_a_ballot_that_is_the_same_is_not_signed_again(void **state)
{
    struct seen s;
    struct world *w = start_all(LARGE, LARGE, &s);
    w->red = true; /* nobody stands */
    w->on_action = note_ballot;
    world_run(w, 5000);
    for (size_t i = 0; i < LARGE; i++) {
        const struct node *n = w->peer[i].node;
        const struct gossip_item *said =
            gossip_find(&n->gossip, &n->me->id, STATEMENT_BALLOT, &(struct peer_id){0});
        assert_true(n->formation.constituted);
        assert_int_equal((unsigned)said->version, s.ballots[i]);
        world_stop(w, i);
        world_start(w, i);
        assert_true(w->peer[i].node->formation.constituted); /* it was stored all the same */
    }
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_burst_is_heard_before_anybody_is_judged),
        cmocka_unit_test(test_votes_and_grants_go_straight_to_who_waits),
        cmocka_unit_test(test_a_ballot_that_is_the_same_is_not_signed_again),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
