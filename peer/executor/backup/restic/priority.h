/*
 * Backups use the CPU time that applications leave.
 *
 * A nice value counts only inside a cgroup, and systemd's services together have a larger share than all pods
 * of a small host. So the steps of a backup move to a top-level cgroup with a low weight, as do the programs
 * that they start. Where that fails, they run with the priority of the service.
 */
#ifndef KPEER_EXECUTOR_BACKUP_RESTIC_PRIORITY_H
#define KPEER_EXECUTOR_BACKUP_RESTIC_PRIORITY_H

#include "peer/executor/base/context.h"

/* Lowers the CPU and disk priority of this process if its step is part of a backup. */
void priority_lower_for_backup(const struct exec_ctx *ctx);

/* While pods are paused, they wait for the backup, so it gets the weight of a service. */
void priority_begin_pause(const struct exec_ctx *ctx);
void priority_end_pause(const struct exec_ctx *ctx);

void priority_remove_cgroup(const struct exec_ctx *ctx);

#endif
