/* Most of these rules follow Velero's restore actions. */
#include <fnmatch.h>
#include <string.h>

#include "peer/executor/backup/namespace/namespace.h"
#include "peer/executor/formats/yamljson.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/mem.h"

#define JOB_UID "?(batch.kubernetes.io/)controller-uid"

/* The first match counts. */
static const struct {
    const char *items;
    enum namespace_rank rank;
} ranks[] = {
    {"@(namespaces|customresourcedefinitions)/*", RANK_CLUSTER},
    {"serviceaccounts/*", RANK_ACCOUNT},
    {"persistentvolumeclaims/*", RANK_CLAIM},
    {"limitranges/*", RANK_LIMITS},
    {"resourcequotas/*", RANK_QUOTA},
    {"@(pods|replicationcontrollers|*.apps|*.batch|*.autoscaling)/*", RANK_WORKLOAD},
    {"@(+([a-z])|*.policy|*.k8s.io)/*", RANK_PASSIVE},
};

/* What Kubernetes has assigned to the deleted object. */
static const struct {
    const char *items, *parent, *keys;
} assigned[] = {
    {"*", "metadata", "!(name|namespace|labels|annotations|finalizers)"},
    {"pods/*", "spec", "@(priority|ephemeralContainers)"},
    {"persistentvolumeclaims/*", "metadata.annotations",
     "@(pv.kubernetes.io/*|volume.*/@(selected-node|storage-provisioner))"},
    {"persistentvolumes/*", "spec.claimRef", "@(uid|resourceVersion)"},
    {"secrets/*", "metadata.annotations", "kubernetes.io/service-account.uid"},
    {"jobs.batch/*", "metadata.labels", JOB_UID},
    {"jobs.batch/*", "spec.selector.matchLabels", JOB_UID},
    {"jobs.batch/*", "spec.template.metadata.labels", JOB_UID},
};

bool namespace_item_is(const json_t *item, const char *pattern)
{
    return fnmatch(pattern, yamljson_text(item, "name"), FNM_EXTMATCH) == 0;
}

enum namespace_rank namespace_rank_of(const json_t *item)
{
    for (size_t i = 0; i < COUNT_OF(ranks); i++)
        if (namespace_item_is(item, ranks[i].items))
            return ranks[i].rank;
    return RANK_CUSTOM;
}

static bool is_generated(const json_t *items, const json_t *item)
{
    const json_t *owners = yamljson_at(item, "object.metadata.ownerReferences");
    const char *service = text_after(yamljson_text(item, "name"), "endpoints/");

    if (service)
        return yamljson_at(yamljson_find(items, "name", TEXTF("services/%s", service)),
                           "object.spec.selector");
    for (size_t i = 0; i < json_array_size(owners); i++)
        if (json_is_true(json_object_get(json_array_get(owners, i), "controller")) &&
            namespace_item_is(item, "@(pods|replicasets.apps|controllerrevisions.apps|endpointslices.*)/*"))
            return true;
    return yamljson_find(owners, "kind", "Pod") || yamljson_find(owners, "kind", "CronJob") ||
           namespace_item_is(item, "configmaps/kube-root-ca.crt");
}

const char *namespace_skip_reason(const json_t *items, const json_t *item)
{
    const json_t *object = json_object_get(item, "object");

    if (is_generated(items, item))
        return "left to its controller";
    if (namespace_item_is(item, "pods/*") &&
        (yamljson_is(object, "status.phase", "Succeeded") || yamljson_is(object, "status.phase", "Failed")))
        return "it had finished";
    if (namespace_item_is(item, "jobs.batch/*") &&
        (parse_has_condition(object, "Complete", "True") || parse_has_condition(object, "Failed", "True")))
        return "it had finished";
    return yamljson_at(object, "metadata.deletionTimestamp") ? "it was being deleted" : NULL;
}

static bool remove_keys(json_t *parent, const char *pattern)
{
    size_t before = json_object_size(parent);
    const char *key;
    json_t *value;
    void *next;

    json_object_foreach_safe(parent, next, key, value)
    {
        if (fnmatch(pattern, key, FNM_EXTMATCH) == 0)
            json_object_del(parent, key);
    }
    return json_object_size(parent) < before;
}

/* The scheduler's choice has no field manager. */
static bool is_pinned(const json_t *pod)
{
    const json_t *managers = yamljson_at(pod, "metadata.managedFields");

    for (size_t i = 0; i < json_array_size(managers); i++)
        if (yamljson_at(json_array_get(managers, i), "fieldsV1.f:spec.f:nodeName"))
            return true;
    return false;
}

json_t *namespace_manifest_of(const json_t *item)
{
    json_t *object = json_deep_copy(json_object_get(item, "object"));

    if (namespace_item_is(item, "pods/*") && !is_pinned(object))
        yamljson_remove(object, "spec.nodeName");
    if (namespace_item_is(item, "secrets/*") &&
        yamljson_is(object, "type", "kubernetes.io/service-account-token"))
        yamljson_remove(object, "data.token");
    for (size_t i = 0; i < COUNT_OF(assigned); i++)
        if (namespace_item_is(item, assigned[i].items))
            remove_keys(yamljson_at(object, assigned[i].parent), assigned[i].keys);
    return object;
}

bool namespace_drop_rejected(json_t *service, const char *error)
{
    json_t *spec = json_object_get(service, "spec"), *port;

    for (size_t i = 0; (port = json_array_get(json_object_get(spec, "ports"), i)) != NULL; i++)
        if (strstr(error, TEXTF("spec.ports[%zu].nodePort", i)))
            return remove_keys(port, "nodePort");
    return (strstr(error, "spec.clusterIP") && remove_keys(spec, "clusterIP?(s)")) ||
           (strcasestr(error, "HealthCheck") && remove_keys(spec, "healthCheckNodePort"));
}
