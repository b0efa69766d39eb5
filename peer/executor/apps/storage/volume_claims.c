#include "peer/executor/apps/storage/volume_claims.h"

#include <stdio.h>
#include <string.h>

#include "peer/executor/apps/storage/deleted_claims.h"
#include "peer/executor/apps/storage/volume_class.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/parse.h"
#include "peer/executor/kube/quantity.h"

#define SELECTED_NODE "volume.kubernetes.io/selected-node"
#define BETA_CLASS    "volume.beta.kubernetes.io/storage-class"
#define FAILED        "ProvisioningFailed"

struct claim {
    struct apps_look *look;
    const json_t *object, *class;
    const char *path, *size;
    const char *selected; /* the host; empty: none yet */
    struct volume volume;
    char obstacle[ERR_TEXT_BYTES]; /* set by host_can_serve and fits_disk */
};

static void warn_claim(const struct claim *c, const char *reason, const char *message)
{
    volume_post_event(c->look, &c->volume, "Warning", reason, message);
}

/* Does nothing if the scheduler has selected a host again since the list was read. */
static void hand_back(const struct claim *c)
{
    json_auto_t *patch =
        json_pack("{s:{s:s,s:{s:n}}}", "metadata", "resourceVersion",
                  jpath_text(c->object, "metadata.resourceVersion"), "annotations", SELECTED_NODE);
    if (c->selected[0])
        volume_write(c->look, "PATCH", c->path, patch);
}

/* ---- what cannot be served ---- */

/* NULL: kpeer supports the claim and its class. */
static const char *find_unsupported(const struct claim *c)
{
    if (jpath_is(c->object, "spec.volumeMode", "Block"))
        return "volumeMode: Block is not supported: use Filesystem, or another StorageClass";
    if (json_is_object(jpath_at(c->object, "spec.dataSource")) ||
        json_is_object(jpath_at(c->object, "spec.dataSourceRef")))
        return "kpeer cannot fill a volume from a dataSource: remove it and copy the data with a pod, or use "
               "a volume populator";
    if (jpath_text(c->object, "spec.volumeAttributesClassName")[0])
        return "volumeAttributesClassName is not supported: remove it";
    if (!jpath_is(c->class, "volumeBindingMode", VOLUME_BINDING_MODE))
        return "the pod decides on the volume's host: recreate the StorageClass with "
               "volumeBindingMode: " VOLUME_BINDING_MODE;
    if (json_object_size(json_object_get(c->class, "parameters")) > 0)
        return "kpeer takes no parameters: recreate the StorageClass without them";
    return NULL;
}

static bool fits_disk(struct claim *c, struct apps_node *node)
{
    if (!node->disk.known || quantity_parse(c->size) <= node->disk.bytes)
        return true;
    text_format(c->obstacle, sizeof c->obstacle,
                "%.32s is more than its disk of %s: request less, or enlarge the disk", c->size,
                TEXT_SIZE(node->disk.bytes));
    volume_poll_host(c->look, node);
    return false;
}

/* `node` may be NULL. */
static bool host_can_serve(struct claim *c, struct apps_node *node)
{
    json_auto_t *labels = json_pack("{s:s}", VOLUME_HOST_LABEL, node ? node->host.name : "");
    const char *obstacle = NULL;
    if (!node)
        obstacle = "no kpeer agent responds there: see `sudo kpeer members`";
    else if (node->disk.refusal[0])
        obstacle = node->disk.refusal;
    else if (!volume_has_room(&node->volume_order.list, c->volume.claim))
        obstacle = VOLUME_NO_ROOM;
    else if (!parse_has_labels(jpath_at(c->object, "spec.selector.matchLabels"), labels) ||
             !parse_meets_requirements(jpath_at(c->object, "spec.selector.matchExpressions"), labels))
        obstacle = "a new volume does not match the selector: set volumeName to choose a volume, or the "
                   "pod's nodeSelector to choose a host";
    else
        return fits_disk(c, node);
    mem_clip_words(c->obstacle, sizeof c->obstacle, obstacle);
    return false;
}

