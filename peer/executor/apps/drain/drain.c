#include "peer/executor/apps/drain/drain.h"

#include "peer/executor/apps/drain/alive.h"
#include "peer/executor/apps/drain/check.h"
#include "peer/executor/apps/drain/evict.h"
#include "peer/executor/apps/drain/plan.h"
#include "peer/executor/apps/drain/replicas.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/kube/api/workload.h"
#include "peer/executor/kube/objects.h"

#define CONTROLLERS_S 180
/* A leaving host waits two minutes for its Node to be deleted. */
#define REMOVAL_SPREAD_S 25
#define REMOVAL_EVICT_S  60

/* ---- the cordon ---- */

int drain_read_node(struct exec_ctx *ctx, const char *name, json_t **out, struct err *err)
{
    int rc = kube_need_admin(ctx, err);

    return rc ? rc : api_get(ctx, API_RETRY | API_OPTIONAL, API_NODE(name), out, err);
}

int drain_patch_node(struct exec_ctx *ctx, const json_t *node, json_t *patch, struct err *err)
{
    json_auto_t *owned = patch;

    return node ? api_patch(ctx, API_RETRY | API_OPTIONAL, API_NODE(apps_name(node)), owned, err) : 0;
}

static bool has_own_cordon(const json_t *node)
{
    return apps_annotation(node, UPGRADE_CORDONED)[0] || apps_annotation(node, REBOOT_NOTE)[0];
}

static bool has_users_cordon(const json_t *node)
{
    return jpath_flag(node, "spec.unschedulable") && !has_own_cordon(node);
}

/* `metadata`, which may be NULL, marks the cordon as kpeer's in the same request. */
static int cordon_node(struct exec_ctx *ctx, const json_t *node, json_t *metadata, struct err *err)
{
    if (has_users_cordon(node))
        return 0;
    return drain_patch_node(
        ctx, node, json_pack("{s:O*,s:{s:b}}", "metadata", metadata, "spec", "unschedulable", 1), err);
}

int drain_uncordon(struct exec_ctx *ctx, const json_t *node, struct err *err)
{
    if (!has_own_cordon(node))
        return 0;
    return drain_patch_node(ctx, node,
                            json_pack("{s:{s:{s:n,s:n}},s:{s:n}}", "metadata", "annotations",
                                      UPGRADE_CORDONED, REBOOT_NOTE, "spec", "unschedulable"),
                            err);
}

/* ---- before the first eviction ---- */

/* The controller manager restarts with a master's upgrade, and then waits for its lease. Until it works,
 * evicted pods stay in their Services' endpoints. It shows that it works by tainting a cordoned Node. */
static int wait_for_controllers(struct exec_ctx *ctx, const char *name, struct err *err)
{
    struct waiting wait = waiting_begin(CONTROLLERS_S);
    int rc = exec_pause(ctx, 100, err);

    while (rc == 0) {
        json_auto_t *node = api_read_as_admin(ctx, API_NODE(name));

        if (jpath_find(jpath_at(node, "spec.taints"), "key", "node.kubernetes.io/unschedulable"))
            return 0;
        rc = waiting_pause(ctx, &wait, err, "the controller manager does not respond to the cordon yet");
    }
    return rc == KPEER_ETIMEOUT ? err_hint(err, "on the masters: `sudo kpeer why`") : rc;
}

/* While an upgraded kube-proxy starts on a host, that host keeps sending traffic to evicted pods. */
static int wait_for_proxies(struct exec_ctx *ctx, struct err *err)
{
    exec_say(ctx, NULL, -1, "waiting for kube-proxy on all hosts");
    int rc = workload_await_daemonset(ctx, WORKLOAD_PROXY, err);

    if (rc == 0 || rc == KPEER_ENOTFOUND || rc == KPEER_ECANCELED)
        return rc == KPEER_ECANCELED ? rc : 0;
    err_wrap(err, "kube-proxy does not run on all hosts");
    return err_hint(err, "to see which pod does not run: `kubectl get pods -A -o wide`");
}

/* A blocker that has come since drain_check is usually the Job of a CronJob, which ends soon. */
static int wait_for_blockers(struct exec_ctx *ctx, struct drain_view *view, struct err *err)
{
    struct waiting wait = waiting_begin(DRAIN_WAIT_S);
    int rc = 0;

    while (rc == 0 && (rc = drain_view_read(ctx, view, true, err)) == 0) {
        json_auto_t *blockers = json_array(), *notes = json_array();

        rules_find(view, blockers, notes);
        const json_t *budget = drain_find_budget(view, BUDGET_WAITS, BUDGET_WAITS);
        if (budget)
            json_array_append_new(blockers,
                                  json_sprintf("the PodDisruptionBudget %s/%s needs more healthy pods",
                                               jpath_text(budget, "metadata.namespace"), apps_name(budget)));
        if (!json_array_size(blockers))
            return 0;
        rc = waiting_pause(ctx, &wait, err, "%s", json_string_value(json_array_get(blockers, 0)));
    }
    if (rc != KPEER_ETIMEOUT)
        return rc;
    err->code = KPEER_EIO; /* a blocked drain has the exit status 1, as in evict_all */
    return plan_advise(view, err);
}

