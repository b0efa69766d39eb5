/* A master that was lost, and the member that took its place. */
#ifndef KPEER_NODE_SUCCEED_H
#define KPEER_NODE_SUCCEED_H

#include "protocol/node/net.h"
#include "protocol/node/part.h"
#include "protocol/trust/shares.h"

/* Who the master is after the founder was lost. */
struct master {
    uint32_t number;   /* of the succession that holds; 0: the founder is the master */
    struct peer_id id; /* … and who it is; zero without one */
    uint8_t *blob;     /* … as it is told to others */
    size_t blob_bytes;
    char address[STEP_ADDRESS_BYTES]; /* where its API server answers */
    uint32_t step;                    /* the restore, or the steering, that runs; 0: none */
    uint8_t *next;                    /* the succession that the step is for */
    size_t next_bytes;
    bool steered;      /* this host is led there, in this run */
    uint64_t retry_ms; /* steer no earlier */
    uint64_t tell_ms;
    uint64_t request;             /* of the user who restores */
    bool restores;                /* the step is a restore */
    struct peer_id rival;         /* another member that restores … */
    uint64_t rival_ms;            /* … as it said then; 0: none */
    char yields[STEP_NAME_BYTES]; /* to whom this host leaves it; empty: to nobody */
    uint64_t heard_ms;            /* when the master was last there */
};

extern const struct part part_succeed;

int succeed_load(struct node *n, const struct stored *s, struct err *err);
/* Why this host cannot take over; NULL: it can. */
const char *succeed_why_not(const struct node *n, char hint[static ERR_HINT_BYTES]);
/* Another member that restores the cluster just now; NULL: none. */
const struct member *succeed_rival(const struct node *n);

/* Restores the backup, which opens with `key`. */
void succeed_begin(struct node *n, uint64_t request, const struct step_backup *which,
                   const uint8_t key[static SHARES_KEY_BYTES]);
void succeed_message(struct node *n, struct member *m, enum message type, struct pack_reader *r);
void succeed_show_error(const struct node *n, struct node_status *out);
/* The record was taken in: its founder may be replaced already. */
void succeed_apply(struct node *n);

#endif
