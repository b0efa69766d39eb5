#include "peer/executor/checks/drift/objects.h"

#include <fnmatch.h>
#include <time.h>

#include "peer/base/file.h"
#include "peer/base/timestamp.h"
#include "peer/executor/checks/drift/state.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/host/network/addons.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/network/dns.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/kube/objects.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"

#define SAVED        "system-objects.json"
#define DNS_PORT     53
#define VERSIONS_MAX 4
#define STABLE_S     10
#define BACK_OFF_S   330 /* the kubelet restarts a container within 300 s */
#define FORMING_S    600
#define SOONEST_MS   5000
#define BLIND_MS     35000 /* if etcd does not report changes */
#define LATEST_MS    300000
#define CRASHED      "@(Error|OOMKilled)"

struct surveying {
    struct exec_ctx *ctx;
    unsigned how, minor;
    struct objects_survey *s;
    const json_t *saved;
};

static bool has_match(const json_t *object, const char *path, const char *pattern)
{
    return fnmatch(pattern, jpath_text(object, path), FNM_EXTMATCH) == 0;
}

static time_t read_time(const json_t *object, const char *path)
{
    return timestamp_parse(jpath_text(object, path));
}

/* ---- what the user has replaced ---- */

static bool is_idle(const json_t *workload)
{
    const char *wanted =
        jpath_is(workload, "kind", "Deployment") ? "spec.replicas" : "status.desiredNumberScheduled";

    return jpath_number(workload, "status.observedGeneration") && !jpath_number(workload, wanted);
}

/* Finds the Service, of any name, at the address that pods ask or that `row` had. */
static int find_dns_service(const struct surveying *v, const struct system_object *row, json_t **out,
                            struct err *err)
{
    const json_t *former = json_array_get(json_object_get(v->saved, OBJECTS_PATH(row)), 0);
    const json_t *workload = json_object_get(v->s->live, OBJECTS_PATH(row + 1));
    json_auto_t *services = json_array();
    json_auto_t *kubelet = NULL;

    if (workload && !is_idle(workload) &&
        !objects_find_defect(row, json_object_get(v->s->live, OBJECTS_PATH(row)), former))
        return 0; /* kubeadm's DNS is intact */
    if (api_list(v->ctx, v->how, "/api/v1/services", services, err))
        return err->code;
    (void)files_load(v->ctx, "/var/lib/kubelet/config.yaml", &kubelet, NULL);
    const char *const addresses[] = {jpath_text(kubelet, "clusterDNS.0"),
                                     jpath_text(former, "spec.clusterIP")};
    for (size_t i = 0; !*out && i < COUNT_OF(addresses); i++) {
        const json_t *service = jpath_find(services, "spec.clusterIP", addresses[i]);
        for (size_t k = 0; !*out && k < json_array_size(jpath_at(service, "spec.ports")); k++)
            if (jpath_number(service, TEXTF("spec.ports.%zu.port", k)) == DNS_PORT)
                *out = json_deep_copy(service);
    }
    return 0;
}

static bool is_selected(const json_t *workload, const json_t *service)
{
    json_t *labels = jpath_at(workload, "spec.template.metadata.labels");
    json_auto_t *merged = json_copy(labels);

    return json_object_update(merged, jpath_at(service, "spec.selector")) == 0 &&
           json_equal(merged, labels) &&
           jpath_is(workload, "metadata.namespace", jpath_text(service, "metadata.namespace"));
}

static bool is_substitute(const struct system_object *row, const json_t *workload, const json_t *dns)
{
    const json_t *pod = jpath_at(workload, "spec.template");

    if (jpath_is(workload, "metadata.namespace", row->space) &&
        has_match(workload, "metadata.name", TEXTF("@(%s|" DNS_LOCAL ")", row->name)))
        return false;
    if (row->component == SYSTEM_DNS)
        return dns ? is_selected(workload, dns)
                   : jpath_is(workload, "metadata.namespace", row->space) &&
                         (has_match(workload, "metadata.name", "*@(coredns|kube-dns)!(*autoscaler)") ||
                          jpath_is(pod, "metadata.labels.k8s-app", "kube-dns"));
    if (cni_is_network_pod(pod) && !has_match(workload, "metadata.name", "*@(multus|istio|linkerd)*"))
        return row->component == SYSTEM_NETWORK || !text_after(apps_name(workload), cni_builtin.pod_prefix);
    return row->component == SYSTEM_PROXY && jpath_flag(pod, "spec.hostNetwork") &&
           has_match(workload, "metadata.name", "*@(-proxy|kube-router)*");
}

