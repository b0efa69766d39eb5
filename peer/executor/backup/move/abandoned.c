#include "peer/executor/backup/move/abandoned.h"

#include "peer/base/file.h"
#include "peer/executor/apps/storage/rebind.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/backup/move/restore.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/mem.h"

enum { BAD_REQUEST = 400, UNPROCESSABLE = 422 };

/* A volume that is not held stays where it is: the order may be from a backup, and long outdated. */
static int rebind_held(const struct migrate_task *t, size_t index, bool committed, struct err *err)
{
    const struct order *o = &t->order;
    const char *name = TEXTF(VOLUME_PREFIX "%s", jpath_item_text(o->ids, index));
    json_auto_t *volume = NULL;
    int code = rebind_read(t->ctx, name, &volume, err);

    if (code)
        return code == KPEER_ENOTFOUND ? 0 : code;
    if (!rebind_is_held(volume))
        return rebind_finish(t->ctx, name, err);
    if (committed)
        return rebind_volume(t->ctx, name, order_target(o, index), false, err);
    /* Its host may be halfway through exchanging the data, so abandoned_release waits for that host. */
    bool may_be_exchanged = o->restores && order_is(o, ORDER_STOPPED) &&
                            strcmp(order_source(o, index), order_target(o, index)) == 0;
    return rebind_volume(t->ctx, name, volume_host_of(volume), may_be_exchanged, err);
}

/* A restore whose data is installed on all of its hosts has only the binding left. A move can still go back,
 * which also works if its target is lost. */
static bool is_committed(const struct migrate_task *t)
{
    const struct order *o = &t->order;

    if (order_is(o, ORDER_COMMITTED) || order_is(o, ORDER_MOVED))
        return true;
    return o->restores && order_is(o, ORDER_STOPPED) &&
           migrate_check_receipts(t->ctx, o, &(struct err){0}) == 0;
}

/* What the API rejects, such as a claim beyond its quota, must not keep the order and so block other moves.
 * Nothing is lost without it: a volume that stays held is released on its source, and a restored one stays
 * reserved for its claim. */
static bool is_rejected(struct exec_ctx *ctx, const struct err *err)
{
    bool rejected = ctx->api_status == WEB_FORBIDDEN || ctx->api_status == BAD_REQUEST ||
                    ctx->api_status == UNPROCESSABLE;

    if (rejected)
        exec_say(ctx, "volumes", -1, "%s", err->text);
    return rejected;
}

static int finish_order(struct migrate_task *t, struct err *err)
{
    bool committed = is_committed(t);

    exec_say(t->ctx, "volumes", -1, "%s the interrupted %s of claim %s", committed ? "finishing" : "undoing",
             t->order.restores ? "restore" : "move", jpath_text(t->order.volumes, "0.claim"));
    if (committed && order_is(&t->order, ORDER_STOPPED) &&
        order_advance(t->ctx, &t->order, ORDER_COMMITTED, err))
        return err->code;
    for (size_t i = 0; i < json_array_size(t->order.ids); i++)
        if (rebind_held(t, i, committed, err) && !is_rejected(t->ctx, err))
            return err->code;
    if (committed && t->order.restores && restore_create_missing(t, err) && !is_rejected(t->ctx, err))
        return err->code;
    return migrate_delete_order(t, err);
}

int abandoned_finish_other(struct exec_ctx *ctx, uint32_t id, struct err *err)
{
    struct migrate_task t = {.ctx = ctx};
    int code = order_read_any(ctx, API_RETRY, &t.order, err);

    if (!code && t.order.object && !order_has_id(&t.order, id))
        code = finish_order(&t, err);
    order_fini(&t.order);
    return code;
}

/* A task that has the lock has finished any other order before its own was written. */
int abandoned_finish(struct apps_look *l, struct err *err)
{
    cleanup_order struct order o = {0};
    cleanup_fd int lock = order_lock(l->ctx, false, NULL);

    if (order_read_any(l->ctx, API_ONCE, &o, err))
        return err->code;
    if (o.object) {
        mem_clip_text(l->move_token, sizeof l->move_token, o.token);
        l->move_volumes = json_incref(o.ids);
    }
    l->knows_move = true;
    if (order_has_id(&o, l->move_id))
        return 0;
    if (lock < 0) {
        l->again |= o.object != NULL;
        return 0;
    }
    if (o.object && abandoned_finish_other(l->ctx, l->move_id, err))
        return err->code;
    l->move_token[0] = '\0';
    json_array_clear(l->move_volumes);
    return rebind_finish_all(l->ctx, err);
}

/* Whether the volume's host has reported that it has nothing left to do for it. */
static bool is_settled(struct apps_look *l, const json_t *object, const char *id)
{
    struct apps_node *node = apps_find_host(l, volume_host_of(object));

    if (!node)
        return false;
    l->again = true;
    volume_poll_host(l, node);
    const struct volume *record = volume_find(&node->volume_report.list, id);
    return record && !((record->flags & VOLUME_MOVING) && record->stamp[0]);
}

/* A new move may have held the volume since the pass began. */
static int release_volume(struct apps_look *l, const json_t *object, const char *id, struct err *err)
{
    cleanup_order struct order o = {0};
    cleanup_fd int lock = order_lock(l->ctx, false, NULL);
    json_auto_t *current = NULL;

    if (lock < 0)
        return 0;
    if (order_read_any(l->ctx, API_ONCE, &o, err) ||
        api_get(l->ctx, API_ONCE | API_OPTIONAL, VOLUME_PATH(object), &current, err))
        return err->code;
    if (jpath_contains(o.ids, id) || !rebind_is_held(current))
        return 0;
    exec_say(l->ctx, "volumes", -1, "%s can be used on %s again", apps_name(object), volume_host_of(current));
    const json_t *claim = jpath_at(current, "spec.claimRef");
    if (claim && rebind_delete_stranded(l->ctx, claim, volume_host_of(current), err))
        return err->code;
    return rebind_volume(l->ctx, apps_name(object), volume_host_of(current), false, err);
}

int abandoned_release(struct apps_look *l, struct err *err)
{
    json_each_while (object, l->items, l->knows_move) {
        struct volume v;
        if (!volume_read(object, &v) || !rebind_is_held(object) || jpath_contains(l->move_volumes, v.id))
            continue;
        if (is_settled(l, object, v.id) && release_volume(l, object, v.id, err))
            return err->code;
    }
    return 0;
}
