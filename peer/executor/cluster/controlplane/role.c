#include "peer/executor/cluster/controlplane/role.h"

#include "peer/base/jpath.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/mem.h"

#define OLD_ROLE_LABEL "node-role.kubernetes.io/master"
/* kubeadm puts it on control planes: cloud load balancers leave these Nodes out. */
#define BALANCER_LABEL "node.kubernetes.io/exclude-from-external-load-balancers"

int role_list_masters(struct exec_ctx *ctx, json_t *nodes, struct err *err)
{
    int code = api_list(ctx, API_RETRY, API_NODES "?labelSelector=" ROLE_LABEL, nodes, err);

    if (code)
        return code;
    return api_list(ctx, API_RETRY, API_NODES "?labelSelector=" OLD_ROLE_LABEL, nodes, err);
}

static bool is_role_taint(const json_t *taint)
{
    return jpath_is(taint, "key", ROLE_LABEL) || jpath_is(taint, "key", OLD_ROLE_LABEL);
}

bool role_has_taint(const json_t *node)
{
    json_each (taint, jpath_at(node, "spec.taints"))
        if (is_role_taint(taint))
            return true;
    return false;
}

/* Kubernetes 1.24 sets both taints but only one label. */
void role_drop_taints(const json_t *node)
{
    json_t *taints = jpath_at(node, "spec.taints");

    for (size_t i = json_array_size(taints); i-- > 0;)
        if (is_role_taint(json_array_get(taints, i)))
            json_array_remove(taints, i);
}

/* `labels` is a merge patch, or NULL. */
static int patch_once(struct exec_ctx *ctx, const char *name, json_t *labels, struct err *err)
{
    json_auto_t *node = NULL;
    int code = api_get(ctx, API_RETRY | API_OPTIONAL, API_NODE(name), &node, err);

    if (code || !node)
        return code;
    role_drop_taints(node);
    json_auto_t *patch = json_pack("{s:{s:s,s:O*},s:{s:O?}}", "metadata", "resourceVersion",
                                   jpath_text(node, "metadata.resourceVersion"), "labels", labels, "spec",
                                   "taints", jpath_at(node, "spec.taints"));
    return api_patch(ctx, API_RETRY, API_NODE(name), patch, err);
}

static int patch_node(struct exec_ctx *ctx, const char *name, json_t *labels, struct err *err)
{
    enum { ATTEMPTS = 3 };
    int code = patch_once(ctx, name, labels, err);

    for (int i = 1; i < ATTEMPTS && code && ctx->api_status == WEB_CONFLICT; i++)
        code = patch_once(ctx, name, labels, err);
    return code;
}

int role_unmark(struct exec_ctx *ctx, const char *name, struct err *err)
{
    json_auto_t *labels = json_pack("{s:n,s:n,s:n}", ROLE_LABEL, OLD_ROLE_LABEL, BALANCER_LABEL);

    return patch_node(ctx, name, labels, err);
}

int role_untaint(struct exec_ctx *ctx, const char *name, struct err *err)
{
    return patch_node(ctx, name, NULL, err);
}
