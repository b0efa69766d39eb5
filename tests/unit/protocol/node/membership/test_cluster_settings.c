/* The cluster's settings: their text, and how they reach the hosts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/base/mem.h"
#include "protocol/node/base/state.h"
#include "tests/unit/node_world.h"

enum { READY_MS = 60000, SOON_MS = 15000, HOSTS = 4 };

static char disks[HOSTS][SETTINGS_BYTES], at_first_download[HOSTS][SETTINGS_BYTES];
static bool has_downloaded[HOSTS], is_disk_full;

static void watch_steps(struct world *w, size_t who, const struct action *a)
{
    (void)w;
    if (a->kind == ACT_RUN && a->step->kind == STEP_SETTINGS && !is_disk_full)
        mem_copy_text(disks[who], SETTINGS_BYTES, (const char *)a->step->blob);
    if (a->kind == ACT_RUN && a->step->kind == STEP_FIX && !has_downloaded[who]) {
        has_downloaded[who] = true;
        mem_copy_text(at_first_download[who], SETTINGS_BYTES, settings_body(disks[who]));
    }
}

static void fail_if_full(struct world *w, size_t who, struct step_result *r)
{
    (void)w, (void)who;
    if (r->kind == STEP_SETTINGS && is_disk_full)
        r->code = KPEER_ENOSPC;
}

/* The last host is not started. The first one is the master, and the second has the offer. */
static struct world *form_cluster(const char *offer)
{
    struct world *w = world_new(HOSTS, HOSTS - 1);

    memset(disks, 0, sizeof disks);
    memset(has_downloaded, 0, sizeof has_downloaded);
    is_disk_full = false;
    w->on_action = watch_steps;
    w->on_result = fail_if_full;
    w->peer[0].cfg.role = ROLE_MASTER;
    w->peer[1].cfg.settings.offer = offer;
    for (size_t i = 0; i < HOSTS; i++) {
        w->peer[i].cfg.settings.stored = disks[i];
        w->peer[i].kubernetes[0] = '\0';
        w->peer[i].cfg.choose_version = true;
    }
    for (size_t i = 0; i < HOSTS - 1; i++)
        world_start(w, i);
    world_run(w, READY_MS);
    assert_true(node_is_acting(w->peer[0].node));
    return w;
}

static int edit_on(struct world *w, size_t who, const char *edits)
{
    uint64_t replies = w->peer[who].replies;

    world_feed(w, who,
               &(struct node_event){.kind = EV_SETTINGS, .request = 1, .bytes = (const uint8_t *)edits});
    world_run(w, (uint64_t)2 * SOON_MS);
    assert_int_equal(w->peer[who].replies, replies + 1);
    return w->peer[who].reply_code;
}

static void assert_all_have(size_t count, const char *body)
{
    for (size_t i = 0; i < count; i++) {
        assert_string_equal(settings_body(disks[i]), body);
        assert_string_equal(disks[i], disks[0]);
    }
}

static void test_edits(void **state)
{
    static const char *const cases[][3] = {
        {"#0\n", "+a=1\n?a=2\n?b=x=y\n", "#0\n+a=1\n?b=x=y\n"},
        {"*a=1\n*a.b=2\n*c=3\n", "-a.b=\n+a=4\n", "+a=4\n*c=3\n"},
        {"*a=1\n*b=1\n+c=1\n", "!a=1\n!b=2\n!c=1\n!d=1\n", "*b=1\n+c=1\n"},
        {"+a=1\n+b=1\n", "*a=1\n*b=2\n", "+a=1\n*b=2\n"},
        {"", "\nnonsense\n+A=1\n+a\n=\n+a=1", "+a=1\n"},
    };
    static char text[SETTINGS_BYTES], large[SETTINGS_BYTES];

    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        mem_copy_text(text, sizeof text, cases[i][0]);
        for (struct settings_line edit = {.rest = cases[i][1]}; settings_next(&edit);)
            assert_true(settings_put(text, &edit));
        assert_string_equal(text, cases[i][2]);
    }
    memset(large, 'x', sizeof large - 1);
    assert_false(settings_add(text, SETTINGS_SET, "b", large));
    assert_false(settings_add(text, SETTINGS_SET, "b", "1\n+c=2"));
    assert_false(
        settings_put(text, &(struct settings_line){NULL, SETTINGS_SET, "a", large, SETTINGS_BYTES - 1}));
    assert_string_equal(text, "+a=1\n");
    assert_int_equal(settings_serial("#7 abc\n", "abc"), 7);
    assert_int_equal(settings_serial("#7 abd\n", "abc"), 0);
}

static void test_hosts_have_them_before_they_download(void **state)
{
    struct world *w = form_cluster("*mirror=china\n");

    (void)state;
    mem_copy_text(disks[HOSTS - 1], SETTINGS_BYTES, "#99999999999 another-cluster\n+mirror=aliyun\n");
    w->peer[HOSTS - 1].cfg.settings.offer = "*services=false\n";
    world_start(w, HOSTS - 1);
    assert_true(world_run_ready(w, READY_MS));
    assert_all_have(HOSTS, "*mirror=china\n");
    for (size_t i = 0; i < HOSTS; i++)
        assert_string_equal(at_first_download[i], "*mirror=china\n");
    world_free(w);
}

static void test_a_host_that_was_off_catches_up(void **state)
{
    struct world *w = form_cluster(NULL);

    (void)state;
    assert_string_equal(disks[0], "");
    world_stop(w, 2);
    assert_int_equal(edit_on(w, 1, "+failover=true\n"), 0);
    world_stop(w, 0);
    world_start(w, 0);
    world_start(w, 2);
    world_run(w, SOON_MS);
    assert_all_have(HOSTS - 1, "+failover=true\n");
    world_free(w);
}

static void test_a_master_that_missed_a_change_catches_up(void **state)
{
    struct world *w = form_cluster("*failover=true\n");
    static char older[SETTINGS_BYTES];

    (void)state;
    mem_copy_text(older, sizeof older, disks[0]);
    assert_int_equal(edit_on(w, 0, "+failover=false\n"), 0);
    world_stop(w, 0);
    mem_copy_text(disks[0], SETTINGS_BYTES, older);
    world_start(w, 0);
    world_run(w, SOON_MS);
    assert_all_have(HOSTS - 1, "+failover=false\n");
    world_free(w);
}

static void test_a_failed_change_stays_undone(void **state)
{
    struct world *w = form_cluster("*failover=true\n");

    (void)state;
    is_disk_full = true;
    assert_int_equal(edit_on(w, 1, "+failover=false\n"), KPEER_ENOSPC);
    is_disk_full = false;
    w->peer[0].node->cfg.console_set = true;
    assert_int_equal(edit_on(w, 1, "+failover=false\n"), KPEER_EREFUSED);
    world_stop(w, 0);
    assert_int_equal(edit_on(w, 1, "+failover=false\n"), KPEER_EIO);
    world_start(w, 0);
    world_run(w, SOON_MS);
    assert_all_have(HOSTS - 1, "*failover=true\n");
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_edits),
        cmocka_unit_test(test_hosts_have_them_before_they_download),
        cmocka_unit_test(test_a_host_that_was_off_catches_up),
        cmocka_unit_test(test_a_master_that_missed_a_change_catches_up),
        cmocka_unit_test(test_a_failed_change_stays_undone),
    };

    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
