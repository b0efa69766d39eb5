#include "peer/executor/host/etcd/disk_priority.h"

#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/process.h"
#include "peer/executor/host/etcd/etcd.h"

#define DECIMAL 10

/* From ioprio_set(2). Linux has a header for them only since 5.15. */
#define WHO_THREAD             1
#define PRIORITY(class, level) ((class) << 13 | (level))
#define UNSET                  PRIORITY(0, 0)
#define UNSET_BEFORE_5_15      PRIORITY(0, 4)
#define DEFAULT                PRIORITY(2, 4)
/* The lowest level of its class. mq-deadline, the usual scheduler, ignores the levels within a class. */
#define REAL_TIME PRIORITY(1, 7)

void disk_priority_raise_process(pid_t pid)
{
    cleanup_list struct file_list threads = file_list(TEXTF("/proc/%d/task", (int)pid), "[1-9]*");

    for (size_t i = 0; i < threads.count; i++) {
        long thread = strtol(threads.of[i].name, NULL, DECIMAL);
        long now = syscall(SYS_ioprio_get, WHO_THREAD, thread);

        if (now == UNSET || now == UNSET_BEFORE_5_15 || now == DEFAULT)
            (void)syscall(SYS_ioprio_set, WHO_THREAD, thread, REAL_TIME);
    }
}

void disk_priority_raise_etcd(const struct exec_ctx *ctx)
{
    if (ctx->dry_run || ctx->cfg->is_adopted || ctx->cfg->root[0] || !files_exists(ctx, ETCD_PKI))
        return;
    disk_priority_raise_process(process_find(ctx, "etcd", ETCD_PKI));
}
