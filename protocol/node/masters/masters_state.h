/* The private state of protocol/node/masters. */
#ifndef KPEER_NODE_MASTERS_STATE_H
#define KPEER_NODE_MASTERS_STATE_H

#include "protocol/node/base/state.h"
#include "protocol/node/joining/joining.h"
#include "protocol/node/joining/work.h"
#include "protocol/node/masters/masters.h"
#include "protocol/node/membership/membership.h"
#include "protocol/wire/planes.h"

struct forming {
    uint64_t formation_ms; /* when to run it, even without a change */
    uint64_t formed_ms;    /* when it ran last … */
    uint32_t formed_count; /* … and the number of our statements after that */
    bool was_able;         /* to found, when formation ran last */
};

/* This master has a new address: masters_move.c. */
struct masters_move {
    char restarted_at[STEP_ADDRESS_BYTES]; /* its control plane, in this run */
    uint8_t planes[PLANES_BYTES];          /* the living masters, as the last STEP_ETCD_REJOIN got them */
    size_t planes_bytes;
    bool rejoins;                      /* that was the last main step */
    char address[STEP_ADDRESS_BYTES];  /* of this host when the main step began */
    char moved_to[STEP_ADDRESS_BYTES]; /* where the Node of this host was last led in this run */
};

/* This host's own control plane. */
struct control_plane {
    enum plane_state {
        PLANE_FOUNDED = 0,
        PLANE_MADE,
        PLANE_GONE,
        PLANE_RETIRED /* its data is set aside, because the host has changed sides; its keys are still there
                       */
    } plane;          /* what this host has of one; durable */
    char plane_at[STEP_ADDRESS_BYTES]; /* where, or where a worker has moved; durable; empty: not moved */
    uint8_t told_wanted;               /* what others were told: how many are configured here */
    bool told_unlisted, told_lacking;
    struct masters_move move;
    uint64_t stuck_ms; /* since when etcd has no majority, where this host is the only master; 0: it has */
    uint32_t demote_failures; /* in a row … */
    char demote_error[200];   /* … and the last one */
};

/* By which master this host reaches the API: masters_way.c. */
struct way {
    struct peer_id to;            /* zero: none was chosen in this run */
    char led[STEP_ADDRESS_BYTES]; /* its address then */
    uint32_t step;                /* 0: none runs */
    struct peer_id asked;         /* what the step is for */
    char address[STEP_ADDRESS_BYTES];
    uint64_t retry_ms;
    bool deaf;   /* the API server there does not answer, though its host is heard */
    bool unsure; /* an earlier run of this host may have left a rule in the kernel */
};

/* Who the master is after the founder was lost. */
struct master {
    struct succession held; /* the latest one, which borrows from `blob`; all zeros: none */
    uint8_t *blob;          /* … as it is told to others */
    size_t blob_bytes;
    uint32_t step; /* the restore, or the steering, that runs; 0: none */
    uint8_t *next; /* the succession that the step is for */
    size_t next_bytes;
    bool overrules_next; /* this master answers it, and does not follow it */
    bool steered;        /* this host is led there, in this run */
    uint64_t retry_ms;   /* steer no earlier */
    uint64_t tell_ms;
    uint64_t request;             /* of the user who restores */
    bool restores;                /* the step is a restore */
    struct peer_id rival;         /* another member that restores … */
    uint64_t rival_ms;            /* … as it said then; 0: none */
    char yields[STEP_NAME_BYTES]; /* to whom this host leaves it; empty: to nobody */
    uint64_t heard_ms;            /* when the master was last there */
};

/* A succession from another host, not verified yet. */
void succeed_take(struct node *n, const uint8_t *blob, size_t bytes);

/* Whether this master's side of the cluster has kept running: sides.c. */
struct sides {
    uint64_t looked_ms;
    uint32_t running_looks; /* checks in a row at which it had a majority */
    uint64_t contested_ms;  /* when it first heard of a restore by a minority; 0: never */
};

enum sides_verdict { SIDES_WAIT, SIDES_FOLLOW, SIDES_OVERRULE };

/* What this host does about a succession that is later than its own. It is not verified yet. */
enum sides_verdict sides_judge(struct node *n, const struct succession *s);

/* This host has gone over to another row of masters. */
void sides_forget(struct node *n);

/* Stores that this host's control plane, if it has one, was stopped and its data set aside. */
void masters_retire_plane(struct node *n);
void masters_set_plane(struct node *n, enum plane_state plane); /* the caller persists it */

/* Takes what the acting master had told this host before it was known to act. */
void masters_hear_grant(struct node *n);

#endif
