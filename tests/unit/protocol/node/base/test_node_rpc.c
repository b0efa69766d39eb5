/* Calls between members: their bytes, capabilities, and members that do not know a call. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "tests/unit/node_world.h"

enum { CALLER, SERVER, THIRD, HOSTS, READY_MS = 60000, NUMBER = 7 };

static struct rpc_method methods[HOSTS][RPC_KINDS];
static struct seen {
    size_t calls, replies;
    struct rpc rpc;
    struct rpc_reply reply;
    uint8_t blob[16];
    char sent[512]; /* the last call or reply in hex: its type, then the fields after the header */
} seen;

static void record_call(struct node *n, struct member *from, const struct rpc *rpc)
{
    seen.calls++;
    seen.rpc = *rpc;
}

static void record_reply(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply)
{
    assert_int_equal(number, NUMBER);
    seen.replies++;
    seen.reply = *reply;
    if (reply->blob)
        memcpy(seen.blob, reply->blob, reply->blob_bytes);
}

static int form_cluster(void **state)
{
    struct world *w = world_new(HOSTS, HOSTS);
    for (size_t i = 0; i < HOSTS; i++)
        world_start(w, i);
    assert_true(world_run_ready(w, READY_MS));
    for (size_t i = 0; i < HOSTS; i++) {
        for (size_t kind = 0; kind < RPC_KINDS; kind++) {
            methods[i][kind] = rpc_methods[kind];
            methods[i][kind].serve = record_call;
            methods[i][kind].reply = record_reply;
        }
        w->peer[i].node->methods = methods[i];
    }
    memset(&seen, 0, sizeof seen);
    *state = w;
    return 0;
}

static int end_cluster(void **state)
{
    world_free(*state);
    return 0;
}

static struct member *member_at(struct world *w, size_t host, size_t member)
{
    return node_member(w->peer[host].node, &w->peer[member].me->id);
}

static void deliver_sent(struct world *w, size_t from, size_t to)
{
    const struct node *n = w->peer[from].node;
    cleanup_free uint8_t *plain = NULL;
    struct pack_reader r;
    size_t size = 0;
    seen.sent[0] = '\0';
    if (!n->action_count)
        return;
    world_open(w, n->action->bytes, n->action->n, &plain, &size);
    assert_int_equal(pack_open(&r, plain, size, 5, NULL), 0);
    pack_array(&r, 5, 16);
    mem_hex(seen.sent, r.at, 1);
    for (int i = 0; i < 5; i++)
        pack_raw(&r, &size);
    mem_hex(seen.sent + 2, r.at, (size_t)(r.end - r.at));
    world_feed(w, to,
               &(struct node_event){
                   .kind = EV_MESSAGE, .peer = n->me->id, .bytes = n->action->bytes, .n = n->action->n});
}

static void send_call(struct world *w, size_t from, size_t to, const struct rpc *rpc)
{
    out_begin(w->peer[from].node);
    rpc_send(w->peer[from].node, member_at(w, from, to), rpc);
    deliver_sent(w, from, to);
}

static void send_reply(struct world *w, size_t from, size_t to, enum rpc_kind kind,
                       const struct rpc_reply *reply)
{
    out_begin(w->peer[from].node);
    rpc_answer(w->peer[from].node, member_at(w, from, to), kind, NUMBER, reply);
    deliver_sent(w, from, to);
}

#define Z15         "000000000000000000000000000000"
#define Z16         "00" Z15
#define MEMBER      "c41009" Z15
#define BOX         "c459090000000000000000" Z16 Z16 Z16 Z16 Z16
#define PROMOTION   "0506c42009" Z15 Z16 "c4020102"
#define BLOB(bytes) .blob = (const uint8_t *)(bytes), .blob_bytes = sizeof(bytes) - 1

/* Running agents depend on these bytes. */
static const struct {
    struct rpc rpc;
    const char *bytes;
} calls[] = {
    {{NUMBER, RPC_VOLUMES, .recheck = true}, "21030791c3"},
    {{NUMBER, .kind = RPC_KUBECONFIG}, "21040790"},
    {{NUMBER, RPC_VERIFY, .timeout_ms = 60000}, "21050791cdea60"},
    {{0, RPC_VERIFY_HOST, .timeout_ms = 60000}, "21060091cdea60"},
    {{NUMBER, RPC_SHARE, .box = {9}}, "21070791" BOX},
    {{NUMBER, RPC_MASTERS, .wanted = 3}, "2108079103"},
    {{NUMBER, RPC_PROMOTE, .promote = {{.made_s = 5, .bytes = 6, .digest = {9}}, {1, 2}, 2}},
     "21090794" PROMOTION},
    {{NUMBER, .kind = RPC_MASTERS_MISSING}, "210a0790"},
    {{NUMBER, .kind = RPC_ROTATE}, "210b0790"},
    {{NUMBER, RPC_EVICT, .member = {{9}}}, "210c0791" MEMBER},
    {{NUMBER, RPC_FORGET, .member = {{9}}}, "210d0791" MEMBER},
    {{NUMBER, .kind = RPC_BACKUP}, "210e0790"},
};

