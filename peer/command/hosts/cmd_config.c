#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "discovery/pin.h"
#include "peer/base/credentials.h"
#include "peer/base/text.h"
#include "peer/command/base/command.h"
#include "peer/command/base/sources.h"
#include "peer/command/hosts/config_apply.h"
#include "peer/command/hosts/config_set.h"
#include "peer/config/config_check.h"
#include "peer/config/config_cluster.h"
#include "peer/config/config_load.h"
#include "peer/config/config_report.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define COLUMN_BYTES 156 /* a longer value is printed below the table */

#define KUBEADM_FILE "/etc/kpeer/kubeadm.yaml"
#define ANSWER_MS    5000

/* The running agent's values, except where this command's own flags, variables or file ask for others. */
static json_t *read_values(const struct call *call)
{
    const struct config *cfg = &call->cfg;
    json_t *values = config_report_origins(cfg);
    json_auto_t *agent = NULL;
    struct err why = {0};
    bool is_closed =
        access(TEXTF("%s/" EXECUTOR_SETTINGS "/cluster", cfg->state_dir), R_OK) && errno == EACCES;

    if (!call->config_file && !getenv("KPEER_CONFIG") &&
        command_ask(call, "settings", NULL, ANSWER_MS, &agent, &why) && why.code != KPEER_ENOAGENT)
        fprintf(stderr, "kpeer: warning: cannot read the running agent's values: %s\n", why.text);
    if (is_closed && !agent)
        fputs("kpeer: warning: cannot read the cluster's settings: run this command with sudo\n", stderr);
    for (size_t i = 0; i < config_schema_count; i++) {
        const char *key = config_schema[i].key;
        json_t *running = json_object_get(json_object_get(agent, "settings"), key);

        if (running && cfg->origin[i] < CONFIG_FROM_ENVIRONMENT)
            json_object_set(values, key, running);
        else if (is_closed && cfg->origin[i] == CONFIG_FROM_DEFAULT && config_is_shared(&config_schema[i]))
            json_object_set_new(values, key, json_pack("{s:n,s:s}", "value", "origin", "unknown"));
    }
    return geteuid() == 0 ? values : config_hide_all(values);
}

static int print_table(struct call *call, const json_t *values, struct err *err)
{
    static const struct writer_column columns[] = {
        {"KEY", false}, {"VALUE", false}, {"FROM", false}, {"SCOPE", false}, {"WHAT IT IS", true}};
    static const char *const scopes[] = {"host", "cluster", "fixed"};
    cleanup_free struct writer_cell *cells = calloc(config_schema_count * COUNT_OF(columns), sizeof *cells);
    char text[SETTINGS_BYTES], long_values[CONFIG_FILE_BYTES] = "";

    if (!cells)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    for (size_t i = 0; i < config_schema_count; i++) {
        const struct config_key *key = &config_schema[i];
        struct writer_cell *row = cells + i * COUNT_OF(columns);
        const json_t *value = json_object_get(json_object_get(values, key->key), "value");
        const char *from = jpath_text(json_object_get(values, key->key), "origin");

        text_format(row[0].text, sizeof row[0].text, "%s", key->key);
        config_value_text(value, text, sizeof text);
        if (strlen(text) >= COLUMN_BYTES) {
            text_append(long_values, sizeof long_values, "", "%s: %s\n", key->key, text);
            strcpy(text, "(below)");
        }
        writer_safe(row[1].text, sizeof row[1].text, json_is_array(value) && !*text ? "[]" : text);
        text_format(row[2].text, sizeof row[2].text, "%s", from);
        text_format(row[3].text, sizeof row[3].text, "%s", scopes[key->scope]);
        text_format(row[4].text, sizeof row[4].text, "%s", key->doc);
        row[1].tint = strcmp(from, "default") == 0 ? TINT_DIM : TINT_BOLD;
        row[2].tint = row[3].tint = TINT_DIM;
    }
    int code = writer_table(&call->out, columns, COUNT_OF(columns), cells, config_schema_count, err);
    fputs(long_values, call->out.to);
    return code;
}

static int print_config(struct call *call, struct err *err)
{
    json_auto_t *values = read_values(call);

    if (!writer_is_data(&call->out))
        return print_table(call, values, err);
    /* In a file, the cluster's entries would lack their CAs and credentials. */
    call->cfg.executor.registry_count = call->cfg.executor.own_registry_count;
    json_object_set_new(
        values, "registries",
        json_pack("{s:o?}", "value", config_report_value(&call->cfg, config_find_key("registries"))));
    return writer_value_new(&call->out, config_report(json_incref(values)), err);
}

