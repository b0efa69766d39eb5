#include "peer/executor/backup/restic/builtin.h"

#include <sodium.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/tls/x509.h"
#include "peer/executor/host/node/node_name.h"
#include "peer/executor/kube/api/access.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"

#define SIGNING_KEY    KUBE_PKI "/sa.key"
#define CLUSTER_FILE   BACKUP_STORE "/cluster"
#define TIME_FILE      BACKUP_STORE "/made"
#define PASSWORD_BYTES 16

/* ---- settings ---- */

/* Every master has this key, also one that was restored from a backup without the Secret. */
static void derive_password(const struct exec_ctx *ctx, json_t *settings)
{
    static const uint8_t purpose[] = "kpeer built-in repository";
    cleanup_text char *key = files_text_up_to(ctx, SIGNING_KEY, X509_TEXT_MAX);
    uint8_t derived[PASSWORD_BYTES];
    char text[2 * sizeof derived + 1];

    if (!key)
        return;
    crypto_generichash(derived, sizeof derived, (const uint8_t *)key, strlen(key), purpose, sizeof purpose);
    mem_hex(text, derived, sizeof derived);
    json_object_set_new(settings, "password", json_string(text));
}

int builtin_load(struct exec_ctx *ctx, json_t **out, struct err *err)
{
    int code = access_read_secret(ctx, API_BRIEF, PROBE_PATH BUILTIN_SECRET, SETTINGS_KEY, out, err);

    if (code == KPEER_ENOTFOUND)
        *out = json_object();
    else if (code)
        return code;
    if (!json_object_get(*out, "password"))
        derive_password(ctx, *out);
    json_object_set_new(*out, "builtin", json_true());
    json_object_set_new(*out, "location", json_string(exec_at(ctx, BACKUP_STORE)));
    return 0;
}

/* Hosts that were recovered from backup.repository have the Secret, but no files. */
bool builtin_is_in_use(struct exec_ctx *ctx, const json_t *configured)
{
    const bool is_configured = jpath_text(configured, "location")[0];
    json_auto_t *settings = NULL;

    if (!ctx->cfg->backup_builtin)
        return false;
    if (!is_configured && backup_store_exists(ctx))
        return true;
    if (is_configured && (!backup_store_exists(ctx) || backup_store_is_marked(ctx, BACKUP_STORE_RETIRED)))
        return false;
    if (builtin_load(ctx, &settings, &(struct err){0}))
        return false;
    return is_configured ? !jpath_flag(settings, "replaced") : jpath_text(settings, "opened")[0] != '\0';
}

int builtin_check(const struct exec_ctx *ctx, const json_t *settings, struct err *err)
{
    char name[STEP_NAME_BYTES];

    node_name_read(ctx, name);
    bool is_server = !ctx->cfg->staging || jpath_is(settings, "server", name);
    if (backup_store_exists(ctx) && (is_server || builtin_read_time(ctx) >= jpath_number(settings, "made_s")))
        return 0;
    if (is_server) {
        err_set(err, KPEER_ESTATE, "the master has no backups of volumes");
        err_hint(err, "if a host with a copy is off, switch it on; then: `sudo kpeer backup`");
    } else {
        err_set(err, KPEER_ESTATE, "this host has no current copy of the backups of volumes");
        err_hint(err, "run this command on %s", jpath_text(settings, "server"));
    }
    return err_reason(err, REASON_NO_BACKUPS, "");
}

/* ---- the directory ---- */

int builtin_make_directory(const struct exec_ctx *ctx, struct err *err)
{
    cleanup_free char *owner = files_text(ctx, CLUSTER_FILE);
    const char *cluster = restic_host(ctx, NULL);

    if (owner && strcmp(owner, cluster) == 0)
        return 0;
    if (owner && backup_store_set_aside(ctx, err))
        return err->code;
    if (file_make_dirs(exec_at(ctx, BACKUP_STORE), S_IRWXU, err))
        return err->code;
    return file_put_text(exec_at(ctx, CLUSTER_FILE), cluster, S_IRUSR, err);
}

json_int_t builtin_read_time(const struct exec_ctx *ctx)
{
    cleanup_free char *text = files_text(ctx, TIME_FILE);

    return text ? strtoll(text, NULL, 10) : 0;
}

int builtin_write_time(const struct exec_ctx *ctx, json_int_t made_s, struct err *err)
{
    return file_put_text(exec_at(ctx, TIME_FILE), TEXTF("%lld", made_s), S_IRUSR, err);
}
