/* The data of a deleted claim is kept for a while, and gives way when its disk needs the room. */
#include <time.h>

#include "peer/base/backup_name.h"
#include "peer/base/file.h"
#include "peer/executor/apps/storage/deleted_claims.h"
#include "peer/executor/apps/storage/volume_expiry.h"
#include "tests/unit/volume_world.h"

#define WRAP(name) __typeof__(name) fake_##name __asm__("__wrap_" #name)

enum { DAY_S = 86400, WEEK_S = 7 * DAY_S, MS = 1000, COMFORTABLE = 1 << 20, RESERVE = COMFORTABLE / 4 * 3 };

static uint64_t available;

WRAP(volume_disk_room);
struct volume_room fake_volume_disk_room(const struct exec_ctx *ctx)
{
    return (struct volume_room){.available = available, .reserve = RESERVE, .comfortable = COMFORTABLE};
}

static int open_keeping_world(void **state)
{
    open_world_with_spares(state);
    world.cfg.keep_deleted_ms = WEEK_S * MS;
    available = COMFORTABLE;
    restart_master();
    return 0;
}

static struct pv write_and_delete(const char *space, int64_t age_s)
{
    struct pv pv = use_volume(space, TEXTF("uid-%s", space));
    cleanup_volume_store struct volume_store store = {.fd = -1};
    delete_claim(pv);
    settle();
    assert_int_equal(volumes_open(&store, in_root(VOLUMES_DIR), NULL), 0);
    volume_find(&store.records, strchr(pv.name, '-') + 1)->deleted_s -= (uint64_t)age_s;
    assert_int_equal(volumes_save(&store, NULL), 0);
    return pv;
}

static void test_the_data_outlives_its_volume(void **state)
{
    char claims[TEXT_BYTES];
    struct pv pv = write_and_delete("a", 0);
    restart_master();
    assert_null(find(pv.name));
    assert_string_equal(get_file(pv.file), "a");
    assert_int_equal(count_offered("a", NULL), 0); /* a new claim of that name starts empty */
    assert_int_equal(volumes_in_use(in_root(VOLUMES_DIR), claims, sizeof claims), 0);
    json_auto_t *report = list_volumes();
    const json_t *row = jpath_find(json_object_get(report, "volumes"), "name", pv.name);
    assert_string_equal(jpath_text(row, "state"), "deleted");
    assert_in_range(backup_name_time(jpath_text(row, "expires")) - time(NULL), WEEK_S - DAY_S, WEEK_S);
    assert_true(json_is_null(jpath_at(row, "commands.remove")));
    assert_non_null(strstr(jpath_text(row, "commands.restore"), "restore a/data"));
}

static void test_it_expires_without_a_master(void **state)
{
    struct pv young = write_and_delete("a", WEEK_S - DAY_S);
    struct pv old = write_and_delete("b", WEEK_S);
    volume_expiry_check(&world.ctx);
    assert_true(exists(young.file));
    assert_false(exists(old.directory) || exists(TEXTF("%s" VOLUMES_TRASH, old.directory)));
    assert_null(strstr(get_file(VOLUMES_OWNERS), "b/data"));
    world.cfg.keep_deleted_ms = DAY_S * MS;
    volume_expiry_check(&world.ctx);
    assert_false(exists(young.directory));
}

static void test_the_oldest_gives_way_and_nothing_else(void **state)
{
    struct pv bound = use_volume("c", "uid-c");
    struct pv retained = use_volume("d", "uid-d");
    set_policy(retained, "Retain");
    delete_claim(retained);
    struct pv young = write_and_delete("a", 0);
    struct pv old = write_and_delete("b", DAY_S);
    available = COMFORTABLE - 1;
    volume_expiry_check(&world.ctx);
    assert_false(exists(old.directory));
    assert_true(exists(young.file));
    available = 0;
    volume_expiry_check(&world.ctx);
    assert_false(exists(young.directory));
    assert_true(exists(bound.file) && exists(retained.file));
}

