#include "peer/executor/backup/move/restore.h"

#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/backup/move/restore_copies.h"
#include "peer/executor/backup/move/restore_nodes.h"
#include "peer/executor/backup/namespace/namespace.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/kube/api/api.h"

/* ---- the master ---- */

static int load_settings(const struct migrate_task *t, json_t **out, struct err *err)
{
    return t->request.copy_count ? 0 : settings_load(t->ctx, out, err);
}

int restore_check(struct migrate_task *t, struct err *err)
{
    cleanup_selection struct selection s = {0};
    json_auto_t *settings = NULL;

    if (load_settings(t, &settings, err) || restore_select(t, settings, &s, err))
        return err->code;
    migrate_add_notes(t, s.notes);
    return 0;
}

int restore_begin(struct migrate_task *t, struct err *err)
{
    cleanup_selection struct selection s = {0};
    json_auto_t *settings = NULL;
    const struct migration confirmed = t->request, *m = &t->request;
    int code = order_read(t->ctx, m->id, &t->order, err);

    if (code != KPEER_ENOTFOUND)
        return code;
    if (load_settings(t, &settings, err) || restore_select(t, settings, &s, err))
        return err->code;
    json_auto_t *hosts = json_object();
    bool same = m->volume_count == confirmed.volume_count && m->more_count == confirmed.more_count &&
                memcmp(m->volume, confirmed.volume, sizeof m->volume) == 0;
    for (size_t i = 0; i <= m->more_count; i++) {
        same &= strcmp(migration_part(m, i).source, migration_part(&confirmed, i).source) == 0;
        json_object_set_new(hosts, migration_part(m, i).target, json_true());
    }
    if (!same)
        return err_set(err, KPEER_ESTATE, "claim %s has changed: repeat this command", m->claim);
    const json_t *common = m->more_count ? NULL : json_array_get(s.volumes, 0);
    const struct order o = {jpath_text(common, "source"),
                            "",
                            jpath_text(common, "target"),
                            "",
                            .ready_pods = m->missing ? 0 : migrate_count_ready(s.users),
                            .volumes = s.volumes};
    if (!m->copy_count && (settings_open_to_read(t->ctx, settings, err) ||
                           settings_write_order(t->ctx, settings, hosts, NULL, err)))
        return err->code;
    if (restore_nodes_untaint(t->ctx, s.nodes, err))
        return err->code;
    return order_create(t->ctx, m->id, &o, err);
}

/* A controller may have created a deleted claim again, with an empty volume. */
static int check_claims(const struct migrate_task *t, struct err *err)
{
    json_each (v, t->order.volumes) {
        json_auto_t *claim = NULL;
        if (restore_read_claim(t->ctx, jpath_text(v, "claim"), &claim, err))
            return err->code;
        const char *bound = jpath_text(claim, "spec.volumeName");
        if (!jpath_is(claim, "metadata.uid", jpath_text(v, "uid")) ||
            (bound[0] && !strstr(bound, jpath_text(v, "id"))))
            return err_set(err, KPEER_ESTATE, "claim %s has changed: repeat this command",
                           jpath_text(v, "claim"));
    }
    return 0;
}

/* Pods that only wait for a missing directory on their host start as soon as it exists. */
int restore_stop(struct migrate_task *t, struct err *err)
{
    json_auto_t *budgets = json_array();
    bool only_waiting = t->request.missing && strcmp(t->order.source, t->order.target) == 0;

    if (!order_is(&t->order, ORDER_COPYING))
        return order_is(&t->order, ORDER_STOPPED) ? 0 : order_refuse(&t->order, err);
    (void)api_list(t->ctx, API_RETRY, SELECTION_BUDGETS, budgets, NULL);
    if (check_claims(t, err) || (!only_waiting && migrate_hold(t, budgets, err)))
        return err->code;
    return order_advance(t->ctx, &t->order, ORDER_STOPPED, err);
}

