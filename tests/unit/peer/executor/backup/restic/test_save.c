/* A host's backup of its volumes, with the real restic and kernel. Pauses are only counted. Needs root. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/volumes.h"
#include "peer/executor/backup/restic/freeze.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/upload.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/yamljson.h"

#define DATA   "aaaaaaaaaaaa"
#define OTHER  "bbbbbbbbbbbb"
#define VIEW   RESTIC_VOLUMES "/ns/" DATA
#define RESTIC "RESTIC_PASSWORD=p restic --no-cache -q -r /run/repository "
#define MIB    (1 << 20)
#define MOUNT(id)                                                                                            \
    "1 1 0:1 / /pods/00000000-0000-0000-0000-000000000000/volumes/kubernetes.io~local-volume/local-" id      \
    " rw - tmpfs none rw\n"
/* Files with the time of the next sync or later are changing. */
#define WRITE "date +%N >> db"

static struct executor_config cfg = {.state_dir = "/run/state"};
static struct exec_ctx ctx = {.cfg = &cfg};
static struct err err;
static bool may_mount;

static struct scene {
    json_t *order, *results;
    const char *at_sync, *at_pause, *at_restic; /* shell lines */
    bool slow_line, slow_disk, shares_pod;
    unsigned pauses, forced;
    json_int_t files_read;
    char runs[64]; /* the last letter of each volume that restic was run for */
    const struct restic_call *call;
    int (*instead_of_restic)(void);
} scene;
static time_t skipped_s;

