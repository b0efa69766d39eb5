#include "peer/config/config_own.h"

#include <sodium.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/config/config_cluster.h"
#include "peer/config/config_report.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define RECORD(cfg) TEXTF("%s/" EXECUTOR_SETTINGS "/own.json", (cfg)->state_dir)

static bool has_value(const char *text, const char *key, const char *value)
{
    struct settings_line line;

    return settings_find(text, key, &line) &&
           settings_equal(&line, &(struct settings_line){.value = value, .value_bytes = (int)strlen(value)});
}

static bool is_default(const struct config_key *key, const char *value)
{
    cleanup_free struct config *plain = calloc(1, sizeof *plain);

    if (!plain || !key->def)
        return false;
    config_cluster_reset(plain, key);
    json_auto_t *usual = config_cluster_export(plain, key, NULL);
    return usual && strcmp(json_string_value(usual), value) == 0;
}

const char *config_digest(const char *value, char out[static CONFIG_DIGEST_BYTES])
{
    uint8_t hash[crypto_generichash_BYTES_MIN];

    crypto_generichash(hash, sizeof hash, (const uint8_t *)value, strlen(value), NULL, 0);
    mem_hex(out, hash, CONFIG_DIGEST_BYTES / 2);
    return out;
}

/* ---- what the agent starts with ---- */

static bool has_secrets(const struct config *cfg, const struct config_key *key)
{
    for (size_t i = 0; key->type == CONFIG_REGISTRIES && i < cfg->executor.own_registry_count; i++)
        if (cfg->executor.registries[i].ca[0] || cfg->executor.registries[i].credentials_file[0])
            return true;
    return key->content == CONFIG_SECRET_FILE;
}

/* Secrets need Kubernetes, so only a master passes them on. Without a record, nothing is known to be new. */
static void add_value(struct config_own *own, const struct config_key *key, const json_t *record)
{
    const struct config *cfg = own->cfg;
    struct err why = {0};
    json_auto_t *exported = config_cluster_export(cfg, key, &why);
    const char *value = json_string_value(exported),
               *before = jpath_text(json_object_get(record, key->key), "value");

    if (!value && !key->stays_local)
        json_object_set_new(own->values, key->key, json_pack("{s:s}", "error", why.text));
    if (!value || !*value)
        return;
    json_object_set_new(own->values, key->key,
                        json_pack("{s:s,s:s}", "value", value, "origin", config_origin_word(cfg, key)));
    if (key->stays_local)
        return;
    bool is_usual = is_default(key, value);
    if (!is_usual && !has_secrets(cfg, key) && (key->is_source || cfg->role != ROLE_WORKER))
        (void)settings_add(own->offer, SETTINGS_FILE, key->key, value);
    bool has_changed = record && key->scope == CONFIG_CLUSTER && strcmp(before, value) != 0;
    bool only_fills = key->type == CONFIG_REGISTRIES; /* its Secret adds them to those of `config set` */
    if (has_changed && only_fills)
        (void)settings_add(own->edits, SETTINGS_WITHDRAW, key->key, before);
    if (has_changed || (!record && !is_usual))
        (void)settings_add(own->edits, has_changed && !only_fills ? SETTINGS_FILE : SETTINGS_FILL, key->key,
                           value);
}

static void take_lapsed(struct config_own *own, const json_t *record)
{
    json_each_member (key, entry, own->values) {
        const json_t *before = json_object_get(record, key);

        if (jpath_flag(before, "lapsed") && jpath_is(before, "value", jpath_text(entry, "value")) &&
            jpath_is(before, "origin", jpath_text(entry, "origin")))
            json_object_set_new(entry, "lapsed", json_true());
    }
}

void config_own_init(struct config_own *own, struct config *cfg)
{
    own->cfg = cfg;
    own->values = json_object();
    json_auto_t *record = json_load_file(RECORD(own->cfg), 0, NULL);
    cleanup_free char *stored = config_cluster_read(cfg);
    cleanup_free char *recovered =
        file_text(TEXTF("%s/" EXECUTOR_SETTINGS "/" EXECUTOR_RECOVERED, cfg->state_dir), SETTINGS_BYTES - 1);

    for (const struct config_key *key = config_schema; key < config_schema + config_schema_count; key++) {
        const json_t *before = json_object_get(record, key->key);

        if (config_is_shared(key) && !config_is_ignore_list(key) &&
            cfg->origin[key - config_schema] > CONFIG_FROM_CLUSTER)
            add_value(own, key, record);
        else if (key->scope == CONFIG_CLUSTER && jpath_is(before, "origin", "file"))
            (void)settings_add(own->edits, SETTINGS_WITHDRAW, key->key, jpath_text(before, "value"));
    }
    struct settings_line found;
    for (struct settings_line line = {.rest = recovered}; settings_next(&line);)
        if (!settings_find(own->offer, line.key, &found))
            (void)settings_put(own->offer, &line);
    mem_copy_text(own->stored, sizeof own->stored, stored ? stored : "");
    if (stored && !cfg->dry_run && config_cluster_has_secret(stored))
        (void)config_cluster_write(cfg, stored, NULL); /* an older kpeer let all users read it */
    take_lapsed(own, record);
    config_own_follow(own, own->stored);
}

/* ---- as the cluster's settings change ---- */

