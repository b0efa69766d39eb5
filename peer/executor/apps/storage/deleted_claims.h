/*
 * What the acting master remembers of a claim, so that `kpeer volumes restore` can create it again after its
 * deletion without a backup. While the claim exists, an annotation of its PersistentVolume has the JSON
 * object {uid, manifest}. Before that volume is deleted, the object is copied to a ConfigMap, under the
 * volume's id. Nothing else depends on either: the data and its expiry are the host's (volume_expiry.h).
 */
#ifndef KPEER_STORAGE_DELETED_CLAIMS_H
#define KPEER_STORAGE_DELETED_CLAIMS_H

#include "peer/executor/kube/apps_look.h"

/* What creates the claim again: without what Kubernetes has added, but with Helm's labels and annotations.
 * The caller releases it. */
json_t *claim_manifest(const json_t *claim);

/* The value of the annotation VOLUME_CLAIM for this claim. The caller releases it. */
json_t *deleted_claims_describe(const json_t *claim);

/* Updates the annotation of a bound claim's volume. */
void deleted_claims_annotate(struct apps_look *l, const json_t *claim, const json_t *volume);

/* Copies the annotations of the volumes in l->items that are about to be deleted, and forgets old ones. */
void deleted_claims_remember(struct apps_look *l);

/* {uid, manifest} of the claim that had this volume. *out stays NULL if it is not known. */
int deleted_claims_find(struct exec_ctx *ctx, const char *id, json_t **out, struct err *err);

#endif