static bool is_turned_off(const struct surveying *v, const struct system_object *row)
{
    char first[CNI_NAME_BYTES], skipped[KUBEADM_ARG_MAX];
    json_auto_t *custom = NULL;

    if (row->component == SYSTEM_NETWORK) {
        cni_first_file(v->ctx, first);
        return v->ctx->cfg->cni == CNI_SETTING_NONE ||
               (!cni_of(v->ctx)->managed && (!json_object_get(v->saved, OBJECTS_PATH(row)) ||
                                             (first[0] && !strstr(first, cni_builtin.id))));
    }
    (void)custom_load(v->ctx, &custom, NULL);
    custom_skip_option(custom, skipped);
    return row->component == SYSTEM_POLICY || strstr(skipped, row->name) ||
           (row->component == SYSTEM_PROXY && v->ctx->cfg->cni == CNI_SETTING_NONE) ||
           jpath_flag(custom, TEXTF("kubeadm.ClusterConfiguration.%s.disabled",
                                    row->component == SYSTEM_DNS ? "dns" : "proxy"));
}

/* A component is gone on purpose if the configuration says so, or another workload does its job. */
static int find_replacement(const struct surveying *v, const struct system_object *row, const json_t *dns,
                            bool *found, struct err *err)
{
    const json_t *own = json_object_get(v->s->live, OBJECTS_PATH(row));
    json_auto_t *others = json_array();

    if (!objects_is_workload(row) || row->component == SYSTEM_PROBE ||
        (!objects_find_defect(row, own, NULL) && !is_idle(own) && (!dns || is_selected(own, dns))))
        return 0;
    *found = is_turned_off(v, row);
    if (!*found && (api_list(v->ctx, v->how, "/apis/apps/v1/daemonsets", others, err) ||
                    (row->component == SYSTEM_DNS &&
                     api_list(v->ctx, v->how, "/apis/apps/v1/deployments", others, err))))
        return err->code;
    json_each (other, others)
        *found |= is_substitute(row, other, dns);
    return 0;
}

/* ---- edits with which the pods fail ---- */

struct pod_summary {
    bool lacks_image, cannot_start, crashes;
    time_t started_s; /* the latest start that has lasted */
    time_t oldest_s;
};

/* A container in a crash loop is briefly running, or waiting for a new sandbox. */
static bool is_between_crashes(const json_t *status)
{
    const json_t *last = jpath_at(status, "lastState.terminated");
    time_t started = read_time(status, "state.running.startedAt"), ended = read_time(last, "finishedAt");

    return has_match(last, "reason", CRASHED) && ended < read_time(last, "startedAt") + STABLE_S &&
           time(NULL) < ended + BACK_OFF_S &&
           (started ? time(NULL) < started + STABLE_S
                    : has_match(status, "state.waiting.reason", "@(ContainerCreating|PodInitializing)"));
}

int objects_list_pods(struct exec_ctx *ctx, unsigned how, enum system_component component, json_t *pods,
                      struct err *err)
{
    json_auto_t *all = json_array();
    int rc = system_parts[component].pods ? api_list(ctx, how, system_parts[component].pods, all, err) : 0;

    json_each_while (pod, all, rc == 0) {
        const char *name = jpath_text(pod, "spec.nodeName");
        json_auto_t *node = NULL;

        if (name[0] && !parse_has_condition(pod, "Ready", "True"))
            rc = api_get(ctx, how | API_OPTIONAL, API_NODE(name), &node, err);
        if (!jpath_at(pod, "metadata.deletionTimestamp") && !parse_has_condition(node, "Ready", "Unknown"))
            json_array_append(pods, pod);
    }
    return rc;
}

static struct pod_summary summarize_pods(const json_t *pods)
{
    struct pod_summary sum = {0};

