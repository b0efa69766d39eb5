/* A host's part in volumes: it creates and deletes their directories, and records whose data they hold. */
#ifndef KPEER_STORAGE_HOST_VOLUMES_H
#define KPEER_STORAGE_HOST_VOLUMES_H

#include "peer/executor/apps/storage/volume_disk.h"

/* Carries out an order. It changes nothing if from_api->node is empty. A failure is reported in
 * found->problem. */
void host_volumes_sync(struct exec_ctx *ctx, const struct apps_order *order,
                       const struct volume_note *from_api, struct apps_report *report,
                       struct volume_note *found);

/* Lists all of this host's volumes, without their sizes. found->node must be set. */
void host_volumes_find(struct exec_ctx *ctx, struct volume_note *found);

/* Sets `used_bytes` of each volume with VOLUME_DATA, and VOLUME_PARTIAL where `limit_ms` is too short. */
void host_volumes_measure(const struct exec_ctx *ctx, const struct volume_list *list, uint32_t limit_ms);

/* Answers this host's volumes and their sizes, and on a master all PersistentVolumes, in blob
 * (protocol/wire/volumes.h). */
step_function host_list_volumes;

/* Removes the directories of unused volumes. Those of claims and those with data stay, with their record. */
void host_tidy_volumes(struct exec_ctx *ctx);

#endif
