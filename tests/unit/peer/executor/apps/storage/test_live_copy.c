/* The PersistentVolume decides which copy is live, whatever a move or a full disk has left on the host. */
#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/resource.h>

#include "peer/base/file.h"
#include "peer/executor/backup/restic/restic.h"
#include "tests/unit/volume_world.h"

#define TOKEN    "1234"
#define MARK(pv) TEXTF("%s" VOLUMES_MOVING, (pv).directory)

static struct pv create_volume(void)
{
    restart_master();
    return use_volume("a", "uid-1");
}

static void bind_elsewhere(struct pv pv)
{
    merge(pv.name, "{\"metadata\": {\"labels\": {\"kpeer/host\": \"node2\"}}}");
}

/* The only volume in this state. It lives as long as the report. */
static const json_t *find_state(const json_t *report, const char *state)
{
    const json_t *found = NULL;
    json_each (volume, json_object_get(report, "volumes")) {
        if (!jpath_is(volume, "state", state))
            continue;
        assert_null(found);
        found = volume;
    }
    assert_non_null(found);
    return found;
}

static void assert_released_copy(const char *content)
{
    json_auto_t *report = list_volumes();
    const json_t *copy = find_state(report, "released");
    assert_string_equal(jpath_text(copy, "claim"), "a/data");
    assert_string_equal(get_file(TEXTF("%s/file", jpath_text(copy, "path"))), content);
}

static size_t count_in_use(void)
{
    char claims[TEXT_BYTES];
    return volumes_in_use(in_root(VOLUMES_DIR), claims, sizeof claims);
}

/* The target of a move lost power after the rebind, and the cleanup was skipped. */
static void test_a_target_without_a_record_has_the_live_copy(void **state)
{
    struct pv pv = create_volume();
    assert_int_equal(unlink(in_root(VOLUMES_OWNERS)), 0);
    put_program(MARK(pv), TOKEN);
    assert_listed(pv, "bound");
    assert_int_equal(count_in_use(), 1);
    restart_master();
    assert_false(exists(MARK(pv)));
    assert_non_null(strstr(get_file(VOLUMES_OWNERS), "a/data uid-1 node1"));
    assert_listed(pv, "bound");
    assert_string_equal(policy_of(pv), "Delete");
}

static void test_a_source_that_missed_the_cleanup_releases_its_copy(void **state)
{
    struct pv pv = create_volume();
    put_program(MARK(pv), TOKEN);
    bind_elsewhere(pv);
    json_auto_t *before = json_deep_copy(find(pv.name));
    assert_listed(pv, "moving");
    restart_master();
    assert_false(exists(MARK(pv)));
    assert_false(exists(pv.directory)); /* so the claim can move back */
    assert_released_copy("a");
    assert_true(json_equal(find(pv.name), before));
}

static void test_the_copy_of_an_undone_move_gets_its_claim(void **state)
{
    struct pv pv = create_volume();
    assert_int_equal(unlink(in_root(VOLUMES_OWNERS)), 0);
    put_program(MARK(pv), TOKEN);
    assert_int_equal(mkdir(in_root(VOLUMES_DIR "/" VOLUMES_SCRATCH), S_IRWXU), 0);
    bind_elsewhere(pv);
    restart_master();
    assert_released_copy("a");
    assert_false(exists(VOLUMES_DIR "/" VOLUMES_SCRATCH));
}

/* As after `kpeer volumes restore` onto another host while this one was down. */
static void test_a_returning_host_releases_its_copy(void **state)
{
    struct pv pv = create_volume();
    bind_elsewhere(pv);
    assert_listed(pv, "released");
    restart_master();
    assert_released_copy("a");
    erase(pv.name); /* the claim was deleted: a new one of that name must not get the old copy */
    restart_master();
    assert_int_equal(count_offered("a", NULL), 0);
    assert_released_copy("a");
}

