/* The master's part in a backup to the built-in repository (builtin.h). */
#ifndef KPEER_BACKUP_RESTIC_BUILTIN_BACKUP_H
#define KPEER_BACKUP_RESTIC_BUILTIN_BACKUP_H

#include "peer/executor/backup/restic/restic.h"

/* As settings_open. With the step's `force`, a damaged repository is set aside for a new one. */
int builtin_open(struct exec_ctx *ctx, json_t *settings, const struct step *step, struct err *err);

/* Sorts the claims, marks those that do not fit (room.h), and deletes old backups if the others need that.
 * Sets `order` in the settings. */
int builtin_make_room(struct exec_ctx *ctx, json_t *settings, json_t *claims, struct err *err);

/* Ends a task of PASS_CONFIGURED, so that the built-in repository is used. `failure` may be NULL; otherwise
 * the backup will fail with it afterwards. */
int builtin_take_over(struct exec_ctx *ctx, const struct err *failure, bool is_uploading,
                      struct step_result *result, struct err *err);

/* backup.repository has a complete backup. */
int builtin_replace(struct exec_ctx *ctx, struct err *err);

#endif
