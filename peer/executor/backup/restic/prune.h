/* Deletes the backups that retention.h does not keep, and the data that only they used. */
#ifndef KPEER_PRUNE_H
#define KPEER_PRUNE_H

#include "peer/executor/backup/restic/history.h"

/* By the policy in this cluster's newest backup. It deletes nothing unless it can read every catalog. */
int prune_run(const struct history *h, struct err *err);

#endif
