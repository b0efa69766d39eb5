/* Opening a repository, with the real restic. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/backup/restic/hooks.h"
#include "peer/executor/backup/restic/locks.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/kube/api/access.h"
#include "protocol/base/mem.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/temp_root.h"

#define SECRET     "/secrets/kpeer-backup"
#define MUST(call) assert_string_equal((call) ? err.text : "", "")

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct err err;
static json_t *settings;
static time_t later_s;

__typeof__(time) fake_time __asm__("__wrap_time"), real_time __asm__("__real_time");
time_t fake_time(time_t *out)
{
    return real_time(out) + later_s;
}

__typeof__(statfs) fake_statfs __asm__("__wrap_statfs");
int fake_statfs(const char *path, struct statfs *out)
{
    out->f_type = NFS_SUPER_MAGIC;
    errno = EIO; /* the timeout of a soft mount */
    return strstr(path, "/silent") ? -1 : 0;
}

/* A later GET returns what was applied. */
static void keep_objects(const struct web_request *request, struct web_answer *out)
{
    if (request->body)
        put_file(strrchr(TEXTF("%.*s", (int)strcspn(request->path, "?"), request->path), '/'), request->body,
                 0600);
    fake_api_serve_files(request, out);
}

static int set_up(void **state)
{
    open_root();
    fake_api_open();
    fake_api_handler = keep_objects;
    put_file("/nodes", "{\"items\": []}", 0600);
    put_file("/run/.keep", "", 0600);
    cfg = (struct executor_config){0};
    ctx = (struct exec_ctx){.cfg = &cfg, .deadline_ms = UINT64_MAX};
    mem_clip_text(cfg.root, sizeof cfg.root, root);
    mem_clip_text(cfg.state_dir, sizeof cfg.state_dir, root);
    mem_clip_text(cfg.backup_credentials, sizeof cfg.backup_credentials, in_root("/credentials"));
    return 0;
}

static void run_shell(const char *line)
{
    MUST(spawn_do(&(struct spawn_request){.program = "sh",
                                          .argv = RESTIC_ARGS("sh", "-ec", TEXTF("cd %s; %s", root, line))},
                  &err));
}

static void load(const char *location, const char *credentials)
{
    mem_clip_text(cfg.backup_repository, sizeof cfg.backup_repository,
                  location[0] == '/' ? in_root(location) : location);
    put_file("/credentials", credentials, 0600);
    json_decref(settings);
    MUST(settings_load(&ctx, &settings, &err));
}

static void expect_stored(const char *password, bool shown)
{
    json_auto_t *secret = NULL, *copy = json_load_file(RESTIC_STATE(&ctx, "backup.json"), 0, NULL);

    MUST(access_read_secret(&ctx, 0, SECRET, "backup.json", &secret, &err));
    assert_true(json_equal(secret, copy));
    assert_string_equal(jpath_text(secret, "password"), password);
    assert_int_equal(json_is_true(json_object_get(secret, "shown")), shown);
}

static int run_query(const char *request)
{
    const struct step step = {.blob = (uint8_t *)TEXTF("%s", request), .blob_bytes = strlen(request)};
    struct step_result result = {0};

    cfg.staging = &(struct executor_staging){.file = "/dev/null"};
    ctx.kubeconfig = TEXTF("%s", in_root("/etc/kubernetes/admin.conf"));
    int code = repository_query(&ctx, &step, &result, &err);
    free(result.blob);
    cfg.staging = NULL;
    ctx.kubeconfig = NULL;
    return code;
}

static void test_only_a_working_password_replaces_the_stored_one(void **state)
{
    load("/a", "");
    MUST(settings_open(&ctx, settings, true, &err));
    const char *first = TEXTF("%s", jpath_text(settings, "password"));

    load("/a", "RESTIC_PASSWORD=mine");
    MUST(settings_open(&ctx, settings, false, &err));
    assert_non_null(settings_warning(settings));
    expect_stored(first, false);

    load("/b", "RESTIC_PASSWORD=mine");
    assert_int_equal(settings_open(&ctx, settings, false, &err), KPEER_EREFUSED);
    expect_stored(first, false);
    MUST(settings_open(&ctx, settings, true, &err));
    assert_null(settings_warning(settings));
    expect_stored("mine", true);

    load("/a", "");
    MUST(settings_store(&ctx, settings, &err));
    expect_stored(first, false);
    MUST(run_query("{\"query\": \"password\", \"mark\": \"shown\", \"password\": \"typed\"}"));
    expect_stored(first, true);

    /* A restore from another path creates no file, not even a lock. */
    run_shell("mv a moved; find moved -exec touch -d 2001-01-01 {} +");
    load("/moved", "");
    MUST(settings_open_to_read(&ctx, settings, &err));
    run_shell("test -z \"$(find moved -newermt 2002-01-01)\"");
    run_shell(TEXTF("RESTIC_PASSWORD=%s restic -r moved --no-cache cat config",
                    jpath_text(settings, "hosts.password")));
}

