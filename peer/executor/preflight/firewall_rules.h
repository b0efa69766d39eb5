/*
 * What a firewall has to let through, and rules of iptables and nftables that no program manages: kpeer
 * changes none of them, and names a command for each that is missing. Used by this folder alone.
 */
#ifndef KPEER_PREFLIGHT_FIREWALL_RULES_H
#define KPEER_PREFLIGHT_FIREWALL_RULES_H

#include <stdint.h>

#include "peer/executor/preflight/check.h"

#define FIREWALL_NEEDS_MAX 16

/* Ports that must be open on this host. */
struct firewall_need {
    uint16_t from, to;
    const char *protocol; /* "tcp", "udp" */
    bool master;          /* only there */
};

/* All of them in this host's role, kpeer's own and the tunnel's included; returns how many. */
size_t firewall_needs(const struct check_run *s, struct firewall_need out[static FIREWALL_NEEDS_MAX]);

/* Tells what the rules keep out of this host and away from its pods, or that nothing is. `manager`: "ufw" or
 * "firewalld", whose own rules are left out; NULL: there is none. */
void firewall_look_rules(struct check_run *s, const char *manager);

#endif
