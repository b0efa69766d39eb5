#include "peer/report/writer.h"

#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "peer/base/yamlout.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/base/utf8.h"

#define COLUMNS_MAX 16

int writer_format_parse(const char *word, enum writer_format *out, struct err *err)
{
    static const char *const words[] = {"table", "wide", "json", "yaml"};

    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (strcmp(words[i], word) == 0) {
            *out = (enum writer_format)i;
            return 0;
        }
    }
    return err_set(err, KPEER_EINVAL, "-o %.20s: table, wide, json or yaml is expected", word);
}

static bool is_able_terminal(FILE *to)
{
    const char *term = getenv("TERM");

    return term && strcmp(term, "dumb") != 0 && isatty(fileno(to));
}

bool writer_wants_color(FILE *to, bool no_color)
{
    const char *none = getenv("NO_COLOR");

    return !no_color && !(none && *none) && is_able_terminal(to);
}

bool writer_is_live(const struct writer *w)
{
    return !writer_is_data(w) && is_able_terminal(w->to);
}

void writer_screen(const struct writer *w, size_t *rows, size_t *columns)
{
    struct winsize size = {0};

    (void)ioctl(fileno(w->to), TIOCGWINSZ, &size);
    *rows = size.ws_row < 4 ? 24 : size.ws_row;
    *columns = size.ws_col < 20 ? 80 : size.ws_col;
}

size_t writer_columns(const struct writer *w)
{
    size_t rows, columns = 0;

    if (writer_is_live(w))
        writer_screen(w, &rows, &columns);
    return columns;
}

enum writer_tint writer_member_tint(const char *word)
{
    static const struct {
        const char *word;
        enum writer_tint tint;
    } words[] = {{"alive", TINT_GOOD}, {"ready", TINT_GOOD}, {"suspect", TINT_WARN},
                 {"failed", TINT_BAD}, {"left", TINT_DIM},   {"leaving", TINT_WARN}};

    for (size_t i = 0; i < COUNT_OF(words); i++)
        if (strcmp(words[i].word, word) == 0)
            return words[i].tint;
    return TINT_NONE;
}

static const char *const tints[] = {"", "\033[32m", "\033[33m", "\033[31m", "\033[2m", "\033[1m"};

const char *writer_tint_on(const struct writer *w, enum writer_tint tint)
{
    return w->color ? tints[tint] : "";
}

const char *writer_tint_off(const struct writer *w, enum writer_tint tint)
{
    return w->color && tint ? "\033[0m" : "";
}

static int flush_output(FILE *to, struct err *err)
{
    if (fflush(to) == 0 && !ferror(to))
        return 0;
    return err_errno(err, errno, "writing the output");
}

/* The marks in hints are not part of the output. */
static void unmark_hints(json_t *tree)
{
    json_each (value, tree)
        unmark_hints(value);
    json_each_member (key, value, tree) {
        bool is_hint = json_is_string(value) && (strcmp(key, "hint") == 0 || strcmp(key, "next") == 0);
        cleanup_free char *text = is_hint ? strdup(json_string_value(value)) : NULL;

        if (text) {
            hint_plain(text, strlen(text) + 1, text);
            json_string_set(value, text);
        }
        unmark_hints(value);
    }
}

/* In YAML each value is a document of its own, by its "---". */
static int write_data(const struct writer *w, const json_t *value, size_t json_flags, struct err *err)
{
    json_auto_t *copy = json_deep_copy(value);

    if (!copy)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    unmark_hints(copy);
    bool written = w->format == WRITE_YAML ? yamlout_write(w->to, copy)
                                           : json_dumpf(copy, w->to, json_flags | JSON_ENCODE_ANY) == 0 &&
                                                 fputc('\n', w->to) != EOF;
    return written ? flush_output(w->to, err) : err_set(err, KPEER_EIO, "writing the output failed");
}

int writer_value(const struct writer *w, const json_t *value, struct err *err)
{
    return write_data(w, value, JSON_INDENT(2), err);
}

int writer_value_new(const struct writer *w, json_t *value, struct err *err)
{
    json_auto_t *own = value;

    return own ? writer_value(w, own, err) : err_set(err, KPEER_ENOMEM, "out of memory");
}

int writer_line(const struct writer *w, const json_t *value, struct err *err)
{
    return write_data(w, value, JSON_COMPACT, err);
}

