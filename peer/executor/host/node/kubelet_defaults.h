/*
 * The kubelet's settings that keep pods from starving their host: reserved memory, and image garbage
 * collection that starts before evictions do.
 *
 * They are flags, chosen at each start of the kubelet (kubelet_hooks.h), because the KubeletConfiguration is
 * the same on all hosts and belongs to the user. Nothing that the user has set gets a flag.
 */
#ifndef KPEER_NODE_KUBELET_DEFAULTS_H
#define KPEER_NODE_KUBELET_DEFAULTS_H

#include "peer/executor/base/context.h"

#define KUBELET_DEFAULTS_BYTES 128

struct kubelet_defaults {
    uint64_t reserved_bytes;            /* 0: kpeer reserves no memory */
    char flags[KUBELET_DEFAULTS_BYTES]; /* separated by spaces; may be empty */
};

/* For this host's memory, and for the kubelet's configuration and flags as they are on the disk. */
struct kubelet_defaults kubelet_defaults_choose(const struct exec_ctx *ctx);

#endif
