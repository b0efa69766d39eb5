/*
 * Stops the pods of a host that shuts down. The kubelet has exited, so the pods stay in the API, and start
 * again after the boot. Its own graceful node shutdown would end them permanently.
 */
#include <string.h>

#include "peer/executor/cluster/power/power.h"
#include "peer/executor/host/node/kubelet_hooks.h"

#define QUERY_MS  5000
#define SECOND_MS 1000

/* systemctl exits with 1 in every state but "running". */
static bool is_shutting_down(struct exec_ctx *ctx)
{
    const char *const argv[] = {"", "is-system-running", NULL};
    cleanup_result struct spawn_result res = {0};

    (void)exec_ask(ctx, TOOL_SYSTEMCTL, argv, QUERY_MS, &res, NULL);
    return res.out && strcmp(res.out, "stopping\n") == 0;
}

int power_stop_at_shutdown(struct exec_ctx *ctx, struct err *err)
{
    ctx->deadline_ms = clock_ms() + (uint64_t)KUBELET_STOP_S * SECOND_MS;
    if (!is_shutting_down(ctx))
        return 0;
    int rc = power_check_tools(ctx, err);
    return rc ? rc : power_stop_containers(ctx, POWER_ALL, err);
}
