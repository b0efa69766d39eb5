#include "peer/executor/backup/restic/settings.h"

#include <errno.h>
#include <libgen.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/backup_lock.h"
#include "peer/base/credentials.h"
#include "peer/base/file.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/backup/restic/builtin.h"
#include "peer/executor/backup/restic/clients.h"
#include "peer/executor/backup/restic/fast_key.h"
#include "peer/executor/backup/restic/keys.h"
#include "peer/executor/backup/restic/locks.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/node/node_name.h"
#include "peer/executor/host/node/tunnel.h"
#include "peer/executor/kube/api/access.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "protocol/base/mem.h"

#define SETTINGS          PROBE_PATH "/secrets/kpeer-backup"
#define CREDENTIALS       PROBE_PATH "/secrets/kpeer-backup-credentials"
#define SHARED            "*" /* in the place of a master's name: the cluster's settings */
#define ORDER_NAME        "kpeer-backup-order"
#define ORDER             PROBE_PATH "/secrets/" ORDER_NAME
#define COMPRESSION_MINOR 14
#define SERVER_MS         30000
#define CREATE            "`sudo kpeer backup --init`"

/* ---- this host's configuration ---- */

int settings_configure(const struct exec_ctx *ctx, json_t *settings, struct err *err)
{
    const struct executor_config *cfg = ctx->cfg;
    char name[STEP_NAME_BYTES];

    node_name_read(ctx, name);
    bool is_own =
        jpath_is(settings, "from", name) || (cfg->has_settings && jpath_is(settings, "from", SHARED));
    if (!cfg->backup_repository[0] && (cfg->staging || !is_own))
        return 0; /* a command lacks the flags of its agent */
    if (json_object_update_new(settings, json_pack("{s:s,s:s}", "location", cfg->backup_repository, "from",
                                                   cfg->shares_repository ? SHARED : name)))
        return err_set(err, KPEER_ENOMEM, "out of memory");
    if (cfg->backup_repository[0] && text_after(cfg->backup_credentials, EXECUTOR_SECRET))
        return 0;
    json_object_del(settings, "credentials");
    return credentials_read(cfg->backup_repository, cfg->backup_repository[0] ? cfg->backup_credentials : "",
                            settings, err);
}

int settings_share_credentials(struct exec_ctx *ctx, const char *name, struct err *err)
{
    const struct executor_config *cfg = ctx->cfg;
    json_auto_t *fields = json_pack("{s:s}", "credentials", name);

    if (!name[0])
        return cfg->staging->dry_run ? 0 : api_delete(ctx, API_BRIEF, CREDENTIALS, err);
    if (!cfg->backup_repository[0])
        return err_set(err, KPEER_EINVAL, "backup.credentials_file needs backup.repository");
    if (credentials_read(cfg->backup_repository, cfg->backup_credentials, fields, err))
        return err->code;
    if (jpath_text(fields, "doubt")[0])
        return err_set(err, KPEER_EINVAL, "%s", jpath_text(fields, "doubt"));
    return cfg->staging->dry_run
               ? 0
               : access_write_secret(ctx, API_BRIEF, CREDENTIALS, SETTINGS_KEY, fields, err);
}

/* A rollback returns both Secrets to their earlier content, but not the master's copy. */
static void take_credentials(struct exec_ctx *ctx, json_t *settings, const json_t *copy)
{
    static const char *const fields[] = {"credentials", "env",     "files", "ssh_key",
                                         "login",       "offered", "doubt"};
    const char *name = ctx->cfg->backup_credentials;
    json_auto_t *shared = NULL;

    if (!text_after(name, EXECUTOR_SECRET "-") || jpath_is(settings, "credentials", name))
        return;
    (void)access_read_secret(ctx, API_BRIEF, CREDENTIALS, SETTINGS_KEY, &shared, &(struct err){0});
    const json_t *source = jpath_is(shared, "credentials", name) ? shared : copy;
    for (size_t i = 0; jpath_is(source, "credentials", name) && i < COUNT_OF(fields); i++)
        if (json_object_set(settings, fields[i], json_object_get(source, fields[i])))
            json_object_del(settings, fields[i]);
}

/* ---- the Secrets ---- */

