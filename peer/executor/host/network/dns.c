#include "peer/executor/host/network/dns.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/base/text.h"
#include "peer/base/timestamp.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/kubernetes.h"

#define CORE       "/api/v1/namespaces/kube-system"
#define APPS       "/apis/apps/v1/namespaces/kube-system"
#define SWITCH     CORE "/services/" DNS_LOCAL
#define SERVICE    CORE "/services/kube-dns"
#define ENDPOINTS  CORE "/endpoints/kube-dns"
#define DEPLOYMENT APPS "/deployments/coredns"
#define DAEMONSET  APPS "/daemonsets/" DNS_LOCAL
#define SOURCE     "kpeer/copy-of" /* annotation of the DaemonSet: the Deployment's UID and generation */
#define ROUTED     "kpeer/routing" /* annotation of kube-dns: kpeer has set its routing */
#define MASTER     "node-role.kubernetes.io/control-plane"
#define NEW_S      30

/* ---- routing ---- */

static bool has_ready_pod(const json_t *endpoints, const json_t *node)
{
    const json_t *subsets = json_object_get(endpoints, "subsets");

    json_each (subset, subsets)
        if (jpath_find(json_object_get(subset, "addresses"), "nodeName", apps_name(node)))
            return true;
    return false;
}

/* A member's agent is usually back before its kubelet reports. */
static bool may_run_pods(const struct apps_look *l, const json_t *node)
{
    return apps_find_host(l, apps_name(node)) ||
           !jpath_is(parse_find_condition(node, "Ready"), "status", "Unknown");
}

/* The policy Local has no fallback, so it is set only while each host has a ready pod. */
enum dns_routing dns_choose_routing(const struct apps_look *l, const json_t *endpoints)
{
    bool can_prefer = true, can_restrict = true;

    json_each (node, l->items) {
        const struct kubernetes *k = kubernetes_of(jpath_text(node, "status.nodeInfo.kubeletVersion"));

        can_prefer &= k && k->minor >= KUBERNETES_PREFER_SAME_NODE;
        can_restrict &= k && k->minor >= KUBERNETES_TRAFFIC_POLICY &&
                        (has_ready_pod(endpoints, node) || !may_run_pods(l, node));
    }
    return can_prefer ? DNS_PREFER_OWN_HOST : can_restrict ? DNS_ONLY_OWN_HOST : DNS_ANY_HOST;
}

static bool is_restricted(const json_t *service)
{
    return jpath_is(service, "spec.internalTrafficPolicy", "Local");
}

static bool has_routing(const json_t *service)
{
    return is_restricted(service) || jpath_at(service, "spec.trafficDistribution");
}

/* The annotation names the field that kpeer has set. A value of the user's in the other one is kept. */
json_t *dns_routing_patch(const json_t *service, enum dns_routing routing)
{
    static const struct {
        const char *field, *value;
    } rows[] = {[DNS_ANY_HOST] = {NULL, NULL},
                [DNS_ONLY_OWN_HOST] = {"internalTrafficPolicy", "Local"},
                [DNS_PREFER_OWN_HOST] = {"trafficDistribution", "PreferSameNode"}};
    enum dns_routing present = DNS_ANY_HOST;

    for (enum dns_routing each = DNS_ONLY_OWN_HOST; each <= DNS_PREFER_OWN_HOST; each++)
        if (strcmp(apps_annotation(service, ROUTED), rows[each].field) == 0 &&
            jpath_is(jpath_at(service, "spec"), rows[each].field, rows[each].value))
            present = each;
    if (!service || present == routing || (present == DNS_ANY_HOST && has_routing(service)))
        return NULL;
    json_t *spec = json_object();
    if (present != DNS_ANY_HOST)
        json_object_set_new(spec, rows[present].field, json_null());
    if (routing != DNS_ANY_HOST)
        json_object_set_new(spec, rows[routing].field, json_string(rows[routing].value));
    return json_pack("{s:{s:{s:s?}},s:o}", "metadata", "annotations", ROUTED, rows[routing].field, "spec",
                     spec);
}

