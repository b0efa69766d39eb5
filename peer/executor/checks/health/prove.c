/* The steps that verify a Node: it is this host's and passes the probes, and a pod on another host responds.
 */
#include <stdio.h>
#include <string.h>

#include "peer/executor/base/system/dial.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/kube/last_words.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/host/node/node_name.h"
#include "peer/executor/host/node/node_settings.h"
#include "peer/executor/host/node/kubelet_hooks.h"
#include "peer/executor/host/node/original.h"

#define LOOK_MS       500
#define ASK_WHY_MS    10000
#define ECHO_MS       1000
#define ECHO_BYTES    84
#define ASK_MS        15000 /* what lasts so long has a reason, which the kubelet may know */
#define BACKOFF_S     300   /* the longest pause between two starts of a container */
#define LASTS_MS      60000 /* what no waiting will change */
#define MISSED_MS     13000 /* a kubelet tries four times in 2 s, and reports its status every 10 s */
#define UNTOLD_MS     15000 /* a pod network that runs has set up the Node by then */
#define NO_NETWORK_MS 3000  /* for a network's DaemonSet to put a pod beside the probe's … */
#define NO_MANAGED_MS 30000 /* … or where kpeer's own is expected */

/* Who this host is, to tell its Node from another host's of the same name. */
struct self {
    char product_uuid[PARSE_UUID_BYTES];
    char machine_id[PARSE_UUID_BYTES];
};

struct proof {
    struct exec_ctx *ctx;
    const struct step *step;
    struct self self;
    struct finding missing; /* the first probe that fails */
    bool lasting;           /* waiting will not change it */
    struct finding told;    /* the last one that was reported … */
    uint64_t told_ms;       /* … and when */
    struct node_gone gone;
    time_t began;
    char words[LAST_WORDS_BYTES + 32]; /* the last error of the component behind it */
    bool restarted_pods, restarted_network, restarted_kubelet, requested_settings;
    uint64_t hurry_ms;  /* when the kubelet is restarted, if it still misses the API server; 0: it does not */
    uint64_t untold_ms; /* since when the Node has not been set up by the pod network */
    uint64_t no_network_ms;   /* since when it has no pod network */
    uint32_t network_wait_ms; /* how long that has to last */
};

/* kubelet reports the product UUID; where the host has none, the machine-id. Some hypervisors give all their
 * machines one UUID: so both must fit, where both are told. A text that is no UUID does not equal itself. */
static bool is_own(const struct self *self, const struct parse_node *node)
{
    if (parse_uuid_equal(self->machine_id, self->machine_id) &&
        parse_uuid_equal(node->machine_id, node->machine_id) &&
        !parse_uuid_equal(self->machine_id, node->machine_id))
        return false;
    if (self->product_uuid[0] && parse_uuid_equal(self->product_uuid, node->system_uuid))
        return true;
    if (self->product_uuid[0] && parse_uuid_equal(node->system_uuid, node->system_uuid))
        return false;
    return parse_uuid_equal(self->machine_id, node->machine_id);
}

/* A kubelet that found no API server as it started tries again after longer and longer pauses, up to two
 * minutes, and its Node is not Ready before (initializeCSINode in Kubernetes' csi_plugin.go). One that has
 * just joined says the same for a moment, until its certificate is signed. One restart only: the Node keeps
 * the message until the new kubelet reports, which takes long on a busy host. */
static void hurry_kubelet(struct proof *p, const struct parse_node *node)
{
    if (p->restarted_kubelet || !strstr(node->ready_reason, "failed to initialize CSINode")) {
        p->hurry_ms = clock_ms() < p->hurry_ms ? p->hurry_ms : 0;
        return;
    }
    p->hurry_ms = p->hurry_ms ? p->hurry_ms : clock_ms() + MISSED_MS;
    if (clock_ms() < p->hurry_ms)
        return;
    p->restarted_kubelet = true;
    exec_say(p->ctx, "prove", -1, "the kubelet started before the API server: restarting it");
    (void)maintenance_restart_kubelet(p->ctx, NULL);
}

static bool check_identity(const struct proof *p, struct health *h)
{
    const struct parse_node *node = &h->node;

    if (!is_own(&p->self, node))
        health_fail(h, PROBE_IDENTITY, "two hosts have this name; rename one: `sudo kpeer up --name NAME`",
                    "the Node %s is another host's (system UUID %.40s, here %.40s)", node->name,
                    node->system_uuid, p->self.product_uuid[0] ? p->self.product_uuid : p->self.machine_id);
    else if (node->internal_ips != 1 || strcmp(node->internal_ip, p->step->address) != 0)
        health_fail(h, PROBE_IDENTITY,
                    PROBE_REPAIR "; or correct --node-ip in KUBELET_EXTRA_ARGS of /etc/default/kubelet; if "
                                 "this host had that address before, give it back",
                    "the Node's InternalIP is %s (%zu of them), it must be only %s",
                    node->internal_ip[0] ? node->internal_ip : "not set", node->internal_ips,
                    p->step->address);
    else if (!node->pod_cidr[0] && cni_of(p->ctx)->uses_node_range)
        health_fail(h, PROBE_IDENTITY,
                    "on the master: `kubectl get events -A --field-selector reason=CIDRNotAvailable`; a "
                    "cluster has one /24 of pod_cidr for each host, and gets no more later",
                    "no pod range is left for the Node %s, or the controller manager does not run",
                    node->name);
    else
        return true;
    return false;
}

