#include "protocol/base/hint.h"

#include <string.h>

#define MARK '`'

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
