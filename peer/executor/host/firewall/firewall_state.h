/*
 * Where the cluster is on this host, as far as the firewall is concerned. EXECUTOR_FIREWALL stores it:
 *
 *   address, interface, network   this host's place in the cluster
 *   pods, services                the cluster's ranges
 *   members, nodes                addresses, separated by spaces: from the agent, and from the API
 *   narrow                        the host has rules for one network, not an older kpeer's for any
 *   plugin                        the user's pod network: "calico", "cilium", "other", or "none" until it has
 *                                 written its CNI file. Empty with Flannel; absent if an older kpeer joined
 *   searching                     other networks were opened for discovery while the address was missing
 *   provisional                   it is closed until it knows whether its cluster is
 *   opened                        where kpeer has added rules to the user's firewall: "network", or
 *                                 "everywhere" if an older kpeer's are left. Empty: nowhere
 *   guarded                       the ports that those rules open on a public network (input_scope.h)
 *   zone                          the zone of firewalld that has those rules
 *   balanced, floating            the ports of LoadBalancer Services, and the text of load_balancer_ips
 *   filtered                      whether iptables or firewalld can block incoming traffic
 *   exposure                      for `kpeer up` and preflight: what the public addresses offer (exposure.h)
 *   error, copy_error             why the rules, or the copy of the user's (input_copy.h), were not loaded
 */
#ifndef KPEER_HOST_FIREWALL_STATE_H
#define KPEER_HOST_FIREWALL_STATE_H

#include <jansson.h>

#include "peer/executor/base/context.h"
#include "protocol/base/address.h"

#define FIREWALL_PLACES_MAX 32

/* An address of this host. */
struct firewall_place {
    char link[STEP_INTERFACE_BYTES];
    struct network net; /* with the address */
    bool for_discovery; /* only kpeer's own port is opened here */
};

/* Never NULL, except without memory. The caller releases it. */
json_t *firewall_state_read(const struct exec_ctx *ctx);
int firewall_state_write(const struct exec_ctx *ctx, const json_t *state, struct err *err);

/* Whether the settings turn members_only off, and whether it is in force on this host. */
bool firewall_stays_open(const struct executor_config *cfg);
bool firewall_is_closed(const struct exec_ctx *ctx, const json_t *state);

/* Whether this host's address in the cluster is a public one. */
bool firewall_is_public(const json_t *state);

/* Waits for the lock `name`, which lasts until the descriptor is closed. */
int firewall_lock(const struct exec_ctx *ctx, const char *name);

/* Finds the next address of this host, IPv4 or IPv6. *at starts at 0. */
bool firewall_next_address(const struct exec_ctx *ctx, size_t *at, struct firewall_place *out);

/* Where the cluster's ports are opened: at the place in `state`. Until discovery has chosen one, on each
 * private network, or on the public ones if there is none. Returns how many there are. */
size_t firewall_places(const struct exec_ctx *ctx, const json_t *state,
                       struct firewall_place out[static FIREWALL_PLACES_MAX]);

#endif
