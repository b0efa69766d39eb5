/* How much memory and disk space a pod on this host uses, without asking the kubelet. Any step may call it.
 */
#ifndef KPEER_KUBE_POD_USAGE_H
#define KPEER_KUBE_POD_USAGE_H

#include <jansson.h>
#include <limits.h>

#include "peer/executor/base/context.h"

/* A pattern for glob(3), with braces, that finds the pod's cgroup below the root of a hierarchy. */
const char *pod_usage_cgroup_pattern(char out[static PATH_MAX + 1], const char *uid);

/* The working set, which is the kubelet's measure for evictions. 0: the pod does not run here. */
uint64_t pod_usage_memory_bytes(const struct exec_ctx *ctx, const json_t *pod);

/* The same for all pods together. */
uint64_t pod_usage_all_memory_bytes(const struct exec_ctx *ctx);

/* Whether the kernel has ever killed one of its processes for lack of memory. An ended pod has no cgroup, so
 * then the answer is for all pods. It needs cgroup v2. */
bool pod_usage_had_oom_kill(const struct exec_ctx *ctx, const json_t *pod);

/* Appends the directories that are the pod's ephemeral storage to the array `paths`: its emptyDir volumes,
 * its logs, and with containerd its containers' writable layers. They need not exist. */
void pod_usage_list_directories(const struct exec_ctx *ctx, const json_t *pod, json_t *paths);

#endif
