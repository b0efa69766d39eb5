/* The election among the masters, this host's control plane and its moves, and its route to the API. */
#ifndef KPEER_NODE_MASTERS_H
#define KPEER_NODE_MASTERS_H

#include "protocol/formation/acting.h"
#include "protocol/formation/formation.h"
#include "protocol/formation/statement.h"
#include "protocol/node/base/net.h"
#include "protocol/node/base/part.h"
#include "protocol/node/base/rpc.h"
#include "protocol/trust/shares.h"
#include "protocol/wire/planes.h"

extern const struct part part_masters;
extern const struct part part_masters_way;

/* ---- masters.c ---- */

int masters_load(struct node *n, const struct stored *s, struct err *err);
void masters_start(struct node *n);
/* The record, or who succeeded its founder, is known. */
void masters_begin(struct node *n);
/* Their list has changed so often that its proof is full. */
bool masters_are_final(const struct node *n);
/* Only the one that acts may: KPEER_ESTATE. KPEER_ELIMIT: they are final. */
int masters_propose(struct node *n, const struct master_list *next);
void masters_told(struct node *n, const uint8_t *proof, size_t bytes);
void masters_message(struct node *n, struct member *from, enum message type, struct pack_reader *r);
void masters_persist(struct node *n);
bool masters_has_plane(const struct node *n); /* or a part of one */
/* Stores that a promotion has begun, or with `address` that the list of masters has this host. */
void masters_keep_plane(struct node *n, const char *address);
bool masters_is_unlisted(const struct node *n); /* between these two calls; etcd may count on this host */
/* Returns the number of failures in a row before this result. */
uint32_t masters_end_demotion(struct node *n, const struct step_result *r);
/* This host has another address than its control plane, and is surely the same host. */
bool masters_plane_moved(const struct node *n);
/* Where this host looks for the API without a rule of masters_way.c. */
void masters_default_address(const struct node *n, char out[static STEP_ADDRESS_BYTES]);
bool masters_is_retired(const struct node *n); /* its control plane waits to be taken away */

/* ---- masters_move.c ---- */

enum step_kind masters_move_next(const struct node *n); /* STEP_NONE: its control plane need not move */
/* Before any main step runs. `s` may borrow from the node. */
void masters_move_begin(struct node *n, struct step *s);
void masters_move_done(struct node *n, enum step_kind kind);
void masters_move_tick(struct node *n);
void masters_note_etcd(struct node *n, bool lacks_quorum);
void masters_show_errors(const struct node *n, struct node_status *out);

/* ---- masters_way.c ---- */

bool masters_way_is_there(const struct node *n); /* the endpoint leads to a living master, as far as known */
/* Another step has written the rule with the default address. Writes it again if the master is elsewhere. */
void masters_way_refresh(struct node *n);
void masters_way_doubt(struct node *n); /* writes the rule again, wherever the master is */
/* Takes another API server, if the current one is at `address` or that is NULL. */
void masters_way_avoid(struct node *n, const char *address);
void masters_way_reset(struct node *n); /* a reset has removed the rules */

/* ---- forming.c. Formation, run by the core: when, with what, and what of it is stored and told. */

extern const struct part part_forming;
/* Takes a verified record for good. 1: adopted, 0: known already, negative: not ours to adopt. */
int node_adopt(struct node *n, const uint8_t *blob, size_t bytes);

/* Runs it again if this host has made a statement since: its own profile or ballot may have been missing. */
void forming_repeat(struct node *n);

/* ---- succeed.c. A master that was lost, and the member that took its place. */

extern const struct part part_succeed;
extern const struct part part_succeed_evicted;
int succeed_load(struct node *n, const struct stored *s, struct err *err);
/* Why this host cannot take over; NULL: it can. */
const char *succeed_why_not(const struct node *n, char hint[static ERR_HINT_BYTES]);
/* Another member that restores the cluster just now; NULL: none. */
const struct member *succeed_rival(const struct node *n);

struct succeed_order {
    uint64_t request;
    struct step_backup backup; /* all zeros: a master's own data */
    const uint8_t *key;        /* of the backup; a master needs none */
    bool by_minority;
};
void succeed_begin(struct node *n, const struct succeed_order *order);
void succeed_message(struct node *n, struct member *m, enum message type, struct pack_reader *r);
/* This host still has the control plane that it founded, and the cluster was restored on another one. */
bool succeed_is_replaced(const struct node *n);
void succeed_show_error(const struct node *n, struct node_status *out);
/* The record was taken in: its founder may be replaced already. */
void succeed_apply(struct node *n);

bool succeed_is_awaited(const struct node *n); /* this worker is not led to the new master yet */
bool succeed_is_busy(const struct node *n);    /* it restores, or is being led there */
bool succeed_is_restoring(const struct node *n);
uint64_t succeed_master_seen_ms(const struct node *n);

/* ---- sides.c. The hosts that restore a cluster, and those that they cannot see. */

extern const struct part part_sides;
void sides_load(struct node *n, const struct stored *s);

/* The hosts of the cluster have a vote on a restore, except for its only master. */
bool sides_has_vote(const struct node *n, const struct member *m);
struct sides_votes {
    size_t all, needed;
    size_t seen; /* this host included */
};
struct sides_votes sides_count_votes(const struct node *n);

/* The names of the cluster's hosts that this host cannot see, with commas. */
void sides_name_unseen(const struct node *n, char *out, size_t room);
void sides_advise(const struct node *n, struct restore_advice *out);

#endif
