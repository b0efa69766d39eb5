/*
 * A backup in the repository is one snapshot with the tag RESTIC_CLUSTER_TAG, which the master writes last.
 * It has the cluster's backup file, and a catalog: {version, made, hosts, claims}. Each entry of `claims` has
 *
 *   claim, id, uid, host, retain, manifest     the claim and its volume
 *   snapshot, made_s, bytes, group, pause_ms   its data; after a failure, those of the previous backup
 *   warning                                    why that snapshot is not of one moment
 *   error                                      what has failed this time
 */
#ifndef KPEER_CATALOG_H
#define KPEER_CATALOG_H

#include "peer/executor/repository/restic.h"

#define CATALOG_CLUSTER_FILE "cluster.backup"

/* Appends the backups, newest first: {snapshot, path, own, made, claims, failed, inconsistent}. */
int catalog_list(struct exec_ctx *ctx, const json_t *settings, json_t *backups, struct err *err);

struct catalog_query {
    const char *made;  /* the start of its time; "" or "latest": any */
    bool or_earlier;   /* than that time */
    const char *claim; /* whose data it must have; may be NULL */
};

/* The catalog of the newest backup that matches, with the fields of its list entry. The caller releases it.
 */
int catalog_find(struct exec_ctx *ctx, const json_t *settings, const struct catalog_query *query,
                 json_t **out, struct err *err);

/* Adds the hosts' results (protocol/node/operation_backup.c) to `claims`. Returns how many have no snapshot.
 */
size_t catalog_add_results(json_t *claims, const char *results, uint64_t made_s);

#endif
