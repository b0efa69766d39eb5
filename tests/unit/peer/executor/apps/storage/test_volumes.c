/* Data in volumes survives an API that is rolled back, hosts that leave and disks that are missing. */
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/apps/storage/volumes.h"
#include "peer/executor/reconcile/reconcile.h"
#include "tests/unit/volume_world.h"

#define DISK_MOUNT ROOT_MOUNT "23 22 8:17 / " VOLUMES_DIR " rw - ext4 /dev/sdb1 rw\n"

static int withdraw(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                    struct err *err)
{
    return volumes_withdraw(ctx, err);
}

static void leave(void)
{
    run_master(kube_delete_node, &(struct step){.node_name = "node1"}, NULL);
    host_tidy_volumes(&world.ctx);
}

/* ---- the ordinary life ---- */

static void test_without_a_period_a_deleted_claim_takes_its_data_along(void **state)
{
    restart_master();
    struct pv pv = use_volume("a", "uid-1");
    assert_int_equal(count_offered("", NULL), 3);
    assert_false(run_look(&(struct step_result){0}, false, &(struct step_result){0})); /* at rest */
    delete_claim(pv);
    settle();
    assert_false(exists(pv.directory));
    assert_null(find(pv.name));
}

static void test_deletion_waits_for_the_pod_and_follows_no_link(void **state)
{
    struct stat st;
    restart_master();
    struct pv pv = use_volume("a", "uid-1");
    assert_int_equal(stat(in_root(pv.directory), &st), 0);
    assert_int_equal(st.st_mode & ACCESSPERMS, ACCESSPERMS);
    assert_int_equal(symlink("../../../../etc", in_root(TEXTF("%s/link", pv.directory))), 0);
    put_program("/proc/1/mountinfo",
                TEXTF(ROOT_MOUNT "99 22 8:1 %s /pod rw - ext4 /dev/sda1 rw\n", pv.directory));
    delete_claim(pv);
    settle();
    assert_true(exists(pv.file));
    put_program("/proc/1/mountinfo", ROOT_MOUNT);
    settle();
    assert_false(exists(pv.directory));
    assert_true(exists("/etc/kubernetes/pki/ca.crt"));
    host_tidy_volumes(&world.ctx);
    assert_false(exists(VOLUMES_DIR));
}

static void test_a_user_can_rebind_and_delete_a_retained_volume(void **state)
{
    restart_master();
    struct pv pv = use_volume("a", "uid-1");
    set_policy(pv, "Retain");
    delete_claim(pv);
    settle();
    json_object_del(json_object_get(find(pv.name), "spec"), "claimRef");
    merge(pv.name, "{\"status\": {\"phase\": \"Available\"}}");
    restart_master();
    assert_int_equal(count_offered("", NULL), 4);
    bind_claim(pv, "b", "uid-2");
    settle();
    assert_string_equal(get_file(pv.file), "a");
    set_policy(pv, "Delete");
    delete_claim(pv);
    settle();
    assert_false(exists(pv.directory));
}

/* The claims of `kpeer verify` select by this label. */
static void test_a_volume_that_may_hold_data_is_labeled(void **state)
{
    restart_master();
    struct pv pv = use_volume("a", "uid-1");
    assert_string_equal(jpath_text(find(offered_to("").name), "metadata.labels.kpeer/used"), "");
    assert_string_equal(jpath_text(find(pv.name), "metadata.labels.kpeer/used"), "true");
    erase(pv.name);
    restart_master();
    assert_string_equal(jpath_text(find(pv.name), "metadata.labels.kpeer/used"), "true");
}

static void test_a_volume_that_a_user_deleted_stays_deleted(void **state)
{
    restart_master();
    struct pv released = use_volume("a", "uid-1");
    struct pv bound = use_volume("b", "uid-2");
    set_policy(released, "Retain");
    delete_claim(released);
    delete_object(bound.name);
    settle();
    delete_object(released.name);
    delete_claim(bound);
    restart_master();
    assert_null(find(released.name));
    assert_null(find(bound.name));
    assert_string_equal(get_file(released.file), "a");
}

/* ---- the API is rolled back ---- */

