/*
 * The acting master's part in volumes. volume_claims.c creates one for each claim. Spare volumes are offered
 * only while the class is static (volume_class.h).
 *
 * The hosts own the directories and know whose data they hold (storage/host_volumes.c). This file tells each
 * host what the API has, and makes the API match the host's report.
 */
#include "peer/executor/apps/storage/volumes.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/volumes.h"
#include "peer/executor/apps/storage/deleted_claims.h"
#include "peer/executor/apps/storage/volume_capacity.h"
#include "peer/executor/apps/storage/volume_claims.h"
#include "peer/executor/apps/storage/volume_class.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/mem.h"

#define SPARES  3 /* on each host */
#define CLAIMED (VOLUME_BOUND | VOLUME_RELEASED)

struct plan {
    struct apps_look *look;
    const json_t *class; /* `local`; may be NULL */
    bool offers;         /* spare volumes are wanted */
    bool provisions;     /* some class is dynamic */
    bool retains;        /* the class's reclaim policy is Retain */
};

static bool is_deleted(const json_t *object)
{
    return jpath_text(object, "metadata.deletionTimestamp")[0] != '\0';
}

/* ---- the API follows the hosts' reports ---- */

/* Fails if a claim was bound since the list was read. An empty `reason` is not logged. */
static bool delete_volume(struct plan *p, json_t *object, const char *reason)
{
    json_auto_t *options = json_pack("{s:{s:s}}", "preconditions", "resourceVersion",
                                     jpath_text(object, "metadata.resourceVersion"));
    if (is_deleted(object) || !options || !volume_write(p->look, "DELETE", VOLUME_PATH(object), options))
        return false;
    if (reason[0])
        exec_say(p->look->ctx, "volumes", -1, "deleted %s of %s: %s", apps_name(object),
                 volume_host_of(object), reason);
    json_object_set_new(json_object_get(object, "metadata"), "deletionTimestamp", apps_now());
    return true;
}

/* Stamps the host's record on a volume. `reserve` fails if a claim was bound since the list was read. */
static void patch_volume(struct plan *p, const json_t *object, const struct volume *record, bool retain,
                         bool reserve)
{
    char stamp[VOLUME_STAMP_BYTES];
    volume_stamp(record, stamp);
    json_auto_t *patch =
        json_pack("{s:{s:{s:s},s:{s:s},s:s*},s:{s:s*,s:o*}}", "metadata", "labels", VOLUME_USED_LABEL, "true",
                  "annotations", VOLUME_STAMP, stamp, "resourceVersion",
                  reserve ? jpath_text(object, "metadata.resourceVersion") : NULL, "spec",
                  "persistentVolumeReclaimPolicy", retain ? "Retain" : NULL, "claimRef",
                  reserve ? volume_claim_ref(record->claim) : NULL);
    volume_write(p->look, "PATCH", VOLUME_PATH(object), patch);
    p->look->owes |= reserve;
}

static bool is_stamped(const struct volume *api, const struct volume *record)
{
    char stamp[VOLUME_STAMP_BYTES];
    volume_stamp(record, stamp);
    return strcmp(stamp, api->stamp) == 0;
}

/* A volume may be older than the class's policy. Once it is stamped, its own policy counts. */
static bool class_retains(const struct plan *p, const struct volume *api)
{
    return p->retains && !api->stamp[0];
}

static void follow_claimed(struct plan *p, const json_t *object, const struct volume *api,
                           const struct volume *record)
{
    char text[ERR_TEXT_BYTES];
    if (strcmp(api->uid, record->uid) != 0 || is_stamped(api, record))
        return;
    if (record->flags & VOLUME_MISSING) {
        text_format(text, sizeof text,
                    "the directory " VOLUMES_DIR
                    "/%s does not exist on %.63s: to see where its data is, run `sudo kpeer volumes`",
                    api->id, volume_host_of(object));
        volume_post_event(p->look, api, "Warning", "VolumeMissing", text);
    }
    if (record->flags & VOLUME_MOVED)
        volume_post_event(
            p->look, api, "Warning", "VolumeReplaced",
            "the volume held another claim's data and was replaced by an empty one: restart the pods "
            "that use this claim");
    patch_volume(p, object, record, (record->flags & VOLUME_PROTECT) || class_retains(p, api), false);
}