void config_own_follow(struct config_own *own, const char *text)
{
    own->digests[0] = '\0';
    json_each_member (name, entry, own->values) {
        const struct config_key *key = config_find_key(name);
        const char *value = jpath_text(entry, "value");

        if (own->cfg->origin[key - config_schema] >= CONFIG_FROM_ENVIRONMENT &&
            key->content != CONFIG_SECRET_FILE && key->type != CONFIG_REGISTRIES && !text_after(text, "#0") &&
            has_value(text, name, value))
            json_object_set_new(entry, "lapsed", json_true());
        if (jpath_flag(entry, "lapsed"))
            config_cluster_reset(own->cfg, key);
        else
            (void)settings_add(own->digests, SETTINGS_FILE, name,
                               config_digest(value, (char[CONFIG_DIGEST_BYTES]){0}));
    }
    config_cluster_apply(own->cfg, text);
}

static int write_record(const struct config *cfg, const json_t *values, struct err *err)
{
    cleanup_free char *text = json_dumps(values, 0);

    return file_put_text(RECORD(cfg), text, S_IRUSR | S_IWUSR, err);
}

int config_own_store(void *arg, const char *text, bool records, struct err *err)
{
    struct config_own *own = arg;
    int code = config_cluster_write(own->cfg, text, err);

    config_own_follow(own, text);
    return code || !records ? code : write_record(own->cfg, own->values, err);
}

void config_own_forget(const struct config *cfg, const struct config_key *key)
{
    json_auto_t *record = json_load_file(RECORD(cfg), 0, NULL);

    if (jpath_flag(json_object_get(record, key->key), "lapsed") && json_object_del(record, key->key) == 0)
        (void)write_record(cfg, record, NULL);
}

void config_own_refresh(void *arg, struct executor_config *out)
{
    struct config_own *own = arg;
    cleanup_free char *text = config_cluster_read(own->cfg);
    const struct executor_settings hooks = out->settings;
    uint64_t share_bytes = out->share_bytes;

    if (!text)
        return;
    json_auto_t *record = json_load_file(RECORD(own->cfg), 0, NULL);
    take_lapsed(own, record);
    config_own_follow(own, text);
    config_for_executor(own->cfg, out);
    out->settings = hooks;
    out->share_bytes = share_bytes;
}

/* ---- for `kpeer status` ---- */

static bool have_other_entry(const char *own, const struct settings_line *line)
{
    json_auto_t *mine = json_loads(own, 0, NULL),
                *shared = json_loadb(line->value, (size_t)line->value_bytes, 0, NULL);

    json_each_member (host, entry, shared)
        if (json_object_get(mine, host) && !json_equal(json_object_get(mine, host), entry))
            return true;
    return false;
}

/* A source of downloads that only this host has is no mistake. Other such values may have no effect at all.
 */
static bool contradicts(const struct config_key *key, const char *value, const char *text)
{
    struct settings_line line;

    if (!settings_find(text, key->key, &line))
        return !key->is_source && !key->stays_local && !is_default(key, value);
    return key->type == CONFIG_REGISTRIES ? have_other_entry(value, &line)
                                          : !has_value(text, key->key, value);
}

static json_t *report_conflict(const struct config_own *own, const struct config_key *key,
                               const char *ignored)
{
    const json_t *entry = json_object_get(own->values, key->key);
    const char *origin = jpath_text(entry, "origin"), *place = origin;
    json_auto_t *value = config_report_value(own->cfg, key);
    char typed[CONFIG_PATH_BYTES];

    config_value_text(config_hide(key, value), typed, sizeof typed);
    if (strcmp(origin, "file") == 0)
        place = own->cfg->file;
    const char *remove = own->cfg->origin[key - config_schema] < CONFIG_FROM_ENVIRONMENT
                             ? TEXTF("remove it from %s, then: `sudo kpeer up`", place)
                             : "restart the agent without it: `sudo systemctl stop kpeer && sudo kpeer up`";
    const char *share = !ignored && key->scope == CONFIG_CLUSTER && key->type != CONFIG_REGISTRIES
                            ? TEXTF("; or set it for all hosts: `sudo kpeer config set %s=%s`",
                                    HINT_WORD(key->key), HINT_WORD(typed))
                            : "";
    return json_pack("{s:s,s:o,s:o}", "key", key->key, "text",
                     json_sprintf("this host's %s (from %s) %s", key->key, place,
                                  ignored ? TEXTF("makes it ignore the cluster's %s", ignored)
                                          : "differs from the cluster's"),
                     "next", json_sprintf("%s%s", remove, share));
}

json_t *config_own_conflicts(const struct config_own *own, const char *text)
{
    json_t *all = json_array(), *entry;
    const char *name;

    json_object_foreach (own->values, name, entry) {
        if (*jpath_text(entry, "error"))
            json_array_append_new(
                all,
                json_pack(
                    "{s:s,s:o,s:s}", "key", name, "text",
                    json_sprintf("the other hosts do not get this host's %s: %s", name,
                                 jpath_text(entry, "error")),
                    "next",
                    "correct the file, then: `sudo systemctl restart kpeer`; or give each host its own"));
        else if (!jpath_flag(entry, "lapsed") &&
                 contradicts(config_find_key(name), jpath_text(entry, "value"), text))
            json_array_append_new(all, report_conflict(own, config_find_key(name), NULL));
    }
    for (struct settings_line line = {.rest = text}; settings_next(&line);)
        if ((name = config_cluster_rival(line.key, own->digests, text)) != NULL)
            json_array_append_new(all, report_conflict(own, config_find_key(name), line.key));
    return all;
}
