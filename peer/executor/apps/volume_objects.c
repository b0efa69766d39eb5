#include "peer/executor/apps/volume_objects.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/base/volumes.h"
#include "peer/executor/apps/created.h"
#include "protocol/base/mem.h"

#define CLASS         "local"
#define NO_PROVISION  "kubernetes.io/no-provisioner"
#define BINDING_MODE  "WaitForFirstConsumer"
#define PROVISIONED   "pv.kubernetes.io/provisioned-by"
#define DEFAULT_CLASS "storageclass.kubernetes.io/is-default-class"
#define MANAGED_BY    "app.kubernetes.io/managed-by"
#define LAST_APPLIED  "kubectl.kubernetes.io/last-applied-configuration"

/* ---- volumes ---- */

/* The API does not validate a claimRef. */
static void copy_word(char *out, size_t room, const char *text)
{
    mem_clip_text(out, room, volume_is_word(text) ? text : "invalid");
}

static void read_claim(const json_t *ref, struct volume *out)
{
    char claim[VOLUME_CLAIM_BYTES];
    snprintf(claim, sizeof claim, "%.63s/%.253s", apps_text(ref, "namespace", NULL),
             apps_text(ref, "name", NULL));
    copy_word(out->claim, sizeof out->claim, claim);
    copy_word(out->uid, sizeof out->uid, apps_text(ref, "uid", NULL));
}

bool volume_read(const json_t *object, struct volume *out)
{
    const char *name = apps_name(object);
    const char *phase = apps_text(object, "status", "phase", NULL);
    const json_t *spec = json_object_get(object, "spec");
    const json_t *ref = json_object_get(spec, "claimRef");
    if (!apps_is_kind(object, "PersistentVolume") ||
        strcmp(apps_annotation(object, PROVISIONED), "kpeer") != 0 ||
        strncmp(name, VOLUME_PREFIX, strlen(VOLUME_PREFIX)) != 0 ||
        !apps_is_volume(name + strlen(VOLUME_PREFIX)))
        return false;
    *out = (struct volume){0};
    mem_clip_text(out->id, sizeof out->id, name + strlen(VOLUME_PREFIX));
    mem_clip_text(out->stamp, sizeof out->stamp, apps_annotation(object, VOLUME_STAMP));
    if (json_is_object(ref))
        read_claim(ref, out);
    if (out->claim[0] && strcmp(phase, "Released") == 0)
        out->flags = VOLUME_RELEASED;
    else if (out->uid[0] || (out->claim[0] && strcmp(phase, "Bound") == 0))
        out->flags = VOLUME_BOUND;
    if (out->flags && apps_text(object, "metadata", "deletionTimestamp", NULL)[0])
        out->flags |= VOLUME_DELETING;
    if (strcmp(apps_text(spec, "persistentVolumeReclaimPolicy", NULL), "Delete") != 0)
        out->flags |= VOLUME_RETAIN;
    return true;
}

json_t *volume_claim_ref(const char *claim)
{
    size_t space = strcspn(claim, "/");
    return json_pack("{s:s,s:s,s:s%,s:s}", "apiVersion", "v1", "kind", "PersistentVolumeClaim", "namespace",
                     claim, space, "name", claim + space + (claim[space] != '\0'));
}

/* PROVISIONED makes Kubernetes leave the deletion of a released volume to kpeer. */
json_t *volume_object(const struct apps_node *node, const struct volume *v)
{
    const char *name = TEXTF(VOLUME_PREFIX "%s", v->id), *path = TEXTF(VOLUMES_DIR "/%s", v->id);
    const char *size = TEXTF("%uMi", node->report.disk_mb);
    json_t *affinity =
        json_pack("{s:{s:[{s:[{s:s,s:s,s:[s]}]}]}}", "required", "nodeSelectorTerms", "matchExpressions",
                  "key", "kubernetes.io/hostname", "operator", "In", "values", node->host.name);
    json_t *spec = json_pack("{s:{s:s},s:[s],s:s,s:s,s:s,s:{s:s},s:o,s:o*}", "capacity", "storage", size,
                             "accessModes", "ReadWriteOnce", "persistentVolumeReclaimPolicy",
                             v->flags & VOLUME_RETAIN ? "Retain" : "Delete", "storageClassName", CLASS,
                             "volumeMode", "Filesystem", "local", "path", path, "nodeAffinity", affinity,
                             "claimRef", v->claim[0] ? volume_claim_ref(v->claim) : NULL);
    return json_pack("{s:s,s:s,s:{s:s,s:{s:s,s:s*},s:{s:s,s:s*}},s:o}", "apiVersion", "v1", "kind",
                     "PersistentVolume", "metadata", "name", name, "labels", VOLUME_HOST_LABEL,
                     node->host.name, VOLUME_USED_LABEL, v->stamp[0] ? "true" : NULL, "annotations",
                     PROVISIONED, "kpeer", VOLUME_STAMP, v->stamp[0] ? v->stamp : NULL, "spec", spec);
}

