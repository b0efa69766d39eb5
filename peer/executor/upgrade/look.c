/* What there is: Nodes, their versions, and the versions that lie between them and the wanted one. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/custom/custom.h"
#include "peer/executor/api/api.h"
#include "peer/executor/kubeadm/kubeadm.h"
#include "peer/executor/node/node_name.h"
#include "peer/executor/packages/other.h"
#include "peer/executor/upgrade/upgrade.h"
#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"
#include "protocol/check/upgrade.h"
#include "protocol/wire/field.h"

#define QUERY_MS 20000

int upgrade_ask(struct exec_ctx *ctx, const char *const *argv, const char *what, struct spawn_result *res,
                struct err *err)
{
    int rc = api_request(ctx, argv, QUERY_MS, res, err);
    if (rc != 0)
        err_wrap(err, "%s", what);
    return rc;
}

/* ---- the Nodes ---- */

/* The next of the fields that tabs part; false: it does not fit. */
static bool take_field(const char **at, char *out, size_t room)
{
    size_t n = strcspn(*at, "\t\n");
    if (n >= room)
        return false;
    memcpy(out, *at, n);
    out[n] = '\0';
    *at += n + ((*at)[n] == '\t');
    return true;
}

static int read_nodes(const char *text, const char *own, struct nodes *nodes, struct err *err)
{
    for (const char *at = text; *at; at += *at == '\n') {
        struct node_at *a = &nodes->node[nodes->count];
        char ready[16];
        if (nodes->count == NODES_MAX)
            return err_set(err, KPEER_ELIMIT, "there are more than %d Nodes", NODES_MAX);
        if (!take_field(&at, a->name, sizeof a->name) || !take_field(&at, a->version, sizeof a->version) ||
            !take_field(&at, ready, sizeof ready) || !take_field(&at, a->begun, sizeof a->begun) ||
            !field_name(a->name) || !field_version(a->version))
            return err_set(err, KPEER_EINVAL, "kubectl reports a Node in an unknown format: %.80s", at);
        if (!field_version(a->begun))
            a->begun[0] = '\0';
        a->ready = strcmp(ready, "True") == 0;
        a->master = strcmp(a->name, own) == 0;
        nodes->count++;
    }
    return nodes->count ? 0 : err_set(err, KPEER_ESTATE, "the cluster has no Node");
}

static int look_at_nodes(struct exec_ctx *ctx, struct nodes *nodes, struct err *err)
{
    static const char form[] = "jsonpath={range .items[*]}{.metadata.name}{\"\\t\"}"
                               "{.status.nodeInfo.kubeletVersion}{\"\\t\"}"
                               "{.status.conditions[?(@.type==\"Ready\")].status}{\"\\t\"}"
                               "{.metadata.annotations." UPGRADE_NOTE "}{\"\\n\"}{end}";
    char own[STEP_NAME_BYTES];
    cleanup_result struct spawn_result res = {0};
    int rc = upgrade_ask(ctx, (const char *const[]){"get", "nodes", "-o", form, NULL},
                         "cannot check the Nodes", &res, err);
    node_name_read(ctx, own);
    if (rc == 0)
        rc = read_nodes(res.out, own, nodes, err);
    return rc;
}

/* Masters are the Nodes that an API server runs on, which is how kubeadm knows them. */
static int mark_masters(struct exec_ctx *ctx, struct nodes *nodes, struct err *err)
{
    static const char form[] = "jsonpath={range .items[*]}{.spec.nodeName}{\"\\n\"}{end}";
    const char *const argv[] = {"get", "pods", "-n", "kube-system", "-l", "component=kube-apiserver",
                                "-o",  form,   NULL};
    cleanup_result struct spawn_result res = {0};
    char *rest = NULL;
    int rc = upgrade_ask(ctx, argv, "cannot check the masters", &res, err);
    for (char *name = rc ? NULL : strtok_r(res.out, "\n", &rest); name; name = strtok_r(NULL, "\n", &rest))
        for (size_t i = 0; i < nodes->count; i++)
            nodes->node[i].master |= strcmp(nodes->node[i].name, name) == 0;
    return rc;
}