static const struct {
    enum rpc_kind kind;
    struct rpc_reply reply;
    const char *bytes;
} replies[] = {
    {RPC_VOLUMES, {.done = false}, "22030795c200a0a0c0"},
    {RPC_VOLUMES, {true, BLOB("v")}, "22030795c300a0a0c40176"},
    {RPC_KUBECONFIG, {true, KPEER_EREFUSED, BLOB("b")}, "22040795c3f8a0a0c40162"},
    {RPC_SHARE, {true, BLOB("b")}, "22070795c300a0a0c40162"},
    {RPC_VERIFY, {.text = "t"}, "22050795c200a174a0c0"},
    {RPC_VERIFY, {true, BLOB("\x91\x94\x02\xa1x\xa0\xa0")}, "22050795c300a0a0c407919402a178a0a0"},
    {RPC_PROMOTE, {true, KPEER_EIO, "t", .hint = "h"}, "22090795c3fda174a168c0"},
};

static const struct rpc backup = {NUMBER, .kind = RPC_BACKUP};

/* What arrives is sent on, which shows that nothing was lost in decoding. */
static void test_the_bytes_of_calls(void **state)
{
    for (size_t i = 0; i < COUNT_OF(calls); i++) {
        seen.calls = 0;
        send_call(*state, CALLER, SERVER, &calls[i].rpc);
        assert_string_equal(seen.sent, calls[i].bytes);
        send_call(*state, SERVER, THIRD, &seen.rpc);
        assert_string_equal(seen.sent, calls[i].bytes);
        assert_int_equal(seen.calls, 2);
    }
}

static void test_the_bytes_of_replies(void **state)
{
    for (size_t host = CALLER; host <= SERVER; host++)
        for (size_t i = 0; i < COUNT_OF(replies); i++) {
            const struct rpc_reply *reply = &replies[i].reply;
            memset(&seen, 0, sizeof seen);
            send_call(*state, CALLER, host, &(struct rpc){NUMBER, replies[i].kind, .promote.key_bytes = 0});
            send_reply(*state, host, CALLER, replies[i].kind, reply);
            assert_string_equal(seen.sent, host == CALLER ? "" : replies[i].bytes);
            assert_true(seen.calls == 1 && seen.replies == 1);
            assert_true(seen.reply.done == reply->done && seen.reply.code == reply->code);
            assert_string_equal(seen.reply.text, reply->text);
            assert_string_equal(seen.reply.hint, reply->hint);
            if (reply->blob)
                assert_memory_equal(seen.blob, reply->blob, reply->blob_bytes);
        }
}

static void test_the_bytes_of_optional_fields(void **state)
{
    send_call(*state, CALLER, SERVER, &(struct rpc){NUMBER, RPC_BACKUP, .plan = 9});
    assert_string_equal(seen.sent, "210e079109");
    send_reply(*state, SERVER, CALLER, RPC_BACKUP,
               &(struct rpc_reply){true, .reason = {REASON_UNREADABLE, "c"}});
    assert_string_equal(seen.sent, "220e0797c300a0a0c003a163");
    assert_true(seen.rpc.plan == 9 && seen.reply.reason.kind == REASON_UNREADABLE);
}

static void test_an_unknown_kind_is_answered(void **state)
{
    methods[SERVER][RPC_BACKUP].serve = NULL;
    send_call(*state, CALLER, SERVER, &backup);
    world_run(*state, 1);
    assert_true(seen.reply.done && seen.reply.code == KPEER_EVERSION);
    assert_string_equal(seen.reply.text, "node2 has an older kpeer, which does not support this");
}

static void restart_host(struct world *w, size_t host, uint32_t withheld)
{
    world_stop(w, host);
    w->peer[host].cfg.withheld = withheld;
    world_start(w, host);
}

static void test_a_member_that_is_too_old_neither_serves_nor_is_served(void **state)
{
    struct world *w = *state;
    restart_host(w, THIRD, CAPABILITIES_REQUIRED);
    world_run(w, 1000);
    w->peer[THIRD].node->methods = methods[THIRD];
    memset(&seen, 0, sizeof seen);
    send_call(w, CALLER, THIRD, &backup);
    assert_true(seen.calls == 0 && seen.replies == 1 && seen.reply.code == KPEER_EVERSION);
    assert_non_null(strstr(seen.reply.text, "node3 has kpeer"));
    send_call(w, THIRD, CALLER, &backup);
    world_run(w, 1);
    assert_true(seen.calls == 0 && seen.replies == 2 && seen.reply.code == KPEER_EVERSION);
}

/* 0.8.0 tests each of these bits. */
static void test_the_announced_capabilities(void **state)
{
    assert_int_equal(member_at(*state, CALLER, SERVER)->hello_counter >> CAPABILITY_SHIFT & 0xb7f, 0xb7f);
}

#define IN_CLUSTER(test) cmocka_unit_test_setup_teardown(test, form_cluster, end_cluster)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_CLUSTER(test_the_bytes_of_calls),
        IN_CLUSTER(test_the_bytes_of_replies),
        IN_CLUSTER(test_the_bytes_of_optional_fields),
        IN_CLUSTER(test_an_unknown_kind_is_answered),
        IN_CLUSTER(test_a_member_that_is_too_old_neither_serves_nor_is_served),
        IN_CLUSTER(test_the_announced_capabilities),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
