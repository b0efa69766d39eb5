/*
 * kpeer repair. It is about one host. If that is a master and etcd has no quorum, it includes the other
 * masters. If etcd's data is replaced, all hosts stop the pods that the new data lacks.
 *
 * The old data must not form a quorum beside the new data. So each master that responds, which is a majority,
 * replaces its copy, or marks it as unfit to start beforehand. The others stop being masters before the new
 * data is served, and are demoted when they return.
 */
#include "protocol/base/fault.h"
#include "protocol/base/hint.h"
#include "protocol/check/probe.h"
#include "protocol/node/operations/operations_state.h"
#include "protocol/wire/repair.h"

#define TIMEOUT_MS 300000
#define RESTART_MS 90000 /* for a mere restart to help */

enum { PAUSED = 1 << 0 }; /* the control plane, or a kubelet */

/* All zero if the plan's data is malformed. */
static struct repair_order load_order(const struct step_context *c)
{
    struct repair_order order;

    (void)schema_decode(&repair_order_schema, c->plan->data, c->plan->data_bytes, &order, NULL);
    return order;
}

static void store_order(const struct step_context *c, const struct repair_order *order)
{
    c->plan->data_bytes =
        schema_encode_into(&repair_order_schema, order, c->plan->data, sizeof c->plan->data);
}

static void add_note(const struct step_context *c, const char *text)
{
    operation_add_notes(c, text, strlen(text));
}

/* The notes repeat it, for the command's field "message". */
static void add_action(const struct step_context *c, struct repair_order *order,
                       const struct repair_action *action)
{
    char line[ERR_TEXT_BYTES];

    repair_actions_add(&order->actions, action);
    store_order(c, order);
    add_note(c, repair_action_line(action, line));
}

/* Otherwise the plan would wait for them, and run long after its command has given up. */
static bool has_most_masters(const struct node *n)
{
    size_t alive = 0;

    for (EACH_MEMBER(m, n))
        alive += masters_has(n, &m->id) && node_lives(m);
    return alive > n->masters.list.count / 2;
}

static int admit_host(const struct step_context *c, struct err *err)
{
    struct repair_order order = load_order(c);
    size_t found = 1;
    const struct member *target = order.host[0] ? node_member_named(c->n, order.host, false, &found)
                                                : node_member(c->n, &c->plan->origin);

    if (!target || !node_in_cluster(c->n, target)) {
        err_set(err, KPEER_ENOTFOUND, "the cluster has no host %.64s", order.host);
        return err_hint(err, "to list the hosts: `sudo kpeer members`");
    }
    if (!node_lives(target)) {
        err_set(err, KPEER_EREFUSED, "kpeer on %s does not respond", target->profile.name);
        return err_hint(err, "switch it on, or on %s: `sudo kpeer up`", target->profile.name);
    }
    if (!has_most_masters(c->n)) {
        err_set(err, KPEER_ETIMEOUT, "most of the masters do not respond");
        return err_hint(err, "switch them on, " OPERATION_REPEAT);
    }
    order = (struct repair_order){.started_s = (uint64_t)c->n->wall_ms / 1000,
                                  .consent = c->plan->options & OPTION_ASK ? CONSENT_LISTED : CONSENT_ALL};
    memcpy(order.host, target->profile.name, sizeof order.host);
    masters_planes(c->n, &order.masters);
    for (const EACH_MEMBER(m, c->n))
        if (m->is_unlisted && further_current(c->n, m, STATEMENT_MASTERS_WISH) && node_in_cluster(c->n, m) &&
            !masters_has(c->n, &m->id) && (!order.unlisted[0] || node_lives(m)) && !FAULT(UNLISTED_IGNORED))
            memcpy(order.unlisted, m->profile.name, sizeof order.unlisted);
    store_order(c, &order);
    c->host->skipped = !operation_is_alive(c);
    return 0;
}

/* ---- which hosts a step is for ---- */

/* NULL: that host has no etcd member. */
static struct etcd_verdict *find_verdict(struct repair_order *order, const char *host)
{
    return *host && strcmp(order->unlisted, host) == 0 ? &order->unlisted_verdict
                                                       : repair_verdict_of(order, host);
}

static bool is_target(const struct step_context *c)
{
    const struct repair_order order = load_order(c);

    return strcmp(order.host, c->host->name) == 0;
}