static int look_at_plane(struct exec_ctx *ctx, struct nodes *nodes, struct err *err)
{
    cleanup_result struct spawn_result res = {0};
    int rc = upgrade_ask(ctx, (const char *const[]){"get", "--raw", "/version", NULL},
                         "cannot check the control plane", &res, err);
    json_auto_t *root = rc == 0 ? json_loadb(res.out, res.out_bytes, 0, NULL) : NULL;
    const char *version = json_string_value(json_object_get(root, "gitVersion"));
    if (rc == 0 && (!version || !field_version(version) ||
                    mem_copy_text(nodes->version, sizeof nodes->version, version)))
        rc = err_set(err, KPEER_EINVAL, "the API server does not report its version");
    return rc;
}

/* ---- pods that would be lost ---- */

/* A drain deletes them, and nobody makes them anew. */
static int refuse_lone_pods(struct exec_ctx *ctx, struct err *err)
{
    static const char form[] = "jsonpath={range .items[*]}{.metadata.ownerReferences[0].kind}{\"\\t\"}"
                               "{.metadata.namespace}/{.metadata.name}{\"\\n\"}{end}";
    char names[160] = "";
    cleanup_result struct spawn_result res = {0};
    int rc =
        upgrade_ask(ctx,
                    (const char *const[]){"get", "pods", "-A", "--field-selector",
                                          "status.phase!=Succeeded,status.phase!=Failed", "-o", form, NULL},
                    "cannot check the pods", &res, err);
    for (const char *at = rc == 0 ? res.out : ""; *at; at += strcspn(at, "\n"), at += *at == '\n')
        if (*at == '\t')
            text_append(names, sizeof names, ", ", "%.*s", (int)strcspn(at + 1, "\n"), at + 1);
    if (rc != 0 || !names[0])
        return rc;
    err_set(err, KPEER_EREFUSED, "these pods have no controller, and would be lost: %s", names);
    return err_hint(err, "delete them (`kubectl delete pod -n NAMESPACE NAME`), or make Deployments of them");
}

/* ---- the way ---- */

/* Minor versions between get the newest patch that there is. */
static int find_between(struct exec_ctx *ctx, struct nodes *nodes, struct err *err)
{
    int rc = 0;
    for (size_t i = 0; i < nodes->way_count && rc == 0; i++)
        if (!wanted_is_exact(nodes->way[i]))
            rc = other_find(ctx, nodes->way[i], 0, nodes->way[i], err);
    return rc;
}

static int find_way(struct exec_ctx *ctx, const struct step *step, struct nodes *nodes, struct err *err)
{
    char target[STEP_VERSION_BYTES];
    struct version found, now = {0};
    (void)version_parse(nodes->version, &now);
    if (wanted_minor(step->wanted, &found) && found.minor < now.minor) { /* no repository need have it */
        snprintf(target, sizeof target, "v%u.%u.0", found.major, found.minor);
        return upgrade_way(nodes, target, err);
    }
    int rc = other_find(ctx, step->wanted, step->minor, target, err);
    if (rc != 0)
        return rc;
    /* Nobody asked for a version that is older than what there is. */
    if (!wanted_minor(step->wanted, &found) && version_parse(target, &found) &&
        version_compare(&found, &now) < 0)
        memcpy(target, nodes->version, sizeof target);
    rc = upgrade_way(nodes, target, err);
    return rc == 0 ? find_between(ctx, nodes, err) : rc;
}

int upgrade_look(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    cleanup_free struct nodes *nodes = calloc(1, sizeof *nodes);
    int rc = nodes ? kube_need_admin(ctx, err) : err_set(err, KPEER_ENOMEM, "out of memory");
    if (rc == 0)
        rc = upgrade_mend_manifests(ctx, err);
    if (rc == 0)
        rc = look_at_plane(ctx, nodes, err);
    if (rc == 0)
        rc = look_at_nodes(ctx, nodes, err);
    if (rc == 0)
        rc = mark_masters(ctx, nodes, err);
    if (rc == 0)
        rc = refuse_lone_pods(ctx, err);
    if (rc == 0)
        rc = find_way(ctx, step, nodes, err);
    json_auto_t *custom = NULL;
    if (rc == 0 && nodes->way_count && custom_capture(ctx, &custom, NULL) == 0)
        custom_warnings(custom, result->text, sizeof result->text);
    return rc == 0 ? nodes_encode(nodes, &result->blob, &result->blob_bytes, err) : rc;
}
