/* Why a system pod does not run. The logs are those of CoreDNS 1.8.4, Kubernetes 1.33 and etcd 3.5. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/checks/health/cause.h"
#include "tests/unit/host_world.h"

#define EARLIER "'2020-01-01T00:00:00Z'"
#define LINE    "2026-12-31T23:59:00.000000000Z stderr F "
#define KUBECTL "`" CAUSE_KUBECTL " -n edge "

/* A pod's role: its owner, and the rest of its spec. No name here is CoreDNS's or kube-proxy's. */
#define DAEMON(path)                                                                                         \
    "'ownerReferences': [{'kind': 'DaemonSet', 'name': 'ds'}]}, 'spec': {'hostNetwork': true, 'volumes': "   \
    "[{'hostPath': {'path': '" path "'}}, {'configMap': {'name': 'cm'}}], 'containers': [{'name': 'c'}],"
#define PROXY   DAEMON("/run/xtables.lock")
#define NETWORK DAEMON("/etc/cni/net.d")
#define AGENT   DAEMON("/proc")
#define DNS                                                                                                  \
    "'ownerReferences': [{'kind': 'ReplicaSet', 'name': 'names-5d'}], 'labels': {'pod-template-hash': "      \
    "'5d'}}, "                                                                                               \
    "'spec': {'volumes': [{'configMap': {'name': 'cm'}}], 'containers': [{'name': 'c', 'ports': "            \
    "[{'containerPort': 53}], 'resources': {'limits': {'memory': '170Mi'}}}],"
#define POD_OF(class, name, role, state)                                                                     \
    "{'metadata': {'namespace': 'edge', 'name': '" name "', 'uid': 'u', " role                               \
    "'nodeName': 'node1', 'priorityClassName': '" class "'}, 'status': {'phase': 'Pending', "                \
                                                        "'startTime': " EARLIER                              \
                                                        ", 'containerStatuses': [{'name': 'c', "             \
                                                        "'restartCount': 2, " state "}]}}"
#define POD(role, state) POD_OF("system-node-critical", "p", role, state)

#define ENDED(reason)            "{'terminated': {'exitCode': 1, 'reason': '" reason "'}}"
#define WAITING(reason, message) "'state': {'waiting': {'reason': '" reason "', 'message': '" message "'}}"
#define CRASHING(reason)         WAITING("CrashLoopBackOff", "back-off 20s") ", 'lastState': " ENDED(reason)
#define RUNNING                  "'ready': true, 'state': {'running': {'startedAt': " EARLIER "}}"

static struct world w;
static struct step_result result;
static const struct step step = {.node_name = "node1"};
static struct health h = {.ctx = &w.ctx, .step = &step, .result = &result};

