#include "peer/executor/apps/drain/placement.h"

#include "peer/base/text.h"
#include "peer/executor/kube/objects.h"
#include "peer/executor/kube/parse.h"
#include "peer/executor/kube/quantity.h"

#define AFFINITY      "spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution"
#define ANTI_AFFINITY "spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution"
#define HOST_PORT     "host port "
#define ROUNDING      1e-6

static const json_t *node_of(const json_t *pod, const json_t *nodes)
{
    return jpath_find(nodes, "metadata.name", jpath_text(pod, "spec.nodeName"));
}

/* NULL: it has none. */
static const char *label_of(const json_t *object, const char *key)
{
    return jpath_text_or_null(jpath_at(object, "metadata.labels"), key);
}

static bool tolerates_taint(const json_t *pod, const json_t *taint)
{
    const json_t *tolerations = jpath_at(pod, "spec.tolerations");

    json_each (each, tolerations)
        if ((jpath_is(each, "key", "") || jpath_is(each, "key", jpath_text(taint, "key"))) &&
            (jpath_is(each, "effect", "") || jpath_is(each, "effect", jpath_text(taint, "effect"))) &&
            (jpath_is(each, "operator", "Exists") || jpath_is(each, "value", jpath_text(taint, "value"))))
            return true;
    return jpath_is(taint, "effect", "PreferNoSchedule");
}

/* ---- other pods ---- */

/* A namespaceSelector is taken to match all namespaces. */
static bool selects_pod(const json_t *owner, const json_t *term, const json_t *pod)
{
    const json_t *spaces = json_object_get(term, "namespaces"), *space = jpath_at(pod, "metadata.namespace");
    const json_t *selector = json_object_get(term, "labelSelector"),
                 *labels = jpath_at(pod, "metadata.labels"), *keys = json_object_get(term, "matchLabelKeys");
    bool in_scope = json_object_get(term, "namespaceSelector") ||
                    (!spaces && json_equal(space, jpath_at(owner, "metadata.namespace")));

    json_each (each, spaces)
        in_scope |= json_equal(space, each) != 0;
    json_each (item, keys) {
        const char *key = json_string_value(item);
        in_scope &=
            !label_of(owner, key) || json_equal(json_object_get(jpath_at(owner, "metadata.labels"), key),
                                                json_object_get(labels, key));
    }
    return in_scope && selector && parse_has_labels(json_object_get(selector, "matchLabels"), labels) &&
           parse_meets_requirements(json_object_get(selector, "matchExpressions"), labels);
}

static bool share_topology(const json_t *term, const json_t *a, const json_t *b, const json_t *nodes)
{
    const char *key = jpath_text(term, "topologyKey");

    return json_equal(json_object_get(jpath_at(node_of(a, nodes), "metadata.labels"), key),
                      json_object_get(jpath_at(node_of(b, nodes), "metadata.labels"), key));
}

static bool repels_pod(const json_t *owner, const json_t *other, const json_t *nodes)
{
    const json_t *terms = jpath_at(owner, ANTI_AFFINITY);

    json_each (term, terms)
        if (selects_pod(owner, term, other) && share_topology(term, owner, other, nodes))
            return true;
    return false;
}

/* The only pod that a term selects may be its owner. */
static bool meets_affinity(const json_t *pod, const json_t *term, const json_t *pods, const json_t *nodes)
{
    bool alone = selects_pod(pod, term, pod);

    json_each (other, pods) {
        if (other == pod || !selects_pod(pod, term, other))
            continue;
        if (share_topology(term, pod, other, nodes))
            return true;
        alone = false;
    }
    return alone;
}

/* A cordoned or tainted Node counts as a domain. A constraint that leaves such Nodes out is not checked. */
static bool meets_spread(const json_t *pod, const json_t *rule, const json_t *pods, const json_t *nodes)
{
    const char *key = jpath_text(rule, "topologyKey");
    json_auto_t *counts = json_object();
    json_t *each;

    if (!jpath_is(rule, "whenUnsatisfiable", "DoNotSchedule") || jpath_is(rule, "nodeTaintsPolicy", "Honor"))
        return true;
    for (size_t i = 0; (each = json_array_get(nodes, i)) != NULL; i++)
        if (label_of(each, key) &&
            (parse_selects_node(pod, each) || jpath_is(rule, "nodeAffinityPolicy", "Ignore")))
            json_object_set_new(counts, label_of(each, key), json_integer(0));
    for (size_t i = 0; (each = json_array_get(pods, i)) != NULL; i++) {
        json_t *count = selects_pod(pod, rule, each) && !jpath_at(each, "metadata.deletionTimestamp")
                            ? json_object_get(counts, label_of(node_of(each, nodes), key))
                            : NULL;
        json_integer_set(count, json_integer_value(count) + 1);
    }
    const json_t *own = json_object_get(counts, label_of(node_of(pod, nodes), key));
    if ((json_int_t)json_object_size(counts) < jpath_number(rule, "minDomains"))
        json_object_set_new(counts, "(missing)", json_integer(0));
    json_object_foreach (counts, key, each) {
        if (json_integer_value(own) - json_integer_value(each) > jpath_number(rule, "maxSkew"))
            return false;
    }
    return own != NULL;
}

