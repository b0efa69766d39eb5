/* Objects are created without owners, whose new UIDs are not known yet, and get them in a second pass. Until
 * then NAMESPACE_MANAGER marks them, so a repeated command can complete them. */
#include <string.h>

#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/apps/users/users.h"
#include "peer/executor/backup/namespace/namespace.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/hint.h"

#define RETRY_S      120
#define PROGRESS_MS  5000
#define PRIORITY_MAX 4
#define ITEM_PATH(item)                                                                                      \
    TEXTF("%s/%s", jpath_text(item, "path"), API_ESCAPE(jpath_text(item, "object.metadata.name")))

struct creation {
    struct exec_ctx *ctx;
    json_t *items;
    enum namespace_stage stage;
    bool volumes_failed;
    const json_t *services; /* of the cluster, before this stage */
    uint64_t reported_ms;
    const json_t *missing;   /* a failed item that a controller would create again, without its data */
    const json_t *transient; /* an item whose failure may pass: its webhook is starting, for example */
};

static void set_text(json_t *item, const char *key, const char *text)
{
    json_object_set_new(item, key, json_string(text));
}

static void add_note(json_t *item, const char *text)
{
    const char *note = jpath_text(item, "note");

    if (!strstr(note, text))
        set_text(item, "note", TEXTF("%s%s%s", note, note[0] ? "; " : "", text));
}

static void report_progress(struct creation *c, const char *verb, const json_t *item)
{
    if (clock_ms() < c->reported_ms + PROGRESS_MS)
        return;
    exec_say(c->ctx, NULL, -1, "%s %s", verb, jpath_text(item, "name"));
    c->reported_ms = clock_ms();
}

/* A new definition's resource is a 404 at first. A missing namespace or a webhook's missing Service stays so.
 */
static void record_failure(struct creation *c, json_t *item, const struct err *why)
{
    int status = c->ctx->api_status;

    set_text(item, "result", "failed");
    set_text(item, "note", why->text);
    if (why->code != KPEER_ESTATE && !strstr(why->text, "\" not found") &&
        (!status || status == WEB_NOT_FOUND || status >= WEB_TOO_MANY))
        c->transient = item;
}

/* ---- claims ---- */

static bool is_retained_for(const json_t *volume, const json_t *claim)
{
    const json_t *ref = jpath_at(volume, "spec.claimRef");

    return jpath_is(volume, "spec.persistentVolumeReclaimPolicy", "Retain") &&
           !jpath_at(volume, "metadata.deletionTimestamp") &&
           (!ref || (jpath_is(ref, "name", apps_name(claim)) &&
                     jpath_is(ref, "namespace", jpath_text(claim, "metadata.namespace"))));
}

/* A claim whose volumeName does not exist keeps its pods pending. */
static int choose_volume(const struct creation *c, json_t *item, json_t *claim, bool *retained,
                         struct err *err)
{
    json_t *saved = json_object_get(item, "volume");
    json_auto_t *volume = NULL;
    bool is_local = volume_read(saved, &(struct volume){0});
    bool is_backed_up = is_local && strcmp(apps_annotation(claim, "kpeer/backup"), "false") != 0;

    if (api_get(c->ctx, API_OPTIONAL, VOLUME_PATH(saved), &volume, err))
        return err->code;
    *retained = is_retained_for(volume || is_local ? volume : saved, claim);
    json_object_set_new(item, "retained", json_boolean(*retained));
    if (*retained) {
        set_text(item, "note", TEXTF("with its retained volume %s", apps_name(saved)));
    } else if (is_local && c->stage != NAMESPACE_FINISH) {
        set_text(item, "note", "empty, unless its host or a backup repository still has its data");
    } else if (is_backed_up && c->volumes_failed) {
        set_text(item, "note", "pending until its data is restored");
    } else {
        set_text(item, "note", "empty: its volume is gone, and this backup does not have its data");
        jpath_remove(claim, "spec.volumeName");
    }
    if (!*retained || volume || c->stage == NAMESPACE_CHECK)
        return 0;
    json_auto_t *lost = json_pack("{s:s,s:O}", "name", "persistentvolumes/", "object", saved);
    volume = namespace_manifest_of(lost);
    return api_create(c->ctx, API_OPTIONAL, APPS_VOLUMES_PATH, volume, err);
}