static void test_data_younger_than_the_backup_is_reserved(void **state)
{
    restart_master();
    json_t *backup = back_up();
    struct pv pv = use_volume("a", "uid-1");
    roll_back(backup);
    restart_master();
    assert_string_equal(offered_to("a").name, pv.name);
    /* A namespace with a claim of the same name comes and goes. */
    bind_claim(pv, "a", "uid-2");
    settle();
    delete_claim(pv);
    settle();
    assert_string_equal(get_file(pv.file), "a");
}

static void test_a_restore_offers_nothing_before_the_hosts_report(void **state)
{
    restart_master();
    json_t *backup = back_up();
    struct pv pv = use_volume("a", "uid-1");
    roll_back(backup);
    world.controller_is_off = true;
    run_master(withdraw, NULL, NULL);
    assert_int_equal(count_offered("", NULL), 0);
    restart_master(); /* a new claim of `a` would take an empty volume */
    assert_int_equal(count_offered("", NULL), 0);
    world.controller_is_off = false;
    for (size_t i = json_array_size(world.objects); i-- > 0;)
        if (jpath_text(json_array_get(world.objects, i), "metadata.deletionTimestamp")[0])
            json_array_remove(world.objects, i);
    settle();
    assert_string_equal(offered_to("a").name, pv.name);
    assert_string_equal(policy_of(pv), "Retain");
    assert_int_equal(count_offered("", NULL), 3);
}

static void test_a_host_that_is_off_offers_nothing(void **state)
{
    restart_master();
    json_t *backup = back_up();
    struct pv pv = use_volume("a", "uid-1");
    roll_back(backup);
    world.host_is_off = true;
    restart_master();
    assert_int_equal(count_offered("", NULL), 0);
    world.host_is_off = false;
    restart_master();
    assert_string_equal(offered_to("a").name, pv.name);
}

static void check_a_quick_scheduler(bool also_deleted)
{
    restart_master();
    json_t *backup = back_up();
    struct pv pv = use_volume("a", "uid-1");
    roll_back(backup);
    bind_claim(pv, "b", "uid-2");
    if (also_deleted)
        delete_claim(pv);
    restart_master();
    assert_false(exists(pv.file));
    assert_int_equal(exists(pv.directory), !also_deleted);
    assert_int_equal(count_events("VolumeReplaced"), !also_deleted);
    assert_string_equal(get_file(offered_to("a").file), "a");
}

static void test_a_claim_that_was_bound_too_quickly_gets_no_data(void **state)
{
    check_a_quick_scheduler(false);
}

static void test_such_a_claim_deletes_no_data(void **state)
{
    check_a_quick_scheduler(true);
}

static void test_a_claim_of_the_same_name_deletes_no_data(void **state)
{
    restart_master();
    json_t *backup = back_up();
    struct pv pv = use_volume("a", "uid-1");
    roll_back(backup);
    bind_claim(pv, "a", "uid-2");
    delete_claim(pv);
    restart_master();
    restart_master();
    assert_string_equal(get_file(pv.file), "a");
    assert_string_equal(policy_of(pv), "Retain");
}

static void test_retain_survives_a_rollback(void **state)
{
    restart_master();
    struct pv pv = use_volume("a", "uid-1");
    json_t *backup = back_up();
    set_policy(pv, "Retain");
    settle();
    roll_back(backup);
    delete_claim(pv);
    restart_master();
    assert_string_equal(get_file(pv.file), "a");
    set_policy(pv, "Delete");
    settle();
    assert_false(exists(pv.directory));
}

static void test_data_without_a_record_is_neither_offered_nor_deleted(void **state)
{
    restart_master();
    struct pv unused = offered_to("");
    put_program(unused.file, "a");
    restart_master();
    assert_null(find(unused.name));
    assert_true(exists(unused.file));
    struct pv released = offered_to("");
    put_program(released.file, "a");
    bind_claim(released, "b", "uid-2");
    delete_claim(released);
    settle();
    assert_true(exists(released.file));
}

static void test_a_claim_that_returns_without_its_data_is_reported(void **state)
{
    restart_master();
    struct pv pv = use_volume("a", "uid-1");
    json_t *backup = back_up();
    delete_claim(pv);
    settle();
    roll_back(backup);
    restart_master();
    restart_master();
    assert_int_equal(count_events("VolumeMissing"), 1);
    assert_false(exists(pv.directory));
    delete_claim(pv);
    settle();
    assert_null(find(pv.name));
}

/* ---- hosts come and go ---- */

