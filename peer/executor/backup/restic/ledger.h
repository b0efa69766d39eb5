/*
 * What the masters remember about the cluster's backups: the ConfigMap kube-system/kpeer-backups. A rollback
 * keeps it. All keys are optional:
 *
 *   cluster          the name of a recovered cluster in the repository; others use restic_host
 *   ancestor.NAME    it was recovered from this backup of the cluster NAME
 *   recovered        when
 *   adopted          the ancestors' backups before this time count as its own
 *   hold.SECONDS     a restore needs the backup of that time; the number of days until that expires
 *   began            the name of the backup that is in progress
 *   last, source     "HOST SNAPSHOT" of the last backup, and the time of the cluster's backup in it
 *   policy           that of the last backup, for a new repository
 *   pruned           the day and the settings of the last deletion
 *   unpruned         for how many days the data of deleted backups has stayed
 *   inherited        how many backups of ancestors it has left alone
 *   checked, share   the time of the last check that passed, and which share of the data it has read
 *   damage, damaged  what a check has found, and the ID of that repository
 */
#ifndef KPEER_LEDGER_H
#define KPEER_LEDGER_H

#include <jansson.h>

#include "peer/executor/base/context.h"

#define LEDGER_NAME      "kpeer-backups"
#define LEDGER_ANCESTOR  "ancestor."
#define LEDGER_HOLD      "hold."
#define LEDGER_HOLD_DAYS "30"

/* An object of strings, which is empty outside a cluster. The caller releases *out, also after a failure. */
int ledger_read(struct exec_ctx *ctx, json_t **out, struct err *err);

/* Takes `changes`, in which null deletes a key. */
int ledger_update(struct exec_ctx *ctx, json_t *changes, struct err *err);

/* Gives a cluster that was recreated from the backup `made` a name of its own. The original may still run. */
int ledger_record_recovery(struct exec_ctx *ctx, const char *made, struct err *err);

#endif