    json_each (pod, pods) {
        time_t started = read_time(pod, "status.containerStatuses.0.state.running.startedAt");
        time_t created = read_time(pod, "metadata.creationTimestamp");
        json_auto_t *all = json_array();

        if (has_match(pod, "status.phase", "@(Failed|Succeeded)"))
            continue;
        json_array_extend(all, jpath_at(pod, "status.initContainerStatuses"));
        json_array_extend(all, jpath_at(pod, "status.containerStatuses"));
        json_each (each, all)
            if (has_match(each, "state.waiting.reason", "*Image*"))
                sum.lacks_image = true;
            else if (has_match(each, "state.waiting.reason", "CrashLoopBackOff") ||
                     has_match(each, "state.terminated.reason", CRASHED) || is_between_crashes(each))
                sum.crashes = true;
            else
                sum.cannot_start |= has_match(each, "state.waiting.reason", "*Err*") ||
                                    has_match(each, "state.terminated.reason", "*Error");
        if (parse_has_condition(pod, "Ready", "True") && started > sum.started_s &&
            started + STABLE_S <= time(NULL))
            sum.started_s = started;
        if (!sum.oldest_s || created < sum.oldest_s)
            sum.oldest_s = created;
    }
    return sum;
}

time_t objects_find_last_edit(const json_t *object)
{
    time_t last = 0;

    json_each (each, jpath_at(object, "metadata.managedFields"))
        if (!has_match(each, "manager", "@(kube-controller-manager|" ADDONS_MANAGER ")") &&
            read_time(each, "time") > last)
            last = read_time(each, "time");
    return last;
}

/* The saved versions from before the pods' configuration became what it is in `now`. */
static json_t *list_earlier(const json_t *versions, const json_t *now)
{
    const char *part = json_object_get(now, "data") ? "data" : "spec.template";
    json_t *earlier = json_array();

    json_each_while (each, versions, jpath_at(now, part))
        if (json_equal(jpath_at(each, part), jpath_at(now, part)))
            json_array_clear(earlier);
        else
            json_array_append(earlier, each);
    return earlier;
}

static void add_fault(struct objects_survey *s, const char *path, enum object_fault fault,
                      const json_t *versions)
{
    json_object_set_new(s->faults, path, json_integer(fault));
    json_object_set(s->cures, path, json_array_get(versions, 0));
}

/* Only a program that has started reads its ConfigMap, and few fields decide whether an image is found. */
static bool can_explain(const struct system_object *row, const struct pod_summary *pods, const json_t *now,
                        const json_t *before)
{
    static const char *const fields[] = {"imagePullSecrets", "containers.0.image",
                                         "containers.0.imagePullPolicy", "containers.1", "initContainers"};

    for (size_t i = 0; pods->lacks_image && i < COUNT_OF(fields); i++) {
        const char *at = TEXTF("spec.template.spec.%s", fields[i]);
        if (jpath_at(now, at) != jpath_at(before, at) && !json_equal(jpath_at(now, at), jpath_at(before, at)))
            return true;
    }
    return objects_is_workload(row) ? pods->crashes || pods->cannot_start : row->key && pods->crashes;
}

/* An edit is blamed only if nothing else explains the failure, and no pod has started with it. */
static void judge_edit(const struct surveying *v, const struct system_object *row,
                       const struct pod_summary *pods, bool is_explained)
{
    const char *path = OBJECTS_PATH(row);
    const json_t *live = json_object_get(v->s->live, path), *versions = json_object_get(v->saved, path);
    json_auto_t *now = objects_strip(live), *earlier = list_earlier(versions, now);
    time_t edited = objects_find_last_edit(live), created = read_time(live, "metadata.creationTimestamp");
    bool has_worked = !system_parts[row->component].pods || pods->started_s > edited;

    if (!live || json_object_get(v->s->faults, path) || json_object_get(v->s->hardened, path))
        return;
    if (strcmp(row->kind, "ServiceAccount") == 0)
        v->s->has_stale_tokens[row->component] = pods->oldest_s && pods->oldest_s < created;
    if (is_idle(live)) {
        if (versions)
            add_fault(v->s, path, OBJECT_IDLE, versions);
    } else if (!has_worked && can_explain(row, pods, now, json_array_get(earlier, 0))) {
        if (!is_explained && (json_array_size(earlier) || (!versions && row->key && edited > created)))
            add_fault(v->s, path, OBJECT_CRASHES, earlier);
    } else {
        if (has_worked)
            json_array_clear(earlier);
        json_array_insert(earlier, 0, now);
        if (json_array_size(earlier) > VERSIONS_MAX)
            json_array_remove(earlier, VERSIONS_MAX - 1);
        json_object_set(v->s->versions, path, earlier);
    }
}

/* ---- the survey ---- */

