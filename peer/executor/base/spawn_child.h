/*
 * The child of spawn.c: from the fork to the program that runs in its place. Used by spawn.c and freeze.c.
 */
#ifndef KPEER_SPAWN_CHILD_H
#define KPEER_SPAWN_CHILD_H

#include <sys/types.h>

#include "peer/executor/base/spawn.h"

/* Starts the program at `path` with the three descriptors as its own; returns an errno. */
int spawn_child(const struct spawn_request *req, const char *path, const int fds[static 3], pid_t *pid);

#endif
