#include "peer/executor/checks/health/consumers.h"

#include <string.h>
#include <sys/statvfs.h>

#include "peer/base/jpath.h"
#include "peer/base/timestamp.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/apps/storage/tree_size.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse.h"
#include "peer/executor/kube/parse.h"
#include "peer/executor/kube/pod_usage.h"
#include "peer/executor/kube/quantity.h"

#define MIB_SHIFT    20
#define MEMORY_SHARE 10 /* a consumer stands out if it has more than one of so many parts */
#define DISK_SHARE   50
#define MEASURE_MS   500
#define EXIT_KILLED  137

#define LIMIT_MEMORY "give that pod a memory limit (resources.limits.memory), or run it on a larger host"
#define LIMIT_DISK                                                                                           \
    "free up space: delete that pod, and give it a limit (resources.limits.ephemeral-storage) or a claim"
#define SHRINK_CLAIM "free up space: delete data in that claim, or move it; see `sudo kpeer volumes`"

/* The largest consumer so far. */
struct ranking {
    double bytes;
    struct consumer first;
};

static void rank_consumer(struct ranking *ranking, double bytes, const char *next, const char *text)
{
    if (bytes <= ranking->bytes)
        return;
    ranking->bytes = bytes;
    ranking->first.next = next;
    text_format(ranking->first.text, sizeof ranking->first.text, "%s", text);
}

#define POD_NAME(pod)                                                                                        \
    TEXTF("the pod %s/%s", jpath_text(pod, "metadata.namespace"), jpath_text(pod, "metadata.name"))

/* When the kubelet evicted the pod for lack of `resource`; 0: it did not. The texts here and in
 * read_evicted_bytes are those of pkg/kubelet/eviction/helpers.go. */
static time_t find_eviction(const json_t *pod, const char *resource)
{
    if (!jpath_is(pod, "status.reason", "Evicted") ||
        !strstr(jpath_text(pod, "status.message"), TEXTF("low on resource: %s", resource)))
        return 0;
    return timestamp_parse(jpath_text(parse_find_condition(pod, "Ready"), "lastTransitionTime"));
}

/* The sum of each "Container NAME was using QUANTITY,". */
static double read_evicted_bytes(const json_t *pod)
{
    static const char words[] = " was using ";
    double bytes = 0;

    for (const char *at = jpath_text(pod, "status.message"); (at = strstr(at, words)) != NULL;) {
        at += strlen(words);
        bytes += quantity_parse(TEXTF("%.*s", (int)strcspn(at, ", "), at));
    }
    return bytes;
}

/* The kubelet starts with the pod that exceeds its request the most. */
static const json_t *find_first_evicted(const json_t *pods, const char *resource, time_t since)
{
    const json_t *first = NULL;

    json_each (pod, json_object_get(pods, "items")) {
        time_t evicted = find_eviction(pod, resource);

        if (evicted && evicted >= since && (!first || evicted < find_eviction(first, resource)))
            first = pod;
    }
    return first;
}

static void rank_evicted(struct ranking *ranking, const json_t *pod, const char *next)
{
    double bytes = read_evicted_bytes(pod);

    rank_consumer(ranking, bytes, next,
                  TEXTF("%s used %s, and was evicted", POD_NAME(pod), TEXT_SIZE(bytes)));
}

/* With cgroup v2, containerd can miss the kernel's event, and then reports only the exit code. */
static bool was_killed(const struct exec_ctx *ctx, const json_t *pod, const json_t *status, time_t since)
{
    const json_t *end = jpath_at(status, "state.terminated");

    if (!end)
        end = jpath_at(status, "lastState.terminated");
    if (!end || timestamp_parse(jpath_text(end, "finishedAt")) < since)
        return false;
    return jpath_is(end, "reason", "OOMKilled") ||
           (jpath_number(end, "exitCode") == EXIT_KILLED && !jpath_at(pod, "status.reason") &&
            pod_usage_had_oom_kill(ctx, pod));
}

static bool has_memory_limit(const json_t *pod, const char *container)
{
    return jpath_at(pod, "spec.resources.limits.memory") ||
           jpath_at(jpath_find(jpath_at(pod, "spec.containers"), "name", container),
                    "resources.limits.memory");
}

struct consumer consumers_find_killed(const struct exec_ctx *ctx, const json_t *pods, time_t since)
{
    struct consumer killed = {.text = ""};

