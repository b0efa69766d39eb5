/*
 * This host's calls for a test with pods, which the acting master runs (test_pods.c): for `kpeer verify` and
 * `kpeer why`, and the automatic new-pod test after a change on this host and while that test fails.
 */
#include <string.h>

#include "protocol/check/probe.h"
#include "protocol/node/health/health_state.h"

enum {
    BEGIN_MS = 15000,   /* the master replies at once that verify has begun, or why it does not begin */
    OVERDUE_MS = 30000, /* what verify may take beyond its timeout */
    REPLY_MS = 20000,   /* since the master has last said that the test runs */
    DOUBLINGS_MAX = 2   /* of the pause between failed tests */
};

#define EACH_CALL(c, n)                                                                                      \
    struct rpc_call *(c) = (n)->tests->call;                                                                 \
    (c) < (n)->tests->call + TEST_CALLS;                                                                     \
    (c)++

/* ---- the start of a call ---- */

static void begin_user_call(struct node *n, const struct rpc *rpc, uint64_t request, uint64_t timeout_ms)
{
    for (EACH_CALL(call, n))
        if (call != n->tests->call && !call->rpc.number) {
            rpc_begin(n, call, rpc, request, timeout_ms);
            return;
        }
    out_reply(n, request, KPEER_ESTATE, "too many tests are running", "");
}

void verify_request(struct node *n, uint64_t request, uint32_t timeout_ms)
{
    const struct member *master = node_member(n, &n->acting.id);

    if (!n->committed || !work_is_member(n)) {
        out_reply(n, request, KPEER_ESTATE,
                  n->committed ? "this host is not part of the cluster" : "there is no cluster yet",
                  "to see what it is waiting for: `sudo kpeer status`");
    } else if (!master || !node_lives(master)) {
        out_no_master(n, request);
    } else {
        n->tests->master_instance = master->instance;
        begin_user_call(n, &(struct rpc){.kind = RPC_VERIFY, .timeout_ms = verify_limit_timeout(timeout_ms)},
                        request, BEGIN_MS);
    }
}

void new_pod_request(struct node *n, uint64_t request, const char *host)
{
    struct rpc rpc = {.kind = RPC_NEW_POD, .new_pod.phase = NEW_POD_WHY};

    mem_clip_text(rpc.new_pod.host, sizeof rpc.new_pod.host, host ? host : "");
    if (n->cfg.health_ms && work_is_member(n))
        begin_user_call(n, &rpc, request, REPLY_MS);
    else
        out_reply(n, request, KPEER_ESTATE, "there is no cluster", "");
}

/* Only a health check after the last test knows whether that has failed. */
static uint64_t find_due_ms(const struct node *n)
{
    const struct test_calls *t = n->tests;
    bool can_run = !t->call[0].rpc.number && n->health->passed && !n->health->check[0] && !n->evicted &&
                   work_is_ready(n) && !work_leaving(n) && n->health->judged_ms >= t->ended_ms &&
                   !health_is_disturbed(n) && !operation_restarts_pods(n);

    return can_run && (t->is_due || t->has_failed) ? t->retry_ms : UINT64_MAX;
}

static void begin_automatic_call(struct node *n)
{
    struct test_calls *t = n->tests;
    struct rpc rpc = {.kind = RPC_NEW_POD, .new_pod.phase = t->has_failed ? NEW_POD_CONFIRM : NEW_POD_TEST};

    t->is_due = false;
    mem_clip_text(rpc.new_pod.host, sizeof rpc.new_pod.host, n->cfg.name);
    rpc_begin(n, t->call, &rpc, 0, REPLY_MS + (t->has_failed ? PROBE_SLOW_POD_MS : 0));
}

/* ---- its end ---- */

/* The findings are the answer, if there are any. */
static void answer_user(struct node *n, uint64_t request, const struct rpc_reply *reply)
{
    struct finding *findings = out_alloc(n, STEP_FINDINGS_MAX * sizeof *findings);
    struct verify_report report = {.finding = findings};
    struct pack_reader r = {.code = 0};
    if (findings && reply->blob && pack_open(&r, reply->blob, reply->blob_bytes, 2, NULL) == 0)
        report.count = step_read_findings(&r, findings);
    if (pack_bad(&r))
        out_reply(n, request, KPEER_EINVAL, "the master sent an invalid result", "");
    else if (report.count)
        out_reply(n, request, 0, reply->text, reply->hint)->verify = out_copy(n, &report, sizeof report);
    else
        out_reply(n, request, reply->code, reply->text, reply->hint);
}

