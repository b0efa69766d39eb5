#include "peer/executor/backup/restic/builtin.h"

#include <sodium.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/ledger.h"
#include "peer/executor/backup/restic/prune.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/room.h"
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
#define CHANGE_SHARE   10 /* a backup expects a tenth of the data to have changed */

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

/* ---- opening it ---- */

/* A new repository has another key, so it could never be merged with a copy of the old one. */
static int refuse_beside_copy(const json_t *settings, struct err *err)
{
    json_t *survey = json_object_get(settings, "survey");

    json_each_member (name, host, survey) {
        if (!jpath_flag(host, "active") || !json_object_get(host, "error"))
            continue;
        err_set(err, KPEER_ESTATE, "cannot fetch the earlier backups from %s: %s", name,
                jpath_text(host, "error"));
        return err_hint(err, "fix that, or to give those backups up, on %s: `sudo rm -r " BACKUP_STORE "`",
                        name);
    }
    json_each (keeper, json_object_get(settings, "keepers")) {
        const char *name = json_string_value(keeper);
        if (!json_object_get(json_object_get(settings, "members"), name) || json_object_get(survey, name))
            continue;
        err_set(err, KPEER_ESTATE, "%s has the earlier backups, and does not respond", name);
        return err_hint(err, "switch it on, or remove it: `sudo kpeer evict %s`", name);
    }
    return 0;
}

static int replace_if_damaged(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *ledger = NULL;

    if (ledger_read(ctx, &ledger, err))
        return err->code;
    if (!json_object_get(ledger, "damage"))
        return 0;
    if (backup_store_is_marked(ctx, BACKUP_STORE_NEEDED)) {
        err_set(err, KPEER_EREFUSED, "the damaged repository has the only data of some claims");
        return err_hint(err, "restore them first: `sudo kpeer volumes restore --missing`");
    }
    return backup_store_set_aside(ctx, err) ? err->code : builtin_make_directory(ctx, err);
}

int builtin_open(struct exec_ctx *ctx, json_t *settings, bool replaces, struct err *err)
{
    if (!backup_store_exists(ctx) && refuse_beside_copy(settings, err))
        return err->code;
    if (replaces && replace_if_damaged(ctx, err))
        return err->code;
    if (!backup_store_exists(ctx)) {
        json_object_del(settings, "opened");
        json_object_del(settings, "copied");
        json_object_del(settings, "key_id");
        json_object_del(settings, "hosts");
        if (settings_store(ctx, settings, err) || settings_create(ctx, settings, err))
            return err->code;
    }
    backup_store_mark(ctx, BACKUP_STORE_COPIED, false);
    return settings_open(ctx, settings, false, err);
}

/* ---- room ---- */

/* NULL if there is none. The caller releases it. */
static json_t *read_last_catalog(struct exec_ctx *ctx, const json_t *settings)
{
    cleanup_history struct history h = {0};
    struct err ignored = {0};
    json_t *catalog = NULL;

    if (history_open(&h, ctx, settings, &ignored) == 0)
        (void)history_find(&h, &(struct history_query){.made = ""}, &catalog, &ignored);
    return catalog;
}

static bool has_room(const struct exec_ctx *ctx, const struct room_plan *plan)
{
    json_int_t held = (json_int_t)backup_store_measure(ctx).held_bytes;

    return held + plan->growth_bytes + plan->claim_bytes / CHANGE_SHARE <= plan->limit_bytes;
}

int builtin_make_room(struct exec_ctx *ctx, json_t *settings, json_t *claims, struct err *err)
{
    json_auto_t *catalog = read_last_catalog(ctx, settings);
    const json_t *previous = json_object_get(catalog, "claims");
    const struct room_plan plan =
        room_admit(claims, previous, json_object_get(settings, "survey"), jpath_text(settings, "server"));
    /* Data can change faster than expected. Then only the failure shows that the history is too long. */
    enum prune_depth least = catalog_count(previous, "full") ? PRUNE_TO_NEWEST : PRUNE_NOTHING;

    for (enum prune_depth depth = PRUNE_BY_POLICY; depth <= PRUNE_LEFT_OUT; depth++) {
        cleanup_history struct history h = {0};
        if (!catalog || (depth > least && has_room(ctx, &plan)))
            return 0;
        if (history_open(&h, ctx, settings, err) || prune_for_room(&h, depth, claims, err))
            return err_wrap(err, "cannot delete old backups");
    }
    return 0;
}

/* ---- beside backup.repository ---- */

int builtin_take_over(struct exec_ctx *ctx, const struct err *failure, bool is_uploading,
                      struct step_result *result, struct err *err)
{
    json_auto_t *settings = NULL;
    json_auto_t *answer = json_array();

    if (builtin_load(ctx, &settings, err))
        return err->code;
    json_object_del(settings, "replaced");
    json_object_del(settings, "failure");
    if (failure)
        json_object_set_new(settings, "failure",
                            json_pack("{s:s,s:s,s:b}", "text", failure->text, "hint", failure->hint,
                                      "uploading", is_uploading));
    return settings_store(ctx, settings, err) ? err->code : repository_answer(answer, result, err);
}

int builtin_replace(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *settings = NULL;

    if (builtin_load(ctx, &settings, err))
        return err->code;
    json_object_set_new(settings, "replaced", json_true());
    return settings_store(ctx, settings, err);
}
