/* The order of a move's tasks. node1 is the master, and node2 asks to move a claim from itself to node3. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <sodium.h>

#include "peer/base/text.h"
#include "protocol/node/base/state.h"
#include "protocol/node/operations/operations_state.h"
#include "protocol/wire/migration.h"
#include "tests/unit/node_world.h"

#define MINUTE_MS UINT64_C(60000)

enum { MASTER, SOURCE, TARGET, HOSTS };

static struct world *world;
static enum task_kind hangs;
static char tasks[256];
static uint8_t data[MIGRATION_BYTES];
static size_t data_bytes;

static void note_task(struct world *w, size_t who, const struct action *a)
{
    static const char *const words[TASK_KIND_COUNT] = {[TASK_MOVE_STOP] = "stop",
                                                       [TASK_MOVE_COMMIT] = "commit",
                                                       [TASK_MOVE_ABORT] = "abort",
                                                       [TASK_MOVE_CLEAN] = "clean",
                                                       [TASK_MOVE_END] = "end"};
    if (a->kind != ACT_RUN || !a->step->task)
        return;
    w->slow = a->step->task == hangs ? a->step->kind : STEP_NONE;
    if (words[a->step->task])
        text_append(tasks, sizeof tasks, " ", "%s%zu", words[a->step->task], who + 1);
}

static void answer_task(struct world *w, size_t who, struct step_result *r)
{
    if (r->kind == STEP_MIGRATE) {
        r->blob = data;
        r->blob_bytes = data_bytes;
    }
}

static void send_order(enum operation_verb verb)
{
    const struct operation_order order = {verb, 1, OPERATION_MOVE, .data = data, .data_bytes = data_bytes};
    world_feed(world, SOURCE, &(struct node_event){.kind = EV_OPERATE, .request = 1, .operation = &order});
    world_run(world, MINUTE_MS);
}

static void start_move(enum task_kind hanging, bool restricted)
{
    const struct migration m = {1, "shop/db", "node3", "node2", {"0123456789ab"}, .volume_count = 1};
    data_bytes = schema_encode_into(&migration_schema, &m, data, sizeof data);
    hangs = hanging;
    tasks[0] = '\0';
    world = world_new(HOSTS, HOSTS);
    world->on_action = note_task;
    world->on_result = answer_task;
    world->peer[MASTER].cfg.role = ROLE_MASTER;
    world->peer[MASTER].cfg.console_set = restricted;
    for (size_t i = 0; i < HOSTS; i++)
        world_start(world, i);
    assert_true(world_run_ready(world, MINUTE_MS));
    send_order(ORDER_START);
}

/* The master restarts, and repeats the task that hung. */
static void lose_target(const char *meanwhile, const char *afterwards)
{
    hangs = TASK_NONE;
    tasks[0] = '\0';
    world_stop(world, TARGET);
    world_stop(world, MASTER);
    world_start(world, MASTER);
    world_run(world, 2 * MINUTE_MS);
    assert_string_equal(tasks, meanwhile);
    tasks[0] = '\0';
    world_start(world, TARGET);
    world_run(world, 2 * MINUTE_MS);
    assert_string_equal(tasks, afterwards);
    world_free(world);
}

static void test_pods_do_not_wait_for_a_dead_target(void **state)
{
    start_move(TASK_MOVE_STOP, false);
    lose_target("stop1 abort1 clean2", "clean3 end1");
}

static void test_a_verified_move_only_goes_forward(void **state)
{
    start_move(TASK_MOVE_COMMIT, false);
    send_order(ORDER_CANCEL);
    lose_target("commit1", "clean3 clean2 end1");
}

static void start_another_move(void)
{
    const struct operation_order order = {ORDER_START, 2, OPERATION_MOVE, .data = data,
                                          .data_bytes = data_bytes};
    world_feed(world, SOURCE, &(struct node_event){.kind = EV_OPERATE, .request = 2, .operation = &order});
    world_run(world, MINUTE_MS);
}

/* The new plan takes over none of the changes, which are about other volumes. */
static void test_a_stuck_cleanup_blocks_no_other_operation(void **state)
{
    start_move(TASK_MOVE_COMMIT, false);
    start_another_move();
    assert_int_equal(world->peer[SOURCE].reply_code, KPEER_ESTATE);
    hangs = TASK_NONE;
    world_stop(world, TARGET);
    world_stop(world, MASTER);
    world_start(world, MASTER);
    world_run(world, 2 * MINUTE_MS);
    assert_true(world->peer[MASTER].node->latest_plan->stuck);
    start_another_move();
    assert_int_equal(world->peer[SOURCE].reply_code, 0);
    assert_int_equal(world->peer[MASTER].node->latest_plan->id, 2);
    assert_int_equal(world->peer[MASTER].node->latest_plan->state, OPERATION_ENDED);
    world_free(world);
}

