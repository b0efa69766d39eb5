/* What the acting master does for the other members. */
#ifndef KPEER_NODE_ACTING_H
#define KPEER_NODE_ACTING_H

#include "protocol/formation/statement.h"
#include "protocol/node/base/part.h"
#include "protocol/node/base/rpc.h"
/* ---- serve.c. What the control plane does for others: tickets, proofs, removals, the admin kubeconfig. */

#define SIDE_MAX 16 /* steps at once for others */

extern const struct part part_serve;
void serve_publish_grant(struct node *n, struct member *m);

void serve_kubeconfig(struct node *n, uint64_t request);
void serve_kubeconfig_call(struct node *n, struct member *m, const struct rpc *rpc);
void serve_kubeconfig_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply);

void serve_show(const struct node *n, struct node_status *out);

/* ---- masters_*.c. Keeps the requested number of masters, and serves the requests that users send to the
 * acting master. */

#define MASTERS_FINAL "the limit of changes of the masters is reached"

extern const struct part part_masters_plan;
extern const struct part part_masters_order;
extern const struct part part_masters_errand;
extern const struct part part_masters_word;
void masters_plan_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply);
/* Why there are fewer masters than are wanted; code 0: more are on their way. For the one that acts. */
void masters_plan_word(const struct node *n, struct rpc_reply *out);
void masters_word_serve(struct node *n, struct member *m, const struct rpc *rpc);
void masters_word_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply);
void masters_show(const struct node *n, struct node_status *out);
void masters_serve_promote(struct node *n, struct member *m, const struct rpc *rpc);
void masters_request(struct node *n, uint64_t request, uint32_t wanted);
void masters_serve_wanted(struct node *n, struct member *m, const struct rpc *rpc);
void masters_errand_serve(struct node *n, struct member *m, const struct rpc *rpc);
bool masters_is_promoting(const struct node *n, const struct member *m); /* on the acting master */
bool masters_role_is_changing(const struct node *n); /* this host is being promoted or demoted */

#endif
