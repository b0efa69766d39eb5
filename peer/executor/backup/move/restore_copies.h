/*
 * A restore whose data is on the target already: that of a deleted claim, or a copy that is not live. The
 * directory is renamed, so this needs no repository, no room and no time.
 */
#ifndef KPEER_STORAGE_MOVE_RESTORE_COPIES_H
#define KPEER_STORAGE_MOVE_RESTORE_COPIES_H

#include <jansson.h>

#include "peer/base/volumes.h"
#include "peer/executor/base/context.h"
#include "protocol/wire/migration.h"

/* On the master. Appends an entry like a catalog's to `saved` for each of m->copy that is restored, with
 * `copy` in place of a snapshot, and `id` if the claim can get a volume of that name. Drops the others from
 * m->copy. `volumes` and `pods` are those of the cluster. */
int restore_copies_select(struct exec_ctx *ctx, struct migration *m, const json_t *volumes,
                          const json_t *pods, json_t *saved, struct err *err);

/* On the target: whether its record says that the volume has this claim's data, and that nothing uses it. */
int restore_copies_check(const struct exec_ctx *ctx, const struct volume_store *store, const char *id,
                         const char *claim, struct err *err);

/* On the target, in place of fetching the order's volumes: see apps/storage/volume_install.h. */
int restore_copies_link(const struct exec_ctx *ctx, const json_t *volumes, struct err *err);

#endif
