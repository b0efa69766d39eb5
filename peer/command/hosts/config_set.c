#include "peer/command/hosts/config_set.h"

#include <errno.h>
#include <sodium.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/command/base/kubeconfig.h"
#include "peer/command/base/operate.h"
#include "peer/command/base/sources.h"
#include "peer/command/base/unmanaged.h"
#include "peer/config/config_check.h"
#include "peer/config/config_cluster.h"
#include "peer/config/config_near.h"
#include "peer/config/config_own.h"
#include "peer/config/config_report.h"
#include "peer/config/config_yaml.h"
#include "peer/config/mirror.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

enum { ANSWER_MS = 25000, CONFIRM_MS = 10000, POLL_MS = 100, DECIMAL = 10 };

struct change {
    struct call *call;
    bool unsets, dry_run;
    char edits[SETTINGS_BYTES], result[SETTINGS_BYTES];
    json_t *before, *after; /* as agent_cluster_settings reports them */
    json_int_t serial;
};

static void release_change(struct change *c)
{
    json_decref(c->before);
    json_decref(c->after);
}

static int ask_cluster(const struct change *c, json_t **out, struct err *err)
{
    json_auto_t *answer = NULL;

    if (command_ask(c->call, "settings", NULL, ANSWER_MS, &answer, err))
        return err->code;
    json_decref(*out);
    *out = json_incref(json_object_get(answer, "cluster"));
    return 0;
}

/* ---- the arguments ---- */

static const struct config_key *find_key(const char *name, struct err *err)
{
    const struct config_key *key = config_find_key(name), *known = config_known_as(name);
    const char *names[CONFIG_KEYS_MAX];

    for (size_t i = 0; i < config_schema_count; i++)
        names[i] = config_schema[i].key;
    if (key && key->scope == CONFIG_CLUSTER && !key->instead)
        return key;
    if (!key) {
        const char *near = known ? known->key : config_nearest(name, names, config_schema_count);

        err_set(err, KPEER_EINVAL, "unknown setting \"%.60s\"%s", name,
                near ? TEXTF(": did you mean %s?", near) : "");
        err_hint(err, "to list the settings: `kpeer config print`");
    } else if (key->scope == CONFIG_HOST) {
        err_set(err, KPEER_EINVAL, "%s is a setting of each host", name);
        err_hint(err, "put it into " CONFIG_DEFAULT_FILE " on that host, then: `sudo kpeer up`");
    } else {
        err_set(err, KPEER_EINVAL, "%s is set when the cluster is created", name);
        err_hint(err, "%s", key->instead ? key->instead : "to change it, create a new cluster");
    }
    return NULL;
}

/* Each credentials file gets a new name, by which the masters recognize its Secret. */
static int add_edit(struct change *c, const struct config_key *key, struct err *err)
{
    json_auto_t *value = c->unsets ? json_string("")
                         : key->content == CONFIG_SECRET_FILE
                             ? json_sprintf(EXECUTOR_SECRET "-%08x", randombytes_random())
                             : config_cluster_export(&c->call->cfg, key, err);
    const char *text = json_string_value(value);

    if (!text)
        return err_wrap(err, "%s", key->key);
    if (!settings_add(c->edits, *text ? SETTINGS_SET : SETTINGS_UNSET, key->key, text))
        return err_set(err, KPEER_ELIMIT, "the cluster's settings would exceed 12 KiB");
    return 0;
}

static int read_argument(struct change *c, const char *argument, struct err *err)
{
    struct config *cfg = &c->call->cfg;
    const char *equals = strchr(argument, '=');
    const struct config_key *key = find_key(TEXTF("%.*s", (int)strcspn(argument, "="), argument), err);
    struct settings_line line;

    if (!key)
        return err->code;
    if (c->unsets ? equals != NULL : !equals || !equals[1]) {
        err_set(err, KPEER_EINVAL, c->unsets ? "unset takes no value for %s" : "%s has no value", key->key);
        return err_hint(err, "`sudo kpeer config set %s=VALUE`; or `sudo kpeer config unset %s`",
                        HINT_WORD(key->key), HINT_WORD(key->key));
    }
    if (settings_find(c->edits, key->key, &line))
        return err_set(err, KPEER_EINVAL, "%s is given twice", key->key);
    config_cluster_reset(cfg, key);
    cfg->reading = CONFIG_FROM_FLAG;
    if (equals && config_set(cfg, key, equals + 1, false, err))
        return err_wrap(err, "%s", key->key);
    if (equals && key->type == CONFIG_PATH && access((char *)cfg + key->offset, R_OK) != 0)
        return err_errno(err, errno, "%s: cannot read %s on this host", key->key, equals + 1);
    if (key->type == CONFIG_REGISTRIES)
        cfg->executor.own_registry_count = cfg->executor.registry_count;
    return add_edit(c, key, err);
}

