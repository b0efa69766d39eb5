#include "peer/executor/apps/storage/rebind.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/apps/storage/volumes.h"
#include "peer/executor/apps/users/users.h"
#include "peer/executor/backup/restic/ledger.h"
#include "peer/executor/backup/rollback/rollback.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/cluster/power/power.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "protocol/base/mem.h"

#define NODES "/registry/minions/"
#define MANAGED_SLICES                                                                                       \
    "/apis/discovery.k8s.io/v1/endpointslices?labelSelector=endpointslice.kubernetes.io/managed-by%3D"       \
    "endpointslice-controller.k8s.io"

/* These keys, and all below those that end with a slash, keep their current values. They are copied as bytes
 * before the API starts: no client may see a Node with an old address or pod network. */
static const char *const kept[] = {
    NODES,
    "/registry/csinodes/",
    "/registry/leases/kube-node-lease/",
    "/registry/volumeattachments/",
    "/registry/configmaps/kube-system/kubeadm-config",
    "/registry/configmaps/kube-system/kubelet-config",
    ("/registry/configmaps/kube-system/" LEDGER_NAME),
    ("/registry/secrets/" PROBE_NAMESPACE "/kpeer-backup"),
};

/* API servers register their addresses again when they start. */
static const char *const dropped[] = {"/registry/masterleases/", ROLLBACK_ORDER_KEY};

#define KEY_OF(resource, object)                                                                             \
    TEXTF("/registry/" resource "/%s/%s", jpath_text(object, "metadata.namespace"), apps_name(object))

/* ---- before ---- */

/* Adds to `values`, in base64. One key at a time, because the size of a response is limited. */
static int save_keys(struct exec_ctx *ctx, const char *range, json_t *values, struct err *err)
{
    json_auto_t *listing = NULL;
    json_t *request = etcd_range(range);

    json_object_set_new(request, "keys_only", json_true());
    int rc = etcd_call(ctx, "range", request, &listing, err);
    const json_t *keys = json_object_get(listing, "kvs");
    json_each_while (item, keys, rc == 0) {
        const char *key = jpath_text(item, "key");
        json_auto_t *found = NULL;
        rc = etcd_call(ctx, "range", json_pack("{s:s}", "key", key), &found, err);
        json_object_set(values, key, jpath_at(found, "kvs.0.value"));
    }
    if (rc == 0 && !keys && strcmp(range, NODES) == 0)
        rc = err_set(err, KPEER_EREFUSED, "etcd has no Nodes in " NODES ": --etcd-prefix is not supported");
    return rc;
}

static bool has_lasting_volume(const json_t *pod)
{
    static const char *const own[] = {"projected", "configMap", "secret", "emptyDir", "downwardAPI", "image"};
    const json_t *volumes = jpath_at(pod, "spec.volumes");
    size_t lasting = json_array_size(volumes);

    json_each (volume, volumes)
        for (size_t k = 0; k < COUNT_OF(own); k++)
            lasting -= json_object_get(volume, own[k]) != NULL;
    return lasting > 0;
}

/* EndpointSlices are kept because pods may have other addresses by now, and the controllers start late. */
int rollback_save(struct exec_ctx *ctx, json_t *saved, struct err *err)
{
    json_auto_t *pods = json_array(), *slices = json_array();
    int rc = api_list(ctx, API_RETRY, APPS_VOLUMES_PATH, yamljson_array(saved, "volumes"), err);

    (void)api_list(ctx, API_ONCE, MANAGED_SLICES, slices, NULL); /* from Kubernetes 1.21 on */
    json_each_while (item, slices, rc == 0)
        rc = save_keys(ctx, KEY_OF("endpointslices", item), yamljson_object(saved, "updated"), err);
    for (size_t i = 0; rc == 0 && i < COUNT_OF(kept); i++)
        rc = save_keys(ctx, kept[i], yamljson_object(saved, "kept"), err);
    if (rc == 0)
        rc = api_list(ctx, API_RETRY, "/api/v1/pods", pods, err);
    json_each_while (pod, pods, rc == 0)
        if (has_lasting_volume(pod) && json_object_set(yamljson_object(saved, "writers"), KEY_OF("pods", pod),
                                                       jpath_at(pod, "metadata.uid")))
            rc = err_set(err, KPEER_ENOMEM, "out of memory");
    return rc;
}

