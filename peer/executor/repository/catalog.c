#include "peer/executor/repository/catalog.h"

#include <errno.h>
#include <sodium.h>
#include <sys/stat.h>
#include <time.h>

#include "peer/base/backup_lock.h"
#include "peer/base/file.h"
#include "peer/executor/api/api.h"
#include "peer/executor/backup/keep.h"
#include "peer/executor/backup/parts.h"
#include "peer/executor/custom/yamljson.h"
#include "peer/executor/repository/repository.h"
#include "peer/executor/repository/settings.h"
#include "protocol/base/mem.h"

#define VERSION      1
#define CATALOG_FILE "catalog.json"
#define DAY_S        86400
#define WEEK_DAYS    7
#define FORGET_MAX   500

/* ---- reading ---- */

static int list_snapshots(struct exec_ctx *ctx, const json_t *settings, const char *tag, json_t **out,
                          struct err *err)
{
    const struct restic_call call = {.args = RESTIC_ARGS("snapshots", "--json", "--no-lock", "--tag", tag)};

    return settings_check(settings, err) ? err->code : restic_read(ctx, settings, &call, out, err);
}

int catalog_list(struct exec_ctx *ctx, const json_t *settings, json_t *backups, struct err *err)
{
    json_auto_t *snapshots = NULL;
    int code = list_snapshots(ctx, settings, RESTIC_CLUSTER_TAG, &snapshots, err);

    for (size_t i = json_array_size(snapshots); i-- > 0;) {
        const json_t *snapshot = json_array_get(snapshots, i), *tags = json_object_get(snapshot, "tags");
        json_t *backup = json_pack("{s:s,s:O,s:b}", "snapshot", yamljson_text(snapshot, "id"), "path",
                                   json_array_get(json_object_get(snapshot, "paths"), 0), "own",
                                   yamljson_is(snapshot, "hostname", restic_host(ctx)));
        for (size_t k = 0; json_is_string(json_array_get(tags, k)); k++) {
            char *name = TEXTF("%s", json_string_value(json_array_get(tags, k))),
                 *value = text_split(name, '=');
            if (value && !json_object_get(backup, name))
                json_object_set_new(backup, name,
                                    strcmp(name, "made") ? json_integer(strtol(value, NULL, 10))
                                                         : json_string(value));
        }
        json_array_append_new(backups, backup);
    }
    return code;
}

static int read_catalog(struct exec_ctx *ctx, const json_t *settings, json_t *backup, json_t **out,
                        struct err *err)
{
    const struct restic_call call = {
        .args = RESTIC_ARGS("dump", "--no-lock", yamljson_text(backup, "snapshot"),
                            TEXTF("%s/" CATALOG_FILE, yamljson_text(backup, "path")))};
    int code = restic_read(ctx, settings, &call, out, err);

    if (!code && json_integer_value(json_object_get(*out, "version")) != VERSION)
        return err_set(err, KPEER_EVERSION, "the backup of %s is from a newer kpeer",
                       yamljson_text(backup, "made"));
    json_object_update_missing(*out, backup);
    return code;
}

int catalog_find(struct exec_ctx *ctx, const json_t *settings, const struct catalog_query *query,
                 json_t **out, struct err *err)
{
    const char *made = strcmp(query->made, "latest") ? query->made : "";
    json_auto_t *backups = json_array();
    json_t *backup;
    int code = catalog_list(ctx, settings, backups, err);

    for (size_t i = 0; !code && (backup = json_array_get(backups, i)) != NULL; i++) {
        int order = strncmp(yamljson_text(backup, "made"), made, strlen(made));
        json_auto_t *catalog = NULL;
        if (order > 0 || (order < 0 && !query->or_earlier))
            continue;
        code = read_catalog(ctx, settings, backup, &catalog, err);
        if (!code && (!query->claim || json_object_get(yamljson_find(json_object_get(catalog, "claims"),
                                                                     "claim", query->claim),
                                                       "snapshot"))) {
            *out = json_incref(catalog);
            return 0;
        }
    }
    if (code)
        return code == KPEER_ENOTFOUND ? (err->code = KPEER_EIO) : code;
    err_set(err, KPEER_ENOTFOUND, "the repository has no backup%s%s%s%s", query->claim ? " of claim " : "",
            query->claim ? query->claim : "", made[0] ? " from " : "", made);
    return err_hint(err, "to list the backups: `sudo kpeer backup --list`");
}

