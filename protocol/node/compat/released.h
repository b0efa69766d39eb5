/*
 * The adapter for members without CAN_RPC, which have a pair of messages for each feature. It translates
 * those to and from the calls of rpc.h. Only the tables use it: a feature sees calls and replies.
 */
#ifndef KPEER_NODE_RELEASED_H
#define KPEER_NODE_RELEASED_H

#include "protocol/node/base/rpc.h"

/* These pass on what a released message was decoded to. */
void released_serve(struct node *n, struct member *from, const struct rpc *rpc);
void released_reply(struct node *n, struct member *from, enum rpc_kind kind, uint64_t number,
                    const struct rpc_reply *reply);

/* A feature's functions for rpc_table.c and messages.def. */
#define RELEASED_ADAPTER(feature)                                                                            \
    bool released_send_##feature(struct node *n, struct member *to, const struct rpc *rpc);                  \
    void released_answer_##feature(struct node *n, struct member *to, uint64_t number,                       \
                                   const struct rpc_reply *reply);                                           \
    void released_on_##feature(struct node *n, struct member *m, enum message type, struct pack_reader *r)

RELEASED_ADAPTER(kubeconfig);
RELEASED_ADAPTER(masters);
RELEASED_ADAPTER(share);
RELEASED_ADAPTER(verify);
RELEASED_ADAPTER(task);
RELEASED_ADAPTER(volumes);

extern const struct part part_released_task;

/* Answers KPEER_EVERSION if the member's kpeer has no `config apply`, and so none of the settings of Nodes.
 */
void released_probe(struct node *n, uint64_t request, const char *member);

#endif
