/* The configuration file, event by event, so that each fault is told with the line and column where it
 * stands. */
#include "peer/config/config_yaml.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "peer/base/decode.h"
#include "peer/config/config_near.h"
#include "peer/config/config_reading.h"
#include "peer/config/config_value.h"
#include "protocol/base/mem.h"
#include "protocol/base/typed.h"

/* The maps within the file, by the part of a key before its dot. */
static const char *const map_words[] = {"images", "packages", "multicast", "flannel", "tools",
                                        "roles",  "share",    "backup",    "notify"};
_Static_assert(COUNT_OF(map_words) <= READING_MAPS_MAX, "struct reading has room for each map");

/* The keys that may stand under `prefix` ("" or "flannel"), without it. Returns how many. */
static size_t keys_under(const char *prefix, const char *out[static 128])
{
    size_t n = 0, len = strlen(prefix);

    for (size_t i = 0; i < config_schema_count; i++) {
        const char *key = config_schema[i].key;

        if (len == 0 && !strchr(key, '.'))
            out[n++] = key;
        if (len && strncmp(key, prefix, len) == 0 && key[len] == '.')
            out[n++] = key + len + 1;
    }
    for (size_t i = 0; len == 0 && i < COUNT_OF(map_words); i++)
        out[n++] = map_words[i];
    return n;
}

/* Writes a setting as it stands in a file: "pod_cidr", "flannel: {backend: …}". */
static void as_written(const struct config_key *key, const char *prefix, char *out, size_t room)
{
    const char *dot = strchr(key->key, '.');
    size_t n = dot ? (size_t)(dot - key->key) : 0;

    if (n && (strncmp(prefix, key->key, n) != 0 || prefix[n]))
        snprintf(out, room, "%.*s: {%s: …}", (int)n, key->key, dot + 1);
    else
        snprintf(out, room, "%s", n ? dot + 1 : key->key);
}

/* --no-fix is a flag, and `fix` the setting: to write the one for the other would do the opposite. */
static bool is_switch(const struct config_key *known, const char *key)
{
    return known && known->const_value && known->flag && config_same_word(known->flag, key);
}

static void near_word(const char *key, const char *prefix, char *out, size_t room)
{
    const char *words[128];
    const char *near = config_nearest(key, words, keys_under(prefix, words));

    snprintf(out, room, "%s", near ? near : "");
}

static int unknown_key(struct reading *r, const char *prefix, const char *key, yaml_mark_t mark)
{
    const char *where = *prefix ? " under " : "";
    const struct config_key *known = config_known_as(key);
    char near[96] = "", sign[TYPED_SIGN_BYTES];

    if (strcmp(key, "apiVersion") == 0 || strcmp(key, "kind") == 0)
        return refuse_at(r, mark, "this is a Kubernetes or kubeadm document, not kpeer's configuration");
    if (is_switch(known, key))
        return refuse_at(r, mark, "unknown key \"%.60s\": the flag --%s is written as \"%s: %s\" here", key,
                         known->flag, known->key, known->const_value);
    if (!known && typed_foreign(key, sign))
        return refuse_at(r, mark, "unknown key \"%.60s\": it has %s", key, sign);
    if (known)
        as_written(known, prefix, near, sizeof near);
    else
        near_word(key, prefix, near, sizeof near);
    return refuse_at(r, mark, "unknown key \"%.60s\"%s%s%s%s%s", key, where, prefix,
                     *near ? ": did you mean \"" : "", near, *near ? "\"?" : "");
}

/* A line that is indented goes on with the value above it, though it mostly is a key of its own. */
static bool goes_on(struct reading *r, const struct config_key *key, const yaml_event_t *e)
{
    yaml_mark_t next = {.line = e->start_mark.line + 1};

    if (config_is_list(key) || e->data.scalar.style != YAML_PLAIN_SCALAR_STYLE ||
        e->end_mark.line == e->start_mark.line)
        return false;
    err_set(r->err, KPEER_EINVAL,
            "this line is indented, and so is part of %s: begin it where that key begins, or write the value "
            "on one line",
            key->key);
    tell_mark(r, next);
    return true;
}

static int set_value(struct reading *r, const struct config_key *key, const yaml_event_t *e, bool append)
{
    const char *text = (const char *)e->data.scalar.value;

    if (goes_on(r, key, e))
        return KPEER_EINVAL;

    if (strlen(text) != e->data.scalar.length)
        err_set(r->err, KPEER_EINVAL, "it has a NUL");
    else if (is_null(e))
        err_set(r->err, KPEER_EINVAL, "it has no value");
    else if (append && strchr(text, ','))
        err_set(r->err, KPEER_EINVAL, "it has a comma: write one element per line");
    else if (config_set_plain(r->cfg, key, text, append, r->err) == 0)
        return 0;
    err_wrap(r->err, "%s", key->key);
    return tell_mark(r, e->start_mark);
}

