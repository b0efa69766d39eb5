/* What the cluster says of this host's Node. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/checks/health/probes.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/network/overlay.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/host/node/node_settings.h"
#include "peer/executor/checks/verify/new_pod.h"
#include "protocol/base/mem.h"

static void tell_api(struct health *h, int code, const struct err *why)
{
    if (code == KPEER_EAUTH)
        health_fail(h, PROBE_NODE, NULL, "a certificate is rejected: %s", why->text);
    else
        health_fail(h, PROBE_API, NULL, "%s", why->text);
}

/* A worker has its master. A master may be alone. The pod of a deleted Node stays an endpoint for a while. */
static bool has_other_hosts(const struct health *h)
{
    if (!files_exists(h->ctx, HEALTH_API_MANIFEST))
        return true;
    json_auto_t *endpoints = api_read(h->ctx, PROBE_PATH "/endpoints/" PROBE_PODS);
    const json_t *pods = probes_addresses(endpoints);

    json_each (pod, pods) {
        const char *name = jpath_text(pod, "nodeName");
        if (!name[0] || strcmp(name, h->step->node_name) == 0)
            continue;
        json_auto_t *node = api_read_as_admin(h->ctx, TEXTF("/api/v1/nodes/%s", name));
        if (node)
            return true;
    }
    return false;
}

static bool fail_network(struct health *h, const char *next, const char *detail)
{
    if (!health_ignores(h->ctx, PROBE_FLANNEL))
        h->remedy = REMEDY_RESTART_NETWORK;
    return health_fail(h, PROBE_FLANNEL, next, "%s", detail);
}

static bool check_overlay(struct health *h)
{
    char fault[ERR_TEXT_BYTES];

    if (!cni_of(h->ctx)->managed)
        return true;
    json_auto_t *fetched = h->canary ? NULL : api_read(h->ctx, CANARY);
    if (overlay_find_fault(h->ctx, &h->node, h->canary ? h->canary : fetched, fault))
        return fail_network(h, NULL, fault);
    return true;
}

bool health_network(struct health *h)
{
    const struct cni_plugin *cni = cni_of(h->ctx);
    bool only_with_peers;
    struct cni_fault fault;
    const char *loss = cni_find_loss(h->ctx, &h->node, &only_with_peers);
    const char *file = cni_find_lost_file(h->ctx, h->pods);

    if (loss && (!only_with_peers || has_other_hosts(h)))
        return fail_network(h, NULL, loss);
    if (file)
        return fail_network(h, NULL, TEXTF("%s's file %s is gone: new pods cannot start", cni->name, file));
    /* A network that started while the Node had another address keeps that one. */
    if (!h->node.network_ip[0] || strcmp(h->node.internal_ip, h->step->address) != 0)
        return true;
    if (cni->verify_node(h->ctx, &h->node, h->step->address, &fault))
        return check_overlay(h);
    return !fault.restart_helps || fail_network(h, fault.hint, fault.text);
}

/* The API server forbids deleting this namespace. It keeps running if its etcd restarts without data. */
static bool is_etcd_emptied(struct exec_ctx *ctx)
{
    return ctx->kind == STEP_HEALTH && files_exists(ctx, HEALTH_API_MANIFEST) &&
           !maintenance_node_is_deleted(ctx) &&
           api_get(ctx, API_QUICK, API_SYSTEM, NULL, NULL) == KPEER_ENOTFOUND;
}

bool health_read_node(struct health *h)
{
    const char *name = h->step->node_name;
    json_auto_t *node = NULL;
    struct err why = {0};
    int code = api_get(h->ctx, API_QUICK | API_KUBELET, API_NODE(name), &node, &why);
    int status = h->ctx->api_status;

    h->node_missing = code == KPEER_ENOTFOUND;
    if (node || h->node_missing)
        maintenance_note_node(h->ctx, name, node);
    if (status == WEB_FORBIDDEN && api_is_starting(h->ctx)) {
        tell_api(h, err_set(&why, KPEER_EIO, "the API server is not ready: it responds with 403"), &why);
    } else if (code && status <= WEB_OK) {
        h->ctx->api_down |= h->ctx->kind == STEP_HEALTH;
        tell_api(h, code, &why);
    } else if (h->node_missing && is_etcd_emptied(h->ctx)) {
        health_fail(h, PROBE_ETCD, NULL, "this master's etcd has lost its data");
    } else if (h->node_missing) {
        health_fail(h, PROBE_NODE, "`sudo systemctl restart kubelet`  # it registers its Node when it starts",
                    "the cluster has no Node %s%s", name,
                    maintenance_node_is_deleted(h->ctx) ? " any more: it was deleted" : "");
        h->result->findings[h->result->finding_count - 1].reason = REASON_NO_NODE;
    } else if (status == 401 || status == 403) {
        health_fail(h, PROBE_NODE, NULL, "the API server refuses this host's kubelet (%d)", status);
    } else if (node) {
        cni_parse_node(node, &h->node);
        health_pressure(h, node, time(NULL));
        if (h->ctx->kind == STEP_HEALTH) {
            node_settings_check(h->ctx, name, node, h->result);
            failures_report(node, h->result);
        }
    }
    return code == 0;
}

/* The kubelet's reason lists all that is open, in changing order. Most often it is only the pod network. */
bool health_node_ready(struct health *h)
{
    const char *reason = h->node.ready_reason;

    if (h->node.ready)
        return true;
    if (h->result->network == STEP_NETWORK_NONE)
        return health_fail(h, PROBE_NODE, PROBE_INSTALL_NETWORK, PROBE_NO_NETWORK);
    if (strstr(reason, "NetworkPluginNotReady"))
        return health_fail(h, PROBE_NODE, NULL, "the Node is not Ready: %s does not run here yet",
                           cni_of(h->ctx)->name);
    return health_fail(h, PROBE_NODE, NULL, "the Node is not Ready: %s",
                       reason[0] ? reason : "its kubelet has not reported yet");
}

void health_node(struct health *h, bool running)
{
    if (health_read_node(h) && (health_network(h) || health_ignores(h->ctx, PROBE_FLANNEL)) && running)
        (void)health_node_ready(h);
}
