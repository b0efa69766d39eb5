/* Reading what the rules need. For this directory. */
#ifndef KPEER_DRAIN_CHECK_H
#define KPEER_DRAIN_CHECK_H

#include "peer/executor/apps/drain/drain.h"
#include "peer/executor/apps/drain/rules.h"

/* Fills, or refreshes, a view whose `node` is set. */
int drain_view_read(struct exec_ctx *ctx, struct drain_view *view, struct err *err);
void drain_view_fini(struct drain_view *view);
#define cleanup_view __attribute__((cleanup(drain_view_fini)))

/* A budget of an evicted pod with a verdict in this range; NULL if there is none. */
const json_t *drain_find_budget(const struct drain_view *view, enum budget_verdict first,
                                enum budget_verdict last);

/* The pods of the only Node have nowhere to go, and keep running through an upgrade. */
int drain_is_only_node(struct exec_ctx *ctx, bool *is_only, struct err *err);

#endif
