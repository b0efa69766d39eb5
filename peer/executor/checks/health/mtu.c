/* Whether full-size packets travel between this host's pod and the probe pods of other hosts. */
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>

#include "peer/base/text.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/checks/health/probes.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/base/files.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define PEERS_MAX    3
#define SMALL_BYTES  84
#define SMALL_MS     600
#define OVERHEAD_MAX 100 /* of a tunnel */
#define ETHERNET_MTU 1500
#define JUMBO_MTU    9000

/* The route to a documentation address has the MTU that pods start with. The route to the peer may have
 * learned a smaller one. */
static int full_size(const struct probing *p, const char *peer)
{
    struct dial d = {.netns = p->pod.netns, .to = strchr(peer, ':') ? "2001:db8::1" : "192.0.2.1"};
    int bytes = d.netns == DIAL_HOST ? -1 : dial_mtu(&d);

    d.to = peer;
    return bytes > 0 ? bytes : dial_mtu(&d);
}

/* Calico gives a pod that starts before its agent the MTU 1500. The host then reports the tunnel's smaller
 * MTU to the pod, whose applications adapt. With the user's network, only a silent loss is a fault. */
static bool echo_full_size(const struct probing *p, const struct dial *d, int *bytes)
{
    bool adapts = !cni_of(p->ctx)->managed;

    *bytes = adapts ? dial_mtu(d) : full_size(p, d->to);
    if (dial_echo(d, (unsigned)*bytes) == 0)
        return true;
    int learned = adapts ? dial_mtu(d) : 0;
    return learned > 0 && learned < *bytes && dial_echo(d, (unsigned)(*bytes = learned)) == 0;
}

/* The MTU of the interface that has this host's address; 0: not known. */
static int read_own_mtu(const struct probing *p, char name[static IF_NAMESIZE])
{
    struct ifaddrs *all = NULL;
    char address[NI_MAXHOST];

    if (getifaddrs(&all) != 0)
        return 0;
    for (const struct ifaddrs *i = all; i; i = i->ifa_next)
        if (i->ifa_addr &&
            getnameinfo(i->ifa_addr, sizeof(struct sockaddr_in6), address, sizeof address, NULL, 0,
                        NI_NUMERICHOST) == 0 &&
            strcmp(address, p->step->address) == 0)
            mem_clip_text(name, IF_NAMESIZE, i->ifa_name);
    freeifaddrs(all);
    cleanup_free char *text = files_text_up_to(p->ctx, TEXTF("/sys/class/net/%s/mtu", name), 4096);
    return text ? (int)strtol(text, NULL, 10) : 0;
}

static enum outcome report_loss(struct probing *p, const char *peer, int bytes, bool to_all)
{
    char name[IF_NAMESIZE] = "";
    int own = read_own_mtu(p, name), usual = bytes <= ETHERNET_MTU ? ETHERNET_MTU : JUMBO_MTU;

    if (!to_all || !own || own >= usual || own >= bytes + OVERHEAD_MAX)
        return probes_report(
            p, to_all || p->targets ? OUTCOME_FAILED : OUTCOME_WARNED, NULL,
            "packets of %d bytes are lost between pods here and on %s: an MTU on the path is too small",
            bytes, peer);
    /* An interface without a MAC address is a VPN, whose MTU cannot be raised. */
    cleanup_free char *mac = files_text_up_to(p->ctx, TEXTF("/sys/class/net/%s/address", name), 4096);
    return probes_report(p, OUTCOME_FAILED,
                         mac && !strchr(mac, ':')
                             ? "`sudo reboot`  # so that the pods get the VPN's MTU"
                             : TEXTF("`sudo ip link set dev %s mtu %d`  # or the MTU of the other hosts",
                                     HINT_WORD(name), usual),
                         "packets of %d bytes are lost between pods here and on %s: the MTU of %s is %d",
                         bytes, peer, name, own);
}

/* Each host tries the hosts that follow it in the list. One that fails with all of them is at fault; one that
 * fails with some only warns. */
enum outcome mtu_probe(struct probing *p)
{
    json_auto_t *endpoints = api_read(p->ctx, PROBE_PATH "/endpoints/" PROBE_PODS);
    const json_t *pods = probes_addresses(endpoints);
    size_t count = json_array_size(pods), own = 0, tried = 0, passed = 0;
    const char *lost = NULL, *silent = NULL;
    int bytes = 0;
    bool has_tcp = false, filters_ping = false;

    if (!endpoints && probes_is_forbidden(p->ctx, PROBE_PATH "/endpoints/" PROBE_PODS))
        return probes_report_forbidden(p);
    if (!count)
        return probes_report(p, OUTCOME_SKIPPED, NULL,
                             "skipped: the Service " PROBE_PODS " lists no pods yet");
    while (own < count && !jpath_is(json_array_get(pods, own), "nodeName", p->step->node_name))
        own++;
    for (size_t i = 1; i <= count && tried < (p->peer[0] || p->targets ? PEERS_MAX : 2 * PEERS_MAX); i++) {
        const json_t *pod = json_array_get(pods, (own + i) % count);
        const char *node = jpath_text(pod, "nodeName");
        struct dial d = {p->pod.netns, jpath_text(pod, "ip"), p->targets ? p->wait_ms / 2 : SMALL_MS, 0};

        if (strcmp(node, p->step->node_name) == 0)
            continue;
        tried++;
        p->has_tried = true;
        if (dial_echo(&d, SMALL_BYTES) != 0) {
            silent = node;
            filters_ping = filters_ping || (!p->peer[0] && dial_closed_port(&d, SOCK_STREAM) == 0);
            continue;
        }
        if (!has_tcp) {
            mem_clip_text(p->peer, sizeof p->peer, d.to);
            mem_clip_text(p->peer_node, sizeof p->peer_node, node);
            has_tcp = !transport_is_lost(p, SOCK_STREAM);
        }
        d.wait_ms = p->wait_ms / 2;
        if (echo_full_size(p, &d, &bytes))
            passed++;
        else if (dial_echo(&d, SMALL_BYTES) == 0) /* its host has not just gone down */
            lost = node;
    }
    if (silent && !p->peer[0] && !filters_ping)
        mem_clip_text(p->silent_node, sizeof p->silent_node, silent);
    if (lost)
        return report_loss(p, lost, bytes, passed == 0);
    if (silent && p->targets) /* in a health check, a host that is down is not this host's fault */
        return probes_report(p, OUTCOME_FAILED, probes[PROBE_REACHED].next,
                             "pods on %s do not respond to packets of any size", silent);
    /* Other pod networks have cluster-wide policies, and UDP's refusal is an ICMP error that may be filtered.
     */
    if (p->is_cause && !has_tcp && cni_of(p->ctx)->managed)
        return OUTCOME_FAILED;
    if (p->is_cause || transport_is_lost(p, SOCK_DGRAM))
        return OUTCOME_WARNED;
    return passed ? OUTCOME_PASSED
                  : probes_report(p, OUTCOME_SKIPPED, NULL, "skipped: there is no other host");
}
