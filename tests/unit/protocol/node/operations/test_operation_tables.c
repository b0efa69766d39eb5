/* A stored plan names its step by position, and an agent of another version may continue it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "peer/base/text.h"
#include "protocol/node/base/state.h"
#include "protocol/node/operations/operation.h"
#include "protocol/node/operations/operation_type.h"

/* By operation, the steps and the cleanup, as "SCOPE.TASK+MAKES-CLEARS". Only append to a released row. */
static const char *const released[OPERATION_KIND_COUNT][2] = {
    [OPERATION_UPGRADE] =
        {"0.5 0.4 1.3 0.6 2.2 1.7 0.1 2.7 4.7 3.8+1 3.9+2-2 3.10-1 1.11 0.89 1.90 0.91 2.96 0.1",
         "2.9-2 2.10-1"},
    [OPERATION_PROGRAM] = {"1.12 2.13+1-1", "2.13-1"},
    [OPERATION_CONFIG] = {"1.14 0.15+1 0.1+6 2.0 4.19 3.20+8 0.21+16 0.22+32 0.23+64 2.24+128 0.0-252",
                          "0.17-4 0.21-16 0.22-32 0.23-64 2.24-128 2.0 4.19 3.20-8 0.18-2 0.16-1"},
    [OPERATION_REBOOT] = {"1.26 2.2 2.0 3.26 3.27+1 3.26 3.31+2 3.26-2 3.30-1", "1.0-2 2.29-1"},
    [OPERATION_POWEROFF] = {"1.26 0.1 2.28+1 1.32+2 1.34+2 1.33 1.34+2 1.36-3 1.36-3", "1.35-2 2.29-1"},
    [OPERATION_MOVE] = {"0.37 1.38 1.38 0.39+3 1.40+4 1.41 0.42 1.41", "0.43-2 0.44-2 1.45-4 1.45-4 0.46-1"},
    [OPERATION_ROLLBACK] =
        {"1.47 1.48+1 0.1 0.49 1.50 0.0+32768 1.51+2 1.52 1.53+12 0.54 1.0+2 1.55 0.0+48-8",
         "1.56-8 1.57-4 0.58-16 1.59-2 0.0-32768 0.1-32 1.60-1"},
    [OPERATION_BACKUP] = {"0.61 0.63 1.62 1.64 0.65 0.66 0.92 1.93 0.94 0.0 1.95", ""},
    [OPERATION_RESTORE_VOLUMES] = {"0.61 0.67 1.68 0.69+3 1.62 1.40+4 1.70+8 0.71",
                                   "1.72-8 0.73-2 0.44-10 1.45-4 0.46-1"},
    [OPERATION_CHECK_BACKUPS] = {"0.61 0.74", ""},
    [OPERATION_LEAVE] = {"2.2 2.27+1-1", "2.29-1"},
    [OPERATION_REPAIR] = {"1.78 1.75 0.0 0.76 1.87 1.88 1.77 1.78 0.0 0.0+32768 1.79+1 1.80 1.81+1 1.82 2.82 "
                          "1.83-1 0.0-32768 0.84 1.85 1.86 1.87 0.1",
                          "1.83-1 0.0-32768"},
};

static void assert_table(const struct operation_step *steps, size_t count, const char *expected)
{
    char text[1024] = "";

    for (const struct operation_step *s = steps; count > 0; s++, count--)
        text_append(text, sizeof text, " ", "%d.%d%s%s", (int)s->scope, (int)s->task,
                    s->makes ? TEXTF("+%d", s->makes) : "", s->clears ? TEXTF("-%d", s->clears) : "");
    assert_non_null(expected);
    assert_string_equal(text, expected);
}

static void test_each_position_keeps_its_meaning(void **state)
{
    for (enum operation_kind kind = OPERATION_UPGRADE; kind < OPERATION_KIND_COUNT; kind++) {
        const struct operation_type *type = operation_type_of(kind);
        assert_table(type->steps, type->step_count, released[kind][0]);
        assert_table(type->cleanup, type->cleanup_count, released[kind][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_position_keeps_its_meaning)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
