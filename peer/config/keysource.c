#include "peer/config/keysource.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "peer/base/decode.h"
#include "peer/config/config.h"
#include "peer/config/keyfile.h"
#include "protocol/base/mem.h"

#define QUIET_MS 100 /* nothing for as long: a paste is over */

static char *from_environment; /* guarded; kept until the process ends */
static bool was_given;

void keysource_take_environment(void)
{
    size_t name = sizeof KEYSOURCE_VARIABLE; /* with the equals sign */

    for (char **e = environ; e && *e; e++) {
        if (strncmp(*e, KEYSOURCE_VARIABLE "=", name) != 0)
            continue;
        if (!from_environment)
            from_environment = secret_alloc(KEYSOURCE_LINE_BYTES);
        if (from_environment && mem_copy_text(from_environment, KEYSOURCE_LINE_BYTES, *e + name))
            mem_copy_text(from_environment, KEYSOURCE_LINE_BYTES, "too long");
        was_given |= (*e)[name] != '\0';
        sodium_memzero(*e + name, strlen(*e + name));
    }
    unsetenv(KEYSOURCE_VARIABLE);
}

bool keysource_from_environment(void)
{
    return was_given;
}

int keysource_environment(struct secret **out, struct err *err)
{
    if (!was_given)
        return err_set(err, KPEER_ENOTFOUND, "there is no " KEYSOURCE_VARIABLE " in the environment");
    if (!from_environment)
        return err_set(err, KPEER_ENOMEM, "out of guarded memory");
    int code = keytext_parse(from_environment, out, err);
    return code ? err_wrap(err, "environment variable " KEYSOURCE_VARIABLE) : 0;
}

/* ---- a line ---- */

static volatile sig_atomic_t interrupted;

static void on_signal(int sig)
{
    (void)sig;
    interrupted = 1;
}

/* After the byte order mark of UTF-16, a byte 0x0a may be half of any character, so all input is read. */
static bool is_over(const uint8_t *bytes, size_t n)
{
    bool is_utf16 = n >= 2 && (memcmp(bytes, "\xff\xfe", 2) == 0 || memcmp(bytes, "\xfe\xff", 2) == 0);

    return n && bytes[n - 1] == '\n' && !is_utf16;
}

/* Byte by byte: nothing beyond the line is taken, and no buffer of the C library keeps a copy. */
static int read_bytes(uint8_t *bytes, size_t *n, struct err *err)
{
    for (*n = 0; !is_over(bytes, *n);) {
        ssize_t got = *n < KEYSOURCE_LINE_BYTES ? read(STDIN_FILENO, bytes + *n, 1) : 0;

        if (got < 0 && errno == EINTR && !interrupted)
            continue;
        if (interrupted)
            return err_set(err, KPEER_ECANCELED, "interrupted");
        if (got < 0)
            return err_errno(err, errno, "standard input");
        if (*n == KEYSOURCE_LINE_BYTES)
            return err_set(err, KPEER_EINVAL, "the input is longer than %d characters",
                           KEYSOURCE_LINE_BYTES - 1);
        if (got == 0)
            break;
        (*n)++;
    }
    return 0;
}

/* A key was made from the very bytes of a passphrase, whatever their encoding. So a line is decoded only if
 * it has a zero byte, which no passphrase has. */
static int copy_line(const uint8_t *bytes, size_t n, char *out, struct err *err)
{
    if (memchr(bytes, 0, n))
        return decode_text("standard input", bytes, n, out, err);
    memcpy(out, bytes, n);
    out[n] = '\0';
    return 0;
}

static char *drop_line_end(char *text)
{
    size_t length = strlen(text);

    while (length > 0 && strchr("\r\n", text[length - 1]))
        text[--length] = '\0';
    return text;
}

/* A line without its end into `room` bytes, or all lines of UTF-16; *ended: there is none. */
static int read_line(char *out, size_t room, bool *ended, struct err *err)
{
    uint8_t *bytes = secret_alloc(KEYSOURCE_LINE_BYTES);
    char *text = secret_alloc(DECODE_ROOM(KEYSOURCE_LINE_BYTES));
    size_t n = 0;
    int code =
        bytes && text ? read_bytes(bytes, &n, err) : err_set(err, KPEER_ENOMEM, "out of guarded memory");

    *ended = n == 0;
    if (!code)
        code = copy_line(bytes, n, text, err);
    if (!code && mem_copy_text(out, room, drop_line_end(text)))
        code = err_set(err, KPEER_EINVAL, "the input is longer than %zu characters", room - 1);
    secret_release(text);
    secret_release(bytes);
    return code;
}

static int take_line(char *out, struct err *err)
{
    bool ended;
    int code = read_line(out, KEYSOURCE_LINE_BYTES, &ended, err);

    if (code)
        return code;
    char *second_line = out + strcspn(out, "\n");
    sodium_memzero(second_line, strlen(second_line));
    return *drop_line_end(out) ? 0 : err_set(err, KPEER_EINVAL, "nothing was typed");
}

/* A key that a mail or a terminal has wrapped goes on in the next line; in a file, other lines may stand
 * before it. */