static void run_shell(const char *line)
{
    const char *const argv[] = {"sh", "-ec", TEXTF("cd " VOLUMES_DIR "/" DATA "; %s", line ? line : ":"),
                                NULL};

    if (spawn_do(&(struct spawn_request){"sh", .argv = argv}, &err))
        fail_msg("%s: %s", argv[2], err.text);
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
__typeof__(clock_gettime) __real_clock_gettime, __wrap_clock_gettime;
__typeof__(restic_read) __real_restic_read, __wrap_restic_read;
__typeof__(space_check) __real_space_check, __wrap_space_check;
__typeof__(syncfs) __wrap_syncfs;
__typeof__(freeze_begin) __wrap_freeze_begin;
int __wrap_settings_connect(struct exec_ctx *unused, json_t **out, struct err *error);
__typeof__(files_text) __real_files_text, __wrap_files_text;

int __wrap_clock_gettime(clockid_t id, struct timespec *now)
{
    int code = __real_clock_gettime(id, now);
    now->tv_sec += id == CLOCK_BOOTTIME ? skipped_s : 0;
    return code;
}

/* A copy checks the space before each file. */
int __wrap_space_check(const struct space_guard *guard, uint64_t bytes, struct err *error)
{
    skipped_s += scene.slow_disk && !error ? 100 : 0;
    return __real_space_check(guard, bytes, error);
}

int __wrap_syncfs(int fd)
{
    run_shell(scene.at_sync);
    return 0;
}

int __wrap_settings_connect(struct exec_ctx *unused, json_t **out, struct err *error)
{
    *out = json_deep_copy(scene.order);
    return 0;
}

char *__wrap_files_text(const struct exec_ctx *c, const char *path)
{
    if (strcmp(path, "/proc/1/mountinfo") != 0)
        return __real_files_text(c, path);
    return strdup(scene.shares_pod ? MOUNT(DATA) MOUNT(OTHER) : MOUNT(DATA));
}

int __wrap_freeze_begin(struct freeze *f, const struct exec_ctx *unused, json_t *pods, uint32_t limit_ms,
                        struct err *error)
{
    run_shell(scene.at_pause);
    scene.pauses++;
    *f = (struct freeze){.socket = -1, .began_ms = clock_ms() - 1};
    return limit_ms ? 0 : err_set(error, KPEER_EREFUSED, "no pause");
}

static int watch_slow_line(void *arg, uint64_t written_bytes, struct err *error)
{
    if (scene.slow_line && written_bytes > (uint64_t)8 * MIB) {
        skipped_s += 400;
        scene.slow_line = false;
    }
    return scene.call->watch(arg, written_bytes, error);
}

int __wrap_restic_read(struct exec_ctx *c, const json_t *access, const struct restic_call *call, json_t **out,
                       struct err *error)
{
    const char *args[16] = {0};
    struct restic_call copy = *call, *original = (struct restic_call *)(uintptr_t)call;
    size_t count = 0;

    for (; (args[count] = call->args[count]) != NULL; count++)
        scene.forced += strcmp(args[count], "--force") == 0;
    args[count] = scene.slow_line ? "--limit-upload=30000" : NULL;
    scene.runs[strlen(scene.runs)] = call->doing[strlen(call->doing) - 1];
    run_shell(scene.at_restic);
    scene.call = &copy;
    original->args = args;
    original->watch = watch_slow_line;
    int code =
        scene.instead_of_restic ? scene.instead_of_restic() : __real_restic_read(c, access, call, out, error);
    *original = copy;
    scene.call = NULL;
    scene.files_read += json_integer_value(json_object_get(*out, "files_new")) +
                        json_integer_value(json_object_get(*out, "files_changed"));
    return scene.instead_of_restic && code ? err_set(error, code, "stopped") : code;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static json_t *add_claim(const char *id)
{
    json_t *claim = json_pack("{s:s,s:s,s:s,s:i}", "id", id, "claim", TEXTF("ns/%s", id), "host", "node",
                              "limit_ms", 60000);

    assert_int_equal(file_make_dirs(TEXTF(VOLUMES_DIR "/%s", id), 0700, &err), 0);
    json_array_append_new(json_object_get(scene.order, "claims"), claim);
    return claim;
}

/* The files of `line` are then older than a tick. The disk has room for copies of 16 MiB. */
static json_t *create_volume(const char *line)
{
    if (!may_mount)
        skip();
    assert_int_equal(mount("disk", "/var/lib", "tmpfs", 0, NULL), 0);
    scene.order = json_pack("{s:s,s:s,s:i,s:[]}", "location", "/run/repository", "password", "p",
                            "interval_ms", 400000, "claims");
    json_t *claim = add_claim(DATA);
    run_shell(line);
    run_shell("rm -rf /run/state; [ -e /run/repository ] || " RESTIC
              "init; mount -o remount,size=$(($(du -sm | cut -f1) + 528))m /var/lib");
    assert_int_equal(spawn_pause(line ? 1200 : 0, &err), 0);
    return claim;
}

static int remove_volume(void **state)
{
    json_decref(scene.order);
    json_decref(scene.results);
    scene = (struct scene){0};
    return may_mount ? umount2("/var/lib", MNT_DETACH) : 0;
}

static void back_up(void)
{
    struct step_result result = {0};

    scene.files_read = scene.pauses = scene.forced = 0;
    memset(scene.runs, 0, sizeof scene.runs);
    if (repository_save(&ctx, &(struct step){.node_name = "node"}, &result, &err))
        fail_msg("%s", err.text);
    json_decref(scene.results);
    scene.results = json_loadb((char *)result.blob, result.blob_bytes, 0, NULL);
    free(result.blob);
}

static void back_up_consistently(void)
{
    back_up();
    assert_string_equal(jpath_text(scene.results, DATA ".error"), "");
    assert_string_equal(jpath_text(scene.results, DATA ".warning"), "");
}

static void expect_text(const char *path, const char *part)
{
    if (!strstr(jpath_text(scene.results, path), part))
        fail_msg("%s lacks '%s': %s", path, part, YAMLJSON_SHOW(scene.results));
}

static void expect_restored(const char *directory)
{
    run_shell(TEXTF("rm -rf /run/out; " RESTIC
                    "restore %s -t /run/out; diff -r --no-dereference %s /run/out" VIEW " >&2",
                    jpath_text(scene.results, DATA ".snapshot"), directory));
}

static int succeed_at_once(void)
{
    return 0;
}

static void test_photos_beside_a_busy_database_are_not_copied(void **state)
{
    create_volume("head -c 40M /dev/zero | split -b 1M; mkdir album; ln xaa album/twin; ln "
                  "-s /etc link; truncate -s 9M holes");

    scene.at_sync = WRITE "; touch deleted";
    scene.at_pause = WRITE "; rm -rf /run/expected; cp -a . /run/expected";
    scene.at_restic = WRITE "; rm deleted; mktemp journalXXX; [ $(du -sk ../backup | cut -f1) -lt 100 ]";
    back_up_consistently();
    back_up_consistently();
    assert_int_equal(scene.pauses, 1);
    assert_int_equal(scene.files_read, 3);
    assert_int_equal(json_integer_value(jpath_at(scene.results, DATA ".disk_bytes")) / MIB, 40);
    expect_restored("/run/expected");
    run_shell("[ /run/out" VIEW "/xaa -ef /run/out" VIEW "/album/twin ]");

    scene.at_restic = "[ -e edited ] || echo 1 | tee edited >> xab";
    back_up_consistently();
    assert_int_equal(scene.pauses, 2);
    assert_int_equal(scene.forced, 0);
    expect_restored("/run/expected");
}

static void test_the_previous_snapshot_may_be_gone(void **state)
{
    create_volume("echo 1 > file");
    back_up_consistently();
    run_shell("rm /run/repository/snapshots/*");
    back_up_consistently();
    assert_int_equal(strlen(scene.runs), 2);
    expect_restored(".");
}

/* As the master does it, if the repository has them. */
static void confirm_snapshots(void)
{
    json_each_member (id, result, scene.results)
        json_object_set(yamljson_object(scene.order, "snapshots"), TEXTF("ns/%s", id),
                        json_object_get(result, "snapshot"));
}

static void expect_runs(const char *runs)
{
    back_up_consistently();
    assert_string_equal(scene.runs, runs);
    confirm_snapshots();
}

static void test_an_unchanged_claim_starts_no_restic(void **state)
{
    create_volume("mkdir sub; echo 1 > sub/file");
    expect_runs("a");
    json_auto_t *first = json_incref(scene.results);
    expect_runs("");
    json_object_set_new(json_object_get(first, DATA), "pause_ms", json_integer(0));
    assert_true(json_equal(first, scene.results));

    json_object_del(scene.order, "snapshots");
    expect_runs("a");

    run_shell("cp -p sub/file /run/times; echo 2 > sub/file; touch -r /run/times sub/file; sleep 1.2");
    expect_runs("a");
    expect_runs("");
    expect_restored(".");
}

/* A second write in the same tick may leave the timestamp as it is. */
static void test_a_claim_that_had_just_changed_is_read_again(void **state)
{
    create_volume(NULL);
    scene.at_sync = WRITE;
    expect_runs("a");
    scene.at_sync = NULL;
    expect_runs("a");
}

static void test_an_unchanged_claim_stays_consistent_with_the_other_of_its_pod(void **state)
{
    create_volume("mkdir ../" OTHER "; echo 1 > ../" OTHER "/file");
    add_claim(OTHER);
    scene.shares_pod = true;
    expect_runs("ab");
    run_shell(WRITE);
    scene.at_sync = WRITE;
    expect_runs("a");
    assert_string_equal(jpath_text(scene.results, OTHER ".group"), DATA);

    scene.at_pause = "echo 2 > ../" OTHER "/file";
    expect_runs("aab");
}

static void test_a_pause_that_is_too_short_is_not_repeated(void **state)
{
    json_t *claim = create_volume(NULL);

    scene.at_sync = WRITE;
    scene.slow_disk = true;
    for (unsigned i = 0; i < 2; i++) {
        back_up();
        expect_text(DATA ".warning", "raise backup.pause");
        assert_int_equal(scene.pauses, i == 0);
    }
    json_object_set_new(claim, "limit_ms", json_integer(600000));
    back_up_consistently();
    assert_int_equal(scene.forced, 0);
}

static void test_attempts_that_always_fail_are_given_a_rest(void **state)
{
    create_volume("head -c 40M /dev/zero | split -b 1M");
    scene.at_sync = WRITE;
    scene.at_restic = "rm $(ls x* | head -1)";
    scene.instead_of_restic = succeed_at_once;
    for (unsigned i = 0; i < 3; i++) {
        back_up();
        assert_int_equal(scene.pauses > 0, i < 2);
    }
}

static void test_a_long_upload_continues_after_the_other_claims(void **state)
{
    create_volume("head -c 200M /dev/urandom | split -b 1M");
    add_claim(OTHER);
    scene.slow_line = true;
    back_up();
    expect_text(DATA ".error", "its upload continues with the next backup");
    assert_int_equal(jpath_number(scene.results, DATA ".reason"), REASON_UPLOADING);
    assert_true(json_is_true(jpath_at(scene.results, DATA ".uploading")));
    assert_non_null(jpath_at(scene.results, OTHER ".snapshot"));
    json_int_t stored = scene.files_read;
    assert_in_range(stored, 1, 199);

    back_up_consistently();
    assert_int_equal(scene.runs[0], 'b');
    assert_int_equal(scene.files_read, 200 - stored);
    assert_null(jpath_at(scene.results, DATA ".uploading"));
    expect_restored(".");
}

/* It reads for five hours what the repository has, and then sends. */
static int resume_a_huge_file(void)
{
    const time_t reading_s = 18000;
    time_t at_s = 0;

    while (!scene.call->watch(scene.call->watch_arg, at_s > reading_s ? (uint64_t)at_s * MIB : 0, &err) &&
           ++at_s < 2 * reading_s)
        skipped_s++;
    assert_in_range(at_s - reading_s, 1200, 1800);
    return err.code;
}

static void test_a_huge_file_is_stopped_only_after_progress(void **state)
{
    create_volume(NULL);
    scene.instead_of_restic = resume_a_huge_file;
    back_up();
    assert_true(json_is_true(jpath_at(scene.results, DATA ".uploading")));
}

static void test_a_swapped_link_does_not_lead_out_of_live_files(void **state)
{
    json_object_set_new(create_volume(NULL), "limit_ms", json_integer(0));
    run_shell("mkdir directory /run/outside; echo 1 > /run/outside/file");
    scene.at_sync = WRITE;
    scene.at_restic =
        "rmdir directory; ln -s /run/outside directory; cat directory/file; ! cat " VIEW "/directory/file";
    back_up();
    expect_text(DATA ".warning", "no pause");
    expect_restored(".");
}

/* The stand-in prints what restic 0.18.0 does for S3's NoSuchBucket. */
static void test_a_missing_bucket_is_not_awaited(void **state)
{
    create_volume("mount -t tmpfs standin /usr/local/sbin && cd /usr/local/sbin && printf '#!/bin/sh\\necho "
                  "\"Stat(<config/>) returned error, retrying after 984ms: Stat: The specified bucket does "
                  "not exist\" >&2; exec sleep 20' > restic");
    run_shell("chmod +x /usr/local/sbin/restic");
    int code = restic_run(&ctx, scene.order, &(struct restic_call){.args = RESTIC_ARGS("cat", "config")},
                          NULL, &err);
    assert_int_equal(umount2("/usr/local/sbin", MNT_DETACH), 0);
    assert_int_equal(code, KPEER_ENOTFOUND);
}

/* The stand-in prints what restic 0.14.0 did for a file whose volume was unmounted while it was read. */
static void test_an_error_without_a_cause_is_accepted_only_for_a_missing_file(void **state)
{
    const struct restic_call call = {RESTIC_ARGS("backup", "--json"), .lacks_files = true};

    create_volume("touch /run/photo; mount -t tmpfs standin /usr/local/sbin");
    assert_int_equal(file_put_text("/usr/local/sbin/restic",
                                   "#!/bin/sh\necho '{\"message_type\":\"error\",\"error\":{},"
                                   "\"during\":\"archival\",\"item\":\"/run/photo\"}' >&2; exit 3\n",
                                   0755, &err),
                     0);
    int while_present = restic_run(&ctx, scene.order, &call, NULL, &err);
    run_shell("rm /run/photo");
    int when_missing = restic_run(&ctx, scene.order, &call, NULL, &err);

    assert_int_equal(umount2("/usr/local/sbin", MNT_DETACH), 0);
    assert_int_equal(while_present, KPEER_ELIMIT);
    assert_int_equal(when_missing, 0);
}

/* The stand-in prints what restic 0.14.0 did for a closed port. It loses ssh's line in its first run. */
static void test_the_error_of_ssh_is_not_lost(void **state)
{
    const struct restic_call call = {.args = RESTIC_ARGS("list", "locks")};

    create_volume("rm -f /run/has-run; mount -t tmpfs standin /usr/local/sbin");
    assert_int_equal(
        file_put_text("/usr/local/sbin/restic",
                      "#!/bin/sh\nexec >&2\n[ -e /run/has-run ] && echo 'subprocess ssh: ssh: connect to "
                      "host 127.0.0.1 port 1: Connection refused'\ntouch /run/has-run\n"
                      "echo 'Fatal: unable to open repository at sftp:x:/r: unable to start the sftp "
                      "session, error: EOF'; exit 1\n",
                      0755, &err),
        0);
    int code = restic_run(&ctx, scene.order, &call, NULL, &err);

    assert_int_equal(umount2("/usr/local/sbin", MNT_DETACH), 0);
    assert_int_equal(code, KPEER_EIO);
    assert_non_null(strstr(err.text, "Connection refused"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_the_error_of_ssh_is_not_lost, remove_volume),
        cmocka_unit_test_teardown(test_a_missing_bucket_is_not_awaited, remove_volume),
        cmocka_unit_test_teardown(test_an_error_without_a_cause_is_accepted_only_for_a_missing_file,
                                  remove_volume),
        cmocka_unit_test_teardown(test_photos_beside_a_busy_database_are_not_copied, remove_volume),
        cmocka_unit_test_teardown(test_the_previous_snapshot_may_be_gone, remove_volume),
        cmocka_unit_test_teardown(test_an_unchanged_claim_starts_no_restic, remove_volume),
        cmocka_unit_test_teardown(test_a_claim_that_had_just_changed_is_read_again, remove_volume),
        cmocka_unit_test_teardown(test_an_unchanged_claim_stays_consistent_with_the_other_of_its_pod,
                                  remove_volume),
        cmocka_unit_test_teardown(test_a_pause_that_is_too_short_is_not_repeated, remove_volume),
        cmocka_unit_test_teardown(test_attempts_that_always_fail_are_given_a_rest, remove_volume),
        cmocka_unit_test_teardown(test_a_long_upload_continues_after_the_other_claims, remove_volume),
        cmocka_unit_test_teardown(test_a_huge_file_is_stopped_only_after_progress, remove_volume),
        cmocka_unit_test_teardown(test_a_swapped_link_does_not_lead_out_of_live_files, remove_volume),
    };

    may_mount = unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
                mount("run", "/run", "tmpfs", 0, "size=2g") == 0;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
