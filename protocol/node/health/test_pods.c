/*
 * The steps of the two tests with pods (peer/executor/checks/verify/test_pods.h): `kpeer verify` and the
 * new-pod test. The acting master runs a test for any caller (test_calls.c), and tells each host to run the
 * probes in its own pod.
 */
#include <string.h>

#include "protocol/check/probe.h"
#include "protocol/node/health/health_state.h"

enum {
    GAP_MS = 1000,         /* between the starts of two runs of verify for one other host */
    HOSTS_AGAIN_MS = 2000, /* a message may be lost, or reach a host whose last step is still ending */
    HOSTS_MAX = 16,        /* in one new-pod test */
    AT_ONCE = 8,           /* new-pod tests; further callers repeat their calls */
};

uint32_t verify_limit_timeout(uint32_t timeout_ms)
{
    if (timeout_ms < NODE_VERIFY_MIN_MS)
        return NODE_VERIFY_MIN_MS;
    return timeout_ms < NODE_VERIFY_MAX_MS ? timeout_ms : NODE_VERIFY_MAX_MS;
}

static void send_findings(struct node *n, struct member *caller, enum rpc_kind kind, uint64_t number,
                          const struct step_result *r)
{
    if (!caller)
        return;
    struct rpc_reply reply = rpc_done(r->code, r->text, r->hint);
    struct pack_writer w;
    pack_writer_init(&w, RPC_BLOB_MAX);
    step_put_findings(&w, r->findings, r->finding_count);
    n->no_memory |= w.code == KPEER_ENOMEM;
    reply.blob = w.bytes;
    reply.blob_bytes = w.used;
    rpc_answer(n, caller, kind, number, &reply);
    pack_writer_fini(&w);
}

/* ---- each host ---- */

/* The master repeats its order, so the step may be running already. */
static void start_probes(struct node *n, struct step *s)
{
    if (out_find_run(n, s->kind) || !work_is_member(n) || !n->address[0])
        return;
    memcpy(s->node_name, n->cfg.name, sizeof s->node_name);
    memcpy(s->address, n->address, sizeof s->address);
    out_run(n, &part_test_pods, s, &n->me->id, 0);
}

void verify_serve_host(struct node *n, struct member *from, const struct rpc *rpc)
{
    const struct running *run = out_find_run(n, STEP_VERIFY_HOST);

    if (!from->self && !(node_has_joined(n, from) && peer_id_equal(&from->id, &n->acting.id)))
        return;
    if (rpc->timeout_ms)
        start_probes(
            n, &(struct step){.kind = STEP_VERIFY_HOST, .timeout_ms = verify_limit_timeout(rpc->timeout_ms)});
    else if (run)
        out_cancel(n, run->id);
}

/* ---- the acting master: verify, one run at a time ---- */

/* NULL: it is gone, or has restarted and forgotten its call. */
static struct member *find_caller(const struct node *n)
{
    struct member *m = node_member(n, &n->verify->caller);

    return m && m->instance == n->verify->caller_instance ? m : NULL;
}

static void send_progress(struct node *n, const struct step_progress *p, const char *text)
{
    struct rpc_reply reply = rpc_progress(text);

    if (p->id == n->verify->step)
        rpc_answer(n, find_caller(n), RPC_VERIFY, n->verify->number, &reply);
}

static void order_probes(struct node *n, uint32_t timeout_ms)
{
    n->verify->timeout_ms = timeout_ms;
    n->verify->order_ms = n->now_ms + HOSTS_AGAIN_MS;
    for (EACH_MEMBER(m, n))
        rpc_send(n, m, &(struct rpc){.kind = RPC_VERIFY_HOST, .timeout_ms = timeout_ms});
}

