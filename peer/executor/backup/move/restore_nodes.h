/*
 * The Nodes as a restore sees them. That of a lost host may still be Ready. A master that runs no ordinary
 * pods is the last resort when no other host is left, and then loses its taint. For restore_select.c and
 * restore.c.
 */
#ifndef KPEER_MOVE_RESTORE_NODES_H
#define KPEER_MOVE_RESTORE_NODES_H

#include "peer/executor/backup/move/selection.h"
#include "protocol/wire/migration.h"

/* Changes the listed Nodes: those of lost hosts are not ready, and the masters have no taint if they are the
 * last resort. Pure. */
void restore_nodes_adjust(const struct migration *m, json_t *nodes);

/* Records that claims go to this host, with a note if it has to lose its taint for them. Pure. */
void restore_nodes_choose(const struct selection *s, const char *host);

/* Removes that taint from the chosen hosts' Nodes in the API. */
int restore_nodes_untaint(struct exec_ctx *ctx, const json_t *nodes, struct err *err);

#endif
