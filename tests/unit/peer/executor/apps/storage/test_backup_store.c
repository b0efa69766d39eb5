/* When a host deletes its copy of the built-in repository. The disk has 100 blocks of 4 KiB. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/statvfs.h>
#include <utime.h>

#include "peer/base/volumes.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/kube/api/api.h"
#include "tests/unit/temp_root.h"

#define BLOCK_BYTES 4096
#define DAY_S       86400

static struct executor_config cfg;
static struct exec_ctx ctx = {.cfg = &cfg};
static fsblkcnt_t free_blocks;
static int api_failure;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's --wrap sets these names */
int __wrap_statvfs(const char *path, struct statvfs *out);
int __wrap_api_get(struct exec_ctx *context, unsigned how, const char *path, json_t **out, struct err *err);

int __wrap_statvfs(const char *path, struct statvfs *out)
{
    *out = (struct statvfs){
        .f_frsize = BLOCK_BYTES, .f_blocks = 100, .f_bfree = free_blocks, .f_bavail = free_blocks};
    return 0;
}

int __wrap_api_get(struct exec_ctx *context, unsigned how, const char *path, json_t **out, struct err *err)
{
    return api_failure;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static int make_copy(void **state)
{
    open_root();
    cfg = (struct executor_config){.backup_builtin = true};
    mem_clip_text(cfg.root, sizeof cfg.root, root);
    put_file(BACKUP_STORE "/config", "restic's", 0600);
    free_blocks = 17;
    api_failure = 0;
    return 0;
}

static bool survives_check(void)
{
    backup_store_give_way(&ctx);
    return backup_store_exists(&ctx);
}

static void test_it_leaves_a_quarter_free(void **state)
{
    free_blocks = 30;
    assert_int_equal(backup_store_measure(&ctx).free_bytes, 5 * BLOCK_BYTES);
}

static void test_it_gives_way_before_an_eviction(void **state)
{
    free_blocks = 18;
    assert_true(survives_check());
    free_blocks = 17;
    assert_false(survives_check());
}

static void test_it_stays_while_it_may_have_the_only_data(void **state)
{
    api_failure = KPEER_EIO;
    assert_true(survives_check());
    api_failure = 0;
    backup_store_mark(&ctx, BACKUP_STORE_NEEDED, true);
    assert_true(survives_check());
}

static void test_it_stays_for_the_temporary_files_of_a_backup(void **state)
{
    put_file(VOLUMES_BACKUP "/0/file", "a copy", 0600);
    assert_true(survives_check());
}

static void test_it_stays_for_a_week_after_it_was_turned_off(void **state)
{
    const char *marker = BACKUP_STORE "/" BACKUP_STORE_RETIRED;

    free_blocks = 50;
    cfg.backup_builtin = false;
    assert_true(survives_check());
    assert_int_equal(utime(in_root(marker), &(struct utimbuf){.modtime = time(NULL) - (time_t)6 * DAY_S}), 0);
    assert_true(survives_check());
    assert_int_equal(utime(in_root(marker), &(struct utimbuf){.modtime = time(NULL) - (time_t)7 * DAY_S}), 0);
    assert_false(survives_check());
}

static void test_a_host_that_leaves_deletes_only_a_spare_copy(void **state)
{
    backup_store_leave(&ctx);
    backup_store_mark(&ctx, BACKUP_STORE_COPIED, true);
    put_file(KUBE_ADMIN, "", 0600);
    backup_store_leave(&ctx);
    assert_int_equal(remove(in_root(KUBE_ADMIN)), 0);
    backup_store_mark(&ctx, BACKUP_STORE_NEEDED, true);
    backup_store_leave(&ctx);
    backup_store_mark(&ctx, BACKUP_STORE_NEEDED, false);
    api_failure = KPEER_EIO;
    backup_store_leave(&ctx);
    assert_true(backup_store_exists(&ctx));
    api_failure = 0;
    backup_store_leave(&ctx);
    assert_false(backup_store_exists(&ctx));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_copy, remove_root)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_it_leaves_a_quarter_free),
        TEST(test_it_gives_way_before_an_eviction),
        TEST(test_it_stays_while_it_may_have_the_only_data),
        TEST(test_it_stays_for_the_temporary_files_of_a_backup),
        TEST(test_it_stays_for_a_week_after_it_was_turned_off),
        TEST(test_a_host_that_leaves_deletes_only_a_spare_copy),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
