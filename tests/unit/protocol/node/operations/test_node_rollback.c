/* The order of a rollback's tasks. node1 is the master. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <sodium.h>

#include "peer/base/text.h"
#include "protocol/node/base/state.h"
#include "tests/unit/node_world.h"

#define MINUTE_MS UINT64_C(60000)

enum { MASTER, WORKER, HOSTS };

static struct world *world;
static enum task_kind hangs;
static char tasks[256];

static void note_task(struct world *w, size_t who, const struct action *a)
{
    static const char *const words[TASK_KIND_COUNT] = {
        [TASK_ROLLBACK_SWAP] = "swap",   [TASK_ROLLBACK_FENCE] = "fence",   [TASK_ROLLBACK_REVERT] = "revert",
        [TASK_ROLLBACK_START] = "start", [TASK_ROLLBACK_SETTLE] = "settle", [TASK_ROLLBACK_RESUME] = "resume",
        [TASK_ROLLBACK_END] = "end"};
    if (a->kind != ACT_RUN || !a->step->task || who != MASTER)
        return;
    w->slow = a->step->task == hangs ? a->step->kind : STEP_NONE;
    if (words[a->step->task])
        text_append(tasks, sizeof tasks, " ", "%s", words[a->step->task]);
}

static void answer_task(struct world *w, size_t who, struct step_result *r)
{
    static uint8_t writer[] = "0123abcd";
    if (r->kind == STEP_ROLLBACK) {
        r->blob = writer;
        r->blob_bytes = sizeof writer - 1;
    }
}

static void send_order(size_t who, enum operation_verb verb, uint32_t options)
{
    static const uint8_t name[] = "latest";
    const struct operation_order order = {
        verb, 1, OPERATION_ROLLBACK, options, .data = name, .data_bytes = sizeof name};
    world_feed(world, who, &(struct node_event){.kind = EV_OPERATE, .request = 1, .operation = &order});
    world_run(world, MINUTE_MS);
}

static void form_cluster(enum task_kind hanging)
{
    hangs = hanging;
    tasks[0] = '\0';
    world = world_new(HOSTS, HOSTS);
    world->on_action = note_task;
    world->on_result = answer_task;
    world->peer[MASTER].cfg.role = ROLE_MASTER;
    for (size_t i = 0; i < HOSTS; i++)
        world_start(world, i);
    assert_true(world_run_ready(world, MINUTE_MS));
}

static void restart_master(const char *expected)
{
    assert_true(operation_suspends(world->peer[MASTER].node));
    hangs = TASK_NONE;
    world_stop(world, MASTER);
    world_start(world, MASTER);
    world_run(world, 10 * MINUTE_MS);
    assert_string_equal(tasks, expected);
    assert_false(operation_suspends(world->peer[MASTER].node));
    world_free(world);
}

static void test_a_cancellation_reverts(void **state)
{
    form_cluster(TASK_ROLLBACK_SWAP);
    send_order(MASTER, ORDER_START, 0);
    send_order(WORKER, ORDER_CANCEL, 0);
    restart_master("swap revert start resume end");
}

static void test_it_only_goes_forward_once_the_api_starts(void **state)
{
    form_cluster(TASK_ROLLBACK_START);
    send_order(MASTER, ORDER_START, 0);
    send_order(WORKER, ORDER_CANCEL, 0);
    restart_master("swap fence start start settle resume end");
}

static void test_a_worker_that_may_still_write_reverts_it(void **state)
{
    form_cluster(TASK_ROLLBACK_SWAP);
    send_order(MASTER, ORDER_START, 0);
    world_stop(world, WORKER);
    restart_master("swap swap fence revert start resume");
}

static void test_refusals(void **state)
{
    form_cluster(TASK_NONE);
    send_order(WORKER, ORDER_START, 0);
    assert_int_equal(world->peer[WORKER].reply_code, KPEER_ESTATE);
    world_stop(world, WORKER);
    world_run(world, MINUTE_MS);
    send_order(MASTER, ORDER_START, 0);
    assert_int_equal(world->peer[MASTER].reply_code, KPEER_EREFUSED);
    send_order(MASTER, ORDER_START, OPTION_FORCE);
    assert_string_equal(tasks, "swap fence start settle resume end");
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_cancellation_reverts),
        cmocka_unit_test(test_it_only_goes_forward_once_the_api_starts),
        cmocka_unit_test(test_a_worker_that_may_still_write_reverts_it),
        cmocka_unit_test(test_refusals),
    };

    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
