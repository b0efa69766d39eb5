#include "peer/executor/host/packages/dnf_conf.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/decode.h"
#include "peer/base/text.h"

#define KEY        "excludepkgs"
#define SEPARATORS ", \t"

/* One line that is neither empty nor a comment. The numbers are offsets in the text. */
struct entry {
    size_t start, end; /* `end` is before the line's CR and LF */
    size_t next;       /* the start of the following line */
    size_t names;      /* where the line's part of a list starts */
    bool is_heading, is_continued;
    bool is_in_main, is_in_list;
};

static bool read_line(const char *conf, struct entry *e)
{
    if (e->next == 0)
        e->next = decode_mark_length(conf);
    while (conf[e->next]) {
        const char *line = conf + e->next;
        size_t length = strcspn(line, "\n");

        e->start = e->next;
        e->end = e->start + strcspn(line, "\r\n");
        e->next = e->start + length + (line[length] ? 1 : 0);
        if (!strchr("#;", line[0]) && strspn(line, " \t\r") < length)
            return true;
    }
    return false;
}

static bool next_entry(const char *conf, struct entry *e)
{
    if (!read_line(conf, e))
        return false;
    const char *line = conf + e->start;
    size_t indent = strspn(line, " \t");

    e->is_heading = line[indent] == '[';
    e->is_continued = indent > 0 && !e->is_heading;
    e->names = e->start + indent;
    if (e->is_continued)
        return true;
    if (e->is_heading)
        e->is_in_main = text_after(line + indent, "[main]") != NULL;
    const char *rest = text_after(line, KEY);
    if (rest)
        rest = text_after(rest + strspn(rest, " \t"), "=");
    e->is_in_list = e->is_in_main && rest;
    if (rest)
        e->names = (size_t)(rest - conf);
    return true;
}

/* The name's offset in the text; 0 if the line does not list it. */
static size_t find_name(const char *conf, const struct entry *e, const char *name)
{
    if (!e->is_in_list)
        return 0;
    for (size_t at = e->names + strspn(conf + e->names, SEPARATORS); at < e->end;) {
        size_t length = strcspn(conf + at, SEPARATORS "\r\n");

        if (length == strlen(name) && text_after(conf + at, name))
            return at;
        at += length;
        at += strspn(conf + at, SEPARATORS);
    }
    return 0;
}

bool dnf_conf_excludes(const char *conf, const char *name)
{
    bool is_listed = false;

    for (struct entry e = {0}; conf && next_entry(conf, &e);) {
        if (e.is_in_list && !e.is_continued)
            is_listed = false;
        if (find_name(conf, &e, name))
            is_listed = true;
    }
    return is_listed;
}

int dnf_conf_add(const char *conf, const char *name, char **out, struct err *err)
{
    size_t heading_end = 0;
    size_t list_end = 0;

    for (struct entry e = {0}; conf && next_entry(conf, &e);) {
        if (e.is_heading && e.is_in_main)
            heading_end = e.end;
        if (e.is_in_list)
            list_end = e.end;
    }
    if (!heading_end)
        return err_set(err, KPEER_ESTATE, "it has no section [main]");
    size_t at = list_end ? list_end : heading_end;
    const char *new_list = conf[at] == '\r' ? "\r\n" KEY "=" : "\n" KEY "=";

    if (asprintf(out, "%.*s%s%s%s", (int)at, conf, list_end ? " " : new_list, name, conf + at) < 0) {
        *out = NULL;
        return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    return 0;
}

static void remove_range(char *conf, size_t from, size_t to)
{
    memmove(conf + from, conf + to, strlen(conf + to) + 1);
}

/* The key stays while another line continues its value. */
static bool is_needed_when_empty(const char *conf, const struct entry *e)
{
    struct entry following = *e;

    return !e->is_continued && next_entry(conf, &following) && following.is_continued;
}

static void remove_name(char *conf, const struct entry *e, size_t at, size_t length)
{
    bool is_first = at == e->names + strspn(conf + e->names, SEPARATORS);
    size_t following = at + length + strspn(conf + at + length, SEPARATORS);

    if (!is_first) {
        remove_range(conf, at - 1, at + length);
    } else if (following < e->end || is_needed_when_empty(conf, e)) {
        remove_range(conf, at, following);
    } else if (conf[e->next - 1] == '\n') {
        remove_range(conf, e->start, e->next);
    } else { /* The file had no final newline, and gets none. */
        size_t newline_bytes = conf[e->start - 2] == '\r' ? 2 : 1;

        remove_range(conf, e->start - newline_bytes, e->next);
    }
}

bool dnf_conf_remove(char *conf, const char *name)
{
    bool has_changed = false;

    for (struct entry e = {0}; next_entry(conf, &e);) {
        size_t at = find_name(conf, &e, name);

        if (!at)
            continue;
        remove_name(conf, &e, at, strlen(name));
        e = (struct entry){0}; /* the offsets have changed */
        has_changed = true;
    }
    return has_changed;
}
