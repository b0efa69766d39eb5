/* Recreates missing system objects, and reverts unusable ones. */
#include "peer/base/file.h"
#include "peer/executor/api/api.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/controlplane/plane.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/kubeadm/config/custom.h"
#include "peer/executor/repair/cluster.h"
#include "protocol/base/mem.h"

#define SUPER_ADMIN   "/etc/kubernetes/super-admin.conf"
#define WAIT_S        120
#define UNPROCESSABLE 422

/* *live stays NULL if the object does not exist. Pods on a host that is off would hold a namespace forever.
 */
static int await_deletion(struct exec_ctx *ctx, const char *path, json_t **live, struct err *err)
{
    struct waiting wait = waiting_begin(WAIT_S);

    wait.hint = "remove the finalizer or the unavailable APIService that holds it, then: `sudo kpeer repair`";
    for (;;) {
        json_auto_t *object = NULL;
        if (api_get(ctx, API_OPTIONAL, path, &object, err))
            return err->code;
        if (!yamljson_at(object, "metadata.deletionTimestamp")) {
            *live = json_incref(object);
            return 0;
        }
        if (yamljson_is(object, "kind", "Namespace"))
            (void)api_delete_each(ctx, API_ONCE, TEXTF("%s/pods", path), "?gracePeriodSeconds=0", NULL);
        if (waiting_pause(ctx, &wait, err, "%s is still being deleted", path))
            return err->code;
    }
}

static int create_object(struct exec_ctx *ctx, const char *path, const json_t *object, struct err *err)
{
    return api_create(ctx, API_OPTIONAL, TEXTF("%.*s", (int)(strrchr(path, '/') - path), path), object, err);
}

/* `object` NULL only deletes it. An immutable field can be changed only by a deletion. */
static int replace_object(struct exec_ctx *ctx, const char *path, const json_t *object, struct err *err)
{
    json_auto_t *live = NULL;

    if (await_deletion(ctx, path, &live, err))
        return err->code;
    if (live && yamljson_is(live, "kind", "Namespace"))
        return 0;
    if (live && object) {
        int rc = api_send(ctx, &(struct api_request){"PUT", path, .body = object}, NULL, err);
        if (ctx->api_status != UNPROCESSABLE)
            return rc;
    }
    if (live && api_delete(ctx, API_RETRY, path, err))
        return err->code;
    return object ? create_object(ctx, path, object, err) : 0;
}

static int save_aside(struct repair *r, const struct system_object *row, const json_t *live, struct err *err)
{
    const char *path = TEXTF("%s/%s-%s.json", r->ctx->cfg->state_dir, row->kind, row->name);
    cleanup_free char *text = json_dumps(live, JSON_INDENT(2));

    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int rc = file_put(path, text, strlen(text), 0600, (uid_t)-1, (gid_t)-1, err);
    return rc ? rc : repair_set_aside(r, path + strlen(r->ctx->cfg->root), err);
}

/* kubeadm and the manifests overwrite the user's edits of the component's other objects. */
static int regenerate_missing(struct repair *r, const struct objects_survey *s,
                              enum system_component component, struct err *err)
{
    repair_announce(r, "no backup has all objects of %s: use the defaults for the others",
                    system_parts[component].name);
    int rc = objects_regenerate(r, component, err);

    for (const struct system_object *row = system_objects; row->kind; row++) {
        const char *path = OBJECTS_PATH(row);
        json_auto_t *kept =
            objects_strip(json_object_get(json_object_get(s->faults, path) ? s->cures : s->live, path));
        if (row->component == component && kept && replace_object(r->ctx, path, kept, err))
            return err->code;
    }
    return rc;
}

static int restore_settings(struct exec_ctx *ctx, json_t *settings, struct err *err)
{
    for (void *at = json_object_iter(settings); at; at = json_object_iter_next(settings, at))
        if (create_object(ctx, json_object_iter_key(at), json_object_iter_value(at), err))
            return err_wrap(err, "cannot restore %s", json_object_iter_key(at));
    return 0;
}

/* After failing to create pods, a controller backs off for up to 1000 s. Any update ends that. It overwrites
 * this one, so nothing of it stays. */
static void wake_controllers(struct exec_ctx *ctx, const struct system_object *account, const char *plural)
{
    const char *path = TEXTF("/apis/apps/v1/namespaces/%s/%s", account->space, plural);
    json_auto_t *patch = json_pack("{s:{s:i}}", "status", "observedGeneration", 0);
    json_auto_t *items = json_array();

    (void)api_list(ctx, API_BRIEF, path, items, NULL);
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i);
        if (yamljson_is(item, "spec.template.spec.serviceAccountName", account->name))
            (void)api_patch(ctx, API_BRIEF, TEXTF("%s/%s/status", path, yamljson_text(item, "metadata.name")),
                            patch, NULL);
    }
}