/* With the right stamp, or with a claim and no record, a user has made it available on purpose. */
static void follow_unclaimed(struct plan *p, json_t *object, const struct volume *api,
                             const struct volume *record)
{
    bool owed = (record->flags & VOLUME_OWED) != 0;
    if (!(record->flags & VOLUME_DATA))
        return;
    if (is_deleted(object))
        p->look->owes |= owed;
    else if (is_stamped(api, record))
        return;
    else if (owed)
        patch_volume(p, object, record, true, true);
    else if (record->claim[0] || !api->claim[0])
        delete_volume(p, object, "its directory holds data; see kpeer volumes");
}

static void follow_report(struct plan *p, const struct apps_node *node, json_t *object,
                          const struct volume *api)
{
    const struct volume *record = volume_find(&node->volume_report.list, api->id);
    if (!record || (record->flags & VOLUME_MOVING))
        return;
    if ((record->flags & VOLUME_MISSING) && !(api->flags & VOLUME_BOUND)) {
        delete_volume(p, object,
                      volume_is_to_be_deleted(api) ? "its claim was deleted"
                                                   : "its directory does not exist");
        return;
    }
    p->look->again |= volume_is_to_be_deleted(api); /* a pod still has it mounted */
    if (api->flags & CLAIMED)
        follow_claimed(p, object, api, record);
    else
        follow_unclaimed(p, object, api, record);
}

/* ---- orders ---- */

/* Whether the host has yet to learn what the API says of this volume, or to delete its directory. */
static bool needs_order(const struct apps_node *node, const struct volume *api)
{
    const struct volume *record = volume_find(&node->volume_report.list, api->id);
    struct volume expected = *api;
    if (!(api->flags & CLAIMED))
        return false;
    if (!volume_has_reported(node)) {
        expected.flags |= VOLUME_MISSING;
        return volume_is_to_be_deleted(api) || !(is_stamped(api, api) || is_stamped(api, &expected));
    }
    if (!record)
        return !node->volume_report.problem[0];
    if (record->flags & VOLUME_MOVING)
        return false;
    if (!(record->flags & CLAIMED)) /* its last order did not have this volume yet */
        return !(record->flags & VOLUME_MISSING);
    expected.flags |= record->flags & VOLUME_MISSING;
    expected.flags |= record->flags & VOLUME_PROTECT ? VOLUME_RETAIN : 0;
    volume_stamp(record, expected.stamp);
    return !is_stamped(&expected, &expected); /* it has changed since */
}

/* A host that cannot record a new claim offers no volume. A volume with a stamp is no spare: it has data. */
static void plan_volume(struct plan *p, json_t *object)
{
    struct volume api;
    if (!volume_read(object, &api))
        return;
    struct apps_node *node = apps_find_host(p->look, volume_host_of(object));
    bool foreign = p->class && !volume_class_is_ours(p->class);
    if (!api.claim[0] && volume_host_of(object)[0] && (!node || foreign || node->volume_report.problem[0]))
        delete_volume(p, object, node ? node->volume_report.problem : "");
    else if (node && volume_has_reported(node))
        follow_report(p, node, object, &api);
    if (!node)
        return;
    if (!api.claim[0] && !api.stamp[0] && volume_class_is_dynamic(p->class) && delete_volume(p, object, "")) {
        node->ordered = true; /* it deletes the directory if that is empty */
        return;
    }
    node->free_volumes += !api.claim[0] && !is_deleted(object);
    if (class_retains(p, &api))
        api.flags |= VOLUME_RETAIN;
    node->ordered |= needs_order(node, &api);
    volume_add_to_order(node, &api);
}

/* A host forgets the empty and missing directories that its order omits, such as one whose claim has gone
 * elsewhere. */
static void finish_order(const struct plan *p, struct apps_node *node)
{
    uint32_t spares = 0;
    for (size_t i = 0; i < node->volume_report.list.count; i++) {
        const struct volume *v = &node->volume_report.list.item[i];
        bool has_no_data = (v->flags & (VOLUME_NEW | VOLUME_MISSING)) && !(v->flags & VOLUME_MOVING);
        node->ordered |= has_no_data && !volume_find(&node->volume_order.list, v->id);
    }
    if (p->offers && node->free_volumes < SPARES && volume_has_room(&node->volume_order.list, ""))
        spares = SPARES - node->free_volumes;
    node->ordered |= !volume_has_reported(node) && (spares > 0 || node->host.due);
    node->volume_order.dynamic = spares == 0;
    /* Any number also makes the host create its directory of volumes, and report the size of that disk. */
    node->order.spare = spares ? spares : p->provisions;
    p->look->again |= node->volume_report.problem[0] != '\0';
}

