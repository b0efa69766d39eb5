/* Calls between members: their bytes in both forms, capabilities, and members that do not know a call. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "tests/unit/node_world.h"

enum { CALLER, NEWER, OLDER, HOSTS, READY_MS = 60000, NUMBER = 7 };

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
    w->peer[OLDER].cfg.withheld = CAN_ALL;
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
#define NO_BACKUP   "0000c420" Z16 Z16
#define MEMBER      "c41009" Z15
#define BOX         "c459090000000000000000" Z16 Z16 Z16 Z16 Z16
#define PROMOTION   "0506c42009" Z15 Z16 "c4020102"
#define BLOB(bytes) .blob = (const uint8_t *)(bytes), .blob_bytes = sizeof(bytes) - 1

/* Running agents depend on these bytes. */
static const struct {
    struct rpc rpc;
    const char *released, *current;
} calls[] = {
    {{NUMBER, RPC_VOLUMES, .recheck = true}, "1f07c3", "21030791c3"},
    {{NUMBER, .kind = RPC_KUBECONFIG}, "0707", "21040790"},
    {{NUMBER, RPC_VERIFY, .timeout_ms = 60000}, "0e07cdea60", "21050791cdea60"},
    {{0, RPC_VERIFY_HOST, .timeout_ms = 60000}, "0e00cdea60", "21060091cdea60"},
    {{NUMBER, RPC_SHARE, .box = {9}}, "1307" BOX, "21070791" BOX},
    {{NUMBER, RPC_MASTERS, .wanted = 3}, "1a070103" NO_BACKUP "c400", "2108079103"},
    {{NUMBER, RPC_PROMOTE, .promote = {{.made_s = 5, .bytes = 6, .digest = {9}}, {1, 2}, 2}},
     "1a070200" PROMOTION,
     "21090794" PROMOTION},
    {{NUMBER, .kind = RPC_MASTERS_MISSING}, "1a070300" NO_BACKUP "c400", "210a0790"},
    {{NUMBER, .kind = RPC_ROTATE}, "1a070400" NO_BACKUP "c400", "210b0790"},
    {{NUMBER, RPC_EVICT, .member = {{9}}}, "1a070500" NO_BACKUP MEMBER, "210c0791" MEMBER},
    {{NUMBER, RPC_FORGET, .member = {{9}}}, "1a070600" NO_BACKUP MEMBER, "210d0791" MEMBER},
    {{NUMBER, .kind = RPC_BACKUP}, "1a070700" NO_BACKUP "c400", "210e0790"},
};

static const struct {
    enum rpc_kind kind;
    struct rpc_reply reply;
    const char *released, *current;
} replies[] = {
    {RPC_VOLUMES, {.done = false}, "2007c400", "22030795c200a0a0c0"},
    {RPC_VOLUMES, {true, BLOB("v")}, "2007c40176", "22030795c300a0a0c40176"},
    {RPC_KUBECONFIG, {true, KPEER_EREFUSED, BLOB("b")}, "0807f8c40162", "22040795c3f8a0a0c40162"},
    {RPC_SHARE, {true, BLOB("b")}, "140700c40162", "22070795c300a0a0c40162"},
    {RPC_VERIFY, {.text = "t"}, "0f07c200a174a090", "22050795c200a174a0c0"},
    {RPC_VERIFY,
     {true, BLOB("\x91\x94\x02\xa1x\xa0\xa0")},
     "0f07c300a0a0919402a178a0a0",
     "22050795c300a0a0c407919402a178a0a0"},
    {RPC_PROMOTE, {true, KPEER_EIO, "t", .hint = "h"}, "1b07c3fda174a168", "22090795c3fda174a168c0"},
};

static const struct rpc backup = {NUMBER, .kind = RPC_BACKUP};

/* What arrives is sent on in the other form, which shows that nothing was lost in decoding. */
static void test_the_bytes_of_calls(void **state)
{
    for (size_t i = 0; i < COUNT_OF(calls); i++) {
        seen.calls = 0;
        send_call(*state, OLDER, CALLER, &calls[i].rpc);
        assert_string_equal(seen.sent, calls[i].released);
        send_call(*state, CALLER, NEWER, &seen.rpc);
        assert_string_equal(seen.sent, calls[i].current);
        send_call(*state, NEWER, OLDER, &seen.rpc);
        assert_string_equal(seen.sent, calls[i].released);
        assert_int_equal(seen.calls, 3);
    }
}

