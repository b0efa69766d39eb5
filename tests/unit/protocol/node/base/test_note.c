/* What a member says of itself, with the step that failed behind it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "protocol/node/base/note.h"

static void test_there_and_back(void **state)
{
    struct note note = {.text = "swap is on (/dev/sda2)", .step = STEP_PREFLIGHT, .code = KPEER_EPREFLIGHT};
    struct note got;
    char text[128];
    note_write(&note, text, sizeof text);
    assert_string_equal(text, "swap is on (/dev/sda2) (preflight: preflight-red)");
    note_read(text, &got);
    assert_string_equal(got.text, note.text);
    assert_int_equal(got.step, STEP_PREFLIGHT);
    assert_int_equal(got.code, KPEER_EPREFLIGHT);
    memset(note.text, 'x', sizeof note.text - 1); /* the step is told whatever the text is */
    note_write(&note, text, sizeof text);
    note_read(text, &got);
    assert_int_equal(got.step, STEP_PREFLIGHT);
}

/* Older agents tell the text alone, which may look like anything. */
static void test_any_text(void **state)
{
    static const char *const texts[] = {"",
                                        "(",
                                        ")",
                                        "a (b: c)",
                                        "a (preflight: c)",
                                        "(preflight: failed)",
                                        "a (preflight: failed) b",
                                        "kubeadm (1.20: failed)"};
    struct note got;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        note_read(texts[i], &got);
        assert_string_equal(got.text, texts[i]);
        assert_int_equal(got.step, STEP_NONE);
        assert_int_equal(got.code, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_there_and_back),
                                       cmocka_unit_test(test_any_text)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
