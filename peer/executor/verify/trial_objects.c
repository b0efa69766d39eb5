/* Creating and deleting the objects of `kpeer verify`. They all have one label and one owner. */

#include "peer/base/text.h"
#include "peer/executor/api/api.h"
#include "peer/executor/apps/apps.h"
#include "peer/executor/kubeadm/kubeadm.h"
#include "peer/executor/network/policy.h"
#include "peer/executor/verify/trial.h"
#include "peer/executor/apps/volume_objects.h"
#include "peer/executor/kube/yamlout.h"
#include "protocol/base/mem.h"

#define SERVER_POD 1 /* its place among the documents of trial.yaml */
#define CREATE_MS  30000
#define DELETE_MS  5000  /* a canceled step gets no more */
#define VOLUMES_MS 45000 /* a volume that was still mounted is deleted 30 s later */

/* A Job that starts no pod. It fails at its deadline and is then deleted, with everything that it owns. */
#define OWNER                                                                                                \
    "{apiVersion: batch/v1, kind: Job, metadata: {name: " TRIAL_NAME ", namespace: " PROBE_NAMESPACE         \
    ", labels: {app: " TRIAL_NAME "}}, spec: {parallelism: 0, activeDeadlineSeconds: %u, "                   \
    "ttlSecondsAfterFinished: 0, template: {spec: {restartPolicy: Never, containers: [{name: pause, "        \
    "image: '%s'}]}}}}\n"

static int apply_text(struct exec_ctx *ctx, const char *text, struct err *err)
{
    const struct api_call call = {
        .argv = (const char *const[]){"apply", "-f", "-", "--validate=false", NULL},
        .input = text,
        .timeout_ms = CREATE_MS,
    };
    int rc = api_call(ctx, &call, NULL, err);
    return rc == 0 ? 0 : err_wrap(err, "cannot create the test pods");
}

static int create_owner(struct exec_ctx *ctx, const char *image, unsigned life_s,
                        char uid[static PARSE_UUID_BYTES], struct err *err)
{
    const char *const argv[] = {
        "get", "job", TRIAL_NAME, "-n", PROBE_NAMESPACE, "-o", "jsonpath={.metadata.uid}", NULL};
    cleanup_result struct spawn_result res = {0};
    int rc = apply_text(ctx, TEXTF("---\n" OWNER, life_s, image), err);
    if (rc == 0)
        rc = api_request(ctx, argv, TRIAL_QUERY_MS, &res, err);
    if (rc == 0)
        mem_clip_text(uid, PARSE_UUID_BYTES, res.out);
    return rc;
}

static int add_manifest(struct yamlout *y, const char *yaml, const struct manifest_field *fields,
                        struct err *err)
{
    struct yamltree tree;
    int rc = manifest_load(yaml, fields, &tree, err);
    for (size_t i = 0; rc == 0 && i < tree.count; i++)
        yamlout_document(y, &tree.documents[i]);
    return rc;
}

static bool add_toleration(yaml_document_t *d, const char *key)
{
    int spec = yamltree_get(d, 1, "spec"), list = yamltree_get(d, spec, "tolerations");
    int entry = yamltree_add_map(d, list ? list : yamltree_add_seq(d, spec, "tolerations"), NULL);
    return entry && yamltree_set(d, entry, "key", key, false) &&
           yamltree_set(d, entry, "operator", "Exists", false);
}

/* The test pod tolerates the users' taints, but not those of masters or of Nodes that are unwell. */
static int add_server(struct exec_ctx *ctx, struct yamlout *y, const struct manifest_field *fields,
                      struct err *err)
{
    json_auto_t *nodes = json_array();
    json_auto_t *seen = json_object();
    struct yamltree tree;
    struct err why = {0};
    (void)api_list(ctx, &(struct api_list){"/api/v1/nodes", "Node", .once = true}, nodes, &why);
    int rc = manifest_load(trial_yaml, fields, &tree, err);
    for (size_t i = 0; rc == 0 && i < json_array_size(nodes); i++) {
        const json_t *taints = json_object_get(json_object_get(json_array_get(nodes, i), "spec"), "taints");
        for (size_t k = 0; k < json_array_size(taints); k++) {
            const char *key = apps_text(json_array_get(taints, k), "key", NULL);
            if (!label_is_system_taint(key) && !json_object_get(seen, key) &&
                add_toleration(&tree.documents[SERVER_POD], key))
                json_object_set_new(seen, key, json_true());
        }
    }
    for (size_t i = 0; rc == 0 && i < tree.count; i++)
        yamlout_document(y, &tree.documents[i]);
    return rc;
}

/* Not where an administrator has deleted the class `local`, or has made their own. */
static bool provides_volumes(struct exec_ctx *ctx)
{
    json_auto_t *classes = json_array();
    struct apps_look l = {.ctx = ctx, .items = classes};
    struct err why = {0};
    bool deleted = false;
    if (!ctx->cfg->volumes ||
        api_list(ctx, &(struct api_list){APPS_CLASSES_PATH, "StorageClass", .once = true}, classes, &why) !=
            0)
        return ctx->cfg->volumes;
    (void)volume_class_was_deleted(&l, &deleted, &why);
    return volume_class(&l) ? volume_class_is_ours(volume_class(&l)) : !deleted;
}

