/*
 * A move or restore that no operation works on any more: its cleanup was skipped or replaced, or the API was
 * restored from a backup that has its order. The acting master finishes it if it was committed, and else
 * leaves each volume on the host that its PersistentVolume names. The hosts then follow the PersistentVolumes
 * (apps/storage/host_volumes.c). No data is deleted.
 */
#ifndef KPEER_STORAGE_MOVE_ABANDONED_H
#define KPEER_STORAGE_MOVE_ABANDONED_H

#include "peer/executor/kube/apps_look.h"

/* Finishes any order but that of the move `id`. The caller has the lock of order.h. */
int abandoned_finish_other(struct exec_ctx *ctx, uint32_t id, struct err *err);

/* For the periodic pass, before it lists the volumes. Also fills in what `l` knows of the current move. */
int abandoned_finish(struct apps_look *l, struct err *err);

/* After the hosts' reports were read: lets pods use the volumes in l->items that no move holds any more. */
int abandoned_release(struct apps_look *l, struct err *err);

#endif
