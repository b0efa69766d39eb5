/* Views of a directory, and the pause, on the real kernel. Both need root. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/backup/restic/capture.h"
#include "peer/executor/backup/restic/freeze.h"
#include "tests/unit/temp_root.h"

#define WAIT_MS 30000

static struct capture c;
static struct err err;
static bool may_mount;

static void run_shell(const char *line)
{
    const char *const argv[] = {"sh", "-ec", TEXTF("cd %s/source; %s", root, line), NULL};

    if (spawn_do(&(struct spawn_request){"sh", .argv = argv}, &err))
        fail_msg("%s: %s", line, err.text);
}

static void create_source(const char *line)
{
    open_root();
    if (!may_mount)
        skip();
    put_file("/source/log", "1", 0640);
    run_shell(TEXTF("mkdir ../view; %s", line));
    c = (struct capture){.spare_bytes = UINT64_MAX};
    snprintf(c.source, sizeof c.source, "%s/source", root);
    snprintf(c.scratch, sizeof c.scratch, "%s/scratch", root);
}

/* What exists is older than a tick of any file system, and then `line` runs. */
static void begin_capture(const char *line)
{
    assert_int_equal(spawn_pause(1200, &err), 0);
    c.synced_ns = changes_clock();
    run_shell(line);
    assert_int_equal(capture_survey(&c, INT64_MAX, &err), 0);
    assert_int_equal(capture_copy(&c, UINT64_MAX, &err), 0);
}

static void end_capture(const char *after_the_pause)
{
    assert_int_equal(capture_copy(&c, UINT64_MAX - 1, &err), 0);
    assert_int_equal(capture_seal(&c, in_root("/view"), &err), 0);
    run_shell(after_the_pause);
    assert_int_equal(capture_mount(&c, in_root("/view"), &err), 0);
}

static int remove_view(void **state)
{
    while (umount2(in_root("/view"), MNT_DETACH) == 0)
        ;
    capture_fini(&c);
    return remove_root(state);
}

static void test_the_view_is_the_tree_at_the_pause(void **state)
{
#define LISTING                                                                                              \
    "find . ! -type d -printf '%p %y %m %U %n %s %T@ %l\\n' -o -printf '%p %m %U %T@\\n' | sort; cat log "   \
    "b/f"
    char value[4] = "";
    struct stat st;

    create_source("mkdir a b gone; echo a > a/f; echo b > b/f; ln a/f twin; ln -s /etc link; mkfifo pipe; "
                  "truncate -s 1T sparse; echo x > gone/x; touch \"$(printf '\\377 \\n')\"; chown 7 log a; "
                  "chmod u+s log");
    assert_int_equal(setxattr(in_root("/source/log"), "trusted.test", "yes", 3, 0), 0);
    begin_capture("echo 2 >> log");
    run_shell("mv a c; mv b a; mv c b; rm -r gone; ln -s /etc gone; printf 3 > log; (" LISTING
              ") > ../expected");
    end_capture("echo 4 >> log; rm -r b; touch late");
    run_shell("cd ../view; (" LISTING ") | cmp - ../expected >&2");
    assert_int_equal(getxattr(in_root("/view/log"), "trusted.test", value, 3), 3);
    assert_true(stat(in_root("/view/sparse"), &st) == 0 && st.st_blocks == 0);
    assert_true(capture_is_intact(&c));
}

static void test_one_pass_copies_data_between_holes(void **state)
{
    struct stat st;

    create_source("seq 3000000 > big; for size in 25M 1G; do truncate -s $size big; seq 99999 >> big; done");
    assert_int_equal(capture_survey(&c, INT64_MIN, &err) || capture_copy(&c, UINT64_MAX, &err) ||
                         capture_mount(&c, in_root("/view"), &err),
                     0);
    run_shell("cmp -n 30M big ../view/big && cmp -i 1023M big ../view/big");
    assert_true(stat(in_root("/view/big"), &st) == 0 && st.st_blocks * S_BLKSIZE < 30 << 20);
}

static void test_a_mapped_write_without_a_timestamp_is_copied(void **state)
{
    create_source(":");
    cleanup_fd int fd = open(in_root("/source/log"), O_RDWR);
    char *page = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

    c.synced_ns = changes_clock();
    *page = '2';
    assert_int_equal(spawn_pause(1200, &err), 0);
    assert_int_equal(capture_survey(&c, INT64_MAX, &err) || capture_copy(&c, UINT64_MAX, &err), 0);
    *page = '3';
    end_capture(":");
    munmap(page, 1);
    assert_string_equal(get_file("/view/log"), "3");
}