    json_each (pod, json_object_get(pods, "items"))
        json_each (status, jpath_at(pod, "status.containerStatuses")) {
            if (!was_killed(ctx, pod, status, since) || has_memory_limit(pod, jpath_text(status, "name")))
                continue;
            text_format(killed.text, sizeof killed.text,
                        "%s has no memory limit, and was killed when memory ran out", POD_NAME(pod));
            killed.next = LIMIT_MEMORY;
            return killed;
        }
    return killed;
}

struct consumer consumers_of_memory(const struct exec_ctx *ctx, const json_t *pods, time_t since)
{
    cleanup_free char *meminfo = files_text(ctx, "/proc/meminfo");
    uint64_t memory_bytes = (uint64_t)parse_memory_mb(meminfo, "MemTotal:") << MIB_SHIFT;
    struct ranking ranking = {.bytes = (double)memory_bytes / MEMORY_SHARE};

    json_each (pod, json_object_get(pods, "items")) {
        if (jpath_is(pod, "metadata.labels.tier", "control-plane")) /* the user cannot limit it */
            continue;
        double bytes = (double)pod_usage_memory_bytes(ctx, pod);
        rank_consumer(&ranking, bytes, LIMIT_MEMORY, TEXTF("%s uses %s", POD_NAME(pod), TEXT_SIZE(bytes)));
    }
    double running_bytes = ranking.bytes;
    rank_evicted(&ranking, find_first_evicted(pods, "memory", since), LIMIT_MEMORY);
    const struct consumer killed = consumers_find_killed(ctx, pods, since);
    return killed.text[0] && ranking.bytes <= running_bytes ? killed : ranking.first;
}

static void rank_pod_disk(const struct exec_ctx *ctx, struct ranking *ranking, const json_t *pod,
                          uint32_t limit_ms)
{
    json_auto_t *paths = json_array();
    uint64_t sum = 0;

    pod_usage_list_directories(ctx, pod, paths);
    json_each (path, paths) {
        uint64_t bytes = 0;

        (void)tree_size(exec_at(ctx, json_string_value(path)), clock_ms() + limit_ms / json_array_size(paths),
                        &bytes);
        sum += bytes;
    }
    rank_consumer(ranking, (double)sum, LIMIT_DISK, TEXTF("%s uses %s", POD_NAME(pod), TEXT_SIZE(sum)));
}

static void rank_claims(struct exec_ctx *ctx, struct ranking *ranking, const struct statvfs *kubelets)
{
    cleanup_volume_note struct volume_note found = {.node = ""};
    struct statvfs disk;

    host_volumes_find(ctx, &found);
    if (found.list.count == 0 || statvfs(exec_at(ctx, VOLUMES_DIR), &disk) != 0 ||
        disk.f_fsid != kubelets->f_fsid)
        return;
    host_volumes_measure(ctx, &found.list, MEASURE_MS);
    for (size_t i = 0; i < found.list.count; i++) {
        const struct volume *v = &found.list.item[i];
        const char *name =
            v->claim[0] ? TEXTF("the claim %s", v->claim) : TEXTF("the volume local-%s", v->id);

        rank_consumer(
            ranking, (double)v->used_bytes, SHRINK_CLAIM,
            TEXTF("%s uses %s%s", name, v->flags & VOLUME_PARTIAL ? "over " : "", TEXT_SIZE(v->used_bytes)));
    }
}

struct consumer consumers_of_disk(struct exec_ctx *ctx, const json_t *pods, time_t since)
{
    const json_t *items = json_object_get(pods, "items");
    const json_t *evicted = find_first_evicted(pods, "ephemeral-storage", since);
    struct statvfs disk = {0};

    (void)statvfs(exec_at(ctx, "/var/lib/kubelet"), &disk);
    struct ranking ranking = {.bytes = (double)disk.f_blocks * (double)disk.f_frsize / DISK_SHARE};
    rank_claims(ctx, &ranking, &disk);
    json_each (pod, items)
        rank_pod_disk(ctx, &ranking, pod, (uint32_t)(MEASURE_MS / json_array_size(items)));
    rank_evicted(&ranking, evicted, LIMIT_DISK);
    /* The kubelet's message leaves out emptyDir volumes. */
    if (evicted && !ranking.first.text[0])
        text_format(ranking.first.text, sizeof ranking.first.text, "%s was evicted first", POD_NAME(evicted));
    return ranking.first;
}