/* What is well written and will fail all the same: files that are named and not there, checks that nobody
 * makes. */
static size_t warn_missing(const struct call *call)
{
    struct err unknown = {0};
    struct evidence_pin pin;
    size_t missing = 0;

    for (size_t i = 0; i < config_schema_count; i++) {
        const struct config_key *key = &config_schema[i];
        const char *path = (const char *)&call->cfg + key->offset;
        bool tool = strncmp(key->key, "tools.", 6) == 0;

        if ((key->type != CONFIG_PATH && key->type != CONFIG_SOURCE) || *path != '/' ||
            call->cfg.origin[i] <= CONFIG_FROM_CLUSTER || key->makes || access(path, tool ? X_OK : F_OK) == 0)
            continue;
        fprintf(stderr, "kpeer: warning: %s: %s: %s\n", key->key, path, strerror(errno));
        missing++;
    }
    if (config_pin(&call->cfg, &pin, &unknown) || pin_check(&pin, &unknown))
        missing += fprintf(stderr, "kpeer: warning: %s\n", unknown.text) > 0;
    if (geteuid() == 0 &&
        registry_check_files(call->cfg.executor.registries, call->cfg.executor.registry_count, &unknown))
        missing += fprintf(stderr, "kpeer: warning: %s\n", unknown.text) > 0;
    if (registry_check_paths(call->cfg.executor.registries, call->cfg.executor.registry_count, &unknown))
        missing += fprintf(stderr, "kpeer: warning: %s: %s\n", unknown.text, unknown.hint) > 0;
    return missing + config_warn(&call->cfg);
}

/* The default files of kubeadm belong to the default configuration. */
static int validate_kubeadm_files(struct call *call, size_t *warnings, struct err *err)
{
    if (access(KUBEADM_FILE, R_OK) != 0 && errno == EACCES) {
        fprintf(stderr, "kpeer: warning: " KUBEADM_FILE " was not checked: run this command with sudo\n");
        ++*warnings;
        return 0;
    }
    if (access(KUBEADM_FILE, F_OK) != 0 && access("/etc/kpeer/kubeadm.yml", F_OK) != 0 &&
        access("/etc/kpeer/patches", R_OK) != 0)
        return 0;
    int code = config_apply_validate(call, NULL, warnings, err);
    if (code == 0 && !writer_is_data(&call->out))
        fputs(KUBEADM_FILE " and the patches: valid\n", call->out.to);
    return code;
}

/* A missing file is only a warning, as for the other settings. */
static int validate_repository(const struct executor_config *cfg, size_t *warnings, struct err *err)
{
    const char *file = cfg->backup_credentials;
    json_auto_t *settings = json_object();

    if (file[0] && file[0] != '/')
        return 0; /* `config set` has checked it */
    if (file[0] && (!cfg->backup_repository[0] || access(file, R_OK) != 0)) {
        fprintf(stderr, "kpeer: warning: %s was not checked: %s\n", file,
                cfg->backup_repository[0] ? strerror(errno) : "backup.repository is not set");
        ++*warnings;
        return 0;
    }
    if (credentials_read(cfg->backup_repository, file, settings, err))
        return err->code;
    const char *doubt = jpath_text(settings, "doubt");
    return doubt[0] ? err_set(err, KPEER_EINVAL, "%s", doubt) : 0;
}

/* A missing path in the setting is only a warning, too. */
static int validate_manifests(struct call *call, size_t *warnings, struct err *err)
{
    for (size_t i = 0; i < call->cfg.executor.manifest_count; i++) {
        char *path = call->cfg.executor.manifests[i];

        if (*path != '/' || access(path, R_OK) == 0)
            continue;
        *warnings += fprintf(stderr, "kpeer: warning: %s was not checked: %s\n", path, strerror(errno)) > 0;
        strcpy(path, "none");
    }
    return sources_take_manifests(call, err) ? err->code : sources_check_manifests(call, warnings, err);
}

/* Each value was looked at when the configuration was read, before a command runs. */
static int validate_config(struct call *call, const char *kubeadm_file, struct err *err)
{
    const char *file = call->config_file ? call->config_file : getenv("KPEER_CONFIG");
    size_t missing;
    int code = config_check(&call->cfg, err);

    if (code)
        return code;
    missing = warn_missing(call);
    if (config_check_values(&call->cfg, err) || validate_repository(&call->cfg.executor, &missing, err) ||
        validate_manifests(call, &missing, err))
        return err->code;
    if (kubeadm_file) {
        file = kubeadm_file;
        code = config_apply_validate(call, file, &missing, err);
    } else if (!file || !*file) {
        file = CONFIG_DEFAULT_FILE;
        code = validate_kubeadm_files(call, &missing, err);
    }
    if (code)
        return code;
    if (!writer_is_data(&call->out)) {
        char safe[300];

        writer_safe(safe, sizeof safe, file);
        fprintf(call->out.to, "%s: %s\n", safe,
                access(file, F_OK) ? "not found: using the defaults" : "valid");
        return 0;
    }
    return writer_value_new(&call->out,
                            json_pack("{s:s, s:b, s:b, s:I}", "file", file, "there", access(file, F_OK) == 0,
                                      "valid", 1, "warnings", (json_int_t)missing),
                            err);
}

