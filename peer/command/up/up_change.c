#include "peer/command/up/up_change.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/command/base/progress.h"
#include "peer/config/config_load.h"
#include "peer/config/config_report.h"
#include "peer/config/keyfile.h"
#include "peer/config/keysource.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define STOP_MS     40000 /* a bit more than systemd gives the agent */
#define VALUE_BYTES 4096  /* of a setting, lists included */

/* The file of settings that the agent has read, where this call names none. The default file is not
 * named, because it may have been deleted since. */
static const char *file_of(const struct call *call, const json_t *runs)
{
    const char *named = call->config_file ? call->config_file : getenv("KPEER_CONFIG"),
               *read = jpath_text(runs, "file");

    return named && *named ? named : *read && strcmp(read, CONFIG_DEFAULT_FILE) != 0 ? read : NULL;
}

static int load_config(const struct call *call, const json_t *runs, struct config *out, struct err *err)
{
    struct config_source src = {.file = file_of(call, runs),
                                .env = environ,
                                .flags = call->setting,
                                .flag_count = call->setting_count};

    return config_load(out, &src, err);
}

static bool is_given(const char *origin)
{
    return strcmp(origin, "flag") == 0 || strcmp(origin, "environment") == 0;
}

/* A cluster was built with these, or the agent is found by them. */
static bool is_fixed(const struct config_key *key, bool in_cluster)
{
    static const char *const always[] = {"state_dir", "run_dir", "dry_run", NULL};
    static const char *const then[] = {"name",     "role",         "trust",   "key_file",
                                       "pod_cidr", "service_cidr", "masters", NULL};

    return text_is_one_of(key->key, always) || (in_cluster && text_is_one_of(key->key, then));
}

static void add_text(char *out, size_t room, const char *key, const char *value)
{
    size_t used = strlen(out);

    snprintf(out + used, room - used, "%s%s %s", used ? ", " : "", key, *value ? value : "as by default");
}

/* What stays is told by the environment: it has a name for each setting. */
static void keep_setting(const struct config_key *key, const char *value)
{
    char name[64];

    config_env_name(key, name);
    setenv(name, value, 1);
}

/* An invitation gives every host a --seed flag, which must not hide seeds that are added to the file. */
static void add_file_seeds(const json_t *in_file, const json_t *running, char value[static VALUE_BYTES],
                           struct up_change *out)
{
    size_t count = json_array_size(running);

    json_each_while (seed, in_file, count < CONFIG_SEEDS_MAX) {
        bool is_known = false;

        json_each (item, running)
            is_known |= json_equal(seed, item);
        if (is_known)
            continue;
        text_append(value, VALUE_BYTES, ",", "%s", json_string_value(seed));
        count++;
    }
    if (count == json_array_size(running))
        return;
    out->settings = true;
    add_text(out->text, sizeof out->text, "seeds", value);
}

static void compare_setting(const struct config *now, const struct config_key *key, const json_t *run,
                            bool in_cluster, struct up_change *out)
{
    json_auto_t *mine = config_report_value(now, key);
    const json_t *theirs = json_object_get(run, "value");
    bool told = is_given(config_origin_word(now, key)), was_told = is_given(jpath_text(run, "origin"));
    char value[VALUE_BYTES];

    if (in_cluster && jpath_is(run, "origin", "kubeadm.yaml") &&
        now->origin[key - config_schema] <= CONFIG_FROM_CLUSTER)
        return; /* the version, which a member does not keep (config_kubeadm.h) */
    bool is_inherited = now->origin[key - config_schema] == CONFIG_FROM_CLUSTER;
    if (jpath_is(run, "origin", "cluster") ? now->origin[key - config_schema] <= CONFIG_FROM_CLUSTER
                                           : is_inherited && jpath_is(run, "origin", "default"))
        return; /* the agent follows the cluster by itself */
    /* A value that moves between this host and the cluster. */
    bool moves = key->scope == CONFIG_CLUSTER && !told && is_inherited != jpath_is(run, "origin", "cluster");
    if (was_told && !told) {
        config_value_text(theirs, value, sizeof value);
        if (key->type == CONFIG_SEED_LIST)
            add_file_seeds(mine, theirs, value, out);
        keep_setting(key, value);
    } else if (moves || (mine ? !json_equal(mine, theirs) : !json_is_null(theirs))) {
        config_value_text(config_hide(key, mine), value, sizeof value);
        out->settings = true;
        out->manifests |= in_cluster && *value && key->type == CONFIG_SOURCE_LIST;
        out->version |= in_cluster && *value && strcmp(key->key, "kubernetes") == 0;
        add_text(out->text, sizeof out->text, key->key, is_inherited ? "no longer set on this host" : value);
        if (is_fixed(key, in_cluster) && !out->kept[0]) {
            config_value_text(theirs, value, sizeof value);
            text_format(out->kept, sizeof out->kept, "%s stays %.100s while %s", key->key,
                        *value ? value : "as it is",
                        is_fixed(key, false) ? "this agent runs" : "this host is part of its cluster");
            if (strcmp(key->key, "masters") == 0)
                text_format(out->next, sizeof out->next, "for the existing cluster: `sudo kpeer masters %s`",
                            HINT_WORD(json_string_value(mine)));
            else
                text_format(out->next, sizeof out->next, "`sudo kpeer leave`, then repeat this command");
        }
    }
}

