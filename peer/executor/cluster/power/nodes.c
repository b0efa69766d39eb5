#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/cluster/power/power.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/hint.h"

#define POWEROFF_NOTE "kpeer/poweroff" /* on a Node: its boot ID; on a pod: its tolerations are extended */
#define LABELED       "/api/v1/nodes?limit=32&labelSelector=kpeer%2Fpower"
#define HOLD_S        86400
#define AWAIT_S       240

static bool is_about_absence(const char *key)
{
    return !key[0] || strcmp(key, "node.kubernetes.io/unreachable") == 0 ||
           strcmp(key, "node.kubernetes.io/not-ready") == 0;
}

/* ---- tolerations ---- */

/* tolerationSeconds is the one field of a toleration that may change in a running pod. */
json_t *power_toleration_patch(const json_t *pod, bool extends)
{
    json_auto_t *tolerations = json_deep_copy(jpath_at(pod, "spec.tolerations"));
    bool changed = false;

    if (extends == (apps_annotation(pod, POWEROFF_NOTE)[0] != '\0'))
        return NULL;
    json_each (toleration, tolerations) {
        json_t *seconds = json_object_get(toleration, "tolerationSeconds");

        if (is_about_absence(jpath_text(toleration, "key")))
            changed |=
                json_integer_set(seconds, json_integer_value(seconds) + (extends ? HOLD_S : -HOLD_S)) == 0;
    }
    return changed ? json_pack("{s:{s:s,s:{s:s?}},s:{s:O}}", "metadata", "uid",
                               jpath_text(pod, "metadata.uid"), "annotations", POWEROFF_NOTE,
                               extends ? "true" : NULL, "spec", "tolerations", tolerations)
                   : NULL;
}

static int change_tolerations(struct exec_ctx *ctx, const json_t *node, bool extends, struct err *err)
{
    json_auto_t *pods = json_array();
    int rc = drain_list_pods(ctx, apps_name(node), pods, err);

    json_each_while (pod, pods, rc == 0) {
        json_auto_t *patch = power_toleration_patch(pod, extends);

        const char *path =
            TEXTF("/api/v1/namespaces/%s/pods/%s", jpath_text(pod, "metadata.namespace"), apps_name(pod));
        rc = patch ? api_patch(ctx, API_RETRY | API_OPTIONAL, path, patch, err) : 0;
    }
    return rc;
}

/* `boot` NULL removes the marks. */
static int mark_node(struct exec_ctx *ctx, const json_t *node, const char *boot, struct err *err)
{
    return drain_patch_node(ctx, node,
                            json_pack("{s:{s:{s:s?},s:{s:s?}}}", "metadata", "labels", POWER_LABEL,
                                      boot ? "true" : NULL, "annotations", POWEROFF_NOTE, boot),
                            err);
}

int power_hold(struct exec_ctx *ctx, const char *name, struct err *err)
{
    json_auto_t *node = NULL;
    int rc = drain_read_node(ctx, name, &node, err);

    if (rc == 0)
        rc = mark_node(ctx, node, jpath_text(node, NODE_BOOT_ID), err);
    return rc || !node ? rc : change_tolerations(ctx, node, true, err);
}

/* ---- afterwards ---- */

static int release_node(struct exec_ctx *ctx, const json_t *node, struct err *err)
{
    int rc = apps_annotation(node, REBOOT_NOTE)[0] ? drain_uncordon(ctx, node, err) : 0;

    if (rc == 0 && apps_annotation(node, POWEROFF_NOTE)[0])
        rc = change_tolerations(ctx, node, false, err);
    return rc ? rc : mark_node(ctx, node, NULL, err);
}

int power_release(struct exec_ctx *ctx, const char *name, struct err *err)
{
    json_auto_t *node = NULL;
    int rc = drain_read_node(ctx, name, &node, err);

    if (rc == 0)
        rc = release_node(ctx, node, err);
    return rc ? rc : drain_end(ctx, name, node, false, err);
}

/* The node controller removes these taints once the Node is Ready. */
static bool is_back(const json_t *node)
{
    const json_t *taints = jpath_at(node, "spec.taints");

    json_each (taint, taints)
        if (is_about_absence(jpath_text(taint, "key")))
            return false;
    return !jpath_is(node, NODE_BOOT_ID, apps_annotation(node, REBOOT_NOTE)) &&
           !jpath_is(node, NODE_BOOT_ID, apps_annotation(node, POWEROFF_NOTE));
}

int power_await(struct exec_ctx *ctx, const char *name, struct err *err)
{
    struct waiting wait = waiting_begin(AWAIT_S);
    int rc = 0;

    while (rc == 0) {
        json_auto_t *node = NULL;

        rc = drain_read_node(ctx, name, &node, err);
        if (rc == 0 && !is_back(node))
            rc = waiting_pause(ctx, &wait, err, "the Node %s is not Ready after the reboot", name);
        else if (rc == 0 && (rc = release_node(ctx, node, err)) == 0)
            return drain_end(ctx, name, node, true, err);
    }
    return rc == KPEER_ETIMEOUT ? err_hint(err, "`kubectl describe node %s`", HINT_WORD(name)) : rc;
}

int power_release_nodes(struct apps_look *l, struct err *err)
{
    json_auto_t *list = api_read_as_admin(l->ctx, LABELED);
    const json_t *nodes = json_object_get(list, "items");
    int rc = 0;

    l->again |= jpath_text(list, "metadata.continue")[0] != '\0';
    json_each_while (node, nodes, rc == 0) {
        const struct apps_node *host = apps_find_host(l, apps_name(node));

        if (!host)
            continue;
        if (host->host.proven && is_back(node))
            rc = release_node(l->ctx, node, err);
        else
            l->again = true;
    }
    return rc;
}
