/* The cgroup of backups, on files that stand in for the kernel's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "peer/executor/backup/restic/priority.h"
#include "protocol/base/mem.h"
#include "tests/unit/temp_root.h"

#define VERSION_1 "/sys/fs/cgroup/cpu/kpeer-backup"
#define VERSION_2 "/sys/fs/cgroup/kpeer-backup"

#define WAIT_SECONDS 60

static struct executor_config cfg;
static struct exec_ctx ctx;

static int set_up(void **state)
{
    open_root();
    mem_clip_text(cfg.root, sizeof cfg.root, root);
    ctx = (struct exec_ctx){.cfg = &cfg, .kind = STEP_REPOSITORY_SAVE};
    return 0;
}

static void make_version_2(void)
{
    put_file("/sys/fs/cgroup/cgroup.controllers", "cpu", 0600);
    put_file(VERSION_2 "/cgroup.procs", "", 0600);
}

static void test_a_backup_has_a_low_weight_except_in_a_pause(void **state)
{
    make_version_2();
    put_file(VERSION_2 "/cpu.weight", "100", 0600);
    priority_lower_for_backup(&ctx);
    assert_string_equal(get_file(VERSION_2 "/cgroup.procs"), "0");
    assert_string_equal(get_file(VERSION_2 "/cpu.weight"), "10");
    priority_begin_pause();
    assert_string_equal(get_file(VERSION_2 "/cpu.weight"), "100");
    priority_end_pause();
    assert_string_equal(get_file(VERSION_2 "/cpu.weight"), "10");
}

static void put_waited_seconds(int seconds)
{
    put_file(VERSION_2 "/cpu.pressure",
             TEXTF("some avg10=0.00 avg60=0.00 avg300=0.00 total=7\n"
                   "full avg10=0.00 avg60=0.00 avg300=0.00 total=%d000000\n",
                   seconds),
             0600);
}

static void test_a_backup_is_idle_until_it_starves(void **state)
{
    make_version_2();
    put_file(VERSION_2 "/cpu.weight", "100", 0600);
    put_file(VERSION_2 "/cpu.idle", "0", 0600);
    put_waited_seconds(0);
    priority_lower_for_backup(&ctx);
    assert_string_equal(get_file(VERSION_2 "/cgroup.procs"), "0");
    assert_string_equal(get_file(VERSION_2 "/cpu.idle"), "1");
    priority_begin_pause();
    assert_string_equal(get_file(VERSION_2 "/cpu.idle"), "0");
    priority_end_pause();
    assert_string_equal(get_file(VERSION_2 "/cpu.idle"), "1");

    for (int i = 1; i <= WAIT_SECONDS && strcmp(get_file(VERSION_2 "/cpu.weight"), "10") != 0; i++) {
        put_waited_seconds(2 * i);
        sleep(1);
    }
    priority_begin_pause();
    priority_end_pause();
    assert_string_equal(get_file(VERSION_2 "/cpu.idle"), "0");
    assert_string_equal(get_file(VERSION_2 "/cpu.weight"), "10");
}

static void test_version_1_has_shares(void **state)
{
    put_file(VERSION_1 "/cgroup.procs", "", 0600);
    put_file(VERSION_1 "/cpu.shares", "1024", 0600);
    priority_lower_for_backup(&ctx);
    assert_string_equal(get_file(VERSION_1 "/cgroup.procs"), "0");
    assert_string_equal(get_file(VERSION_1 "/cpu.shares"), "256");
}

static void test_without_the_controller_it_stays_in_the_service(void **state)
{
    make_version_2();
    priority_lower_for_backup(&ctx);
    assert_string_equal(get_file(VERSION_2 "/cgroup.procs"), "");
}

static void test_other_steps_stay_in_the_service(void **state)
{
    make_version_2();
    put_file(VERSION_2 "/cpu.weight", "100", 0600);
    ctx.kind = STEP_RESTORE;
    priority_lower_for_backup(&ctx);
    assert_string_equal(get_file(VERSION_2 "/cgroup.procs"), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_backup_has_a_low_weight_except_in_a_pause, set_up,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_a_backup_is_idle_until_it_starves, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_version_1_has_shares, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_without_the_controller_it_stays_in_the_service, set_up,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_other_steps_stay_in_the_service, set_up, remove_root),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