static void expect_hosts_key(const char *directory, const char *cost)
{
    run_shell(TEXTF("id=$(RESTIC_PASSWORD=%s restic -r %s --no-cache key list | sed -n 's/^[*]//p'); "
                    "grep -q '\"N\":%s,' %s/keys/${id%%%% *}*",
                    jpath_text(settings, "hosts.password"), directory, cost, directory));
}

static void test_each_drive_gets_one_fast_key(void **state)
{
    load("/a", "RESTIC_PASSWORD=weak");
    MUST(settings_open(&ctx, settings, true, &err));
    expect_hosts_key("a", "2");
    run_shell("ls a/keys > first; mv a one");
    MUST(settings_open(&ctx, settings, true, &err));
    expect_hosts_key("a", "2");

    run_shell("mv a two; mv one a");
    MUST(settings_open_to_read(&ctx, settings, &err));
    expect_hosts_key("a", "[0-9]\\{4,\\}");
    MUST(settings_open(&ctx, settings, false, &err));
    expect_hosts_key("a", "2");
    run_shell("ls a/keys | cmp - first; [ $(grep -l '\"N\":2,' a/keys/* | wc -l) = 1 ]");
}

static void test_the_snapshot_before_the_first_backup_has_the_password(void **state)
{
    load("/a", "");
    settings_store_new(&ctx);
    run_shell("test ! -e a; cp kpeer-backup snapshot");
    load("/a", "");
    MUST(settings_open(&ctx, settings, true, &err));
    MUST(run_query("{\"query\": \"password\", \"mark\": \"shown\"}"));

    run_shell("cp snapshot kpeer-backup"); /* the master keeps its copy */
    load("/a", "");
    assert_true(jpath_flag(settings, "shown"));

    run_shell("mv snapshot kpeer-backup; rm -r executor"); /* a worker replaces the master */
    load("/a", "");
    MUST(settings_open(&ctx, settings, false, &err));
}

/* An older kpeer took the rest of the line as the password. */
static void test_a_misread_password_stays_usable(void **state)
{
    load("/a", "RESTIC_PASSWORD=\"$pw\" # mine");
    assert_int_not_equal(settings_open(&ctx, settings, true, &err), 0);
    assert_non_null(strstr(err.text, "credentials:1: kpeer does not expand"));
    assert_int_not_equal(access(in_root("/a"), F_OK), 0);

    run_shell("RESTIC_PASSWORD='\"$pw\" # mine' restic -r a init");
    load("/a", "RESTIC_PASSWORD=\"$pw\" # mine");
    MUST(settings_store(&ctx, settings, &err));
    assert_non_null(settings_warning(settings));
    expect_stored("\"$pw\" # mine", true);
}

static bool is_locked(void)
{
    cleanup_list struct file_list locks = file_list(in_root("/a/locks"), "!(*tmp*)");

    return locks.count > 0;
}

static int kill_when_locked(void *arg, uint64_t written, struct err *why)
{
    cleanup_list struct file_list pids = file_list(RESTIC_STATE(&ctx, "pids"), "*");

    assert_int_equal(pids.count, 1);
    return is_locked() ? kill((pid_t)strtol(pids.of[0].name, NULL, 10), SIGKILL) : 0;
}

static void test_the_lock_of_a_host_with_the_same_name_is_kept(void **state)
{
    json_auto_t *access =
        json_pack("{s:s,s:s,s:[s]}", "location", in_root("/a"), "password", "pw", "env", "TZ=America/Lima");
    const struct restic_call backup = {RESTIC_ARGS("backup", TEXTF("%s/large", root)),
                                       .watch = kill_when_locked};

    run_shell("RESTIC_PASSWORD=pw restic -r a init; truncate -s 100G large");
    assert_int_not_equal(restic_run(&ctx, access, &backup, NULL, &err), 0);
    run_shell("cp -r a/locks saved");
    MUST(locks_remove_stale(&ctx, access, &err));
    assert_false(is_locked());

    run_shell("rm executor/repository/pids/*; cp saved/* a/locks");
    MUST(locks_remove_stale(&ctx, access, &err));
    assert_true(is_locked());
    later_s = 1801;
    MUST(locks_remove_stale(&ctx, access, &err));
    assert_false(is_locked());
}