/* Does not contact the repository. */
static int read_settings(struct exec_ctx *ctx, json_t **out, struct err *err)
{
    json_auto_t *copy = json_load_file(RESTIC_STATE(ctx, SETTINGS_KEY), 0, NULL);
    int code = access_read_secret(ctx, API_BRIEF, SETTINGS, SETTINGS_KEY, out, err);

    if (code == KPEER_ENOTFOUND)
        *out = copy ? json_incref(copy) : json_object();
    else if (code)
        return code;
    keys_remember(*out, copy); /* after a recovery, the Secret may be the older one */
    if (jpath_flag(copy, "shown") && jpath_is(*out, "password", jpath_text(copy, "password")))
        json_object_set_new(*out, "shown", json_true());
    take_credentials(ctx, *out, copy);
    return settings_configure(ctx, *out, err);
}

static void choose_password(struct exec_ctx *ctx, json_t *settings)
{
    if (jpath_text(settings, "location")[0] && keys_have_choice(settings))
        (void)keys_choose_password(ctx, settings, &(struct err){0}); /* the next use reports a failure */
}

int settings_load_for(struct exec_ctx *ctx, enum backup_pass pass, json_t **out, struct err *err)
{
    if (pass != PASS_CONFIGURED)
        return builtin_load(ctx, out, err);
    if (read_settings(ctx, out, err))
        return err->code;
    choose_password(ctx, *out);
    return 0;
}

int settings_load(struct exec_ctx *ctx, json_t **out, struct err *err)
{
    if (read_settings(ctx, out, err))
        return err->code;
    if (!builtin_is_in_use(ctx, *out)) {
        choose_password(ctx, *out);
        return 0;
    }
    json_decref(*out);
    *out = NULL;
    return builtin_load(ctx, out, err);
}

int settings_store_copy(const struct exec_ctx *ctx, const json_t *settings, struct err *err)
{
    cleanup_text char *text = json_dumps(settings, JSON_COMPACT);

    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int code = file_make_dirs(FILES_STATE(ctx, "repository"), S_IRWXU, err);
    return code ? code : file_put_text(RESTIC_STATE(ctx, SETTINGS_KEY), text, S_IRUSR, err);
}

int settings_store(struct exec_ctx *ctx, const json_t *settings, struct err *err)
{
    if (jpath_flag(settings, "builtin"))
        return access_write_secret(ctx, API_BRIEF, PROBE_PATH BUILTIN_SECRET, SETTINGS_KEY, settings, err);
    int code = access_write_secret(ctx, API_BRIEF, SETTINGS, SETTINGS_KEY, settings, err);
    return code || !files_exists(ctx, KUBE_ADMIN) ? code : settings_store_copy(ctx, settings, err);
}

int settings_write_order(struct exec_ctx *ctx, const json_t *settings, json_t *hosts, json_t *claims,
                         struct err *err)
{
    const char *location = jpath_text(settings, "location");
    json_auto_t *node = NULL;
    char name[STEP_NAME_BYTES];
    int port = 0;

    if (!location[0])
        return api_delete(ctx, API_BRIEF, ORDER, err);
    node_name_read(ctx, name);
    if (access_allow_hosts(ctx, API_BRIEF, ORDER_NAME, hosts, err) ||
        api_get(ctx, API_BRIEF, API_NODE(name), &node, err) || tunnel_choose_port(ctx, &port, err))
        return err->code;
    json_auto_t *order =
        json_pack("{s:s,s:O*,s:s,s:s,s:s,s:i,s:O*}", "location", location, "env",
                  json_object_get(settings, "env"), "ssh_key", jpath_text(settings, "ssh_key"), "server",
                  name, "address", tunnel_address_of(node), "port", port, "claims", claims);
    json_object_set(order, "readers", hosts);
    json_object_set(order, "files", json_object_get(settings, "files"));
    json_object_set(order, "login", json_object_get(settings, "login"));
    json_object_update(order, json_object_get(settings, "hosts"));
    json_object_set_new(order, "interval_ms", json_integer(ctx->cfg->backup_keep ? ctx->cfg->backup_ms : 0));
    json_object_set(order, "cluster", json_object_get(settings, "cluster"));
    json_object_set(order, "builtin", json_object_get(settings, "builtin"));
    json_object_update(order, json_object_get(settings, "order"));
    return access_write_secret(ctx, API_BRIEF, ORDER, SETTINGS_KEY, order, err);
}

