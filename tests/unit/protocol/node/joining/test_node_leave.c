/* A host leaves, or is evicted, in the middle of something: its Node goes with it, or it stays a member. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "protocol/node/joining/joining_state.h"
#include "tests/unit/node_world.h"

#define READY_MS 60000
#define MASTER   0
#define LEAVER   1

static enum step_kind done[8]; /* by the master, for the one that leaves */
static size_t done_count;

static void note_steps(struct world *w, size_t who, const struct action *a)
{
    bool for_it = a->kind == ACT_RUN && (a->step->kind == STEP_TOKEN_REVOKE ||
                                         strcmp(a->step->node_name, w->peer[LEAVER].cfg.name) == 0);
    if (who == MASTER && for_it && done_count < 8)
        done[done_count++] = a->step->kind;
}

static struct world *group(void)
{
    struct world *w = world_new(3, 3);
    w->peer[MASTER].cfg.role = ROLE_MASTER;
    return w;
}

static void start_all(struct world *w)
{
    for (size_t i = 0; i < w->count; i++)
        world_start(w, i);
}

static struct world *ready_group(void)
{
    struct world *w = group();
    start_all(w);
    assert_true(world_run_ready(w, READY_MS));
    return w;
}

static void ask(struct world *w, size_t who, enum node_event_kind kind)
{
    static uint64_t request;
    world_feed(w, who,
               &(struct node_event){.kind = kind, .request = ++request, .who = w->peer[LEAVER].cfg.name});
}

static void until_begun(struct world *w)
{
    for (int i = 0; i < 1000 && !w->slow_step; i++)
        world_run(w, 10);
    assert_int_not_equal(w->slow_step, 0);
}

static const struct work *work_of(const struct world *w, size_t who)
{
    return w->peer[who].node->work;
}

/* kubelet may have made a Node of it before kubeadm was stopped, or do so yet with the token that it has. */
static void test_out_while_it_joins(void **state)
{
    static const enum step_kind want[] = {STEP_TOKEN_REVOKE, STEP_DRAIN, STEP_DELETE_NODE};
    for (int evicted = 0; evicted < 2; evicted++) {
        struct world *w = group();
        w->slow = STEP_JOIN;
        start_all(w);
        world_run(w, 1000);
        assert_int_equal(work_of(w, LEAVER)->main_kind, STEP_JOIN);
        w->slow_step = work_of(w, LEAVER)->main_step;
        done_count = 0;
        w->on_action = note_steps;
        ask(w, evicted ? MASTER : LEAVER, evicted ? EV_EVICT : EV_LEAVE);
        world_run(w, 5000);
        assert_int_equal(done_count, 1); /* what was under way there has its time to end */
        world_run(w, 60000);
        assert_int_equal(done_count, 3);
        assert_memory_equal(done, want, sizeof want);
        world_free(w);
    }
}

/* The master serves it no more: it does not wait for that. */
static void test_evicted_while_it_leaves(void **state)
{
    struct world *w = ready_group();
    w->slow = STEP_DRAIN;
    ask(w, LEAVER, EV_LEAVE);
    until_begun(w);
    ask(w, MASTER, EV_EVICT);
    world_run(w, 5000);
    assert_true(w->peer[LEAVER].stopped);
    assert_int_equal(w->peer[LEAVER].reply_code, 0);
    world_free(w);
}

/* It is a member again, so the master ends what it had begun, and the host looks whether its Node is there.
 */
