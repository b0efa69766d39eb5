/*
 * The tasks of `kpeer volumes move`, in their order. Each may be repeated.
 * protocol/node/operations/operation_move.c hands them out.
 */
#ifndef KPEER_MIGRATE_H
#define KPEER_MIGRATE_H

#include "peer/executor/backup/move/order.h"
#include "protocol/wire/migration.h"

struct migrate_task {
    struct exec_ctx *ctx;
    struct migration request; /* a check completes it, and returns it with `notes` */
    char notes[MIGRATION_BYTES / 2];
    bool force;
    struct order order; /* from migrate_prepare on */
};

typedef int migrate_function(struct migrate_task *t, struct err *err);

migrate_function migrate_check;      /* master: finds the source, and what has to move together */
migrate_function migrate_check_host; /* source: measures the volumes; then target: checks its disk */
migrate_function migrate_begin;      /* master: writes the order */
migrate_function migrate_prepare;    /* both hosts: install rsync, and mark the volumes as moving */
migrate_function migrate_copy;       /* both hosts at once, before and after migrate_stop */
migrate_function migrate_stop;       /* master: holds the volumes, and evicts their pods */
migrate_function migrate_commit;     /* master: rebinds the volumes to the target … */
migrate_function migrate_abort;      /* … or to the source */
migrate_function migrate_clean;      /* both hosts: delete the copy that is not used, and the marks */
migrate_function migrate_end;        /* master: waits for the pods, and deletes the order */

step_function migrate_step;

/* ---- shared with restore.h ---- */

struct volume_store;

void migrate_add_notes(struct migrate_task *t, const json_t *notes);
/* Of the pods that a controller recreates. */
int migrate_count_ready(const json_t *pods);
/* Holds the volumes, and waits until their pods are gone. */
int migrate_hold(const struct migrate_task *t, json_t *budgets, struct err *err);

/* KPEER_ESTATE: a target has not confirmed that it has the data. */
int migrate_check_receipts(struct exec_ctx *ctx, const struct order *o, struct err *err);
/* Deletes the receipts, and then the order. */
int migrate_delete_order(const struct migrate_task *t, struct err *err);

bool migrate_is_this_host(const struct migrate_task *t, const char *name);
/* Whether this host is a target, and has marked its volumes. */
bool migrate_is_marked_target(const struct migrate_task *t);
/* Whether this host can take the request's volumes, with so many bytes. REASON_NO_ROOM: its disk cannot. */
int migrate_check_space(const struct migrate_task *t, const struct volume_store *store, uint64_t bytes,
                        struct err *err);
/* What the request puts on this host. */
uint64_t migrate_count_bytes(const struct migrate_task *t);
/* Moves the copies out of the scratch directory, and confirms that to the master. */
int migrate_install(const struct migrate_task *t, struct err *err);

#endif
