/* Scheduled backups to the repository. node1 is the master, and both workers have volumes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/backup/backup.h"
#include "protocol/node/backup/backup_state.h"
#include "protocol/node/backup/repository.h"
#include "protocol/node/base/state.h"
#include "protocol/node/operations/operations_state.h"
#include "peer/base/text.h"
#include "tests/unit/node_world.h"

#define MINUTE_MS UINT64_C(60000)
#define HOSTS     3

static struct world *world;
static char results[256], hosts[64], report[] = "{\"claims\":[]}", saved[] = "{}";
static char builtin_hosts[] = "[{\"node2\":true}]";
static char verdict[] = "{\"damage\":\"rot\"}";
static unsigned cancels, runs[STEP_KIND_COUNT];
static int failure, etcd_failure;
static enum backup_pass pass;
static char final_report[] = "{\"copies\":[]}", passes[256];

static void note_action(struct world *w, size_t who, const struct action *a)
{
    cancels += a->kind == ACT_CANCEL && who == 1;
    if (a->kind == ACT_RUN)
        runs[a->step->kind]++;
    if (a->kind == ACT_RUN && (a->step->kind == STEP_REPOSITORY_BEGIN || a->step->kind == STEP_COPIES_END)) {
        pass = a->step->pass;
        text_append(passes, sizeof passes, " ", "%s:%d", a->step->kind == STEP_COPIES_END ? "copy" : "open",
                    (int)pass);
    }
    if (a->kind == ACT_RUN && a->step->kind == STEP_REPOSITORY_END)
        snprintf(results, sizeof results, "%.*s", (int)a->step->blob_bytes, a->step->blob);
}

static void answer_step(struct world *w, size_t who, struct step_result *r)
{
    char *text = r->kind == STEP_REPOSITORY_BEGIN  ? hosts
                 : r->kind == STEP_REPOSITORY_SAVE ? saved
                 : r->kind == STEP_REPOSITORY_END  ? report
                                                   : NULL;
    if (r->kind == STEP_REPOSITORY_BEGIN && pass == PASS_BUILTIN)
        text = builtin_hosts;
    if (r->kind == STEP_COPIES_END && pass == PASS_BUILTIN)
        text = final_report;
    if (r->kind == STEP_BACKUP && (r->code = etcd_failure) != 0)
        strcpy(r->text, "no snapshot");
    if (w->peer[who].node->operation->task.kind == TASK_POWER_CHECK &&
        w->peer[who].node->operation->task.step == r->id) {
        static uint8_t checked[TASK_RESULT_BYTES];
        r->blob = checked;
        r->blob_bytes =
            schema_encode_into(&task_result_schema, &(struct task_result){0}, checked, sizeof checked);
    }
    if (r->kind == STEP_REPOSITORY_CHECK) {
        r->blob = (uint8_t *)verdict;
        r->blob_bytes = strlen(verdict);
        strcpy(r->text, "rot");
    }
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
    memset(runs, 0, sizeof runs);
    etcd_failure = 0;
    results[0] = 0;
    passes[0] = 0;
    cancels = 0;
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
    assert_int_equal(master->operation->plan->state, OPERATION_RUNNING);
    assert_null(operation_active(master));
    cancels = 0;
    world_feed(world, 2, &(struct node_event){.kind = EV_OPERATE, .request = 1, .operation = &order});
    world_run(world, 2 * MINUTE_MS);
    assert_int_equal(cancels, 1);
    assert_int_equal(operation_active(master)->id, order.id);
}

static const struct operation_plan *start_operation(enum operation_kind kind, uint32_t options)
{
    static uint32_t id;
    const struct operation_order order = {ORDER_START, id += 2, kind, .options = options};

    world_feed(world, 2, &(struct node_event){.kind = EV_OPERATE, .request = 1, .operation = &order});
    world_run(world, 4000);
    const struct operation_plan *plan = world->peer[2].node->operation->plan;
    assert_int_equal(plan->id, id);
    return plan;
}

static void test_a_member_that_missed_a_backup_asks_the_master(void **state)
{
    world->peer[0].node->cfg.backup_ms = 0;
    world_stop(world, 1);
    world_run(world, MINUTE_MS);
    assert_int_equal(start_operation(OPERATION_BACKUP, 0)->state, OPERATION_ENDED);
    start_operation(OPERATION_POWEROFF, OPTION_DRY_RUN);
    world_start(world, 1);
    world_run(world, MINUTE_MS / 4);
    const struct repository_status status = node_repository(world->peer[1].node);
    assert_int_equal(status.report_bytes, strlen(report));
    assert_memory_equal(status.report, report, strlen(report));
}

static void test_every_member_remembers_damage(void **state)
{
    assert_string_equal(start_operation(OPERATION_CHECK_BACKUPS, 0)->error, "the repository is damaged: rot");
    world_stop(world, 1);
    world_start(world, 1);
    const struct repository_status status = node_repository(world->peer[1].node);
    assert_string_equal(status.verdict, verdict);
    assert_int_equal(world->peer[1].node->latest_plan->reason.kind, REASON_DAMAGED);
}

static void test_a_builtin_backup_counts_once_it_is_copied(void **state)
{
    world->peer[0].node->cfg.backup_ms = 0;
    strcpy(hosts, "[]");
    world->slow = STEP_COPIES_SYNC;
    const struct operation_plan *plan = start_operation(OPERATION_BACKUP, OPTION_GATHER | OPTION_BUILTIN);
    assert_int_equal(runs[STEP_REPOSITORY_END], 1);
    assert_null(node_repository(world->peer[2].node).report);
    assert_int_equal(plan->state, OPERATION_RUNNING);
}

static void test_the_master_gathers_before_a_builtin_backup(void **state)
{
    world->peer[0].node->cfg.backup_ms = 0;
    strcpy(hosts, "[]");
    world_stop(world, 1);
    world_run(world, MINUTE_MS);
    start_operation(OPERATION_BACKUP, 0);
    world_run(world, MINUTE_MS / 4);
    assert_string_equal(passes, "open:0 copy:1 open:3 copy:3");
    assert_int_equal(runs[STEP_COPIES_SYNC], 2 * (HOSTS - 1));
    assert_int_equal(runs[STEP_COPIES_RETIRE], 0);
    assert_memory_equal(node_repository(world->peer[2].node).report, final_report, strlen(final_report));

    assert_int_equal(start_operation(OPERATION_BACKUP, OPTION_RESCUE)->state, OPERATION_ENDED);
    assert_string_equal(passes, "open:0 copy:1 open:3 copy:3 copy:2");
    assert_memory_equal(node_repository(world->peer[2].node).report, final_report, strlen(final_report));

    strcpy(hosts, "{}");
    start_operation(OPERATION_BACKUP, 0);
    assert_int_equal(runs[STEP_COPIES_RETIRE], HOSTS - 1);
}

static void test_a_reason_reaches_every_member(void **state)
{
    struct step_result result = {
        .code = KPEER_EIO, .text = "reworded", .reason = {REASON_UNREADABLE, "shop/db"}};

    world->slow = STEP_REPOSITORY_CHECK;
    start_operation(OPERATION_CHECK_BACKUPS, 0);
    result.id = world->slow_step;
    result.kind = world->slow;
    world_feed(world, 0, &(struct node_event){.kind = EV_STEP_DONE, .result = &result});
    world_run(world, 4000);
    assert_int_equal(world->peer[1].node->latest_plan->reason.kind, REASON_UNREADABLE);
    assert_string_equal(world->peer[1].node->latest_plan->reason.subject, "shop/db");
}

static void test_a_new_repository_waits_for_a_new_backup_of_etcd(void **state)
{
    struct node *master = world->peer[0].node;

    master->cfg.repository = false;
    master->cfg.backup_ms = 60 * MINUTE_MS;
    world_run(world, 8 * MINUTE_MS);
    master->cfg.repository = true;
    part_backup.settings_changed(master, "backup.repository");
    world_run(world, MINUTE_MS / 2);
    assert_int_equal(runs[STEP_REPOSITORY_BEGIN], 0);
    world_run(world, MINUTE_MS);
    assert_int_equal(runs[STEP_REPOSITORY_BEGIN], 1);
}

static void test_the_master_completes_a_backup_without_the_command(void **state)
{
    world->peer[0].node->cfg.backup_ms = 0;
    for (uint32_t host = 0; host < HOSTS; host++) {
        etcd_failure = host == 2 ? KPEER_EIO : 0;
        world_feed(world, host, &(struct node_event){.kind = EV_BACKUP, .request = 1, .plan = 7 + host});
        world_run(world, MINUTE_MS / 4);
        assert_int_equal(runs[STEP_BACKUP], host + 1);
        assert_int_equal(runs[STEP_REPOSITORY_END], host + 1);
        assert_int_equal(world->peer[host].node->latest_plan->id, 7 + host);
    }
    strcpy(hosts, "{}");
    assert_int_equal(start_operation(OPERATION_BACKUP, 0)->state, OPERATION_ENDED);
    assert_int_equal(runs[STEP_REPOSITORY_PRUNE], HOSTS);
}

static void test_a_refused_upload_follows_later(void **state)
{
    world->peer[0].node->cfg.backup_ms = 0;
    start_operation(OPERATION_CHECK_BACKUPS, OPTION_ASK);
    world_feed(world, 0, &(struct node_event){.kind = EV_BACKUP, .request = 1, .plan = 7});
    world_run(world, MINUTE_MS);
    assert_int_equal(runs[STEP_REPOSITORY_END], 0);
    world_run(world, 6 * MINUTE_MS);
    assert_int_equal(runs[STEP_REPOSITORY_END], 1);
}

static void begin_upload(void)
{
    strcpy(hosts, "[{\"node2\":true}]");
    world->peer[0].node->cfg.backup_ms = 60 * MINUTE_MS;
    world->slow = STEP_REPOSITORY_SAVE;
    world_run(world, 8 * MINUTE_MS);
    assert_int_equal(runs[STEP_REPOSITORY_SAVE], 1);
}

static void end_upload(int code)
{
    const struct step_result result = {.id = world->slow_step,
                                       .kind = STEP_REPOSITORY_SAVE,
                                       .code = code,
                                       .text = "stopped",
                                       .blob = (uint8_t *)saved,
                                       .blob_bytes = strlen(saved)};

    world_feed(world, 1, &(struct node_event){.kind = EV_STEP_DONE, .result = &result});
    world_run(world, MINUTE_MS);
}

static void test_a_backup_continues_beside_dry_runs(void **state)
{
    begin_upload();
    for (unsigned i = 0; i < 3; i++) {
        world_run(world, i % 2 * MINUTE_MS);
        const struct operation_plan *plan = start_operation(OPERATION_POWEROFF, OPTION_DRY_RUN);
        assert_true(plan->state == OPERATION_ENDED && plan->code == 0);
    }
    end_upload(0);
    assert_non_null(strstr(results, "\nnode2 {}"));
    assert_int_equal(runs[STEP_REPOSITORY_SAVE], 1);
    assert_int_equal(runs[STEP_REPOSITORY_SERVE], 1);
    assert_int_equal(cancels, 0);
}

static void test_a_backup_starts_again_after_an_operation(void **state)
{
    begin_upload();
    start_operation(OPERATION_POWEROFF, OPTION_DRY_RUN);
    start_operation(OPERATION_REBOOT, OPTION_NEEDED);
    world_run(world, MINUTE_MS);
    assert_int_equal(cancels, 1);
    assert_int_equal(runs[STEP_REPOSITORY_SAVE], 2);
}

static void test_an_agent_that_stops_fails_only_its_own_claims(void **state)
{
    begin_upload();
    end_upload(KPEER_ECANCELED);
    assert_non_null(strstr(results, "\nnode2 stopped"));
}

static void test_nothing_waits_for_the_backup_of_etcd(void **state)
{
    etcd_failure = KPEER_EIO;
    world->peer[0].node->cfg.backup_ms = 60 * MINUTE_MS;
    world_run(world, 90 * MINUTE_MS);
    assert_int_equal(runs[STEP_REPOSITORY_END], 2);
    assert_string_equal(world->peer[0].node->backup->error, "no snapshot");

    const struct operation_plan *plan = start_operation(OPERATION_POWEROFF, 0);
    assert_string_equal(plan->notes, "node1: the backup failed: no snapshot");
    assert_true(plan->code == 0 && plan->host[HOSTS - 1].finished);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_refused_upload_follows_later, start_cluster, stop_cluster),
        cmocka_unit_test_setup_teardown(test_a_builtin_backup_counts_once_it_is_copied, start_cluster,
                                        stop_cluster),
        cmocka_unit_test_setup_teardown(test_the_master_gathers_before_a_builtin_backup, start_cluster,
                                        stop_cluster),
        cmocka_unit_test_setup_teardown(test_a_reason_reaches_every_member, start_cluster, stop_cluster),
        cmocka_unit_test_setup_teardown(test_the_master_completes_a_backup_without_the_command, start_cluster,
                                        stop_cluster),
        cmocka_unit_test_setup_teardown(test_every_member_keeps_the_last_report, start_cluster, stop_cluster),
        cmocka_unit_test_setup_teardown(test_a_member_that_missed_a_backup_asks_the_master, start_cluster,
                                        stop_cluster),
        cmocka_unit_test_setup_teardown(test_every_member_remembers_damage, start_cluster, stop_cluster),
        cmocka_unit_test_setup_teardown(test_a_new_repository_waits_for_a_new_backup_of_etcd, start_cluster,
                                        stop_cluster),
        cmocka_unit_test_setup_teardown(test_a_scheduled_backup_gives_way, start_cluster, stop_cluster),
        cmocka_unit_test_setup_teardown(test_a_backup_continues_beside_dry_runs, start_cluster, stop_cluster),
        cmocka_unit_test_setup_teardown(test_a_backup_starts_again_after_an_operation, start_cluster,
                                        stop_cluster),
        cmocka_unit_test_setup_teardown(test_an_agent_that_stops_fails_only_its_own_claims, start_cluster,
                                        stop_cluster),
        cmocka_unit_test_setup_teardown(test_nothing_waits_for_the_backup_of_etcd, start_cluster,
                                        stop_cluster),
    };

    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
