#include "peer/executor/host/kubeadm/documents.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/kube/manifest.h"

static const char *const api_versions[] = {
    [KUBEADM_V1BETA2] = "kubeadm.k8s.io/v1beta2",
    [KUBEADM_V1BETA3] = "kubeadm.k8s.io/v1beta3",
    [KUBEADM_V1BETA4] = "kubeadm.k8s.io/v1beta4",
};

int documents_api(const char *version, enum kubeadm_api *api, struct err *err)
{
    const struct kubernetes *rules = kubernetes_of(version);
    struct version v;
    if (!wanted_minor(version, &v))
        return err_set(err, KPEER_EINVAL, "\"%.40s\" is not a Kubernetes version", version);
    if (!rules)
        return err_set(err, KPEER_EVERSION, "kubeadm %u.%u supports no configuration that kpeer can write",
                       v.major, v.minor);
    *api = rules->kubeadm_api;
    return 0;
}

/* As a field of a manifest, which 0 leaves out. */
#define SECONDS(count) ((count) ? TEXTF("%us", (unsigned)(count)) : NULL)

/* kubeadm repeats a call that fails for so long, whatever the API server says: one that it refuses for good
 * is told only then. Within it the API server of a new control plane has to come up. */
#define API_CALL_S 600

/* From v1beta4 on arguments of a program are no map, but a list of names and values. */
static void list_arguments(json_t *holder, const char *key)
{
    json_t *map = json_object_get(holder, key);
    json_t *list = map ? json_array() : NULL;
    json_each_member (name, value, map)
        json_array_append_new(list, json_pack("{s:s, s:O}", "name", name, "value", value));
    json_object_set_new(holder, key, list);
}

static int make_document(const char *yaml, enum kubeadm_api api, const struct manifest_field *fields,
                         bool runs_pods, char **out, size_t *n, struct err *err)
{
    json_auto_t *documents = NULL;
    int rc = manifest_load(yaml, fields, &documents, err);
    json_t *node = jpath_at(documents, "0.nodeRegistration");
    if (api == KUBEADM_V1BETA4) {
        list_arguments(node, "kubeletExtraArgs");
        list_arguments(jpath_at(documents, "1.controllerManager"), "extraArgs");
    }
    /* kubeadm keeps the users' pods away from a master, unless it is told of no taint: an empty list. */
    if (runs_pods)
        json_object_set_new(node, "taints", json_array());
    return rc ? rc : yamljson_emit(documents, out, n, err);
}

int documents_init(const struct document_init *d, char **out, size_t *n, struct err *err)
{
    const struct document_node *node = &d->node;
    const char *wait = SECONDS(node->wait_s);
    bool v1beta4 = node->api == KUBEADM_V1BETA4;
    const struct manifest_field fields[] = {
        {"api", api_versions[node->api]},
        {"token", d->token.token},
        {"ttl", SECONDS(d->token.ttl_s)},
        {"description", d->token.description},
        {"name", node->name},
        {"address", node->address},
        {"cri_socket", node->cri_socket},
        {"resolv_conf", node->resolv_conf},
        {v1beta4 ? "wait" : "wait_before_v1beta4", wait},
        {"api_call", v1beta4 ? SECONDS(API_CALL_S) : NULL},
        {"version", d->kubernetes_version},
        {"endpoint", d->endpoint},
        {"image_repository", d->image_repository},
        {"pull_policy", d->skips_pull && node->api >= KUBEADM_V1BETA3 ? "Never" : NULL},
        {"keys", v1beta4 ? "ECDSA-P256" : NULL},
        {"pod_cidr", d->pod_cidr},
        {"service_cidr", d->service_cidr},
        {"cgroup_driver", d->cgroup_driver},
        {"status_update", v1beta4 ? NULL : "3s"},
        {"status_report", v1beta4 ? NULL : "5m0s"},
        {0},
    };
    return make_document(init_yaml, node->api, fields, d->runs_pods, out, n, err);
}

