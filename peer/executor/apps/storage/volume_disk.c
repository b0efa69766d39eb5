#include "peer/executor/apps/storage/volume_disk.h"

#include <errno.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/mounts.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "protocol/base/mem.h"

#define MOUNT_UNIT "/etc/systemd/system/var-lib-kpeer\\x2dvolumes.mount"

#define PERCENT              100
#define EVICTION_PERCENT     15 /* by default, the kubelet evicts pods if less of its disk is free */
#define COMFORTABLE_PERCENT  20
#define FREE_INODES_PERCENT  10 /* the kubelet evicts pods below 5 % */
#define LEAST_BYTES          ((uint64_t)32 << 20)
#define SEPARATE_COMFORTABLE ((uint64_t)10 << 30) /* enough on a large disk that the kubelet does not use */

/* Exists once the directory has been seen to be a mount point. */
#define DISK_MARKER(ctx) TEXTF("%s/executor/volumes-disk", (ctx)->cfg->state_dir)

static bool is_in_fstab(const struct exec_ctx *ctx, const char *path)
{
    FILE *fstab = setmntent(exec_at(ctx, "/etc/fstab"), "re");
    size_t n = strlen(path);
    bool found = false;
    for (const struct mntent *m; fstab && !found && (m = getmntent(fstab)) != NULL;)
        found = strncmp(m->mnt_dir, path, n) == 0 && m->mnt_dir[n + strspn(m->mnt_dir + n, "/")] == '\0';
    if (fstab)
        endmntent(fstab);
    return found;
}

int volume_disk_check(const struct exec_ctx *ctx, struct err *err)
{
    const char *marker = DISK_MARKER(ctx);
    char target[PATH_MAX];
    const char *path = VOLUMES_DIR;
    struct stat st;
    int rc = mounts_check_path(ctx->cfg->root, VOLUMES_DIR, err);
    if (rc != 0)
        return rc;
    if (lstat(exec_at(ctx, VOLUMES_DIR), &st) == 0 && S_ISLNK(st.st_mode)) {
        size_t root = strlen(ctx->cfg->root);
        if (!realpath(exec_at(ctx, VOLUMES_DIR), target))
            return err_set(err, KPEER_ESTATE, VOLUMES_DIR " links to a missing directory: mount its disk");
        path = strncmp(target, ctx->cfg->root, root) == 0 ? target + root : target;
    }
    json_auto_t *mounts = mounts_read(exec_at(ctx, "/proc/1/mountinfo"));
    if (json_array_size(mounts) == 0)
        return 0;
    if (jpath_find(mounts, "point", path))
        return access(marker, F_OK) == 0 ? 0 : file_put(marker, "", 0, S_IRUSR, (uid_t)-1, (gid_t)-1, err);
    const char *source = access(marker, F_OK) == 0 ? marker : NULL;
    if (files_exists(ctx, MOUNT_UNIT))
        source = MOUNT_UNIT;
    if (is_in_fstab(ctx, path))
        source = "its line in /etc/fstab";
    return source
               ? err_set(err, KPEER_ESTATE,
                         "the disk for " VOLUMES_DIR " is not mounted: mount it, or remove %s if it is gone",
                         source)
               : 0;
}

int volume_disk_open(const struct exec_ctx *ctx, bool create, struct volume_store *store, struct err *err)
{
    const char *path = exec_at(ctx, VOLUMES_DIR);
    if (create && mkdir(path, S_IRWXU) != 0 && errno != EEXIST)
        return err_errno(err, errno, "cannot create the directory " VOLUMES_DIR);
    return volumes_open(store, path, err);
}

int host_volumes_open(const struct exec_ctx *ctx, struct volume_store *store, struct err *err)
{
    *store = (struct volume_store){.fd = -1};
    int rc = volume_disk_check(ctx, err);
    return rc ? rc : volume_disk_open(ctx, true, store, err);
}

void volume_disk_forget(const struct exec_ctx *ctx)
{
    (void)unlink(DISK_MARKER(ctx));
}

static bool is_on_disk(const struct exec_ctx *ctx, const char *path, const struct statvfs *disk)
{
    struct statvfs other;

    return statvfs(exec_at(ctx, path), &other) == 0 && other.f_fsid == disk->f_fsid;
}

struct volume_room volume_disk_room(const struct exec_ctx *ctx)
{
    struct statvfs disk;

    if (statvfs(exec_at(ctx, VOLUMES_DIR), &disk) != 0)
        return (struct volume_room){0};
    uint64_t percent = (uint64_t)disk.f_blocks * disk.f_frsize / PERCENT;
    struct volume_room room = {
        .available = (uint64_t)disk.f_bavail * disk.f_frsize,
        .least = LEAST_BYTES,
        .reserve = LEAST_BYTES,
        .comfortable = MAX(LEAST_BYTES, percent * COMFORTABLE_PERCENT),
        .lacks_inodes = disk.f_favail < disk.f_files / PERCENT * FREE_INODES_PERCENT,
    };
    if (is_on_disk(ctx, "/var/lib/kubelet", &disk) || is_on_disk(ctx, "/var/lib/containerd", &disk))
        room.reserve = MAX(LEAST_BYTES, percent * EVICTION_PERCENT);
    else
        room.comfortable = MIN(room.comfortable, SEPARATE_COMFORTABLE);
    return room;
}
