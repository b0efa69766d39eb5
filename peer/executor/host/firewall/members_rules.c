/*
 *   KPEER-INPUT, KPEER-FORWARD   select the packets that only members may send
 *   KPEER-MARKED                 continues with KPEER-NODE-PORT if the mark is that of input_copy.h
 *   KPEER-NODE-PORT              selects among the packets that the user's rules would have dropped
 *   KPEER-TO-CLUSTER             continues with KPEER-PODS if the destination is a pod or a member
 *   KPEER-PODS                   admits pods, and continues with KPEER-MEMBERS
 *   KPEER-MEMBERS                admits members, and drops the rest
 */
#include "peer/executor/host/firewall/members_rules.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/host/firewall/firewall_rules.h"
#include "peer/executor/host/firewall/input_copy.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/mem.h"
#include "protocol/base/ports.h"

#define PRINT(out, ...) (void)fprintf(out, __VA_ARGS__)
#define MARKED          "-m mark --mark %#x/%#x"

enum { GENEVE_PORT = 6081, KUBE_PROXY_MARK = 0x4000 };

static bool is_of_family(const struct members_rules *r, const char *network)
{
    return network[0] && (strchr(network, ':') != NULL) == r->is_ipv6;
}

/* A network in the state; NULL if it is unknown, or of the other family. */
static const char *find_network(const struct members_rules *r, const char *key)
{
    const char *network = jpath_text(r->state, key);

    return is_of_family(r, network) ? network : NULL;
}

static void print_members(FILE *out, const struct members_rules *r)
{
    json_auto_t *members = input_scope_list_members(r->state, r->is_ipv6);

    json_each (member, members) {
        PRINT(out, "-A KPEER-TO-CLUSTER -d %s -g KPEER-PODS\n", json_string_value(member));
        PRINT(out, "-A KPEER-MEMBERS -s %s -j RETURN\n", json_string_value(member));
    }
    for (size_t i = 0; i < r->ctx->cfg->allowed_count; i++)
        if (is_of_family(r, r->ctx->cfg->allowed[i]))
            PRINT(out, "-A KPEER-MEMBERS -s %s -j RETURN\n", r->ctx->cfg->allowed[i]);
}

static void print_pods(FILE *out, const struct members_rules *r)
{
    const char *pods = find_network(r, "pods");

    if (pods) {
        PRINT(out, "-A KPEER-TO-CLUSTER -d %s -g KPEER-PODS\n", pods);
        PRINT(out, "-A KPEER-PODS -s %s -j RETURN\n", pods);
    }
    for (const char *const *link = firewall_links(r->ctx, r->state); *link; link++) {
        PRINT(out, "-A KPEER-TO-CLUSTER -o %s -g KPEER-PODS\n", *link);
        PRINT(out, "-A KPEER-PODS -i %s -j RETURN\n", *link);
    }
    PRINT(out, "-A KPEER-PODS -g KPEER-MEMBERS\n");
}

static void print_marked_ports(FILE *out, const json_t *list)
{
    json_each (ports, list)
        PRINT(out, "-A KPEER-MARKED -p %s -m conntrack --ctorigdstport %s -g KPEER-NODE-PORT\n",
              jpath_text(ports, "protocol"), INPUT_SCOPE_PORTS(ports));
}

/* On a packet outside the scope, the mark is another program's. */
static void print_marked(FILE *out, const struct input_scope *scope)
{
    const char *marked = TEXTF(MARKED " -m conntrack --ctstate NEW", INPUT_COPY_MARK, INPUT_COPY_MARK);

    PRINT(out, "-A KPEER-INPUT %s -j KPEER-MARKED\n", marked);
    PRINT(out, "-A KPEER-FORWARD %s -j KPEER-MARKED\n", marked);
    PRINT(out, "-A KPEER-MARKED -m conntrack --ctorigdstport %u:%u -g KPEER-NODE-PORT\n", NODE_PORT_FIRST,
          NODE_PORT_LAST);
    print_marked_ports(out, scope->guarded);
    print_marked_ports(out, scope->balanced);
    json_each (address, scope->floating)
        PRINT(out, "-A KPEER-MARKED -m conntrack --ctorigdst %s -g KPEER-NODE-PORT\n",
              json_string_value(address));
}

/* kpeer's rules open no SCTP port, so the user's rules do not count for that protocol where kpeer has opened
 * node ports. */
static void print_private_network(FILE *out, const struct members_rules *r, const char *network)
{
    if (r->node_ports == MEMBERS_NODE_PORTS_NETWORK)
        PRINT(out, "-A KPEER-NODE-PORT -m conntrack --ctorigdst %s -j RETURN\n", network);
    else if (jpath_text(r->state, "opened")[0])
        PRINT(out, "-A KPEER-NODE-PORT -p sctp -m conntrack --ctorigdst %s -j RETURN\n", network);
}

/* The firewall itself judges a packet for a program on this host, but kpeer's own rules there admit anyone. A
 * new host downloads kpeer before it is a member. */
static void print_guarded(FILE *out, const struct input_scope *scope)
{
    if (!json_array_size(scope->guarded))
        return;
    PRINT(out, "-A KPEER-NODE-PORT -p tcp --dport %u:%u -j RETURN\n", PROGRAM_PORT_FIRST, PROGRAM_PORT_LAST);
    json_each (ports, scope->guarded)
        PRINT(out, "-A KPEER-NODE-PORT -d %s -p %s --dport %s -g KPEER-PODS\n", scope->network,
              jpath_text(ports, "protocol"), INPUT_SCOPE_PORTS(ports));
}

/* A marked packet is for a Service if kube-proxy has marked it too, or has redirected it into the cluster.
 * Others, such as those for a port that Docker publishes, pass. */
