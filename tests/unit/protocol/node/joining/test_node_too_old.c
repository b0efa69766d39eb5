/* A member whose kpeer is too old is reported, and the cluster stays as it is until the member is upgraded.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/acting/acting_state.h"
#include "protocol/node/base/state.h"
#include "protocol/node/conditions.h"
#include "protocol/node/joining/joining_state.h"
#include "tests/unit/node_world.h"

enum { HOSTS = 3, OLD = 2, MINUTE_MS = 60000, NEW_IN_0_8 = 1 << 11 };

static size_t runs[HOSTS][STEP_KIND_COUNT];

static void count_runs(struct world *w, size_t who, const struct action *a)
{
    (void)w;
    if (a->kind == ACT_RUN)
        runs[who][a->step->kind]++;
}

static struct world *new_world(uint32_t expected)
{
    struct world *w = world_new(HOSTS, expected);

    memset(runs, 0, sizeof runs);
    w->on_action = count_runs;
    w->peer[0].cfg.role = ROLE_MASTER;
    return w;
}

static void start_as(struct world *w, size_t who, bool is_old)
{
    if (w->peer[who].node)
        world_stop(w, who);
    w->peer[who].cfg.withheld = is_old ? NEW_IN_0_8 : 0;
    strcpy(w->peer[who].cfg.version, is_old ? "0.7.0" : "0.9.0");
    world_start(w, who);
}

/* What `viewer` lists for `subject`. */
static struct conditions list_conditions(const struct world *w, size_t viewer, size_t subject)
{
    const struct node *n = w->peer[viewer].node;
    const struct conditions own = {.count = 0};
    struct conditions list = {.count = 0};
    struct member_view m;

    for (size_t i = 0; i < node_member_count(n); i++) {
        node_member_view(n, i, w->now_ms, &m);
        if (peer_id_equal(&m.id, &w->peer[subject].me->id))
            node_member_conditions(n, &m, &own, 0, &list);
    }
    return list;
}

static void test_no_cluster_is_created_beside_it(void **state)
{
    struct world *w = new_world(HOSTS);

    for (size_t i = 0; i < HOSTS; i++)
        start_as(w, i, i == OLD);
    world_run(w, MINUTE_MS);
    for (size_t i = 0; i < HOSTS; i++)
        assert_int_equal(runs[i][STEP_INIT], 0);
    assert_string_equal(
        w->peer[0].node->work->blocked,
        "cannot create the cluster: node3 has kpeer 0.7.0, which is too old for the other hosts");
    start_as(w, OLD, false);
    assert_true(world_run_ready(w, MINUTE_MS));
    world_free(w);
}

static void test_it_joins_only_after_its_upgrade(void **state)
{
    struct world *w = new_world(HOSTS - 1);

    start_as(w, 0, false);
    start_as(w, 1, false);
    world_run(w, MINUTE_MS);
    start_as(w, OLD, true);
    world_run(w, MINUTE_MS);
    assert_int_equal(runs[OLD][STEP_JOIN], 0);
    assert_non_null(
        strstr(node_member(w->peer[0].node, &w->peer[OLD].me->id)->job->grant.refused, "too old"));
    start_as(w, OLD, false);
    assert_true(world_run_ready(w, MINUTE_MS));
    world_free(w);
}

static void test_no_host_joins_under_such_a_master(void **state)
{
    struct world *w = new_world(HOSTS - 1);

    start_as(w, 0, false);
    start_as(w, 1, false);
    world_run(w, MINUTE_MS);
    start_as(w, 0, true);
    start_as(w, 2, false);
    world_run(w, MINUTE_MS);
    assert_int_equal(runs[2][STEP_JOIN] + runs[2][STEP_INIT], 0);
    assert_non_null(strstr(w->peer[2].node->work->blocked, "cannot join: node1 has kpeer 0.7.0"));
    start_as(w, 0, false);
    assert_true(world_run_ready(w, MINUTE_MS));
    world_free(w);
}

static void test_it_has_one_condition_until_its_upgrade(void **state)
{
    struct world *w = new_world(HOSTS);

    for (size_t i = 0; i < HOSTS; i++)
        start_as(w, i, false);
    assert_true(world_run_ready(w, MINUTE_MS));
    start_as(w, OLD, true);
    world_run(w, MINUTE_MS);
    struct conditions list = list_conditions(w, 1, OLD);
    assert_int_equal(list.count, 1);
    assert_string_equal(list.item[0].name, "kpeer-too-old");
    assert_string_equal(list.item[0].next,
                        "install kpeer 0.9.0 on node3; then on that host: `sudo systemctl restart kpeer`");
    start_as(w, OLD, false);
    world_run(w, MINUTE_MS);
    assert_int_equal(list_conditions(w, 1, OLD).count, 0);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_cluster_is_created_beside_it),
        cmocka_unit_test(test_it_joins_only_after_its_upgrade),
        cmocka_unit_test(test_no_host_joins_under_such_a_master),
        cmocka_unit_test(test_it_has_one_condition_until_its_upgrade),
    };

    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