static int set_routing(struct exec_ctx *ctx, enum dns_routing routing, struct err *err)
{
    json_auto_t *service = NULL;
    int rc = api_get(ctx, API_QUICK | API_OPTIONAL, SERVICE, &service, err);
    json_auto_t *patch = dns_routing_patch(service, routing);

    return patch ? api_patch(ctx, API_QUICK, SERVICE, patch, err) : rc;
}

/* ---- the DaemonSet ---- */

/* A copy would compete with these pods for a host, its ports or a claim. */
static bool is_exclusive(const json_t *pod)
{
    const json_t *volumes = json_object_get(pod, "volumes");

    json_each (volume, volumes)
        if (json_object_get(volume, "persistentVolumeClaim"))
            return true;
    return parse_listens_on_host(pod) ||
           jpath_at(pod, "affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution");
}

json_t *dns_daemonset(const json_t *deployment)
{
    if (!jpath_number(deployment, "spec.replicas") ||
        is_exclusive(jpath_at(deployment, "spec.template.spec")))
        return NULL;
    json_t *template = json_deep_copy(jpath_at(deployment, "spec.template"));
    json_t *pod = json_object_get(template, "spec");
    json_object_set_new(jpath_at(template, "metadata.labels"), "app", json_string(DNS_LOCAL));
    json_object_set_new(pod, "tolerations", json_pack("[{s:s}]", "operator", "Exists"));
    json_object_del(pod, "topologySpreadConstraints");
    const char *source = TEXTF("%s/%" JSON_INTEGER_FORMAT, jpath_text(deployment, "metadata.uid"),
                               jpath_number(deployment, "metadata.generation"));
    return json_pack("{s:s,s:s,s:{s:s,s:{s:s}},s:{s:{s:{s:s}},s:o}}", "apiVersion", "apps/v1", "kind",
                     "DaemonSet", "metadata", "name", DNS_LOCAL, "annotations", SOURCE, source, "spec",
                     "selector", "matchLabels", "app", DNS_LOCAL, "template", template);
}

bool dns_is_rolled_out(const json_t *deployment)
{
    const json_t *status = json_object_get(deployment, "status");

    return json_equal(jpath_at(deployment, "metadata.generation"),
                      json_object_get(status, "observedGeneration")) &&
           json_equal(json_object_get(status, "replicas"), json_object_get(status, "updatedReplicas")) &&
           jpath_number(status, "availableReplicas") > 0;
}

bool dns_is_new(const json_t *deployment, int64_t now_s)
{
    return llabs(now_s - timestamp_parse(jpath_text(deployment, "metadata.creationTimestamp"))) < NEW_S;
}

/* Except for a plain number in minAvailable, a budget needs the scale of its pods' controllers. A DaemonSet
 * has none, so the budget would refuse every eviction (getExpectedScale in pkg/controller/disruption). */
bool dns_breaks_budget(const json_t *daemonset, const json_t *budget)
{
    json_auto_t *pod = json_pack("{s:{s:s,s:O}}", "metadata", "namespace", "kube-system", "labels",
                                 jpath_at(daemonset, "spec.template.metadata.labels"));

    return parse_budget_covers(budget, pod) && !json_is_integer(jpath_at(budget, "spec.minAvailable"));
}

static int find_conflict(struct exec_ctx *ctx, const json_t *daemonset, bool *found, struct err *err)
{
    json_auto_t *list = NULL;
    int rc = daemonset ? api_get(ctx, API_QUICK | API_OPTIONAL, DNS_BUDGETS, &list, err) : 0;
    const json_t *budgets = json_object_get(list, "items");

    json_each (budget, budgets)
        *found |= dns_breaks_budget(daemonset, budget);
    return rc;
}

