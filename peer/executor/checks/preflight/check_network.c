/* The network as this host sees it alone; pairs of hosts are the group's own matter. */
#include <arpa/inet.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse.h"
#include "peer/executor/base/formats/parse_net.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/base/system/look.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/holder.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/checks/preflight/routes.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/node/foreign.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/check/check.h"
#include "protocol/check/ranges.h"

#define KUBELET_PORT 10250

bool host_kill_control_plane(struct exec_ctx *ctx)
{
    /* Names as the kernel truncates them. etcd's metrics port is kubeadm's choice, unlike its other two. */
    static const struct {
        uint16_t port;
        const char *name;
    } programs[] = {
        {6443, "kube-apiserver"}, {10257, "kube-controller"}, {10259, "kube-scheduler"}, {2381, "etcd"}};
    cleanup_free char *tcp = look_tcp(ctx);
    char holder[24];
    bool found = false;

    if (ctx->cfg->root[0])
        return false;
    struct foreign_cluster other = foreign_find(ctx);
    if (other.kind == FOREIGN_DISTRIBUTION && other.is_running)
        return false;
    for (size_t i = 0; i < COUNT_OF(programs); i++) {
        pid_t pid = look_socket_holder(ctx, parse_tcp_inode(tcp, programs[i].port), holder, sizeof(holder));

        if (pid <= 1 || strcmp(holder, programs[i].name) != 0)
            continue;
        exec_say(ctx, "reset", -1, "killing %s (pid %d), which the runtime has not stopped", holder,
                 (int)pid);
        (void)kill(pid, SIGKILL);
        found = true;
    }
    return found;
}

static void tell_taken(struct check_run *s, const char *taken, const char *next)
{
    struct foreign_cluster other = foreign_find(s->ctx);

    if (other.is_running) /* The user has ignored the check `leftovers`. */
        check_tell(s, FINDING_RED, "use another host", "TCP %s in use: a %s cluster runs on this host", taken,
                   other.name);
    else
        check_tell(s, FINDING_RED, next, "TCP %s in use", taken);
}

/* Tunnels of the kernel share their port, and kpeer itself listens there while hosts test each other. */
static bool report_tunnel_port(struct check_run *s)
{
    cleanup_free char *udp = files_text(s->ctx, "/proc/net/udp");
    struct cni_tunnel tunnel;
    char holder[24];

    cni_tunnel(s->ctx, &tunnel);
    look_socket_holder(s->ctx, udp && tunnel.port ? parse_udp_inode(udp, tunnel.port) : 0, holder,
                       sizeof(holder));
    if (s->member || s->own_half || !holder[0] || strcmp(holder, "kpeer") == 0)
        return false;
    check_tell(s, FINDING_RED, "stop that program, or set another flannel.port on all hosts",
               "UDP %u (%s), the port of %s's tunnel, in use", tunnel.port, holder, cni_of(s->ctx)->name);
    return true;
}

static void look_ports(struct check_run *s)
{
    static const uint16_t ports[] = {KUBELET_PORT, 10248, 6443, 10259, 10257, 2379, 2380, 2381};
    size_t needed = s->role == STEP_ROLE_MASTER ? COUNT_OF(ports) : 2; /* the kubelet's */
    cleanup_free char *tcp = look_tcp(s->ctx);
    char taken[104] = "", holder[24];
    char next[ERR_HINT_BYTES] = "";
    int names = 2; /* of programs: more would leave no room for all port numbers */

    for (size_t i = 0; i < needed; i++) {
        if (!parse_tcp_listens(tcp, ports[i]))
            continue;
        pid_t pid = look_socket_holder(s->ctx, parse_tcp_inode(tcp, ports[i]), holder, sizeof(holder));
        /* kpeer itself listens there for the seconds in which the hosts of a group test each other. */
        if (strcmp(holder, "kpeer") == 0)
            continue;
        if (!taken[0])
            holder_advise_stop(s->ctx, pid, holder, next);
        text_append(taken, sizeof(taken), ", ", holder[0] && names-- > 0 ? "%u (%s)" : "%u", ports[i],
                    holder);
    }
    if (!taken[0] && report_tunnel_port(s))
        return;
    if (!tcp)
        check_tell(s, FINDING_WARN, "is /proc mounted?", "/proc/net/tcp cannot be read");
    else if (!taken[0])
        check_tell(s, FINDING_GREEN, "", "the TCP ports that Kubernetes needs are free");
    else if (s->member || s->own_half)
        check_tell(s, FINDING_GREEN, "", "TCP %s: held by this group's own Kubernetes", taken);
    else
        tell_taken(s, taken, next);
}

