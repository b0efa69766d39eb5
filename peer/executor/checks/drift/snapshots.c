#include "peer/executor/checks/drift/snapshots.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/node/services.h"
#include "protocol/base/mem.h"

#define SNAPSHOTTER "/io.containerd.snapshotter.v1.overlayfs/"
#define PASSED(ctx) FILES_STATE(ctx, "snapshots-checked")

enum { QUERY_MS = 10000 };

/* containerd maps the snapshotter's database, which is beside the snapshots wherever its root is. */
static bool find_directory(const struct exec_ctx *ctx, pid_t runtime, char out[static PATH_MAX])
{
    cleanup_free char *maps = files_text(ctx, TEXTF("/proc/%d/maps", (int)runtime));

    for (struct text_lines l = {.rest = maps}; text_next_line(&l);) {
        const char *path = strchr(l.line, '/');
        const char *end = strstr(l.line, SNAPSHOTTER "metadata.db");

        if (!end)
            continue;
        text_format(out, PATH_MAX, "%.*s" SNAPSHOTTER "snapshots", (int)(end - path), path);
        return true;
    }
    return false;
}

static size_t count_directories(const struct exec_ctx *ctx, const char *directory)
{
    cleanup_list struct file_list list = file_list(exec_at(ctx, directory), "[0-9]*");
    size_t count = 0;

    for (size_t i = 0; i < list.count; i++)
        count += access(TEXTF("%s/fs", list.of[i].path), F_OK) == 0;
    return count;
}

/* Returns -1 if containerd does not answer. */
static long count_listed(struct exec_ctx *ctx)
{
    const char *const argv[] = {"", "-n", "k8s.io", "snapshots", "--snapshotter", "overlayfs", "ls", NULL};
    cleanup_result struct spawn_result res = {0};
    long count = -1; /* the first line is a heading */

    if (exec_ask(ctx, TOOL_CTR, argv, QUERY_MS, &res, NULL))
        return -1;
    for (struct text_lines l = {.rest = res.out}; text_next_line(&l);)
        count += l.line[0] != '\0';
    return count;
}

bool snapshots_are_lost(struct exec_ctx *ctx)
{
    pid_t runtime = services_runtime_pid(ctx);
    char directory[PATH_MAX];

    if (!find_directory(ctx, runtime, directory))
        return false;
    size_t before = count_directories(ctx, directory);
    const char *state = TEXTF("%d %zu", (int)runtime, before);
    cleanup_free char *passed = file_text(PASSED(ctx), PATH_MAX);
    if (passed && strcmp(passed, state) == 0)
        return false;
    long listed = count_listed(ctx);
    if (listed < 0)
        return false;
    /* containerd creates a directory before its record, and removes it afterwards. */
    if ((size_t)listed > before)
        return (size_t)listed > count_directories(ctx, directory);
    (void)file_put_text(PASSED(ctx), state, S_IRUSR | S_IWUSR, NULL);
    return false;
}
