/* NetworkPolicy on this host: the Node's label that selects it for the controller (network/policy.h), the
 * warning about policies that are not enforced, and the probe of `kpeer verify`. */
#include "peer/executor/host/network/policy.h"

#include <errno.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/checks/health/probes.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/checks/verify/trial.h"
#include "protocol/base/mem.h"

#define NOT_ENFORCED "NetworkPolicy is not enforced on this host: "
#define START_KPEER  "see `sudo kpeer members`; on a Node without kpeer: `sudo kpeer up --adopt`"
#define DENIED_PORT  10
#define ATTEMPT_MS   600
#define START_MS     15000 /* for a controller that has just been scheduled */
#define USERS_MS     5000  /* for the user's plugin to see the new pods */

enum host_state { HOST_SUPPORTED, HOST_UNSUPPORTED, HOST_DISABLED, HOST_OTHER, HOST_STATES };

static const char *const labels[HOST_STATES] = {"supported", "unsupported", "disabled", "other"};

/* ---- the label ---- */

static bool is_own_controller(const json_t *pod)
{
    return jpath_is(pod, "metadata.labels.app", POLICY_NAME);
}

/* Controllers that people run beside Flannel. A second kube-network-policies would share the first one's
 * nftables table. */
static bool is_other_controller(const json_t *pod)
{
    static const char *const images[] = {"kube-network-policies", "kube-router", "calico/node",
                                         "/cilium:", "antrea-agent"};
    const json_t *spec = json_object_get(pod, "spec"), *containers = json_object_get(spec, "containers");

    if (is_own_controller(pod) || !jpath_flag(spec, "hostNetwork"))
        return false;
    json_each (container, containers)
        for (size_t k = 0; k < COUNT_OF(images); k++)
            if (strstr(jpath_text(container, "image"), images[k]))
                return true;
    return false;
}

static const json_t *find_pod(const json_t *pods, bool (*matches)(const json_t *pod))
{
    const json_t *items = json_object_get(pods, "items");

    json_each (item, items)
        if (matches(item))
            return item;
    return NULL;
}

/* HOST_STATES: there is no label, or an administrator's value. */
static enum host_state state_of(const char *label)
{
    enum host_state state = 0;

    while (state < HOST_STATES && strcmp(label, labels[state]) != 0)
        state++;
    return state;
}

const char *policy_choose_label(const struct exec_ctx *ctx, const char *present, const json_t *pods)
{
    if (present[0] ? state_of(present) == HOST_STATES : !cni_of(ctx)->needs_policy_controller)
        return present;
    if (!cni_of(ctx)->needs_policy_controller || find_pod(pods, is_other_controller))
        return labels[HOST_OTHER];
    if (ctx->cfg->network_policy == POLICY_SETTING_OFF)
        return labels[HOST_DISABLED];
    return labels[policy_kernel_missing(ctx) ? HOST_UNSUPPORTED : HOST_SUPPORTED];
}

static void set_label(struct exec_ctx *ctx, const char *node, const char *value)
{
    json_auto_t *patch = json_pack("{s:{s:{s:s}}}", "metadata", "labels", POLICY_LABEL, value);

    (void)api_patch(ctx, API_QUICK | API_KUBELET, API_NODE(node), patch,
                    NULL); /* the next check tries again */
}

/* ---- why policies are not enforced ---- */

enum outcome policy_judge(struct probing *p, const char *label, const json_t *canary, const json_t *pods)
{
    const json_t *own = find_pod(pods, is_own_controller);
    enum host_state state = state_of(label);
    struct parse_pod pod = {0};

    if (!cni_of(p->ctx)->needs_policy_controller || state == HOST_OTHER)
        return probes_report(p, OUTCOME_SKIPPED, NULL,
                             "skipped: left to your pod network or policy controller");
    if (state == HOST_DISABLED || (state == HOST_STATES && label[0]))
        return probes_report(p, OUTCOME_SKIPPED, NULL, "skipped: NetworkPolicy is switched off");
    const char *missing = state == HOST_UNSUPPORTED ? policy_kernel_missing(p->ctx) : NULL;
    if (missing)
        return probes_report(p, OUTCOME_WARNED,
                             "boot a kernel with that option, or run the pods that need isolation on other "
                             "hosts; see docs/networking.md",
                             NOT_ENFORCED "its kernel lacks %s", missing);
    if (!own && !policy_is_noted(canary, POLICY_INSTALLED))
        return probes_report(p, OUTCOME_WARNED,
                             "`sudo kpeer config set network_policy=true`; see docs/networking.md",
                             NOT_ENFORCED "the cluster has no controller for it");
    if (parse_pod_named(pods, jpath_text(own, "metadata.name"), &pod) && pod.running)
        return OUTCOME_PASSED;
    return probes_report(p, OUTCOME_FAILED,
                         "if its image is missing: `sudo kpeer images pull`; else: `kubectl -n kube-system "
                         "describe daemonset " POLICY_NAME "`",
                         NOT_ENFORCED "the controller does not run: %s",
                         pod.found ? pod.state : "it has no pod here");
}

/* On a master. */
static enum outcome judge_unlabeled_nodes(struct probing *p, const json_t *canary)
{
    bool is_installed = policy_is_noted(canary, POLICY_INSTALLED);
    bool matters = is_installed ? policy_is_noted(canary, POLICY_IN_USE)
                                : p->ctx->cfg->network_policy == POLICY_SETTING_ON;
    char names[POLICY_NAMES_BYTES];