/* The scheduler skips hosts without capacity, and does not tell the claim why. */
static void explain_waiting(struct claim *c)
{
    const struct apps_look *l = c->look;
    char text[2 * ERR_TEXT_BYTES] = "";
    size_t unable = 0;
    for (size_t i = 0; i < l->nodes; i++)
        if (!host_can_serve(c, &l->node[i]) && unable++ < 3)
            text_append(text, sizeof text, "; ", "%s: %s", l->node[i].host.name, c->obstacle);
    if (unable == l->nodes)
        warn_claim(c, FAILED, TEXTF("no host can create the volume. %s", text));
    else if (unable > 0)
        volume_post_event(c->look, &c->volume, "Normal", "HostsExcluded",
                          TEXTF("%zu of %zu hosts cannot create the volume. %s", unable, l->nodes, text));
}

/* ---- provisioning ---- */

/* The volume that was created for the claim, or is reserved for its name. */
static const json_t *find_prebound(const struct claim *c)
{
    json_each (object, c->look->items) {
        struct volume v;
        if (jpath_is(object, "spec.claimRef.name", apps_name(c->object)) && volume_read(object, &v) &&
            strcmp(v.claim, c->volume.claim) == 0 && (!v.uid[0] || strcmp(v.uid, c->volume.uid) == 0))
            return object;
    }
    return NULL;
}

/* A host's record has no access modes, class or size, so a reserved volume takes those of its claim. */
static void adapt_reserved(const struct claim *c, const json_t *volume)
{
    json_t *modes = jpath_at(c->object, "spec.accessModes");
    if (json_equal(modes, jpath_at(volume, "spec.accessModes")) &&
        quantity_parse(c->size) <= quantity_parse(jpath_text(volume, "spec.capacity.storage")))
        return;
    json_auto_t *patch = json_pack("{s:{s:O,s:s,s:{s:s}}}", "spec", "accessModes", modes, "storageClassName",
                                   apps_name(c->class), "capacity", "storage", c->size);
    volume_write(c->look, "PATCH", VOLUME_PATH(volume), patch);
}

/* The same in every check and on every master, so that a repeated order or request creates nothing twice. */
static void choose_id(struct claim *c)
{
    unsigned attempt = 0;
    do
        volume_digest(TEXTF("%s %s %u", c->volume.uid, c->selected, attempt++), c->volume.id);
    while (volume_is_in_api(c->look, c->volume.id));
}

/* False: the host has not created it yet. */
static bool take_directory(struct claim *c, const struct apps_node *node)
{
    const struct volume *record = volume_find(&node->volume_report.list, c->volume.id);
    if (!record || !(record->flags & VOLUME_NEW) || strcmp(record->uid, c->volume.uid) != 0)
        return false;
    c->volume.flags = record->flags & VOLUME_RETAIN;
    volume_stamp(record, c->volume.stamp);
    return true;
}

static void create_volume(const struct claim *c, const struct apps_node *node)
{
    json_auto_t *object = volume_object(node, &c->volume);
    json_auto_t *spec = json_pack(
        "{s:{s:s},s:O,s:s,s:O*,s:{s:s}}", "capacity", "storage", c->size, "accessModes",
        jpath_at(c->object, "spec.accessModes"), "storageClassName", apps_name(c->class), "mountOptions",
        json_object_get(c->class, "mountOptions"), "claimRef", "uid", c->volume.uid);
    bool complete = json_object_update_recursive(json_object_get(object, "spec"), spec) == 0;
    json_object_set_new(jpath_at(object, "metadata.annotations"), VOLUME_CLAIM,
                        deleted_claims_describe(c->object));
    if (volume_write(c->look, "POST", APPS_VOLUMES_PATH, complete ? object : NULL))
        exec_say(c->look->ctx, "volumes", -1, "created %s on %s for claim %s", apps_name(object), c->selected,
                 c->volume.claim);
    else
        warn_claim(c, FAILED, TEXTF("cannot create the PersistentVolume: %s", c->look->volume_error.text));
}

static void provision_claim(struct claim *c)
{
    struct apps_node *node = apps_find_host(c->look, c->selected);
    if (!host_can_serve(c, node)) {
        warn_claim(c, FAILED, TEXTF("%.63s cannot create the volume: %s", c->selected, c->obstacle));
        hand_back(c);
        if (node) /* its published capacity may be out of date */
            volume_poll_host(c->look, node);
        return;
    }
    choose_id(c);
    if (jpath_is(c->class, "reclaimPolicy", "Retain"))
        c->volume.flags = VOLUME_RETAIN;
    if (take_directory(c, node)) {
        create_volume(c, node);
        c->volume.flags |= VOLUME_BOUND;
    } else {
        c->volume.flags |= VOLUME_NEW;
        node->ordered = c->look->again = true;
    }
    volume_add_to_order(node, &c->volume);
}

