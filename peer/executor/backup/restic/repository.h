/*
 * Backups in a restic repository. docs/dev/backups.md has the design.
 *
 *   restic.c     runs restic
 *   settings.c   the repository's location and its creation
 *   keys.c       its passwords; fast_key.c adds keys that open at once
 *   locks.c      its stale locks
 *   server.c     serves a directory on the master to the other hosts, which clients.c recognizes
 *   inventory.c  the master lists the volumes, and runs the pods' commands with hooks.c
 *   save.c       a host backs up its volumes, with capture.c, freeze.c and upload.c
 *   complete.c   the master completes a backup with its catalog (catalog.c)
 *   history.c    lists the backups; choice.c finds one
 *   maintain.c   verifies the repository, and deletes old backups with prune.c
 *   ledger.c     what the masters remember between backups
 *   query.c      answers commands
 *   builtin.c    the repository that the hosts keep themselves
 *
 * backup/move/restore.h restores volumes.
 */
#ifndef KPEER_BACKUP_RESTIC_REPOSITORY_H
#define KPEER_BACKUP_RESTIC_REPOSITORY_H

#include <jansson.h>

#include "peer/executor/base/context.h"

#define REPOSITORY_ANSWER_BYTES (STEP_BLOB_MAX - 1024)

/* The tasks of protocol/node/operations/operation_backup.c, in their order. */
step_function repository_install_restic, repository_begin, repository_save, repository_end, repository_prune;

/* kpeer backup --check */
step_function repository_check;

/* Runs until it is canceled, if the repository is a directory. */
step_function repository_serve;

/* Only for a command's own executor. The request is JSON, and so is the answer, which goes to the staging's
 * file because it has no size limit. */
step_function repository_query;

/* Makes `value` the step's answer. */
int repository_answer(const json_t *value, struct step_result *result, struct err *err);

/* The same for the report of a backup. If it is too long, the last claims are left out. `spare_bytes` of the
 * plan's data stay free. */
int repository_answer_report(json_t *report, size_t spare_bytes, struct step_result *result, struct err *err);

/* Removes the temporary copies of a backup that was interrupted. The host may never take another one. */
void repository_remove_scratch(const struct exec_ctx *ctx);

#endif
