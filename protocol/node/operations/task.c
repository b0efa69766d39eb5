/* Runs one task at a time for an operation, and keeps its reply for a repeated call. */
#include <stdio.h>

#include "protocol/check/probe.h"
#include "protocol/node/operations/operations_state.h"

#define START_MS 60000  /* after a start of the agent, how long a check waits for the host to be ready … */
#define READY_MS 360000 /* … and how long other tasks do */

static const struct {
    enum step_kind step;
    unsigned flags;
} tasks[TASK_KIND_COUNT] = {
#define TASK(kind, step, flags) [kind] = {step, flags},
#include "protocol/wire/tasks.def"
#undef TASK
};

bool task_has(enum task_kind kind, enum task_flag flag)
{
    return kind < TASK_KIND_COUNT && tasks[kind].flags & flag;
}

static void send_reply(struct node *n)
{
    const struct running_task *t = &n->operation->task;
    rpc_answer(n, node_member(n, &t->caller), RPC_TASK, t->number, &t->reply);
}

static void set_result(struct node *n, struct running_task *t, struct rpc_reply reply, const uint8_t *blob,
                       size_t blob_bytes)
{
    t->busy = false;
    t->step = 0;
    t->reply = reply;
    free(t->blob);
    t->reply.blob = t->blob = node_copy(n, blob, blob_bytes);
    t->reply.blob_bytes = t->blob ? blob_bytes : 0;
}

static struct rpc_reply check_health(const struct node *n)
{
    struct node_status now = {.error = ""};
    operation_show_errors(n, &now);
    bool of_apps = now.wrong == MATTER_HEALTH && health_spares_node(n); /* an upgrade may fix it */
    if (now.error[0] && now.wrong != MATTER_UPGRADE && now.wrong != MATTER_MANIFESTS && !of_apps)
        return rpc_done(KPEER_EPREFLIGHT, now.error, now.hint);
    if (!work_is_ready(n) || work_leaving(n))
        return rpc_done(KPEER_ESTATE, "it is not ready", "on that host: `sudo kpeer why`");
    return rpc_done(0, "", "");
}

/* Only a check that began after the last task counts. */
static struct rpc_reply check_repaired(struct node *n)
{
    struct rpc_reply health = health_verdict(n, n->operation->repaired_ms);
    if (health.done && health.code)
        return health;
    if (health.done) {
        if (!n->operation->repeats_check)
            return rpc_done(0, "", "");
        n->operation->repeats_check = false;
        n->operation->repaired_ms = n->now_ms;
        health_check_now(n);
    }
    struct rpc_reply fault = check_health(n);
    if (fault.code == KPEER_EPREFLIGHT && work_failed(n))
        return fault;
    return rpc_done(KPEER_ETIMEOUT, health.text[0] ? health.text : "it is not ready yet", "`sudo kpeer why`");
}

/* Done with code 0: the task may start. Not done: it has to wait. */
static struct rpc_reply check_start(const struct node *n, const struct task_order *order)
{
    const struct operation_plan *p = n->operation->plan;
    const struct operation_type *type = operation_type_of(p->kind);
    bool checks = !p->checked;
    bool starting = n->now_ms < n->start_ms + (checks ? START_MS : READY_MS);
    struct rpc_reply verdict =
        task_has(order->kind, TASK_NEEDS_HEALTH) ? check_health(n) : rpc_done(0, "", "");

    if (order->kind >= TASK_KIND_COUNT)
        return rpc_done(KPEER_EVERSION, "its kpeer is too old", "`sudo kpeer upgrade --kpeer`");
    if (type && type->expires && p->state == OPERATION_RUNNING && n->operation->expired == p->id)
        return rpc_done(KPEER_ETIMEOUT, OPERATION_EXPIRED, "");
    if (p->kind == OPERATION_REBOOT && checks && !order->force && health_boot_obstacle(n))
        return rpc_done(KPEER_EREFUSED, health_boot_obstacle(n), "on that host: " PROBE_REPAIR);
    if (!work_is_member(n))
        return rpc_done(KPEER_ESTATE, "it is not part of the cluster", "on that host: `sudo kpeer why`");
    const struct member *source = order->kind == TASK_PROGRAM_TAKE ? node_member(n, &p->origin) : NULL;
    if (source && !node_lives(source)) /* a new agent that reaches no other host must not keep itself */
        return starting ? rpc_progress("waiting for the other hosts")
                        : rpc_done(KPEER_ETIMEOUT, "the host with the new kpeer does not respond", "");
    if (!n->address[0] || (starting && verdict.code) ||
        (starting && task_has(order->kind, TASK_NEEDS_API) && !work_is_ready(n)))
        return rpc_progress("waiting until it is ready");
    return verdict;
}

