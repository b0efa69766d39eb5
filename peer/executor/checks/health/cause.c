#include "peer/executor/checks/health/cause.h"

#include <stdio.h>

#include "peer/executor/base/files.h"
#include "peer/executor/host/etcd/trial.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"

#define DEPLOYMENTS "/apis/apps/v1/namespaces/kube-system/deployments?resourceVersion=0"

/* Returns the roles of the pods that can explain a fault. Without a fault, any system pod may be one. */
static unsigned find_suspects(const char *check)
{
    const struct probe *probe = *check ? probe_find(check) : &probes[PROBE_SYSTEM_POD];

    return probe->needs | (probe->flags & PROBE_SHARED ? NEEDS_NETWORK : 0);
}

static bool report_failure(struct health *h, const struct pod_failure *f)
{
    cause_word(f, h->result);
    if (!*health_first_fault(h->result))
        health_fail(h, PROBE_SYSTEM_POD, NULL, "the system pod %.100s %.40s", f->name, f->state);
    return true;
}

/* The next pod of a role from *at on, unless it is being deleted, was evicted or was stopped by a shutdown.
 */
static const json_t *next_pod(const json_t *pods, enum pod_role role, size_t *at)
{
    const json_t *items = json_object_get(pods, "items");

    while (*at < json_array_size(items)) {
        const json_t *pod = json_array_get(items, (*at)++);

        if (cause_role(pod) == role && !*jpath_text(pod, "metadata.deletionTimestamp") &&
            !jpath_is(pod, "status.phase", "Failed") && !jpath_is(pod, "status.phase", "Succeeded"))
            return pod;
    }
    return NULL;
}

static bool find_failure(struct health *h, const json_t *pods, enum pod_role role, time_t now,
                         struct pod_failure *out)
{
    size_t at = 0;

    for (const json_t *pod; (pod = next_pod(pods, role, &at)) != NULL;)
        if ((*health_first_fault(h->result) || !cause_may_be_application(pod)) &&
            cause_find_failure(h->ctx, pod, *health_first_fault(h->result), now, out))
            return true;
    return false;
}

/* Finds a pod of the pod network that is not ready. Its operator comes first, unless the pod's error is
 * known. */
static bool find_unready_network(struct health *h, const json_t *pods, time_t now, struct pod_failure *out)
{
    const enum pod_role roles[] = {POD_NETWORK, POD_OPERATOR};
    struct pod_failure f;
    bool found = false;

    for (size_t i = 0; i < (cni_of(h->ctx)->managed ? 1 : COUNT_OF(roles)) && !(found && out->known); i++) {
        size_t at = 0;

        for (const json_t *pod; (pod = next_pod(pods, roles[i], &at)) != NULL;)
            if (!parse_has_condition(pod, "Ready", "True") &&
                cause_find_failure(h->ctx, pod, true, now, &f)) {
                *out = f;
                found = true;
            }
    }
    return found;
}

/* Without a fault it is only a warning: the pod may be starting, or may miss a host that is down. */
static bool explain_unready_network(struct health *h, const json_t *pods, time_t now)
{
    struct step_result warning = {0};
    struct pod_failure f;
    bool has_fault = *health_first_fault(h->result);

    if (!find_unready_network(h, pods, now, &f))
        return false;
    if (!has_fault && h->result->network != STEP_NETWORK_NONE) {
        cause_word(&f, &warning);
        probe_add(h->result, probe_finding(PROBE_SYSTEM_POD, FINDING_WARN, warning.text, warning.hint));
        return false;
    }
    return report_failure(h, &f);
}

/* Services do not work, and no pod shows an error. */
static void explain_silent_proxy(struct health *h, const json_t *pods)
{
    struct step_result *r = h->result;
    size_t at = 0, any = 0;

    if (!next_pod(pods, POD_PROXY, &at) && !next_pod(pods, POD_AGENT, &any)) {
        text_format(r->text, sizeof r->text,
                    "no Service proxy pod is on %s, unless the pod network includes one", h->step->node_name);
        text_format(
            r->hint, sizeof r->hint,
            PROBE_REPAIR
            "; if it still fails, on a master, check that its DaemonSet selects this host: `" CAUSE_KUBECTL
            " get daemonsets -A`");
    }
}

