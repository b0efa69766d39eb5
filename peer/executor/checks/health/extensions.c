/*
 * What a removed or broken extension of the API leaves behind: an unavailable APIService, and namespaces that
 * stay Terminating. These are the user's objects, so kpeer only reports them.
 */
#include "peer/base/jpath.h"
#include "peer/executor/checks/health/cause.h"
#include "peer/executor/checks/health/cluster.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/objects.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

/* The API server puts this label on the APIServices that it serves itself. */
#define API_SERVICES                                                                                         \
    "/apis/apiregistration.k8s.io/v1/apiservices?resourceVersion=0&"                                         \
    "labelSelector=%21kube-aggregator.kubernetes.io%2Fautomanaged"
#define TERMINATING "/api/v1/namespaces?resourceVersion=0&fieldSelector=status.phase%3DTerminating"
#define STARTING_S  120 /* for the pods of an APIService to start */
#define DELETING_S  300 /* for a namespace's objects to go, after their pods' grace periods */

struct stuck_namespaces {
    const json_t *first;
    size_t count;
};

/* Names the first, and counts the others. */
static const char *describe_stuck(const struct stuck_namespaces *stuck, char out[static ERR_TEXT_BYTES])
{
    const char *name = apps_name(stuck->first);

    if (stuck->count == 1)
        text_format(out, ERR_TEXT_BYTES, "the namespace %s stays Terminating", name);
    else
        text_format(out, ERR_TEXT_BYTES, "the namespace %s and %zu more stay Terminating", name,
                    stuck->count - 1);
    return out;
}

static void add_stuck(struct stuck_namespaces *stuck, const json_t *space)
{
    if (!stuck->first)
        stuck->first = space;
    stuck->count++;
}

static bool is_service_gone(const json_t *api_service)
{
    return jpath_is(parse_find_condition(api_service, "Available"), "reason", "ServiceNotFound");
}

static bool is_unavailable(const json_t *api_service, time_t now)
{
    const json_t *available = parse_find_condition(api_service, "Available");

    if (!jpath_is(available, "status", "False"))
        return false;
    return is_service_gone(api_service) ||
           parse_age(jpath_text(available, "lastTransitionTime"), now) >= STARTING_S;
}

static void report_api_service(struct health *h, const json_t *api_service, size_t others,
                               const json_t *spaces)
{
    const char *name = apps_name(api_service);
    const char *reason = jpath_text(parse_find_condition(api_service, "Available"), "reason");
    const char *state = TEXTF("does not work (%s)", reason);
    const char *cure = "fix the pods of that Service";
    struct stuck_namespaces stuck = {0};
    char effect[ERR_TEXT_BYTES] = "deleted namespaces will stay Terminating";

    if (is_service_gone(api_service)) {
        state = "does not exist";
        cure = "install its application again";
    }
    json_each (space, spaces)
        if (parse_has_condition(space, "NamespaceDeletionDiscoveryFailure", "True"))
            add_stuck(&stuck, space);
    if (stuck.count)
        describe_stuck(&stuck, effect);
    const char *detail =
        TEXTF("the APIService %s is unavailable, so %s: its Service %s/%s %s%s", name, effect,
              jpath_text(api_service, "spec.service.namespace"), jpath_text(api_service, "spec.service.name"),
              state, others ? TEXTF("; %zu APIServices are unavailable in all", others + 1) : "");
    const char *next = TEXTF("%s; or if you no longer need it: `" CAUSE_KUBECTL " delete apiservice %s`",
                             cure, HINT_WORD(name));
    probe_add(h->result, probe_finding(PROBE_AGGREGATED_API, FINDING_WARN, detail, next));
}

/* Kubernetes deletes no namespace while it cannot list the resources of every API. True: one was reported. */
static bool check_api_services(struct health *h, const json_t *spaces, time_t now)
{
    json_auto_t *list = api_read_as_admin(h->ctx, API_SERVICES);
    const json_t *first = NULL;
    size_t others = 0;

    json_each (api_service, json_object_get(list, "items")) {
        if (!is_unavailable(api_service, now))
            continue;
        if (first)
            others++;
        else
            first = api_service;
    }
    if (first)
        report_api_service(h, first, others, spaces);
    return first != NULL;
}

/* The namespace controller sets a condition for each obstacle. A finalizer explains the content that remains.
 */
static const char *find_obstacle(const json_t *space)
{
    if (parse_has_condition(space, "NamespaceFinalizersRemaining", "True"))
        return jpath_text(parse_find_condition(space, "NamespaceFinalizersRemaining"), "message");
    const json_t *obstacle = jpath_find(jpath_at(space, "status.conditions"), "status", "True");
    return obstacle ? jpath_text(obstacle, "message") : "Kubernetes reports no reason";
}

static void check_namespaces(struct health *h, const json_t *spaces, time_t now)
{
    struct stuck_namespaces stuck = {0};
    char text[ERR_TEXT_BYTES];

    json_each (space, spaces)
        if (parse_age(jpath_text(space, "metadata.deletionTimestamp"), now) >= DELETING_S)
            add_stuck(&stuck, space);
    if (!stuck.count)
        return;
    const char *detail = TEXTF("%s: %s", describe_stuck(&stuck, text), find_obstacle(stuck.first));
    const char *next = TEXTF("a finalizer needs its controller to run; to see what remains: `" CAUSE_KUBECTL
                             " describe namespace %s`",
                             HINT_WORD(apps_name(stuck.first)));
    probe_add(h->result, probe_finding(PROBE_NAMESPACE_DELETION, FINDING_WARN, detail, next));
}

void extensions_check(struct health *h, time_t now)
{
    json_auto_t *list = api_read_as_admin(h->ctx, TERMINATING);
    const json_t *spaces = json_object_get(list, "items");

    if (!check_api_services(h, spaces, now))
        check_namespaces(h, spaces, now);
}