static void check_stuck_result(enum task_kind hanging, const char *expected)
{
    char result[ERR_TEXT_BYTES];
    start_move(hanging, false);
    hangs = TASK_NONE;
    world_stop(world, TARGET);
    world_stop(world, MASTER);
    world_start(world, MASTER);
    world_run(world, 2 * MINUTE_MS);
    assert_true(world->peer[SOURCE].node->latest_plan->stuck);
    node_operation_result(world->peer[SOURCE].node->latest_plan, result);
    assert_string_equal(result, expected);
    world_free(world);
}

static void test_a_stuck_cleanup_says_whether_the_claim_has_moved(void **state)
{
    check_stuck_result(TASK_MOVE_COMMIT, "claim shop/db is now on node3");
    check_stuck_result(TASK_MOVE_STOP, "");
}

static void test_a_move_does_not_block_the_restore_of_its_lost_master(void **state)
{
    start_move(TASK_MOVE_COMMIT, false);
    world_stop(world, MASTER);
    assert_true(operation_refuses(world->peer[SOURCE].node, 0));
    assert_false(operation_refuses_restore(world->peer[SOURCE].node, 0));
    world_free(world);
}

static void test_a_restored_master_does_not_continue_the_cleanup(void **state)
{
    start_move(TASK_MOVE_COMMIT, false);
    world_stop(world, MASTER);
    world_start(world, MASTER);
    world->peer[MASTER].node->operation->plan->succession++;
    tasks[0] = '\0';
    world_run(world, MINUTE_MS);
    assert_string_equal(tasks, "");
    assert_int_equal(world->peer[SOURCE].node->latest_plan->state, OPERATION_ENDED);
    assert_int_equal(world->peer[SOURCE].node->latest_plan->code, KPEER_ECANCELED);
    world_free(world);
}

static void test_a_skipped_commit_is_no_success(void **state)
{
    const struct operation_order order = {ORDER_CANCEL, 1, .options = OPTION_FORCE};
    start_move(TASK_MOVE_COMMIT, false);
    world_feed(world, SOURCE, &(struct node_event){.kind = EV_OPERATE, .request = 2, .operation = &order});
    world_run(world, MINUTE_MS);
    assert_int_equal(world->peer[SOURCE].node->latest_plan->state, OPERATION_ENDED);
    assert_int_equal(world->peer[SOURCE].node->latest_plan->code, KPEER_ECANCELED);
    world_free(world);
}

static void test_a_worker_needs_the_console_role(void **state)
{
    start_move(TASK_NONE, true);
    assert_int_equal(world->peer[SOURCE].reply_code, KPEER_EREFUSED);
    world_free(world);
}

static void test_a_plain_move_has_only_the_fields_of_the_last_release(void **state)
{
    enum { FIELDS = 16 };
    struct migration m = {1, "shop/db", .copy = {{"0123456789ab", "shop/db"}}, .full = {"node2"}};
    struct schema released = migration_schema;
    struct migration read;
    released.count = released.fields_max = FIELDS;
    data_bytes = schema_encode_into(&migration_schema, &m, data, sizeof data);
    assert_int_equal(schema_decode(&released, data, data_bytes, &read, NULL), 0);
    m.full_count = 1;
    data_bytes = schema_encode_into(&migration_schema, &m, data, sizeof data);
    assert_int_not_equal(schema_decode(&released, data, data_bytes, &read, NULL), 0);
    assert_int_equal(schema_decode(&migration_schema, data, data_bytes, &read, NULL), 0);
    assert_int_equal(read.copy_count, 0);
    assert_string_equal(read.full[0], "node2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pods_do_not_wait_for_a_dead_target),
        cmocka_unit_test(test_a_verified_move_only_goes_forward),
        cmocka_unit_test(test_a_stuck_cleanup_blocks_no_other_operation),
        cmocka_unit_test(test_a_plain_move_has_only_the_fields_of_the_last_release),
        cmocka_unit_test(test_a_stuck_cleanup_says_whether_the_claim_has_moved),
        cmocka_unit_test(test_a_move_does_not_block_the_restore_of_its_lost_master),
        cmocka_unit_test(test_a_restored_master_does_not_continue_the_cleanup),
        cmocka_unit_test(test_a_skipped_commit_is_no_success),
        cmocka_unit_test(test_a_worker_needs_the_console_role),
    };

    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
