/* Hints as they are shown: each command is alone on its line, exactly as its author marked it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "peer/report/advice.h"
#include "peer/report/writer.h"
#include "protocol/base/hint.h"

static void shows(size_t columns, const char *advice, const char *wanted)
{
    char *text = NULL;
    size_t n;
    FILE *to = open_memstream(&text, &n);

    assert_non_null(to);
    advice_put(to, columns, 2, advice);
    fclose(to);
    assert_string_equal(text, wanted);
    free(text);
}

static void test_each_command_on_a_line(void **state)
{
    shows(80, "`sudo kpeer up`", "sudo kpeer up");
    shows(80, "`sudo kpeer leave --force`; `sudo kpeer up`", "sudo kpeer leave --force\n  sudo kpeer up");
    shows(80, "on the others: `sudo kpeer up`; if they run, there: `sudo kpeer why`",
          "on the others:\n    sudo kpeer up\n  if they run, there:\n    sudo kpeer why");
    shows(80, "check the kubelet (`sudo journalctl -u kubelet -n 50`) and the connection",
          "check the kubelet:\n    sudo journalctl -u kubelet -n 50\n  and the connection");
    shows(80, "is the master alive? `kpeer members`", "is the master alive?\n    kpeer members");
}

/* However narrow the terminal is: a command that goes on below would be two when it is copied. */
static void test_no_command_is_broken(void **state)
{
    shows(
        40, "let it pass: `sudo nft insert rule inet filter input tcp dport 6443 accept`  # and in the file",
        "let it pass:\n    sudo nft insert rule inet filter input tcp dport 6443 accept\n  and in the file");
    shows(30, "choose one of these two words here", "choose one of these two\n  words here");
}

static void test_only_the_marks_make_a_command(void **state)
{
    shows(80, "reboot the host, or sudo kpeer up", "reboot the host, or sudo kpeer up");
    shows(80, "try `any program, with; any words` here", "try:\n    any program, with; any words\n  here");
    shows(80, "cut off: `sudo kpeer leave --fo", "cut off: sudo kpeer leave --fo");
    assert_true(hint_has_command("first: `kpeer status`; then: `sudo kpeer up --invite`", "sudo kpeer up"));
    assert_false(hint_has_command("`kpeer status`, before sudo kpeer up", "sudo kpeer up"));
}

static void test_hint_without_marks(void **state)
{
    static const char hint[] = "on the master: sudo kpeer why; kubectl get pods -A";

    shows(80, hint, hint);
    shows(0, hint, hint);
    assert_true(hint_names_host(hint));
    assert_false(hint_names_host("once more: `sudo kpeer up`"));
}

static void test_no_marks_without_a_terminal(void **state)
{
    shows(0, "`sudo kpeer leave`, then: `sudo kpeer up`", "sudo kpeer leave, then: sudo kpeer up");
}

static void test_no_marks_in_json(void **state)
{
    json_auto_t *tree =
        json_pack("{s:s, s:[{s:s, s:s}]}", "hint", "`kpeer status`", "also", "text", "`a`", "next", "do `b`");
    char *text = NULL;
    size_t n;
    struct writer w = {.to = open_memstream(&text, &n), .format = WRITE_JSON};

    assert_int_equal(writer_line(&w, tree, NULL), 0);
    fclose(w.to);
    assert_string_equal(text,
                        "{\"hint\":\"kpeer status\",\"also\":[{\"text\":\"`a`\",\"next\":\"do b\"}]}\n");
    assert_string_equal(jpath_text(tree, "hint"), "`kpeer status`");
    free(text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_command_on_a_line),        cmocka_unit_test(test_no_command_is_broken),
        cmocka_unit_test(test_only_the_marks_make_a_command), cmocka_unit_test(test_hint_without_marks),
        cmocka_unit_test(test_no_marks_without_a_terminal),   cmocka_unit_test(test_no_marks_in_json),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
