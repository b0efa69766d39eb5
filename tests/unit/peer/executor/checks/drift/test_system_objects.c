/* Finding and repairing damaged system objects, with an API in memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>
#include <unistd.h>

#include "peer/executor/host/network/policy.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/api/workload.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/kube/objects.h"
#include "peer/executor/repair/cluster.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/objects.h"
#include "tests/unit/temp_root.h"

#define COREFILE API_SYSTEM "/configmaps/coredns"
#define COREDNS  API_SYSTEM_APPS "/deployments/coredns"
#define PUBLIC_INFO                                                                                          \
    "/apis/" API_RBAC "/v1/namespaces/kube-public/rolebindings/kubeadm:bootstrap-signer-clusterinfo"
#define FLANNEL  "/apis/apps/v1/namespaces/kube-flannel/daemonsets/kube-flannel-ds"
#define CRASHING "waiting: {reason: CrashLoopBackOff}"

static struct executor_config cfg;
static struct exec_ctx ctx = {.cfg = &cfg};
static json_t *api; /* objects and lists by path */
static int writes, polls;
static const char *culprit; /* the pod becomes ready when this object is reverted */

static void set_dns_pod(const char *state);
static struct step_result result;

int __wrap_etcd_post(const struct exec_ctx *c, const char *address, const char *path, json_t *fields,
                     uint32_t ms, json_t **out, struct err *e);
int __wrap_etcd_post(const struct exec_ctx *c, const char *address, const char *path, json_t *fields,
                     uint32_t ms, json_t **out, struct err *e)
{
    json_decref(fields);
    return KPEER_EIO;
}

/* A wait ends after some polls, without a pause. */
bool fake_wait(struct exec_ctx *c, uint64_t until_ms, uint32_t pause_ms) __asm__("__wrap_waiting_until");
bool fake_wait(struct exec_ctx *c, uint64_t until_ms, uint32_t pause_ms)
{
    if (culprit && jpath_is(json_object_get(api, culprit), "metadata.labels.version", "good"))
        set_dns_pod("");
    return ++polls % 20 != 0;
}

static void serve_api(const struct web_request *r, struct web_answer *out)
{
    const char *limit = strstr(r->path, "limit=");
    char *path = TEXTF("%.*s", limit ? (int)(limit - r->path - 1) : PATH_MAX, r->path);
    json_auto_t *body = json_loads(r->body, 0, NULL);

    writes += strcmp(r->method, "GET") != 0;
    if (strcmp(r->method, "POST") == 0)
        text_append(path, PATH_MAX, "/", "%s", apps_name(body));
    json_object_set(api, path, body);
    out->body = json_dumps(json_object_get(api, path), 0);
    if (limit && !out->body)
        out->body = strdup("{\"items\": []}");
    out->status = out->body ? 200 : 404;
}

static void edit_object(const char *path, const char *fields)
{
    json_object_update_recursive(yamljson_object(api, path), object_of("{%s}", fields));
}

static void set_dns_pod(const char *state)
{
    edit_object(system_parts[SYSTEM_DNS].pods,
                TEXTF("items: [{metadata: {name: dns, creationTimestamp: '2020-01-01T00:00:00Z'}, status: "
                      "{conditions: [{type: Ready, status: '%s'}], containerStatuses: [state: {%s}]}}]",
                      strstr(state, "waiting") ? "False" : "True", state));
}

static const char *check_health(void)
{
    result = (struct step_result){0};
    unlink(in_root(OBJECTS_STAMP));
    drift_check_objects(&ctx, &result);
    return result.findings[0].detail;
}

/* Returns the number of writes. */
static int run_repair(repair_part *part)
{
    struct repair r = {
        .ctx = &ctx, .step = &(struct step){0}, .is_master = true, .order.consent = CONSENT_ALL};
    struct err err = {0};

    writes = polls = 0;
    if (part(&r, &err))
        fail_msg("%s", err.text);
    repair_add_to_plan(&r);
    return writes;
}

