/* The text of the iptables rules of members_only.h, for the table "mangle". members_load.c loads it. */
#ifndef KPEER_HOST_MEMBERS_RULES_H
#define KPEER_HOST_MEMBERS_RULES_H

#include <jansson.h>

#include "peer/executor/base/context.h"

#define MEMBERS_RULES_HASH_BYTES 33

/* The built-in chains' jumps to the rules. */
#define MEMBERS_RULES_JUMPS                                                                                  \
    "-I INPUT -j KPEER-INPUT\n-I FORWARD -j KPEER-FORWARD\n-A PREROUTING -j KPEER-PREROUTING\n"

/* Who reaches node ports and the other ports in input_scope.h, besides the members. */
enum members_node_ports {
    MEMBERS_NODE_PORTS_OPEN,    /* anyone: there is no firewall */
    MEMBERS_NODE_PORTS_COPIED,  /* those whom the copies of the user's rules admit (input_copy.h) */
    MEMBERS_NODE_PORTS_NETWORK, /* anyone in the cluster's network if that is private, otherwise nobody */
};

struct members_rules {
    const struct exec_ctx *ctx;
    const json_t *state; /* firewall_state.h */
    bool is_ipv6;
    enum members_node_ports node_ports;
    const char *iptables; /* the table "filter" to copy; NULL: none */
};

/* The chains and their rules, without the jumps. The caller frees the text; NULL: out of memory. A comment in
 * the last rule is `hash`, by which the kernel's copy is recognized. */
char *members_rules_render(const struct members_rules *r, char hash[static MEMBERS_RULES_HASH_BYTES]);

#endif
