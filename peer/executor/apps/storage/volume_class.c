#include "peer/executor/apps/storage/volume_class.h"

#include <string.h>

#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/api/created.h"

#define CLASS_PATH     APPS_CLASSES_PATH "/" VOLUME_CLASS
#define NO_PROVISIONER "kubernetes.io/no-provisioner"
#define DEFAULT_CLASS  "storageclass.kubernetes.io/is-default-class"
#define LAST_APPLIED   "kubectl.kubernetes.io/last-applied-configuration"

/* A provisioner is immutable, so the class is deleted and created again. Meanwhile an annotation of this
 * class holds the new one: otherwise an interruption would look like a deletion by the user. */
#define SAVED_CLASS      "kpeer-replacing-" VOLUME_CLASS
#define SAVED_PATH       APPS_CLASSES_PATH "/" SAVED_CLASS
#define SAVED_ANNOTATION "kpeer/replacement"

json_t *volume_class_find(const struct apps_look *l, const char *name)
{
    return apps_find_item(l, "StorageClass", name);
}

const json_t *volume_class(const struct apps_look *l)
{
    return volume_class_find(l, VOLUME_CLASS);
}

bool volume_class_is_dynamic(const json_t *object)
{
    return jpath_is(object, "provisioner", VOLUME_PROVISIONER);
}

/* The first releases set no label. They did not use `kubectl apply`, and always set DEFAULT_CLASS. */
bool volume_class_is_static(const json_t *object)
{
    if (strcmp(apps_name(object), VOLUME_CLASS) != 0 || !jpath_is(object, "provisioner", NO_PROVISIONER))
        return false;
    if (jpath_text(object, "metadata.labels." VOLUME_MANAGED_BY)[0])
        return strcmp(jpath_text(object, "metadata.labels." VOLUME_MANAGED_BY), "kpeer") == 0;
    return apps_annotation(object, DEFAULT_CLASS)[0] && !apps_annotation(object, LAST_APPLIED)[0] &&
           !jpath_is(object, "volumeBindingMode", "Immediate");
}

bool volume_class_is_ours(const json_t *object)
{
    return volume_class_is_dynamic(object) || volume_class_is_static(object);
}

int volume_class_was_deleted(struct apps_look *l, bool *deleted, struct err *err)
{
    return volume_class(l)
               ? 0
               : created_before(l->ctx, "storage-class", "the StorageClass " VOLUME_CLASS, deleted, err);
}

static json_t *new_class(const char *name, const char *annotation, const char *value)
{
    return json_pack("{s:s,s:s,s:{s:s,s:{s:s},s:{s:s}},s:s,s:s,s:s}", "apiVersion", "storage.k8s.io/v1",
                     "kind", "StorageClass", "metadata", "name", name, "labels", VOLUME_MANAGED_BY, "kpeer",
                     "annotations", annotation, value, "provisioner", NO_PROVISIONER, "volumeBindingMode",
                     VOLUME_BINDING_MODE, "reclaimPolicy", "Delete");
}

static void make_dynamic(json_t *class)
{
    json_object_set_new(class, "provisioner", json_string(VOLUME_PROVISIONER));
    json_object_set_new(class, "allowVolumeExpansion", json_true());
}

static int create_class(struct apps_look *l, bool as_default, struct err *err)
{
    json_auto_t *class = new_class(VOLUME_CLASS, DEFAULT_CLASS, as_default ? "true" : "false");
    bool deleted = false;
    int rc = volume_class_was_deleted(l, &deleted, err);
    if (rc != 0 || deleted)
        return rc;
    make_dynamic(class);
    exec_say(l->ctx, "volumes", -1, "creating the StorageClass " VOLUME_CLASS "%s",
             as_default ? " (default)" : "");
    rc = api_create(l->ctx, API_ONCE, APPS_CLASSES_PATH, class, err);
    if (rc != 0)
        return rc;
    json_array_append(l->items, class);
    return created_record(l->ctx, "storage-class", err);
}

/* ---- conversion ---- */

/* The user's next `kubectl apply` would fail on another provisioner. A dynamic class supports neither
 * immediate binding nor parameters. */
