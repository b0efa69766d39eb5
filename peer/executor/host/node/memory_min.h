/*
 * Protects the memory of the control plane and of small pods. When the pods reach their common limit, the
 * kernel first drops the page cache of all of them, with their code. Kubernetes has no stable setting against
 * that, so the health check sets memory.min. It needs cgroup v2.
 *
 * The kernel kills a pod rather than drop protected cache. So other pods get only a small, fixed amount.
 */
#ifndef KPEER_NODE_MEMORY_MIN_H
#define KPEER_NODE_MEMORY_MIN_H

#include <jansson.h>

#include "peer/executor/base/context.h"

/* `pods` is the list of this Node's pods. It does nothing unless the kubelet has kpeer's defaults, or if the
 * kubelet or the user has set memory.min for all pods. */
void memory_min_protect(struct exec_ctx *ctx, const json_t *pods);

#endif
