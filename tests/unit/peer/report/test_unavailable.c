/* From the PersistentVolumes to the claims that `kpeer status` calls lost. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "peer/base/text.h"
#include "peer/executor/apps/storage/unavailable.h"
#include "peer/executor/kube/api/api.h"
#include "peer/report/unavailable.h"
#include "tests/unit/objects.h"

#define WRAP(name) __typeof__(name) fake_##name __asm__("__wrap_" #name)
#define PRESENT    "u1 Delete"
#define MISSING    "u1 Delete missing"

static struct apps_node served = {.host.name = "up"};
static struct apps_look look;
static struct conditions conditions;

WRAP(api_read_as_admin);
json_t *fake_api_read_as_admin(const struct exec_ctx *ctx, const char *path)
{
    return strstr(path, "unmanaged")
               ? json_incref(object_of("{status: {conditions: [{type: Ready, status: 'True'}]}}"))
               : NULL;
}

static int clear_volumes(void **state)
{
    look = (struct apps_look){.node = &served, .nodes = 1, .items = object_of("[]")};
    return 0;
}

static json_t *add_volume(const char *host, const char *claim, const char *stamp)
{
    json_t *volume = object_of(
        "{kind: PersistentVolume, metadata: {name: local-%012zx, labels: {kpeer/host: %s}, annotations: "
        "{pv.kubernetes.io/provisioned-by: kpeer, kpeer/recorded: '%s'}}, spec: "
        "{persistentVolumeReclaimPolicy: "
        "Delete, claimRef: {namespace: shop, name: %s, uid: u1}}, status: {phase: Bound}}",
        json_array_size(look.items), host, stamp, claim);

    json_array_append(look.items, volume);
    return volume;
}

/* Returns the condition's cause; empty if there is none. */
static const char *judge_volumes(const char *members)
{
    json_auto_t *listed = unavailable_list(&look);
    json_auto_t *entries =
        unavailable_report(listed, object_of("[{name: up, state: alive, cluster: c}, %s]", members),
                           object_of("{claims: [{claim: shop/db, made: then, age_s: 125}]}"));

    assert_true(json_dumpb(listed, NULL, 0, JSON_COMPACT) <= STEP_CLAIMS_BYTES / 3);
    conditions.count = 0;
    unavailable_add_condition(entries, &conditions);
    return conditions.count ? conditions.item[0].cause : "";
}

static void test_claims_are_lost_once_their_host_is_no_member(void **state)
{
    add_volume("up", "web", PRESENT);
    add_volume("dead", "db", PRESENT);
    add_volume("dead", "cache", PRESENT);
    assert_string_equal(judge_volumes("{name: dead, state: failed, cluster: c}"), "");
    assert_string_equal(judge_volumes("{name: dead, state: failed, cluster: c}, {name: dead, state: alive}"),
                        "");
    assert_string_equal(
        judge_volumes("{name: dead, state: left, cluster: c}"),
        "2 claims have no data, because dead is no longer a member: shop/cache (no known backup), "
        "shop/db (backed up 2 min 5 s ago)");
    assert_int_equal(conditions.item[0].severity, SEVERITY_ERROR);
    assert_non_null(strstr(conditions.item[0].next, "`sudo kpeer volumes restore --missing`"));
}

static void test_a_wiped_host_lacks_its_claims(void **state)
{
    add_volume("up", "web", PRESENT);
    add_volume("up", "cache", MISSING);
    assert_string_equal(judge_volumes("{name: up, state: failed, cluster: c}"),
                        "1 claim has no data, because it is missing on up: shop/cache (no known backup)");
    assert_non_null(strstr(conditions.item[0].next, "and apply it again"));
}

static void test_other_volumes_are_no_fault(void **state)
{
    json_t *released = add_volume("dead", "deleted", PRESENT);
    json_t *ephemeral = add_volume("dead", "scratch", PRESENT);

    json_object_set_new(json_object_get(released, "status"), "phase", json_string("Released"));
    json_object_set_new(jpath_at(ephemeral, "metadata.annotations"), "kpeer/claim", json_string("ephemeral"));
    add_volume("unmanaged", "db", PRESENT);
    assert_string_equal(judge_volumes(""), "");
    assert_true(look.again);
}

static void test_claims_whose_names_do_not_fit_are_counted(void **state)
{
    for (int i = 0; i < 1000; i++)
        add_volume(TEXTF("h%062d", i % 16), TEXTF("c%d", i), PRESENT);
    const char *cause = judge_volumes("");

    assert_non_null(text_after(cause, "1000 claims have no data"));
    assert_string_equal(strrchr(cause, ' '), " more");
    assert_non_null(strstr(conditions.item[0].next, "restore --missing"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, clear_volumes, objects_free)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_claims_are_lost_once_their_host_is_no_member),
        TEST(test_a_wiped_host_lacks_its_claims),
        TEST(test_other_volumes_are_no_fault),
        TEST(test_claims_whose_names_do_not_fit_are_counted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