/* ---- resources ---- */

static void add_amount(json_t *sums, const char *name, double amount)
{
    json_object_set_new(sums, name, json_real(json_real_value(json_object_get(sums, name)) + amount));
}

enum merge { MERGE_SUM, MERGE_MAX };

static void merge_amounts(json_t *sums, json_t *amounts, enum merge how)
{
    json_each_member (key, value, amounts) {
        const char *name = key, *text = json_string_value(value);
        double amount = text ? quantity_parse(text) : json_real_value(value);
        double covered = how == MERGE_MAX ? json_real_value(json_object_get(sums, name)) : 0;
        add_amount(sums, name, amount > covered ? amount - covered : 0);
    }
}

/* A host port counts as a resource, of which a Node has one. */
static void add_requests(json_t *sums, const json_t *container)
{
    const json_t *ports = json_object_get(container, "ports");

    merge_amounts(sums, jpath_at(container, "resources.requests"), MERGE_SUM);
    json_each (each, ports)
        if (json_object_get(each, "hostPort"))
            add_amount(
                sums,
                TEXTF(HOST_PORT "%lld/%s", jpath_number(each, "hostPort"), jpath_text(each, "protocol")), 1);
}

/* As PodRequests in k8s.io/component-helpers: an init container runs beside the sidecars before it. */
static void add_pod(json_t *sums, const json_t *pod)
{
    json_auto_t *running = json_object(), *peak = json_object();

    add_amount(sums, "pods", 1);
    json_each (each, jpath_at(pod, "spec.initContainers")) {
        json_auto_t *starting = json_copy(running);
        merge_amounts(starting, jpath_at(each, "resources.requests"), MERGE_SUM);
        merge_amounts(peak, starting, MERGE_MAX);
        if (jpath_is(each, "restartPolicy", "Always"))
            add_requests(running, each);
    }
    json_each (each, jpath_at(pod, "spec.containers"))
        add_requests(running, each);
    merge_amounts(peak, running, MERGE_MAX);
    json_object_update(peak, jpath_at(pod, "spec.resources.requests"));
    merge_amounts(sums, peak, MERGE_SUM);
    merge_amounts(sums, jpath_at(pod, "spec.overhead"), MERGE_SUM);
}

double placement_sum_requests(const json_t *pods, const char *resource)
{
    json_auto_t *sums = json_object();

    json_each (pod, pods)
        add_pod(sums, pod);
    return json_real_value(json_object_get(sums, resource));
}

static int check_resources(const json_t *pod, const json_t *pods, const json_t *node, struct err *err)
{
    json_auto_t *own = json_object();
    json_auto_t *all = json_object();

    add_pod(own, pod);
    json_each (item, pods)
        if (jpath_is(item, "spec.nodeName", apps_name(node)))
            add_pod(all, item);
    json_each_member (name, sum, all) {
        bool is_port = text_after(name, HOST_PORT) != NULL;
        double limit = is_port ? 1 : quantity_parse(jpath_text(jpath_at(node, "status.allocatable"), name));
        if (json_real_value(json_object_get(own, name)) > 0 && json_real_value(sum) > limit + ROUNDING)
            return err_set(err, KPEER_EREFUSED, is_port ? "its %s is in use" : "insufficient %s", name);
    }
    return 0;
}

int placement_check(const json_t *pod, const json_t *pods, const json_t *nodes, struct err *err)
{
    const json_t *node = node_of(pod, nodes);

    if (!parse_selects_node(pod, node))
        return err_set(err, KPEER_EREFUSED, "its nodeSelector or node affinity does not match");
    json_each (each, jpath_at(node, "spec.taints"))
        if (!tolerates_taint(pod, each))
            return err_set(err, KPEER_EREFUSED, "it does not tolerate the taint %s", jpath_text(each, "key"));
    if (check_resources(pod, pods, node, err))
        return KPEER_EREFUSED;
    json_each (each, jpath_at(pod, AFFINITY))
        if (!meets_affinity(pod, each, pods, nodes))
            return err_set(err, KPEER_EREFUSED, "its pod affinity does not match");
    json_each (each, pods)
        if (each != pod && (repels_pod(pod, each, nodes) || repels_pod(each, pod, nodes)))
            return err_set(err, KPEER_EREFUSED, "anti-affinity with pod %s", apps_name(each));
    json_each (each, jpath_at(pod, "spec.topologySpreadConstraints"))
        if (!meets_spread(pod, each, pods, nodes))
            return err_set(err, KPEER_EREFUSED, "its topology spread constraint is not met");
    return 0;
}
