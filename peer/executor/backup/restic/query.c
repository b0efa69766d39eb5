/* What commands ask about the repository, with the admin kubeconfig or, outside a cluster, the password. */
#include <errno.h>
#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/history.h"
#include "peer/executor/backup/restic/inventory.h"
#include "peer/executor/backup/restic/keys.h"
#include "peer/executor/backup/restic/ledger.h"
#include "peer/executor/backup/restic/readiness.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/cluster/archive/keep.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/mem.h"

struct query {
    struct exec_ctx *ctx;
    json_t *request, *settings, *answer;
    struct history history;
};

static int load_settings(struct exec_ctx *ctx, json_t **out, struct err *err)
{
    if (ctx->kubeconfig)
        return settings_load(ctx, out, err);
    *out = json_object();
    return settings_configure(ctx, *out, err);
}

/* A backup writes to backup.repository while restores may still read the built-in one. */
static int load_for_installation(struct exec_ctx *ctx, enum backup_pass pass, json_t **out, struct err *err)
{
    if (ctx->cfg->staging)
        return load_settings(ctx, out, err);
    if (!files_exists(ctx, KUBE_ADMIN))
        return settings_read_order(ctx, out, err);
    return settings_load_for(ctx, pass, out, err);
}

int repository_install_restic(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                              struct err *err)
{
    json_auto_t *settings = NULL;
    int code = load_for_installation(ctx, step->pass, &settings, err);
    const char *location = jpath_text(settings, "location");
    bool is_needed = location[0] || backup_store_exists(ctx);

    (void)result;
    if (ctx->cfg->staging && jpath_flag(settings, "builtin"))
        is_needed = backup_store_exists(ctx);
    if (settings_is_on_master_only(ctx, settings))
        is_needed = false;
    if (!code && is_needed && !exec_has_program("restic"))
        code = packages_install_program(ctx, "restic", err);
    if (!code && text_after(location, "sftp:") && !exec_has_program("ssh"))
        code = packages_install_program(ctx, "openssh-client", err);
    if (!code && text_after(location, "rclone:") && !exec_has_program("rclone"))
        code = packages_install_program(ctx, "rclone", err);
    return code;
}

/* Answers the password, and whether it was printed or shown (settings.h). With `mark`, sets that flag. */
static int query_password(struct query *q, struct err *err)
{
    const char *mark = jpath_text(q->request, "mark");

    if (*mark) {
        json_object_set_new(q->settings, mark, json_true());
        return settings_store(q->ctx, q->settings, err);
    }
    if (!*jpath_text(q->settings, "location") && !*jpath_text(q->settings, "opened"))
        return 0;
    json_object_update_new(q->answer,
                           json_pack("{s:O*,s:b,s:b}", "password", json_object_get(q->settings, "password"),
                                     "printed", jpath_flag(q->settings, "printed"), "shown",
                                     jpath_flag(q->settings, "shown")));
    return 0;
}

static int query_hold(struct query *q, struct err *err)
{
    const char *key = TEXTF(LEDGER_HOLD "%lld", (long long)backup_name_time(jpath_text(q->request, "made")));

    return ledger_update(
        q->ctx, json_pack("{s:s?}", key, jpath_flag(q->request, "held") ? LEDGER_HOLD_DAYS : NULL), err);
}

/* Refuses if an ancestor has taken a backup lately, and since the recovery. */
static int query_adopt(struct query *q, struct err *err)
{
    const char *recovered = jpath_text(q->history.ledger, "recovered");
    int count = 0;

    json_each (backup, q->history.backups) {
        const char *made = jpath_text(backup, "made");
        if (!jpath_flag(backup, "ancestor") || jpath_flag(backup, "own"))
            continue;
        count++;
        if (strcmp(made, recovered) > 0 && llabs(time(NULL) - backup_name_time(made)) < RETENTION_DAY_S) {
            err_set(err, KPEER_EREFUSED, "the original cluster still runs: it took backup %s", made);
            return err_hint(err, "if you shut it down permanently, repeat this command a day later");
        }
    }
    json_object_set_new(q->answer, "adopted", json_integer(count));
    return ledger_update(q->ctx, json_pack("{s:s,s:n}", "adopted", BACKUP_NAME(time(NULL)), "pruned"), err);
}