static void print_node_ports(FILE *out, const struct members_rules *r)
{
    cleanup_scope struct input_scope scope = {0};

    if (r->node_ports == MEMBERS_NODE_PORTS_OPEN || !find_network(r, "network"))
        return;
    input_scope_init(&scope, r->state);
    if (r->node_ports == MEMBERS_NODE_PORTS_NETWORK || r->iptables)
        input_copy_iptables(out, r->node_ports == MEMBERS_NODE_PORTS_COPIED ? r->iptables : NULL, &scope);
    print_marked(out, &scope);
    PRINT(out, "-A KPEER-NODE-PORT -j MARK --xor-mark %#x\n", INPUT_COPY_MARK);
    if (!scope.is_public)
        print_private_network(out, r, scope.network);
    PRINT(out, "-A KPEER-NODE-PORT " MARKED " -g KPEER-PODS\n", KUBE_PROXY_MARK, KUBE_PROXY_MARK);
    PRINT(out, "-A KPEER-NODE-PORT -m addrtype ! --dst-type LOCAL -g KPEER-TO-CLUSTER\n");
    print_guarded(out, &scope);
}

/* Flannel forwards and masquerades whatever is routed to it, so another member would take that for a pod's
 * packet. Other pod networks are often routed from outside on purpose. */
static void print_routed(FILE *out, const struct members_rules *r)
{
    const char *services = find_network(r, "services");
    const char *pods = find_network(r, "pods");
    bool is_flannel = cni_of(r->ctx)->managed;

    if (is_flannel && services)
        PRINT(out, "-A KPEER-FORWARD -m conntrack --ctorigdst %s -g KPEER-PODS\n", services);
    PRINT(out, "-A KPEER-FORWARD -m conntrack --ctstate DNAT -j RETURN\n");
    if (is_flannel && pods)
        PRINT(out, "-A KPEER-FORWARD -d %s -g KPEER-PODS\n", pods);
}

/* The pods of an unknown pod network cannot be told from other senders, except those on the hosts' network.
 */
static void print_forwarded(FILE *out, const struct members_rules *r, const char *match)
{
    const char *interface = jpath_text(r->state, "interface");

    if (firewall_links(r->ctx, r->state)[0])
        PRINT(out, "-A KPEER-FORWARD %s -g KPEER-TO-CLUSTER\n", match);
    else if (interface[0])
        PRINT(out, "-A KPEER-FORWARD -i %s %s -g KPEER-TO-CLUSTER\n", interface, match);
}

static void print_tcp_port(FILE *out, const struct members_rules *r, const char *ports)
{
    PRINT(out, "-A KPEER-INPUT -p tcp --dport %s --syn -g KPEER-PODS\n", ports);
    print_forwarded(out, r, TEXTF("-p tcp --dport %s", ports));
}

/* The source of a datagram can be forged. So the pod range does not count for a tunnel, and Flannel's takes
 * nothing that was sent to another network of this host. */
static void print_udp_tunnel(FILE *out, const struct members_rules *r, const char *ports)
{
    const char *network = find_network(r, "network");

    if (cni_of(r->ctx)->managed && network)
        PRINT(out, "-A KPEER-INPUT -p udp --dport %s ! -d %s -j DROP\n", ports, network);
    PRINT(out, "-A KPEER-INPUT -p udp --dport %s -g KPEER-MEMBERS\n", ports);
    print_forwarded(out, r, TEXTF("-p udp --dport %s", ports));
}

/* Flannel's IP-in-IP device takes only packets for the host's own address. Calico filters its own. */
static void print_ports(FILE *out, const struct members_rules *r)
{
    struct firewall_need needs[FIREWALL_NEEDS_MAX];
    size_t count = firewall_needs(r->ctx, r->state, true, needs);
    const char *address = find_network(r, "address");

    for (const struct firewall_need *need = needs; need < needs + count; need++) {
        if (!need->for_members)
            continue;
        if (strcmp(need->protocol, "tcp") == 0)
            print_tcp_port(out, r, FIREWALL_PORTS(need, ':'));
        else
            print_udp_tunnel(out, r, FIREWALL_PORTS(need, ':'));
    }
    if (jpath_is(r->state, "plugin", "cilium"))
        print_udp_tunnel(out, r, TEXTF("%d", GENEVE_PORT));
    if (firewall_uses_ipip(r->ctx) && address) {
        PRINT(out, "-A KPEER-INPUT -p 4 -d %s -g KPEER-MEMBERS\n", address);
        print_forwarded(out, r, "-p 4");
    }
}

char *members_rules_render(const struct members_rules *r, char hash[static MEMBERS_RULES_HASH_BYTES])
{
    static const char *const chains[] = {"PREROUTING", "INPUT",      "FORWARD", "MARKED",
                                         "NODE-PORT",  "TO-CLUSTER", "PODS",    "MEMBERS"};
    uint8_t digest[MEMBERS_RULES_HASH_BYTES / 2];
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    if (!out)
        return NULL;
    for (size_t i = 0; i < COUNT_OF(chains); i++)
        PRINT(out, ":KPEER-%s - [0:0]\n", chains[i]);
    PRINT(out, "-A KPEER-INPUT -i lo -j RETURN\n");
    PRINT(out, "-A KPEER-FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j RETURN\n");
    print_node_ports(out, r);
    print_routed(out, r);
    print_ports(out, r);
    print_pods(out, r);
    print_members(out, r);
    (void)fflush(out);
    crypto_generichash(digest, sizeof digest, (const uint8_t *)text, size, NULL, 0);
    mem_hex(hash, digest, sizeof digest);
    PRINT(out, "-A KPEER-MEMBERS -m comment --comment %s -j DROP\n", hash);
    (void)fclose(out);
    return text;
}
