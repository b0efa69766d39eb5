/*
 * A claim has moved from the source, which is the master, to the target. Then the API is restored from an
 * earlier backup. The target's files are below the directory /target.
 */
#include <fcntl.h>
#include <time.h>

#include "peer/base/backup_name.h"
#include "peer/base/file.h"
#include "peer/executor/apps/storage/rebind.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/checks/health/cluster.h"
#include "tests/unit/volume_world.h"

#define ID         "0123456789ab"
#define NAME       "local-" ID
#define DIRECTORY  VOLUMES_DIR "/" ID
#define ON_TARGET  "/target"
#define HEADER     "# kpeer volumes 1: ID CLAIM UID NODE CLUSTER FLAGS\n"
#define HOUR_S     3600
#define BACKUP_S   (time(NULL) - 2 * HOUR_S) /* when the restored PersistentVolume was created */
#define EARLIER_S  (time(NULL) - HOUR_S)     /* a move before this test has written the source's files */
#define LATER_S    (time(NULL) + 30)         /* a move after that */
#define PASS_COUNT 12

enum { SOURCE, TARGET, HOSTS };

static struct {
    const char *name, *root;
    bool is_off;
} hosts[HOSTS];

/* Adds what the API server does to a PersistentVolume that is created, and to one that loses its finalizer.
 */
static void serve_rebinds(const struct web_request *request, struct web_answer *out)
{
    bool is_volume = strstr(request->path, "/persistentvolumes") != NULL;

    if (strcmp(request->method, "PATCH") == 0 && strstr(request->path, "/configmaps/"))
        json_array_append_new(world.objects, json_loads(request->body, 0, NULL)); /* a server-side apply */
    serve_request(request, out);
    if (is_volume && request->body && strstr(request->body, "\"finalizers\":null"))
        erase(NAME);
    if (find(NAME) && !jpath_at(find(NAME), "metadata.uid"))
        merge(NAME, TEXTF("{\"metadata\": {\"uid\": \"%zu\", \"creationTimestamp\": \"%s\"}, "
                          "\"status\": {\"phase\": \"Bound\"}}",
                          world.writes, BACKUP_NAME(LATER_S + 1)));
}

static void add_pod(const char *name, const char *phase)
{
    json_array_append_new(world.objects,
                          json_pack("{s:s,s:{s:s},s:{s:s,s:[{s:{s:s}}]},s:{s:s}}", "kind", "Pod", "metadata",
                                    "name", name, "spec", "nodeName", "source", "volumes",
                                    "persistentVolumeClaim", "claimName", "data", "status", "phase", phase));
}

static void restore_api(void)
{
    static const struct apps_node source = {.host.name = "source"};
    const struct volume v = {.id = ID, .claim = "a/data", .stamp = "uid-1 Delete"};

    json_array_clear(world.objects);
    json_array_append_new(world.objects, volume_object(&source, &v));
    json_array_append_new(world.objects,
                          json_pack("{s:s,s:{s:s}}", "kind", "Node", "metadata", "name", "source"));
    bind_claim(pv_of(find(NAME)), "a", "uid-1");
    merge(NAME,
          TEXTF("{\"metadata\": {\"uid\": \"0\", \"creationTimestamp\": \"%s\"}}", BACKUP_NAME(BACKUP_S)));
    add_pod("stranded", "Running");
    add_pod("finished", "Succeeded");
}

static int open_restored_world(void **state)
{
    open_world(state);
    fake_api_handler = serve_rebinds;
    hosts[SOURCE] = (__typeof__(hosts[0])){.name = "source", .root = ""};
    hosts[TARGET] = (__typeof__(hosts[0])){.name = "target", .root = ON_TARGET};
    put_program(ON_TARGET "/proc/1/mountinfo", ROOT_MOUNT);
    put_program(ON_TARGET DIRECTORY "/file", "new");
    restore_api();
    return 0;
}

static void record_move(time_t moved_s)
{
    put_program(ON_TARGET VOLUMES_OWNERS,
                TEXTF(HEADER ID " a/data uid-1 target - bound since=%lld\n", (long long)moved_s));
}

static void put_mark(const char *directory, time_t ordered_s)
{
    const char *mark = TEXTF("%s" VOLUMES_MOVING, directory);
    const struct timespec times[] = {{.tv_sec = ordered_s}, {.tv_sec = ordered_s}};

    put_program(mark, "1234");
    assert_int_equal(utimensat(AT_FDCWD, in_root(mark), times, 0), 0);
}

static void put_old_copy(const char *directory)
{
    put_program(TEXTF("%s/file", directory), "old");
    put_program(VOLUMES_OWNERS, HEADER ID " a/data uid-1 source - bound\n");
}

/* ---- the periodic pass ---- */

static void enter_host(size_t host)
{
    text_format(world.cfg.root, sizeof world.cfg.root, "%s%s", root, hosts[host].root);
}

