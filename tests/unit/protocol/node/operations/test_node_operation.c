/* The rules of the engine, shown with reboot, poweroff and config apply. Random faults: tests/sim. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "protocol/node/joining/joining_state.h"
#include "protocol/node/joining/work.h"
#include "protocol/node/operations/operation.h"
#include "protocol/node/operations/operations_state.h"
#include "tests/unit/node_world.h"

#define HOSTS     3
#define MINUTE_MS UINT64_C(60000)
#define ID        7

/* node1 is the master. */
struct lab {
    struct world *w;
    struct step step[HOSTS];
    char log[1024];
    unsigned boots[HOSTS];
    enum task_kind fails, hangs;
    uint8_t result[TASK_RESULT_BYTES];
};

static void note_step(struct world *w, size_t who, const struct action *a)
{
    static const char *const words[TASK_KIND_COUNT] = {[TASK_POWER_DRAIN] = "drain",
                                                       [TASK_POWER_REBOOT] = "reboot",
                                                       [TASK_POWER_AWAIT] = "await",
                                                       [TASK_POWER_RELEASE] = "release",
                                                       [TASK_POWER_STOP_APPLICATIONS] = "apps",
                                                       [TASK_POWER_STOP_SERVICES] = "services",
                                                       [TASK_POWER_STOP] = "stop",
                                                       [TASK_POWER_OFF] = "off",
                                                       [TASK_POWER_RESUME] = "resume",
                                                       [TASK_CONFIG_PLANE] = "plane",
                                                       [TASK_CONFIG_KUBELET] = "kubelet",
                                                       [TASK_CONFIG_REVERT] = "revert",
                                                       [TASK_CONFIG_END] = "end"};
    struct lab *l = w->ctx;
    if (a->kind != ACT_RUN || !a->step->task)
        return;
    assert_int_equal(step_check(a->step, NULL), 0);
    l->step[who] = *a->step;
    w->slow = a->step->task == l->hangs ? a->step->kind : STEP_NONE;
    if (words[a->step->task])
        (void)snprintf(strchr(l->log, 0), sizeof l->log - strlen(l->log), "%s%s ", words[a->step->task],
                       a->step->node_name + strlen("node"));
}

static void end_step(struct world *w, size_t who, struct step_result *r)
{
    struct lab *l = w->ctx;
    struct task_result result = {.needs_reboot = who == 2};
    const struct step *s = &l->step[who];
    if (s->id != r->id)
        return;
    (void)snprintf(result.boot, sizeof result.boot, "%08x", l->boots[who]);
    r->code = s->task == l->fails ? KPEER_EREFUSED : r->code;
    l->boots[who] += s->task == TASK_POWER_REBOOT && strcmp(s->boot, result.boot) == 0;
    r->blob = l->result;
    if (s->task == TASK_POWER_CHECK)
        r->blob_bytes = schema_encode_into(&task_result_schema, &result, l->result, sizeof l->result);
    else if (s->task == TASK_DRAIN_CHECK)
        r->blob_bytes = (size_t)snprintf((char *)l->result, sizeof l->result, "pod \xff\n");
}

static void form(struct lab *l)
{
    l->w = world_new(HOSTS, HOSTS);
    l->w->ctx = l;
    l->w->on_action = note_step;
    l->w->on_result = end_step;
    l->w->peer[0].cfg.role = ROLE_MASTER;
    for (size_t i = 0; i < HOSTS; i++)
        world_start(l->w, i);
    assert_true(world_run_ready(l->w, MINUTE_MS));
}

/* On node2. */
static int ask(struct lab *l, struct node_event ev)
{
    uint64_t before = l->w->peer[1].replies;
    ev.request = 1;
    world_feed(l->w, 1, &ev);
    world_run(l->w, MINUTE_MS);
    assert_int_equal(l->w->peer[1].replies, before + 1);
    return l->w->peer[1].reply_code;
}

static int order(struct lab *l, enum operation_verb verb, enum operation_kind kind, uint32_t options)
{
    const struct operation_order o = {verb, ID + kind, kind, .options = options};
    return ask(l, (struct node_event){.kind = EV_OPERATE, .operation = &o});
}

