#include "peer/executor/cluster/controlplane/plane.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/cluster/controlplane/component.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/checks/drift/files.h"
#include "peer/executor/checks/drift/set_aside.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/host/etcd/aside.h"
#include "peer/executor/host/images/images.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/base/files.h"
#include "protocol/base/mem.h"
#include "protocol/formation/record.h"

#define API_MS     300000
#define LOOK_MS    500
#define QUERY_MS   15000
#define PART_MAX   (1024 * 1024)
#define PATCH_NAME "etcd~member+json.json" /* sorts after the hand edits, which replace the command */
/* Beside the files that they replace: a container that starts meanwhile finds those. */
#define NEW_CONFIGS "/etc/kubernetes/kpeer-new"

static const char *const manifests[] = {
    "/etc/kubernetes/manifests/kube-apiserver.yaml", "/etc/kubernetes/manifests/kube-controller-manager.yaml",
    "/etc/kubernetes/manifests/kube-scheduler.yaml", "/etc/kubernetes/manifests/etcd.yaml"};
static const char *const configs[] = {KUBE_ADMIN, "/etc/kubernetes/super-admin.conf",
                                      "/etc/kubernetes/controller-manager.conf",
                                      "/etc/kubernetes/scheduler.conf"};

const struct plane_pod plane_pods[PLANE_PODS] = {
    {COMPONENT_ETCD, {"etcd", "local", NULL}},
    {COMPONENT_API, {"control-plane", "apiserver", NULL}},
    {"kube-controller-manager", {"control-plane", "controller-manager", NULL}},
    {"kube-scheduler", {"control-plane", "scheduler", NULL}},
};

bool plane_exists(const struct exec_ctx *ctx)
{
    return files_lexists(ctx, manifests[0]) || files_lexists(ctx, KUBE_ADMIN);
}

bool plane_is_whole(const struct exec_ctx *ctx)
{
    return files_lexists(ctx, manifests[0]) && files_lexists(ctx, KUBE_ADMIN);
}

int plane_check_none(const struct exec_ctx *ctx, struct err *err)
{
    if (plane_exists(ctx))
        return err_set(err, KPEER_ESTATE, "this host already has a control plane");
    if (files_lexists(ctx, ETCD_DATA "/member"))
        return err_set(err, KPEER_ESTATE, "another etcd's data is in " ETCD_DATA);
    return 0;
}

int plane_open_backup(struct exec_ctx *ctx, const struct step *step, const struct record *record,
                      struct parts_folder *parts, char **document, struct err *err)
{
    cleanup_free char *cluster = NULL;
    size_t n = 0;
    int rc = plane_check_none(ctx, err);
    if (rc == 0)
        rc = parts_open(ctx, step, record, parts, NULL, err);
    if (rc == 0)
        rc = file_read(PARTS_PATH(parts, PARTS_CONFIG), PART_MAX, &cluster, &n, err);
    if (rc == 0)
        rc = custom_cluster_keep(ctx, cluster, n, err);
    if (rc == 0)
        rc = custom_cluster_document(ctx, step->node_name, step->address, document, err);
    return rc ? rc : images_prepare(ctx, &(struct step){.role = STEP_ROLE_MASTER}, NULL, err);
}

int plane_own_document(struct exec_ctx *ctx, const struct step *step, const struct record *record,
                       const char *version, char **out, struct err *err)
{
    struct step init = *step;
    memcpy(init.endpoint, record->endpoint, sizeof init.endpoint);
    mem_clip_text(init.kubernetes_version, sizeof init.kubernetes_version, version);
    memcpy(init.pod_cidr, record->pod_cidr, sizeof init.pod_cidr);
    memcpy(init.service_cidr, record->service_cidr, sizeof init.service_cidr);
    return kube_init_document(ctx, &init, out, err);
}

int plane_customize(struct exec_ctx *ctx, const struct parts_folder *parts, const char *document,
                    struct err *err)
{
    json_auto_t *custom = NULL;
    int rc = plane_place_keys(ctx, parts, err);
    if (rc == 0)
        rc = custom_load_file(PARTS_PATH(parts, PARTS_CUSTOM), &custom, err);
    if (rc == 0)
        rc = custom_place_files(ctx, custom, err);
    return rc ? rc : custom_begin(ctx, custom, document, err);
}

/* A container that starts while a file is missing which it mounts gets an empty folder of that name. */
static void remove_folders(const struct exec_ctx *ctx)
{
    for (size_t i = 0; i < COUNT_OF(configs); i++)
        (void)rmdir(exec_at(ctx, configs[i])); /* a file stays */
}

