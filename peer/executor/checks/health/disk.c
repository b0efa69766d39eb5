#include "peer/executor/checks/health/disk.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>

#include "peer/base/mounts.h"
#include "peer/base/text.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/apps/storage/volume_expiry.h"

#define PERCENT      100
#define FREE_PERCENT 20  /* by default the kubelet evicts pods below 15 % (imagefs.available) */
#define MEASURE_MS   500 /* in each health check while the disk is filling */

static int compare_sizes(const void *a, const void *b)
{
    const struct volume *one = a;
    const struct volume *other = b;
    return (one->used_bytes < other->used_bytes) - (one->used_bytes > other->used_bytes);
}

static void add_largest(struct exec_ctx *ctx, struct disk_usage *out)
{
    cleanup_volume_note struct volume_note found = {.node = ""};
    host_volumes_find(ctx, &found);
    host_volumes_measure(ctx, &found.list, MEASURE_MS);
    if (found.list.count > 0)
        qsort(found.list.item, found.list.count, sizeof *found.list.item, compare_sizes);
    for (size_t i = 0; i < found.list.count && i < DISK_LARGEST_MAX && found.list.item[i].used_bytes; i++) {
        const struct volume *v = &found.list.item[i];
        struct disk_volume *large = &out->largest[out->largest_count++];
        snprintf(large->name, sizeof large->name, "local-%s", v->id);
        mem_clip_text(large->claim, sizeof large->claim, v->claim);
        large->used_bytes = v->used_bytes;
        text_append(out->warning, sizeof out->warning, i ? ", " : "; largest claims: ", "%s (%s%s%s)",
                    v->claim[0] ? large->claim : large->name, v->deleted_s ? "deleted, " : "",
                    v->flags & VOLUME_PARTIAL ? "over " : "", TEXT_SIZE(v->used_bytes));
    }
}

void disk_check(struct exec_ctx *ctx, struct disk_usage *out)
{
    struct statvfs disk;
    if (mounts_check_path(ctx->cfg->root, VOLUMES_DIR, NULL) != 0)
        return;
    volume_expiry_check(ctx);
    backup_store_give_way(ctx);
    if (statvfs(exec_at(ctx, VOLUMES_DIR), &disk) != 0 && statvfs(exec_at(ctx, "/var/lib"), &disk) != 0)
        return;
    out->size_bytes = (uint64_t)disk.f_blocks * disk.f_frsize;
    out->free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
    if (!disk.f_blocks || disk.f_bavail * PERCENT >= disk.f_blocks * FREE_PERCENT)
        return;
    text_format(out->warning, sizeof out->warning, "only %u%% of the %s disk is free",
                (unsigned)(disk.f_bavail * PERCENT / disk.f_blocks), TEXT_SIZE(out->size_bytes));
    add_largest(ctx, out);
}
