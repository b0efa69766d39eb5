#include <string.h>

#include "peer/base/jpath.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/cluster/adoption/adoption.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/adoption/marker.h"
#include "peer/executor/host/network/dns.h"
#include "peer/executor/host/network/policy.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/kube/objects.h"
#include "protocol/base/mem.h"

#define RBAC      "/apis/" API_RBAC "/v1"
#define ADMISSION "/apis/admissionregistration.k8s.io/v1"
#define CLASS     "/apis/storage.k8s.io/v1/storageclasses/" VOLUME_CLASS
#define PASSWORD  PROBE_PATH "/secrets/kpeer-backup"
#define KEEPING   "kept"

enum { API_WAIT_S = 600, NAMESPACE_WAIT_S = 90 };

/* ---- creating them ---- */

/* The markers of failover, local DNS and NetworkPolicy are left out, so these features stay off. */
static int create_objects(struct exec_ctx *ctx, struct err *err)
{
    struct waiting wait = waiting_begin(API_WAIT_S);
    json_auto_t *present = NULL;
    cleanup_text char *probe = NULL;
    struct err why = {0};
    char *all = NULL;

    /* The certificates may be renewed meanwhile. */
    while (api_get(ctx, API_QUICK | API_OPTIONAL, PROBE_DAEMONSET, &present, &why) != 0)
        if (waiting_pause(ctx, &wait, err, "the API server is not available yet: %s", why.text) != 0)
            return err->code;
    if (present)
        return 0;
    int code = kube_probe_manifest(ctx, &probe, err);
    if (code)
        return code;
    if (asprintf(&all, MARKER_YAML(ADOPTION_MARKER) "%s", probe) < 0)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    code = api_apply_manifest(ctx, all, false, err);
    free(all);
    return code ? err_wrap(err, "cannot create kpeer's probe pods") : 0;
}

bool adoption_owns_objects(const struct exec_ctx *ctx)
{
    return ctx->cfg->is_adopted && !ctx->dry_run && files_exists(ctx, COMPONENT_MANIFEST("kube-apiserver"));
}

int adoption_prove(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    int code = create_objects(ctx, err);

    return code ? code : prove_node(ctx, step, result, err);
}

/* ---- removing them ---- */

static bool has_object(struct exec_ctx *ctx, const char *path)
{
    return api_get(ctx, API_BRIEF, path, NULL, NULL) != KPEER_ENOTFOUND;
}

/* Each object of kpeer's in the list has a name that begins with "kpeer-". */
static int remove_from_list(struct exec_ctx *ctx, const char *list, const char *kept_name, struct err *err)
{
    json_auto_t *items = json_array();
    int code = api_list(ctx, API_BRIEF | API_OPTIONAL, list, items, err);

    json_each_while (item, items, code == 0) {
        const char *name = apps_name(item);

        if (text_after(name, "kpeer-") && strcmp(name, kept_name) != 0)
            code = api_delete(ctx, API_BRIEF, TEXTF("%s/%s", list, name), err);
    }
    return code;
}

static int remove_named(struct exec_ctx *ctx, bool keeps_policy, struct err *err)
{
    static const char *const lists[] = {ADMISSION "/validatingadmissionpolicybindings",
                                        ADMISSION "/validatingadmissionpolicies",
                                        API_SYSTEM_APPS "/daemonsets",
                                        API_SYSTEM "/configmaps",
                                        API_SYSTEM "/secrets",
                                        API_SYSTEM "/serviceaccounts",
                                        RBAC "/namespaces/kube-system/rolebindings",
                                        RBAC "/namespaces/kube-system/roles",
                                        RBAC "/clusterrolebindings",
                                        RBAC "/clusterroles",
                                        "/apis/scheduling.k8s.io/v1/priorityclasses"};
    int code = 0;

    for (size_t i = 0; i < COUNT_OF(lists) && code == 0; i++)
        code = remove_from_list(ctx, lists[i], keeps_policy ? POLICY_NAME : "", err);
    return code;
}

static json_t *list_own_keys(json_t *map)
{
    json_t *removal = json_object();

    json_each_key (key, map)
        if (text_after(key, "kpeer/"))
            json_object_set_new(removal, key, json_null());
    return removal;
}

/* The NetworkPolicy controller selects Nodes by a label of kpeer's. */
static int clean_nodes(struct exec_ctx *ctx, bool keeps_policy, struct err *err)
{
    json_auto_t *nodes = json_array();
    int code = api_list(ctx, API_BRIEF | API_WHOLE, API_NODES, nodes, err);

    json_each_while (node, nodes, code == 0) {
        json_t *labels = list_own_keys(jpath_at(node, "metadata.labels"));
        json_t *annotations = list_own_keys(jpath_at(node, "metadata.annotations"));
        json_auto_t *patch =
            json_pack("{s:{s:o,s:o}}", "metadata", "labels", labels, "annotations", annotations);

        if (keeps_policy)
            json_object_del(labels, POLICY_LABEL);
        code = api_patch(ctx, API_BRIEF, API_NODE(apps_name(node)), patch, err);
    }
    return code;
}