/* ---- new volumes ---- */

/* A host reports the token of each move that has marked a volume there. A move writes its order before the
 * first mark, so a token that the API no longer has is that of a move which is over. One order names one. */
static void abandon_move(struct apps_look *l, struct apps_node *node)
{
    for (size_t i = 0; i < node->volume_report.list.count && l->knows_move; i++) {
        const struct volume *v = &node->volume_report.list.item[i];
        if (!(v->flags & VOLUME_MOVING) || !v->stamp[0] || strcmp(v->stamp, l->move_token) == 0)
            continue;
        memcpy(node->volume_order.abandoned, v->stamp, sizeof v->stamp);
        node->ordered = l->again = true;
    }
}

/* That copy cannot get a PersistentVolume, and must not go to a later claim of the same name. */
static void release_copy(struct apps_look *l, struct apps_node *node, const struct volume *copy,
                         const json_t *object, struct volume api)
{
    bool is_ahead = volume_is_ahead(copy, &api) && (api.flags & VOLUME_BOUND);

    exec_say(l->ctx, "volumes", -1, "%s is on %s: any copy on %s is kept as a released volume",
             apps_name(object), volume_host_of(object), node->host.name);
    if (is_ahead)
        volume_post_event(
            l, &api, "Warning", "VolumeOutdated",
            TEXTF("the volume had moved to %s after the restored backup: run `sudo kpeer volumes`",
                  node->host.name));
    if (copy->claim[0])
        api = *copy;
    volume_stamp(&api, api.stamp);
    api.flags = VOLUME_ELSEWHERE | VOLUME_RELEASED | VOLUME_RETAIN | (is_ahead ? VOLUME_AHEAD : 0);
    volume_add_to_order(node, &api);
    node->ordered = true;
}

/* A host that has missed the end of a move or restore still has a directory with the volume's name. So has
 * the target of one that a restored API does not know. */
static void order_other_copies(struct apps_look *l, struct apps_node *node)
{
    for (size_t i = 0; i < node->volume_report.list.count; i++) {
        const struct volume *copy = &node->volume_report.list.item[i];
        bool is_abandoned = (copy->flags & VOLUME_MOVING) && copy->stamp[0] &&
                            strcmp(copy->stamp, node->volume_order.abandoned) == 0;
        if ((!(copy->flags & VOLUME_OWED) && !is_abandoned) || jpath_contains(l->move_volumes, copy->id))
            continue;
        const json_t *object = apps_find_item(l, "PersistentVolume", TEXTF(VOLUME_PREFIX "%s", copy->id));
        const char *host = volume_host_of(object);
        struct volume api;
        if (!volume_read(object, &api) || !host[0] || strcmp(host, node->host.name) == 0)
            continue;
        if (strcmp(volume_newer_host_of(object), node->host.name) != 0) {
            release_copy(l, node, copy, object, api);
        } else if (is_abandoned) {
            api.since_s = copy->since_s;
            api.flags = VOLUME_ELSEWHERE | VOLUME_AHEAD | (api.flags & VOLUME_RETAIN);
            volume_add_to_order(node, &api);
        }
    }
}

/* A report has room for only so many, so more may follow. Even if the request fails, the volume goes into
 * l->items, so that its claim gets no empty one. */
static void create_reserved(struct apps_look *l, struct apps_node *node)
{
    for (size_t i = 0; i < node->volume_report.list.count && node->report.disk_mb; i++) {
        struct volume v = node->volume_report.list.item[i];
        if (!(v.flags & VOLUME_OWED) || volume_is_in_api(l, v.id) || jpath_contains(l->move_volumes, v.id))
            continue;
        volume_stamp(&v, v.stamp);
        v.flags |= VOLUME_RETAIN;
        exec_say(l->ctx, "volumes", -1, VOLUME_PREFIX "%s on %s is reserved for claim %s", v.id,
                 node->host.name, v.claim);
        json_t *object = volume_object(node, &v);
        if (volume_write(l, "POST", APPS_VOLUMES_PATH, object) && volume_read(object, &v)) {
            volume_add_to_order(node, &v);
            node->ordered = l->owes = true;
        }
        json_array_append_new(l->items, object);
    }
}

