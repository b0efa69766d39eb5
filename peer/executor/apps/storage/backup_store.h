/*
 * This host's copy of the built-in backup repository (peer/executor/backup/restic/builtin.h): where it is,
 * how much room it may take, and when it is deleted. Beside restic's files, it has the markers below.
 */
#ifndef KPEER_STORAGE_BACKUP_STORE_H
#define KPEER_STORAGE_BACKUP_STORE_H

#include "peer/executor/base/context.h"

#define BACKUP_STORE_PARENT "/var/lib/kpeer-backups"
#define BACKUP_STORE        BACKUP_STORE_PARENT "/repository"
#define BACKUP_STORE_DAYS   7 /* for which a retired copy stays */

#define BACKUP_STORE_RETIRED "retired" /* it is no longer updated */
#define BACKUP_STORE_NEEDED  "needed"  /* it may have the only data of a claim, so it does not give way */
#define BACKUP_STORE_COPIED  "copied"  /* another host has all of it, so a reset may delete it */

/* Whether this host has a whole repository. */
bool backup_store_exists(const struct exec_ctx *ctx);

bool backup_store_is_marked(const struct exec_ctx *ctx, const char *marker);

/* Does nothing without the directory. A marker that exists keeps its time. */
void backup_store_mark(const struct exec_ctx *ctx, const char *marker, bool is_set);

/* Moves the copy out of the way, and retires it. */
int backup_store_set_aside(const struct exec_ctx *ctx, struct err *err);

struct backup_room {
    int64_t free_bytes;     /* beyond the reserve; negative if the disk is fuller than that */
    uint64_t reserve_bytes; /* a quarter of the disk */
    uint64_t held_bytes;    /* by the copy */
};

struct backup_room backup_store_measure(const struct exec_ctx *ctx);

/* For the health check: deletes a retired copy after BACKUP_STORE_DAYS, and any copy before the kubelet would
 * evict pods for the room that it takes. */
void backup_store_give_way(struct exec_ctx *ctx);

/* Before a reset or a release. Only a worker deletes its copy: if the master is up and has all of it, and no
 * claim depends on the backups alone. */
void backup_store_leave(struct exec_ctx *ctx);

#endif
