#include "peer/executor/backup/restic/priority.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/ioprio.h"

#define CGROUP_MODE  0755
#define THIS_PROCESS "0" /* in cgroup.procs */

struct cpu_controller {
    const char *cgroup, *weight_file, *low_weight, *normal_weight;
};

/* The low weight is that of a pod that requests 250m. With less, a busy host would get no backups. */
static const struct cpu_controller version_1 = {"/sys/fs/cgroup/cpu/kpeer-backup", "cpu.shares", "256",
                                                "1024"};
static const struct cpu_controller version_2 = {"/sys/fs/cgroup/kpeer-backup", "cpu.weight", "10", "100"};

static const struct cpu_controller *find_controller(const struct exec_ctx *ctx)
{
    return files_exists(ctx, "/sys/fs/cgroup/cgroup.controllers") ? &version_2 : &version_1;
}

static const char *cgroup_path(const struct exec_ctx *ctx)
{
    return exec_at(ctx, find_controller(ctx)->cgroup);
}

static bool write_control(const struct exec_ctx *ctx, const char *file, const char *value)
{
    cleanup_fd int fd = open(TEXTF("%s/%s", cgroup_path(ctx), file), O_WRONLY | O_TRUNC | O_CLOEXEC);

    return fd >= 0 && file_write_all(fd, value, strlen(value));
}

static bool is_backup_step(enum step_kind kind)
{
    switch (kind) {
    case STEP_BACKUP:
    case STEP_REPOSITORY_INSTALL:
    case STEP_REPOSITORY_BEGIN:
    case STEP_REPOSITORY_SAVE:
    case STEP_REPOSITORY_END:
    case STEP_REPOSITORY_PRUNE:
    case STEP_REPOSITORY_CHECK:
    case STEP_REPOSITORY_SERVE:
    case STEP_COPIES_SYNC:
        return true;
    default:
        return false;
    }
}

void priority_lower_for_backup(const struct exec_ctx *ctx)
{
    const struct cpu_controller *cpu = find_controller(ctx);

    if (ctx->dry_run || !is_backup_step(ctx->kind))
        return;
    ioprio_write(0, IOPRIO(IOPRIO_BEST_EFFORT, IOPRIO_LOWEST_LEVEL));
    (void)mkdir(cgroup_path(ctx), CGROUP_MODE);
    if (write_control(ctx, cpu->weight_file, cpu->low_weight))
        (void)write_control(ctx, "cgroup.procs", THIS_PROCESS);
}

void priority_begin_pause(const struct exec_ctx *ctx)
{
    const struct cpu_controller *cpu = find_controller(ctx);

    (void)write_control(ctx, cpu->weight_file, cpu->normal_weight);
}

void priority_end_pause(const struct exec_ctx *ctx)
{
    const struct cpu_controller *cpu = find_controller(ctx);

    (void)write_control(ctx, cpu->weight_file, cpu->low_weight);
}

void priority_remove_cgroup(const struct exec_ctx *ctx)
{
    (void)rmdir(cgroup_path(ctx));
}
