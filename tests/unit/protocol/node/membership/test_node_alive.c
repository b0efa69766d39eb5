/* Who is found to be gone, when and by what; and which links are kept for that. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "protocol/node/membership/membership.h"
#include "protocol/node/membership/membership_state.h"
#include "tests/unit/node_world.h"

#define SMALL 3
#define LARGE WORLD_PEERS
#define ALONE 99 /* more than there are, so that nobody founds */

/* What the nodes wanted done and told. */
struct seen {
    bool knocked[WORLD_PEERS][WORLD_PEERS]; /* [at whom][who] */
    unsigned suspected[WORLD_PEERS], failed[WORLD_PEERS];
    uint64_t failed_ms;
    unsigned beacons, pulses, ticks;
    bool kept[WORLD_PEERS][WORLD_PEERS];
};

static size_t index_of(const struct world *w, const struct peer_id *id)
{
    for (size_t i = 0; i < w->count; i++)
        if (peer_id_equal(&w->peer[i].me->id, id))
            return i;
    fail_msg("nobody");
    return 0;
}

static void note(struct world *w, size_t who, const struct action *a)
{
    struct seen *s = w->ctx;
    s->beacons += a->kind == ACT_BEACON;
    s->pulses += a->kind == ACT_PULSE;
    if (a->kind == ACT_KNOCK)
        s->knocked[index_of(w, &a->peer)][who] = true;
    if (a->kind == ACT_LINK)
        s->kept[who][index_of(w, &a->peer)] = a->keep;
    if (a->kind != ACT_EVENT)
        return;
    s->suspected[who] += a->event == EVENT_MEMBER_SUSPECT;
    s->failed[who] += a->event == EVENT_MEMBER_FAILED;
    if (a->event == EVENT_MEMBER_FAILED)
        s->failed_ms = w->now_ms;
}

static struct world *group(size_t count, struct seen *s)
{
    struct world *w = world_new(count, ALONE);
    *s = (struct seen){0};
    w->ctx = s;
    w->on_action = note;
    for (size_t i = 0; i < count; i++)
        world_start(w, i);
    world_run(w, 20000);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(w->peer[i].node->alive_count, count);
        assert_int_equal(s->suspected[i], 0);
    }
    return w;
}

static void feed(struct world *w, size_t who, enum node_event_kind kind, size_t about)
{
    struct node_event ev = {.kind = kind, .peer = w->peer[about].me->id};
    world_feed(w, who, &ev);
}

static void test_a_process_that_dies(void **state)
{
    struct seen s;
    struct world *w = group(SMALL, &s);
    world_stop(w, 2);
    for (size_t i = 0; i < 2; i++) {
        feed(w, i, EV_LINK_DOWN, 2);
        assert_true(s.knocked[2][i]);
        assert_int_equal(s.failed[i], 0);
        feed(w, i, EV_REFUSED, 2);
        assert_int_equal(s.failed[i], 1);
    }
    world_free(w);
}

/* It is told to stop, and does once that has been heard. */
static void stop_in_order(struct world *w, size_t who)
{
    feed(w, who, EV_STOPPING, who);
    world_run(w, 1);
    world_stop(w, who);
}

/* An agent that stops in order says so: it has time to come back, and is asked when that is over. */
static void test_an_agent_that_is_stopped(void **state)
{
    struct seen s;
    struct world *w = group(SMALL, &s);
    uint64_t beat = w->peer[0].cfg.beat_ms;
    stop_in_order(w, 2);
    feed(w, 0, EV_LINK_DOWN, 2);
    assert_false(s.knocked[2][0]);
    world_run(w, 5 * beat);
    assert_false(s.knocked[2][0]);
    assert_int_equal(s.failed[0] + s.suspected[0], 0);

    world_start(w, 2); /* that was an upgrade */
    world_run(w, 3 * beat);
    assert_int_equal(s.failed[0] + s.suspected[0], 0);
    world_stop(w, 2); /* and now it dies */
    feed(w, 0, EV_LINK_DOWN, 2);
    assert_true(s.knocked[2][0]);
    world_run(w, 2 * beat);
    assert_int_equal(s.failed[0], 1);
    world_free(w);
}