/* The values are checked first by themselves, so that a bad stored value blocks no other change. */
static int read_arguments(struct change *c, struct err *err)
{
    struct config *cfg = &c->call->cfg;
    int code = 0;

    for (size_t i = 0; i < config_schema_count; i++)
        if (config_is_shared(&config_schema[i]))
            config_cluster_reset(cfg, &config_schema[i]);
    mem_copy_text(c->result, sizeof c->result, jpath_text(c->before, "text"));
    for (int i = 1; !code && i < c->call->arg_count; i++)
        code = read_argument(c, c->call->args[i], err);
    for (struct settings_line edit = {.rest = c->edits}; !code && settings_next(&edit);)
        if (!settings_put(c->result, &edit))
            code = err_set(err, KPEER_ELIMIT, "the cluster's settings would exceed 12 KiB");
    if (!code)
        code = config_check_values(cfg, err);
    config_warn(cfg);
    config_cluster_apply(cfg, c->result);
    return code ? code
                : registry_check_files(cfg->executor.registries, cfg->executor.own_registry_count, err);
}

/* ---- the change ---- */

static int check_cluster(const struct change *c, struct err *err)
{
    if (json_array_size(json_object_get(c->before, "hosts")))
        return 0;
    err_set(err, KPEER_ESTATE, "there is no cluster yet");
    return err_hint(err, "a new cluster takes its settings from " CONFIG_DEFAULT_FILE ": `sudo kpeer up`");
}

static int check_virtual_ip(const struct change *c, struct err *err)
{
    const char *address = c->call->cfg.executor.virtual_ip;
    const json_t *hosts = json_object_get(c->before, "hosts");

    json_each_while (host, hosts, *address)
        if (jpath_is(host, "address", address) && !jpath_flag(host, "absent") &&
            settings_find(c->edits, "virtual_ip", &(struct settings_line){0}))
            return err_set(err, KPEER_EINVAL, "the virtual IP %s is the own address of %s", address,
                           jpath_text(host, "name"));
    return 0;
}

/* A name may be that of a future member. */
static void warn_of_strangers(const struct change *c)
{
    const struct config *cfg = &c->call->cfg;
    const json_t *hosts = json_object_get(c->before, "hosts");
    struct settings_line line;

    for (size_t i = 0; settings_find(c->edits, "roles.console", &line) && i < cfg->console_count; i++) {
        bool is_known = strcmp(cfg->console[i], "none") == 0;

        json_each (host, hosts)
            is_known |= jpath_is(host, "name", cfg->console[i]) || jpath_is(host, "id", cfg->console[i]);
        if (!is_known)
            (void)fprintf(stderr, "kpeer: warning: roles.console: %s is not a member\n", cfg->console[i]);
    }
}

/* The master gives its kubeconfig to the same hosts that may change settings, so a dry run learns that too.
 */
static int share_files(struct change *c, struct err *err)
{
    json_auto_t *admin = NULL;
    cleanup_step struct step_result result = {0};

    if (kubeconfig_fetch(c->call, &admin, err))
        return err->code != KPEER_EREFUSED
                   ? err->code
                   : err_wrap(err, "roles.console does not allow this host to change settings");
    const struct executor_staging staging = {.kubeconfig = jpath_text(admin, "kubeconfig"),
                                             .dry_run = c->dry_run};
    struct step step = {
        .kind = STEP_SETTINGS_SHARE, .blob = (uint8_t *)c->edits, .blob_bytes = strlen(c->edits) + 1};
    return sources_run_step(c->call, &step, &staging, &result, err);
}

static bool is_behind(const struct change *c, const json_t *host)
{
    return c->dry_run ? jpath_flag(host, "absent") : jpath_number(host, "serial") < c->serial;
}

static int submit_edits(struct change *c, struct err *err)
{
    json_auto_t *answer = NULL;
    bool waits = true;

    /* KPEER_ESTATE: another command on this host is changing the settings. */
    for (int waited_ms = 0;
         command_ask(c->call, "set", json_pack("{s:s}", "edits", c->edits), ANSWER_MS, &answer, err);
         waited_ms += POLL_MS) {
        if (err->code != KPEER_ESTATE || waited_ms >= CONFIRM_MS)
            return err->code;
        command_pause(POLL_MS);
    }
    c->serial = strtoll(jpath_text(answer, "message"), NULL, DECIMAL);
    for (int waited_ms = 0; waits && waited_ms < CONFIRM_MS; waited_ms += POLL_MS) {
        command_pause(POLL_MS);
        waits = ask_cluster(c, &c->after, &(struct err){0}) != 0;
        json_each (host, json_object_get(c->after, "hosts"))
            waits |= is_behind(c, host) && !jpath_flag(host, "absent");
    }
    return 0;
}

int config_set_edits(struct call *call, const char *edits, struct err *err)
{
    __attribute__((cleanup(release_change))) struct change c = {.call = call};

    mem_copy_text(c.edits, sizeof c.edits, edits);
    return ask_cluster(&c, &c.before, err) || check_cluster(&c, err) ? err->code : submit_edits(&c, err);
}

/* ---- the report ---- */

