/* Keys from the environment and from standard input. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <pty.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

#include "peer/config/keyfile.h"
#include "peer/config/keysource.h"

static struct secret *key, *other, *later;
static char folder[64], path[96], text[KEYTEXT_BYTES];

static int setup(void **state)
{
    uint8_t group[GROUP_ID_BYTES];
    strcpy(folder, "/tmp/kpeer-source-XXXXXX");
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/group.key", folder);
    assert_int_equal(keyfile_generate(&key, NULL), 0);
    assert_int_equal(keyfile_generate(&other, NULL), 0);
    secret_group_id(key, group);
    later = secret_later(secret_bytes(other), group, 3);
    keytext_format(key, text);
    return 0;
}

static int teardown(void **state)
{
    unlink(path);
    rmdir(folder);
    secret_free(key);
    secret_free(other);
    secret_free(later);
    return 0;
}

static void holds(const struct secret *wanted)
{
    struct secret *back = NULL;
    assert_int_equal(keyfile_read(path, &back, NULL), 0);
    assert_true(secret_equal(back, wanted));
    secret_free(back);
}

static void test_what_is_given_is_kept(void **state)
{
    struct err err = {0};
    assert_int_equal(keysource_keep(path, key, false, NULL), 0);
    holds(key);
    assert_int_equal(keysource_keep(path, later, false, NULL), 0);
    holds(later);
    assert_int_equal(keysource_keep(path, key, false, NULL), 0); /* an older one changes nothing */
    holds(later);
    assert_int_equal(keysource_keep(path, other, false, &err), KPEER_EREFUSED);
    assert_non_null(strstr(err.hint, "--force"));
    holds(later);
    assert_int_equal(keysource_keep(path, other, true, NULL), 0);
    holds(other);
}

static void feed_bytes(const void *what, size_t n)
{
    int pipes[2];
    assert_int_equal(pipe(pipes), 0);
    assert_true(write(pipes[1], what, n) == (ssize_t)n);
    close(pipes[1]);
    assert_true(dup2(pipes[0], STDIN_FILENO) == STDIN_FILENO);
    close(pipes[0]);
}

static void feed(const char *what)
{
    feed_bytes(what, strlen(what));
}

/* As UTF-16, the low byte first. */
static void feed_wide(const char *mark, const char *what)
{
    char wide[4 * KEYTEXT_BYTES];
    size_t n = strlen(mark);
    memcpy(wide, mark, n);
    for (; *what; what++) {
        wide[n++] = *what;
        wide[n++] = '\0';
    }
    feed_bytes(wide, n);
}

static void asks_for_the_key(void)
{
    struct secret *back = NULL;
    struct err err = {0};
    if (keysource_ask(&back, &err))
        fail_msg("%s", err.text);
    assert_true(secret_equal(back, key));
    secret_free(back);
}

/* However it was copied and saved. */
static void test_keys_as_people_give_them(void **state)
{
    static const char *const around[][2] = {{" ", "\n"},
                                            {"", "\t\r\n"},
                                            {"\"", "\"\n"},
                                            {"`", "`"},
                                            {"\u201c", "\u201d\n"},
                                            {"\u00a0", "\u3000\n"},
                                            {"\ufeff", ""},
                                            {"\n \n", "\n"},
                                            {"KPEER_KEY=", "\n"},
                                            {"export KPEER_KEY='", "'\n"},
                                            {"{\"key\": \"", "\"}\n"},
                                            {"> ", "\r\n"},
                                            {"<", ">"},
                                            {"", "."},
                                            {"", " # of our group\n"},
                                            {"# of our group\n", "\n"},
                                            {"```\n", "\n```\n"},
                                            {"\n", "\n"}};
    char all[2 * KEYTEXT_BYTES + 32];
    struct secret *two = NULL;
    struct err err = {0};
    for (size_t i = 0; i < sizeof around / sizeof around[0]; i++) {
        snprintf(all, sizeof all, "%s%s%s", around[i][0], text, around[i][1]);
        feed(all);
        asks_for_the_key();
    }
    snprintf(all, sizeof all, "K%s", text + 1); /* as a telephone begins a line */
    feed(all);
    asks_for_the_key();
    snprintf(all, sizeof all, "%.50s=\r\n%s\r\n", text, text + 50); /* as mails wrap it */
    feed(all);
    asks_for_the_key();
    snprintf(all, sizeof all, "%s\n%s\n", text, text);
    assert_int_equal(keytext_parse(all, &two, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "a second key follows"));
    for (size_t at = 1; at < strlen(text); at += 13) { /* wrapped, in two lines or three */
        snprintf(all, sizeof all, "%.*s\r\n%.*s\n%s\n", (int)at, text, 5, text + at,
                 strlen(text + at) > 5 ? text + at + 5 : "");
        feed(all);
        if (at >= sizeof "kpeer-group-key-2:" - 1)
            asks_for_the_key();
    }
    snprintf(all, sizeof all, "%s\r\n", text);
    feed_wide("\xff\xfe", all);
    asks_for_the_key();
    feed_wide("", all);
    assert_int_equal(keysource_ask(&two, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "save the file as UTF-8"));
}