/* A reset empties the folder that these lie in. */
int plane_place_keys(struct exec_ctx *ctx, const struct parts_folder *parts, struct err *err)
{
    remove_folders(ctx);
    int rc = 0;
    for (size_t i = 0; rc == 0 && parts_pki[i]; i++) {
        bool secret = strstr(parts_pki[i], ".key") != NULL;
        cleanup_text char *bytes = NULL;
        rc = file_read(PARTS_PATH(parts, parts_pki[i]), PART_MAX, &bytes, NULL, err);
        if (rc == 0)
            rc = files_put(ctx, TEXTF(KUBE_PKI "/%s", parts_pki[i]), bytes, secret ? 0600 : 0644, err);
    }
    return rc;
}

int plane_phase(struct exec_ctx *ctx, const struct plane_phase *p, const char *step, const char *document,
                struct err *err)
{
    int rc = custom_run(ctx, (const char *const[]){"init", "phase", p->phase, p->part, NULL}, step, document,
                        p->extra, err);
    /* kubeadm's own errors are those of a host that has no cluster yet, which may be reset. */
    return rc == KPEER_EIO
               ? err_hint(err, "repeat a restore; other work is retried automatically; for the whole output: "
                               "`sudo kpeer events --no-follow`")
               : rc;
}

int plane_renew_configs(struct exec_ctx *ctx, const char *step, const char *document, struct err *err)
{
    static const char *const renewed[] = {"controller-manager", "scheduler"};
    const char *folder = TEXTF("%s" NEW_CONFIGS, ctx->cfg->root);
    const char *const extra[] = {"--kubeconfig-dir", folder, NULL};
    int rc = file_remove_tree(folder, true, err);
    if (rc == 0)
        rc = file_make_dirs(folder, 0700, err);
    for (size_t i = 0; rc == 0 && i < COUNT_OF(renewed); i++)
        rc = plane_phase(ctx, &(struct plane_phase){"kubeconfig", renewed[i], extra}, step, document, err);
    if (rc == 0)
        remove_folders(ctx);
    for (size_t i = 0; rc == 0 && i < COUNT_OF(renewed); i++)
        if (rename(TEXTF("%s/%s.conf", folder, renewed[i]),
                   exec_at(ctx, TEXTF("/etc/kubernetes/%s.conf", renewed[i]))) != 0)
            rc = err_errno(err, errno, "cannot put %s.conf in place", renewed[i]);
    (void)file_remove_tree(folder, true, NULL);
    return rc;
}

void plane_bind_kubelet_client(struct exec_ctx *ctx)
{
    json_auto_t *binding =
        json_pack("{s:s,s:s,s:{s:s},s:{s:s,s:s,s:s},s:[{s:s,s:s,s:s}]}", "apiVersion", API_RBAC "/v1", "kind",
                  "ClusterRoleBinding", "metadata", "name", "kubeadm:apiserver-kubelet-client", "roleRef",
                  "apiGroup", API_RBAC, "kind", "ClusterRole", "name", "system:kubelet-api-admin", "subjects",
                  "apiGroup", API_RBAC, "kind", "User", "name", "kube-apiserver-kubelet-client");

    (void)api_create(ctx, API_RETRY, "/apis/" API_RBAC "/v1/clusterrolebindings", binding, NULL);
}

int plane_run_api(struct exec_ctx *ctx, const char *step, const char *address, const char *document,
                  struct err *err)
{
    int rc = 0;
    for (size_t i = PLANE_API; rc == 0 && i < PLANE_PODS; i++) {
        rc = plane_phase(ctx, &plane_pods[i].phase, step, document, err);
        if (rc == 0)
            rc = component_await(ctx, plane_pods[i].name, err);
        if (rc == 0 && i == PLANE_API)
            rc = plane_await_api(ctx, address, err);
    }
    return rc;
}

static int write_patch(struct exec_ctx *ctx, const char *const *flags, struct err *err)
{
    json_auto_t *patch = json_array();
    int failed = 0;
    for (; *flags; flags++)
        failed |= json_array_append_new(patch, json_pack("{s:s,s:s,s:s}", "op", "add", "path",
                                                         "/spec/containers/0/command/-", "value", *flags));
    cleanup_free char *text = failed ? NULL : json_dumps(patch, 0);
    return text ? custom_add_patch(ctx, PATCH_NAME, text, err) : err_set(err, KPEER_ENOMEM, "out of memory");
}

