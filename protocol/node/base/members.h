/* Who is known. */
#ifndef KPEER_NODE_MEMBERS_H
#define KPEER_NODE_MEMBERS_H

#include "protocol/formation/formation.h"
#include "protocol/formation/statement.h"
#include "protocol/node/base/rpc.h"

#define MEMBERS_MAX 1024
#define SMALL_GROUP 16 /* up to this many members everybody is told directly, and kept connected with */
#define CLOSE_GROUP 5  /* up to this many members everybody listens to everybody, at each beat */
#define FORMATION_GAP_MS                                                                                     \
    40 /* in a larger group, of 32, formation runs so often; in proportion for others                        \
        */

/* What formation needs of a profile: see node_profile_taken. */
struct outline {
    bool presentable; /* would be in a set proposed now, if alive */
    bool able;
    bool hopeful;
    bool awaited;
    uint32_t rank;
    uint32_t expect;
};

struct member {
    /* What a step looks at in every member comes first and close together, so that many are looked at fast.
     */
    struct peer_id id;
    enum member_state state; /* changed by node_set_state alone */
    bool self;
    bool keyed; /* sign_pk known */
    bool heard; /* in this run */
    bool linked;
    bool kept; /* its link is always to be connected */
    bool has_profile;
    bool is_adopted; /* by its latest beacon; unlike a capability, this outlasts its restart */
    bool is_too_old; /* likewise: it lacks CAPABILITIES_REQUIRED */
    bool evicted;
    bool forgotten;       /* … since it is gone for good: nobody wants to hear of it */
    bool has_node_again;  /* evicted, and the acting master's health check has found a Node of its name */
    bool entitled;        /* it was a member when we took the newest key: may still speak under an open one */
    uint32_t key_epoch;   /* of the newest key that it has, as far as known */
    uint32_t heard_epoch; /* that its last beacon was under */
    struct outline outline;
    uint64_t heard_ms;
    uint64_t since_ms; /* its silence counts from here: since then, or later where we gave it time */
    uint32_t next_ms;  /* it said then that it will be heard by all after so long … */
    uint32_t every_ms; /* … and by us, to whom its pulses go; 0: they do not */
    uint32_t sees;     /* so many members, itself included, as its last beacon said */
    bool watched;      /* the one before us on the ring: we are to hear it at each beat */
    bool watches;      /* the one behind us: it gets our pulses */
    uint64_t suspect_ms;
    /* Since it was heard: */
    uint8_t asked;       /* how often it was asked whether it is there */
    bool knocked;        /* its host was asked */
    uint64_t doubted_ms; /* when another said that it is silent or has failed; 0: nobody did */
    uint64_t tried_ms;   /* … and when that was last, also before it was heard */
    bool stopping;       /* it said that its agent stops, maybe to start again */
    uint64_t allowed_ms; /* for our own lateness */
    uint64_t digest;
    uint64_t pulled_ms;
    struct ballot *ballot; /* NULL: not known */

    uint8_t sign_pk[SIGN_PK_BYTES];
    uint8_t box_pk[BOX_PK_BYTES];
    uint64_t boot;
    uint64_t instance;
    uint64_t claim;           /* to its identity, as it says */
    uint64_t hello_counter;   /* of its last beacon … */
    uint64_t pulse_counter;   /* … and pulse */
    uint64_t message_counter; /* highest seen of this instance */
    uint64_t message_window;  /* bit i: message_counter - i was seen */
    uint64_t discovered_ms;
    char name[STEP_NAME_BYTES]; /* as its profile has it, its beacons until then; empty: not told yet */
    char address[STEP_ADDRESS_BYTES];
    uint16_t port;
    uint64_t handed_ms;       /* when it was last handed the newest key; 0: never */
    uint64_t surveyed_ms;     /* when it had us try the others last; 0: never */
    uint64_t verified_ms;     /* when the last test pod for it was begun; 0: never */
    uint64_t record_given_ms; /* our record, to one that has another; 0: never */
    int64_t clock_offset_ms;
    uint64_t profile_boot;  /* the start in which it was told */
    struct profile profile; /* whoever writes to it calls node_profile_taken */
    uint64_t phase_since_ms;
    char reached[STEP_ADDRESS_BYTES];    /* on the master: its probe pod, which has answered */
    uint64_t backup_s;                   /* the newest backup that it keeps a copy of: when that was made */
    bool further;                        /* this start of it has sent MSG_FURTHER */
    uint64_t compared_ms;                /* when it was last asked for them */
    uint64_t masters_row;                /* how far its lists of masters go, as it said */
    struct master_ballot *master_ballot; /* NULL: not known */
    uint8_t masters_wanted;              /* as it is configured; 0: it is not, or not told */
    bool is_unlisted;                    /* its promotion has begun, and it is not a master yet */
    bool lacks_plane;                    /* it has given up its control plane: see masters_has_resigned */
    uint64_t wish_boot;                  /* the start in which it told that */
    bool is_outlived;                    /* the cluster has kept running without it: see sides.c */
    uint8_t contrary_looks;              /* checks in a row whose result differed from `is_outlived` */
    uint64_t agreed_to;                  /* the number of our last request for a restore that it agreed to */
    uint64_t etcd_up_ms;     /* when its etcd was last found healthy while its agent was silent … */
    uint64_t etcd_down_ms;   /* … or not */
    uint8_t master_failures; /* how often it could not be made one */