/* It went back to a snapshot with its memory, and counts on from there: the others take it for an echo. */
static void test_a_machine_that_went_back_in_time(void **state)
{
    struct seen s;
    struct world *w = group(SMALL, &s);
    struct node *n = w->peer[2].node;
    for (size_t i = 0; i < 2; i++) {
        struct member *m = node_member(w->peer[i].node, &n->me->id);
        m->hello_counter += 1000000; /* heard since the snapshot was taken */
        m->message_counter += 1000000;
    }
    world_run(w, 60000);
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(node_member(w->peer[i].node, &n->me->id)->state, STATE_FAILED);
    feed(w, 2, EV_UNHEARD, 2);
    world_run(w, 2000);
    for (size_t i = 0; i < SMALL; i++)
        assert_int_equal(w->peer[i].node->alive_count, SMALL);
    world_run(w, 60000);
    for (size_t i = 0; i < SMALL; i++)
        assert_int_equal(w->peer[i].node->alive_count, SMALL);
    world_free(w);
}

static void test_an_agent_that_stays_away(void **state)
{
    struct seen s;
    struct world *w = group(SMALL, &s);
    uint64_t beat = w->peer[0].cfg.beat_ms;
    stop_in_order(w, 2);
    world_run(w, 7 * beat);
    assert_true(s.knocked[2][0]);
    feed(w, 0, EV_REFUSED, 2);
    assert_int_equal(s.failed[0], 1);
    world_run(w, 4 * beat);
    assert_int_equal(s.failed[1], 1); /* without its host's word too */
    world_free(w);
}

/* A connection that broke is none. */
static void test_a_link_that_breaks(void **state)
{
    struct seen s;
    struct world *w = group(SMALL, &s);
    feed(w, 0, EV_LINK_DOWN, 2);
    assert_true(s.knocked[2][0]);
    world_run(w, 10000);
    assert_int_equal(s.failed[0] + s.suspected[0], 0);
    assert_int_equal(node_member(w->peer[0].node, &w->peer[2].me->id)->state, STATE_ALIVE);
    /* … and what its host says now was not asked for. */
    feed(w, 0, EV_REFUSED, 2);
    assert_int_equal(s.failed[0], 0);
    world_free(w);
}

/* Silence: asked before it is suspect, and failed within two beats. */
static void test_a_host_that_is_silent(void **state)
{
    struct seen s;
    struct world *w = group(SMALL, &s);
    uint64_t beat = w->peer[0].cfg.beat_ms;
    uint64_t heard = node_member(w->peer[0].node, &w->peer[2].me->id)->heard_ms;
    world_stop(w, 2);
    world_run(w, heard + beat * 14 / 10 - w->now_ms);
    assert_true(s.knocked[2][0]);
    assert_int_equal(s.suspected[0], 0);
    world_run(w, heard + beat * 18 / 10 - w->now_ms);
    assert_int_equal(s.suspected[0], 1);
    assert_int_equal(s.failed[0] + s.failed[1], 0);
    world_run(w, beat * 3 / 10);
    assert_int_equal(s.failed[0], 1);
    assert_int_equal(s.failed[1], 1);
    assert_in_range(s.failed_ms - heard, 19 * beat / 10, 2 * beat);
    world_free(w);
}

/* Whoever was itself held up gives the others the time that it missed, and a little more. */
static void test_a_host_that_was_held_up(void **state)
{
    struct seen s;
    struct world *w = group(SMALL, &s);
    w->hold = true; /* what it wants done is lost, as what the others sent meanwhile */
    w->now_ms += 10 * (uint64_t)w->peer[0].cfg.beat_ms;
    for (int i = 0; i < 8; i++) {
        world_feed(w, 0, &(struct node_event){.kind = EV_TICK});
        w->now_ms += 20;
    }
    w->hold = false;
    world_run(w, 5000);
    for (size_t i = 0; i < SMALL; i++)
        assert_int_equal(s.failed[i] + s.suspected[i], 0);
    world_free(w);
}

