#include "peer/executor/checks/verify/new_pod.h"

#include <fnmatch.h>
#include <sodium.h>

#include "peer/executor/host/node/node_settings.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/objects.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define STAGE_MS    5000  /* a quick test continues for this long after a pod has made progress */
#define QUICK_MS    17000 /* but no longer than this in all */
#define LIFE_S      120   /* then Kubernetes deletes what an interrupted test has left */
#define TIMEOUTS    "timed out|deadline exceeded" /* a slow host's kubelet reports these, and retries */
#define RUN_LABEL   "kpeer/run"
#define DRY_RUN     "/api/v1/namespaces/default/pods?dryRun=All"
#define PLAIN_FAILS "a new pod does not start in the namespace default: "
#define PLAIN_NEXT  "`kubectl describe namespace default`; `kubectl get events`"
#define BUSY_NEXT   "if the host is only busy, repeat `sudo kpeer why`; otherwise: " PROBE_REPAIR
#define POLICY_NEXT "`kubectl get resourcequotas,limitranges -A`; or change the policy that it names"

enum stage { STAGE_MISSING, STAGE_CREATED, STAGE_SCHEDULED, STAGE_RUNNING, STAGE_PROBING };

/* Without a Node: the plain pod. Like a user's, it is in the namespace default, and any host may take it. */
struct host {
    const json_t *node;
    const char *name;
    struct test_pods *pods;
    char deployment[STEP_NAME_BYTES];
    struct parse_pod pod;
    char state[STEP_DETAIL_BYTES]; /* that of the pod, or the message of its Event */
    uint64_t running_ms;
    enum stage stage;
    bool is_done;
    bool has_error;       /* Kubernetes says why the pod does not run, so it is not just slow */
    struct finding found; /* what is wrong so far; no check: nothing */
    enum probe_id probe;  /* the one that has failed in the pod */
};

struct test {
    struct exec_ctx *ctx;
    struct step_result *result;
    char job[STEP_NAME_BYTES];
    struct test_pods pods, plain;
    json_t *nodes;
    struct host host[TEST_HOSTS_MAX + 1];
    size_t count;
    bool wants_plain, is_patient, until_scheduled;
    unsigned controllers; /* those that have not acted yet */
    struct finding fault; /* of the control plane */
    uint64_t began_ms, progress_ms, until_ms;
};

static bool contains(const char *text, const char *patterns)
{
    return fnmatch(TEXTF("*@(%s)*", patterns), text, FNM_EXTMATCH) == 0;
}

/* ---- limits that an administrator has set ---- */

static struct finding describe_limit(const char *text, const char *next)
{
    return probe_finding(PROBE_POD_LIMITS, FINDING_WARN, text, next);
}

static void add_finding(struct test *t, const char *host, struct finding found)
{
    mem_clip_text(found.host, sizeof found.host, host);
    probe_add(t->result, found);
}

/* A cordon or a taint is only a note while another host takes new pods. */
static void add_note(struct test *t, const char *host, const char *text, const char *next)
{
    add_finding(t, host, probe_finding(PROBE_POD_LIMITS, FINDING_GREEN, text, next));
}

/* A controller that lacks its rights, or a webhook that is down, is a fault. */
static struct finding describe_refusal(const char *space, const char *message)
{
    const char *text = TEXTF("new pods are refused in the namespace %s: %s", space, message);

    if (strstr(message, "failed calling webhook"))
        return probe_finding(PROBE_ADMISSION, FINDING_RED, text,
                             "start its server: `kubectl get mutatingwebhookconfigurations,"
                             "validatingwebhookconfigurations`");
    if (contains(message, "quota|denied|PodSecurity|usage per|ratio per|image policy"))
        return describe_limit(TEXTF("%s refuses new pods in the namespace %s: %s",
                                    strstr(message, "quota") ? "a quota" : "an admission policy", space,
                                    message),
                              POLICY_NEXT);
    return probe_finding(PROBE_SCHEDULING, FINDING_RED, text, NULL);
}