static json_t *list_of(const char *items)
{
    char text[4096];
    json_error_t error;

    snprintf(text, sizeof text, "{'items': [%s]}", items);
    for (char *at = text; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    json_t *list = json_loads(text, 0, &error);
    if (!list)
        fail_msg("%s: %s", error.text, text);
    return list;
}

static void begin(const char *failed)
{
    memset(&result, 0, sizeof result);
    if (*failed)
        health_fail(&h, probe_id_of(failed), "", "the probe failed");
}

static void explain(const char *failed, const char *pods, const char *log)
{
    json_auto_t *list = list_of(pods);

    begin(failed);
    world_write(&w, "/var/log/pods/edge_p_u/c/2.log", log, 0600);
    cause_explain_pods(&h, list, time(NULL));
}

static void expect(const char *text, const char *next)
{
    if (!strstr(result.text, text) || !*text != !result.text[0])
        fail_msg("\"%s\" is not in \"%s\"", text, result.text);
    if (!strstr(result.hint, next) || !*next != !result.hint[0])
        fail_msg("\"%s\" is not in \"%s\"", next, result.hint);
    /* A step that shows more must also offer a cure. */
    if (strstr(result.hint, "describe pod") || strstr(result.hint, " get ") ||
        strstr(result.hint, "journalctl"))
        assert_ptr_equal(strstr(result.hint, PROBE_REPAIR), result.hint);
}

/* The API server checks neither the name of an owner nor that of a mounted ConfigMap. */
static void test_names_from_the_api_are_quoted(void **state)
{
    explain(
        "cluster-dns",
        POD("'ownerReferences': [{'kind': 'DaemonSet', 'name': 'a`b'}]}, 'spec': {'volumes': [{'configMap': "
            "{'name': 'c; $(d)'}}], 'containers': [{'name': 'c', 'ports': [{'containerPort': 53}]}],",
            CRASHING("Error")),
        LINE "plugin/forward: not an IP address or file: \"x\"\n");
    expect("crashes", "edit configmap 'c; $(d)'`; then: " KUBECTL "rollout restart $'daemonset/a\\140b'`");
}

static void test_dns_server(void **state)
{
    const char *edit =
        "on a master: " KUBECTL "edit configmap cm`; then: " KUBECTL "rollout restart deployment/names";

    explain("cluster-dns", POD(DNS, CRASHING("Error")),
            LINE "/etc/coredns/Corefile:2 - Error during parsing: Unknown directive 'forwrad'\n");
    expect(
        "pod edge/p on node1 crashes: its Corefile is invalid; last error: /etc/coredns/Corefile:2 - Error",
        edit);
    assert_int_equal(result.finding_count, 1);
    explain("cluster-dns", POD(DNS, CRASHING("Error")),
            LINE "plugin/forward: not an IP address or file: \"x\"\n");
    expect("its Corefile is invalid; last error: plugin/forward: not an IP", edit);
    explain("cluster-dns", POD(DNS, "'state': " ENDED("Error")),
            LINE "E1226 17:00:00.000000 1 reflector.go:138] Failed to watch\n" LINE
                 "[FATAL] plugin/loop: Loop (127.0.0.1:37408 -> :53) detected for zone \".\"\n");
    expect("crashes: a forwarding loop", edit);
    explain("cluster-dns", POD(DNS, CRASHING("OOMKilled")), LINE ".:53\n");
    expect("it ran out of memory", KUBECTL "set resources deployment/names -c c --limits=memory=340Mi");
    explain("cluster-dns", POD(DNS, WAITING("ImagePullBackOff", "Back-off pulling image x")), "");
    expect("cannot start: its image cannot be pulled; last error: ImagePullBackOff: Back-off", PROBE_REPAIR);
}

static void explain_system_dns(const char *log)
{
    json_auto_t *list = list_of(POD(DNS, RUNNING));

    json_string_set(jpath_at(list, "items.0.metadata.namespace"), "kube-system");
    begin("");
    world_write(&w, "/var/log/pods/kube-system_p_u/c/2.log", log, 0600);
    cause_explain_pods(&h, list, time(NULL));
}

static void test_a_corefile_that_was_not_loaded(void **state)
{
#define REFUSED LINE "[ERROR] plugin/reload: Corefile changed but reload failed: Unknown directive 'x'\n"
    explain_system_dns(REFUSED LINE "[INFO] a query\n");
    expect("its Corefile is invalid, so its next start will fail", "edit configmap cm");
    assert_string_equal(result.findings[0].check, "system-pod");
    explain_system_dns(REFUSED LINE "[INFO] plugin/reload: Running configuration MD5 = d3\n");
    expect("", "");
    assert_int_equal(result.finding_count, 0);
    explain("", POD(DNS, CRASHING("Error")), REFUSED); /* in an application's namespace */
    assert_int_equal(result.finding_count, 0);
}

static void test_service_proxy(void **state)
{
    const char *rules =
        LINE "E1226 17:00:00.000000 1 proxier.go:1] \"Failed to execute iptables-restore\" err=<\n" LINE
             "\texit status 2: Extension comment revision 0 not supported\n" LINE " >\n" LINE
             "I1226 17:00:00.000000 1 proxier.go:2] \"Sync failed\" retryingTime=\"30s\"\n";

    explain("service", POD(PROXY, RUNNING), rules);
    expect("cannot write its packet filter rules; last error: \"Failed to execute iptables-restore\": exit "
           "status 2: Ext",
           "`sudo kpeer preflight --fix`; then: `sudo kpeer repair`");
    explain("", POD(PROXY, RUNNING), rules); /* it has recovered */
    expect("", "");
    explain("service", POD(PROXY, RUNNING), LINE "E1226 17:00:00.000000 1 server.go:1] may be incomplete\n");
    expect("", ""); /* kpeer restarts it */
    explain(
        "api-service", POD(PROXY, CRASHING("Error")),
        "{\"log\":\"Error: unknown flag: --x\\n\",\"stream\":\"stderr\"}\n{\"log\":\"Usage:\\n\"}\n"); /* Docker's
                                                                                                        */
    expect("a command-line flag is invalid; last error: Error: unknown flag: --x",
           "rollout undo daemonset/ds");
    explain("service", POD(NETWORK, RUNNING), "");
    expect("no Service proxy pod is on node1", "get daemonsets");
}

static void test_an_unknown_error_is_shown_as_it_is(void **state)
{
    explain("flannel", POD(NETWORK, CRASHING("Error")),
            LINE "error: the moon is wrong, token abcdef.0123456789abcdef\n");
    expect("pod edge/p on node1 crashes (2 restarts): error: the moon is wrong, token ******.",
           PROBE_REPAIR "; if it still fails, on a master: " KUBECTL "logs p -c c`");
    explain("flannel", POD(NETWORK, CRASHING("Error")), "");
    expect("crashes (2 restarts): exit status 1", "logs p");
}

#define UNREADY "'ready': false, 'state': {'running': {'startedAt': " EARLIER "}}"
#define OPERATOR                                                                                             \
    "'ownerReferences': [{'kind': 'ReplicaSet', 'name': 'tigera-operator-5d'}], 'labels': "                  \
    "{'pod-template-hash': '5d'}}, 'spec': {'hostNetwork': true,"
#define IMAGE "quay.io/calico/cni:v3.31.7"
#define NO_PULL                                                                                              \
    WAITING("ImagePullBackOff",                                                                              \
            "Back-off pulling image \\'" IMAGE                                                               \
            "\\': ErrImagePull: failed to pull and unpack image \\'" IMAGE                                   \
            "\\': failed to resolve reference \\'" IMAGE "\\': failed to do request: Head "                  \
            "\\'https://quay.io/v2/calico/cni/manifests/v3.31.7\\': dial tcp: lookup quay.io: no such host")
#define FELIX                                                                                                \
    LINE "2026-12-31 23:58:00.000 [ERROR][60] felix/x.go 1: no route\n" LINE                                 \
         "2026-12-31 23:58:01.000 [INFO][60] felix/x.go 2: retrying\n"

static int use_other_network(void **state)
{
    w.ctx.other_network = true;
    return 0;
}

static int use_flannel(void **state)
{
    w.ctx.other_network = false;
    return 0;
}

static void test_a_pod_network_that_is_not_ready(void **state)
{
    static const char *const faults[] = {"cluster-dns", "pod-traffic", "service", "pod-network"};

    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        explain(faults[i], POD(DNS, CRASHING("Error")) "," POD(NETWORK, UNREADY), FELIX);
        expect("the pod network's pod edge/p on node1 is not ready (2 restarts): 2026-12-31 23:58:00.000 "
               "[ERROR]",
               "logs");
        assert_string_equal(result.hint, "on a master: " KUBECTL "logs p -c c`");
    }
    explain("", POD(NETWORK, UNREADY), FELIX); /* it may be starting, or miss a peer that is down */
    expect("", "");
    assert_int_equal(result.finding_count, 1);
    assert_int_equal(result.findings[0].level, FINDING_WARN);
    assert_non_null(strstr(result.findings[0].detail, "is not ready (2 restarts)"));

    world_write(&w, "/var/log/pods/edge_p_u/c/1.log", FELIX, 0600); /* its liveness probe has just failed */
    explain("cluster-dns",
            POD(NETWORK, "'state': {'running': {'startedAt': '2999-01-01T00:00:00Z'}}, 'lastState': "
                         "{'terminated': {'exitCode': 0, 'reason': 'Completed'}}"),
            "");
    expect("no route", "logs p -c c --previous`");
}