static int create_cluster(void **state)
{
    open_root();
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    snprintf(cfg.state_dir, sizeof cfg.state_dir, "%s/state", root);
    put_file("/state/executor/empty", "", 0600);
    put_file(OBJECTS_STAMP, "", 0600);
    ctx.deadline_ms = clock_ms() + 600000;
    fake_api_open();
    fake_api_handler = serve_api;
    api = object_of("{/version: {minor: '33'}, " API_SYSTEM ": {metadata: {uid: first}}}");
    for (const struct system_object *row = system_objects; row->kind; row++) {
        edit_object(OBJECTS_PATH(row),
                    TEXTF("kind: %s, metadata: {name: '%s'}, subjects: [name: a], rules: [verbs: [get]], "
                          "spec: {selector: {k8s-app: a}, ports: [port: 53]}",
                          row->kind, row->name));
        if (row->key)
            edit_object(OBJECTS_PATH(row), TEXTF("data: {%s: '{kind: a, kubernetesVersion: a, Backend: a, "
                                                 "clusters: [cluster: {server: a}]}'}",
                                                 row->key));
    }
    assert_string_equal(check_health(), "");
    return 0;
}

static void test_each_deleted_object_returns_with_its_edits(void **state)
{
    for (const struct system_object *row = system_objects; row->kind; row++) {
        const char *path = OBJECTS_PATH(row);
        if (strcmp(path, POLICY_DAEMONSET) == 0 || row->prevents)
            continue;
        edit_object(path, "metadata: {labels: {mine: a}}");
        assert_string_equal(check_health(), "");
        json_object_del(api, path);
        assert_non_null(strstr(check_health(), OBJECTS_NAME(row)));
        assert_int_equal(run_repair(repair_find_objects), 0);
        run_repair(repair_objects);
        assert_non_null(jpath_at(json_object_get(api, path), "metadata.labels.mine"));
    }
    assert_int_equal(run_repair(repair_objects), 0);
}

static void test_an_object_that_is_newer_than_a_rollback_is_not_missing(void **state)
{
    json_object_del(api, "/apis/" API_RBAC "/v1/clusterrolebindings/kubeadm:apiserver-kubelet-client");
    assert_non_null(strstr(check_health(), "is missing"));
    drift_forget_objects(&ctx);
    assert_string_equal(check_health(), "");
}

static void test_a_restored_account_wakes_only_its_workloads(void **state)
{
    static const char items[] =
        "items: [{metadata: {name: dns}, spec: {template: {spec: {serviceAccountName: coredns}}}}, "
        "metadata: {name: other}]";

    edit_object(API_SYSTEM_APPS "/replicasets", items);
    edit_object(API_SYSTEM_APPS "/daemonsets", items);
    json_object_del(api, API_SYSTEM "/serviceaccounts/coredns");
    assert_int_equal(run_repair(repair_objects), 3);
    assert_non_null(json_object_get(api, API_SYSTEM_APPS "/replicasets/dns/status"));
    assert_non_null(json_object_get(api, API_SYSTEM_APPS "/daemonsets/dns/status"));
}

static void test_garbled_objects_are_reverted(void **state)
{
    edit_object(API_SYSTEM "/configmaps/kubelet-config", "data: {kubelet: '{{'}");
    edit_object(API_SYSTEM "/services/kube-dns", "spec: {selector: {k8s-app: b}}");
    edit_object("/apis/" API_RBAC "/v1/clusterrolebindings/flannel", "subjects: []");
    edit_object("/apis/" API_RBAC "/v1/clusterroles/flannel", "rules: [verbs: [list, get]]");
    assert_string_equal(
        check_health(),
        "ConfigMap kube-system/kubelet-config is invalid; ClusterRoleBinding flannel is invalid; and 1 more");
    assert_int_equal(run_repair(repair_objects), 3);
    assert_string_equal(check_health(), "");
}

