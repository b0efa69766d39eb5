#include "peer/executor/host/etcd/disk_priority.h"

#include <stdlib.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/ioprio.h"
#include "peer/executor/base/system/process.h"
#include "peer/executor/host/etcd/etcd.h"

#define DECIMAL 10

#define UNSET             IOPRIO(IOPRIO_NONE, 0)
#define UNSET_BEFORE_5_15 IOPRIO(IOPRIO_NONE, IOPRIO_DEFAULT_LEVEL)
#define DEFAULT           IOPRIO(IOPRIO_BEST_EFFORT, IOPRIO_DEFAULT_LEVEL)
/* mq-deadline, the usual scheduler, ignores the levels within a class. */
#define REAL_TIME IOPRIO(IOPRIO_REAL_TIME, IOPRIO_LOWEST_LEVEL)

void disk_priority_raise_process(pid_t pid)
{
    cleanup_list struct file_list threads = file_list(TEXTF("/proc/%d/task", (int)pid), "[1-9]*");

    for (size_t i = 0; i < threads.count; i++) {
        long thread = strtol(threads.of[i].name, NULL, DECIMAL);
        long now = ioprio_read(thread);

        if (now == UNSET || now == UNSET_BEFORE_5_15 || now == DEFAULT)
            ioprio_write(thread, REAL_TIME);
    }
}

void disk_priority_raise_etcd(const struct exec_ctx *ctx)
{
    if (ctx->dry_run || ctx->cfg->is_adopted || ctx->cfg->root[0] || !files_exists(ctx, ETCD_PKI))
        return;
    disk_priority_raise_process(process_find(ctx, "etcd", ETCD_PKI));
}
