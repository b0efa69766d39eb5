/*
 * Keeps applications available while hosts are drained one after the other. kubectl drain does that only for
 * pods with a PodDisruptionBudget. Used by drain.c and by `kpeer reboot`.
 */
#ifndef KPEER_UPGRADE_REPLICAS_H
#define KPEER_UPGRADE_REPLICAS_H

#include <jansson.h>

#include "peer/executor/context.h"

/* Before the drain of a cordoned Node. Records how ready the workloads with a pod there are. Where all ready
 * replicas of one are there, moves one replica and waits for it. */
int replicas_prepare(struct exec_ctx *ctx, const char *node, struct err *err);

/* After the Node was uncordoned: waits until those workloads are as ready as before, and deletes the record.
 * `waits` false: only deletes it. KPEER_ETIMEOUT names the workload. */
int replicas_await(struct exec_ctx *ctx, const char *node, bool waits, struct err *err);

/* ---- pure; `pods` are all pods of the cluster, and a workload is "NAMESPACE/RESOURCE/NAME" ---- */

/* {workload with a ready pod on the Node: the number of its ready pods on all Nodes} */
json_t *replicas_count(const json_t *pods, const char *node);

/* A pod to move first, if the workload has several ready ones and all are on the Node; else NULL. */
const json_t *replicas_find_crowded(const json_t *pods, const char *workload, const char *node);

/* Whether waiting for a replica on another Node is over: one is ready, or the scheduler finds no room. */
bool replicas_has_moved(const json_t *pods, const char *workload, const char *node);

/* How many ready pods a workload lacks. One that was scaled down or deleted (NULL) needs fewer than before.
 */
json_int_t replicas_missing(const json_t *object, json_int_t before);

#endif
