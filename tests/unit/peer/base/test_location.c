/* Secrets in settings: the login of a URL, and a whole value. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peer/base/location.h"
#include "peer/base/text.h"
#include "peer/config/config_report.h"
#include "protocol/base/mem.h"

static void test_logins_are_hidden(void **state)
{
    static const char *const cases[][2] = {
        {"https://bob:secret@m/k", "https://***@m/k"},
        {"https://token@m/a@b", "https://***@m/a@b"},
        {"https://bob:se/cr@et@m/k", "https://***@m/k"},
        {"https://bob:secret@m/k?sig=abcd failed", "https://***@m/k?*** failed"},
        {"sftp:bob:secret@nas:/b", "sftp:***@nas:/b"},
        {"sftp://bob:secret@nas//b", "sftp://***@nas//b"},
        {"at http://a@m and rest:http://bob:secret@n", "at http://*@m and rest:http://***@n"},
    };
    static const char *const plain[] = {"",
                                        ":",
                                        "http://",
                                        "http://@",
                                        "sftp:bob@nas:/b",
                                        "sftp://bob@nas:22//b",
                                        "sftp:nas:/volume1/@backup",
                                        "https://m:5000/pause@sha256:00",
                                        "http://m: ask bob@example"};

    for (size_t i = 0; i < COUNT_OF(cases); i++)
        assert_string_equal(location_hide(TEXTF("%s", cases[i][0])), cases[i][1]);
    for (size_t i = 0; i < COUNT_OF(plain); i++)
        assert_false(location_has_login(plain[i]));
}

static void test_a_whole_value_is_hidden(void **state)
{
    const struct config_key key = {.is_secret = true};

    json_auto_t *value = config_hide(&key, json_string("https://example/topic"));
    assert_string_equal(json_string_value(value), "***");
    assert_null(config_hide(&key, NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_logins_are_hidden),
                                       cmocka_unit_test(test_a_whole_value_is_hidden)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