static void test_a_pod_network_without_its_image(void **state)
{
    explain("", POD(NETWORK, NO_PULL), "");
    expect("image \"" IMAGE "\": dial tcp: lookup quay.io: no such host", "kpeer images load");
    assert_null(strstr(result.hint, "repair"));
    assert_null(strstr(result.hint, "undo"));
}

static void test_the_operator_of_a_pod_network(void **state)
{
    json_auto_t *list = list_of(POD_OF("", "operator", OPERATOR, NO_PULL));

    begin("");
    result.network = STEP_NETWORK_NONE;
    assert_true(cause_explain_pods(&h, list, time(NULL)));
    expect("pod edge/operator on node1 cannot start", "kpeer images load");
    assert_string_equal(health_first_fault(&result), "system-pod");
    explain("node", POD(NETWORK, UNREADY) "," POD_OF("", "operator", OPERATOR, NO_PULL), "");
    expect("pod edge/operator on node1 cannot start", "kpeer images load");
    explain("", POD_OF("", "operator", OPERATOR, NO_PULL), ""); /* the network works */
    assert_string_equal(health_first_fault(&result), "");
    w.ctx.other_network = false; /* Flannel has no operator */
    explain("node", POD_OF("", "operator", OPERATOR, NO_PULL), "");
    expect("", "");
}