bool dns_needs_copies(const json_t *nodes, const json_t *daemonset, const json_t *endpoints)
{
    if (json_array_size(nodes) > 1)
        return true;
    json_each (subset, json_object_get(endpoints, "subsets"))
        json_each (address, json_object_get(subset, "addresses"))
            if (jpath_is(address, "nodeName", apps_name(json_array_get(nodes, 0))) &&
                !text_after(jpath_text(address, "targetRef.name"), DNS_LOCAL "-"))
                return false;
    return daemonset != NULL;
}

static int find_original(struct exec_ctx *ctx, json_t **deployment, struct err *err)
{
    json_auto_t *is_on = NULL;
    int rc = api_get(ctx, API_QUICK | API_OPTIONAL, SWITCH, &is_on, err);

    return is_on ? api_get(ctx, API_QUICK | API_OPTIONAL, DEPLOYMENT, deployment, err) : rc;
}

/* The user's edits of the DaemonSet last until the Deployment changes. */
int dns_keep(struct apps_look *l, struct err *err)
{
    json_auto_t *deployment = NULL, *present = NULL, *endpoints = NULL;

    if (!json_array_size(l->items))
        return 0;
    int rc = api_get(l->ctx, API_QUICK | API_OPTIONAL, DAEMONSET, &present, err);
    if (rc == 0)
        rc = api_get(l->ctx, API_QUICK | API_OPTIONAL, ENDPOINTS, &endpoints, err);
    if (rc == 0 && dns_needs_copies(l->items, present, endpoints))
        rc = find_original(l->ctx, &deployment, err);
    json_auto_t *copy = dns_daemonset(deployment);
    bool conflicts = false;
    if (rc == 0)
        rc = find_conflict(l->ctx, copy, &conflicts, err);
    const json_t *wanted = conflicts ? NULL : copy;
    if (rc == 0)
        rc = set_routing(l->ctx, wanted ? dns_choose_routing(l, endpoints) : DNS_ANY_HOST, err);
    const char *source = apps_annotation(present, SOURCE);
    if (rc != 0 || (present && !source[0]) || strcmp(source, apps_annotation(wanted, SOURCE)) == 0)
        return rc;
    if (wanted && (!dns_is_rolled_out(deployment) || dns_is_new(deployment, time(NULL)))) {
        l->again = true;
        return 0;
    }
    return wanted ? api_apply(l->ctx, API_QUICK, DAEMONSET, wanted, err)
                  : api_delete(l->ctx, API_ONCE, DAEMONSET, err);
}

/* ---- the warning ---- */

bool dns_depends_on_one_host(const json_t *nodes, const json_t *endpoints)
{
    size_t masters = 0, serving = 0;
    bool master_serves = false;

    json_each (node, nodes) {
        bool is_master = json_object_get(jpath_at(node, "metadata.labels"), MASTER) != NULL;

        masters += is_master;
        serving += has_ready_pod(endpoints, node);
        master_serves |= is_master && has_ready_pod(endpoints, node);
    }
    return json_array_size(nodes) > 1 && (serving == 1 || (masters == 1 && master_serves));
}

const char *dns_find_remedy(struct exec_ctx *ctx)
{
    json_auto_t *is_on = NULL, *service = api_read_as_admin(ctx, SERVICE);
    bool conflicts = false;

    if (has_routing(service) || api_get(ctx, API_QUICK | API_OPTIONAL, SWITCH, &is_on, NULL) != 0)
        return NULL;
    json_auto_t *deployment = api_read_as_admin(ctx, DEPLOYMENT);
    json_auto_t *wanted = dns_daemonset(deployment);
    if (!wanted || find_conflict(ctx, wanted, &conflicts, NULL) != 0 || (is_on && !conflicts))
        return NULL;
    json_auto_t *nodes = api_read_as_admin(ctx, API_NODES);
    json_auto_t *endpoints = api_read_as_admin(ctx, ENDPOINTS);
    if (!dns_depends_on_one_host(json_object_get(nodes, "items"), endpoints))
        return NULL;
    return is_on ? "to run CoreDNS on each host, give its PodDisruptionBudget a number in minAvailable"
                 : "run CoreDNS on each host: `" DNS_ENABLE "`";
}
