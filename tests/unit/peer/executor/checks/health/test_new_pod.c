/* How the new-pod test judges what the API server reports. The messages are those of Kubernetes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/checks/verify/new_pod.h"
#include "protocol/base/mem.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/temp_root.h"

#define STEP_MS          60000
#define SLOW_API_MS      5000
#define PENDING          "\"phase\":\"Pending\""
#define RUNS             "\"phase\":\"Running\",\"conditions\":[{\"type\":\"Ready\",\"status\":\"True\"}]"
#define PLACED(status)   "\"spec\":{\"nodeName\":\"node1\"},\"status\":{" status "}"
#define TAINTED          ",\"spec\":{\"taints\":[{\"key\":\"a\",\"effect\":\"NoSchedule\"}]}"
#define LIMITED          "\"spec\":{\"nodeName\":\"node1\",\"containers\":[{\"resources\":{\"limits\":{}}}]}"
#define KUBELET(version) ",\"status\":{\"nodeInfo\":{\"kubeletVersion\":\"" version "\"}}"
#define PASSED           "[[\\\"new-pod\\\",0,\\\"\\\",\\\"\\\"]]"

static struct cluster {
    const char *node;    /* fields of the Node, after its metadata */
    const char *status;  /* of the pod */
    const char *results; /* its host's */
    const char *refusal; /* of a pod in the namespace default */
    const char *plain;   /* spec and status of the pod there; NULL: the test is not for a user */
    const char *idle;    /* the path that a controller does not write to */
    const char *event;   /* the message of a warning about the pod */
    bool is_slow;        /* each request takes SLOW_API_MS, and the pod starts after the short test's end */
} cluster;
static char job[STEP_NAME_BYTES];
static char deployment[STEP_NAME_BYTES];
static struct step_result result;
static uint64_t began_ms;

static void serve(const struct web_request *request, struct web_answer *out)
{
    const char *path = request->path,
               *body = "{\"status\":{\"startTime\":\"\",\"observedGeneration\":1},\"items\":[{}]}";
    json_auto_t *sent = request->body ? json_loads(request->body, 0, NULL) : NULL;
    const char *nodes = TEXTF("{\"items\":[{\"metadata\":{\"name\":\"node1\",\"labels\":{\"node-role."
                              "kubernetes.io/master\":\"\"}}%s}]}",
                              cluster.node);
    bool is_starting = cluster.is_slow && clock_ms() < began_ms + 2 * (uint64_t)PROBE_NEW_POD_MS;
    const char *refusal = TEXTF("{\"message\":\"%s\"}", cluster.refusal ? cluster.refusal : "");
    const char *pods = TEXTF("{\"items\":[{\"metadata\":{\"name\":\"a\",\"labels\":{\"kpeer/test\":\"%s\"},"
                             "\"annotations\":{\"kpeer/results\":\"%s\"}},\"spec\":{\"nodeName\":\"node1\"},"
                             "\"status\":{%s}}]}",
                             deployment, cluster.results, is_starting ? PENDING : cluster.status);
    const char *events = TEXTF("{\"items\":[{\"message\":\"%s\"}]}", cluster.event ? cluster.event : "");

    if (cluster.is_slow && request->timeout_ms < SLOW_API_MS && !strstr(path, "/events"))
        return;
    out->status = WEB_OK;
    const char *plain =
        TEXTF("{\"items\":[{\"metadata\":{\"name\":\"b\",\"labels\":{\"kpeer/test\":\"%s\"}},%s}]}", job,
              cluster.plain ? cluster.plain : "");
    if (jpath_is(sent, "kind", "Deployment")) {
        mem_clip_text(strstr(path, "/default/") ? job : deployment, sizeof job,
                      jpath_text(sent, "metadata.name"));
        assert_string_equal(jpath_text(sent, "spec.template.spec.priorityClassName"), "kpeer-new-pod");
    }
    if (strstr(path, "dryRun") && cluster.refusal &&
        !(strstr(cluster.refusal, "PodSecurity") && strstr(request->body, "runAsNonRoot"))) {
        out->status = WEB_FORBIDDEN;
        body = refusal;
    } else if (cluster.idle && strstr(path, cluster.idle)) {
        body = "{}";
    } else if (strstr(path, "/events")) {
        body = cluster.event ? events : "{}";
    } else if (strstr(path, "labelSelector=kpeer") && !strstr(path, "/pods?")) {
        body = "{\"items\":[]}";
    } else if (strstr(path, "/pods?")) {
        body = strstr(path, "/default/") ? plain : pods;
    } else if (strstr(path, "/nodes")) {
        body = nodes;
    } else if (strstr(path, "/daemonsets/kpeer-probe")) {
        body = "{\"spec\":{\"template\":{\"spec\":{\"containers\":[{\"image\":\"pause:1\"}]}}}}";
    }
    out->body = strdup(body);
}

