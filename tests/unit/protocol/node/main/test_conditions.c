/* A problem of one host reaches what `kpeer up` prints there, and `kpeer status` on the others. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "peer/base/text.h"
#include "peer/command/why/assess.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/report/conditions.h"
#include "peer/report/report.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "protocol/node/health/health.h"
#include "protocol/node/base/members.h"
#include "tests/unit/node_world.h"

enum { HOSTS = 3, SICK = 2, SECOND_MS = 1000, HEALTH_MS = 20000, MINUTE_MS = 60000, RECHECK_MS = 310000 };

/* What the steps of the host SICK find. */
static struct {
    struct finding preflight[STEP_FINDINGS_MAX];
    size_t preflight_count;
    struct finding health[2];
    size_t health_count;
    bool everywhere;
    bool is_silent; /* it publishes no list */
} host;

static void put_findings(struct world *w, size_t who, struct step_result *r)
{
    (void)w;
    bool is_sick = who == SICK || host.everywhere;

    if (r->kind == STEP_FIX || r->kind == STEP_PREFLIGHT || r->kind == STEP_RECHECK) {
        r->findings[r->finding_count++] = (struct finding){.level = FINDING_GREEN, .check = "root"};
        for (size_t i = 0; is_sick && i < host.preflight_count; i++)
            r->findings[r->finding_count++] = host.preflight[i];
    }
    for (size_t i = 0; is_sick && r->kind == STEP_HEALTH && i < host.health_count; i++)
        r->findings[r->finding_count++] = host.health[i];
}

static struct finding make_finding(enum finding_level level, const char *check)
{
    struct finding f = {.level = level, .next = "`sudo fix it`"};

    mem_copy_text(f.check, sizeof f.check, check);
    mem_copy_text(f.detail, sizeof f.detail, TEXTF("the %s is odd", check));
    return f;
}

static struct world *form_cluster(void)
{
    struct world *w = world_new(HOSTS, HOSTS);

    w->on_result = put_findings;
    w->peer[SICK].cfg.role = ROLE_WORKER;
    for (size_t i = 0; i < HOSTS; i++) {
        w->peer[i].cfg.health_ms = HEALTH_MS;
        world_start(w, i);
    }
    assert_true(world_run_ready(w, MINUTE_MS));
    return w;
}

/* Lets time pass, and then does what the agents do each second. */
static void run_for(struct world *w, uint64_t ms)
{
    struct conditions list;

    world_run(w, ms);
    for (size_t i = 0; i < HOSTS; i++) {
        if (!w->peer[i].node || (i == SICK && host.is_silent))
            continue;
        node_conditions(w->peer[i].node, &list);
        world_feed(w, i, &(struct node_event){.kind = EV_CONDITIONS, .conditions = &list});
    }
    world_run(w, SECOND_MS);
}

static json_t *ask_status(const struct world *w, size_t who)
{
    struct conditions list;
    json_t *status = report_status(w->peer[who].node, w->now_ms);

    node_conditions(w->peer[who].node, &list);
    json_auto_t *conditions = report_conditions(w->peer[who].node, &list, w->now_ms);
    report_put_conditions(status, conditions);
    return status;
}

/* The lines of `up` and `status`. */
static const char *print_notes(const struct world *w, size_t who)
{
    static char text[RECHECK_FINDINGS_MAX * CONDITION_CAUSE_BYTES];
    json_auto_t *status = ask_status(w, who);
    json_auto_t *members = report_members(w->peer[who].node, w->now_ms);
    json_auto_t *answer = assess_judge(status, members, true);
    const json_t *notes = json_object_get(answer, "notes");

    text[0] = '\0';
    for (size_t i = 0; i < json_array_size(notes); i++) {
        struct assess_note note = assess_describe(json_array_get(notes, i));

        text_append(text, sizeof text, "\n", "%s %s try %s", note.title, note.text,
                    jpath_text(json_array_get(notes, i), "next"));
    }
    return text;
}

static void assert_has(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("\"%s\" is not in \"%s\"", part, text);
}

static int reset_host(void **state)
{
    (void)state;
    memset(&host, 0, sizeof host);
    return 0;
}

static void test_every_preflight_warning_reaches_every_host_until_it_passes(void **state)
{
    (void)state;
    for (size_t i = 0; i < check_count; i++) {
        const char *name = check_table[i]->name;

        host.preflight[0] = make_finding(FINDING_WARN, name);
        host.preflight_count = 1;
        struct world *w = form_cluster();
        for (int round = 0; round < 2; round++) {
            run_for(w, round ? RECHECK_MS : 0);
            assert_has(print_notes(w, SICK), TEXTF("warning node3: the %s is odd [%s, for", name, name));
            assert_has(print_notes(w, SICK), "try `sudo fix it`");
            assert_has(print_notes(w, 0), TEXTF("warning node3: the %s is odd [%s, for", name, name));
            assert_has(print_notes(w, 0), "try on node3: `sudo fix it`");
        }
        host.preflight_count = 0;
        run_for(w, RECHECK_MS);
        assert_string_equal(print_notes(w, SICK), "");
        assert_string_equal(print_notes(w, 0), "");
        world_free(w);
    }
}

