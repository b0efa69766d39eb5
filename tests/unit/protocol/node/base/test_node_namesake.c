/* A new host that has the name of an absent member. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/base/mem.h"
#include "protocol/node/base/namesake.h"
#include "protocol/node/membership/membership.h"
#include "tests/unit/node_world.h"

#define READY_MS 60000
#define NEWCOMER 2

struct replacement {
    size_t master, absent;
    bool has_claims; /* on the absent host */
    size_t deletions;
};

static void answer_step(struct world *w, size_t who, struct step_result *result)
{
    struct replacement *r = w->ctx;
    if (result->kind == STEP_REPLACE_NODE && r->has_claims) {
        result->code = KPEER_EREFUSED;
        mem_clip_text(result->text, sizeof result->text, "it has a claim");
        return;
    }
    r->deletions += result->kind == STEP_REPLACE_NODE || result->kind == STEP_DELETE_NODE;
}

/* Forms a cluster of two, switches its worker off, and starts a third machine under the worker's name. */
static struct world *start_namesake(struct replacement *r, const char *name)
{
    struct world *w = world_new(3, 2);
    w->peer[0].cfg.role = ROLE_MASTER;
    w->peer[1].cfg.role = ROLE_WORKER;
    r->absent = 1;
    w->peer[NEWCOMER].cfg.rename_clones = true;
    mem_clip_text(w->peer[r->absent].cfg.name, STEP_NAME_BYTES, name);
    mem_clip_text(w->peer[r->absent].hostname, STEP_NAME_BYTES, name);
    mem_clip_text(w->peer[NEWCOMER].cfg.name, STEP_NAME_BYTES, name);
    world_start(w, r->master);
    world_start(w, r->absent);
    world_run(w, READY_MS);
    assert_true(node_is_acting(w->peer[r->master].node));
    world_stop(w, r->absent);
    world_run(w, READY_MS);
    w->ctx = r;
    w->on_result = answer_step;
    world_start(w, NEWCOMER);
    world_run(w, READY_MS);
    return w;
}

static bool has_joined(const struct world *w, size_t who)
{
    const struct node *n = w->peer[who].node;
    return node_has_joined(n, n->self);
}

static void test_a_node_without_claims_is_replaced(void **state)
{
    struct replacement r = {0};
    struct world *w = start_namesake(&r, "db");
    assert_true(has_joined(w, NEWCOMER));
    assert_string_equal(w->peer[NEWCOMER].node->cfg.name, "db");
    assert_int_equal(r.deletions, 1);
    world_free(w);
}

static void test_a_node_with_claims_stays_until_its_host_is_evicted(void **state)
{
    struct replacement r = {.has_claims = true};
    struct world *w = start_namesake(&r, "db");
    struct node_status status = {0};
    assert_false(has_joined(w, NEWCOMER));
    assert_int_equal(r.deletions, 0);
    node_status_view(w->peer[NEWCOMER].node, w->now_ms, &status);
    assert_non_null(strstr(status.error, "it has a claim"));
    assert_non_null(strstr(status.hint, "evict --keep-key db`"));

    world_feed(w, r.master,
               &(struct node_event){.kind = EV_EVICT, .request = 1, .who = "db", .keep_key = true});
    world_run(w, READY_MS);
    assert_true(has_joined(w, NEWCOMER));
    world_free(w);
}

static void test_the_name_of_an_image_is_changed(void **state)
{
    struct replacement r = {0};
    struct world *w = start_namesake(&r, "raspberrypi");
    assert_true(has_joined(w, NEWCOMER));
    assert_string_equal(w->peer[NEWCOMER].node->cfg.name, "raspberrypi-13");
    assert_int_equal(r.deletions, 0);
    world_start(w, r.absent);
    assert_true(world_run_ready(w, READY_MS));
    assert_string_equal(w->peer[r.absent].node->cfg.name, "raspberrypi");
    world_free(w);
}

