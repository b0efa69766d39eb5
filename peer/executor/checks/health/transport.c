/* Whether TCP and UDP cross the pod network where ping does. Faulty checksum offload spares only ping. */
#include <string.h>
#include <sys/socket.h>

#include "peer/base/text.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/checks/health/probes.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/hint.h"

#define ECHO_BYTES 84

bool transport_is_lost(struct probing *p, int type)
{
    const struct dial d = {.netns = p->pod.netns, .to = p->peer, .wait_ms = p->wait_ms};
    const char *next = "allow all protocols between pod addresses, in each firewall and NetworkPolicy";
    struct cni_tunnel tunnel;

    if (!p->peer[0] || dial_closed_port(&d, type) == 0 || dial_echo(&d, ECHO_BYTES) != 0)
        return false;
    p->is_cause = true;
    cni_tunnel(p->ctx, &tunnel);
    probes_report(
        p, OUTCOME_FAILED,
        cni_of(p->ctx)->managed && strcmp(tunnel.backend, "vxlan") == 0
            ? TEXTF(HINT_ON
                    "each host, turn off checksum offload: `sudo ethtool -K %s tx-checksum-ip-generic off`; "
                    "if that does not help, %s",
                    HINT_WORD(cni_builtin.tunnel_link), next)
            : next,
        "ping works between pods on %s and %s, but %s does not", p->step->node_name, p->peer_node,
        type == SOCK_STREAM ? "TCP" : "UDP");
    return true;
}