static int read_list(struct reading *r, const struct config_key *key)
{
    config_set_plain(r->cfg, key, "", false, NULL); /* an empty list is a value too */
    for (;;) {
        cleanup_event yaml_event_t e = {0};
        int code = next_event(r, &e);

        if (code)
            return code;
        if (e.type == YAML_SEQUENCE_END_EVENT)
            return 0;
        if (e.type != YAML_SCALAR_EVENT)
            return refuse_at(r, e.start_mark, "%s: a list of plain values is expected%s", key->key,
                             key->type == CONFIG_TAINT_LIST ? " (try dedicated=gpu:NoSchedule)" : "");
        code = set_value(r, key, &e, true);
        if (code)
            return code;
    }
}

static int read_value(struct reading *r, const struct config_key *key)
{
    bool list = config_is_list(key);
    cleanup_event yaml_event_t e = {0}, inner = {0};
    int code = next_event(r, &e);

    if (code)
        return code;
    if (list && e.type == YAML_SEQUENCE_START_EVENT)
        return read_list(r, key);
    if (key->type == CONFIG_LABEL_LIST && e.type == YAML_MAPPING_START_EVENT)
        return read_labels(r, key);
    if (e.type == YAML_SCALAR_EVENT)
        return set_value(r, key, &e, false);
    if (e.type == YAML_MAPPING_START_EVENT && next_event(r, &inner) == 0 &&
        inner.type == YAML_MAPPING_START_EVENT)
        return refuse_at(r, e.start_mark, "%s: this is a placeholder: replace it with a real value",
                         key->key);
    return refuse_at(r, e.start_mark, "%s: a %s is expected%s", key->key, list ? "list" : "single value",
                     e.type == YAML_SEQUENCE_START_EVENT ? ", without brackets or \"-\"" : "");
}

static int mark_seen(struct reading *r, bool *seen, const char *key, yaml_mark_t mark)
{
    if (*seen)
        return refuse_at(r, mark, "the key \"%s\" is duplicated", key);
    *seen = true;
    return 0;
}

/* Whether a document or a map has nothing in it but comments. */
static bool is_nothing(const yaml_event_t *e)
{
    return e->type == YAML_SCALAR_EVENT && e->data.scalar.length == 0 &&
           e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
}

static int read_map(struct reading *r, const char *prefix);

/* The map that `key` names, or -1. */
static int map_index(const char *prefix, const char *key)
{
    for (size_t i = 0; *prefix == '\0' && i < COUNT_OF(map_words); i++)
        if (strcmp(map_words[i], key) == 0)
            return (int)i;
    return -1;
}

static int read_submap(struct reading *r, int map, yaml_mark_t mark)
{
    cleanup_event yaml_event_t e = {0};
    int code = mark_seen(r, &r->seen_map[map], map_words[map], mark);

    if (!code)
        code = next_event(r, &e);
    if (code)
        return code;
    if (e.type == YAML_MAPPING_START_EVENT)
        return read_map(r, map_words[map]);
    if (is_nothing(&e))
        return 0; /* all that is under it is a comment */
    return refuse_at(r, e.start_mark, "%s: a map of keys is expected", map_words[map]);
}

/* One key, which is read already, and its value. */
static int read_pair(struct reading *r, const char *prefix, const yaml_event_t *e)
{
    const char *key = (const char *)e->data.scalar.value;
    char plain[48] = "", dotted[96];
    const struct config_key *entry;
    int map, code;

    if (mem_copy_text(plain, sizeof plain, key) == 0)
        typed_value(plain);
    map = map_index(prefix, plain);
    if (map >= 0)
        return read_submap(r, map, e->start_mark);
    snprintf(dotted, sizeof dotted, "%s%s%s", prefix, *prefix ? "." : "", plain);
    entry = strchr(plain, '.') ? NULL : config_find_key(dotted);
    if (!entry)
        return unknown_key(r, prefix, key, e->start_mark);
    code = mark_seen(r, &r->seen[entry - config_schema], dotted, e->start_mark);
    r->cfg->line[entry - config_schema] = (uint16_t)(e->start_mark.line + 1);
    if (!code && entry->type == CONFIG_REGISTRIES)
        return read_registries(r, entry);
    return code ? code : read_value(r, entry);
}

