/* How much kpeer may write to a disk that the host's pods need too. */
#ifndef KPEER_SPACE_H
#define KPEER_SPACE_H

#include "protocol/base/err.h"

#include <stdint.h>

/* 0 if `path` does not exist. */
uint64_t space_available(const char *path);

/* The bytes that must stay available: the next of the kubelet's default eviction thresholds, and at least
 * 256 MiB. If the disk is already below a threshold, that one may have been lowered. */
uint64_t space_reserve(const char *path);

/* For work whose size is not known beforehand: fix the reserve at its start, and check regularly. */
struct space_guard {
    const char *path; /* NULL: nothing is checked */
    uint64_t reserve_bytes;
};

struct space_guard space_guard_of(const char *path);

/* KPEER_ENOSPC: `bytes` more would cut into the reserve. */
int space_check(const struct space_guard *guard, uint64_t bytes, struct err *err);

#endif
