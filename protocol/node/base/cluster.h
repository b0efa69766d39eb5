/* Queries about the cluster, for all parts. */
#ifndef KPEER_NODE_CLUSTER_H
#define KPEER_NODE_CLUSTER_H

#include "protocol/formation/acting.h"
#include "protocol/node/node.h"
#include "protocol/node/operation_plan.h"
#include "protocol/wire/planes.h"

struct member;

/* ---- masters_list.c. Which members are masters, and which of them acts for the cluster. Only masters.c
 * changes that. */

struct masters {
    struct master_base base;
    struct master_list list; /* the newest that was decided; number 0: one master, as ever */
    uint8_t *proof;          /* of it; NULL: it is the first */
    size_t proof_bytes;
    struct acting acting;
    struct peer_id overruled; /* the host whose forced restore was undone last; zeros: none */
};

struct acting_input masters_input(const struct node *n);
/* How far the lists go: the succession they follow from, and the number of the newest. */
uint64_t masters_row(const struct node *n);
/* By the last row that it has reported. A host that returns after a restore still has the old one. */
bool masters_share_row(const struct node *n, const struct member *m);
bool masters_has(const struct node *n, const struct peer_id *id);
bool masters_ever_had(const struct node *n, const struct peer_id *id);
bool node_is_master(const struct node *n); /* this host is one of them */
/* Whether this host may act for the cluster, if it is the one that was elected. */
bool masters_act(const struct node *n, uint64_t now_ms);
/* This host is not the founder, so its grants are further statements. */
bool masters_speak_apart(const struct node *n);
bool masters_has_own_data(const struct node *n); /* this host is a master, and has not resigned */
/* A master without a control plane, after a restore was overruled. It only waits to be taken off the list. */
bool masters_has_resigned(const struct node *n, const struct member *m);
size_t masters_alive(const struct node *n); /* so many of them are heard, this host included */
bool masters_live(const struct node *n);    /* … and that is a majority */
bool masters_want_more(const struct node *n);
bool node_is_acting(const struct node *n);
void masters_planes(const struct node *n, struct planes *out);

/* ---- active.c. Whether an operation keeps other work from running. */

/* The plan, if it keeps other changes from starting; else NULL. */
const struct operation_plan *operation_active(const struct node *n);
bool operation_suspends(const struct node *n); /* see OPERATION_SUSPENDED */
bool operation_restarts_pods(const struct node *n);
bool operation_reboots(const struct node *n, const struct peer_id *id); /* NULL: any master */

/* A change of the cluster, for any operation: health checks, automatic backups and STEP_APPS pause. */
#define OPERATION_SUSPENDED (1 << 15)

#endif
