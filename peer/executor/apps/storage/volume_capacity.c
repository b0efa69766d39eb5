#include "peer/executor/apps/storage/volume_capacity.h"

#include <string.h>

#include "peer/base/volumes.h"
#include "peer/executor/apps/storage/volume_class.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/quantity.h"

#define GROUP      "storage.k8s.io/v1"
#define CAPACITIES "/apis/" GROUP "/namespaces/kube-system/csistoragecapacities"
#define REFUSAL    "kpeer/refusal"
#define MIB_SHIFT  20

static struct apps_disk read_published(const json_t *object)
{
    struct apps_disk disk = {.known = true, .bytes = quantity_parse(jpath_text(object, "capacity"))};
    mem_clip_words(disk.refusal, sizeof disk.refusal, apps_annotation(object, REFUSAL));
    return disk;
}

static struct apps_disk read_reported(const struct apps_node *node)
{
    const struct volume_note *note = &node->volume_report;
    struct apps_disk disk = {.known = true, .bytes = (double)((uint64_t)node->report.disk_mb << MIB_SHIFT)};
    const char *refusal = note->problem[0] ? note->problem : note->refusal;
    if (!refusal[0] && !node->report.disk_mb)
        refusal = "it has created no directory: run `sudo kpeer volumes`, and check its setting volumes";
    if (!refusal[0] && !volume_has_room(&node->volume_order.list, TEXTF("%*s", VOLUME_CLAIM_BYTES, "")))
        refusal = VOLUME_NO_ROOM; /* for the longest name */
    mem_clip_words(disk.refusal, sizeof disk.refusal, refusal);
    return disk;
}

/* The scheduler reads capacities only for a provisioner with such a CSIDriver. No driver runs. */
static void create_driver(struct apps_look *l)
{
    json_auto_t *driver =
        json_pack("{s:s,s:s,s:{s:s,s:{s:s}},s:{s:b,s:b}}", "apiVersion", GROUP, "kind", "CSIDriver",
                  "metadata", "name", VOLUME_PROVISIONER, "labels", VOLUME_MANAGED_BY, "kpeer", "spec",
                  "attachRequired", false, "storageCapacity", true);
    volume_write(l, "POST", "/apis/" GROUP "/csidrivers", driver);
}

/* Removes the host's object from `unused`, which maps names to objects. */
static void publish_capacity(struct apps_look *l, const struct apps_node *node, const char *class,
                             json_t *unused)
{
    char digest[APPS_VOLUME_BYTES];
    volume_digest(TEXTF("%s %s", class, node->host.name), digest);
    const char *name = TEXTF("kpeer-%s", digest);
    const char *size = TEXTF("%.0f", node->disk.bytes);
    const json_t *old = json_object_get(unused, name);
    const struct apps_disk published = read_published(old);
    json_auto_t *object =
        json_pack("{s:s,s:s,s:{s:s,s:{s:s,s:s},s:{s:s}},s:s,s:{s:{s:s}},s:s,s:s}", "apiVersion", GROUP,
                  "kind", "CSIStorageCapacity", "metadata", "name", name, "labels", VOLUME_MANAGED_BY,
                  "kpeer", VOLUME_HOST_LABEL, node->host.name, "annotations", REFUSAL, node->disk.refusal,
                  "storageClassName", class, "nodeTopology", "matchLabels", "kubernetes.io/hostname",
                  node->host.name, "capacity", size, "maximumVolumeSize", node->disk.refusal[0] ? "0" : size);
    if (!old)
        volume_write(l, "POST", CAPACITIES, object);
    else if (published.bytes < node->disk.bytes || published.bytes > node->disk.bytes ||
             strcmp(published.refusal, node->disk.refusal) != 0)
        volume_write(l, "PATCH", TEXTF(CAPACITIES "/%s", name), object);
    json_object_del(unused, name);
}

static void publish_class(struct apps_look *l, const char *class, json_t *unused)
{
    for (size_t i = 0; i < l->nodes; i++) {
        struct apps_node *node = &l->node[i];
        if (node->disk.known)
            publish_capacity(l, node, class, unused);
        if (!node->disk.known || node->disk.refusal[0])
            volume_poll_host(l, node);
        l->again |=
            !node->disk.known || (node->disk.refusal[0] && strcmp(node->disk.refusal, VOLUMES_DISABLED) != 0);
    }
}

void volume_capacity_keep(struct apps_look *l)
{
    json_auto_t *objects = json_array();
    json_auto_t *unused = json_object();
    struct err why = {0};
    bool due = false;
    int rc = api_list(l->ctx, API_ONCE, CAPACITIES "?labelSelector=kpeer%2Fhost", objects, &why);
    if (rc != 0 && rc != KPEER_ENOTFOUND)
        l->volume_error = why;
    json_each (object, objects) {
        struct apps_node *node = apps_find_host(l, volume_host_of(object));
        json_object_set(unused, apps_name(object), object);
        if (node)
            node->disk = read_published(object);
    }
    for (size_t i = 0; i < l->nodes; i++) {
        due |= l->node[i].host.due || !l->node[i].disk.known;
        if (volume_has_reported(&l->node[i]))
            l->node[i].disk = read_reported(&l->node[i]);
    }
    json_each_while (item, l->items, rc == 0) {
        if (!volume_class_is_dynamic(item))
            continue;
        publish_class(l, apps_name(item), unused);
        if (due)
            create_driver(l);
        due = false;
    }
    json_each_key (key, unused)
        volume_write(l, "DELETE", TEXTF(CAPACITIES "/%s", key), NULL);
}
