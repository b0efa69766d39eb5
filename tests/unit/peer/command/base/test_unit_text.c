/* The lines of the agent's unit, and the secrets that must not be in them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peer/command/base/unit_text.h"
#include "protocol/base/mem.h"

#define HEAD    UNIT_TEXT_MARK "[Service]\nExecStart=\n"
#define PROGRAM "ExecStart=\"/usr/bin/kpeer\" \"agent\""
#define INCLUDE "EnvironmentFile=-" UNIT_TEXT_SECRETS_PATH "\n"

/* Returns the text of the environment file, after checking that of the unit. */
static char *split_unit(const char *unit, const char *expected)
{
    cleanup_free char *public_unit = NULL, *again = NULL, *more = NULL;
    char *secrets = NULL;

    assert_int_equal(unit_text_split_secrets(unit, &public_unit, &secrets, NULL), 0);
    assert_string_equal(public_unit, expected);
    assert_int_equal(unit_text_split_secrets(public_unit, &again, &more, NULL), 0);
    assert_null(again);
    assert_null(more);
    return secrets;
}

static void test_any_value_is_kept(void **state)
{
    cleanup_free char *unit = NULL;
    size_t bytes = 0;
    FILE *to = open_memstream(&unit, &bytes);

    unit_text_put_variable(to, "KPEER_STATE_DIR=/a \"b\" \\n $c %d\ne");
    unit_text_put_start(to, (char *[]){TEXTF("kpeer"), TEXTF("--config=/$a \"%%b"), NULL});
    assert_int_equal(fclose(to), 0);
    assert_string_equal(unit, "Environment=\"KPEER_STATE_DIR=/a \\\"b\\\" \\\\n $c %%d\\ne\"\n"
                              "ExecStart=\"kpeer\" \"--config=/$$a \\\"%%b\"\n");
    assert_true(unit_text_has_value(unit, "/a \"b\" \\n $c %d\ne"));
    assert_true(unit_text_has_value(unit, "/$a \"%b"));
    assert_false(unit_text_has_value(unit, "/a"));
}

/* The drop-in is as kpeer 0.8.0 writes it. */
static void test_secret_variables_are_moved(void **state)
{
    cleanup_free char *secrets = split_unit(
        HEAD "Environment=\"KPEER_PORT=7400\"\n"
             "Environment=\"KPEER_PACKAGES_MIRROR=https://bob:a%%40$b`@mirror.invalid\"\n"
             "Environment=\"KPEER_NOTIFY_URL=https://ntfy.invalid/topic\"\n" PROGRAM " \"--expect=3\"\n",
        HEAD "Environment=\"KPEER_PORT=7400\"\n" INCLUDE PROGRAM " \"--expect=3\"\n");

    assert_string_equal(secrets,
                        UNIT_TEXT_MARK "KPEER_PACKAGES_MIRROR=\"https://bob:a%40\\$b\\`@mirror.invalid\"\n"
                                       "KPEER_NOTIFY_URL=\"https://ntfy.invalid/topic\"\n");
}

static void test_a_secret_flag_becomes_a_variable(void **state)
{
    cleanup_free char *secrets =
        split_unit(HEAD PROGRAM " \"--backup-repository=/old\" \"--name=a$$b\""
                                " \"--backup-repository=rest:https://bob:secret@nas.invalid\"\n",
                   HEAD INCLUDE PROGRAM " \"--name=a$$b\"\n");

    assert_string_equal(secrets,
                        UNIT_TEXT_MARK "KPEER_BACKUP_REPOSITORY=\"rest:https://bob:secret@nas.invalid\"\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_value_is_kept),
        cmocka_unit_test(test_secret_variables_are_moved),
        cmocka_unit_test(test_a_secret_flag_becomes_a_variable),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
