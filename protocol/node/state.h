/*
 * The inside of struct node, shared by the files of this folder and the tests. Each part has a header of its
 * own, with its structure and its functions; here is what all of them share.
 */
#ifndef KPEER_NODE_STATE_H
#define KPEER_NODE_STATE_H

#include "protocol/formation/formation.h"
#include "protocol/formation/gossip.h"
#include "protocol/formation/succession.h"
#include "protocol/node/alerts.h"
#include "protocol/node/alive.h"
#include "protocol/node/apps.h"
#include "protocol/node/backup.h"
#include "protocol/node/failover.h"
#include "protocol/node/floating.h"
#include "protocol/node/former.h"
#include "protocol/node/forming.h"
#include "protocol/node/forward.h"
#include "protocol/node/further.h"
#include "protocol/node/health.h"
#include "protocol/node/hello.h"
#include "protocol/node/home.h"
#include "protocol/node/images.h"
#include "protocol/node/key.h"
#include "protocol/node/links.h"
#include "protocol/node/masters.h"
#include "protocol/node/members.h"
#include "protocol/node/net.h"
#include "protocol/node/network.h"
#include "protocol/node/node.h"
#include "protocol/node/operation.h"
#include "protocol/node/out.h"
#include "protocol/node/part.h"
#include "protocol/node/pulse.h"
#include "protocol/node/recheck.h"
#include "protocol/node/rename.h"
#include "protocol/node/repository.h"
#include "protocol/node/send.h"
#include "protocol/node/serve.h"
#include "protocol/node/settings.h"
#include "protocol/node/status.h"
#include "protocol/node/store.h"
#include "protocol/node/succeed.h"
#include "protocol/node/survey.h"
#include "protocol/node/unseal.h"
#include "protocol/node/upkeep.h"
#include "protocol/node/verify.h"
#include "protocol/node/volumes.h"
#include "protocol/node/version.h"
#include "protocol/node/work.h"

#define RUNNING_MAX 48

struct running {
    uint32_t id; /* 0: free */
    enum step_kind kind;
    const struct part *by; /* who began it, and is told how it goes */
    struct peer_id subject;
    uint64_t started_ms;
    uint64_t request;
};

struct node {
    struct node_config cfg;
    /* The base reaches the features only through these tables. */
    const struct part *const *parts;
    size_t part_count;
    const struct rpc_method *methods;
    const struct identity *me;
    struct keys keys;
    uint8_t group_id[GROUP_ID_BYTES];
    uint8_t rng_key[32]; /* in guarded memory with the rest of the node */
    uint64_t rng_count;
    uint64_t instance;
    uint64_t boot;
    bool started;
    bool stopped;
    uint64_t start_ms;
    int64_t start_wall_ms;
    uint64_t now_ms;
    int64_t wall_ms;

    char address[STEP_ADDRESS_BYTES];
    char interface[STEP_INTERFACE_BYTES];
    char lost_address[STEP_ADDRESS_BYTES]; /* the last one, while there is none */
    char lost_interface[STEP_INTERFACE_BYTES];
    struct facts facts;
    struct host_nets nets;
    struct home home;
    bool copy_cleaned;   /* what its former identity left here was taken away in this run */
    uint32_t outbids;    /* how often others said that they hear a later start of us … */
    uint32_t met;        /* … and how often another host with our identity was heard */
    uint32_t twin_signs; /* how often in a row others heard a later start of us … */
    uint64_t twin_ms;    /* … and when that was last */

