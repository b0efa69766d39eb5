#include "peer/executor/backup/restic/priority.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/ioprio.h"

#define CGROUP_MODE  0755
#define THIS_PROCESS "0" /* in cgroup.procs */

#define CHECK_SECONDS  5
#define STARVED_US     (CHECK_SECONDS * 950000LL) /* it could run for less than a twentieth of the time */
#define PRESSURE_BYTES 256

struct cpu_controller {
    const char *cgroup, *weight_file, *low_weight, *normal_weight;
};

/* The low weight is that of a pod that requests 250m. With less, a busy host would get no backups. */
static const struct cpu_controller version_1 = {"/sys/fs/cgroup/cpu/kpeer-backup", "cpu.shares", "256",
                                                "1024"};
static const struct cpu_controller version_2 = {"/sys/fs/cgroup/kpeer-backup", "cpu.weight", "10", "100"};

/* Of this process, which runs one step. The watching thread has no context. */
static const struct cpu_controller *cpu;
static char directory[PATH_MAX];
static atomic_bool may_be_idle, is_pausing;

static const struct cpu_controller *find_controller(const struct exec_ctx *ctx)
{
    return files_exists(ctx, "/sys/fs/cgroup/cgroup.controllers") ? &version_2 : &version_1;
}

static bool write_control(const char *file, const char *value)
{
    cleanup_fd int fd = open(TEXTF("%s/%s", directory, file), O_WRONLY | O_TRUNC | O_CLOEXEC);

    return fd >= 0 && file_write_all(fd, value, strlen(value));
}

/* The kernel refuses a weight for a cgroup in the idle class. */
static bool set_weight(const char *weight)
{
    (void)write_control("cpu.idle", "0");
    return write_control(cpu->weight_file, weight);
}

static bool set_low_priority(void)
{
    return (may_be_idle && write_control("cpu.idle", "1")) || set_weight(cpu->low_weight);
}

/* How long all runnable processes of the cgroup have waited for a CPU; -1: unknown. */
static long long read_waited_us(void)
{
    cleanup_free char *text = file_text(TEXTF("%s/cpu.pressure", directory), PRESSURE_BYTES);
    const char *line = text ? strstr(text, "full ") : NULL;
    const char *total = line ? strstr(line, "total=") : NULL;

    return total ? strtoll(total + strlen("total="), NULL, 10) : -1;
}

static void *await_starvation(void *unused)
{
    long long before = 0;

    do {
        before = read_waited_us();
        sleep(CHECK_SECONDS);
    } while (read_waited_us() - before < STARVED_US);
    may_be_idle = false;
    if (!is_pausing)
        (void)set_low_priority();
    return unused;
}

/* The thread blocks all signals, so that they still interrupt the step. */
static bool start_watching(void)
{
    sigset_t all;
    sigset_t previous;
    pthread_t thread;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous);
    bool has_started = pthread_create(&thread, NULL, await_starvation, NULL) == 0;
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    return has_started && pthread_detach(thread) == 0;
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
    if (ctx->dry_run || !is_backup_step(ctx->kind))
        return;
    ioprio_write(0, IOPRIO(IOPRIO_BEST_EFFORT, IOPRIO_LOWEST_LEVEL));
    cpu = find_controller(ctx);
    text_format(directory, sizeof directory, "%s", exec_at(ctx, cpu->cgroup));
    (void)mkdir(directory, CGROUP_MODE);
    may_be_idle = read_waited_us() >= 0 && start_watching();
    if (set_low_priority())
        (void)write_control("cgroup.procs", THIS_PROCESS);
}

void priority_begin_pause(void)
{
    is_pausing = true;
    if (cpu)
        (void)set_weight(cpu->normal_weight);
}

void priority_end_pause(void)
{
    is_pausing = false;
    if (cpu)
        (void)set_low_priority();
}

void priority_remove_cgroup(const struct exec_ctx *ctx)
{
    (void)rmdir(exec_at(ctx, find_controller(ctx)->cgroup));
}