static void test_data_that_is_too_small_to_help_stays(void **state)
{
    static char bulk[COMFORTABLE / 8];
    struct pv small = write_and_delete("a", DAY_S);
    struct pv large = write_and_delete("b", 0);
    memset(bulk, 'x', sizeof bulk - 1);
    put_program(large.file, bulk);
    available = RESERVE / 2;
    volume_expiry_check(&world.ctx);
    assert_false(exists(large.directory));
    assert_true(exists(small.file));
    available = RESERVE + 1; /* now it decides whether pods are evicted */
    volume_expiry_check(&world.ctx);
    assert_false(exists(small.directory));
}

static void test_deleting_a_claim_frees_a_full_disk_at_once(void **state)
{
    struct pv pv = use_volume("a", "uid-1");
    available = 0;
    delete_claim(pv);
    settle();
    assert_false(exists(pv.directory));
    assert_null(find(pv.name));
}

static void test_a_rollback_brings_it_back(void **state)
{
    struct pv pv = use_volume("a", "uid-1");
    json_t *backup = back_up();
    delete_claim(pv);
    settle();
    roll_back(backup);
    assert_listed(pv, "bound");
    restart_master();
    available = 0;
    volume_expiry_check(&world.ctx);
    assert_string_equal(get_file(pv.file), "a");
    assert_int_equal(count_events("VolumeMissing"), 0);
    assert_string_equal(policy_of(pv), "Delete");
}

/* The operation ended before the host had a record for the new claim. */
static void test_an_interrupted_restore_keeps_its_volume_and_policy(void **state)
{
    struct pv pv = offered_to("");
    json_t *restored = json_deep_copy(find(pv.name));
    write_and_delete("a", 0);
    json_array_append_new(world.objects, restored);
    merge(pv.name, "{\"spec\": {\"claimRef\": {\"namespace\": \"a\", \"name\": \"data\"}}}");
    restart_master();
    assert_non_null(find(pv.name));
    bind_claim(pv, "a", "uid-2");
    settle();
    assert_string_equal(policy_of(pv), "Delete");
    assert_null(strstr(get_file(VOLUMES_OWNERS), "deleted="));
    assert_string_equal(get_file(pv.file), "a");
}

static void test_data_in_use_does_not_expire(void **state)
{
    struct pv mounted = write_and_delete("a", 0);
    struct pv marked = write_and_delete("b", 0);
    put_program("/proc/1/mountinfo", TEXTF(ROOT_MOUNT "9 22 8:1 %s /pod rw\n", mounted.directory));
    put_program(TEXTF("%s" VOLUMES_MOVING, marked.directory), "1234");
    available = 0;
    volume_expiry_check(&world.ctx);
    assert_true(exists(mounted.file) && exists(marked.file));
}

static void test_scratch_data_is_not_kept(void **state)
{
    struct pv test = use_volume("kpeer-system", "uid-1");
    struct pv ephemeral = use_volume("a", "uid-2");
    struct pv empty = use_volume("b", "uid-3");
    json_array_append_new(world.objects, json_pack("{s:s,s:{s:s,s:s,s:s,s:[{s:s}]},s:{s:s}}", "kind",
                                                   "PersistentVolumeClaim", "metadata", "name", "data",
                                                   "namespace", "a", "uid", "uid-2", "ownerReferences",
                                                   "kind", "Pod", "spec", "volumeName", ephemeral.name));
    assert_int_equal(unlink(in_root(empty.file)), 0);
    settle();
    erase("data");
    delete_claim(test);
    delete_claim(ephemeral);
    delete_claim(empty);
    settle();
    assert_false(exists(test.directory) || exists(ephemeral.directory) || exists(empty.directory));
}