static void test_replaced_components_stay_away(void **state)
{
    json_object_del(api, WORKLOAD_PROXY);
    json_object_del(api, FLANNEL);
    json_object_del(api, POLICY_DAEMONSET);
    json_object_del(api, API_SYSTEM_APPS "/deployments/coredns");
    edit_object(
        "/apis/apps/v1/daemonsets",
        "items: [{metadata: {name: cilium}, spec: {template: {spec: {hostNetwork: true, volumes: [hostPath: "
        "{path: /etc/cni/net.d}]}}}}, metadata: {name: coredns-local, namespace: kube-system}]");
    assert_string_equal(check_health(), "Deployment kube-system/coredns is missing");
    edit_object(API_SYSTEM, "metadata: {annotations: {kpeer/unmanaged: coredns}}");
    assert_string_equal(check_health(), "");
    assert_int_equal(run_repair(repair_objects), 0);
}

static void test_only_the_edit_that_fails_is_reverted(void **state)
{
    edit_object(COREFILE, "metadata: {labels: {version: good}}, data: {Corefile: kubernetes good}");
    check_health();
    edit_object(COREFILE, "metadata: {labels: {version: bad}}, data: {Corefile: kubernetes bad}");
    check_health();
    assert_int_equal(run_repair(repair_objects), 0);
    set_dns_pod(CRASHING);
    assert_true(run_repair(repair_objects) > 0); /* the pod does not become ready without the edit either */
    assert_string_equal(jpath_text(json_object_get(api, COREFILE), "data.Corefile"), "kubernetes bad");
    set_dns_pod(CRASHING);
    culprit = COREFILE;
    run_repair(repair_objects);
    culprit = NULL;
    assert_string_equal(jpath_text(json_object_get(api, COREFILE), "data.Corefile"), "kubernetes good");

    set_dns_pod("running: {startedAt: '2020-01-01T00:00:00Z'}");
    check_health();
    set_dns_pod(CRASHING);
    assert_int_equal(run_repair(repair_objects), 0);
}

static void test_a_harmless_edit_beside_the_culprit_stays(void **state)
{
    static const char *const paths[] = {COREFILE, API_SYSTEM_APPS "/deployments/coredns"};
    static const char *const versions[] = {"good", "edited"};

    for (size_t i = 0; i < COUNT_OF(paths); i++) {
        for (size_t k = 0; k < COUNT_OF(versions); k++) {
            const char *label = TEXTF("metadata: {labels: {version: %s}}", versions[k]);
            edit_object(paths[0], TEXTF("%s, data: {Corefile: kubernetes %zu}", label, k));
            edit_object(paths[1], TEXTF("%s, spec: {template: {%s}}", label, label));
            check_health();
        }
        set_dns_pod(CRASHING);
        culprit = paths[i];
        run_repair(repair_objects);
        culprit = NULL;
        assert_string_equal(jpath_text(json_object_get(api, paths[i]), "metadata.labels.version"), "good");
        assert_string_equal(jpath_text(json_object_get(api, paths[!i]), "metadata.labels.version"), "edited");
    }
}

static void test_pods_get_tokens_of_a_new_account(void **state)
{
    set_dns_pod("");
    edit_object(API_SYSTEM "/serviceaccounts/coredns",
                "metadata: {creationTimestamp: '2021-01-01T00:00:00Z'}");
    assert_int_equal(run_repair(repair_objects), 1);
}

static void test_a_forming_cluster_has_no_fault(void **state)
{
    json_object_del(api, PROBE_DAEMONSET);
    edit_object(API_SYSTEM, "metadata: {uid: second}");
    json_object_set_new(jpath_at(json_object_get(api, API_SYSTEM), "metadata"), "creationTimestamp",
                        apps_now());
    assert_string_equal(check_health(), "");
}

static enum object_fault find_fault(const char *path)
{
    cleanup_survey struct objects_survey s = {0};

    assert_int_equal(objects_survey(&ctx, API_QUICK, &s, &(struct err){0}), 0);
    return objects_get_fault(&s, path);
}

