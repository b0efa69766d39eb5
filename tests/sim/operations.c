/*
 * After a formation, users start, confirm and cancel operations on random hosts while hosts crash and the
 * network splits. A model of the temporary changes checks two invariants:
 *
 *   13  one operation at a time: no change is made while one of another operation is there
 *   14  no temporary change is left: once all is quiet, the plan has ended and has undone them
 *
 * data.h has the model of the data, and its invariants.
 */
#include <stdlib.h>

#include "protocol/check/upgrade.h"
#include "tests/sim/data.h"

#define USERS_MS  500
#define STRIKE_MS 300
#define OUTAGE_MS 40000
#define HALT_MS   4000

struct host *host_named(const struct world *w, const char *name)
{
    for (uint32_t i = 0; i < w->slots; i++)
        if (strcmp(w->host[i].name, name) == 0)
            return &w->host[i];
    abort();
}

static const char *const change_words[CHANGE_COUNT] = {"a cordon", "extended tolerations",
                                                       "a stopped kubelet", "a staged configuration"};

static const char *const task_names[TASK_KIND_COUNT] = {
#define TASK(kind, ...) [kind] = #kind,
#include "protocol/wire/tasks.def"
#undef TASK
};

/* ---- the executor ---- */

/* One of this many tasks is disturbed, so that short operations are interrupted as often as long ones. */
static size_t count_chances(const struct operation_plan *p)
{
    return operation_type_of(p->kind)->step_count * (p->checked ? 1 : 4);
}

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
    t->backup_s = s->backup.made_s;
    if (!s->task)
        return;
    tell(w, h, "begins %s", task_names[s->task]);
    data_begin_task(w, h, t, s);
    if (pick(w, count_chances(h->node->operation->plan)) == 0)
        w->disturb_ms = w->now_ms + pick(w, STRIKE_MS);
    if (step_check(s, NULL) != 0)
        broken(w, 0, "%s runs an invalid %s", h->name, step_word(s->kind));
    if (s->task == TASK_POWER_DRAIN || s->task == TASK_UPGRADE_OPEN)
        make_change(w, h, host_named(w, s->node_name), CHANGE_CORDON);
    else if (s->task == TASK_POWER_HOLD)
        make_change(w, h, host_named(w, s->node_name), CHANGE_TOLERATIONS);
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
        h = host_named(w, t->node_name);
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
    else if (t->task == TASK_SAVE_BEGIN)
        r->blob_bytes = (size_t)snprintf((char *)blob, sizeof blob, "[\"%s\"]", w->data->volume_host->name);
    else if (t->task == TASK_SAVE_VOLUMES || t->task == TASK_SAVE_END)
        r->blob_bytes = (size_t)snprintf((char *)blob, sizeof blob, "{\"simulated\":true}");
    else if (t->task == TASK_ROLLBACK_MERGE && t->plan & 2) /* A newer pod has to stop. */
        r->blob_bytes = (size_t)snprintf((char *)blob, sizeof blob, "01234567");
    else if (t->kind == STEP_MIGRATE)
        r->blob_bytes = schema_encode_into(&migration_schema, &h->data->request, blob, sizeof blob);
    else if (t->kind == STEP_REPAIR_TASK)
        r->blob_bytes = repair_encode_answer(w, h, t, blob);
    r->blob = r->blob_bytes ? blob : NULL;
}

/* ---- users and faults ---- */

void operations_cut_power(struct world *w, struct host *h, uint64_t for_ms)
{
    h->boots++;
    host_crash(w, h, for_ms);
    h->halt_ms = h->change[CHANGE_KUBELET].plan = 0;
}

static void cut_power(struct world *w, struct host *h)
{
    operations_cut_power(w, h, 1000 + pick(w, OUTAGE_MS));
}

static void disturb(struct world *w)
{
    struct host *h = &w->host[pick(w, w->slots)];
    uint64_t what = pick(w, 10);
    for (uint32_t i = 0; what % 2 && i < w->slots; i++) /* half of it happens on the driver */
        h = w->host[i].up && w->host[i].node->operation->term ? &w->host[i] : h;
    if (!host_runs(w, h))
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
    } else if (what < 8) {
        orders_cancel(w, h);
    } else {
        orders_start(w, h);
    }
}

