/* The private state of protocol/node/joining. */
#ifndef KPEER_NODE_JOINING_STATE_H
#define KPEER_NODE_JOINING_STATE_H

#include "protocol/node/base/state.h"
#include "protocol/node/joining/joining.h"
#include "protocol/node/joining/work.h"
#include "protocol/trust/ticket.h"

struct pod_network {
    enum step_network seen; /* on this host's Node */
    uint64_t listen_ms;     /* until then the group may say that this host's CNI files are to stay */
    bool unanswered;        /* a living member has not answered `cni: none` yet */
    bool is_promised;       /* see network_promise */
};

struct clones {
    struct home home;
    bool copy_cleaned;   /* what its former identity left here was taken away in this run */
    uint32_t outbids;    /* how often others said that they hear a later start of us … */
    uint32_t met;        /* … and how often another host with our identity was heard */
    uint32_t twin_signs; /* how often in a row others heard a later start of us … */
    uint64_t twin_ms;    /* … and when that was last */
};

enum preflight { PREFLIGHT_UNKNOWN = 0, PREFLIGHT_GREEN, PREFLIGHT_RED };

/* What this host has done and does. The first three are durable. */
struct work {
    char founding[STEP_ID_BYTES];  /* cluster id of an init that was begun here; empty: none */
    bool proposed;                 /* its record was proposed: others may have accepted it */
    char joined[STEP_ID_BYTES];    /* cluster that this host is part of */
    bool is_adopted;               /* durable: see adoption.c */
    bool leave_releases;           /* durable: the leave keeps the Node */
    const char *adoption_obstacle; /* why it cannot join; NULL: none */
    bool awaits_adoption;          /* see adoption_is_awaited */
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
    char rival[STEP_DETAIL_BYTES]; /* another machine has an address of this host, as it was seen; empty: none
                                    */
    char rival_hint[ERR_HINT_BYTES]; /* … and what to do */
    /* The configured interface, and another one that has this member's address; empty: no other one has it.
     */
    char old_interface[STEP_INTERFACE_BYTES], new_interface[STEP_INTERFACE_BYTES];
    char shut[STEP_DETAIL_BYTES];   /* a chain of the firewall that keeps beacons out, as it was seen; empty:
                                       none */
    char shut_hint[ERR_HINT_BYTES]; /* … and the commands that open it */
    uint64_t alone_ms;              /* look again then, if nobody is heard */
    enum preflight preflight;
    enum step_role preflight_role;
    enum step_kind refused_kind; /* the step that a red check has last refused */
    bool old_look;               /* the user may have mended this host since the preflight under way began */
    bool master_red;             /* fit as a worker only … */
    char unfit[ERR_TEXT_BYTES];  /* … for this reason */
    char unfit_hint[ERR_HINT_BYTES]; /* … with this cure */
    uint64_t master_ms;              /* … and looked at again then, unless there is a cluster */
    bool prepared;
    enum step_role prepared_role; /* whose images the last STEP_PREPARE was for */
    uint64_t prepared_ms;         /* when it, or STEP_PREPARE_REST, has ended */
    bool lacks_images;            /* STEP_PREPARE has left some to STEP_PREPARE_REST … */
    uint32_t rest_step; /* … which runs beside the main step until the control plane is up; 0: it does not */
    char ca_hash[STEP_HASH_BYTES];
    bool inited;
    bool applied;
    bool need_reset;
    bool proved;
    char step_address[STEP_ADDRESS_BYTES];   /* of ours, that the main step under way goes by */
    char plane_address[STEP_ADDRESS_BYTES];  /* of ours, that the last init was for */
    char proven_address[STEP_ADDRESS_BYTES]; /* of ours, that the last proof was asked for */
    uint32_t proof_start;                    /* … and the master's start in which it was */
    char missing[STEP_DETAIL_BYTES];         /* what the main step under way said last */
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
    uint64_t step_since_ms;            /* when the main step began … */
    uint64_t moved_ms;                 /* … and when it told something new */
    char step_line[STEP_DETAIL_BYTES]; /* the last that it told */
    uint64_t able_ms;                  /* would not found before */
    uint32_t fence_step;               /* see fence.c; 0: none runs */
    uint64_t fence_ms;                 /* when it is due; UINT64_MAX: not in this run */
    enum leave_stage leaving;
    bool leave_force;
    uint64_t leave_request;
    uint64_t leave_nonce;
    uint64_t leave_until_ms;
    enum phase phase;
    uint64_t phase_since_ms;
    char error[ERR_TEXT_BYTES];
    char hint[ERR_HINT_BYTES];
    uint32_t group_digest; /* a host with another facts.config_digest does not create the cluster */
    char blocked[256];     /* what the group's check found */
    char blocked_hint[ERR_HINT_BYTES], blocked_check[16];
    size_t blocked_count; /* whom that concerns */
    struct peer_id blocked_host[STATUS_HOSTS_MAX];

