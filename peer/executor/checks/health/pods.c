/* The pod network of this host, by the probe pod that the proof was made with. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/checks/drift/programs.h"
#include "peer/executor/checks/drift/state.h"
#include "peer/executor/checks/health/cause.h"
#include "peer/executor/checks/health/probes.h"
#include "peer/executor/host/network/addresses.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/base/files.h"
#include "peer/executor/kube/manifest.h"

#define CLOSED_PORT 9  /* nothing listens in the pod: to be refused by it is its answer */
#define STUCK_S     20 /* the kubelet tries a failed sandbox again within 15 s */
/* The kubelet and the runtime create their sockets when they start. */
#define WATCHED                                                                                              \
    "/var/lib/kubelet/device-plugins/kubelet.sock,/run/{containerd/containerd,crio/crio}.sock,"              \
    "/etc/cni/net.d/*.conf*,/opt/cni/bin,/run/flannel/subnet.env"

static bool pod_answers(const char *address)
{
    cleanup_fd int fd = web_connect(address, CLOSED_PORT);

    return fd >= 0 || fd == -ECONNREFUSED;
}

/* The list of all pods of a full host may be too long for one response. */
void health_identify(struct health *h)
{
    h->pods = api_read(h->ctx, TEXTF("/api/v1%s%s", HEALTH_PODS_ON, h->step->node_name));
    h->result->network = cni_identify(h->ctx, h->pods);
    h->pods_partial = !h->pods;
    if (h->pods_partial)
        h->pods =
            api_read(h->ctx, TEXTF("/api/v1/namespaces/kube-system%s%s", HEALTH_PODS_ON, h->step->node_name));
}

static void suggest_remedy(struct health *h, enum health_remedy remedy)
{
    if (h->remedy == REMEDY_NONE && cni_of(h->ctx)->managed && !health_ignores(h->ctx, PROBE_POD_NETWORK))
        h->remedy = remedy;
}

static bool check_bridge_range(struct health *h)
{
    if (!cni_is_bridge_stale(h->ctx))
        return true;
    suggest_remedy(h, REMEDY_RESTART_PODS);
    return health_fail(h, PROBE_POD_NETWORK,
                       "`sudo kpeer up`  # it gives the pods on this host new addresses",
                       "this host's Node has a new pod range: the pods that run here are unreachable");
}

static bool report_silent_pod(struct health *h, const char *address)
{
    if (!cni_of(h->ctx)->managed)
        return health_fail(h, PROBE_POD_NETWORK,
                           "check the pod network's own pods; after replacing it, recreate all other pods, "
                           "also: `kubectl -n " PROBE_NAMESPACE " delete pods --all`",
                           "pods on this host do not answer: %s is the probe's", address);
    bool bridge = files_exists(h->ctx, HEALTH_BRIDGE);
    suggest_remedy(h, bridge ? REMEDY_RESTART_PROBE : REMEDY_RESTART_PODS);
    return health_fail(h, PROBE_POD_NETWORK, NULL,
                       bridge ? "pods on this host do not answer: %s is the probe's"
                              : "pods on this host do not answer: the bridge cni0 of %s is gone",
                       address);
}

/* A pod that was started anew has another address. Without an answer of the API server nothing is known. */
bool health_probe_pod(struct health *h, struct parse_pod *pod)
{
    if (!check_bridge_range(h) || !probes_find_pod(h->ctx, h->step, pod))
        return false;
    if (pod->running)
        return pod_answers(pod->ip) || report_silent_pod(h, pod->ip);
    suggest_remedy(h, REMEDY_RESTART_PROBE);
    if (pod->found)
        return health_fail(h, PROBE_POD_NETWORK, NULL, "the probe pod does not run: %s",
                           strcmp(pod->state, "Running") != 0 ? pod->state
                                                              : "it has stopped, and has not started again");
    return health_fail(h, PROBE_POD_NETWORK, NULL, "there is no probe pod on this host");
}

void health_pods(struct health *h)
{
    struct parse_pod pod = {0};

    if (check_bridge_range(h) && !pod_answers(h->step->pod_address) && health_probe_pod(h, &pod))
        memcpy(h->result->health.pod_address, pod.ip, sizeof(h->result->health.pod_address));
}

/* The list of this Node's pods usually has the verified probe pod, which saves a request. */
static bool find_probe_pod(const struct health *h, struct parse_pod *pod)
{
    const json_t *listed = jpath_find(json_object_get(h->pods, "items"), "metadata.labels.app", PROBE_NAME);

    if (jpath_is(listed, "metadata.namespace", PROBE_NAMESPACE) && !h->result->health.pod_address[0] &&
        parse_pod_named(h->pods, jpath_text(listed, "metadata.name"), pod) && pod->running &&
        strcmp(pod->ip, h->step->pod_address) == 0)
        return true;
    return probes_find_pod(h->ctx, h->step, pod);
}

void health_apps(struct health *h)
{
    struct parse_pod pod = {0};

    if (*health_first_fault(h->result))
        return;
    if (!find_probe_pod(h, &pod) || !pod.running ||
        !probes_run(h->ctx, h->step, pod.uid, NULL, h->canary, h->result))
        probe_add(
            h->result,
            probe_finding(PROBE_UNCHECKED, FINDING_WARN,
                          "Services and DNS are not checked: the API server or the probe pod is unavailable",
                          "on a master: `kubectl -n " PROBE_NAMESPACE " describe pods`"));
    health_stale_pods(h);
}

static void note_change(struct health *h, time_t at_s)
{
    if (at_s > (time_t)h->result->health.changed_s)
        h->result->health.changed_s = (uint64_t)at_s;
}

/* A system pod that has started, or a user's pod that is stuck without a sandbox. */
static void note_pod_change(struct health *h, const json_t *pod)
{
    time_t now = time(NULL), age_s = parse_age(jpath_text(pod, "status.startTime"), now);
    const char *started = jpath_text(pod, "status.containerStatuses.0.state.running.startedAt");

    if (*started && cause_role(pod) != POD_OTHER)
        note_change(h, now - parse_age(started, now));
    else if (age_s > STUCK_S && jpath_is(pod, "status.phase", "Pending") &&
             !jpath_is(pod, "metadata.labels.app", NEW_POD_NAME) &&
             !parse_has_condition(pod, "PodReadyToStartContainers", "True"))
        note_change(h, now - age_s + STUCK_S);
}

void health_new_pods(struct health *h)
{
    const json_t *pods = json_object_get(h->pods, "items");
    cleanup_glob glob_t files =
        state_list(h->ctx, TEXTF("{" WATCHED ",%s/executor/system-objects.json}", h->ctx->cfg->state_dir));
    struct stat file;

    if (pods && !h->pods_partial && addresses_have_leaked(h->ctx, json_array_size(pods)))
        health_fail(h, PROBE_POD_ADDRESSES, NULL,
                    "new pods cannot start: leftover files in " POD_ADDRESSES " take all free addresses");
    for (size_t i = 0; i < files.gl_pathc; i++)
        note_change(h, stat(files.gl_pathv[i], &file) == 0 ? file.st_ctime : 0);
    note_change(h, programs_last_change(h->ctx));
    json_each (pod, pods)
        note_pod_change(h, pod);
}
