#include "peer/executor/apps/storage/volume_objects.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/backup_name.h"
#include "peer/base/text.h"
#include "peer/base/volumes.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/mem.h"

#define PROVISIONED "pv.kubernetes.io/provisioned-by"

const char *volume_host_of(const json_t *object)
{
    return jpath_text(object, "metadata.labels." VOLUME_HOST_LABEL);
}

const char *volume_newer_host_of(const json_t *object)
{
    const char *space = strchr(apps_annotation(object, VOLUME_NEWER_COPY), ' ');

    return space ? space + 1 : "";
}

/* The API does not validate a claimRef. */
static void copy_word(char *out, size_t room, const char *text)
{
    mem_clip_text(out, room, volume_is_word(text) ? text : "invalid");
}

void volume_read_claim(const json_t *ref, struct volume *out)
{
    char claim[VOLUME_CLAIM_BYTES];
    snprintf(claim, sizeof claim, "%.63s/%.253s", jpath_text(ref, "namespace"), jpath_text(ref, "name"));
    copy_word(out->claim, sizeof out->claim, claim);
    copy_word(out->uid, sizeof out->uid, jpath_text(ref, "uid"));
}

bool volume_read(const json_t *object, struct volume *out)
{
    const char *name = apps_name(object);
    const char *phase = jpath_text(object, "status.phase");
    const json_t *spec = json_object_get(object, "spec");
    const json_t *ref = json_object_get(spec, "claimRef");
    if (!jpath_is(object, "kind", "PersistentVolume") ||
        strcmp(apps_annotation(object, PROVISIONED), VOLUME_PROVISIONER) != 0 ||
        strncmp(name, VOLUME_PREFIX, strlen(VOLUME_PREFIX)) != 0 ||
        !apps_is_volume(name + strlen(VOLUME_PREFIX)))
        return false;
    *out = (struct volume){0};
    mem_clip_text(out->id, sizeof out->id, name + strlen(VOLUME_PREFIX));
    mem_clip_text(out->stamp, sizeof out->stamp, apps_annotation(object, VOLUME_STAMP));
    out->since_s = (uint64_t)backup_name_time(jpath_text(object, "metadata.creationTimestamp"));
    out->superseded_s = strtoull(apps_annotation(object, VOLUME_NEWER_COPY), NULL, 10);
    if (json_is_object(ref))
        volume_read_claim(ref, out);
    if (out->claim[0] && strcmp(phase, "Released") == 0)
        out->flags = VOLUME_RELEASED;
    else if (out->uid[0] || (out->claim[0] && strcmp(phase, "Bound") == 0))
        out->flags = VOLUME_BOUND;
    if (out->flags && jpath_text(object, "metadata.deletionTimestamp")[0])
        out->flags |= VOLUME_DELETING;
    if (!jpath_is(spec, "persistentVolumeReclaimPolicy", "Delete"))
        out->flags |= VOLUME_RETAIN;
    if (strcmp(apps_annotation(object, VOLUME_CLAIM), VOLUME_EPHEMERAL) == 0)
        out->flags |= VOLUME_SCRATCH;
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
                             v->flags & VOLUME_RETAIN ? "Retain" : "Delete", "storageClassName", VOLUME_CLASS,
                             "volumeMode", "Filesystem", "local", "path", path, "nodeAffinity", affinity,
                             "claimRef", v->claim[0] ? volume_claim_ref(v->claim) : NULL);
    return json_pack("{s:s,s:s,s:{s:s,s:{s:s,s:s*},s:{s:s,s:s*}},s:o}", "apiVersion", "v1", "kind",
                     "PersistentVolume", "metadata", "name", name, "labels", VOLUME_HOST_LABEL,
                     node->host.name, VOLUME_USED_LABEL, v->stamp[0] ? "true" : NULL, "annotations",
                     PROVISIONED, VOLUME_PROVISIONER, VOLUME_STAMP, v->stamp[0] ? v->stamp : NULL, "spec",
                     spec);
}

