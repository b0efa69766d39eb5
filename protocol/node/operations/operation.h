/*
 * The engine for operations on the whole cluster. docs/dev/operations.md has its rules.
 *
 *   operation_sync.c   every member stores the plan; one of them, the driver, changes it
 *   operation_run.c    the driver goes through the steps (operation_type.h)
 *   operation_order.c  users start, confirm and cancel a plan
 *   task.c             what a host does for a step
 * schedule.c         scheduled backups
 */
#ifndef KPEER_NODE_OPERATION_H
#define KPEER_NODE_OPERATION_H

#include "protocol/node/base/part.h"
#include "protocol/node/base/rpc.h"
#include "protocol/node/operations/operation_type.h"

#define OPERATION_EXPIRED "it was interrupted for too long, and is not resumed"

extern const struct part part_operation_sync, part_operation_run, part_operation_order, part_task,
    part_repository;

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
struct rpc_reply operation_refusal(const struct operation_plan *p);
/* For a user's request that has to wait for an operation. True: it was refused. */
bool operation_refuses(struct node *n, uint64_t request);

/* ---- operation_run.c ---- */

const struct operation_type *operation_type_of(enum operation_kind kind); /* NULL: of a newer kpeer */
/* Whether its cleanup is stuck, and any other operation may take its place. */
bool operation_is_replaceable(const struct operation_plan *p);
/* Continues a plan that is new or was confirmed. */
void operation_proceed(struct node *n);
/* Ends the steps and begins the cleanup. */
void operation_stop(struct node *n, int code, const char *text, const char *hint);
void operation_task_reply(struct node *n, struct member *from, uint64_t number,
                          const struct rpc_reply *reply);

/* ---- operation_order.c ---- */

void operation_request(struct node *n, uint64_t request, const struct operation_order *order);
void operation_gone(struct node *n, uint64_t request);
/* operation_refuses for the restore of a lost master: only if the operation may have stopped that master. */
bool operation_refuses_restore(struct node *n, uint64_t request);
/* On the driver. Until the reply is done, the order has to be repeated. */
struct rpc_reply operation_take_order(struct node *n, const struct member *from,
                                      const struct operation_order *order);
void operation_serve(struct node *n, struct member *from, const struct rpc *rpc);
void operation_reply(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply);

/* ---- task.c ---- */

bool task_has(enum task_kind kind, enum task_flag flag);
void task_serve(struct node *n, struct member *from, const struct rpc *rpc);

const struct peer_id *task_source(const struct node *n); /* the member that has the files for it */

/* ---- for the other parts ---- */

/* status_own_error, with the error of a stopped upgrade. */
void operation_show_errors(const struct node *n, struct node_status *out);
void operation_leave_when_drained(struct node *n);

#endif