int settings_read_order(struct exec_ctx *ctx, json_t **out, struct err *err)
{
    return access_read_secret(ctx, API_RETRY, ORDER, SETTINGS_KEY, out, err);
}

int settings_connect(struct exec_ctx *ctx, json_t **out, struct err *err)
{
    char name[STEP_NAME_BYTES];
    int code = settings_read_order(ctx, out, err);

    node_name_read(ctx, name);
    if (code || jpath_text(*out, "location")[0] != '/' || jpath_is(*out, "server", name))
        return code;
    const struct tunnel_route route = {"0.0.0.0", jpath_text(*out, "address"), jpath_text(*out, "server"),
                                       (uint16_t)jpath_number(*out, "port"), SERVER_MS};
    json_object_set_new(*out, "location",
                        json_sprintf("rest:https://%s:%u/", route.peer_address, route.port));
    json_object_set_new(*out, "via_master", json_true());
    return clients_announce(ctx, name, route.peer_address, err) ? err->code
                                                                : tunnel_await_listener(&route, err);
}

/* ---- the repository ---- */

static const char *doubt_of(const json_t *settings)
{
    return jpath_text(settings, "doubt")[0] ? jpath_text(settings, "doubt") : NULL;
}

bool settings_is_on_master_only(const struct exec_ctx *ctx, const json_t *settings)
{
    const char *location = jpath_text(settings, "location");
    const bool is_on_worker = ctx->kubeconfig && ctx->cfg->staging && !files_exists(ctx, KUBE_ADMIN);

    return is_on_worker && location[0] == '/' && !jpath_flag(settings, "builtin") &&
           access(TEXTF("%s/config", location), R_OK) != 0;
}

int settings_check(struct exec_ctx *ctx, const json_t *settings, struct err *err)
{
    const char *location = jpath_text(settings, "location");

    if (!location[0]) {
        err_set(err, KPEER_ESTATE, "this cluster has no backup repository");
        err_reason(err, REASON_NO_BACKUPS, "");
        return err_hint(err, "`sudo kpeer config set backup.repository=LOCATION`");
    }
    if (jpath_flag(settings, "builtin"))
        return builtin_check(ctx, settings, err);
    if (restic_await_drive(ctx, location, err))
        return err->code;
    if (settings_is_on_master_only(ctx, settings)) {
        err_set(err, KPEER_ESTATE, "the repository %s is a directory on the master", location);
        err_reason(err, REASON_NO_BACKUPS, "");
        return err_hint(err, "run this command on the master");
    }
    if (location[0] != '/' || access(TEXTF("%s/config", location), R_OK) == 0)
        return 0;
    err_set(err, KPEER_EIO, "%s holds no repository (%s): is its drive mounted on this host?", location,
            strerror(errno));
    return err_hint(
        err,
        "mount the drive, or run this on the master that has it; to create a new repository there: " CREATE);
}

/* An empty mount point cannot be told from a directory that is meant to be on the host's disk. */
static int check_new_directory(const struct exec_ctx *ctx, const char *location, struct err *err)
{
    char *existing = TEXTF("%s", location);

    while (access(existing, F_OK) != 0 && existing[1])
        existing = dirname(existing);
    if (!restic_is_on_host_disk(ctx, existing))
        return 0;
    err_set(err, KPEER_EREFUSED, "%s is on this host's own disk: is its drive mounted?", location);
    return err_hint(err, "mount the drive; or to keep the backups on this disk: " CREATE);
}

static json_t *offered_password(const json_t *settings)
{
    return json_array_get(json_object_get(settings, "offered"), 0);
}

/* The restic of these distributions cannot open a repository that has compression. */
int settings_create(struct exec_ctx *ctx, json_t *settings, struct err *err)
{
    json_auto_t *nodes = json_array(), *access = json_copy(settings);
    const char *version = NULL;
    int code = api_list(ctx, API_BRIEF, API_NODES, nodes, err);

    json_each (node, nodes) {
        const char *system = jpath_text(node, "status.nodeInfo.osImage");
        if ((strstr(system, "Ubuntu 22.04") || strstr(system, "bullseye")) &&
            restic_is_from(ctx, COMPRESSION_MINOR))
            version = "--repository-version=1";
    }
    exec_say(ctx, NULL, -1, "creating the repository");
    json_object_set(access, "password", offered_password(settings));
    if (!code)
        code =
            restic_run(ctx, access, &(struct restic_call){.args = RESTIC_ARGS("init", version)}, NULL, err);
    return code ? code : keys_choose_password(ctx, settings, err);
}

