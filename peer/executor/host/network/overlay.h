/*
 * Compares Flannel's VXLAN tunnel on this host with the Nodes. For each other Node, Flannel adds a route, a
 * neighbor entry and a forwarding entry. It does so when it starts or that Node changes, and does not notice
 * if they are lost.
 *
 * A kubelet may read only its own Node, so the masters publish the others in an annotation of the probe's
 * Service: one line "NAME RANGE ADDRESS MAC" for each. For the health check.
 */
#ifndef KPEER_NETWORK_OVERLAY_H
#define KPEER_NETWORK_OVERLAY_H

#include <jansson.h>

#include "peer/executor/base/context.h"
#include "peer/executor/kube/parse.h"

#define OVERLAY_ANNOTATION "kpeer/vxlan-nodes"

/* The annotation's value for an array of Nodes, which the caller releases. NULL: none of them uses VXLAN. */
json_t *overlay_annotate(const json_t *nodes);

/* Whether an entry is missing or wrong; `fault` then describes it. `own` is this host's Node, and `service`
 * is the probe's, or NULL. A difference that an outdated annotation could explain counts only if an earlier
 * call saw it before the annotation was renewed. */
bool overlay_find_fault(const struct exec_ctx *ctx, const struct parse_node *own, const json_t *service,
                        char fault[static ERR_TEXT_BYTES]);

#endif