/* kubeadm fills in its own registry, and later versions have another one: it is left to them. */
static bool is_default_registry(const char *name)
{
    return strcmp(name, "k8s.gcr.io") == 0 || strcmp(name, "registry.k8s.io") == 0;
}

/* The cluster's configuration for another version of kubeadm than that which wrote it. */
static int renew_cluster(const char *cluster, const char *version, char **out, size_t *n, struct err *err)
{
    json_auto_t *config = NULL;
    if (yamljson_load_first(cluster, strlen(cluster), &config, err) != 0)
        return err_wrap(err, "the cluster's configuration");
    if (is_default_registry(jpath_text(config, "imageRepository")))
        json_object_del(config, "imageRepository");
    if (json_object_set_new(config, "kubernetesVersion", json_string(version)) != 0)
        return err_set(err, KPEER_EINVAL, "the cluster's configuration is empty");
    return yamljson_emit(config, out, n, err);
}

int documents_restore(const struct document_node *node, const char *version, const char *cluster, char **out,
                      size_t *n, struct err *err)
{
    cleanup_text char *own = NULL, *renewed = NULL;
    char *all = NULL;
    size_t own_n = 0, renewed_n = 0;
    const struct manifest_field fields[] = {
        {"api", api_versions[node->api]},   {"name", node->name},
        {"address", node->address},         {"cri_socket", node->cri_socket},
        {"resolv_conf", node->resolv_conf}, {0},
    };
    int rc = make_document(restore_yaml, node->api, fields, true, &own, &own_n, err);
    if (rc == 0)
        rc = renew_cluster(cluster, version, &renewed, &renewed_n, err);
    if (rc)
        return rc;
    int length = asprintf(&all, "%s%s", own, renewed); /* each begins with its "---" */
    if (length < 0)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    *out = all;
    *n = (size_t)length;
    return 0;
}

int documents_patched(const char *document, size_t document_bytes, const char *folder, char **out, size_t *n,
                      struct err *err)
{
    json_auto_t *documents = NULL;
    int rc = yamljson_load_plain(document, document_bytes, &documents, NULL, err);
    json_t *init = json_array_get(documents, 0);
    if (rc == 0 && json_object_set_new(init, "patches", json_pack("{s:s}", "directory", folder)) != 0)
        rc = err_set(err, KPEER_ENOMEM, "out of memory");
    return rc ? rc : yamljson_emit(documents, out, n, err);
}

int documents_join(const struct document_join *d, char **out, size_t *n, struct err *err)
{
    const struct document_node *node = &d->node;
    bool v1beta4 = node->api == KUBEADM_V1BETA4;
    bool known = d->discovery && d->discovery[0];
    const struct manifest_field fields[] = {
        {"api", api_versions[node->api]},
        {"token", known ? NULL : d->token},
        {"endpoint", known ? NULL : d->endpoint},
        {"ca_hash", known ? NULL : d->ca_hash},
        {"discovery_file", d->discovery},
        {"taint", d->taint},
        {"taint_effect", d->taint ? "NoSchedule" : NULL},
        {"tls_token", known ? d->token : NULL},
        {"name", node->name},
        {"address", node->address},
        {"cri_socket", node->cri_socket},
        {"resolv_conf", node->resolv_conf},
        {"wait", v1beta4 ? SECONDS(node->wait_s) : NULL},
        {"api_call", v1beta4 ? SECONDS(API_CALL_S) : NULL},
        {v1beta4 ? "discovery" : "discovery_before_v1beta4", SECONDS(d->discovery_timeout_s)},
        {0},
    };
    return make_document(join_yaml, node->api, fields, false, out, n, err);
}

int documents_token(enum kubeadm_api api, const struct document_token *token, const char *kubernetes_version,
                    const char *cri_socket, char **out, size_t *n, struct err *err)
{
    const struct manifest_field fields[] = {
        {"api", api_versions[api]},
        {"token", token->token},
        {"ttl", SECONDS(token->ttl_s)},
        {"description", token->description},
        {"cri_socket", cri_socket},
        {"version", kubernetes_version},
        {0},
    };
    return make_document(token_yaml, api, fields, false, out, n, err);
}