static void test_the_bytes_of_replies(void **state)
{
    for (size_t host = CALLER; host < HOSTS; host++)
        for (size_t i = 0; i < COUNT_OF(replies); i++) {
            const struct rpc_reply *reply = &replies[i].reply;
            const char *bytes[HOSTS] = {"", replies[i].current, replies[i].released};
            memset(&seen, 0, sizeof seen);
            send_call(*state, CALLER, host, &(struct rpc){NUMBER, replies[i].kind, .promote.key_bytes = 0});
            send_reply(*state, host, CALLER, replies[i].kind, reply);
            assert_string_equal(seen.sent, bytes[host]);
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
    send_call(*state, CALLER, NEWER, &(struct rpc){NUMBER, RPC_BACKUP, .plan = 9});
    assert_string_equal(seen.sent, "210e079109");
    send_reply(*state, NEWER, CALLER, RPC_BACKUP,
               &(struct rpc_reply){true, .reason = {REASON_UNREADABLE, "c"}});
    assert_string_equal(seen.sent, "220e0797c300a0a0c003a163");
    assert_true(seen.rpc.plan == 9 && seen.reply.reason.kind == REASON_UNREADABLE);
}

static void test_an_unknown_kind_is_answered(void **state)
{
    methods[NEWER][RPC_BACKUP].serve = NULL;
    send_call(*state, CALLER, NEWER, &backup);
    world_run(*state, 1);
    assert_true(seen.reply.done && seen.reply.code == KPEER_EVERSION);
    assert_string_equal(seen.reply.text, "node2 has an older kpeer, which does not support this");
}

static void test_a_call_without_a_released_form_fails_at_once(void **state)
{
    methods[CALLER][RPC_BACKUP].released_send = NULL;
    send_call(*state, CALLER, OLDER, &backup);
    assert_true(seen.calls == 0 && seen.reply.done && seen.reply.code == KPEER_EVERSION);
    assert_string_equal(seen.reply.text, "node3 has an older kpeer, which does not support this");
}

static void repeat_for(struct world *w, size_t to, uint64_t duration_ms)
{
    for (uint64_t ms = 0; ms < duration_ms; ms += RPC_REPEAT_MS) {
        send_call(w, CALLER, to, &backup);
        world_run(w, RPC_REPEAT_MS);
    }
}

static void test_only_an_older_member_is_judged_by_its_silence(void **state)
{
    repeat_for(*state, NEWER, READY_MS);
    repeat_for(*state, OLDER, RELEASED_SILENCE_MS - RPC_REPEAT_MS);
    assert_int_equal(seen.replies, 0);
    repeat_for(*state, OLDER, 5000);
    assert_true(seen.reply.done && seen.reply.code == KPEER_EVERSION);
}

static void test_a_member_that_has_answered_or_is_down_is_not_too_old(void **state)
{
    struct world *w = *state;
    send_call(w, CALLER, OLDER, &backup);
    w->peer[OLDER].cut = true;
    world_run(w, 10000);
    repeat_for(w, OLDER, READY_MS);
    w->peer[OLDER].cut = false;
    repeat_for(w, OLDER, 10000);
    assert_int_equal(seen.replies, 0);
    send_reply(w, OLDER, CALLER, RPC_BACKUP, &(struct rpc_reply){.done = false});
    repeat_for(w, OLDER, READY_MS);
    assert_int_equal(seen.replies, 1);
}

static void restart_host(struct world *w, size_t host, uint32_t withheld)
{
    world_stop(w, host);
    w->peer[host].cfg.withheld = withheld;
    world_start(w, host);
}

static void test_capabilities_are_those_of_the_current_start(void **state)
{
    struct world *w = *state;
    restart_host(w, NEWER, CAN_ALL);
    restart_host(w, OLDER, 0);
    world_run(w, 1);
    assert_true(member_lacks(member_at(w, CALLER, NEWER), CAN_RPC));
    assert_true(member_can(member_at(w, CALLER, OLDER), CAN_ALL));
    world_run(w, 10000); /* the members are stored */
    restart_host(w, CALLER, 0);
    for (size_t i = NEWER; i < HOSTS; i++)
        assert_false(member_can(member_at(w, CALLER, i), CAN_RPC) ||
                     member_lacks(member_at(w, CALLER, i), CAN_RPC));
}

#define IN_CLUSTER(test) cmocka_unit_test_setup_teardown(test, form_cluster, end_cluster)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_CLUSTER(test_the_bytes_of_calls),
        IN_CLUSTER(test_the_bytes_of_replies),
        IN_CLUSTER(test_the_bytes_of_optional_fields),
        IN_CLUSTER(test_an_unknown_kind_is_answered),
        IN_CLUSTER(test_a_call_without_a_released_form_fails_at_once),
        IN_CLUSTER(test_only_an_older_member_is_judged_by_its_silence),
        IN_CLUSTER(test_a_member_that_has_answered_or_is_down_is_not_too_old),
        IN_CLUSTER(test_capabilities_are_those_of_the_current_start),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
