/*
 * Points a bound PersistentVolume at another host. Its node affinity is immutable, so it is deleted and
 * created again with the same name and claimRef. The claim keeps its UID, and is Lost in between. Meanwhile
 * a ConfigMap holds the volume, so that a repeated call finishes an interrupted one.
 *
 * For steps on a master. First mark the volume with VOLUMES_MOVING on each host that has its directory.
 */
#ifndef KPEER_STORAGE_REBIND_H
#define KPEER_STORAGE_REBIND_H

#include <jansson.h>

#include "peer/executor/base/context.h"

/* The PersistentVolume, also during an interrupted rebind. KPEER_ENOTFOUND: there is none. */
int rebind_read(struct exec_ctx *ctx, const char *name, json_t **out, struct err *err);

/* Assigns the volume to `host`. While it is `held`, it matches no Node: the scheduler places no pod that uses
 * it, and no kubelet mounts it. Running pods keep their mounts. Errors as of rebind_read. */
int rebind_volume(struct exec_ctx *ctx, const char *name, const char *host, bool held, struct err *err);

/* Finishes the volume's rebind if one was interrupted, or that of every volume. None may be in progress. */
int rebind_finish(struct exec_ctx *ctx, const char *name, struct err *err);
int rebind_finish_all(struct exec_ctx *ctx, struct err *err);

bool rebind_is_held(const json_t *volume);

/* Deletes the pods on other hosts than `host` that use the claimRef `claim`. A pod cannot change its Node,
 * and its controller creates another one where the volume is. */
int rebind_delete_stranded(struct exec_ctx *ctx, const json_t *claim, const char *host, struct err *err);

#endif
