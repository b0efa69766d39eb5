/* When the acting master looks at what applications need, and how hosts get orders and answer them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/apps/apps_state.h"
#include "protocol/node/backup/repository.h"
#include "protocol/node/base/state.h"
#include "protocol/wire/apps.h"
#include "tests/unit/node_world.h"

#define READY_MS 60000
#define HOUR_MS  ((uint64_t)3600 * 1000)

struct seen {
    size_t looks[WORLD_PEERS], orders[WORLD_PEERS], watches[WORLD_PEERS];
    size_t hosts, reports, due; /* in the last look */
    size_t identified, proven;  /* likewise */
    bool limited;
    uint32_t watch; /* the last of those steps */
    uint64_t look_ms;
    bool asks;       /* the next look has an order for each host */
    char claims[16]; /* what each look finds */
};

static void watch(struct world *w, size_t who, const struct action *a)
{
    struct seen *s = w->ctx;
    struct pack_reader r;
    if (a->kind != ACT_RUN)
        return;
    s->orders[who] += a->step->kind == STEP_APPS_HOST;
    s->watches[who] += a->step->kind == STEP_APPS_WATCH;
    if (a->step->kind == STEP_APPS_WATCH)
        s->watch = a->step->id;
    if (a->step->kind != STEP_APPS)
        return;
    s->looks[who]++;
    s->look_ms = w->now_ms;
    assert_int_equal(pack_open(&r, a->step->blob, a->step->blob_bytes, 3, NULL), 0);
    pack_array(&r, 5, 5);
    pack_bool(&r);
    s->hosts = pack_array(&r, 1, WORLD_PEERS);
    s->reports = s->due = s->identified = s->proven = 0;
    for (size_t i = 0; i < s->hosts; i++) {
        struct apps_host h;
        apps_read_host(&r, &h);
        s->reports += h.note != NULL;
        s->due += h.due;
        s->identified += h.identified;
        s->proven += h.proven;
    }
    for (uint32_t missed = pack_array(&r, 0, WORLD_PEERS - (uint32_t)s->hosts); missed > 0; missed--) {
        char address[STEP_ADDRESS_BYTES];
        pack_str(&r, address, sizeof address);
    }
    assert_int_equal(pack_uint(&r, UINT32_MAX), 0); /* no volume is moving */
    s->limited = pack_bool(&r);
    assert_int_equal(pack_close(&r, NULL), 0);
}

/* The world does not free what its steps answer. */
static void lend(struct step_result *r, uint8_t *bytes, size_t n)
{
    static uint8_t blob[4096];
    assert_true(n <= sizeof blob);
    memcpy(blob, bytes, n);
    free(bytes);
    r->blob = blob;
    r->blob_bytes = n;
}

/* A look that asks each host for something; what hosts answer is a report. */
static void answer(struct world *w, size_t who, struct step_result *r)
{
    struct seen *s = w->ctx;
    const struct apps_order order = {.spare = 1};
    uint8_t *note = NULL;
    size_t note_bytes = 0;
    struct pack_writer p;
    if (r->kind == STEP_APPS_HOST) {
        const struct apps_report report = {.asked = {1, {80}}};
        uint8_t *bytes = NULL;
        size_t n = 0;
        assert_int_equal(apps_report_encode(&report, &bytes, &n, NULL), 0);
        lend(r, bytes, n);
    }
    if (r->kind == STEP_APPS)
        memcpy(r->repeat.claims, s->claims, sizeof s->claims);
    if (r->kind != STEP_APPS || !s->asks)
        return;
    s->asks = false;
    assert_int_equal(apps_order_encode(&order, &note, &note_bytes, NULL), 0);
    pack_writer_init(&p, 4096);
    pack_put_array(&p, w->count);
    for (size_t i = 0; i < w->count; i++) {
        const struct member *m = w->peer[i].node->self;
        struct apps_host h = {.due = true, .note = note, .note_bytes = note_bytes};
        memcpy(h.name, m->profile.name, sizeof h.name);
        memcpy(h.address, m->profile.address, sizeof h.address);
        apps_put_host(&p, &h);
    }
    free(note);
    uint8_t *bytes = NULL;
    size_t n = 0;
    assert_int_equal(pack_writer_take(&p, &bytes, &n, NULL), 0);
    lend(r, bytes, n);
}

