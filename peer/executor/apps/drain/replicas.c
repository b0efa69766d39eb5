#include "peer/executor/apps/drain/replicas.h"

#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/apps/drain/alive.h"
#include "peer/executor/apps/drain/drain.h"
#include "peer/executor/apps/drain/evict.h"
#include "peer/executor/apps/storage/hanging.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

/* A ConfigMap, so that it outlasts a reboot of the master and a change of the acting one. */
#define RECORD_NAME "kpeer-displaced"
#define RECORD      PROBE_PATH "/configmaps/" RECORD_NAME

/* ---- pods ---- */

/* Other controllers need not replace a pod, and those of databases protect theirs with a budget. */
static const char *workload_of(const json_t *pod, char out[static PATH_MAX + 1])
{
    static const char *const kinds[][2] = {
        {"ReplicaSet", "replicasets"}, {"StatefulSet", "statefulsets"}, {"DaemonSet", "daemonsets"}};

    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        const json_t *owner = parse_find_controller(pod, kinds[i][0]);

        if (owner)
            return text_print(out, "%s/%s/%s", jpath_text(pod, "metadata.namespace"), kinds[i][1],
                              jpath_text(owner, "name"));
    }
    return "";
}

static bool belongs_to(const json_t *pod, const char *workload)
{
    char own[PATH_MAX + 1];

    return strcmp(workload_of(pod, own), workload) == 0 && !jpath_at(pod, "metadata.deletionTimestamp");
}

/* On this Node, or on all others. A pod that hangs may seem ready, but no replacement could mount its volume.
 */
static json_int_t count_ready(const json_t *pods, const char *workload, const char *node, bool here)
{
    json_int_t count = 0;

    json_each (pod, pods)
        count += jpath_is(pod, "spec.nodeName", node) == here && parse_has_condition(pod, "Ready", "True") &&
                 belongs_to(pod, workload) && !hanging_read_condition(pod);
    return count;
}

json_t *replicas_count(const json_t *pods, const char *node)
{
    json_t *counts = json_object();

    json_each (pod, pods) {
        char text[PATH_MAX + 1];
        const char *workload = jpath_is(pod, "spec.nodeName", node) ? workload_of(pod, text) : "";
        json_int_t here = workload[0] ? count_ready(pods, workload, node, true) : 0;

        if (here)
            json_object_set_new(counts, workload,
                                json_integer(here + count_ready(pods, workload, node, false)));
    }
    return counts;
}

const json_t *replicas_find_crowded(const json_t *pods, const char *workload, const char *node)
{
    if (count_ready(pods, workload, node, true) < 2 || count_ready(pods, workload, node, false) > 0)
        return NULL;
    for (size_t i = json_array_size(pods); i-- > 0;) /* a StatefulSet recreates its pods in order */
        if (belongs_to(json_array_get(pods, i), workload) &&
            parse_has_condition(json_array_get(pods, i), "Ready", "True"))
            return json_array_get(pods, i);
    return NULL;
}

bool replicas_has_moved(const json_t *pods, const char *workload, const char *node)
{
    json_each (pod, pods)
        if (parse_has_condition(pod, "PodScheduled", "False") && belongs_to(pod, workload))
            return true;
    return count_ready(pods, workload, node, false) > 0;
}

json_int_t replicas_missing(const json_t *object, json_int_t before)
{
    bool is_daemonset = jpath_is(object, "kind", "DaemonSet");
    json_int_t wanted =
        jpath_number(object, is_daemonset ? "status.desiredNumberScheduled" : "spec.replicas");
    json_int_t ready = jpath_number(object, is_daemonset ? "status.numberReady" : "status.readyReplicas");

    wanted = wanted < before ? wanted : before;
    return wanted > ready ? wanted - ready : 0;
}

/* ---- waiting ---- */

/* All pods of the cluster. Only those that are alive are ready. */
static int list_live_pods(struct exec_ctx *ctx, const char *node, json_t *pods, struct err *err)
{
    json_auto_t *nodes = json_array();
    const struct drain_view view = {.node = node, .pods = pods, .nodes = nodes};
    int rc = drain_list_pods(ctx, NULL, pods, err);

    if (rc == 0)
        rc = api_list(ctx, API_RETRY, API_NODES, nodes, err);
    if (rc == 0)
        rc = alive_correct_view(ctx, &view, false, err);
    return rc;
}

static int pause_for(struct exec_ctx *ctx, const char *workload, struct waiting *wait, struct err *err)
{
    int rc = waiting_pause(ctx, wait, err, "a moved pod of %s is not ready", workload);

    if (rc == KPEER_ETIMEOUT)
        err_hint(err, "find the cause: `kubectl -n %s get pods -o wide`",
                 HINT_WORD(TEXTF("%.*s", (int)strcspn(workload, "/"), workload)));
    return rc;
}

