/*
 * The tasks of `kpeer volumes restore`. It is a move whose data comes from the repository, and shares the
 * order and the other tasks of migrate.h. The source may be the target, or gone. Data that is replaced is
 * never deleted: it gets another name.
 *
 * The order's volumes also have `snapshot`, `source`, `target`, `origin` if the claim has another UID by now,
 * and `manifest` if their PersistentVolume must be created. With `copy`, the snapshot is empty, and the data
 * is that volume on the target (restore_copies.h).
 */
#ifndef KPEER_STORAGE_MOVE_RESTORE_H
#define KPEER_STORAGE_MOVE_RESTORE_H

#include "peer/executor/backup/move/migrate.h"
#include "peer/executor/backup/move/selection.h"

migrate_function restore_check;      /* master: finds the backup, the volumes and the target */
migrate_function restore_check_host; /* target: checks its disk */
migrate_function restore_begin;      /* master: writes the orders */
migrate_function restore_fetch;      /* target: restores into a scratch directory, while the pods run */
migrate_function restore_stop;       /* master: holds the volumes, and stops their pods */
migrate_function restore_install;    /* target: exchanges the directories */
migrate_function restore_commit;     /* master: creates what is missing in the API, and rebinds */

/* The part of restore_commit that creates the PersistentVolumes and claims which do not exist. */
int restore_create_missing(const struct migrate_task *t, struct err *err);

/* One volume of the order; `order` is that of the repository. */
int restore_fetch_volume(struct exec_ctx *ctx, const json_t *order, const json_t *entry, struct err *err);

/* Fills `s`, and completes the request. Changes nothing. */
int restore_select(struct migrate_task *t, const json_t *settings, struct selection *s, struct err *err);

#define RESTORE_CLAIM_PATH(claim)                                                                            \
    TEXTF("/api/v1/namespaces/%.*s/persistentvolumeclaims%s", (int)strcspn(claim, "/"), claim,               \
          strchr(claim, '/'))

/* The PersistentVolumeClaim "NAMESPACE/NAME"; *out stays NULL if there is none. */
int restore_read_claim(struct exec_ctx *ctx, const char *claim, json_t **out, struct err *err);

#endif