/* A workload may have been changed to use a ConfigMap, Service or ServiceAccount of the user's. */
static bool is_needed(const struct system_object *row, const json_t *workload, const json_t *dns)
{
    const json_t *pod = jpath_at(workload, "spec.template.spec");

    if (dns && strcmp(row->kind, "Service") == 0)
        return jpath_is(dns, "metadata.name", row->name) && !is_selected(workload, dns);
    if (pod && row->key)
        return jpath_find(json_object_get(pod, "volumes"), "configMap.name", row->name);
    return !pod || strcmp(row->kind, "ServiceAccount") != 0 || jpath_is(pod, "serviceAccountName", row->name);
}

static int survey_component(const struct surveying *v, const struct system_object *rows, size_t count,
                            struct err *err)
{
    json_auto_t *pods = json_array();
    json_auto_t *dns = NULL;
    bool is_standard = rows->component != SYSTEM_NETWORK || !v->ctx->cfg->flannel_manifest[0];
    bool replaced = false, doomed = false; /* its namespace is being deleted */

    for (size_t i = 0; i < count; i++) {
        json_t *object = NULL;
        if (api_get(v->ctx, v->how | API_OPTIONAL, OBJECTS_PATH(&rows[i]), &object, err))
            return err->code;
        json_object_set_new(v->s->live, OBJECTS_PATH(&rows[i]), object);
    }
    if ((rows->component == SYSTEM_DNS && find_dns_service(v, &rows[count - 2], &dns, err)) ||
        find_replacement(v, &rows[count - 1], dns, &replaced, err) ||
        objects_list_pods(v->ctx, v->how, rows->component, pods, err))
        return err->code;
    for (size_t i = 0; !replaced && i < count; i++) {
        const char *path = OBJECTS_PATH(&rows[i]);
        json_t *versions = json_object_get(v->saved, path);
        enum object_fault defect =
            objects_find_defect(&rows[i], json_object_get(v->s->live, path), json_array_get(versions, 0));
        if (doomed && rows[i].space[0])
            defect = OBJECT_MISSING;
        doomed |= defect && strcmp(rows[i].kind, "Namespace") == 0;
        json_object_set(v->s->versions, path, versions);
        if (defect && rows[i].prevents)
            json_object_set_new(v->s->hardened, path, json_true());
        else if (defect && (versions || (is_standard && v->minor >= rows[i].since)) &&
                 is_needed(&rows[i], json_object_get(v->s->live, OBJECTS_PATH(&rows[count - 1])), dns))
            add_fault(v->s, path, defect, versions);
    }
    const struct pod_summary summary = summarize_pods(pods);
    bool is_explained = json_object_size(v->s->faults) > 0;
    while (!replaced && count-- > 0)
        judge_edit(v, &rows[count], &summary, is_explained);
    return 0;
}

int objects_survey(struct exec_ctx *ctx, unsigned how, struct objects_survey *s, struct err *err)
{
    json_auto_t *system = NULL, *version = NULL,
                *file = json_load_file(FILES_STATE(ctx, SAVED), JSON_ALLOW_NUL, NULL);

    if (api_get(ctx, how, API_SYSTEM, &system, err) || api_get(ctx, how, "/version", &version, err))
        return err->code;
    *s = (struct objects_survey){json_object(), json_object(), json_object(), .cures = json_object(),
                                 .hardened = json_object()};
    mem_clip_text(s->uid, sizeof s->uid, jpath_text(system, "metadata.uid"));
    const struct surveying v = {ctx, how, (unsigned)strtoul(jpath_text(version, "minor"), NULL, 0), s,
                                jpath_is(file, "uid", s->uid) ? json_object_get(file, "versions") : NULL};
    for (const struct system_object *first = system_objects, *end = first; first->kind; first = end) {
        while (end->component == first->component)
            end++;
        if (!strstr(apps_annotation(system, OBJECTS_UNMANAGED), system_parts[first->component].name) &&
            survey_component(&v, first, (size_t)(end - first), err))
            return err->code;
    }
    s->is_forming = !v.saved && json_object_get(s->faults, PROBE_DAEMONSET) &&
                    time(NULL) < read_time(system, "metadata.creationTimestamp") + FORMING_S;
    return 0;
}

void objects_survey_fini(struct objects_survey *s)
{
    json_decref(s->live);
    json_decref(s->versions);
    json_decref(s->faults);
    json_decref(s->cures);
    json_decref(s->hardened);
    *s = (struct objects_survey){0};
}

bool objects_is_locked_out(struct exec_ctx *ctx)
{
    return ctx->api_status == WEB_FORBIDDEN && !api_is_starting(ctx) &&
           api_get(ctx, API_QUICK, API_SYSTEM, NULL, NULL) && ctx->api_status == WEB_FORBIDDEN;
}