static void test_the_proxy_comes_before_the_pod_network(void **state)
{
    explain(
        "flannel",
        POD_OF("system-node-critical", "net", NETWORK, CRASHING("Error")) "," POD(PROXY, CRASHING("Error")),
        LINE "Error: iptables is not available on this host\n");
    expect("pod edge/p on node1 crashes: it cannot write its packet filter rules", "preflight");
}

static void test_what_is_no_cause(void **state)
{
    static const char *const harmless[][2] = {
        {"", POD_OF("high", "p", DNS, CRASHING("Error"))}, /* an application */
        {"", POD(AGENT, CRASHING("Error"))},               /* an exporter of metrics */
        {"", POD(PROXY, "'state': " ENDED("Unknown"))},    /* the host has restarted */
        {"", POD(PROXY, RUNNING ", 'lastState': " ENDED("Error"))},
        {"pod-network", POD(DNS, CRASHING("Error"))}, /* a consequence */
        {"mtu", POD(PROXY, CRASHING("Error"))},
    };

    for (size_t i = 0; i < sizeof harmless / sizeof harmless[0]; i++) {
        explain(harmless[i][0], harmless[i][1], LINE "error: something\n");
        expect("", "");
        assert_int_equal(result.finding_count, harmless[i][0][0] != '\0');
    }
}

static void test_a_volume_that_cannot_be_mounted(void **state)
{
    world_tool(&w, TOOL_JOURNALCTL,
               "echo 'E1226 17:00:00.000000 1 nestedpendingoperations.go:348] Operation for x failed. Error: "
               "MountVolume.SetUp failed for volume \"v\" (UniqueName: \"k\") pod \"names-1\" (UID: \"u\") : "
               "configmap "
               "\"cm\" not found'; echo 'E1226 17:00:01.000000 1 x.go:1] of another pod'");
    explain("cluster-dns",
            POD_OF("system-cluster-critical", "names-1", DNS, WAITING("ContainerCreating", "")), "");
    expect("cannot start: MountVolume.SetUp failed for volume \"v\": configmap \"cm\" not found",
           "describe pod");
}