/* The code is 0 if the run may begin. */
static struct rpc_reply check_caller(struct node *n, const struct member *caller)
{
    if (n->verify->step)
        return rpc_done(KPEER_ESTATE,
                        TEXTF("a test pod is already running, for %s", node_name_of(n, &n->verify->caller)),
                        "wait for that to finish, and try again");
    if (!work_verified_address(n))
        return rpc_done(KPEER_ESTATE, "the master is not ready yet",
                        "to see the progress: `sudo kpeer members`");
    if (network_is_awaited(n))
        return rpc_done(KPEER_ESTATE, PROBE_NO_NETWORK, PROBE_INSTALL_NETWORK);
    if (!caller->self && caller->verified_ms && n->now_ms < caller->verified_ms + GAP_MS)
        return rpc_done(KPEER_ESTATE, "this host was verified a moment ago",
                        "run the command again in a second");
    return rpc_done(0, "", "");
}

static void start_verify(struct node *n, struct member *caller, const struct rpc *rpc)
{
    struct step s = {.kind = STEP_VERIFY, .timeout_ms = verify_limit_timeout(rpc->timeout_ms)};
    struct rpc_reply refusal = check_caller(n, caller);

    memcpy(s.node_name, n->cfg.name, sizeof s.node_name);
    memcpy(s.pod_cidr, n->record.pod_cidr, sizeof s.pod_cidr);
    if (!refusal.code && !out_run(n, &part_test_pods, &s, &caller->id, rpc->number))
        refusal = rpc_done(KPEER_ELIMIT, "too many operations are in progress; try again", "");
    if (refusal.code) {
        rpc_answer(n, caller, RPC_VERIFY, rpc->number, &refusal);
        return;
    }
    out_event(n, EVENT_VERIFY_STARTED, &caller->id);
    *n->verify = (struct verify){
        .step = s.id, .caller = caller->id, .caller_instance = caller->instance, .number = rpc->number};
    caller->verified_ms = n->now_ms;
    order_probes(n, s.timeout_ms);
}

/* The step deletes its objects before it ends. */
static void stop_verify(struct node *n)
{
    if (n->verify->step && !n->verify->is_stopped)
        out_cancel(n, n->verify->step);
    n->verify->is_stopped = true;
}

static bool is_latest_call(const struct node *n, const struct member *from, const struct rpc *rpc)
{
    return find_caller(n) == from && n->verify->number == rpc->number;
}

/* While a stopped run deletes its objects, the next caller repeats its call. */
void verify_serve(struct node *n, struct member *from, const struct rpc *rpc)
{
    static const struct rpc_reply not_yet = {.code = KPEER_ESTATE,
                                             .text = "waiting until the previous test pod is deleted"};
    const struct verify *v = n->verify;

    if (!rpc->number || !node_is_acting(n) || !node_lives(from) || !(from->self || node_has_joined(n, from)))
        return;
    if (!rpc->timeout_ms) {
        if (is_latest_call(n, from, rpc))
            stop_verify(n);
    } else if (v->step && v->is_stopped) {
        rpc_answer(n, from, RPC_VERIFY, rpc->number, &not_yet);
    } else {
        if (!is_latest_call(n, from, rpc))
            start_verify(n, from, rpc);
        if (v->step && is_latest_call(n, from, rpc))
            rpc_answer(n, from, RPC_VERIFY, rpc->number, &(struct rpc_reply){.text = "begins"});
    }
}

/* ---- the acting master: the new-pod test, whose only state is its running steps ---- */

static void tell_hosts(struct node *n, const char *names, enum new_pod_phase phase)
{
    for (EACH_MEMBER(m, n))
        if (strstr(names, TEXTF(" %s ", m->profile.name)))
            rpc_send(n, m, &(struct rpc){.kind = RPC_NEW_POD, .new_pod.phase = (uint8_t)phase});
}

/* Without a name: the caller, and as many other working hosts as a test takes. */
static void list_hosts(struct node *n, const struct member *caller, const struct rpc *rpc, char *out,
                       size_t room)
{
    const char *name = rpc->new_pod.host;
    size_t count = 1;

    text_format(out, room, "%s %s ", rpc->new_pod.phase == NEW_POD_WHY ? "*" : "",
                name[0] ? name : caller->profile.name);
    for (EACH_MEMBER(m, n))
        if (!name[0] && m != caller && node_lives(m) && node_in_cluster(n, m) && health_node_works(n, m) &&
            count++ < HOSTS_MAX)
            text_format(out + strlen(out), room - strlen(out), "%s ", m->profile.name);
}