/* `uuid` 0: none. Each character of `macs` is a network card. */
static void set_hardware(struct member *m, uint8_t uuid, const char *macs)
{
    m->profile.facts.product_uuid[0] = uuid;
    m->profile.nets.mac_count = strlen(macs);
    for (size_t i = 0; macs[i]; i++)
        m->profile.nets.mac[i][5] = (uint8_t)macs[i];
}

static void test_hardware_tells_machines_apart(void **state)
{
    static const struct {
        const char *old_macs, *new_macs;
        uint8_t old_uuid, new_uuid;
        bool is_same;
    } cases[] = {
        {"ab", "ba", 1, 1, true},  /* reinstalled */
        {"a", "a", 0, 0, true},    /* a Raspberry Pi, reinstalled */
        {"a", "ab", 1, 1, true},   /* with one more card */
        {"ab", "a", 1, 1, true},   /* with one card fewer */
        {"a", "a", 0, 1, true},    /* it failed before it had read its UUID */
        {"", "", 1, 1, true},      /* no card has a MAC address */
        {"a", "b", 0, 0, false},   /* two Raspberry Pis */
        {"a", "b", 1, 1, false},   /* two boards with one UUID */
        {"ab", "ac", 1, 1, false}, /* clones that share a NAT adapter */
        {"a", "a", 1, 2, false},   /* two VMs with one MAC address */
        {"", "", 0, 0, false},     /* nothing is known */
    };
    struct replacement r = {.has_claims = true};
    struct world *w = start_namesake(&r, "db");
    struct node *n = w->peer[r.master].node;
    struct member *absent = node_member(n, &w->peer[r.absent].me->id);
    struct member *newcomer = node_member(n, &w->peer[NEWCOMER].me->id);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        set_hardware(absent, cases[i].old_uuid, cases[i].old_macs);
        set_hardware(newcomer, cases[i].new_uuid, cases[i].new_macs);
        if (namesake_find_absent(n, newcomer) != (cases[i].is_same ? NULL : absent))
            fail_msg("case %zu", i);
    }
    world_free(w);
}

/* Two machines have had the name. Only the later one can return to its Node. */
static void test_the_last_machine_of_a_name_owns_the_node(void **state)
{
    struct replacement r = {0};
    struct world *w = start_namesake(&r, "db");
    world_stop(w, NEWCOMER);
    world_run(w, READY_MS);
    const struct node *n = w->peer[r.master].node;
    const struct member *second = node_member(n, &w->peer[NEWCOMER].me->id);
    struct member reinstalled = *second;
    assert_null(namesake_find_absent(n, &reinstalled));
    reinstalled = *node_member(n, &w->peer[r.absent].me->id);
    assert_ptr_equal(namesake_find_absent(n, &reinstalled), second);
    world_free(w);
}

static void test_an_eviction_does_not_bring_back_the_replaced_machine(void **state)
{
    for (int is_off = 0; is_off < 2; is_off++) {
        struct replacement r = {0};
        struct world *w = start_namesake(&r, "db");
        const struct node *n = w->peer[r.master].node;
        const struct member *first = node_member(n, &w->peer[r.absent].me->id);
        if (is_off)
            world_stop(w, NEWCOMER);
        world_run(w, READY_MS);
        assert_false(view_shows(n, first));
        world_feed(w, r.master,
                   &(struct node_event){.kind = EV_EVICT, .request = 1, .who = "db", .keep_key = is_off});
        world_run(w, READY_MS);
        assert_true(node_member(n, &w->peer[NEWCOMER].me->id)->evicted);
        assert_false(view_shows(n, first));
        world_free(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_node_without_claims_is_replaced),
        cmocka_unit_test(test_a_node_with_claims_stays_until_its_host_is_evicted),
        cmocka_unit_test(test_the_name_of_an_image_is_changed),
        cmocka_unit_test(test_hardware_tells_machines_apart),
        cmocka_unit_test(test_the_last_machine_of_a_name_owns_the_node),
        cmocka_unit_test(test_an_eviction_does_not_bring_back_the_replaced_machine),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