/* A master's own taint and those from kpeer's settings are as intended. */
static void check_taints(struct test *t, const struct host *h)
{
    json_auto_t *settings = json_loads(apps_annotation(h->node, NODE_SETTINGS), 0, NULL);

    json_each (taint, jpath_at(h->node, "spec.taints")) {
        const char *id = TEXTF("%s:%s", jpath_text(taint, "key"), jpath_text(taint, "effect"));

        if (contains(id, ":PreferNoSchedule|/unschedulable:|" NODE_SETTINGS_TAINT) ||
            json_object_get(json_object_get(settings, "taints"), id) ||
            (failures_is_master(h->node) && contains(id, "node-role.kubernetes.io/@(control-plane|master):")))
            continue;
        add_note(t, h->name, TEXTF("%s has the taint %s: it takes only pods that tolerate it", h->name, id),
                 TEXTF("`kubectl taint node %s %s-`; to keep it, add it to `taints` in that "
                       "host's kpeer.yaml",
                       HINT_WORD(h->name), HINT_WORD(id)));
        return;
    }
}

/* A rule that only asks for a security context or for resource limits is hardening, so it is a note. Leaves
 * the plainest container that the namespace default admits, or returns false. */
static bool check_admission(struct test *t, json_t *container)
{
    static const char *const extras[] = {"securityContext", "resources"};
    json_auto_t *strict = json_copy(container);
    json_auto_t *pod = json_pack("{s:s,s:s,s:{s:s},s:{s:[O]}}", "apiVersion", "v1", "kind", "Pod", "metadata",
                                 "name", NEW_POD_NAME, "spec", "containers", container);
    struct finding refusal = {0};
    struct err why = {0};

    for (size_t i = 0; i < COUNT_OF(extras); i++)
        json_object_del(container, extras[i]);
    for (size_t i = 0; api_create(t->ctx, API_ONCE, DRY_RUN, pod, &why); i++) {
        refusal = describe_refusal("default", why.text);
        if (refusal.level == FINDING_WARN && i < COUNT_OF(extras)) {
            json_object_set(container, extras[i], json_object_get(strict, extras[i]));
            continue;
        }
        if (t->ctx->api_status && probe_is(refusal.check, PROBE_SCHEDULING))
            t->fault = refusal;
        else
            probe_add(t->result, refusal);
        return false;
    }
    if (refusal.check[0])
        add_note(t, "", refusal.detail, refusal.next);
    return true;
}

/* ---- the objects ---- */

/* A cordoned host may be draining, so it gets a pod only to clear an earlier failure. */
static void add_host(struct test *t, const json_t *node)
{
    struct host *h = &t->host[t->count];
    bool is_cordoned = jpath_flag(node, "spec.unschedulable");

    *h = (struct host){.node = node, .name = apps_name(node), .pods = &t->pods};
    text_format(h->deployment, sizeof h->deployment, "%s-%zu", t->job, t->count);
    if (is_cordoned)
        add_note(t, h->name, TEXTF("%s is cordoned: it takes no new pods", h->name),
                 TEXTF("`kubectl uncordon %s`", HINT_WORD(h->name)));
    check_taints(t, h);
    t->count += !is_cordoned || failures_has(node, PROBE_NEW_POD) || failures_has(node, PROBE_SCHEDULING);
}

/* Otherwise the scheduler would evict a pod of lower priority from a full host. */
static const char *create_priority(struct exec_ctx *ctx)
{
    json_auto_t *priority =
        json_pack("{s:s,s:s,s:{s:s},s:i,s:s}", "apiVersion", "scheduling.k8s.io/v1", "kind", "PriorityClass",
                  "metadata", "name", NEW_POD_NAME, "value", 0, "preemptionPolicy", "Never");

    return api_create(ctx, API_ONCE | API_OPTIONAL, "/apis/scheduling.k8s.io/v1/priorityclasses", priority,
                      NULL)
               ? ""
               : NEW_POD_NAME;
}