/* After the faults, users only repeat the repair until etcd works. */
static void run_users(struct world *w)
{
    struct host *h = &w->host[pick(w, w->slots)];
    if (!host_runs(w, h) || h->node->operation->order.rpc.number)
        return;
    const struct operation_plan *p = h->node->operation->plan;
    if (p && p->state == OPERATION_WAITING)
        orders_confirm(w, h);
    else if ((w->now_ms < w->s->faults_ms || damage_find(w)) && (operations_are_idle(w) || pick(w, 20) == 0))
        orders_start(w, h);
}

/* A successful leave keeps its cordon until the Node is deleted. */
static void observe_driver(struct world *w, const struct host *driver)
{
    const struct operation_plan *p = driver->node->operation->plan;
    orders_observe(w, driver);
    if (p->kind == OPERATION_LEAVE && p->state == OPERATION_ENDED && !p->code)
        for (EACH_HOST(h, w))
            if (h->change[CHANGE_CORDON].plan == p->id)
                h->change[CHANGE_CORDON].plan = 0;
}

/* Half of the forced repairs are canceled at the worst time: only their source serves the new data. */
static void cancel_forced_repair(struct world *w, struct host *h)
{
    const struct operation_plan *p = h->node->operation->plan;
    if (p && p->kind == OPERATION_REPAIR && p->state == OPERATION_RUNNING && p->options & OPTION_FORCE &&
        p->id & 2 && !h->node->operation->order.rpc.number && etcd_serves_api(w, h))
        orders_cancel(w, h);
}

void operations_tick(struct world *w)
{
    for (EACH_HOST(h, w)) {
        if (host_runs(w, h) && h->node->operation->term && h->node->operation->plan)
            observe_driver(w, h);
        if (host_runs(w, h) && h->data->live.is_unsettled && w->now_ms < w->s->faults_ms)
            cancel_forced_repair(w, h);
        if (h->halt_ms && w->now_ms >= h->halt_ms)
            cut_power(w, h);
    }
    if (w->now_ms >= w->data->users_ms) {
        w->data->users_ms = w->now_ms + USERS_MS;
        data_run_clients(w);
        run_users(w);
    }
    if (w->now_ms >= w->disturb_ms && w->now_ms < w->s->faults_ms) {
        bool has_begun = w->disturb_ms != 0;
        w->disturb_ms = w->now_ms + 1 + pick(w, w->s->disturb_gap_ms);
        if (has_begun)
            disturb(w);
    }
}

/* ---- the end ---- */

bool operations_are_idle(const struct world *w)
{
    for (uint32_t i = 0; i < w->slots; i++) {
        const struct operation *o = w->host[i].up ? w->host[i].node->operation : NULL;
        if (!o || o->task.busy || o->order.rpc.number || (o->plan && o->plan->state != OPERATION_ENDED))
            return false;
    }
    return true;
}

bool operations_are_over(const struct world *w)
{
    return w->now_ms >= w->s->faults_ms && operations_are_idle(w) && !damage_find(w) &&
           !volume_find_leftover(w);
}

void operations_check_end(struct world *w)
{
    if (damage_find(w))
        broken(w, 14, "no repair has brought back the control plane on %s", damage_find(w)->name);
    if (w->now_ms < w->s->faults_ms || !operations_are_idle(w))
        broken(w, 14, "an operation has not ended");
    data_run_clients(w);
    volume_check_end(w);
    for (const EACH_HOST(h, w))
        if (h->data->rollback)
            broken(w, 14, "%s still has the files of a rollback", h->name);
    for (uint32_t i = 0; i < w->slots; i++)
        for (enum change c = 0; c < CHANGE_COUNT; c++)
            if (w->host[i].change[c].plan)
                broken(w, 14, "%s has left %s with %s", operation_name(w->host[i].change[c].kind),
                       w->host[i].name, change_words[c]);
}
