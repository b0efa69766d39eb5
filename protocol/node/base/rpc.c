#include "protocol/node/base/rpc.h"

#include <sodium.h>
#include <stdio.h>

#include "protocol/node/base/state.h"

static const struct schema_field reply_fields[] = {
    SCHEMA_FIELD(rpc_reply, done),
    SCHEMA_FIELD(rpc_reply, code, .min = -100),
    SCHEMA_FIELD(rpc_reply, text),
    SCHEMA_FIELD(rpc_reply, hint),
    SCHEMA_BLOB(rpc_reply, blob, blob_bytes, RPC_BLOB_MAX, .optional = true),
    SCHEMA_FIELD(rpc_reply, reason.kind),
    SCHEMA_FIELD(rpc_reply, reason.subject),
};
static const struct schema reply_schema = SCHEMA(rpc_reply, reply_fields, .fields_min = 5, .fields_max = 32);

struct rpc_reply rpc_progress(const char *text)
{
    struct rpc_reply reply = {.done = false};
    mem_clip_words(reply.text, sizeof reply.text, text);
    return reply;
}

struct rpc_reply rpc_done(int code, const char *text, const char *hint)
{
    struct rpc_reply reply = rpc_progress(text);
    reply.done = true;
    reply.code = code;
    mem_clip_words(reply.hint, sizeof reply.hint, hint);
    return reply;
}

struct rpc_reply rpc_too_old(const struct node *n, const struct member *m)
{
    struct err err = {0};
    node_refuse_too_old(n, m, &err);
    return rpc_done(err.code, err.text, err.hint);
}

static struct rpc_reply report_unknown_call(const struct node *n)
{
    struct rpc_reply reply =
        rpc_done(KPEER_EVERSION, "", "`sudo kpeer upgrade --kpeer`; then repeat this command");
    text_format(reply.text, sizeof reply.text, "%.64s has an older kpeer, which does not support this",
                n->self->name);
    return reply;
}

static void post_value(struct node *n, const struct member *to, enum message type, enum rpc_kind kind,
                       uint64_t number, const struct schema *schema, const void *value)
{
    struct pack_writer w;
    struct schema used = *schema; /* without later additions, if the first of them is zero */
    size_t least = used.fields_min > 0 ? (size_t)used.fields_min : 0;
    if (used.fields_min &&
        sodium_is_zero((const uint8_t *)value + used.field[least].at.offset, used.field[least].at.size))
        used.count = least;
    net_begin(n, &w, type, 3);
    pack_put_uint(&w, kind);
    pack_put_uint(&w, number);
    schema_put(&w, &used, value);
    net_post(n, &w, to);
}

void rpc_send(struct node *n, struct member *to, const struct rpc *rpc)
{
    const struct rpc_method *method = &n->methods[rpc->kind];
    if (!to)
        return;
    if (to->self) {
        method->serve(n, to, rpc);
        return;
    }
    if (!net_reachable(to) || !member_has_announced(to))
        return;
    if (!to->is_too_old) {
        post_value(n, to, MSG_RPC, rpc->kind, rpc->number, &method->arguments, rpc);
    } else if (method->reply) {
        struct rpc_reply reply = rpc_too_old(n, to);
        method->reply(n, to, rpc->number, &reply);
    }
}

void rpc_answer(struct node *n, struct member *to, enum rpc_kind kind, uint64_t number,
                const struct rpc_reply *reply)
{
    const struct rpc_method *method = &n->methods[kind];
    if (!to)
        return;
    if (to->self)
        method->reply(n, to, number, reply);
    else
        post_value(n, to, MSG_RPC_REPLY, kind, number, &reply_schema, reply);
}

void rpc_finish(struct node *n, struct member *to, const struct rpc *rpc, int code, const char *text,
                const char *hint)
{
    struct rpc_reply reply = rpc_done(code, text, hint);
    rpc_answer(n, to, rpc->kind, rpc->number, &reply);
}

static bool is_known(const struct node *n, enum rpc_kind kind)
{
    return kind < RPC_KINDS && n->methods[kind].serve;
}

void rpc_on_call(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    (void)type;
    struct rpc rpc;
    memset(&rpc, 0, sizeof rpc);
    rpc.kind = (enum rpc_kind)pack_uint(r, UINT16_MAX);
    rpc.number = pack_uint(r, UINT64_MAX);
    if (is_known(n, rpc.kind))
        schema_read(r, &n->methods[rpc.kind].arguments, &rpc);
    if (pack_bad(r))
        return;
    if (is_known(n, rpc.kind) && !m->is_too_old) {
        n->methods[rpc.kind].serve(n, m, &rpc);
        return;
    }
    struct rpc_reply refusal = m->is_too_old ? rpc_too_old(n, m) : report_unknown_call(n);
    post_value(n, m, MSG_RPC_REPLY, rpc.kind, rpc.number, &reply_schema, &refusal);
}

void rpc_on_reply(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    (void)type;
    struct rpc_reply reply = {.done = false};
    enum rpc_kind kind = (enum rpc_kind)pack_uint(r, UINT16_MAX);
    uint64_t number = pack_uint(r, UINT64_MAX);
    schema_read(r, &reply_schema, &reply);
    if (!pack_bad(r) && is_known(n, kind) && n->methods[kind].reply)
        n->methods[kind].reply(n, m, number, &reply);
}

/* ---- repeating a call ---- */

void rpc_begin(struct node *n, struct rpc_call *call, const struct rpc *rpc, uint64_t request,
               uint64_t timeout_ms)
{
    *call = (struct rpc_call){*rpc, request, n->now_ms, n->now_ms + timeout_ms};
    call->rpc.number = node_random(n) | 1;
}

bool rpc_is_due(const struct node *n, struct rpc_call *call)
{
    if (!call->rpc.number || n->now_ms < call->again_ms)
        return false;
    call->again_ms = n->now_ms + RPC_REPEAT_MS;
    return true;
}

bool rpc_repeat(struct node *n, struct rpc_call *call, struct member *to)
{
    if (call->rpc.number && n->now_ms >= call->until_ms)
        return false;
    if (rpc_is_due(n, call)) {
        const struct rpc rpc = call->rpc; /* a reply from this host may end the call */
        rpc_send(n, to, &rpc);
    }
    return true;
}

bool rpc_awaits(const struct rpc_call *call, uint64_t number)
{
    return number && number == call->rpc.number;
}

uint64_t rpc_end(struct rpc_call *call)
{
    uint64_t request = call->request;
    call->rpc.number = call->request = 0;
    return request;
}

uint64_t rpc_wake(const struct rpc_call *call)
{
    if (!call->rpc.number)
        return UINT64_MAX;
    return call->again_ms < call->until_ms ? call->again_ms : call->until_ms;
}
