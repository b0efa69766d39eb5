/* The requests of a drain and of its undo. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "peer/base/text.h"
#include "peer/executor/apps/drain/drain.h"
#include "peer/executor/apps/storage/hanging.h"
#include "peer/executor/cluster/power/power.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/objects.h"
#include "tests/unit/temp_root.h"

#define TAINTED  "taints: [{key: node.kubernetes.io/unschedulable}]"
#define EVICTION "POST /api/v1/namespaces/shop/pods/db/eviction"
#define DELETION "DELETE /api/v1/namespaces/shop/pods/db {\"preconditions\":{\"uid\":\"u\"}}"
#define UNCORDON "\"unschedulable\":null"
#define IS_READY "status: 'True'"
#define RESPONDS "127.0.0.1"
#define WEB_POD                                                                                              \
    "{metadata: {name: %s, namespace: shop, uid: %s, ownerReferences: [{apiVersion: apps/v1, kind: "         \
    "ReplicaSet, "                                                                                           \
    "name: web, controller: true}]}, spec: {nodeName: %s}, status: {conditions: [{type: Ready, status: "     \
    "'True'}]}}"
#define ENDS_MS  60000
#define STUCK_MS 1500

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct err err;
static json_t *objects; /* by the last segment of their path */
static bool renews_leases;
static const char *node3_dies_at; /* a part of a request's path */
static const char *node3_death;   /* its Ready condition from then on */

static json_t *items_of(const char *resource)
{
    return json_object_get(json_object_get(objects, resource), "items");
}

/* No port answers for a Node without an address. */
static void put_other_node(const char *ready, const char *address)
{
    json_t *node =
        object_of("{metadata: {name: node3}, status: {addresses: [{type: InternalIP, address: '%s'}], "
                  "conditions: [{type: Ready, %s}]}}",
                  address, ready);

    json_object_set(objects, "node3", node);
    json_array_set(items_of("nodes"), 0, node);
}

static void serve_request(const struct web_request *r, struct web_answer *out)
{
    const char *name = strrchr(TEXTF("%.*s", (int)strcspn(r->path, "?"), r->path), '/') + 1;
    const json_t *budget = json_array_get(items_of("poddisruptionbudgets"), 0);

    out->status = WEB_OK;
    if (node3_dies_at && strstr(r->path, node3_dies_at))
        put_other_node(node3_death, "");
    if (strcmp(name, "leases") == 0) {
        out->body = json_dumps(
            object_of("items: [{metadata: {name: node3}, spec: {leaseDurationSeconds: 2, renewTime: '%ju'}}]",
                      renews_leases ? (uintmax_t)clock_ms() : 0),
            0);
    } else if (strcmp(r->method, "GET") == 0) {
        out->body = json_dumps(json_object_get(objects, name), 0);
        out->status = out->body ? WEB_OK : WEB_NOT_FOUND;
    } else if (strcmp(name, "eviction") == 0 && budget &&
               !jpath_number(budget, "status.disruptionsAllowed")) {
        out->status = WEB_TOO_MANY;
    } else if (strstr(r->path, "/pods/")) {
        json_array_clear(items_of("pods"));
    }
}

static void put_node(const char *annotations, const char *spec)
{
    json_object_set(objects, "node2",
                    object_of("{metadata: {name: node2, annotations: {%s}}, spec: {%s}}", annotations, spec));
}

static void add_pod(const char *metadata)
{
    json_array_append(
        items_of("pods"),
        object_of("{metadata: {name: db, namespace: shop, uid: u, %s}, spec: {nodeName: node2}}", metadata));
}

/* Its other pods are starting on another Node. */
static void put_budget(int pods)
{
    for (int i = 1; i < pods; i++)
        json_array_append(items_of("pods"),
                          object_of("{metadata: {namespace: shop}, spec: {nodeName: node3}}"));
    json_object_set(objects, "poddisruptionbudgets",
                    object_of("items: [{metadata: {name: keep, namespace: shop}, spec: {selector: {}}, "
                              "status: {desiredHealthy: 1, expectedPods: %d}}]",
                              pods));
}

static int setup(void **state)
{
    renews_leases = false;
    node3_dies_at = NULL;
    open_root();
    fake_api_open();
    fake_api_handler = serve_request;
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    snprintf(cfg.tools[TOOL_KUBEADM], sizeof cfg.tools[0], "%s/none", root);
    objects = object_of("{nodes: {items: [{}, {}]}, pods: {items: []}, jobs: {items: []}, kube-proxy: {}, "
                        "persistentvolumes: {items: []}, poddisruptionbudgets: {items: []}}");
    put_node("", TAINTED);
    put_other_node(IS_READY, RESPONDS);
    add_pod("ownerReferences: [{kind: StatefulSet, controller: true}]");
    return 0;
}

