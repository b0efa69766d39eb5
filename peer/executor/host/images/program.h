/*
 * A program out of an image that this host has, run to its end: on the host's own network, seeing no file of
 * the host but the folders that are named.
 */
#ifndef KPEER_IMAGE_PROGRAM_H
#define KPEER_IMAGE_PROGRAM_H

#include "peer/executor/base/context.h"
#include "protocol/base/err.h"

#define IMAGE_PROGRAM_FOLDERS  2
#define IMAGE_PROGRAM_LIMIT_MS 600000

struct image_program {
    const char *image;
    const char *env;                            /* NAME=VALUE */
    const char *folders[IMAGE_PROGRAM_FOLDERS]; /* absolute; the program sees them at the same paths.
                                                   The second may be NULL */
    const char *const *argv;                    /* NULL-ended, at most 12 */
    char **out;                                 /* what it printed, the caller's to free; NULL: not wanted */
    bool isolated;                              /* it has only a loopback interface */
};

/* Whether this host's runtime can run a program outside a pod. CRI-O cannot. */
bool image_program_is_possible(struct exec_ctx *ctx, const char *kubernetes_version);

/* KPEER_ESTATE: this host's runtime cannot do so; KPEER_EIO: the program failed, in its own words. */
int image_program_run(struct exec_ctx *ctx, const struct image_program *p, struct err *err);

#endif
