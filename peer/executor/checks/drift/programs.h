/*
 * Finds missing and damaged programs of Kubernetes, containerd and CNI. A record in the state directory has
 * the last working build of each. Used by the health check and by `kpeer repair`.
 */
#ifndef KPEER_DRIFT_PROGRAMS_H
#define KPEER_DRIFT_PROGRAMS_H

#include <jansson.h>

#include "peer/executor/base/files.h"

#define PROGRAMS_RECORD(ctx) FILES_STATE(ctx, "programs.json")

void drift_check_programs(struct exec_ctx *ctx, struct step_result *result);

/* Reads every program, or `only` this one, and stores nothing. Returns an object with an entry for each name:
 * `path`, `fault` if there is one, the `package` that installs this path, and for the kubelet the `version`
 * that it should have.
 */
json_t *programs_inspect(struct exec_ctx *ctx, const char *only);

/* After a reinstallation: the files that were replaced since programs_inspect are the good ones. Updates
 * `programs`, and stores it. */
void programs_accept(struct exec_ctx *ctx, json_t *programs);

/* When one of the recorded programs was last changed; 0: none exists. */
time_t programs_last_change(const struct exec_ctx *ctx);

#endif
