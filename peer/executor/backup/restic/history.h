/* The backups in a repository, and which of them a restore uses. */
#ifndef KPEER_HISTORY_H
#define KPEER_HISTORY_H

#include "peer/base/backup_name.h"
#include "peer/executor/backup/restic/restic.h"

struct history {
    struct exec_ctx *ctx;
    const json_t *settings;
    json_t *ledger;
    /* Newest first: {snapshot, path, cluster} and the tags (catalog.h). `own`: this cluster may delete it;
     * `ancestor`: of a cluster that it was recovered from; `past`: it shows an earlier state of this one. */
    json_t *backups;
    json_t *volumes; /* their snapshots, as values: {id, path, own} */
    bool incomplete; /* restic could not read all snapshots */
};

#define cleanup_history __attribute__((cleanup(history_close)))
int history_open(struct history *h, struct exec_ctx *ctx, const json_t *settings, struct err *err);
void history_close(struct history *h);

/* The backup's catalog, with the fields of its entry. A claim whose snapshot is gone has `lost` instead. The
 * caller releases *out. */
int history_read(const struct history *h, json_t *backup, json_t **out, struct err *err);

/* ---- choice.c ---- */

struct history_query {
    const char *made;   /* as for backup_name_matches */
    bool or_earlier;    /* than that time */
    bool needs_objects; /* the cluster's backup */
    const char *claim;  /* whose data it must have; may be NULL */
};

/* As history_read, for the newest backup that matches. This cluster's come first. KPEER_EREFUSED: only
 * backups of several other clusters match. */
int history_find(const struct history *h, const struct history_query *query, json_t **out, struct err *err);

/* {CLAIM: snapshot ID} of this cluster's newest backup, for the snapshots that the repository still has. A
 * host reports such a snapshot again if its claim has not changed. Empty after a failure. The caller releases
 * it. */
json_t *history_last_snapshots(struct exec_ctx *ctx, const json_t *settings);

/* By claim name, the backups with its data, newest first: see catalog_describe. Unreadable backups are left
 * out. The caller releases it. */
json_t *history_versions(const struct history *h);

/* Which backups the user may want in place of the newest one. */
enum history_scope {
    HISTORY_SAME_NAME,  /* also those of earlier claims with this name */
    HISTORY_SAME_CLAIM, /* the claim exists, and has only lost its data */
};

/* KPEER_EREFUSED, with the candidates, if the claim's data in `catalog` is probably not what the user wants.
 */
int history_check_choice(const json_t *versions, const json_t *catalog, const char *claim,
                         enum history_scope scope, struct err *err);

#endif