static void start_new_pod(struct node *n, struct member *caller, const struct rpc *rpc)
{
    char names[HOSTS_MAX * STEP_NAME_BYTES + 3];
    size_t running = 0;
    bool is_known = false;

    for (const struct running *run = n->running; run < n->running + RUNNING_MAX; run++) {
        running += run->id && run->kind == STEP_NEW_POD;
        is_known |= run->id && run->kind == STEP_NEW_POD && run->request == rpc->number;
    }
    if (!is_known && (health_is_disturbed(n) || operation_restarts_pods(n) || network_is_awaited(n))) {
        rpc_finish(n, caller, rpc, KPEER_ESTATE,
                   network_is_awaited(n) ? "no pod network is installed"
                                         : "an operation is changing the cluster",
                   "");
        return;
    }
    list_hosts(n, caller, rpc, names, sizeof names);
    struct step s = {.kind = STEP_NEW_POD,
                     .timeout_ms = 2 * PROBE_LONGEST_POD_MS,
                     .force = rpc->new_pod.phase == NEW_POD_CONFIRM || rpc->new_pod.phase == NEW_POD_WHY,
                     .blob = (const uint8_t *)names,
                     .blob_bytes = strlen(names)};
    if (!is_known && (running >= AT_ONCE || !out_run(n, &part_test_pods, &s, &caller->id, rpc->number)))
        return;
    tell_hosts(n, names, NEW_POD_PROBE);
    rpc_answer(n, caller, RPC_NEW_POD, rpc->number, &(struct rpc_reply){.done = false});
}

void new_pod_serve(struct node *n, struct member *from, const struct rpc *rpc)
{
    bool is_call = rpc->new_pod.phase != NEW_POD_PROBE && rpc->new_pod.phase != NEW_POD_ENDED;

    if (!node_in_cluster(n, from) || !work_is_member(n) || !n->address[0] ||
        (is_call ? !node_is_acting(n) || !rpc->number : !peer_id_equal(&from->id, &n->acting.id)))
        return;
    if (is_call)
        start_new_pod(n, from, rpc);
    else if (rpc->new_pod.phase == NEW_POD_ENDED)
        health_check_now(n);
    else
        start_probes(n, &(struct step){.kind = STEP_NEW_POD_HOST,
                                       .timeout_ms = PROBE_LONGEST_POD_MS,
                                       .force = health_has_working_peer(n)});
}

/* ---- the part ---- */

/* A failure is stored in the Node of this master or of its own host, whose health check then reports it. */
static void take_result(struct node *n, const struct running *run, const struct step_result *r)
{
    if (run->kind == STEP_VERIFY_HOST) {
        health_check_now(n);
    } else if (run->kind == STEP_VERIFY) {
        order_probes(n, 0);
        n->verify->step = 0;
        send_findings(n, find_caller(n), RPC_VERIFY, run->request, r);
    } else if (run->kind == STEP_NEW_POD) {
        send_findings(n, node_member(n, &run->subject), RPC_NEW_POD, run->request, r);
        for (const struct finding *f = r->findings; f < r->findings + r->finding_count; f++)
            if (f->level == FINDING_RED)
                tell_hosts(n, TEXTF(" %s %s ", n->cfg.name, f->host), NEW_POD_ENDED);
    }
}

static void test_pods_tick(struct node *n)
{
    const struct verify *v = n->verify;

    if (n->stopped)
        return;
    if (v->step && (work_leaving(n) || !find_caller(n) || !node_lives(find_caller(n))))
        stop_verify(n);
    if (v->step && n->now_ms >= v->order_ms)
        order_probes(n, v->timeout_ms);
    test_calls_tick(n);
}

static uint64_t test_pods_wake(struct node *n)
{
    uint64_t at = test_calls_wake(n);

    if (n->stopped)
        return UINT64_MAX;
    return n->verify->step && n->verify->order_ms < at ? n->verify->order_ms : at;
}

const struct part part_test_pods = {.tick = test_pods_tick,
                                    .wake = test_pods_wake,
                                    .evicted = true,
                                    .progress = send_progress,
                                    .result = take_result};