    uint8_t profile_told[STATEMENT_PAYLOAD_MAX];
    size_t profile_told_bytes;
    struct formation_peer peers[MEMBERS_MAX]; /* formation's input, refreshed in place */
};

/* ---- work.c ---- */

#define WORK_API_PORT       6443  /* of the API server: kubeadm's own default */
#define WORK_RECHECK_MS     30000 /* what was refused is looked at again, since the user may be mending it */
#define WORK_TICKET_WAIT_MS 60000 /* then ask again: the control plane may have lost the request */
/* Brings our own profile up to date in what hangs on the work; true if that changed it. */
bool work_put_profile(struct node *n, const struct node_status *own, struct profile *p);

/* ---- work_step.c ---- */

void work_new_cluster_id(struct node *n);

/* ---- adoption.c ---- */

void adoption_start(struct node *n);
/* On a new host. True: the group has an adopted member, so this host creates no cluster; `fault` says so. */
bool adoption_is_awaited(const struct node *n, struct check_fault *fault);
/* Whether this adopted host can become the group's master. */
bool adoption_is_able(const struct node *n);
void adoption_tick(struct node *n);
void adoption_show_error(const struct node *n, struct node_status *out);
/* The other members that have joined the cluster, also those that are down. */
size_t adoption_count_others(const struct node *n);
/* True: the group still needs this master, and the request has been answered with that. */
bool adoption_refuses_release(struct node *n, uint64_t request);

/* ---- result.c ---- */

void work_propose(struct node *n);

#define WORK_ATTEMPTS_MAX 3 /* in a row, before this host says failed; it goes on trying, slowly */

void work_drop_other_founding(struct node *n);

/* ---- join.c ---- */

uint32_t work_acting_start(const struct node *n);
void work_ask_ticket(struct node *n);

/* ---- leave.c ---- */

void work_leave_tick(struct node *n);
void work_leave_done(struct node *n);
/* Asks the master to drain and delete our Node. Stored, since it may be gone when the master does not answer.
 */
void work_leave_removal(struct node *n);
/* From here on there is no way back: it is stored, so that a start goes on with it. */
void work_leave_reset(struct node *n);
/* A step of leaving ended. True: it failed, the user was told, and it will be tried again. */
bool work_leave_failed(struct node *n, const struct step_result *r);

/* ---- rename.c. Names and machine-ids that several hosts share. */

/* Which step gives this host something of its own that it shares with another; STEP_NONE: none has to. */
enum step_kind rename_next(const struct node *n);
void rename_new_name(const struct node *n, char out[static STEP_NAME_BYTES]);
void rename_done(struct node *n, enum step_kind kind);
/* What a step saw of this host; its name may have been changed by hand. */
void rename_take_facts(struct node *n, const struct facts *facts);
void rename_tick(struct node *n, bool in_survey);
/* This host is a copy of another one: it may change its name, if the two share it. */
void rename_is_clone(struct node *n);

/* ---- forming_input.c ---- */

/* Whether this host was invited, and sees only other invited hosts. The host that started the group may then
 * have a cluster, or be creating one. */
bool forming_awaits_inviter(const struct node *n);

#endif
