/* kubectl drain evicts all pods at once, unless a PodDisruptionBudget forbids it. After the previous host's
 * reboot, all replicas of a Deployment are often on this one. */
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/api/api.h"
#include "peer/executor/kube/parse.h"
#include "peer/executor/power/power.h"

#define WAIT_MS  90000 /* a replica may not fit anywhere else */
#define PAUSE_MS 2000

static const char *replica_set_of(const json_t *pod)
{
    const json_t *owner =
        json_array_get(json_object_get(json_object_get(pod, "metadata"), "ownerReferences"), 0);

    return apps_is_kind(owner, "ReplicaSet") ? apps_text(owner, "uid", NULL) : "";
}

static bool is_serving(const json_t *pod)
{
    return strcmp(apps_text(parse_find_condition(pod, "Ready"), "status", NULL), "True") == 0 &&
           !apps_text(pod, "metadata", "deletionTimestamp", NULL)[0];
}

/* The serving pods of a ReplicaSet on this Node, or on all others. */
static size_t count_serving(const json_t *pods, const char *set, const char *name, bool here)
{
    size_t count = 0;

    for (size_t i = 0; i < json_array_size(pods); i++) {
        const json_t *pod = json_array_get(pods, i);

        count += strcmp(replica_set_of(pod), set) == 0 && is_serving(pod) &&
                 (strcmp(apps_text(pod, "spec", "nodeName", NULL), name) == 0) == here;
    }
    return count;
}

json_t *power_find_crowded(const json_t *pods, const char *name)
{
    json_t *crowded = json_object();

    for (size_t i = 0; i < json_array_size(pods); i++) {
        json_t *pod = json_array_get(pods, i);
        const char *set = replica_set_of(pod);

        if (set[0] && strcmp(apps_text(pod, "spec", "nodeName", NULL), name) == 0 && is_serving(pod) &&
            count_serving(pods, set, name, true) > 1 && count_serving(pods, set, name, false) == 0)
            json_object_set(crowded, set, pod);
    }
    return crowded;
}

static json_t *list_pods(struct exec_ctx *ctx)
{
    json_t *pods = json_array();

    (void)api_list(ctx, &(struct api_list){"/api/v1/pods", "Pod", .once = true}, pods, NULL);
    return pods;
}

static int evict_pod(struct exec_ctx *ctx, const json_t *pod)
{
    const char *space = apps_text(pod, "metadata", "namespace", NULL);
    const char *name = apps_name(pod);
    json_auto_t *eviction = json_pack("{s:s,s:s,s:{s:s,s:s}}", "apiVersion", "policy/v1", "kind", "Eviction",
                                      "metadata", "name", name, "namespace", space);

    exec_say(ctx, NULL, -1, "moving %s/%s first", space, name);
    const char *path = TEXTF("/api/v1/namespaces/%s/pods/%s/eviction", space, name);
    return apps_write(ctx, (const char *const[]){"create", "--raw", path, "-f", "-", NULL}, eviction, NULL);
}

void power_spread_replicas(struct exec_ctx *ctx, const char *name)
{
    json_auto_t *pods = list_pods(ctx);
    json_auto_t *crowded = power_find_crowded(pods, name);
    uint64_t until_ms = clock_ms() + WAIT_MS;
    const char *set;
    json_t *pod;
    void *next;

    json_object_foreach_safe(crowded, next, set, pod)
    {
        if (evict_pod(ctx, pod) != 0) /* the drain reports why */
            json_object_del(crowded, set);
    }
    while (json_object_size(crowded) && clock_ms() < until_ms && exec_pause(ctx, PAUSE_MS, NULL) == 0) {
        json_auto_t *now = list_pods(ctx);

        json_object_foreach_safe(crowded, next, set, pod)
        {
            if (count_serving(now, set, name, false) > 0)
                json_object_del(crowded, set);
        }
    }
}
