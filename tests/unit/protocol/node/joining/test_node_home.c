/* Two hosts with one identity: whoever is more at home keeps it, whoever started first. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "protocol/node/joining/joining.h"
#include "protocol/node/membership/membership_state.h"
#include "tests/unit/node_world.h"

#define READY_MS 60000
#define RANK     (UINT64_C(1) << 40)

static int renewed, returned, reset, founded, moved, proved, reset_as_master;

static void count(struct world *w, size_t who, const struct action *a)
{
    renewed += a->kind == ACT_RENEW;
    returned += a->kind == ACT_RETURN;
    reset += a->kind == ACT_RUN && a->step->kind == STEP_RESET;
    reset_as_master += a->kind == ACT_RUN && a->step->kind == STEP_RESET && a->step->role == STEP_ROLE_MASTER;
    founded += a->kind == ACT_RUN && a->step->kind == STEP_INIT;
    moved += a->kind == ACT_RUN && a->step->kind == STEP_MOVE;
    proved += a->kind == ACT_RUN && a->step->kind == STEP_PROVE;
}

/* Two members; the second one is looked at. */
static struct world *members(void)
{
    struct world *w = world_new(2, 2);
    renewed = returned = 0;
    w->on_action = count;
    world_start(w, 0);
    world_start(w, 1);
    assert_true(world_run_ready(w, READY_MS));
    world_run(w, 1000);
    return w;
}

static void restart(struct world *w, const char *address, uint8_t mac)
{
    struct host_nets nets = {.net_count = 1, .net = {"192.168.56.0/24"}, .mac_count = 1};
    nets.mac[0][5] = mac;
    world_stop(w, 1);
    strcpy(w->peer[1].address, address);
    world_start(w, 1);
    world_feed(w, 1, &(struct node_event){.kind = EV_HOST, .nets = &nets});
    world_run(w, 1000);
}

/* A twin that says of itself what `claim` is, and lives. */
static void meet(struct world *w, uint64_t claim)
{
    const struct node *n = w->peer[1].node;
    struct hello twin = n->alive->hello;
    twin.instance++;
    twin.boot++;
    twin.age_ms = claim;
    twin.wall_ms = n->wall_ms;
    world_feed(w, 1, &(struct node_event){.kind = EV_HELLO, .hello = &twin, .address = "192.168.56.99"});
}

static void test_who_is_at_home_keeps_it(void **state)
{
    struct world *w = members();
    assert_true(home_claim(w->peer[1].node) >= 3 * RANK);
    restart(w, "192.168.56.12", 2); /* switched on last */
    meet(w, UINT32_MAX);            /* a kpeer that tells its age alone */
    meet(w, RANK + 1000000);        /* a copy that took over the address */
    meet(w, 2 * RANK + 1000000);    /* one with all hardware addresses */
    assert_int_equal(renewed, 0);
    world_free(w);
}

/* DHCP gives a worker another address: its Node goes there with it, once. */
static void test_a_worker_moves_with_its_node(void **state)
{
    struct world *w = members();
    size_t who = node_is_acting(w->peer[0].node) ? 1 : 0;
    struct node_event ev = {.kind = EV_ADDRESS, .interface = "eth1", .address = "192.168.56.77"};
    strcpy(w->peer[who].address, ev.address);
    moved = proved = 0;
    world_feed(w, who, &ev);
    world_run(w, 20000);
    assert_int_equal(moved, 1);
    assert_int_equal(proved, 1);
    assert_true(world_run_ready(w, READY_MS));
    struct node_status st;
    node_status_view(w->peer[who].node, w->now_ms, &st);
    assert_string_equal(st.error, "");
    world_free(w);
}

static void give_address(struct world *w, size_t who, const char *address)
{
    struct node_event ev = {.kind = EV_ADDRESS, .interface = "eth1"};
    strcpy(ev.address, address);
    strcpy(w->peer[who].address, address);
    world_feed(w, who, &ev);
    world_run(w, 20000);
}

