/* What the restore on a worker (restore.c) shares with that on a surviving master (rebuild.c). */
#ifndef KPEER_BACKUP_ETCD_RESTORE_H
#define KPEER_BACKUP_ETCD_RESTORE_H

#include "peer/executor/backup/etcd/backup.h"
#include "peer/executor/cluster/archive/parts.h"
#include "protocol/formation/record.h"
#include "protocol/formation/succession.h"

struct restore {
    struct exec_ctx *ctx;
    const struct step *step;
    struct record record;
    struct succession next;
    struct parts_folder parts;
    char *document;
    bool bumped; /* nobody's view of the data is newer than what is restored */
};

/* How a restore gets its control plane. */
struct restore_method {
    const char *mark; /* is stored while the host is half changed */
    int (*prepare)(struct restore *r, struct err *err);
    int (*start_plane)(struct restore *r, struct err *err);
    void (*take_back)(struct exec_ctx *ctx); /* after a failure of start_plane, or a power cut */
};

/* Takes back what a power cut has left of a restore by this method. */
void restore_undo_unfinished(const struct restore_method *method, struct exec_ctx *ctx);

/* Runs a step that restores the cluster, and answers the signed succession. */
int restore_run(const struct restore_method *method, struct exec_ctx *ctx, const struct step *step,
                struct step_result *result, struct err *err);

/* Deletes the Nodes of the other masters, or unmarks those that are running. */
void restore_remove_masters(const struct restore *r);

#endif
