/*
 * Hints: what the user should do next. Anybody may use this module.
 *
 * A hint travels in one text field, between members and from the agent to a command. Its author marks its
 * parts, so no code has to interpret the prose, and rewording cannot change behaviour:
 *
 *     on a master, restart it: `sudo systemctl restart kubelet`; then: `kubectl get nodes`
 *
 * - A command is in backquotes, exactly as it is to be typed. It starts with sudo if it needs root.
 * - Each value in a command goes through HINT_WORD. So does each value in any other command that is printed.
 * - A hint for another host than the one that reports it starts with HINT_ON and that host.
 * - The rest is text.
 */
#ifndef KPEER_HINT_H
#define KPEER_HINT_H

#include <stdbool.h>
#include <stddef.h>

#define HINT_ON "on "
/* The command that the user just typed, as root. The command line fills it in. */
#define HINT_AS_ROOT "`sudo !!`"

/* For failed downloads, of packages and images alike. */
#define HINT_SET_PROXY "behind a proxy, set https_proxy=http://HOST:PORT in /etc/environment"
#define HINT_PROXY_LOGIN                                                                                     \
    "the proxy requires a login: set https_proxy=http://USER:PASSWORD@HOST:PORT in /etc/environment"
#define HINT_TRUST_CA                                                                                        \
    "copy its CA to /usr/local/share/ca-certificates/site.crt, then: `sudo update-ca-certificates`"
#define HINT_THEN_FIX ", then: `sudo kpeer preflight --fix`"

#define HINT_WORD_BYTES 2048

/* `value` as one word of a shell, in a buffer that lives as long as that of TEXTF. Print it with a plain %s:
 * a precision would cut off the closing quote.
 *
 * A harmless word stays as it is, and most others get single quotes. A word with a backquote or an
 * unprintable byte is written as $'...' with octal escapes, so the result is printable and holds no mark. A
 * word that does not fit becomes the placeholder VALUE. */
#define HINT_WORD(value) hint_quote_word((char[HINT_WORD_BYTES]){0}, value)
const char *hint_quote_word(char out[static HINT_WORD_BYTES], const char *value);

/* Tells tests/check/hints that `text` is shell syntax already: kpeer's own words, and values that are quoted.
 */
#define HINT_SYNTAX(text) (text)

/* A command and the text before it. Both point into the hint. */
struct hint_step {
    const char *text;
    size_t text_bytes;
    const char *command; /* NULL for the text after the last command */
    size_t command_bytes;
};

/* Reads the step at *hint and moves *hint past it; false at the end. A command that was cut off is text. */
bool hint_next(const char **hint, struct hint_step *out);

bool hint_names_host(const char *hint);

/* Whether one of its commands starts with `start`. */
bool hint_has_command(const char *hint, const char *start);

/* Copies the hint without its marks. `out` may be `hint`. */
void hint_plain(char *out, size_t room, const char *hint);

#endif
