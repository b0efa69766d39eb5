/*
 * The engine for operations on the whole cluster. docs/dev/operations.md has its rules.
 *
 *   operation_sync.c   every member stores the plan; one of them, the driver, changes it
 *   operation_run.c    the driver goes through the steps (operation_type.h)
 *   operation_order.c  users start, confirm and cancel a plan
 *   task.c             what a host does for a step
 *   released_task.c    the same with an older kpeer
 */
#ifndef KPEER_NODE_OPERATION_H
#define KPEER_NODE_OPERATION_H

#include "protocol/node/operation_type.h"
#include "protocol/node/part.h"
#include "protocol/node/rpc.h"

/* What is known of a member's copy of the plan. */
struct plan_copy {
    struct plan_version at;
    uint64_t instance; /* of the agent that reported it; 0: ask again */
};

struct running_task {
    struct peer_id caller;
    uint64_t number; /* 0: none */
    enum task_kind kind;
    uint64_t term; /* of the plan when it began, like `state`; 0: it is not canceled */
    enum operation_state state;
    uint32_t plan;
    bool yields; /* it is of a scheduled backup */
    bool busy;
    uint32_t step;
    struct rpc_reply reply;
    uint8_t *blob; /* of the reply */
};

struct operation {
    struct operation_plan *plan; /* the latest; NULL: there has been none */
    uint8_t *bytes;              /* as it was stored */
    size_t bytes_n;
    uint64_t stored_ms;
    uint64_t sync_ms;     /* when to send it to members that may lack it */
    bool behind;          /* there are such members */
    bool wanted;          /* an order has come, so the members are asked even without a plan */
    uint32_t expired;     /* the ID of a plan that paused for too long … */
    uint32_t dismissed;   /* … and of one that the user has canceled while it had no driver */
    uint64_t repaired_ms; /* when this host's last task of a repair ended */
    bool repeats_check;   /* after a repair: the first one may pass with a stale Service proxy */
    char line[OPERATION_TEXT_BYTES];

    /* On the driver. */
    uint64_t driver_ms; /* since when this host is it; 0: it is not */
    uint64_t term;      /* 0: it has not taken the plan over yet */
    uint64_t step_ms;   /* when the step began, or when a stuck cleanup is retried */
    uint32_t cleanup_failures;
    struct operation_plan *parked;    /* a scheduled backup that is the plan again after a dry run */
    struct rpc_reply stopped_upgrade; /* reported as this host's error until the next upgrade */

    struct rpc_call order; /* of this host's user */
    uint8_t *order_data;
    uint64_t attendant;                    /* the request of a command that has yet to confirm … */
    uint32_t attended;                     /* … this plan */
    uint32_t leaves_after;                 /* this plan, which drains this host */
    struct running_task task, parked_task; /* the second runs on during a dry run */

    struct rpc_call probe; /* of an older member */
    struct peer_id probed;
    uint64_t watcher; /* the number of an older member's `kpeer upgrade` … */
    uint32_t watched; /* … and the plan that it follows */
};

#define OPERATION_EXPIRED "it was interrupted for too long, and is not resumed"

extern const struct part part_operation_sync, part_operation_run, part_operation_order, part_task,
    part_released_task;

/* ---- operation_sync.c ---- */

int operation_load(struct node *n, const struct stored *s, struct err *err);
void operation_on_plan(struct node *n, struct member *m, enum message type, struct pack_reader *r);
void operation_on_progress(struct node *n, struct member *m, enum message type, struct pack_reader *r);
struct member *operation_driver(const struct node *n);
/* Whether a majority of the masters has this host's version of the plan; whether one member has. */
bool operation_is_committed(const struct node *n);
bool operation_is_synced(const struct node *n, const struct member *m);
/* Stores a change, and sends it to the members. */
void operation_store(struct node *n);
void operation_say(struct node *n, const struct operation_host *host, const char *text);
/* The plan, if it keeps other changes from starting; else NULL. */
const struct operation_plan *operation_active(const struct node *n);
bool operation_suspends(const struct node *n); /* see OPERATION_SUSPENDED */
struct rpc_reply operation_refusal(const struct operation_plan *p);
/* For a user's request that has to wait for an operation. True: it was refused. */
bool operation_refuses(struct node *n, uint64_t request);

/* ---- operation_run.c ---- */

const struct operation_type *operation_type_of(enum operation_kind kind); /* NULL: of a newer kpeer */
/* Continues a plan that is new or was confirmed. */
void operation_proceed(struct node *n);
/* Ends the steps and begins the cleanup. */
void operation_stop(struct node *n, int code, const char *text, const char *hint);
void operation_task_reply(struct node *n, struct member *from, uint64_t number,
                          const struct rpc_reply *reply);

/* ---- operation_order.c ---- */

void operation_request(struct node *n, uint64_t request, const struct operation_order *order);
void operation_gone(struct node *n, uint64_t request);
/* On the driver. Until the reply is done, the order has to be repeated. */
struct rpc_reply operation_take_order(struct node *n, const struct member *from,
                                      const struct operation_order *order);
void operation_serve(struct node *n, struct member *from, const struct rpc *rpc);
void operation_reply(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply);

/* ---- task.c ---- */

bool task_has(enum task_kind kind, enum task_flag flag);
void task_serve(struct node *n, struct member *from, const struct rpc *rpc);

/* ---- released_task.c ---- */

/* Answers KPEER_EVERSION if the member's kpeer has no `config apply`, and so none of the settings of Nodes.
 */
void released_probe(struct node *n, uint64_t request, const char *member);

#endif
