/* The master names a backup, and completes it with the hosts' results. */
#include <sodium.h>
#include <sys/stat.h>
#include <time.h>

#include "peer/base/backup_lock.h"
#include "peer/base/file.h"
#include "peer/base/location.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/backup/restic/builtin.h"
#include "peer/executor/backup/restic/builtin_backup.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/history.h"
#include "peer/executor/backup/restic/keys.h"
#include "peer/executor/backup/restic/ledger.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/cluster/archive/keep.h"
#include "peer/executor/host/node/node_name.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "protocol/base/mem.h"

#define FRESH_S      900  /* an older backup of the cluster does not name the volumes' */
#define SURVEY_BYTES 8192 /* of the plan's data, for the hosts' answers about their copies */

/* That of the cluster's backup, unless that has failed. */
static int64_t choose_time(const struct exec_ctx *ctx, const json_t *ledger)
{
    json_auto_t *local = keep_list(ctx);
    const char *made = jpath_text(json_array_get(local, 0), "made");
    int64_t made_s = backup_name_time(made), now_s = time(NULL);

    return llabs(now_s - made_s) < FRESH_S && !jpath_is(ledger, "source", made) ? made_s : now_s;
}

int catalog_begin(struct exec_ctx *ctx, json_t *settings, struct err *err)
{
    json_auto_t *ledger = NULL;

    if (ledger_read(ctx, &ledger, err))
        return err->code;
    json_object_set(settings, "cluster", json_object_get(ledger, "cluster"));
    return ledger_update(ctx, json_pack("{s:s}", "began", BACKUP_NAME(choose_time(ctx, ledger))), err);
}

/* ---- claims ---- */

static void copy_data_fields(json_t *claim, const json_t *from)
{
    static const char *const names[] = {"made_s", "snapshot", "bytes",  "disk_bytes",
                                        "group",  "pause_ms", "warning"};

    for (size_t i = 0; i < COUNT_OF(names); i++)
        json_object_set(claim, names[i], json_object_get(from, names[i]));
}

/* A host with kpeer 0.8.0 sends no field "full": only its error says that the repository or a disk is. */
static bool is_full_as_of_0_8(const json_t *result)
{
    return !json_object_get(result, "full") && strstr(jpath_text(result, "error"), " full");
}

size_t catalog_add_results(json_t *claims, const char *results, uint64_t made_s)
{
    size_t lacking = 0;

    json_each (claim, claims) {
        if (json_object_get(claim, "left_out")) {
            json_object_set(claim, "error", json_object_get(claim, "left_out"));
            lacking++;
            continue;
        }
        const char *host = jpath_text(claim, "host"),
                   *line = "it is not a member, or there are too many claims";
        for (const char *at = results; (at = strstr(at, TEXTF("\n%s ", host))) != NULL; at++)
            line = at + strlen(host) + 2; /* a task may be repeated */
        json_auto_t *all = json_loadb(line, strcspn(line, "\n"), 0, NULL);
        const json_t *own = json_object_get(all, jpath_text(claim, "id"));
        const char *snapshot = jpath_text(own, "snapshot");
        if (snapshot[0] && !snapshot[strspn(snapshot, "0123456789abcdef")]) {
            if (json_object_get(claim, "error")) /* its dump may be incomplete */
                json_object_set_new(claim, "warning", json_string("its backup command failed"));
            copy_data_fields(claim, own);
            json_object_set_new(claim, "made_s", json_integer((json_int_t)made_s));
            continue;
        }
        line = !all                          ? line
               : jpath_text(own, "error")[0] ? jpath_text(own, "error")
                                             : "it reported no snapshot";
        json_t *error = json_sprintf("%s: %.*s", host, (int)strcspn(line, "\n"), line);
        json_object_set_new(claim, "error", error ? error : json_string(host));
        json_object_set(claim, "uploading", json_object_get(own, "uploading"));
        if (jpath_number(own, "reason") == REASON_UPLOADING)
            json_object_set_new(claim, "continues", json_true());
        if (jpath_flag(own, "full") || is_full_as_of_0_8(own))
            json_object_set_new(claim, "full", json_true());
        lacking++;
    }
    return lacking;
}

/* So each catalog is complete, and a claim's last snapshot is kept however long its host is off. */
static void add_earlier_data(const struct history *h, json_t *claims)
{
    json_each_while (backup, h->backups, catalog_count(claims, "snapshot") < json_array_size(claims)) {
        json_auto_t *catalog = NULL;
        if (!jpath_flag(backup, "past") || history_read(h, backup, &catalog, &(struct err){0}))
            continue;
        json_each (claim, claims) {
            const json_t *earlier =
                jpath_find(json_object_get(catalog, "claims"), "uid", jpath_text(claim, "uid"));
            if (json_object_get(claim, "snapshot"))
                continue;
            json_object_set(claim, "uploading", json_object_get(earlier, "uploading"));
            if (json_object_get(earlier, "snapshot"))
                copy_data_fields(claim, earlier);
        }
    }
}

/* ---- what a backup inherits from the previous one ---- */

