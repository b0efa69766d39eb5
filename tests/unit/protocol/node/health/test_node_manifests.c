/* When a worker applies its manifests, and how long all hosts wait for them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "tests/unit/node_world.h"

#define HOSTS     3
#define WORKER    2
#define MINUTE_MS ((uint64_t)60000)

static size_t runs, kubeconfig_failures;
static int outcome;
static bool has_network;

static void check_step(struct world *w, size_t who, const struct action *a)
{
    (void)w;
    if (a->kind != ACT_RUN || a->step->kind != STEP_MANIFESTS_APPLY)
        return;
    assert_int_equal(who, WORKER);
    assert_true(a->step->blob_bytes > 1);
    runs++;
}

static void fill_result(struct world *w, size_t who, struct step_result *r)
{
    r->manifests = who == WORKER && (r->kind == STEP_INSPECT || r->kind == STEP_MANIFESTS_APPLY);
    if (r->kind == STEP_MANIFESTS_APPLY && outcome) {
        r->code = outcome;
        mem_copy_text(r->text, sizeof r->text, "rejected");
    }
    if (r->kind == STEP_KUBECONFIG && kubeconfig_failures) {
        kubeconfig_failures--;
        r->code = KPEER_EIO;
    }
    if (r->kind == STEP_PROVE || r->kind == STEP_HEALTH)
        r->network = has_network ? STEP_NETWORK_OTHER : STEP_NETWORK_NONE;
    if (r->kind == STEP_PROVE && !has_network)
        mem_copy_text(r->health.pod_address, sizeof r->health.pod_address, w->peer[who].node->address);
}

static struct world *start_hosts(int code)
{
    struct world *w = world_new(HOSTS, HOSTS);

    w->on_action = check_step;
    w->on_result = fill_result;
    w->peer[0].cfg.cni_none = true;
    w->peer[WORKER].cfg.role = ROLE_WORKER;
    runs = 0;
    outcome = code;
    has_network = false;
    for (size_t i = 0; i < HOSTS; i++) {
        w->peer[i].cfg.health_ms = MINUTE_MS / 3;
        world_start(w, i);
    }
    world_run(w, MINUTE_MS);
    return w;
}

static enum phase phase_of(const struct world *w, size_t who)
{
    return w->peer[who].node->self->profile.phase;
}

static void test_all_hosts_wait_for_the_network(void **state)
{
    struct world *w = start_hosts(0);

    (void)state;
    for (size_t i = 0; i < HOSTS; i++)
        assert_true(phase_of(w, i) == PHASE_JOINING || phase_of(w, i) == PHASE_INITIALISING);
    has_network = true;
    assert_true(world_run_ready(w, MINUTE_MS));
    world_feed(w, WORKER, &(struct node_event){.kind = EV_RETRY});
    world_run(w, MINUTE_MS);
    assert_int_equal(runs, 1);
    world_free(w);
}

static void test_the_wait_ends_if_no_network_comes(void **state)
{
    struct world *w = start_hosts(0);

    (void)state;
    assert_true(world_run_ready(w, 5 * MINUTE_MS));
    world_free(w);
}

static void test_a_rejection_lasts_until_it_is_corrected(void **state)
{
    struct world *w = start_hosts(KPEER_EIO);
    struct conditions list;

    (void)state;
    world_run(w, 10 * MINUTE_MS);
    assert_in_range(runs, 5, 6);
    assert_int_equal(phase_of(w, WORKER), PHASE_FAILED);
    assert_int_not_equal(phase_of(w, 0), PHASE_READY);
    has_network = true;
    world_run(w, MINUTE_MS);
    assert_int_equal(phase_of(w, WORKER), PHASE_READY);
    node_conditions(w->peer[WORKER].node, &list);
    assert_true(conditions_have(&list, "manifests"));

    runs = 0;
    outcome = 0;
    world_feed(w, WORKER, &(struct node_event){.kind = EV_RETRY});
    world_run(w, MINUTE_MS);
    node_conditions(w->peer[WORKER].node, &list);
    assert_true(runs == 1 && !conditions_have(&list, "manifests"));
    world_free(w);
}

static void test_a_failure_of_the_master_is_no_refusal(void **state)
{
    kubeconfig_failures = 2;
    struct world *w = start_hosts(0);

    (void)state;
    world_run(w, MINUTE_MS);
    assert_true(kubeconfig_failures == 0 && runs == 1);
    world_free(w);
}

static bool has_condition_after(struct world *w, enum reason_kind reason)
{
    const struct step_progress line = {
        .id = w->slow_step, .kind = w->slow, .line = "retrying: x", .reason = reason};
    struct conditions list;

    world_feed(w, WORKER, &(struct node_event){.kind = EV_STEP_PROGRESS, .progress = &line});
    node_conditions(w->peer[WORKER].node, &list);
    return conditions_have(&list, "manifests");
}

static void test_only_its_reason_makes_a_line_of_progress_a_condition(void **state)
{
    kubeconfig_failures = SIZE_MAX; /* so that the step does not start yet */
    struct world *w = start_hosts(0);

    (void)state;
    kubeconfig_failures = 0;
    w->slow = STEP_MANIFESTS_APPLY;
    world_run(w, MINUTE_MS);
    assert_true(has_condition_after(w, REASON_RETRYING));
    assert_false(has_condition_after(w, REASON_NONE));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_its_reason_makes_a_line_of_progress_a_condition),
        cmocka_unit_test(test_all_hosts_wait_for_the_network),
        cmocka_unit_test(test_the_wait_ends_if_no_network_comes),
        cmocka_unit_test(test_a_rejection_lasts_until_it_is_corrected),
        cmocka_unit_test(test_a_failure_of_the_master_is_no_refusal),
    };
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
