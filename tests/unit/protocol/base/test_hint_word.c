/* A shell reads each quoted value back as one word, and runs no part of it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define SEED        1
#define VALUES      2000
#define PIECES_MAX  8
#define VALUE_BYTES 128

static void test_forms(void **state)
{
    static const char *const cases[][2] = {
        {"/etc/kpeer/key", "/etc/kpeer/key"},
        {"", "''"},
        {"/media/My Passport/x", "'/media/My Passport/x'"},
        {"Bob's", "'Bob'\\''s'"},
        {"$(id)", "'$(id)'"},
        {"~", "'~'"},
        {"备份 1", "'备份 1'"},
        {"`id`'\\", "$'\\140id\\140\\047\\134'"},
        {"a\nb\xff", "$'a\\012b\\377'"},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++)
        assert_string_equal(HINT_WORD(cases[i][0]), cases[i][1]);
}

static void test_a_long_value_is_never_cut(void **state)
{
    char value[HINT_WORD_BYTES + 1] = "";

    for (const char *byte = "a '`"; *byte; byte++) {
        memset(value, *byte, HINT_WORD_BYTES);
        assert_string_equal(HINT_WORD(value), "VALUE");
    }
}

static void make_value(char out[static VALUE_BYTES], unsigned *seed)
{
    static const char *const pieces[] = {
        "a", "7", " ", "'",  "\"", "\\", "$(echo x)", "`echo x`", "$HOME", ";", "*",
        "!", "#", "~", "\n", "\t", "é",  "\xff",      "\xc2\x9b", "{a,b}", "|", "$"};

    out[0] = '\0';
    for (int left = rand_r(seed) % PIECES_MAX; left > 0; left--) {
        const char *piece = pieces[(size_t)rand_r(seed) % COUNT_OF(pieces)];

        mem_append_text(out, VALUE_BYTES, piece, strlen(piece));
    }
}

/* Each command passes through a hint, as one that a member sends does. */
static void write_commands(FILE *script)
{
    unsigned seed = SEED;

    for (int i = 0; i < VALUES; i++) {
        char value[VALUE_BYTES], sent[PATH_MAX];
        const char *hint = sent;
        struct hint_step step;

        make_value(value, &seed);
        mem_clip_words(sent, sizeof sent, TEXTF("try: `printf '%%s\\0' %s`; or not", HINT_WORD(value)));
        assert_true(hint_next(&hint, &step));
        fprintf(script, "%.*s\n", (int)step.command_bytes, step.command);
    }
    assert_int_equal(fflush(script), 0);
}

static void test_bash_reads_the_values_back(void **state)
{
    FILE *script = tmpfile();
    cleanup_free char *word = NULL;
    size_t room = 0;
    unsigned seed = SEED;

    assert_non_null(script);
    write_commands(script);
    FILE *words = popen(TEXTF("bash /dev/fd/%d", fileno(script)), "r"); // NOLINT(cert-env33-c): the subject
    assert_non_null(words);
    for (int i = 0; i < VALUES; i++) {
        char value[VALUE_BYTES];

        make_value(value, &seed);
        assert_true(getdelim(&word, &room, '\0', words) > 0);
        assert_string_equal(word, value);
    }
    assert_int_equal(fgetc(words), EOF);
    assert_int_equal(pclose(words), 0);
    fclose(script);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_forms),
        cmocka_unit_test(test_a_long_value_is_never_cut),
        cmocka_unit_test(test_bash_reads_the_values_back),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