static int bind_retained(struct exec_ctx *ctx, const json_t *saved, const json_t *claim, struct err *err)
{
    json_auto_t *volume = NULL;
    json_auto_t *patch =
        json_pack("{s:{s:{s:O}}}", "spec", "claimRef", "uid", jpath_at(claim, "metadata.uid"));
    int code = api_get(ctx, API_OPTIONAL, VOLUME_PATH(saved), &volume, err);

    if (is_retained_for(volume, claim) && jpath_at(volume, "spec.claimRef") &&
        jpath_is(claim, "spec.volumeName", apps_name(volume)))
        code = api_patch(ctx, API_ONCE, VOLUME_PATH(saved), patch, err);
    return code;
}

/* ---- the first pass ---- */

static void note_losses(const struct creation *c, json_t *item)
{
    const json_t *object = json_object_get(item, "object");
    const json_t *lost =
        namespace_item_is(item, "services/*") ? namespace_lost_address(c->services, object) : NULL;

    if (lost)
        add_note(item, TEXTF("without %s, which is no longer available", YAMLJSON_SHOW(lost)));
    json_each (ref, jpath_at(object, "metadata.ownerReferences")) {
        const json_t *owner = jpath_find(c->items, "object.metadata.uid", jpath_text(ref, "uid"));
        if (!owner || jpath_flag(owner, "excluded"))
            add_note(item, TEXTF("without its owner %s", jpath_text(ref, "name")));
    }
}

/* Sets *out only for a custom resource whose status the API would drop, and that is to keep it. */
static int read_definition(const struct creation *c, json_t *item, json_t **out, struct err *err)
{
    const char *name = jpath_text(item, "name"), *resource = TEXTF("%.*s", (int)strcspn(name, "/"), name);
    const char *version = strchr(jpath_text(item, "object.apiVersion"), '/');
    const json_t *saved = jpath_find(c->items, "name", TEXTF("customresourcedefinitions/%s", resource));
    json_auto_t *live = NULL;

    if (!saved || !version || !json_object_size(jpath_at(item, "object.status")))
        return 0;
    if (api_get(c->ctx, API_OPTIONAL, TEXTF(NAMESPACE_DEFINITIONS "/%s", resource), &live, err))
        return err->code;
    json_t *definition = live ? live : json_object_get(saved, "object");
    if (!jpath_at(jpath_find(jpath_at(definition, "spec.versions"), "name", version + 1),
                  "subresources.status"))
        return 0;
    if (namespace_rank_of(item) == RANK_CUSTOM)
        *out = json_incref(definition);
    else
        add_note(item, "without its status"); /* a VolumeSnapshot's would refer to a deleted object */
    return 0;
}

/* *live stays NULL if the object's turn is in a later stage. */
static int create_object(const struct creation *c, json_t *item, json_t **live, struct err *err)
{
    json_auto_t *manifest = namespace_manifest_of(item), *definition = NULL, *admitted = NULL;
    const json_t *saved = json_object_get(item, "object");

    if (read_definition(c, item, &definition, err))
        return err->code;
    const char *version = namespace_etcd_version(c->ctx, definition, saved);
    const struct api_request request = {"POST",
                                        TEXTF("%s?fieldManager=" NAMESPACE_MANAGER "%s",
                                              jpath_text(item, "path"), version ? "&dryRun=All" : ""),
                                        API_ONCE, .body = manifest};
    bool is_early = namespace_rank_of(item) < RANK_CLAIM;

    set_text(item, "result", "created");
    if (json_object_get(item, "volume") && choose_volume(c, item, manifest, &is_early, err))
        return err->code;
    note_losses(c, item);
    if (definition && !version)
        add_note(item, "at first without its status: a running operator may repeat finished work");
    if (c->stage < (is_early ? NAMESPACE_PREPARE : NAMESPACE_FINISH))
        return 0;
    if (c->missing &&
        (namespace_item_is(item, "statefulsets.apps/*") || namespace_rank_of(item) == RANK_CUSTOM))
        return err_set(err, KPEER_ESTATE, "it could replace %s with a new one",
                       jpath_text(c->missing, "name"));
    while (api_send(c->ctx, &request, version ? &admitted : live, err)) {
        if (c->ctx->api_status == WEB_CONFLICT)
            return api_get(c->ctx, API_RETRY, ITEM_PATH(item), live, err);
        if (!namespace_item_is(item, "services/*") || !namespace_drop_rejected(manifest, err->text))
            return err->code;
        add_note(item, "with a new cluster IP or node port: the old one is taken");
    }
    json_object_set_new(item, "lacks_status", json_boolean(definition && !version));
    if (version && namespace_store_object(c->ctx, definition, version, saved, admitted, err))
        return err->code;
    return version ? api_get(c->ctx, API_RETRY, ITEM_PATH(item), live, err) : 0;
}

