/*
 * The data of deleted claims. It stays in its directory, and its record has the time of the deletion. So a
 * restored API that has the PersistentVolume again finds the data in place. It is deleted when the setting
 * keep_deleted_volumes has passed, or earlier, oldest first, when the disk needs the room. Data that is
 * far too small to help stays.
 */
#ifndef KPEER_STORAGE_VOLUME_EXPIRY_H
#define KPEER_STORAGE_VOLUME_EXPIRY_H

#include "peer/executor/apps/storage/volume_disk.h"

/* Whether the data of this volume of an order is kept after its claim was deleted. */
bool volume_expiry_applies(const struct exec_ctx *ctx, const struct volume *api);

/* Deletes what is due, for a few seconds at most; the next call continues. The caller saves the records. */
void volume_expiry_run(struct exec_ctx *ctx, struct volume_store *store);

/* The same for the health check, which runs without a master too. It opens and saves the store. */
void volume_expiry_check(struct exec_ctx *ctx);

/* Deletes the oldest data until `bytes` are available on the disk, and saves the records. */
int volume_expiry_make_room(struct exec_ctx *ctx, struct volume_store *store, uint64_t bytes,
                            struct err *err);

/* How many bytes volume_expiry_make_room could free at least. */
uint64_t volume_expiry_measure(const struct exec_ctx *ctx, const struct volume_store *store);

#endif
