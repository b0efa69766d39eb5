/*
 * A PersistentVolume from a backup that is older than a move: another host has a newer copy than the one that
 * it names. The acting master records that in the annotation VOLUME_NEWER_COPY, which outlasts the absence of
 * either host. The named host then releases its copy, unless that was used since the move.
 *
 * If the named host has no copy, or is no Node any more, the claim is bound to the newer copy. If it keeps
 * its copy, the annotation is removed: apps/storage/volumes.c then releases the newer copy, and the user
 * decides.
 */
#ifndef KPEER_STORAGE_MOVE_OUTDATED_H
#define KPEER_STORAGE_MOVE_OUTDATED_H

#include "peer/executor/kube/apps_look.h"

/* For the periodic pass, before volumes_keep. It updates the volumes in l->items that it changes. */
int outdated_correct(struct apps_look *l, struct err *err);

#endif
