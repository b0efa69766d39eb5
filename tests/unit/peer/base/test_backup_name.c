#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peer/base/backup_name.h"
#include "protocol/base/mem.h"

static void test_times_as_commands_print_them(void **state)
{
    static const char *const cases[][2] = {{"2026-12-30T07:22:43Z", "2026-12-30T07:22:43Z"},
                                           {"2026-12-30T07:22:43.000000Z", "2026-12-30T07:22:43Z"},
                                           {"2026-12-30 07:22:43", "2026-12-30T07:22:43Z"},
                                           {"2026-12-30t00:22:43.5+05:30", "2026-12-29T18:52:43Z"},
                                           {"2026-12-30T23:22:43-01:00", "2026-12-31T00:22:43Z"},
                                           {"2026-12-30T07:22Z", "2026-12-30T07:22"},
                                           {"2026-12-30", "2026-12-30"},
                                           {"latest", "latest"},
                                           {"2026-12-30.backup", NULL},
                                           {"./2026", NULL},
                                           {"2026-12-30T07:22:43Z.backup", NULL},
                                           {"2026-13-30T07:22:43Z", NULL},
                                           {"2026-12-30T07:22:43+", NULL},
                                           {"Z", NULL}};

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char name[BACKUP_NAME_BYTES];
        assert_string_equal(backup_name_parse(cases[i][0], name) ? name : "invalid",
                            cases[i][1] ? cases[i][1] : "invalid");
    }
    assert_int_equal(backup_name_time(BACKUP_NAME(1798615363)), 1798615363);
    assert_int_equal(backup_name_time("2026-12-30"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_times_as_commands_print_them)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
