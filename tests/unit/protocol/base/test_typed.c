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
        cmocka_unit_test(test_values),
        cmocka_unit_test(test_paths),
        cmocka_unit_test(test_characters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