static void test_dns_pods_that_no_host_has(void **state)
{
#define DEPLOYMENT(name, replicas)                                                                           \
    "{'metadata': {'name': '" name "'}, 'spec': {'replicas': " replicas ", 'template': {'metadata': {" DNS   \
    "'priority': 0}}}}"
    json_auto_t *off = list_of(DEPLOYMENT("names", "0")), *none = list_of("");
    json_auto_t *replaced = list_of(DEPLOYMENT("old", "0") "," DEPLOYMENT("new", "1"));
    json_auto_t *pending =
        list_of("{'metadata': {'namespace': 'kube-system', 'name': 'p', " DNS
                "'priority': 0}, 'status': {'conditions': [{'type': 'PodScheduled', 'status': "
                "'False', 'reason': 'Unschedulable', 'message': '0/1 nodes are available'}]}}");

    begin("cluster-dns");
    assert_false(cause_explain_dns(&h, replaced, none));
    assert_false(cause_explain_dns(&h, NULL, NULL));
    assert_true(cause_explain_dns(&h, off, none));
    expect("deployment kube-system/names, is scaled to zero", "scale deployment/names --replicas=2");
    assert_true(cause_explain_dns(&h, replaced, pending));
    expect("pod kube-system/p is pending: it cannot be scheduled on any host; last error: Unschedulable: 0/1",
           "describe nodes");
}

static void test_control_plane_without_the_api(void **state)
{
    world_write(&w, "/proc/net/tcp", "", 0644);
    world_write(&w, "/proc/net/tcp6", "", 0644);
    begin("api");
    cause_explain_plane(&h, true);
    expect("", ""); /* a worker */
    world_write(&w, CAUSE_MANIFESTS "/etcd.yaml", "", 0600);
    world_write(&w, CAUSE_MANIFESTS "/kube-apiserver.yaml", "", 0600);
    world_write(&w, "/var/log/pods/default_shop_1/shop/9.log", LINE "panic: an application\n", 0600);
    world_write(&w, "/var/log/pods/kube-system_kube-apiserver-node1_1/kube-apiserver/7.log",
                LINE "error: no etcd\n", 0600);
    world_write(
        &w, "/var/log/pods/kube-system_etcd-node1_1/etcd/2.log",
        LINE
        "{\"level\":\"fatal\",\"msg\":\"discovery failed\",\"error\":\"bind: address already in use\"}\n",
        0600);
    cause_explain_plane(&h, true);
    expect("pod kube-system/etcd-node1 on node1 does not run: another program uses its port; last error: "
           "discovery failed: bind: address already in use",
           "ss -ltunp");
    world_write(&w, "/var/log/pods/kube-system_etcd-node1_1/etcd/2.log",
                LINE "panic: freepages: failed to get all reachable pages\n", 0600);
    begin("files");
    health_etcd(&h);
    assert_string_equal(health_first_fault(&result), "etcd");
    cause_explain(&h);
    expect("etcd-node1 on node1 does not run: panic: freepages", PROBE_REPAIR "; or: ");
    begin("controllers");
    cause_explain_plane(&h, false);
    expect("/etc/kubernetes/manifests/kube-controller-manager.yaml is missing",
           "move kube-controller-manager.yaml back");
    world_write(&w, CAUSE_MANIFESTS "/kube-controller-manager.yaml", "", 0600);
#define LOGS "/var/log/pods/kube-system_kube-controller-manager-node1_1/kube-controller-manager/"
    world_write(&w, LOGS "0.log", LINE "E1226 17:00:00.000000 1 x.go:1] \"leaderelection lost\"\n", 0600);
    world_write(&w, LOGS "1.log", LINE "I1226 17:00:01.000000 1 x.go:1] Generated self-signed cert\n", 0600);
    cause_explain_plane(&h, false);
    expect("too slow to renew its lease; last error: \"leaderelection lost\"", "it restarts automatically");
}

