#include "peer/executor/host/kubeadm/kubeadm.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/host/kubeadm/image_names.h"
#include "protocol/base/hint.h"
#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"

#define QUERY_MS  15000
#define REHEARSED "v1.20.2" /* shown in a rehearsal on a host that has no kubeadm */

static int rehearsed_version(struct exec_ctx *ctx, struct kubeadm *k)
{
    const char *version =
        wanted_is_exact(ctx->cfg->kubernetes_version) ? ctx->cfg->kubernetes_version : REHEARSED;
    exec_say(ctx, NULL, -1, "no kubeadm on this host: simulating with %s", version);
    snprintf(k->version, sizeof k->version, "%s", version);
    return documents_api(k->version, &k->api, NULL);
}

static int ask_version(struct exec_ctx *ctx, struct kubeadm *k, struct err *err)
{
    cleanup_result struct spawn_result res = {0};
    const char *const argv[] = {"", "version", "-o", "json", NULL};
    struct kubeadm found = {0};
    int rc = exec_ask(ctx, TOOL_KUBEADM, argv, QUERY_MS, &res, err);
    if (rc == 0)
        rc = parse_kubeadm_version(res.out, res.out_bytes, found.version, err);
    if (rc == 0)
        rc = documents_api(found.version, &found.api, err);
    if (rc == 0)
        *k = found;
    return rc;
}

int kubeadm_at_hand(struct exec_ctx *ctx, struct kubeadm *k, struct err *err)
{
    int rc = ask_version(ctx, k, err);
    if (rc == KPEER_ENOTFOUND && ctx->dry_run)
        return rehearsed_version(ctx, k);
    if (rc == KPEER_ENOTFOUND)
        err_hint(err, "install kubeadm, kubelet and kubectl, all of one version");
    return rc;
}

const struct kubernetes *kubeadm_rules(struct exec_ctx *ctx)
{
    static const struct kubernetes unknown;
    struct kubeadm k;
    const struct kubernetes *rules = kubeadm_at_hand(ctx, &k, NULL) == 0 ? kubernetes_of(k.version) : NULL;
    return rules ? rules : &unknown;
}

static int list_images(struct exec_ctx *ctx, const char *version, struct parse_images *images,
                       struct err *err)
{
    const char *wanted = TEXTF("--kubernetes-version=%s", version);
    const char *repository = TEXTF("--image-repository=%s", ctx->cfg->image_repository);
    const char *const argv[] = {
        "", "config", "images", "list", wanted, ctx->cfg->image_repository[0] ? repository : NULL, NULL};
    cleanup_result struct spawn_result res = {0};
    int rc = exec_ask(ctx, TOOL_KUBEADM, argv, QUERY_MS, &res, err);
    if (rc == 0)
        parse_images(res.out, res.out_bytes, images);
    return rc;
}

int kubeadm_images(struct exec_ctx *ctx, const char *version, struct parse_images *images, struct err *err)
{
    int rc = list_images(ctx, version, images, err);
    if (rc == 0)
        image_names_customize(ctx, images);
    return rc;
}

int kubeadm_image(struct exec_ctx *ctx, const char *program, char out[static PARSE_IMAGE_BYTES],
                  struct err *err)
{
    struct kubeadm k;
    struct parse_images images = {0};
    int rc = kubeadm_at_hand(ctx, &k, err);
    if (rc == 0)
        rc = list_images(ctx, k.version, &images, err);
    if (strcmp(program, "pause") != 0) /* which saves a worker an API request */
        image_names_customize(ctx, &images);
    const char *name = parse_image_of(&images, program);
    mem_clip_text(out, PARSE_IMAGE_BYTES, name ? name : "");
    return rc;
}

/* Docker brings containerd along. kubeadm up to 1.23 uses Docker through its own shim: which of the two is
 * meant it knows best. */
static bool may_use_docker(struct exec_ctx *ctx)
{
    struct kubeadm k;
    const struct kubernetes *rules = NULL;
    if (files_exists(ctx, "/run/docker.sock") && ask_version(ctx, &k, NULL) == 0)
        rules = kubernetes_of(k.version);
    return rules && rules->runs_docker;
}

const char *kubeadm_cri_socket(struct exec_ctx *ctx)
{
    static const char *const urls[] = {"unix:///run/crio/crio.sock", "unix:///run/cri-dockerd.sock",
                                       "unix:///run/containerd/containerd.sock"};
    for (size_t i = 0; i < COUNT_OF(urls); i++)
        if (files_exists(ctx, text_after(urls[i], "unix://")))
            return i == 2 && may_use_docker(ctx) ? "" : urls[i];
    return "";
}

/* crictl info: config.containerd.runtimes.<default>.options.SystemdCgroup, as containerd tells it. */
static const char *driver_in(const char *text, size_t n)
{
    json_auto_t *root = json_loadb(text, n, 0, NULL);
    json_t *containerd = jpath_at(root, "config.containerd");
    const char *name = jpath_text_or_null(containerd, "defaultRuntimeName");
    json_t *runtime = json_object_get(json_object_get(containerd, "runtimes"), name ? name : "runc");
    json_t *flag = jpath_at(runtime, "options.SystemdCgroup");
    return json_is_true(flag) ? "systemd" : json_is_false(flag) ? "cgroupfs" : "";
}

int kubeadm_cgroup_driver(struct exec_ctx *ctx, const char **driver, struct err *err)
{
    const char *socket = kubeadm_cri_socket(ctx);
    *driver = "";
    if (!socket[0])
        return 0;
    const char *const argv[] = {"crictl", "--runtime-endpoint", socket, "info", NULL};
    cleanup_result struct spawn_result res = {0};
    int rc = exec_ask(ctx, TOOL_CRICTL, argv, QUERY_MS, &res, err);
    if (rc == 0)
        *driver = driver_in(res.out, res.out_bytes);
    if (rc == 0 || rc == KPEER_ENOTFOUND || ctx->dry_run)
        return 0;
    err_wrap(err, "the container runtime does not report its cgroup driver");
    return err_hint(err, "check its output: `sudo crictl --runtime-endpoint %s info`", HINT_WORD(socket));
}

int kubeadm_run_document(struct exec_ctx *ctx, const char *const *verbs, const char *name,
                         const char *document, const char *const *extra, struct err *err)
{
    cleanup_private struct files_private doc = {0};
    const char *const config[] = {"--config", ctx->dry_run ? name : doc.path, NULL};
    const char *const *const parts[] = {verbs, config, extra};
    const char *argv[24] = {"kubeadm"};
    size_t n = 1;
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        for (const char *const *word = parts[i]; word && *word; word++) {
            if (n + 1 == COUNT_OF(argv))
                return err_set(err, KPEER_ELIMIT, "too many arguments");
            argv[n++] = *word;
        }
    }
    if (ctx->dry_run)
        exec_say_document(ctx, name, document);
    int rc = ctx->dry_run ? 0 : files_private_write(ctx, name, document, strlen(document), &doc, err);
    return rc ? rc : kubeadm_run(ctx, argv, 0, err);
}

int kube_need_admin(const struct exec_ctx *ctx, struct err *err)
{
    if (ctx->dry_run || files_exists(ctx, KUBE_ADMIN))
        return 0;
    return err_set(err, KPEER_ESTATE, "this host is not a control plane: there is no " KUBE_ADMIN);
}
