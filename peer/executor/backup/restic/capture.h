/*
 * A view of a directory as of one moment, on any file system.
 *
 * Large files and subtrees that have not changed lately are *cold*: the view has bind mounts of them, and
 * capture_is_intact checks afterwards that they stayed unchanged. Everything else is copied: first while the
 * writers run, then the differences while they are paused.
 *
 * If the small unchanged files beside the changing ones are too much to copy, they are cold too, and the view
 * is an overlay of the copies on the live directory.
 *
 * Files whose ctime cannot be trusted (changes.h) are compared by content.
 */
#ifndef KPEER_BACKUP_RESTIC_CAPTURE_H
#define KPEER_BACKUP_RESTIC_CAPTURE_H

#include <jansson.h>
#include <stdbool.h>

#include "peer/base/changes.h"
#include "peer/base/space.h"
#include "peer/base/text.h"

struct capture {
    /* Set by the caller. */
    char source[PATH_MAX];
    char scratch[PATH_MAX]; /* an empty directory for the copies */
    int64_t synced_ns;      /* changes_clock before the file system was synced */
    int64_t quiet_ns;       /* if nothing has changed since then, all of it is cold */
    uint64_t spare_bytes;   /* the most that is copied of small unchanged files */
    struct space_guard space;

    uint64_t copy_bytes; /* from capture_survey; 0: all of it is cold */
    uint64_t disk_bytes; /* from capture_survey: allocated, with hard links counted once */
    uint64_t digest; /* from capture_survey, as of capture_digest_tree; 0: a later write may not change it */
    int64_t newest_ns; /* the latest change that capture_copy has seen */

    int64_t since_ns;
    uint64_t until_ms;
    bool overlays, has_mounts;
    uint64_t lower_digest; /* of what the overlay shows of the live directory */
    json_t *cold;          /* by inode: a digest of the subtree's timestamps */
    json_t *unchanged;     /* the same for directories of any size */
    json_t *copied;        /* by inode: the trusted ctime of its copy */
    struct capture_entry *entry;
    size_t count, room;
};

/* A digest of all timestamps and sizes in a directory; 0: it cannot be read. */
uint64_t capture_digest_tree(const char *source);

/* Finds what is cold, that is, last changed before `since_ns`. */
int capture_survey(struct capture *c, int64_t since_ns, struct err *err);

/* Brings the copies up to date. KPEER_ETIMEOUT: it took until `until_ms` of clock_ms. */
int capture_copy(struct capture *c, uint64_t until_ms, struct err *err);

/* Call it at the end of the pause: files that are created later stay out of `view`. KPEER_ESTATE: there is no
 * overlay for this directory. */
int capture_seal(struct capture *c, const char *view, struct err *err);

/* Mounts what the last capture_copy saw on the directory `view`. The process needs a mount namespace of its
 * own from before that call. KPEER_ESTATE: something cold was deleted. */
int capture_mount(struct capture *c, const char *view, struct err *err);

/* Whether the last capture_copy found nothing to copy. */
bool capture_is_all_cold(const struct capture *c);

bool capture_is_intact(const struct capture *c);

/* Releases all but the caller's fields. The caller unmounts the view, and empties the scratch directory. */
void capture_fini(struct capture *c);

#endif