static void run_orders(const struct step_result *orders, struct step_result reports[static HOSTS])
{
    struct pack_reader r;

    assert_int_equal(pack_open(&r, orders->blob, orders->blob_bytes, 3, NULL), 0);
    for (uint32_t left = pack_array(&r, 1, HOSTS); left > 0; left--) {
        struct apps_host order;
        apps_read_host(&r, &order);
        size_t host = strcmp(order.name, "source") == 0 ? SOURCE : TARGET;
        const struct step step = {.kind = STEP_APPS_HOST, .blob = order.note, .blob_bytes = order.note_bytes};
        enter_host(host);
        assert_int_equal(host_apps(&world.ctx, &step, &reports[host], NULL), 0);
    }
    enter_host(SOURCE);
}

/* Only the host that has just started is due. The others report only if the master asks them. */
static void run_pass(size_t due, struct step_result reports[static HOSTS])
{
    struct step_result orders = {0};
    struct pack_writer w;

    pack_writer_init(&w, STEP_BLOB_MAX);
    pack_put_array(&w, 2);
    pack_put_bool(&w, false);
    pack_put_array(&w, !hosts[SOURCE].is_off + !hosts[TARGET].is_off);
    for (size_t i = 0; i < HOSTS; i++) {
        struct apps_host host = {.address = "192.168.56.11",
                                 .due = i == due,
                                 .note = reports[i].blob,
                                 .note_bytes = reports[i].blob_bytes};
        mem_clip_text(host.name, sizeof host.name, hosts[i].name);
        if (!hosts[i].is_off)
            apps_put_host(&w, &host);
        step_result_fini(&reports[i]);
    }
    run_master(kube_apps, &(struct step){.kind = STEP_APPS, .blob = w.bytes, .blob_bytes = w.used}, &orders);
    if (orders.blob)
        run_orders(&orders, reports);
    step_result_fini(&orders);
    pack_writer_fini(&w);
}

static void start_host(size_t host)
{
    struct step_result reports[HOSTS] = {{0}};

    hosts[host].is_off = false;
    for (int pass = 0; pass < PASS_COUNT; pass++)
        run_pass(pass == 0 ? host : HOSTS, reports);
    step_result_fini(&reports[SOURCE]);
    step_result_fini(&reports[TARGET]);
}

static void start_in_turn(size_t first, size_t second)
{
    hosts[second].is_off = true;
    start_host(first);
    assert_string_equal(volume_host_of(find(NAME)), "source");
    start_host(second);
}

/* ---- results ---- */

/* The flags of the host's only copy that has another name than the volume. */
static uint32_t released_flags(size_t host, const char *content)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    const char *volumes = TEXTF("%s" VOLUMES_DIR, hosts[host].root);

    assert_int_equal(volumes_open(&store, in_root(volumes), NULL), 0);
    assert_int_equal(store.directories.count, 1);
    const char *id = store.directories.item[0].id;
    assert_string_not_equal(id, ID);
    assert_string_equal(get_file(TEXTF("%s/%s/file", volumes, id)), content);
    assert_string_equal(volume_find(&store.records, id)->claim, "a/data");
    return volume_find(&store.records, id)->flags;
}

/* Its check is empty if the target has no finding. */
static struct finding check_target(void)
{
    struct step_result result = {0};
    struct health h = {.ctx = &world.ctx, .result = &result};

    enter_host(TARGET);
    newer_copies_check(&h);
    enter_host(SOURCE);
    return result.findings[0];
}

static void assert_on_target(void)
{
    assert_string_equal(volume_host_of(find(NAME)), "target");
    assert_false(rebind_is_held(find(NAME)));
    assert_string_equal(volume_newer_host_of(find(NAME)), "");
    assert_string_equal(policy_of(pv_of(find(NAME))), "Delete");
    assert_string_equal(get_file(ON_TARGET DIRECTORY "/file"), "new");
    assert_non_null(strstr(get_file(ON_TARGET VOLUMES_OWNERS), ID " a/data uid-1 target - bound"));
    assert_null(find("stranded"));
    assert_non_null(find("finished"));
    assert_int_equal(count_events("VolumeRebound"), 1);
    assert_string_equal(check_target().check, "");
}

static void assert_user_decides(void)
{
    const struct finding found = check_target();

    assert_string_equal(volume_host_of(find(NAME)), "source");
    assert_string_equal(get_file(DIRECTORY "/file"), "old");
    assert_true(released_flags(TARGET, "new") & VOLUME_AHEAD);
    assert_non_null(find("stranded"));
    assert_int_equal(count_events("VolumeOutdated"), 1);
    assert_string_equal(found.check, "volume-outdated");
    assert_int_equal(found.level, FINDING_RED);
    assert_non_null(strstr(found.next, "`sudo kpeer volumes restore a/data --from local-"));
}

/* ---- tests ---- */

