#include "peer/executor/host/node/fence.h"

#include "peer/base/jpath.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/host/node/sandboxes.h"
#include "peer/executor/kube/api/api.h"

#define CORDON_MS 10000  /* for the master to begin its drain */
#define DRAIN_MS  100000 /* for that drain, which ends with the Node's deletion */
#define POLL_MS   500

/* Only the kubelet can give the pods their grace periods. */
static void await_drain(struct exec_ctx *ctx, const char *name)
{
    uint64_t began_ms = clock_ms();

    for (;;) {
        json_auto_t *node = api_read(ctx, API_NODE(name));
        uint64_t limit_ms = jpath_flag(node, "spec.unschedulable") ? DRAIN_MS : CORDON_MS;

        if (!node || !waiting_until(ctx, began_ms + limit_ms, POLL_MS))
            return;
    }
}

/* The other masters may need this etcd member's vote to remove it. It exits once they have. */
static void stop_unless_etcd(struct exec_ctx *ctx, const char *id)
{
    json_auto_t *sandbox = sandbox_inspect(ctx, id);

    if (!jpath_is(sandbox, "status.metadata.namespace", "kube-system") ||
        !jpath_is(sandbox, "status.labels.component", "etcd"))
        sandbox_end(ctx, id);
}

int fence_host(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    (void)result;
    if (ctx->dry_run || !files_exists(ctx, KUBE_KUBELET))
        return 0;
    if (!step->force)
        await_drain(ctx, step->node_name);
    if (spawn_canceled())
        return err_set(err, KPEER_ECANCELED, "stopped on request");
    exec_say(ctx, NULL, -1, "this host was evicted: disabling the kubelet, and stopping all pods");
    if (exec_systemctl(ctx, "stop", "kubelet", err) || exec_systemctl(ctx, "disable", "kubelet", err))
        return err->code;
    sandboxes_each(ctx, "", stop_unless_etcd);
    return exec_sync(ctx, err);
}