/* The other address was temporary. The second time, the move to it is interrupted. */
static void test_a_worker_moves_back_to_its_first_address(void **state)
{
    struct world *w = members();
    size_t who = node_is_acting(w->peer[0].node) ? 1 : 0;
    char first[STEP_ADDRESS_BYTES];
    strcpy(first, w->peer[who].address);
    for (int i = 0; i < 2; i++) {
        moved = 0;
        w->slow = i ? STEP_MOVE : STEP_NONE;
        give_address(w, who, "192.168.56.77");
        w->slow = STEP_NONE;
        give_address(w, who, first);
        assert_int_equal(moved, 2);
        assert_true(world_run_ready(w, READY_MS));
    }
    world_free(w);
}

static void test_a_copy_gives_it_up(void **state)
{
    struct world *w = members();
    restart(w, "192.168.56.77", 9);
    world_run(w, 600000);
    assert_int_equal(home_claim(w->peer[1].node), 0);
    meet(w, 10); /* an original with an older kpeer, just switched on */
    assert_int_equal(renewed, 1);
    world_free(w);
}

static void test_a_new_card_or_a_new_address_is_no_loss(void **state)
{
    struct world *w = members();
    restart(w, "192.168.56.12", 9);
    meet(w, 0);
    restart(w, "192.168.56.77", 2);
    meet(w, 0);
    meet(w, RANK + 1000000);
    assert_int_equal(renewed, 0);
    world_free(w);
}

/* Each finds itself a little older than the other, by the time that a beacon takes. */
static void test_two_of_one_moment_come_to_an_end(void **state)
{
    struct world *w = members();
    w->peer[1].node->instance |= UINT64_C(1) << 63;
    for (int i = 0; i < 50 && !renewed; i++) {
        struct hello twin = w->peer[1].node->alive->hello;
        twin.instance = 1;
        twin.boot = w->peer[1].node->boot + 1;
        twin.age_ms = home_claim(w->peer[1].node) - 3;
        twin.wall_ms = w->peer[1].node->wall_ms;
        world_feed(w, 1, &(struct node_event){.kind = EV_HELLO, .hello = &twin, .address = "192.168.56.99"});
    }
    assert_int_equal(renewed, 1);
    world_free(w);
}

/* Two hosts with one address do not hear each other; a third one hears both. */
static void test_a_copy_with_the_same_address_hears_of_it(void **state)
{
    struct world *w = members();
    restart(w, "192.168.56.12", 9);
    struct hello other = w->peer[0].node->alive->hello;
    for (int i = 0; i < 2; i++) {
        other.counter += 1000;
        other.outbid = w->peer[1].me->id;
        other.outbid_boot = w->peer[1].node->boot;
        other.outbid_instance = 1;
        world_feed(w, 1, &(struct node_event){.kind = EV_HELLO, .hello = &other, .address = "192.168.56.11"});
        assert_int_equal(renewed, i);
    }
    world_free(w);
}

/* Each is heard as a later start of the other, again and again. */
static void test_a_copy_that_is_alike_in_everything_is_told(void **state)
{
    struct world *w = members();
    struct node_status st;
    restart(w, "192.168.56.12", 2);
    struct hello other = w->peer[0].node->alive->hello;
    for (int i = 0; i < 6; i++) {
        node_status_view(w->peer[1].node, w->now_ms, &st);
        assert_string_equal(st.error, i < 5 ? ""
                                            : "another machine runs with this host's disk, hardware "
                                              "addresses and address: one is a copy of the other");
        other.counter += 1000;
        other.outbid = w->peer[1].me->id;
        other.outbid_boot = w->peer[1].node->boot;
        other.outbid_instance = 1;
        world_feed(w, 1, &(struct node_event){.kind = EV_HELLO, .hello = &other, .address = "192.168.56.11"});
    }
    assert_int_equal(renewed, 0);
    world_run(w, 70000); /* the copy is off */
    node_status_view(w->peer[1].node, w->now_ms, &st);
    assert_string_equal(st.error, "");
    world_free(w);
}

