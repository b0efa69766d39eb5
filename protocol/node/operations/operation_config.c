/* kpeer config apply. The command stages the new configuration before it confirms the plan. A failure stages
 * the old one, and repeats the same tasks. */
#include "protocol/node/operations/operations_state.h"

#define WAIT_MS  480000
#define AVOID_MS 5000

enum {
    PUBLISHED = 1 << 0, /* the Secret with the current configuration */
    SECRETS = 1 << 1,   /* both Secrets */
    STAGED = 1 << 2,
    PLANE = 1 << 3,
    KUBEADM_MAP = 1 << 4,
    KUBELET_MAP = 1 << 5,
    PROXY_MAP = 1 << 6,
    KUBELET = 1 << 7,
    APPLIED = STAGED | PLANE | KUBEADM_MAP | KUBELET_MAP | PROXY_MAP | KUBELET,
};

static bool needs_hosts(const struct step_context *c)
{
    return !(c->plan->options & OPTION_EXPORT);
}

/* A host with a fault takes part too: the new configuration may be the fix. */
static int admit_host(const struct step_context *c, struct err *err)
{
    c->host->rank = !c->host->master;
    return needs_hosts(c) ? operation_need_host(c, KPEER_ESTATE, err) : 0;
}

/* The bits are inherited from a rollback that is stuck. */
static bool changes_kubelet(const struct step_context *c)
{
    return c->plan->options & OPTION_KUBELET || c->host->changes & (KUBELET | KUBELET_MAP) ||
           c->host->missed & 1U << OPERATION_CONFIG;
}

static bool changes_proxy(const struct step_context *c)
{
    return c->plan->options & OPTION_PROXY || c->host->changes & PROXY_MAP;
}

static bool has_new_plane(const struct step_context *c)
{
    return c->host->changes & PLANE;
}

static bool has_other_masters(const struct step_context *c)
{
    return c->n->masters.list.count > 1;
}

static void record_missed(const struct step_context *c)
{
    operation_record_missed(c, !c->plan->code && c->plan->options & OPTION_KUBELET);
}

static const struct operation_step steps[] = {
    {FOR_ALL, .task = TASK_CONFIG_CHECK, .applies = needs_hosts},
    {FOR_CLUSTER, TASK_CONFIG_BEGIN, .makes = PUBLISHED},

    {FOR_CLUSTER, TASK_BACKUP, "taking a backup", .makes = SECRETS | STAGED, .confirms = true},
    {FOR_EACH, TASK_NONE, "reconfiguring the control plane", .applies = operation_is_master},
    {THEN_WORKERS, TASK_CONFIG_AVOID, .silence_ms = AVOID_MS, .applies = has_other_masters,
     .judge = operation_ignore_failure},
    {THEN_HOST, TASK_CONFIG_PLANE, .done = "the control plane has the new configuration", .makes = PLANE},
    {FOR_CLUSTER, TASK_CONFIG_UPLOAD, "updating the ConfigMaps", .makes = KUBEADM_MAP},
    {FOR_CLUSTER, TASK_CONFIG_UPLOAD_KUBELET, .makes = KUBELET_MAP, .applies = changes_kubelet},
    {FOR_CLUSTER, TASK_CONFIG_UPLOAD_PROXY, .makes = PROXY_MAP, .applies = changes_proxy},
    {FOR_EACH, TASK_CONFIG_KUBELET, "reconfiguring the kubelet", "the kubelet has the new configuration",
     .makes = KUBELET, .applies = changes_kubelet},
    {FOR_CLUSTER, TASK_NONE, .clears = APPLIED},
};

static const struct operation_step cleanup[] = {
    {FOR_CLUSTER, TASK_CONFIG_REVERT, "rolling back", .clears = STAGED},
    {FOR_CLUSTER, TASK_CONFIG_UPLOAD, .clears = KUBEADM_MAP, .after = STAGED},
    {FOR_CLUSTER, TASK_CONFIG_UPLOAD_KUBELET, .clears = KUBELET_MAP, .after = STAGED},
    {FOR_CLUSTER, TASK_CONFIG_UPLOAD_PROXY, .clears = PROXY_MAP, .after = STAGED},
    {FOR_EACH, TASK_CONFIG_KUBELET, "rolling back the kubelet", .clears = KUBELET, .after = KUBELET_MAP},
    {FOR_EACH, TASK_NONE, "rolling back the control plane", .after = STAGED, .applies = has_new_plane},
    {THEN_WORKERS, TASK_CONFIG_AVOID, .silence_ms = AVOID_MS, .applies = has_other_masters,
     .judge = operation_ignore_failure},
    {THEN_HOST, TASK_CONFIG_PLANE, .clears = PLANE},
    {FOR_CLUSTER, TASK_CONFIG_END, .clears = SECRETS, .after = APPLIED},
    {FOR_CLUSTER, TASK_CONFIG_CANCEL, .clears = PUBLISHED, .after = SECRETS},
};

const struct operation_type operation_config = {OPERATION_TABLES(steps, cleanup), .timeout_ms = WAIT_MS,
                                                .resumes = true, .admit = admit_host, .ended = record_missed};
