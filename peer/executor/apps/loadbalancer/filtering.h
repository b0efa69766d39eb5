/* Tells this host's firewall which ports and addresses belong to LoadBalancer Services, so that the user's
 * rules apply to them (host/firewall/input_scope.h). Any step may call this module. */
#ifndef KPEER_LOADBALANCER_FILTERING_H
#define KPEER_LOADBALANCER_FILTERING_H

#include <jansson.h>

#include "peer/executor/base/context.h"
#include "protocol/wire/apps.h"

#define FILTERING_RANGES_MAX                                                                                 \
    256 /* for each protocol; a longer list is replaced by one range that covers it */

/* Call it before reporting that `asked` are free: a Service then never gets this host's address ahead of the
 * rules. False: the host has a firewall, and could not list the Services. */
bool filtering_admits_ports(struct exec_ctx *ctx, const struct apps_ports *asked);

/* Call it before announcing an address of `pool`, the text of load_balancer_ips. */
void filtering_note_pool(struct exec_ctx *ctx, const char *pool);

/* For the health check: notices Services that were deleted, or that were created without this host. */
void filtering_follow(struct exec_ctx *ctx);

/* The ports of the LoadBalancer Services in an array of Services, in order. The caller releases the list.
 * Pure. */
json_t *filtering_list_ports(const json_t *services);

#endif