static int store_with_password(struct exec_ctx *ctx, json_t *settings, struct err *err)
{
    char password[BACKUP_CODE_BYTES];

    backup_lock_code(password);
    if (!offered_password(settings))
        json_object_update_missing_new(settings, json_pack("{s:s}", "password", password));
    return settings_store(ctx, settings, err);
}

/* The password is stored before anything is encrypted with it. */
static int find_or_create(struct exec_ctx *ctx, json_t *settings, bool create, struct err *err)
{
    const char *location = jpath_text(settings, "location");

    if (store_with_password(ctx, settings, err) ||
        (!create && settings_check(ctx, settings, err) && check_new_directory(ctx, location, err)))
        return err->code;
    int code = keys_choose_password(ctx, settings, err);
    return code == KPEER_ENOTFOUND && !doubt_of(settings) ? settings_create(ctx, settings, err) : code;
}

static bool was_opened(const json_t *settings)
{
    return jpath_is(settings, "opened", jpath_text(settings, "location"));
}

void settings_store_new(struct exec_ctx *ctx)
{
    json_auto_t *settings = NULL;
    struct err ignored = {0};

    if (ctx->cfg->backup_repository[0] && read_settings(ctx, &settings, &ignored) == 0 &&
        !was_opened(settings))
        (void)store_with_password(ctx, settings, &ignored);
}

static int prepare_writing(struct exec_ctx *ctx, json_t *settings, bool create, struct err *err)
{
    const char *location = jpath_text(settings, "location");
    bool is_new = create || !was_opened(settings);

    if (restic_await_drive(ctx, location, err))
        return err->code;
    if (is_new && find_or_create(ctx, settings, create, err))
        return err->code;
    if (location[0] == '/' && access(location, W_OK) != 0 && errno == EROFS) {
        err_set(err, KPEER_EIO, "%s is read-only: restores work, but backups do not", location);
        return err_hint(err, "mount its drive read-write, or change backup.repository");
    }
    if (settings_check(ctx, settings, err) || locks_remove_stale(ctx, settings, err))
        return err->code;
    const bool needs_keys = is_new || fast_key_is_missing(settings);
    if (needs_keys && (keys_admit_hosts(ctx, settings, err) || keys_find_ids(ctx, settings, err)))
        return err->code;
    fast_key_add(ctx, settings);
    json_object_set_new(settings, "opened", json_string(location));
    return 0;
}

const char *settings_warning(const json_t *settings)
{
    if (offered_password(settings) &&
        !json_equal(offered_password(settings), json_object_get(settings, "password")))
        return "the password in backup.credentials_file does not open the repository, so the previous one "
               "stays in use: see \"Change the password\" in backup.md";
    return doubt_of(settings);
}

int settings_open(struct exec_ctx *ctx, json_t *settings, bool create, struct err *err)
{
    int code = prepare_writing(ctx, settings, create, err);

    if (code == KPEER_EAUTH)
        err_hint(err, "add RESTIC_PASSWORD=PASSWORD to backup.credentials_file, or choose an empty location");
    if (code == KPEER_ENOTFOUND)
        err_hint(err, "check the server and the credentials; if the repository is lost: " CREATE);
    if (code && doubt_of(settings) && (create || !was_opened(settings))) {
        err_set(err, code, "%s", TEXTF("%s (%s)", doubt_of(settings), err->text));
        err_hint(err, "correct the file, then: `sudo kpeer config set backup.credentials_file=FILE`");
    }
    if (!code && settings_warning(settings))
        exec_say(ctx, NULL, -1, "warning: %s", settings_warning(settings));
    return code ? code : settings_store(ctx, settings, err);
}

int settings_open_to_read(struct exec_ctx *ctx, json_t *settings, struct err *err)
{
    if (settings_check(ctx, settings, err))
        return err->code;
    if ((!was_opened(settings) || fast_key_is_missing(settings)) && keys_admit_hosts(ctx, settings, err))
        return err->code;
    if (jpath_flag(settings, "builtin"))
        backup_store_mark(ctx, BACKUP_STORE_NEEDED, true); /* the restore itself may fill the disk */
    return settings_store(ctx, settings, err);
}