static struct world *formed(struct seen *s)
{
    struct world *w = world_new(3, 3);
    memset(s, 0, sizeof *s);
    w->ctx = s;
    w->on_action = watch;
    w->on_result = answer;
    w->slow = STEP_APPS_WATCH;
    for (size_t i = 0; i < w->count; i++) {
        w->peer[i].cfg.apps = true;
        world_start(w, i);
    }
    assert_true(world_run_ready(w, READY_MS));
    world_run(w, 5000);
    return w;
}

static size_t master_of(const struct world *w)
{
    size_t i = 0;
    while (!node_is_acting(w->peer[i].node))
        i++;
    return i;
}

/* No Node is verified, or the master reaches no pod. */
static void test_hosts_are_identified_without_a_pod_network(void **state)
{
    const enum step_kind stuck[] = {STEP_PROVE, STEP_REACH};
    for (size_t k = 0; k < 2; k++) {
        struct seen s = {0};
        struct world *w = world_new(3, 3);
        w->ctx = &s;
        w->on_action = watch;
        w->slow = stuck[k];
        for (size_t i = 0; i < w->count; i++) {
            w->peer[i].cfg.apps = true;
            world_start(w, i);
        }
        world_run(w, READY_MS);
        assert_int_equal(s.identified, 3);
        assert_int_equal(s.proven, stuck[k] == STEP_REACH);
        assert_int_equal(s.limited, stuck[k] == STEP_PROVE);
        size_t master = master_of(w), looks = s.looks[master];
        assert_true(looks >= 4); /* a kubelet's request may come after the first */
        assert_int_equal(s.watches[master] == 0, s.limited);
        world_run(w, HOUR_MS);
        assert_in_range(s.looks[master] - looks, 5, 12);
        world_free(w);
    }
}

static void test_seldom_at_rest_and_soon_after_a_change(void **state)
{
    struct seen s;
    struct world *w = formed(&s);
    size_t master = master_of(w), looks = s.looks[master];
    assert_int_equal(s.hosts, 3);
    assert_int_equal(s.watches[master], 1);
    assert_int_equal(s.watches[(master + 1) % 3] + s.looks[(master + 1) % 3], 0);
    world_run(w, HOUR_MS);
    assert_in_range(s.looks[master] - looks, 5, 7);
    looks = s.looks[master];
    const struct step_progress p = {.id = s.watch, .kind = STEP_APPS_WATCH, .phase = "changed"};
    uint64_t now_ms = w->now_ms;
    world_feed(w, master, &(struct node_event){.kind = EV_STEP_PROGRESS, .progress = &p});
    world_feed(w, master, &(struct node_event){.kind = EV_STEP_PROGRESS, .progress = &p});
    world_run(w, 5000);
    assert_int_equal(s.looks[master], looks + 1);
    assert_true(s.look_ms <= now_ms + 1000);
    world_free(w);
}

static void test_a_lost_host_is_out_within_two_seconds(void **state)
{
    struct seen s;
    struct world *w = formed(&s);
    size_t master = master_of(w), other = (master + 1) % 3;
    const struct peer_id lost = w->peer[other].me->id;
    world_stop(w, other);
    while (node_lives(node_member(w->peer[master].node, &lost)))
        world_run(w, 100);
    uint64_t known_ms = w->now_ms;
    world_run(w, 5000);
    assert_int_equal(s.hosts, 2);
    assert_in_range(s.look_ms, known_ms, known_ms + 1000);
    world_start(w, other);
    world_run(w, 20000);
    assert_int_equal(s.hosts, 3);
    world_free(w);
}