static const struct operation_plan *plan_of(const struct lab *l)
{
    return l->w->peer[1].node->operation->plan;
}

static void assert_end(struct lab *l, int code, const char *log)
{
    assert_string_equal(l->log, log);
    assert_int_equal(plan_of(l)->state, OPERATION_ENDED);
    assert_int_equal(plan_of(l)->code, code);
    world_free(l->w);
}

static void test_a_reboot_takes_one_host_at_a_time(void **state)
{
    struct lab l = {0};
    form(&l);
    assert_int_equal(order(&l, ORDER_START, OPERATION_REBOOT, 0), 0);
    assert_true(plan_of(&l)->host[0].checked.needs_reboot && !plan_of(&l)->host[1].checked.needs_reboot);
    assert_end(&l, 0, "drain3 reboot3 await3 drain1 reboot1 await1 drain2 reboot2 await2 ");
}

static void test_blockers_of_all_hosts_are_named_before_any_change(void **state)
{
    struct lab l = {.fails = TASK_DRAIN_CHECK};
    form(&l);
    order(&l, ORDER_START, OPERATION_REBOOT, 0);
    assert_string_equal(plan_of(&l)->notes, "node3: pod ?\nnode1: pod ?\nnode2: pod ?");
    assert_end(&l, KPEER_EREFUSED, "");
}

static void test_an_unconfirmed_plan_expires(void **state)
{
    struct lab l = {0};
    form(&l);
    order(&l, ORDER_START, OPERATION_POWEROFF, OPTION_ASK);
    assert_int_equal(plan_of(&l)->state, OPERATION_WAITING);
    world_run(l.w, 5 * MINUTE_MS);
    order(&l, ORDER_CONFIRM, OPERATION_POWEROFF, 0);
    assert_end(&l, KPEER_ETIMEOUT, "");
}

static void test_a_plan_is_canceled_if_its_command_exits_before_confirming(void **state)
{
    for (int confirms = 0; confirms <= 1; confirms++) {
        struct lab l = {.hangs = TASK_POWER_DRAIN};
        const struct operation_order attend = {ORDER_ATTEND, .id = ID + OPERATION_REBOOT};
        form(&l);
        order(&l, ORDER_START, OPERATION_REBOOT, OPTION_ASK);
        world_feed(l.w, 1, &(struct node_event){.kind = EV_OPERATE, .operation = &attend, .request = 2});
        if (confirms)
            order(&l, ORDER_CONFIRM, OPERATION_REBOOT, 0);
        world_feed(l.w, 1, &(struct node_event){.kind = EV_GONE, .request = 2});
        world_run(l.w, MINUTE_MS);
        assert_int_equal(plan_of(&l)->state, confirms ? OPERATION_RUNNING : OPERATION_ENDED);
        world_free(l.w);
    }
}

static void test_poweroff_stops_each_stage_on_all_hosts(void **state)
{
    struct lab l = {0};
    form(&l);
    order(&l, ORDER_START, OPERATION_POWEROFF, OPTION_ASK);
    order(&l, ORDER_CONFIRM, OPERATION_POWEROFF, 0);
    for (char *at = l.log; at[2]; at++) /* only the last host is fixed */
        if (strchr("123", *at))
            *at = '_';
    assert_end(&l, 0, "apps_ apps_ apps_ services_ services_ services_ stop_ stop_ stop_ off_ off_ off1 ");
}

static void test_other_changes_wait_until_it_is_canceled(void **state)
{
    static const enum node_event_kind kinds[] = {EV_MASTERS, EV_LEAVE, EV_RESTORE};
    struct lab l = {.hangs = TASK_POWER_DRAIN};
    form(&l);
    order(&l, ORDER_START, OPERATION_REBOOT, 0);
    assert_int_equal(order(&l, ORDER_START, OPERATION_POWEROFF, 0), KPEER_ESTATE);
    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        assert_string_equal(l.w->peer[1].reply, "kpeer reboot is in progress");
        assert_int_equal(ask(&l, (struct node_event){.kind = kinds[i], .masters = 3}), KPEER_ESTATE);
    }
    assert_int_equal(order(&l, ORDER_CANCEL, OPERATION_REBOOT, 0), 0);
    assert_end(&l, KPEER_ECANCELED, "drain3 release3 ");
}

