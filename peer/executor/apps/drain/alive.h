/*
 * Which pods are alive. Kubernetes reports the pods of a dead host as ready for about 50 seconds, and until
 * they are deleted if the host was already NotReady when it died. A PodDisruptionBudget counts them as
 * healthy, so the API server would evict the last live replica.
 *
 * This module corrects the caller's copies of the objects, and changes nothing in the cluster. For this
 * directory and backup/move/.
 */
#ifndef KPEER_DRAIN_ALIVE_H
#define KPEER_DRAIN_ALIVE_H

#include "peer/executor/apps/drain/rules.h"
#include "peer/executor/base/context.h"

/* Marks the pods for which rules_is_on_down_host holds as not ready, and counts their budgets again. With
 * `probes`, it first marks each Node that has died without Kubernetes noticing yet. That takes about 15
 * seconds if a host does not respond. */
int alive_correct_view(struct exec_ctx *ctx, const struct drain_view *view, bool probes, struct err *err);

/* Marks the view's own Node in the same way, so that a drain does not wait for the pods of a dead host. */
int alive_correct_own_node(struct exec_ctx *ctx, const struct drain_view *view, struct err *err);

#endif