static size_t kept(const struct world *w, const struct seen *s, size_t who)
{
    size_t n = 0;
    for (size_t i = 0; i < w->count; i++)
        n += s->kept[who][i];
    return n;
}

static void test_a_small_group_keeps_all_links(void **state)
{
    struct seen s;
    struct world *w = group(SMALL, &s);
    for (size_t i = 0; i < SMALL; i++)
        assert_int_equal(kept(w, &s, i), SMALL - 1);
    world_free(w);
}

/* The same on both sides, few, and enough of them for everybody to be reached by few steps. */
static void assert_ring(const struct world *w, const struct seen *s)
{
    size_t links = 0;
    for (size_t from = 0; from < w->count; from++) {
        bool reached[WORLD_PEERS] = {false};
        size_t count = 1;
        if (!w->peer[from].node)
            continue;
        assert_true(kept(w, s, from) >= 2);
        links += kept(w, s, from);
        reached[from] = true;
        for (size_t steps = 0; count < w->peer[from].node->alive_count; steps++) {
            bool next[WORLD_PEERS];
            memcpy(next, reached, sizeof next);
            for (size_t i = 0; i < w->count; i++)
                for (size_t k = 0; k < w->count && reached[i]; k++)
                    next[k] |= w->peer[k].node && s->kept[i][k];
            count = 0;
            for (size_t k = 0; k < w->count; k++)
                count += next[k];
            memcpy(reached, next, sizeof next);
            assert_true(steps < 4);
        }
        for (size_t k = 0; k < w->count; k++)
            if (w->peer[k].node)
                assert_int_equal(s->kept[from][k], s->kept[k][from]);
    }
    assert_true(links < 11 * w->count);
}

/* When one of them dies its neighbours tell, and everybody looks for itself. */
static void test_a_large_group_keeps_a_ring(void **state)
{
    struct seen s;
    struct world *w = group(LARGE, &s);
    size_t dead = 5, near = LARGE;
    assert_ring(w, &s);
    for (size_t i = 0; i < LARGE; i++)
        near = s.kept[i][dead] ? i : near;
    world_stop(w, dead);
    size_t far = (near + 1) % LARGE;
    while (s.kept[far][dead] || far == dead)
        far = (far + 1) % LARGE;
    feed(w, far, EV_LINK_DOWN, dead); /* one that was idle */
    assert_false(s.knocked[dead][far]);
    w->peer[far].node->alive->late_ms = 400; /* it was held up lately, which is no reason not to ask */
    w->peer[far].node->alive->late_until_ms = w->now_ms + 5000;
    feed(w, near, EV_LINK_DOWN, dead);
    feed(w, near, EV_REFUSED, dead);
    assert_int_equal(s.failed[near], 1);
    world_run(w, 10);
    assert_true(s.knocked[dead][far]);
    s.knocked[dead][far] = false;
    feed(w, far, EV_LINK_DOWN, dead); /* it was asked before this was known */
    for (size_t i = 0; i < LARGE; i++) {
        if (i == dead)
            continue;
        assert_true(s.knocked[dead][i]);
        assert_int_equal(s.failed[i], i == near);
        feed(w, i, EV_REFUSED, dead);
        assert_int_equal(s.failed[i], 1);
    }
    world_run(w, 500); /* the ring closes */
    assert_ring(w, &s);
    world_free(w);
}

