#include "peer/executor/apps/drain/check.h"

#include <stdlib.h>
#include <string.h>

#include "peer/executor/apps/drain/plan.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/objects.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/mem.h"

#define FINDINGS_BYTES 1480
#define SILENCE_MS     1000
#define SETTLE_S       5 /* the controllers mark a dead Node's pods, and then count them again */
#define LEASES         "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"

int drain_list_pods(struct exec_ctx *ctx, const char *node, json_t *pods, struct err *err)
{
    json_array_clear(pods);
    return api_list(ctx, API_RETRY,
                    node ? TEXTF("/api/v1/pods?fieldSelector=spec.nodeName%%3D%s", node) : "/api/v1/pods",
                    pods, err);
}

void drain_view_fini(struct drain_view *view)
{
    json_decref(view->pods);
    json_decref(view->budgets);
    json_decref(view->jobs);
    json_decref(view->volumes);
    json_decref(view->nodes);
    json_decref(view->tied);
}

int drain_view_read(struct exec_ctx *ctx, struct drain_view *view, struct err *err)
{
    drain_view_fini(view);
    *view = (struct drain_view){view->node,
                                json_array(),
                                json_array(),
                                json_array(),
                                json_array(),
                                json_array(),
                                .moves_volumes = ctx->cfg->staging && ctx->cfg->staging->moves_volumes,
                                .override_hint = ctx->cfg->staging ? ctx->cfg->staging->override_hint : NULL,
                                .now = time(NULL)};
    int rc = api_list(ctx, API_RETRY, "/apis/policy/v1/poddisruptionbudgets", view->budgets, err);

    if (rc == KPEER_ENOTFOUND) /* before Kubernetes 1.21 */
        rc = api_list(ctx, API_RETRY, "/apis/policy/v1beta1/poddisruptionbudgets", view->budgets, err);
    if (rc == 0)
        rc = drain_list_pods(ctx, NULL, view->pods, err);
    if (rc == 0)
        rc = api_list(ctx, API_RETRY, "/apis/batch/v1/jobs", view->jobs, err);
    if (rc == 0)
        rc = api_list(ctx, API_RETRY, APPS_VOLUMES_PATH, view->volumes, err);
    if (rc == 0)
        rc = api_list(ctx, API_RETRY, API_NODES, view->nodes, err);
    view->tied = plan_find_tied(view);
    return rc;
}

static bool counts_as_alive(const json_t *node)
{
    const json_t *ready = parse_find_condition(node, "Ready");

    return jpath_is(ready, "status", "True") ||
           (jpath_is(ready, "status", "Unknown") &&
            llabs(parse_age(jpath_text(ready, "lastTransitionTime"), time(NULL))) < SETTLE_S);
}

static bool is_silent(const json_t *node)
{
    const char *address =
        jpath_text(jpath_find(jpath_at(node, "status.addresses"), "type", "InternalIP"), "address");

    return dial_kubelet(address, SILENCE_MS) == KUBELET_SILENT;
}

static const char *last_renewal(const json_t *leases, const json_t *node)
{
    return jpath_text(jpath_find(leases, "metadata.name", apps_name(node)), "spec.renewTime");
}

/* A kubelet that has renewed its Lease since `first` is only behind a firewall. */
static const json_t *find_dead_node(const json_t *nodes, const char *except, const json_t *first,
                                    const json_t *leases)
{
    json_each (node, nodes)
        if (strcmp(apps_name(node), except) != 0 && counts_as_alive(node) &&
            strcmp(last_renewal(first, node), last_renewal(leases, node)) == 0 && is_silent(node))
            return node;
    return NULL;
}

int drain_await_dead_nodes(struct exec_ctx *ctx, const char *except, struct err *err)
{
    struct waiting wait = waiting_begin(DRAIN_WAIT_S);
    json_auto_t *first = NULL;
    int rc = 0;

    while (rc == 0) {
        json_auto_t *nodes = json_array(), *leases = json_array();

        if (api_list(ctx, API_RETRY, API_NODES, nodes, err) ||
            api_list(ctx, API_RETRY | API_OPTIONAL, LEASES, leases, err))
            return err->code;
        first = first ? first : json_incref(leases);
        const json_t *dead = find_dead_node(nodes, except, first, leases);
        if (!dead)
            return 0;
        rc = waiting_pause(ctx, &wait, err, "%s does not respond, but its pods still count as ready",
                           apps_name(dead));
    }
    return rc == KPEER_ETIMEOUT ? err_hint(err, "try again when `kubectl get nodes` shows it NotReady") : rc;
}

int drain_is_only_node(struct exec_ctx *ctx, bool *is_only, struct err *err)
{
    json_auto_t *list = NULL;
    int rc = api_get(ctx, API_RETRY, API_NODES "?limit=2", &list, err);

    *is_only = json_array_size(json_object_get(list, "items")) == 1;
    return rc;
}

const json_t *drain_find_budget(const struct drain_view *view, enum budget_verdict first,
                                enum budget_verdict last)
{
    json_each (pod, view->pods) {
        struct budget_use use;
        if (!rules_is_evicted(view, pod) || jpath_at(pod, "metadata.deletionTimestamp"))
            continue;
        enum budget_verdict verdict = rules_judge_budget(view, pod, &use);
        if (use.budget && verdict >= first && verdict <= last)
            return use.budget;
    }
    return NULL;
}

static int answer_findings(const json_t *lines, struct step_result *result, struct err *err)
{
    char text[FINDINGS_BYTES + 20] = "";
    size_t i = 0, count = json_array_size(lines);

    for (; i < count && strlen(text) + json_string_length(json_array_get(lines, i)) < FINDINGS_BYTES; i++)
        text_append(text, sizeof text, "\n", "%s", json_string_value(json_array_get(lines, i)));
    if (i < count)
        text_append(text, sizeof text, "\n", "and %zu more", count - i);
    result->blob = count ? (uint8_t *)strdup(text) : NULL;
    result->blob_bytes = result->blob ? strlen(text) : 0;
    return result->blob || !count ? 0 : err_set(err, KPEER_ENOMEM, "out of memory");
}

int drain_check(struct exec_ctx *ctx, const char *node, bool force, struct step_result *result,
                struct err *err)
{
    cleanup_view struct drain_view view = {.node = node};
    json_auto_t *lines = json_array(), *notes = json_array();
    bool is_only = false;
    int rc = drain_is_only_node(ctx, &is_only, err);

    if (rc == 0 && !force)
        rc = drain_await_dead_nodes(ctx, node, err);
    if (rc == 0 && !is_only)
        rc = drain_view_read(ctx, &view, err);
    if (rc != 0)
        return rc;
    rules_find(&view, lines, notes);
    mem_clip_words(result->text, sizeof result->text,
                   apps_name(drain_find_budget(&view, BUDGET_ALLOWS, BUDGET_VERDICTS)));
    const char *blocker = json_string_value(json_array_get(lines, 0));
    json_array_extend(lines, notes);
    rc = answer_findings(lines, result, err);
    if (rc != 0 || force || !blocker)
        return rc;
    err_set(err, KPEER_EREFUSED, "%s", blocker);
    return plan_advise(&view, err);
}

int drain_check_step(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    return drain_check(ctx, step->node_name, step->force, result, err);
}
