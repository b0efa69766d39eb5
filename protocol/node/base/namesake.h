/*
 * Tells a reinstalled host from another machine that has the same name as an absent member. The master uses
 * it before it gives that member's Node away, and a new host uses it to explain or avoid a refusal. Pure.
 */
#ifndef KPEER_NODE_NAMESAKE_H
#define KPEER_NODE_NAMESAKE_H

#include "protocol/node/base/state.h"

/* A failed member of the cluster that has the name of `newcomer`, but other hardware; NULL if there is none.
 */
const struct member *namesake_find_absent(const struct node *n, const struct member *newcomer);

#endif