/* A member that says of a living one that it has failed has everybody look, and nothing else. */
static void test_a_word_fails_nobody(void **state)
{
    struct seen s;
    struct world *w = group(LARGE, &s);
    struct node *liar = w->peer[1].node;
    liar->alive->hello.failed = w->peer[2].me->id;
    liar->alive->hello.failed_instance = w->peer[2].node->instance;
    liar->alive->missed_ms = w->now_ms;
    liar->beacon_ms = w->now_ms;
    world_feed(w, 1, &(struct node_event){.kind = EV_TICK});
    world_run(w, 50);
    assert_true(s.knocked[2][0]);
    world_run(w, 10000);
    for (size_t i = 0; i < LARGE; i++)
        assert_int_equal(s.failed[i] + s.suspected[i], 0);
    world_free(w);
}

/* The answer to one is an answer to all who come until it goes out: they do not bring it forward. */
static void test_many_newcomers_get_one_answer(void **state)
{
    struct world *w = world_new(LARGE, ALONE);
    for (size_t i = 0; i < LARGE / 2; i++)
        world_start(w, i);
    world_run(w, 20000);
    uint64_t due_ms[LARGE / 2] = {0};
    for (size_t i = LARGE / 2; i < LARGE; i++) {
        world_start(w, i);
        world_run(w, 0);
        for (size_t k = 0; k < LARGE / 2; k++) {
            const struct node *n = w->peer[k].node;
            if (i == LARGE / 2)
                due_ms[k] = n->beacon_ms;
            assert_int_equal(n->alive_count, i + 1);
            assert_int_equal(n->beacon_ms, due_ms[k]);
            assert_in_range(n->beacon_ms - w->now_ms, 1, LARGE);
        }
    }
    world_free(w);
}

static void note_tick(struct world *w, size_t who, const struct node_event *ev)
{
    struct seen *s = w->ctx;
    s->ticks += ev->kind == EV_TICK;
}

/* Nobody wakes to look for one who was heard in time. */
static void test_a_small_group_at_rest_wakes_to_speak(void **state)
{
    struct seen s;
    struct world *w = world_new(SMALL, SMALL);
    w->ctx = &s;
    for (size_t i = 0; i < SMALL; i++)
        world_start(w, i);
    assert_true(world_run_ready(w, 60000));
    world_run(w, 20000);
    s = (struct seen){0};
    w->on_action = note;
    w->on_event = note_tick;
    world_run(w, 60000);
    assert_in_range(s.beacons, 55 * SMALL, 65 * SMALL);
    assert_in_range(s.ticks, s.beacons, s.beacons + s.beacons / 10);
    world_free(w);
}

/* Where nothing happens, everybody is heard by one at each beat, and by all now and then. */
static void test_a_large_group_at_rest(void **state)
{
    struct seen s;
    struct world *w = group(LARGE, &s);
    s.beacons = s.pulses = 0;
    world_run(w, 60000);
    assert_in_range(s.beacons, 20, 45); /* one in two seconds in all */
    assert_in_range(s.pulses, 60 * LARGE * 9 / 10, 60 * LARGE * 11 / 10);
    for (size_t i = 0; i < LARGE; i++)
        assert_int_equal(s.failed[i] + s.suspected[i], 0);

    world_stop(w, 3);
    world_start(w, 3); /* whatever happens is told at once, to all by all */
    s.beacons = 0;
    world_run(w, 5000);
    assert_true(s.beacons > 4 * LARGE);
    world_free(w);
}

static struct member *as_seen(const struct world *w, size_t by, size_t who)
{
    return node_member(w->peer[by].node, &w->peer[who].me->id);
}

static void test_a_silent_host_of_a_large_group(void **state)
{
    struct seen s;
    struct world *w = group(LARGE, &s);
    uint64_t beat = w->peer[0].cfg.beat_ms, heard = w->now_ms;
    size_t dead = 5;
    world_stop(w, dead);
    world_run(w, 2 * beat);
    for (size_t i = 0; i < LARGE; i++)
        if (i != dead)
            assert_int_equal(s.failed[i], 1);
    assert_true(s.failed_ms - heard < 2 * beat);
    assert_true(s.failed_ms - heard > beat / 2);
    world_free(w);
}