/* ---- the health check ---- */

/* One request to etcd saves fifty to the API server while nothing changes. 0: unknown. */
static json_int_t sum_revisions(const struct exec_ctx *ctx)
{
    json_t *ranges = json_array();
    json_auto_t *found = NULL;
    json_int_t sum = 0;

    for (const struct system_object *row = system_objects; row->kind; row++)
        json_array_append_new(ranges, json_pack("{s:{s:o,s:b,s:b}}", "request_range", "key",
                                                etcd_encode(OBJECTS_KEY(row)), "keys_only", true,
                                                "serializable", true));
    (void)etcd_post(ctx, ETCD_LOCAL, "kv/txn", json_pack("{s:o}", "success", ranges), WEB_MS, &found, NULL);
    for (size_t i = 0; system_objects[i].kind; i++)
        sum +=
            strtoll(jpath_text(found, TEXTF("responses.%zu.response_range.kvs.0.mod_revision", i)), NULL, 0);
    return sum;
}

/* Other checks report pods that fail or are scaled to zero, with more detail. False: no result. */
static bool describe_faults(struct exec_ctx *ctx, char out[static ERR_TEXT_BYTES], json_t *hardened)
{
    cleanup_survey struct objects_survey s = {0};
    struct err why = {0};
    size_t count = 0;

    if (objects_survey(ctx, API_QUICK, &s, &why))
        return objects_is_locked_out(ctx) && snprintf(out, ERR_TEXT_BYTES,
                                                      "admin.conf has lost its rights: ClusterRoleBinding "
                                                      "kubeadm:cluster-admins is missing or invalid");
    if (s.is_forming)
        return false;
    json_object_clear(hardened);
    json_object_update(hardened, s.hardened);
    state_store(FILES_STATE(ctx, SAVED), json_pack("{s:s,s:O}", "uid", s.uid, "versions", s.versions));
    for (const struct system_object *row = system_objects; row->kind; row++) {
        enum object_fault fault = objects_get_fault(&s, OBJECTS_PATH(row));
        if ((fault == OBJECT_MISSING || fault == OBJECT_INVALID) && count++ < 2)
            text_append(out, ERR_TEXT_BYTES, "; ", "%s %s", OBJECTS_NAME(row), object_fault_texts[fault]);
    }
    if (count > 2)
        text_append(out, ERR_TEXT_BYTES, "; ", "and %zu more", count - 2);
    return true;
}

void drift_check_objects(struct exec_ctx *ctx, struct step_result *result)
{
    if (ctx->dry_run || !files_exists(ctx, KUBE_ADMIN))
        return;
    json_auto_t *last = json_load_file(exec_at(ctx, OBJECTS_STAMP), 0, NULL);
    uint64_t age_ms = last ? clock_ms() - (uint64_t)jpath_number(last, "at_ms") : UINT64_MAX;
    const char *text = jpath_text(last, "text");
    json_int_t sum = age_ms < SOONEST_MS ? 0 : sum_revisions(ctx);
    json_auto_t *hardened = json_object();
    char fresh[ERR_TEXT_BYTES] = "";

    json_object_update(hardened, json_object_get(last, "hardened"));
    if (age_ms >= SOONEST_MS &&
        (text[0] || sum != jpath_number(last, "sum") || age_ms >= (sum ? LATEST_MS : BLIND_MS))) {
        sum = describe_faults(ctx, fresh, hardened) ? sum : -1;
        text = fresh;
        state_store(exec_at(ctx, OBJECTS_STAMP),
                    json_pack("{s:I,s:I,s:s,s:O}", "at_ms", (json_int_t)clock_ms(), "sum", sum, "text", text,
                              "hardened", hardened));
    }
    if (text[0])
        probe_add(result, probe_finding(PROBE_COMPONENTS, FINDING_RED, text, NULL));
    for (const struct system_object *row = system_objects; row->kind; row++)
        if (row->prevents && json_object_get(hardened, OBJECTS_PATH(row)))
            probe_add(result, probe_finding(PROBE_HARDENING, FINDING_WARN, row->prevents,
                                            TEXTF("to undo that: `kubectl %s`", HINT_SYNTAX(row->undo))));
}

void drift_forget_objects(const struct exec_ctx *ctx)
{
    (void)file_remove(FILES_STATE(ctx, SAVED), NULL);
    (void)file_remove(exec_at(ctx, OBJECTS_STAMP), NULL);
}