void writer_safe(char *out, size_t room, const char *text)
{
    size_t used = 0;

    while (*text) {
        uint32_t point = 0;
        size_t n = utf8_get(text, 4, &point);
        bool harmless = n && utf8_is_printable(point);

        if (used + (harmless ? n : 1) >= room)
            break;
        if (harmless)
            memcpy(out + used, text, n);
        else
            out[used] = point == '\t' || point == '\n' ? ' ' : '?';
        used += harmless ? n : 1;
        text += n ? n : 1;
    }
    out[used] = '\0';
    if (*text)
        text_mark_cut(out, room);
}

/* Columns on a terminal: combining marks take none, East Asian and the like two. */
static size_t char_width(uint32_t c)
{
    if ((c >= 0x300 && c <= 0x36f) || (c >= 0x200b && c <= 0x200f) || c == 0xfeff ||
        (c >= 0xfe00 && c <= 0xfe0f))
        return 0;
    if ((c >= 0x1100 && c <= 0x115f) || (c >= 0x2e80 && c <= 0xa4cf) || (c >= 0xac00 && c <= 0xd7a3) ||
        (c >= 0xf900 && c <= 0xfaff) || (c >= 0xfe30 && c <= 0xfe6f) || (c >= 0xff00 && c <= 0xff60) ||
        (c >= 0xffe0 && c <= 0xffe6) || (c >= 0x1f300 && c <= 0x1faff) || (c >= 0x20000 && c <= 0x3fffd))
        return 2;
    return 1;
}

static size_t text_width(const char *text)
{
    size_t width = 0;

    while (*text) {
        uint32_t point = 0;
        size_t n = utf8_get(text, 4, &point);

        width += n ? char_width(point) : 1;
        text += n ? n : 1;
    }
    return width;
}

size_t writer_cut(char *out, size_t room, const char *text, size_t columns)
{
    static const char ellipsis[] = "…";
    size_t whole = text_width(text), used = 0, width = 0;
    bool cut = whole > columns;

    while (*text) {
        uint32_t point = 0;
        size_t n = utf8_get(text, 4, &point), bytes = n ? n : 1;
        size_t wide = n ? char_width(point) : 1;

        if (used + bytes + sizeof ellipsis > room || width + wide + cut > columns)
            break;
        memcpy(out + used, text, bytes);
        used += bytes;
        width += wide;
        text += bytes;
    }
    if (*text && width < columns && used + sizeof ellipsis <= room) {
        memcpy(out + used, ellipsis, sizeof ellipsis - 1);
        used += sizeof ellipsis - 1;
        width++;
    }
    out[used] = '\0';
    return width;
}

static void put_cell(const struct writer *w, const char *text, enum writer_tint tint, size_t width, bool last)
{
    fprintf(w->to, "%s%s%s", writer_tint_on(w, tint), text, writer_tint_off(w, tint));
    if (!last)
        fprintf(w->to, "%*s", (int)(width - text_width(text) + 2), "");
}

int writer_table(const struct writer *w, const struct writer_column *column, size_t columns,
                 const struct writer_cell *cells, size_t rows, struct err *err)
{
    size_t width[COLUMNS_MAX] = {0}, shown[COLUMNS_MAX], count = 0;

    for (size_t c = 0; c < columns && c < COLUMNS_MAX; c++) {
        if (column[c].wide_only && w->format != WRITE_WIDE)
            continue;
        shown[count++] = c;
        width[c] = text_width(column[c].title);
        for (size_t r = 0; r < rows; r++) {
            size_t n = text_width(cells[r * columns + c].text);

            width[c] = n > width[c] ? n : width[c];
        }
    }
    for (size_t i = 0; i < count; i++)
        put_cell(w, column[shown[i]].title, TINT_BOLD, width[shown[i]], i + 1 == count);
    fputc('\n', w->to);
    for (size_t r = 0; r < rows; r++) {
        for (size_t i = 0; i < count; i++) {
            const struct writer_cell *cell = &cells[r * columns + shown[i]];

            put_cell(w, cell->text, cell->tint, width[shown[i]], i + 1 == count);
        }
        fputc('\n', w->to);
    }
    return flush_output(w->to, err);
}

void writer_duration(char *out, size_t room, long long ms)
{
    if (ms < 1000)
        snprintf(out, room, "%lld ms", ms);
    else if (ms < 60000)
        snprintf(out, room, "%lld.%lld s", ms / 1000, ms % 1000 / 100);
    else if (ms < 3600000)
        snprintf(out, room, "%lld min %lld s", ms / 60000, ms % 60000 / 1000);
    else
        snprintf(out, room, "%lld h %lld min", ms / 3600000, ms % 3600000 / 60000);
}