static void test_volumes_without_a_directory_are_withdrawn(void **state)
{
    restart_master();
    struct pv old = offered_to("");
    assert_int_equal(remove_tree(in_root(VOLUMES_DIR)), 0);
    restart_master();
    assert_null(find(old.name));
    assert_non_null(strstr(world.told, "its directory does not exist"));
    assert_true(exists(offered_to("").directory));
}

static void test_a_host_that_returns_has_its_volumes(void **state)
{
    char claims[TEXT_BYTES];
    restart_master();
    struct pv bound = use_volume("a", "uid-1");
    struct pv retained = use_volume("b", "uid-2");
    struct pv empty = use_volume("c", "uid-3");
    assert_int_equal(unlink(in_root(empty.file)), 0);
    set_policy(retained, "Retain");
    delete_claim(retained);
    settle();
    leave();
    assert_int_equal(count_offered("", NULL), 0);
    assert_int_equal(volumes_in_use(in_root(VOLUMES_DIR), claims, sizeof claims), 3);
    restart_master();
    assert_non_null(find(retained.name));
    assert_true(exists(empty.directory));
    assert_string_equal(jpath_text(find(bound.name), "metadata.deletionTimestamp"), "");
    delete_claim(bound);
    settle();
    assert_false(exists(bound.directory));
}

static void test_a_clone_offers_no_copy(void **state)
{
    restart_master();
    struct pv pv = use_volume("a", "uid-1");
    world.node = "clone";
    restart_master();
    assert_int_equal(count_offered("", NULL), 3);
    erase(pv.name); /* the original has deleted its own */
    restart_master();
    assert_null(find(pv.name));
    assert_true(exists(pv.file));
}

static void test_another_cluster_gets_no_data(void **state)
{
    restart_master();
    struct pv pv = use_volume("a", "uid-1");
    leave();
    roll_back(json_array());
    put_program("etc/kubernetes/pki/ca.crt", "second cluster");
    restart_master();
    assert_null(find(pv.name));
    assert_true(exists(pv.file));
}

static void add_bound_volume(const char *node, size_t number)
{
    char name[sizeof "local-" + APPS_VOLUME_BYTES];
    snprintf(name, sizeof name, "local-%012x", (unsigned)number);
    json_array_append_new(world.objects,
                          json_pack("{s:s,s:{s:s,s:{s:s},s:{s:s}},s:{s:{s:s,s:s,s:s}}}", "kind",
                                    "PersistentVolume", "metadata", "name", name, "labels", "kpeer/host",
                                    node, "annotations", "pv.kubernetes.io/provisioned-by", "kpeer", "spec",
                                    "claimRef", "namespace", "monitoring", "name",
                                    "prometheus-kube-prometheus-db-prometheus-0", "uid",
                                    "5b1c0c3e-6f0a-4c57-9d53-0f6f3b1e7a42"));
}

/* A new Service waits until every host has answered. */
static void test_many_volumes_keep_no_host_from_being_asked_for_ports(void **state)
{
    enum { HOSTS = 12, EACH = 40, PORT = 8080 };
    struct step_result orders = {0};
    struct apps_host host = {.address = "192.168.56.11"};
    struct apps_order order;
    struct pack_writer w;
    struct pack_reader r;
    world.cfg.services = true;
    put_program("services", "{\"items\": [{\"metadata\": {\"name\": \"web\"}, \"spec\": {\"type\": "
                            "\"LoadBalancer\", \"ports\": [{\"port\": 8080}]}}]}");
    pack_writer_init(&w, STEP_BLOB_MAX);
    pack_put_array(&w, 2);
    pack_put_bool(&w, false);
    pack_put_array(&w, HOSTS);
    for (size_t i = 0; i < HOSTS; i++) {
        snprintf(host.name, sizeof host.name, "node%zu", i);
        apps_put_host(&w, &host);
        for (size_t k = 0; k < EACH; k++)
            add_bound_volume(host.name, i * EACH + k);
    }
    run_master(kube_apps, &(struct step){.kind = STEP_APPS, .blob = w.bytes, .blob_bytes = w.used}, &orders);
    pack_writer_fini(&w);
    assert_int_equal(pack_open(&r, orders.blob, orders.blob_bytes, 3, NULL), 0);
    assert_int_equal(pack_array(&r, 0, HOSTS), HOSTS);
    for (size_t i = 0; i < HOSTS; i++) {
        apps_read_host(&r, &host);
        assert_int_equal(apps_order_decode(host.note, host.note_bytes, &order, NULL), 0);
        assert_true(apps_has_port(&order.ports, PORT));
        const struct apps_parts parts = apps_split(host.note, host.note_bytes);
        cleanup_volume_note struct volume_note note = {.node = ""};
        assert_int_equal(volume_note_decode(parts.volumes, parts.volumes_bytes, &note, NULL), 0);
        assert_int_equal(note.list.count, host.due ? EACH : 0);
    }
    step_result_fini(&orders);
}