static bool is_customized(const json_t *class)
{
    return apps_annotation(class, LAST_APPLIED)[0] ||
           json_object_size(json_object_get(class, "parameters")) ||
           !jpath_is(class, "volumeBindingMode", VOLUME_BINDING_MODE);
}

static int finish_conversion(struct exec_ctx *ctx, const json_t *class, struct err *err)
{
    int rc = api_create(ctx, API_ONCE | API_OPTIONAL, APPS_CLASSES_PATH, class, err);
    return rc ? rc : api_delete(ctx, API_ONCE, SAVED_PATH, err);
}

static int resume_conversion(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *saved = NULL;
    int rc = api_get(ctx, API_ONCE, SAVED_PATH, &saved, err);
    json_auto_t *class = json_loads(apps_annotation(saved, SAVED_ANNOTATION), 0, NULL);
    if (rc == 0 && !class)
        rc = err_set(err, KPEER_EINVAL, "the StorageClass " SAVED_CLASS " is invalid: delete it");
    return rc ? rc : finish_conversion(ctx, class, err);
}

static int convert_class(struct exec_ctx *ctx, struct err *err)
{
    static const char *const generated[] = {"uid", "resourceVersion", "creationTimestamp", "managedFields"};
    json_auto_t *class = NULL;
    int rc = api_get(ctx, API_ONCE, CLASS_PATH, &class, err);
    if (rc != 0 || !volume_class_is_ours(class) || is_customized(class) ||
        json_array_size(jpath_at(class, "metadata.finalizers")))
        return rc;
    for (size_t i = 0; i < COUNT_OF(generated); i++)
        json_object_del(json_object_get(class, "metadata"), generated[i]);
    make_dynamic(class);
    cleanup_free char *text = json_dumps(class, JSON_COMPACT);
    json_auto_t *saved = new_class(SAVED_CLASS, SAVED_ANNOTATION, text);
    exec_say(ctx, "volumes", -1, "the StorageClass " VOLUME_CLASS " now creates a volume for each claim");
    rc = api_create(ctx, API_ONCE, APPS_CLASSES_PATH, saved, err);
    if (rc == 0)
        rc = api_delete(ctx, API_ONCE, CLASS_PATH, err);
    return rc ? rc : finish_conversion(ctx, class, err);
}

/* ---- each check ---- */

static bool is_default(const json_t *object)
{
    return strcmp(apps_annotation(object, DEFAULT_CLASS), "true") == 0;
}

static int patch_class(struct apps_look *l, const char *field, const char *key, const char *value,
                       struct err *err)
{
    json_auto_t *patch = json_pack("{s:{s:{s:s}}}", "metadata", field, key, value);
    return api_patch(l->ctx, API_ONCE, CLASS_PATH, patch, err);
}

int volume_class_keep(struct apps_look *l, struct err *err)
{
    const json_t *local = volume_class(l);
    bool is_static = volume_class_is_static(local);
    bool other_default = false;
    int rc = 0;
    json_each (item, l->items)
        other_default |= item != local && jpath_is(item, "kind", "StorageClass") && is_default(item);
    if (volume_class_find(l, SAVED_CLASS))
        return resume_conversion(l->ctx, err);
    if (!local)
        return create_class(l, !other_default, err);
    if (!is_static && !(volume_class_is_dynamic(local) &&
                        strcmp(jpath_text(local, "metadata.labels." VOLUME_MANAGED_BY), "kpeer") == 0))
        return 0;
    if (!jpath_text(local, "metadata.labels." VOLUME_MANAGED_BY)[0]) {
        rc = patch_class(l, "labels", VOLUME_MANAGED_BY, "kpeer", err);
        rc = rc ? rc : created_record(l->ctx, "storage-class", err);
    }
    /* Kubernetes before 1.26 rejects a claim without a class where two classes are the default. */
    if (rc == 0 && other_default && is_default(local)) {
        exec_say(l->ctx, "volumes", -1, "the StorageClass " VOLUME_CLASS " is no longer the default");
        rc = patch_class(l, "annotations", DEFAULT_CLASS, "false", err);
    }
    if (rc == 0 && is_static && !is_customized(local))
        rc = convert_class(l->ctx, err);
    return rc;
}