int plane_etcd(struct exec_ctx *ctx, const char *const *flags, const char *step, const char *document,
               struct err *err)
{
    int rc = flags ? write_patch(ctx, flags, err) : 0;
    if (rc == 0)
        rc = plane_phase(ctx, &plane_pods[PLANE_ETCD].phase, step, document, err);
    if (rc == 0 && flags)
        rc = custom_add_patch(ctx, PATCH_NAME, NULL, err);
    return rc ? rc : component_await(ctx, COMPONENT_ETCD, err);
}

int plane_await_api(struct exec_ctx *ctx, const char *address, struct err *err)
{
    struct waiting wait = waiting_quietly(API_MS, LOOK_MS, WAITING_KUBELET_HINT);
    struct err last = {0};
    int rc = 0;
    while (rc == 0 && api_check_ready(ctx, address, QUERY_MS, &last) != 0)
        rc = waiting_pause(ctx, &wait, err, "the new control plane does not answer: %.200s", last.text);
    return rc;
}

static void remove_file(const struct exec_ctx *ctx, const char *path)
{
    (void)remove(exec_at(ctx, path)); /* a folder, too: see remove_folders */
}

/* The manifests first: the kubelet ends what runs by them. Then the data, and the keys last, by which etcd is
 * asked whether it still counts on it. The authority's certificate is the worker's own. */
int plane_take_away(struct exec_ctx *ctx, struct err *err)
{
    static const char *const made[] = {"ca.key",
                                       "apiserver.crt",
                                       "apiserver.key",
                                       "apiserver-kubelet-client.crt",
                                       "apiserver-kubelet-client.key",
                                       "apiserver-etcd-client.crt",
                                       "apiserver-etcd-client.key",
                                       "front-proxy-client.crt",
                                       "front-proxy-client.key"};
    for (size_t i = 0; i < COUNT_OF(manifests); i++)
        remove_file(ctx, manifests[i]);
    for (size_t i = 0; i < PLANE_PODS; i++)
        remove_file(ctx, COMPONENT_PARKED(plane_pods[i].name));
    custom_end(ctx, false);
    custom_forget(ctx);
    drift_forget_files(ctx);
    int rc = set_aside_demote(ctx, err);
    rc = rc ? rc : aside_put(ctx, "its control plane was removed", err);
    if (rc)
        return rc;
    for (size_t i = 0; i < COUNT_OF(configs); i++)
        remove_file(ctx, configs[i]);
    for (size_t i = 0; i < COUNT_OF(made); i++)
        remove_file(ctx, TEXTF(KUBE_PKI "/%s", made[i]));
    for (size_t i = 1; parts_pki[i]; i++)
        remove_file(ctx, TEXTF(KUBE_PKI "/%s", parts_pki[i]));
    return file_remove_tree(exec_at(ctx, KUBE_PKI "/etcd"), true, err);
}

int plane_give_up_data(struct exec_ctx *ctx, const char *member, const char *reason, struct err *err)
{
    const char *path = TEXTF("%s" ETCD_DATA "/given-up-%lld", ctx->cfg->root, (long long)time(NULL));
    if (!files_lexists(ctx, member))
        return 0;
    if (rename(exec_at(ctx, member), path) != 0)
        return err_errno(err, errno, "cannot set etcd's data aside");
    set_aside_record(ctx, path);
    exec_say(ctx, "etcd", -1, "%s is in %s", reason, path);
    return exec_sync(ctx, err);
}

int plane_retire(struct exec_ctx *ctx, struct err *err)
{
    int rc = 0;
    if (!files_lexists(ctx, ETCD_DATA "/member"))
        return 0;
    /* A kubelet that an administrator has stopped stays stopped. */
    maintenance_own_stop(ctx, maintenance_admit(ctx, STEP_MOVE_PLANE, &(struct err){0}) == 0);
    for (size_t i = PLANE_PODS; rc == 0 && i-- > 0;)
        if (component_stop(ctx, plane_pods[i].name, &(struct err){0})) /* its manifest may be damaged */
            rc = component_park(ctx, plane_pods[i].name, err);
    if (rc == 0)
        rc = plane_give_up_data(ctx, ETCD_DATA "/member", "the cluster has given this master up; its data",
                                err);
    (void)maintenance_restart_kubelet(ctx, &(struct err){0}); /* the health check reports a failure */
    maintenance_own_stop(ctx, false);
    return rc;
}

void plane_forget_restore(const struct exec_ctx *ctx)
{
    if (!ctx->dry_run)
        (void)file_remove(FILES_STATE(ctx, PLANE_RESTORE_MARK), NULL);
}