static void stop_master_in_drain(struct lab *l)
{
    l->hangs = TASK_POWER_DRAIN;
    form(l);
    order(l, ORDER_START, OPERATION_REBOOT, OPTION_NEEDED);
    world_stop(l->w, 0);
    l->hangs = TASK_NONE;
}

static void restart_master(struct lab *l, uint64_t after_ms)
{
    world_run(l->w, after_ms);
    world_start(l->w, 0);
    world_run(l->w, MINUTE_MS);
}

static void test_a_plan_resumes_after_a_restart(void **state)
{
    struct lab l = {0};
    stop_master_in_drain(&l);
    restart_master(&l, MINUTE_MS);
    assert_end(&l, 0, "drain3 drain3 reboot3 await3 ");
}

static void test_an_old_plan_reboots_no_host(void **state)
{
    struct lab l = {0};
    stop_master_in_drain(&l);
    restart_master(&l, 16 * MINUTE_MS);
    assert_end(&l, KPEER_ETIMEOUT, "drain3 release3 ");
}

/* A Raspberry Pi continues with the time of its shutdown. */
static void test_the_host_refuses_an_old_plan_if_the_masters_clock_stood_still(void **state)
{
    struct lab l = {0};
    stop_master_in_drain(&l);
    world_run(l.w, 16 * MINUTE_MS);
    world_start(l.w, 0);
    l.w->peer[0].node->operation->plan->written_s += 16 * MINUTE_MS / 1000;
    world_run(l.w, MINUTE_MS);
    assert_end(&l, KPEER_ETIMEOUT, "drain3 drain3 release3 ");
}

static void test_a_cancellation_without_a_master_allows_a_restore(void **state)
{
    struct lab l = {0};
    stop_master_in_drain(&l);
    assert_true(operation_refuses(l.w->peer[1].node, 0));
    assert_int_equal(order(&l, ORDER_CANCEL, OPERATION_REBOOT, 0), KPEER_ETIMEOUT);
    assert_false(operation_refuses(l.w->peer[1].node, 0));
    l.hangs = TASK_POWER_DRAIN;
    restart_master(&l, 0);
    assert_int_equal(plan_of(&l)->code, KPEER_ECANCELED);
    assert_non_null(strstr(l.log, "release3"));
    world_free(l.w);
}

static void test_a_stuck_rollback_is_retried_or_skipped(void **state)
{
    for (int skips = 0; skips <= 1; skips++) {
        struct lab l = {.fails = TASK_CONFIG_KUBELET};
        form(&l);
        order(&l, ORDER_START, OPERATION_CONFIG, OPTION_KUBELET);
        assert_ptr_equal(strstr(l.log, "plane1 kubelet1 revert1 kubelet1 plane1 kubelet1 "), l.log);
        assert_true(plan_of(&l)->stuck && !operation_active(l.w->peer[0].node));
        assert_int_equal(order(&l, ORDER_START, OPERATION_REBOOT, 0), KPEER_ESTATE);
        l.fails = TASK_NONE;
        l.log[0] = '\0';
        if (skips)
            order(&l, ORDER_CANCEL, OPERATION_CONFIG, OPTION_FORCE);
        world_run(l.w, 3 * MINUTE_MS);
        assert_end(&l, KPEER_EREFUSED, skips ? "" : "kubelet1 end1 ");
    }
}

static void test_a_host_leaves_only_after_its_drain(void **state)
{
    struct lab l = {.fails = TASK_POWER_DRAIN}, m = {0};
    form(&l);
    order(&l, ORDER_START, OPERATION_LEAVE, 0);
    assert_int_equal(l.w->peer[1].node->work->leaving, LEAVE_NONE);
    assert_end(&l, KPEER_EREFUSED, "drain2 release2 ");

    form(&m);
    const struct peer_id id = m.w->peer[1].node->me->id;
    const struct operation_order leave = {ORDER_START, ID, .kind = OPERATION_LEAVE};
    world_feed(m.w, 1, &(struct node_event){.kind = EV_OPERATE, .operation = &leave, .request = 1});
    world_run(m.w, MINUTE_MS);
    assert_string_equal(m.log, "drain2 ");
    assert_int_equal(node_member(m.w->peer[0].node, &id)->state, STATE_LEFT);
    world_free(m.w);
}

