/* The connections to which kpeer applies the user's rules for incoming traffic (input_copy.h), besides those
 * to node ports. Pure: the stored state in, lists out. */
#ifndef KPEER_HOST_INPUT_SCOPE_H
#define KPEER_HOST_INPUT_SCOPE_H

#include <jansson.h>
#include <stdbool.h>

/* A list of ports is an array of {"protocol": "tcp", "from": 80, "to": 80}. */
struct input_scope {
    const char *network; /* the cluster's */
    bool is_public;      /* this host's address in that network is */
    /* The ports that kpeer has opened in the user's firewall on a public network. Those rules are meant for
     * members, so the copy omits them. */
    const json_t *guarded;
    const json_t *balanced; /* the ports of LoadBalancer Services */
    json_t *members;        /* an array of the IPv4 addresses at which those ports are served */
    json_t *floating; /* an array of the addresses of load_balancer_ips, where any port is a Service's */
};

/* `state` (firewall_state.h) must outlive the scope. */
void input_scope_init(struct input_scope *scope, const json_t *state);
void input_scope_fini(struct input_scope *scope);
#define cleanup_scope __attribute__((cleanup(input_scope_fini)))

/* Whether the copy needs rules that open the ports of LoadBalancer Services. */
bool input_scope_opens_balancers(const struct input_scope *scope);

/* The addresses of this host, the other members and the Nodes, each once. The caller releases the array. */
json_t *input_scope_list_members(const json_t *state, bool is_ipv6);

/* An element for a list of ports. The caller releases it. */
json_t *input_scope_new_ports(const char *protocol, unsigned from, unsigned to);

/* The ports of such an element as iptables takes them: "80" or "80:90". The text lives like a TEXTF. */
#define INPUT_SCOPE_PORTS(ports) input_scope_format_ports((char[sizeof "65535:65535"]){0}, ports)
char *input_scope_format_ports(char out[static sizeof "65535:65535"], const json_t *ports);

#endif