/* ---- the steps ---- */

static int drain_node(struct exec_ctx *ctx, const json_t *node, json_t *marks, bool force, struct err *err)
{
    cleanup_view struct drain_view view = {.node = apps_name(node)};
    bool is_only = false;
    int rc = drain_is_only_node(ctx, &is_only, err);

    if (rc != 0 || is_only || !node)
        return rc;
    rc = cordon_node(ctx, node, marks, err);
    if (rc == 0)
        rc = wait_for_controllers(ctx, view.node, err);
    if (rc == 0)
        rc = wait_for_proxies(ctx, err);
    if (rc == 0)
        rc = force ? drain_view_read(ctx, &view, true, err) : wait_for_blockers(ctx, &view, err);
    if (rc == 0)
        rc = replicas_record(ctx, &view, err);
    if (rc == 0)
        rc = replicas_spread(ctx, &view, force, force ? DRAIN_WAIT_S / EVICT_FORCE_PART : DRAIN_WAIT_S, err);
    if (rc != 0 && !(force && rc == KPEER_ETIMEOUT))
        return rc;
    return evict_all(ctx, &view, EVICT_BYPASS(force), DRAIN_WAIT_S, err);
}

int power_drain(struct exec_ctx *ctx, const char *name, bool force, struct err *err)
{
    json_auto_t *node = NULL;
    int rc = drain_read_node(ctx, name, &node, err);
    json_auto_t *marks = json_pack("{s:{s:s},s:{s:s}}", "labels", POWER_LABEL, "true", "annotations",
                                   REBOOT_NOTE, jpath_text(node, NODE_BOOT_ID));

    return rc ? rc : drain_node(ctx, node, marks, force, err);
}

static int note_upgrade(struct exec_ctx *ctx, const json_t *node, const char *version, struct err *err)
{
    return drain_patch_node(
        ctx, node, json_pack("{s:{s:{s:s?}}}", "metadata", "annotations", UPGRADE_NOTE, version), err);
}

int upgrade_open(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    json_auto_t *node = NULL, *marks = json_pack("{s:{s:s}}", "annotations", UPGRADE_CORDONED, "true");
    int rc = drain_read_node(ctx, step->node_name, &node, err);

    (void)result;
    if (rc == 0)
        rc = note_upgrade(ctx, node, step->kubernetes_version, err);
    return rc ? rc : drain_node(ctx, node, marks, step->force, err);
}

int drain_for_removal(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                      struct err *err)
{
    cleanup_view struct drain_view view = {.node = step->node_name};
    json_auto_t *node = NULL;
    int rc = drain_read_node(ctx, view.node, &node, err);

    (void)result;
    if (rc != 0 || !node)
        return rc;
    rc = cordon_node(ctx, node, NULL, err);
    if (rc == 0)
        rc = drain_view_read(ctx, &view, false, err);
    if (rc == 0)
        (void)alive_correct_own_node(ctx, &view, NULL);
    if (rc == 0)
        (void)replicas_spread(ctx, &view, true, REMOVAL_SPREAD_S, NULL);
    json_array_clear(view.tied); /* there is no time for stages */
    return rc ? rc : evict_all(ctx, &view, BUDGET_BLOCKS, REMOVAL_EVICT_S, err);
}

/* Pods cannot return to a Node that its administrator has cordoned. */
int drain_end(struct exec_ctx *ctx, const char *name, const json_t *node, bool waits, struct err *err)
{
    return replicas_await(ctx, name, waits && node && !has_users_cordon(node), err);
}

/* The version goes last, so that an interrupted upgrade resumes with this Node. */
int upgrade_close(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    json_auto_t *node = NULL;
    int rc = drain_read_node(ctx, step->node_name, &node, err);

    (void)result;
    if (rc == 0)
        rc = drain_uncordon(ctx, node, err);
    if (rc == 0)
        rc = drain_end(ctx, step->node_name, node, !step->force, err);
    if (rc != 0 && rc != KPEER_ETIMEOUT)
        return rc;
    int code = note_upgrade(ctx, node, NULL, rc ? NULL : err);
    return rc ? rc : code;
}