/* An owner must be in the same namespace, so this pod has its own. */
static void add_plain(struct test *t, json_t *deployment, const char *image)
{
    json_t *spec = jpath_at(deployment, "spec.template.spec");
    struct err why = {0};

    if (!check_admission(t, jpath_at(spec, "containers.0")) || !t->wants_plain)
        return;
    if (test_pods_begin(&t->plain, image, LIFE_S, &why)) {
        probe_add(t->result, probe_finding(PROBE_UNCHECKED, FINDING_GREEN,
                                           TEXTF("new pods in the namespace default: %s", why.text), ""));
        return;
    }
    json_object_del(spec, "tolerations");
    json_object_del(spec, "affinity");
    t->host[t->count] = (struct host){.pods = &t->plain};
    mem_clip_text(t->host[t->count].deployment, STEP_NAME_BYTES, t->job);
    if (test_pods_create(&t->plain, deployment, &why))
        probe_add(t->result, describe_refusal("default", why.text));
    else
        t->count++;
}

static json_t *make_deployment(const struct test *t, const char *name, const char *node, const char *image,
                               const char *priority)
{
    const struct manifest_field fields[] = {{"name", name},
                                            {"node", node},
                                            {"image", image},
                                            {"priority", priority},
                                            {"run", t->job},
                                            {"repeat", t->is_patient ? "once" : ""},
                                            {0}};
    json_auto_t *documents = NULL;

    (void)manifest_load(new_pod_yaml, fields, &documents, NULL);
    return json_incref(json_array_get(documents, 0));
}

static int create_objects(struct test *t, struct err *err)
{
    json_auto_t *probe = NULL;
    int rc = api_get(t->ctx, API_ONCE, PROBE_DAEMONSET, &probe, err);
    const char *image = jpath_text(probe, "spec.template.spec.containers.0.image");

    if (rc || (rc = test_pods_begin(&t->pods, image, LIFE_S, err)))
        return rc;
    const char *priority = create_priority(t->ctx);
    for (const struct host *h = t->host; h < t->host + t->count; h++) {
        json_auto_t *deployment = make_deployment(t, h->deployment, h->name, image, priority);

        if ((rc = test_pods_create(&t->pods, deployment, err)))
            return rc;
    }
    json_auto_t *plain = make_deployment(t, t->job, t->job, image, priority);
    t->controllers = controllers_create(
        &t->pods, plain, jpath_text(json_array_get(t->nodes, 0), "status.nodeInfo.kubeletVersion"));
    add_plain(t, plain, image);
    return 0;
}

/* ---- how far a pod has come: each function sets h->found, and returns whether that is final ---- */

static bool judge_missing(struct test *t, struct host *h)
{
    json_auto_t *deployment = api_read_as_admin(
        t->ctx, TEXTF("/apis/apps/v1/namespaces/%s/deployments/%s", h->pods->space, h->deployment));
    const json_t *failure = parse_find_condition(deployment, "ReplicaFailure");

    if (!failure)
        failure = jpath_find(jpath_at(deployment, "status.conditions"), "reason", "ReplicaSetCreateError");
    h->has_error = failure != NULL;
    h->found = failure ? describe_refusal(h->pods->space, jpath_text(failure, "message"))
                       : probe_finding(PROBE_SCHEDULING, FINDING_RED,
                                       "the controller manager creates no pod for a new Deployment", NULL);
    return !probe_is(h->found.check, PROBE_SCHEDULING);
}

/* The hosts' own pods find their faults, so what stops only this pod is a rule of its namespace. */
static bool judge_plain(struct host *h, const json_t *pod)
{
    bool has_sidecar = jpath_at(pod, "spec.containers.1") || jpath_at(pod, "spec.initContainers.0");

    if (h->pod.started && (h->pod.running || has_sidecar))
        h->found = (struct finding){0};
    else if (!h->pod.node[0])
        h->found = describe_limit(TEXTF("no host takes a new pod in the namespace default: %s", h->state),
                                  contains(h->state, "nodes are available: +([0-9]) node*taint")
                                      ? "add a host, or set pods_on_masters: true in a master's kpeer.yaml"
                                      : "`kubectl describe namespace default`; `kubectl describe nodes`");
    else if (!h->has_error && (has_sidecar || !jpath_at(pod, "spec.containers.0.resources.limits")))
        h->found = probe_finding(PROBE_UNCHECKED, FINDING_GREEN,
                                 "new pods in the namespace default: the test pod was too slow", "");
    else
        h->found = describe_limit(TEXTF(PLAIN_FAILS "%s", h->state), PLAIN_NEXT);
    return !h->found.check[0];
}

