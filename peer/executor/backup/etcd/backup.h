/*
 * The steps that back a cluster up and restore it. The executor calls them, nobody else; as in cluster/kube.h
 * each carries out one step which step_check has passed.
 */
#ifndef KPEER_BACKUP_H
#define KPEER_BACKUP_H

#include "peer/executor/base/context.h"
#include "protocol/base/err.h"
#include "protocol/wire/step.h"

/* On a control plane: etcd's snapshot, the authorities' keys and the cluster's configuration, in one sealed
 * file among this host's backups. Answers backup. */
step_function backup_step_take;

/* Gets the master's backup from whoever of the group has it. */
step_function backup_step_copy;

/* Finds one of this host's backups and says who has a share of its key. Answers backup, and a shares_list in
 * blob. */
step_function backup_step_look;

/* Opens one of this host's backups and looks whether it is whole, and of this cluster. Answers backup. */
step_function backup_step_open;

/* Makes this worker the control plane of its cluster, out of a backup. What fails before anything is changed
 * says so; what fails later is taken back. Answers the signed succession in blob. */
step_function backup_step_restore;

/* Opens a backup for this host to found its cluster anew. Answers backup, and "VERSION POD-NETWORK
 * SERVICE-NETWORK" in blob. */
step_function recovery_open;

/* Whether such a backup is open, and this is no dry run. */
bool recovery_is_pending(struct exec_ctx *ctx);

/* These replace kube_ca and kube_init while a recovery is pending. They use the backup's CAs and etcd data.
 */
step_function recovery_ca;
step_function recovery_init;

/* Removes what was opened. */
void recovery_forget(struct exec_ctx *ctx);

/* Takes back what a power cut left of a restore. For whoever has the turn to change this host. */
void restore_take_back_unfinished(struct exec_ctx *ctx);

/* Restarts the workloads of kube-system, after a restore by an etcd that cannot bump its revision. */
void restore_restart_watchers(struct exec_ctx *ctx);

/* ---- rebuild.c: the last of several masters. steps.def describes the steps. ---- */

step_function rebuild_check;
step_function rebuild_master;
void rebuild_take_back_unfinished(struct exec_ctx *ctx); /* as restore_take_back_unfinished */

/* ---- successor.c: the other hosts ---- */

/* Leads this host to the control plane that a succession tells of. KPEER_EAUTH: it is not proven. If it is
 * proven and only the route cannot be set, as on a new host without iptables, the result's blob has it. */
step_function successor_follow;

/* The same for a succession that overrules a restore. All pods of this host restart. */
step_function successor_return;

step_function successor_verify;

/* KPEER_ENOTFOUND: this host has set its etcd data aside, so it has nothing to defend. */
step_function successor_overrule;

#endif
