/* Finds state of the kubelet and of containerd with which their next start fails. */
#ifndef KPEER_DRIFT_STATE_H
#define KPEER_DRIFT_STATE_H

#include <glob.h>
#include <jansson.h>

#include "peer/executor/base/context.h"

#define STATE_CHECKPOINTS "/var/lib/kubelet/{*_state,device-plugins/kubelet_internal_checkpoint}"
#define STATE_RUNTIME_ID  "/var/lib/containerd/io.containerd.grpc.v1.introspection/uuid"

void drift_check_state(struct exec_ctx *ctx, struct step_result *result);

/* The files below the context's root that match a pattern with braces. */
#define cleanup_glob __attribute__((cleanup(globfree)))
glob_t state_list(const struct exec_ctx *ctx, const char *pattern);

/* Writes `value` unless the file has it already, and releases it. */
void state_store(const char *path, json_t *value);

/* Whether a file exists and is not JSON. */
bool state_is_garbled(const char *path);

/* Whether containerd's ID is not a UUID. containerd then fails the kubelet's status requests, so the Node is
 * not Ready. It replaces a missing or empty file by itself, without a restart. */
bool state_runtime_id_is_garbled(const struct exec_ctx *ctx);

/* Whether containerd runs with a database that was deleted or replaced. */
bool state_database_is_lost(const struct exec_ctx *ctx);

/* Whether a container still runs that containerd takes for exited. */
bool state_has_lost_task(const struct exec_ctx *ctx);

#endif
