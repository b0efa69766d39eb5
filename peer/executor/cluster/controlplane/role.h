/* The labels and taints with which kubeadm marks the Node of a master. */
#ifndef KPEER_CONTROLPLANE_ROLE_H
#define KPEER_CONTROLPLANE_ROLE_H

#include <jansson.h>

#include "peer/executor/base/context.h"

#define ROLE_LABEL "node-role.kubernetes.io/control-plane"

/* Appends the marked Nodes to an array. A Node with both the old and the new label is in it twice. */
int role_list_masters(struct exec_ctx *ctx, json_t *nodes, struct err *err);

/* Makes the Node a worker's. A missing Node is no error. */
int role_unmark(struct exec_ctx *ctx, const char *name, struct err *err);

/* Removes only the taints, so that the master runs ordinary pods. */
int role_untaint(struct exec_ctx *ctx, const char *name, struct err *err);

/* These two read and change an object, without a request. */
bool role_has_taint(const json_t *node);
void role_drop_taints(const json_t *node);

#endif
