#include "peer/executor/apps/storage/backup_store.h"

#include <errno.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/mounts.h"
#include "peer/base/text.h"
#include "peer/base/volumes.h"
#include "peer/executor/apps/storage/tree_size.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/parse.h"

#define FORMER BACKUP_STORE_PARENT "/former"
#define TRASH  BACKUP_STORE_PARENT "/trash"

#define PERCENT        100
#define WARN_PERCENT   21 /* the health check warns below 20% */
#define URGENT_PERCENT 18 /* the kubelet evicts pods below 15% */
#define RETIRED_S      ((time_t)BACKUP_STORE_DAYS * 86400)
#define MEASURE_MS     30000
#define DELETE_MS      2000 /* in one health check */

bool backup_store_exists(const struct exec_ctx *ctx)
{
    return files_exists(ctx, BACKUP_STORE "/config");
}

bool backup_store_is_marked(const struct exec_ctx *ctx, const char *marker)
{
    return files_exists(ctx, TEXTF(BACKUP_STORE "/%s", marker));
}

void backup_store_mark(const struct exec_ctx *ctx, const char *marker, bool is_set)
{
    const char *path = TEXTF("%s/%s", exec_at(ctx, BACKUP_STORE), marker);

    if (is_set == backup_store_is_marked(ctx, marker))
        return;
    if (is_set)
        (void)file_put_text(path, "", S_IRUSR, NULL);
    else
        (void)file_remove(path, NULL);
}

int backup_store_set_aside(const struct exec_ctx *ctx, struct err *err)
{
    backup_store_mark(ctx, BACKUP_STORE_RETIRED, true);
    if (file_remove_tree(exec_at(ctx, FORMER), true, err))
        return err->code;
    if (rename(exec_at(ctx, BACKUP_STORE), exec_at(ctx, FORMER)) != 0)
        return err_errno(err, errno, "cannot move " BACKUP_STORE " aside");
    return 0;
}

/* ---- room ---- */

struct disk {
    uint64_t available, usable, percent; /* bytes */
};

/* All zero if it cannot be measured. */
static struct disk measure_disk(const struct exec_ctx *ctx)
{
    struct statvfs fs;

    if (statvfs(exec_at(ctx, BACKUP_STORE_PARENT), &fs) != 0 && statvfs(exec_at(ctx, "/var/lib"), &fs) != 0)
        return (struct disk){0};
    return (struct disk){.available = (uint64_t)fs.f_bavail * fs.f_frsize,
                         .usable = (uint64_t)(fs.f_blocks - fs.f_bfree + fs.f_bavail) * fs.f_frsize,
                         .percent = (uint64_t)fs.f_blocks * fs.f_frsize / PERCENT};
}

static uint64_t measure_copy(const struct exec_ctx *ctx, const char *directory, uint64_t limit_ms)
{
    uint64_t bytes = 0;

    (void)tree_size(exec_at(ctx, directory), clock_ms() + limit_ms, &bytes);
    return bytes;
}

/* The quarter is as df counts it, without the blocks that only root can use. The kubelet counts those too. */
struct backup_room backup_store_measure(const struct exec_ctx *ctx)
{
    const struct disk disk = measure_disk(ctx);
    const uint64_t reserve = MAX(disk.usable / 4, disk.percent * WARN_PERCENT);

    return (struct backup_room){(int64_t)disk.available - (int64_t)reserve, reserve,
                                measure_copy(ctx, BACKUP_STORE, MEASURE_MS)};
}

/* ---- deletion ---- */

static bool has_expired(const struct exec_ctx *ctx, const char *directory)
{
    struct stat marker;

    return stat(exec_at(ctx, TEXTF("%s/" BACKUP_STORE_RETIRED, directory)), &marker) == 0 &&
           marker.st_mtime + RETIRED_S <= time(NULL);
}

/* A copy of less than 1% of the disk is not what fills it. Nor does it give way to a backup's temporary
 * files. */