static void test_a_move_in_progress_keeps_its_marks(void **state)
{
    struct pv pv = create_volume();
    put_program(MARK(pv), TOKEN);
    assert_int_equal(mkdir(in_root(VOLUMES_DIR "/" VOLUMES_SCRATCH), S_IRWXU), 0);
    add_order(pv, TOKEN, "moved");
    bind_elsewhere(pv);
    restart_master();
    assert_true(exists(MARK(pv)) && exists(pv.file) && exists(VOLUMES_DIR "/" VOLUMES_SCRATCH));
    world.move_id = 0;
    restart_master();
    assert_null(find("kpeer-move"));
    assert_false(exists(MARK(pv)));
    assert_released_copy("a");
}

/* A backup that was taken during a move has its order, and the volume may have moved again since. */
static void test_an_outdated_order_moves_no_volume(void **state)
{
    struct pv pv = create_volume();
    add_order(pv, TOKEN, "committed");
    world.move_id = 0;
    restart_master();
    assert_null(find("kpeer-move"));
    assert_listed(pv, "bound");
    assert_string_equal(jpath_text(find(pv.name), "metadata.labels.kpeer/host"), "node1");
}

/* A restore lost power between its two renames. */
static void test_an_interrupted_exchange_is_finished(void **state)
{
    struct pv pv = create_volume();
    const char *copy = TEXTF(VOLUMES_DIR "/installing/%s", strchr(pv.name, '-') + 1);
    put_program(MARK(pv), TOKEN);
    assert_int_equal(file_make_dirs(in_root(copy), S_IRWXU, NULL), 0);
    put_program(TEXTF("%s/file", copy), "restored");
    restart_master();
    assert_string_equal(get_file(pv.file), "restored");
    assert_false(exists(VOLUMES_DIR "/installing"));
    assert_listed(pv, "bound");
    assert_released_copy("a");
}

static void test_a_record_that_cannot_be_written_hides_no_live_copy(void **state)
{
    struct pv pv = create_volume();
    struct rlimit before;
    assert_int_equal(unlink(in_root(VOLUMES_OWNERS)), 0);
    put_program(MARK(pv), TOKEN);
    struct step_result orders = {0};
    struct step_result report = {0};
    run_look(&report, true, &orders);
    run_host(&orders, &report);
    step_result_fini(&orders);
    run_look(&report, true, &orders);
    step_result_fini(&report);

    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    assert_true(signal(SIGXFSZ, SIG_IGN) != SIG_ERR);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){0, before.rlim_max}), 0);
    run_host(&orders, &report);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    step_result_fini(&orders);
    step_result_fini(&report);

    assert_non_null(strstr(world.told, "owners"));
    assert_listed(pv, "bound");
    assert_int_equal(count_in_use(), 1);
    restart_master();
    assert_false(exists(MARK(pv)));
}

static void test_no_deletion_is_advised_while_the_live_copy_is_not_seen(void **state)
{
    struct pv pv = create_volume();
    bind_elsewhere(pv);
    restart_master();
    json_auto_t *host_down = list_volumes();
    assert_true(json_is_null(jpath_at(find_state(host_down, "released"), "commands.remove")));
    assert_string_equal(jpath_text(host_down, "bindings.0.host"), "node2");

    merge(pv.name, "{\"metadata\": {\"labels\": {\"kpeer/host\": \"node1\"}}}"); /* an older backup */
    restart_master();
    json_auto_t *missing = list_volumes();
    const json_t *copy = find_state(missing, "released");
    assert_listed(pv, "missing");
    assert_true(json_is_null(jpath_at(copy, "commands.remove")));
    assert_string_equal(jpath_text(copy, "commands.restore"),
                        TEXTF("sudo kpeer volumes restore a/data --from %s", jpath_text(copy, "name")));

    erase(pv.name);
    restart_master();
    json_auto_t *unused = list_volumes();
    assert_true(json_is_string(jpath_at(find_state(unused, "released"), "commands.remove")));

    assert_int_equal(unlink(in_root(KUBE_ADMIN)), 0);
    json_auto_t *unknown = list_volumes();
    assert_true(json_is_null(json_object_get(unknown, "bindings")));
    assert_true(json_is_null(jpath_at(find_state(unknown, "released"), "commands.remove")));
}