const struct check check_ports = {
    .name = "ports",
    .why = "Kubernetes needs these ports",
    .kubeadm = "Port-10250 Port-6443 Port-10259 Port-10257 Port-10251 Port-10252 Port-2379 Port-2380",
    .look = look_ports,
};

/* Skips what a cluster, or kpeer's own cluster before, has made of these very networks. */
static bool find_clash(const char **routes, const struct parse_net *net, struct parse_route *out)
{
    const char *const own_links[] = {CNI_BRIDGE, cni_builtin.tunnel_link, "kube-ipvs0", NULL};

    return parse_next_clash(routes, net, own_links, out);
}

/* Flannel's host-gw backend routes a /24 through each other host, and kubeadm reset leaves these routes. */
static bool looks_like_pod_route(const struct parse_net *net, const struct parse_route *route)
{
    return route->has_gateway && route->net.mask == 0xffffff00 && net->mask < route->net.mask;
}

/* An administrator's static route looks the same, so Flannel's own file must name the network. Like the
 * routes, that file is gone after a reboot. */
bool host_has_pod_routes(const struct exec_ctx *ctx)
{
    cleanup_free char *routes = files_text(ctx, "/proc/net/route");
    struct parse_route route;
    struct parse_net net;
    char network[STEP_CIDR_BYTES];
    bool any = false;

    if (!cni_builtin.read_network(ctx, network) || strcmp(network, ctx->cfg->pod_cidr) != 0 ||
        !parse_cidr(network, &net))
        return false;
    for (const char *at = routes; find_clash(&at, &net, &route);) {
        if (route.net.mask >= net.mask && !looks_like_pod_route(&net, &route))
            return false;
        any = any || route.net.mask >= net.mask;
    }
    return any;
}

/* Like a default route, a summary such as 10.0.0.0/8 via a router does not say which networks exist. */
static bool is_summary(const struct parse_net *net, const struct parse_route *route)
{
    return route->has_gateway && route->net.mask < net->mask;
}

/* Where the default route is missing or leads elsewhere, people route the Service range to the cluster's
 * interface. Unlike a real network with that range, it has no address of this host. */
static bool may_be_for_services(const struct parse_net *net, const struct parse_route *route,
                                const char *first_address)
{
    return !route->has_gateway && route->net.mask == net->mask &&
           (ntohl(dial_source(first_address)) & net->mask) != net->address;
}

static void advise_free_range(const struct executor_config *cfg, const char *routes, const char *cidr,
                              char *out, size_t room)
{
    const char *key = cidr == cfg->pod_cidr ? "pod_cidr" : "service_cidr";
    struct parse_route route;
    struct parse_net net;

    for (const char *const *range = ranges_spare; *range && parse_cidr(*range, &net); range++) {
        const char *rest = routes;

        if (find_clash(&rest, &net, &route) || check_cidr_overlap(*range, cfg->pod_cidr) ||
            check_cidr_overlap(*range, cfg->service_cidr))
            continue;
        text_format(out, room, "set %s: %s in /etc/kpeer/kpeer.yaml on all hosts", key, *range);
        return;
    }
    text_format(out, room, "choose another %s on all hosts", key);
}

