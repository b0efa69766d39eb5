/* A master's part in a rollback. What needs a running etcd is tested by `lifecycle -k rollback`. */
#include "tests/unit/backup_world.h"

#include <sys/stat.h>

#include "peer/executor/backup/etcd/backup.h"
#include "peer/executor/backup/rollback/rollback.h"
#include "peer/executor/base/files.h"
#include "peer/executor/cluster/archive/keep.h"
#include "peer/executor/cluster/controlplane/component.h"

#define SEEN_OBJECTS "/state/executor/system-objects.json"
#define LIVE         ETCD_DATA "/member/data"

static const struct executor_staging checking = {.dry_run = true};

static int check_backup(const char *name)
{
    const struct step stage = {
        .id = 1, .kind = STEP_ROLLBACK_STAGE, .blob = (const uint8_t *)name, .blob_bytes = strlen(name) + 1};
    assert_int_equal(step_check(&stage, &err), 0);
    return rollback_stage(&ctx, &stage, &result, &err);
}

static void test_the_checks(void **state)
{
    take();
    put_file(LIVE, "new", S_IRWXU);
    assert_int_equal(check_backup("latest"), KPEER_EREFUSED); /* from an agent */
    cfg.staging = &checking;
    assert_int_equal(check_backup("latest"), 0);
    assert_int_equal(check_backup("20"), 0);
    assert_int_equal(check_backup("1999-01"), KPEER_ENOTFOUND);
    put_program("api", "echo '{\"data\": {\"ClusterConfiguration\": \"kubernetesVersion: v1.21.0\"}}'");
    assert_int_equal(check_backup("latest"), KPEER_EREFUSED);
    assert_string_equal(err.text, "the backup is from Kubernetes 1.20, but the cluster runs 1.21");
}

static void test_a_dry_run_adopts_nothing(void **state)
{
    take();
    assert_int_equal(remove(in_root("/etc/kubernetes/admin.conf")), 0);
    cfg.staging = &checking;
    assert_int_equal(recovery_open(&ctx, &step, &result, &err), 0);
    assert_false(files_exists(&ctx, "/state/executor/adopted"));
}

static void test_the_chosen_backup_is_not_pruned(void **state)
{
    char path[PATH_MAX];
    cfg.backup_keep = 1;
    take();
    struct step_backup chosen = result.backup;
    assert_int_equal(keep_pin(&ctx, &chosen, &err), 0);
    take();
    assert_int_equal(keep_find(&ctx, &chosen, path, &err), 0);
    assert_int_equal(keep_pin(&ctx, NULL, &err), 0);
    keep_prune(&ctx);
    assert_int_equal(keep_find(&ctx, &chosen, path, &err), KPEER_ENOTFOUND);
}

static void run_twice(enum task_kind task, int code, const char *data)
{
    step.task = task;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(rollback_task(&ctx, &step, &result, &err), code);
        step_result_fini(&result);
        assert_string_equal(get_file(LIVE), data);
    }
}

static void swap_data(void)
{
    static const char manifest[] = "spec: {containers: [{command: [program]}]}";
    make_plane();
    put_file(COMPONENT_MANIFEST(COMPONENT_ETCD), manifest, S_IRWXU);
    put_file(COMPONENT_MANIFEST(COMPONENT_API), manifest, S_IRWXU);
    put_file("/proc/7/cmdline", "", S_IRWXU);
    put("/proc/7/cmdline", "program", sizeof "program", S_IRWXU);
    put_file(LIVE, "new", S_IRWXU);
    put_file(SEEN_OBJECTS, "{}", S_IRWXU);
    run_twice(TASK_ROLLBACK_SWAP, KPEER_ESTATE, "new");
    put_file(ROLLBACK_DIR "/order.json", "{}", S_IRWXU);
    put_file(ROLLBACK_DIR "/unpacked/data", "old", S_IRWXU);
    run_twice(TASK_ROLLBACK_SWAP, 0, "old");
    assert_false(files_exists(&ctx, COMPONENT_MANIFEST(COMPONENT_API)));
}

static void test_a_host_without_crictl_refuses_at_the_first_check(void **state)
{
    const struct step check = {.task = TASK_ROLLBACK_CHECK};
    struct step_result answer = {0};
    struct err why = {0};

    snprintf(cfg.tools[TOOL_CRICTL], sizeof cfg.tools[TOOL_CRICTL], "/absent/crictl");
    assert_int_equal(rollback_task(&ctx, &check, &answer, &why), KPEER_EREFUSED);
    assert_non_null(strstr(why.hint, "kpeer preflight --fix"));
    free(answer.blob);
}

static void test_a_swap_is_reverted(void **state)
{
    swap_data();
    run_twice(TASK_ROLLBACK_REVERT, 0, "new");
    run_twice(TASK_ROLLBACK_START, 0, "new");
    assert_true(files_exists(&ctx, SEEN_OBJECTS));
    assert_true(files_exists(&ctx, COMPONENT_MANIFEST(COMPONENT_API)));
}

static void test_late_tasks_change_no_served_data(void **state)
{
    swap_data();
    run_twice(TASK_ROLLBACK_START, 0, "old");
    assert_false(files_exists(&ctx, SEEN_OBJECTS));
    run_twice(TASK_ROLLBACK_REVERT, 0, "old");
    run_twice(TASK_ROLLBACK_SWAP, KPEER_ESTATE, "old");
    assert_string_equal(get_file(ROLLBACK_DIR "/replaced/data"), "new");
}

/* The backup has it for the claim with the UID a, and with the policy Delete. */
static bool is_retained(const char *owner, const char *policy)
{
    json_auto_t *saved = json_pack("{s:[{s:{s:s},s:{s:{s:s},s:s}}]}", "volumes", "metadata", "name", "disk",
                                   "spec", "claimRef", "uid", owner, "persistentVolumeReclaimPolicy", policy);
    put_program("api", "echo '{\"items\": [], \"spec\": {\"claimRef\": {\"uid\": \"a\"}}}'");
    put_file("/calls", "", S_IRWXU);
    assert_int_equal(rollback_settle(&ctx, saved, &err), 0);
    return strstr(get_file("/calls"), "Retain") != NULL;
}

static void test_an_older_volume_deletes_no_data(void **state)
{
    make_plane();
    assert_false(is_retained("a", "Delete"));
    assert_true(is_retained("a", "Retain"));
    assert_true(is_retained("b", "Delete"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_checks, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_dry_run_adopts_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_chosen_backup_is_not_pruned, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_host_without_crictl_refuses_at_the_first_check, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_swap_is_reverted, setup, teardown),
        cmocka_unit_test_setup_teardown(test_late_tasks_change_no_served_data, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_older_volume_deletes_no_data, setup, teardown),
    };
    return cmocka_run_group_tests(tests, setup_all, teardown_all);
}