static void test_a_claim_without_data_gets_it_when_the_target_returns(void **state)
{
    record_move(EARLIER_S);
    start_in_turn(SOURCE, TARGET);
    assert_on_target();
    assert_null(strstr(get_file(VOLUMES_OWNERS), ID));

    restore_api();
    start_host(TARGET);
    assert_on_target();
}

static void test_the_source_may_return_last(void **state)
{
    record_move(EARLIER_S);
    start_in_turn(TARGET, SOURCE);
    assert_on_target();
}

static void test_a_removed_source_is_not_waited_for(void **state)
{
    record_move(EARLIER_S);
    hosts[SOURCE].is_off = true;
    erase("source");
    start_host(TARGET);
    assert_on_target();
}

static void test_a_target_that_missed_the_cleanup_knows_its_mark(void **state)
{
    put_mark(ON_TARGET DIRECTORY, EARLIER_S);
    start_in_turn(TARGET, SOURCE);
    assert_on_target();
}

static void test_an_unused_old_copy_gives_way(void **state)
{
    record_move(LATER_S);
    put_old_copy(DIRECTORY);
    start_in_turn(SOURCE, TARGET);
    assert_on_target();
    assert_int_equal(released_flags(SOURCE, "old"), VOLUME_RELEASED | VOLUME_RETAIN);
}

static void test_a_changed_old_copy_is_a_fault_until_the_user_decides(void **state)
{
    record_move(EARLIER_S);
    put_old_copy(DIRECTORY);
    start_in_turn(SOURCE, TARGET);
    assert_user_decides();
    start_host(TARGET);
    assert_user_decides();

    cleanup_list struct file_list copies = file_list(in_root(ON_TARGET VOLUMES_DIR), "????????????");
    assert_int_equal(remove_tree(copies.of[0].path), 0);
    assert_string_equal(check_target().check, "");
}

static void test_so_is_a_mounted_one(void **state)
{
    record_move(LATER_S);
    put_old_copy(DIRECTORY);
    put_program("/proc/1/mountinfo", ROOT_MOUNT "9 22 8:1 " DIRECTORY " /pod rw\n");
    start_in_turn(TARGET, SOURCE);
    assert_user_decides();
}

static void test_a_wrong_clock_replaces_no_data(void **state)
{
    record_move(time(NULL) + HOUR_S);
    put_old_copy(DIRECTORY);
    start_in_turn(SOURCE, TARGET);
    assert_user_decides();
}

static void test_a_source_does_not_serve_what_it_has_handed_over(void **state)
{
    record_move(EARLIER_S);
    put_old_copy(DIRECTORY VOLUMES_WITHHELD);
    put_mark(DIRECTORY, EARLIER_S);
    hosts[TARGET].is_off = true;
    start_host(SOURCE);
    assert_false(exists(DIRECTORY));
    assert_int_equal(released_flags(SOURCE, "old"), VOLUME_RELEASED | VOLUME_RETAIN);
    start_host(TARGET);
    assert_on_target();
}

/* Undoing it has created the PersistentVolume again. */
static void test_the_source_of_an_undone_move_serves_again(void **state)
{
    put_old_copy(DIRECTORY VOLUMES_WITHHELD);
    put_mark(DIRECTORY, BACKUP_S - 2);
    put_mark(ON_TARGET DIRECTORY, BACKUP_S - 2);
    start_in_turn(TARGET, SOURCE);
    assert_string_equal(volume_host_of(find(NAME)), "source");
    assert_string_equal(get_file(DIRECTORY "/file"), "old");
    assert_false(released_flags(TARGET, "new") & VOLUME_AHEAD);
    assert_string_equal(check_target().check, "");
}

/* The claim is newer than the backup, so the first host that reports its data would get it. */
static void test_a_handed_over_copy_is_not_reserved(void **state)
{
    record_move(EARLIER_S);
    put_old_copy(DIRECTORY VOLUMES_WITHHELD);
    put_mark(DIRECTORY, EARLIER_S);
    erase(NAME);
    hosts[TARGET].is_off = true;
    start_host(SOURCE);
    assert_null(find(NAME));
    assert_int_equal(released_flags(SOURCE, "old"), VOLUME_RELEASED | VOLUME_RETAIN);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, open_restored_world, close_world)
    const struct CMUnitTest tests[] = {
        TEST(test_a_claim_without_data_gets_it_when_the_target_returns),
        TEST(test_the_source_may_return_last),
        TEST(test_a_removed_source_is_not_waited_for),
        TEST(test_a_target_that_missed_the_cleanup_knows_its_mark),
        TEST(test_an_unused_old_copy_gives_way),
        TEST(test_a_changed_old_copy_is_a_fault_until_the_user_decides),
        TEST(test_so_is_a_mounted_one),
        TEST(test_a_wrong_clock_replaces_no_data),
        TEST(test_a_source_does_not_serve_what_it_has_handed_over),
        TEST(test_the_source_of_an_undone_move_serves_again),
        TEST(test_a_handed_over_copy_is_not_reserved),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
