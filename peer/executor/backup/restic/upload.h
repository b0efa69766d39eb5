/*
 * Runs `restic backup` for one volume, for a limited time, and remembers how far it got. For save.c.
 *
 * When the time is over, the view is unmounted. restic finishes its open files, misses the others, and writes
 * a partial snapshot: a *checkpoint*. That is the next run's parent, so its files are not read again.
 */
#ifndef KPEER_UPLOAD_H
#define KPEER_UPLOAD_H

#include "peer/executor/backup/restic/restic.h"

struct upload {
    struct exec_ctx *ctx;
    const json_t *order, *claim;
    uint64_t disk_bytes; /* from the last backup, until the caller has measured it again */

    /* A snapshot that was not verified may have a mapped file under a timestamp that a later write has not
     * changed. So restic must not skip files that changed after suspect_ns. With neither time, it skips none.
     */
    json_int_t verified_ns, suspect_ns;

    /* Since the last complete snapshot. */
    int unfinished, from_scratch;
    json_int_t sent_bytes, sending_ms, checkpoint_bytes;

    json_int_t needed_ms; /* the volume gets at least this time */

    /* save.c's: its first attempt, a pause limit that was too short, and when it may pause again. */
    json_int_t attempt, short_pause_ms, retry_ns;
    char parent[17];   /* the last snapshot, if it was verified; restic would load all others to find it */
    json_int_t digest; /* of the volume when that snapshot was taken: see struct capture */
    json_int_t bytes;  /* of that snapshot */
};

struct upload_request {
    const char *view;  /* a mount point */
    int64_t synced_ns; /* as in struct capture */
    uint64_t until_ms; /* of clock_ms */
    bool live;         /* files may vanish */
    bool in_parts;     /* write early checkpoints if the volume has no complete snapshot */
};

/* A record that is missing or invalid only makes restic read all files. */
struct upload upload_load(struct exec_ctx *ctx, const json_t *order, const json_t *claim);
int upload_store(const struct upload *u, struct err *err);

/* Whether the next run may have to send all of the volume. */
static inline bool upload_is_behind(const struct upload *u)
{
    return u->unfinished || (!u->verified_ns && !u->suspect_ns);
}

/* Whether the repository has a snapshot of the volume with this digest. */
bool upload_is_stored(const struct upload *u, uint64_t digest);

/* Sets `parent` and `bytes`. KPEER_ETIMEOUT: the upload is to be continued, and the view is unmounted. */
int upload_run(struct upload *u, const struct upload_request *request, struct err *err);

#endif
