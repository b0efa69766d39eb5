/*
 * Synchronizes this host's copy of the built-in repository with the master's, as a client of server.c.
 *
 * restic never changes a file, so the union of two copies is a valid repository. Files travel in the order in
 * which restic writes them, and an interruption leaves no snapshot without its data.
 *
 * A host deletes a file only if the master lacks it and lists it in REST_DELETED, after a prune. If the host
 * has any other file that the master lacks, that may depend on deleted ones, so it sends them all. A new or
 * returning master thus gets the backups that it has missed, and an empty one erases no copy.
 */
#ifndef KPEER_BACKUP_RESTIC_MIRROR_H
#define KPEER_BACKUP_RESTIC_MIRROR_H

#include <jansson.h>
#include <openssl/bio.h>

#include "peer/executor/base/context.h"

/* The copy is the working directory. */
struct mirror {
    struct exec_ctx *ctx;
    BIO *io;                /* leads to the master's server */
    int64_t master_bytes;   /* that the master has room for */
    uint64_t reserve_bytes; /* of this host's disk */
};

/* KPEER_ESTATE: the master has another repository than this copy. */
int mirror_check(const struct mirror *m, struct err *err);

/* Sends the master what it lacks. */
int mirror_push(const struct mirror *m, struct err *err);

/* Fetches what this copy lacks, and deletes what the master has deleted. */
int mirror_pull(const struct mirror *m, struct err *err);

/* ---- on the master ---- */

/* A new object with the size of each file, by "/TYPE/NAME"; NULL: the directory cannot be read. */
json_t *mirror_list(void);

/* Adds the files of `before`, a mirror_list, that are gone now to REST_DELETED. */
int mirror_record_deleted(json_t *before, struct err *err);

/* Deletes the files whose content does not match their name, so that a host sends them again. */
void mirror_remove_damaged(void);

#endif
