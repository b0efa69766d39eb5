/* Root's processes on this host, including those in containers. */
#ifndef KPEER_SYSTEM_PROCESS_H
#define KPEER_SYSTEM_PROCESS_H

#include <limits.h>
#include <sys/types.h>

#include "peer/executor/base/context.h"

/* A process of `program` that has this host's `directory` at the same path; 0: none. Any user or pod can give
 * a process any name, but not that mount. `directory` NULL: any. */
pid_t process_find(const struct exec_ctx *ctx, const char *program, const char *directory);

/* In Unix seconds, rounded up; 0: it does not run. */
time_t process_started(const struct exec_ctx *ctx, const char *program);

/* The path of kpeer's program, which may have been replaced since it was started. */
int process_own_path(char out[static PATH_MAX], struct err *err);

#endif
