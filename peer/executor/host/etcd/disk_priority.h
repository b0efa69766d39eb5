/*
 * etcd's priority on its disk. A pod's manifest cannot set one, so the health check gives it to each new
 * etcd process.
 */
#ifndef KPEER_ETCD_DISK_PRIORITY_H
#define KPEER_ETCD_DISK_PRIORITY_H

#include <sys/types.h>

#include "peer/executor/base/context.h"

/* For this master's etcd member, unless the host is adopted. A failure is harmless, and is not reported. */
void disk_priority_raise_etcd(const struct exec_ctx *ctx);

/* Gives the real-time I/O class to each thread of the process that has no priority of its own. */
void disk_priority_raise_process(pid_t pid);

#endif
