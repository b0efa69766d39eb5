/* A user's order goes to the driver, which starts, confirms or cancels the plan. */

#include "protocol/base/fault.h"
#include "protocol/node/operations/operations_state.h"

#define ORDER_MS 30000
#define AGAIN_MS 200

/* ---- on the driver ---- */

static int compare_hosts(const void *left, const void *right)
{
    const struct operation_host *a = left, *b = right;
    return a->rank != b->rank ? a->rank - b->rank : strcmp(a->name, b->name);
}

static int list_hosts(struct node *n, struct operation_plan *p, struct err *err)
{
    for (const EACH_MEMBER(m, n)) {
        if (!node_in_cluster(n, m) || !view_shows(n, m))
            continue;
        if (p->host_count == NODES_MAX)
            return err_set(err, KPEER_ELIMIT, "the cluster has more than %d hosts", NODES_MAX);
        if ((m->profile.phase == PHASE_LEAVING && node_lives(m)) || masters_is_promoting(n, m)) {
            err_set(err, KPEER_ESTATE, "%s is %s", m->profile.name,
                    m->profile.phase == PHASE_LEAVING ? "leaving the cluster" : "being made a master");
            return err_hint(err, "wait for it to finish, " OPERATION_REPEAT);
        }
        struct operation_host *h = &p->host[p->host_count++];
        *h = (struct operation_host){.id = m->id, .master = masters_has(n, &m->id)};
        memcpy(h->name, m->profile.name, sizeof h->name);
        const struct operation_type *type = operation_type_of(p->kind);
        if (type->admit && type->admit(&(struct step_context){n, p, h}, err))
            return err->code;
    }
    qsort(p->host, p->host_count, sizeof p->host[0], compare_hosts);
    return 0;
}

static void inherit_host(struct operation_host *h, const struct operation_host *before, bool stuck)
{
    h->missed = before->missed;
    if (!stuck || !before->changes)
        return;
    h->changes = before->changes;
    memcpy(h->version, before->version, sizeof h->version);
}

static void inherit_plan(struct operation_plan *p, const struct operation_plan *last)
{
    bool takes_changes = last->stuck && !operation_is_replaceable(last);
    p->cluster.changes = takes_changes ? last->cluster.changes : 0;
    for (size_t i = 0; i < last->host_count; i++)
        for (size_t j = 0; j < p->host_count; j++)
            if (peer_id_equal(&last->host[i].id, &p->host[j].id))
                inherit_host(&p->host[j], &last->host[i], takes_changes);
}

static int start_plan(struct node *n, const struct member *from, const struct operation_order *order,
                      struct err *err)
{
    struct operation_plan *last = n->operation->plan, *p = node_alloc(n, sizeof *p);
    if (!p)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    p->at.revision = last ? last->at.revision : 0;
    p->origin = from->id;
    p->succession = n->masters.base.succession;
    p->id = order->id;
    p->kind = order->kind;
    p->options = order->options;
    p->timeout_ms = order->timeout_ms ? order->timeout_ms : operation_type_of(p->kind)->timeout_ms;
    memcpy(p->wanted, order->wanted, sizeof p->wanted);
    memcpy(p->cluster.version, order->wanted, sizeof p->wanted);
    p->data_bytes = order->data_bytes;
    if (p->data_bytes)
        memcpy(p->data, order->data, p->data_bytes);
    if (list_hosts(n, p, err)) {
        free(p);
        return err->code;
    }
    if (last)
        inherit_plan(p, last);
    if (last && last->state != OPERATION_ENDED && operation_yields(last)) {
        free(n->operation->parked);
        n->operation->parked = last;
    } else {
        free(last);
    }
    n->latest_plan = n->operation->plan = p;
    operation_proceed(n);
    return 0;
}

static void change_plan(struct node *n, const struct member *from, const struct operation_order *order)
{
    struct operation_plan *p = n->operation->plan;
    if (order->verb == ORDER_CONFIRM && p->state == OPERATION_WAITING) {
        p->options |= order->options;
        p->state = OPERATION_RUNNING;
        operation_proceed(n);
    }
    if (order->verb == ORDER_CANCEL && p->state < OPERATION_CLEANING)
        operation_stop(n, KPEER_ECANCELED, TEXTF("it was canceled on %s", from->profile.name), "");
    if (order->verb == ORDER_CANCEL && order->options & OPTION_FORCE && p->state == OPERATION_CLEANING) {
        const struct operation_type *type = operation_type_of(p->kind);
        if (type && type->reconciled && !p->code) { /* the periodic pass may undo it */
            p->code = KPEER_ECANCELED;
            text_format(p->error, sizeof p->error, "its last steps were skipped on %s", from->profile.name);
            text_format(p->hint, sizeof p->hint, "to see which host has the data: `sudo kpeer volumes`");
        }
        p->state = OPERATION_ENDED;
        operation_proceed(n);
    }
}

/* Such a master stores no plan, so it could not take over from the driver. */
static const struct member *find_too_old_master(const struct node *n)
{
    for (const EACH_MEMBER(m, n))
        if (m->is_too_old && node_lives(m) && masters_has(n, &m->id))
            return m;
    return NULL;
}

