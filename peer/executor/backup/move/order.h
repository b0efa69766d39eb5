/*
 * The order for the current move: a ConfigMap that only a master writes and that kubelets may read. Each
 * task checks its phase, so tasks that are late, repeated or out of order cannot lose data.
 *
 *     copying -> stopped -> committed -> moved
 *        |          |
 *        +----------+-----> aborted
 */
#ifndef KPEER_STORAGE_MOVE_ORDER_H
#define KPEER_STORAGE_MOVE_ORDER_H

#include <jansson.h>

#include "peer/executor/base/context.h"

#define ORDER_COPYING   "copying"
#define ORDER_STOPPED   "stopped"   /* the volumes are held, and their pods are gone */
#define ORDER_COMMITTED "committed" /* the target has a verified copy; there is no way back */
#define ORDER_MOVED     "moved"     /* the volumes point at the target: the source deletes its data */
#define ORDER_ABORTED   "aborted"   /* the target deletes its copy */

/* The target sets this annotation of its Node to the token when the verified copy is on its disk. */
#define ORDER_RECEIPT "kpeer/received"

struct order {
    const char *source, *source_address, *target, *target_address;
    int port;        /* on the source */
    int ready_pods;  /* before the move */
    json_t *volumes; /* objects with id, claim ("NAMESPACE/NAME"), uid and retain */

    /* Set by order_read. */
    const char *token;  /* unique, unlike the move's id, which an agent could repeat */
    json_t *ids;        /* of the volumes */
    uint64_t created_s; /* by the API's clock, like the time of a PersistentVolume */
    bool restores;      /* see restore.h */
    json_t *object, *details;
};

#define cleanup_order __attribute__((cleanup(order_fini)))
void order_fini(struct order *o);

/* KPEER_ENOTFOUND: the move with this id has no order. */
int order_read(struct exec_ctx *ctx, uint32_t id, struct order *o, struct err *err);

/* The order of whichever move has one; o->object stays NULL if there is none. `how` as in api.h. */
int order_read_any(struct exec_ctx *ctx, unsigned how, struct order *o, struct err *err);

bool order_has_id(const struct order *o, uint32_t id);

/* Makes this host's tasks and its periodic pass exclude each other. Returns a descriptor that holds the lock
 * until it is closed, or an error: without `waits`, KPEER_ESTATE if a task has it. */
int order_lock(const struct exec_ctx *ctx, bool waits, struct err *err);

/* The hosts of one volume. In a restore each has its own, and with several parts the order's are empty. */
const char *order_source(const struct order *o, size_t index);
const char *order_target(const struct order *o, size_t index);

bool order_is(const struct order *o, const char *phase);

/* Returns KPEER_ESTATE, for a task that does not fit the phase. */
int order_refuse(const struct order *o, struct err *err);

/* On a master. order_advance fails if the order has
 * changed since it was read. */
int order_create(struct exec_ctx *ctx, uint32_t id, const struct order *o, struct err *err);
int order_advance(struct exec_ctx *ctx, struct order *o, const char *phase, struct err *err);
int order_delete(struct exec_ctx *ctx, struct err *err);

#endif
