/*
 * Copies volumes from one host to another with rsync, through a tunnel. The source serves them read-only and
 * in a chroot, so a running pod cannot lead rsync out of its volume with a symbolic link. Used by host.c.
 */
#ifndef KPEER_STORAGE_MOVE_TRANSFER_H
#define KPEER_STORAGE_MOVE_TRANSFER_H

#include <jansson.h>

#include "peer/executor/host/node/tunnel.h"

struct transfer {
    struct exec_ctx *ctx;
    struct tunnel_route route;
    const char *directory;  /* on this host; each volume is a subdirectory */
    const json_t *ids;      /* their names */
    bool final;             /* the volumes are not in use: compare their content until nothing differs */
    uint64_t reserve_bytes; /* the target stops before less of its disk is free */
    uint64_t total_bytes;   /* for the progress */
};

/* On the source, until the target has finished. A final transfer fails if a volume is mounted. */
int transfer_serve(const struct transfer *t, struct err *err);

/* On the target. On success the copy is on disk. */
int transfer_fetch(const struct transfer *t, struct err *err);

/* KPEER_ESTATE: one of these volumes is mounted on this host. */
int transfer_check_unmounted(const struct exec_ctx *ctx, const json_t *ids, struct err *err);

#endif