static int remove_class(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *volumes = json_array();
    json_auto_t *class = NULL;
    int code = api_get(ctx, API_BRIEF | API_OPTIONAL, CLASS, &class, err);

    if (code || !jpath_is(class, "provisioner", VOLUME_PROVISIONER))
        return code;
    code = api_list(ctx, API_BRIEF, "/api/v1/persistentvolumes", volumes, err);
    if (code || !jpath_find(volumes, "spec.storageClassName", VOLUME_CLASS))
        return code ? code : api_delete(ctx, API_BRIEF, CLASS, err);
    exec_say(ctx, KEEPING, -1,
             "warning: keeping the StorageClass " VOLUME_CLASS
             ", because it has volumes; new claims get none");
    return 0;
}

static int report_services(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *services = json_array();
    int code = api_list(ctx, API_BRIEF, "/api/v1/services", services, err);

    json_each (service, services) {
        json_auto_t *own = list_own_keys(jpath_at(service, "metadata.annotations"));

        if (jpath_is(service, "spec.type", "LoadBalancer") && json_object_size(own))
            exec_say(ctx, KEEPING, -1,
                     "warning: the Service %s/%s keeps its addresses, but kpeer no longer serves them",
                     jpath_text(service, "metadata.namespace"), apps_name(service));
    }
    return code;
}

/* Of the Secrets, those with the repository's password and credentials stay. */
static int empty_namespace(struct exec_ctx *ctx, struct err *err)
{
    static const char *const lists[] = {"/apis/apps/v1/namespaces/" PROBE_NAMESPACE "/daemonsets",
                                        PROBE_PATH "/services",
                                        PROBE_PATH "/configmaps",
                                        PROBE_PATH "/serviceaccounts",
                                        RBAC "/namespaces/" PROBE_NAMESPACE "/rolebindings",
                                        RBAC "/namespaces/" PROBE_NAMESPACE "/roles"};
    int code = api_delete(ctx, API_BRIEF, PROBE_PATH "/secrets/kpeer-backup-order", err);

    if (code == 0)
        code = api_delete(ctx, API_BRIEF, PROBE_PATH "/secrets/kpeer-backup-builtin", err);
    for (size_t i = 0; i < COUNT_OF(lists) && code == 0; i++)
        code = remove_from_list(ctx, lists[i], "", err);
    return code;
}

/* Without the Secret's password, nobody could read the backups in the repository. */
static int remove_namespace(struct exec_ctx *ctx, struct err *err)
{
    struct waiting wait = waiting_begin(NAMESPACE_WAIT_S);

    if (has_object(ctx, PASSWORD)) {
        exec_say(ctx, KEEPING, -1,
                 "warning: keeping the namespace " PROBE_NAMESPACE
                 ", because its Secret kpeer-backup has the password of your backups");
        return empty_namespace(ctx, err);
    }
    int code = api_delete(ctx, API_BRIEF, PROBE_PATH, err);
    while (code == 0 && has_object(ctx, PROBE_PATH))
        code = waiting_pause(ctx, &wait, err, "the namespace " PROBE_NAMESPACE " is being deleted");
    if (code != KPEER_ETIMEOUT)
        return code;
    exec_say(ctx, KEEPING, -1,
             "warning: the namespace " PROBE_NAMESPACE " is still terminating; a Node may be down");
    return 0;
}

int adoption_remove_objects(struct exec_ctx *ctx, struct err *err)
{
    int code = api_check_ready(ctx, NULL, 0, err);

    if (code)
        return err_wrap(err, "cannot remove kpeer's objects from the cluster");
    bool keeps_policy = has_object(ctx, POLICY_DAEMONSET);
    if (keeps_policy)
        exec_say(ctx, KEEPING, -1,
                 "warning: keeping the DaemonSet kube-system/" POLICY_NAME
                 ", which enforces NetworkPolicies");
    if (has_object(ctx, API_SYSTEM_APPS "/daemonsets/" DNS_LOCAL))
        exec_say(ctx, KEEPING, -1,
                 "warning: keeping the DaemonSet kube-system/" DNS_LOCAL ", which serves DNS");
    code = report_services(ctx, err);
    code = code ? code : remove_class(ctx, err);
    code = code ? code : remove_namespace(ctx, err);
    code = code ? code : remove_named(ctx, keeps_policy, err);
    return code ? code : clean_nodes(ctx, keeps_policy, err);
}