static int add_host(struct yamlout *y, bool with_claim, const char *node, const char *image,
                    const char *owner, struct err *err)
{
    const char *name = TEXTF(TRIAL_CALLER "%s", node),
               *claim = with_claim ? TEXTF(TRIAL_CLAIM "%s", node) : "";
    const struct manifest_field fields[] = {{"name", name},   {"node", node},   {"image", image},
                                            {"claim", claim}, {"owner", owner}, {0}};
    int rc = add_manifest(y, caller_yaml, fields, err);
    return rc == 0 && claim[0] ? add_manifest(y, claim_yaml, fields, err) : rc;
}

static int create_owned(struct trial *t, const char *server, const char *pause, const char *owner,
                        struct err *err)
{
    const struct manifest_field fields[] = {
        {"image", server},
        {"avoid", t->all > 1 ? t->step->node_name : TRIAL_NAME /* no Node's name */},
        {"type", t->ctx->cfg->services ? "LoadBalancer" : "NodePort"},
        {"owner", owner},
        {0},
    };
    cleanup_text char *text = NULL;
    struct yamlout y;
    size_t n = 0;
    bool with_claims = provides_volumes(t->ctx);
    yamlout_init(&y);
    int rc = add_server(t->ctx, &y, fields, err);
    for (size_t i = 0; rc == 0 && i < t->nodes; i++)
        rc = add_host(&y, with_claims, t->node[i], pause, owner, err);
    int finished = yamlout_finish(&y, &text, &n, rc == 0 ? err : NULL);
    if (rc != 0 || finished != 0)
        return rc != 0 ? rc : finished;
    return apply_text(t->ctx, text, err);
}

int trial_create(struct trial *t, unsigned life_s, struct err *err)
{
    struct kubeadm k;
    struct parse_images images = {0};
    char owner[PARSE_UUID_BYTES];
    int rc = kubeadm_at_hand(t->ctx, &k, err);
    if (rc == 0)
        rc = kubeadm_images(t->ctx, k.version, &images, err);
    if (rc != 0)
        return rc;
    const char *server = parse_image_of(&images, "coredns"), *pause = parse_image_of(&images, "pause");
    if (!server || !pause)
        return err_set(err, KPEER_ENOTFOUND, "kubeadm lists no CoreDNS or pause image for the test pods");
    policy_apply_for_probes(t->ctx);
    rc = create_owner(t->ctx, pause, life_s, owner, err);
    return rc == 0 ? create_owned(t, server, pause, owner, err) : rc;
}

static int delete_all(struct exec_ctx *ctx, bool force, struct err *err)
{
    uint32_t left = exec_left_ms(ctx);
    const char *limit = TEXTF("--timeout=%us", (DELETE_MS < left ? DELETE_MS : left) / 1000);
    const struct api_call call = {
        .argv = (const char *const[]){"delete", TRIAL_KINDS, "-n", PROBE_NAMESPACE, "-l", "app=" TRIAL_NAME,
                                      "--ignore-not-found", limit, force ? "--force" : NULL,
                                      "--grace-period=0", NULL},
        .timeout_ms = DELETE_MS,
        .once = !force, /* the forced one follows */
    };
    return api_call(ctx, &call, NULL, err);
}

/* No kubelet confirms that a pod has exited on a Node that died, and some do so most of a minute later. */
int trial_delete(struct exec_ctx *ctx, bool hurry, struct err *err)
{
    int rc = delete_all(ctx, false, err);
    return rc == 0 || hurry || spawn_canceled() ? rc : delete_all(ctx, true, err);
}

/* The class may retain volumes, and kpeer retains one whose claim came and went without a master. A
 * volume without a stamp is on a host with an older kpeer, where it may have held data without a label. */
static void allow_deletion(struct exec_ctx *ctx, const json_t *volume)
{
    const char *const argv[] = {"patch",
                                "persistentvolume",
                                apps_text(volume, "metadata", "name", NULL),
                                "--type=merge",
                                "-p",
                                "{\"spec\":{\"persistentVolumeReclaimPolicy\":\"Delete\"}}",
                                NULL};
    if (strcmp(apps_text(volume, "spec", "persistentVolumeReclaimPolicy", NULL), "Retain") == 0 &&
        apps_text(volume, "metadata", "annotations", VOLUME_STAMP, NULL)[0])
        (void)api_request_once(ctx, argv, TRIAL_QUERY_MS, NULL, NULL);
}

static bool are_volumes_gone(struct exec_ctx *ctx)
{
    json_auto_t *volumes = json_array();
    bool gone = api_list(ctx, &(struct api_list){APPS_VOLUMES_PATH, "PersistentVolume", .once = true},
                         volumes, NULL) == 0;
    for (size_t i = 0; i < json_array_size(volumes); i++) {
        const json_t *volume = json_array_get(volumes, i);
        const json_t *claim = json_object_get(json_object_get(volume, "spec"), "claimRef");
        if (strcmp(apps_text(claim, "namespace", NULL), PROBE_NAMESPACE) != 0 ||
            !text_after(apps_text(claim, "name", NULL), TRIAL_CLAIM))
            continue;
        allow_deletion(ctx, volume);
        gone = false;
    }
    return gone;
}

bool trial_await_volumes(struct exec_ctx *ctx)
{
    uint64_t until = clock_ms() + VOLUMES_MS;
    while (ctx->cfg->volumes && !are_volumes_gone(ctx))
        if (!trial_pause(ctx, until))
            return false;
    return true;
}
