/* On which hosts STEP_FLOATING runs, and which Node a power task is about. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "tests/unit/node_world.h"

#define HOSTS     3
#define MINUTE_MS 60000
#define HEALTH_MS 20000

struct seen {
    bool published;
    size_t started[HOSTS];
};

static void note_step(struct world *w, size_t who, const struct action *a)
{
    struct seen *s = w->ctx;

    if (a->kind != ACT_RUN)
        return;
    s->started[who] += a->step->kind == STEP_FLOATING;
}

static void answer_step(struct world *w, size_t who, struct step_result *r)
{
    r->floating = r->kind == STEP_HEALTH && ((const struct seen *)w->ctx)->published;
}

/* The first host is the master. */
static struct world *form_cluster(struct seen *s, bool configured)
{
    struct world *w = world_new(HOSTS, HOSTS);

    w->ctx = s;
    w->on_action = note_step;
    w->on_result = answer_step;
    w->slow = STEP_FLOATING;
    w->peer[0].cfg.role = ROLE_MASTER;
    for (size_t i = 0; i < HOSTS; i++) {
        w->peer[i].cfg.apps = true;
        w->peer[i].cfg.floating = configured;
        w->peer[i].cfg.health_ms = HEALTH_MS;
        world_start(w, i);
    }
    assert_true(world_run_ready(w, MINUTE_MS));
    world_run(w, MINUTE_MS);
    return w;
}

static void test_workers_start_once_the_master_has_published(void **state)
{
    struct seen s = {0};
    struct world *w = form_cluster(&s, true);
    struct node_status status;

    assert_true(s.started[0] == 1 && s.started[1] == 0 && s.started[2] == 0);
    s.published = true;
    world_run(w, MINUTE_MS);
    assert_true(s.started[0] == 1 && s.started[1] == 1 && s.started[2] == 1);
    node_status_view(w->peer[1].node, w->now_ms, &status);
    assert_false(status.floating.problem[0]);
    world_free(w);
}

static void test_nothing_starts_without_the_setting(void **state)
{
    struct seen s = {0};
    struct world *w = form_cluster(&s, false);

    assert_true(s.started[0] == 0 && s.started[1] == 0 && s.started[2] == 0);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_workers_start_once_the_master_has_published),
        cmocka_unit_test(test_nothing_starts_without_the_setting),
    };

    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