static void test_a_host_that_restarts_in_its_drain_still_leaves(void **state)
{
    struct lab l = {0};
    form(&l);
    assert_int_equal(order(&l, ORDER_START, OPERATION_LEAVE, OPTION_DRY_RUN), 0);
    const struct peer_id id = l.w->peer[1].node->me->id;
    const struct operation_order leave = {ORDER_START, ID, .kind = OPERATION_LEAVE};
    l.hangs = TASK_POWER_DRAIN;
    world_feed(l.w, 1, &(struct node_event){.kind = EV_OPERATE, .operation = &leave, .request = 1});
    world_run(l.w, MINUTE_MS / 6);
    world_stop(l.w, 1);
    world_stop(l.w, 0);
    l.hangs = TASK_NONE;
    world_start(l.w, 1);
    restart_master(&l, 0);
    assert_string_equal(l.log, "drain2 drain2 ");
    assert_int_equal(node_member(l.w->peer[0].node, &id)->state, STATE_LEFT);
    world_free(l.w);
}

static void test_a_host_still_leaves_after_a_second_leave_was_refused(void **state)
{
    struct lab l = {.hangs = TASK_POWER_DRAIN};
    form(&l);
    const struct peer_id id = l.w->peer[1].node->me->id;
    for (uint32_t i = 0; i < 2; i++) {
        const struct operation_order leave = {ORDER_START, ID + i, OPERATION_LEAVE,
                                              .options = i ? OPTION_DRY_RUN : 0};
        world_feed(l.w, 1, &(struct node_event){.kind = EV_OPERATE, .operation = &leave, .request = 1});
        world_run(l.w, MINUTE_MS / 6);
    }
    assert_int_equal(l.w->peer[1].reply_code, KPEER_ESTATE);
    world_stop(l.w, 0);
    l.hangs = TASK_NONE;
    restart_master(&l, 0);
    assert_string_equal(l.log, "drain2 drain2 ");
    assert_int_equal(node_member(l.w->peer[0].node, &id)->state, STATE_LEFT);
    world_free(l.w);
}

static uint32_t missed_by_node3(const struct lab *l)
{
    const struct operation_host *h = plan_of(l)->host;
    while (strcmp(h->name, "node3") != 0)
        h++;
    return h->missed;
}

static void test_a_skipped_worker_catches_up(void **state)
{
    struct lab l = {0};
    form(&l);
    world_stop(l.w, 2);
    world_run(l.w, MINUTE_MS);
    assert_int_equal(order(&l, ORDER_START, OPERATION_CONFIG, OPTION_KUBELET), KPEER_ESTATE);
    assert_int_equal(order(&l, ORDER_START, OPERATION_CONFIG, OPTION_KUBELET | OPTION_SKIP), 0);
    assert_int_equal(order(&l, ORDER_START, OPERATION_REBOOT, OPTION_SKIP), 0);
    assert_int_equal(missed_by_node3(&l), 1U << OPERATION_CONFIG | 1U << OPERATION_REBOOT);
    world_start(l.w, 2);
    assert_true(world_run_ready(l.w, MINUTE_MS));
    assert_int_equal(order(&l, ORDER_START, OPERATION_CONFIG, 0), 0);
    assert_int_equal(missed_by_node3(&l), 1U << OPERATION_REBOOT);
    assert_end(
        &l, 0,
        "plane1 kubelet1 kubelet2 end1 drain1 reboot1 await1 drain2 reboot2 await2 plane1 kubelet3 end1 ");
}

/* `names` has a NUL after each name. */
static int order_named(struct lab *l, const char *names, size_t bytes, uint32_t options)
{
    static uint32_t id = 100;
    const struct operation_order o = {
        ORDER_START,        ++id, OPERATION_REBOOT, .options = options, .data = (const uint8_t *)names,
        .data_bytes = bytes};
    return ask(l, (struct node_event){.kind = EV_OPERATE, .operation = &o});
}

