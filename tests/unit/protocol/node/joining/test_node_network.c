/* How the group learns that its pod network is not Flannel, and what it does until one is installed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/base/mem.h"
#include "protocol/node/base/state.h"
#include "protocol/node/joining/joining.h"
#include "protocol/node/joining/joining_state.h"
#include "tests/unit/node_world.h"

#define READY_MS  60000
#define HEALTH_MS 20000
#define PEERS     3

static struct cluster {
    enum step_network network;   /* what the Nodes have */
    const struct identity *mute; /* of a peer whose answer is late */
    bool has_cni_file;
    bool ran[PEERS][STEP_KIND_COUNT], without_flannel[PEERS][STEP_KIND_COUNT];
} cluster;

static void watch(struct world *w, size_t who, const struct action *a)
{
    if (a->kind != ACT_RUN || cluster.ran[who][a->step->kind])
        return;
    cluster.ran[who][a->step->kind] = true;
    cluster.without_flannel[who][a->step->kind] = a->step->other_network;
}

/* The mute peer passes on the statements of others, and makes none about the network. */
void __real_further_state(struct node *n, enum statement_kind kind, const struct peer_id *subject,
                          const uint8_t *payload, size_t bytes);
void __wrap_further_state(struct node *n, enum statement_kind kind, const struct peer_id *subject,
                          const uint8_t *payload, size_t bytes);
void __wrap_further_state(struct node *n, enum statement_kind kind, const struct peer_id *subject,
                          const uint8_t *payload, size_t bytes)
{
    if (kind != STATEMENT_NETWORK || n->me != cluster.mute)
        __real_further_state(n, kind, subject, payload, bytes);
}

static void answer(struct world *w, size_t who, struct step_result *r)
{
    if (r->kind == STEP_INSPECT && cluster.has_cni_file)
        r->network = STEP_NETWORK_OTHER;
    if (r->kind == STEP_APPLY)
        r->network = cluster.without_flannel[who][STEP_APPLY] ? STEP_NETWORK_OTHER : STEP_NETWORK_FLANNEL;
    if (r->kind == STEP_PROVE || r->kind == STEP_HEALTH)
        r->network = cluster.network;
    if (r->kind == STEP_PROVE && cluster.network == STEP_NETWORK_NONE)
        memcpy(r->health.pod_address, w->peer[who].address, sizeof r->health.pod_address);
}

/* Two of three peers, not started yet. */
static struct world *new_world(enum step_network network)
{
    struct world *w = world_new(PEERS, 2);
    cluster = (struct cluster){.network = network};
    w->on_action = watch;
    w->on_result = answer;
    for (size_t i = 0; i < PEERS; i++)
        w->peer[i].cfg.health_ms = HEALTH_MS;
    w->peer[0].cfg.role = ROLE_MASTER;
    return w;
}

/* The first one. */
static struct condition condition_of(const struct world *w, size_t who)
{
    struct conditions list;
    node_conditions(w->peer[who].node, &list);
    return list.count ? list.item[0] : (struct condition){.name = ""};
}

static struct node_status status_of(const struct world *w, size_t who)
{
    struct node_status status;
    node_status_view(w->peer[who].node, w->now_ms, &status);
    return status;
}

static void form(struct world *w)
{
    world_start(w, 0);
    world_start(w, 1);
    world_run(w, READY_MS);
}

static void test_a_flannel_cluster_says_nothing(void **state)
{
    struct world *w = new_world(STEP_NETWORK_FLANNEL);
    form(w);
    assert_true(status_of(w, 1).healthy);
    assert_true(cluster.ran[0][STEP_APPLY]);
    assert_false(cluster.without_flannel[0][STEP_APPLY]);
    assert_int_equal(w->peer[0].node->further.gossip.count, 0);
    world_free(w);
}

static void test_one_host_with_cni_none_is_enough(void **state)
{
    struct world *w = new_world(STEP_NETWORK_NONE);
    w->peer[1].cfg.cni_none = true;
    form(w);
    assert_true(cluster.without_flannel[0][STEP_INIT] && cluster.without_flannel[0][STEP_APPLY]);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(w->peer[i].node->work->phase, PHASE_READY);
        assert_string_equal(condition_of(w, i).name, "pod-network");
    }
    cluster.network = STEP_NETWORK_OTHER;
    world_run(w, READY_MS);
    for (size_t i = 0; i < 2; i++) {
        assert_true(status_of(w, i).healthy);
        assert_string_equal(condition_of(w, i).name, "");
    }
    assert_string_equal(w->peer[1].node->work->reached, "10.244.1.2");
    world_free(w);
}

static void test_a_new_host_learns_that_flannel_was_replaced(void **state)
{
    struct world *w = new_world(STEP_NETWORK_FLANNEL);
    form(w);
    cluster.network = STEP_NETWORK_OTHER;
    world_run(w, READY_MS);
    cluster.has_cni_file = true;
    w->peer[2].cfg.fix = true;
    world_start(w, 2);
    assert_true(world_run_ready(w, READY_MS));
    assert_true(cluster.without_flannel[2][STEP_FIX]); /* or it would move that file away */
    assert_true(cluster.without_flannel[2][STEP_PREPARE] && cluster.without_flannel[2][STEP_JOIN]);
    cluster.network = STEP_NETWORK_FLANNEL;
    world_run(w, READY_MS);
    assert_false(network_is_other(w->peer[0].node));
    world_free(w);
}

static void test_no_cluster_is_created_before_all_have_answered(void **state)
{
    struct world *w = new_world(STEP_NETWORK_NONE);
    w->peer[1].cfg.cni_none = true;
    cluster.mute = w->peer[0].me;
    form(w);
    assert_false(cluster.ran[0][STEP_INIT] || cluster.ran[1][STEP_INIT]);
    world_free(w);
}

static void test_no_host_joins_before_it_has_answered(void **state)
{
    struct world *w = new_world(STEP_NETWORK_OTHER);
    w->peer[0].cfg.cni_none = true;
    form(w);
    cluster.mute = w->peer[2].me;
    world_start(w, 2);
    world_run(w, READY_MS);
    assert_false(cluster.ran[2][STEP_JOIN]);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_flannel_cluster_says_nothing),
        cmocka_unit_test(test_one_host_with_cni_none_is_enough),
        cmocka_unit_test(test_a_new_host_learns_that_flannel_was_replaced),
        cmocka_unit_test(test_no_cluster_is_created_before_all_have_answered),
        cmocka_unit_test(test_no_host_joins_before_it_has_answered),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
