/* Backups, and their copies on other members. */
#ifndef KPEER_NODE_BACKUP_H
#define KPEER_NODE_BACKUP_H

#include "protocol/node/net.h"
#include "protocol/node/part.h"
#include "protocol/trust/shares.h"

/* Backups: the master takes them, and tells some others to keep copies. */
struct backup {
    uint32_t step;                             /* 0: none is taken, copied or opened */
    bool canceled;                             /* that step, because the control plane moves */
    uint64_t due_ms;                           /* the master takes the next one by itself; 0: not settled */
    uint64_t tell_ms;                          /* … and tells those who lack the last one again */
    struct step_backup last;                   /* the newest here, as far as known since the start */
    struct peer_id holder[SHARES_HOLDERS_MAX]; /* who has a share of its key */
    size_t holder_count;
    struct peer_id taking[SHARES_HOLDERS_MAX]; /* … and of the one that is being taken */
    size_t taking_count;
    uint64_t tried_ms;    /* when one was last taken or copied, or that failed … */
    uint64_t pause_ms;    /* … and how long none is tried again just because members have changed */
    uint64_t outdated_ms; /* since when other members than its holders could open the next one; 0: they are
                             the same */
    uint8_t
        *key; /* of `last`, while this host is to make another master from it; else NULL. Guarded memory */
    uint8_t *taking_key;        /* … and of the one that is being taken */
    struct step_backup offered; /* that the master has, and we were told to copy … */
    struct step_backup copying; /* … and that we do copy */
    uint64_t copy_ms;           /* try that no earlier */
    uint64_t request;           /* of a user who waits … */
    bool with_key;              /* … for the key, too */
    uint64_t queued;            /* a user's request that waits for an automatic backup to end */
    bool queued_with_key;       /* its with_key */
    uint64_t copied_ms;         /* when a copy was there last, or nobody who could have one */
    bool unsent;                /* the last one was automatic, and has not gone to the repository */
    uint64_t unsent_ms;         /* until then, one that fails does not set `unsent` */
    char error[160];            /* why the last one was not taken; empty: it was */
};

extern const struct part part_backup;

/* `with_key`: the user gets its key as well. */
void backup_request(struct node *n, uint64_t request, bool with_key);
#define BACKUP_ALONE_MS (3 * 3600000)
bool backup_is_alone(const struct node *n); /* nobody else keeps a copy, for so long */
void backup_message(struct node *n, struct member *m, enum message type, struct pack_reader *r);
void backup_show(const struct node *n, struct node_status *out);
bool backup_is_kept_by(const struct node *n, const struct member *m); /* as far as it was heard */

/* Cancels a running backup or copy if the main step that has just begun moves the control plane. */
void backup_yield(struct node *n);

/* Takes one now, unless one is under way. A fresh one is of this hour and opens with the present key. */
void backup_now(struct node *n);
const uint8_t *backup_fresh_key(const struct node *n); /* of the last one; NULL: take another first */

#endif
