/* The parts of a repair that concern this host's programs, its container runtime and its pods. */
#ifndef KPEER_REPAIR_NODE_H
#define KPEER_REPAIR_NODE_H

#include <jansson.h>

#include "peer/executor/host/network/addresses.h"
#include "peer/executor/repair/repair.h"

repair_part repair_find_programs, repair_programs;

/* Starts containerd, and recreates its state if that is damaged. Needs no API. KPEER_EINVAL: its
 * configuration or its unit is at fault. */
repair_part repair_find_runtime, repair_runtime;

/* Sets checkpoints aside that are unreadable, or that the kubelet has named in an error, and containerd's ID
 * if it is damaged. */
repair_part repair_find_checkpoints, repair_checkpoints;

/* Sets all of them aside, for a kubelet that does not start although its files are sound. */
repair_part repair_kubelet_state;

/* For a pod of the control plane that does not start: its sandbox and its images. Needs no API. */
int repair_find_static_pod(struct repair *r, const char *component, struct err *err);
int repair_static_pod(struct repair *r, const char *component, struct err *err);

/* The pod network's state, and the other pods that do not run. */
repair_part repair_find_pods, repair_pods;

/* ---- shared by these parts ---- */

/* Restores missing and damaged images. `names` has them as keys, and always gets the sandbox image: if that
 * is damaged, only new pods fail, and there may be none. */
int repair_find_images(struct repair *r, json_t *names, struct err *err);
int repair_images(struct repair *r, json_t *names, struct err *err);

/* Whether a container runs whose sandbox is not in the text `known`. */
bool orphans_exist(const struct exec_ctx *ctx, const char *known);

/* Stops all pods without containerd, and releases their network. 0 only if none of their processes is left.
 */
int orphans_stop(struct exec_ctx *ctx, struct err *err);

#endif
