/* The master's tasks in a move. */
#include "peer/executor/apps/drain/evict.h"
#include "peer/executor/apps/storage/rebind.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/backup/move/migrate.h"
#include "peer/executor/backup/move/selection.h"
#include "peer/executor/host/node/tunnel.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/parse.h"

#define POLL_MS  1000
#define STOP_S   600
#define START_MS 120000

void migrate_add_notes(struct migrate_task *t, const json_t *notes)
{
    json_each (note, notes)
        text_append(t->notes, sizeof t->notes, "\n", "%s", json_string_value(note));
}

int migrate_check(struct migrate_task *t, struct err *err)
{
    cleanup_selection struct selection s = {0};
    int code = selection_make(t->ctx, &t->request, t->force, &s, err);

    migrate_add_notes(t, s.notes);
    return code;
}

/* The user has confirmed these volumes only. */
static int select_again(struct migrate_task *t, struct selection *s, struct err *err)
{
    struct migration now = t->request;
    int code = selection_make(t->ctx, &now, t->force, s, err);
    bool same = now.volume_count == t->request.volume_count && strcmp(now.source, t->request.source) == 0;

    for (size_t i = 0; i < t->request.volume_count; i++)
        same &= jpath_find(s->volumes, "id", t->request.volume[i]) != NULL;
    if (code || same)
        return code;
    err_set(err, KPEER_ESTATE, "the claims that must move with %s have changed", now.claim);
    return err_hint(err, "repeat this command");
}

int migrate_count_ready(const json_t *pods)
{
    int count = 0;

    json_each (pod, pods)
        count += parse_has_condition(pod, "Ready", "True") && jpath_at(pod, "metadata.ownerReferences");
    return count;
}

int migrate_begin(struct migrate_task *t, struct err *err)
{
    cleanup_selection struct selection s = {0};
    int code = order_read(t->ctx, t->request.id, &t->order, err);

    if (code != KPEER_ENOTFOUND)
        return code;
    code = select_again(t, &s, err);
    struct order o = {
        .source = t->request.source,
        .source_address = tunnel_address_of(jpath_find(s.nodes, "metadata.name", t->request.source)),
        .target = t->request.target,
        .target_address = tunnel_address_of(jpath_find(s.nodes, "metadata.name", t->request.target)),
        .ready_pods = migrate_count_ready(s.users),
        .volumes = s.volumes};
    if (!code)
        code = tunnel_choose_port(t->ctx, &o.port, err);
    return code ? code : order_create(t->ctx, t->request.id, &o, err);
}

/* A volume that the user has deleted meanwhile stays deleted. */
static int rebind_all(const struct migrate_task *t, const char *(*host_of)(const struct order *, size_t),
                      bool held, struct err *err)
{
    for (size_t i = 0; i < json_array_size(t->order.ids); i++) {
        const char *name = TEXTF(VOLUME_PREFIX "%s", json_string_value(json_array_get(t->order.ids, i)));
        int code = rebind_volume(t->ctx, name, host_of(&t->order, i), held, err);
        if (code && ((held && !t->order.restores) || code != KPEER_ENOTFOUND))
            return code;
    }
    return 0;
}

/* The pods that use the volumes and have a Node. `all`, which may be NULL, also gets their neighbors. */
static int list_users(const struct migrate_task *t, json_t *pods, json_t *all, struct err *err)
{
    const char *claim = jpath_text(json_array_get(t->order.volumes, 0), "claim");
    const char *space = t->order.restores ? "" : TEXTF("namespaces/%.*s/", (int)strcspn(claim, "/"), claim);
    int code = api_list(t->ctx, API_RETRY, TEXTF("/api/v1/%s%s", space, API_UNFINISHED), pods, err);

    json_array_extend(all, pods);
    for (size_t i = json_array_size(pods); i-- > 0;)
        if (jpath_is(json_array_get(pods, i), "spec.nodeName", "") ||
            !volume_is_used_by(t->order.volumes, json_array_get(pods, i)))
            json_array_remove(pods, i);
    return code;
}

static bool is_on_lost_source(const struct migration *m, const json_t *pod)
{
    for (size_t i = 0; i <= m->more_count; i++) {
        const struct migration_part part = migration_part(m, i);
        if (part.source_down && jpath_is(pod, "spec.nodeName", part.source))
            return true;
    }
    return false;
}