struct rpc_reply operation_take_order(struct node *n, const struct member *from,
                                      const struct operation_order *order)
{
    const struct operation_plan *p = n->operation->plan;
    const struct operation_type *type = operation_type_of(order->kind);
    const struct member *old_master = find_too_old_master(n);
    struct err err = {0};
    if (old_master && order->verb == ORDER_START)
        return rpc_too_old(n, old_master);
    n->operation->wanted = true;
    if (!n->operation->term || !node_in_cluster(n, from))
        return rpc_progress("");
    if (p && p->id == order->id)
        change_plan(n, from, order);
    else if (order->verb != ORDER_START)
        return rpc_done(KPEER_ESTATE, "the operation has already ended", "");
    else if (!type)
        return rpc_done(KPEER_EVERSION, "the master has an older kpeer", "`sudo kpeer upgrade --kpeer`");
    else if (p && p->state != OPERATION_ENDED && !operation_yields(p) && !operation_is_replaceable(p) &&
             !(p->stuck && p->kind == order->kind && type->resumes) && !FAULT(SECOND_OPERATION))
        return operation_refusal(p);
    else if (start_plan(n, from, order, &err))
        return rpc_done(err.code, err.text, err.hint);
    return (struct rpc_reply){.done = operation_is_committed(n) && operation_is_synced(n, from)};
}

void operation_serve(struct node *n, struct member *from, const struct rpc *rpc)
{
    struct rpc_reply reply = operation_take_order(n, from, &rpc->operation);
    rpc_answer(n, from, RPC_OPERATION, rpc->number, &reply);
}

/* ---- on the user's host ---- */

void operation_request(struct node *n, uint64_t request, const struct operation_order *order)
{
    struct operation *o = n->operation;
    if (!n->committed || !work_is_member(n) || n->cfg.dry_run) {
        out_reply(n, request, KPEER_ESTATE, "this host is not part of a cluster",
                  "to see what it is waiting for: `sudo kpeer status`");
        return;
    }
    if (order->verb != ORDER_START) {
        o->attendant = order->verb == ORDER_ATTEND ? request : 0;
        o->attended = order->id;
    }
    if (order->verb == ORDER_ATTEND)
        return;
    if (o->order.rpc.number && order->verb == ORDER_START) {
        const struct operation_order *first = &o->order.rpc.operation;
        out_text(out_reply(n, request, KPEER_ESTATE, "", "`sudo kpeer status`"), "kpeer %s is in progress",
                 first->verb == ORDER_CANCEL ? "cancel" : operation_name(first->kind));
        return;
    }
    out_reply(n, rpc_end(&o->order), KPEER_ESTATE, "another command on this host took precedence", "");
    bool drains = o->plan && o->plan->id == o->leaves_after; /* The driver then refuses a second leave. */
    if (order->kind == OPERATION_LEAVE && !(drains && order->verb == ORDER_START))
        o->leaves_after = order->verb == ORDER_START ? order->id : 0;
    free(o->order_data);
    rpc_begin(n, &o->order, &(struct rpc){.kind = RPC_OPERATION, .operation = *order}, request, ORDER_MS);
    o->order.rpc.operation.data = o->order_data = node_copy(n, order->data, order->data_bytes);
}

/* This host may have missed the plan's end, and without a master it can neither learn of that nor wait. */
bool operation_refuses_restore(struct node *n, uint64_t request)
{
    const struct operation_plan *p = operation_active(n);
    const struct operation_type *type = p ? operation_type_of(p->kind) : NULL;
    return !(type && type->spares_masters) && operation_refuses(n, request);
}

void operation_gone(struct node *n, uint64_t request)
{
    const struct operation *o = n->operation;
    const struct operation_order *sent = &o->order.rpc.operation;
    bool starts = request == o->order.request && sent->verb == ORDER_START && sent->options & OPTION_ASK;
    if (request && (starts || request == o->attendant))
        operation_request(n, 0,
                          &(struct operation_order){ORDER_CANCEL, .id = starts ? sent->id : o->attended});
}

void operation_reply(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply)
{
    struct rpc_call *call = &n->operation->order;
    if (!rpc_awaits(call, number) || from != operation_driver(n))
        return;
    call->again_ms = n->now_ms + AGAIN_MS;
    if (reply->done)
        out_reply(n, rpc_end(call), reply->code, reply->text, reply->hint);
}

/* A cancellation that reaches no driver still lets `kpeer restore` run here, and is delivered later. */
static void order_tick(struct node *n)
{
    struct operation *o = n->operation;
    if (!o->order.rpc.number || n->no_memory || rpc_repeat(n, &o->order, operation_driver(n)))
        return;
    if (o->order.rpc.operation.verb != ORDER_CANCEL) {
        out_no_master(n, rpc_end(&o->order));
        return;
    }
    o->dismissed = o->order.rpc.operation.id;
    out_reply(n, o->order.request, KPEER_ETIMEOUT,
              "the master is unreachable; this host cancels the operation when it returns",
              "if it is permanently lost, here: `sudo kpeer restore`");
    o->order.request = 0;
    o->order.until_ms = UINT64_MAX;
}

static uint64_t order_wake(struct node *n)
{
    return rpc_wake(&n->operation->order);
}

static void order_free(struct node *n)
{
    free(n->operation->order_data);
    free(n->operation->parked);
}

const struct part part_operation_order = {
    .tick = order_tick, .wake = order_wake, .evicted = true, .free = order_free};
