#include "peer/config/config_load.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <strings.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/config/config_adoption.h"
#include "peer/config/config_check.h"
#include "peer/config/config_cluster.h"
#include "peer/config/config_kubeadm.h"
#include "peer/config/config_near.h"
#include "peer/config/config_value.h"
#include "peer/config/config_yaml.h"
#include "protocol/base/mem.h"

#define ENV_PREFIX "KPEER_"

void config_default(struct config *out)
{
    memset(out, 0, sizeof *out);
    node_config_default(&out->node);
    for (size_t i = 0; i < config_schema_count; i++)
        if (config_schema[i].def)
            config_set(out, &config_schema[i], config_schema[i].def, false, NULL);
}

static const char *env_value(char *const *env, const char *name)
{
    size_t n = strlen(name);

    for (; env && *env; env++)
        if (strncmp(*env, name, n) == 0 && (*env)[n] == '=')
            return *env + n + 1;
    return NULL;
}

/* `named`: the user asked for this very file. */
static int load_file(struct config *cfg, const char *path, bool named, struct err *err)
{
    cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    cleanup_free char *text = NULL;
    struct stat st;
    ssize_t n;

    if (fd < 0 && errno == ENOENT && !named)
        return 0;
    /* Opening a pipe does not wait for a writer, but reading waits until one that exists has finished. */
    if (fd < 0 || fstat(fd, &st) || fcntl(fd, F_SETFL, 0))
        return err_errno(err, errno, "configuration %s", path);
    if (S_ISFIFO(st.st_mode) && !named)
        return err_set(err, KPEER_EINVAL, "configuration %s is a pipe: replace it with a regular file", path);
    text = malloc(CONFIG_FILE_BYTES + 1);
    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    n = file_read_up_to(fd, text, CONFIG_FILE_BYTES + 1);
    if (n < 0)
        return err_errno(err, errno, "configuration %s", path);
    if (S_ISFIFO(st.st_mode) && n == 0)
        return err_set(err, KPEER_EINVAL, "configuration %s is a pipe that no program has written to", path);
    mem_copy_text(cfg->file, sizeof cfg->file, path);
    return config_parse_yaml(cfg, path, text, (size_t)n, err);
}

/* ---- the environment ---- */

/* Whether one of kpeer's variables has this name; those of tests are not looked at. */
static bool is_known(const char *name)
{
    char known[64];

    for (size_t i = 0; i < config_schema_count; i++) {
        config_env_name(&config_schema[i], known);
        if (strcmp(name, known) == 0)
            return true;
    }
    return strcmp(name, ENV_PREFIX "CONFIG") == 0 || strcmp(name, ENV_PREFIX "KEY") == 0 ||
           strncmp(name, ENV_PREFIX "TEST_", sizeof ENV_PREFIX "TEST_" - 1) == 0;
}

/* The next variable of kpeer's prefix that has no meaning, into `name`; false: there is none. */
static bool next_unknown(char *const *env, size_t *at, char name[static 64])
{
    while (env && env[*at]) {
        const char *entry = env[(*at)++];

        snprintf(name, 64, "%.*s", (int)strcspn(entry, "="), entry);
        if (strncasecmp(name, ENV_PREFIX, sizeof ENV_PREFIX - 1) == 0 && !is_known(name))
            return true;
    }
    return false;
}

/* The setting's variable that `word` was meant for, without the prefix. */
static const char *near_variable(const char *word, char out[static 64])
{
    const struct config_key *known = config_known_as(word);
    char all[CONFIG_KEYS_MAX][64];
    const char *names[CONFIG_KEYS_MAX], *near;

    for (size_t i = 0; i < config_schema_count; i++) {
        config_env_name(&config_schema[i], all[i]);
        names[i] = all[i] + sizeof ENV_PREFIX - 1;
    }
    near = known ? names[known - config_schema] : config_nearest(word, names, config_schema_count);
    if (near)
        snprintf(out, 64, "%s", near);
    return near ? out : NULL;
}

bool config_unknown_variable(char *const *env, size_t *at, struct err *err)
{
    char name[64], right[64];
    const char *near;

    if (!next_unknown(env, at, name))
        return false;
    near = near_variable(name + sizeof ENV_PREFIX - 1, right);
    err_set(err, KPEER_EINVAL, "the environment variable %s is not known and has no effect%s%s%s", name,
            near ? ": did you mean " ENV_PREFIX : "", near ? near : "", near ? "?" : "");
    return true;
}