/* Only root is sure to see the files. */
static void compare_credentials(const struct config *now, const json_t *runs, struct up_change *out)
{
    const json_t *stamp = json_object_get(runs, "credentials_stamp");

    if (out->settings || geteuid() != 0 || !stamp ||
        json_integer_value(stamp) == now->executor.credentials_stamp)
        return;
    out->settings = true;
    add_text(out->text, sizeof out->text, "registry", "credentials");
}

/* ---- the key ---- */

/* Somebody to get the right one from: the master, else any other member who is here. */
static const char *source_of_key(const json_t *members)
{
    const json_t *list = json_object_get(members, "members");
    const char *at = "";

    json_each (m, list) {
        if (jpath_flag(m, "self") || !jpath_is(m, "state", "alive"))
            continue;
        if (!*at || jpath_is(m, "role", "master"))
            at = jpath_text(m, "address");
    }
    return at;
}

/* Whether the file has a later key of the group than the agent: somebody copied it there. */
static bool is_later(const struct secret *key, const json_t *runs)
{
    return secret_epoch(key) > jpath_number(runs, "key_epoch");
}

static void compare_key(const struct config *now, const json_t *runs, const json_t *members,
                        struct up_change *out)
{
    uint8_t id[GROUP_ID_BYTES];
    char hex[2 * GROUP_ID_BYTES + 1];
    const char *at = source_of_key(members), *file = now->key_file;
    const json_t *was = jpath_at(runs, "settings.key_file");
    struct secret *key = NULL;
    int code = keysource_group_key(now, &key, NULL);

    if (code && code != KPEER_ENOTFOUND)
        return; /* what is wrong with it is told where it is needed */
    if (code && out->settings && strcmp(file, jpath_text(was, "value")) != 0)
        return; /* no file of that name, where the agent has another one: likewise */
    if (key) {
        secret_group_id(key, id);
        mem_hex(hex, id, sizeof id);
        out->key = is_later(key, runs);
        secret_free(key);
        if (strcmp(hex, jpath_text(members, "group")) == 0)
            return;
    }
    out->key = true;
    if (!json_is_object(json_object_get(members, "cluster")) && !code)
        return;
    text_format(out->kept, sizeof out->kept,
                code ? "the key file %.150s is missing: this host's agent will not start again without it"
                     : "%.150s is not the key of this host's cluster: its agent will not start again with it",
                file);
    if (*at)
        text_format(out->next, sizeof out->next, "get the right one from a member: `sudo scp root@%s:%s %s`",
                    HINT_WORD(at), HINT_WORD(file), HINT_WORD(file));
    else
        text_format(out->next, sizeof out->next, "copy %.150s from another member of the group", file);
}

/* ---- for `up` ---- */

void up_change_find(struct call *call, const json_t *runs, const json_t *members, struct up_change *out)
{
    bool in_cluster = json_is_object(json_object_get(members, "cluster"));
    const json_t *settings = json_object_get(runs, "settings");
    cleanup_free struct config *now = malloc(sizeof *now);
    struct err why = {.text = "out of memory"};

    memset(out, 0, sizeof *out);
    if (!now || load_config(call, runs, now, &why)) {
        text_format(out->kept, sizeof out->kept, "the agent keeps its settings: %.200s", why.text);
        text_format(out->next, sizeof out->next,
                    "correct that, or name another file: `sudo kpeer up --config FILE`");
        return;
    }
    for (size_t i = 0; i < config_schema_count; i++) {
        const struct config_key *key = &config_schema[i];
        const json_t *run = json_object_get(settings, key->key);

        /* `timeout` is `up`'s own; a rehearsal finds ports and a key for itself. */
        if (run && strcmp(key->key, "timeout") != 0 &&
            (!now->dry_run || is_given(config_origin_word(now, key))))
            compare_setting(now, key, run, in_cluster, out);
    }
    if (!now->dry_run)
        compare_credentials(now, runs, out);
    /* Loaded again with the settings that stay: they include `trust` and `key_file`. */
    if (!out->kept[0] && !now->dry_run && load_config(call, runs, now, NULL) == 0)
        compare_key(now, runs, members, out);
}

int up_change_load(struct call *call, const json_t *runs, struct err *err)
{
    static char file[CONFIG_PATH_BYTES];
    const char *read = file_of(call, runs);

    if (read && strcmp(read, CONFIG_DEFAULT_FILE) != 0) {
        snprintf(file, sizeof file, "%s", read);
        call->config_file = file;
    }
    return load_config(call, NULL, &call->cfg, err);
}

int up_change_undo(struct call *call, const json_t *runs, struct err *err)
{
    for (size_t i = 0; i < config_schema_count; i++) {
        const json_t *run = json_object_get(json_object_get(runs, "settings"), config_schema[i].key);
        char name[64], value[VALUE_BYTES];

        config_env_name(&config_schema[i], name);
        unsetenv(name);
        config_value_text(json_object_get(run, "value"), value, sizeof value);
        if (is_given(jpath_text(run, "origin")))
            setenv(name, value, 1);
    }
    unsetenv("KPEER_CONFIG");
    call->config_file = NULL;
    call->setting_count = 0;
    return up_change_load(call, runs, err);
}

int up_change_stop(struct control_client *client, struct err *err)
{
    long long until = progress_now_ms() + STOP_MS;
    enum control_kind kind;
    int code = control_request(client, "stop", NULL, err);

    while (!code && progress_now_ms() < until) {
        json_auto_t *data = NULL;

        code = control_next(client, 200, &kind, &data, err);
        if (code == KPEER_EIO)
            return 0; /* it has closed its socket */
    }
    return code ? code : err_set(err, KPEER_ETIMEOUT, "the agent does not stop");
}
