/* Dynamic provisioning, and the change to it from spare volumes. */
#include "tests/unit/volume_world.h"

#define SELECTED      "volume.kubernetes.io/selected-node"
#define REQUEST(size) "{\"spec\": {\"resources\": {\"requests\": {\"storage\": \"" size "\"}}}}"
#define SELECT(node)  "{\"metadata\": {\"annotations\": {\"" SELECTED "\": \"" node "\"}}}"

static void start_dynamic(void)
{
    json_object_clear(jpath_at(find("local"), "metadata.annotations"));
    restart_master();
}

/* The claim a/NAME, for which the scheduler has selected node1. */
static void add_claim(const char *name, const char *patch)
{
    static unsigned number;
    json_array_append_new(
        world.objects, json_pack("{s:s,s:{s:s,s:s,s:s},s:{s:s,s:[s]}}", "kind", "PersistentVolumeClaim",
                                 "metadata", "name", name, "namespace", "a", "uid", TEXTF("%036u", number++),
                                 "spec", "storageClassName", "local", "accessModes", "ReadWriteOncePod"));
    merge(name, REQUEST("1Mi"));
    merge(name, SELECT("node1"));
    merge(name, patch);
}

static json_t *volume_of(const char *claim)
{
    return jpath_find(world.objects, "spec.claimRef.name", claim);
}

static size_t count_volumes(void)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(world.objects); i++)
        count += jpath_is(json_array_get(world.objects, i), "kind", "PersistentVolume");
    return count;
}

static size_t count_directories(void)
{
    cleanup_volume_store struct volume_store store;
    assert_int_equal(volumes_open(&store, in_root(VOLUMES_DIR), NULL), 0);
    return store.directories.count;
}

/* Provisions and binds a/data, whose pod then writes a file. */
static struct pv write_data(void)
{
    settle();
    struct pv pv = pv_of(volume_of("data"));
    merge("data", TEXTF("{\"spec\": {\"volumeName\": \"%s\"}, \"status\": {\"phase\": \"Bound\", "
                        "\"capacity\": {\"storage\": \"1Mi\"}}}",
                        pv.name));
    put_program(pv.file, "a");
    return pv;
}

static void test_a_claim_gets_one_volume_until_it_is_deleted(void **state)
{
    start_dynamic();
    assert_int_equal(count_volumes() + count_directories(), 0);
    add_claim("data", "{}");
    struct pv pv = write_data();
    restart_master();
    assert_int_equal(count_volumes(), 1);
    assert_string_equal(jpath_text(find(pv.name), "spec.capacity.storage"), "1Mi");
    assert_string_equal(jpath_text(find(pv.name), "spec.claimRef.uid"),
                        jpath_text(find("data"), "metadata.uid"));
    erase("data");
    delete_claim(pv);
    settle();
    assert_int_equal(count_volumes() + count_directories(), 0);
}

static void test_a_claim_that_vanishes_leaves_nothing(void **state)
{
    struct step_result orders = {0};
    struct step_result report = {0};
    start_dynamic();
    add_claim("data", "{}");
    for (size_t round = 0; round < 2; round++) {
        run_look(&report, false, &orders);
        step_result_fini(&report);
        run_host(&orders, &report);
        step_result_fini(&orders);
        assert_int_equal(count_directories(), 1 - round);
        erase("data");
    }
    step_result_fini(&report);
    assert_false(exists(VOLUMES_OWNERS));
}

static void test_a_shared_claim_gets_a_volume_and_one_event(void **state)
{
    static const char *const modes[] = {"ReadWriteOnce", "ReadWriteMany", "ReadOnlyMany"};
    start_dynamic();
    for (size_t i = 0; i < COUNT_OF(modes); i++) {
        const char *name = TEXTF("claim-%zu", i);
        add_claim(name, TEXTF("{\"spec\": {\"accessModes\": [\"%s\"]}}", modes[i]));
        settle();
        settle();
        assert_string_equal(jpath_text(volume_of(name), "spec.accessModes.0"), modes[i]);
        assert_int_equal(count_events("SingleHost"), i);
    }
    assert_non_null(strstr(world.told, "docs/network-storage.md"));
}

static void test_each_refusal_has_one_event(void **state)
{
    static const struct {
        const char *patch, *text;
        bool handed_back;
    } cases[] = {
        {"{\"spec\": {\"volumeMode\": \"Block\"}}", "use Filesystem", false},
        {"{\"spec\": {\"dataSource\": {\"name\": \"other\"}}}", "dataSource", false},
        {"{\"spec\": {\"selector\": {\"matchLabels\": {\"a\": \"b\"}}}}", "set volumeName", true},
        {REQUEST("1Ei"), "no host can create the volume. node1: 1Ei is more", true},
        {SELECT("node2"), "no kpeer agent responds", true},
    };
    start_dynamic();
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        add_claim("data", cases[i].patch);
        settle();
        size_t events = count_events("ProvisioningFailed");
        settle();
        assert_true(events > i && events == count_events("ProvisioningFailed"));
        assert_non_null(strstr(world.told, cases[i].text));
        assert_int_equal(!apps_annotation(find("data"), SELECTED)[0], cases[i].handed_back);
        assert_int_equal(count_volumes() + count_directories(), 0);
        erase("data");
    }
}

static void test_a_host_without_its_disk_has_no_capacity(void **state)
{
    start_dynamic();
    const json_t *capacity = jpath_find(world.objects, "kind", "CSIStorageCapacity");
    put_program("/etc/fstab", "LABEL=data " VOLUMES_DIR " ext4 nofail 0 2\n");
    add_claim("data", "{}");
    settle();
    assert_string_equal(jpath_text(capacity, "maximumVolumeSize"), "0");
    assert_string_equal(apps_annotation(find("data"), SELECTED), "");
    assert_int_equal(count_volumes() + count_directories(), 0);
    put_program("/etc/fstab", "");
    settle();
    assert_string_not_equal(jpath_text(capacity, "maximumVolumeSize"), "0");
}

