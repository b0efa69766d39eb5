/* What commands ask about the repository, with the admin kubeconfig or, outside a cluster, the password. */
#include <errno.h>
#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/executor/backup/keep.h"
#include "peer/executor/custom/yamljson.h"
#include "peer/executor/kubeadm/kubeadm.h"
#include "peer/executor/packages/packages.h"
#include "peer/executor/repository/catalog.h"
#include "peer/executor/repository/inventory.h"
#include "peer/executor/repository/keys.h"
#include "peer/executor/repository/repository.h"
#include "peer/executor/repository/settings.h"
#include "protocol/base/mem.h"

struct query {
    struct exec_ctx *ctx;
    json_t *request, *settings, *answer;
};

static int load_settings(struct exec_ctx *ctx, json_t **out, struct err *err)
{
    if (!ctx->cfg->staging || ctx->kubeconfig)
        return ctx->kubeconfig || files_exists(ctx, KUBE_ADMIN) ? settings_load(ctx, out, err)
                                                                : settings_read_order(ctx, out, err);
    *out = json_object();
    return settings_configure(ctx, *out, err);
}

int repository_install_restic(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                              struct err *err)
{
    json_auto_t *settings = NULL;
    int code = load_settings(ctx, &settings, err);
    const char *location = yamljson_text(settings, "location");

    (void)step, (void)result;
    if (!code && location[0] && !exec_has_program("restic"))
        code = packages_install_program(ctx, "restic", err);
    if (!code && text_after(location, "sftp:") && !exec_has_program("ssh"))
        code = packages_install_program(ctx, "openssh-client", err);
    if (!code && text_after(location, "rclone:") && !exec_has_program("rclone"))
        code = packages_install_program(ctx, "rclone", err);
    return code;
}

/* Answers the password until the command reports that it has shown it. */
static int query_password(struct query *q, struct err *err)
{
    if (json_is_true(json_object_get(q->request, "shown"))) {
        json_object_set_new(q->settings, "shown", json_true());
        return settings_store(q->ctx, q->settings, err);
    }
    if (!json_is_true(json_object_get(q->settings, "shown")))
        json_object_set(q->answer, "password", json_object_get(q->settings, "password"));
    return 0;
}

static int query_backups(struct query *q, struct err *err)
{
    return catalog_list(q->ctx, q->settings, yamljson_array(q->answer, "backups"), err);
}

/* The cluster's claims, and whether the backup has their data. */
static int query_claims(struct query *q, struct err *err)
{
    const struct catalog_query query = {yamljson_text(q->request, "made"),
                                        .or_earlier =
                                            json_is_true(json_object_get(q->request, "or_earlier"))};
    json_auto_t *catalog = NULL, *claims = json_array();
    const json_t *claim;

    if (catalog_find(q->ctx, q->settings, &query, &catalog, err) || inventory_list(q->ctx, claims, err))
        return err->code;
    for (size_t i = 0; (claim = json_array_get(claims, i)) != NULL; i++) {
        const char *name = yamljson_text(claim, "claim");
        bool saved =
            json_object_get(yamljson_find(json_object_get(catalog, "claims"), "claim", name), "snapshot");
        json_array_append_new(yamljson_array(q->answer, "claims"),
                              json_pack("{s:s,s:s,s:s,s:b}", "claim", name, "id", yamljson_text(claim, "id"),
                                        "host", yamljson_text(claim, "host"), "saved", saved));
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

    if (catalog_find(q->ctx, q->settings, &(struct catalog_query){.made = yamljson_text(q->request, "made")},
                     &catalog, err))
        return err->code;
    cleanup_fd int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, S_IRUSR | S_IWUSR);
    const struct restic_call dump = {
        RESTIC_ARGS("dump", "--no-lock", yamljson_text(catalog, "snapshot"),
                    TEXTF("%s/" CATALOG_CLUSTER_FILE, yamljson_text(catalog, "path"))),
        .out_fd = fd};
    int code = fd < 0 ? err_errno(err, errno, "cannot create %s", path)
                      : restic_run(q->ctx, q->settings, &dump, NULL, err);
    json_object_update_new(q->answer, json_pack("{s:s,s:s,s:s}", "file", path, "password",
                                                yamljson_text(q->settings, "password"), "made",
                                                yamljson_text(catalog, "made")));
    return code || q->ctx->kubeconfig || q->ctx->cfg->staging->dry_run
               ? code
               : settings_store_copy(q->ctx, q->settings, err);
}

static int answer_query(struct query *q, struct err *err)
{
    static const struct {
        const char *name;
        int (*answer)(struct query *q, struct err *err);
    } queries[] = {{"password", query_password},
                   {"backups", query_backups},
                   {"claims", query_claims},
                   {"cluster", query_cluster}};

    if (yamljson_is(q->request, "query", "local"))
        return json_object_set_new(q->answer, "backups", keep_list(q->ctx))
                   ? err_set(err, KPEER_ENOMEM, "out of memory")
                   : 0;
    if (load_settings(q->ctx, &q->settings, err))
        return err->code;
    json_object_set_new(q->settings, "offered", json_pack("[O]", json_object_get(q->request, "password")));
    if (!json_object_get(q->settings, "password") &&
        (settings_check(q->settings, err) || keys_choose_password(q->ctx, q->settings, err)))
        return err->code;
    for (size_t i = 0; i < COUNT_OF(queries); i++)
        if (yamljson_is(q->request, "query", queries[i].name))
            return queries[i].answer(q, err);
    return err_set(err, KPEER_EINVAL, "invalid query");
}

int repository_query(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    if (!ctx->cfg->staging)
        return err_set(err, KPEER_EREFUSED, "only a command can query the repository");
    json_auto_t *request = json_loadb((const char *)step->blob, step->blob_bytes, 0, NULL),
                *answer = json_object();
    struct query q = {ctx, request, NULL, answer};
    cleanup_fd int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);

    (void)ioctl(terminal, TIOCNOTTY); /* restic would hand it to ssh, and never back to the command */
    int code = answer_query(&q, err);
    json_decref(q.settings);
    return code ? code : repository_answer(answer, result, err);
}
