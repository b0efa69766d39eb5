/*
 * This host's mounts, and whether the servers behind them respond.
 *
 * A system call on a network file system blocks for as long as its server is down. Only child processes of
 * this module make such calls, and they are killed if they take too long.
 *
 * A mount is a JSON object with the strings `point`, `root` (the mounted path within its file system),
 * `device`
 * ("MAJOR:MINOR"), `type` and `source`, and the flag `is_shared`. The parameter `root` is the directory that
 * has /proc and /sys: empty, except in tests.
 */
#ifndef KPEER_MOUNTS_H
#define KPEER_MOUNTS_H

#include <jansson.h>

#include "protocol/base/err.h"

#define MOUNTS_WAIT_MS 5000 /* a server that is silent for so long does not respond */
#define MOUNTS_HINT    "check that the server is running, and that this host can reach it"

#define MOUNTS_FAULT(protocol, server) "the " protocol " server " server " does not respond"

/* All mounts, in the kernel's order. The caller releases the array. */
json_t *mounts_list(const char *root);

/* The same for any process, by the path of its mountinfo file. Empty if that cannot be read. */
json_t *mounts_read(const char *mountinfo);

/* The mount of a network file system that holds `path`, also behind symbolic links; NULL: it is local. */
json_t *mounts_find_remote(const char *root, const json_t *mounts, const char *path);

/* Those of `mounts` whose NFS, SMB, Ceph or iSCSI server does not respond. Each of them gets the string
 * `fault`, such as "the NFS server nas does not respond". The caller releases the array. */
json_t *mounts_find_dead(const char *root, const json_t *mounts);

/* Call this before using a path that may be on a NAS. KPEER_EIO names its server, if that does not respond.
 */
int mounts_check_path(const char *root, const char *path, struct err *err);

/* Unmounts lazily, so data that is not written yet still reaches a server that returns. */
void mounts_detach(const char *root, const json_t *mounts);

#endif
