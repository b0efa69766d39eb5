/*
 * What `kpeer leave --force` and `kpeer evict` would lose, and the question that they ask about it. `losses`
 * is an array of texts, to which these functions append.
 */
#ifndef KPEER_COMMAND_LOSSES_H
#define KPEER_COMMAND_LOSSES_H

#include "peer/command/base/command.h"

/* The cluster's objects, backups and key shares that a reset of this host would lose. `status` is the
 * agent's, or NULL if no agent answers. */
void losses_of_reset(const struct call *call, const json_t *status, json_t *losses);

/* The claims and the key share of `member`, which is an item of the agent's answer `members`. */
void losses_of_eviction(const struct call *call, const json_t *members, const json_t *member, json_t *losses);

/* Prints the losses on standard error, if there are any. */
void losses_print(const json_t *losses);

/* Prints them and asks `question`, unless there are none, --yes is given, or there is no terminal.
 * KPEER_ECANCELED: the user has declined. */
int losses_confirm(const struct call *call, const json_t *losses, const char *question, struct err *err);

#endif
