/* What systemd runs before the kubelet starts and after it has stopped. It needs no agent, and does not read
 * kpeer.yaml, so that neither can affect the kubelet. */
#include <stdlib.h>
#include <string.h>

#include "peer/command/base/command.h"
#include "peer/executor/cluster/power/power.h"
#include "peer/executor/host/node/kubelet_hooks.h"

int cmd_hook(struct call *call, struct err *err)
{
    struct exec_ctx ctx = {.cfg = &call->cfg.executor, .is_root = true};

    if (strcmp(call->args[0], "prestart") == 0)
        return kubelet_hooks_write_flags(&ctx, getenv("KUBELET_CONFIG_ARGS"), err);
    if (strcmp(call->args[0], "poststop") == 0)
        return power_stop_at_shutdown(&ctx, err);
    err_set(err, KPEER_EINVAL, "there is no hook \"%.40s\"", call->args[0]);
    return err_hint(err, "the hooks are prestart and poststop");
}