static bool judge_waiting(struct host *h, const json_t *pod)
{
    bool is_rejected = jpath_is(pod, "status.phase", "Failed");
    const char *state =
        is_rejected ? TEXTF("%s: %s", jpath_text(pod, "status.reason"), jpath_text(pod, "status.message"))
                    : h->state;

    if (contains(state, "Too many pods|Insufficient |OutOf"))
        h->found = describe_limit(
            TEXTF("%s is full: %s", h->name, state),
            TEXTF("`kubectl describe node %s`; remove pods, or add a host", HINT_WORD(h->name)));
    else if (h->pod.node[0])
        h->found = test_pods_describe(h->name, false, state, is_rejected || h->has_error ? NULL : BUSY_NEXT);
    else
        h->found = probe_finding(PROBE_SCHEDULING, FINDING_RED,
                                 parse_find_condition(pod, "PodScheduled")
                                     ? TEXTF("the scheduler cannot place a new pod: %s", state)
                                     : "the scheduler does not schedule a new pod",
                                 NULL);
    return is_rejected || h->found.level == FINDING_WARN;
}

/* The host's annotation is empty while its probes run, and then has one row. */
static bool judge_running(struct host *h, const json_t *pod)
{
    json_auto_t *rows = json_loads(apps_annotation(pod, TEST_RESULTS), 0, NULL);
    const char *detail = "its probes of Services and DNS have not finished", *next = NULL, *check = "";
    int level = rows ? FINDING_RED : FINDING_WARN;

    h->running_ms = h->running_ms ? h->running_ms : clock_ms();
    (void)json_unpack(json_array_get(rows, 0), "[siss]", &check, &level, &detail, &next);
    h->probe = level == FINDING_RED ? probe_id_of(check) : PROBE_NONE;
    if (level == FINDING_GREEN)
        h->found = (struct finding){0};
    else if (level == FINDING_WARN)
        h->found = probe_finding(
            PROBE_UNCHECKED, FINDING_GREEN,
            TEXTF("Services and DNS in a new pod on %s: its agent ran no probes there", h->name), "");
    else
        h->found = test_pods_describe(h->name, true, detail, next && *next ? next : NULL);
    return rows ? *check != '\0' : clock_ms() >= h->running_ms + TEST_AGENT_MS;
}

/* Only an Event has the error of a sandbox or a volume. */
static void read_events(const struct test *t, struct host *h)
{
    json_auto_t *events = api_read_as_admin(
        t->ctx, TEXTF("/api/v1/namespaces/%s/events?fieldSelector=type%%3DWarning,involvedObject.uid%%3D%s",
                      h->pods->space, h->pod.uid));

    json_each_while (event, json_object_get(events, "items"), !h->has_error) {
        if (contains(jpath_text(event, "reason"), "FailedScheduling|DNSConfigForming"))
            continue;
        mem_clip_words(h->state, sizeof h->state, jpath_text(event, "message"));
        h->has_error = !contains(jpath_text(event, "message"), TIMEOUTS);
    }
}

static enum stage find_stage(const struct host *h, const json_t *pod)
{
    if (h->pod.running)
        return *apps_annotation(pod, TEST_RESULTS) ? STAGE_PROBING : STAGE_RUNNING;
    if (h->pod.node[0])
        return STAGE_SCHEDULED;
    return pod ? STAGE_CREATED : STAGE_MISSING;
}

/* The end of a wait that lasts for `idle_ms` since a pod has last made progress. */
static uint64_t find_end_ms(const struct test *t, uint64_t idle_ms, uint64_t most_ms)
{
    uint64_t ms = t->progress_ms - t->began_ms + idle_ms;

    if (ms < PROBE_NEW_POD_MS)
        return t->began_ms + PROBE_NEW_POD_MS;
    return t->began_ms + (ms < most_ms ? ms : most_ms);
}

