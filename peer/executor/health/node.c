/* What the cluster says of this host's Node, and the certificate by which the kubelet asks. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/executor/api/api.h"
#include "peer/executor/health/health.h"
#include "peer/executor/health/probes.h"
#include "peer/executor/apps/apps.h"
#include "peer/executor/network/cni.h"
#include "peer/executor/kube/files.h"
#include "peer/executor/node/maintenance.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/node/node_settings.h"
#include "peer/executor/kube/parse.h"
#include "peer/executor/pki/x509.h"
#include "protocol/base/mem.h"

#define REJOIN "`sudo kpeer leave --force`; then: `sudo kpeer up`"
#define TUNNEL "flannel." /* and the number of the VXLAN */

static const struct {
    const char *condition, *check, *text, *next;
} pressures[] = {
    {"DiskPressure", "disk", "the kubelet reports that the disk is nearly full, and evicts pods",
     "see what fills it: `sudo du -xh --max-depth=3 / | sort -h | tail`"},
    {"MemoryPressure", "memory", "the kubelet reports that memory is short, and evicts pods",
     "see what uses it: ps aux --sort=-rss | head"},
    {"PIDPressure", "processes", "the kubelet reports that there are too many processes, and evicts pods",
     "see who has them: ps -eo user= | sort | uniq -c | sort -n | tail"},
};

bool health_certificate(struct health *h)
{
    cleanup_text char *pem = NULL;
    char date[32] = "";
    size_t n = 0;
    struct x509_life life;
    time_t now = time(NULL), until;
    struct tm tm;
    if (files_read(h->ctx, API_CERTIFICATE, X509_TEXT_MAX, &pem, &n, NULL) != 0 ||
        x509_life(pem, n, &life, NULL) != 0)
        return false; /* it has not joined yet */
    h->result->until_s = life.until_s > 0 ? (uint64_t)life.until_s : 0;
    if (now < life.from_s) {
        health_tell(h, "clock",
                    "set it: `sudo timedatectl set-ntp true`; or: `sudo date -s 'YYYY-MM-DD HH:MM'`",
                    "the clock of this host is behind: its kubelet's certificate is not valid yet");
        return false;
    }
    if (now <= life.until_s)
        return true;
    until = (time_t)life.until_s;
    strftime(date, sizeof(date), "%Y-%m-%d", gmtime_r(&until, &tm));
    health_tell(h, "kubelet-certificate", "to renew it: `sudo kpeer up`",
                "the kubelet's certificate expired on %s", date);
    return false;
}

static void tell_api(struct health *h, int code, const struct err *why)
{
    if (code == KPEER_EAUTH)
        health_tell(h, "node", REJOIN, "the API server and this host do not accept each other: %.80s",
                    why->text);
    else if (files_exists(h->ctx, "/etc/kubernetes/manifests/kube-apiserver.yaml"))
        health_tell(h, "api", probes[PROBE_NODE].next, "%.150s", why->text);
    else
        (void)health_fail(h, PROBE_API, "%.150s", why->text);
}

static bool is_tunnel(const char *link)
{
    return strncmp(link, TUNNEL, strlen(TUNNEL)) == 0;
}

/* A worker has its master. A master may be alone. The pod of a deleted Node stays an endpoint for a while. */
static bool has_other_hosts(const struct health *h)
{
    if (!files_exists(h->ctx, "/etc/kubernetes/manifests/kube-apiserver.yaml"))
        return true;
    json_auto_t *endpoints = api_read(h->ctx, PROBE_PATH "/endpoints/" PROBE_PODS);
    const json_t *pods = probes_addresses(endpoints);

    for (size_t i = 0; i < json_array_size(pods); i++) {
        const char *name = apps_text(json_array_get(pods, i), "nodeName", NULL);
        char path[300];
        if (!name[0] || strcmp(name, h->step->node_name) == 0)
            continue;
        snprintf(path, sizeof path, "/api/v1/nodes/%s", name);
        json_auto_t *node = api_read_as_admin(h->ctx, path);
        if (node)
            return true;
    }
    return false;
}

bool health_flannel(struct health *h, const char *backend)
{
    const char *lost = NULL;

    if (!files_has_entry(h->ctx, CNI_FOLDER, cni_is_read))
        lost = "the configuration of the pod network in " CNI_FOLDER " is gone";
    else if (!backend[0] && files_exists(h->ctx, "/run/flannel/subnet.env"))
        lost =
            "the Node was recreated, and Flannel has not set its address: pods on this host are unreachable"
            "";
    else if (strcmp(backend, "vxlan") != 0)
        return true;
    else if (!files_has_entry(h->ctx, "/sys/class/net", is_tunnel))
        lost = "Flannel's interface is gone: pods on this host do not reach those of others";
    else if (cni_lacks_routes(h->ctx) && has_other_hosts(h)) /* it does not add them with its interface */
        lost = "Flannel's routes are gone: pods on this host do not reach those of others";
    if (!lost)
        return true;
    h->remedy = REMEDY_RESTART_FLANNEL;
    return health_fail(h, PROBE_FLANNEL, "%s", lost);
}

bool health_read_node(struct health *h)
{
    const char *name = h->step->node_name;
    struct web_answer a;
    struct err why = {0};
    int code = api_get_node(h->ctx, name, &a, &why);

    if (code == 0)
        maintenance_note_node(h->ctx, name, &a);
    if (code == 0 && a.status == 200)
        code = parse_node(a.body, a.n, &h->node, &why);
    else if (code == 0 && a.status == 403 && api_is_starting(h->ctx))
        code = err_set(&why, KPEER_EIO, "the API server is not ready: it responds with 403");
    h->node_missing = code == 0 && a.status == 404;
    if (code) {
        tell_api(h, code, &why);
    } else if (h->node_missing) {
        health_tell(h, "node", "`sudo systemctl restart kubelet`  # it makes its Node when it starts",
                    "the cluster has no Node %s%s", name,
                    maintenance_node_is_deleted(h->ctx) ? " any more: it was deleted" : "");
    } else if (a.status == 401 || a.status == 403) {
        health_tell(h, "node", REJOIN, "the API server refuses this host's kubelet (%d)", a.status);
    } else if (a.status == 200) {
        for (size_t i = 0; i < COUNT_OF(pressures); i++)
            if (parse_condition(a.body, a.n, pressures[i].condition))
                health_tell(h, pressures[i].check, pressures[i].next, "%s", pressures[i].text);
        if (h->ctx->kind == STEP_HEALTH)
            node_settings_check(h->ctx, name, &a, h->result);
    }
    free(a.body);
    return code == 0 && a.status == 200;
}

/* The kubelet's reason lists all that is open, in changing order. Most often it is only the pod network. */
bool health_node_ready(struct health *h)
{
    const char *reason = h->node.ready_reason;

    if (h->node.ready)
        return true;
    if (h->result->network == STEP_NETWORK_NONE) {
        health_tell(h, "node", PROBE_INSTALL_NETWORK, PROBE_NO_NETWORK);
        return false;
    }
    if (strstr(reason, "NetworkPluginNotReady"))
        return health_fail(h, PROBE_NODE, "the Node is not Ready: %s does not run here yet",
                           cni_is_flannel(h->ctx) ? "Flannel" : "the pod network");
    return health_fail(h, PROBE_NODE, "the Node is not Ready: %.130s",
                       reason[0] ? reason : "its kubelet has not reported yet");
}

void health_node(struct health *h, bool running)
{
    if (health_read_node(h) && (!cni_is_flannel(h->ctx) || health_flannel(h, h->node.flannel_backend)) &&
        running)
        (void)health_node_ready(h);
}
