/*
 * After a formation, users start, confirm and cancel operations on random hosts while hosts crash and the
 * network splits. A model of the temporary changes checks two invariants:
 *
 *   13  one operation at a time: no change is made while one of another operation is there
 *   14  no temporary change is left: once all is quiet, the plan has ended and has undone them
 */
#include <stdlib.h>

#include "protocol/check/upgrade.h"
#include "protocol/node/base/state.h"
#include "protocol/node/operations/operations_state.h"
#include "tests/sim/world.h"

#define GAP_MS    6000
#define OUTAGE_MS 40000
#define HALT_MS   4000

static uint64_t pick(struct world *w, uint64_t count)
{
    return draw_below(&w->host_rng, count);
}

static struct host *find_host(struct world *w, const char *name)
{
    for (uint32_t i = 0; i < w->slots; i++)
        if (strcmp(w->host[i].name, name) == 0)
            return &w->host[i];
    abort();
}

static const char *const change_words[CHANGE_COUNT] = {"a cordon", "extended tolerations",
                                                       "a stopped kubelet", "a staged configuration"};

/* ---- the executor ---- */

/* A repeated command takes over what its predecessor could not undo. */
static bool plan_knows(const struct operation_plan *p, const struct host *h, enum change change)
{
    for (size_t i = 0; i < p->host_count; i++)
        if (strcmp(p->host[i].name, h->name) == 0 && p->host[i].changes)
            return true;
    return change == CHANGE_SECRET;
}

static void make_change(struct world *w, const struct host *by, struct host *on, enum change change)
{
    const struct operation_plan *p = by->node->operation->plan;
    for (uint32_t i = 0; i < w->slots; i++)
        for (enum change c = 0; c < CHANGE_COUNT; c++) {
            const struct host *h = &w->host[i];
            if (h->change[c].plan && h->change[c].plan != p->id &&
                !(h->change[c].kind == p->kind && plan_knows(p, h, c)))
                broken(w, 13, "%s changes %s while %s has %s from another %s", operation_name(p->kind),
                       on->name, h->name, change_words[c], operation_name(h->change[c].kind));
        }
    on->change[change] = (struct changed_by){p->id, p->kind};
}

static void format_boot(const struct host *h, char out[static TASK_BOOT_DIGITS + 1])
{
    (void)snprintf(out, TASK_BOOT_DIGITS + 1, "%08x", h->boots);
}

/* A change is there from the start of its step, even if that fails. */
void operations_begin_step(struct world *w, struct host *h, struct task *t, const struct step *s)
{
    char boot[TASK_BOOT_DIGITS + 1];
    format_boot(h, boot);
    t->task = s->task;
    t->of_this_boot = strcmp(s->boot, boot) == 0;
    if (s->task && step_check(s, NULL) != 0)
        broken(w, 0, "%s runs an invalid %s", h->name, step_word(s->kind));
    if (s->task == TASK_POWER_DRAIN || s->task == TASK_UPGRADE_OPEN)
        make_change(w, h, find_host(w, s->node_name), CHANGE_CORDON);
    else if (s->task == TASK_POWER_HOLD)
        make_change(w, h, find_host(w, s->node_name), CHANGE_TOLERATIONS);
    else if (s->task >= TASK_POWER_STOP_APPLICATIONS && s->task <= TASK_POWER_STOP && t->of_this_boot)
        make_change(w, h, h, CHANGE_KUBELET);
    else if (s->task == TASK_CONFIG_BEGIN)
        make_change(w, h, &w->host[0], CHANGE_SECRET);
}

int operations_end_step(struct world *w, struct host *h, const struct task *t)
{
    switch (t->task) {
    case TASK_POWER_RELEASE:
    case TASK_POWER_AWAIT:
    case TASK_UPGRADE_CLOSE:
        h = find_host(w, t->node_name);
        h->change[CHANGE_CORDON].plan = h->change[CHANGE_TOLERATIONS].plan = 0;
        return 0;
    case TASK_POWER_RESUME:
        h->change[CHANGE_KUBELET].plan = 0;
        return 0;
    case TASK_CONFIG_END:
    case TASK_CONFIG_CANCEL:
        w->host[0].change[CHANGE_SECRET].plan = 0;
        return 0;
    case TASK_POWER_STOP_APPLICATIONS:
    case TASK_POWER_STOP_SERVICES:
    case TASK_POWER_STOP:
        return t->of_this_boot ? 0 : KPEER_ESTATE;
    case TASK_POWER_OFF:
        if (!t->of_this_boot)
            return KPEER_ESTATE;
        h->change[CHANGE_KUBELET].plan = h->change[CHANGE_TOLERATIONS].plan = 0; /* they end with the boot */
        h->halt_ms = w->now_ms + HALT_MS;
        return 0;
    case TASK_POWER_REBOOT:
        h->halt_ms = t->of_this_boot ? w->now_ms + HALT_MS : h->halt_ms;
        return 0;
    default:
        return 0;
    }
}