static void test_only_an_edit_of_the_image_explains_a_missing_image(void **state)
{
    edit_object(COREDNS, "spec: {template: {spec: {containers: [image: good]}}}");
    check_health();
    edit_object(COREFILE, "data: {Corefile: kubernetes cache 60}");
    edit_object(COREDNS, "spec: {template: {spec: {priorityClassName: mine}}}");
    set_dns_pod("waiting: {reason: ImagePullBackOff}");
    check_health();
    assert_int_equal(find_fault(COREFILE), OBJECT_SOUND);
    assert_int_equal(find_fault(COREDNS), OBJECT_SOUND);
    edit_object(COREDNS, "spec: {template: {spec: {containers: [image: typo]}}}");
    assert_int_equal(find_fault(COREFILE), OBJECT_SOUND);
    assert_int_equal(find_fault(COREDNS), OBJECT_CRASHES);
}

static char *format_ago(char out[static 32], time_t seconds)
{
    assert_true(strftime(out, 32, APPS_TIME_FORMAT, gmtime(&(time_t){time(NULL) - seconds})));
    return out;
}

#define AGO(seconds) format_ago((char[32]){0}, seconds)
#define JUST_STARTED TEXTF("running: {startedAt: '%s'}", AGO(-600)) /* however slowly the test runs */

static void set_restarted_pod(const char *state, time_t started_ago_s, time_t crashed_ago_s)
{
    set_dns_pod(state);
    json_object_set(
        jpath_at(json_object_get(api, system_parts[SYSTEM_DNS].pods), "items.0.status.containerStatuses.0"),
        "lastState",
        object_of("{terminated: {reason: Error, startedAt: '%s', finishedAt: '%s'}}", AGO(started_ago_s),
                  AGO(crashed_ago_s)));
}

static void test_a_crash_loop_counts_between_its_crashes(void **state)
{
    const struct {
        const char *state;
        time_t started_ago_s, crashed_ago_s;
        enum object_fault fault;
    } cases[] = {
        {JUST_STARTED, 31, 30, OBJECT_CRASHES},
        {"waiting: {reason: PodInitializing}", 31, 30, OBJECT_CRASHES},
        {"waiting: {reason: ContainerCreating}", 3601, 3600, OBJECT_SOUND},
        {JUST_STARTED, 3600, 30, OBJECT_SOUND},
        {TEXTF("running: {startedAt: '%s'}", AGO(20)), 31, 30, OBJECT_SOUND},
    };

    edit_object(COREFILE, "data: {Corefile: kubernetes bad}");
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        set_restarted_pod(cases[i].state, cases[i].started_ago_s, cases[i].crashed_ago_s);
        assert_int_equal(find_fault(COREFILE), cases[i].fault);
    }
}

static void test_an_edit_stays_after_a_single_crash(void **state)
{
    edit_object(COREFILE, "data: {Corefile: kubernetes cache 60}");
    set_restarted_pod(JUST_STARTED, 6, 5);
    assert_int_equal(find_fault(COREFILE), OBJECT_CRASHES);
    assert_int_equal(run_repair(repair_objects), 0);
    assert_string_equal(jpath_text(json_object_get(api, COREFILE), "data.Corefile"), "kubernetes cache 60");
}

static void test_a_pod_on_a_dead_host_blames_no_edit(void **state)
{
    edit_object(COREFILE, "data: {Corefile: kubernetes cache 60}");
    set_dns_pod(CRASHING);
    json_object_set(jpath_at(json_object_get(api, system_parts[SYSTEM_DNS].pods), "items.0"), "spec",
                    object_of("nodeName: node3"));
    edit_object("/api/v1/nodes/node3", "status: {conditions: [{type: Ready, status: 'True'}]}");
    assert_int_equal(find_fault(COREFILE), OBJECT_CRASHES);
    edit_object("/api/v1/nodes/node3", "status: {conditions: [{type: Ready, status: Unknown}]}");
    assert_int_equal(find_fault(COREFILE), OBJECT_SOUND);
}

static void test_hardening_is_a_note(void **state)
{
    json_object_del(api, PUBLIC_INFO);
    edit_object("/apis/" API_RBAC "/v1/clusterrolebindings/kubeadm:node-autoapprove-bootstrap",
                "subjects: [name: b]");
    check_health();
    assert_non_null(strstr(check_health(), "no host can join"));
    drift_check_objects(&ctx, &result); /* from the last result */
    assert_int_equal(result.finding_count, 4);
    for (size_t i = 0; i < result.finding_count; i++) {
        assert_int_equal(result.findings[i].level, FINDING_WARN);
        assert_string_equal(strrchr(result.findings[i].next, '`'), "`");
    }
    assert_int_equal(run_repair(repair_objects), 0);
}

