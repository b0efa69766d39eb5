/* Deletes the backups that retention.h does not keep, and the data that only they used. */
#ifndef KPEER_PRUNE_H
#define KPEER_PRUNE_H

#include "peer/executor/backup/restic/history.h"

/* By the policy in this cluster's newest backup. It deletes nothing unless it can read every catalog. */
int prune_run(const struct history *h, struct err *err);

/* How much the built-in repository gives up for room. The good backup of a claim that was emptied stays. */
enum prune_depth {
    PRUNE_NOTHING, /* beyond the daily deletion */
    PRUNE_BY_POLICY,
    PRUNE_TO_NEWEST,
    PRUNE_LEFT_OUT, /* also the data of claims that no longer fit, or were deleted a week ago */
};

/* `claims` are those of the next backup (room.h). */
int prune_for_room(const struct history *h, enum prune_depth depth, const json_t *claims, struct err *err);

#endif
