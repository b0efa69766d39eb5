/*
 * Rebooting hosts and switching them off (protocol/wire/tasks.def).
 *
 *   host.c        the step, and what a host does to itself
 *   containers.c  stopping its pods without deleting them
 *   shutdown.c    doing that at a plain shutdown
 *   order.c       in which order
 *   nodes.c       what a master does to a Node before and after
 */
#ifndef KPEER_POWER_H
#define KPEER_POWER_H

#include "peer/executor/apps/drain/drain.h"
#include "peer/executor/kube/apps_look.h"

step_function power_step;

enum power_stage {
    POWER_APPLICATIONS,
    POWER_SERVICES, /* what they depend on: storage, DNS, the network */
    POWER_PLANE,
    POWER_ALL, /* etcd */
};

/* Fails if this host cannot stop containers. An adopted host may lack crictl, since kubeadm's package has
 * not depended on it from 1.32 on. */
int power_check_tools(const struct exec_ctx *ctx, struct err *err);

/* Stops all stages up to `last`, and gives each container its preStop hook and its grace period. The kubelet
 * has to be stopped. Without the API, only kube-system counts as POWER_SERVICES, and sidecars do not wait. */
int power_stop_containers(struct exec_ctx *ctx, enum power_stage last, struct err *err);

/* For `kpeer hook poststop`: all stages if the host is shutting down, and otherwise nothing. */
int power_stop_at_shutdown(struct exec_ctx *ctx, struct err *err);

/* power_stop_containers for some pods: `uids` has the first digits of each one's UID, separated by spaces. */
#define POWER_UID_DIGITS 8
int power_stop_pods(struct exec_ctx *ctx, const char *uids, struct err *err);

/* For a container as crictl lists it, and the pods of this Node. A sidecar stops after the containers of its
 * pod that start after it. */
const json_t *power_pod_of(const json_t *container, const json_t *pods);
enum power_stage power_stage_of(const json_t *container, const json_t *pods);
bool power_stops_after(const json_t *container, const json_t *other, const json_t *pod);

/* The tasks of a master, beside power_drain. They annotate the Node with its boot ID, and power_release_nodes
 * undoes them once that has changed, even if the command is gone by then. */
int power_hold(struct exec_ctx *ctx, const char *name, struct err *err);
int power_release(struct exec_ctx *ctx, const char *name, struct err *err);
int power_await(struct exec_ctx *ctx, const char *name, struct err *err);

/* A part of STEP_APPS. */
int power_release_nodes(struct apps_look *l, struct err *err);

/* The merge patch that extends a pod's tolerations of an absent Node, or restores them; NULL: there is
 * nothing to change. Pure. */
json_t *power_toleration_patch(const json_t *pod, bool extends);

#endif
