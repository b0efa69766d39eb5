/* CoreDNS on each host: the DaemonSet, the routing of kube-dns, and the warning in clusters without them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peer/executor/host/network/dns.h"
#include "tests/unit/objects.h"

#define NODE(name, version, ready)                                                                           \
    "{metadata: {name: " name "}, status: {nodeInfo: {kubeletVersion: " version                              \
    "}, conditions: [{type: Ready, status: '" ready "'}]}},"
#define PAIR(version, ready) NODE("a", version, "True") NODE("b", version, ready)
#define ON_A                 "{nodeName: a},"
#define ON_B                 "{nodeName: b},"
#define ON_C                 "{nodeName: c},"

static json_t *endpoints_of(const char *addresses)
{
    return object_of("subsets: [{addresses: [%s], notReadyAddresses: [" ON_B "]}]", addresses);
}

/* `alive`: the agents on a, or on a and b, respond. */
static enum dns_routing routing_of(const char *nodes, const char *addresses, size_t alive)
{
    static struct apps_node hosts[] = {{.host.name = "a"}, {.host.name = "b"}};

    return dns_choose_routing(
        &(struct apps_look){.node = hosts, .nodes = alive, .items = object_of("[%s]", nodes)},
        endpoints_of(addresses));
}

static void test_no_host_is_restricted_to_a_pod_that_it_lacks(void **state)
{
    assert_int_equal(routing_of(PAIR("v1.33.4", "True"), ON_A ON_B, 2), DNS_ONLY_OWN_HOST);
    assert_int_equal(routing_of(PAIR("v1.33.4", "True"), ON_A, 2), DNS_ANY_HOST);
    assert_int_equal(routing_of(PAIR("v1.33.4", "True"), ON_A, 1), DNS_ANY_HOST);
    assert_int_equal(routing_of(PAIR("v1.33.4", "False"), ON_A, 1), DNS_ANY_HOST);
    assert_int_equal(routing_of(PAIR("v1.33.4", "Unknown"), ON_A, 2), DNS_ANY_HOST);
    assert_int_equal(routing_of(PAIR("v1.33.4", "Unknown"), ON_A, 1), DNS_ONLY_OWN_HOST);
}

static void test_the_oldest_node_decides_the_field(void **state)
{
    assert_int_equal(routing_of(PAIR("v1.21.9", "True"), ON_A ON_B, 2), DNS_ANY_HOST);
    assert_int_equal(routing_of(PAIR("v1.22.0", "True"), ON_A ON_B, 2), DNS_ONLY_OWN_HOST);
    assert_int_equal(routing_of(PAIR("v1.34.0", "True"), ON_A, 2), DNS_PREFER_OWN_HOST);
    assert_int_equal(routing_of(NODE("a", "v1.34.3", "True") NODE("b", "v1.33.4", "True"), ON_A ON_B, 2),
                     DNS_ONLY_OWN_HOST);
}

static void assert_patch(const char *owned, const char *spec, enum dns_routing routing, const char *expected)
{
    json_auto_t *patch = dns_routing_patch(
        object_of("{metadata: {annotations: {kpeer/routing: '%s'}}, spec: {%s}}", owned, spec), routing);

    assert_true(expected ? json_equal(json_object_get(patch, "spec"), object_of("{%s}", expected)) : !patch);
}

static void test_only_kpeers_own_routing_is_changed(void **state)
{
    static const char policy[] = "internalTrafficPolicy", local[] = "internalTrafficPolicy: Local";

    assert_patch("", "internalTrafficPolicy: Cluster", DNS_ONLY_OWN_HOST, local);
    assert_patch("", "internalTrafficPolicy: Cluster", DNS_ANY_HOST, NULL);
    assert_patch(policy, local, DNS_ONLY_OWN_HOST, NULL);
    assert_patch(policy, local, DNS_ANY_HOST, "internalTrafficPolicy: null");
    assert_patch(policy, local, DNS_PREFER_OWN_HOST,
                 "internalTrafficPolicy: null, trafficDistribution: PreferSameNode");
    assert_patch("", local, DNS_ANY_HOST, NULL);
    assert_patch("", local, DNS_PREFER_OWN_HOST, NULL);
    assert_patch("trafficDistribution", "trafficDistribution: PreferClose", DNS_PREFER_OWN_HOST, NULL);
    assert_null(dns_routing_patch(NULL, DNS_ONLY_OWN_HOST));
}

static json_t *daemonset_of(int replicas, const char *pod)
{
    return dns_daemonset(object_of("{metadata: {uid: u, generation: 7}, spec: {replicas: %d, template: "
                                   "{metadata: {labels: {k8s-app: kube-dns}}, spec: {%s}}}}",
                                   replicas, pod));
}

static void test_the_daemonset_follows_the_deployment(void **state)
{
    json_auto_t *set = daemonset_of(2, "volumes: [{name: zones}], tolerations: [{key: CriticalAddonsOnly}]");

    assert_true(
        json_equal(jpath_at(set, "spec.template"),
                   object_of("{metadata: {labels: {k8s-app: kube-dns, app: coredns-local}}, "
                             "spec: {volumes: [{name: zones}], tolerations: [{operator: Exists}]}}")));
    assert_string_equal(apps_annotation(set, "kpeer/copy-of"), "u/7");
    assert_null(dns_daemonset(NULL));
    assert_null(daemonset_of(0, ""));
    assert_null(daemonset_of(2, "hostNetwork: true"));
    assert_null(daemonset_of(2, "volumes: [{persistentVolumeClaim: {}}]"));
    assert_null(daemonset_of(
        2, "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{}]}}"));
}