/* How the variable was meant: that of a switch may say the opposite, and a key is no file's name. */
static void right_variable(const struct config_key *key, const char *value, char hint[static 80])
{
    bool on = true;
    char right[64];

    config_env_name(key, right);
    if (strncmp(value, "kpeer-group-key-", 16) == 0)
        text_format(hint, 80, ENV_PREFIX "KEY=…");
    else if (!key->const_value || config_truth(value, &on, NULL))
        text_format(hint, 80, "%s=…", right);
    else
        text_format(hint, 80, "%s=%s", right, on ? key->const_value : key->def);
}

/* What is called as a flag or another program calls it was meant for kpeer: to go on without it could do what
 * somebody forbade. */
static int refuse_misnamed(char *const *env, struct err *err)
{
    char name[64], hint[80];

    for (size_t at = 0; next_unknown(env, &at, name);) {
        const struct config_key *key = config_known_as(name + sizeof ENV_PREFIX - 1);

        if (!key)
            continue;
        right_variable(key, strchr(env[at - 1], '=') + 1, hint);
        err_set(err, KPEER_EINVAL, "the environment variable %s is not known", name);
        return err_hint(err, "%s", hint);
    }
    return 0;
}

static int load_env(struct config *cfg, char *const *env, struct err *err)
{
    cfg->reading = CONFIG_FROM_ENVIRONMENT;
    for (size_t i = 0; i < config_schema_count; i++) {
        char name[64];
        const char *value;

        config_env_name(&config_schema[i], name);
        value = env_value(env, name);
        if (value && !*value && config_schema[i].type == CONFIG_MEMBER_LIST) {
            err_set(err, KPEER_EINVAL, "it is empty: write none to allow no host, or unset it");
            return err_wrap(err, "environment variable %s", name);
        }
        if (value && *value && config_set(cfg, &config_schema[i], value, false, err))
            return err_wrap(err, "environment variable %s", name);
    }
    return 0;
}

/* ---- flags, and all sources ---- */

static int load_flags(struct config *cfg, const struct config_setting *flags, size_t count, struct err *err)
{
    cfg->reading = CONFIG_FROM_FLAG;
    for (size_t i = 0; i < count; i++) {
        bool again = false;

        for (size_t j = 0; j < i; j++)
            again = again || flags[j].key == flags[i].key;
        if (*flags[i].value ? config_set(cfg, flags[i].key, flags[i].value, again, err)
                            : err_set(err, KPEER_EINVAL, "it has no value"))
            return err_wrap(err, "--%s", flags[i].key->flag);
    }
    return 0;
}

int config_load(struct config *out, const struct config_source *src, struct err *err)
{
    cleanup_free struct config *cfg = malloc(sizeof *cfg);
    const char *from_env = env_value(src->env, "KPEER_CONFIG");
    const char *file = src->file ? src->file : from_env && *from_env ? from_env : NULL;
    int code;

    if (!cfg)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    config_default(cfg);
    code = load_file(cfg, file ? file : CONFIG_DEFAULT_FILE, file != NULL, err);
    if (!code && !src->lenient)
        code = refuse_misnamed(src->env, err);
    if (!code)
        code = load_env(cfg, src->env, err);
    if (!code)
        code = load_flags(cfg, src->flags, src->flag_count, err);
    for (size_t i = 0; !code && i < cfg->seed_count; i++)
        if (cfg->seeds[i].port == 0)
            cfg->seeds[i].port = cfg->port;
    config_use_bundle(cfg);
    if (!code)
        code = config_adoption_load(cfg, err);
    config_kubeadm_load(cfg, src->kubeadm_file);
    cfg->executor.own_registry_count = cfg->executor.registry_count;
    cleanup_free char *shared = config_cluster_read(cfg);
    config_cluster_apply(cfg, shared);
    cfg->node.version_lapses = cfg->executor.version_lapses =
        config_origin_of(cfg, "kubernetes") == CONFIG_FROM_KUBEADM;
    /* A fault in kubeadm.yaml must not stop every command: config_check reports it. */
    if (!code && config_origin_of(cfg, "pod_cidr") != CONFIG_FROM_KUBEADM &&
        config_origin_of(cfg, "service_cidr") != CONFIG_FROM_KUBEADM)
        code = config_check_ranges(cfg, err);
    if (!code)
        *out = *cfg;
    return code;
}