/* " NAME NAME ". The Nodes do not say who is a member: an evicted host can register its Node again. A second
 * word, "+NAME", marks a member that may have the admin kubeconfig, and "^NAME" a master. */
static void list_members(struct node *n, struct step *s)
{
    char *names = out_alloc(n, STEP_BLOB_MAX);
    size_t used = 0;
    if (!names)
        return;
    for (size_t i = 0; i < n->member_count && used + (size_t)2 * (STEP_NAME_BYTES + 2) < STEP_BLOB_MAX; i++) {
        const struct member *m = n->member[i];
        if (!node_in_cluster(n, m) || !view_shows(n, m))
            continue;
        used += (size_t)snprintf(names + used, STEP_BLOB_MAX - used, " %s", m->profile.name);
        if (masters_has(n, &m->id))
            used += (size_t)snprintf(names + used, STEP_BLOB_MAX - used, " ^%s", m->profile.name);
        else if (serve_may_be_console(n, m))
            used += (size_t)snprintf(names + used, STEP_BLOB_MAX - used, " +%s", m->profile.name);
    }
    names[used] = ' ';
    s->blob = (uint8_t *)names;
    s->blob_bytes = used + 1;
}

static void run_step(struct node *n, const struct task_order *order, const struct member *about)
{
    struct running_task *t = &n->operation->task;
    struct step s = work_step(n, tasks[order->kind].step);
    s.task = order->kind;
    s.force = order->force;
    s.role = node_is_master(n) ? STEP_ROLE_MASTER : STEP_ROLE_WORKER;
    s.minor = version_newest(n);
    s.blob = order->data;
    s.blob_bytes = order->data_bytes;
    s.pass = backup_pass_of(n->operation->plan->options);
    s.has_backups = node_repository(n).report != NULL;
    if (order->kind == TASK_SAVE_BEGIN || order->kind == TASK_COPIES_BEGIN)
        list_members(n, &s);
    if (order->kind == TASK_RESTORE_CHECK || order->kind == TASK_RESTORE_BEGIN)
        operation_add_lost_hosts(n, &s);
    memcpy(s.boot, order->boot, sizeof s.boot);
    memcpy(s.wanted, order->version, sizeof s.wanted);
    memcpy(s.kubernetes_version, order->version, sizeof s.kubernetes_version);
    if (!about->self && task_has(order->kind, TASK_ON_MASTER))
        memcpy(s.node_name, about->profile.name, sizeof s.node_name);
    if (order->kind == TASK_REPAIR_JOIN)
        work_use_ticket(n, &s);
    t->step = out_run(n, &part_task, &s, &n->me->id, 0);
    t->busy = t->step != 0;
}

static void start_task(struct node *n, const struct task_order *order)
{
    struct running_task *t = &n->operation->task;
    const struct member *about = peer_id_is_zero(&order->host) ? n->self : node_member(n, &order->host);
    uint8_t result[TASK_RESULT_BYTES];

    t->reply = about ? check_start(n, order) : rpc_done(KPEER_ENOTFOUND, "there is no such member", "");
    if (!about || !t->reply.done || t->reply.code)
        return;
    if (order->kind == TASK_REPAIR_JOIN && !work_has_ticket(n)) {
        certify_ask(n);
        t->reply = rpc_progress("waiting for a token from the master");
    } else if (order->kind == TASK_REPAIR_KEYS) {
        t->reply.done = false;
        t->busy = true;
        unseal_recover_keys(n, out_request(n, &part_task));
    } else if (order->kind == TASK_REPAIR_VERIFY) {
        t->reply = check_repaired(n);
    } else if (tasks[order->kind].step != STEP_NONE) {
        t->reply.done = false;
        run_step(n, order, about);
    } else if (order->kind == TASK_BACKUP) {
        t->reply.done = false;
        t->busy = true;
        backup_request(n, (struct backup_order){.request = out_request(n, &part_task)});
    } else if (order->kind == TASK_UPGRADE_CHECK) {
        const struct task_result can = {.can_align = true};
        set_result(n, t, check_health(n), result,
                   schema_encode_into(&task_result_schema, &can, result, sizeof result));
    } else if (order->kind == TASK_CONFIG_AVOID) {
        masters_way_avoid(n, about->profile.address);
    }
}

