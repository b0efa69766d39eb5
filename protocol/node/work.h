/*
 * What this host does next.
 *
 *   work.c    the ordered steps from inspection to ready
 *   result.c  what the outcome of a step changes; founding
 *   join.c    asking for a ticket, opening and using it
 *   leave.c   leaving
 */
#ifndef KPEER_NODE_WORK_H
#define KPEER_NODE_WORK_H

#include "protocol/check/check.h"
#include "protocol/formation/statement.h"
#include "protocol/node/node.h"
#include "protocol/node/part.h"
#include "protocol/trust/ticket.h"

enum preflight { PREFLIGHT_UNKNOWN = 0, PREFLIGHT_GREEN, PREFLIGHT_RED };

enum leave_stage { LEAVE_NONE = 0, LEAVE_REMOVAL, LEAVE_RESET, LEAVE_UNDO, LEAVE_DONE };

/* What this host has done and does. The first three are durable. */
struct work {
    char founding[STEP_ID_BYTES]; /* cluster id of an init that was begun here; empty: none */
    bool proposed;                /* its record was proposed: others may have accepted it */
    char joined[STEP_ID_BYTES];   /* cluster that this host is part of */
    bool have_facts;
    bool rename_once;                 /* the user asked for it */
    bool stale_facts;                 /* they are to be read anew */
    unsigned renames;                 /* in this run */
    char first_name[STEP_NAME_BYTES]; /* before them */
    char new_name[STEP_NAME_BYTES];   /* that the step under way gives */
    unsigned chosen_minor;            /* of Kubernetes, that the last fix was for; 0: none was */
    uint64_t chosen_ms;
    char hostname[STEP_NAME_BYTES]; /* as it was when we last looked */
    unsigned new_ids;               /* machine-ids that were made in this run … */
    uint64_t new_id_ms;             /* … and no other one before */
    uint8_t rehearsed_id[FACTS_ID_BYTES];
    uint64_t look_ms; /* look again then whether the user changed what is shared */
    bool unique;      /* name and machine-id were found to be so, and no member has changed since */
    bool fixed;       /* what could be mended was, since the last look that was red */
    char rival[160];  /* another machine has an address of this host, as it was seen; empty: none */
    char rival_hint[ERR_HINT_BYTES]; /* … and what to do */
    char shut[160]; /* a chain of the firewall that keeps beacons out, as it was seen; empty: none */
    char shut_hint[ERR_HINT_BYTES]; /* … and the commands that open it */
    struct peer_id unadmitted;      /* on the master: the host for which a step last failed; zero: none … */
    struct finding admission_error; /* … and that step with its error */
    uint64_t alone_ms;              /* look again then, if nobody is heard */
    enum preflight preflight;
    enum step_role preflight_role;
    bool old_look;      /* the user may have mended this host since the preflight under way began */
    bool master_red;    /* fit as a worker only … */
    char unfit[160];    /* … for this reason */
    uint64_t master_ms; /* … and looked at again then, unless there is a cluster */
    bool prepared;
    char ca_hash[STEP_HASH_BYTES];
    bool inited;
    bool applied;
    bool need_reset;
    bool proved;
    char step_address[STEP_ADDRESS_BYTES];   /* of ours, that the main step under way goes by */
    char plane_address[STEP_ADDRESS_BYTES];  /* of ours, that the last init was for */
    char proven_address[STEP_ADDRESS_BYTES]; /* of ours, that the last proof was asked for */
    uint32_t proof_start;                    /* … and the master's start in which it was */
    char missing[160];                       /* what the main step under way said last */
    char pod_address[STEP_ADDRESS_BYTES];
    char reached[STEP_ADDRESS_BYTES];
    bool ready_told;
    bool have_ticket;
    struct ticket ticket; /* secret inside */
    uint64_t ticket_nonce;
    uint32_t ticket_start; /* of the master's, that was asked */
    uint64_t ticket_asked_ms;
    uint64_t ticket_used_nonce;
    uint32_t main_step; /* 0: none */
    enum step_kind main_kind;
    uint64_t retry_ms;          /* run no main step before */
    uint64_t reset_ms;          /* reset nothing before */
    uint32_t failures;          /* in a row */
    enum step_kind failed_kind; /* the furthest that failed, and was not come past since */
    enum step_kind told_kind;   /* what `error` is of … */
    int told_code;              /* … and its code */
    uint64_t told_ms;
    uint64_t step_since_ms; /* when the main step began … */
    uint64_t moved_ms;      /* … and when it told something new */
    char step_line[160];    /* the last that it told */
    uint64_t able_ms;       /* would not found before */
    enum leave_stage leaving;
    bool leave_force;
    uint64_t leave_request;
    uint64_t leave_nonce;
    uint64_t leave_until_ms;
    enum phase phase;
    uint64_t phase_since_ms;
    char error[256];
    char hint[ERR_HINT_BYTES];
    uint32_t group_digest; /* a host with another facts.config_digest does not create the cluster */
    char blocked[256];     /* what the group's check found */
    char blocked_hint[ERR_HINT_BYTES];
    size_t blocked_count; /* whom that concerns */
    struct peer_id blocked_host[STATUS_HOSTS_MAX];
    char moved_to[STEP_ADDRESS_BYTES]; /* where the Node of this host was last led in this run */
};

