#include "peer/executor/apps/storage/rebind.h"

#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/mem.h"

#define VOLUME(name)  TEXTF(APPS_VOLUMES_PATH "/%s", name)
#define SAVED_PREFIX  "kpeer-rebind-"
#define SAVED_LABEL   "kpeer/rebind"
#define SAVED(name)   TEXTF(API_SYSTEM "/configmaps/" SAVED_PREFIX "%s", name)
#define SELECTED_NODE "volume.kubernetes.io/selected-node"
#define NO_HOST       "held_by_kpeer" /* a valid label value, but no valid host name */

static json_t *affinity_for(const char *host)
{
    return json_pack("{s:{s:[{s:[{s:s,s:s,s:[s]}]}]}}", "required", "nodeSelectorTerms", "matchExpressions",
                     "key", "kubernetes.io/hostname", "operator", "In", "values", host);
}

bool rebind_is_held(const json_t *volume)
{
    json_auto_t *nowhere = affinity_for(NO_HOST);

    return json_equal(jpath_at(volume, "spec.nodeAffinity"), nowhere);
}

int rebind_read(struct exec_ctx *ctx, const char *name, json_t **out, struct err *err)
{
    json_auto_t *saved = NULL;
    int code = api_get(ctx, API_RETRY, VOLUME(name), out, err);

    if (code != KPEER_ENOTFOUND)
        return code;
    code = api_get(ctx, API_OPTIONAL, SAVED(name), &saved, err);
    if (code)
        return code;
    *out = json_loads(jpath_text(saved, "data.volume"), 0, NULL);
    return *out ? 0 : err_set(err, KPEER_ENOTFOUND, "the PersistentVolume %s does not exist", name);
}

static json_t *successor_of(const json_t *volume, const char *host, bool held)
{
    static const char *const assigned[] = {"uid",
                                           "resourceVersion",
                                           "creationTimestamp",
                                           "deletionTimestamp",
                                           "deletionGracePeriodSeconds",
                                           "managedFields",
                                           "generation"};
    json_auto_t *next = json_deep_copy(volume);
    json_t *metadata = json_object_get(next, "metadata");

    json_object_del(next, "status");
    for (size_t i = 0; i < COUNT_OF(assigned); i++)
        json_object_del(metadata, assigned[i]);
    json_object_del(json_object_get(metadata, "annotations"), VOLUME_NEWER_COPY);
    if (json_object_set_new(json_object_get(metadata, "labels"), VOLUME_HOST_LABEL, json_string(host)) ||
        json_object_set_new(json_object_get(next, "spec"), "nodeAffinity",
                            affinity_for(held ? NO_HOST : host)))
        return NULL;
    return json_incref(next);
}

/* The dry run shows that admission control accepts the successor: it then fails only because of its name. */
static int delete_volume(struct exec_ctx *ctx, const json_t *volume, const json_t *next, struct err *err)
{
    const char *name = apps_name(volume), *uid = jpath_text(volume, "metadata.uid");
    cleanup_free char *text = json_dumps(next, JSON_COMPACT);
    json_auto_t *saved =
        json_pack("{s:s,s:s,s:{s:s+,s:{s:s}},s:{s:s}}", "apiVersion", "v1", "kind", "ConfigMap", "metadata",
                  "name", SAVED_PREFIX, name, "labels", SAVED_LABEL, "true", "data", "volume", text);
    json_auto_t *options = json_pack("{s:{s:s}}", "preconditions", "uid", uid);
    json_auto_t *unprotect = json_pack("{s:{s:s,s:n}}", "metadata", "uid", uid, "finalizers");
    const struct api_request request = {
        .method = "DELETE", .path = VOLUME(name), .how = API_OPTIONAL, .body = options};
    int code = api_create(ctx, API_OPTIONAL, APPS_VOLUMES_PATH "?dryRun=All", next, err);

    if (!code)
        code = api_apply(ctx, API_RETRY, SAVED(name), saved, err);
    if (!code)
        code = api_send(ctx, &request, NULL, err);
    return code ? code : api_patch(ctx, API_OPTIONAL, VOLUME(name), unprotect, err);
}