static void test_only_an_interrupted_backup_loses_its_copies(void **state)
{
    create_volume();
    assert_int_equal(file_make_dirs(in_root(VOLUMES_BACKUP "/0"), S_IRWXU, NULL), 0);
    assert_int_equal(file_make_dirs(in_root(RESTIC_VOLUMES), S_IRWXU, NULL), 0);
    int lock = open(in_root(RESTIC_VOLUMES), O_RDONLY | O_CLOEXEC);
    assert_int_equal(flock(lock, LOCK_EX), 0);
    restart_master();
    assert_true(exists(VOLUMES_BACKUP));
    close(lock);
    restart_master();
    assert_false(exists(VOLUMES_BACKUP));
}

static void set_created(struct pv pv, const char *time)
{
    merge(pv.name, TEXTF("{\"metadata\": {\"creationTimestamp\": \"%s\"}}", time));
}

/* `created` is the time of the other host's PersistentVolume. */
static void check_which_copy_is_newer(const char *created, bool is_newer)
{
    struct pv pv = create_volume();
    set_created(pv, "2999-01-02T00:00:00Z"); /* so the pass does not decide: test_outdated.c has that */
    restart_master();
    bind_elsewhere(pv);
    set_created(pv, created);
    for (int pass = 0; pass < 2; pass++) {
        json_auto_t *report = list_volumes();
        assert_int_equal(jpath_flag(find_state(report, "released"), "is_newer"), is_newer);
        restart_master();
    }
    assert_int_equal(count_events("VolumeOutdated"), is_newer);

    merge(pv.name, "{\"metadata\": {\"labels\": {\"kpeer/host\": \"node1\"}}}"); /* so that it is listed */
    assert_int_equal(mkdir(in_root(pv.directory), S_IRWXU), 0);
    json_auto_t *report = list_volumes();
    assert_int_equal(json_is_string(jpath_at(find_state(report, "released"), "commands.restore")), is_newer);
    assert_int_equal(json_is_string(jpath_at(find_state(report, "released"), "commands.remove")), !is_newer);
}

static void test_a_backup_from_before_a_move_does_not_outdate_the_moved_copy(void **state)
{
    check_which_copy_is_newer("2999-01-01T00:00:00Z", true);
}

static void test_a_later_restore_does(void **state)
{
    check_which_copy_is_newer("2999-01-03T00:00:00Z", false);
}

static void test_each_claim_in_use_is_named_once(void **state)
{
    char claims[TEXT_BYTES];
    create_volume();
    use_volume("d", "uid-2");
    use_volume("b", "uid-3");
    use_volume("c", "uid-4");
    bind_elsewhere(use_volume("b", "uid-5"));
    restart_master();
    assert_int_equal(volumes_in_use(in_root(VOLUMES_DIR), claims, sizeof claims), 4);
    assert_string_equal(claims, "a/data, b/data, c/data, d/data");
    assert_int_equal(volumes_in_use(in_root(VOLUMES_DIR), claims, 32), 4);
    assert_string_equal(claims, "a/data, b/data and 2 more");
    json_auto_t *report = list_volumes();
    assert_string_equal(jpath_text(report, "bindings.4.claim"), "d/data");
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, open_world_with_spares, close_world)
    const struct CMUnitTest tests[] = {
        TEST(test_a_target_without_a_record_has_the_live_copy),
        TEST(test_a_source_that_missed_the_cleanup_releases_its_copy),
        TEST(test_the_copy_of_an_undone_move_gets_its_claim),
        TEST(test_a_returning_host_releases_its_copy),
        TEST(test_a_move_in_progress_keeps_its_marks),
        TEST(test_an_outdated_order_moves_no_volume),
        TEST(test_an_interrupted_exchange_is_finished),
        TEST(test_a_record_that_cannot_be_written_hides_no_live_copy),
        TEST(test_no_deletion_is_advised_while_the_live_copy_is_not_seen),
        TEST(test_a_backup_from_before_a_move_does_not_outdate_the_moved_copy),
        TEST(test_only_an_interrupted_backup_loses_its_copies),
        TEST(test_a_later_restore_does),
        TEST(test_each_claim_in_use_is_named_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