static void create_spares(const struct plan *p, struct apps_node *node)
{
    for (size_t i = 0; i < node->report.spare.count && node->free_volumes < SPARES; i++) {
        struct volume v = {.flags = p->retains ? VOLUME_RETAIN : 0};
        mem_clip_text(v.id, sizeof v.id, node->report.spare.name[i]);
        if (volume_is_in_api(p->look, v.id))
            continue;
        json_auto_t *object = volume_object(node, &v);
        volume_write(p->look, "POST", APPS_VOLUMES_PATH, object);
        volume_add_to_order(node, &v);
        node->free_volumes++;
    }
}

static struct plan make_plan(struct apps_look *l)
{
    struct plan p = {.look = l, .class = volume_class(l)};
    p.offers = l->ctx->cfg->volumes && volume_class_is_static(p.class);
    p.retains = jpath_is(p.class, "reclaimPolicy", "Retain");
    json_each (item, l->items)
        p.provisions |= l->ctx->cfg->volumes && volume_class_is_dynamic(item);
    return p;
}

static void serve_claims(struct apps_look *l)
{
    struct err why = {0};
    volume_capacity_keep(l);
    if (api_list(l->ctx, API_ONCE, APPS_CLAIMS_PATH, l->items, &why) != 0)
        l->volume_error = why;
    volume_claims_serve(l);
}

/* Reserved volumes come first: a claim that finds none gets an empty one. */
int volumes_keep(struct apps_look *l, struct err *err)
{
    struct err why = {0};
    if (l->ctx->cfg->volumes && volume_class_keep(l, &why) != 0)
        l->volume_error = why;
    struct plan p = make_plan(l);
    for (size_t i = 0; i < l->nodes; i++)
        memcpy(l->node[i].volume_order.node, l->node[i].host.name, sizeof l->node[i].host.name);
    deleted_claims_remember(l);
    json_each (item, l->items)
        plan_volume(&p, item);
    for (size_t i = 0; i < l->nodes; i++) {
        abandon_move(l, &l->node[i]);
        order_other_copies(l, &l->node[i]);
        create_reserved(l, &l->node[i]);
    }
    if (l->ctx->cfg->volumes)
        serve_claims(l);
    for (size_t i = 0; i < l->nodes; i++) {
        if (p.offers && !l->owes && l->node[i].reported && l->node[i].report.disk_mb)
            create_spares(&p, &l->node[i]);
        finish_order(&p, &l->node[i]);
    }
    return l->volume_error.code ? err_set(err, l->volume_error.code, "%s", l->volume_error.text) : 0;
}

/* ---- for other steps ---- */

/* `node` NULL: of all hosts. */
static int delete_unused(struct exec_ctx *ctx, const char *node, struct err *err)
{
    json_auto_t *objects = json_array();
    int rc = api_list(ctx, API_RETRY, APPS_VOLUMES_PATH, objects, err);
    json_each_while (object, objects, rc == 0) {
        struct volume v;
        if (!volume_read(object, &v) || (node && strcmp(volume_host_of(object), node) != 0))
            continue;
        if (!v.claim[0])
            rc = api_delete(ctx, API_RETRY, VOLUME_PATH(object), err);
        else if (node)
            exec_say(ctx, "volumes", -1, "the data of claim %s stays on %s, and %s waits for that host",
                     v.claim, node, apps_name(object));
    }
    return rc;
}

void volumes_forget(struct exec_ctx *ctx, const char *node)
{
    struct err why = {0};
    if (delete_unused(ctx, node, &why) != 0)
        exec_say(ctx, "volumes", -1, "cannot delete the unused volumes of %s: %s", node, why.text);
}

int volumes_withdraw(struct exec_ctx *ctx, struct err *err)
{
    int rc = delete_unused(ctx, NULL, err);
    return rc ? err_wrap(err, "cannot withdraw the backup's unused volumes") : 0;
}