static int complete_status(struct exec_ctx *ctx, const json_t *item, const json_t *live, struct err *err)
{
    json_t *saved = json_object_get(item, "object");
    json_auto_t *patch = json_pack("{s:O}", "status", json_object_get(saved, "status"));
    bool is_missing = jpath_flag(item, "lacks_status") || !json_object_get(live, "status");

    if ((patch && is_missing) ||
        (namespace_is_finished_job(item, saved) && !namespace_is_finished_job(item, live)))
        return api_patch(ctx, API_BRIEF | API_OPTIONAL, TEXTF("%s/status", ITEM_PATH(item)), patch, err);
    return 0;
}

/* `volumes restore` creates a bare namespace, and Kubernetes its default account. Pods need the labels of the
 * one and the imagePullSecrets of the other from the start. */
static bool is_blank(const json_t *item, const json_t *live)
{
    const json_t *labels = jpath_at(live, "metadata.labels");

    if (namespace_item_is(item, "namespaces/*"))
        return json_object_size(labels) == (json_object_get(labels, "kubernetes.io/metadata.name") != NULL) &&
               !jpath_at(live, "metadata.annotations");
    return namespace_item_is(item, "serviceaccounts/default") && !json_object_get(live, "imagePullSecrets") &&
           !json_object_get(live, "automountServiceAccountToken") && !labels &&
           !jpath_at(live, "metadata.annotations");
}

/* Sets the item's "uid" once the object exists, and "incomplete" if it needs the second pass. */
static int restore_item(const struct creation *c, json_t *item, struct err *err)
{
    json_auto_t *live = NULL;
    const char *reason = namespace_skip_reason(c->items, item);

    if (users_is_removed(c->ctx, text_after(jpath_text(item, "object.metadata.name"), USERS_BINDING)))
        reason = "its user was removed";
    set_text(item, "note", reason ? reason : "");
    if (!jpath_is(item, "result", "created"))
        set_text(item, "result", reason ? "skipped" : "kept");
    if (reason)
        return 0;
    if (api_get(c->ctx, API_OPTIONAL, ITEM_PATH(item), &live, err) ||
        (!live && create_object(c, item, &live, err)))
        return err->code;
    if (jpath_at(live, "metadata.deletionTimestamp"))
        return err_set(err, KPEER_ESTATE, "it is still being deleted");
    if (!live || c->stage == NAMESPACE_CHECK)
        return 0;
    const char *uid = jpath_text(live, "metadata.uid");
    bool is_new = !jpath_is(item, "object.metadata.uid", uid);
    bool incomplete =
        is_new && jpath_find(jpath_at(live, "metadata.managedFields"), "manager", NAMESPACE_MANAGER);
    json_auto_t *fields = is_new && is_blank(item, live) ? namespace_manifest_of(item) : NULL;
    if (fields && api_patch(c->ctx, API_ONCE, TEXTF("%s?fieldManager=" NAMESPACE_MANAGER, ITEM_PATH(item)),
                            fields, err))
        return err->code;
    if (incomplete && json_object_get(item, "volume") &&
        bind_retained(c->ctx, json_object_get(item, "volume"), live, err))
        return err->code;
    if ((incomplete || jpath_flag(item, "lacks_status")) && complete_status(c->ctx, item, live, err))
        return err->code;
    set_text(item, "uid", uid);
    /* An object without any field has no field manager. */
    json_object_set_new(
        item, "incomplete",
        json_boolean(incomplete || fields ||
                     (jpath_is(item, "result", "created") && !jpath_at(live, "metadata.managedFields"))));
    return 0;
}

/* Within a rank, the highest comes first. An operator would replace a missing resource that its own one owns,
 * and a Service that needs a new address could take that of a later one. */
static int priority_of(const struct creation *c, const json_t *item)
{
    int owners = 0;

    if (namespace_item_is(item, "services/*"))
        return jpath_at(item, "object.status.loadBalancer.ingress") &&
               !namespace_lost_address(c->services, json_object_get(item, "object"));
    while (owners < PRIORITY_MAX && namespace_rank_of(item) == RANK_CUSTOM &&
           (item = namespace_owner_of(c->items, item)))
        owners++;
    return owners;
}

