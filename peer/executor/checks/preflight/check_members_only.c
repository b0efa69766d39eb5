/* Whether only members can reach etcd, the kubelet and the pod tunnel. */
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/host/firewall/exposure.h"
#include "peer/executor/host/firewall/firewall_state.h"

#define CLOSE "`sudo kpeer config set members_only=true`"
#define OPEN  "any host can reach etcd, the kubelet and the pod tunnel"

static void look_members_only(struct check_run *s)
{
    const struct executor_config *cfg = s->ctx->cfg;
    json_auto_t *state = firewall_state_read(s->ctx);

    if (cfg->members_only == POLICY_SETTING_OFF)
        check_tell(s, FINDING_GREEN, "", "members_only is false: " OPEN ", unless a firewall blocks them");
    else if (!s->member || !s->ctx->is_root || s->ctx->dry_run || cfg->root[0])
        return;
    else if (jpath_text(state, "error")[0])
        check_tell(s, FINDING_WARN, "to see the cause: `sudo iptables -t mangle -S`",
                   "cannot load the rules: %s", jpath_text(state, "error"));
    else if (firewall_is_closed(s->ctx, state))
        check_tell(s, FINDING_GREEN, "", "%s", exposure_members_only(s->ctx, state));
    else if (cfg->members_only == POLICY_SETTING_ON)
        check_tell(
            s, FINDING_WARN,
            "this takes up to a minute, and needs this kpeer on the masters: `sudo kpeer upgrade --kpeer`",
            OPEN " until a master has listed the Nodes");
    else
        check_tell(s, FINDING_WARN, "to admit only members: " CLOSE "; to keep them open, set it to false",
                   OPEN ", unless a firewall blocks them");
    if (jpath_text(state, "copy_error")[0])
        check_tell(s, FINDING_WARN, "to admit a client: `sudo kpeer config set members_only_except=ADDRESS`",
                   "Services are closed outside the cluster's private network, because kpeer cannot copy the "
                   "firewall's rules: %s",
                   jpath_text(state, "copy_error"));
    for (struct text_lines l = {.rest = jpath_text(state, "exposure")}; text_next_line(&l);)
        check_tell(s, FINDING_GREEN, "", "%s", l.line);
}

const struct check check_members_only = {
    .name = "members-only",
    .why = "the tunnel has no authentication",
    .look = look_members_only,
};
