#include "peer/report/advice.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "peer/report/writer.h"
#include "protocol/base/hint.h"

#define TEXT_BYTES 2048

/* How much of a text goes into a line of `columns`: up to the last blank, or all of a word that is longer. */
static size_t line_bytes(const char *text, size_t columns)
{
    char cut[TEXT_BYTES];
    size_t n, blank;

    if (writer_cut(cut, sizeof cut, text, SIZE_MAX) <= columns)
        return strlen(text);
    writer_cut(cut, sizeof cut, text, columns);
    n = strlen(cut) - strlen("…");
    for (blank = n; blank && text[blank] != ' '; blank--)
        ;
    return blank ? blank : strcspn(text, " ");
}

void advice_put_text(FILE *to, size_t columns, size_t indent, const char *text)
{
    while (columns > indent + 20) {
        size_t n = line_bytes(text, columns - 1 - indent);

        fprintf(to, "%.*s", (int)n, text);
        text += n;
        text += strspn(text, " ");
        if (!*text)
            return;
        fprintf(to, "\n%*s", (int)indent, "");
    }
    fputs(text, to);
}

/* The text of a step as a line of its own, without the punctuation that joined it to the commands. */
static void make_caption(char out[static TEXT_BYTES], const struct hint_step *step)
{
    const char *from = step->text, *end = from + step->text_bytes;

    while (from < end && strchr(" ,;:.?)#", *from))
        from++;
    while (from < end && strchr(" ,;:(", end[-1]))
        end--;
    snprintf(out, TEXT_BYTES, "%.*s%s", (int)(end - from), from,
             step->command && from < end && end[-1] != '?' ? ":" : "");
    hint_plain(out, TEXT_BYTES, out);
}

void advice_put(FILE *to, size_t columns, size_t indent, const char *hint)
{
    char text[TEXT_BYTES];
    bool begun = false, captioned = false;

    if (!columns) {
        hint_plain(text, sizeof text, hint);
        fputs(text, to);
        return;
    }
    for (struct hint_step step; hint_next(&hint, &step); begun = true) {
        make_caption(text, &step);
        if (*text) {
            if (begun)
                fprintf(to, "\n%*s", (int)indent, "");
            advice_put_text(to, columns, indent, text);
            begun = captioned = true;
        }
        if (!step.command)
            return;
        if (begun)
            fprintf(to, "\n%*s", (int)indent + (captioned ? 2 : 0), "");
        fprintf(to, "%.*s", (int)step.command_bytes, step.command);
    }
}