static void test_hosts_get_orders_and_report(void **state)
{
    struct seen s;
    struct world *w = formed(&s);
    size_t master = master_of(w), looks = s.looks[master];
    s.asks = true;
    const struct step_progress p = {.id = s.watch, .kind = STEP_APPS_WATCH};
    world_feed(w, master, &(struct node_event){.kind = EV_STEP_PROGRESS, .progress = &p});
    world_run(w, 2000);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(s.orders[i], 1);
    assert_int_equal(s.looks[master], looks + 2);
    assert_int_equal(s.reports, 3);
    world_run(w, HOUR_MS / 4);
    assert_int_equal(s.reports, 0); /* they are used once */
    assert_int_equal(s.due, 0);
    world_stop(w, master);
    world_start(w, master);
    world_run(w, READY_MS);
    assert_int_equal(s.due, 3); /* a master that has restarted checks the volumes of all hosts */
    world_free(w);
}

static void test_a_host_that_did_not_answer_is_asked_again(void **state)
{
    struct seen s;
    struct world *w = formed(&s);
    size_t master = master_of(w);
    world_run(w, 60000);
    w->peer[(master + 1) % 3].node->cfg.apps = false; /* it ignores orders */
    s.asks = true;
    const struct step_progress p = {.id = s.watch, .kind = STEP_APPS_WATCH};
    world_feed(w, master, &(struct node_event){.kind = EV_STEP_PROGRESS, .progress = &p});
    world_run(w, 5000);
    assert_int_equal(s.reports, 2);
    size_t looks = s.looks[master];
    world_run(w, 60000);
    assert_int_equal(s.looks[master], looks + 1);
    world_free(w);
}

/* Its list of hosts would lack itself, and be empty in a cluster of one. */
static void test_a_master_without_an_address_waits(void **state)
{
    struct seen s;
    struct world *w = formed(&s);
    size_t master = master_of(w), looks = s.looks[master];
    struct node_event event = {.kind = EV_ADDRESS, .interface = "eth1"};
    world_feed(w, master, &event);
    world_run(w, 3000);
    assert_int_equal(s.looks[master], looks);
    memcpy(event.address, w->peer[master].address, sizeof event.address);
    world_feed(w, master, &event);
    world_run(w, 10000);
    assert_true(s.looks[master] > looks);
    assert_int_equal(s.hosts, 3);
    world_free(w);
}

static void test_every_member_learns_the_claims(void **state)
{
    static const char *const rounds[][2] = {{"[1]", "[1]"}, {"[2]", "[2]"}, {"", "[2]"}}; /* found, known */
    struct seen s;
    struct world *w = formed(&s);
    struct claim_summary summary;
    size_t master = master_of(w);

    assert_false(node_claims(w->peer[master].node, &summary));
    for (size_t i = 0; i < COUNT_OF(rounds); i++) {
        const struct step_progress p = {.id = s.watch, .kind = STEP_APPS_WATCH};
        mem_clip_text(s.claims, sizeof s.claims, rounds[i][0]);
        world_feed(w, master, &(struct node_event){.kind = EV_STEP_PROGRESS, .progress = &p});
        world_run(w, 2000);
        for (size_t k = 0; k < w->count; k++) {
            assert_true(node_claims(w->peer[k].node, &summary));
            assert_string_equal(summary.json, rounds[i][1]);
        }
    }
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_hosts_are_identified_without_a_pod_network),
        cmocka_unit_test(test_seldom_at_rest_and_soon_after_a_change),
        cmocka_unit_test(test_a_lost_host_is_out_within_two_seconds),
        cmocka_unit_test(test_a_master_without_an_address_waits),
        cmocka_unit_test(test_every_member_learns_the_claims),
        cmocka_unit_test(test_hosts_get_orders_and_report),
        cmocka_unit_test(test_a_host_that_did_not_answer_is_asked_again),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