static int teardown(void **state)
{
    return objects_free(state) | remove_root(state);
}

static struct exec_ctx *begin_step(uint32_t ms)
{
    put_file("/calls", "", 0600);
    ctx = (struct exec_ctx){.cfg = &cfg, .step_id = 1, .deadline_ms = clock_ms() + ms};
    return &ctx;
}

static int run_step(step_function *function, bool force, uint32_t ms)
{
    const struct step step = {.node_name = "node2", .kubernetes_version = "v1.21.2", .force = force};

    return function(begin_step(ms), &step, NULL, &err);
}

static const char *find_call(const char *text)
{
    return strstr(get_file("/calls"), text);
}

static void test_pods_go_when_all_hosts_learn_of_it(void **state)
{
    static const char *const order[] = {"\"kpeer-upgrade\":\"v1.21.2\"",
                                        "\"kpeer-cordoned\":\"true\"",
                                        "\"unschedulable\":true",
                                        "GET /api/v1/nodes/node2",
                                        "/kube-proxy",
                                        EVICTION,
                                        NULL};

    assert_int_equal(run_step(upgrade_open, false, ENDS_MS), 0);
    const char *at = get_file("/calls");
    for (size_t i = 0; at && order[i]; i++)
        at = strstr(at, order[i]);
    assert_non_null(at);
}

static void test_pods_stay_while_a_proxy_is_missing(void **state)
{
    json_object_set(objects, "kube-proxy", object_of("status: {desiredNumberScheduled: 2}"));
    assert_int_not_equal(run_step(upgrade_open, false, STUCK_MS), 0);
    assert_null(find_call(EVICTION));
    assert_non_null(strstr(err.text, "kube-proxy does not run on all hosts"));
    assert_non_null(strstr(err.hint, "get pods -A"));
    json_object_del(objects, "kube-proxy"); /* a cluster may have none */
    assert_int_equal(run_step(upgrade_open, false, ENDS_MS), 0);
    assert_non_null(find_call(EVICTION));
}

static void test_pods_stay_while_no_controller_manager_works(void **state)
{
    put_node("", "");
    assert_int_equal(run_step(upgrade_open, false, STUCK_MS), KPEER_ETIMEOUT);
    assert_null(find_call(EVICTION));
    assert_non_null(strstr(err.text, "the controller manager does not respond"));
}

static void add_replica(const char *name, const char *node)
{
    json_array_append(items_of("pods"), object_of(WEB_POD, name, name, node));
}

/* Kubernetes counts both replicas as healthy, so the API server allows an eviction. */
static void put_pair(void)
{
    json_array_clear(items_of("pods"));
    add_replica("db", "node2");
    add_replica("twin", "node3");
    json_object_set(
        objects, "poddisruptionbudgets",
        object_of("items: [{metadata: {name: keep, namespace: shop}, spec: {selector: {}}, status: "
                  "{desiredHealthy: 1, expectedPods: 2, currentHealthy: 2, disruptionsAllowed: 1}}]"));
}

static const char *const deaths[] = {"status: Unknown", "status: 'False'", IS_READY};

static void test_the_check_counts_no_pod_of_a_host_that_is_down(void **state)
{
    static struct step_result result;

    put_pair();
    for (size_t i = 0; i <= COUNT_OF(deaths); i++) {
        if (i < COUNT_OF(deaths))
            put_other_node(deaths[i], "");
        else
            json_array_set(items_of("nodes"), 0, object_of("{}")); /* the Node was deleted */
        assert_int_equal(drain_check(begin_step(ENDS_MS), "node2", false, &result, &err), KPEER_EREFUSED);
        assert_non_null(strstr(err.text, "its pod twin is on a host that is down (node3)"));
        step_result_fini(&result);
        assert_int_not_equal(power_drain(begin_step(STUCK_MS), "node2", false, &err), 0);
        assert_null(find_call(EVICTION));
    }
    assert_int_equal(power_drain(begin_step(ENDS_MS), "node2", true, &err), 0);
    assert_non_null(find_call(EVICTION));
}

/* The record is written after the last check of the whole Node. */
static void test_a_host_that_dies_during_the_drain_stops_the_eviction(void **state)
{
    put_pair();
    node3_dies_at = "kpeer-displaced";
    for (size_t i = 0; i < COUNT_OF(deaths); i++) {
        put_other_node(IS_READY, RESPONDS);
        node3_death = deaths[i];
        assert_int_not_equal(power_drain(begin_step(2 * STUCK_MS), "node2", false, &err), 0);
        assert_non_null(find_call(node3_dies_at));
        assert_null(find_call(EVICTION));
        assert_non_null(strstr(err.text, "cannot evict pod shop/db"));
    }
}

