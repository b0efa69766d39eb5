/* All that a host needs for another version, before any host is touched. */
#include <string.h>

#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/cluster/upgrade/upgrade.h"
#include "peer/executor/host/images/images.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/packages/other.h"
#include "protocol/base/kubernetes.h"

static int refuse_host(struct exec_ctx *ctx, const char *version, struct err *err)
{
    const struct kubernetes *rules = kubernetes_of(version);
    struct facts facts;
    int rc = host_facts(ctx, &facts, err);
    if (rc != 0 || !rules)
        return rc;
    if (!kubernetes_works_with(rules, facts.runtime)) {
        err_set(err, KPEER_EPREFLIGHT, "Kubernetes %s does not work with %s", version, facts.runtime);
        return err_hint(err, UPGRADE_CONTAINERD);
    }
    if (!rules->runs_docker && upgrade_kubelet_flag(ctx, "network-plugin", "cni")) { /* only set for Docker */
        err_set(err, KPEER_EPREFLIGHT, "the kubelet uses Docker, which Kubernetes %s does not support",
                version);
        err_reason(err, REASON_OWN_COMMAND, "");
        return err_hint(err,
                        "stay at 1.23 (`sudo kpeer upgrade 1.23`), or create the cluster with containerd");
    }
    if (exec_has_cgroups(ctx, rules))
        return 0;
    err_set(err, KPEER_EPREFLIGHT, "Kubernetes %s needs cgroup v2, and this host has v1", version);
    return err_hint(err,
                    "start this host with systemd.unified_cgroup_hierarchy=1, or use an older Kubernetes");
}

/* kubeadm removes its own flags that a new kubelet no longer accepts, but not the user's. */
static int refuse_flags(struct exec_ctx *ctx, const char *version, struct err *err)
{
    const struct executor_config *before = ctx->cfg;
    struct executor_config cfg = *before;
    if (!host_has_kubelet_flags(ctx))
        return 0;
    int rc = other_kubelet(ctx, version, cfg.tools[TOOL_KUBELET], err);
    if (rc != 0)
        return rc;
    ctx->cfg = &cfg;
    rc = host_check_kubelet_flags(ctx, err);
    ctx->cfg = before;
    return rc == 0 ? 0 : err_wrap(err, "Kubernetes %s", version);
}

/* Those that kubeadm of that version names; the images of the step that prepares a host are got like this,
 * too. */
static int fetch_images(struct exec_ctx *ctx, const struct step *step, struct err *err)
{
    const struct executor_config *before = ctx->cfg;
    struct executor_config cfg = *before;
    struct step_result result = {0};
    int rc = other_kubeadm(ctx, step->kubernetes_version, cfg.tools[TOOL_KUBEADM], err);
    if (rc != 0)
        return rc;
    memcpy(cfg.kubernetes_version, step->kubernetes_version, sizeof cfg.kubernetes_version);
    ctx->cfg = &cfg;
    rc = images_pull(ctx, step, &result, err);
    ctx->cfg = before;
    step_result_fini(&result);
    return rc;
}

/* Without them a host that fails stays as it is then, which is no reason not to try. */
static int fetch_way_back(struct exec_ctx *ctx, const char *version, struct err *err)
{
    struct kubeadm now;
    struct err why = {0};
    int rc = kubeadm_at_hand(ctx, &now, err);
    if (rc != 0 || strcmp(now.version, version) == 0)
        return rc;
    rc = other_fetch(ctx, now.version, OTHER_INSTALLED, &why);
    if (rc == KPEER_ECANCELED)
        return err_set(err, rc, "%s", why.text);
    if (rc != 0)
        exec_say(ctx, "packages", -1, "no rollback is possible, the installed packages are not available: %s",
                 why.text);
    return 0;
}

int upgrade_fetch(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    (void)result;
    int rc = refuse_host(ctx, step->kubernetes_version, err);
    if (rc == 0)
        rc = other_fetch(ctx, step->kubernetes_version, OTHER_NEWEST, err);
    if (rc == 0)
        rc = refuse_flags(ctx, step->kubernetes_version, err);
    if (rc == 0)
        rc = fetch_way_back(ctx, step->kubernetes_version, err);
    if (rc == 0)
        rc = fetch_images(ctx, step, err);
    /* On a full disk the kubelet deletes unused images: the new ones, and then those for a rollback. */
    if (rc == 0 && host_check_disk(ctx, err) != 0)
        rc = err_wrap(err, "after the downloads");
    return rc;
}