/* Two members, and a third host that gave up the identity which was the master's at `address`. */
static struct world *gave_up(const char *address)
{
    struct world *w = world_new(3, 2);
    struct former former = {.home = {.mac_count = 1, .master = true}};
    renewed = returned = reset = founded = reset_as_master = 0;
    w->on_action = count;
    strcpy(former.home.address, address);
    former.id = w->peer[0].me->id;
    former.home.mac[0][5] = 1;
    w->peer[2].cfg.former = former;
    return w;
}

static void test_it_comes_back(void **state)
{
    struct world *w = gave_up("192.168.56.13");
    world_start(w, 2);
    world_run(w, 29000);
    assert_int_equal(returned, 0);
    world_run(w, 2000);
    assert_int_equal(returned, 1);
    assert_int_equal(reset + founded, 0);
    world_free(w);
}

/* Its etcd may be the only one: it stays until somebody says what this host is. */
static void test_a_master_that_lost_everything_keeps_its_control_plane(void **state)
{
    struct world *w = gave_up("192.168.56.11");
    struct node_status st;
    w->peer[2].cfg.expect = 1;
    w->peer[2].cfg.role = ROLE_MASTER;
    world_start(w, 2);
    world_run(w, 600000);
    assert_int_equal(reset + founded + returned, 0);
    node_status_view(w->peer[2].node, w->now_ms, &st);
    assert_int_equal(st.phase, PHASE_FAILED);
    assert_non_null(strstr(st.error, "the master's at 192.168.56.11"));
    assert_non_null(strstr(st.hint, "switch the master on"));
    world_free(w);
}

/* The master is heard: what was copied from it goes, once, and the copy joins as another host. */
static void test_a_copy_of_the_master_joins(void **state)
{
    struct world *w = gave_up("192.168.56.11");
    struct node_status st;
    w->peer[0].cfg.role = ROLE_MASTER;
    world_start(w, 0);
    world_start(w, 1);
    assert_true(world_run_ready(w, READY_MS));
    world_run(w, 1000);
    founded = 0;
    world_stop(w, 0);
    world_start(w, 2);
    world_run(w, 120000);
    node_status_view(w->peer[2].node, w->now_ms, &st);
    assert_non_null(strstr(st.hint, "if this is a copy: switch the master on"));
    assert_int_equal(reset, 0);
    world_start(w, 0);
    assert_true(world_run_ready(w, READY_MS));
    assert_int_equal(reset, 1);
    assert_int_equal(reset_as_master, 0);
    assert_int_equal(founded, 0);
    world_stop(w, 2);
    world_stop(w, 0); /* thrown away; its address is free */
    strcpy(w->peer[2].address, "192.168.56.11");
    world_start(w, 2);
    world_run(w, 600000);
    assert_int_equal(reset, 1);
    assert_int_equal(returned, 0);
    world_free(w);
}

/* A reset as a master removes the etcd member of this host's name. */
static void test_only_the_original_resets_as_a_master(void **state)
{
    for (int copy = 0; copy <= 1; copy++) {
        struct world *w = members();
        restart(w, "192.168.56.12", copy ? 9 : 2);
        reset = reset_as_master = 0;
        world_feed(w, 1, &(struct node_event){.kind = EV_LEAVE, .request = 1, .force = true});
        world_run(w, 10000);
        assert_int_equal(reset, 1);
        assert_int_equal(reset_as_master, !copy);
        world_free(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_who_is_at_home_keeps_it),
        cmocka_unit_test(test_a_worker_moves_with_its_node),
        cmocka_unit_test(test_a_worker_moves_back_to_its_first_address),
        cmocka_unit_test(test_a_copy_gives_it_up),
        cmocka_unit_test(test_a_new_card_or_a_new_address_is_no_loss),
        cmocka_unit_test(test_two_of_one_moment_come_to_an_end),
        cmocka_unit_test(test_a_copy_with_the_same_address_hears_of_it),
        cmocka_unit_test(test_a_copy_that_is_alike_in_everything_is_told),
        cmocka_unit_test(test_it_comes_back),
        cmocka_unit_test(test_only_the_original_resets_as_a_master),
        cmocka_unit_test(test_a_master_that_lost_everything_keeps_its_control_plane),
        cmocka_unit_test(test_a_copy_of_the_master_joins),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
