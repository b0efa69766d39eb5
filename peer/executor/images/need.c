#include "peer/executor/images/need.h"

#include <string.h>

#include "peer/executor/images/parse_images.h"
#include "peer/executor/network/cni.h"
#include "peer/executor/kubeadm/kubeadm.h"
#include "peer/executor/network/policy.h"
#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"

#define QUERY_MS 15000

static void add_image(struct need *need, enum step_role role, const char *name, const char *of, bool worker)
{
    struct need_image *image = &need->image[need->count];
    if ((role == STEP_ROLE_WORKER && !worker) || need->count == NEED_MAX ||
        !reference_full(name, image->name))
        return;
    for (size_t i = 0; i < need->count; i++)
        if (strcmp(need->image[i].name, image->name) == 0)
            return;
    image->of = of;
    image->worker = worker;
    need->count++;
}

/* What may run on a worker: kube-proxy and pause do, CoreDNS can be put on any Node. */
static bool is_workers(const char *name)
{
    return strstr(name, "/kube-proxy:") || strstr(name, "/pause:") || strstr(name, "/coredns:");
}

static int add_kubernetes(struct exec_ctx *ctx, enum step_role role, struct need *need, struct err *err)
{
    struct kubeadm k;
    struct parse_images images = {0};
    int rc = kubeadm_at_hand(ctx, &k, err);
    if (rc != 0)
        return rc;
    const char *wanted = ctx->cfg->kubernetes_version;
    mem_copy_text(need->version, sizeof need->version, wanted_is_exact(wanted) ? wanted : k.version);
    rc = kubeadm_images(ctx, need->version, &images, err);
    if (rc != 0)
        return err_wrap(err, "kubeadm does not list its images");
    for (size_t i = 0; i < images.count; i++)
        add_image(need, role, images.names[i], "kubernetes", is_workers(images.names[i]));
    return 0;
}

static int add_network(struct exec_ctx *ctx, enum step_role role, struct need *need, struct err *err)
{
    struct parse_images images = {0};
    int rc = cni_images(ctx, &images, err);

    for (size_t i = 0; i < images.count; i++)
        add_image(need, role, images.names[i], cni_of(ctx)->id, true);
    return rc;
}

static void add_policy(const struct exec_ctx *ctx, enum step_role role, struct need *need)
{
    char name[REFERENCE_BYTES];
    size_t at = need->count;
    policy_image(ctx->cfg, name);
    add_image(need, role, name, "network-policy", true);
    if (need->count > at)
        need->image[at].optional = true;
}

static bool ask_containerd(const struct exec_ctx *ctx, char name[static REFERENCE_BYTES])
{
    cleanup_free char *text =
        exec_output(ctx, (const char *const[]){"containerd", "config", "dump", NULL}, QUERY_MS, false);

    return text && parse_images_pinned(text, name);
}

/* containerd starts each pod with an image of its own configuration, which is not always kubeadm's. */
static void add_runtimes(struct exec_ctx *ctx, enum step_role role, struct need *need)
{
    char name[REFERENCE_BYTES];
    const char *socket = kubeadm_cri_socket(ctx);
    const char *const argv[] = {"crictl", "--runtime-endpoint", socket, "info", NULL};
    cleanup_result struct spawn_result res = {0};
    bool told = socket[0] && exec_ask(ctx, TOOL_CRICTL, argv, QUERY_MS, &res, NULL) == 0 &&
                parse_images_sandbox(res.out, res.out_bytes, name);
    if (told || (strstr(socket, "/containerd.sock") && ask_containerd(ctx, name)))
        add_image(need, role, name, "runtime", true);
}

static int list_required(struct exec_ctx *ctx, enum step_role role, struct need *need, struct err *err)
{
    memset(need, 0, sizeof *need);
    int rc = add_kubernetes(ctx, role, need, err);
    if (rc == 0)
        rc = add_network(ctx, role, need, err);
    if (rc != 0)
        return rc;
    if (ctx->cfg->probe_image[0])
        add_image(need, role, ctx->cfg->probe_image, "probe", true);
    return 0;
}

int need_list_for_bundle(struct exec_ctx *ctx, struct need *need, struct err *err)
{
    int rc = list_required(ctx, STEP_ROLE_MASTER, need, err);
    if (rc == 0 && ctx->cfg->network_policy != POLICY_SETTING_OFF && cni_of(ctx)->needs_policy_controller)
        add_policy(ctx, STEP_ROLE_MASTER, need);
    return rc;
}

int need_list(struct exec_ctx *ctx, enum step_role role, struct need *need, struct err *err)
{
    int rc = list_required(ctx, role, need, err);
    if (rc != 0)
        return rc;
    add_runtimes(ctx, role, need);
    if (policy_needs_image(ctx))
        add_policy(ctx, role, need);
    return 0;
}
