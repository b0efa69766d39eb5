/*
 * What the acting master and a host exchange about the host's volumes. Pure.
 *
 * The PersistentVolume decides which host has the live copy, and the host's record whose data that is.
 *
 * An order lists the host's PersistentVolumes as the API has them. The report lists what the host has on
 * record for them, and for the directories that the API does not know. The master copies each record into an
 * annotation of its PersistentVolume, the stamp. A PersistentVolume whose stamp differs from the host's
 * record may have been rolled back, and cannot give the directory to another claim or have it deleted.
 */
#ifndef KPEER_WIRE_VOLUMES_H
#define KPEER_WIRE_VOLUMES_H

#include "protocol/wire/apps.h"

#define VOLUME_CLAIM_BYTES   320 /* "NAMESPACE/NAME" */
#define VOLUME_UID_BYTES     40
#define VOLUME_STAMP_BYTES   72
#define VOLUME_CLUSTER_BYTES 17
#define VOLUME_LIST_MAX      4096

enum volume_flag {
    VOLUME_BOUND = 1 << 0,    /* its claim exists */
    VOLUME_RELEASED = 1 << 1, /* its claim was deleted */
    VOLUME_RETAIN = 1 << 2,   /* its reclaim policy is not Delete */
    VOLUME_DELETING = 1 << 3, /* a user has deleted the PersistentVolume while it had a claim */
    VOLUME_MISSING = 1 << 4,  /* it has no directory */
    /* In reports only: */
    VOLUME_DATA = 1 << 5,    /* the directory is not empty, or a pod has it mounted */
    VOLUME_OWED = 1 << 6,    /* the data is to be reserved for `claim` */
    VOLUME_PROTECT = 1 << 7, /* the API's policy Delete is overruled */
    VOLUME_MOVED = 1 << 8,   /* another claim's data was moved out of it */
    VOLUME_PARTIAL = 1 << 9, /* `used_bytes` counts only a part of it */
    VOLUME_MOVING = 1 << 10, /* it is being moved to or from this host, and must be left alone */
    /* In an order: create it for `claim`. In a report: it exists, and needs its PersistentVolume. */
    VOLUME_NEW = 1 << 11,
    /* In orders only: */
    VOLUME_SCRATCH = 1 << 12,   /* its data is not kept after its claim */
    VOLUME_ELSEWHERE = 1 << 13, /* its PersistentVolume is on another host, so this host's copy is not live */
    /* In records: a released copy that was live after its claim's PersistentVolume was created. In an order
     * without VOLUME_RELEASED: such a copy keeps its name, because the claim may get it back. */
    VOLUME_AHEAD = 1 << 14,
};

struct volume {
    char id[APPS_VOLUME_BYTES];         /* the name of its directory */
    char claim[VOLUME_CLAIM_BYTES];     /* empty: none, or unknown */
    char uid[VOLUME_UID_BYTES];         /* the claim's; may be empty */
    char stamp[VOLUME_STAMP_BYTES];     /* in orders; with VOLUME_MOVING: the token of that move */
    char node[STEP_NAME_BYTES];         /* in records: where the data was written; may be empty */
    char cluster[VOLUME_CLUSTER_BYTES]; /* likewise: a digest of the cluster's CA */
    uint32_t flags;
    uint64_t used_bytes;      /* for `kpeer volumes` */
    uint64_t requested_bytes; /* in bindings: the size of its claim; 0: unknown */
    uint64_t deleted_s;       /* Unix time since which a deleted claim's data is kept; else 0 */
    /* When its PersistentVolume was created, which each move or restore repeats. May be 0. */
    uint64_t since_s;
    /* In orders: another host has had the live copy since this time. Else 0. */
    uint64_t superseded_s;
};

struct volume_list {
    struct volume *item;
    size_t count, room;
};

/* An order or a report. */
struct volume_note {
    char node[STEP_NAME_BYTES]; /* the host's Node; empty: this note says nothing about volumes */
    char problem[256];          /* in a report: why the host cannot use its volumes; else empty */
    struct volume_list list;
    bool dynamic;      /* in an order: create no spare volumes; in a report: true, for kpeer 0.8 */
    char refusal[160]; /* in a report: why the host creates no new volumes; else empty */
    char abandoned[VOLUME_STAMP_BYTES]; /* in an order: the token of a move that no operation will clean up */

    /* For `kpeer volumes`: */
    uint32_t keep_s;             /* how long this host keeps the data of deleted claims */
    uint32_t unlisted;           /* the oldest deleted claims, which do not fit in `list` */
    bool has_bindings;           /* this host has asked the API … */
    struct volume_list bindings; /* … for all PersistentVolumes: with claim if that fits */
};

#define cleanup_volumes     __attribute__((cleanup(volume_list_fini)))
#define cleanup_volume_note __attribute__((cleanup(volume_note_fini)))
void volume_list_fini(struct volume_list *list);
void volume_note_fini(struct volume_note *note);

/* Appends a copy and returns it; NULL: there is no room. Earlier pointers into the list become invalid. */
struct volume *volume_add(struct volume_list *list, const struct volume *volume);
struct volume *volume_find(const struct volume_list *list, const char *id);
void volume_drop(struct volume_list *list, const char *id);

/* Whether a host with the volumes in `list` can take one for `claim`: an order must hold them all. */
bool volume_has_room(const struct volume_list *list, const char *claim);

/* Whether the record of a copy on another host than that of the PersistentVolume `api` knows a later one.
 * Then the API was restored from a backup that is older than a move, and the copy has the newer data. */
bool volume_is_ahead(const struct volume *record, const struct volume *api);

/* Whether `text` has only characters that names and UIDs of Kubernetes have. It may be empty. */
bool volume_is_word(const char *text);

/* "UID Retain released", "UID Delete missing" */
void volume_stamp(const struct volume *record, char out[static VOLUME_STAMP_BYTES]);

/* The caller frees *out. KPEER_ELIMIT: longer than APPS_VOLUME_NOTE_BYTES. */
int volume_note_encode(const struct volume_note *note, uint8_t **out, size_t *n, struct err *err);
/* `out` is empty on failure. Fields and flags that a later version adds are skipped. */
int volume_note_decode(const uint8_t *bytes, size_t n, struct volume_note *out, struct err *err);

#endif