static int update_claim(struct exec_ctx *ctx, const json_t *ref, const char *host, struct err *err)
{
    const char *path = TEXTF("/api/v1/namespaces/%s/persistentvolumeclaims/%s",
                             API_ESCAPE(jpath_text(ref, "namespace")), API_ESCAPE(jpath_text(ref, "name")));
    json_auto_t *patch = json_pack("{s:{s:s,s:{s:s}}}", "metadata", "uid", jpath_text(ref, "uid"),
                                   "annotations", SELECTED_NODE, host);

    return api_patch(ctx, API_ONCE, path, patch, err);
}

int rebind_volume(struct exec_ctx *ctx, const char *name, const char *host, bool held, struct err *err)
{
    json_auto_t *volume = NULL;
    int code = rebind_read(ctx, name, &volume, err);

    if (code)
        return code;
    json_auto_t *next = successor_of(volume, host, held);
    bool exists = jpath_at(volume, "metadata.uid") != NULL;
    if (!exists || jpath_at(volume, "metadata.deletionTimestamp") ||
        !json_equal(json_object_get(volume, "spec"), json_object_get(next, "spec")) ||
        !jpath_is(volume, "metadata.labels." VOLUME_HOST_LABEL, host)) {
        code = exists ? delete_volume(ctx, volume, next, err) : 0;
        if (!code)
            code = api_create(ctx, API_RETRY, APPS_VOLUMES_PATH, next, err);
    }
    if (code)
        return err_wrap(err, "cannot rebind the PersistentVolume %s", name);
    if (!held) /* on a bound claim, the annotation only informs */
        (void)update_claim(ctx, jpath_at(volume, "spec.claimRef"), host, NULL);
    return api_delete(ctx, API_RETRY, SAVED(name), err);
}

/* While the old PersistentVolume exists, it decides: the rebind is dropped. */
int rebind_finish(struct exec_ctx *ctx, const char *name, struct err *err)
{
    json_auto_t *saved = NULL;
    json_auto_t *volume = NULL;
    int code = api_get(ctx, API_OPTIONAL, SAVED(name), &saved, err);

    if (code || !saved)
        return code;
    code = rebind_read(ctx, name, &volume, err);
    return code ? code : rebind_volume(ctx, name, volume_host_of(volume), rebind_is_held(volume), err);
}

int rebind_finish_all(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *list = json_array();
    int code = api_list(ctx, API_ONCE, API_SYSTEM "/configmaps?labelSelector=kpeer%2Frebind", list, err);

    json_each_while (saved, list, !code) {
        const char *name = text_after(apps_name(saved), SAVED_PREFIX);
        code = name ? rebind_finish(ctx, name, err) : 0;
    }
    return code == KPEER_ENOTFOUND ? 0 : code;
}

static bool is_stranded(const json_t *pod, const json_t *claim, const char *host)
{
    if (jpath_is(pod, "status.phase", "Succeeded") || jpath_is(pod, "status.phase", "Failed"))
        return false;
    return jpath_at(pod, "spec.nodeName") && !jpath_is(pod, "spec.nodeName", host) &&
           jpath_find(jpath_at(pod, "spec.volumes"), "persistentVolumeClaim.claimName",
                      jpath_text(claim, "name"));
}

int rebind_delete_stranded(struct exec_ctx *ctx, const json_t *claim, const char *host, struct err *err)
{
    const char *path = TEXTF("/api/v1/namespaces/%s/pods", API_ESCAPE(jpath_text(claim, "namespace")));
    json_auto_t *pods = json_array();
    int rc = api_list(ctx, API_RETRY, path, pods, err);

    json_each_while (pod, pods, rc == 0)
        if (is_stranded(pod, claim, host))
            rc = api_delete(ctx, API_RETRY, TEXTF("%s/%s", path, apps_name(pod)), err);
    return rc;
}
