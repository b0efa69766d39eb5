#include "peer/executor/host/node/memory_min.h"

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse.h"
#include "peer/executor/host/node/kubelet_hooks.h"
#include "peer/executor/kube/pod_usage.h"

#define ALL_PODS     "/sys/fs/cgroup/kubepods.slice"
#define ANY_POD      "/{,*/}*-pod*.slice"
#define POD_MINIMUM  "32M"
#define MIB_SHIFT    20
#define SYSTEMCTL_MS 10000

/* Divisors. The control plane's page cache also has inactive pages, which its working set leaves out. */
#define CACHE_SHARE     4
#define PLANE_SHARE     2  /* of the host's memory, at most */
#define SMALL_SHARE     16 /* of the host's memory, for the small pods of each class */
#define TOLERANCE_SHARE 8

/* -1: there is no such cgroup. */
static long long read_minimum(const struct exec_ctx *ctx, const char *cgroup)
{
    cleanup_free char *text = files_text(ctx, TEXTF("%s/memory.min", cgroup));

    return text ? strtoll(text, NULL, 10) : -1;
}

static void write_minimums(const struct exec_ctx *ctx, const char *pattern, const char *value)
{
    glob_t found = {0};

    (void)glob(TEXTF("%s%s/memory.min", exec_at(ctx, ALL_PODS), pattern), GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        cleanup_fd int fd = open(found.gl_pathv[i], O_WRONLY | O_TRUNC | O_CLOEXEC);

        if (fd >= 0)
            (void)dprintf(fd, "%s", value);
    }
    globfree(&found);
}

/* A class limits the sum for its pods. The kubelet updates it every minute, and systemd then rewrites its
 * files, so systemd must know the value. */
static void protect_class(struct exec_ctx *ctx, const char *slice, long long bytes)
{
    const char *const argv[] = {"", "set-property", "--runtime", slice, TEXTF("MemoryMin=%lld", bytes), NULL};

    if (llabs(read_minimum(ctx, TEXTF(ALL_PODS "/%s", slice)) - bytes) > bytes / TOLERANCE_SHARE)
        (void)exec_do(ctx, TOOL_SYSTEMCTL, argv, SYSTEMCTL_MS, &(struct err){0});
}

/* Returns its working set. */
static long long protect_control_plane(const struct exec_ctx *ctx, const json_t *pods)
{
    long long bytes = 0;

    json_each (pod, json_object_get(pods, "items")) {
        const char *uid = jpath_text(pod, "metadata.annotations.kubernetes.io/config.mirror");

        if (!uid[0] || uid[strspn(uid, "0123456789abcdef")] ||
            !jpath_is(pod, "metadata.labels.tier", "control-plane"))
            continue;
        write_minimums(ctx, TEXTF("/*/*-pod%s.slice", uid), "max");
        bytes += (long long)pod_usage_memory_bytes(ctx, pod);
    }
    return bytes;
}

void memory_min_protect(struct exec_ctx *ctx, const json_t *pods)
{
    if (ctx->dry_run || !pods || !files_exists(ctx, KUBELET_HOOK_FLAGS) || read_minimum(ctx, ALL_PODS) != 0)
        return;
    cleanup_free char *meminfo = files_text(ctx, "/proc/meminfo");
    long long memory_bytes = (long long)parse_memory_mb(meminfo, "MemTotal:") << MIB_SHIFT;
    long long small_bytes = memory_bytes / SMALL_SHARE;

    write_minimums(ctx, ANY_POD, POD_MINIMUM);
    write_minimums(ctx, ANY_POD "/*", "max"); /* a pod limits the sum for its containers */
    long long plane_bytes = protect_control_plane(ctx, pods);
    plane_bytes = MIN(plane_bytes + plane_bytes / CACHE_SHARE, memory_bytes / PLANE_SHARE);
    protect_class(ctx, "kubepods-besteffort.slice", small_bytes);
    protect_class(ctx, "kubepods-burstable.slice", small_bytes + plane_bytes);
}
