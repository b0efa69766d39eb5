/* When a restore lets a master run pods. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peer/base/text.h"
#include "peer/executor/backup/move/restore_nodes.h"
#include "peer/executor/cluster/controlplane/role.h"
#include "peer/executor/kube/parse.h"
#include "tests/unit/objects.h"

#define WRAP(name) __typeof__(name) fake_##name __asm__("__wrap_" #name)
#define READY      "status: {conditions: [{type: Ready, status: 'True'}]}"
#define TAINTED    "spec: {taints: [{key: " ROLE_LABEL ", effect: NoSchedule}]}, " READY

static const struct migration without_worker = {.lost = {"worker"}, .lost_count = 1};
static char untainted[ERR_TEXT_BYTES];

WRAP(role_untaint);
int fake_role_untaint(struct exec_ctx *ctx, const char *name, struct err *err)
{
    text_append(untainted, sizeof untainted, " ", "%s", name);
    return 0;
}

/* Returns the hosts that lose their taint if the claims go to "master". */
static const char *restore_on_master(const struct migration *m, const char *settings, const char *other_nodes)
{
    const struct selection s = {
        .nodes = object_of("[{metadata: {name: master, annotations: {kpeer/settings: '%s'}}, " TAINTED "}, "
                           "{metadata: {name: worker}, " READY "}, %s]",
                           settings, other_nodes),
        .notes = object_of("[]")};

    untainted[0] = '\0';
    restore_nodes_adjust(m, s.nodes);
    assert_int_equal(parse_has_condition(json_array_get(s.nodes, 1), "Ready", "True"), m->lost_count == 0);
    restore_nodes_choose(&s, "master");
    assert_int_equal(restore_nodes_untaint(NULL, s.nodes, NULL), 0);
    assert_int_equal(json_array_size(s.notes), untainted[0] != '\0');
    assert_int_equal(role_has_taint(json_array_get(s.nodes, 0)), untainted[0] == '\0');
    return untainted;
}

static void test_only_the_chosen_master_replaces_the_last_worker(void **state)
{
    assert_string_equal(restore_on_master(&without_worker, "", "{metadata: {name: second}, " TAINTED "}"),
                        "master");
}

static void test_a_master_keeps_its_taint_beside_a_ready_worker(void **state)
{
    assert_string_equal(restore_on_master(&(struct migration){.id = 1}, "", ""), "");
    assert_string_equal(restore_on_master(&without_worker, "", "{metadata: {name: other}, " READY "}"), "");
}

static void test_a_master_keeps_the_taint_of_its_settings(void **state)
{
    assert_string_equal(restore_on_master(&without_worker, "{\"pods\":false}", ""), "");
}

#define TEST(name) cmocka_unit_test_teardown(name, objects_free)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_only_the_chosen_master_replaces_the_last_worker),
        TEST(test_a_master_keeps_its_taint_beside_a_ready_worker),
        TEST(test_a_master_keeps_the_taint_of_its_settings),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