/* ---- before the API starts ---- */

static int put_keys(struct exec_ctx *ctx, json_t *values, bool only_existing, struct err *err)
{
    json_each_member (key, value, values) {
        json_auto_t *found = NULL;
        if (only_existing && etcd_call(ctx, "range", json_pack("{s:s}", "key", key), &found, err))
            return err->code;
        if ((!only_existing || json_object_get(found, "kvs")) &&
            etcd_call(ctx, "put", json_pack("{s:s,s:O}", "key", key, "value", value), NULL, err))
            return err->code;
    }
    return 0;
}

/* A stored pod has its UID as text. If pods are encrypted, all count as newer, which is safe. */
static int list_newer(struct exec_ctx *ctx, json_t *pods, char out[static STEP_BLOB_MAX], struct err *err)
{
    json_each_member (key, uid, pods) {
        cleanup_free char *stored = NULL;
        size_t n = 0;
        if (etcd_get(ctx, key, &stored, &n, err))
            return err->code;
        if (!memmem(stored, n, json_string_value(uid), json_string_length(uid)))
            text_append(out, STEP_BLOB_MAX, " ", "%.*s", POWER_UID_DIGITS, json_string_value(uid));
    }
    return 0;
}

int rollback_merge(struct exec_ctx *ctx, const json_t *saved, char writers[static STEP_BLOB_MAX],
                   struct err *err)
{
    int rc = saved ? 0 : err_set(err, KPEER_ESTATE, "the current Nodes were not saved");

    for (size_t i = 0; rc == 0 && i < COUNT_OF(dropped); i++)
        rc = etcd_call(ctx, "deleterange", etcd_range(dropped[i]), NULL, err);
    for (size_t i = 0; rc == 0 && i < COUNT_OF(kept); i++)
        if (kept[i][strlen(kept[i]) - 1] == '/') /* a deleted ConfigMap returns */
            rc = etcd_call(ctx, "deleterange", etcd_range(kept[i]), NULL, err);
    if (rc || users_prune_etcd(ctx, err) || put_keys(ctx, json_object_get(saved, "kept"), false, err) ||
        put_keys(ctx, json_object_get(saved, "updated"), true, err))
        return err->code;
    return list_newer(ctx, json_object_get(saved, "writers"), writers, err);
}

/* ---- before the controllers start ---- */

static int settle_volume(struct exec_ctx *ctx, const json_t *now, struct err *err)
{
    static const char policy[] = "spec.persistentVolumeReclaimPolicy", owner[] = "spec.claimRef.uid";
    json_auto_t *then = NULL,
                *retain = json_pack("{s:{s:s}}", "spec", "persistentVolumeReclaimPolicy", "Retain");
    const char *host = volume_host_of(now);
    int rc = rebind_read(ctx, apps_name(now), &then, err);
    const json_t *claim = jpath_at(then, "spec.claimRef");

    if (rc || !claim)
        return rc == KPEER_ENOTFOUND ? 0 : rc;
    bool half_rebound = !jpath_at(then, "metadata.uid");
    if (volume_read(now, &(struct volume){0}) && *host &&
        (half_rebound || rebind_is_held(then) || strcmp(volume_host_of(then), host) != 0)) {
        exec_say(ctx, "restore", -1, "%s stays on %s, where its data is", apps_name(now), host);
        if (rebind_delete_stranded(ctx, claim, host, err) ||
            rebind_volume(ctx, apps_name(now), host, false, err))
            return err->code;
    }
    bool must_retain = jpath_is(now, policy, "Retain") || !jpath_is(now, owner, jpath_text(then, owner));
    return must_retain ? api_patch(ctx, API_RETRY, VOLUME_PATH(now), retain, err) : 0;
}

int rollback_settle(struct exec_ctx *ctx, const json_t *saved, struct err *err)
{
    const json_t *volumes = json_object_get(saved, "volumes");
    int rc = volumes_withdraw(ctx, err);

    json_each_while (volume, volumes, rc == 0)
        rc = settle_volume(ctx, volume, err);
    return rc;
}