static bool is_examined(const struct step_context *c)
{
    struct repair_order order = load_order(c);

    return find_verdict(&order, c->host->name) && planes_has(&order.masters, order.host);
}

static bool lacks_verdict(const struct step_context *c)
{
    struct repair_order order = load_order(c);
    const struct etcd_verdict *verdict = find_verdict(&order, c->host->name);

    return is_examined(c) && verdict && !verdict->revision && (order.needed || !c->plan->checked);
}

static bool is_needed(const struct step_context *c)
{
    return load_order(c).needed;
}

static bool replaces_data(const struct step_context *c)
{
    return load_order(c).remedy != ETCD_KEEP;
}

static bool keeps_data(const struct step_context *c)
{
    return !replaces_data(c);
}

static bool is_included(const struct step_context *c)
{
    const struct repair_order order = load_order(c);
    size_t serving = 0;

    for (size_t i = 0; i < order.masters.count; i++)
        serving += order.verdict[i].state == ETCD_SERVING;
    return (is_target(c) || (is_examined(c) && serving <= order.masters.count / 2)) &&
           (order.needed || !c->plan->checked);
}

static bool stops_plane(const struct step_context *c)
{
    return replaces_data(c) && c->host->master && !(FAULT(GIVEN_UP_NOT_STOPPED) && lacks_verdict(c));
}

static bool is_source(const struct step_context *c)
{
    const struct repair_order order = load_order(c);

    return order.remedy != ETCD_KEEP && strcmp(order.masters.host[order.source].name, c->host->name) == 0;
}

/* It gets etcd's data from the other masters. etcd allows one such learner at a time. */
static bool starts_later(const struct step_context *c)
{
    struct repair_order order = load_order(c);

    return is_included(c) && repair_rejoins_etcd(&order, c->host->name);
}

static bool starts_first(const struct step_context *c)
{
    return is_included(c) && !starts_later(c);
}

static bool is_keyless(const struct step_context *c)
{
    struct repair_order order = load_order(c);
    const struct etcd_verdict *verdict = repair_verdict_of(&order, c->host->name);

    return verdict && order.keyless & 1U << (verdict - order.verdict);
}

static bool joins_again(const struct step_context *c)
{
    return is_target(c) && load_order(c).joins;
}

/* ---- the replies ---- */

static int take_answer(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    struct repair_order order = load_order(c);
    struct etcd_verdict *verdict = find_verdict(&order, c->host->name);
    struct repair_answer answer;
    struct repair_actions found;

    if (reply->code || schema_decode(&repair_answer_schema, reply->blob, reply->blob_bytes, &answer, err))
        return err->code;
    if (verdict && answer.verdict.state != ETCD_UNKNOWN)
        *verdict = answer.verdict;
    if (answer.pods[0])
        memcpy(order.pods, answer.pods, sizeof order.pods);
    if (verdict && c->host->master && answer.is_keyless)
        order.keyless |= 1U << (verdict - order.verdict);
    (void)schema_decode(&repair_actions_schema, answer.actions, answer.actions_bytes, &found, NULL);
    for (size_t i = 0; i < found.count; i++)
        repair_actions_add(&order.actions, &found.item[i]);
    order.may_reset_runtime |= answer.resets_runtime || !(c->plan->options & OPTION_ASK);
    order.joins |= answer.joins;
    order.needed |= answer.report_bytes > 0;
    store_order(c, &order);
    operation_add_notes(c, (const char *)answer.report, answer.report_bytes);
    return 0;
}

/* A worker that is broken too must not keep the API down. */
static int note_failure(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    (void)err;
    if (reply->code)
        add_note(c, reply->text);
    return 0;
}

/* With this verdict, the cleanup leaves its control plane stopped. */
static int retire_data(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    struct repair_order order = load_order(c);
    struct etcd_verdict *verdict = repair_verdict_of(&order, c->host->name);

    if (verdict && !reply->code && !is_source(c))
        verdict->state = ETCD_LOST;
    store_order(c, &order);
    return take_answer(c, reply, err);
}

/* Before the new data is served, the masters become those hosts that take part in the repair. */
static int align_masters(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    const struct master_list *list = &c->n->masters.list;
    struct master_list next;

    for (size_t i = 0; is_source(c) && i < c->plan->host_count && !FAULT(GIVEN_UP_STAYS); i++) {
        const struct operation_host *host = &c->plan->host[i];

        if (host->master && (host->skipped ? masters_without : masters_with)(list, &host->id, &next) &&
            masters_propose(c->n, &next) != KPEER_ELIMIT) {
            err_set(err, KPEER_ETIMEOUT, "the masters cannot agree on the role of %s", host->name);
            err_hint(err, "switch them on, " OPERATION_REPEAT);
            return OPERATION_AGAIN;
        }
    }
    return note_failure(c, reply, err);
}