static void test_a_slow_boot_has_no_cause(void **state)
{
    world_write(&w, "/var/log/pods/kube-system_etcd-node1_1/etcd/2.log", "", 0600);
    world_write(&w, "/proc/net/tcp", "", 0644);
    world_write(&w, "/proc/net/tcp6", "", 0644);
    world_write(&w, CAUSE_MANIFESTS "/etcd.yaml", "", 0600);
    world_write(&w, CAUSE_MANIFESTS "/kube-apiserver.yaml", "", 0600);
    world_write(&w, "/var/log/pods/kube-system_kube-apiserver-node1_1/kube-apiserver/7.log",
                LINE "error: context canceled\n", 0600);
    world_tool(&w, TOOL_JOURNALCTL,
               "echo 'E0102 03:36:00.000000 1 x.go:1] \"Failed creating a mirror pod\" "
               "err=\"connection refused\" pod=\"kube-system/etcd-node1\"'; "
               "echo 'E0102 03:36:01.000000 1 status_manager.go:1257] \"Failed to get status for pod\" "
               "err=\"no relationship found\" pod=\"kube-system/etcd-node1\"'");
    begin("etcd");
    cause_explain_plane(&h, true);
    assert_non_null(strstr(result.text, "context canceled"));
    world_write(&w, "/proc/stat", TEXTF("cpu 0\nbtime %lld\n", (long long)time(NULL) + 2), 0644);
    begin("etcd");
    cause_explain_plane(&h, true);
    assert_string_equal(result.text, "");
}

static void log_slow_syncs(unsigned count, time_t age_s)
{
    time_t when = time(NULL) - age_s;
    char stamp[32];
    char log[4096] = "";

    assert_true(strftime(stamp, sizeof stamp, "%FT%T", gmtime(&when)));
    for (unsigned i = 0; i < count; i++)
        text_append(log, sizeof log, "",
                    LINE
                    "{\"level\":\"warn\",\"ts\":\"%s.672Z\",\"caller\":\"wal/wal.go:802\",\"msg\":\"slow "
                    "fdatasync\",\"took\":\"1.263337456s\",\"expected-duration\":\"1s\"}\n",
                    stamp);
    world_write(&w, "/var/log/pods/kube-system_etcd-node1_1/etcd/2.log", log, 0600);
}

static void test_a_slow_disk_under_etcd(void **state)
{
    begin("");
    log_slow_syncs(4, 60);
    health_etcd_disk(&h);
    log_slow_syncs(9, 3600);
    health_etcd_disk(&h);
    assert_int_equal(result.finding_count, 0);

    log_slow_syncs(5, 60);
    health_etcd_disk(&h);
    assert_string_equal(result.findings[0].check, "etcd-disk");
    assert_int_equal(result.findings[0].level, FINDING_WARN);
    expect("", "");

    begin("api");
    health_etcd_disk(&h);
    expect("etcd's disk is too slow", "on an SSD");
    begin("controllers");
    text_format(result.text, sizeof result.text, "last error: \"leaderelection lost\"");
    health_etcd_disk(&h);
    expect("lost\"; etcd's disk is too slow", "on an SSD");
    begin("api");
    text_format(result.text, sizeof result.text, "a command-line flag is invalid");
    health_etcd_disk(&h);
    expect("a command-line flag is invalid", "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names_from_the_api_are_quoted),
        cmocka_unit_test(test_dns_server),
        cmocka_unit_test(test_a_corefile_that_was_not_loaded),
        cmocka_unit_test(test_service_proxy),
        cmocka_unit_test(test_an_unknown_error_is_shown_as_it_is),
        cmocka_unit_test(test_the_proxy_comes_before_the_pod_network),
        cmocka_unit_test_setup_teardown(test_a_pod_network_that_is_not_ready, use_other_network, use_flannel),
        cmocka_unit_test_setup_teardown(test_a_pod_network_without_its_image, use_other_network, use_flannel),
        cmocka_unit_test_setup_teardown(test_the_operator_of_a_pod_network, use_other_network, use_flannel),
        cmocka_unit_test(test_what_is_no_cause),
        cmocka_unit_test(test_a_volume_that_cannot_be_mounted),
        cmocka_unit_test(test_dns_pods_that_no_host_has),
        cmocka_unit_test(test_control_plane_without_the_api),
        cmocka_unit_test(test_a_slow_boot_has_no_cause),
        cmocka_unit_test(test_a_slow_disk_under_etcd),
    };
    int failed = world_open(&w) ? 1 : cmocka_run_group_tests(tests, NULL, NULL);

    world_close(&w);
    return failed;
}
