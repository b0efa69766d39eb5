/* The private state of protocol/node/apps. */
#ifndef KPEER_NODE_APPS_STATE_H
#define KPEER_NODE_APPS_STATE_H

#include "protocol/node/apps/apps.h"
#include "protocol/node/base/state.h"
#include "protocol/node/joining/work.h"
#include "protocol/node/masters/masters.h"
#include "protocol/node/membership/membership.h"

/* A host's part in what apps.c does. */
struct apps_part {
    uint64_t awaited; /* number of the order that it has not answered yet; 0: none */
    uint8_t *report;  /* its last answer, until a look has used it; NULL: none */
    size_t report_bytes;
    bool used;     /* by the look under way */
    bool checking; /* its last order was about its volumes too */
    bool checked;  /* a look has used the report on such an order since the watch began */
    uint64_t boot; /* of its agent at the last look: a restart may change its settings */
};

/* Services, volumes and kubelets' certificates. */
struct apps {
    uint32_t step;      /* that looks; 0: none */
    uint32_t watch;     /* … and the one that tells when to look */
    bool ends;          /* it was told to end */
    bool again;         /* hosts have changed: after the next look another one */
    uint64_t look_ms;   /* look then */
    uint64_t watch_ms;  /* begin to watch no earlier */
    uint64_t hosts;     /* sum of those that were there when we looked last */
    uint64_t hosts_ms;  /* when they last changed */
    bool limited;       /* the master's Node is not verified: it only approves serving certificates */
    bool stale;         /* they may be others by now … */
    uint64_t lost_ms;   /* … since one was lost then; 0: none was */
    uint64_t number;    /* of the last orders */
    uint64_t until_ms;  /* wait for reports until then; 0: none is awaited */
    bool waited;        /* … and some did not come */
    bool changed;       /* the cluster has, since the last look began */
    uint32_t rounds;    /* looks that followed from reports */
    uint32_t failures;  /* in a row */
    uint32_t move;      /* the id of the move or restore of volumes that an operation works on; 0: none */
    uint32_t host_step; /* that carries out an order here; 0: none */
};

struct failover {
    uint32_t step;        /* 0: none runs */
    uint64_t check_ms;    /* of the next one; UINT64_MAX: none is due */
    uint32_t failures;    /* in a row */
    bool has_majority;    /* this host acts, and most members have not failed … */
    uint64_t majority_ms; /* … since then */
};

struct floating {
    bool published; /* a check has seen that the cluster has such addresses */
    uint32_t step;  /* 0: none runs */
    bool canceled;
    uint64_t retry_ms;
    char address[STEP_ADDRESS_BYTES]; /* of this host when the step began */
    struct floating_status status;
};

struct volumes_part {
    enum volumes_answer answer; /* to this host's question */
    uint8_t *note;              /* with VOLUMES_LISTED */
    size_t note_bytes;
    uint32_t step;  /* that lists this host's volumes for that member; 0: none */
    uint64_t asked; /* the number of that member's latest question */
};

struct volumes {
    uint64_t waiting[VOLUMES_WAITING_MAX]; /* users' requests, which all get the same answer */
    size_t waiting_count;
    struct rpc_call call;
};

#endif