static bool is_kpeer_file(const char *file)
{
    cleanup_free struct config *cfg = malloc(sizeof *cfg);

    return strstr(file, "kpeer.yaml") || (cfg && !strstr(file, "kubeadm") &&
                                          config_load(cfg, &(struct config_source){.file = file}, NULL) == 0);
}

/* Unset settings take their values from this file, as they would if it were in place. */
static int validate_named_file(struct call *call, struct err *err)
{
    cleanup_free char *file = realpath(call->args[1], NULL);
    const struct config_source src = {.file = call->config_file,
                                      .env = environ,
                                      .flags = call->setting,
                                      .flag_count = call->setting_count,
                                      .kubeadm_file = file};

    if (!file)
        return err_errno(err, errno, "cannot read %s", call->args[1]);
    int code = config_load(&call->cfg, &src, err);
    return code ? code : validate_config(call, file, err);
}

static int run_validate(struct call *call, struct err *err)
{
    if (call->arg_count == 1)
        return validate_config(call, NULL, err);
    if (!is_kpeer_file(call->args[1]))
        return validate_named_file(call, err);
    err_set(err, KPEER_EINVAL, "config validate: the argument must be a file with kubeadm's configuration");
    return err_hint(err, "`kpeer config validate --config %s`", HINT_WORD(call->args[1]));
}

#define UP_FLAGS                                                                                             \
    "key-file trust-subnet interface subnet role expect masters name no-fix timeout seed cni "               \
    "backup-repository backup-credentials"

const struct command cmd_config[] = {
    {.name = "config print",
     .summary = "show each setting's value, source and scope",
     .run = print_config,
     .takes_agent_flags = true,
     .ignores = "force skip-unreachable",
     .example = "  kpeer config print -o wide\n  kpeer config print -o yaml > kpeer.yaml"},
    {.name = "config set",
     .summary = "change the cluster's settings, on any member",
     .run = config_set_command,
     .args = "KEY=VALUE...",
     .min_args = 1,
     .max_args = COMMAND_SETTINGS_MAX,
     .settings = "dry-run",
     .ignores = "force skip-unreachable mirror " UP_FLAGS,
     .example = "  sudo kpeer config set backup.repository=/mnt/usb/kpeer"},
    {.name = "config unset",
     .summary = "return settings of the cluster to their defaults",
     .run = config_set_command,
     .args = "KEY...",
     .min_args = 1,
     .max_args = COMMAND_SETTINGS_MAX,
     .settings = "dry-run",
     .ignores = "force skip-unreachable mirror " UP_FLAGS,
     .example = "  sudo kpeer config unset backup.repository"},
    {.name = "config validate",
     .summary = "check kpeer.yaml, and kubeadm.yaml or FILE; exit 2 on an error",
     .run = run_validate,
     .args = "FILE",
     .max_args = 1,
     .flags = FLAGS({"manifests", "PATH", "check this file, directory or URL; may be repeated"}),
     .takes_agent_flags = true,
     .ignores = "force skip-unreachable",
     .example = "  kpeer config validate --config kpeer.yaml"},
    {.name = "config export",
     .summary = "print the kubeadm configuration that is in effect",
     .run = config_apply,
     .ignores = "force skip-unreachable mirror dry-run " UP_FLAGS,
     .example = "  sudo kpeer config export > kubeadm.yaml"},
    {.name = "config apply",
     .summary = "apply kubeadm's configuration to the running cluster",
     .run = config_apply,
     .args = "FILE",
     .max_args = 1,
     .flags = FLAGS({"force", NULL, "even if a missing or older file removes settings"},
                    {"skip-unreachable", NULL, "leave out workers that do not respond"}),
     .settings = "dry-run mirror",
     .ignores = UP_FLAGS,
     .about = "Applies FILE (default: /etc/kpeer/kubeadm.yaml) and /etc/kpeer/patches, one host at a time. "
              "Rolls back a change that breaks a component. --dry-run only shows the differences.",
     .example = "  sudo kpeer config apply --dry-run"},
    {0},
};