/* New pods get valid tokens and the restored configuration, without a back-off. */
static int repair_component(struct repair *r, const struct objects_survey *s, enum system_component component,
                            json_t *settings, struct err *err)
{
    const char *pods = system_parts[component].pods;
    bool restarts = s->has_stale_tokens[component], lacks_cure = false;

    for (const struct system_object *row = system_objects; row->kind; row++) {
        const char *path = OBJECTS_PATH(row);
        const json_t *live = json_object_get(s->live, path), *cure = json_object_get(s->cures, path);
        if (row->component != component || !json_object_get(s->faults, path))
            continue;
        restarts = true;
        lacks_cure |= !cure;
        if ((live && save_aside(r, row, live, err)) ||
            (strcmp(path, PROBE_DAEMONSET) == 0 && restore_settings(r->ctx, settings, err)) ||
            replace_object(r->ctx, path, cure, err))
            return err_wrap(err, "cannot restore %s", OBJECTS_NAME(row));
    }
    if (lacks_cure && regenerate_missing(r, s, component, err))
        return err->code;
    if (restarts && pods && api_delete_each(r->ctx, API_RETRY, pods, "?gracePeriodSeconds=2", err))
        return err->code;
    for (const struct system_object *row = system_objects; restarts && row->kind; row++)
        if (row->component == component && strcmp(row->kind, "ServiceAccount") == 0) {
            wake_controllers(r->ctx, row, "replicasets");
            wake_controllers(r->ctx, row, "daemonsets");
        }
    return 0;
}

static int repair_faults(struct repair *r, const struct objects_survey *s, struct err *err)
{
    json_auto_t *settings = json_object();
    int rc = 0;

    for (const struct system_object *row = system_objects; row->kind; row++) {
        const char *fault = json_string_value(json_object_get(s->faults, OBJECTS_PATH(row)));
        if (fault)
            repair_announce(r, "%s %s: %s", OBJECTS_NAME(row), fault,
                            strcmp(fault, OBJECTS_MISSING) ? "set it aside, and revert it" : "recreate it");
        else if (objects_is_workload(row) && s->has_stale_tokens[row->component])
            repair_announce(r, "the pods of %s are older than their ServiceAccount: restart them", row->name);
    }
    if (!r->applies)
        return 0;
    objects_search_backups(r, s, s->cures, settings);
    for (enum system_component each = 0; !rc && each < SYSTEM_COMPONENTS; each++)
        rc = repair_component(r, s, each, settings, err);
    (void)file_remove(exec_at(r->ctx, OBJECTS_STAMP), NULL);
    return rc;
}

/* super-admin.conf needs no binding. Only the first master has it from the start. */
static int repair_as_super_admin(struct repair *r, struct err *err)
{
    cleanup_survey struct objects_survey s = {0};
    cleanup_text char *document = NULL;
    const char *before = r->ctx->kubeconfig;

    if (!files_exists(r->ctx, SUPER_ADMIN)) {
        if (!repair_announce(r, "admin.conf has lost its rights: create super-admin.conf, and restore them"))
            return 0;
        if (custom_cluster_document(r->ctx, r->step->node_name, r->step->address, &document, err) ||
            plane_phase(r->ctx, &(struct plane_phase){"kubeconfig", "super-admin", NULL}, "repair", document,
                        err))
            return err->code;
    }
    r->ctx->kubeconfig = TEXTF("%s", exec_at(r->ctx, SUPER_ADMIN));
    int rc = objects_survey(r->ctx, API_BRIEF, &s, err) ? err->code : repair_faults(r, &s, err);
    r->ctx->kubeconfig = before;
    return rc;
}

int repair_objects(struct repair *r, struct err *err)
{
    cleanup_survey struct objects_survey s = {0};
    struct waiting wait = waiting_begin(WAIT_S);
    struct err why = {0};

    if (!r->is_master)
        return 0;
    while (objects_survey(r->ctx, API_ONCE, &s, &why)) {
        objects_survey_fini(&s);
        if (objects_is_locked_out(r->ctx))
            return repair_as_super_admin(r, err);
        if (!r->applies) /* an earlier part will start the API server */
            return 0;
        if (waiting_pause(r->ctx, &wait, err, "cannot check the system objects: %s", why.text))
            return err->code;
    }
    return repair_faults(r, &s, err);
}