/* Writes to a terminal as soon as what is typed there is not shown. */
static pid_t type_unseen(int master, const char *what)
{
    struct termios t;
    pid_t pid = fork();
    if (pid != 0)
        return pid;
    alarm(60); /* ends it where nobody ever asks */
    while (tcgetattr(STDIN_FILENO, &t) == 0 && (t.c_lflag & ECHO))
        usleep(1000);
    _exit(write(master, what, strlen(what)) != (ssize_t)strlen(what));
}

/* A key that a mail has wrapped is whole, and what was pasted behind it is left for no shell. */
static void test_a_paste_at_the_prompt(void **state)
{
    char all[2 * KEYTEXT_BYTES];
    struct termios t;
    int master, slave, left = -1;
    assert_int_equal(openpty(&master, &slave, NULL, NULL, NULL), 0);
    assert_true(dup2(slave, STDIN_FILENO) == STDIN_FILENO);
    close(slave);
    snprintf(all, sizeof all, "%.60s\r%s\rtouch /tmp/x\rand half a line", text, text + 60);
    pid_t pid = type_unseen(master, all);
    assert_true(pid > 0);
    asks_for_the_key();
    assert_true(waitpid(pid, NULL, 0) == pid);
    assert_int_equal(tcgetattr(STDIN_FILENO, &t), 0);
    assert_true((t.c_lflag & (ECHO | ICANON)) == (ECHO | ICANON));
    t.c_lflag &= ~(tcflag_t)ICANON;
    assert_int_equal(tcsetattr(STDIN_FILENO, TCSANOW, &t), 0);
    assert_int_equal(ioctl(STDIN_FILENO, FIONREAD, &left), 0);
    assert_int_equal(left, 0);
    close(master);
}

/* A passphrase is what it was when its key was made: nothing in the line is changed. */
static void test_words_stay_as_they_are(void **state)
{
    char line[KEYSOURCE_LINE_BYTES];
    feed("\ufeff cafe\u0301\u00a0\xe9  words \t\r\n");
    assert_int_equal(keysource_line("", line, NULL), 0);
    assert_string_equal(line, "\ufeff cafe\u0301\u00a0\xe9  words \t");
    feed_wide("\xff\xfe", "some words\r\nand more\n");
    assert_int_equal(keysource_line("", line, NULL), 0);
    assert_string_equal(line, "some words");
    feed_bytes("\xff\xfe\x0a\x4e\x77\x6d\r\0\n\0", 10); /* the first character has the byte of a line end */
    assert_int_equal(keysource_line("", line, NULL), 0);
    assert_string_equal(line, "\u4e0a\u6d77");
}

static void test_a_line_of_standard_input(void **state)
{
    char line[KEYSOURCE_LINE_BYTES], long_one[2 * KEYSOURCE_LINE_BYTES];
    struct secret *back = NULL;
    feed("some words\r\nand more\n");
    assert_int_equal(keysource_line("", line, NULL), 0);
    assert_string_equal(line, "some words");
    assert_int_equal(keysource_line("", line, NULL), 0);
    assert_string_equal(line, "and more");
    assert_int_equal(keysource_line("", line, NULL), KPEER_EINVAL);
    memset(long_one, 'x', sizeof long_one - 1);
    long_one[sizeof long_one - 1] = '\0';
    feed(long_one);
    assert_int_equal(keysource_line("", line, NULL), KPEER_EINVAL);
    feed(text);
    assert_int_equal(keysource_ask(&back, NULL), 0);
    assert_true(secret_equal(back, key));
    secret_free(back);
}

/* The last test: what was taken stays taken. */
static void test_the_environment(void **state)
{
    char set[KEYTEXT_BYTES + 16];
    struct secret *back = NULL;
    struct err err = {0};
    assert_false(keysource_from_environment());
    assert_int_equal(keysource_environment(&back, NULL), KPEER_ENOTFOUND);
    assert_int_equal(keysource_agent(path, &back, NULL), KPEER_ENOTFOUND);
    snprintf(set, sizeof set, KEYSOURCE_VARIABLE "=%s", text);
    assert_int_equal(putenv(set), 0);
    keysource_take_environment();
    assert_null(getenv(KEYSOURCE_VARIABLE));
    assert_null(strstr(set, "kpeer-group"));
    assert_true(sodium_is_zero((const unsigned char *)set + sizeof KEYSOURCE_VARIABLE, strlen(text)));
    assert_true(keysource_from_environment());
    assert_int_equal(keysource_agent(path, &back, NULL), 0);
    assert_true(secret_equal(back, key));
    secret_free(back);
    assert_int_equal(keyfile_write(path, later, false, NULL), 0);
    assert_int_equal(keysource_agent(path, &back, NULL), 0);
    assert_true(secret_equal(back, later));
    secret_free(back);
    assert_int_equal(keyfile_write(path, other, true, NULL), 0);
    assert_int_equal(keysource_agent(path, &back, &err), KPEER_EREFUSED);
    assert_non_null(strstr(err.text, KEYSOURCE_VARIABLE));
    assert_int_equal(unlink(path), 0); /* one of them is taken away */
    assert_int_equal(keysource_agent(path, &back, NULL), 0);
    assert_true(secret_equal(back, key));
    secret_free(back);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_is_given_is_kept, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_line_of_standard_input, setup, teardown),
        cmocka_unit_test_setup_teardown(test_keys_as_people_give_them, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_paste_at_the_prompt, setup, teardown),
        cmocka_unit_test_setup_teardown(test_words_stay_as_they_are, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_environment, setup, teardown),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