/* The volume's node affinity brings all pods of the claim to one host, where they can share the directory. */
static void explain_sharing(const struct claim *c)
{
    const json_t *modes = jpath_at(c->object, "spec.accessModes");
    if (!jpath_contains(modes, "ReadWriteMany") && !jpath_contains(modes, "ReadOnlyMany"))
        return;
    volume_post_event(c->look, &c->volume, "Normal", "SingleHost",
                      "the volume is a directory on one host, so all pods that use it run on that host; to "
                      "share a volume between hosts, see \"NFS\" in kpeer's docs/network-storage.md");
}

static void serve_unbound(struct claim *c)
{
    const char *unsupported = find_unsupported(c);
    const json_t *prebound = find_prebound(c);
    if (unsupported) {
        warn_claim(c, FAILED, unsupported);
        return;
    }
    explain_sharing(c);
    if (prebound)
        adapt_reserved(c, prebound);
    else if (!c->selected[0])
        explain_waiting(c);
    else if (!c->look->owes) /* a pending reservation may be for this claim */
        provision_claim(c);
}

/* ---- expansion ---- */

/* Sizes are not enforced, so only the two objects change. */
static void expand_claim(struct claim *c)
{
    double wanted = quantity_parse(c->size);
    struct volume v;
    if (!jpath_is(c->object, "status.phase", "Bound") ||
        wanted <= quantity_parse(jpath_text(c->object, "status.capacity.storage")))
        return;
    const json_t *volume =
        apps_find_item(c->look, "PersistentVolume", jpath_text(c->object, "spec.volumeName"));
    struct apps_node *node = apps_find_host(c->look, volume_host_of(volume));
    if (!node || !volume_read(volume, &v) || strcmp(v.uid, c->volume.uid) != 0)
        return;
    json_auto_t *spec = json_pack("{s:{s:{s:s}}}", "spec", "capacity", "storage", c->size);
    json_auto_t *status = json_pack("{s:{s:{s:s},s:{s:s}}}", "status", "capacity", "storage", c->size,
                                    "allocatedResources", "storage", c->size);
    if (!node->disk.known)
        node->ordered = true;
    else if (!fits_disk(c, node))
        warn_claim(c, "VolumeResizeFailed",
                   TEXTF("%s cannot expand the volume: %s", node->host.name,
                         node->disk.bytes > 0 ? c->obstacle : node->disk.refusal));
    else if (volume_write(c->look, "PATCH", VOLUME_PATH(volume), spec))
        volume_write(c->look, "PATCH", TEXTF("%s/status", c->path), status);
}

/* Also while the claim is being deleted, and whatever its class is by now. */
static void annotate_volume(struct apps_look *l, const json_t *claim)
{
    const char *name = jpath_text(claim, "spec.volumeName");
    const json_t *volume =
        text_after(name, VOLUME_PREFIX) ? apps_find_item(l, "PersistentVolume", name) : NULL;
    struct volume v;
    if (volume_read(volume, &v) && jpath_is(claim, "metadata.uid", v.uid) &&
        !jpath_contains(l->move_volumes, v.id))
        deleted_claims_annotate(l, claim, volume);
}

static void serve_claim(struct apps_look *l, const json_t *object)
{
    const char *class = apps_annotation(object, BETA_CLASS);
    struct claim c = {
        .look = l,
        .object = object,
        .class = volume_class_find(l, class[0] ? class : jpath_text(object, "spec.storageClassName")),
        .path = TEXTF("/api/v1/namespaces/%s/persistentvolumeclaims/%s",
                      jpath_text(object, "metadata.namespace"), apps_name(object)),
        .size = jpath_text(object, "spec.resources.requests.storage"),
        .selected = apps_annotation(object, SELECTED_NODE),
    };
    bool bound = jpath_text(object, "spec.volumeName")[0];
    volume_read_claim(json_object_get(object, "metadata"), &c.volume);
    if (volume_class_is_dynamic(c.class) && bound)
        expand_claim(&c);
    else if (volume_class_is_dynamic(c.class))
        serve_unbound(&c);
    else if (volume_class_is_static(c.class) && !bound)
        hand_back(&c);
}

void volume_claims_serve(struct apps_look *l)
{
    json_each (object, l->items) {
        if (!jpath_is(object, "kind", "PersistentVolumeClaim"))
            continue;
        annotate_volume(l, object);
        if (!jpath_text(object, "metadata.deletionTimestamp")[0])
            serve_claim(l, object);
    }
}
