/* Recreates missing system objects, and reverts unusable ones. */
#include "peer/base/file.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/checks/drift/explain.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/kube/parse.h"
#include "peer/executor/repair/cluster.h"
#include "peer/executor/repair/parts.h"
#include "protocol/base/mem.h"

#define SUPER_ADMIN   "/etc/kubernetes/super-admin.conf"
#define WAIT_S        120
#define TRIAL_MS      90000
#define POLL_MS       1000
#define STABLE_POLLS  10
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
        if (!jpath_at(object, "metadata.deletionTimestamp")) {
            *live = json_incref(object);
            return 0;
        }
        if (jpath_is(object, "kind", "Namespace"))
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
    if (live && jpath_is(live, "kind", "Namespace"))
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

    int rc = file_put_text(path, text, 0600, err);
    return rc ? rc : repair_set_aside(r, path + strlen(r->ctx->cfg->root), err);
}

/* kubeadm and the manifests overwrite the user's edits of the component's other objects, and undo hardening.
 */
static int regenerate_missing(struct repair *r, const struct objects_survey *s,
                              enum system_component component, struct err *err)
{
    repair_note(r, "no backup has all objects of %s: use the defaults for the others",
                system_parts[component].name);
    int rc = objects_regenerate(r, component, err);

    for (const struct system_object *row = system_objects; row->kind; row++) {
        const char *path = OBJECTS_PATH(row);
        json_auto_t *kept =
            objects_strip(json_object_get(json_object_get(s->faults, path) ? s->cures : s->live, path));
        if (row->component == component && (kept || json_object_get(s->hardened, path)) &&
            replace_object(r->ctx, path, kept, err))
            return err->code;
    }
    return rc;
}

