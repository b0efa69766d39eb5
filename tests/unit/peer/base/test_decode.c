/* Files as editors save them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "peer/base/decode.h"
#include "protocol/base/mem.h"

#define BYTES(text) text, sizeof(text) - 1

struct sample {
    const char *bytes;
    size_t n;
    const char *expected;
};

static void test_utf8_and_marked_utf16_are_read(void **state)
{
    static const struct sample samples[] = {
        {BYTES(""), ""},
        {BYTES("x\r\n\ty"), "x\r\n\ty"},
        {BYTES("\xef\xbb\xbfx\u00e9"), "x\u00e9"},
        {BYTES("\xff\xfex\0\xe9\0\n\0"), "x\u00e9\n"},
        {BYTES("\xfe\xff\0x\0\xe9\0\n"), "x\u00e9\n"},
        {BYTES("\xff\xfe\x3d\xd8\x00\xde"), "\U0001f600"},
    };

    for (size_t i = 0; i < COUNT_OF(samples); i++) {
        cleanup_free char *text = malloc(DECODE_ROOM(samples[i].n));

        assert_int_equal(decode_text("f", samples[i].bytes, samples[i].n, text, NULL), 0);
        assert_string_equal(text, samples[i].expected);
    }
}

static void test_other_encodings_are_refused_with_their_line(void **state)
{
    static const struct sample samples[] = {
        {BYTES("x\n# \xb9\xa4\n"), "f:2: "},         /* GBK */
        {BYTES("x\n\ncaf\xe9"), "f:3: "},            /* Latin-1 */
        {BYTES("x\0y\0"), "f:1: "},                  /* UTF-16 without a byte order mark */
        {BYTES("\xff\xfe\0\0x\0\0\0"), "f:1: "},     /* UTF-32 */
        {BYTES("\xff\xfex\0\n\0\x3d\xd8"), "f:2: "}, /* half a character */
    };

    for (size_t i = 0; i < COUNT_OF(samples); i++) {
        cleanup_free char *text = malloc(DECODE_ROOM(samples[i].n));
        struct err err = {0};

        assert_int_equal(decode_text("f", samples[i].bytes, samples[i].n, text, &err), KPEER_EINVAL);
        assert_memory_equal(err.text, samples[i].expected, strlen(samples[i].expected));
        assert_non_null(strstr(err.text, "save the file as UTF-8"));
    }
}

/* libyaml decodes 16 KiB at a time, and a character of three bytes lies across each such boundary. */
static void test_a_long_file_is_read_whole(void **state)
{
    enum { CHARACTERS = 50000 };
    static const char character[] = "\u4e0a";
    static char bytes[(CHARACTERS * (sizeof character - 1)) + 1];
    static char text[DECODE_ROOM(sizeof bytes)];
    char *end = bytes;

    for (int i = 0; i < CHARACTERS; i++)
        end = stpcpy(end, character);
    assert_int_equal(decode_text("f", bytes, strlen(bytes), text, NULL), 0);
    assert_string_equal(text, bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_utf8_and_marked_utf16_are_read),
        cmocka_unit_test(test_other_encodings_are_refused_with_their_line),
        cmocka_unit_test(test_a_long_file_is_read_whole),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