/* A master whose data was not checked may have the newest. */
static int check_unknown(const struct step_context *c, struct repair_order *order, struct err *err)
{
    for (size_t i = 0; i < c->plan->host_count && !(c->plan->options & OPTION_FORCE); i++) {
        struct operation_host *host = &c->plan->host[i];
        const struct etcd_verdict *verdict = find_verdict(order, host->name);

        if (!verdict || verdict->state != ETCD_UNKNOWN || FAULT(UNCHECKED_IGNORED))
            continue;
        if (!c->plan->checked && operation_is_alive(&(struct step_context){c->n, c->plan, host})) {
            host->skipped = false; /* it may have returned since the start */
            add_note(c, "not all masters could check their data yet; the following applies only if theirs is "
                        "damaged too");
            continue;
        }
        err_set(err, KPEER_EREFUSED, "%s may have etcd's newest data, but %s", host->name,
                host->skipped ? "does not respond" : "cannot check it");
        return err_hint(err, "%s, " OPERATION_REPEAT ". If its data is permanently lost, add --force",
                        host->skipped ? "switch it on" : "fix that");
    }
    return 0;
}

static struct repair_action describe_remedy(const struct repair_order *order)
{
    if (order->remedy == ETCD_RESTORE)
        return repair_action_make(REPAIR_RESTORE_BACKUP, "", order->verdict[order->source].backup,
                                  "no master has newer sound data");
    return repair_action_make(REPAIR_REBUILD_ETCD, "", order->masters.host[order->source].name,
                              "too few etcd members can start from their files");
}

/* From now on, the repair treats the unlisted host as a master. */
static void include_unlisted(const struct step_context *c, struct repair_order *order)
{
    for (struct operation_host *host = c->plan->host; host < c->plan->host + c->plan->host_count; host++) {
        const struct member *m = node_member(c->n, &host->id);
        struct plane *plane = &order->masters.host[order->masters.count];

        if (!m || order->masters.count == PLANES_MAX || strcmp(host->name, order->unlisted) != 0)
            continue;
        host->master = true;
        memcpy(plane->name, host->name, sizeof plane->name);
        memcpy(plane->address, m->profile.address, sizeof plane->address);
        order->verdict[order->masters.count++] =
            (struct etcd_verdict){ETCD_PARTIAL, .revision = order->unlisted_verdict.revision};
    }
    order->unlisted[0] = '\0';
    order->unlisted_verdict = (struct etcd_verdict){0};
    repair_choose_remedy(order);
}

/* Runs again after the hosts' files and programs are repaired, which a check of the data may need. */
static int choose_remedy(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    struct repair_order order = load_order(c);

    (void)reply;
    repair_choose_remedy(&order);
    if (repair_prefers_unlisted(&order))
        include_unlisted(c, &order);
    order.needed |= order.remedy != ETCD_KEEP;
    store_order(c, &order);
    if (order.remedy == ETCD_KEEP || check_unknown(c, &order, err))
        return err->code;
    if (order.remedy == ETCD_RESTORE && !order.verdict[order.source].backup[0]) {
        err_set(err, KPEER_ENOTFOUND, "etcd's data is lost, and no master has a sound backup");
        return err_hint(err,
                        "to use a worker's copy, switch the masters off, then on that worker: `sudo kpeer "
                        "restore`; for other backups, see docs/restore.md");
    }
    const struct repair_action action = describe_remedy(&order);
    if (c->plan->checked && c->plan->options & OPTION_ASK && !repair_order_allows(&order, &action) &&
        !FAULT(REMEDY_UNCONFIRMED)) {
        err_set(err, KPEER_EREFUSED, "etcd's data is damaged too, and its repair needs your confirmation");
        return err_hint(err, "`sudo kpeer repair %s`", HINT_WORD(order.host));
    }
    add_action(c, &order, &action);
    if (!c->plan->checked && c->n->masters.list.count < c->n->masters.list.wanted)
        add_note(c, "a host that was becoming a master may have newer data, and is not checked if it is off: "
                    "it keeps that data for a week in /var/lib/etcd/kept-*");
    return 0;
}

