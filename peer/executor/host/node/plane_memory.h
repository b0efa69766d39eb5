/*
 * Protects the control plane's memory from other pods. When the pods reach their common limit, the kernel
 * first drops the page cache of all of them, with the code of the API server and etcd. Kubernetes has no
 * stable setting against that, so the health check sets memory.min. It needs cgroup v2.
 */
#ifndef KPEER_NODE_PLANE_MEMORY_H
#define KPEER_NODE_PLANE_MEMORY_H

#include <jansson.h>

#include "peer/executor/base/context.h"

/* `pods` is the list of this Node's pods. It does nothing unless the kubelet has kpeer's defaults. */
void plane_memory_protect(const struct exec_ctx *ctx, const json_t *pods);

#endif
