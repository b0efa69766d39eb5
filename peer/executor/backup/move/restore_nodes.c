#include "peer/executor/backup/move/restore_nodes.h"

#include "peer/executor/cluster/controlplane/role.h"
#include "peer/executor/host/node/node_settings.h"
#include "peer/executor/kube/objects.h"
#include "peer/executor/kube/parse.h"

/* A field that only the listed copy of a Node has: false while its taint is ignored, and true once chosen. */
#define UNTAINT "untaint"

static bool is_ready(const json_t *node)
{
    return parse_has_condition(node, "Ready", "True");
}

static bool has_ready_worker(const json_t *nodes)
{
    json_each (node, nodes)
        if (is_ready(node) && !role_has_taint(node))
            return true;
    return false;
}

/* Its host has the setting pods_on_masters: false. */
static bool refuses_pods(const json_t *node)
{
    json_auto_t *request = json_loads(apps_annotation(node, NODE_SETTINGS), 0, NULL);

    return json_is_false(json_object_get(request, "pods"));
}

void restore_nodes_adjust(const struct migration *m, json_t *nodes)
{
    for (size_t i = 0; i < m->lost_count; i++)
        json_object_del(jpath_at(jpath_find(nodes, "metadata.name", m->lost[i]), "status"), "conditions");
    if (has_ready_worker(nodes))
        return;
    json_each (node, nodes) {
        if (!is_ready(node) || refuses_pods(node))
            continue;
        role_drop_taints(node);
        json_object_set_new(node, UNTAINT, json_false());
    }
}

void restore_nodes_choose(const struct selection *s, const char *host)
{
    json_t *node = jpath_find(s->nodes, "metadata.name", host);

    if (!json_is_false(json_object_get(node, UNTAINT)))
        return;
    json_object_set_new(node, UNTAINT, json_true());
    json_array_append_new(
        s->notes,
        json_sprintf("the master %s will run ordinary pods from now on: no other host is ready", host));
}

int restore_nodes_untaint(struct exec_ctx *ctx, const json_t *nodes, struct err *err)
{
    json_each (node, nodes)
        if (jpath_flag(node, UNTAINT) && role_untaint(ctx, apps_name(node), err))
            return err_wrap(err, "cannot let the master %s run pods", apps_name(node));
    return 0;
}