static int judge_undamaged(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    struct repair_order order = load_order(c);

    (void)err;
    if (order.needed || !reply->code)
        return 0;
    if (reply->code != KPEER_EPREFLIGHT)
        return reply->code == KPEER_ETIMEOUT ? OPERATION_AGAIN : reply->code;
    const struct repair_action restart = repair_action_make(
        REPAIR_RESTART, order.host, "the kubelet and the container runtime", "no damage was found");
    order.needed = order.restarts = true;
    add_note(c, reply->text);
    add_action(c, &order, &restart);
    return 0;
}

static int await_health(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    if (reply->code == KPEER_EREFUSED) { /* only `kpeer verify` can show that its failure is repaired */
        add_note(c, "to clear the error of the last `kpeer verify`, run that again");
        return err->code = 0;
    }
    if (!reply->code)
        return 0;
    err->code = KPEER_ETIMEOUT;
    bool is_final = reply->code != KPEER_ETIMEOUT && load_order(c).restarts &&
                    c->n->now_ms > c->n->operation->step_ms + RESTART_MS;
    return is_final ? err->code : OPERATION_AGAIN;
}

#define ON(hosts, ...) __VA_ARGS__, .applies = hosts, .judge = take_answer

static const struct operation_step steps[] = {
    {ON(lacks_verdict, FOR_ALL, TASK_REPAIR_EXAMINE, "checking etcd's data")},
    {ON(is_included, FOR_ALL, TASK_REPAIR_CHECK, "checking files, programs and services")},
    {FOR_CLUSTER, TASK_NONE, .judge = choose_remedy},
    {ON(keeps_data, FOR_CLUSTER, TASK_REPAIR_CHECK_CLUSTER)},
    {FOR_ALL, TASK_REPAIR_VERIFY, .applies = is_target, .judge = judge_undamaged},

    {FOR_ALL, TASK_REPAIR_KEYS, "taking the cluster's keys from a backup", .confirms = true,
     .applies = is_keyless},
    {ON(is_included, FOR_ALL, TASK_REPAIR_HOST, "repairing")},
    {ON(lacks_verdict, FOR_ALL, TASK_REPAIR_EXAMINE, "checking etcd's data")},
    {FOR_CLUSTER, TASK_NONE, .applies = is_needed, .judge = choose_remedy},
    {FOR_CLUSTER, TASK_NONE, .makes = OPERATION_SUSPENDED, .applies = replaces_data},
    {FOR_ALL, TASK_REPAIR_STOP, "stopping the control plane", .makes = PAUSED, .applies = stops_plane,
     .judge = retire_data},
    {ON(is_source, FOR_ALL, TASK_REPAIR_REBUILD, "replacing etcd's data")},
    {FOR_ALL, TASK_REPAIR_FENCE, .makes = PAUSED, .applies = replaces_data, .judge = align_masters},
    {ON(starts_first, FOR_ALL, TASK_REPAIR_START)},
    {ON(starts_later, FOR_EACH, TASK_REPAIR_START, "copying etcd's data from the other masters")},
    {FOR_ALL, TASK_REPAIR_RESUME, .clears = PAUSED, .applies = replaces_data, .judge = note_failure},
    {FOR_CLUSTER, TASK_NONE, .clears = OPERATION_SUSPENDED},
    {ON(is_needed, FOR_CLUSTER, TASK_REPAIR_CLUSTER)},
    {ON(joins_again, FOR_ALL, TASK_REPAIR_JOIN, "joining again")},
    {ON(is_included, FOR_ALL, TASK_REPAIR_PODS)},
    {FOR_ALL, TASK_REPAIR_VERIFY, "waiting for the health check", "healthy", .applies = is_included,
     .judge = await_health},
    {FOR_CLUSTER, TASK_BACKUP, "backing up the repaired state", .applies = replaces_data,
     .judge = note_failure},
};

static const struct operation_step cleanup[] = {
    {FOR_ALL, TASK_REPAIR_RESUME, "starting the kubelet", .clears = PAUSED, .judge = note_failure},
    {FOR_CLUSTER, TASK_NONE, .clears = OPERATION_SUSPENDED},
};

const struct operation_type operation_repair = {OPERATION_TABLES(steps, cleanup), .timeout_ms = TIMEOUT_MS,
                                                .admit = admit_host};