/* The newest signed catalog of this cluster, or of an ancestor. A damaged one does not prevent a backup. */
static json_t *find_signed(const struct history *h, const char *relation)
{
    json_each (backup, h->backups) {
        json_auto_t *catalog = NULL;
        if (jpath_flag(backup, relation) && json_object_get(backup, "bytes") &&
            history_read(h, backup, &catalog, &(struct err){0}) == 0 && jpath_flag(catalog, "signed"))
            return json_incref(catalog);
    }
    return NULL;
}

static struct retention_policy choose_policy(struct exec_ctx *ctx, const json_t *settings,
                                             const json_t *ledger, const json_t *previous)
{
    json_auto_t *noted = json_pack("{s:o}", "policy", json_loads(jpath_text(ledger, "policy"), 0, NULL));
    struct retention_policy policy;

    if (!catalog_policy(previous, &policy) && !catalog_policy(noted, &policy)) {
        policy = (struct retention_policy){{5, 7, 4, 6}};
        (void)sscanf(jpath_text(settings, "pruned"), "%*d --keep-last=%u --keep-daily=%u",
                     &policy.keep[KEEP_LAST], &policy.keep[KEEP_DAILY]); /* of kpeer 0.3 */
    }
    keep_apply_settings(ctx->cfg, &policy);
    return policy;
}

/* The repository is not listed if this master has written the previous backup, and all claims have data. */
static int inherit_fields(struct exec_ctx *ctx, const json_t *settings, const json_t *ledger,
                          const char *host, json_t *catalog, struct err *err)
{
    const char *last = text_after(jpath_text(ledger, "last"), TEXTF("%s ", host));
    json_auto_t *previous = last ? catalog_load_cached(ctx, last) : NULL;
    json_t *claims = json_object_get(catalog, "claims");
    cleanup_history struct history h = {0};

    if ((!previous || catalog_count(claims, "error")) && history_open(&h, ctx, settings, err))
        return err->code;
    add_earlier_data(&h, claims);
    previous = previous ? previous : find_signed(&h, "own");
    previous = previous ? previous : find_signed(&h, "ancestor");
    const struct retention_policy policy = choose_policy(ctx, settings, ledger, previous);
    const struct retention_time time =
        retention_next_time(catalog_time(previous), catalog_time(catalog).made_s, ctx->cfg->backup_ms / 1000);
    return json_object_update_new(catalog, json_pack("{s:I,s:I,s:o}", "order", (json_int_t)time.order,
                                                     "steady_s", (json_int_t)time.steady_s, "policy",
                                                     catalog_encode_policy(&policy)))
               ? err_set(err, KPEER_ENOMEM, "out of memory")
               : 0;
}

/* ---- the task ---- */

/* Writes an item of keep_list as `kpeer backup FILE` does. */
static int export_cluster(struct exec_ctx *ctx, const json_t *settings, const char *directory,
                          const json_t *item, struct err *err)
{
    uint8_t key[STEP_BACKUP_KEY_BYTES], lock[BACKUP_LOCK_BYTES];
    const struct space_guard space = {directory, space_reserve(directory)};
    struct step_backup b = keep_backup_of(item);
    char path[PATH_MAX];
    bool failed = keep_find(ctx, &b, path, err) || space_check(&space, b.bytes, err) ||
                  keep_read_key(ctx, &b, key, err) ||
                  backup_lock_close_quickly(jpath_text(settings, "password"), key, lock, err) ||
                  backup_lock_export(path, TEXTF("%s/" CATALOG_CLUSTER_FILE, directory), lock, err);

    sodium_memzero(key, sizeof key);
    return failed ? err->code : 0;
}

static int store_backup(struct exec_ctx *ctx, const json_t *settings, const json_t *ledger, json_t *catalog,
                        struct err *err)
{
    const char *directory = RESTIC_STATE(ctx, "cluster");
    json_auto_t *access = keys_use_hosts_key(settings);
    json_auto_t *local = keep_list(ctx);
    const json_t *source = jpath_find(local, "made", jpath_text(catalog, "made"));
    char host[STEP_NAME_BYTES];

    node_name_read(ctx, host);
    source = source ? source : json_array_get(local, 0);
    /* The hosts have their own copies of the cluster's backup. */
    bool has_objects = source && files_exists(ctx, KUBE_CA_KEY) && !jpath_flag(settings, "builtin");
    bool failed = inherit_fields(ctx, access, ledger, host, catalog, err) ||
                  file_remove_tree(directory, true, err) || file_make_dirs(directory, S_IRWXU, err) ||
                  (has_objects && export_cluster(ctx, settings, directory, source, err)) ||
                  catalog_store(ctx, access, directory, catalog, err);
    (void)file_remove_tree(directory, true, NULL);
    if (failed)
        return err->code;
    return ledger_update(ctx,
                         json_pack("{s:s,s:s,s:s,s:n}", "last",
                                   TEXTF("%s %s", host, jpath_text(catalog, "snapshot")), "source",
                                   jpath_text(source, "made"), "policy",
                                   YAMLJSON_SHOW(json_object_get(catalog, "policy")), "began"),
                         err);
}