static int restore_settings(struct exec_ctx *ctx, json_t *settings, struct err *err)
{
    json_each_member (key, value, settings)
        if (create_object(ctx, key, value, err))
            return err_wrap(err, "cannot restore %s", key);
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
    json_each (item, items)
        if (jpath_is(item, "spec.template.spec.serviceAccountName", account->name))
            (void)api_patch(ctx, API_BRIEF, TEXTF("%s/%s/status", path, jpath_text(item, "metadata.name")),
                            patch, NULL);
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

/* Returns SIZE_MAX if the component has no ready pod, or its pods cannot be listed. */
static size_t count_unready(struct exec_ctx *ctx, enum system_component component)
{
    json_auto_t *pods = json_array();
    int rc = objects_list_pods(ctx, API_BRIEF, component, pods, NULL);
    size_t ready = 0;

    json_each (pod, pods)
        ready += parse_has_condition(pod, "Ready", "True");
    return ready && rc == 0 ? json_array_size(pods) - ready : SIZE_MAX;
}

/* This also works in a step that was canceled. */
static int reapply_edits(struct repair *r, struct err *err)
{
    json_auto_t *edits = repair_load_trial(r, "objects");

    json_each (edit, edits) {
        const struct api_request put = {"PUT", jpath_text(edit, "path"),
                                        spawn_canceled() ? API_QUICK : API_RETRY,
                                        .body = json_object_get(edit, "now")};
        if (api_send(r->ctx, &put, NULL, err) && err->code != KPEER_ENOTFOUND)
            return err_wrap(err, "cannot apply your edit of %s again; it was set aside", put.path);
    }
    return repair_end_trial(r, "objects", err);
}

/* Some pods may fail for a reason on their own host. */
static bool await_fewer_failures(struct exec_ctx *ctx, enum system_component component, size_t before)
{
    int passed = 0;

    for (uint64_t until_ms = clock_ms() + TRIAL_MS;
         passed < STABLE_POLLS && waiting_until(ctx, until_ms, POLL_MS);) {
        size_t now = count_unready(ctx, component);
        passed = now == 0 || now < before ? passed + 1 : 0;
    }
    return passed == STABLE_POLLS;
}

/* The suspects are a ConfigMap and a workload. Each is reverted alone, and then both. */
static int try_reverts(struct repair *r, struct objects_survey s, const struct system_object *const *suspects,
                       unsigned count, struct err *err)
{
    enum system_component component = suspects[0]->component;
    size_t unready = count_unready(r->ctx, component);

    /* A pod in a crash loop can be ready for a moment. */
    for (uint64_t until_ms = clock_ms() + (uint64_t)STABLE_POLLS * POLL_MS;
         !unready && waiting_until(r->ctx, until_ms, POLL_MS);)
        unready = count_unready(r->ctx, component);
    if (!unready) {
        repair_note(r, "kept the edit of %s: its pods have recovered", OBJECTS_NAME(suspects[0]));
        return 0;
    }
    for (unsigned subset = 1; subset < 1U << count; subset++) {
        json_auto_t *edits = json_array(), *faults = json_object();
        char names[ERR_HINT_BYTES] = "";

        for (unsigned i = 0; i < count; i++)
            if (subset & 1U << i) {
                const char *path = OBJECTS_PATH(suspects[i]);
                json_object_set(faults, path, json_true());
                json_array_append_new(edits, json_pack("{s:s, s:o}", "path", path, "now",
                                                       objects_strip(json_object_get(s.live, path))));
                text_append(names, sizeof names, " and ", "%s", OBJECTS_NAME(suspects[i]));
            }
        s.faults = faults;
        exec_say(r->ctx, NULL, -1, "starting the pods without the edit of %s", names);
        bool failed =
            repair_begin_trial(r, "objects", edits, err) || repair_component(r, &s, component, NULL, err);
        if (!failed && await_fewer_failures(r->ctx, component, unready)) {
            repair_note(r, "reverted the edit of %s", names);
            return repair_end_trial(r, "objects", err);
        }
        if (reapply_edits(r, err) || failed || exec_pause(r->ctx, 0, err))
            return err->code;
        repair_note(r, "kept the edit of %s: its revert did not help", names);
    }
    return 0;
}

static int repair_or_try(struct repair *r, const struct objects_survey *s, enum system_component component,
                         json_t *settings, struct err *err)
{
    const struct system_object *suspects[2];
    unsigned count = 0;

    for (const struct system_object *row = system_objects; row->kind && count < COUNT_OF(suspects); row++)
        if (row->component == component && objects_get_fault(s, OBJECTS_PATH(row)) == OBJECT_CRASHES)
            suspects[count++] = row;
    return count ? try_reverts(r, *s, suspects, count, err)
                 : repair_component(r, s, component, settings, err);
}

static void propose_cure(struct repair *r, const struct objects_survey *s, const struct system_object *row,
                         enum object_fault fault)
{
    bool is_missing = fault == OBJECT_MISSING;
    cleanup_free char *now =
        is_missing ? NULL : explain_render_object(json_object_get(s->live, OBJECTS_PATH(row)));
    cleanup_free char *cure = explain_render_object(json_object_get(s->cures, OBJECTS_PATH(row)));

    repair_propose_change(r, is_missing ? REPAIR_RECREATE_OBJECT : REPAIR_REVERT_OBJECT, OBJECTS_NAME(row),
                          TEXTF("%s %s", OBJECTS_NAME(row), object_fault_texts[fault]), now, cure);
}

static int find_faults(struct repair *r, const struct objects_survey *s, struct err *err)
{
    (void)err;
    for (const struct system_object *row = system_objects; row->kind; row++) {
        enum object_fault fault = objects_get_fault(s, OBJECTS_PATH(row));
        if (fault)
            propose_cure(r, s, row, fault);
        else if (objects_is_workload(row) && s->has_stale_tokens[row->component])
            repair_propose(r, REPAIR_RESTART, OBJECTS_NAME(row), "pods are older than their ServiceAccount");
    }
    return 0;
}

/* The objects depend on each other, so all are repaired, or none. */
static int repair_faults(struct repair *r, const struct objects_survey *s, struct err *err)
{
    json_auto_t *settings = json_object();
    int rc = find_faults(r, s, err);

    (void)repair_confirm_any(r);
    if (r->unconfirmed[0])
        return 0;
    objects_search_backups(r, s, s->cures, settings);
    for (enum system_component each = 0; !rc && each < SYSTEM_COMPONENTS; each++)
        rc = repair_or_try(r, s, each, settings, err);
    (void)file_remove(exec_at(r->ctx, OBJECTS_STAMP), NULL);
    return rc;
}

/* super-admin.conf needs no binding. Only the first master has it from the start. */
static bool find_missing_super_admin(struct repair *r)
{
    if (files_lexists(r->ctx, SUPER_ADMIN))
        return false;
    repair_propose(r, REPAIR_REGENERATE_FILE, SUPER_ADMIN, "admin.conf has lost its rights");
    return true;
}

static int create_super_admin(struct repair *r, struct err *err)
{
    cleanup_text char *document = NULL;

    if (custom_cluster_document(r->ctx, r->step->node_name, r->step->address, &document, err))
        return err->code;
    return plane_phase(r->ctx, &(struct plane_phase){"kubeconfig", "super-admin", NULL}, "repair", document,
                       err);
}

static int survey_as_super_admin(struct repair *r,
                                 int (*then)(struct repair *, const struct objects_survey *, struct err *),
                                 struct err *err)
{
    cleanup_survey struct objects_survey s = {0};
    const char *before = r->ctx->kubeconfig;

    r->ctx->kubeconfig = TEXTF("%s", exec_at(r->ctx, SUPER_ADMIN));
    int rc = objects_survey(r->ctx, API_BRIEF, &s, err) ? err->code : then(r, &s, err);
    r->ctx->kubeconfig = before;
    return rc;
}

int repair_find_objects(struct repair *r, struct err *err)
{
    cleanup_survey struct objects_survey s = {0};

    repair_note_earlier_trial(r, "objects");
    if (objects_survey(r->ctx, API_ONCE, &s, &(struct err){0}) == 0)
        return find_faults(r, &s, err);
    if (!objects_is_locked_out(r->ctx)) /* an earlier part will start the API server */
        return 0;
    return find_missing_super_admin(r) ? 0 : survey_as_super_admin(r, find_faults, err);
}

int repair_objects(struct repair *r, struct err *err)
{
    cleanup_survey struct objects_survey s = {0};
    struct waiting wait = waiting_begin(WAIT_S);
    struct err why = {0};

    if (reapply_edits(r, err))
        return err->code;
    while (objects_survey(r->ctx, API_ONCE, &s, &why)) {
        objects_survey_fini(&s);
        if (objects_is_locked_out(r->ctx))
            return find_missing_super_admin(r) && repair_confirm_any(r) && create_super_admin(r, err)
                       ? err->code
                       : survey_as_super_admin(r, repair_faults, err);
        if (waiting_pause(r->ctx, &wait, err, "cannot check the system objects: %s", why.text))
            return err->code;
    }
    return repair_faults(r, &s, err);
}
