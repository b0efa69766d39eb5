/*
 * The directories of this host's volumes, and the host's record of whose data each one holds. The executor
 * and the commands use it as root. The record is on the same disk as the data, so the two stay together.
 */
#ifndef KPEER_VOLUMES_H
#define KPEER_VOLUMES_H

#include <limits.h>
#include <stddef.h>

#include "protocol/wire/volumes.h"

#define VOLUMES_DIR    "/var/lib/kpeer-volumes"
#define VOLUMES_OWNERS VOLUMES_DIR "/owners"
#define VOLUMES_BACKUP VOLUMES_DIR "/backup" /* temporary copies during a backup */
/* While the file ID.moving exists, only the move changes that volume's directory and record. It holds the
 * move's token, by which the master tells whether an operation still works on it. */
#define VOLUMES_MOVING   ".moving"
#define VOLUMES_SCRATCH  "moving"    /* a directory for the incomplete data of a move or restore */
#define VOLUMES_TRASH    ".trash"    /* the ending of a directory that is being deleted */
#define VOLUMES_WITHHELD ".withheld" /* the ending of a directory that a move has handed over */
#define VOLUMES_DISABLED "its kpeer.yaml has volumes: false"

/* How many claims have data in the directory `path`, without deleted claims, whose data expires. `claims`
 * gets their sorted names: "default/data-web-0, shop/db and 3 more". If the records are unreadable, every
 * volume counts. */
size_t volumes_in_use(const char *path, char *claims, size_t room);

struct volume_store {
    int fd; /* of the directory, locked */
    char path[PATH_MAX - 64];
    struct volume_list records;
    struct volume_list directories; /* as found by volumes_open: only their ids */
};

/* Locks the directory `path`, restricts it to its owner and reads the records. KPEER_ENOTFOUND: there is no
 * such directory. Close the store also after a failure. */
#define cleanup_volume_store __attribute__((cleanup(volumes_close)))
int volumes_open(struct volume_store *store, const char *path, struct err *err);
void volumes_close(struct volume_store *store);

/* Writes the records if they have changed. */
int volumes_save(const struct volume_store *store, struct err *err);

/* Of a file in the store, or of a volume's directory, also while that is withheld. */
void volumes_path(const struct volume_store *store, const char *id, char out[static PATH_MAX]);

/* False also where the directory cannot be read. */
bool volumes_is_empty(const struct volume_store *store, const char *id);

bool volumes_is_moving(const struct volume_store *store, const char *id);

/* The token in the volume's mark. False: it has no mark. */
bool volumes_read_mark(const struct volume_store *store, const char *id, char out[static VOLUME_STAMP_BYTES]);

/* The mark's modification time, which the move sets to the API's time of its order. 0: there is no mark. */
uint64_t volumes_mark_time(const struct volume_store *store, const char *id);

/* A withheld volume has another name on the disk, so that no kubelet can mount it. The other functions here
 * still know it by its id. Setting the state that it has already does nothing. */
bool volumes_is_withheld(const struct volume_store *store, const char *id);
int volumes_set_withheld(const struct volume_store *store, const char *id, bool withheld, struct err *err);

/* `mounts` is the text of a mountinfo file. */
bool volumes_is_mounted(const char *mounts, const char *id);

/* Creates an empty directory that any user of a container can write to. An empty `id` gets a random one. */
int volumes_create(const struct volume_store *store, char id[static APPS_VOLUME_BYTES], struct err *err);

/* Renames the directory `id` to a random name, which no PersistentVolume has, and saves `record` for it.
 * record->id and store->directories get that name. */
int volumes_move(struct volume_store *store, const char *id, struct volume *record, struct err *err);

/* volumes_move for a copy of `claim` that is not the live one. It is released, and stays until a user deletes
 * it. */
int volumes_retire(struct volume_store *store, const char *id, const char *claim, struct err *err);

/* Renames the directory for its deletion, so that nothing ever takes a part of the data for the volume, and
 * drops its record. The caller removes `path`, and saves the records. The agent removes what is left. */
int volumes_discard(struct volume_store *store, const char *id, char path[static PATH_MAX], struct err *err);

#endif