static void test_cold_data_is_not_copied_but_verified(void **state)
{
    create_source(
        "mkdir -p photos/old; echo 1 > photos/old/note; fallocate -l 40M photos/big; fallocate -l 40M film");
    begin_capture("echo 2 >> log");
    assert_in_range(c.copy_bytes, 1, 1 << 20);
    end_capture("mv log old-log");
    run_shell(
        "[ $(du -sk ../scratch | cut -f1) -lt 1024 ]; cmp film ../view/film; diff -r photos ../view/photos");
    assert_true(capture_is_intact(&c));
    run_shell("touch -r photos/old/note time; echo 2 > photos/old/note; touch -r time photos/old/note");
    assert_false(capture_is_intact(&c));
}

static void test_an_overlay_keeps_the_names_of_the_pause(void **state)
{
    create_source("mkdir a b; echo a > a/f; echo b > b/f; ln a/f twin; ln -s /etc link; chown 7 b");
    c.spare_bytes = 0;
    begin_capture("echo 2 >> log; touch b/journal; (" LISTING ") > ../expected");
    end_capture("echo 3 >> log; rm b/journal; touch late b/late; mv b c; ln -s /etc b");
    run_shell("cd ../view; [ ! -e ../scratch/tree/b/f ]; (" LISTING ") | cmp - ../expected >&2");
    assert_true(capture_is_intact(&c));
    run_shell("echo x > new; mv new c/f");
    assert_false(capture_is_intact(&c));
}

static void test_a_quiet_volume_needs_no_copy(void **state)
{
    create_source(":");
    c.quiet_ns = c.synced_ns = changes_clock() + 1;
    assert_int_equal(capture_survey(&c, 0, &err) || capture_copy(&c, UINT64_MAX, &err), 0);
    assert_int_equal(c.copy_bytes + json_object_size(c.copied), 0);
    run_shell("echo 2 >> log");
    assert_false(capture_is_intact(&c));
}

static void test_limits_stop_a_copy(void **state)
{
    create_source(":");
    assert_int_equal(capture_survey(&c, 0, &err), 0);
    assert_int_equal(capture_copy(&c, clock_ms(), &err), KPEER_ETIMEOUT);
    c.space = (struct space_guard){root, UINT64_MAX / 2};
    assert_int_equal(capture_copy(&c, UINT64_MAX, &err), KPEER_ENOSPC);
}

/* A cgroup of version 2, with the names that systemd gives. The lab has whichever version the machine has. */
static void pause_until(int signal, uint32_t limit_ms)
{
    static struct executor_config cfg;
    json_auto_t *pods = json_pack("{s:b}", TEXTF("a-%d", getpid()), true);
    const char *top = TEXTF("/sys/fs/cgroup/test%d-kubepods.slice", getpid());
    const char *pod = TEXTF("%s/kubepods-poda_%d.slice", top, getpid());
    int status = 0;

    create_source("mkdir -p ../sys/fs; ln -s ../../view ../sys/fs/cgroup");
    run_shell(TEXTF("mount --bind $(findmnt -fnt cgroup2 -o TARGET) ../view; mkdir -p ..%s", pod));
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    pid_t child = fork();
    if (child == 0) {
        struct freeze f;
        if (freeze_begin(&f, &(struct exec_ctx){.cfg = &cfg}, pods, limit_ms, &err) == 0)
            raise(signal);
        _exit(1);
    }
    waitpid(child, &status, WUNTRACED);
    bool frozen = true;
    for (uint64_t end_ms = clock_ms() + WAIT_MS; frozen && clock_ms() < end_ms; spawn_pause(10, NULL))
        frozen = strcmp(get_file(TEXTF("%s/cgroup.freeze", pod)), "0\n") != 0;
    if (WIFSTOPPED(status) && kill(child, SIGKILL) == 0)
        waitpid(child, NULL, 0);
    run_shell(TEXTF("rmdir ..%s ..%s", pod, top));
    assert_false(WIFEXITED(status));
    assert_false(frozen);
}

static void test_a_pause_ends_when_kpeer_is_killed(void **state)
{
    pause_until(SIGKILL, 10 * WAIT_MS);
}

static void test_a_pause_ends_when_kpeer_hangs(void **state)
{
    pause_until(SIGSTOP, 2000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_the_view_is_the_tree_at_the_pause, remove_view),
        cmocka_unit_test_teardown(test_one_pass_copies_data_between_holes, remove_view),
        cmocka_unit_test_teardown(test_a_mapped_write_without_a_timestamp_is_copied, remove_view),
        cmocka_unit_test_teardown(test_cold_data_is_not_copied_but_verified, remove_view),
        cmocka_unit_test_teardown(test_an_overlay_keeps_the_names_of_the_pause, remove_view),
        cmocka_unit_test_teardown(test_a_quiet_volume_needs_no_copy, remove_view),
        cmocka_unit_test_teardown(test_limits_stop_a_copy, remove_view),
        cmocka_unit_test_teardown(test_a_pause_ends_when_kpeer_is_killed, remove_view),
        cmocka_unit_test_teardown(test_a_pause_ends_when_kpeer_hangs, remove_view),
    };

    may_mount = unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