static void test_a_request_repeats_the_checks_at_once(void **state)
{
    (void)state;
    struct world *w = form_cluster();

    host.preflight[0] = make_finding(FINDING_RED, "node-name");
    host.preflight[1] = make_finding(FINDING_RED, "swap"); /* the health check's business */
    host.preflight_count = 2;
    world_feed(w, SICK, &(struct node_event){.kind = EV_RECHECK, .request = 1});
    run_for(w, 0);
    assert_int_equal(w->peer[SICK].replies, 1);
    assert_has(print_notes(w, 0), "error node3: the node-name is odd");
    assert_null(strstr(print_notes(w, 0), "swap"));
    world_free(w);
}

static void test_hosts_with_one_problem_share_a_line(void **state)
{
    (void)state;
    host.everywhere = true;
    host.preflight[host.preflight_count++] = make_finding(FINDING_WARN, "clock");
    struct world *w = form_cluster();

    run_for(w, 0);
    assert_has(print_notes(w, 0), "warning node1, node2, node3: the clock is odd");
    assert_has(print_notes(w, 0), "try on each: ");
    json_auto_t *status = ask_status(w, 0);
    assert_int_equal(json_array_size(json_object_get(status, "conditions")), HOSTS);
    assert_int_equal(json_array_size(json_object_get(status, "preflight_warnings")), 1);
    world_free(w);
}

static void test_too_many_warnings_are_not_dropped_silently(void **state)
{
    (void)state;
    while (host.preflight_count < check_count) {
        host.preflight[host.preflight_count] =
            make_finding(FINDING_WARN, check_table[host.preflight_count]->name);
        host.preflight_count++;
    }
    struct world *w = form_cluster();

    run_for(w, 0);
    assert_has(print_notes(w, 0), "more checks have warnings");
    world_free(w);
}

static void test_a_fault_does_not_end_a_warning(void **state)
{
    (void)state;
    struct world *w = form_cluster();

    host.health[0] = make_finding(FINDING_WARN, "loaded-images");
    host.health[1] = make_finding(FINDING_WARN, "node-settings");
    host.health_count = 2;
    run_for(w, MINUTE_MS);
    assert_has(print_notes(w, 0), "the loaded-images is odd");
    assert_has(print_notes(w, 0), "the node-settings is odd");
    host.health[0] = make_finding(FINDING_RED, "node");
    host.health_count = 1;
    run_for(w, MINUTE_MS);
    assert_ptr_equal(strstr(print_notes(w, 0), "error node3: the node is odd"), print_notes(w, 0));
    assert_has(print_notes(w, 0), "the loaded-images is odd");
    host.health_count = 0;
    run_for(w, MINUTE_MS);
    assert_string_equal(print_notes(w, 0), "");
    world_free(w);
}

static void test_a_member_without_a_list_and_a_lost_one(void **state)
{
    (void)state;
    struct world *w = form_cluster();

    host.is_silent = true;
    host.health[host.health_count++] = make_finding(FINDING_RED, "node");
    run_for(w, MINUTE_MS);
    assert_has(print_notes(w, 0), "error node3: the node is odd [unhealthy");
    host.everywhere = true;
    run_for(w, MINUTE_MS);
    json_auto_t *status = ask_status(w, 0);
    assert_int_equal(json_array_size(json_object_get(status, "conditions")), HOSTS);
    host.everywhere = false;
    world_stop(w, SICK);
    run_for(w, MINUTE_MS);
    assert_has(print_notes(w, 0), "[unreachable, for 1 min");
    assert_null(strstr(print_notes(w, 0), "odd"));
    world_free(w);
}

static void test_a_member_that_was_not_seen_since_the_start(void **state)
{
    (void)state;
    struct world *w = form_cluster();

    run_for(w, RECHECK_MS);
    world_stop(w, SICK);
    world_stop(w, 0);
    world_start(w, 0);
    run_for(w, MINUTE_MS);
    assert_has(print_notes(w, 0), "[unreachable, for 1 min");
    world_free(w);
}

static void test_a_cause_has_the_name_and_the_next_step_of_its_condition(void **state)
{
    (void)state;
    struct world *w = form_cluster();

    host.health[host.health_count++] = make_finding(FINDING_RED, "node");
    run_for(w, MINUTE_MS);
    json_auto_t *status = ask_status(w, 0);
    json_auto_t *members = report_members(w->peer[0].node, w->now_ms);
    json_auto_t *causes = assess_causes(status, members, false);
    assert_string_equal(jpath_text(json_array_get(causes, 0), "name"), "node");
    assert_string_equal(jpath_text(json_array_get(causes, 0), "next"), "on node3: `sudo fix it`");
    world_free(w);
}