    if (!matters || !cni_of(p->ctx)->needs_policy_controller || !files_exists(p->ctx, KUBE_ADMIN) ||
        !policy_find_unlabeled(p->ctx, names) || !names[0])
        return OUTCOME_PASSED;
    return probes_report(p, OUTCOME_WARNED, START_KPEER, "%s needs a running kpeer on %s",
                         is_installed ? "NetworkPolicy" : "network_policy: true", names);
}

void health_policy(struct health *h)
{
    struct probing p = {.ctx = h->ctx, .step = h->step};

    if (!h->node.name[0] || !h->pods)
        return;
    const char *label = policy_choose_label(h->ctx, h->node.policy_label, h->pods);
    if (h->pods_partial && state_of(h->node.policy_label) == HOST_OTHER)
        label = h->node.policy_label; /* that controller may be in another namespace */
    if (strcmp(label, h->node.policy_label) != 0)
        set_label(h->ctx, h->step->node_name, label);
    const json_t *canary = cni_of(h->ctx)->needs_policy_controller ? h->canary : NULL;
    enum outcome outcome = judge_unlabeled_nodes(&p, canary);
    if (outcome == OUTCOME_PASSED && policy_is_noted(canary, POLICY_IN_USE))
        outcome = policy_judge(&p, label, canary, h->pods);
    if (outcome >= OUTCOME_WARNED)
        probes_add_finding(&p, PROBE_POLICY, OUTCOME_WARNED, h->result);
}

/* ---- kpeer verify ---- */

static enum outcome judge_now(struct probing *p)
{
    const char *name = p->step->node_name;
    json_auto_t *node = api_read(p->ctx, API_NODE(name));
    json_auto_t *canary = api_read(p->ctx, CANARY);
    json_auto_t *pods = api_read(p->ctx, TEXTF("/api/v1/namespaces/kube-system%s%s", HEALTH_PODS_ON, name));

    if (!node || !pods)
        return probes_report(p, OUTCOME_SKIPPED, NULL, "skipped: the API server does not respond");
    const char *label = jpath_text(node, "metadata.labels." POLICY_LABEL);
    enum outcome outcome = policy_judge(p, label, canary, pods);
    /* A user without policies has nothing to do about the kernel. */
    return state_of(label) == HOST_UNSUPPORTED && !policy_is_noted(canary, POLICY_IN_USE) ? OUTCOME_SKIPPED
                                                                                          : outcome;
}

/* Nothing listens there: a refusal shows that a packet has arrived. */
static bool reaches_caller(const struct probing *p, const struct inside *from, uint16_t port)
{
    return dial_tcp(&(struct dial){from->netns, p->targets->caller->ip, ATTEMPT_MS, 0}, port) ==
           -ECONNREFUSED;
}

/* Between two pods of this host, so that no other host's controller can decide the result. */
static enum outcome try_policy(struct probing *p)
{
    cleanup_inside struct inside from = INSIDE_CLOSED;
    struct parse_pod pod;

    if (!probes_find_pod(p->ctx, p->step, &pod) || !pod.running || !inside_open(p->ctx, pod.uid, &from) ||
        from.netns == DIAL_HOST) /* policies do not apply to the host itself */
        return probes_report(p, OUTCOME_SKIPPED, NULL, "skipped: cannot enter the network of the probe pod");
    if (reaches_caller(p, &from, DENIED_PORT))
        return probes_report(p, OUTCOME_FAILED, NULL,
                             "a connection that a NetworkPolicy denies is not blocked");
    if (!reaches_caller(p, &from, POLICY_ALLOWED_PORT))
        return probes_report(p, OUTCOME_FAILED, NULL, "a connection that a NetworkPolicy allows is blocked");
    p->detail[0] = '\0';
    return OUTCOME_PASSED;
}

/* Many plugins ignore policies, and the user's global policies can overrule the probe's. So it only warns. */
static enum outcome try_users_network(struct probing *p)
{
    uint64_t until_ms = clock_ms() + USERS_MS;
    enum outcome outcome;

    do
        outcome = try_policy(p);
    while (outcome == OUTCOME_FAILED && waiting_until(p->ctx, until_ms, TRIAL_LOOK_MS));
    if (outcome != OUTCOME_FAILED)
        return outcome;
    return probes_report(p, OUTCOME_WARNED,
                         "check that your pod network supports NetworkPolicy, and check its global policies",
                         "%s", TEXTF("%s", p->detail));
}

/* Only a controller that runs and decides wrongly fails the probe. */
enum outcome verify_policy(struct probing *p)
{
    uint64_t until_ms = clock_ms() + START_MS;
    enum outcome outcome;
    bool runs;

    if (!cni_of(p->ctx)->needs_policy_controller)
        return try_users_network(p);
    do {
        outcome = judge_now(p);
        runs = outcome == OUTCOME_PASSED;
        outcome = runs ? try_policy(p) : outcome;
    } while (outcome == OUTCOME_FAILED && waiting_until(p->ctx, until_ms, TRIAL_LOOK_MS));
    return outcome == OUTCOME_FAILED && !runs ? OUTCOME_WARNED : outcome;
}
