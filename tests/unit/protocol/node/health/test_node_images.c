/* When a member synchronizes its loaded images. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "tests/unit/node_world.h"

#define HOSTS     3
#define MINUTE_MS ((uint64_t)60000)

static size_t syncs[HOSTS], standbys, cancels;
static uint32_t first_hosts_sync;
static enum step_images found;
static bool needs_repair;

static void count_syncs(struct world *w, size_t who, const struct action *a)
{
    (void)w;
    if (a->kind == ACT_RUN && a->step->kind == STEP_IMAGES_SYNC && a->step->force)
        standbys++;
    else if (a->kind == ACT_RUN && a->step->kind == STEP_IMAGES_SYNC)
        syncs[who]++;
    if (a->kind == ACT_RUN && a->step->kind == STEP_IMAGES_SYNC && who == 0)
        first_hosts_sync = a->step->id;
    cancels += who == 0 && a->kind == ACT_CANCEL;
}

static void fill_result(struct world *w, size_t who, struct step_result *r)
{
    (void)w;
    if (who != 0)
        return;
    needs_repair &= r->kind != STEP_REPAIR;
    if (r->kind == STEP_HEALTH)
        r->health.images = found;
    if (r->kind == STEP_HEALTH && needs_repair)
        r->findings[r->finding_count++] = (struct finding){.level = FINDING_RED, .check = "kubelet"};
}

static struct world *form_cluster(void)
{
    struct world *w = world_new(HOSTS, HOSTS);
    w->on_action = count_syncs;
    w->on_result = fill_result;
    found = STEP_IMAGES_CURRENT;
    for (size_t i = 0; i < HOSTS; i++) {
        syncs[i] = 0;
        w->peer[i].cfg.health_ms = MINUTE_MS / 3;
        world_start(w, i);
    }
    assert_true(world_run_ready(w, MINUTE_MS));
    return w;
}

static void test_a_change_reaches_all_members(void **state)
{
    struct world *w = form_cluster();
    (void)state;
    w->slow = STEP_IMAGES_SYNC;
    world_feed(w, 1, &(struct node_event){.kind = EV_IMAGES, .request = 1});
    world_run(w, MINUTE_MS);
    assert_true(syncs[0] == 1 && syncs[1] == 1 && syncs[2] == 1);
    assert_true(peer_id_equal(node_giver(w->peer[0].node), &w->peer[1].me->id));

    w->slow_step = first_hosts_sync;
    needs_repair = true; /* the download yields, and starts again */
    world_run(w, MINUTE_MS);
    assert_true(!needs_repair && syncs[0] == 2);
    world_free(w);
}

static void test_repairs_restart_an_import_only_once(void **state)
{
    struct world *w = form_cluster();
    (void)state;
    w->slow = STEP_IMAGES_SYNC;
    found = STEP_IMAGES_DUE;
    world_run(w, MINUTE_MS);
    found = STEP_IMAGES_CURRENT; /* as when the check cannot read the catalog */
    for (int i = 0; i < 5; i++) {
        needs_repair = true;
        world_run(w, MINUTE_MS);
    }
    assert_int_equal(syncs[0], 2);

    const struct step_result imported = {.id = w->slow_step, .kind = STEP_IMAGES_SYNC};
    world_feed(w, 0, &(struct node_event){.kind = EV_STEP_DONE, .result = &imported});
    world_run(w, MINUTE_MS);
    assert_false(needs_repair);
    world_free(w);
}

static void test_a_lasting_failure_is_retried_less_often(void **state)
{
    struct world *w = form_cluster();
    (void)state;
    found = STEP_IMAGES_DUE;
    world_run(w, 10 * MINUTE_MS);
    assert_in_range(syncs[0], 5, 7);
    assert_int_equal(syncs[1], 0);
    world_free(w);
}

static void test_the_control_planes_images_yield_to_other_work(void **state)
{
    struct world *w = form_cluster();
    (void)state;
    standbys = cancels = 0;
    w->slow = STEP_IMAGES_SYNC;
    found = STEP_IMAGES_STANDBY;
    world_run(w, MINUTE_MS);
    assert_true(standbys == 1 && cancels == 0);

    struct running *copy = &w->peer[0].node->running[RUNNING_MAX - 1];
    *copy = (struct running){.id = UINT32_MAX, .kind = STEP_BACKUP_COPY};
    world_run(w, MINUTE_MS);
    assert_true(standbys == 1 && cancels == 1);
    copy->id = 0;
    world_run(w, MINUTE_MS);
    assert_int_equal(standbys, 2);

    const struct step_result canceled = {
        .id = w->slow_step, .kind = STEP_IMAGES_SYNC, .code = KPEER_ECANCELED};
    w->slow_step = 0; /* The world follows only one slow step, and the other member starts one too. */
    w->slow = STEP_NONE;
    world_feed(w, 1, &(struct node_event){.kind = EV_IMAGES, .request = 1});
    world_run(w, MINUTE_MS / 6);
    assert_int_equal(cancels, 2);
    world_feed(w, 0, &(struct node_event){.kind = EV_STEP_DONE, .result = &canceled});
    world_run(w, MINUTE_MS / 60);
    assert_int_equal(syncs[0], 1);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_change_reaches_all_members),
        cmocka_unit_test(test_repairs_restart_an_import_only_once),
        cmocka_unit_test(test_a_lasting_failure_is_retried_less_often),
        cmocka_unit_test(test_the_control_planes_images_yield_to_other_work),
    };
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