static int query_backups(struct query *q, struct err *err)
{
    return json_object_set(q->answer, "backups", q->history.backups)
               ? err_set(err, KPEER_ENOMEM, "out of memory")
               : 0;
}

static int query_contents(struct query *q, struct err *err)
{
    json_t *rows = yamljson_array(q->answer, "claims");
    json_auto_t *catalog = NULL;
    int code = history_find(&q->history, &(struct history_query){.made = jpath_text(q->request, "made")},
                            &catalog, err);

    json_each (claim, json_object_get(catalog, "claims"))
        json_array_append_new(rows, catalog_describe(catalog, claim));
    return code;
}

static int query_versions(struct query *q, struct err *err)
{
    json_auto_t *versions = history_versions(&q->history);
    const char *claim = jpath_text(q->request, "claim");

    return json_object_set(q->answer, "claims", json_object_get(versions, claim))
               ? err_set(err, KPEER_ENOTFOUND, "the repository has no backup of claim %s", claim)
               : 0;
}

/* Appends the catalog's claims that have no volume now, and notes the names of all that have one. */
static int add_deleted(struct exec_ctx *ctx, const json_t *catalog, json_t *claims, json_t *bound,
                       struct err *err)
{
    json_auto_t *objects = json_array();
    int code = api_list(ctx, API_BRIEF, APPS_CLAIMS_PATH, objects, err);

    json_each (each, objects) {
        const char *name = TEXTF("%s/%s", jpath_text(each, "metadata.namespace"), apps_name(each));
        if (!jpath_is(each, "status.phase", "Pending") || jpath_find(claims, "claim", name))
            json_object_set_new(bound, name, json_true());
    }
    json_each (each, json_object_get(catalog, "claims"))
        if (!json_object_get(bound, jpath_text(each, "claim")) && json_array_append(claims, each) == 0)
            json_object_set_new(each, "deleted", json_true());
    return code;
}

/* `claims`: those of the cluster and of the backup. If no backup is named, they may have a `doubt`, and
 * `older` has the last backup of each claim that was deleted before the newest one. With `missing`, the
 * caller restores only the claims that have no data. */
static int query_claims(struct query *q, struct err *err)
{
    const struct history_query query = {jpath_text(q->request, "made"),
                                        .or_earlier = jpath_flag(q->request, "or_earlier")};
    json_auto_t *catalog = NULL, *bound = json_object(), *pods = json_array(),
                *versions = query.made[0] ? NULL : history_versions(&q->history);
    json_t *claims = yamljson_array(q->answer, "claims"), *each;
    int code = history_find(&q->history, &query, &catalog, err);
    const char *name;

    if ((code && !(code == KPEER_ENOTFOUND && query.or_earlier)) || inventory_list(q->ctx, claims, err) ||
        add_deleted(q->ctx, catalog, claims, bound, err) ||
        api_list(q->ctx, API_BRIEF, "/api/v1/pods", pods, err))
        return err->code;
    for (size_t i = 0; (each = json_array_get(claims, i)) != NULL; i++) {
        const json_t *saved = catalog_data(catalog, "claim", name = jpath_text(each, "claim"));
        bool is_recreated = saved && !jpath_is(saved, "uid", jpath_text(each, "uid")) &&
                            strcmp(catalog_origin(saved), catalog_origin(each)) != 0;
        bool has_lost_data =
            jpath_flag(q->request, "missing") && !jpath_flag(each, "deleted") && !is_recreated;
        struct err doubt = {0};
        if (saved && versions)
            (void)history_check_choice(versions, catalog, name,
                                       has_lost_data ? HISTORY_SAME_CLAIM : HISTORY_SAME_NAME, &doubt);
        json_object_update_new(each, json_pack("{s:b,s:b,s:s,s:s}", "saved", saved != NULL, "recreated",
                                               is_recreated, "doubt", doubt.text, "hint", doubt.hint));
        json_object_set(each, "group", json_object_get(saved, "group"));
    }
    inventory_find_applications(claims, pods);
    json_object_foreach (versions, name, each) {
        if (!json_object_get(bound, name) && !jpath_find(claims, "claim", name))
            json_array_append(yamljson_array(q->answer, "older"), json_array_get(each, 0));
    }
    json_object_set(q->answer, "made", json_object_get(catalog, "made"));
    json_object_set(q->answer, "hosts", json_object_get(catalog, "hosts"));
    return 0;
}