static void end_call(struct node *n, struct rpc_call *call, const struct rpc_reply *reply)
{
    struct test_calls *t = n->tests;
    bool is_off = reply->code == KPEER_EVERSION || reply->code == KPEER_EREFUSED;

    if (call == t->call) {
        t->is_off = is_off;
        t->is_due |= reply->code && !is_off;
        t->is_confirmed |= !reply->code && call->rpc.new_pod.phase == NEW_POD_CONFIRM;
        t->ended_ms = n->now_ms;
        t->retry_ms =
            n->now_ms + (t->is_confirmed || reply->code ? (uint64_t)n->cfg.health_ms << t->failures : 0);
        t->retry_ms = t->is_due && !reply->code ? 0 : t->retry_ms; /* it has changed during the test */
        t->failures += t->is_confirmed && t->failures < DOUBLINGS_MAX;
    }
    if (t->has_failed)
        health_check_now(n);
    answer_user(n, rpc_end(call), reply);
}

/* A new-pod test is left to finish, because it is short and stores its result. */
static void abandon_call(struct node *n, struct rpc_call *call, struct rpc_reply reason)
{
    const struct rpc stop = {.number = call->rpc.number, .kind = call->rpc.kind};

    end_call(n, call, &reason);
    if (stop.kind == RPC_VERIFY)
        rpc_send(n, node_member(n, &n->acting.id), &stop);
}

void verify_gone(struct node *n, uint64_t request)
{
    for (EACH_CALL(call, n))
        if (call->rpc.number && call->rpc.kind == RPC_VERIFY && call->request == request) {
            call->request = 0;
            abandon_call(n, call, rpc_done(KPEER_ECANCELED, "", ""));
        }
}

/* ---- the wait ---- */

/* Progress with a code means that verify has not begun yet. Once it has, the call is not repeated. */
static void note_progress(struct node *n, struct rpc_call *call, const struct rpc_reply *reply)
{
    if (call->rpc.kind == RPC_NEW_POD || reply->code) {
        call->until_ms = n->now_ms + REPLY_MS;
    } else if (call->again_ms != UINT64_MAX) {
        call->again_ms = UINT64_MAX;
        call->until_ms = n->now_ms + call->rpc.timeout_ms + OVERDUE_MS;
    }
    if (reply->text[0] && !node_is_acting(n)) /* on the master, the user sees the step's own progress */
        out_progress(n, step_word(STEP_VERIFY), reply->text);
}

void test_calls_reply(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply)
{
    for (EACH_CALL(call, n)) {
        if (!rpc_awaits(call, number) || !peer_id_equal(&from->id, &n->acting.id))
            continue;
        if (reply->done)
            end_call(n, call, reply);
        else
            note_progress(n, call, reply);
    }
}

/* Any acting master can take over a new-pod call, but verify ends with the master that has begun it. */
static void await_master(struct node *n, struct rpc_call *call)
{
    struct member *master = node_member(n, &n->acting.id);
    bool is_lost = !master || !node_lives(master) || master->instance != n->tests->master_instance;

    if (call->rpc.kind == RPC_VERIFY && work_leaving(n))
        abandon_call(n, call, rpc_done(KPEER_ESTATE, "this host is leaving the group", ""));
    else if (call->rpc.kind == RPC_VERIFY && is_lost)
        abandon_call(n, call,
                     rpc_done(KPEER_EIO, "lost the connection to the master",
                              "to delete the remaining test objects: `sudo kpeer verify`"));
    else if (!rpc_repeat(n, call, master))
        abandon_call(n, call,
                     rpc_done(KPEER_ETIMEOUT, "the master did not answer in time",
                              "is the master alive? `sudo kpeer members`"));
}

void test_calls_tick(struct node *n)
{
    if (!work_has_joined(n) && (out_find_run(n, STEP_INIT) || out_find_run(n, STEP_JOIN)))
        n->tests->has_just_joined = true;
    if (n->now_ms >= find_due_ms(n))
        begin_automatic_call(n);
    for (EACH_CALL(call, n))
        if (call->rpc.number)
            await_master(n, call);
}

uint64_t test_calls_wake(const struct node *n)
{
    uint64_t at = find_due_ms(n);

    for (EACH_CALL(call, n))
        at = rpc_wake(call) < at ? rpc_wake(call) : at;
    return at > n->now_ms ? at : n->now_ms + 1;
}