static size_t list_nodes(const struct world *w, uint8_t *out)
{
    static struct nodes nodes = {.version = "v1.20.2"};
    cleanup_free uint8_t *bytes = NULL;
    size_t size = 0;
    for (nodes.count = 0; nodes.count < w->slots; nodes.count++) {
        const struct host *h = &w->host[nodes.count];
        nodes.node[nodes.count] =
            (struct node_at){.version = "v1.20.2", .master = h->kube.serves, .ready = true};
        memcpy(nodes.node[nodes.count].name, h->name, sizeof h->name);
    }
    if (upgrade_way(&nodes, "v1.20.3", NULL) || nodes_encode(&nodes, &bytes, &size, NULL))
        abort();
    memcpy(out, bytes, size);
    return size;
}

void operations_answer(const struct world *w, const struct host *h, const struct task *t,
                       struct step_result *r)
{
    static uint8_t blob[STEP_BLOB_MAX];
    struct task_result result = {.needs_reboot = h->slot % 2};
    format_boot(h, result.boot);
    if (t->task == TASK_POWER_CHECK)
        r->blob_bytes = schema_encode_into(&task_result_schema, &result, blob, sizeof blob);
    else if (t->task == TASK_UPGRADE_LOOK)
        r->blob_bytes = list_nodes(w, blob);
    else if (t->task == TASK_PROGRAM_LOOK && h->slot % 2)
        r->blob_bytes = (size_t)snprintf((char *)blob, sizeof blob, "0.1.0");
    r->blob = r->blob_bytes ? blob : NULL;
}

/* ---- users and faults ---- */

static void cut_power(struct world *w, struct host *h)
{
    h->boots++;
    h->halt_ms = h->change[CHANGE_KUBELET].plan = 0;
    host_crash(w, h, 1000 + pick(w, OUTAGE_MS));
}

static void give_order(struct world *w, struct host *h, enum operation_verb verb)
{
    const struct operation_plan *p = h->node->operation->plan;
    struct operation_order order = {verb, verb != ORDER_START && p ? p->id : (uint32_t)draw(&w->host_rng) | 1,
                                    .data = (const uint8_t *)"order", .data_bytes = 5};
    order.kind = (enum operation_kind)(1 + pick(w, OPERATION_POWEROFF));
    if (verb == ORDER_START) { /* each option in a quarter of the orders */
        order.options = (uint32_t)pick(w, (uint64_t)2 * OPTION_PROXY);
        order.options &= (uint32_t)draw(&w->host_rng);
    }
    tell(w, h, "is told to %s",
         verb == ORDER_START    ? operation_name(order.kind)
         : verb == ORDER_CANCEL ? "cancel"
                                : "confirm");
    host_feed(w, h, &(struct node_event){.kind = EV_OPERATE, .request = 1, .operation = &order});
}

static void disturb(struct world *w)
{
    struct host *h = &w->host[pick(w, w->slots)];
    uint64_t what = pick(w, 14);
    for (uint32_t i = 0; what % 2 && i < w->slots; i++) /* half of it happens on the driver */
        h = w->host[i].up && w->host[i].node->operation->term ? &w->host[i] : h;
    if (!h->up || w->now_ms < h->paused_until_ms)
        return;
    if (what < 2) {
        cut_power(w, h);
    } else if (what < 4) {
        host_crash(w, h, 500); /* only the agent restarts */
    } else if (what == 4) {
        w->parting[0].until_ms = w->now_ms + pick(w, OUTAGE_MS);
        w->parting[0].sides = draw(&w->host_rng);
    } else if (what == 5) {
        h->paused_until_ms = w->now_ms + pick(w, OUTAGE_MS);
    } else {
        give_order(w, h, what == 6 ? ORDER_CANCEL : ORDER_START);
    }
}

void operations_tick(struct world *w)
{
    for (uint32_t i = 0; i < w->slots; i++)
        if (w->host[i].halt_ms && w->now_ms >= w->host[i].halt_ms)
            cut_power(w, &w->host[i]);
    if (w->now_ms < w->disturb_ms)
        return;
    if (!w->disturb_ms && w->host[0].up)
        give_order(w, &w->host[0], ORDER_START);
    else if (w->now_ms < w->s->faults_ms)
        disturb(w);
    w->disturb_ms = w->now_ms + 1 + pick(w, GAP_MS);
    struct host *h = &w->host[pick(w, w->slots)];
    if (h->up && w->now_ms >= h->paused_until_ms && h->node->operation->plan &&
        h->node->operation->plan->state == OPERATION_WAITING)
        give_order(w, h, ORDER_CONFIRM);
}

/* ---- the end ---- */

bool operations_are_over(const struct world *w)
{
    for (uint32_t i = 0; i < w->slots; i++) {
        const struct operation *o = w->host[i].up ? w->host[i].node->operation : NULL;
        if (!o || o->task.busy || o->order.rpc.number || (o->plan && o->plan->state != OPERATION_ENDED))
            return false;
    }
    return w->now_ms >= w->s->faults_ms;
}

void operations_check_end(struct world *w)
{
    if (!operations_are_over(w))
        broken(w, 14, "an operation has not ended");
    for (uint32_t i = 0; i < w->slots; i++)
        for (enum change c = 0; c < CHANGE_COUNT; c++)
            if (w->host[i].change[c].plan)
                broken(w, 14, "%s has left %s with %s", operation_name(w->host[i].change[c].kind),
                       w->host[i].name, change_words[c]);
}