/* Its beacon was heard and its name never: no event tells of it. */
static void test_a_silent_host_that_nobody_knows(void **state)
{
    struct seen s;
    struct world *w = group(SMALL, &s);
    world_stop(w, 2);
    as_seen(w, 0, 2)->name[0] = '\0';
    world_run(w, 4 * w->peer[0].cfg.beat_ms);
    assert_int_equal(as_seen(w, 0, 2)->state, STATE_FAILED);
    assert_int_equal(s.suspected[0] + s.failed[0], 0);
    assert_int_equal(s.suspected[1], 1);
    assert_int_equal(s.failed[1], 1);
    world_free(w);
}

/* Who watches `who`, but for `other`; LARGE: nobody. */
static size_t watcher_of(const struct world *w, size_t who, size_t other)
{
    for (size_t i = 0; i < LARGE; i++)
        if (i != who && i != other && as_seen(w, i, who)->watched)
            return i;
    return LARGE;
}

/* The one that watches it is being upgraded as a host falls silent: another one is next on the ring. */
static void test_a_silent_host_whose_watcher_is_stopped(void **state)
{
    struct seen s;
    struct world *w = group(LARGE, &s);
    uint64_t beat = w->peer[0].cfg.beat_ms;
    size_t dead = 5, watcher = watcher_of(w, dead, LARGE);
    assert_true(watcher < LARGE);
    world_run(w, 20 * beat); /* at rest, where the others wait long */
    stop_in_order(w, watcher);
    world_run(w, 5 * beat / 4);
    world_stop(w, dead);
    world_run(w, 2 * beat);
    for (size_t i = 0; i < LARGE; i++)
        if (w->peer[i].node)
            assert_int_equal(as_seen(w, i, dead)->state, STATE_FAILED);
    world_free(w);
}

/* It still speaks, and hears nobody: another one is to watch in its place. */
static void test_a_watcher_that_goes_deaf(void **state)
{
    struct seen s;
    struct world *w = group(LARGE, &s);
    size_t watcher = watcher_of(w, 5, LARGE);
    assert_true(watcher < LARGE && watcher_of(w, 5, watcher) == LARGE);
    struct hello h = w->peer[watcher].node->alive->hello;
    h.members = 1;
    h.counter = w->peer[watcher].node->hello_counter += 10;
    struct node_event ev = {.kind = EV_HELLO, .hello = &h};
    memcpy(ev.address, w->peer[watcher].address, sizeof ev.address);
    for (size_t i = 0; i < LARGE; i++)
        if (i != watcher)
            world_feed(w, i, &ev);
    w->peer[watcher].node->beacon_ms += 1000; /* the next one says that it hears all */
    world_run(w, 500);
    assert_true(watcher_of(w, 5, watcher) < LARGE);
    world_free(w);
}

/* Where all start at once, who is next on the ring may be chosen before anybody has said who it is. */
static void test_profiles_that_come_late(void **state)
{
    struct seen s;
    struct world *w = group(LARGE, &s);
    struct node *n = w->peer[0].node;
    for (size_t i = 1; i < LARGE; i++)
        as_seen(w, 0, i)->has_profile = false;
    pulse_soon(n);
    world_run(w, 500);
    assert_true(n->alive->pulse_ms == UINT64_MAX);
    struct node_event ev = {.kind = EV_ADDRESS, .interface = "eth1", .address = "192.168.56.99"};
    for (size_t i = 1; i < LARGE; i++)
        world_feed(w, i, &ev);
    world_run(w, 1000);
    assert_true(n->alive->pulse_ms != UINT64_MAX);
    world_free(w);
}

