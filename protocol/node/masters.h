/*
 * What the node keeps of its cluster's masters where there may be several.
 *
 *   masters.c         which members are masters, and who of them acts for the cluster
 *   masters_list.c    queries about them
 *   masters_plan.c    what that one does so that there are as many as are wanted
 *   masters_order.c   a worker that becomes a master
 *   masters_errand.c  what the acting master does for users: the number of masters, a key, an eviction, a
 * backup masters_move.c    a master that has a new address masters_way.c     by which master this host
 * reaches the API masters_word.c    why there are fewer than are wanted
 */
#ifndef KPEER_NODE_MASTERS_H
#define KPEER_NODE_MASTERS_H

#include "protocol/formation/acting.h"
#include "protocol/formation/statement.h"
#include "protocol/node/part.h"
#include "protocol/node/rpc.h"
#include "protocol/wire/planes.h"

#define MASTERS_FINAL "the limit of changes of the masters is reached"

/* What this host can tell its users: masters_word.c. */
struct masters_word {
    uint64_t number; /* of the question to the master that acts */
    uint64_t again_ms;
    struct rpc_reply news; /* its answer: why there are fewer masters than are wanted */
};

/* This master has a new address: masters_move.c. */
struct masters_move {
    char restarted_at[STEP_ADDRESS_BYTES]; /* its control plane, in this run */
    uint8_t planes[PLANES_BYTES];          /* the living masters, as the last STEP_ETCD_REJOIN got them */
    size_t planes_bytes;
};

/* Which members are masters, and who of them acts: masters.c. */
struct masters {
    struct master_base base;
    struct master_list list; /* the newest that was decided; number 0: one master, as ever */
    uint8_t *proof;          /* of it; NULL: it is the first */
    size_t proof_bytes;
    struct acting acting;
    enum plane_state {
        PLANE_FOUNDED = 0,
        PLANE_MADE,
        PLANE_GONE
    } plane;                           /* what this host has of one; durable */
    char plane_at[STEP_ADDRESS_BYTES]; /* where, or where a worker has moved; durable; empty: not moved */
    uint8_t told_wanted;               /* what others were told: how many are configured here */
    struct masters_move move;
    struct masters_word word;
    uint32_t demote_failures; /* in a row … */
    char demote_error[200];   /* … and the last one */
};

/* What the one that acts does about the number of masters: masters_plan.c. */
struct plan {
    uint64_t acts_ms; /* since when this host acts; 0: it does not */
    uint64_t look_ms;
    struct rpc order;   /* under way … */
    struct peer_id who; /* … to this member */
    uint64_t asked_ms, heard_ms;
    uint64_t retry_ms;    /* make nobody a master before */
    uint32_t failures;    /* in a row */
    char error[200];      /* of the last one */
    char said[120];       /* by who becomes a master, how it goes */
    bool backed_up;       /* a backup was asked for, to make one from */
    uint64_t stuck_ms;    /* since when etcd has no majority, where this host is the only master; 0: it has */
    uint32_t step;        /* that looks after etcd's members; 0: none runs */
    uint32_t check_step;  /* that checks the etcd of a silent master; 0: none runs */
    uint64_t spare_ms;    /* since when a worker could replace a master; 0: none can */
    bool tidy;            /* one is due … */
    char tidy_error[160]; /* of the last attempt; empty: it worked */
    uint64_t tidy_ms;     /* … no earlier than this */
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

/* The last thing that this host did, as the one that acts, for a user of another member: masters_errand.c. */
struct masters_errand {
    uint64_t number; /* 0: none */
    enum rpc_kind kind;
    struct peer_id asker;
    uint64_t begun_ms;
    struct rpc_reply news;
};

/* This host is made a master, or is none any more. */
struct masters_task {
    struct rpc order;
    struct peer_id asker;
    uint64_t ordered_ms; /* when the order came last */
    bool copies;         /* it waits for its copy of the backup that the order names */
    uint32_t step;
    uint32_t list; /* number of the newest list that it was begun by; a later one may end it */
    uint32_t demote_step;
    char address[STEP_ADDRESS_BYTES]; /* of this host when the step began */
    struct rpc_reply news;
    uint64_t stray_ms; /* take the control plane away then; 0: it is on the list, or there is none */
};

extern const struct part part_masters;
extern const struct part part_masters_plan;
extern const struct part part_masters_order;
extern const struct part part_masters_way;
extern const struct part part_masters_errand;
extern const struct part part_masters_word;

/* ---- masters_list.c ---- */

struct acting_input masters_input(const struct node *n);
/* How far the lists go: the succession they follow from, and the number of the newest. */
uint64_t masters_row(const struct node *n);
bool masters_has(const struct node *n, const struct peer_id *id);
bool masters_ever_had(const struct node *n, const struct peer_id *id);
bool node_is_master(const struct node *n); /* this host is one of them */
/* Whether this host may act for the cluster, if it is the one that was elected. */
bool masters_act(const struct node *n, uint64_t now_ms);
/* What this host grants is told apart from what older agents read: they know the founder's word alone. */
bool masters_speak_apart(const struct node *n);
size_t masters_alive(const struct node *n); /* so many of them are heard, this host included */
bool masters_live(const struct node *n);    /* … and that is a majority */
bool masters_want_more(const struct node *n);
/* The only master's etcd counts on hosts that are gone for good. */
bool masters_is_stuck(const struct node *n);
bool node_is_acting(const struct node *n);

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
/* This host has another address than its control plane, and is surely the same host. */
bool masters_plane_moved(const struct node *n);
/* Where this host looks for the API without a rule of masters_way.c. */
void masters_default_address(const struct node *n, char out[static STEP_ADDRESS_BYTES]);

/* ---- masters_plan.c ---- */

void masters_planes(const struct node *n, struct planes *out);
void masters_plan_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply);
/* Why there are fewer masters than are wanted; code 0: more are on their way. For the one that acts. */
void masters_plan_word(const struct node *n, struct rpc_reply *out);

/* ---- masters_move.c ---- */

enum step_kind masters_move_next(const struct node *n); /* STEP_NONE: its control plane need not move */
/* Before any main step runs. `s` may borrow from the node. */
void masters_move_begin(struct node *n, struct step *s);
void masters_move_done(struct node *n, enum step_kind kind);
void masters_move_tick(struct node *n);

/* ---- masters_way.c ---- */

bool masters_way_is_there(const struct node *n); /* the endpoint leads to a living master, as far as known */
void masters_way_avoid(struct node *n);          /* its API server does not answer: another one is taken */

/* ---- masters_word.c ---- */

void masters_word_serve(struct node *n, struct member *m, const struct rpc *rpc);
void masters_word_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply);
void masters_show(const struct node *n, struct node_status *out);

/* ---- masters_order.c ---- */

void masters_serve_promote(struct node *n, struct member *m, const struct rpc *rpc);

/* ---- masters_errand.c ---- */

void masters_request(struct node *n, uint64_t request, uint32_t wanted);
void masters_serve_wanted(struct node *n, struct member *m, const struct rpc *rpc);
void masters_errand_serve(struct node *n, struct member *m, const struct rpc *rpc);

#endif