static int read_map(struct reading *r, const char *prefix)
{
    for (;;) {
        cleanup_event yaml_event_t e = {0};
        int code = next_event(r, &e);

        if (code)
            return code;
        if (e.type == YAML_MAPPING_END_EVENT)
            return 0;
        if (e.type != YAML_SCALAR_EVENT)
            return refuse_at(r, e.start_mark, "a key is expected");
        code = read_pair(r, prefix, &e);
        if (code)
            return code;
    }
}

static int read_root(struct reading *r)
{
    cleanup_event yaml_event_t e = {0};
    int code = next_event(r, &e);

    if (code || is_nothing(&e))
        return code;
    if (e.type == YAML_MAPPING_START_EVENT)
        return read_map(r, "");
    return not_readable(r, e.end_mark,
                        e.type == YAML_SEQUENCE_START_EVENT
                            ? "this is a list: write its keys without \"- \" before them"
                            : "a map of keys is expected");
}

/* Reads events until the stream ends; one document at most. */
static int read_stream(struct reading *r)
{
    bool document = false;

    for (;;) {
        cleanup_event yaml_event_t e = {0};
        int code = next_event(r, &e);

        if (code || e.type == YAML_STREAM_END_EVENT)
            return code;
        if (e.type != YAML_DOCUMENT_START_EVENT)
            continue;
        if (document)
            return refuse_at(r, e.start_mark, "a second document begins here; only one is allowed");
        document = true;
        code = read_root(r);
        if (code)
            return code;
    }
}

/* Blanks that look like ordinary ones become such where YAML wants one: in front of a line, behind a sign of
 * YAML's or another blank, or before a comment. Elsewhere they are part of a value, which may be a path. */
static void plain_blanks(char *text)
{
    char *to = text;
    size_t n;

    for (const char *from = text; *from; from += n) {
        char sign[8] = "", before = to == text ? '\n' : to[-1];

        for (n = 1; (from[n] & 0xc0) == 0x80 && n < 4;)
            n++;
        memcpy(sign, from, n);
        typed_plain(sign);
        if (n > 1 && strcmp(sign, " ") == 0 && (strchr("\r\n:-,[{ ", before) || from[n] == '#')) {
            *to++ = ' ';
        } else {
            memmove(to, from, n);
            to += n;
        }
    }
    *to = '\0';
}

static int parse_text(struct reading *r, size_t n)
{
    int code;

    if (!yaml_parser_initialize(&r->parser))
        return err_set(r->err, KPEER_ENOMEM, "out of memory");
    r->cfg->reading = CONFIG_FROM_FILE;
    yaml_parser_set_encoding(&r->parser, YAML_UTF8_ENCODING);
    yaml_parser_set_input_string(&r->parser, (const unsigned char *)r->text, n);
    code = read_stream(r);
    yaml_parser_delete(&r->parser);
    return code;
}

int config_parse_yaml(struct config *cfg, const char *file, const char *bytes, size_t n, struct err *err)
{
    struct err own = {0};
    cleanup_free char *text = malloc(DECODE_ROOM(n));
    struct reading r = {.cfg = cfg, .file = file, .text = text, .err = err ? err : &own};

    if (n > CONFIG_FILE_BYTES)
        return err_set(r.err, KPEER_ELIMIT, "%s: larger than %d KiB", file, CONFIG_FILE_BYTES / 1024);
    if (!text)
        return err_set(r.err, KPEER_ENOMEM, "out of memory");
    if (decode_text(file, bytes, n, text, r.err))
        return r.err->code;
    plain_blanks(text);
    return parse_text(&r, strlen(text));
}

static int parse_setting(struct config *cfg, const struct config_key *key, const char *text, struct err *err)
{
    cleanup_free char *document = NULL;
    uint8_t from = cfg->reading;

    if (strchr(text, '\n'))
        return err_set(err, KPEER_EINVAL, "write it on one line, as {KEY: {KEY: VALUE}}");
    if (asprintf(&document, "%s: %s", key->key, text) < 0)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int code = config_parse_yaml(cfg, "value", document, strlen(document), err);
    cfg->origin[key - config_schema] = cfg->reading = from;
    return code;
}

int config_set(struct config *cfg, const struct config_key *key, const char *text, bool append,
               struct err *err)
{
    bool is_map = key->type == CONFIG_REGISTRIES || (key->type == CONFIG_LABEL_LIST && *text == '{');

    return is_map ? parse_setting(cfg, key, text, err) : config_set_plain(cfg, key, text, append, err);
}