static void test_a_dead_host_delays_no_drain_that_a_live_replica_covers(void **state)
{
    put_pair();
    put_other_node(IS_READY, "");
    json_array_append(items_of("nodes"),
                      object_of("{metadata: {name: node4}, status: {conditions: [{type: Ready, " IS_READY
                                "}], "
                                "addresses: [{type: InternalIP, address: " RESPONDS "}]}}"));
    add_replica("third", "node4");
    assert_int_equal(power_drain(begin_step(ENDS_MS), "node2", false, &err), 0);
    assert_non_null(find_call(EVICTION));
}

static void test_a_host_that_is_alive_delays_no_drain(void **state)
{
    put_pair();
    assert_int_equal(power_drain(begin_step(ENDS_MS), "node2", false, &err), 0);
    assert_non_null(find_call(EVICTION));

    put_pair();
    put_other_node(IS_READY, ""); /* behind a firewall */
    renews_leases = true;
    assert_int_equal(power_drain(begin_step(ENDS_MS), "node2", false, &err), 0);
    assert_non_null(find_call(EVICTION));
}

/* Kubernetes reports its Node as Ready for about 50 s. */
static void test_the_removal_of_a_dead_host_does_not_wait_for_its_pods(void **state)
{
    const struct step step = {.node_name = "node3"};

    json_array_clear(items_of("pods"));
    json_array_append(
        items_of("pods"),
        object_of("{metadata: {name: db, namespace: shop, uid: u, deletionGracePeriodSeconds: 30, "
                  "deletionTimestamp: '2027-01-01T00:00:00Z'}, spec: {nodeName: node3}}"));
    put_other_node(IS_READY, "");
    assert_int_equal(drain_for_removal(begin_step(ENDS_MS), &step, NULL, &err), 0);

    put_other_node(IS_READY, RESPONDS);
    assert_int_not_equal(drain_for_removal(begin_step(STUCK_MS), &step, NULL, &err), 0);
    assert_non_null(strstr(err.text, "pod shop/db is still stopping"));
}

static void test_a_replica_on_a_dead_host_does_not_end_the_wait_after_a_drain(void **state)
{
    json_object_set(objects, "kpeer-displaced",
                    object_of("data: {node: node2, ready: '{\"shop/replicasets/web\": 1}'}"));
    json_object_set(objects, "web", object_of("{spec: {replicas: 2}, status: {readyReplicas: 1}}"));
    put_other_node("status: Unknown", "");
    add_replica("twin", "node3");
    assert_int_equal(run_step(upgrade_close, false, STUCK_MS), KPEER_ETIMEOUT);
    add_replica("new", "node2");
    assert_int_equal(run_step(upgrade_close, false, ENDS_MS), 0);
}

/* Another host has died since the drain. */
static void test_a_daemon_set_needs_only_its_pod_on_this_host(void **state)
{
    json_t *record = object_of("data: {node: node2, ready: '{\"shop/daemonsets/logs\": 3}'}");

    json_object_set(objects, "kpeer-displaced", record);
    json_object_set(objects, "logs",
                    object_of("{kind: DaemonSet, status: {desiredNumberScheduled: 3, numberReady: 2}}"));
    json_array_clear(items_of("pods"));
    add_pod("ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: logs, controller: true}]");
    assert_int_not_equal(run_step(upgrade_close, false, STUCK_MS), 0);
    assert_non_null(strstr(err.text, "shop/daemonsets/logs"));
    json_object_set(json_array_get(items_of("pods"), 0), "status",
                    object_of("conditions: [{type: Ready, status: 'True'}]"));
    assert_int_equal(run_step(upgrade_close, false, ENDS_MS), 0);
}

static void test_force_bypasses_only_an_impossible_budget(void **state)
{
    put_budget(2);
    assert_int_equal(power_drain(begin_step(STUCK_MS), "node2", true, &err), KPEER_EIO);
    assert_non_null(strstr(err.text, "cannot evict pod shop/db: the PodDisruptionBudget keep"));
    assert_null(find_call(DELETION));
    put_budget(1);
    assert_int_equal(power_drain(begin_step(STUCK_MS), "node2", false, &err), KPEER_EIO);
    assert_null(find_call("/pods/db"));
    assert_int_equal(power_drain(begin_step(ENDS_MS), "node2", true, &err), 0);
    assert_non_null(find_call(DELETION));
}

/* `metadata` says whether it is stopping. */
static void put_hanging_pod(const char *metadata)
{
    json_array_set(
        items_of("pods"), 0,
        object_of("{metadata: {name: db, namespace: shop, uid: u, ownerReferences: [{apiVersion: "
                  "apps/v1, kind: StatefulSet, name: db, controller: true}], %s}, spec: {nodeName: "
                  "node2}, status: {conditions: [{type: Ready, status: 'True'}, {type: %s, status: "
                  "'True', message: the NFS server nas does not respond}]}}",
                  metadata, HANGING_CONDITION));
}