/* A pod network may set up the Node only when it starts, so a recreated Node needs a restart of it. */
static bool check_network(struct proof *p, struct health *h)
{
    struct cni_fault fault;

    if (cni_of(p->ctx)->verify_node(p->ctx, &h->node, p->step->address, &fault))
        return true;
    p->untold_ms = p->untold_ms ? p->untold_ms : clock_ms();
    if (!p->restarted_network && fault.restart_helps && clock_ms() >= p->untold_ms + UNTOLD_MS) {
        p->restarted_network = true;
        cni_restart(p->ctx, "prove", "to set the Node's address");
    }
    return health_fail(h, probe_id_of(fault.check), fault.hint, "%s", fault.text);
}

/* A kubelet that stops during Flannel's postStart hook never runs that hook again. */
static void recover_network_config(struct proof *p)
{
    const struct cni_plugin *cni = cni_of(p->ctx);

    if (!cni->managed || p->restarted_network || !files_exists(p->ctx, cni->range_file) ||
        files_has_entry(p->ctx, CNI_FOLDER, cni_is_read))
        return;
    p->untold_ms = p->untold_ms ? p->untold_ms : clock_ms();
    p->restarted_network = clock_ms() >= p->untold_ms + UNTOLD_MS;
    if (p->restarted_network)
        cni_restart(p->ctx, "prove", "to write its configuration");
}

/* Other networks have ranges of their own. */
static bool check_pod_range(struct health *h, const struct parse_pod *pod)
{
    if (!cni_of(h->ctx)->uses_node_range || parse_in_cidr(pod->ip, h->node.pod_cidr))
        return true;
    return health_fail(
        h, PROBE_POD_NETWORK,
        "move the files of other pod networks out of /etc/cni/net.d, then: `sudo systemctl reboot`",
        "the probe pod's address %s is not in this Node's range %s", pod->ip, h->node.pod_cidr);
}

static bool lacks_network(struct proof *p, const struct health *h)
{
    if (h->result->network != STEP_NETWORK_NONE) {
        p->no_network_ms = 0;
        return false;
    }
    p->no_network_ms = p->no_network_ms ? p->no_network_ms : clock_ms();
    return clock_ms() >= p->no_network_ms + p->network_wait_ms;
}

/* The address that the proof answers, in `pod`, if it returns true. */
static bool run_probes(struct proof *p, struct health *h, struct parse_pod *pod)
{
    if (!health_read_node(h)) {
        p->lasting = h->node_missing && maintenance_node_is_deleted(p->ctx);
        if (h->node_missing)
            node_gone(p->ctx, p->step->node_name, &p->gone);
        return false;
    }
    h->result->finding_count = 0; /* a Node that is short of disk or memory is verified all the same */
    health_identify(h);
    p->lasting = !check_identity(p, h);
    if (p->lasting)
        return false;
    p->requested_settings = p->requested_settings || node_settings_publish(p->ctx, p->step->node_name);
    hurry_kubelet(p, &h->node);
    if (!h->node.ready)
        recover_network_config(p);
    if (lacks_network(p, h)) {
        memcpy(pod->ip, p->step->address, sizeof pod->ip);
        return true;
    }
    return health_node_ready(h) && check_network(p, h) && health_probe_pod(h, pod) && check_pod_range(h, pod);
}

static bool look_once(struct proof *p, struct step_result *result)
{
    struct health h = {.ctx = p->ctx, .step = p->step, .result = result};
    struct parse_pod pod = {0};
    bool passed = run_probes(p, &h, &pod);

    json_decref(h.pods);
    if (passed)
        memcpy(result->health.pod_address, pod.ip, sizeof result->health.pod_address);
    else if (!result->finding_count)
        health_fail(&h, PROBE_API, NULL, "the API server responds with an error");
    p->missing = result->findings[0];
    result->finding_count = 0;
    bool may_restart = !p->restarted_pods && !(p->ctx->cfg->is_adopted && p->ctx->cfg->never_fixes);
    if (h.remedy == REMEDY_RESTART_PODS && may_restart) /* a pod that starts needs only time */
        p->restarted_pods = health_apply_remedy(&h, "prove");
    return passed;
}

/* On a control plane the cause may be a container that keeps exiting. */
static void ask_why(struct proof *p)
{
    char said[LAST_WORDS_BYTES] = "";
    p->words[0] = '\0';
    if (!probe_is(p->missing.check, PROBE_NODE) &&
        (!probe_is(p->missing.check, PROBE_API) || !files_exists(p->ctx, KUBE_ADMIN)))
        return;
    last_words_container(p->ctx, p->began - BACKOFF_S, said);
    if (said[0]) {
        snprintf(p->words, sizeof p->words, "; %s", said);
        return;
    }
    last_words_kubelet(p->ctx, p->began, said);
    if (said[0])
        snprintf(p->words, sizeof p->words, "; the kubelet reports: %s", said);
}

