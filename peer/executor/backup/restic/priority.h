/*
 * Backups use the CPU time that applications leave.
 *
 * A nice value counts only inside a cgroup, and systemd's services together have a larger share than all pods
 * of a small host. So the steps of a backup move to a top-level cgroup with a low weight, as do the programs
 * that they start. Where that fails, they run with the priority of the service.
 *
 * Even a low weight delays each wake-up of a pod by a time slice, and the idle class does not. But on a fully
 * used CPU, that class gets almost no time. So a step begins in it, and a thread changes to the low weight if
 * the step starves. The idle class needs cgroup v2 with pressure stall information, and Linux 5.15.
 */
#ifndef KPEER_EXECUTOR_BACKUP_RESTIC_PRIORITY_H
#define KPEER_EXECUTOR_BACKUP_RESTIC_PRIORITY_H

#include "peer/executor/base/context.h"

/* Lowers the CPU and disk priority of this process if its step is part of a backup. */
void priority_lower_for_backup(const struct exec_ctx *ctx);

/* While pods are paused, they wait for the backup, so it gets the weight of a service. */
void priority_begin_pause(void);
void priority_end_pause(void);

void priority_remove_cgroup(const struct exec_ctx *ctx);

#endif
