/* Runs the commands in the pods' annotation kpeer/backup-command, several at a time. */
#ifndef KPEER_BACKUP_RESTIC_HOOKS_H
#define KPEER_BACKUP_RESTIC_HOOKS_H

#include <jansson.h>

#include "peer/executor/base/context.h"

/* Adds the field `error` to each pod whose command fails, or has not ended `total_ms` after this call. */
int hooks_run(struct exec_ctx *ctx, json_t *pods, uint32_t total_ms, struct err *err);

#endif