static void test_only_named_hosts_reboot(void **state)
{
    static const char names[] = "node1\0node3\0node1";
    struct lab l = {0};
    form(&l);
    assert_int_equal(order_named(&l, names, sizeof names, 0), 0);
    assert_end(&l, 0, "drain3 reboot3 await3 drain1 reboot1 await1 ");
}

static void test_needed_chooses_among_the_named_hosts(void **state)
{
    static const char names[] = "node1\0node3";
    struct lab l = {0};
    form(&l);
    assert_int_equal(order_named(&l, "node1", sizeof "node1", OPTION_NEEDED), 0);
    assert_string_equal(l.log, "");
    assert_int_equal(order_named(&l, names, sizeof names, OPTION_NEEDED), 0);
    assert_end(&l, 0, "drain3 reboot3 await3 ");
}

static void test_a_wrong_name_reboots_no_host(void **state)
{
    static const char names[] = "node1\0node9";
    struct lab l = {0};
    form(&l);
    assert_int_equal(order_named(&l, names, sizeof names, 0), KPEER_ENOTFOUND);
    assert_int_equal(order_named(&l, "node1", strlen("node1"), 0), KPEER_EINVAL);
    world_stop(l.w, 2);
    world_run(l.w, MINUTE_MS);
    assert_int_equal(order_named(&l, "node3", sizeof "node3", OPTION_SKIP), KPEER_EREFUSED);
    assert_int_equal(order_named(&l, "node1", sizeof "node1", 0), KPEER_ESTATE);
    assert_string_equal(l.log, "");
    world_free(l.w);
}

static void test_only_a_named_host_catches_up(void **state)
{
    struct lab l = {0};
    form(&l);
    world_stop(l.w, 2);
    world_run(l.w, MINUTE_MS);
    assert_int_equal(order_named(&l, "node1", sizeof "node1", OPTION_SKIP), 0);
    assert_string_equal(l.log, "drain1 reboot1 await1 ");
    assert_int_equal(missed_by_node3(&l), 0);
    assert_int_equal(order(&l, ORDER_START, OPERATION_REBOOT, OPTION_SKIP), 0);
    world_start(l.w, 2);
    assert_true(world_run_ready(l.w, MINUTE_MS));
    assert_int_equal(order_named(&l, "node1", sizeof "node1", 0), 0);
    assert_int_equal(missed_by_node3(&l), 1U << OPERATION_REBOOT);
    assert_int_equal(order_named(&l, "node3", sizeof "node3", 0), 0);
    assert_int_equal(missed_by_node3(&l), 0);
    world_free(l.w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_reboot_takes_one_host_at_a_time),
        cmocka_unit_test(test_blockers_of_all_hosts_are_named_before_any_change),
        cmocka_unit_test(test_an_unconfirmed_plan_expires),
        cmocka_unit_test(test_a_plan_is_canceled_if_its_command_exits_before_confirming),
        cmocka_unit_test(test_poweroff_stops_each_stage_on_all_hosts),
        cmocka_unit_test(test_other_changes_wait_until_it_is_canceled),
        cmocka_unit_test(test_a_plan_resumes_after_a_restart),
        cmocka_unit_test(test_an_old_plan_reboots_no_host),
        cmocka_unit_test(test_the_host_refuses_an_old_plan_if_the_masters_clock_stood_still),
        cmocka_unit_test(test_a_cancellation_without_a_master_allows_a_restore),
        cmocka_unit_test(test_a_stuck_rollback_is_retried_or_skipped),
        cmocka_unit_test(test_a_host_leaves_only_after_its_drain),
        cmocka_unit_test(test_a_host_that_restarts_in_its_drain_still_leaves),
        cmocka_unit_test(test_a_host_still_leaves_after_a_second_leave_was_refused),
        cmocka_unit_test(test_a_skipped_worker_catches_up),
        cmocka_unit_test(test_only_named_hosts_reboot),
        cmocka_unit_test(test_needed_chooses_among_the_named_hosts),
        cmocka_unit_test(test_a_wrong_name_reboots_no_host),
        cmocka_unit_test(test_only_a_named_host_catches_up),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