/* ---- the list ---- */

static void test_each_state_is_listed(void **state)
{
    restart_master();
    json_t *backup = back_up();
    assert_listed(offered_to(""), "unused");
    struct pv pv = use_volume("a", "uid-1");
    assert_listed(pv, "bound");
    roll_back(backup);
    restart_master();
    assert_listed(pv, "reserved");
    world.node = "renamed";
    assert_listed(pv, "orphaned");
    world.node = "node1";
    bind_claim(pv, "a", "uid-2");
    delete_claim(pv);
    settle();
    assert_listed(pv, "released");
    pv = use_volume("b", "uid-3");
    assert_int_equal(remove_tree(in_root(pv.directory)), 0);
    assert_listed(pv, "missing");
}

/* ---- the class ---- */

static void test_the_policy_of_the_class_counts(void **state)
{
    restart_master();
    merge("local", "{\"reclaimPolicy\": \"Retain\"}");
    struct pv pv = use_volume("a", "uid-1"); /* older than that policy */
    assert_string_equal(policy_of(offered_to("")), "Retain");
    delete_claim(pv);
    settle();
    assert_string_equal(get_file(pv.file), "a");
}

static void test_a_users_own_class_is_left_alone(void **state)
{
    json_auto_t *own =
        json_pack("{s:s,s:{s:s},s:s,s:s}", "kind", "StorageClass", "metadata", "name", "local", "provisioner",
                  "kubernetes.io/no-provisioner", "volumeBindingMode", "WaitForFirstConsumer");
    erase("local");
    json_array_append_new(world.objects, json_deep_copy(own));
    restart_master();
    assert_int_equal(json_array_size(world.objects), 1);
    assert_true(json_equal(find("local"), own));
    /* The same with this annotation is what an older kpeer created. */
    merge("local",
          "{\"metadata\": {\"annotations\": {\"storageclass.kubernetes.io/is-default-class\": \"true\"}}}");
    settle();
    assert_string_equal(jpath_text(find("local"), "provisioner"), "kpeer");
}

/* ---- the disk ---- */

static void check_a_missing_disk(const char *fstab)
{
    char aside[PATH_MAX];
    struct pv pv = use_volume("a", "uid-1");
    put_program("/etc/fstab", fstab);
    mem_clip_text(aside, sizeof aside, in_root("/disk"));
    assert_int_equal(rename(in_root(VOLUMES_DIR), aside), 0);
    assert_int_equal(mkdir(in_root(VOLUMES_DIR), S_IRWXU), 0);
    put_program("/proc/1/mountinfo", ROOT_MOUNT);
    delete_claim(pv);
    restart_master();
    assert_non_null(find(pv.name));
    assert_int_equal(count_offered("", NULL), 0);
    assert_non_null(strstr(world.told, "is not mounted"));
    assert_int_equal(rename(aside, in_root(VOLUMES_DIR)), 0); /* fails if anything was created there */
    put_program("/proc/1/mountinfo", DISK_MOUNT);
    settle();
    assert_false(exists(pv.directory));
    assert_int_equal(count_offered("", NULL), 3);
}

static void test_a_disk_in_fstab_is_waited_for(void **state)
{
    restart_master();
    check_a_missing_disk("# a comment\nLABEL=data " VOLUMES_DIR "/ ext4 nofail 0 2\n");
}

static void test_a_disk_that_was_seen_is_waited_for(void **state)
{
    put_program("/proc/1/mountinfo", DISK_MOUNT);
    restart_master();
    check_a_missing_disk("");
}