    struct member *member[MEMBERS_MAX]; /* ascending by id; ourselves included */
    size_t member_count;
    struct member *self;    /* among them */
    uint64_t alive_ms;      /* none of them becomes suspect or failed before; 0: look */
    uint32_t alive_count;   /* of them, those who are alive or suspect */
    uint64_t wake_ms;       /* when the next step was due at the latest; 0: before the first */
    uint64_t late_ms;       /* how much later it came lately … */
    uint64_t late_until_ms; /* … which is remembered so long */
    uint64_t missed_ms;     /* when somebody was last found silent or failed, and others were told so */
    uint64_t lost_ms;       /* when somebody was last found failed; 0: never */
    uint64_t moved_ms;      /* when something changed that all are to learn of */
    uint64_t pulse_ms;      /* when the one that watches us is to be told that we are there */
    uint64_t cleared_ms;    /* when we last said that we are there although somebody doubts it */
    struct gossip gossip;
    struct further further;
    struct pod_network network;
    struct settings settings;
    struct masters masters;
    struct plan plan;
    struct way way;
    struct masters_task masters_task;
    struct masters_errand masters_errand;
    struct formation formation;
    uint64_t keep_since_ms;
    uint64_t keep_ms;      /* when net_keep is to look, since somebody came or went; 0: no need */
    bool keep_alone;       /* … who does so alone, as far as seen */
    uint64_t kept_ms;      /* when it looked last */
    bool formation_stale;  /* something changed that formation looks at … */
    uint64_t formation_ms; /* … and when to run it anyway */
    uint64_t formed_ms;    /* when it ran last … */
    uint32_t formed_count; /* … and the number of our statements after that */
    bool is_news;          /* this step is about a beacon, a pulse, a pull or a push */
    bool hears;            /* this step is about what another says, or the time */
    struct ballot told;    /* room to read one */
    uint32_t expected;     /* the largest number that anybody alive was told to wait for */
    bool was_able;         /* to found, when formation ran last */
    bool group_checked;    /* nothing that the group's check looks at has changed since it looked */
    struct formation_peer peers[MEMBERS_MAX]; /* formation's input, refreshed in place */
    uint8_t *cluster_blob;                    /* the committed record, encoded */
    size_t cluster_bytes;
    struct acting_master acting;
    struct record record;   /* with the version of Kubernetes that the cluster has by now */
    struct record decided;  /* … as it was committed */
    uint64_t record_digest; /* its share of the digest; 0: none */
    bool committed;
    bool was_committed;   /* before this step */
    uint64_t conflict_ms; /* last told */
    struct record other;  /* of a second cluster in the group, as its majority signed it */

    struct work work;
    struct running running[RUNNING_MAX];
    uint32_t last_step_id;
    struct rpc_call pending[PENDING_MAX]; /* forwarded to the acting master */
    struct verify verify;
    struct upkeep upkeep;
    struct apps apps;
    struct failover failover;
    struct floating floating;
    struct volumes volumes;
    struct images images;
    struct disk_usage disk;
    struct health health;
    struct recheck recheck;
    struct recorder recorder;
    struct alerts *alerts; /* NULL: no member has had a URL to notify */
    struct backup backup;
    struct unseal unseal;
    struct master master;
    struct operation operation;
    struct repository repository;
    struct survey_part survey_part;
    struct asking *asking; /* a survey that our user asked for; NULL: none (survey.c) */
    uint64_t surveyed_ms;  /* when we asked for one last; 0: never */

    uint64_t hello_counter;
    uint64_t message_counter;
    uint32_t statement_count;
    uint64_t beacon_ms;   /* when the next is due */
    uint64_t answered_ms; /* when somebody last came who is answered by a beacon; 0: nobody did */
    bool answering;       /* the next beacon is an answer */
    uint64_t pull_ms;     /* ask nobody for news before */
    uint32_t beacons_sent;
    uint64_t agreed; /* every digest that we were told was this one; 0: not so */
    struct gossip_key news[NEWS_MAX];
    size_t news_count;
    uint64_t news_ms;          /* when to pass on what is new; 0: nothing is */
    uint64_t passed_ms;        /* when it was done last */
    uint64_t members_dirty_ms; /* 0: the snapshot is up to date */
    struct hello hello;
    uint8_t profile_told[STATEMENT_PAYLOAD_MAX];
    size_t profile_told_bytes;
    uint64_t dropped[8];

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
};

#endif