/* ---- completing a backup ---- */

static void copy_data_fields(json_t *claim, const json_t *from)
{
    static const char *const names[] = {"made_s", "snapshot", "bytes", "group", "pause_ms", "warning"};

    for (size_t i = 0; i < COUNT_OF(names); i++)
        json_object_set(claim, names[i], json_object_get(from, names[i]));
}

size_t catalog_add_results(json_t *claims, const char *results, uint64_t made_s)
{
    size_t lacking = 0;
    json_t *claim;

    for (size_t i = 0; (claim = json_array_get(claims, i)) != NULL; i++) {
        const char *host = yamljson_text(claim, "host"),
                   *line = "it is not a member, or there are too many claims";
        for (const char *at = results; (at = strstr(at, TEXTF("\n%s ", host))) != NULL; at++)
            line = at + strlen(host) + 2; /* a task may be repeated */
        json_auto_t *all = json_loadb(line, strcspn(line, "\n"), 0, NULL);
        const json_t *own = json_object_get(all, yamljson_text(claim, "id"));
        const char *snapshot = yamljson_text(own, "snapshot");
        if (snapshot[0] && !snapshot[strspn(snapshot, "0123456789abcdef")]) {
            copy_data_fields(claim, own);
            json_object_set_new(claim, "made_s", json_integer((json_int_t)made_s));
            continue;
        }
        line = !all                             ? line
               : yamljson_text(own, "error")[0] ? yamljson_text(own, "error")
                                                : "it reported no snapshot";
        json_t *error = json_sprintf("%s: %.*s", host, (int)strcspn(line, "\n"), line);
        json_object_set_new(claim, "error", error ? error : json_string(host));
        lacking++;
    }
    return lacking;
}

/* So each catalog is complete, and a claim's last snapshot is kept however long its host is off. */
static int add_previous(struct exec_ctx *ctx, const json_t *settings, json_t *claims, struct err *err)
{
    json_auto_t *previous = NULL;
    json_t *claim;
    int code = catalog_find(ctx, settings, &(struct catalog_query){.made = ""}, &previous, err);

    for (size_t i = 0; (claim = json_array_get(claims, i)) != NULL; i++)
        if (!json_object_get(claim, "snapshot"))
            copy_data_fields(claim, yamljson_find(json_object_get(previous, "claims"), "claim",
                                                  yamljson_text(claim, "claim")));
    return code == KPEER_ENOTFOUND ? 0 : code;
}

/* The newest backup of the cluster, as `kpeer backup FILE` writes it. */
static int export_cluster(struct exec_ctx *ctx, const json_t *settings, const char *directory,
                          uint64_t *made_s, struct err *err)
{
    uint8_t key[STEP_BACKUP_KEY_BYTES], lock[BACKUP_LOCK_BYTES];
    const struct space_guard space = {directory, space_reserve(directory)};
    struct step_backup b = {0};
    struct sealed_head head = {0};
    char path[PATH_MAX];
    bool failed = keep_find(ctx, &b, path, err) || parts_head(path, NULL, &head, err) ||
                  space_check(&space, b.bytes, err) || keep_read_key(ctx, &b, key, err) ||
                  backup_lock_close_quickly(yamljson_text(settings, "password"), key, lock, err) ||
                  backup_lock_export(path, TEXTF("%s/" CATALOG_CLUSTER_FILE, directory), lock, err);

    sodium_memzero(key, sizeof key);
    *made_s = head.made_s;
    return failed ? err->code : 0;
}

