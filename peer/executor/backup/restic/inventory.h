/* Which volumes are backed up, and how long their pods may be paused. */
#ifndef KPEER_INVENTORY_H
#define KPEER_INVENTORY_H

#include <jansson.h>

#include "peer/executor/base/context.h"

/* Appends an entry (catalog.h) for each claim that is bound to one of kpeer's volumes and not excluded. */
int inventory_list(struct exec_ctx *ctx, json_t *claims, struct err *err);

/* Writes the bound claims that need a backup as JSON, for peer/report/backups.c: {local, other}, by who has
 * provisioned the volume. Each is {count, names}, with the names that fit. `unavailable`, which may be NULL,
 * is added under that name. `out` is empty after a failure. Returns whether `local` counts any. */
bool inventory_summarize(struct exec_ctx *ctx, json_t *unavailable, char out[static STEP_CLAIMS_BYTES]);

/* A new object, {NAME: {trusted, master}}, from the blob of a step that names the members. */
json_t *inventory_read_members(const struct step *step);

/* Gives each entry an `application`, which is equal for the claims of one pod, controller or Helm release,
 * and for those whose names differ only in a final number. Pure. */
void inventory_find_applications(json_t *claims, const json_t *pods);

/* Lowers the entry's limit_ms so that no probe restarts a container of the pod, and raises its rest_ms so
 * that a probe succeeds between two pauses. Pure. */
void inventory_limit_pause(json_t *claim, const json_t *pod);

#endif