static bool judge_host(struct test *t, struct host *h)
{
    const json_t *pod = NULL;

    json_each_while (each, json_object_get(h->pods->list, "items"), !pod)
        if (jpath_is(each, "metadata.labels.kpeer/test", h->deployment))
            pod = parse_pod_named(h->pods->list, apps_name(each), &h->pod);
    mem_clip_words(h->state, sizeof h->state, h->pod.state);
    if (find_stage(h, pod) > h->stage)
        t->progress_ms = clock_ms();
    h->stage = find_stage(h, pod);
    if (!pod)
        return judge_missing(t, h);
    if (h->stage == STAGE_CREATED)
        h->has_error = parse_find_condition(pod, "PodScheduled") != NULL;
    else
        h->has_error = contains(h->state, "Err|BackOff|Failed") && !contains(h->state, TIMEOUTS);
    if (h->stage == STAGE_SCHEDULED && !h->has_error && clock_ms() >= t->began_ms + STAGE_MS)
        read_events(t, h);
    if (!h->node)
        return judge_plain(h, pod);
    return h->pod.running ? judge_running(h, pod) : judge_waiting(h, pod);
}

/* A host's objects are deleted as soon as possible: a rejected pod is replaced again and again. A user does
 * not wait long for a pod that has an error. */
static bool judge_hosts(void *test)
{
    struct test *t = test;
    bool is_done = true, may_be_slow = false;

    for (struct host *h = t->host; h < t->host + t->count; h++) {
        if (h->is_done)
            continue;
        if (!h->node)
            test_pods_read(h->pods);
        h->is_done = h->pods->list && judge_host(t, h);
        h->is_done |= t->until_scheduled && h->pod.node[0];
        if (h->is_done)
            test_pods_delete_deployment(h->pods, TEXTF("kpeer%%2Ftest%%3D%s", h->deployment));
        is_done &= h->is_done;
        may_be_slow |= !h->is_done && !h->has_error;
    }
    if (t->is_patient && (is_done || may_be_slow || !t->wants_plain))
        t->until_ms = find_end_ms(t, PROBE_SLOW_POD_MS, PROBE_LONGEST_POD_MS);
    else
        t->until_ms = find_end_ms(t, STAGE_MS, t->is_patient ? PROBE_LONGEST_POD_MS : QUICK_MS);
    return is_done && controllers_have_acted(t->ctx, t->job, &t->controllers);
}

/* A fault also stops the plain pod. If that finds no host, a cordon or a taint is the cause. */
static void report_plain(struct test *t, const struct host *h)
{
    struct finding *all = t->result->findings;

    for (const struct finding *f = all; f < all + t->result->finding_count; f++)
        if (f->level == FINDING_RED)
            return;
    for (struct finding *f = all; h->pod.found && !h->pod.node[0] && f < all + t->result->finding_count; f++)
        if (probe_is(f->check, PROBE_POD_LIMITS) && f->host[0])
            f->level = FINDING_WARN;
    probe_add(t->result, h->found);
}

/* A host whose tunnel is broken is the reason that the others do not reach its pods. */
static void drop_explained_failures(struct test *t)
{
    bool has_broken_tunnel = false;

    for (const struct host *h = t->host; h < t->host + t->count; h++)
        has_broken_tunnel |= h->probe == PROBE_FLANNEL;
    for (struct host *h = t->host; has_broken_tunnel && h < t->host + t->count; h++)
        if (h->probe == PROBE_POD_TRAFFIC)
            h->found = (struct finding){0};
}

/* One scheduled pod shows that the control plane works. */
static void store_results(struct test *t)
{
    const struct finding *unscheduled = NULL;
    bool is_scheduled = false;

    drop_explained_failures(t);
    for (struct host *h = t->host; h < t->host + t->count; h++) {
        bool fails = probe_is(h->found.check, PROBE_NEW_POD);

        if (h->found.check[0] && !h->node)
            report_plain(t, h);
        else if (h->found.check[0])
            add_finding(t, h->pod.found && !probe_is(h->found.check, PROBE_SCHEDULING) ? h->name : "",
                        h->found);
        if (probe_is(h->found.check, PROBE_SCHEDULING))
            unscheduled = &h->found;
        else if (h->node && !t->until_scheduled && (fails || h->is_done))
            failures_store(t->ctx, t->nodes, h->name, PROBE_NEW_POD, fails ? &h->found : NULL);
        is_scheduled |= h->pod.node[0] || (h->node && h->is_done);
    }
    if (is_scheduled && !controllers_have_acted(t->ctx, t->job, &t->controllers))
        t->fault = controllers_describe(t->controllers);
    if (t->fault.check[0])
        probe_add(t->result, t->fault);
    else if (unscheduled && !is_scheduled)
        t->fault = *unscheduled;
    if (is_scheduled || t->fault.check[0])
        failures_store(t->ctx, t->nodes, NULL, PROBE_SCHEDULING, t->fault.check[0] ? &t->fault : NULL);
}

