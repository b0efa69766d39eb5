/* Whether the scheduler would place a pod on a Node. Pure. */
#ifndef KPEER_DRAIN_PLACEMENT_H
#define KPEER_DRAIN_PLACEMENT_H

#include <jansson.h>
#include <stdbool.h>

#include "protocol/base/err.h"

/* `pods` are all unfinished pods, each with the spec.nodeName that it has after the move; `pod` is one of
 * them. KPEER_EREFUSED names the rule that it would break. */
int placement_check(const json_t *pod, const json_t *pods, const json_t *nodes, struct err *err);

/* What the array `pods` requests of a resource such as "memory", as the scheduler counts it. */
double placement_sum_requests(const json_t *pods, const char *resource);

#endif