/* Lists the pods after the hold: a later one cannot mount the volumes, even if it has a Node. */
int migrate_hold(const struct migrate_task *t, json_t *budgets, struct err *err)
{
    json_auto_t *pods = json_array(), *all = json_array();
    const struct drain_view view = {t->order.restores ? NULL : t->order.source,
                                    all,
                                    budgets,
                                    .tied = pods,
                                    .only_tied = true,
                                    .now = time(NULL)};
    int code = rebind_all(t, order_source, true, err) ? err->code : list_users(t, pods, all, err);

    /* No kubelet confirms their end, and they cannot reach the restored data. */
    json_each_while (pod, pods, !code && t->order.restores)
        if (is_on_lost_source(&t->request, pod))
            code = api_delete(t->ctx, API_RETRY,
                              TEXTF("/api/v1/namespaces/%s/pods/%s?gracePeriodSeconds=0",
                                    jpath_text(pod, "metadata.namespace"), apps_name(pod)),
                              err);
    return code ? code
                : evict_all(t->ctx, &view, t->order.restores ? BUDGET_ALLOWS : EVICT_BYPASS(t->force), STOP_S,
                            err);
}

int migrate_stop(struct migrate_task *t, struct err *err)
{
    cleanup_selection struct selection s = {0};

    if (!order_is(&t->order, ORDER_COPYING))
        return order_is(&t->order, ORDER_STOPPED) ? 0 : order_refuse(&t->order, err);
    int code = select_again(t, &s, err);
    if (!code)
        code = migrate_hold(t, s.budgets, err);
    return code ? code : order_advance(t->ctx, &t->order, ORDER_STOPPED, err);
}

int migrate_check_receipts(struct exec_ctx *ctx, const struct order *o, struct err *err)
{
    int code = 0;

    for (size_t i = 0; !code && i < json_array_size(o->ids); i++) {
        json_auto_t *node = NULL;
        code = api_get(ctx, API_RETRY, API_NODE(order_target(o, i)), &node, err);
        if (!code && strcmp(apps_annotation(node, ORDER_RECEIPT), o->token) != 0)
            code = err_set(err, KPEER_ESTATE, "%s has not verified its copy", order_target(o, i));
    }
    return code;
}

static int commit_order(struct exec_ctx *ctx, struct order *o, struct err *err)
{
    int code = order_is(o, ORDER_STOPPED) ? migrate_check_receipts(ctx, o, err) : order_refuse(o, err);

    return code ? code : order_advance(ctx, o, ORDER_COMMITTED, err);
}

int migrate_commit(struct migrate_task *t, struct err *err)
{
    if (order_is(&t->order, ORDER_MOVED))
        return 0;
    int code = order_is(&t->order, ORDER_COMMITTED) ? 0 : commit_order(t->ctx, &t->order, err);
    if (!code)
        code = rebind_all(t, order_target, false, err);
    return code ? code : order_advance(t->ctx, &t->order, ORDER_MOVED, err);
}

int migrate_abort(struct migrate_task *t, struct err *err)
{
    if (order_is(&t->order, ORDER_COMMITTED) || order_is(&t->order, ORDER_MOVED))
        return order_refuse(&t->order, err);
    int code = order_advance(t->ctx, &t->order, ORDER_ABORTED, err);
    return code ? code : rebind_all(t, order_source, false, err);
}

static bool is_on_target(const struct order *o, const json_t *pod)
{
    const char *node = jpath_text(pod, "spec.nodeName");

    return strcmp(node, o->target) == 0 || jpath_find(o->volumes, "target", node);
}

/* The move is complete even if the application does not start. A pod on the source was scheduled just
 * before the hold, and would wait there forever. */
static int await_users(struct migrate_task *t, struct err *err)
{
    for (uint64_t end_ms = clock_ms() + START_MS; clock_ms() < end_ms;) {
        json_auto_t *pods = json_array();
        int code = list_users(t, pods, NULL, err);
        json_each (pod, pods)
            if (!is_on_target(&t->order, pod))
                (void)evict_pod(t->ctx, &(struct drain_view){0}, pod, BUDGET_VERDICTS, &(struct err){0});
        if (code || migrate_count_ready(pods) >= t->order.ready_pods)
            return code;
        code = exec_pause(t->ctx, POLL_MS, err);
        if (code)
            return code;
    }
    t->request.pods_unready = true;
    return 0;
}

int migrate_delete_order(const struct migrate_task *t, struct err *err)
{
    json_auto_t *patch = json_pack("{s:{s:{s:n}}}", "metadata", "annotations", ORDER_RECEIPT);
    int code = 0;

    for (size_t i = 0; !code && i < json_array_size(t->order.ids); i++)
        code = api_patch(t->ctx, API_OPTIONAL, API_NODE(order_target(&t->order, i)), patch, err);
    return code ? code : order_delete(t->ctx, err);
}

int migrate_end(struct migrate_task *t, struct err *err)
{
    int code = 0;

    if (!order_is(&t->order, ORDER_ABORTED))
        code = order_is(&t->order, ORDER_MOVED) ? await_users(t, err) : order_refuse(&t->order, err);
    return code ? code : migrate_delete_order(t, err);
}