    /* The parts' own state for this member. */
    struct job *job;
    struct plan_copy *plan;
    struct apps_part *apps;
    struct volumes_part *volumes;
};

/* for ([const] EACH_MEMBER(m, n)) */
#define EACH_MEMBER(m, n)                                                                                    \
    struct member *const *m##_at = (const void *)(n)->member, *(m);                                          \
    m##_at != (const void *)((n)->member + (n)->member_count) && ((m) = *m##_at, true);                      \
    m##_at++

static inline bool state_lives(enum member_state state)
{
    return state == STATE_ALIVE || state == STATE_SUSPECT;
}

static inline bool node_lives(const struct member *m)
{
    return state_lives(m->state);
}

static inline bool net_reachable(const struct member *m)
{
    return !m->self && m->linked && (m->state == STATE_ALIVE || m->state == STATE_SUSPECT);
}

/*
 * What an agent can do. A beacon cannot get another field, so an agent announces these as the top bits of its
 * beacon counter.
 */
enum capability {
    STATES_SETTINGS = 1 << 7, /* set while it runs, with its first STATEMENT_SETTINGS */
    IS_ADOPTED = 1 << 10,     /* its Node was there before kpeer */
    IS_INVITED = 1 << 12,     /* it got the group's key with an invitation code */
    /* Bits 0 to 6, 8, 9 and 11, which every agent since 0.8.0 announces. 0.8.0 still tests each of them. */
    CAPABILITIES_REQUIRED = 0xb7f,
};
#define CAPABILITY_SHIFT 40

/* A beacon of its latest known start has arrived. Until then member_can is false. */
static inline bool member_has_announced(const struct member *m)
{
    return m->self || m->hello_counter != 0;
}

static inline bool member_can(const struct member *m, enum capability capability)
{
    return (m->hello_counter >> CAPABILITY_SHIFT & capability) == capability;
}

uint64_t node_random(struct node *n);
void node_random_bytes(struct node *n, uint8_t *out, size_t bytes);
struct member *node_member(const struct node *n, const struct peer_id *id);
/* Finds or makes; NULL when there is no room or memory. */
struct member *node_member_add(struct node *n, const struct peer_id *id);
const char *node_name_of(struct node *n, const struct peer_id *id);
void node_set_state(struct node *n, struct member *m, enum member_state state);
/* Draws from a new profile what formation needs of it. */
void node_profile_taken(struct node *n, struct member *m);
/* Its profile names the cluster of this host. */
bool node_has_joined(const struct node *n, const struct member *m);
/* … and it has neither left nor been evicted. */
bool node_in_cluster(const struct node *n, const struct member *m);
/* Describes a member that is too old, and the cure. Returns KPEER_EVERSION. */
int node_refuse_too_old(const struct node *n, const struct member *m, struct err *err);
/* A pause of `ms` in a group of 32, in proportion for others: the more there are the more each one hears. */
uint64_t node_pause_ms(const struct node *n, uint64_t ms);
const char *node_kubernetes_version(const struct node *n);
/* False for what an earlier start of a peer said. A later start makes what the earlier one said count no
 * more. */
bool net_of_this_start(struct member *m, uint64_t boot, uint64_t instance);

bool serve_may_be_console(const struct node *n, const struct member *m);

#endif