/* For every member's status: peer/report/backups.c. copies_end completes that of the built-in repository. */
static int report_claims(const json_t *settings, const json_t *claims, uint64_t made_s, uint32_t interval_ms,
                         struct step_result *result, struct err *err)
{
    const bool is_builtin = jpath_flag(settings, "builtin");
    json_t *rows = json_array();
    json_auto_t *report = json_pack(
        "{s:b,s:s*,s:s,s:I,s:I,s:b,s:o}", "uploading", catalog_count(claims, "continues") > 0, "warning",
        settings_warning(settings), "location", location_hide(TEXTF("%s", jpath_text(settings, "location"))),
        "made_s", (json_int_t)made_s, "interval_s", (json_int_t)interval_ms / 1000, "password_shown",
        jpath_flag(settings, "shown"), "claims", rows);

    json_each_while (c, claims, report) {
        json_array_append_new(rows, json_pack("[s,O?,O?,O?,O?,O?]", jpath_text(c, "claim"),
                                              json_object_get(c, "made_s"), json_object_get(c, "bytes"),
                                              json_object_get(c, "pause_ms"), json_object_get(c, "warning"),
                                              json_object_get(c, "error")));
        if (json_object_get(c, "error") && !result->text[0] && !is_builtin)
            mem_clip_words(result->text, sizeof result->text,
                           TEXTF("the backup failed for %zu of %zu claims; %s: %s",
                                 catalog_count(claims, "error"), json_array_size(claims),
                                 jpath_text(c, "claim"), jpath_text(c, "error")));
    }
    if (!is_builtin)
        return repository_answer_report(report, 0, result, err);
    json_object_del(report, "password_shown");
    json_object_set_new(report, "lacks_room",
                        json_boolean(catalog_count(claims, "left_out") || catalog_count(claims, "full")));
    return repository_answer_report(report, SURVEY_BYTES, result, err);
}

/* Whether a backup is all that may be left of a claim: its host is down, or lacks the data. */
static bool has_orphans(const json_t *claims)
{
    json_each (claim, claims) {
        bool is_known_to_exist = json_object_get(claim, "left_out") || json_object_get(claim, "full") ||
                                 json_object_get(claim, "continues");
        if (json_object_get(claim, "error") && json_object_get(claim, "snapshot") && !is_known_to_exist)
            return true;
    }
    return false;
}

/* The first claim of which the repository has no data at all; NULL: the backup is complete. */
static const json_t *find_unsaved(const json_t *claims)
{
    json_each (claim, claims)
        if (!json_object_get(claim, "snapshot"))
            return claim;
    return NULL;
}

/* The caller releases *out, also after a failure. */
static int complete_backup(struct exec_ctx *ctx, const struct step *step, const json_t *settings,
                           json_t **out, struct err *err)
{
    cleanup_free char *results = strndup((const char *)step->blob, step->blob_bytes);
    json_auto_t *order = NULL, *ledger = NULL, *nodes = json_array();

    if (settings_check(ctx, settings, err) || settings_read_order(ctx, &order, err) ||
        ledger_read(ctx, &ledger, err) || api_list(ctx, API_BRIEF, API_NODES, nodes, err))
        return err->code;
    int64_t began_s = backup_name_time(jpath_text(ledger, "began"));
    uint64_t made_s = (uint64_t)(began_s ? began_s : choose_time(ctx, ledger));
    json_t *claims = json_object_get(order, "claims");
    *out = json_pack("{s:s,s:s,s:i,s:O}", "made", BACKUP_NAME(made_s), "cluster", restic_host(ctx, ledger),
                     "hosts", (int)json_array_size(nodes), "claims", claims);
    catalog_add_results(claims, results ? results : "", made_s);
    return store_backup(ctx, settings, ledger, *out, err);
}

int repository_end(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    json_auto_t *settings = NULL, *catalog = NULL;

    if (settings_load_for(ctx, step->pass, &settings, err))
        return err->code;
    int code = complete_backup(ctx, step, settings, &catalog, err);
    const json_t *claims = json_object_get(catalog, "claims");
    const json_int_t made_s = catalog_time(catalog).made_s;
    if (step->pass == PASS_CONFIGURED && code != KPEER_ECANCELED && builtin_is_in_use(ctx, settings)) {
        const json_t *unsaved = code ? NULL : find_unsaved(claims);
        if (unsaved)
            code =
                err_set(err, KPEER_EIO, "%s: %s", jpath_text(unsaved, "claim"), jpath_text(unsaved, "error"));
        const struct err failure = *err;
        if (code)
            return builtin_take_over(ctx, &failure, catalog_count(claims, "continues") > 0, result, err);
        code = builtin_replace(ctx, err);
    }
    if (!code && step->pass == PASS_BUILTIN) {
        backup_store_mark(ctx, BACKUP_STORE_NEEDED, has_orphans(claims));
        code = builtin_write_time(ctx, made_s, err);
    }
    if (code)
        return code;
    return report_claims(settings, claims, (uint64_t)made_s, ctx->cfg->backup_keep ? ctx->cfg->backup_ms : 0,
                         result, err);
}