/* ---- before a drain ---- */

/* If an eviction is refused, the drain reports why. */
int replicas_spread(struct exec_ctx *ctx, const struct drain_view *view, bool force, unsigned limit_s,
                    struct err *err)
{
    json_auto_t *counts = replicas_count(view->pods, view->node), *moving = json_array(),
                *pods = json_array();
    struct waiting wait = waiting_begin(limit_s);
    int rc = 0;

    json_each_key (workload, counts) {
        const json_t *pod = replicas_find_crowded(view->pods, workload, view->node);

        if (rules_is_evicted(view, pod) && !rules_is_tied(view, pod) &&
            evict_pod(ctx, view, pod, EVICT_BYPASS(force), NULL) == 0)
            json_array_append_new(moving, json_string(workload));
    }
    json_each (item, moving) {
        const char *workload = json_string_value(item);
        while (rc == 0 && !replicas_has_moved(pods, workload, view->node) &&
               (rc = pause_for(ctx, workload, &wait, err)) == 0)
            rc = list_live_pods(ctx, view->node, pods, err);
    }
    return rc;
}

/* *counts: those of this Node's record; else NULL. */
static int read_record(struct exec_ctx *ctx, const char *node, json_t **counts, struct err *err)
{
    json_auto_t *record = NULL;
    int rc = api_get(ctx, API_RETRY | API_OPTIONAL, RECORD, &record, err);

    if (jpath_is(record, "data.node", node))
        *counts = json_loads(jpath_text(record, "data.ready"), 0, NULL);
    return rc;
}

/* A drain that was interrupted has already evicted some pods, so its record still counts. */
int replicas_record(struct exec_ctx *ctx, const struct drain_view *view, struct err *err)
{
    json_auto_t *counts = replicas_count(view->pods, view->node), *earlier = NULL;
    int rc = read_record(ctx, view->node, &earlier, err);

    if (rc != 0 || !json_object_size(counts))
        return rc;
    json_object_update(counts, earlier);
    cleanup_free char *text = json_dumps(counts, JSON_COMPACT);
    json_auto_t *record =
        json_pack("{s:s,s:s,s:{s:s},s:{s:s,s:s}}", "apiVersion", "v1", "kind", "ConfigMap", "metadata",
                  "name", RECORD_NAME, "data", "node", view->node, "ready", text);
    return api_apply(ctx, API_RETRY, RECORD, record, err);
}

/* ---- afterwards ---- */

/* A workload's status also counts the pods that only seem ready, on a host that is down. */
static bool has_live_replicas(struct exec_ctx *ctx, const json_t *object, const char *workload,
                              const char *node, json_int_t before)
{
    json_auto_t *pods = json_array();

    if (list_live_pods(ctx, node, pods, NULL) != 0)
        return false;
    json_int_t alive = count_ready(pods, workload, node, true) + count_ready(pods, workload, node, false);
    return alive >= before || alive >= jpath_number(object, "spec.replicas");
}

/* An API server that does not respond is waited for too. A DaemonSet only needs its pod on this Node: its
 * pod on a host that has died since cannot be replaced. */
static bool is_as_ready(struct exec_ctx *ctx, const char *workload, const char *node, json_int_t before)
{
    const char *path = TEXTF("/apis/apps/v1/namespaces/%s", workload);
    json_auto_t *object = NULL, *pods = json_array();

    if (api_get(ctx, API_ONCE | API_OPTIONAL, path, &object, NULL) != 0)
        return false;
    if (jpath_is(object, "kind", "DaemonSet"))
        return !replicas_missing(object, before) ||
               (drain_list_pods(ctx, node, pods, NULL) == 0 && count_ready(pods, workload, node, true) > 0);
    return !replicas_missing(object, before) && has_live_replicas(ctx, object, workload, node, before);
}

int replicas_await(struct exec_ctx *ctx, const char *node, bool waits, struct err *err)
{
    json_auto_t *counts = NULL;
    int rc = read_record(ctx, node, &counts, err);
    struct waiting wait = waiting_begin(DRAIN_WAIT_S);

    json_each_member (workload, count, counts)
        while (waits && rc == 0 && !is_as_ready(ctx, workload, node, json_integer_value(count)))
            rc = pause_for(ctx, workload, &wait, err);
    if (counts && rc != KPEER_ECANCELED)
        (void)api_delete(ctx, API_BRIEF, RECORD, NULL);
    return rc;
}
