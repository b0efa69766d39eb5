#include "peer/executor/host/network/policy.h"

#include <stdio.h>
#include <string.h>

#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/apps_look.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/kube/api/created.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/kube/manifest.h"
#include "protocol/base/mem.h"

#define REGISTRY  "registry.k8s.io"
#define IMAGE     "networking/kube-network-policies:v1.1.1"
#define POLICIES  "/apis/networking.k8s.io/v1/namespaces/" PROBE_NAMESPACE "/networkpolicies/"
#define UNLABELED "/api/v1/nodes?labelSelector=%21" POLICY_LABEL
#define USERS_POLICIES                                                                                       \
    "/apis/networking.k8s.io/v1/networkpolicies"                                                             \
    "?limit=1&fieldSelector=metadata.namespace%21%3D" PROBE_NAMESPACE

static bool is_allowed(const struct exec_ctx *ctx)
{
    return ctx->cfg->network_policy != POLICY_SETTING_OFF && cni_of(ctx)->needs_policy_controller;
}

void policy_image(const struct executor_config *cfg, char out[static REFERENCE_BYTES])
{
    snprintf(out, REFERENCE_BYTES, "%s/%s", cfg->image_repository[0] ? cfg->image_repository : REGISTRY,
             reference_is_aliyun(cfg->image_repository) ? strchr(IMAGE, '/') + 1 : IMAGE);
}

bool policy_is_noted(const json_t *service, const char *annotation)
{
    return strcmp(apps_annotation(service, annotation), "true") == 0;
}

bool policy_needs_image(const struct exec_ctx *ctx)
{
    if (!is_allowed(ctx) || policy_kernel_missing(ctx))
        return false;
    if (ctx->cfg->network_policy == POLICY_SETTING_ON || !files_exists(ctx, KUBE_KUBELET))
        return true;
    json_auto_t *service = api_read(ctx, PROBE_PATH "/services/" PROBE_NAME);
    return policy_is_noted(service, POLICY_INSTALLED);
}

json_t *policy_annotations(const struct exec_ctx *ctx)
{
    json_auto_t *controller = is_allowed(ctx) ? api_read_as_admin(ctx, POLICY_DAEMONSET) : NULL;
    json_auto_t *policies = is_allowed(ctx) ? api_read_as_admin(ctx, USERS_POLICIES) : NULL;

    return json_pack("{s:s,s:s}", POLICY_INSTALLED, controller ? "true" : "false", POLICY_IN_USE,
                     json_array_size(json_object_get(policies, "items")) ? "true" : "false");
}

bool policy_find_unlabeled(const struct exec_ctx *ctx, char names[static POLICY_NAMES_BYTES])
{
    static const char more[] = ", ...";
    json_auto_t *nodes = api_read_as_admin(ctx, UNLABELED);
    const json_t *items = json_object_get(nodes, "items");

    names[0] = '\0';
    for (size_t i = 0, used = 0; i < json_array_size(items); i++, used = strlen(names)) {
        const char *name = apps_name(json_array_get(items, i));

        if (used && used + strlen(", ") + strlen(name) + sizeof more > POLICY_NAMES_BYTES) {
            snprintf(names + used, POLICY_NAMES_BYTES - used, "%s", more);
            break;
        }
        snprintf(names + used, POLICY_NAMES_BYTES - used, "%s%s", used ? ", " : "", name);
    }
    return items != NULL;
}

static void apply_policy(struct exec_ctx *ctx, const char *path, const char *name, json_t *spec)
{
    json_auto_t *policy = json_pack("{s:s,s:s,s:{s:s},s:o}", "apiVersion", "networking.k8s.io/v1", "kind",
                                    "NetworkPolicy", "metadata", "name", name, "spec", spec);

    (void)api_apply(ctx, API_QUICK, path, policy, NULL);
}

void policy_apply_for_probes(struct exec_ctx *ctx)
{
    apply_policy(ctx, POLICIES PROBE_NAME, PROBE_NAME,
                 json_pack("{s:{s:[{s:s,s:s,s:[sss]},{s:s,s:s,s:[s]}]},s:[ss],s:[{}],s:[{}]}",             //
                           "podSelector", "matchExpressions",                                              //
                           "key", "app", "operator", "In", "values", PROBE_NAME, TRIAL_NAME, NEW_POD_NAME, //
                           "key", "kpeer/role", "operator", "NotIn", "values", "caller",                   //
                           "policyTypes", "Ingress", "Egress", "ingress", "egress"));
    apply_policy(ctx, POLICIES TRIAL_NAME, TRIAL_NAME,
                 json_pack("{s:{s:{s:s}},s:[ss],s:[{s:[{s:s,s:i}]}],s:[{}]}",    //
                           "podSelector", "matchLabels", "kpeer/role", "caller", //
                           "policyTypes", "Ingress", "Egress",                   //
                           "ingress", "ports", "protocol", "TCP", "port", POLICY_ALLOWED_PORT, "egress"));
}

static int render_manifest(const struct exec_ctx *ctx, char **out, struct err *err)
{
    char image[REFERENCE_BYTES];

    size_t n = 0;

    policy_image(ctx->cfg, image);
    return manifest_render(policy_yaml, (const struct manifest_field[]){{"image", image}, {0}}, out, &n, err);
}

int policy_initial_manifest(const struct exec_ctx *ctx, char **out, struct err *err)
{
    return is_allowed(ctx) ? render_manifest(ctx, out, err) : 0;
}

static int install_controller(struct apps_look *l, struct err *err)
{
    cleanup_text char *manifest = NULL;
    char unlabeled[POLICY_NAMES_BYTES];
    json_auto_t *found = NULL;
    bool deleted = false;
    int rc = api_get(l->ctx, API_OPTIONAL, POLICY_DAEMONSET, &found, err);

    if (rc == 0 && !found)
        rc = created_before(l->ctx, "network-policy", "the DaemonSet " POLICY_NAME, &deleted, err);
    if (rc != 0 || found || deleted)
        return rc;
    if (!policy_find_unlabeled(l->ctx, unlabeled) || unlabeled[0]) {
        l->again = true;
        return 0;
    }
    rc = render_manifest(l->ctx, &manifest, err);
    if (rc != 0)
        return rc;
    exec_say(l->ctx, "network-policy", -1, "installing the NetworkPolicy controller");
    return api_apply_manifest(l->ctx, manifest, false, err);
}

int policy_apply_setting(struct apps_look *l, struct err *err)
{
    static const char *const paths[] = {
        API_SYSTEM_APPS "/daemonsets", "/apis/" API_RBAC "/v1/clusterrolebindings",
        "/apis/" API_RBAC "/v1/clusterroles", API_SYSTEM "/serviceaccounts", API_SYSTEM "/configmaps"};
    int rc = 0;

    for (size_t i = 0; l->ctx->cfg->network_policy == POLICY_SETTING_OFF && !rc && i < COUNT_OF(paths); i++)
        rc = api_delete_each(l->ctx, API_ONCE, TEXTF("%s?labelSelector=app%%3D" POLICY_NAME, paths[i]), "",
                             err);
    return l->ctx->cfg->network_policy == POLICY_SETTING_ON && cni_of(l->ctx)->needs_policy_controller
               ? install_controller(l, err)
               : rc;
}
