/* What all parts of the core share. Their own state is behind pointers to types that only they know. */
#ifndef KPEER_NODE_STATE_H
#define KPEER_NODE_STATE_H

#include "protocol/formation/formation.h"
#include "protocol/formation/gossip.h"
#include "protocol/formation/succession.h"
#include "protocol/node/base/cluster.h"
#include "protocol/node/base/further.h"
#include "protocol/node/base/members.h"
#include "protocol/node/base/out.h"
#include "protocol/node/base/send.h"
#include "protocol/node/base/store.h"
#include "protocol/trust/keyring.h"

#define RUNNING_MAX 48
#define MIN(a, b)   (((a) < (b)) ? (a) : (b))
#define MAX(a, b)   (((a) > (b)) ? (a) : (b))

enum drop {
    DROP_FOREIGN,
    DROP_MALFORMED,
    DROP_FORGED,
    DROP_REPLAYED,
    DROP_UNKNOWN,
    DROP_STALE,
    DROP_STATE,
    DROP_LIMIT
};

struct running {
    uint32_t id; /* 0: free */
    enum step_kind kind;
    enum task_kind task;
    const struct part *by; /* who began it, and is told how it goes */
    struct peer_id subject;
    uint64_t started_ms;
    uint64_t request;
};

struct node {
    struct node_config cfg;
    /* The base reaches the parts only through these. */
    const struct part *const *parts;
    size_t part_count;
    const struct rpc_method *methods;
    struct member *(*new_member)(void);

    /* Identity. */
    const struct identity *me;
    uint8_t group_id[GROUP_ID_BYTES];
    uint64_t instance;
    uint64_t boot;
    bool started;
    bool stopped;
    char address[STEP_ADDRESS_BYTES];
    char interface[STEP_INTERFACE_BYTES];
    char lost_address[STEP_ADDRESS_BYTES]; /* the last one, while there is none */
    char lost_interface[STEP_INTERFACE_BYTES];
    struct facts facts;
    struct host_nets nets;
    struct keyring ring;
    bool evicted;

    /* Time and randomness. */
    uint64_t start_ms;
    int64_t start_wall_ms;
    uint64_t now_ms;
    int64_t wall_ms;
    uint8_t rng_key[32]; /* in guarded memory with the rest of the node */
    uint64_t rng_count;
    bool hears; /* this step is about what another says, or the time */

    /* Members. */
    struct member *member[MEMBERS_MAX]; /* ascending by id; ourselves included */
    size_t member_count;
    struct member *self;       /* among them */
    uint32_t alive_count;      /* of them, those who are alive or suspect */
    uint32_t expected;         /* the largest number that anybody alive was told to wait for */
    bool formation_stale;      /* something changed that formation looks at */
    bool group_checked;        /* nothing that the group's check looks at has changed since it looked */
    uint64_t members_dirty_ms; /* 0: the snapshot is up to date */

    /* What they have decided. */
    struct formation formation;
    bool committed;
    uint8_t *cluster_blob; /* the committed record, encoded */
    size_t cluster_bytes;
    struct record record;   /* with the version of Kubernetes that the cluster has by now */
    struct record decided;  /* … as it was committed */
    uint64_t record_digest; /* its share of the digest; 0: none */
    struct masters masters;
    struct acting_master acting;
    const struct operation_plan *latest_plan; /* NULL: there has been no operation */
    uint64_t plan_stored_ms;

    /* Sending. */
    struct gossip gossip;
    struct further further;
    uint64_t hello_counter;
    uint64_t message_counter;
    uint32_t statement_count;
    uint64_t beacon_ms;   /* when the next is due */
    uint64_t moved_ms;    /* when something changed that all are to learn of */
    uint64_t answered_ms; /* when somebody last came who is answered by a beacon; 0: nobody did */
    bool answering;       /* the next beacon is an answer */
    uint64_t agreed;      /* every digest that we were told was this one; 0: not so */
    struct gossip_key news[NEWS_MAX];
    size_t news_count;
    uint64_t news_ms;   /* when to pass on what is new; 0: nothing is */
    uint64_t passed_ms; /* when it was done last */
    uint64_t dropped[8];

    /* Steps and actions. */
    struct running running[RUNNING_MAX];
    uint32_t last_step_id;
    struct action *action;
    size_t action_count;
    size_t action_room;
    struct action spare;
    struct {
        void *p;
        size_t n;
    } * owned; /* what the actions point to */
    size_t owned_count;
    size_t owned_room;
    bool no_memory;

    struct alerts *alerts; /* NULL: no member has had a URL to notify */
#define STATE(type, name) struct type *name;
#include "protocol/node/base/parts.def"
#undef STATE
};

#endif