static bool is_in_the_way(const struct exec_ctx *ctx, const char *directory)
{
    const struct disk disk = measure_disk(ctx);
    const uint64_t urgent_bytes = disk.percent * URGENT_PERCENT;

    return disk.available < urgent_bytes &&
           disk.available + measure_copy(ctx, VOLUMES_BACKUP, DELETE_MS) < urgent_bytes &&
           measure_copy(ctx, directory, DELETE_MS) >= disk.percent;
}

static bool is_master_up(struct exec_ctx *ctx)
{
    return api_get(ctx, API_QUICK, "/version", NULL, &(struct err){0}) == 0;
}

/* A worker knows only that the master is up. That one has a copy too, and checks the other hosts. */
static bool are_originals_up(struct exec_ctx *ctx)
{
    json_auto_t *nodes = json_array();
    json_auto_t *volumes = json_array();
    struct err ignored = {0};

    if (!files_exists(ctx, KUBE_ADMIN))
        return is_master_up(ctx);
    if (api_list(ctx, API_QUICK, API_NODES, nodes, &ignored) ||
        api_list(ctx, API_QUICK, APPS_VOLUMES_PATH, volumes, &ignored))
        return false;
    json_each (volume, volumes) {
        struct volume v;
        if (!volume_read(volume, &v) || !jpath_is(volume, "status.phase", "Bound"))
            continue;
        if (!parse_has_condition(jpath_find(nodes, "metadata.name", volume_host_of(volume)), "Ready", "True"))
            return false;
    }
    return true;
}

/* NULL: it stays. */
static const char *find_reason(struct exec_ctx *ctx, const char *directory)
{
    if (!files_exists(ctx, directory))
        return NULL;
    if (has_expired(ctx, directory))
        return "they are no longer in use";
    if (!is_in_the_way(ctx, directory))
        return NULL;
    bool is_retired = files_exists(ctx, TEXTF("%s/" BACKUP_STORE_RETIRED, directory));
    if (!is_retired && (backup_store_is_marked(ctx, BACKUP_STORE_NEEDED) || !are_originals_up(ctx)))
        return NULL;
    return "the disk needs the room";
}

void backup_store_give_way(struct exec_ctx *ctx)
{
    static const char *const directories[] = {FORMER, BACKUP_STORE};
    const uint64_t until_ms = clock_ms() + DELETE_MS;

    if (ctx->dry_run || mounts_check_path(ctx->cfg->root, BACKUP_STORE_PARENT, NULL) != 0 ||
        !files_exists(ctx, BACKUP_STORE_PARENT))
        return;
    if (!ctx->cfg->backup_builtin)
        backup_store_mark(ctx, BACKUP_STORE_RETIRED, true);
    for (size_t i = 0; i < COUNT_OF(directories); i++) {
        if (file_remove_tree_until(exec_at(ctx, TRASH), until_ms, NULL) != 0)
            return;
        const char *reason = find_reason(ctx, directories[i]);
        if (reason && rename(exec_at(ctx, directories[i]), exec_at(ctx, TRASH)) == 0)
            exec_say(ctx, "volumes", -1, "deleting the backups in %s: %s", directories[i], reason);
    }
    (void)file_remove_tree_until(exec_at(ctx, TRASH), until_ms, NULL);
}

static bool is_spare(struct exec_ctx *ctx)
{
    return !files_exists(ctx, KUBE_ADMIN) && backup_store_is_marked(ctx, BACKUP_STORE_COPIED) &&
           !backup_store_is_marked(ctx, BACKUP_STORE_NEEDED) && is_master_up(ctx);
}

void backup_store_leave(struct exec_ctx *ctx)
{
    if (ctx->dry_run || mounts_check_path(ctx->cfg->root, BACKUP_STORE_PARENT, NULL) != 0)
        return;
    bool is_in_use = backup_store_exists(ctx) && !backup_store_is_marked(ctx, BACKUP_STORE_RETIRED);
    if (is_in_use && !is_spare(ctx))
        exec_say(ctx, "volumes", -1, "kept the backups of volumes in " BACKUP_STORE_PARENT);
    else
        (void)file_remove_tree(exec_at(ctx, BACKUP_STORE_PARENT), true, NULL);
}
