/* The private state of protocol/node/backup. */
#ifndef KPEER_NODE_BACKUP_STATE_H
#define KPEER_NODE_BACKUP_STATE_H

#include "protocol/node/backup/backup.h"
#include "protocol/node/backup/repository.h"
#include "protocol/node/base/state.h"
#include "protocol/node/joining/work.h"
#include "protocol/node/masters/masters.h"
#include "protocol/node/membership/membership.h"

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
    uint8_t *taking_key;                       /* … and of the one that is being taken */
    struct step_backup offered;                /* that the master has, and we were told to copy … */
    struct step_backup copying;                /* … and that we do copy */
    uint64_t copy_ms;                          /* try that no earlier */
    struct backup_order queued, order, upload; /* before, during and after its snapshot */
    uint64_t copied_ms;                        /* when a copy was there last, or nobody who could have one */
    uint64_t upload_ms;            /* until then, no upload follows a scheduled snapshot that fails */
    char error[STEP_DETAIL_BYTES]; /* why the last one was not taken; empty: it was */
};

/* A backup that a user wants to restore, or to see whether that can be. Its key comes from others. */
struct unseal {
    struct rpc_call ask; /* to the other members */
    bool restores, recovers_keys, is_forced;
    bool is_asking;
    uint32_t step; /* that looks at it; 0: none runs */
    struct step_backup backup;
    uint8_t *key;             /* the user's, in guarded memory; NULL: none */
    struct shares_list *list; /* who has shares of its key; NULL: none are needed */
    bool gave[SHARES_HOLDERS_MAX];
    uint8_t (*share)[SHARES_SHARE_BYTES]; /* guarded memory */
    size_t have;
    uint64_t last_ms; /* ask.until_ms moves up to here, while members wait for the master themselves … */
    bool waits;       /* … which the user was told */
    char why[160];    /* why the last one that gave none did not */
    struct peer_id why_member;
};

struct repository {
    struct repository_status status;
    bool on_master;  /* the master has a repository; for a member that has seen no backup to it yet */
    uint8_t *stored; /* its encoding, which holds the report */
    size_t stored_bytes;
    struct plan_version seen;
    bool has_caught_up; /* the master has answered RPC_BACKUP_STATUS since this agent started */
    uint64_t ask_ms;
};

#endif
