/* kpeer volumes restore */
#ifndef KPEER_VOLUMES_RESTORE_H
#define KPEER_VOLUMES_RESTORE_H

#include "peer/command/backup/restoring.h"

/* `claim` NULL: those that --missing or --all stands for. `target` may be empty. */
int volumes_restore(struct call *call, const char *claim, const char *target, struct err *err);

/* After a restore of the cluster to the backup of `made`: restores the missing volumes without asking. With
 * `awaits_hosts`, a volume waits for its host's name, or until the cluster has as many hosts as it had. */
int volumes_restore_missing(struct call *call, const char *made, bool awaits_hosts, struct err *err);

/* Restores those of `claims` ({NAMESPACE/NAME: its PersistentVolume in the backup}) that are deleted or have
 * no data, from what their hosts have kept or else from the repository, without asking, and removes them from
 * `claims`. It does not wait for pods. */
int volumes_restore_namespace(struct call *call, const char *made, json_t *claims, struct err *err);

/* Restores r->wanted from the newest backup, and waits for the pods of r->restored. `output` gets their
 * state, and may be NULL. */
int volumes_restore_wanted(struct restoring *r, json_t *output, struct err *err);

#endif