static int take_key(char *out, struct err *err)
{
    bool typed = isatty(STDIN_FILENO), ended = false;
    size_t n = 0;
    int code = 0;

    while (!ended && (n == 0 || (typed ? keytext_is_begun(out) : !keytext_is_whole(out)))) {
        if (n)
            out[n++] = '\n';
        out[n] = '\0';
        code = read_line(out + n, KEYSOURCE_LINE_BYTES - n, &ended, err);
        ended = ended || code || (typed && !out[n]);
        n += strlen(out + n);
    }
    if (code &&
        (code != KPEER_EINVAL || typed || !n)) /* else what is there is no key, which is told better */
        return code;
    return out[strspn(out, " \n")] ? 0 : err_set(err, KPEER_EINVAL, "nothing was typed");
}

/* What was pasted behind the line is nobody's command, also where it comes over a slow line and has no end.
 * `hidden`: how the terminal is set. */
static void drop_rest(struct termios hidden)
{
    struct pollfd more = {.fd = STDIN_FILENO, .events = POLLIN};

    hidden.c_lflag &= ~(tcflag_t)ICANON; /* else nothing is told of a line without its end */
    tcsetattr(STDIN_FILENO, TCSANOW, &hidden);
    while (!interrupted && poll(&more, 1, QUIET_MS) > 0 && more.revents == POLLIN)
        if (tcflush(STDIN_FILENO, TCIFLUSH))
            return;
}

/* The terminal has its echo back however this ends, but for a signal that cannot be caught. */
static int read_unseen(const char *prompt, int (*take)(char *out, struct err *err), char *out,
                       struct err *err)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGTSTP};
    struct sigaction act = {.sa_handler = on_signal}, was[COUNT_OF(signals)];
    struct termios shown, hidden;
    int code;

    if (tcgetattr(STDIN_FILENO, &shown))
        return err_errno(err, errno, "the terminal");
    hidden = shown;
    hidden.c_lflag &= ~(tcflag_t)(ECHO | ECHONL);
    for (size_t i = 0; i < COUNT_OF(signals); i++)
        sigaction(signals[i], &act, &was[i]);
    code = tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden) ? err_errno(err, errno, "the terminal") : 0;
    fprintf(stderr, "%s: ", prompt); /* from now on nothing that is typed is dropped */
    if (!code)
        code = take(out, err);
    drop_rest(hidden);
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &shown);
    fputc('\n', stderr);
    for (size_t i = 0; i < COUNT_OF(signals); i++)
        sigaction(signals[i], &was[i], NULL);
    return code;
}

static int ask_secret(const char *prompt, int (*take)(char *out, struct err *err), char *out, struct err *err)
{
    interrupted = 0;
    return isatty(STDIN_FILENO) ? read_unseen(prompt, take, out, err) : take(out, err);
}

int keysource_line(const char *prompt, char *out, struct err *err)
{
    return ask_secret(prompt, take_line, out, err);
}

int keysource_ask(struct secret **out, struct err *err)
{
    char *line = secret_alloc(KEYSOURCE_LINE_BYTES);
    int code;

    if (!line)
        return err_set(err, KPEER_ENOMEM, "out of guarded memory");
    code = ask_secret("group key (it is not shown)", take_key, line, err);
    if (!code)
        code = keytext_parse(line, out, err);
    secret_release(line);
    return code;
}

int keysource_agent(const char *path, struct secret **out, struct err *err)
{
    struct secret *given = NULL, *there = NULL;
    int code = was_given ? keysource_environment(&given, err) : 0;
    int file = code ? 0 : keyfile_read(path, &there, err);

    if (!code && (file != KPEER_ENOTFOUND || !given))
        code = file;
    if (!code && given && there && !secret_same_group(given, there)) {
        code = err_set(err, KPEER_EREFUSED,
                       KEYSOURCE_VARIABLE " is the key of one group, and %s that of another", path);
        err_hint(err, "remove one of them");
    }
    bool take = !code && given && (!there || secret_epoch(given) > secret_epoch(there));
    if (!code)
        *out = take ? given : there;
    if (!take)
        secret_free(given);
    if (take || code)
        secret_free(there);
    return code;
}

int keysource_keep(const char *path, const struct secret *key, bool replace, struct err *err)
{
    struct secret *there = NULL;
    bool same, later;
    int code = keyfile_read(path, &there, err);

    if (code == KPEER_ENOTFOUND)
        return keyfile_write(path, key, false, err);
    if (code && !replace)
        return code;
    same = there && secret_same_group(key, there);
    later = same && secret_epoch(key) > secret_epoch(there);
    secret_free(there);
    if (same && !later)
        return 0;
    if (!same && !replace) {
        err_set(err, KPEER_EREFUSED, "another group's key is at %s", path);
        return err_hint(
            err,
            "to move this host to another group: `sudo kpeer leave`, then `sudo kpeer key import --force`");
    }
    return keyfile_write(path, key, true, err);
}

int keysource_group_key(const struct config *cfg, struct secret **out, struct err *err)
{
    uint8_t raw[GROUP_KEY_BYTES];
    struct secret *key;

    if (cfg->trust == TRUST_KEY)
        return keysource_agent(cfg->key_file, out, err);
    secret_subnet_key(raw);
    key = secret_new(raw);
    if (!key)
        return err_set(err, KPEER_ENOMEM, "out of guarded memory");
    *out = key;
    return 0;
}
