/* The steps that a control plane does through the API server: network and probe, delete; and its
 * kubeconfig. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/executor/apps/loadbalancer/floating.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/api/workload.h"
#include "peer/executor/host/adoption/marker.h"
#include "peer/executor/host/network/dns.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/host/network/policy.h"
#include "peer/executor/host/firewall/members_only.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/apps/storage/volumes.h"
#include "protocol/base/mem.h"

/* kubeadm requests no CPU for kube-proxy, so it starves beside a starting control plane, and CoreDNS then
 * waits for a connection that has no rule yet. A master with one CPU has no room for the request. */
static void request_cpu_for_proxy(struct exec_ctx *ctx)
{
    json_auto_t *patch =
        json_pack("{s:{s:{s:{s:[{s:s,s:{s:{s:s}}}]}}}}", "spec", "template", "spec", "containers", "name",
                  "kube-proxy", "resources", "requests", "cpu", "100m");
    if (!ctx->dry_run && sysconf(_SC_NPROCESSORS_ONLN) > 1)
        (void)api_patch(ctx, API_QUICK | API_STRATEGIC, WORKLOAD_PROXY, patch, NULL);
}

int kube_probe_manifest(struct exec_ctx *ctx, char **out, struct err *err)
{
    char image[PARSE_IMAGE_BYTES];
    size_t n = 0;
    /* By default a pod that does nothing: pause, which is on every Node already, since every pod needs it. */
    mem_clip_text(image, sizeof image, ctx->cfg->probe_image);
    if (!image[0])
        (void)kubeadm_image(ctx, "pause", image, NULL);
    return manifest_probe(image[0] ? image : PROBE_IMAGE, out, &n, err);
}

int kube_apply(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    cleanup_text char *network = NULL, *policy = NULL, *probe = NULL, *all = NULL;
    int rc = kube_need_admin(ctx, err);
    result->network = cni_of(ctx)->network;
    cni_remember(ctx, cni_of(ctx)->managed);
    if (rc == 0)
        rc = cni_manifest(ctx, step, &network, err);
    json_auto_t *old_probe = NULL;
    if (rc == 0)
        rc = api_get(ctx, API_OPTIONAL, PROBE_DAEMONSET, &old_probe, err);
    if (rc == 0 && !old_probe) {
        request_cpu_for_proxy(ctx);
        rc = members_only_confirm(ctx, step->address, err);
        rc = rc ? rc : policy_initial_manifest(ctx, &policy, err);
    }
    if (rc != 0)
        return rc;
    rc = kube_probe_manifest(ctx, &probe, err);
    if (rc != 0)
        return rc;
    /* Each begins with "---". The probe comes last, because it marks a cluster as no longer new. */
    if (asprintf(&all, "%s\n%s\n%s%s", network ? network : "", policy ? policy : "",
                 old_probe ? "" : MARKER_YAML(FAILOVER_MARKER) DNS_SWITCH_YAML, probe) < 0) {
        all = NULL;
        return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    if (ctx->dry_run)
        exec_say_document(ctx, "network and probe", all);
    rc = api_apply_manifest(ctx, all, ctx->cfg->flannel_manifest[0], err);
    return rc == 0 ? 0 : err_wrap(err, "cannot set up the pod network");
}

int kube_delete_node(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    (void)result;
    int rc = kube_need_admin(ctx, err);
    if (rc == 0 && !step->force)
        rc = adoption_check_name(ctx, step->node_name, err);
    if (rc == 0)
        rc = api_delete(ctx, API_RETRY, API_NODE(step->node_name), err);
    if (rc == 0)
        volumes_forget(ctx, step->node_name);
    return rc;
}

int kube_replace_node(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                      struct err *err)
{
    json_auto_t *objects = json_array();
    if (kube_need_admin(ctx, err) || api_list(ctx, API_RETRY, APPS_VOLUMES_PATH, objects, err))
        return err->code;
    json_each (object, objects) {
        struct volume volume;
        if (!volume_read(object, &volume) || !(volume.flags & VOLUME_BOUND))
            continue;
        if (strcmp(volume_host_of(object), step->node_name) != 0)
            continue;
        err_set(err, KPEER_EREFUSED, "an absent host of this name has the data of claim %s", volume.claim);
        return err_hint(err, "on the new host: `sudo kpeer why`");
    }
    return kube_delete_node(ctx, step, result, err);
}

int kube_kubeconfig(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                    struct err *err)
{
    (void)step;
    char *bytes = NULL;
    size_t n = 0;
    if (ctx->dry_run)
        return err_set(err, KPEER_ESTATE, "a dry run has no cluster, so there is no kubeconfig");
    int rc = kube_need_admin(ctx, err);
    if (rc == 0)
        rc = files_read(ctx, KUBE_ADMIN, STEP_BLOB_MAX, &bytes, &n, err);
    if (rc == 0) {
        floating_adapt_kubeconfig(ctx, &bytes, &n);
        result->blob = (uint8_t *)bytes;
        result->blob_bytes = n;
    }
    return rc;
}
