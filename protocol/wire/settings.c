#include "protocol/wire/settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DECIMAL 10

bool settings_next(struct settings_line *line)
{
    while (line->rest && *line->rest) {
        const char *start = line->rest, *end = start + strcspn(start, "\n");
        size_t key_bytes = strspn(start + 1, "abcdefghijklmnopqrstuvwxyz0123456789._-");

        line->rest = end + (*end != '\0');
        if (!strchr("+*?-!", *start) || key_bytes >= sizeof line->key || start[1 + key_bytes] != '=')
            continue;
        line->mark = *start;
        memcpy(line->key, start + 1, key_bytes);
        line->key[key_bytes] = '\0';
        line->value = start + key_bytes + 2;
        line->value_bytes = (int)(end - line->value);
        return true;
    }
    return false;
}

bool settings_find(const char *text, const char *key, struct settings_line *out)
{
    for (*out = (struct settings_line){.rest = text}; settings_next(out);)
        if (strcmp(out->key, key) == 0)
            return true;
    return false;
}

bool settings_equal(const struct settings_line *a, const struct settings_line *b)
{
    return a->value_bytes == b->value_bytes && memcmp(a->value, b->value, (size_t)a->value_bytes) == 0;
}

static bool has_effect(const struct settings_line *edit, const struct settings_line *old)
{
    if (edit->mark == SETTINGS_WITHDRAW)
        return old && old->mark != SETTINGS_SET && settings_equal(edit, old);
    if (edit->mark == SETTINGS_FILE)
        return !old || !settings_equal(edit, old);
    return !old || edit->mark != SETTINGS_FILL;
}

bool settings_put(char text[static SETTINGS_BYTES], const struct settings_line *edit)
{
    struct settings_line old;
    char next[SETTINGS_BYTES];
    bool found = settings_find(text, edit->key, &old);
    const char *tail = found ? old.rest : "";
    int head = (int)(found ? (size_t)(old.value - text) - strlen(old.key) - 2 : strlen(text));

    if (!has_effect(edit, found ? &old : NULL))
        return true;
    int size = edit->mark == SETTINGS_UNSET || edit->mark == SETTINGS_WITHDRAW
                   ? snprintf(next, sizeof next, "%.*s%s", head, text, tail)
                   : snprintf(next, sizeof next, "%.*s%c%s=%.*s\n%s", head, text, edit->mark, edit->key,
                              edit->value_bytes, edit->value, tail);
    if (size < 0 || size >= SETTINGS_BYTES)
        return false;
    memcpy(text, next, (size_t)size + 1);
    return true;
}

bool settings_add(char text[static SETTINGS_BYTES], char mark, const char *key, const char *value)
{
    size_t used = strlen(text), room = SETTINGS_BYTES - used;

    if (!strchr(value, '\n') && (size_t)snprintf(text + used, room, "%c%s=%s\n", mark, key, value) < room)
        return true;
    text[used] = '\0';
    return false;
}

const char *settings_body(const char *text)
{
    const char *end = strchr(text, '\n');

    return *text != '#' ? text : end ? end + 1 : "";
}

uint64_t settings_serial(const char *text, const char *cluster_id)
{
    char *end = NULL;
    uint64_t serial = *text == '#' ? strtoul(text + 1, &end, DECIMAL) : 0;

    return serial && *end == ' ' && strncmp(end + 1, cluster_id, strlen(cluster_id)) == 0 ? serial : 0;
}