bool cause_explain_pods(struct health *h, const json_t *pods, time_t now)
{
    const char *check = health_first_fault(h->result);
    struct pod_failure f, proxy;

    for (unsigned role = POD_PROXY; role <= POD_AGENT; role <<= 1) {
        if (!(find_suspects(check) & role) || !find_failure(h, pods, role, now, &f))
            continue;
        /* The pod network reaches the API server at its Service. */
        if (role == POD_NETWORK && !f.known && find_failure(h, pods, POD_PROXY, now, &proxy))
            f = proxy;
        else if (role == POD_NETWORK && !f.known)
            (void)find_unready_network(h, pods, now, &f);
        return report_failure(h, &f);
    }
    if (find_suspects(check) & NEEDS_NETWORK && explain_unready_network(h, pods, now))
        return true;
    if (*check && find_suspects(check) & NEEDS_PROXY)
        explain_silent_proxy(h, pods);
    return false;
}

/* ---- DNS pods that no host has ---- */

static bool explain_unscheduled(struct health *h, const json_t *pods)
{
    struct pod_failure f;
    size_t at = 0;

    for (const json_t *pod; (pod = next_pod(pods, POD_DNS, &at)) != NULL;) {
        const json_t *scheduled = parse_find_condition(pod, "PodScheduled");

        if (!jpath_is(scheduled, "status", "False"))
            continue;
        cause_name_pod(pod, &f);
        f.state = "is pending";
        cause_take_error(&f, jpath_text(scheduled, "reason"), jpath_text(scheduled, "message"));
        cause_word(&f, h->result);
        return true;
    }
    return false;
}

/* One that is scaled to zero may have been replaced by another. */
static const json_t *find_dns_deployment(const json_t *deployments)
{
    const json_t *items = json_object_get(deployments, "items"), *found = NULL;

    json_each (item, items) {
        const json_t *spec = json_object_get(item, "spec");

        if (cause_role(json_object_get(spec, "template")) == POD_DNS &&
            (!found || jpath_number(spec, "replicas") > 0))
            found = item;
    }
    return found;
}

bool cause_explain_dns(struct health *h, const json_t *deployments, const json_t *unscheduled)
{
    const json_t *dns = find_dns_deployment(deployments),
                 *failure = parse_find_condition(dns, "ReplicaFailure");
    const json_t *replicas = jpath_at(dns, "spec.replicas");
    const char *name = jpath_text(dns, "metadata.name");
    struct step_result *r = h->result;

    if (explain_unscheduled(h, unscheduled))
        return true;
    bool is_off = json_is_integer(replicas) && json_integer_value(replicas) == 0;
    if (!is_off && !jpath_is(failure, "status", "True"))
        return false;
    text_format(
        r->text, sizeof r->text, "the DNS server, deployment kube-system/%.63s, %s%.300s", name,
        is_off ? "is scaled to zero" : "cannot create pods: ", is_off ? "" : jpath_text(failure, "message"));
    text_format(r->hint, sizeof r->hint,
                HINT_ON "a master: `" CAUSE_KUBECTL " -n kube-system %s deployment/%s%s`",
                is_off ? "scale" : "describe", HINT_WORD(name), is_off ? " --replicas=2" : "");
    return true;
}

/* ---- requests ---- */

void cause_explain(struct health *h)
{
    const char *check = health_first_fault(h->result);

    if (!*check && exec_ignores(h->ctx->cfg, probes[PROBE_SYSTEM_POD].check, NULL))
        return;
    if (probe_is(check, PROBE_ETCD) || probe_is(check, PROBE_API) || probe_is(check, PROBE_CONTROLLERS)) {
        cause_explain_plane(h, !probe_is(check, PROBE_CONTROLLERS));
        return;
    }
    const json_t *pods = h->pods;
    if (!pods && !*check) { /* after a reboot, no probe runs before the API server does */
        cause_explain_plane(h, true);
        if (files_exists(h->ctx, CAUSE_MANIFESTS "/etcd.yaml") && trial_live_read(h->ctx) < 0)
            health_fail(h, PROBE_ETCD, NULL, CAUSE_NO_QUORUM);
        else if (h->result->text[0])
            health_fail(h, PROBE_SYSTEM_POD, "", "the control plane on this host does not run");
    }
    if (!pods || cause_explain_pods(h, pods, time(NULL)) || !probe_is(check, PROBE_CLUSTER_DNS) ||
        !files_exists(h->ctx, KUBE_ADMIN))
        return;
    json_auto_t *deployments = api_read_as_admin(h->ctx, DEPLOYMENTS);
    json_auto_t *unscheduled = api_read_as_admin(h->ctx, "/api/v1" HEALTH_PODS_ON);
    (void)cause_explain_dns(h, deployments, unscheduled);
}
