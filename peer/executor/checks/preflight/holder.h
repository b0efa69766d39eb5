/* Advice about a program that holds a port which Kubernetes needs. For this directory. */
#ifndef KPEER_PREFLIGHT_HOLDER_H
#define KPEER_PREFLIGHT_HOLDER_H

#include <sys/types.h>

#include "peer/executor/base/context.h"

/* Writes how to stop the process `pid`, whose name is `program`. Unless it has a systemd service of its own,
 * the advice only helps to find it. */
void holder_advise_stop(const struct exec_ctx *ctx, pid_t pid, const char *program,
                        char out[static ERR_HINT_BYTES]);

#endif
