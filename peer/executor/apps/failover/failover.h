/*
 * Shortens the outage after a host's death, in ways that can be undone when the host was only cut off.
 *
 *   failover.c  which hosts are dead and which are back, and the taint on their Nodes
 *   pods.c      what is written to their pods, and how that is undone
 *   rules.c     which pods gain from it; pure
 *
 * The Node's Ready condition is left to Kubernetes, because it starts the countdown of every pod's toleration
 * on that Node. worker.c calls the step; the rest is for this directory and the tests.
 */
#ifndef KPEER_FAILOVER_FAILOVER_H
#define KPEER_FAILOVER_FAILOVER_H

#include <jansson.h>

#include "peer/executor/base/context.h"

/* NoSchedule. It is written first and removed last, so it shows where there is something to undo. */
#define FAILOVER_TAINT "kpeer/unreachable"

/* STEP_FAILOVER. result->repeat.again_s: when to run it again; 0: only when a member fails or returns. */
step_function failover_check;

/* What Kubernetes has about a dead host. */
struct failover_view {
    const json_t *node;
    json_t *others;    /* the Nodes of the hosts that are not dead */
    json_t *endpoints; /* all Endpoints objects */
};

/* ---- pods.c ---- */

struct failover_pods {
    bool may_replace; /* in: the delay is over */
    bool has_movable; /* out: a pod may be replaced once it is */
    bool is_waiting;  /* out: a replacement is not ready yet */
};

/* Takes the pods of a dead host out of their Services, and has them replaced. */
int failover_pods_move(struct exec_ctx *ctx, const struct failover_view *view, struct failover_pods *state,
                       struct err *err);

/* Undoes that for a host that is back. A pod that has a ready replacement is deleted. */
int failover_pods_restore(struct exec_ctx *ctx, const char *node, struct err *err);

/* ---- rules.c ---- */

/* Whether a ready pod gets traffic that other pods can take, and none that only it can. */
bool failover_may_withdraw(const json_t *pod, const struct failover_view *view);

/* Whether nothing in the pod ties it to its host, or asks that it stays there. */
bool failover_is_movable(const json_t *pod, const struct failover_view *view);

/* Whether a Deployment lets one more pod run beside an old one, and on another host. */
bool failover_allows_surge(const json_t *deployment);

/* Whether a pod that was released from this ReplicaSet is no longer needed. `set` NULL: it was deleted. */
bool failover_is_replaced(const json_t *pod, const json_t *set);

/* Whether all containers of the pod are in the kubelet's list of running pods, which may be NULL. */
bool failover_is_running(const json_t *pod, const json_t *running);

#endif