static void test_only_force_passes_a_pod_that_hangs(void **state)
{
    static const char reason[] = "pod shop/db cannot stop cleanly: the NFS server nas does not respond";
    static struct step_result result;

    put_hanging_pod("");
    assert_int_equal(drain_check(begin_step(ENDS_MS), "node2", false, &result, &err), KPEER_EREFUSED);
    assert_string_equal(err.text, reason);
    assert_non_null(strstr(err.hint, "--force"));
    step_result_fini(&result);
    assert_int_equal(power_drain(begin_step(ENDS_MS), "node2", true, &err), 0);
    assert_non_null(find_call(EVICTION));
    assert_null(find_call("shop/statefulsets/db")); /* its replacement is not awaited */

    add_pod("");
    put_hanging_pod("deletionTimestamp: '2099-01-01T00:00:00Z'");
    assert_int_equal(power_drain(begin_step(STUCK_MS), "node2", true, &err), KPEER_EIO);
    assert_non_null(strstr(err.text, reason));
    put_hanging_pod("deletionTimestamp: '2020-01-01T00:00:00Z'");
    assert_int_equal(power_drain(begin_step(STUCK_MS), "node2", false, &err), KPEER_EIO);
    assert_int_equal(power_drain(begin_step(ENDS_MS), "node2", true, &err), 0);
}

static void test_the_check_names_blockers_first_and_is_bounded(void **state)
{
    static struct step_result result;

    put_budget(50); /* 41 notes, and one that the first pod is down */
    for (int i = 0; i < 40; i++)
        add_pod("");
    for (int force = 0; force < 2; force++) {
        assert_int_equal(drain_check(begin_step(ENDS_MS), "node2", force, &result, &err),
                         force ? 0 : KPEER_EREFUSED);
        assert_memory_equal(result.blob, "pod shop/db has no controller", 29);
        assert_string_equal(strrchr((char *)result.blob, '\n'), "\nand 52 more");
        assert_in_range(result.blob_bytes, 1400, 1500);
        assert_null(find_call("PATCH"));
        step_result_fini(&result);
    }
    json_array_remove(items_of("nodes"), 0);
    assert_int_equal(drain_check(begin_step(ENDS_MS), "node2", false, &result, &err), 0);
    assert_int_equal(power_drain(&ctx, "node2", false, &err), 0);
    assert_null(find_call("PATCH"));
}

static void test_undo_removes_only_kpeers_cordon_and_does_not_wait(void **state)
{
    json_object_set(objects, "kpeer-displaced",
                    object_of("data: {node: node2, ready: '{\"shop/replicasets/web\": 2}'}"));
    json_object_set(objects, "web", object_of("spec: {replicas: 2}"));
    put_node("kpeer-cordoned: 'true'", "unschedulable: true");
    assert_int_equal(run_step(upgrade_close, false, STUCK_MS), KPEER_ETIMEOUT);
    assert_int_equal(run_step(upgrade_close, true, ENDS_MS), 0);
    assert_non_null(find_call(UNCORDON));
    put_node("kpeer/reboot: boot", "unschedulable: true");
    assert_int_equal(power_release(begin_step(ENDS_MS), "node2", &err), 0);
    assert_non_null(find_call(UNCORDON));

    put_node("", "unschedulable: true, " TAINTED);
    assert_int_equal(run_step(upgrade_close, false, ENDS_MS), 0);
    assert_int_equal(power_drain(&ctx, "node2", false, &err), 0);
    assert_int_equal(power_release(&ctx, "node2", &err), 0);
    assert_null(find_call("unschedulable"));

    json_object_del(objects, "node2");
    assert_int_equal(run_step(upgrade_close, true, ENDS_MS), 0);
    assert_int_equal(power_release(&ctx, "node2", &err), 0);
    assert_null(find_call("PATCH"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_pods_go_when_all_hosts_learn_of_it, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pods_stay_while_a_proxy_is_missing, setup, teardown),
        cmocka_unit_test_setup_teardown(test_only_force_passes_a_pod_that_hangs, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pods_stay_while_no_controller_manager_works, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_check_counts_no_pod_of_a_host_that_is_down, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_host_that_dies_during_the_drain_stops_the_eviction, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_dead_host_delays_no_drain_that_a_live_replica_covers, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_host_that_is_alive_delays_no_drain, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_removal_of_a_dead_host_does_not_wait_for_its_pods, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_replica_on_a_dead_host_does_not_end_the_wait_after_a_drain,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_daemon_set_needs_only_its_pod_on_this_host, setup, teardown),
        cmocka_unit_test_setup_teardown(test_force_bypasses_only_an_impossible_budget, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_check_names_blockers_first_and_is_bounded, setup, teardown),
        cmocka_unit_test_setup_teardown(test_undo_removes_only_kpeers_cordon_and_does_not_wait, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