static void test_a_removal_that_takes_too_long(void **state)
{
    struct world *w = ready_group();
    w->slow = STEP_DELETE_NODE;
    ask(w, LEAVER, EV_LEAVE);
    until_begun(w);
    w->slow = STEP_PROVE;
    uint32_t step = w->slow_step;
    world_run(w, 121000);
    assert_int_equal(w->peer[LEAVER].reply_code, KPEER_ETIMEOUT);
    assert_int_equal(work_of(w, LEAVER)->main_kind, STEP_PROVE);
    assert_int_not_equal(work_of(w, LEAVER)->phase, PHASE_READY);
    struct step_result r = {.id = step, .kind = STEP_DELETE_NODE, .code = KPEER_ECANCELED};
    world_feed(w, MASTER, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
    done_count = 0;
    w->on_action = note_steps;
    ask(w, LEAVER, EV_LEAVE);
    world_run(w, 5000);
    assert_int_equal(done[0], STEP_DRAIN); /* from the beginning */
    assert_true(w->peer[LEAVER].stopped);
    world_free(w);
}

/* It is told, and tried again until it is done; by force it goes on without. */
static void test_a_reset_that_fails(void **state)
{
    struct world *w = ready_group();
    w->slow = STEP_RESET;
    ask(w, LEAVER, EV_LEAVE);
    until_begun(w);
    struct step_result r = {.id = w->slow_step, .kind = STEP_RESET, .code = KPEER_EIO};
    strcpy(r.text, "left are /var/lib/cni");
    world_feed(w, LEAVER, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
    world_run(w, 100);
    assert_int_equal(w->peer[LEAVER].reply_code, KPEER_EIO);
    assert_string_equal(w->peer[LEAVER].reply, r.text);
    assert_false(w->peer[LEAVER].stopped);
    w->slow_step = 0;
    world_feed(w, LEAVER, &(struct node_event){.kind = EV_LEAVE, .request = 99, .force = true});
    until_begun(w);
    r.id = w->slow_step;
    world_feed(w, LEAVER, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
    world_run(w, 5000);
    assert_int_equal(w->peer[LEAVER].reply_code, 0);
    assert_true(w->peer[LEAVER].stopped);
    world_free(w);
}

/* Its Node may be gone by then. */
static void test_a_restart_while_the_node_is_deleted(void **state)
{
    struct world *w = ready_group();
    w->slow = STEP_DELETE_NODE;
    ask(w, LEAVER, EV_LEAVE);
    until_begun(w);
    world_stop(w, LEAVER);
    struct step_result r = {.id = w->slow_step, .kind = STEP_DELETE_NODE};
    w->slow = STEP_NONE;
    world_feed(w, MASTER, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
    world_run(w, 1000);
    world_start(w, LEAVER);
    world_run(w, 5000);
    assert_true(w->peer[LEAVER].stopped);
    world_free(w);
}

/* Each time that a host leaves and comes back it is another member, and the earlier one is not forgotten. */
static void test_no_room_for_others(void **state)
{
    struct world *w = ready_group();
    struct node *n = w->peer[MASTER].node;
    struct node_status s;
    for (uint64_t i = 1; n->member_count < MEMBERS_MAX; i++) {
        struct hello h = {.boot = 1, .instance = i, .counter = 1, .port = 7373};
        memcpy(h.sign_pk, &i, sizeof i);
        identity_id_of(h.sign_pk, &h.id);
        node_status_view(n, w->now_ms, &s);
        assert_string_equal(s.error, "");
        world_feed(w, MASTER,
                   &(struct node_event){.kind = EV_HELLO, .hello = &h, .address = "192.168.56.99"});
    }
    world_run(w, READY_MS);
    assert_int_equal(n->alive_count, 3);
    node_status_view(n, w->now_ms, &s);
    assert_non_null(strstr(s.error, "no more hosts can join"));
    assert_non_null(strstr(s.hint, "then on each: remove agent/members from its state directory"));
    for (size_t i = 0; i < w->count; i++)
        world_stop(w, i);
    for (size_t i = 0; i < w->count; i++) {
        free(w->peer[i].disk[STORE_MEMBERS]);
        w->peer[i].disk[STORE_MEMBERS] = NULL;
        w->peer[i].disk_bytes[STORE_MEMBERS] = 0;
        world_start(w, i);
    }
    assert_true(world_run_ready(w, READY_MS));
    assert_int_equal(w->peer[MASTER].node->member_count, 3);
    node_status_view(w->peer[MASTER].node, w->now_ms, &s);
    assert_string_equal(s.error, "");
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_out_while_it_joins),
        cmocka_unit_test(test_evicted_while_it_leaves),
        cmocka_unit_test(test_a_removal_that_takes_too_long),
        cmocka_unit_test(test_a_reset_that_fails),
        cmocka_unit_test(test_a_restart_while_the_node_is_deleted),
        cmocka_unit_test(test_no_room_for_others),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