/* The link's target is the mount point, which exists without the disk too. */
static void test_a_disk_behind_a_link_is_waited_for(void **state)
{
    assert_int_equal(mkdir(in_root("/var/data"), S_IRWXU), 0);
    assert_int_equal(symlink("../data", in_root(VOLUMES_DIR)), 0);
    put_program("/etc/fstab", "LABEL=data /var/data ext4 nofail 0 2\n");
    restart_master();
    assert_int_equal(count_offered("", NULL), 0);
    put_program("/etc/fstab", "");
    put_program("/proc/1/mountinfo", ROOT_MOUNT "23 22 8:17 / /var/data rw - ext4 /dev/sdb1 rw\n");
    restart_master();
    assert_int_equal(count_offered("", NULL), 3);
    put_program("/proc/1/mountinfo", ROOT_MOUNT);
    restart_master();
    assert_int_equal(count_offered("", NULL), 0);
}

static void test_a_fresh_disk_is_closed_to_users(void **state)
{
    struct stat st;
    assert_int_equal(mkdir(in_root(VOLUMES_DIR), S_IRWXU), 0);
    assert_int_equal(chmod(in_root(VOLUMES_DIR), ACCESSPERMS), 0);
    restart_master();
    assert_int_equal(stat(in_root(VOLUMES_DIR), &st), 0);
    assert_int_equal(st.st_mode & ACCESSPERMS, S_IRWXU);
}

static void test_a_damaged_record_stops_deletion(void **state)
{
    restart_master();
    struct pv pv = use_volume("a", "uid-1");
    put_program(VOLUMES_DIR "/owners", "rubbish");
    delete_claim(pv);
    settle();
    assert_true(exists(pv.file));
    assert_non_null(strstr(world.told, "owners is damaged"));
}

/* ---- records of kpeer 0.2 ---- */

static void test_volumes_of_an_older_kpeer_are_taken_over(void **state)
{
    restart_master();
    struct pv deleted = use_volume("a", "uid-1");
    struct pv lost = use_volume("b", "uid-2");
    assert_int_equal(unlink(in_root(VOLUMES_OWNERS)), 0);
    put_program(VOLUMES_DIR "/claims",
                TEXTF("%s a/data\n%s b/data\n", strchr(deleted.name, '-') + 1, strchr(lost.name, '-') + 1));
    erase(lost.name);
    restart_master();
    assert_string_equal(offered_to("b").name, lost.name);
    assert_false(exists(VOLUMES_DIR "/claims"));
    delete_claim(deleted);
    settle();
    assert_false(exists(deleted.directory));
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, open_world_with_spares, close_world)
    const struct CMUnitTest tests[] = {
        TEST(test_without_a_period_a_deleted_claim_takes_its_data_along),
        TEST(test_deletion_waits_for_the_pod_and_follows_no_link),
        TEST(test_a_user_can_rebind_and_delete_a_retained_volume),
        TEST(test_a_volume_that_may_hold_data_is_labeled),
        TEST(test_a_volume_that_a_user_deleted_stays_deleted),
        TEST(test_data_younger_than_the_backup_is_reserved),
        TEST(test_a_restore_offers_nothing_before_the_hosts_report),
        TEST(test_a_host_that_is_off_offers_nothing),
        TEST(test_a_claim_that_was_bound_too_quickly_gets_no_data),
        TEST(test_such_a_claim_deletes_no_data),
        TEST(test_a_claim_of_the_same_name_deletes_no_data),
        TEST(test_retain_survives_a_rollback),
        TEST(test_data_without_a_record_is_neither_offered_nor_deleted),
        TEST(test_a_claim_that_returns_without_its_data_is_reported),
        TEST(test_volumes_without_a_directory_are_withdrawn),
        TEST(test_a_host_that_returns_has_its_volumes),
        TEST(test_a_clone_offers_no_copy),
        TEST(test_another_cluster_gets_no_data),
        TEST(test_many_volumes_keep_no_host_from_being_asked_for_ports),
        TEST(test_each_state_is_listed),
        TEST(test_the_policy_of_the_class_counts),
        TEST(test_a_users_own_class_is_left_alone),
        TEST(test_a_disk_in_fstab_is_waited_for),
        TEST(test_a_disk_that_was_seen_is_waited_for),
        TEST(test_a_disk_behind_a_link_is_waited_for),
        TEST(test_a_fresh_disk_is_closed_to_users),
        TEST(test_a_damaged_record_stops_deletion),
        TEST(test_volumes_of_an_older_kpeer_are_taken_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
