#include "peer/executor/backup/restic/readiness.h"

#include "peer/base/text.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/mem.h"

/* A workload counts besides its pods, because its controller may not have created them yet. */
static const struct workload {
    const char *kind, *wanted, *ready;
} workloads[] = {
    {"statefulset", "spec.replicas", "status.readyReplicas"},
    {"deployment", "spec.replicas", "status.readyReplicas"},
    {"daemonset", "status.desiredNumberScheduled", "status.numberReady"},
};

/* Whether a replica of this StatefulSet has the claim TEMPLATE-NAME-ORDINAL. */
static bool is_replicas_claim(const json_t *set, const char *claim)
{
    json_int_t first = jpath_number(set, "spec.ordinals.start");

    json_each (template, jpath_at(set, "spec.volumeClaimTemplates")) {
        const char *digits = text_after(claim, TEXTF("%s-%s-", apps_name(template), apps_name(set)));
        if (!digits || !digits[0] || digits[strspn(digits, "0123456789")])
            continue;
        json_int_t ordinal = strtoll(digits, NULL, 10);
        if (ordinal >= first && ordinal - first < jpath_number(set, "spec.replicas"))
            return true;
    }
    return false;
}

/* `object` is a pod or a workload, and `key` a key of the scope. */
static bool belongs_to(const json_t *object, const char *key)
{
    const char *space = jpath_text(object, "metadata.namespace");
    const char *claim = text_after(key, TEXTF("%s/", space));
    const json_t *template = jpath_at(object, "spec.template");

    if (!claim)
        return strcmp(key, space) == 0;
    const json_t *volumes = jpath_at(template ? template : object, "spec.volumes");
    return jpath_find(volumes, "persistentVolumeClaim.claimName", claim) || is_replicas_claim(object, claim);
}

/* Whether the object is in the scope. Its keys there are added to `used`. */
static bool match_scope(const json_t *object, json_t *scope, json_t *used)
{
    bool matches = false;

    if (jpath_at(object, "metadata.deletionTimestamp"))
        return false;
    json_each_key (key, scope) {
        if (belongs_to(object, key)) {
            json_object_set_new(used, key, json_true());
            matches = true;
        }
    }
    return matches;
}

static const char *explain_pod(const json_t *pod)
{
    static const char *const lists[] = {"status.initContainerStatuses", "status.containerStatuses"};
    const char *unscheduled = jpath_text(parse_find_condition(pod, "PodScheduled"), "message");

    if (unscheduled[0])
        return unscheduled;
    for (size_t i = 0; i < COUNT_OF(lists); i++)
        json_each (status, jpath_at(pod, lists[i]))
            if (*jpath_text(status, "state.waiting.reason"))
                return jpath_text(status, "state.waiting.reason");
    return jpath_is(pod, "status.phase", "Running") ? "running, but not ready" : "pending";
}

static void add_unready(json_t *unready, const char *kind, const json_t *object, const char *reason)
{
    json_array_append_new(unready,
                          json_pack("{s:s,s:s++,s:s}", "namespace", jpath_text(object, "metadata.namespace"),
                                    "name", kind, "/", apps_name(object), "reason", reason));
}

/* `podless` has the keys of the scope that no pod uses. After a restore of the cluster, a workload has its
 * status from the backup until the controller manager has got its lease. */
static void check_workload(const struct workload *w, const json_t *object, json_t *podless, json_t *unready)
{
    json_int_t wanted = jpath_number(object, w->wanted);
    json_int_t ready = jpath_number(object, w->ready);
    json_auto_t *lacking = json_object();

    if (ready < wanted)
        add_unready(unready, w->kind, object, TEXTF("%lld of %lld pods are ready", ready, wanted));
    else if (!jpath_number(object, "status.observedGeneration"))
        add_unready(unready, w->kind, object, "its controller has not seen it yet");
    else if (wanted > 0 && match_scope(object, podless, lacking))
        add_unready(unready, w->kind, object, "its controller has not created its pods yet");
}

int readiness_check(struct exec_ctx *ctx, json_t *scope, json_t *answer, struct err *err)
{
    json_auto_t *pods = json_array(), *used = json_object();
    json_t *unready = yamljson_array(answer, "unready"), *unused = yamljson_array(answer, "unused");

    if (api_list(ctx, API_BRIEF, "/api/v1/" API_UNFINISHED, pods, err))
        return err->code;
    json_each (pod, pods)
        if (match_scope(pod, scope, used) && !parse_has_condition(pod, "Ready", "True"))
            add_unready(unready, "pod", pod, explain_pod(pod));
    json_auto_t *podless = json_copy(scope);
    json_each_key (key, used)
        json_object_del(podless, key);
    for (size_t i = 0; i < COUNT_OF(workloads); i++) {
        json_auto_t *objects = json_array();
        if (api_list(ctx, API_BRIEF, TEXTF("/apis/apps/v1/%ss", workloads[i].kind), objects, err))
            return err->code;
        json_each (object, objects)
            if (match_scope(object, scope, used))
                check_workload(&workloads[i], object, podless, unready);
    }
    json_each_key (key, scope)
        if (!json_object_get(used, key))
            json_array_append_new(unused, json_string(key));
    return 0;
}