static bool tell_clash(struct check_run *s, const char *routes, const char *cidr, const char *whose)
{
    struct parse_route route, other;
    struct parse_net net;
    struct in_addr address;
    char text[INET_ADDRSTRLEN], next[ERR_HINT_BYTES], choose[96];

    advise_free_range(s->ctx->cfg, routes, cidr, choose, sizeof(choose));
    if (!parse_cidr(cidr, &net) || !find_clash(&routes, &net, &route))
        return false;
    while (cidr == s->ctx->cfg->pod_cidr && route.net.mask > net.mask &&
           routes_is_of_users_network(s->ctx, route.interface))
        if (!find_clash(&routes, &net, &route))
            return false;
    /* A member's own cluster adds routes, but never a summary. */
    bool has_own_routes = s->member || s->own_half;
    while ((has_own_routes ? !is_summary(&net, &route) : route.has_gateway) &&
           find_clash(&routes, &net, &other))
        route = is_summary(&net, &other) == has_own_routes ? other : route;
    if (has_own_routes && !is_summary(&net, &route))
        return false;
    if (strcmp(route.interface, "*") == 0)
        mem_clip_text(route.interface, sizeof route.interface, "blackhole");
    address.s_addr = htonl(route.net.address);
    inet_ntop(AF_INET, &address, text, sizeof(text));
    if (is_summary(&net, &route)) {
        text_format(next, sizeof(next), "if your site uses addresses in %.20s, %s", cidr, choose);
        check_tell(s, FINDING_WARN, next, "the %s' network %.20s is part of the route to %s/%d by %s", whose,
                   cidr, text, __builtin_popcount(route.net.mask), route.interface);
        return true;
    }
    if (cidr == s->ctx->cfg->pod_cidr && !cni_of(s->ctx)->managed) { /* `leave` keeps its routes */
        check_tell(s, FINDING_WARN, "unless your pod network added that route, choose another pod_cidr",
                   "the pods' network %.20s holds the route to %s/%d by %s", cidr, text,
                   __builtin_popcount(route.net.mask), route.interface);
        return true;
    }
    if (cidr == s->ctx->cfg->service_cidr && may_be_for_services(&net, &route, text) &&
        !find_clash(&routes, &net, &other)) {
        text_format(next, sizeof(next), "unless you added that route for Services, %s", choose);
        check_tell(s, FINDING_WARN, next, "the services' network %.20s has a route by %s", cidr,
                   route.interface);
        return true;
    }
    if (cidr == s->ctx->cfg->pod_cidr && host_has_pod_routes(s->ctx))
        text_format(next, sizeof(next),
                    "if an earlier cluster left it: `sudo ip route flush root %s`; else %s", HINT_WORD(cidr),
                    choose);
    else
        text_format(next, sizeof(next), "%s%s", choose,
                    looks_like_pod_route(&net, &route)
                        ? "; routes of an earlier cluster go away when this host restarts"
                        : "");
    check_tell(s, FINDING_RED, next, "the %s' network %.20s holds the route to %s/%d by %s", whose, cidr,
               text, __builtin_popcount(route.net.mask), route.interface);
    return true;
}

/* On a member, routes through a gateway may be Flannel's. A wider route loses against Flannel's routes. */
static bool report_member_clash(struct check_run *s, const char *routes)
{
    struct parse_route route;
    struct parse_net net;

    while (parse_cidr(s->ctx->cfg->pod_cidr, &net) && find_clash(&routes, &net, &route)) {
        if (route.has_gateway || route.net.mask < net.mask || cni_builtin.owns_link(route.interface))
            continue;
        check_tell(s, FINDING_WARN,
                   TEXTF("remove that route, or renumber its network: `ip route show root %s`",
                         HINT_WORD(s->ctx->cfg->pod_cidr)),
                   "a route by %s overlaps the pod network %s", route.interface, s->ctx->cfg->pod_cidr);
        return true;
    }
    return false;
}

static void look_cidr(struct check_run *s)
{
    cleanup_free char *routes = files_text(s->ctx, "/proc/net/route");
    const struct executor_config *cfg = s->ctx->cfg;
    bool clash = false;

    if (routes) {
        clash = tell_clash(s, routes, cfg->pod_cidr, "pods");
        clash = tell_clash(s, routes, cfg->service_cidr, "services") || clash;
    }
    /* Other pod networks have tables of their own. */
    if (s->member ? cni_of(s->ctx)->managed : !clash)
        clash = routes_check_tables(s) || (s->member && report_member_clash(s, routes)) || clash;
    if (!clash)
        check_tell(s, FINDING_GREEN, "", "no route overlaps the pod and service networks");
}

const struct check check_cidr = {
    .name = "cidr",
    .why = "this host would no longer reach that network",
    .in_rehearsal = true,
    .look = look_cidr,
};