static volatile sig_atomic_t got_hangup;

static void note_hangup(int number)
{
    got_hangup = true;
}

/* As after a power cut. This test is that program. */
static void test_a_program_with_the_process_id_of_a_lock_gets_no_signal(void **state)
{
    json_auto_t *access = json_pack("{s:s,s:s}", "location", in_root("/a"), "password", "secret");

    assert_true(signal(SIGHUP, note_hangup) != SIG_ERR);
    run_shell(TEXTF("/usr/bin/python3 -I " TEST_DATA "/../../e2e/harness/restic_files.py a secret %d",
                    (int)getpid()));
    put_file(TEXTF("/executor/repository/pids/%d", (int)getpid()), "", 0600);
    MUST(locks_remove_stale(&ctx, access, &err));
    assert_false(got_hangup);
    assert_true(is_locked());
}

/* Runs the commands on this machine. */
static json_t *run_hooks(const char *const *commands, uint32_t total_ms)
{
    json_t *pods = json_array();

    put_program(
        "/kubectl",
        TEXTF("#!/bin/sh\ncd %s\nwhile [ \"$1\" != -- ]; do shift; done\nshift\nexec \"$@\"\n", root));
    mem_clip_text(cfg.tools[TOOL_KUBECTL], sizeof cfg.tools[0], in_root("/kubectl"));
    for (; *commands; commands++)
        json_array_append_new(pods,
                              json_pack("{s:{s:s,s:{s:s}},s:{s:s}}", "metadata", "name", "db", "annotations",
                                        "kpeer/backup-command", *commands, "status", "phase", "Running"));
    MUST(hooks_run(&ctx, pods, total_ms, &err));
    return pods;
}

static void test_commands_run_together(void **state)
{
    run_shell("mkfifo pipe");
    json_auto_t *pods = run_hooks(RESTIC_ARGS("exit 3", "[\"true\", 1]", "cat pipe", "", ":", ":", ":", ":",
                                              ":", ":", ":", "echo > pipe"),
                                  100000);

    for (size_t i = 0; i < json_array_size(pods); i++)
        assert_int_equal(json_object_get(json_array_get(pods, i), "error") != NULL, i < 2);
}

static void test_commands_have_a_total_limit(void **state)
{
    const char *hangs = "exec tail -f /dev/null";
    json_auto_t *pods =
        run_hooks(RESTIC_ARGS(hangs, hangs, hangs, hangs, hangs, hangs, hangs, hangs, ":"), 200);

    for (size_t i = 0; i < json_array_size(pods); i++)
        assert_non_null(strstr(jpath_text(json_array_get(pods, i), "error"), "all pods together"));
}

static void test_a_silent_nas_is_named_and_gets_no_new_repository(void **state)
{
    json_auto_t *nas = json_pack("{s:s}", "location", "/silent/backups");

    put_file("/proc/self/mountinfo", "36 25 0:51 / /silent rw - nfs4 nas:/ rw\n", 0600);
    ctx.deadline_ms = clock_ms() + 1000;
    assert_int_equal(settings_open(&ctx, nas, false, &err), KPEER_EIO);
    assert_string_equal(err.text, "cannot use /silent/backups: the NFS server nas does not respond");
    assert_string_equal(get_file("/calls"), "");
}

static void test_a_worker_is_sent_to_the_master_that_has_the_drive(void **state)
{
    static struct executor_staging command;

    load("/media/drive", "");
    cfg.staging = &command;
    ctx.kubeconfig = "the master's";
    assert_int_equal(settings_check(&ctx, settings, &err), KPEER_EIO);
    assert_non_null(strstr(err.hint, "mount the drive"));

    run_shell("rm etc/kubernetes/admin.conf");
    assert_int_equal(settings_check(&ctx, settings, &err), KPEER_ESTATE);
    assert_int_equal(err.reason.kind, REASON_NO_BACKUPS);
    assert_string_equal(err.hint, "run this command on the master");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_only_a_working_password_replaces_the_stored_one, set_up,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_a_misread_password_stays_usable, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_each_drive_gets_one_fast_key, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_the_snapshot_before_the_first_backup_has_the_password, set_up,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_a_program_with_the_process_id_of_a_lock_gets_no_signal, set_up,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_a_silent_nas_is_named_and_gets_no_new_repository, set_up,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_a_worker_is_sent_to_the_master_that_has_the_drive, set_up,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_commands_run_together, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_commands_have_a_total_limit, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_the_lock_of_a_host_with_the_same_name_is_kept, set_up,
                                        remove_root),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
