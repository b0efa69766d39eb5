/* The user's documents over kpeer's own. Pure. */
#include <stdio.h>
#include <string.h>

#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "protocol/base/mem.h"

static json_t *arguments_as_list(json_t *arguments)
{
    json_t *list = json_is_array(arguments) ? json_copy(arguments) : json_array();
    json_each_member (name, value, arguments)
        json_array_append_new(list, json_pack("{s:s, s:O}", "name", name, "value", value));
    return list;
}

/* The user's flags replace kpeer's of the same name. */
static json_t *merge_arguments(json_t *own, json_t *given, enum kubeadm_api api)
{
    json_auto_t *base = arguments_as_list(own), *added = arguments_as_list(given), *list = json_array();
    json_each (each, base)
        if (!jpath_find(added, "name", jpath_text(each, "name")))
            json_array_append(list, each);
    json_array_extend(list, added);
    if (api == KUBEADM_V1BETA4)
        return json_incref(list);
    json_t *map = json_object();
    json_each (item, list)
        json_object_set(map, jpath_text(item, "name"), json_object_get(item, "value"));
    return map;
}

static int merge_fields(json_t *into, json_t *given, enum kubeadm_api api)
{
    int failed = 0;
    json_each_member (key, value, given) {
        if (strcmp(key, "skipPhases") == 0) /* an option instead, which all versions have */
            continue;
        if (strcmp(key, "extraArgs") == 0 || strcmp(key, "kubeletExtraArgs") == 0)
            failed |= json_object_set_new(into, key, merge_arguments(json_object_get(into, key), value, api));
        else if (json_is_object(value))
            failed |= merge_fields(yamljson_object(into, key), value, api);
        else if (api == KUBEADM_V1BETA4 || strcmp(key, "encryptionAlgorithm") != 0 ||
                 !jpath_is(given, key, "RSA-2048")) /* what older versions do anyway */
            failed |= json_object_set(into, key, value);
    }
    return failed;
}

int custom_merge(const json_t *custom, enum kubeadm_api api, char **document, struct err *err)
{
    json_auto_t *given = json_object(), *documents = NULL;
    json_auto_t *copy = json_deep_copy(json_object_get(custom, "kubeadm"));
    char *merged = NULL, skipped[KUBEADM_ARG_MAX];
    json_object_update(given, copy);
    json_object_update_recursive(given, json_object_get(custom, "components"));
    if (!json_object_size(given))
        return 0;
    int rc = yamljson_load("kubeadm's configuration", *document, strlen(*document), &documents, NULL, err);
    if (rc == 0 && json_object_get(given, "KubeProxyConfiguration"))
        json_array_append_new(documents,
                              json_pack("{s:s, s:s}", "apiVersion", "kubeproxy.config.k8s.io/v1alpha1",
                                        "kind", "KubeProxyConfiguration"));
    json_each_member (kind, fields, given)
        if (rc == 0 && merge_fields(jpath_find(documents, "kind", kind), fields, api) != 0)
            rc = err_set(err, KPEER_EINVAL, "cannot merge the %.40s", kind);
    custom_skip_option(custom, skipped);
    if (rc == 0 && api == KUBEADM_V1BETA4 && strstr(skipped, CUSTOM_PROXY_PHASE))
        json_object_set_new(jpath_find(documents, "kind", "ClusterConfiguration"), "proxy",
                            json_pack("{s:b}", "disabled", 1));
    if (rc == 0)
        rc = yamljson_dump(documents, &merged, err);
    if (rc == 0) {
        files_wipe(document);
        *document = merged;
    }
    return rc;
}

int custom_adopt(json_t *custom, const char *cluster, struct err *err)
{
    static const char *const own[] = {"apiVersion",
                                      "kind",
                                      "controlPlaneEndpoint",
                                      "kubernetesVersion",
                                      "imageRepository",
                                      "networking.podSubnet",
                                      "networking.serviceSubnet",
                                      "apiServer.timeoutForControlPlane",
                                      "dns.type"};
    json_auto_t *documents = NULL;
    int rc = yamljson_load("the backup's configuration", cluster, strlen(cluster), &documents, NULL, err);
    if (rc)
        return rc;
    json_t *fields = json_array_get(documents, 0), *given = yamljson_object(custom, "kubeadm");
    for (size_t i = 0; i < COUNT_OF(own); i++)
        jpath_remove(fields, own[i]);
    jpath_remove(given, "InitConfiguration.nodeRegistration.taints"); /* they were another host's */
    return json_object_set(given, "ClusterConfiguration", fields) == 0
               ? 0
               : err_set(err, KPEER_EINVAL, "the backup's configuration is empty");
}

void custom_add_component(json_t *custom, const char *text)
{
    static const char *const own[] = {"apiVersion", "kind", "cgroupDriver", "resolvConf",
                                      "containerRuntimeEndpoint"};
    json_auto_t *documents = NULL;
    if (yamljson_load("a ConfigMap", text, strlen(text), &documents, NULL, NULL) != 0)
        return;
    json_t *fields = json_array_get(documents, 0);
    const char *kind = jpath_text(fields, "kind");
    if (strcmp(kind, "KubeletConfiguration") != 0 && strcmp(kind, "KubeProxyConfiguration") != 0)
        return;
    json_object_set(yamljson_object(custom, "components"), kind, fields);
    for (size_t i = 0; i < COUNT_OF(own); i++)
        json_object_del(fields, own[i]);
}

void custom_skip_phase(char out[static KUBEADM_ARG_MAX], const char *phase)
{
    size_t n = strlen(out);
    if (phase && !strstr(out, phase))
        snprintf(out + n, KUBEADM_ARG_MAX - n, "%s%s", n ? "," : "--skip-phases=", phase);
}

void custom_skip_option(const json_t *custom, char out[static KUBEADM_ARG_MAX])
{
    const json_t *phases = jpath_at(custom, "kubeadm.InitConfiguration.skipPhases");
    out[0] = '\0';
    if (jpath_flag(custom, "without_proxy"))
        custom_skip_phase(out, CUSTOM_PROXY_PHASE);
    if (jpath_flag(custom, "without_dns"))
        custom_skip_phase(out, CUSTOM_DNS_PHASE);
    json_each (phase, phases)
        custom_skip_phase(out, json_string_value(phase));
}
