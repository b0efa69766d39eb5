/*
 * A backup in the repository is one snapshot with the tag RESTIC_CLUSTER_TAG, which the master writes last.
 * Its other tags are made, order, bytes, claims, failed and inconsistent. It has the cluster's backup file,
 * and a catalog:
 *
 *   version, made, hosts, claims
 *   cluster, order, steady_s, policy   for retention.h; kpeer 0.3 wrote none of these
 *   signature                          of all other fields by the cluster's CA, since every host can write
 *   signer                             the API server's certificate, if it has signed for an offline ca.key
 *
 * Each entry of `claims` has
 *
 *   claim, id, uid, host, retain, manifest                 the claim and its volume
 *   snapshot, made_s, bytes, disk_bytes, group, pause_ms   its data; after a failure, from an earlier backup
 *   warning                                                why that snapshot is not of one moment
 *   error, uploading                                       why it has no new snapshot
 *   size, left_out                                         in the built-in repository: see room.h
 */
#ifndef KPEER_CATALOG_H
#define KPEER_CATALOG_H

#include "peer/executor/backup/restic/restic.h"
#include "peer/executor/cluster/archive/retention.h"

#define CATALOG_CLUSTER_FILE   "cluster.backup"
#define CATALOG_NO_OBJECTS_TAG "only-volumes"                /* the master had no such file, or no ca.key */
#define CATALOG_CACHE(ctx)     RESTIC_STATE(ctx, "catalogs") /* by short ID; restic takes a second for each */

/* Signs the catalog, and stores it with the contents of `directory`. The catalog then gets `snapshot`. */
int catalog_store(struct exec_ctx *ctx, const json_t *settings, const char *directory, json_t *catalog,
                  struct err *err);

/* `backup` is an entry of struct history. *out has its fields too, and `signed`; it has no `version` if the
 * snapshot holds no catalog. The caller releases it, also after a failure. */
int catalog_load(struct exec_ctx *ctx, const json_t *settings, json_t *backup, json_t **out, struct err *err);

/* NULL if this host has no copy. The caller releases it. */
json_t *catalog_load_cached(const struct exec_ctx *ctx, const char *snapshot);

/* The entry with that value of `field`; NULL if it has no data. */
json_t *catalog_data(const json_t *catalog, const char *field, const char *value);

/* The UID of the claim that first had the entry's data. A restore records it in this annotation. */
#define CATALOG_ORIGIN "kpeer/restored-from"
const char *catalog_origin(const json_t *claim);

/* What commands list of an entry. The caller releases it. */
json_t *catalog_describe(const json_t *catalog, const json_t *claim);

size_t catalog_count(const json_t *claims, const char *field);

struct retention_time catalog_time(const json_t *catalog);

/* False if the catalog has none. */
bool catalog_policy(const json_t *catalog, struct retention_policy *out);
json_t *catalog_encode_policy(const struct retention_policy *policy);

/* ---- complete.c ---- */

/* Names the backup that begins now, and adds the cluster's name to the settings, for the order. */
int catalog_begin(struct exec_ctx *ctx, json_t *settings, struct err *err);

/* Adds the hosts' results (protocol/node/operations/operation_backup.c) to `claims`. Returns how many have no
 * snapshot.
 */
size_t catalog_add_results(json_t *claims, const char *results, uint64_t made_s);

#endif