void volume_digest(const char *text, char out[static APPS_VOLUME_BYTES])
{
    uint8_t digest[crypto_generichash_BYTES];
    crypto_generichash(digest, sizeof digest, (const uint8_t *)text, strlen(text), NULL, 0);
    mem_hex(out, digest, (APPS_VOLUME_BYTES - 1) / 2);
}

/* Also a volume that a user made by hand for the directory, or that of the host which this one was cloned
 * from. */
bool volume_is_in_api(const struct apps_look *l, const char *id)
{
    json_each (object, l->items) {
        if (!jpath_is(object, "kind", "PersistentVolume"))
            continue;
        if (strstr(apps_name(object), id) || strstr(jpath_text(object, "spec.local.path"), id) ||
            strstr(jpath_text(object, "spec.hostPath.path"), id))
            return true;
    }
    return false;
}

/* ---- writes ---- */

bool volume_write(struct apps_look *l, const char *method, const char *path, const json_t *body)
{
    const struct api_request request = {
        method, path, API_ONCE | API_OPTIONAL, body,
        .media_type = strcmp(method, "PATCH") == 0 ? "application/merge-patch+json" : NULL};
    struct err why = {0};
    if (l->api_is_silent)
        return false;
    if (api_send(l->ctx, &request, NULL, &why) == 0)
        return true;
    l->api_is_silent = l->ctx->api_status == 0;
    if (l->ctx->api_status != WEB_CONFLICT)
        l->volume_error = why;
    return false;
}

/* A failure is ignored: a terminating namespace takes no events. */
void volume_post_event(struct apps_look *l, const struct volume *v, const char *type, const char *reason,
                       const char *message)
{
    char digest[APPS_VOLUME_BYTES];
    struct err why = {0};
    json_auto_t *ref = volume_claim_ref(v->claim);
    const char *space = jpath_text(ref, "namespace");
    json_auto_t *event =
        apps_event("PersistentVolumeClaim", space, jpath_text(ref, "name"), v->uid, reason, message);
    volume_digest(TEXTF("%s %s", v->uid, message), digest);
    json_object_set_new(event, "metadata",
                        json_pack("{s:s+,s:s}", "name", "kpeer-", digest, "namespace", space));
    json_object_set_new(event, "type", json_string(type));
    if (!l->api_is_silent &&
        api_create(l->ctx, API_QUICK, TEXTF("/api/v1/namespaces/%s/events", API_ESCAPE(space)), event,
                   &why) == 0)
        exec_say(l->ctx, "volumes", -1, "claim %s: %s", v->claim, message);
}

/* ---- orders ---- */

bool volume_has_reported(const struct apps_node *node)
{
    return node->reported && node->volume_report.node[0];
}

void volume_poll_host(const struct apps_look *l, struct apps_node *node)
{
    node->ordered |= !l->has_reports && !l->waited;
}

bool volume_is_to_be_deleted(const struct volume *api)
{
    return (api->flags & (VOLUME_RELEASED | VOLUME_RETAIN)) == VOLUME_RELEASED;
}

void volume_add_to_order(struct apps_node *node, const struct volume *api)
{
    if (!volume_add(&node->volume_order.list, api))
        node->volume_order.node[0] = '\0';
}

const char *volume_claim_at(const json_t *pod, size_t index)
{
    const json_t *volume = json_array_get(jpath_at(pod, "spec.volumes"), index);

    return volume ? jpath_text(volume, "persistentVolumeClaim.claimName") : NULL;
}

bool volume_is_used_by(const json_t *volumes, const json_t *pod)
{
    const char *name;

    for (size_t i = 0; (name = volume_claim_at(pod, i)) != NULL; i++)
        if (name[0] &&
            jpath_find(volumes, "claim", TEXTF("%s/%s", jpath_text(pod, "metadata.namespace"), name)))
            return true;
    return false;
}
