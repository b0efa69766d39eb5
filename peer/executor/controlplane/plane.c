#include "peer/executor/controlplane/plane.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/controlplane/component.h"
#include "peer/executor/controlplane/etcd.h"
#include "peer/executor/custom/custom.h"
#include "peer/executor/api/api.h"
#include "peer/executor/controlplane/aside.h"
#include "peer/executor/kubeadm/documents.h"
#include "peer/executor/kube/files.h"
#include "peer/executor/kubeadm/kubeadm.h"
#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"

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

static const struct plane_phase etcd_phase = {"etcd", "local", NULL};

bool plane_exists(const struct exec_ctx *ctx)
{
    return files_exists(ctx, manifests[0]) || files_exists(ctx, KUBE_ADMIN);
}

bool plane_is_whole(const struct exec_ctx *ctx)
{
    return files_exists(ctx, manifests[0]) && files_exists(ctx, KUBE_ADMIN);
}

int plane_check_none(const struct exec_ctx *ctx, struct err *err)
{
    if (plane_exists(ctx))
        return err_set(err, KPEER_ESTATE, "this host already has a control plane");
    if (files_exists(ctx, ETCD_DATA "/member"))
        return err_set(err, KPEER_ESTATE, "there is data of another etcd in " ETCD_DATA);
    return 0;
}

int plane_document(struct exec_ctx *ctx, const struct parts_folder *parts, const char *name,
                   const char *address, char **out, struct err *err)
{
    char path[PATH_MAX];
    cleanup_free char *cluster = NULL;
    size_t n = 0;
    parts_path(parts, PARTS_CONFIG, path);
    int rc = file_read(path, PART_MAX, &cluster, &n, err);
    if (rc == 0)
        rc = custom_cluster_keep(ctx, cluster, n, err);
    return rc ? rc : custom_cluster_document(ctx, name, address, out, err);
}

int plane_customize(struct exec_ctx *ctx, const struct parts_folder *parts, const char *document,
                    struct err *err)
{
    json_auto_t *custom = NULL;
    char path[PATH_MAX];
    parts_path(parts, PARTS_CUSTOM, path);
    int rc = custom_load_file(path, &custom, err);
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
    char from[PATH_MAX], name[100];
    int rc = 0;
    for (size_t i = 0; rc == 0 && parts_pki[i]; i++) {
        bool secret = strstr(parts_pki[i], ".key") != NULL;
        cleanup_text char *bytes = NULL;
        size_t n = 0;
        parts_path(parts, parts_pki[i], from);
        snprintf(name, sizeof name, KUBE_PKI "/%s", parts_pki[i]);
        const char *to = exec_at(ctx, name);
        rc = file_read(from, PART_MAX, &bytes, &n, err);
        if (rc == 0)
            rc = file_make_parents(to, err);
        if (rc == 0)
            rc = file_put(to, bytes, n, secret ? 0600 : 0644, (uid_t)-1, (gid_t)-1, err);
    }
    return rc;
}

int plane_phase(struct exec_ctx *ctx, const struct plane_phase *p, const char *step, const char *document,
                struct err *err)
{
    int rc = custom_run(ctx, (const char *const[]){"init", "phase", p->phase, p->part, NULL}, step, document,
                        p->extra, err);
    /* kubeadm's own errors are those of a host that has no cluster yet, which may be reset. */
    return rc == KPEER_EIO ? err_hint(err, "nothing: it is retried; for the whole output: `kpeer events`")
                           : rc;
}

int plane_renew_configs(struct exec_ctx *ctx, const char *step, const char *document, struct err *err)
{
    static const struct {
        const char *part, *file;
    } renewed[] = {{"controller-manager", "controller-manager.conf"}, {"scheduler", "scheduler.conf"}};
    char folder[FILES_PATH_BYTES], from[FILES_PATH_BYTES + 32], to[FILES_PATH_BYTES];
    int rc = exec_path(ctx, NEW_CONFIGS, folder, sizeof folder, err);
    if (rc == 0)
        rc = file_remove_tree(exec_at(ctx, NEW_CONFIGS), true, err);
    if (rc == 0)
        rc = file_make_dirs(folder, 0700, err);
    const char *const extra[] = {"--kubeconfig-dir", folder, NULL};
    for (size_t i = 0; rc == 0 && i < COUNT_OF(renewed); i++)
        rc = plane_phase(ctx, &(struct plane_phase){"kubeconfig", renewed[i].part, extra}, step, document,
                         err);
    if (rc == 0)
        remove_folders(ctx);
    for (size_t i = 0; rc == 0 && i < COUNT_OF(renewed); i++) {
        snprintf(from, sizeof from, "%s/%s", folder, renewed[i].file);
        snprintf(to, sizeof to, "%.*s/%s", (int)(strrchr(folder, '/') - folder), folder, renewed[i].file);
        if (rename(from, to) != 0)
            rc = err_errno(err, errno, "cannot put %s in place", renewed[i].file);
    }
    (void)file_remove_tree(exec_at(ctx, NEW_CONFIGS), true, NULL);
    return rc;
}