extern const struct part part_work;

/* ---- work.c ---- */

#define WORK_RECHECK_MS     30000 /* what was refused is looked at again, since the user may be mending it */
#define WORK_TICKET_WAIT_MS 60000 /* then ask again: the control plane may have lost the request */
void work_start(struct node *n);
void work_tick(struct node *n);
void work_retry(struct node *n);
/* A host that is no Node yet has other settings. No main step may be running. */
void work_prepare_again(struct node *n);
/* Brings our own profile up to date in what hangs on the work; true if that changed it. */
bool work_put_profile(struct node *n, struct profile *p);
bool work_able(const struct node *n);
/* Which step this host would run now; the order of things as data. */
enum step_kind work_next(const struct node *n);

/* ---- work_step.c ---- */

/* A step about this host, with whatever its kind carries of the host's name and address and of the cluster.
 */
struct step work_step(const struct node *n, enum step_kind kind);

/* Where this host's API server answers, or would. */
void work_endpoint(const struct node *n, char out[static STEP_ADDRESS_BYTES + 8]);

/* ---- result.c ---- */

void work_propose(struct node *n);

#define WORK_ATTEMPTS_MAX 3 /* in a row, before this host says failed; it goes on trying, slowly */

/* Whether something here goes wrong again and again: the phase tells. */
static inline bool work_failed(const struct work *w)
{
    return w->preflight == PREFLIGHT_RED || (w->told_kind != STEP_NONE && w->failures >= WORK_ATTEMPTS_MAX);
}

/* The group has its cluster: what failed here in founding one does not matter any more. */
void work_founding_over(struct node *n);
void work_lease_lost(struct node *n);
void work_address_changed(struct node *n);
void work_drop_other_founding(struct node *n);
void work_result(struct node *n, const struct running *run, const struct step_result *r);

/* ---- join.c ---- */

uint32_t work_acting_start(const struct node *n);
void work_ask_ticket(struct node *n);
/* Notes what the check of the group has found, and reports it unless it is `green`. False: it is no news. */
bool work_block(struct node *n, const struct check_fault *fault, bool green);
void work_grant(struct node *n, const struct grant *g);
void work_use_ticket(struct node *n, struct step *s);

/* ---- leave.c ---- */

void work_leave(struct node *n, const struct node_event *ev);
/* What to do on the only master in place of leaving. */
void work_leave_hint(const struct node *n, char hint[static ERR_HINT_BYTES]);
void work_leave_tick(struct node *n);
void work_leave_done(struct node *n);
/* Asks the master to drain and delete our Node. Stored, since it may be gone when the master does not answer.
 */
void work_leave_removal(struct node *n);
/* From here on there is no way back: it is stored, so that a start goes on with it. */
void work_leave_reset(struct node *n);
/* A step of leaving ended. True: it failed, the user was told, and it will be tried again. */
bool work_leave_failed(struct node *n, const struct step_result *r);

#endif
