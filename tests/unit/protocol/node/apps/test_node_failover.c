/* When the acting master checks the members that have failed or are back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "protocol/wire/apps.h"
#include "tests/unit/node_world.h"

#define HOSTS     3
#define MINUTE_MS 60000
#define DETECT_MS 2500
#define AGAIN_S   10
#define SECOND_MS UINT64_C(1000)

struct seen {
    size_t checks, master;
    size_t failed_count; /* of the last check */
    struct apps_host failed;
    uint64_t majority_s;
    int code; /* of the next ones */
};

static void note_check(struct world *w, size_t who, const struct action *a)
{
    struct seen *s = w->ctx;
    struct pack_reader r;

    if (a->kind != ACT_RUN || a->step->kind != STEP_FAILOVER)
        return;
    s->master = who;
    s->checks++;
    assert_int_equal(pack_open(&r, a->step->blob, a->step->blob_bytes, 3, NULL), 0);
    pack_array(&r, 3, 3);
    s->failed_count = pack_array(&r, 0, HOSTS);
    for (size_t i = 0; i < s->failed_count; i++)
        apps_read_host(&r, &s->failed);
    for (uint32_t alive = pack_array(&r, 1, HOSTS); alive > 0; alive--)
        apps_read_host(&r, &(struct apps_host){.note = NULL});
    s->majority_s = pack_uint(&r, UINT32_MAX);
    assert_int_equal(pack_close(&r, NULL), 0);
}

static void answer_check(struct world *w, size_t who, struct step_result *r)
{
    const struct seen *s = w->ctx;

    if (r->kind == STEP_FAILOVER) {
        r->code = s->code;
        r->repeat.again_s = s->failed_count ? AGAIN_S : 0;
    }
}

static struct world *form_cluster(struct seen *s)
{
    struct world *w = world_new(HOSTS, HOSTS);

    w->ctx = s;
    w->on_action = note_check;
    w->on_result = answer_check;
    w->slow = STEP_APPS_WATCH;
    for (size_t i = 0; i < HOSTS; i++) {
        w->peer[i].cfg.apps = true;
        world_start(w, i);
    }
    assert_true(world_run_ready(w, MINUTE_MS));
    world_run(w, MINUTE_MS);
    assert_int_equal(s->checks, 1); /* for what an earlier master has left */
    assert_true(node_is_acting(w->peer[s->master].node));
    s->checks = 0;
    return w;
}

static void test_checked_until_it_returns(void **state)
{
    struct seen s = {0};
    struct world *w = form_cluster(&s);
    size_t worker = (s.master + 1) % HOSTS;

    world_stop(w, worker);
    world_run(w, DETECT_MS);
    assert_int_equal(s.checks, 1);
    assert_int_equal(s.failed_count, 1);
    assert_true(s.majority_s >= MINUTE_MS / SECOND_MS);
    assert_string_equal(s.failed.address, w->peer[worker].address);
    world_run(w, AGAIN_S * SECOND_MS);
    assert_int_equal(s.checks, 2);
    world_start(w, worker);
    world_run(w, MINUTE_MS);
    assert_int_equal(s.checks, 3);
    assert_int_equal(s.failed_count, 0);
    world_free(w);
}

static void test_the_delay_starts_again_when_a_majority_returns(void **state)
{
    struct seen s = {0};
    struct world *w = form_cluster(&s);

    world_stop(w, (s.master + 1) % HOSTS);
    world_stop(w, (s.master + 2) % HOSTS);
    world_run(w, MINUTE_MS);
    assert_int_equal(s.failed_count, 2);
    world_start(w, (s.master + 1) % HOSTS);
    world_run(w, DETECT_MS);
    assert_int_equal(s.failed_count, 1);
    assert_int_equal(s.majority_s, 0);
    world_run(w, AGAIN_S * SECOND_MS);
    assert_int_equal(s.majority_s, AGAIN_S);
    world_free(w);
}

static void test_a_failed_check_is_retried_soon_and_then_less_often(void **state)
{
    struct seen s = {0};
    struct world *w = form_cluster(&s);

    s.code = KPEER_EIO;
    world_stop(w, (s.master + 1) % HOSTS);
    world_run(w, DETECT_MS + SECOND_MS);
    assert_in_range(s.checks, 2, 3);
    world_run(w, MINUTE_MS);
    size_t before = s.checks;
    world_run(w, MINUTE_MS);
    assert_in_range(s.checks - before, 1, 2);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_checked_until_it_returns),
        cmocka_unit_test(test_the_delay_starts_again_when_a_majority_returns),
        cmocka_unit_test(test_a_failed_check_is_retried_soon_and_then_less_often),
    };

    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
