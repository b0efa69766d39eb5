/* Users start, confirm and cancel operations. Their consent is recorded here, independently of the plan. */
#include <stdlib.h>

#include "tests/sim/data.h"

#define REJOIN_MS 2000

static struct user_order *find_order(const struct world *w, uint32_t id)
{
    for (size_t i = w->data->order_count; i-- > 0;)
        if (w->data->order[i].id == id)
            return &w->data->order[i];
    return NULL;
}

static void send_order(struct world *w, struct host *h, const struct operation_order *order)
{
    host_feed(w, h, &(struct node_event){.kind = EV_OPERATE, .request = 1, .operation = order});
}

/* Two of three draws are operations that replace data. */
static enum operation_kind draw_kind(struct world *w)
{
    static const enum operation_kind replacing[] = {OPERATION_REPAIR, OPERATION_ROLLBACK, OPERATION_MOVE,
                                                    OPERATION_RESTORE_VOLUMES};
    return pick(w, 2) ? replacing[pick(w, COUNT_OF(replacing))]
                      : (enum operation_kind)(1 + pick(w, OPERATION_KIND_COUNT - 1));
}

static uint32_t draw_options(struct world *w, enum operation_kind kind)
{
    uint32_t options =
        (uint32_t)draw(&w->host_rng) & (OPTION_FORCE | OPTION_NEEDED | OPTION_KUBELET | OPTION_PROXY);
    options &= (uint32_t)draw(&w->host_rng);
    if (kind == OPERATION_REPAIR && damage_lacks_check(w) && pick(w, 2))
        options |= OPTION_FORCE;
    if (kind == OPERATION_ROLLBACK || (kind != OPERATION_LEAVE && pick(w, 2)))
        options |= OPTION_ASK;
    return pick(w, 8) ? options : options | OPTION_DRY_RUN;
}

static size_t encode_data(struct world *w, const struct host *h, const struct operation_order *order,
                          uint8_t *out)
{
    const struct host *target = damage_find(w) ? damage_find(w) : &w->host[pick(w, w->slots)];
    if (order->kind == OPERATION_REPAIR) {
        struct repair_order repair = {0};
        memcpy(repair.host, target->name, sizeof repair.host);
        return schema_encode_into(&repair_order_schema, &repair, out, OPERATION_ORDER_MAX);
    }
    if (order->kind == OPERATION_MOVE || order->kind == OPERATION_RESTORE_VOLUMES) {
        struct migration move = {order->id, .claim = "default/data"};
        memcpy(move.target, target->name, sizeof move.target);
        return schema_encode_into(&migration_schema, &move, out, OPERATION_ORDER_MAX);
    }
    if (order->kind == OPERATION_REBOOT && order->id % 8 != 1)
        return 0; /* all hosts */
    if (order->kind == OPERATION_REBOOT)
        return (size_t)snprintf((char *)out, OPERATION_ORDER_MAX, "%s", h->node->cfg.name) + 1;
    return (size_t)snprintf((char *)out, OPERATION_ORDER_MAX, "order") + 1;
}

/* Only a worker without the volume leaves. It joins again as a new member. */
static struct host *choose_leaver(struct world *w)
{
    for (EACH_HOST(h, w))
        if (host_runs(w, h) && !h->data->is_master && !h->data->volume && !h->data->mark) {
            h->back_ms = REJOIN_MS;
            return h;
        }
    return NULL;
}

void orders_start(struct world *w, struct host *h)
{
    static uint8_t data[OPERATION_ORDER_MAX];
    struct operation_order order = {ORDER_START, (uint32_t)draw(&w->host_rng) | 1, .data = data};
    order.kind = damage_find(w) ? OPERATION_REPAIR : draw_kind(w);
    h = order.kind == OPERATION_LEAVE ? choose_leaver(w) : h;
    if (!h || w->data->order_count == HISTORY_MAX)
        return;
    if (order.kind == OPERATION_REPAIR && !damage_find(w) && operations_are_idle(w))
        damage_masters(w);
    if (!h->up)
        return;
    order.options = draw_options(w, order.kind);
    order.data_bytes = encode_data(w, h, &order, data);
    w->data->order[w->data->order_count++] = (struct user_order){order.id, order.options, .kind = order.kind};
    h->adopted.may_reset |= order.kind == OPERATION_LEAVE && !(order.options & OPTION_DRY_RUN);
    tell(w, h, "is told to %s, with the options %#x", operation_name(order.kind), order.options);
    send_order(w, h, &order);
}

void orders_cancel(struct world *w, struct host *h)
{
    const struct operation_plan *p = h->node->operation->plan;
    bool may_force = p && (p->kind == OPERATION_REPAIR || operation_type_of(p->kind)->reconciled);
    uint32_t force = may_force && pick(w, 4) == 0 ? OPTION_FORCE : 0;
    tell(w, h, "is told to cancel%s", force ? ", without a cleanup" : "");
    send_order(w, h, &(struct operation_order){ORDER_CANCEL, .id = p ? p->id : 1, .options = force});
}

void orders_confirm(struct world *w, struct host *h)
{
    const struct operation_plan *p = h->node->operation->plan;
    struct user_order *order = find_order(w, p->id);
    if (!order->shown) {
        if (p->kind == OPERATION_ROLLBACK && !etcd_has_quorum(w, h))
            return;
        if (p->kind == OPERATION_ROLLBACK)
            rollback_stage_order(w, h, order);
        order->shown = strdup(p->notes);
    }
    tell(w, h, "is told to confirm");
    send_order(w, h, &(struct operation_order){ORDER_CONFIRM, .id = p->id});
}

bool orders_have_consent(const struct world *w, uint32_t plan, const char *announcement)
{
    const struct user_order *order = find_order(w, plan);
    return order && !(order->options & OPTION_DRY_RUN) &&
           (!(order->options & OPTION_ASK) || (order->shown && strstr(order->shown, announcement)));
}

static void count_once(struct world *w, struct user_order *order, enum operation_result result, bool happened)
{
    w->out->operations.count[order->kind][result] += happened && !order->reached[result];
    order->reached[result] |= happened;
}

/* Plans count from their confirmation on, so dry runs and refused orders do not. */
void orders_observe(struct world *w, const struct host *driver)
{
    const struct operation_plan *p = driver->node->operation->plan;
    struct user_order *order = find_order(w, p->id);
    if (!order || order->reached[RESULT_COMPLETED] || order->reached[RESULT_STOPPED])
        return;
    count_once(w, order, RESULT_BEGUN, p->state == OPERATION_RUNNING);
    if (!order->reached[RESULT_BEGUN])
        return;
    count_once(w, order, RESULT_NEW_MASTER, order->driver && order->driver != driver);
    order->driver = driver;
    if (p->state != OPERATION_ENDED)
        return;
    tell(w, driver, "ends %s: %s", operation_name(p->kind), p->code ? p->error : "done");
    count_once(w, order, p->code ? RESULT_STOPPED : RESULT_COMPLETED, true);
    count_once(w, order, RESULT_RESUMED,
               !p->code && (order->reached[RESULT_CRASH] || order->reached[RESULT_NEW_MASTER]));
}

void orders_count_crash(struct world *w, const struct host *h)
{
    const struct operation *o = h->node->operation;
    struct user_order *order =
        o->plan && o->plan->state != OPERATION_ENDED ? find_order(w, o->plan->id) : NULL;
    if (order && order->reached[RESULT_BEGUN])
        count_once(w, order, RESULT_CRASH, !h->halt_ms && (o->term || o->task.busy));
}
