/* How a host collects the volumes of all hosts, and what it says of those that do not answer. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/apps/apps_state.h"
#include "protocol/node/base/state.h"
#include "tests/unit/node_world.h"

enum { HOSTS = 3, READY_MS = 60000, MOMENT_MS = 500, ACKNOWLEDGE_MS = 6000, LIST_MS = 31000 };

static struct seen {
    size_t replies, count;
    enum volumes_answer answer[HOSTS]; /* by the number in the host's name */
    uint8_t first_byte[HOSTS];
} seen;

static void watch(struct world *w, size_t who, const struct action *a)
{
    if (a->kind != ACT_REPLY || !a->volumes)
        return;
    seen.replies++;
    seen.count = a->volumes->count;
    for (size_t i = 0; i < seen.count; i++) {
        const struct volumes_host *host = &a->volumes->host[i];
        size_t k = (size_t)(host->name[strlen("node")] - '1');
        assert_in_range(k, 0, HOSTS - 1);
        seen.answer[k] = host->answer;
        seen.first_byte[k] = host->note ? host->note[0] : 0;
    }
}

static void answer(struct world *w, size_t who, struct step_result *r)
{
    static uint8_t notes[HOSTS] = {1, 2, 3};
    if (r->kind == STEP_VOLUMES) {
        r->blob = &notes[who];
        r->blob_bytes = 1;
    }
}

static int form(void **state)
{
    struct world *w = world_new(HOSTS, HOSTS);
    seen = (struct seen){0};
    w->on_action = watch;
    w->on_result = answer;
    for (size_t i = 0; i < w->count; i++)
        world_start(w, i);
    *state = w;
    return world_run_ready(w, READY_MS) ? 0 : -1;
}

static int end(void **state)
{
    world_free(*state);
    return 0;
}

static void ask(struct world *w, uint64_t request)
{
    world_feed(w, 0, &(struct node_event){.kind = EV_VOLUMES, .request = request});
}

static void test_two_users_get_the_lists_of_all_hosts(void **state)
{
    ask(*state, 1);
    ask(*state, 2);
    world_run(*state, MOMENT_MS);
    assert_int_equal(seen.replies, 2);
    assert_int_equal(seen.count, HOSTS);
    for (size_t i = 0; i < HOSTS; i++) {
        assert_int_equal(seen.answer[i], VOLUMES_LISTED);
        assert_int_equal(seen.first_byte[i], i + 1);
    }
}

static void test_a_host_that_is_down_is_not_waited_for(void **state)
{
    world_stop(*state, 2);
    world_run(*state, LIST_MS);
    ask(*state, 1);
    world_run(*state, MOMENT_MS);
    assert_int_equal(seen.answer[1], VOLUMES_LISTED);
    assert_int_equal(seen.answer[2], VOLUMES_DOWN);
}

static void test_a_replaced_machine_is_not_listed(void **state)
{
    struct world *w = *state;
    const struct peer_id lost = w->peer[2].me->id;
    world_stop(w, 2);
    world_run(w, LIST_MS);
    memcpy(node_member(w->peer[0].node, &lost)->profile.name, "node2", sizeof "node2");
    ask(w, 1);
    world_run(w, MOMENT_MS);
    assert_int_equal(seen.count, 2);
    assert_int_equal(seen.answer[1], VOLUMES_LISTED);
}

static void test_a_slow_host_is_told_from_a_silent_one(void **state)
{
    struct world *w = *state;
    w->slow = STEP_VOLUMES;
    node_member(w->peer[2].node, &w->peer[0].me->id)->profile.cluster_id[0] =
        '\0'; /* it drops the question */
    ask(w, 1);
    world_run(w, ACKNOWLEDGE_MS);
    assert_int_equal(seen.replies, 0);
    world_run(w, LIST_MS);
    assert_int_equal(seen.replies, 1);
    assert_int_equal(seen.answer[1], VOLUMES_SLOW);
    assert_int_equal(seen.answer[2], VOLUMES_SILENT);
}

static void test_a_host_that_is_too_old_is_not_called_slow(void **state)
{
    struct world *w = *state;
    world_stop(w, 2);
    w->peer[2].cfg.withheld = CAPABILITIES_REQUIRED;
    world_start(w, 2);
    world_run(w, ACKNOWLEDGE_MS);
    ask(w, 1);
    world_run(w, LIST_MS);
    assert_int_equal(seen.answer[2], VOLUMES_SILENT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_host_that_is_too_old_is_not_called_slow, form, end),
        cmocka_unit_test_setup_teardown(test_two_users_get_the_lists_of_all_hosts, form, end),
        cmocka_unit_test_setup_teardown(test_a_host_that_is_down_is_not_waited_for, form, end),
        cmocka_unit_test_setup_teardown(test_a_replaced_machine_is_not_listed, form, end),
        cmocka_unit_test_setup_teardown(test_a_slow_host_is_told_from_a_silent_one, form, end),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
