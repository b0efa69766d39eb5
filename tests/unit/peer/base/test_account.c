/* Users and groups: those of the files, and those that only a name service knows, which the host's own
 * programs ask. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "peer/base/account.h"

FILE *__real_fopen(const char *path, const char *mode);
FILE *__wrap_fopen(const char *path, const char *mode);

static bool files_are_empty; /* so that root is one whom getent alone knows */

FILE *__wrap_fopen(const char *path, const char *mode)
{
    return __real_fopen(files_are_empty && strncmp(path, "/etc/", 5) == 0 ? "/dev/null" : path, mode);
}

static void test_found(void **state)
{
    struct account user;
    gid_t group = 7;

    for (int i = 0; i < 2; i++) {
        files_are_empty = i == 1;
        for (int k = 0; k < 2; k++) {
            user = (struct account){.uid = 7, .gid = 7};
            assert_true(account_user(k ? "0" : "root", &user));
            assert_string_equal(user.name, "root");
            assert_int_equal(user.uid, 0);
            assert_int_equal(user.gid, 0);
            assert_int_equal(user.home[0], '/');
        }
        assert_true(account_group("root", &group));
        assert_int_equal(group, 0);
        group = 7;
        assert_true(account_group("0", &group));
        assert_int_equal(group, 0);
    }
}

static void test_not_found(void **state)
{
    static const char *const nobody[] = {"",           "-s",    "--help", "kpeer-no-such",
                                         "3999999999", "root:", "ro",     "root "};
    struct account user = {.uid = 7};
    gid_t group = 7;

    for (size_t i = 0; i < sizeof nobody / sizeof nobody[0]; i++) {
        assert_false(account_user(nobody[i], &user));
        assert_false(account_group(nobody[i], &group));
    }
    assert_int_equal(user.uid, 7);
    assert_int_equal(group, 7);
}

static void test_groups(void **state)
{
    struct account user;
    gid_t groups[64];

    assert_true(account_user("root", &user));
    assert_in_range(account_groups(&user, groups, 64), 1, 64);
    assert_int_equal(groups[0], 0);
    assert_int_equal(account_groups(&user, groups, 1), 1);
    user = (struct account){.name = "kpeer-no-such", .gid = 12345};
    assert_int_equal(account_groups(&user, groups, 64), 1);
    assert_int_equal(groups[0], 12345);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_found),
        cmocka_unit_test(test_not_found),
        cmocka_unit_test(test_groups),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
