/* The disk that holds this host's volumes: whether it is there, and how much of it must stay free. */
#ifndef KPEER_STORAGE_VOLUME_DISK_H
#define KPEER_STORAGE_VOLUME_DISK_H

#include "peer/base/volumes.h"
#include "peer/executor/base/context.h"

/* Fails while the disk is not mounted: new volumes would land on the root disk, and existing ones would seem
 * lost. */
int volume_disk_check(const struct exec_ctx *ctx, struct err *err);

/* As volumes_open, for this host's directory of volumes. */
int volume_disk_open(const struct exec_ctx *ctx, bool create, struct volume_store *store, struct err *err);

/* Both of these: it creates the directory, and fails while its disk is not mounted. */
int host_volumes_open(const struct exec_ctx *ctx, struct volume_store *store, struct err *err);

/* From now on, a disk that was mounted earlier is not waited for. */
void volume_disk_forget(const struct exec_ctx *ctx);

struct volume_room {
    uint64_t available;   /* bytes, like the others */
    uint64_t least;       /* a move or restore leaves this free, even by force */
    uint64_t reserve;     /* … and without force this, so that the kubelet evicts no pod */
    uint64_t comfortable; /* with less, the data of deleted claims gives way */
    bool lacks_inodes;    /* likewise */
};

/* All zero if the disk cannot be measured. */
struct volume_room volume_disk_room(const struct exec_ctx *ctx);

#endif