static void tell_missing(struct proof *p)
{
    bool same = strcmp(p->told.detail, p->missing.detail) == 0;
    if (same && (p->words[0] || clock_ms() < p->told_ms + ASK_MS))
        return;
    p->words[0] = '\0';
    if (same)
        ask_why(p);
    if (!same || p->words[0])
        exec_say(p->ctx, "prove", -1, "waiting: %s%s", p->missing.detail, p->words);
    if (!same || !p->lasting)
        p->told_ms = clock_ms();
    p->told = p->missing;
}

static int not_proven(struct proof *p, int rc, struct err *err)
{
    if (rc != KPEER_ETIMEOUT)
        return rc;
    if (p->ctx->still_ms)
        p->ctx->deadline_ms = clock_ms() + ASK_WHY_MS;
    if (!p->words[0])
        ask_why(p);
    err_set(err, KPEER_ETIMEOUT, "the Node %s is not verified as ready: %s%s", p->step->node_name,
            p->missing.detail, p->words);
    return err_hint(err, "%s", p->missing.next);
}

static int rehearse_proof(struct exec_ctx *ctx, const struct step *step, struct step_result *result)
{
    exec_say(ctx, "prove", -1,
             "would wait until Node %s is Ready, is this host (system UUID), has InternalIP %s, and its "
             "probe pod answers",
             step->node_name, step->address);
    memcpy(result->health.pod_address, step->address,
           sizeof result->health.pod_address); /* no pod: the host stands in for it */
    return 0;
}

/* Nothing that this host does for a Node of another name is let through. */
static int check_name(const struct proof *p, struct err *err)
{
    char name[STEP_NAME_BYTES];
    node_name_read(p->ctx, name);
    if (!name[0] || strcmp(name, p->step->node_name) == 0)
        return 0;
    return host_tell_renamed(p->ctx, name, p->step->node_name, err);
}

static int begin_proof(struct proof *p, struct err *err)
{
    (void)files_line(p->ctx, "/sys/class/dmi/id/product_uuid", p->self.product_uuid,
                     sizeof p->self.product_uuid);
    (void)files_line(p->ctx, "/etc/machine-id", p->self.machine_id, sizeof p->self.machine_id);
    p->network_wait_ms = cni_of(p->ctx)->managed ? NO_MANAGED_MS : NO_NETWORK_MS;
    if (!files_exists(p->ctx, KUBE_KUBELET)) {
        err_set(err, KPEER_ESTATE, "the kubelet cannot reach the cluster: there is no " KUBE_KUBELET);
        return err_hint(err, PROBE_REPAIR);
    }
    return check_name(p, err);
}

int prove_node(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    if (ctx->dry_run)
        return rehearse_proof(ctx, step, result);
    struct proof p = {.ctx = ctx, .step = step, .began = time(NULL)};
    int rc = begin_proof(&p, err);
    if (rc != 0)
        return rc;
    while (!look_once(&p, result)) {
        tell_missing(&p);
        rc = p.lasting && clock_ms() > p.told_ms + LASTS_MS ? KPEER_ETIMEOUT : exec_pause(ctx, LOOK_MS, err);
        if (rc != 0)
            return not_proven(&p, rc, err);
    }
    if (!ctx->cfg->is_adopted || files_lexists(ctx, ORIGINAL_UNIT))
        original_bind_kubelet(ctx, step->address);
    kubelet_hooks_keep(ctx);
    if (strcmp(result->health.pod_address, step->address) == 0)
        exec_say(ctx, "prove", 100, "Node %s has joined, and has no pod network yet", step->node_name);
    else
        exec_say(ctx, "prove", 100, "Node %s is verified, its probe pod %s answers", step->node_name,
                 result->health.pod_address);
    return 0;
}

/* By an echo request, because a firewall on the way may refuse a connection as the pod would. */
int health_reach(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    const struct dial pod = {.netns = DIAL_HOST, .to = step->pod_address, .wait_ms = ECHO_MS};
    struct cni_tunnel tunnel;
    int rc = 0, why = 0;
    (void)result;
    if (ctx->dry_run) {
        exec_say(ctx, "reach", -1, "would wait until the pod %s answers an echo request", step->pod_address);
        return 0;
    }
    while (rc == 0 && (why = dial_echo(&pod, ECHO_BYTES)) != 0)
        rc = exec_pause(ctx, 1, err);
    if (rc != KPEER_ETIMEOUT)
        return rc;
    cni_tunnel(ctx, &tunnel);
    err_set(err, rc, "the pod %s on another host does not answer from here: %s", step->pod_address,
            strerror(-why));
    return err_hint(err, "let %s pass between the hosts, and see `kubectl get pods -A`", tunnel.traffic);
}
