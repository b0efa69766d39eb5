/*
 * How long a step, and each program that it runs, may take: as long as something moves.
 *
 * A limit counts only while nothing moves. What is at work (a process that runs, waits for a processor or for
 * the disk, or writes files) puts the end off by a little each time that it is seen; news, a line that was
 * not told before, put off the end of the step by its whole limit. So a slow host gets the time it needs, and
 * what hangs ends. Used by context.c and by whoever runs a program through spawn.h for a step.
 */
#ifndef KPEER_PATIENCE_H
#define KPEER_PATIENCE_H

#include "peer/executor/base/context.h"

#define PATIENCE_STILL_MS 300000 /* longer than kubeadm waits for any one thing */
#define PATIENCE_MOST     12     /* times its limit, whatever moves: 1 h for a step */

/* Begins the time of a step: `limit_ms` in all, or as long as something moves where it is 0. */
void patience_begin(struct exec_ctx *ctx, uint32_t limit_ms);

/* Something was told: puts the end of the step off, unless it was told before. */
void patience_news(struct exec_ctx *ctx, const char *text);

/* Looks whether Kubernetes and the container runtime are at work on this host, every few seconds at most. */
void patience_look(struct exec_ctx *ctx);

/* A program of the step, from before it starts until it has ended. */
struct patience_run {
    struct exec_ctx *ctx;
    uint32_t own_ms; /* its own limit; 0: that of the step */
    uint64_t last_ms;
    struct patience_seen seen;
    /* Asked at each look; a code but 0 ends the program. May be NULL. */
    int (*more)(void *arg, struct err *err);
    void *arg;
};

/* Fills in the limits of a request: `timeout_ms` is how long the program may do nothing; 0: as long as the
 * step. `run` is borrowed until the program has ended. */
void patience_set(struct patience_run *run, struct exec_ctx *ctx, uint32_t timeout_ms,
                  struct spawn_request *req);

#endif
