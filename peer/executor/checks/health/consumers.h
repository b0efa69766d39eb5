/* Names the pods and claims that take a host's memory or disk. For the health check. */
#ifndef KPEER_HEALTH_CONSUMERS_H
#define KPEER_HEALTH_CONSUMERS_H

#include <jansson.h>
#include <time.h>

#include "peer/executor/base/context.h"

/* Each has a clause in `text`, such as "the pod shop/cache uses 1.2 GiB"; empty: no pod or claim stands out,
 * and the cause is outside of Kubernetes. */
struct consumer {
    char text[STEP_DETAIL_BYTES];
    const char *next; /* what the user can do about it */
};

/* `pods` is the list of this Node's pods, and may be NULL. The kubelet may already have removed the cause, so
 * pods that were evicted or killed from `since` on count too. */
struct consumer consumers_of_memory(const struct exec_ctx *ctx, const json_t *pods, time_t since);
struct consumer consumers_of_disk(struct exec_ctx *ctx, const json_t *pods, time_t since);

/* A pod without a memory limit that the kernel has killed from `since` on. */
struct consumer consumers_find_killed(const struct exec_ctx *ctx, const json_t *pods, time_t since);

#endif