/* Somebody records a pulse and sends it to others than the one whom it was for. */
static void test_a_pulse_is_for_one(void **state)
{
    struct seen s;
    struct world *w = group(LARGE, &s);
    const struct node *from = w->peer[3].node;
    struct member *m = as_seen(w, 0, 3);
    uint64_t heard = m->heard_ms;
    struct pulse p = {
        .instance = from->instance, .boot = from->boot, .counter = from->hello_counter + 2, .every_ms = 1000};
    struct node_event ev = {.kind = EV_PULSE, .pulse = &p};
    w->now_ms += 10;
    for (int i = 0; i < 4; i++)
        p.to = p.to << 8 | w->peer[1].me->id.b[i];
    world_feed(w, 0, &ev);
    assert_int_equal(m->heard_ms, heard);
    for (int i = 0; i < 4; i++)
        p.to = p.to << 8 | w->peer[0].me->id.b[i];
    world_feed(w, 0, &ev);
    assert_int_equal(m->heard_ms, w->now_ms);
    assert_int_equal(m->every_ms, 1000);
    w->now_ms += 10;
    world_feed(w, 0, &ev);
    assert_int_equal(m->heard_ms, w->now_ms - 10);
    world_free(w);
}

/* Four in a row of the ring die together: only the last of them is watched by somebody who lives. */
static void test_silent_neighbours(void **state)
{
    struct seen s;
    struct world *w = group(LARGE, &s);
    const struct node *one = w->peer[0].node;
    uint64_t beat = w->peer[0].cfg.beat_ms;
    size_t self = 0, up = 0;
    while (one->member[self] != one->self)
        self++;
    for (size_t i = 1; i <= 4; i++)
        world_stop(w, index_of(w, &one->member[(self + i) % LARGE]->id));
    world_run(w, 9 * beat / 2);
    for (size_t i = 0; i < LARGE; i++) {
        up += w->peer[i].node != NULL;
        if (w->peer[i].node)
            assert_int_equal(w->peer[i].node->alive_count, LARGE - 4);
    }
    assert_int_equal(up, LARGE - 4);
    world_free(w);
}

/* Whoever was held for failed and is not, says so as soon as it is heard by the one that did. */
static void test_a_wrong_word_of_a_host(void **state)
{
    struct seen s;
    struct world *w = group(LARGE, &s);
    size_t near = LARGE;
    for (size_t i = 1; i < LARGE; i++)
        near = as_seen(w, i, 0)->watches ? i : near;
    assert_true(near < LARGE);
    feed(w, 0, EV_LINK_DOWN, near);
    feed(w, 0, EV_REFUSED, near);
    assert_int_equal(as_seen(w, 0, near)->state, STATE_FAILED);
    world_run(w, 1200);
    assert_int_equal(as_seen(w, 0, near)->state, STATE_ALIVE);
    assert_true(as_seen(w, 0, near)->linked);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_process_that_dies),
        cmocka_unit_test(test_an_agent_that_is_stopped),
        cmocka_unit_test(test_a_machine_that_went_back_in_time),
        cmocka_unit_test(test_an_agent_that_stays_away),
        cmocka_unit_test(test_a_link_that_breaks),
        cmocka_unit_test(test_a_host_that_is_silent),
        cmocka_unit_test(test_a_host_that_was_held_up),
        cmocka_unit_test(test_a_small_group_keeps_all_links),
        cmocka_unit_test(test_a_large_group_keeps_a_ring),
        cmocka_unit_test(test_a_word_fails_nobody),
        cmocka_unit_test(test_many_newcomers_get_one_answer),
        cmocka_unit_test(test_a_small_group_at_rest_wakes_to_speak),
        cmocka_unit_test(test_a_large_group_at_rest),
        cmocka_unit_test(test_a_silent_host_of_a_large_group),
        cmocka_unit_test(test_a_silent_host_that_nobody_knows),
        cmocka_unit_test(test_a_silent_host_whose_watcher_is_stopped),
        cmocka_unit_test(test_a_watcher_that_goes_deaf),
        cmocka_unit_test(test_profiles_that_come_late),
        cmocka_unit_test(test_a_pulse_is_for_one),
        cmocka_unit_test(test_silent_neighbours),
        cmocka_unit_test(test_a_wrong_word_of_a_host),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