static bool is_rolled_out(int observed, int pods, int updated, int available)
{
    return dns_is_rolled_out(
        object_of("{metadata: {generation: 2}, status: {observedGeneration: %d, replicas: %d, "
                  "updatedReplicas: %d, availableReplicas: %d}}",
                  observed, pods, updated, available));
}

static void test_a_change_that_does_not_work_is_not_copied(void **state)
{
    assert_true(is_rolled_out(2, 2, 2, 1));
    assert_false(is_rolled_out(1, 2, 2, 2));
    assert_false(is_rolled_out(2, 3, 2, 1));
    assert_false(is_rolled_out(2, 1, 1, 0));
}

static void test_the_last_host_keeps_its_copy_until_it_has_an_original(void **state)
{
    const json_t *one = json_object_get(object_of("nodes: [" NODE("a", "v1.33.4", "True") "]"), "nodes");
    const json_t *two = json_object_get(object_of("nodes: [" PAIR("v1.33.4", "True") "]"), "nodes");
    const json_t *daemonset = object_of("kind: DaemonSet");
    const json_t *only_copy = endpoints_of("{nodeName: a, targetRef: {name: coredns-local-x}}, "
                                           "{nodeName: c, targetRef: {name: coredns-6fb-y}}");
    const json_t *original = endpoints_of("{nodeName: a, targetRef: {name: coredns-6fb-z}}");

    assert_true(dns_needs_copies(one, daemonset, only_copy));
    assert_false(dns_needs_copies(one, daemonset, original));
    assert_false(dns_needs_copies(one, NULL, NULL));
    assert_true(dns_needs_copies(two, NULL, original));
}

static void test_a_new_cluster_gets_its_copies_later(void **state)
{
    const json_t *deployment = object_of("{metadata: {creationTimestamp: '2027-01-01T00:00:00Z'}}");
    const int64_t created_s = 1798761600;

    assert_true(dns_is_new(deployment, created_s + 29));
    assert_false(dns_is_new(deployment, created_s + 30));
    assert_false(dns_is_new(deployment, created_s - 3600)); /* the clock was set back */
}

#define WORKER(name) "{metadata: {name: " name "}},"
#define MASTER(name) "{metadata: {name: " name ", labels: {node-role.kubernetes.io/control-plane: ''}}},"

static bool is_warned(const char *nodes, const char *addresses)
{
    return dns_depends_on_one_host(object_of("[%s]", nodes), endpoints_of(addresses));
}

static void test_the_warning(void **state)
{
    assert_false(is_warned(MASTER("a"), ON_A));
    assert_true(is_warned(MASTER("a") WORKER("b") WORKER("c"), ON_A ON_A));
    assert_true(is_warned(MASTER("a") WORKER("b") WORKER("c"), ON_B ON_B));
    assert_true(is_warned(MASTER("a") WORKER("b") WORKER("c"), ON_A ON_B));
    assert_false(is_warned(MASTER("a") WORKER("b") WORKER("c"), ON_B ON_C));
    assert_false(is_warned(MASTER("a") MASTER("b") MASTER("c"), ON_A ON_B));
    assert_false(is_warned(MASTER("a") WORKER("b"), ""));
}

static void test_which_budgets_a_daemonset_breaks(void **state)
{
#define BUDGET(limit, more)                                                                                  \
    object_of("{metadata: {namespace: kube-system}, spec: {%s, selector: {matchLabels: {k8s-app: "           \
              "kube-dns}, %s}}}",                                                                            \
              limit, more)
    json_auto_t *copy = dns_daemonset(
        object_of("spec: {replicas: 2, template: {metadata: {labels: {k8s-app: kube-dns}}, spec: {}}}"));

    assert_true(dns_breaks_budget(copy, BUDGET("maxUnavailable: 1", "")));
    assert_true(dns_breaks_budget(copy, BUDGET("minAvailable: 50%", "")));
    assert_false(dns_breaks_budget(copy, BUDGET("minAvailable: 1", "")));
    assert_false(dns_breaks_budget(
        copy, BUDGET("maxUnavailable: 1",
                     "matchExpressions: [{key: app, operator: NotIn, values: [coredns-local]}]")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_which_budgets_a_daemonset_breaks, objects_free),
        cmocka_unit_test(test_no_host_is_restricted_to_a_pod_that_it_lacks),
        cmocka_unit_test(test_the_oldest_node_decides_the_field),
        cmocka_unit_test(test_only_kpeers_own_routing_is_changed),
        cmocka_unit_test(test_the_daemonset_follows_the_deployment),
        cmocka_unit_test(test_a_change_that_does_not_work_is_not_copied),
        cmocka_unit_test(test_the_last_host_keeps_its_copy_until_it_has_an_original),
        cmocka_unit_test(test_a_new_cluster_gets_its_copies_later),
        cmocka_unit_test(test_the_warning),
    };

    return cmocka_run_group_tests(tests, NULL, objects_free);
}
