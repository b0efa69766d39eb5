/*
 * Collects this host's conditions, and exchanges them with the other members.
 *
 * The list is not stored. It is collected from the current state of each part, so a condition lasts exactly
 * as long as its cause. Errors come from status_error, all others from a part's hook `conditions`. The agent
 * adds its own, and passes the list back in EV_CONDITIONS for the other members.
 */
#ifndef KPEER_NODE_CONDITIONS_H
#define KPEER_NODE_CONDITIONS_H

#include "protocol/check/condition.h"

struct node;
struct member_view;

/* What the core knows to be wrong now. */
void node_conditions(const struct node *n, struct conditions *out);

/* Returns `own` for this host, else `out`: what the member has published, or that it is unreachable
 * or too old. */
const struct conditions *node_member_conditions(const struct node *node, const struct member_view *m,
                                                const struct conditions *own, uint64_t now_s,
                                                struct conditions *out);

/* EV_CONDITIONS: sends those about this host to the other members, if they have changed. */
void conditions_publish(struct node *n, const struct conditions *list);
/* EV_CONDITIONS: records them as Events of this host's Node. The acting master adds those of the cluster. */
void conditions_record(struct node *n, const struct conditions *list);

#endif
