#include "peer/executor/apps/drain/plan.h"

#include "peer/executor/apps/drain/placement.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/hint.h"

static bool reaches_volumes(const struct drain_view *view, const json_t *pod, const json_t *node)
{
    json_each (each, jpath_at(pod, "spec.volumes")) {
        const json_t *volume = rules_find_volume(view, pod, each);
        if (!(view->moves_volumes && volume_read(volume, &(struct volume){0})) &&
            !parse_meets_node_terms(jpath_at(volume, "spec.nodeAffinity.required.nodeSelectorTerms"), node))
            return false;
    }
    return true;
}

/* If the pod's replacement fits the Node, it is added to `placed`. */
static bool place_pod(const struct drain_view *view, json_t *placed, const json_t *pod, const json_t *node)
{
    if (strcmp(apps_name(node), view->node) == 0 || jpath_flag(node, "spec.unschedulable") ||
        !parse_has_condition(node, "Ready", "True") || !reaches_volumes(view, pod, node))
        return false;
    json_auto_t *replacement = json_deep_copy(pod);
    json_object_set_new(json_object_get(replacement, "spec"), "nodeName", json_string(apps_name(node)));
    if (json_array_append(placed, replacement))
        return false;
    if (placement_check(replacement, placed, view->nodes, NULL) == 0)
        return true;
    json_array_remove(placed, json_array_size(placed) - 1);
    return false;
}

static json_t *list_staying(const struct drain_view *view)
{
    json_t *staying = json_array();

    json_each (pod, view->pods)
        if (!rules_is_evicted(view, pod) && !rules_is_finished(pod))
            json_array_append(staying, pod);
    return staying;
}

static bool has_budget(const struct drain_view *view, const json_t *pod)
{
    json_each (budget, view->budgets)
        if (parse_budget_covers(budget, pod))
            return true;
    return false;
}

/* Pods with a budget are placed first. One with an affinity for another may fit only after that has moved. */
json_t *plan_find_tied(const struct drain_view *view)
{
    json_auto_t *placed = list_staying(view);
    json_t *tied = json_array(), *pod;

    for (size_t i = 0; (pod = json_array_get(view->pods, i)) != NULL; i++)
        if (rules_is_evicted(view, pod) && !jpath_at(pod, "metadata.deletionTimestamp"))
            json_array_insert(tied, has_budget(view, pod) ? json_array_size(tied) : 0, pod);
    for (size_t before = SIZE_MAX; json_array_size(tied) < before;) {
        before = json_array_size(tied);
        for (size_t i = before; i-- > 0;) {
            bool fits = false;
            pod = json_array_get(tied, i);
            json_each_while (node, view->nodes, !fits)
                fits = jpath_at(pod, "metadata.ownerReferences") && place_pod(view, placed, pod, node);
            if (fits)
                json_array_remove(tied, i);
        }
    }
    return tied;
}

/* ---- ways out ---- */

/* A Node for the pod and its volumes that could still be drained afterwards; NULL if there is none. */
static const json_t *find_spare_node(struct drain_view view, const json_t *pod, const struct budget_use *use)
{
    json_auto_t *placed = list_staying(&view);
    const json_t *node;

    view.moves_volumes = true;
    for (size_t i = 0; (node = json_array_get(view.nodes, i)) != NULL; i++) {
        json_int_t there = 0;
        json_each (other, placed)
            there +=
                jpath_is(other, "spec.nodeName", apps_name(node)) && parse_budget_covers(use->budget, other);
        if (there < use->spare && place_pod(&view, placed, pod, node))
            break;
    }
    return node;
}

static bool find_own_volume(const struct drain_view *view, const json_t *pod, struct volume *out)
{
    json_each (each, jpath_at(pod, "spec.volumes"))
        if (volume_read(rules_find_volume(view, pod, each), out))
            return true;
    return false;
}

int plan_advise(const struct drain_view *view, struct err *err)
{
    const char *otherwise = view->override_hint
                                ? view->override_hint
                                : "or repeat this command with --force to stop such pods anyway";

    err_reason(err, REASON_OWN_COMMAND, "");
    err_hint(err, "resolve that, %s", otherwise);
    json_each (pod, view->tied) {
        struct budget_use use;
        struct volume v;
        enum budget_verdict verdict = rules_judge_budget(view, pod, &use);
        if (verdict != BUDGET_ALLOWS && verdict != BUDGET_OPERATED && rules_is_managed(view, use.budget, pod))
            return err_hint(err, "resolve that, and wait until its operator lifts the budget %s",
                            apps_name(use.budget));
        if (verdict != BUDGET_EXCEEDED)
            continue;
        const json_t *node = find_own_volume(view, pod, &v) ? find_spare_node(*view, pod, &use) : NULL;
        if (node)
            return err_hint(err, "move a replica: `sudo kpeer volumes move %s %s`; %s", HINT_WORD(v.claim),
                            HINT_WORD(apps_name(node)), otherwise);
        err_hint(err,
                 "no other host can take a replica within that budget: add one and move a replica there, "
                 "relax the budget, %s",
                 otherwise);
    }
    return err->code;
}
