#include <stdlib.h>

#include "peer/agent/agent.h"
#include "peer/command/base/command.h"
#include "peer/command/base/daemon.h"
#include "peer/command/up/rehearsal.h"
#include "peer/config/config_check.h"
#include "peer/base/log.h"
#include "peer/control/notify.h"

int cmd_agent(struct call *call, struct err *err)
{
    const char *fd = command_flag(call, "ready-fd");
    struct err why = {0};
    int code;

    if (fd) {
        char *end;
        long n = strtol(fd, &end, 10);

        if (*end || n < 3 || n > 1023)
            return err_set(err, KPEER_EINVAL, "--ready-fd: \"%.20s\" is not a file descriptor", fd);
        notify_use_pipe((int)n);
    }
    if (daemon_hide_secrets(&call->cfg, &why))
        log_warn("cannot move the secrets out of " DAEMON_UNIT ": %s", why.text);
    if (rehearsal_own(&call->cfg))
        log_info("an agent is running on this host: this dry run uses port %u", call->cfg.port);
    if (call->cfg.trust == TRUST_SUBNET)
        log_warn("trust: subnet: any host on this subnet may join this group and control its cluster");
    if (call->cfg.dry_run) /* its executor does not store the group's settings */
        config_choose_ranges(&call->cfg);
    code = agent_run(&call->cfg, err);
    if (code < 0)
        notify_failed(err);
    return code;
}
