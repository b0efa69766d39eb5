#include "peer/config/config_report.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/location.h"
#include "peer/base/text.h"
#include "peer/config/config_registries.h"
#include "peer/config/config_value.h"
#include "protocol/base/mem.h"

static json_t *report_duration(uint32_t ms)
{
    char text[CONFIG_DURATION_BYTES];

    config_duration_text(ms, text);
    return json_string(text);
}

static json_t *report_seed(const struct config_seed *s)
{
    char text[CONFIG_SEED_BYTES];

    snprintf(text, sizeof text, strchr(s->address, ':') ? "[%s]:%u" : "%s:%u", s->address, s->port);
    return json_string(text);
}

/* Without a default, 0 is a number that nobody set. */
static json_t *report_number(const struct config_key *key, uint32_t n)
{
    return n || key->def ? json_integer(n) : NULL;
}

static json_t *report_scalar(const void *field, const struct config_key *key)
{
    uint32_t n = 0;
    uint16_t port;
    int choice;
    bool truth;

    switch (key->type) {
    case CONFIG_CHOICE:
        memcpy(&choice, field, sizeof choice);
        return json_string(key->words[choice]);
    case CONFIG_BOOL:
        memcpy(&truth, field, sizeof truth);
        return json_boolean(truth);
    case CONFIG_PORT:
        memcpy(&port, field, sizeof port);
        return report_number(key, port);
    case CONFIG_UINT:
        memcpy(&n, field, sizeof n);
        return n == EXECUTOR_AUTO ? json_string("auto") : report_number(key, n);
    case CONFIG_DURATION:
        memcpy(&n, field, sizeof n);
        return report_duration(n);
    case CONFIG_SEED_LIST:
        return report_seed(field);
    case CONFIG_LOOPBACK:
        return *(const char *)field ? report_seed(field) : NULL;
    default:
        return *(const char *)field ? json_string(field) : NULL;
    }
}

static json_t *report_list(const struct config *cfg, const struct config_key *key)
{
    size_t count;
    json_t *all = json_array();

    memcpy(&count, (const char *)cfg + key->count_offset, sizeof count);
    for (size_t i = 0; i < count; i++)
        json_array_append_new(all, report_scalar((const char *)cfg + key->offset + i * key->size, key));
    if (count || cfg->origin[key - config_schema] != CONFIG_FROM_DEFAULT)
        return all; /* an empty list that somebody wrote says: none */
    json_decref(all);
    return NULL;
}

json_t *config_report_value(const struct config *cfg, const struct config_key *key)
{
    if (key->type == CONFIG_REGISTRIES)
        return config_registries_report(cfg);
    if (config_is_list(key))
        return report_list(cfg, key);
    return report_scalar((const char *)cfg + key->offset, key);
}

void config_value_text(const json_t *value, char *out, size_t room)
{
    const json_t *x;
    size_t i, used = 0;

    out[0] = '\0';
    if (json_is_object(value)) {
        cleanup_free char *map = json_dumps(value, 0);

        snprintf(out, room, "%s", map ? map : "");
    }
    if (json_is_string(value))
        snprintf(out, room, "%s", json_string_value(value));
    else if (json_is_integer(value))
        snprintf(out, room, "%lld", (long long)json_integer_value(value));
    else if (json_is_boolean(value))
        snprintf(out, room, "%s", json_is_true(value) ? "true" : "false");
    json_array_foreach(value, i, x)
    {
        if (used < room)
            used += (size_t)snprintf(out + used, room - used, "%s%s", i ? "," : "", json_string_value(x));
    }
}

/* "flannel.version" goes into the map "flannel". */
static int put_value(json_t *root, const char *key, json_t *value)
{
    const char *dot = strchr(key, '.');
    char name[64];
    json_t *map = root;

    if (dot) {
        snprintf(name, sizeof name, "%.*s", (int)(dot - key), key);
        map = json_object_get(root, name);
        if (!map && json_object_set_new(root, name, json_object()) == 0)
            map = json_object_get(root, name);
    }
    return json_object_set_new(map, dot ? dot + 1 : key, value);
}

json_t *config_report(const struct config *cfg)
{
    json_t *root = json_object();

    for (size_t i = 0; root && i < config_schema_count; i++) {
        bool is_secret =
            config_schema[i].content == CONFIG_SECRET_FILE && cfg->origin[i] == CONFIG_FROM_CLUSTER;
        json_t *value = is_secret ? NULL : config_report_value(cfg, &config_schema[i]);

        if (value && put_value(root, config_schema[i].key, value)) {
            json_decref(root);
            root = NULL;
        }
    }
    return root;
}

const char *config_origin_word(const struct config *cfg, const struct config_key *key)
{
    static const char *const words[] = {"default", "cluster", "kubeadm.yaml", "file", "environment", "flag"};

    return words[cfg->origin[key - config_schema]];
}

json_t *config_report_origins(const struct config *cfg)
{
    json_t *root = json_object();

    for (size_t i = 0; i < config_schema_count; i++) {
        const struct config_key *key = &config_schema[i];

        json_object_set_new(root, key->key,
                            json_pack("{s:o?, s:s}", "value", config_report_value(cfg, key), "origin",
                                      config_origin_word(cfg, key)));
    }
    return root;
}

const char *config_hide(const struct config_key *key, char *text)
{
    return key->is_secret && *text ? LOCATION_HIDDEN : location_hide(text);
}

json_t *config_hide_all(json_t *origins)
{
    for (const struct config_key *key = config_schema; key < config_schema + config_schema_count; key++) {
        json_t *value = json_object_get(json_object_get(origins, key->key), "value");

        if (json_is_string(value))
            json_string_set(value, config_hide(key, TEXTF("%s", json_string_value(value))));
    }
    return origins;
}
