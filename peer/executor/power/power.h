/*
 * Rebooting hosts and switching them off (protocol/wire/power_task.h).
 *
 *   host.c        the step, and what a host does to itself
 *   containers.c  stopping its pods without the API
 *   nodes.c       what a master does to a Node before and after
 */
#ifndef KPEER_POWER_H
#define KPEER_POWER_H

#include "peer/executor/apps/apps.h"

step_function power_step;

/* Gives each container its preStop hook and its grace period. The kubelet has to be stopped. */
int power_stop_containers(struct exec_ctx *ctx, struct err *err);

/* The tasks of a master. They annotate the Node with its boot ID, and power_release_nodes undoes them once
 * that has changed, even if the command is gone by then. */
int power_drain(struct exec_ctx *ctx, const char *name, struct err *err);
int power_hold(struct exec_ctx *ctx, const char *name, struct err *err);
int power_release(struct exec_ctx *ctx, const char *name, struct err *err);
int power_await(struct exec_ctx *ctx, const char *name, struct err *err);

/* A part of STEP_APPS. */
int power_release_nodes(struct apps_look *l, struct err *err);

/* The merge patch that extends a pod's tolerations of an absent Node, or restores them; NULL: there is
 * nothing to change. Pure. */
json_t *power_toleration_patch(const json_t *pod, bool extends);

#endif