/* Moves the task of a scheduled backup aside for a dry run, and back afterwards. */
static void swap_parked(struct operation *o)
{
    const struct running_task t = o->task, parked = o->parked_task;
    if ((t.yields && t.plan != o->plan->id && operation_only_checks(o->plan) && !parked.busy) ||
        (parked.yields && parked.plan == o->plan->id && !t.busy)) {
        o->task = parked;
        o->task.yields &= parked.plan == o->plan->id;
        o->parked_task = t;
    }
}

void task_serve(struct node *n, struct member *from, const struct rpc *rpc)
{
    struct running_task *t = &n->operation->task;
    const struct operation_plan *p = n->operation->plan;
    const struct task_order *order = &rpc->task;
    swap_parked(n->operation);
    bool repeated = t->number == rpc->number && peer_id_equal(&t->caller, &from->id);

    if (!p || plan_version_compare(p->at, order->at) != 0 || from != operation_driver(n))
        return;
    if (t->busy && !repeated) {
        struct rpc_reply busy = rpc_progress("finishing the previous step");
        rpc_answer(n, from, RPC_TASK, rpc->number, &busy);
        return;
    }
    if (!repeated || (!t->busy && !t->reply.done)) {
        free(t->blob);
        *t = (struct running_task){from->id,
                                   rpc->number,
                                   order->kind,
                                   order->at.term,
                                   .state = p->state,
                                   .plan = p->id,
                                   .yields = operation_yields(p)};
        start_task(n, order);
    }
    send_reply(n);
}

static void cancel_outdated(struct node *n, struct running_task *t)
{
    const struct operation_plan *p = n->operation->plan;
    if (!t->step || !t->term || !task_has(t->kind, TASK_CANCELABLE))
        return;
    bool wanted = p->id == t->plan ? p->state == t->state : t->yields && operation_only_checks(p);
    if (p->at.term != t->term || !wanted || (task_has(t->kind, TASK_ON_MASTER) && !node_is_acting(n))) {
        out_cancel(n, t->step);
        t->term = 0;
    }
}

static void task_tick(struct node *n)
{
    cancel_outdated(n, &n->operation->task);
    cancel_outdated(n, &n->operation->parked_task);
}

static void task_progress(struct node *n, const struct step_progress *p, const char *text)
{
    if (p->id == n->operation->parked_task.step)
        return;
    n->operation->task.reply = rpc_progress(text);
    send_reply(n);
}

static void task_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct operation *o = n->operation;
    if (step_family(r->kind) == STEP_FAMILY_HOST &&
        r->host.have_facts) /* others learn which version is here */
        memcpy(n->facts.kubernetes_version, r->host.facts.kubernetes_version,
               sizeof n->facts.kubernetes_version);
    if (run->kind == STEP_REPAIR_JOIN)
        certify_end(n);
    if (run->kind == STEP_REPAIR_TASK)
        o->repaired_ms = n->now_ms;
    if (run->kind == STEP_REPAIR_TASK && o->task.kind == TASK_REPAIR_PODS) {
        o->repeats_check = true;
        health_retry(n);
    }
    struct rpc_reply reply = rpc_done(r->code, r->text, r->hint);
    reply.reason = r->reason;
    set_result(n, run->id == o->parked_task.step ? &o->parked_task : &o->task, reply, r->blob, r->blob_bytes);
    send_reply(n);
}

static void backup_done(struct node *n, int code, const char *text, const char *hint)
{
    struct err err = {0};
    err_set(&err, code, "%s%s", n->operation->task.kind == TASK_BACKUP ? "the backup failed: " : "", text);
    /* With another backup running, the driver repeats the task. */
    set_result(n, &n->operation->task,
               rpc_done(code == KPEER_ESTATE ? KPEER_ECANCELED : code, err.text, hint), NULL, 0);
    send_reply(n);
}

static void task_free(struct node *n)
{
    free(n->operation->task.blob);
    free(n->operation->parked_task.blob);
}

const struct peer_id *task_source(const struct node *n)
{
    const struct running_task *t = &n->operation->task;
    if (t->kind != TASK_PROGRAM_TAKE || t->reply.done)
        return &n->acting.id;
    return &n->operation->plan->origin;
}

const struct part part_task = {.tick = task_tick,
                               .free = task_free,
                               .progress = task_progress,
                               .result = task_result,
                               .reply = backup_done};
