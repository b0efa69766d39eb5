#include "peer/command/kubeconfig.h"

#include <stdbool.h>
#include <string.h>

#include "peer/executor/formats/yamltree.h"
#include "protocol/base/mem.h"

#define FETCH_MS 60000

static bool is_known(const char *key)
{
    static const char *const keys[] = {
        "apiVersion", "kind",           "preferences", "current-context", "name",
        "clusters",   "cluster",        "server",      "contexts",        "certificate-authority-data",
        "context",    "user",           "namespace",   "users",           "client-certificate-data",
        "token",      "client-key-data"};

    for (size_t i = 0; key && i < COUNT_OF(keys); i++)
        if (strcmp(keys[i], key) == 0)
            return true;
    return false;
}

static int check_map(yaml_document_t *d, const yaml_node_t *map, struct err *err)
{
    for (yaml_node_pair_t *p = map->data.mapping.pairs.start; p < map->data.mapping.pairs.top; p++) {
        const char *key = yamltree_text(d, p->key);

        if (is_known(key))
            continue;
        err_set(err, KPEER_EREFUSED, "line %zu of the kubeconfig differs from kubeadm's format: %.40s",
                yaml_document_get_node(d, p->key)->start_mark.line + 1, key ? key : "");
        return err_hint(err,
                        "it could make kubectl run a program; see /etc/kubernetes/admin.conf on the master");
    }
    return 0;
}

int kubeconfig_check(const char *text, struct err *err)
{
    struct err own = {0};
    struct yamltree tree;
    int code = yamltree_load(text, strlen(text), &tree, &own);

    if (code)
        return err_set(err, code, "the kubeconfig cannot be read: %s", own.text);
    for (size_t i = 0; !code && i < tree.count; i++) {
        yaml_document_t *d = &tree.documents[i];

        for (yaml_node_t *node = d->nodes.start; !code && node < d->nodes.top; node++)
            if (node->type == YAML_MAPPING_NODE)
                code = check_map(d, node, err);
    }
    yamltree_fini(&tree);
    return code;
}

int kubeconfig_fetch(const struct call *call, json_t **answer, struct err *err)
{
    int code = command_ask(call, "kubeconfig", NULL, FETCH_MS, answer, err);

    if (!code && !json_is_string(json_object_get(*answer, "kubeconfig")))
        return err_set(err, KPEER_EINVAL, "the agent's answer has no kubeconfig");
    return code ? code : kubeconfig_check(writer_text(*answer, "kubeconfig"), err);
}
