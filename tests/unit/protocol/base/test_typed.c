/* Text as people save and type it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/base/typed.h"
#include "protocol/base/utf8.h"

#define TEXT(text) text, sizeof(text) - 1

static void test_files_as_editors_save_them(void **state)
{
    static const struct {
        const char *bytes;
        size_t n;
        const char *text;
    } all[] = {
        {TEXT("a\nb\n"), "a\nb\n"},
        {TEXT("a\r\nb\rc"), "a\nb\nc"},
        {TEXT("\xef\xbb\xbf"
              "a\u00e9"),
         "a\u00e9"},
        {TEXT("\xff\xfe"
              "a\0\xe9\0\r\0\n\0"),
         "a\u00e9\n"},
        {TEXT("\xfe\xff\0a\0\xe9\0\n"), "a\u00e9\n"},
        {TEXT("a\0b\0"), "ab"}, /* UTF-16 without a mark */
        {TEXT("\0a\0b"), "ab"},
        {TEXT("\xff\xfe\x3d\xd8\x00\xde"), "\U0001f600"}, /* two halves */
        {TEXT("\xff\xfe\x3d\xd8"), TYPED_NOT_UTF8},
        {TEXT("\xff\xfe"
              "a\0b"),
         "a" TYPED_NOT_UTF8},
        {TEXT("a # \xb9\xa4\n"), "a # " TYPED_NOT_UTF8 TYPED_NOT_UTF8 "\n"}, /* GBK */
        {TEXT("caf\xe9"), "caf" TYPED_NOT_UTF8},                             /* Latin-1 */
        {TEXT("a\u2028b"), "a\nb"},
        {TEXT("# \xc2\x85 b"), "# " TYPED_NOT_UTF8 " b"},
        {TEXT(""), ""},
    };
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        char out[64];
        long n = typed_decode(all[i].bytes, all[i].n, out, TYPED_ROOM(all[i].n));
        if (n != (long)strlen(all[i].text) || strcmp(out, all[i].text) != 0)
            fail_msg("case %zu: %ld \"%s\"", i, n, out);
    }
}

static void test_no_room(void **state)
{
    char out[4];
    assert_int_equal(typed_decode("abc", 3, out, sizeof out), 3);
    assert_int_equal(typed_decode("abcd", 4, out, sizeof out), -1);
    assert_int_equal(typed_decode("\xff\xff", 2, out, sizeof out), -1);
    assert_int_equal(typed_decode("", 0, out, 0), -1);
}

static void test_values(void **state)
{
    static const char *const all[][2] = {
        {"  a b ", "a b"},
        {"\u00a0a\u3000", "a"},
        {"\u201ca\u201d", "a"},
        {"\u300ca\u300d", "a"},
        {"\"a\"", "a"},
        {"'a\"", "'a\""},
        {"\"", "\""},
        {"a\u2013b\u2014c\u2212d", "a-b-c-d"},
        {"\uff11\uff10\uff0e\uff10\uff1a\uff17", "10.0:7"},
        {"\ufeff\u200ba\u00ad\u202e", "a"},
        {"a\uff0cb\u3001c", "a,b,c"},
        {"a\u2236b\ufe55c\u2044d\u2215e", "a:b:c/d/e"},
        {"\u5de5", "\u5de5"},
        {"", ""},
        {" \u00a0", ""},
    };
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        char text[64];
        strcpy(text, all[i][0]);
        typed_value(text);
        assert_string_equal(text, all[i][1]);
    }
}

/* A path may have any sign within. */
static void test_paths(void **state)
{
    char text[] = " \u201c/a\uff08b\uff09\u00a0c\u201d\n", sign[TYPED_SIGN_BYTES];
    typed_trim(text);
    assert_string_equal(text, "/a\uff08b\uff09\u00a0c");
    assert_true(typed_foreign(text, sign));
    assert_string_equal(sign, "\"\uff08\" (U+FF08)");
    assert_true(typed_foreign("a\xff", sign));
    assert_non_null(strstr(sign, "not UTF-8"));
    assert_false(typed_foreign("a~", sign));
}

static void test_characters(void **state)
{
    static const uint32_t all[] = {1, 0x7f, 0x80, 0x7ff, 0x800, 0xd7ff, 0xe000, 0xffff, 0x10000, 0x10ffff};
    static const char *const bad[] = {"\x80",
                                      "\xc1\xbf",
                                      "\xc3",
                                      "\xe0\x80\x80",
                                      "\xed\xa0\x80",
                                      "\xf0\x80\x80\x80",
                                      "\xf4\x90\x80\x80",
                                      "\xf8\x88\x80\x80\x80"};
    uint32_t back = 0;
    char out[4];
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        size_t n = utf8_put(all[i], out);
        assert_int_equal(utf8_get(out, n, &back), n);
        assert_int_equal(back, all[i]);
        assert_int_equal(utf8_get(out, n - 1, &back), 0);
    }
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_int_equal(utf8_get(bad[i], strlen(bad[i]), &back), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_files_as_editors_save_them),
        cmocka_unit_test(test_no_room),
        cmocka_unit_test(test_values),
        cmocka_unit_test(test_paths),
        cmocka_unit_test(test_characters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
