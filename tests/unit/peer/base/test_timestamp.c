/* Times as other programs write them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "peer/base/timestamp.h"

#define NEW_YEAR_S 1798761600 /* 2027-01-01T00:00:00Z */

static void test_fractions_and_offsets(void **state)
{
    assert_int_equal(timestamp_parse("2027-01-01T00:00:00Z"), NEW_YEAR_S);
    assert_int_equal(timestamp_parse("2027-01-01T08:00:00.123456789+08:00"), NEW_YEAR_S);
    assert_int_equal(timestamp_parse("2026-12-31T19:00:00.123-0500\",\"msg\""), NEW_YEAR_S);
}

static void test_an_incomplete_time_is_none(void **state)
{
    assert_int_equal(timestamp_parse(""), 0);
    assert_int_equal(timestamp_parse("2027-01-01"), 0);
    assert_int_equal(timestamp_parse("2027-01-01T00:00:00"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fractions_and_offsets),
        cmocka_unit_test(test_an_incomplete_time_is_none),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
