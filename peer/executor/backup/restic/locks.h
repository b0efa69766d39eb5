/* Removes the locks that restic leaves behind when it is killed. */
#ifndef KPEER_BACKUP_RESTIC_LOCKS_H
#define KPEER_BACKUP_RESTIC_LOCKS_H

#include "peer/executor/backup/restic/restic.h"

/* For restic, a lock is stale after 30 minutes, or if it has this host's name and its process is not here. A
 * recovered copy of the cluster may have the same host names, so this removes no lock while one may be
 * theirs. */
int locks_remove_stale(struct exec_ctx *ctx, const json_t *settings, struct err *err);

#endif