static void expect_reason(const char *text, enum reason_kind reason, const char *expected)
{
    host.health_count = 0;
    struct world *w = form_cluster();

    host.health[host.health_count++] = make_finding(FINDING_RED, "node");
    host.health[0].reason = reason;
    mem_copy_text(host.health[0].detail, sizeof host.health[0].detail, text);
    run_for(w, MINUTE_MS);
    json_auto_t *status = ask_status(w, 0);
    assert_string_equal(jpath_text(status, "conditions.0.reason"), expected);
    assert_true(jpath_flag(status, "conditions.0.primary"));
    world_free(w);
}

static void test_a_text_gives_no_reason(void **state)
{
    (void)state;
    expect_reason("other words", REASON_NO_NODE, "no-node");
    expect_reason("the cluster has no Node", REASON_NONE, "");
}

/* The errors that node1 lists for a member with this note, while it reports "the same" for the cluster. */
static size_t count_errors_of_note(const char *note)
{
    struct world *w = form_cluster();
    const struct node *n = w->peer[0].node;
    struct conditions own = {.count = 0}, theirs;
    struct member_view m = {.id = *node_id(w->peer[SICK].node), .state = STATE_ALIVE};

    mem_copy_text(m.note, sizeof m.note, note);
    conditions_add(&own, probe_condition(PROBE_MASTERS_DOWN), "", "the same");
    size_t count = node_member_conditions(n, &m, &own, 0, &theirs)->count;
    world_free(w);
    return count;
}

static void test_a_message_makes_no_error_of_the_cluster_a_hosts_own(void **state)
{
    (void)state;
    assert_int_equal(count_errors_of_note("the same"), 0);
    assert_int_equal(count_errors_of_note("other words"), 0);
}

static void test_a_message_hides_no_error(void **state)
{
    (void)state;
    struct conditions list = {.count = 0};

    conditions_add(&list, HOST_CONDITION("a", CONDITION_HEALTH, SEVERITY_WARNING, REASON_NONE), "",
                   "the same");
    conditions_add(&list, HOST_CONDITION("a", CONDITION_PREFLIGHT, SEVERITY_ERROR, REASON_NONE), "",
                   "the same");
    conditions_add(&list, HOST_CONDITION("b", CONDITION_HEALTH, SEVERITY_ERROR, REASON_NONE), "", "the same");
    assert_int_equal(list.count, 3);
}

static void test_a_lost_master(void **state)
{
    (void)state;
    struct world *w = form_cluster();

    world_stop(w, peer_id_equal(&node_acting(w->peer[0].node)->id, node_id(w->peer[0].node)) ? 0 : 1);
    run_for(w, MINUTE_MS);
    json_auto_t *status = ask_status(w, SICK);
    assert_true(jpath_is(json_array_get(json_object_get(status, "conditions"), 0), "name", "masters-down"));
    world_free(w);
}

static void test_a_full_list_keeps_errors(void **state)
{
    (void)state;
    struct conditions list = {.count = 0};

    for (int i = 0; i <= CONDITIONS_MAX; i++)
        conditions_add(&list, HOST_CONDITION("a", CONDITION_AGENT, SEVERITY_WARNING, REASON_NONE), "", "%d",
                       i);
    conditions_add(&list, HOST_CONDITION("b", CONDITION_AGENT, SEVERITY_ERROR, REASON_NONE), "", "grave");
    assert_int_equal(list.count, CONDITIONS_MAX);
    assert_string_equal(list.item[CONDITIONS_MAX - 1].cause, "grave");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_every_preflight_warning_reaches_every_host_until_it_passes, reset_host),
        cmocka_unit_test_setup(test_a_request_repeats_the_checks_at_once, reset_host),
        cmocka_unit_test_setup(test_hosts_with_one_problem_share_a_line, reset_host),
        cmocka_unit_test_setup(test_too_many_warnings_are_not_dropped_silently, reset_host),
        cmocka_unit_test_setup(test_a_fault_does_not_end_a_warning, reset_host),
        cmocka_unit_test_setup(test_a_member_without_a_list_and_a_lost_one, reset_host),
        cmocka_unit_test_setup(test_a_member_that_was_not_seen_since_the_start, reset_host),
        cmocka_unit_test_setup(test_a_cause_has_the_name_and_the_next_step_of_its_condition, reset_host),
        cmocka_unit_test_setup(test_a_lost_master, reset_host),
        cmocka_unit_test_setup(test_a_text_gives_no_reason, reset_host),
        cmocka_unit_test_setup(test_a_message_makes_no_error_of_the_cluster_a_hosts_own, reset_host),
        cmocka_unit_test_setup(test_a_message_hides_no_error, reset_host),
        cmocka_unit_test(test_a_full_list_keeps_errors),
    };

    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
