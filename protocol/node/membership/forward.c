

#include "protocol/node/membership/membership_state.h"

#define CHANGE_MS     20000 /* from the last reply */
#define KUBECONFIG_MS 15000

static void begin_call(struct node *n, uint64_t request, const struct rpc *rpc, uint64_t timeout_ms)
{
    for (size_t i = 0; i < PENDING_MAX; i++)
        if (!n->forward->pending[i].rpc.number) {
            rpc_begin(n, &n->forward->pending[i], rpc, request, timeout_ms);
            return;
        }
    out_reply(n, request, KPEER_ELIMIT, "too many requests are waiting", "run the command again in a minute");
}

void forward_change(struct node *n, uint64_t request, const struct rpc *rpc)
{
    if (!n->committed || !work_is_member(n) || n->cfg.dry_run) {
        out_reply(n, request, KPEER_ESTATE, "this host is not part of a cluster",
                  "to see what it is waiting for: `sudo kpeer status`");
        return;
    }
    for (size_t i = 0; i < PENDING_MAX; i++)
        if (n->forward->pending[i].rpc.kind != RPC_KUBECONFIG)
            out_reply(n, rpc_end(&n->forward->pending[i]), KPEER_ECANCELED,
                      "another user has since made a request", "");
    begin_call(n, request, rpc, CHANGE_MS);
}

void forward_kubeconfig(struct node *n, uint64_t request)
{
    const struct member *master = node_member(n, &n->acting.id);
    if (master && node_lives(master))
        begin_call(n, request, &(struct rpc){.kind = RPC_KUBECONFIG}, KUBECONFIG_MS);
    else
        out_no_master(n, request);
}

uint64_t forward_take(struct node *n, const struct member *from, uint64_t number,
                      const struct rpc_reply *reply)
{
    for (size_t i = 0; i < PENDING_MAX; i++) {
        if (!rpc_awaits(&n->forward->pending[i], number) || !peer_id_equal(&from->id, &n->acting.id))
            continue;
        if (reply->done)
            return rpc_end(&n->forward->pending[i]);
        n->forward->pending[i].until_ms = n->now_ms + CHANGE_MS;
    }
    return 0;
}

void forward_reply(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply)
{
    out_reply(n, forward_take(n, from, number, reply), reply->code, reply->text, reply->hint);
}

static void forward_tick(struct node *n)
{
    for (size_t i = 0; i < PENDING_MAX && !n->stopped; i++) {
        if (!n->forward->pending[i].rpc.number ||
            rpc_repeat(n, &n->forward->pending[i], node_member(n, &n->acting.id)))
            continue;
        out_reply(n, rpc_end(&n->forward->pending[i]), KPEER_ETIMEOUT,
                  TEXTF("the master %s does not answer", n->acting.name),
                  "check whether it is alive: `sudo kpeer members`");
    }
}

static uint64_t forward_wake(struct node *n)
{
    uint64_t at = UINT64_MAX;
    for (size_t i = 0; i < PENDING_MAX; i++)
        at = MIN(at, rpc_wake(&n->forward->pending[i]));
    return at;
}

const struct part part_forward = {.tick = forward_tick, .wake = forward_wake};
