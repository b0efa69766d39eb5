/* The call of the new-pod test: who learns of a failure, and how long a caller waits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "protocol/node/health/health_state.h"
#include "tests/unit/node_world.h"

enum { MASTER, CALLER, BROKEN, HOSTS };
enum { REQUEST = 7, MOMENT_MS = 100, MINUTE_MS = 60000, HEALTH_MS = 600000 };

static struct {
    size_t checks[HOSTS];
    uint32_t last_check[HOSTS];
    size_t replies;
    int code;
    struct finding finding;
    bool is_patient;
} seen;

static void watch_actions(struct world *w, size_t who, const struct action *a)
{
    (void)w;
    if (a->kind == ACT_RUN && a->step->kind == STEP_HEALTH) {
        seen.checks[who]++;
        seen.last_check[who] = a->step->id;
    }
    if (a->kind == ACT_RUN && a->step->kind == STEP_NEW_POD)
        seen.is_patient = a->step->force;
    if (a->kind != ACT_REPLY || a->request != REQUEST)
        return;
    seen.replies++;
    seen.code = a->code;
    if (a->verify)
        seen.finding = a->verify->finding[0];
}

static struct world *form_cluster(void)
{
    struct world *w = world_new(HOSTS, HOSTS);

    for (size_t i = 0; i < HOSTS; i++) {
        w->peer[i].cfg.role = i == MASTER ? ROLE_MASTER : ROLE_WORKER;
        w->peer[i].cfg.health_ms = HEALTH_MS;
        world_start(w, i);
    }
    assert_true(world_run_ready(w, MINUTE_MS));
    world_run(w, MINUTE_MS);
    memset(&seen, 0, sizeof seen);
    w->on_action = watch_actions;
    w->slow = STEP_NEW_POD;
    return w;
}

static struct world *start_test(void)
{
    struct world *w = form_cluster();

    world_feed(w, CALLER, &(struct node_event){.kind = EV_NEW_POD, .request = REQUEST});
    world_run(w, MOMENT_MS);
    return w;
}

static void fail_test(struct world *w, const char *host, const char *text)
{
    struct step_result r = {.id = w->slow_step, .kind = STEP_NEW_POD};

    probe_add(&r, probe_finding(PROBE_NEW_POD, FINDING_RED, text, NULL));
    mem_copy_text(r.findings[0].host, sizeof r.findings[0].host, host);
    memset(seen.checks, 0, sizeof seen.checks);
    world_feed(w, MASTER, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
    world_run(w, MOMENT_MS);
    assert_int_equal(seen.replies, 1);
    assert_int_equal(seen.code, 0);
}

static void test_a_message_chooses_no_recipient(void **state)
{
    struct world *w = start_test();

    fail_test(w, "node3", "node2 is only a word here");
    assert_int_equal(seen.checks[BROKEN], 1);
    assert_int_equal(seen.checks[CALLER], 0);
    assert_string_equal(seen.finding.host, "node3");
    world_free(w);
}

static void test_the_caller_waits_for_a_slow_master(void **state)
{
    struct world *w = start_test();

    assert_true(seen.is_patient);
    world_run(w, PROBE_LONGEST_POD_MS);
    assert_int_equal(seen.replies, 0);
    fail_test(w, "node3", "it fails");
    world_free(w);
}

static void test_the_caller_does_not_wait_for_a_dead_master(void **state)
{
    struct world *w = start_test();

    world_stop(w, MASTER);
    world_run(w, MINUTE_MS / 2);
    assert_int_equal(seen.code, KPEER_ETIMEOUT);
    world_free(w);
}

/* A health check reads the last test's failure from the Node. */
static void add_stored_failure(struct world *w, size_t who, struct step_result *r)
{
    (void)w;
    if (who == BROKEN && r->kind == STEP_HEALTH)
        probe_add(r, probe_finding(PROBE_NEW_POD, FINDING_RED, "ContainerCreating", NULL));
}

static void start_check(struct world *w)
{
    health_check_now(w->peer[BROKEN].node);
    world_feed(w, BROKEN, &(struct node_event){.kind = EV_TICK});
    world_run(w, MOMENT_MS);
}

static void finish_check(struct world *w)
{
    struct step_result r = {.id = seen.last_check[BROKEN], .kind = STEP_HEALTH};

    add_stored_failure(w, BROKEN, &r);
    world_feed(w, BROKEN, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
    world_run(w, MOMENT_MS);
}

static void test_a_check_from_before_the_patient_test_confirms_nothing(void **state)
{
    struct world *w = form_cluster();
    const struct health_warnings *damage = &w->peer[BROKEN].node->health->damage;

    w->on_result = add_stored_failure;
    start_check(w);
    assert_true(seen.is_patient);
    struct step_result passed = {.id = w->slow_step, .kind = STEP_NEW_POD};
    world_run(w, HEALTH_MS / 2);

    w->slow = STEP_HEALTH;
    start_check(w);
    world_feed(w, MASTER, &(struct node_event){.kind = EV_STEP_DONE, .result = &passed});
    world_run(w, MOMENT_MS);
    assert_true(w->peer[BROKEN].node->tests->is_confirmed);
    finish_check(w);
    assert_int_equal(damage->count, 1);
    assert_false(damage->item[0].confirmed);

    start_check(w);
    finish_check(w);
    assert_true(damage->item[0].confirmed);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_message_chooses_no_recipient),
        cmocka_unit_test(test_the_caller_waits_for_a_slow_master),
        cmocka_unit_test(test_the_caller_does_not_wait_for_a_dead_master),
        cmocka_unit_test(test_a_check_from_before_the_patient_test_confirms_nothing),
    };

    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