static void test_the_claim_is_remembered(void **state)
{
    struct pv pv = use_volume("a", "uid-1");
    json_auto_t *found = NULL;
    struct err err = {0};
    json_array_append_new(world.objects,
                          json_pack("{s:s,s:{s:s,s:s,s:s,s:{s:s,s:s}},s:{s:s,s:[s]}}", "kind",
                                    "PersistentVolumeClaim", "metadata", "name", "data", "namespace", "a",
                                    "uid", "uid-1", "annotations", "meta.helm.sh/release-name", "shop",
                                    "pv.kubernetes.io/bind-completed", "yes", "spec", "volumeName", pv.name,
                                    "accessModes", "ReadWriteOncePod"));
    settle();
    erase("data");
    json_auto_t *volume = json_incref(find(pv.name));
    delete_claim(pv);
    settle();
    write_and_delete("b", 0);
    assert_int_equal(deleted_claims_find(&world.ctx, strchr(pv.name, '-') + 1, &found, &err), 0);
    assert_string_equal(jpath_text(found, "uid"), "uid-1");
    assert_string_equal(jpath_text(found, "manifest.spec.accessModes.0"), "ReadWriteOncePod");
    const json_t *annotations = jpath_at(found, "manifest.metadata.annotations");
    assert_int_equal(json_object_size(annotations), 1);
    assert_non_null(json_object_get(annotations, "meta.helm.sh/release-name"));

    /* The restored claim has the same volume, and is deleted again. */
    json_array_append_new(world.objects, json_incref(volume));
    merge(pv.name, "{\"metadata\": {\"annotations\": {\"kpeer/claim\": \"{\\\"uid\\\": \\\"uid-2\\\"}\"}}}");
    settle();
    json_auto_t *again = NULL;
    assert_null(find(pv.name));
    assert_int_equal(deleted_claims_find(&world.ctx, strchr(pv.name, '-') + 1, &again, &err), 0);
    assert_string_equal(jpath_text(again, "uid"), "uid-2");
}

static void test_many_deleted_claims_hide_no_other_volume(void **state)
{
    enum { DELETED = 900 };
    struct pv bound = use_volume("a", "uid-1");
    struct volume_store store = {.fd = -1};
    assert_int_equal(volumes_open(&store, in_root(VOLUMES_DIR), NULL), 0);
    for (unsigned i = 0; i < DELETED; i++) {
        struct volume v = {.flags = VOLUME_RELEASED, .deleted_s = (uint64_t)time(NULL) - i};
        text_format(v.id, sizeof v.id, "%012u", i);
        text_format(v.claim, sizeof v.claim, "continuous-integration/workspace-of-build-%u", i);
        assert_int_equal(mkdirat(store.fd, v.id, S_IRWXU), 0);
        put_program(TEXTF(VOLUMES_DIR "/%s/file", v.id), "x");
        assert_non_null(volume_add(&store.records, &v));
    }
    assert_int_equal(volumes_save(&store, NULL), 0);
    volumes_close(&store);
    restart_master();
    assert_int_equal(count_offered("", NULL), 3);
    json_auto_t *report = list_volumes();
    const json_t *volumes = json_object_get(report, "volumes");
    assert_string_equal(jpath_text(report, "hosts.0.state"), "listed");
    assert_true(jpath_number(report, "hosts.0.unlisted") > 0);
    assert_non_null(jpath_find(volumes, "name", "local-000000000000"));
    assert_string_equal(jpath_text(jpath_find(volumes, "name", bound.name), "state"), "bound");
    assert_string_equal(jpath_text(report, "bindings.0.name"), bound.name);
}

static void test_a_slow_removal_is_continued(void **state)
{
    struct pv pv = write_and_delete("a", 0);
    const char *trash = TEXTF("%s" VOLUMES_TRASH, pv.directory);
    put_program(TEXTF("%s/other", pv.directory), "a");
    assert_int_equal(rename(TEXTF("%s%s", root, pv.directory), in_root(trash)), 0);
    assert_int_equal(file_remove_tree_until(in_root(trash), 1, NULL), KPEER_ETIMEOUT);
    assert_true(exists(trash));
    volume_expiry_check(&world.ctx);
    assert_false(exists(trash));
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, open_keeping_world, close_world)
    const struct CMUnitTest tests[] = {
        TEST(test_the_data_outlives_its_volume),
        TEST(test_it_expires_without_a_master),
        TEST(test_the_oldest_gives_way_and_nothing_else),
        TEST(test_data_that_is_too_small_to_help_stays),
        TEST(test_deleting_a_claim_frees_a_full_disk_at_once),
        TEST(test_a_rollback_brings_it_back),
        TEST(test_an_interrupted_restore_keeps_its_volume_and_policy),
        TEST(test_data_in_use_does_not_expire),
        TEST(test_scratch_data_is_not_kept),
        TEST(test_the_claim_is_remembered),
        TEST(test_many_deleted_claims_hide_no_other_volume),
        TEST(test_a_slow_removal_is_continued),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