static size_t count_with(const json_t *claims, const char *field)
{
    size_t count = 0;

    for (size_t i = 0; i < json_array_size(claims); i++)
        count += json_object_get(json_array_get(claims, i), field) != NULL;
    return count;
}

static int write_catalog(struct exec_ctx *ctx, const json_t *settings, const char *directory, json_t *claims,
                         uint64_t made_s, struct err *err)
{
    json_auto_t *nodes = json_array();
    char made[32];

    strftime(made, sizeof made, "%FT%TZ", gmtime(&(time_t){(time_t)made_s}));
    if (api_list(ctx, API_BRIEF, API_NODES, nodes, err))
        return err->code;
    json_auto_t *catalog = json_pack("{s:i,s:s,s:i,s:O}", "version", VERSION, "made", made, "hosts",
                                     (int)json_array_size(nodes), "claims", claims);
    if (json_dump_file(catalog, TEXTF("%s/" CATALOG_FILE, directory), JSON_COMPACT))
        return err_errno(err, errno, "cannot write to %s", directory);
    const char *tags =
        TEXTF(RESTIC_CLUSTER_TAG ",made=%s,claims=%zu,failed=%zu,inconsistent=%zu", made,
              json_array_size(claims), count_with(claims, "error"), count_with(claims, "warning"));
    const struct restic_call call = {
        RESTIC_ARGS("backup", "--force", "--host", restic_host(ctx), "--tag", tags, directory),
        .doing = "the cluster's backup"};
    return restic_run(ctx, settings, &call, NULL, err);
}

/* For every member's status: peer/report/backups.c. If it is too long, the last claims are left out. */
static int report_claims(const json_t *settings, const json_t *claims, uint64_t made_s, uint32_t interval_ms,
                         struct step_result *result, struct err *err)
{
    json_t *rows = json_array();
    json_auto_t *report =
        json_pack("{s:s,s:I,s:I,s:b,s:o}", "location", yamljson_text(settings, "location"), "made_s",
                  (json_int_t)made_s, "interval_s", (json_int_t)interval_ms / 1000, "password_shown",
                  json_is_true(json_object_get(settings, "shown")), "claims", rows);
    const json_t *c;

    for (size_t i = 0; report && (c = json_array_get(claims, i)) != NULL; i++) {
        json_array_append_new(rows, json_pack("[s,O?,O?,O?,O?,O?]", yamljson_text(c, "claim"),
                                              json_object_get(c, "made_s"), json_object_get(c, "bytes"),
                                              json_object_get(c, "pause_ms"), json_object_get(c, "warning"),
                                              json_object_get(c, "error")));
        if (json_object_get(c, "error") && !result->text[0])
            mem_clip_text(result->text, sizeof result->text,
                          TEXTF("the backup failed for %zu of %zu claims; %s: %s",
                                count_with(claims, "error"), json_array_size(claims),
                                yamljson_text(c, "claim"), yamljson_text(c, "error")));
    }
    while (json_dumpb(report, NULL, 0, JSON_COMPACT) >= REPOSITORY_ANSWER_BYTES)
        json_array_remove(rows, json_array_size(rows) - 1);
    return repository_answer(report, result, err);
}

int repository_end(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    const char *directory = RESTIC_STATE(ctx, "cluster");
    cleanup_free char *results = strndup((const char *)step->blob, step->blob_bytes);
    json_auto_t *settings = NULL, *order = NULL;
    uint64_t made_s = 0;

    if (settings_load(ctx, &settings, err) || settings_check(settings, err) ||
        settings_read_order(ctx, &order, err))
        return err->code;
    json_t *claims = json_object_get(order, "claims");
    bool failed = file_remove_tree(directory, true, err) || file_make_dirs(directory, S_IRWXU, err) ||
                  export_cluster(ctx, settings, directory, &made_s, err) ||
                  (catalog_add_results(claims, results ? results : "", made_s) &&
                   add_previous(ctx, settings, claims, err)) ||
                  write_catalog(ctx, settings, directory, claims, made_s, err);
    (void)file_remove_tree(directory, true, NULL);
    return failed ? err->code
                  : report_claims(settings, claims, made_s, ctx->cfg->backup_keep ? ctx->cfg->backup_ms : 0,
                                  result, err);
}