static void test_a_host_at_its_limit_refuses_and_can_reserve_all(void **state)
{
    enum { CLAIMS = 250, FIT = 240 };
    start_dynamic();
    json_t *backup = back_up();
    for (unsigned i = 0; i < CLAIMS; i++)
        add_claim(TEXTF("%028u", i), "{}");
    settle();
    size_t count = count_volumes();
    assert_in_range(count, FIT, CLAIMS - 1);
    assert_true(count_events("ProvisioningFailed") >= CLAIMS - count);
    add_claim("one-more-with-a-name-that-is-longer", "{}");
    settle();
    assert_non_null(jpath_find(world.objects, "maximumVolumeSize", "0"));
    for (unsigned i = 0; i < count; i++)
        put_program(pv_of(volume_of(TEXTF("%028u", i))).file, "a");
    roll_back(backup);
    restart_master();
    assert_int_equal(count_offered("a", NULL), count);
}

static void test_a_claim_grows_up_to_the_disk(void **state)
{
    start_dynamic();
    add_claim("data", "{}");
    struct pv pv = write_data();
    merge("data", REQUEST("2M"));
    settle();
    merge("data", REQUEST("1E"));
    settle();
    assert_string_equal(jpath_text(find(pv.name), "spec.capacity.storage"), "2M");
    assert_string_equal(jpath_text(find("data"), "status.capacity.storage"), "2M");
    assert_string_equal(jpath_text(find("data"), "status.allocatedResources.storage"), "2M");
    assert_int_equal(count_events("VolumeResizeFailed"), 1);
}

static void test_a_claim_that_was_pending_in_the_backup_keeps_its_data(void **state)
{
    start_dynamic();
    add_claim("data", "{}");
    json_t *backup = back_up();
    struct pv pv = write_data();
    set_policy(pv, "Retain");
    settle();
    roll_back(backup);
    restart_master();
    assert_string_equal(get_file(pv_of(volume_of("data")).file), "a");
    assert_string_equal(policy_of(pv), "Retain");
    assert_int_equal(count_volumes(), 1);
}

static void test_a_claim_applied_right_after_a_restore_gets_its_data(void **state)
{
    start_dynamic();
    json_t *backup = back_up();
    add_claim("data", "{}");
    struct pv pv = write_data();
    roll_back(backup);
    add_claim("data", "{}");
    restart_master();
    assert_string_equal(offered_to("a").name, pv.name);
    assert_true(
        json_equal(jpath_at(find(pv.name), "spec.accessModes"), jpath_at(find("data"), "spec.accessModes")));
    assert_int_equal(count_volumes() + count_directories(), 2);
}

static void test_a_moving_volume_is_left_alone(void **state)
{
    start_dynamic();
    add_claim("data", "{}");
    struct pv pv = write_data();
    put_program(TEXTF("%s" VOLUMES_MOVING, pv.directory), "1234");
    add_order(pv, "1234", "copying");
    delete_claim(pv);
    settle();
    erase(pv.name);
    restart_master();
    assert_true(exists(pv.file));
    assert_int_equal(count_volumes(), 0);
}

static void test_a_static_class_is_converted(void **state)
{
    add_static_class();
    restart_master();
    json_t *backup = back_up();
    struct pv pv = use_volume("a", "uid-1");
    json_auto_t *before = json_deep_copy(find(pv.name));
    start_dynamic();
    restart_master();
    assert_true(json_equal(find(pv.name), before));
    assert_int_equal(count_volumes() + count_directories(), 2);
    roll_back(backup); /* in which the volume with the data is a spare */
    start_dynamic();
    assert_string_equal(get_file(offered_to("a").file), "a");
    assert_int_equal(count_volumes(), 1);
}

static void test_an_interrupted_conversion_keeps_the_class(void **state)
{
    for (size_t writes = 1; writes <= 4; writes++) {
        erase("local");
        add_static_class();
        restart_master();
        merge("local", "{\"reclaimPolicy\": \"Retain\"}");
        world.last_write = world.writes + writes;
        start_dynamic();
        world.last_write = 0;
        restart_master();
        assert_string_equal(jpath_text(find("local"), "provisioner"), "kpeer");
        assert_string_equal(jpath_text(find("local"), "reclaimPolicy"), "Retain");
        assert_null(find("kpeer-replacing-local"));
    }
}

static void test_an_applied_class_is_not_converted(void **state)
{
    add_static_class();
    restart_master();
    assert_string_equal(jpath_text(find("local"), "provisioner"), "kubernetes.io/no-provisioner");
    assert_int_equal(count_offered("", NULL), 3);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, open_world, close_world)
    const struct CMUnitTest tests[] = {
        TEST(test_a_claim_gets_one_volume_until_it_is_deleted),
        TEST(test_a_claim_that_vanishes_leaves_nothing),
        TEST(test_a_shared_claim_gets_a_volume_and_one_event),
        TEST(test_each_refusal_has_one_event),
        TEST(test_a_host_without_its_disk_has_no_capacity),
        TEST(test_a_host_at_its_limit_refuses_and_can_reserve_all),
        TEST(test_a_claim_grows_up_to_the_disk),
        TEST(test_a_claim_that_was_pending_in_the_backup_keeps_its_data),
        TEST(test_a_claim_applied_right_after_a_restore_gets_its_data),
        TEST(test_a_moving_volume_is_left_alone),
        TEST(test_a_static_class_is_converted),
        TEST(test_an_interrupted_conversion_keeps_the_class),
        TEST(test_an_applied_class_is_not_converted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
