#include "peer/executor/apps/storage/deleted_claims.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/executor/apps/storage/volume_expiry.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "protocol/base/mem.h"

#define NAME       "kpeer-deleted-claims"
#define COLLECTION PROBE_PATH "/configmaps"
#define PATH       COLLECTION "/" NAME
#define DATA_MAX   ((size_t)512 * 1024) /* half of what a ConfigMap holds */
#define MARGIN_S   86400                /* a host that is down starts the period later */
#define FORMAT     (JSON_COMPACT | JSON_SORT_KEYS)

json_t *claim_manifest(const json_t *claim)
{
    json_t *all = jpath_at(claim, "metadata.annotations");
    json_t *annotations = json_deep_copy(all);

    json_each_key (key, all)
        if (strstr(key, ".kubernetes.io/"))
            json_object_del(annotations, key);
    return json_pack("{s:{s:s,s:O*,s:o*},s:{s:O*,s:O*,s:O*}}", "metadata", "name", apps_name(claim), "labels",
                     jpath_at(claim, "metadata.labels"), "annotations", annotations, "spec", "accessModes",
                     jpath_at(claim, "spec.accessModes"), "resources", jpath_at(claim, "spec.resources"),
                     "storageClassName", jpath_at(claim, "spec.storageClassName"));
}

/* Lists leave out a longer annotation than API_ANNOTATION_MAX. */
json_t *deleted_claims_describe(const json_t *claim)
{
    if (jpath_find(jpath_at(claim, "metadata.ownerReferences"), "kind", "Pod"))
        return json_string(VOLUME_EPHEMERAL);
    json_auto_t *described =
        json_pack("{s:s,s:o}", "uid", jpath_text(claim, "metadata.uid"), "manifest", claim_manifest(claim));
    if (json_dumpb(described, NULL, 0, FORMAT) >= API_ANNOTATION_MAX)
        jpath_remove(described, "manifest.metadata.annotations");
    if (json_dumpb(described, NULL, 0, FORMAT) >= API_ANNOTATION_MAX)
        jpath_remove(described, "manifest.metadata.labels");
    cleanup_free char *text = json_dumps(described, FORMAT);
    return text ? json_string(text) : NULL;
}

void deleted_claims_annotate(struct apps_look *l, const json_t *claim, const json_t *volume)
{
    json_auto_t *value = deleted_claims_describe(claim);

    if (!value || strcmp(apps_annotation(volume, VOLUME_CLAIM), json_string_value(value)) == 0)
        return;
    json_auto_t *patch = json_pack("{s:{s:{s:O}}}", "metadata", "annotations", VOLUME_CLAIM, value);
    volume_write(l, "PATCH", VOLUME_PATH(volume), patch);
}

/* An entry of the ConfigMap is the time of the deletion, a space and the annotation. */
static long long time_of(const json_t *entry)
{
    return json_is_string(entry) ? strtoll(json_string_value(entry), NULL, 10) : 0;
}

static const char *claim_of(const json_t *entry)
{
    const char *text = json_is_string(entry) ? strchr(json_string_value(entry), '{') : NULL;

    return text ? text : "";
}

static void forget_old(json_t *data, long long before_s)
{
    while (json_object_size(data) > 0) {
        const char *oldest = NULL;
        size_t bytes = 0;
        json_each_member (id, entry, data) {
            bytes += strlen(id) + json_string_length(entry);
            if (!oldest || time_of(entry) < time_of(json_object_get(data, oldest)))
                oldest = id;
        }
        if (bytes <= DATA_MAX && time_of(json_object_get(data, oldest)) >= before_s)
            return;
        json_object_del(data, oldest);
    }
}

static json_t *list_deleted(const struct apps_look *l)
{
    json_t *entries = json_object();

    json_each (object, l->items) {
        const char *claim = apps_annotation(object, VOLUME_CLAIM);
        struct volume v;
        if (claim[0] && volume_read(object, &v) && volume_is_to_be_deleted(&v) &&
            volume_expiry_applies(l->ctx, &v))
            json_object_set_new(entries, v.id, json_sprintf("%lld %s", (long long)time(NULL), claim));
    }
    return entries;
}

/* A failure does not keep the volumes: their claims are then created with default values. */
void deleted_claims_remember(struct apps_look *l)
{
    json_auto_t *entries = list_deleted(l);
    json_auto_t *stored = NULL;
    struct err why = {0};

    if (json_object_size(entries) == 0)
        return;
    if (api_get(l->ctx, API_ONCE | API_OPTIONAL, PATH, &stored, &why) != 0) {
        l->volume_error = why;
        return;
    }
    json_t *known = json_object_get(stored, "data");
    json_each_member (id, entry, known)
        if (!json_object_get(entries, id) ||
            strcmp(claim_of(entry), claim_of(json_object_get(entries, id))) == 0)
            json_object_set(entries, id, entry);
    if (json_equal(entries, known))
        return;
    forget_old(entries, time(NULL) - l->ctx->cfg->keep_deleted_ms / 1000 - MARGIN_S);
    json_auto_t *object = json_pack("{s:s,s:s,s:{s:s},s:O}", "apiVersion", "v1", "kind", "ConfigMap",
                                    "metadata", "name", NAME, "data", entries);
    volume_write(l, stored ? "PUT" : "POST", stored ? PATH : COLLECTION, object);
}

int deleted_claims_find(struct exec_ctx *ctx, const char *id, json_t **out, struct err *err)
{
    json_auto_t *volume = NULL;
    json_auto_t *stored = NULL;

    if (api_get(ctx, API_OPTIONAL, TEXTF(APPS_VOLUMES_PATH "/" VOLUME_PREFIX "%s", id), &volume, err) != 0 ||
        api_get(ctx, API_OPTIONAL, PATH, &stored, err) != 0)
        return err->code;
    *out = json_loads(apps_annotation(volume, VOLUME_CLAIM), 0, NULL);
    if (!*out)
        *out = json_loads(claim_of(json_object_get(json_object_get(stored, "data"), id)), 0, NULL);
    return 0;
}
