#include "peer/executor/backup/move/outdated.h"

#include <time.h>

#include "peer/base/file.h"
#include "peer/executor/apps/storage/rebind.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/backup/move/order.h"
#include "peer/executor/kube/api/api.h"

#define CLOCK_SKEW_S 60

struct newer_copy {
    struct apps_node *host; /* NULL: there is none */
    const struct volume *record;
};

/* A time in the future is from a clock that was wrong, and says nothing about the order of two copies. */
static bool may_replace(const struct volume *copy, const struct volume *api)
{
    return (copy->flags & (VOLUME_OWED | VOLUME_MOVING)) && volume_is_ahead(copy, api) &&
           copy->since_s >= api->superseded_s && copy->since_s <= (uint64_t)time(NULL) + CLOCK_SKEW_S &&
           (!copy->claim[0] || strcmp(copy->claim, api->claim) == 0);
}

static struct newer_copy find_newest(const struct apps_look *l, const json_t *object,
                                     const struct volume *api)
{
    struct newer_copy newest = {0};

    for (size_t i = 0; i < l->nodes; i++) {
        const struct volume *copy = volume_find(&l->node[i].volume_report.list, api->id);
        if (!copy || !may_replace(copy, api) || strcmp(l->node[i].host.name, volume_host_of(object)) == 0)
            continue;
        if (!newest.host || copy->since_s > newest.record->since_s)
            newest = (struct newer_copy){&l->node[i], copy};
    }
    return newest;
}

/* NULL removes the annotation. This pass follows the new value even if the API has not stored it. */
static void annotate_volume(struct apps_look *l, json_t *object, const char *value)
{
    json_auto_t *patch = json_pack("{s:{s:{s:s?}}}", "metadata", "annotations", VOLUME_NEWER_COPY, value);

    volume_write(l, "PATCH", VOLUME_PATH(object), patch);
    json_object_update_recursive(object, patch);
}

/* The volume is held until abandoned_release has deleted the pods that wait on the other host. */
static int bind_to_newer(struct apps_look *l, json_t *object, const struct volume *api,
                         struct apps_node *host, struct err *err)
{
    cleanup_order struct order o = {0};
    cleanup_fd int lock = order_lock(l->ctx, false, NULL);
    json_auto_t *before = NULL;
    json_auto_t *after = NULL;

    if (lock < 0)
        return 0;
    if (order_read_any(l->ctx, API_ONCE, &o, err) ||
        api_get(l->ctx, API_ONCE | API_OPTIONAL, VOLUME_PATH(object), &before, err))
        return err->code;
    if (!before || jpath_contains(o.ids, api->id) ||
        !jpath_is(before, "metadata.uid", jpath_text(object, "metadata.uid")))
        return 0; /* a move or restore has begun since the pass did */
    if (rebind_volume(l->ctx, apps_name(object), host->host.name, true, err) ||
        api_get(l->ctx, API_ONCE, VOLUME_PATH(object), &after, err))
        return err->code;
    volume_post_event(
        l, api, "Normal", "VolumeRebound",
        TEXTF("the volume had moved to %s after the restored backup, and uses the data there again",
              host->host.name));
    json_object_update(object, after);
    return 0;
}

/* A Node that does not answer may have run the claim's pods for a long time, so the claim waits for it. */
static int bind_if_removed(struct apps_look *l, json_t *object, const struct volume *api,
                           struct apps_node *host, struct err *err)
{
    json_auto_t *node = NULL;

    if (api_get(l->ctx, API_ONCE | API_OPTIONAL, API_NODE(volume_host_of(object)), &node, err))
        return err->code;
    return node ? 0 : bind_to_newer(l, object, api, host, err);
}

/* The decision needs the reports of both hosts in one pass. */
static void await_newer_host(struct apps_look *l, json_t *object)
{
    struct apps_node *newer = apps_find_host(l, volume_newer_host_of(object));
    struct apps_node *named = apps_find_host(l, volume_host_of(object));

    if (!newer)
        return;
    if (volume_has_reported(newer) && !newer->volume_report.problem[0]) {
        annotate_volume(l, object, NULL); /* its copy is gone */
        return;
    }
    l->again = true;
    volume_poll_host(l, newer);
    if (named)
        volume_poll_host(l, named);
}

static int correct_volume(struct apps_look *l, json_t *object, const struct volume *api, struct err *err)
{
    const struct newer_copy newer = find_newest(l, object, api);
    struct apps_node *named = apps_find_host(l, volume_host_of(object));

    if (!newer.host) {
        await_newer_host(l, object);
        return 0;
    }
    l->again = true;
    bool was_asked = newer.record->since_s == api->superseded_s;
    if (!was_asked)
        annotate_volume(l, object,
                        TEXTF("%llu %s", (unsigned long long)newer.record->since_s, newer.host->host.name));
    if (!named)
        return newer.record->flags & VOLUME_MOVING ? 0 : bind_if_removed(l, object, api, newer.host, err);

    const struct volume *older = volume_find(&named->volume_report.list, api->id);
    bool are_known = older && !((older->flags | newer.record->flags) & VOLUME_MOVING);
    if (are_known && (older->flags & VOLUME_MISSING))
        return bind_to_newer(l, object, api, newer.host, err);
    if (are_known && was_asked) {
        annotate_volume(l, object, NULL);
        return 0;
    }
    named->ordered = true;
    newer.host->ordered = true;
    return 0;
}

int outdated_correct(struct apps_look *l, struct err *err)
{
    int code = 0;

    json_each_while (object, l->items, l->knows_move) {
        struct volume api;
        if (!volume_read(object, &api) || (api.flags & (VOLUME_BOUND | VOLUME_DELETING)) != VOLUME_BOUND ||
            jpath_contains(l->move_volumes, api.id))
            continue;
        if (correct_volume(l, object, &api, err))
            code = err->code;
    }
    return code;
}
