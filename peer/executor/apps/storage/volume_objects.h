/* kpeer's PersistentVolumes as objects of the API, and as entries of the hosts' orders. */
#ifndef KPEER_STORAGE_VOLUME_OBJECTS_H
#define KPEER_STORAGE_VOLUME_OBJECTS_H

#include "peer/executor/kube/apps_look.h"
#include "protocol/wire/volumes.h"

#define VOLUME_PREFIX       "local-"
#define VOLUME_HOST_LABEL   "kpeer/host"
#define VOLUME_USED_LABEL   "kpeer/used" /* set with the stamp: a claim's selector cannot read annotations */
#define VOLUME_STAMP        "kpeer/recorded"
#define VOLUME_CLAIM        "kpeer/claim"      /* see deleted_claims.h */
#define VOLUME_EPHEMERAL    "ephemeral"        /* its value for a claim that belongs to a pod */
#define VOLUME_NEWER_COPY   "kpeer/newer-copy" /* "UNIX-TIME HOST": see backup/move/outdated.h */
#define VOLUME_MANAGED_BY   "app.kubernetes.io/managed-by"
#define VOLUME_CLASS        "local"
#define VOLUME_PROVISIONER  "kpeer"
#define VOLUME_BINDING_MODE "WaitForFirstConsumer"

#define VOLUME_NO_ROOM                                                                                       \
    "it has reached its limit of volumes: delete unused claims, or run the pod on another host"

#define VOLUME_PATH(object) TEXTF(APPS_VOLUMES_PATH "/%s", apps_name(object))

const char *volume_host_of(const json_t *object);

/* The host in its annotation VOLUME_NEWER_COPY; "": there is none. */
const char *volume_newer_host_of(const json_t *object);

/* Sets `claim` and `uid` from a claimRef, or from a claim's metadata. */
void volume_read_claim(const json_t *ref, struct volume *out);

/* Reads a PersistentVolume. False: it is not one of kpeer's. */
bool volume_read(const json_t *object, struct volume *out);

/* A new PersistentVolume on `node`. If `v` has a claim, only a claim of that name can bind it. */
json_t *volume_object(const struct apps_node *node, const struct volume *v);

/* The claimRef that reserves a volume for "NAMESPACE/NAME". */
json_t *volume_claim_ref(const char *claim);

/* A digest in the form of a volume's id. */
void volume_digest(const char *text, char out[static APPS_VOLUME_BYTES]);

/* Whether any PersistentVolume in l->items has this id in its name or path. */
bool volume_is_in_api(const struct apps_look *l, const char *id);

/* One POST, merge PATCH or DELETE; false if it fails. Creating what exists is a success. A failure goes into
 * l->volume_error, unless another client has changed the object: the watch then starts another check. */
bool volume_write(struct apps_look *l, const char *method, const char *path, const json_t *body);

/* An event for the claim of `v`, unless it has the same one already. */
void volume_post_event(struct apps_look *l, const struct volume *v, const char *type, const char *reason,
                       const char *message);

/* Whether the host has just reported on its volumes. */
bool volume_has_reported(const struct apps_node *node);

/* Asks the host for a report, unless this check itself follows from reports. */
void volume_poll_host(const struct apps_look *l, struct apps_node *node);

bool volume_is_to_be_deleted(const struct volume *api);

/* Without room, the order says nothing about volumes: a host acts on what an order omits. */
void volume_add_to_order(struct apps_node *node, const struct volume *api);

/* "" for another kind of volume; NULL after the pod's last volume. */
const char *volume_claim_at(const json_t *pod, size_t index);

bool volume_is_used_by(const json_t *volumes, const json_t *pod);

#endif