static void expect(struct cluster given, const char *check, enum finding_level level, const char *detail)
{
    static struct executor_config cfg;
    struct exec_ctx ctx = {.cfg = &cfg, .deadline_ms = clock_ms() + STEP_MS};
    const char *names = given.plain ? "* node1 " : "node1 ";
    const struct step step = {
        .blob = (const uint8_t *)names, .blob_bytes = strlen(names), .force = given.is_slow || given.event};

    open_root();
    fake_api_open();
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    cluster = given;
    fake_api_handler = serve;
    result.finding_count = 0;
    began_ms = clock_ms();
    assert_int_equal(new_pod_test(&ctx, &step, &result, NULL), 0);
    assert_string_equal(result.findings[0].check, check);
    assert_int_equal(result.findings[0].level, level);
    assert_non_null(strstr(result.findings[0].detail, detail));
    assert_non_null(strstr(get_file("/calls"), "/pods/a?gracePeriodSeconds=0"));
    assert_int_equal(strstr(get_file("/calls"), "kpeer/failed-new-pod") != NULL,
                     level == FINDING_RED && strcmp(check, "new-pod") == 0);
    assert_int_equal(strstr(get_file("/calls"), "kpeer/failed-scheduling") != NULL,
                     strcmp(check, "scheduling") == 0);
    assert_int_equal(strstr(get_file("/calls"), "/default/pods/b?gracePeriodSeconds=0") != NULL,
                     given.plain != NULL);
    remove_root(NULL);
}

static void test_a_pod_that_works(void **state)
{
    expect((struct cluster){"", RUNS, PASSED, .refusal = NULL}, "new-pod", FINDING_GREEN, "");
    expect((struct cluster){"", RUNS, "", .refusal = NULL}, "unchecked", FINDING_GREEN, "ran no probes");
    expect((struct cluster){KUBELET("v1.23.6"), RUNS, PASSED, .idle = "/jobs/"}, "new-pod", FINDING_GREEN,
           "");
}

static void test_limits(void **state)
{
    expect((struct cluster){"", RUNS, PASSED, .refusal = "violates PodSecurity"}, "pod-limits", FINDING_GREEN,
           "PodSecurity");
    expect((struct cluster){"", RUNS, PASSED, .refusal = "exceeded quota: q, requested: pods=1"},
           "pod-limits", FINDING_WARN, "a quota refuses");
    expect((struct cluster){"", RUNS, PASSED,
                            .refusal = "ValidatingAdmissionPolicy 'p' with binding 'b' denied request"},
           "pod-limits", FINDING_WARN, "an admission policy refuses");
    expect((struct cluster){TAINTED, RUNS, PASSED, .plain = PLACED(RUNS)}, "pod-limits", FINDING_GREEN,
           "node1 has the taint a:NoSchedule");
    expect((struct cluster){TAINTED, RUNS, PASSED, .plain = "\"spec\":{}"}, "pod-limits", FINDING_WARN,
           "node1 has the taint a:NoSchedule");
    expect((struct cluster){"", RUNS, PASSED, .plain = LIMITED}, "pod-limits", FINDING_WARN,
           "does not start in the namespace default");
    expect((struct cluster){"", "\"phase\":\"Failed\",\"reason\":\"OutOfpods\"", "", .refusal = NULL},
           "pod-limits", FINDING_WARN, "node1 is full");
}

static void test_faults(void **state)
{
    expect((struct cluster){"", RUNS, PASSED, .refusal = "error looking up service account default/default"},
           "scheduling", FINDING_RED, "service account");
    expect((struct cluster){"", RUNS, PASSED, .refusal = "Internal error occurred: failed calling webhook"},
           "admission", FINDING_RED, "webhook");
    expect((struct cluster){"", RUNS, PASSED, .idle = "/statefulsets/"}, "scheduling", FINDING_RED,
           "a new StatefulSet gets no pods");
    expect((struct cluster){KUBELET("v1.26.0"), RUNS, PASSED, .idle = "/jobs/"}, "scheduling", FINDING_RED,
           "a new Job gets no pods");
    expect((struct cluster){"", "\"phase\":\"Failed\",\"reason\":\"UnexpectedAdmissionError\"", "",
                            .refusal = NULL},
           "new-pod", FINDING_RED, "node1 does not start a new pod: UnexpectedAdmissionError");
    expect((struct cluster){"", RUNS, "[[\\\"cluster-dns\\\",2,\\\"no DNS\\\",\\\"\\\"]]", .refusal = NULL},
           "new-pod", FINDING_RED, "no DNS");
}

static void test_a_slow_host(void **state)
{
    expect((struct cluster){"", RUNS, PASSED, .plain = PLACED(RUNS), .is_slow = true,
                            .event = "failed to sync configmap cache: timed out waiting for the condition"},
           "new-pod", FINDING_GREEN, "");
}

static void test_an_error_ends_the_wait(void **state)
{
    expect((struct cluster){"", PENDING, "", .plain = PLACED(RUNS), .event = "Failed to create pod sandbox"},
           "new-pod", FINDING_RED, "node1 does not start a new pod: Failed to create pod sandbox");
    assert_string_equal(result.findings[0].host, "node1");
    assert_string_equal(result.findings[0].next, probes[PROBE_NEW_POD].next);
}

/* Only a real cordon or taint becomes a warning if no host takes the pod. */
static void test_a_message_sets_no_severity(void **state)
{
    expect((struct cluster){"", RUNS, PASSED, .refusal = "PodSecurity: node1 is cordoned",
                            .plain = "\"spec\":{}"},
           "pod-limits", FINDING_GREEN, "node1 is cordoned");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_pod_that_works),
                                       cmocka_unit_test(test_limits),
                                       cmocka_unit_test(test_faults),
                                       cmocka_unit_test(test_a_slow_host),
                                       cmocka_unit_test(test_an_error_ends_the_wait),
                                       cmocka_unit_test(test_a_message_sets_no_severity)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