static void restore_rank(struct creation *c, enum namespace_rank rank, int priority)
{
    struct err why = {0};

    json_each_while (item, c->items, !spawn_canceled()) {
        if (json_object_get(item, "uid") || jpath_flag(item, "excluded") || namespace_rank_of(item) != rank ||
            priority_of(c, item) != priority)
            continue;
        report_progress(c, c->stage == NAMESPACE_CHECK ? "checking" : "restoring", item);
        if (json_object_get(item, "object") && restore_item(c, item, &why))
            record_failure(c, item, &why);
        bool is_owned = namespace_item_is(item, "@(secrets|jobs.batch)/*") &&
                        jpath_at(item, "object.metadata.ownerReferences");
        if ((rank == RANK_CLAIM || is_owned) && jpath_is(item, "result", "failed"))
            c->missing = item;
    }
}

/* ---- the second pass ---- */

/* Without its field managers, the next server-side apply of Helm or kubectl would report conflicts. A list
 * with one empty entry clears them. */
static int complete_item(const struct creation *c, json_t *item, struct err *err)
{
    json_t *managers = jpath_at(item, "object.metadata.managedFields");
    json_auto_t *owners = json_array(), *none = json_pack("[{}]");
    json_auto_t *refs = json_deep_copy(jpath_at(item, "object.metadata.ownerReferences"));

    json_each (ref, refs) {
        const json_t *owner = jpath_find(c->items, "object.metadata.uid", jpath_text(ref, "uid"));
        if (jpath_is(owner, "result", "failed"))
            return 0;
        if (json_object_set(ref, "uid", json_object_get(owner, "uid")) == 0)
            json_array_append(owners, ref);
    }
    json_auto_t *first = json_pack("{s:{s:O}}", "metadata", "ownerReferences", owners);
    json_auto_t *last = json_pack("{s:{s:O}}", "metadata", "managedFields", managers ? managers : none);
    if ((json_array_size(owners) &&
         api_patch(c->ctx, API_BRIEF | API_OPTIONAL, ITEM_PATH(item), first, err)) ||
        api_patch(c->ctx, API_BRIEF | API_OPTIONAL, ITEM_PATH(item), last, err))
        return err_wrap(err, "it exists, but lacks its owners or field managers");
    return 0;
}

static void complete_items(struct creation *c)
{
    struct err why = {0};

    json_each_while (item, c->items, !spawn_canceled()) {
        if (!jpath_flag(item, "incomplete"))
            continue;
        report_progress(c, "completing", item);
        if (complete_item(c, item, &why))
            record_failure(c, item, &why);
    }
}

/* ---- the step ---- */

static int await_deletion(struct exec_ctx *ctx, const char *space, struct err *err)
{
    for (struct waiting wait = waiting_begin(RETRY_S);;) {
        json_auto_t *live = NULL;
        int code = api_get(ctx, API_OPTIONAL, TEXTF("/api/v1/namespaces/%s", space), &live, err);
        if (!jpath_at(live, "metadata.deletionTimestamp"))
            return code;
        if (waiting_pause(ctx, &wait, err, "namespace %s is still terminating", space))
            return err_hint(err, "to see what it waits for: `kubectl describe namespace %s`",
                            HINT_WORD(space));
    }
}

int namespace_create(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    json_auto_t *plan = NULL, *services = json_array();

    (void)step;
    (void)result;
    if (namespace_load_plan(ctx, &plan, err) || await_deletion(ctx, jpath_text(plan, "namespace"), err) ||
        api_list(ctx, API_RETRY, "/api/v1/services", services, err))
        return err->code;
    struct creation c = {ctx, json_object_get(plan, "items"),
                         (enum namespace_stage)jpath_number(plan, "stage"),
                         .volumes_failed = jpath_flag(plan, "volumes_failed"), .services = services};
    struct waiting wait = waiting_begin(RETRY_S);
    do {
        c.reported_ms = clock_ms();
        c.transient = c.missing = NULL;
        for (enum namespace_rank rank = 0; rank < RANK_COUNT; rank++)
            for (int priority = PRIORITY_MAX; priority >= 0; priority--)
                restore_rank(&c, rank, priority);
    } while (c.stage == NAMESPACE_FINISH && c.transient &&
             waiting_pause(ctx, &wait, NULL, "%s: %s", jpath_text(c.transient, "name"),
                           jpath_text(c.transient, "note")) == 0);
    if (c.stage == NAMESPACE_FINISH)
        complete_items(&c);
    if (spawn_canceled())
        return err_set(err, KPEER_ECANCELED, "stopped on request");
    return namespace_save_plan(ctx->cfg->staging->file, plan, err);
}
