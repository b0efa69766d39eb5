/* Runs restic 0.12.1 or later, at a low priority, and stops it before it exhausts the memory or a disk. */
#ifndef KPEER_RESTIC_H
#define KPEER_RESTIC_H

#include <jansson.h>

#include "peer/base/space.h"
#include "peer/executor/base/files.h"

#define RESTIC_STATE(ctx, name) FILES_STATE(ctx, TEXTF("repository/%s", name))
#define RESTIC_ARGS(...)        ((const char *const[]){__VA_ARGS__, NULL})
#define RESTIC_ARGS_MAX         4096
#define RESTIC_VOLUMES          "/run/kpeer-backup" /* in a snapshot, a volume is below this, as NAMESPACE/CLAIM */
#define RESTIC_VOLUME_TAG       "kpeer-volume"
#define RESTIC_CLUSTER_TAG      "kpeer-cluster"

/* This file exists while kpeer's restic runs with that process ID, and after it has failed. */
#define RESTIC_PID(ctx, pid) RESTIC_STATE(ctx, TEXTF("pids/%d", (int)(pid)))

struct restic_call {
    const char *const *args;
    const char *doing;  /* for the progress of long work; NULL: a query, which gives up after a minute */
    const char *target; /* a directory that it fills; may be NULL */
    int out_fd;         /* as in struct spawn_request */
    bool lacks_files;   /* a snapshot may omit files, because they are deleted while restic runs */
    bool is_short;      /* it has little to read */
    /* Called every SPAWN_LOOK_MS with all that restic has written; may be NULL. An error stops restic. */
    int (*watch)(void *arg, uint64_t written_bytes, struct err *err);
    void *watch_arg;
    uint64_t total_bytes; /* that it writes to `target`, or else reads; 0: unknown */
};

/* `access` has location, password, key_id and credentials (settings.h). `res` may be NULL. KPEER_ENOTFOUND:
 * there may be no repository; KPEER_EAUTH: wrong password; KPEER_ELIMIT: this call's data is the cause, not
 * the repository. */
int restic_run(struct exec_ctx *ctx, const json_t *access, const struct restic_call *call,
               struct spawn_result *res, struct err *err);

/* The same for a call whose last line of output is JSON. The caller releases *out. */
int restic_read(struct exec_ctx *ctx, const json_t *access, const struct restic_call *call, json_t **out,
                struct err *err);

/* Whether this host's restic is 0.MINOR or later. */
bool restic_is_from(struct exec_ctx *ctx, unsigned minor);

/* The cluster's name, which is the host name in its snapshots: `cluster` of the ledger or the order, or else
 * a digest of the CA. */
const char *restic_host(const struct exec_ctx *ctx, const json_t *ledger);

/* Whether the system, the pods or the volumes are on the disk of `path`. */
bool restic_is_on_host_disk(const struct exec_ctx *ctx, const char *path);

/* Call this before touching a location that is a directory. If that is on a NAS that does not respond, this
 * reports it, waits a little, and fails with KPEER_EIO. */
int restic_await_drive(struct exec_ctx *ctx, const char *location, struct err *err);

/* For writes to the repository of `access`, whose `reserve` replaces the usual one. */
struct space_guard restic_guard(const struct exec_ctx *ctx, const json_t *access);

#endif
