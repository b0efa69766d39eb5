/* An evicted host runs no pods, and has no Node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "tests/unit/node_world.h"

enum { MASTER, WORKER, NAMESAKE, SETTLE_MS = 60000, HEALTH_MS = 20000 };

static struct record_of_steps {
    size_t fences[NAMESAKE + 1], deletions;
    bool is_forced;
    size_t failures; /* of the next fences */
    bool has_node;   /* the worker's kubelet has registered it again */
} seen;

static void watch_action(struct world *w, size_t who, const struct action *a)
{
    if (a->kind != ACT_RUN)
        return;
    if (a->step->kind == STEP_FENCE) {
        seen.fences[who]++;
        seen.is_forced = a->step->force;
    }
    if (a->step->kind == STEP_DELETE_NODE) {
        seen.deletions++;
        seen.has_node = false;
    }
}

static void answer_step(struct world *w, size_t who, struct step_result *result)
{
    if (result->kind == STEP_FENCE && seen.failures > 0) {
        seen.failures--;
        result->code = KPEER_EIO;
    }
    if (result->kind == STEP_HEALTH && who == MASTER && seen.has_node) {
        struct finding finding = probe_finding(PROBE_EVICTED, FINDING_GREEN, "", "");

        mem_clip_text(finding.host, sizeof finding.host, "db");
        probe_add(result, finding);
    }
}

static struct world *form_pair(void)
{
    struct world *w = world_new(NAMESAKE + 1, 2);

    seen = (struct record_of_steps){.is_forced = false};
    w->peer[MASTER].cfg.role = ROLE_MASTER;
    w->peer[MASTER].cfg.health_ms = HEALTH_MS;
    for (size_t who = WORKER; who <= NAMESAKE; who++) {
        w->peer[who].cfg.role = ROLE_WORKER;
        mem_clip_text(w->peer[who].cfg.name, STEP_NAME_BYTES, "db");
        mem_clip_text(w->peer[who].hostname, STEP_NAME_BYTES, "db");
    }
    world_start(w, MASTER);
    world_start(w, WORKER);
    world_run(w, SETTLE_MS);
    w->on_action = watch_action;
    w->on_result = answer_step;
    return w;
}

static void switch_off(struct world *w, size_t who)
{
    world_stop(w, who);
    world_run(w, SETTLE_MS);
}

static void switch_on(struct world *w, size_t who)
{
    world_start(w, who);
    world_run(w, SETTLE_MS);
}

static void evict_db(struct world *w, bool keep_key)
{
    world_feed(w, MASTER,
               &(struct node_event){.kind = EV_EVICT, .request = 1, .who = "db", .keep_key = keep_key});
    world_run(w, SETTLE_MS);
    assert_int_equal(w->peer[MASTER].reply_code, 0);
}

static void test_a_running_host_waits_for_its_drain(void **state)
{
    struct world *w = form_pair();

    seen.failures = 1;
    evict_db(w, false);
    assert_int_equal(seen.fences[WORKER], 2);
    assert_false(seen.is_forced);
    assert_int_equal(seen.fences[MASTER], 0);
    world_free(w);
}

static void test_a_host_that_returns_stops_at_once(void **state)
{
    struct world *w = form_pair();

    switch_off(w, WORKER);
    evict_db(w, true);
    assert_int_equal(seen.deletions, 1);
    seen.has_node = true;
    switch_on(w, WORKER);
    assert_int_equal(seen.fences[WORKER], 1);
    assert_true(seen.is_forced);
    assert_int_equal(seen.deletions, 2);
    world_free(w);
}

static void test_a_namesake_keeps_its_node(void **state)
{
    struct world *w = form_pair();

    switch_off(w, WORKER);
    evict_db(w, true);
    switch_on(w, NAMESAKE);
    seen.deletions = 0;
    seen.has_node = true;
    switch_on(w, WORKER);
    assert_int_equal(seen.fences[WORKER], 1);
    assert_int_equal(seen.fences[NAMESAKE], 0);
    assert_int_equal(seen.deletions, 0);
    world_free(w);
}

static void test_a_replaced_host_does_not_return_with_an_eviction(void **state)
{
    struct world *w = form_pair();

    switch_off(w, WORKER);
    switch_on(w, NAMESAKE);
    switch_off(w, NAMESAKE);
    seen.deletions = 0;
    for (int repeats = 0; repeats < 2; repeats++) {
        evict_db(w, true);
        assert_int_equal(node_member_count(w->peer[MASTER].node), 1);
        assert_true(seen.deletions > 0);
    }
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_running_host_waits_for_its_drain),
        cmocka_unit_test(test_a_host_that_returns_stops_at_once),
        cmocka_unit_test(test_a_namesake_keeps_its_node),
        cmocka_unit_test(test_a_replaced_host_does_not_return_with_an_eviction),
    };

    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
