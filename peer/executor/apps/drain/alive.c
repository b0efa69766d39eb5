#include "peer/executor/apps/drain/alive.h"

#include <string.h>

#include "peer/executor/base/system/dial.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/objects.h"
#include "peer/executor/kube/parse.h"

#define LEASES      "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
#define SILENCE_MS  1000
#define POLL_MS     500
#define LEASE_MAX_S 120
/* A kubelet renews its Lease after a quarter of the Lease's duration. Wait half as long again. */
#define RENEWAL_MS_PER_LEASE_S 375

static void set_ready(const json_t *object, const char *status)
{
    json_t *condition = jpath_find(jpath_at(object, "status.conditions"), "type", "Ready");

    json_object_set_new(condition, "status", json_string(status));
}

/* ---- pods and budgets ---- */

static json_int_t count_healthy(const json_t *pods, const json_t *budget)
{
    json_int_t count = 0;

    json_each (pod, pods) {
        if (!parse_budget_covers(budget, pod) || jpath_at(pod, "metadata.deletionTimestamp"))
            continue;
        if (parse_has_condition(pod, "Ready", "True"))
            count++;
    }
    return count;
}

static void lower_number(json_t *object, const char *key, json_int_t limit)
{
    if (jpath_number(object, key) > limit)
        json_object_set_new(object, key, json_integer(limit > 0 ? limit : 0));
}

static void discount_down_pods(const struct drain_view *view)
{
    json_each (pod, view->pods)
        if (rules_is_on_down_host(view, pod))
            set_ready(pod, "False");
    json_each (budget, view->budgets) {
        if (!rules_find_down_pod(view, budget))
            continue;
        json_t *status = json_object_get(budget, "status");
        json_int_t healthy = count_healthy(view->pods, budget);

        lower_number(status, "currentHealthy", healthy);
        lower_number(status, "disruptionsAllowed", healthy - jpath_number(status, "desiredHealthy"));
    }
}

/* ---- hosts that Kubernetes still reports as ready ---- */

static bool is_silent(const struct drain_view *view, const json_t *node)
{
    const json_t *address = jpath_find(jpath_at(node, "status.addresses"), "type", "InternalIP");

    if (!parse_has_condition(node, "Ready", "True"))
        return false;
    if (!jpath_find(view->pods, "spec.nodeName", apps_name(node)))
        return false;
    return dial_kubelet(jpath_text(address, "address"), SILENCE_MS) == KUBELET_SILENT;
}

static const json_t *find_lease(const json_t *leases, const json_t *node)
{
    return jpath_find(leases, "metadata.name", apps_name(node));
}

static uint64_t longest_renewal_ms(const json_t *leases, const json_t *nodes)
{
    json_int_t longest_s = 0;

    json_each (node, nodes) {
        json_int_t duration_s = jpath_number(find_lease(leases, node), "spec.leaseDurationSeconds");

        if (duration_s > longest_s)
            longest_s = duration_s;
    }
    if (longest_s > LEASE_MAX_S)
        longest_s = LEASE_MAX_S;
    return (uint64_t)longest_s * RENEWAL_MS_PER_LEASE_S;
}

/* Removes from `silent` each Node whose Lease has changed since `first`. */
static int remove_renewed(struct exec_ctx *ctx, json_t *silent, const json_t *first, struct err *err)
{
    json_auto_t *leases = json_array();
    int rc = api_list(ctx, API_RETRY | API_OPTIONAL, LEASES, leases, err);

    if (rc != 0)
        return rc;
    for (size_t i = json_array_size(silent); i-- > 0;) {
        const json_t *node = json_array_get(silent, i);
        const char *before = jpath_text(find_lease(first, node), "spec.renewTime");

        if (strcmp(before, jpath_text(find_lease(leases, node), "spec.renewTime")) != 0)
            json_array_remove(silent, i);
    }
    return 0;
}

/* A silent kubelet that renews its Lease is only behind a firewall. Leaves the dead Nodes in `silent`. */
static int await_renewals(struct exec_ctx *ctx, json_t *silent, struct err *err)
{
    json_auto_t *first = json_array();

    exec_say(ctx, NULL, -1, "%s does not respond: checking whether its kubelet still reports to the API",
             apps_name(json_array_get(silent, 0)));
    int rc = api_list(ctx, API_RETRY | API_OPTIONAL, LEASES, first, err);
    uint64_t until_ms = clock_ms() + longest_renewal_ms(first, silent);

    while (rc == 0 && json_array_size(silent) > 0 && clock_ms() < until_ms) {
        rc = exec_pause(ctx, POLL_MS, err);
        if (rc == 0)
            rc = remove_renewed(ctx, silent, first, err);
    }
    return rc;
}

/* Checks either the view's own Node, or all others. */
static int mark_dead_nodes(struct exec_ctx *ctx, const struct drain_view *view, bool is_own, struct err *err)
{
    json_auto_t *silent = json_array();

    json_each (node, view->nodes) {
        if ((strcmp(apps_name(node), view->node) == 0) != is_own)
            continue;
        if (is_silent(view, node) && json_array_append(silent, node) != 0)
            return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    if (json_array_size(silent) == 0)
        return 0;
    int rc = await_renewals(ctx, silent, err);
    if (rc != 0)
        return rc;
    json_each (node, silent)
        set_ready(node, "Unknown");
    return 0;
}

int alive_correct_view(struct exec_ctx *ctx, const struct drain_view *view, bool probes, struct err *err)
{
    int rc = probes ? mark_dead_nodes(ctx, view, false, err) : 0;

    if (rc == 0)
        discount_down_pods(view);
    return rc;
}

int alive_correct_own_node(struct exec_ctx *ctx, const struct drain_view *view, struct err *err)
{
    return mark_dead_nodes(ctx, view, true, err);
}
