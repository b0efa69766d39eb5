/* When certificates are looked at, renewed, and tried again; and that a worker asks the master for its own.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "tests/unit/node_world.h"

#define READY_MS 60000
#define HOUR_MS  ((uint64_t)3600 * 1000)

struct seen {
    size_t looks[WORLD_PEERS], renewals[WORLD_PEERS], follows[WORLD_PEERS];
    uint32_t step[WORLD_PEERS]; /* the last of them */
    enum step_kind kind[WORLD_PEERS];
    char blob[64];
};

static void watch(struct world *w, size_t who, const struct action *a)
{
    struct seen *s = w->ctx;
    if (a->kind != ACT_RUN)
        return;
    enum step_kind kind = a->step->kind;
    if (kind != STEP_CERTIFICATES && kind != STEP_RENEW && kind != STEP_FOLLOW)
        return;
    s->looks[who] += kind == STEP_CERTIFICATES;
    s->renewals[who] += kind == STEP_RENEW;
    s->follows[who] += kind == STEP_FOLLOW;
    s->step[who] = a->step->id;
    s->kind[who] = kind;
    if (kind == STEP_FOLLOW)
        snprintf(s->blob, sizeof s->blob, "%s", (const char *)a->step->blob);
}

static struct world *form_hosts(struct seen *s, uint32_t count)
{
    struct world *w = world_new(count, count);
    memset(s, 0, sizeof *s);
    w->ctx = s;
    w->on_action = watch;
    for (size_t i = 0; i < w->count; i++) {
        w->peer[i].cfg.upkeep = true;
        w->peer[i].cfg.health_ms = count > 2 ? 20000 : 0;
        world_start(w, i);
    }
    assert_true(world_run_ready(w, READY_MS));
    return w;
}

static struct world *formed(struct seen *s)
{
    return form_hosts(s, 2);
}

static size_t master_of(const struct world *w)
{
    size_t i = 0;
    while (!node_is_acting(w->peer[i].node))
        i++;
    return i;
}

/* The step of this host, which waits for that, ends so: so many seconds until the renewal. `next`: the step
 * that is answered after it. */
static void answer(struct world *w, size_t who, int64_t renew_in_s, int code, enum step_kind next)
{
    struct seen *s = w->ctx;
    uint64_t now_s = 1700000000 + w->now_ms / 1000;
    struct step_result r = {.id = s->step[who],
                            .kind = s->kind[who],
                            .code = code,
                            .text = "kubeadm is gone",
                            .hint = "install it",
                            .certificates.until_s = now_s + 30 * 86400,
                            .certificates.renew_s = (uint64_t)((int64_t)now_s + renew_in_s)};
    w->slow = next;
    w->slow_step = 0;
    world_feed(w, who, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
    world_run(w, 100);
}

static void test_looked_at_every_few_hours(void **state)
{
    struct seen s;
    struct world *w = formed(&s);
    size_t master = master_of(w);
    world_run(w, 30000);
    assert_int_equal(s.looks[master], 1);
    world_run(w, 13 * HOUR_MS);
    assert_int_equal(s.looks[master], 3);
    assert_int_equal(s.renewals[master], 0);
    world_free(w);
}

static void test_renewed_on_time(void **state)
{
    struct seen s;
    struct world *w = formed(&s);
    size_t master = master_of(w);
    w->slow = STEP_CERTIFICATES;
    world_run(w, 30000);
    answer(w, master, 600, 0, STEP_CERTIFICATES);
    world_run(w, 590000);
    assert_int_equal(s.looks[master], 1);
    world_run(w, 20000);
    assert_int_equal(s.looks[master], 2); /* it may have been renewed by hand */
    answer(w, master, -1, 0, STEP_NONE);
    assert_int_equal(s.renewals[master], 1);
    world_free(w);
}

static void test_renewed_after_a_jump_unless_the_others_have_another_date(void **state)
{
    const int64_t year_ms = (int64_t)HOUR_MS * 24 * 366;
    struct seen s;
    for (int is_alone = 0; is_alone < 2; is_alone++) {
        struct world *w = form_hosts(&s, 3);
        size_t master = master_of(w);
        world_run(w, 30000);
        w->slow = STEP_CERTIFICATES;
        for (size_t i = 0; i < w->count; i++)
            w->peer[i].ahead_ms = i == master || !is_alone ? year_ms : 0;
        world_run(w, 30000);
        assert_int_equal(s.looks[master], 2);
        answer(w, master, 600, 0, STEP_NONE);
        assert_int_equal(s.renewals[master], !is_alone);
        world_free(w);
    }
}

static void test_a_failure_is_told_and_tried_again(void **state)
{
    struct seen s;
    struct world *w = formed(&s);
    struct node_status status;
    size_t master = master_of(w);
    struct member_view seen_by_worker;
    w->slow = STEP_CERTIFICATES;
    world_run(w, 30000);
    answer(w, master, -1, 0, STEP_RENEW);
    assert_int_equal(s.renewals[master], 1);
    answer(w, master, -1, KPEER_EIO, STEP_NONE);
    world_run(w, 2000);
    node_status_view(w->peer[master].node, w->now_ms, &status);
    assert_string_equal(status.error,
                        "the certificates expire in 29 days and cannot be renewed: kubeadm is gone");
    assert_string_equal(status.hint, "install it");
    assert_int_equal(status.wrong, MATTER_CERTIFICATES);
    assert_false(status.healthy);
    node_member_view(w->peer[!master].node, 1, w->now_ms, &seen_by_worker);
    assert_non_null(strstr(seen_by_worker.note, "the certificates expire in 29 days"));
    size_t looks = s.looks[master];
    world_run(w, 11 * 60000);
    assert_int_equal(s.looks[master], looks + 1);
    node_status_view(w->peer[master].node, w->now_ms, &status);
    assert_string_equal(status.error, ""); /* the world's look finds nothing due */
    assert_true(status.healthy);
    world_free(w);
}

static void test_a_retry_looks_at_once(void **state)
{
    struct seen s;
    struct world *w = formed(&s);
    size_t master = master_of(w);
    world_run(w, 30000);
    world_feed(w, master, &(struct node_event){.kind = EV_RETRY});
    world_run(w, 100);
    assert_int_equal(s.looks[master], 2);
    world_free(w);
}

static void test_a_worker_follows_the_master(void **state)
{
    struct seen s;
    struct world *w = formed(&s);
    size_t worker = !master_of(w);
    w->slow = STEP_CERTIFICATES;
    world_run(w, 30000);
    assert_int_equal(s.looks[worker], 1);
    answer(w, worker, -1, 0, STEP_NONE);
    world_run(w, 1000);
    assert_int_equal(s.renewals[worker], 0);
    assert_int_equal(s.follows[worker], 1);
    assert_string_equal(s.blob, "a kubeconfig");
    assert_int_equal(w->peer[worker].replies, 0);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_looked_at_every_few_hours),
        cmocka_unit_test(test_renewed_on_time),
        cmocka_unit_test(test_renewed_after_a_jump_unless_the_others_have_another_date),
        cmocka_unit_test(test_a_failure_is_told_and_tried_again),
        cmocka_unit_test(test_a_retry_looks_at_once),
        cmocka_unit_test(test_a_worker_follows_the_master),
    };
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
