/* The settings that are maps with keys of the user's choice: `labels` and `registries`. */
#include <stdio.h>
#include <string.h>

#include "peer/config/config_reading.h"
#include "peer/config/config_registries.h"
#include "peer/config/config_value.h"
#include "protocol/base/typed.h"

/* The next event: a text, or the `end` of the map or list that it is in. */
static int next_text(struct reading *r, const char *setting, yaml_event_type_t end, yaml_event_t *e)
{
    int code = next_event(r, e);

    if (code || e->type == end)
        return code;
    if (e->type != YAML_SCALAR_EVENT)
        return refuse_at(r, e->start_mark, "%s: a single value is expected", setting);
    if (strlen((const char *)e->data.scalar.value) != e->data.scalar.length)
        return refuse_at(r, e->start_mark, "%s: it has a NUL", setting);
    return 0;
}

static int refuse_in(struct reading *r, const char *setting, const yaml_event_t *e)
{
    return refuse_at(r, e->start_mark, "%s: %s", setting, r->err->text);
}

int read_labels(struct reading *r, const struct config_key *key)
{
    for (config_set_plain(r->cfg, key, "", false, NULL);;) {
        cleanup_event yaml_event_t name = {0}, value = {0};
        char text[2 * LABEL_TEXT_BYTES];
        int code = next_text(r, key->key, YAML_MAPPING_END_EVENT, &name);

        if (code || name.type == YAML_MAPPING_END_EVENT ||
            (code = next_text(r, key->key, YAML_NO_EVENT, &value)) != 0)
            return code;
        const char *id = (const char *)name.data.scalar.value;
        const char *content = is_null(&value) ? "" : (const char *)value.data.scalar.value;
        text_format(text, sizeof text, "%s=%s", id, content);
        if (label_check(id, content, false, r->err) || config_set_plain(r->cfg, key, text, true, r->err))
            return refuse_in(r, key->key, &name);
    }
}

static int set_registry_value(struct reading *r, const char *key, const yaml_event_t *e)
{
    if (config_registries_set(r->cfg, key, (const char *)e->data.scalar.value, r->err) == 0)
        return 0;
    err_wrap(r->err, "%s", key);
    return refuse_in(r, "registries", e);
}

static int read_registry_value(struct reading *r, const char *key)
{
    cleanup_event yaml_event_t first = {0};
    bool is_list = strcmp(key, "mirrors") == 0;
    int code = next_text(r, "registries", is_list ? YAML_SEQUENCE_START_EVENT : YAML_NO_EVENT, &first);

    if (code || first.type == YAML_SCALAR_EVENT)
        return code ? code : set_registry_value(r, key, &first);
    for (;;) {
        cleanup_event yaml_event_t e = {0};

        code = next_text(r, "registries", YAML_SEQUENCE_END_EVENT, &e);
        if (code || e.type == YAML_SEQUENCE_END_EVENT || (code = set_registry_value(r, key, &e)) != 0)
            return code;
    }
}

/* Calls `read` for each key of the map that comes next; it has to read the value. */
static int read_registry_map(struct reading *r, int (*read)(struct reading *r, const yaml_event_t *key))
{
    json_auto_t *seen = json_object();
    cleanup_event yaml_event_t start = {0};
    int code = next_event(r, &start);

    if (code || is_null(&start))
        return code;
    if (start.type != YAML_MAPPING_START_EVENT)
        return refuse_at(
            r, start.start_mark,
            "registries: a map is expected (try docker.io: {mirrors: [https://mirror.example]})");
    for (;;) {
        cleanup_event yaml_event_t e = {0};

        code = next_text(r, "registries", YAML_MAPPING_END_EVENT, &e);
        if (code || e.type == YAML_MAPPING_END_EVENT)
            return code;
        if (json_object_get(seen, (const char *)e.data.scalar.value))
            return refuse_at(r, e.start_mark, "the key \"%s\" is duplicated", e.data.scalar.value);
        json_object_set_new(seen, (const char *)e.data.scalar.value, json_true());
        if ((code = read(r, &e)) != 0)
            return code;
    }
}

static int read_registry_key(struct reading *r, const yaml_event_t *e)
{
    const char *key = (const char *)e->data.scalar.value;

    return config_registries_check_key(r->cfg, key, r->err) ? refuse_in(r, "registries", e)
                                                            : read_registry_value(r, key);
}

static int read_registry(struct reading *r, const yaml_event_t *e)
{
    return config_registries_add(r->cfg, (const char *)e->data.scalar.value, r->err)
               ? refuse_in(r, "registries", e)
               : read_registry_map(r, read_registry_key);
}

int read_registries(struct reading *r, const struct config_key *key)
{
    struct executor_config *e = &r->cfg->executor;

    e->registry_count = 0;
    r->cfg->origin[key - config_schema] = r->cfg->reading;
    int code = read_registry_map(r, read_registry);
    e->credentials_stamp = registry_stamp(e->registries, e->registry_count);
    return code;
}
