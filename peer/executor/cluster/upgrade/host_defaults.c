/* A host that an earlier kpeer has set up gets what new hosts have: the kubelet's defaults, synced image
 * layers, and no graceful node shutdown. Its pods keep running. */
#include <string.h>

#include "peer/executor/apps/drain/placement.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/cluster/upgrade/upgrade.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/host/node/kubelet_defaults.h"
#include "peer/executor/host/node/kubelet_hooks.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/pod_usage.h"
#include "peer/executor/kube/quantity.h"

#define CONFIG_FILE "/var/lib/kubelet/config.yaml"
#define CONFIG_MAP  API_SYSTEM "/configmaps/kubelet-config"
#define CONFIG_MODE 0644

/* What kpeer set up to 0.8, as kubeadm writes it. With it, the kubelet ends pods permanently at a reboot. */
#define OLD_SHUTDOWN "\nshutdownGracePeriod: 2m0s\nshutdownGracePeriodCriticalPods: 15s\n"
#define NO_SHUTDOWN  "\nshutdownGracePeriod: 0s\nshutdownGracePeriodCriticalPods: 0s\n"

/* NULL: the configuration does not have kpeer's periods. */
static json_t *remove_old_shutdown(const char *config)
{
    const char *at = config ? strstr(config, OLD_SHUTDOWN) : NULL;

    if (!at)
        return NULL;
    return json_sprintf("%.*s" NO_SHUTDOWN "%s", (int)(at - config), config, at + strlen(OLD_SHUTDOWN));
}

/* On a master. */
static int update_config_map(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *map = NULL;
    json_auto_t *custom = NULL;
    int rc = api_get(ctx, API_BRIEF | API_OPTIONAL, CONFIG_MAP, &map, err);
    json_auto_t *config = remove_old_shutdown(jpath_text(map, "data.kubelet"));

    if (rc != 0 || !config)
        return rc;
    rc = custom_load(ctx, &custom, err);
    if (rc != 0 || jpath_at(custom, "kubeadm.KubeletConfiguration.shutdownGracePeriod") ||
        jpath_at(custom, "kubeadm.KubeletConfiguration.shutdownGracePeriodCriticalPods"))
        return rc;
    json_auto_t *patch = json_pack("{s:{s:s}, s:{s:O}}", "metadata", "resourceVersion",
                                   jpath_text(map, "metadata.resourceVersion"), "data", "kubelet", config);
    return api_patch(ctx, API_BRIEF, CONFIG_MAP, patch, err);
}

/* Masters go first, so the ConfigMap still has the periods only if they are the user's. *out stays NULL if
 * `config` is to stay. Its other lines may be hand edits. */
static int follow_config_map(struct exec_ctx *ctx, const char *config, json_t **out, struct err *err)
{
    json_auto_t *map = NULL;
    int rc = api_get(ctx, API_BRIEF | API_OPTIONAL, CONFIG_MAP, &map, err);

    if (rc == 0 && strstr(jpath_text(map, "data.kubelet"), NO_SHUTDOWN))
        *out = remove_old_shutdown(config);
    return rc;
}

/* A restarted kubelet rejects pods whose requests do not fit, and evicts pods if their use does not. Sets
 * *lacking_bytes to 0 if both fit. */
static int find_lacking_memory(struct exec_ctx *ctx, const char *name, double *lacking_bytes, struct err *err)
{
    double reserved_bytes = (double)kubelet_defaults_choose(ctx).reserved_bytes;
    json_auto_t *node = NULL;
    json_auto_t *pods = json_array();

    *lacking_bytes = 0;
    if (reserved_bytes == 0)
        return 0;
    int rc = api_get(ctx, API_BRIEF, API_NODE(name), &node, err);
    if (rc == 0)
        rc = api_list(ctx, API_BRIEF, TEXTF("/api/v1/%s,spec.nodeName%%3D%s", API_UNFINISHED, name), pods,
                      err);
    if (rc != 0)
        return err_wrap(err, "cannot check whether the pods fit beside reserved memory");
    double requested_bytes = placement_sum_requests(pods, "memory");
    double used_bytes = (double)pod_usage_all_memory_bytes(ctx);
    double needed_bytes = requested_bytes > used_bytes ? requested_bytes : used_bytes;
    double left_bytes = quantity_parse(jpath_text(node, "status.allocatable.memory")) - reserved_bytes;
    if (needed_bytes > left_bytes)
        *lacking_bytes = needed_bytes - left_bytes;
    return 0;
}

/* `old_config` NULL: it was not changed. */
static int roll_back_kubelet(struct exec_ctx *ctx, const char *old_config, bool added_defaults,
                             struct err *err)
{
    struct err why = {0};
    int rc = old_config ? files_put(ctx, CONFIG_FILE, old_config, CONFIG_MODE, &why) : 0;

    if (rc == 0 && added_defaults)
        rc = kubelet_hooks_remove_defaults(ctx, &why);
    if (rc == 0)
        rc = node_restart_kubelet(ctx, &why);
    err_hint(err, "on that host: `sudo journalctl -u kubelet`");
    if (rc != 0)
        return err_wrap(err, "the rollback of the kubelet's new defaults failed (%.160s)", why.text);
    return err_wrap(err, "the kubelet's new defaults were rolled back");
}

static int update_kubelet(struct exec_ctx *ctx, bool adds_defaults, struct err *err)
{
    cleanup_free char *old_config = files_text(ctx, CONFIG_FILE);
    json_auto_t *config = NULL;
    int rc = follow_config_map(ctx, old_config, &config, err);

    if (rc != 0 || (!config && !adds_defaults))
        return rc;
    exec_say(ctx, "upgrade", -1, "restarting the kubelet with new defaults; pods keep running");
    if (config)
        rc = files_put(ctx, CONFIG_FILE, json_string_value(config), CONFIG_MODE, err);
    if (rc == 0 && adds_defaults)
        rc = kubelet_hooks_add_defaults(ctx, err);
    if (rc == 0)
        rc = node_restart_kubelet(ctx, err);
    if (rc == 0 || rc == KPEER_ECANCELED)
        return rc;
    return roll_back_kubelet(ctx, config ? old_config : NULL, adds_defaults, err);
}

int upgrade_host_defaults(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                          struct err *err)
{
    bool has_defaults = files_exists(ctx, KUBELET_START_HOOK) && files_exists(ctx, KUBELET_HOOK_FLAGS);
    double lacking_bytes = 0;

    if (ctx->dry_run || ctx->cfg->is_adopted || !unit_systemd(ctx))
        return 0;
    kubelet_hooks_keep(ctx);
    int rc = host_sync_layers(ctx, err);
    if (rc == 0 && files_exists(ctx, KUBE_ADMIN))
        rc = update_config_map(ctx, err);
    if (rc == 0 && !has_defaults)
        rc = find_lacking_memory(ctx, step->node_name, &lacking_bytes, err);
    if (rc == 0)
        rc = update_kubelet(ctx, !has_defaults && lacking_bytes == 0, err);
    if (rc == 0 && lacking_bytes > 0)
        text_format(result->text, sizeof result->text,
                    "no memory is reserved for the system, because its pods would lack %s: move or shrink a "
                    "pod, then repeat this command",
                    TEXT_SIZE(lacking_bytes));
    return rc;
}