static int create_volume(const struct migrate_task *t, size_t index, const json_t *spec, struct err *err)
{
    static struct apps_node node;
    const json_t *entry = json_array_get(t->order.volumes, index);
    struct volume v = {.flags = jpath_flag(entry, "retain") ? VOLUME_RETAIN : 0};
    const char *uid = jpath_text(entry, "uid");

    mem_clip_text(node.host.name, sizeof node.host.name, order_target(&t->order, index));
    mem_clip_text(v.id, sizeof v.id, jpath_text(entry, "id"));
    mem_clip_text(v.claim, sizeof v.claim, jpath_text(entry, "claim"));
    json_auto_t *object = volume_object(&node, &v);
    json_auto_t *fitting =
        json_pack("{s:O,s:O,s:O*,s:{s:s*}}", "capacity", jpath_at(spec, "resources.requests"), "accessModes",
                  json_object_get(spec, "accessModes"), "storageClassName",
                  json_object_get(spec, "storageClassName"), "claimRef", "uid", uid[0] ? uid : NULL);
    json_object_update_recursive(json_object_get(object, "spec"), fitting);
    return api_create(t->ctx, API_OPTIONAL, APPS_VOLUMES_PATH, object, err);
}

static int create_claim(const struct migrate_task *t, const json_t *entry, json_t *manifest, struct err *err)
{
    char *space = TEXTF("%s", jpath_text(entry, "claim"));
    const char *name = text_split(space, '/');
    json_auto_t *namespace =
        json_pack("{s:s,s:s,s:{s:s}}", "apiVersion", "v1", "kind", "Namespace", "metadata", "name", space);
    json_auto_t *fields =
        json_pack("{s:s,s:s,s:{s:s},s:{s:s+}}", "apiVersion", "v1", "kind", "PersistentVolumeClaim",
                  "metadata", "name", name, "spec", "volumeName", VOLUME_PREFIX, jpath_text(entry, "id"));

    json_object_update_recursive(manifest, fields);
    if (api_create(t->ctx, API_OPTIONAL, "/api/v1/namespaces", namespace, err))
        return err->code;
    return api_create(
        t->ctx, API_OPTIONAL,
        TEXTF("/api/v1/namespaces/%s/persistentvolumeclaims?fieldManager=" NAMESPACE_MANAGER, space),
        manifest, err);
}

/* Without it, the next restore would take the claim for a recreated one. A failure harms nothing else. */
static void record_origin(struct exec_ctx *ctx, const json_t *entry)
{
    const char *claim = jpath_text(entry, "claim");
    json_auto_t *patch = json_pack("{s:{s:{s:O}}}", "metadata", "annotations", CATALOG_ORIGIN,
                                   json_object_get(entry, "origin"));

    if (patch && migration_is_claim(claim))
        (void)api_patch(ctx, API_BRIEF, RESTORE_CLAIM_PATH(claim), patch, NULL);
}

int restore_create_missing(const struct migrate_task *t, struct err *err)
{
    const json_t *entry;
    int code = 0;

    for (size_t i = 0; !code && (entry = json_array_get(t->order.volumes, i)) != NULL; i++) {
        json_t *manifest = json_object_get(entry, "manifest");
        code = manifest ? create_volume(t, i, json_object_get(manifest, "spec"), err) : 0;
        if (!code && manifest && jpath_is(entry, "uid", ""))
            code = create_claim(t, entry, manifest, err);
        if (!code)
            record_origin(t->ctx, entry);
    }
    return code;
}

int restore_commit(struct migrate_task *t, struct err *err)
{
    int code = migrate_commit(t, err);

    return code ? code : restore_create_missing(t, err);
}

/* ---- the target ---- */

int restore_check_host(struct migrate_task *t, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};

    if (host_volumes_open(t->ctx, &store, err))
        return err->code;
    for (size_t i = 0; i < t->request.copy_count; i++)
        if (restore_copies_check(t->ctx, &store, t->request.copy[i].id, t->request.copy[i].claim, err))
            return err->code;
    if (t->request.copy_count)
        return 0;
    for (size_t i = 0; t->request.missing && i < t->request.volume_count; i++)
        if (volume_find(&store.directories, t->request.volume[i]))
            return err_set(err, KPEER_EREFUSED, VOLUMES_DIR "/%s exists already", t->request.volume[i]);
    /* The size may be too high, and restic is stopped before the disk is full. */
    return migrate_check_space(t, &store, t->force ? 0 : migrate_count_bytes(t), err);
}

int restore_install(struct migrate_task *t, struct err *err)
{
    return order_is(&t->order, ORDER_STOPPED) && migrate_is_marked_target(t) ? migrate_install(t, err)
                                                                             : order_refuse(&t->order, err);
}
