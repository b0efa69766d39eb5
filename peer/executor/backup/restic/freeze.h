/*
 * Pauses pods with the cgroup freezer, version 1 or 2. A shell outside of kpeer's service freezes them, and
 * thaws them when its input closes or its time is up. So the pause ends even if kpeer is killed or stopped.
 */
#ifndef KPEER_FREEZE_H
#define KPEER_FREEZE_H

#include <glob.h>
#include <jansson.h>

#include "peer/executor/base/context.h"

struct freeze {
    const struct freezer *kind;
    glob_t cgroups;
    pid_t guard;
    int socket;
    uint64_t began_ms;
};

/* Returns when the pods are frozen. `pods` has their UIDs as keys. Call freeze_end also after a failure. */
int freeze_begin(struct freeze *f, const struct exec_ctx *ctx, json_t *pods, uint32_t limit_ms,
                 struct err *err);

/* Whether they still are. */
bool freeze_holds(const struct freeze *f);

/* Returns the length of the pause. */
uint64_t freeze_end(struct freeze *f);

#endif