int plane_run_api(struct exec_ctx *ctx, const char *step, const char *address, const char *document,
                  struct err *err)
{
    static const struct {
        struct plane_phase phase;
        const char *component;
    } parts[] = {{{"control-plane", "apiserver", NULL}, "kube-apiserver"},
                 {{"control-plane", "controller-manager", NULL}, "kube-controller-manager"},
                 {{"control-plane", "scheduler", NULL}, "kube-scheduler"}};
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < COUNT_OF(parts); i++) {
        rc = plane_phase(ctx, &parts[i].phase, step, document, err);
        if (rc == 0)
            rc = component_await(ctx, parts[i].component, err);
        if (rc == 0 && i == 0)
            rc = plane_await_api(ctx, address, err);
    }
    return rc;
}

static int write_patch(struct exec_ctx *ctx, const char *const *flags, struct err *err)
{
    char text[2 * PLANE_FLAG_MAX];
    size_t n = (size_t)snprintf(text, sizeof text, "[");
    for (size_t i = 0; flags[i] && n < sizeof text; i++)
        n += (size_t)snprintf(
            text + n, sizeof text - n,
            "%s{\"op\": \"add\", \"path\": \"/spec/containers/0/command/-\", \"value\": \"%s\"}",
            i ? ",\n" : "", flags[i]);
    if (n < sizeof text)
        n += (size_t)snprintf(text + n, sizeof text - n, "]\n");
    if (n >= sizeof text)
        return err_set(err, KPEER_ELIMIT, "the options of etcd are too long");
    return custom_add_patch(ctx, PATCH_NAME, text, err);
}

int plane_etcd(struct exec_ctx *ctx, const char *const *flags, const char *step, const char *document,
               struct err *err)
{
    int rc = flags ? write_patch(ctx, flags, err) : 0;
    if (rc == 0)
        rc = plane_phase(ctx, &etcd_phase, step, document, err);
    if (rc == 0 && flags)
        rc = custom_add_patch(ctx, PATCH_NAME, NULL, err);
    return rc ? rc : component_await(ctx, COMPONENT_ETCD, err);
}

int plane_await_api(struct exec_ctx *ctx, const char *address, struct err *err)
{
    struct err last = {0};
    for (uint64_t until_ms = clock_ms() + API_MS; clock_ms() < until_ms;) {
        if (api_check_ready(ctx, address, QUERY_MS, &last) == 0)
            return 0;
        int rc = exec_pause(ctx, LOOK_MS, err);
        if (rc)
            return rc;
    }
    err_set(err, KPEER_ETIMEOUT, "the new control plane does not answer: %.200s", last.text);
    return err_hint(err, "to see why: `sudo journalctl -u kubelet -n 50`");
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
    char path[FILES_PATH_BYTES];
    for (size_t i = 0; i < COUNT_OF(manifests); i++)
        remove_file(ctx, manifests[i]);
    custom_end(ctx, false);
    custom_forget(ctx);
    int rc = aside_put(ctx, "its control plane was removed", err);
    if (rc)
        return rc;
    for (size_t i = 0; i < COUNT_OF(configs); i++)
        remove_file(ctx, configs[i]);
    for (size_t i = 0; i < COUNT_OF(made); i++) {
        snprintf(path, sizeof path, KUBE_PKI "/%s", made[i]);
        remove_file(ctx, path);
    }
    for (size_t i = 1; parts_pki[i]; i++) {
        snprintf(path, sizeof path, KUBE_PKI "/%s", parts_pki[i]);
        remove_file(ctx, path);
    }
    return file_remove_tree(exec_at(ctx, KUBE_PKI "/etcd"), true, err);
}
