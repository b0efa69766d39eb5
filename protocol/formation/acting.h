/*
 * Which of several masters acts for the cluster, and how the next list of masters is decided.
 *
 * The members of the newest list vote as formation does: terms, one vote a term, a lease with each vote, and
 * a leader that carries forward what a voter has accepted. What they decide is the list after theirs; then
 * its members vote anew.
 *
 * Two never act at once. Under one list the leases see to that. Across lists it is one rule: whoever knows of
 * a list that was proposed and not yet decided does not act. For a list is decided by a majority that
 * accepted it; a later leader under the old list has a vote of one of them, and so knows; an earlier one has
 * lost its lease, or is the proposer.
 *
 * Under the first list, of one, that one acts, and nobody votes until it proposes another list. A cluster
 * with one master has none of this.
 *
 * `mine` is a promise: stored before it is told. Pure; owned by protocol/node/masters/masters.c.
 */
#ifndef KPEER_ACTING_H
#define KPEER_ACTING_H

#include "protocol/formation/masters.h"

struct master_ballot {
    uint32_t succession; /* which row of lists it is about */
    uint32_t number;     /* … and which list its peer acts under */
    uint64_t term;
    struct peer_id vote;     /* in `term`; zero: none */
    uint64_t accepted_term;  /* 0: nothing was accepted under this list */
    struct master_list next; /* the accepted one */
    uint8_t sig[SIGNATURE_BYTES];
};

struct acting_peer {
    bool alive;
    const uint8_t *sign_pk;             /* NULL: not known */
    const struct master_ballot *ballot; /* NULL: not known; ignored for ourselves */
};

struct acting_input {
    uint64_t now_ms;
    uint64_t lease_ms;
    const struct identity *me;
    const struct master_base *base;
    const struct master_list *list;       /* the newest that was decided */
    struct acting_peer peer[MASTERS_MAX]; /* in its order */
};

/* What a tick changed; several may be set. */
enum acting_change {
    ACTING_PROMISED = 1 << 0, /* `mine` changed: store it, then tell it */
    ACTING_ELECTED = 1 << 1,
    ACTING_LOST = 1 << 2,      /* our lease is over, or another was elected */
    ACTING_ASK_LEASE = 1 << 3, /* ask every member of the list for the round `round` */
};

#define ACTING_ROUNDS 8

struct acting {
    struct master_ballot mine; /* durable */
    struct peer_id granted_to; /* whose lease we granted */
    uint64_t grant_until_ms;
    bool standing;
    bool leading;
    uint64_t since_ms; /* under this list */
    uint64_t stand_ms;
    uint64_t not_before_ms; /* do not stand before */
    uint64_t lease_until_ms;
    uint64_t round;
    uint64_t round_sent_ms[ACTING_ROUNDS];
    uint64_t granted[MASTERS_MAX]; /* the newest round that each member of the list granted */
    uint64_t ask_ms;
};

/* Starts from what was stored in `mine`, honouring a lease that may still run. */
void acting_start(struct acting *a, const struct identity *me, uint64_t now_ms, uint64_t lease_ms);

/* Another list holds from now on. */
void acting_move(struct acting *a, const struct master_base *base, const struct master_list *l,
                 uint64_t now_ms, uint64_t lease_ms);

/* Nothing for those who are no members of the list. Returns enum acting_change bits. */
uint32_t acting_tick(struct acting *a, const struct acting_input *in);
uint64_t acting_wake(const struct acting *a, const struct acting_input *in);

/* Whether this host may act for the cluster now. */
bool acting_acts(const struct acting *a, const struct acting_input *in);

/* The one that acts proposes the next list by accepting it. KPEER_ESTATE: it does not act, or another
 * proposal is under way. After success `mine` must be stored and told. */
int acting_propose(struct acting *a, const struct acting_input *in, const struct master_list *next);

/* A leader asks to renew its lease; true: granted, answer it. */
bool acting_lease_asked(struct acting *a, const struct peer_id *from, uint32_t number, uint64_t term,
                        uint64_t now_ms, uint64_t lease_ms);
void acting_lease_granted(struct acting *a, const struct master_list *l, const struct peer_id *from,
                          uint32_t number, uint64_t term, uint64_t round, uint64_t lease_ms);

/* What anybody sees who hears the ballots, a master or not. For both, `mine` is among the peers' ballots. */
const struct peer_id *acting_leader(const struct acting_input *in); /* NULL: nobody is elected */
bool acting_decided(const struct acting_input *in, struct master_change *out);

extern const struct schema master_ballot_schema;

#endif
