#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/agent/agent.h"
#include "peer/config/config_load.h"
#include "peer/control/last_error.h"

static char dir[64], path[96];

static int make_dir(void **state)
{
    snprintf(dir, sizeof dir, "/tmp/kpeer-ending-XXXXXX");
    if (!mkdtemp(dir))
        return -1;
    snprintf(path, sizeof path, "%s/ending", dir);
    return 0;
}

static int remove_dir(void **state)
{
    unlink(path);
    return rmdir(dir);
}

static void put(const char *text)
{
    FILE *f = fopen(path, "w");

    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

/* What was told is read, the code of the one who asks stays, and a start takes it back. */
static void test_told(void **state)
{
    struct err why = {0}, got = {.code = KPEER_ENOAGENT};
    int fd = ending_open(dir, NULL);

    assert_true(fd >= 0);
    assert_int_equal(ending_read(dir, &got), KPEER_ENOTFOUND);
    err_set(&why, KPEER_EIO, "cannot write promises: no space, and a longer text than the next one");
    err_hint(&why, "free the disk");
    ending_tell(fd, &why);
    assert_int_equal(ending_read(dir, &got), 0);
    assert_int_equal(got.code, why.code);
    assert_string_equal(got.text, why.text);
    assert_string_equal(got.hint, "free the disk");
    err_set(&why, KPEER_EIO, "short");
    ending_tell(fd, &why);
    assert_int_equal(ending_read(dir, &got), 0);
    assert_string_equal(got.text, "short");
    assert_string_equal(got.hint, "");
    ending_tell(fd, NULL);
    assert_int_equal(ending_read(dir, &got), KPEER_ENOTFOUND);
    close(fd);
    ending_tell(-1, &why);
}

/* The file belongs to the agent's user: whatever is in it does no harm. */
static void test_foreign_content(void **state)
{
    static char large[8192];
    struct err got = {0};

    assert_int_equal(ending_read("/nowhere", &got), KPEER_ENOTFOUND);
    put("no line end");
    assert_int_equal(ending_read(dir, &got), 0);
    assert_string_equal(got.text, "no line end");
    assert_string_equal(got.hint, "");
    memset(large, 'a', sizeof large - 1);
    put(large);
    assert_int_equal(ending_read(dir, &got), 0);
    assert_int_equal(strlen(got.text), ERR_TEXT_BYTES - 1);
    put("");
    assert_int_equal(ending_read(dir, &got), KPEER_ENOTFOUND);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(mkfifo(path, 0600), 0);
    assert_int_equal(ending_read(dir, &got), KPEER_ENOTFOUND);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(symlink("/etc/passwd", path), 0);
    assert_int_equal(ending_read(dir, &got), KPEER_ENOTFOUND);
    assert_true(ending_open(dir, NULL) < 0);
}

/* An agent that was started from a shell whose mask is narrow: its socket is in the run folder, and whoever
 * may ask has to get there. */
static void test_run_folder_is_open(void **state)
{
    struct config *cfg = calloc(1, sizeof *cfg);
    char run[80], file[96], command[192];
    struct err why = {0};
    struct stat st;
    mode_t mask = umask(077);

    assert_non_null(cfg);
    config_default(cfg);
    snprintf(run, sizeof run, "%s/run", dir);
    snprintf(file, sizeof file, "%s/ending", run);
    snprintf(cfg->run_dir, sizeof cfg->run_dir, "%s", run);
    snprintf(cfg->state_dir, sizeof cfg->state_dir, "%s/state", dir);
    snprintf(cfg->key_file, sizeof cfg->key_file, "%s/none", dir);
    assert_int_equal(agent_run(cfg, &why), KPEER_ENOTFOUND);
    umask(mask);
    free(cfg);
    assert_int_equal(stat(run, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0755);
    assert_int_equal(stat(file, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0644);
    snprintf(command, sizeof command, "rm -r %s/run %s/state", dir, dir);
    assert_int_equal(system(command), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_told, make_dir, remove_dir),
        cmocka_unit_test_setup_teardown(test_foreign_content, make_dir, remove_dir),
        cmocka_unit_test_setup_teardown(test_run_folder_is_open, make_dir, remove_dir),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
