#include "peer/executor/host/node/plane_memory.h"

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse.h"
#include "peer/executor/host/node/kubelet_hooks.h"
#include "peer/executor/kube/pod_usage.h"

#define CLASS_CGROUP "/sys/fs/cgroup/kubepods.slice/kubepods-burstable.slice"
#define MIB_SHIFT    20

/* The protected part also holds inactive page cache, which the working set leaves out. */
#define CACHE_SHARE   4
#define LARGEST_SHARE 2

static void write_minimum(const char *file, const char *value)
{
    cleanup_fd int fd = open(file, O_WRONLY | O_TRUNC | O_CLOEXEC);

    if (fd >= 0)
        (void)dprintf(fd, "%s", value);
}

/* The pod and its containers claim all that they use. Their class limits the sum. */
static void protect_pod(const struct exec_ctx *ctx, const char *uid)
{
    glob_t found = {0};

    (void)glob(TEXTF("%s/*-pod%s.slice/{,*/}memory.min", exec_at(ctx, CLASS_CGROUP), uid), GLOB_BRACE, NULL,
               &found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        write_minimum(found.gl_pathv[i], "max");
    globfree(&found);
}

void plane_memory_protect(const struct exec_ctx *ctx, const json_t *pods)
{
    uint64_t bytes = 0;

    if (ctx->dry_run || !files_exists(ctx, KUBELET_HOOK_FLAGS) ||
        !files_exists(ctx, CLASS_CGROUP "/memory.min"))
        return;
    json_each (pod, json_object_get(pods, "items")) {
        const char *uid = jpath_text(pod, "metadata.annotations.kubernetes.io/config.mirror");

        if (!uid[0] || uid[strspn(uid, "0123456789abcdef")] ||
            !jpath_is(pod, "metadata.labels.tier", "control-plane"))
            continue;
        protect_pod(ctx, uid);
        bytes += pod_usage_memory_bytes(ctx, pod);
    }
    if (bytes == 0)
        return;
    cleanup_free char *meminfo = files_text(ctx, "/proc/meminfo");
    uint64_t memory_bytes = (uint64_t)parse_memory_mb(meminfo, "MemTotal:") << MIB_SHIFT;
    bytes = MIN(bytes + bytes / CACHE_SHARE, memory_bytes / LARGEST_SHARE);
    write_minimum(exec_at(ctx, CLASS_CGROUP "/memory.min"), TEXTF("%llu", (unsigned long long)bytes));
}