json_t *volume_event(const struct volume *v, const char *reason, const char *message)
{
    json_auto_t *ref = volume_claim_ref(v->claim);
    return apps_event("PersistentVolumeClaim", apps_text(ref, "namespace", NULL),
                      apps_text(ref, "name", NULL), v->uid, reason, message);
}

/* ---- the class ---- */

const json_t *volume_class(const struct apps_look *l)
{
    for (size_t i = 0; i < json_array_size(l->items); i++) {
        const json_t *item = json_array_get(l->items, i);
        if (apps_is_kind(item, "StorageClass") && strcmp(apps_name(item), CLASS) == 0)
            return item;
    }
    return NULL;
}

static const char *manager_of(const json_t *object)
{
    return apps_text(object, "metadata", "labels", MANAGED_BY, NULL);
}

/* An older kpeer set no label. It created the class without `kubectl apply`, and always with DEFAULT_CLASS.
 */
bool volume_class_is_ours(const json_t *object)
{
    if (strcmp(apps_text(object, "provisioner", NULL), NO_PROVISION) != 0)
        return false;
    if (manager_of(object)[0])
        return strcmp(manager_of(object), "kpeer") == 0;
    return apps_annotation(object, DEFAULT_CLASS)[0] && !apps_annotation(object, LAST_APPLIED)[0] &&
           strcmp(apps_text(object, "volumeBindingMode", NULL), "Immediate") != 0;
}

static bool is_default(const json_t *object)
{
    return strcmp(apps_annotation(object, DEFAULT_CLASS), "true") == 0;
}

static int patch_class(struct apps_look *l, const char *patch, struct err *err)
{
    return apps_write(
        l->ctx, (const char *const[]){"patch", "storageclass", CLASS, "--type=merge", "-p", patch, NULL},
        NULL, err);
}

static int create_class(struct apps_look *l, bool as_default, struct err *err)
{
    json_auto_t *made =
        json_pack("{s:s,s:s,s:{s:s,s:{s:s},s:{s:s}},s:s,s:s,s:s}", "apiVersion", "storage.k8s.io/v1", "kind",
                  "StorageClass", "metadata", "name", CLASS, "labels", MANAGED_BY, "kpeer", "annotations",
                  DEFAULT_CLASS, as_default ? "true" : "false", "provisioner", NO_PROVISION,
                  "volumeBindingMode", BINDING_MODE, "reclaimPolicy", "Delete");
    exec_say(l->ctx, "volumes", -1, "creating the StorageClass " CLASS "%s", as_default ? " (default)" : "");
    return apps_write(l->ctx, (const char *const[]){"create", "-f", "-", NULL}, made, err);
}

int volume_class_was_deleted(struct apps_look *l, bool *deleted, struct err *err)
{
    return volume_class(l) ? 0
                           : created_before(l->ctx, "storage-class", "the StorageClass " CLASS, deleted, err);
}

int volume_class_keep(struct apps_look *l, struct err *err)
{
    const json_t *local = volume_class(l);
    bool other_default = false;
    for (size_t i = 0; i < json_array_size(l->items); i++) {
        const json_t *item = json_array_get(l->items, i);
        other_default |= item != local && apps_is_kind(item, "StorageClass") && is_default(item);
    }
    if (local && !volume_class_is_ours(local))
        return 0;
    int rc = 0;
    if (!local || !manager_of(local)[0]) {
        rc = local ? patch_class(l, "{\"metadata\":{\"labels\":{\"" MANAGED_BY "\":\"kpeer\"}}}", err)
                   : create_class(l, !other_default, err);
        rc = rc ? rc : created_record(l->ctx, "storage-class", err);
    }
    if (rc != 0 || !other_default || !is_default(local))
        return rc;
    /* Kubernetes before 1.26 rejects a claim without a class where two classes are the default. */
    exec_say(l->ctx, "volumes", -1, "the StorageClass " CLASS " is no longer the default");
    return patch_class(l, "{\"metadata\":{\"annotations\":{\"" DEFAULT_CLASS "\":\"false\"}}}", err);
}
