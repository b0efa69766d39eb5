/* Scheduled backups to the repository. node1 is the master, and both workers have volumes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/state.h"
#include "tests/unit/node_world.h"

#define MINUTE_MS UINT64_C(60000)
#define HOSTS     3

static struct world *world;
static char results[256], hosts[64], report[] = "{\"claims\":[]}", saved[] = "{}";
static unsigned cancels;
static int failure;

static void note_action(struct world *w, size_t who, const struct action *a)
{
    cancels += a->kind == ACT_CANCEL && who == 1;
    if (a->kind == ACT_RUN && a->step->kind == STEP_REPOSITORY_END)
        snprintf(results, sizeof results, "%.*s", (int)a->step->blob_bytes, a->step->blob);
}

static void answer_step(struct world *w, size_t who, struct step_result *r)
{
    char *text = r->kind == STEP_REPOSITORY_BEGIN  ? hosts
                 : r->kind == STEP_REPOSITORY_SAVE ? saved
                 : r->kind == STEP_REPOSITORY_END  ? report
                                                   : NULL;
    if (!text)
        return;
    r->blob = (uint8_t *)text;
    r->blob_bytes = strlen(text);
    r->code = failure;
    strcpy(r->text, failure ? "unreachable" : "");
}

static int start_cluster(void **state)
{
    strcpy(hosts, "[{\"node2\":true,\"node3\":true}]");
    world = world_new(HOSTS, HOSTS);
    world->on_action = note_action;
    world->on_result = answer_step;
    world->peer[0].cfg.role = ROLE_MASTER;
    world->peer[0].cfg.repository = world->peer[0].cfg.upkeep = true;
    world->peer[0].cfg.backup_ms = MINUTE_MS;
    for (size_t i = 0; i < HOSTS; i++)
        world_start(world, i);
    return !world_run_ready(world, MINUTE_MS);
}

static int stop_cluster(void **state)
{
    world_free(world);
    return 0;
}

static void test_every_member_keeps_the_last_report(void **state)
{
    world_stop(world, 2);
    world_run(world, 6 * MINUTE_MS);
    assert_string_equal(strchr(results, '\n'), "\nnode3 it is down\nnode2 {}");
    failure = KPEER_EIO;
    world_run(world, 2 * MINUTE_MS);
    world_stop(world, 1);
    world_start(world, 1);
    struct repository_status status = node_repository(world->peer[1].node);
    assert_memory_equal(status.report, report, strlen(report));
    assert_string_equal(status.error, "node1: unreachable");

    failure = 0;
    strcpy(hosts, "{}");
    world_run(world, 2 * MINUTE_MS);
    status = node_repository(world->peer[1].node);
    assert_false(status.report || status.error[0]);
}

static void test_a_scheduled_backup_gives_way(void **state)
{
    const struct operation_order order = {ORDER_START, 2, .kind = OPERATION_BACKUP};
    struct node *master = world->peer[0].node;

    world->slow = STEP_REPOSITORY_SAVE;
    world_run(world, 6 * MINUTE_MS);
    assert_int_equal(master->operation.plan->state, OPERATION_RUNNING);
    assert_null(operation_active(master));
    cancels = 0;
    world_feed(world, 2, &(struct node_event){.kind = EV_OPERATE, .request = 1, .operation = &order});
    world_run(world, 2 * MINUTE_MS);
    assert_int_equal(cancels, 1);
    assert_int_equal(operation_active(master)->id, order.id);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_every_member_keeps_the_last_report, start_cluster, stop_cluster),
        cmocka_unit_test_setup_teardown(test_a_scheduled_backup_gives_way, start_cluster, stop_cluster),
    };

    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
