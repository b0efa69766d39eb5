#include "protocol/base/hint.h"

#include <stdio.h>
#include <string.h>

#include "protocol/base/utf8.h"

#define MARK        '`'
#define HARMLESS    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:=,@%+"
#define PLACEHOLDER "VALUE"
#define PIECE_MAX   4 /* bytes of a character, or of an escape */

/* The length of the character at `text` if a hint can hold it as it is, or 0. */
static size_t printable_bytes(const char *text)
{
    uint32_t character;
    size_t bytes = utf8_get(text, strnlen(text, PIECE_MAX), &character);

    return bytes && utf8_is_printable(character) && character != MARK ? bytes : 0;
}

static bool needs_escapes(const char *value)
{
    while (*value && printable_bytes(value))
        value += printable_bytes(value);
    return *value != '\0';
}

const char *hint_quote_word(char out[static HINT_WORD_BYTES], const char *value)
{
    if (*value && !value[strspn(value, HARMLESS)])
        return snprintf(out, HINT_WORD_BYTES, "%s", value) < HINT_WORD_BYTES ? out : PLACEHOLDER;

    bool has_escapes = needs_escapes(value);
    size_t used = (size_t)snprintf(out, HINT_WORD_BYTES, "%s'", has_escapes ? "$" : "");

    for (size_t bytes; *value; value += bytes ? bytes : 1) {
        if (used + PIECE_MAX + sizeof "'" > HINT_WORD_BYTES)
            return PLACEHOLDER;
        bytes = printable_bytes(value);
        /* Not \' for a quote: it would end the word in a shell that does not know $'...'. */
        if (has_escapes && (!bytes || *value == '\'' || *value == '\\'))
            used += (size_t)snprintf(out + used, PIECE_MAX + 1, "\\%03o", (unsigned char)*value);
        else if (*value == '\'')
            used += (size_t)snprintf(out + used, PIECE_MAX + 1, "'\\''");
        else {
            memcpy(out + used, value, bytes);
            used += bytes;
        }
    }
    memcpy(out + used, "'", sizeof "'");
    return out;
}

bool hint_next(const char **hint, struct hint_step *out)
{
    const char *text = *hint, *open = strchr(text, MARK);
    const char *close = open ? strchr(open + 1, MARK) : NULL;

    if (close)
        *out = (struct hint_step){text, (size_t)(open - text), open + 1, (size_t)(close - open - 1)};
    else
        *out = (struct hint_step){.text = text, .text_bytes = strlen(text)};
    *hint = close ? close + 1 : text + out->text_bytes;
    return *text != '\0';
}

bool hint_names_host(const char *hint)
{
    return strncmp(hint, HINT_ON, strlen(HINT_ON)) == 0;
}

bool hint_has_command(const char *hint, const char *start)
{
    for (struct hint_step step; hint_next(&hint, &step);)
        if (step.command && strncmp(step.command, start, strlen(start)) == 0)
            return true;
    return false;
}

void hint_plain(char *out, size_t room, const char *hint)
{
    size_t used = 0;

    for (; *hint && used + 1 < room; hint++)
        if (*hint != MARK)
            out[used++] = *hint;
    out[used] = '\0';
}