/* ---- deleting old backups ---- */

/* Adds the short IDs of the snapshots that any catalog names, as keys. */
static int list_used(struct exec_ctx *ctx, const json_t *settings, json_t *used, struct err *err)
{
    json_auto_t *backups = json_array();
    int code = catalog_list(ctx, settings, backups, err);

    for (size_t i = 0; !code && i < json_array_size(backups); i++) {
        json_auto_t *catalog = NULL;
        const json_t *claim;
        code = read_catalog(ctx, settings, json_array_get(backups, i), &catalog, err);
        for (size_t k = 0; !code && (claim = json_array_get(json_object_get(catalog, "claims"), k)) != NULL;
             k++)
            if (json_object_set_new(used, TEXTF("%.8s", yamljson_text(claim, "snapshot")), json_true()))
                code = err_set(err, KPEER_ENOMEM, "out of memory");
    }
    return code;
}

static int forget_unused(struct exec_ctx *ctx, const json_t *settings, struct err *err)
{
    json_auto_t *used = json_object(), *snapshots = NULL;

    if (list_snapshots(ctx, settings, RESTIC_VOLUME_TAG, &snapshots, err) ||
        list_used(ctx, settings, used, err))
        return err->code;
    for (size_t i = 0; i < json_array_size(snapshots);) {
        const char *args[FORGET_MAX + 1] = {"forget"};
        for (size_t count = 1; count < FORGET_MAX && i < json_array_size(snapshots); i++) {
            const json_t *snapshot = json_array_get(snapshots, i);
            if (yamljson_is(snapshot, "hostname", restic_host(ctx)) &&
                !json_object_get(used, yamljson_text(snapshot, "short_id")))
                args[count++] = yamljson_text(snapshot, "id");
        }
        if (args[1] && restic_run(ctx, settings, &(struct restic_call){args, .doing = "deleting"}, NULL, err))
            return err->code;
    }
    return 0;
}

/* Once a day, and when the policy has changed. */
int repository_prune(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    const char *last = TEXTF("--keep-last=%u", ctx->cfg->backup_keep ? ctx->cfg->backup_keep : 1);
    const char *daily =
        TEXTF("--keep-daily=%u",
              ctx->cfg->backup_keep_daily == EXECUTOR_AUTO ? WEEK_DAYS : ctx->cfg->backup_keep_daily);
    const char *today = TEXTF("%lld %s %s", (long long)time(NULL) / DAY_S, last, daily);
    const struct restic_call forget = {RESTIC_ARGS("forget", "--tag", RESTIC_CLUSTER_TAG, "--host",
                                                   restic_host(ctx), "--group-by=host", last, daily),
                                       .doing = "deleting"};
    const struct restic_call prune = {RESTIC_ARGS("prune", "--cleanup-cache"), .doing = "deleting"};
    json_auto_t *settings = NULL;
    int code = settings_load(ctx, &settings, err);

    (void)step, (void)result;
    if (code || yamljson_is(settings, "pruned", today))
        return code;
    if (json_object_get(settings, "pruned")) {
        exec_say(ctx, NULL, -1, "deleting old backups");
        if (restic_run(ctx, settings, &forget, NULL, err) || forget_unused(ctx, settings, err) ||
            restic_run(ctx, settings, &prune, NULL, err))
            return err_wrap(err, "cannot delete old backups");
    }
    json_object_set_new(settings, "pruned", json_string(today));
    return settings_store(ctx, settings, err);
}