static void add_hosts(struct test *t, const char *names)
{
    const json_t *nodes = t->nodes;
    char name[STEP_NAME_BYTES];

    for (size_t i = 0; i < TEST_HOSTS_MAX && text_next_word(&names, " ", name, sizeof name); i++) {
        if (i + 1 == TEST_HOSTS_MAX && json_array_size(nodes) > TEST_HOSTS_MAX)
            probe_add(t->result,
                      probe_finding(PROBE_UNCHECKED, FINDING_GREEN,
                                    TEXTF("new pods on %zu more hosts: `sudo kpeer why HOST` tests one",
                                          json_array_size(nodes) - i - 1),
                                    ""));
        if (jpath_find(nodes, "metadata.name", name))
            add_host(t, jpath_find(nodes, "metadata.name", name));
        else
            add_finding(t, name, probe_finding(PROBE_NODE, FINDING_RED, TEXTF("%s has no Node", name), NULL));
    }
}

static void await_pods(struct test *t)
{
    t->began_ms = t->progress_ms = clock_ms();
    for (struct host *h = t->host; h < t->host + t->count; h++)
        h->found =
            probe_finding(PROBE_SCHEDULING, FINDING_RED, "the API server does not list new pods", NULL);
    if (t->count)
        (void)test_pods_await(&t->pods, judge_hosts, t, &t->until_ms, NULL);
    store_results(t);
}

static void run_test(struct test *t, const char *names)
{
    json_auto_t *nodes = t->nodes = json_array();
    struct err why = {0};
    int rc = api_list(t->ctx, API_ONCE, API_NODES, nodes, &why);

    text_format(t->job, sizeof t->job, NEW_POD_NAME "-%08x", randombytes_random());
    t->pods = (struct test_pods){t->ctx, PROBE_NAMESPACE, RUN_LABEL, t->job, .how = API_ONCE};
    t->plain = (struct test_pods){t->ctx, "default", RUN_LABEL, t->job, .how = API_ONCE};
    t->wants_plain = names[0] == '*';
    if (rc == 0)
        add_hosts(t, names + t->wants_plain);
    if (rc == 0 && (t->count || t->wants_plain))
        rc = create_objects(t, &why);
    if (rc == 0)
        await_pods(t);
    else
        probe_add(t->result, t->ctx->api_status ? describe_refusal(PROBE_NAMESPACE, why.text)
                                                : probe_finding(PROBE_API, FINDING_RED, why.text, NULL));
    bool was_canceled = spawn_canceled();
    if (t->pods.owner)
        (void)test_pods_end(&t->pods, false, NULL);
    if (t->plain.owner)
        (void)test_pods_end(&t->plain, false, NULL);
    if (was_canceled)
        spawn_cancel();
}

int new_pod_test(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct test t = {.ctx = ctx, .result = result, .is_patient = step->force};
    size_t kept = 0;

    if (ctx->dry_run || exec_ignores(ctx->cfg, probes[PROBE_NEW_POD].check, NULL))
        return err_set(err, KPEER_EREFUSED, "ignore_preflight turns that test off");
    run_test(&t, TEXTF("%.*s", (int)step->blob_bytes, (const char *)step->blob));
    for (size_t i = 0; i < result->finding_count; i++)
        if (!exec_ignores(ctx->cfg, result->findings[i].check, NULL))
            result->findings[kept++] = result->findings[i];
    result->finding_count = kept;
    probe_add(result, probe_finding(PROBE_NEW_POD, FINDING_GREEN, "the test has run", ""));
    return exec_pause(ctx, 0, err);
}

bool new_pod_is_scheduled(struct exec_ctx *ctx, const char *node, struct finding *fault)
{
    struct step_result result = {0};
    struct test t = {.ctx = ctx, .result = &result, .until_scheduled = true};

    run_test(&t, node);
    if (fault)
        *fault = t.fault;
    return t.host[0].pod.node[0] && !t.fault.check[0];
}
