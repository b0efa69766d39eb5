/* Further statements: they reach every member, and leave room for the next version. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "protocol/node/membership/membership.h"
#include "tests/unit/node_world.h"

#define READY_MS 60000
#define NEXT     ((enum statement_kind)(STATEMENT_KIND_MAX)) /* of a kpeer that is not written yet */

static const uint8_t text[] = {0x92, 0x01, 0x02};
static const struct peer_id nobody;

/* Messages with further statements, by receiver. */
struct seen {
    size_t told[WORLD_PEERS];
    bool cut[WORLD_PEERS]; /* what is sent to it is lost */
    bool deaf;
};

static bool is_further(const struct world *w, const uint8_t *bytes, size_t n)
{
    struct pack_reader r;
    uint8_t *plain = NULL;
    size_t plain_n = 0;
    world_open(w, bytes, n, &plain, &plain_n);
    assert_int_equal(pack_open(&r, plain, plain_n, 5, NULL), 0);
    pack_array(&r, 5, 16);
    bool yes = pack_uint(&r, MSG_COUNT) == MSG_FURTHER;
    free(plain);
    return yes;
}

static void count_and_drop(struct world *w, const struct world_mail *m)
{
    struct seen *s = w->ctx;
    if (!m->bytes || m->handed || !is_further(w, m->bytes, m->n))
        return;
    s->told[m->to]++;
    if (s->cut[m->to] || s->deaf)
        m->bytes[SEAL_OVERHEAD_BYTES] ^= 1; /* as good as not read */
}

static struct world *formed(struct seen *s, size_t count)
{
    struct world *w = world_new(count, (uint32_t)count);
    memset(s, 0, sizeof *s);
    w->ctx = s;
    w->on_message = count_and_drop;
    for (size_t i = 0; i < count; i++)
        world_start(w, i);
    assert_true(world_run_ready(w, READY_MS));
    return w;
}

static void state_at(struct world *w, size_t who)
{
    further_state(w->peer[who].node, NEXT, NULL, text,
                  sizeof text); /* outside of a step: nobody is told at once */
    world_run(w, 1500);
}

static bool has(const struct world *w, size_t who, size_t whose)
{
    return gossip_find(&w->peer[who].node->further.gossip, &w->peer[whose].me->id, NEXT, &nobody) != NULL;
}

static size_t told(const struct seen *s)
{
    size_t n = 0;
    for (size_t i = 0; i < WORLD_PEERS; i++)
        n += s->told[i];
    return n;
}

static void test_nothing_is_said_where_nobody_has_any(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 3);
    world_run(w, 600000);
    assert_int_equal(told(&s), 0);
    world_free(w);
}

static void test_a_kind_of_tomorrow_reaches_all(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 20);
    state_at(w, 4);
    world_run(w, 10000);
    for (size_t i = 0; i < 20; i++)
        assert_true(has(w, i, 4));
    size_t before = told(&s);
    world_run(w, 600000); /* at rest: a digest a minute */
    assert_in_range(told(&s) - before, 20, 20 * 22);
    world_free(w);
}

static void test_what_was_lost_is_found(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 3);
    s.deaf = true;
    state_at(w, 0);
    assert_false(has(w, 1, 0) || has(w, 2, 0));
    world_run(w, 60000);
    s.deaf = false;
    world_run(w, 700000);
    assert_true(has(w, 1, 0) && has(w, 2, 0));
    world_free(w);
}

/* As over connections with a host that has got another address. */
static void test_what_was_lost_at_once_is_told_soon(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 4);
    s.cut[3] = true;
    for (size_t i = 0; i < 3; i++)
        state_at(w, i);
    world_run(w, 14000);
    s.cut[3] = false;
    world_run(w, 60000);
    assert_true(has(w, 3, 0) && has(w, 3, 1) && has(w, 3, 2));
    world_free(w);
}

static void test_who_was_away_learns_of_it(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 3);
    world_stop(w, 2);
    world_run(w, 5000);
    state_at(w, 0);
    world_start(w, 2);
    world_run(w, 5000);
    assert_true(has(w, 2, 0));
    world_free(w);
}

static void test_what_follows_known_fields_is_passed_over(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 2);
    struct node *n = w->peer[0].node;
    const struct member *m = node_member(n, &w->peer[1].me->id);
    uint8_t *bytes = NULL;
    size_t size = 0;
    struct pack_writer p;
    pack_writer_init(&p, 4096);
    pack_put_array(&p, 6);
    pack_put_uint(&p, MSG_FURTHER);
    pack_put_bin(&p, m->id.b, sizeof m->id.b);
    pack_put_uint(&p, m->boot);
    pack_put_uint(&p, m->instance);
    pack_put_uint(&p, m->message_counter + 1);
    pack_put_array(&p, 7);
    pack_put_uint(&p, 0);
    pack_put_array(&p, 0);
    pack_put_nil(&p);
    pack_put_uint(&p, 0);
    pack_put_nil(&p);
    pack_put_str(&p, "of the next version");
    pack_put_array(&p, 0);
    assert_int_equal(pack_writer_end(&p, NULL), 0);
    world_seal(w, p.bytes, p.used, &bytes, &size);
    uint64_t malformed = n->dropped[DROP_MALFORMED];
    world_feed(
        w, 0, &(struct node_event){.kind = EV_MESSAGE, .peer = w->peer[1].me->id, .bytes = bytes, .n = size});
    assert_int_equal(n->dropped[DROP_MALFORMED], malformed);
    assert_true(m->further);
    pack_writer_fini(&p);
    free(bytes);
    world_free(w);
}

/* Further statements have a digest of their own, so nobody takes one from a push. */
static void test_a_push_carries_none(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 2);
    struct node *n = w->peer[0].node;
    state_at(w, 1);
    const struct gossip_item *item =
        gossip_find(&w->peer[1].node->further.gossip, &w->peer[1].me->id, NEXT, &nobody);
    size_t before = n->gossip.count;
    uint64_t malformed = n->dropped[DROP_MALFORMED];
    net_take(n, item->wire, item->wire_bytes, false);
    assert_int_equal(n->gossip.count, before);
    assert_int_equal(n->dropped[DROP_MALFORMED], malformed + 1);
    world_free(w);
}

static void test_a_full_store_does_not_stop_the_agent(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 2);
    struct node *n = w->peer[0].node;
    struct statement other = {
        .kind = NEXT, .version = 1, .payload = text, .wire = text, .wire_bytes = sizeof text};
    for (uint64_t i = 0; n->further.gossip.count < GOSSIP_ITEMS_MAX; i++) {
        mem_put_be(other.subject.b, 8, i);
        assert_int_equal(gossip_put(&n->further.gossip, &other), 1);
    }
    further_state(n, NEXT, NULL, text, sizeof text);
    assert_false(has(w, 0, 0));
    assert_false(n->no_memory);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing_is_said_where_nobody_has_any),
        cmocka_unit_test(test_a_kind_of_tomorrow_reaches_all),
        cmocka_unit_test(test_what_was_lost_is_found),
        cmocka_unit_test(test_what_was_lost_at_once_is_told_soon),
        cmocka_unit_test(test_who_was_away_learns_of_it),
        cmocka_unit_test(test_what_follows_known_fields_is_passed_over),
        cmocka_unit_test(test_a_push_carries_none),
        cmocka_unit_test(test_a_full_store_does_not_stop_the_agent),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
