/* One pass of reconcile/step.c over the cluster, as the features that take part in it see it. */
#ifndef KPEER_KUBE_APPS_LOOK_H
#define KPEER_KUBE_APPS_LOOK_H

#include "peer/executor/base/context.h"
#include "peer/executor/kube/objects.h"
#include "protocol/wire/volumes.h"

/* Whether a host can create volumes, and how large. */
struct apps_disk {
    bool known;
    double bytes;
    char refusal[256]; /* why it cannot; else empty */
};

/* A host that is heard, what it reported, and what it is to do. */
struct apps_node {
    struct apps_host host;
    struct apps_report report;
    bool reported;
    struct apps_order order;
    bool ordered;
    uint32_t free_volumes;
    struct apps_disk disk;
    struct volume_note volume_report, volume_order;
};

struct apps_look {
    struct exec_ctx *ctx;
    bool waited; /* who has not reported will not */
    bool again;  /* something is unfinished, and no change of the API will announce its end */
    bool owes;   /* not all reservations of volumes are known to be complete */
    bool has_reports;
    uint32_t move_id; /* of the move or restore that an operation still works on; 0: none */
    bool knows_move;  /* the API was asked for that move's order, before the volumes were listed */
    char move_token[VOLUME_STAMP_BYTES]; /* of that order; empty: there is none */
    json_t *move_volumes;                /* their ids, which only that move may change */
    struct err volume_error;             /* of the last volume_write that failed */
    bool api_is_silent;                  /* that write got no response */
    struct apps_node *node;              /* by name */
    size_t nodes;
    char missed[APPS_MISSED_MAX][STEP_ADDRESS_BYTES]; /* the addresses of members whose agent is silent */
    size_t missed_count;
    json_t *unavailable; /* from unavailable_list; NULL: the volumes could not be listed */
    json_t *items;       /* of the kinds that the present part needs */
};

/* Among l->items; NULL: there is none. */
json_t *apps_find_item(const struct apps_look *l, const char *kind, const char *name);

/* NULL: no host of this name is heard. */
struct apps_node *apps_find_host(const struct apps_look *l, const char *name);

#endif