static json_t *report_value(const char *text, const char *key)
{
    struct settings_line line;

    if (!settings_find(text, key, &line) || line.mark == SETTINGS_UNSET)
        return NULL;
    return json_stringn(line.value, (size_t)line.value_bytes);
}

static json_t *report_edit(const struct change *c, const json_t *hosts, const struct config_key *key)
{
    json_t *value = report_value(c->edits, key->key), *own = json_array();
    const char *effective = value ? json_string_value(value) : key->def ? key->def : "";
    const char *effect = key->effect      ? key->effect
                         : key->is_source ? "from the next download on"
                                          : "within a minute";

    json_each (host, hosts) {
        json_auto_t *digest = report_value(jpath_text(host, "own"), key->key);

        if (digest && strcmp(json_string_value(digest),
                             config_digest(effective, (char[CONFIG_DIGEST_BYTES]){0})) != 0) {
            json_array_append(own, json_object_get(host, "name"));
            if (jpath_flag(host, "master") && !key->is_source && !key->stays_local)
                effect = "only when the master's own value is removed";
        } else if (value && config_cluster_rival(key->key, jpath_text(host, "own"), c->result)) {
            json_array_append(own, json_object_get(host, "name"));
        }
    }
    return json_pack("{s:s,s:o?,s:o?,s:s,s:o}", "key", key->key, "before",
                     config_hide(key, report_value(jpath_text(c->before, "text"), key->key)), "value",
                     config_hide(key, value), "effect",
                     TEXTF("%.*s", (int)strcspn(effect, value ? "" : ";"), effect), "overridden_on", own);
}

static json_t *report_change(const struct change *c)
{
    const json_t *hosts = json_object_get(c->after ? c->after : c->before, "hosts");
    json_t *changes = json_array(), *behind = json_array();

    for (struct settings_line edit = {.rest = c->edits}; settings_next(&edit);)
        json_array_append_new(changes, report_edit(c, hosts, config_find_key(edit.key)));
    json_each (host, hosts)
        if (is_behind(c, host))
            json_array_append(behind, json_object_get(host, "name"));
    return json_pack("{s:b,s:o,s:o,s:[]}", "applied", !c->dry_run, "changes", changes, "absent", behind,
                     "older");
}

static void print_hosts(const struct change *c, const json_t *names, const char *text)
{
    char list[ERR_TEXT_BYTES] = "";

    json_each (name, names)
        text_append(list, sizeof list, ", ", "%s", json_string_value(name));
    if (*list)
        (void)fprintf(c->call->out.to, "%s: %s\n", list, text);
}

static void print_edit(const struct change *c, const json_t *edit)
{
    const struct config_key *key = config_find_key(jpath_text(edit, "key"));
    const char *value = jpath_text(edit, "value"), *verb = *value ? "set" : "unset";
    FILE *to = c->call->out.to;

    if (key->content != CONFIG_PLAIN && !text_after(value, "http"))
        value = *value ? "the content of that file" : "";
    if (json_equal(json_object_get(edit, "before"), json_object_get(edit, "value")) &&
        key->type != CONFIG_REGISTRIES && !strchr(value, '*'))
        (void)fprintf(to, "%s is already %s\n", key->key, *value ? value : "unset");
    else
        (void)fprintf(to, "%s%s %s%s%s: in effect %s\n", c->dry_run ? "would " : "", verb, key->key,
                      *value ? " to " : "", value, jpath_text(edit, "effect"));
    if (key->words == mirror_words && *value && mirror_find(value)->trusts)
        (void)fprintf(to, "this mirror trusts %s\n", mirror_find(value)->trusts);
    print_hosts(
        c, json_object_get(edit, "overridden_on"),
        TEXTF("its own %s%s still counts there; `sudo kpeer status` on that host says how to remove it",
              key->key, config_cluster_rival(key->key, "*mirror=", "*packages.mirror=") ? " or mirror" : ""));
}

int config_set_command(struct call *call, struct err *err)
{
    __attribute__((cleanup(release_change))) struct change c = {
        .call = call, .unsets = strcmp(call->args[0], "unset") == 0, .dry_run = call->cfg.dry_run};

    call->cfg.dry_run = false; /* the agent's setting has the same flag */
    if (operate_need_root(call, err) || ask_cluster(&c, &c.before, err) || read_arguments(&c, err) ||
        check_cluster(&c, err) || check_virtual_ip(&c, err) || share_files(&c, err) ||
        (!c.dry_run && submit_edits(&c, err)))
        return err->code;
    warn_of_strangers(&c);
    if (settings_find(c.edits, "members_only", &(struct settings_line){0}) &&
        call->cfg.executor.members_only == POLICY_SETTING_ON)
        unmanaged_warn(call, "the other hosts admit them, but their own ports stay open");
    json_auto_t *report = report_change(&c);
    if (writer_is_data(&call->out))
        return writer_value(&call->out, report, err);
    json_each (item, json_object_get(report, "changes"))
        print_edit(&c, item);
    print_hosts(&c, json_object_get(report, "absent"), "not reached; catches up when it is back");
    return 0;
}