/* Like kubeadm's phase bootstrap-token, this stand-in also makes cluster-info public. */
int fake_phase(struct repair *r, enum system_component component,
               struct err *e) __asm__("__wrap_objects_regenerate");
int fake_phase(struct repair *r, enum system_component component, struct err *e)
{
    edit_object(PUBLIC_INFO, "subjects: [name: 'system:anonymous']");
    return 0;
}

static void test_regenerating_keeps_hardening(void **state)
{
    unlink(in_root("/state/executor/system-objects.json"));
    json_object_del(api, PUBLIC_INFO);
    json_object_del(api, "/apis/" API_RBAC "/v1/clusterroles/kubeadm:get-nodes");
    put_file("/calls", "", 0600);
    run_repair(repair_objects);
    assert_non_null(strstr(get_file("/calls"), "DELETE " PUBLIC_INFO));
}

static void test_dns_is_known_by_its_address(void **state)
{
    static const char service[] = "items: [{metadata: {name: coredns, namespace: %s}, spec: {clusterIP: %s, "
                                  "ports: [port: 53], selector: {app: a}}}]";

    put_file("/var/lib/kubelet/config.yaml", "clusterDNS: [10.96.0.10]", 0600);
    json_object_del(api, API_SYSTEM "/services/kube-dns");
    edit_object("/api/v1/services", TEXTF(service, "kube-system", "10.96.0.11"));
    assert_string_equal(check_health(), "Service kube-system/kube-dns is missing");
    edit_object("/api/v1/services", TEXTF(service, "kube-system", "10.96.0.10"));
    assert_string_equal(check_health(), "");
    assert_int_equal(run_repair(repair_objects), 0);

    json_object_del(api, COREDNS);
    edit_object("/apis/apps/v1/deployments", "items: [metadata: {name: coredns, namespace: shop}, "
                                             "{metadata: {name: names, namespace: infra}, spec: {template: "
                                             "{metadata: {labels: {app: a, b: c}}}}}]");
    assert_string_equal(check_health(), "Deployment kube-system/coredns is missing");
    edit_object("/api/v1/services", TEXTF(service, "infra", "10.96.0.10"));
    assert_string_equal(check_health(), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_regenerating_keeps_hardening, create_cluster, remove_root),
        cmocka_unit_test_setup_teardown(test_only_an_edit_of_the_image_explains_a_missing_image,
                                        create_cluster, remove_root),
        cmocka_unit_test_setup_teardown(test_a_crash_loop_counts_between_its_crashes, create_cluster,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_an_edit_stays_after_a_single_crash, create_cluster, remove_root),
        cmocka_unit_test_setup_teardown(test_a_pod_on_a_dead_host_blames_no_edit, create_cluster,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_hardening_is_a_note, create_cluster, remove_root),
        cmocka_unit_test_setup_teardown(test_dns_is_known_by_its_address, create_cluster, remove_root),
        cmocka_unit_test_setup_teardown(test_each_deleted_object_returns_with_its_edits, create_cluster,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_an_object_that_is_newer_than_a_rollback_is_not_missing,
                                        create_cluster, remove_root),
        cmocka_unit_test_setup_teardown(test_a_restored_account_wakes_only_its_workloads, create_cluster,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_garbled_objects_are_reverted, create_cluster, remove_root),
        cmocka_unit_test_setup_teardown(test_replaced_components_stay_away, create_cluster, remove_root),
        cmocka_unit_test_setup_teardown(test_only_the_edit_that_fails_is_reverted, create_cluster,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_a_harmless_edit_beside_the_culprit_stays, create_cluster,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_pods_get_tokens_of_a_new_account, create_cluster, remove_root),
        cmocka_unit_test_setup_teardown(test_a_forming_cluster_has_no_fault, create_cluster, remove_root),
    };

    return cmocka_run_group_tests(tests, NULL, objects_free);
}
