#include "peer/executor/kube/pod_usage.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/base/files.h"

#define STAT_BYTES 16384
#define DECIMAL    10

/* The kubelet names it [ROOT/]kubepods/[CLASS/]podUID. With systemd, each part is a slice. */
#define ALL_PODS "{,*/}*kubepods{,.slice}"

static const struct hierarchy {
    const char *root;
    const char *usage;
    const char *inactive; /* in memory.stat */
} hierarchies[] = {{"/sys/fs/cgroup/memory", "memory.usage_in_bytes", "\ntotal_inactive_file "},
                   {"/sys/fs/cgroup", "memory.current", "\ninactive_file "}};

static uint64_t read_working_set(const struct hierarchy *hierarchy, const char *cgroup)
{
    cleanup_free char *usage = file_text(TEXTF("%s/%s", cgroup, hierarchy->usage), STAT_BYTES);
    cleanup_free char *stat = file_text(TEXTF("%s/memory.stat", cgroup), STAT_BYTES);
    const char *line = stat ? strstr(stat, hierarchy->inactive) : NULL;

    if (!usage || !line)
        return 0;
    uint64_t used = strtoull(usage, NULL, DECIMAL);
    uint64_t inactive = strtoull(line + strlen(hierarchy->inactive), NULL, DECIMAL);
    return used > inactive ? used - inactive : 0;
}

static uint64_t measure_cgroup(const struct exec_ctx *ctx, const char *pattern)
{
    const struct hierarchy *hierarchy = &hierarchies[files_exists(ctx, hierarchies[0].root) ? 0 : 1];
    glob_t found = {0};
    uint64_t bytes = 0;

    if (glob(TEXTF("%s/%s", exec_at(ctx, hierarchy->root), pattern), GLOB_BRACE, NULL, &found) == 0)
        bytes = read_working_set(hierarchy, found.gl_pathv[0]);
    globfree(&found);
    return bytes;
}

/* The API has only a mirror of a static pod, with another UID. */
static const char *find_uid(const json_t *pod)
{
    const char *original = jpath_text(pod, "metadata.annotations.kubernetes.io/config.mirror");
    const char *uid = original[0] ? original : jpath_text(pod, "metadata.uid");

    return uid[0] && uid[strspn(uid, "0123456789abcdef-")] == '\0' ? uid : NULL;
}

const char *pod_usage_cgroup_pattern(char out[static PATH_MAX + 1], const char *uid)
{
    text_print(out, ALL_PODS "/{,*/}*pod%s{,.slice}", uid);
    for (char *dash = out; (dash = strchr(dash, '-')) != NULL;)
        *dash = '?'; /* a slice has underscores */
    return out;
}

uint64_t pod_usage_memory_bytes(const struct exec_ctx *ctx, const json_t *pod)
{
    const char *uid = find_uid(pod);
    char pattern[PATH_MAX + 1];

    return uid ? measure_cgroup(ctx, pod_usage_cgroup_pattern(pattern, uid)) : 0;
}

uint64_t pod_usage_all_memory_bytes(const struct exec_ctx *ctx)
{
    return measure_cgroup(ctx, ALL_PODS);
}

bool pod_usage_had_oom_kill(const struct exec_ctx *ctx, const json_t *pod)
{
    const char *uid = find_uid(pod);
    char pattern[PATH_MAX + 1];
    glob_t found = {0};

    if (!uid)
        return false;
    (void)glob(TEXTF("%s/{%s," ALL_PODS "}/memory.events", exec_at(ctx, "/sys/fs/cgroup"),
                     pod_usage_cgroup_pattern(pattern, uid)),
               GLOB_BRACE, NULL, &found); /* in the order of the braces */
    cleanup_free char *events = found.gl_pathc ? file_text(found.gl_pathv[0], PATH_MAX) : NULL;
    globfree(&found);
    return events && strstr(events, "\noom_kill ") && !strstr(events, "\noom_kill 0\n");
}

/* The container's root is an overlay mount, whose option upperdir is the writable layer. */
static void add_writable_layer(const char *mounts, const json_t *status, json_t *paths)
{
    static const char option[] = "upperdir=";
    const char *id = text_after(jpath_text(status, "containerID"), "containerd://");
    const char *line = id ? strstr(mounts, TEXTF("/%s/rootfs ", id)) : NULL;
    const char *upper = line ? memmem(line, strcspn(line, "\n"), option, strlen(option)) : NULL;

    if (!upper)
        return;
    upper += strlen(option);
    json_array_append_new(paths, json_stringn(upper, strcspn(upper, ",\n")));
}

void pod_usage_list_directories(const struct exec_ctx *ctx, const json_t *pod, json_t *paths)
{
    const char *uid = find_uid(pod);

    if (!uid)
        return;
    json_each (volume, jpath_at(pod, "spec.volumes"))
        if (json_object_get(volume, "emptyDir") && !jpath_is(volume, "emptyDir.medium", "Memory"))
            json_array_append_new(paths,
                                  json_sprintf("/var/lib/kubelet/pods/%s/volumes/kubernetes.io~empty-dir/%s",
                                               uid, jpath_text(volume, "name")));
    json_array_append_new(paths, json_sprintf("/var/log/pods/%s_%s_%s", jpath_text(pod, "metadata.namespace"),
                                              jpath_text(pod, "metadata.name"), uid));
    cleanup_free char *mounts = files_text(ctx, "/proc/1/mountinfo");
    json_each_while (status, jpath_at(pod, "status.containerStatuses"), mounts)
        add_writable_layer(mounts, status, paths);
}