/* Fetches the cluster's backup file. That backup may be older than the Secret, so a new host keeps the
 * password. */
static int query_cluster(struct query *q, struct err *err)
{
    const char *path = RESTIC_STATE(q->ctx, CATALOG_CLUSTER_FILE);
    json_auto_t *catalog = NULL;

    if (history_find(&q->history,
                     &(struct history_query){jpath_text(q->request, "made"), .needs_objects = true}, &catalog,
                     err))
        return err->code;
    cleanup_fd int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, S_IRUSR | S_IWUSR);
    const struct restic_call dump = {
        RESTIC_ARGS("dump", "--no-lock", jpath_text(catalog, "snapshot"),
                    TEXTF("%s/" CATALOG_CLUSTER_FILE, jpath_text(catalog, "path"))),
        .out_fd = fd};
    int code = fd < 0 ? err_errno(err, errno, "cannot create %s", path)
                      : restic_run(q->ctx, q->settings, &dump, NULL, err);
    json_object_update_new(q->answer, json_pack("{s:s,s:s,s:s}", "file", path, "password",
                                                jpath_text(q->settings, "password"), "made",
                                                jpath_text(catalog, "made")));
    return code || q->ctx->kubeconfig || q->ctx->cfg->staging->dry_run
               ? code
               : settings_store_copy(q->ctx, q->settings, err);
}

static int answer_query(struct query *q, struct err *err)
{
    static const struct {
        const char *name;
        int (*answer)(struct query *q, struct err *err);
        bool reads_repository;
    } queries[] = {{"hold", query_hold, false},        {"adopt", query_adopt, true},
                   {"backups", query_backups, true},   {"contents", query_contents, true},
                   {"versions", query_versions, true}, {"claims", query_claims, true},
                   {"cluster", query_cluster, true}};

    if (jpath_is(q->request, "query", "local"))
        return json_object_set_new(q->answer, "backups", keep_list(q->ctx))
                   ? err_set(err, KPEER_ENOMEM, "out of memory")
                   : 0;
    if (jpath_is(q->request, "query", "readiness"))
        return readiness_check(q->ctx, json_object_get(q->request, "scope"), q->answer, err);
    if (jpath_is(q->request, "query", "password") && q->ctx->kubeconfig)
        return settings_load_for(q->ctx, PASS_CONFIGURED, &q->settings, err) ? err->code
                                                                             : query_password(q, err);
    if (load_settings(q->ctx, &q->settings, err))
        return err->code;
    json_object_set_new(q->settings, "offered", json_pack("[O]", json_object_get(q->request, "password")));
    if (!json_object_get(q->settings, "password") &&
        (settings_check(q->ctx, q->settings, err) || keys_choose_password(q->ctx, q->settings, err)))
        return err->code;
    for (size_t i = 0; i < COUNT_OF(queries); i++)
        if (jpath_is(q->request, "query", queries[i].name))
            return queries[i].reads_repository && history_open(&q->history, q->ctx, q->settings, err)
                       ? err->code
                       : queries[i].answer(q, err);
    return err_set(err, KPEER_EINVAL, "invalid query");
}

int repository_query(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    if (!ctx->cfg->staging)
        return err_set(err, KPEER_EREFUSED, "only a command can query the repository");
    json_auto_t *request = json_loadb((const char *)step->blob, step->blob_bytes, 0, NULL),
                *answer = json_object();
    struct query q = {ctx, request, .answer = answer};
    cleanup_fd int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);

    (void)ioctl(terminal, TIOCNOTTY); /* restic would hand it to ssh, and never back to the command */
    int code = answer_query(&q, err);
    json_decref(q.settings);
    history_close(&q.history);
    (void)result;
    if (!code && json_dump_file(answer, ctx->cfg->staging->file, JSON_COMPACT))
        return err_errno(err, errno, "cannot write the answer");
    return code;
}
