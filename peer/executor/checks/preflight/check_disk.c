/* Whether the disks stay above the kubelet's eviction thresholds once packages and images are on them. */
#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/host.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define MB             (1024LL * 1024)
#define INODES_PERCENT 5
#define DOCKER_IMAGES  "/var/lib/docker"
#define POD_LOGS       "/var/log/pods" /* Armbian and DietPi keep /var/log in 50 MB of memory */
#define BLOBS          "/io.containerd.content.v1.content/blobs/sha256"

/* Estimates. containerd keeps an image both compressed and unpacked: about four times its download. */
#define KUBERNETES_MB    380
#define RUNTIME_MB       120
#define MASTER_IMAGES_MB 1000
#define WORKER_IMAGES_MB 400
#define STORED_PER_BLOB  4

struct directory {
    const char *path;
    int percent;
    int warn_mb;
};

/* The file system that a directory will be on; the directory need not exist yet. */
static bool find_disk(const struct exec_ctx *ctx, const char *path, struct statvfs *out)
{
    char full[PATH_MAX];
    size_t root = strlen(ctx->cfg->root);

    if (exec_path(ctx, path, full, sizeof(full), NULL))
        return false;
    while (statvfs(full, out)) {
        char *slash = strrchr(full + root, '/');

        if (!slash)
            return false;
        *slash = 0;
        if (slash == full + root)
            return statvfs(root ? full : "/", out) == 0 && out->f_blocks > 0;
    }
    return out->f_blocks > 0;
}

/* Some file systems have no id: their sizes tell them apart. */
static bool is_on_disk(const struct exec_ctx *ctx, const char *path, const struct statvfs *disk)
{
    struct statvfs other;

    return find_disk(ctx, path, &other) && other.f_fsid == disk->f_fsid && other.f_blocks == disk->f_blocks;
}

/* Any image that containerd has is taken for one of Kubernetes', so a retry counts nothing twice. Other
 * runtimes' images are not estimated. */
static long long images_to_pull_mb(const struct check_run *s, const char *images)
{
    long long bytes = (s->role == STEP_ROLE_MASTER ? MASTER_IMAGES_MB : WORKER_IMAGES_MB) * MB;
    struct stat st;

    if (s->facts->runtime[0] && !strstr(s->facts->runtime, "containerd"))
        return 0;
    cleanup_dir DIR *d = opendir(exec_at(s->ctx, TEXTF("%s" BLOBS, images)));
    for (struct dirent *e; d && bytes > 0 && (e = readdir(d)) != NULL;)
        if (fstatat(dirfd(d), e->d_name, &st, 0) == 0 && S_ISREG(st.st_mode))
            bytes -= st.st_size * STORED_PER_BLOB;
    return bytes > 0 ? bytes / MB : 0;
}

/* What kpeer is about to put on this file system. */
static long long to_install_mb(const struct check_run *s, const char *images, const struct statvfs *disk)
{
    long long mb = 0;

    if (s->member)
        return 0;
    if (is_on_disk(s->ctx, "/usr", disk))
        mb += (s->facts->kubernetes_version[0] ? 0 : KUBERNETES_MB) + (s->facts->runtime[0] ? 0 : RUNTIME_MB);
    return mb + (is_on_disk(s->ctx, images, disk) ? images_to_pull_mb(s, images) : 0);
}

/* Reports what is wrong with the disk of a directory, if that is of `level` or worse. */
static bool report_disk(struct check_run *s, const char *images, const struct directory *d,
                        enum finding_level level)
{
    struct statvfs v;
    char next[ERR_HINT_BYTES];

    if ((strcmp(d->path, DOCKER_IMAGES) == 0 && !files_exists(s->ctx, d->path)) ||
        !find_disk(s->ctx, d->path, &v))
        return false;
    long long size = (long long)v.f_blocks * (long long)v.f_frsize;
    long long available = (long long)v.f_bavail * (long long)v.f_frsize;
    long long threshold = size / 100 * d->percent, left = available - to_install_mb(s, images, &v) * MB;
    /* Some file systems have no number of inodes. */
    unsigned long long inodes = v.f_files ? (unsigned long long)v.f_favail * 100 / v.f_files : 100;

    text_format(next, sizeof(next), "free %lld MB, or give this host a larger disk",
                (threshold - left + MB - 1) / MB);
    if (available < threshold) {
        check_tell(s, FINDING_RED, next, "%lld %% of the disk of %s are free, of %d needed",
                   available * 100 / size, d->path, d->percent);
    } else if (left < threshold) {
        check_tell(s, FINDING_RED, next,
                   "%lld %% of the disk of %s would be free after installing Kubernetes, of %d needed",
                   left > 0 ? left * 100 / size : 0, d->path, d->percent);
    } else if (inodes < INODES_PERCENT) {
        text_format(next, sizeof(next),
                    "`sudo du --inodes -xS / %s | sort -n | tail`  # shows where many files are",
                    HINT_WORD(d->path));
        check_tell(s, FINDING_RED, next, "%llu %% of the inodes of %s are free, of %d needed", inodes,
                   d->path, INODES_PERCENT);
    } else if (level == FINDING_WARN && left < d->warn_mb * MB) {
        check_tell(s, FINDING_WARN,
                   strcmp(d->path, POD_LOGS) == 0
                       ? "keep logs on the disk (ENABLED=false in /etc/default/armbian-ramlog), and restart"
                       : "free up space: images and pods need several GB",
                   "%lld MB are free for %s", available / MB, d->path);
    } else {
        return false;
    }
    return true;
}

static void look_disk(struct check_run *s)
{
    static const enum finding_level worst_first[] = {FINDING_RED, FINDING_WARN};
    char images[256];

    host_containerd_root(s->ctx, images, sizeof(images));
    /* The percentages are the kubelet's DefaultEvictionHard: nodefs.available and imagefs.available. */
    const struct directory directories[] = {
        {images, 15, 1536},          {DOCKER_IMAGES, 15, 1536}, {"/var/lib/kubelet", 10, 1024},
        {"/var/lib/etcd", 10, 1024}, {POD_LOGS, 10, 200},
    };
    for (size_t level = 0; level < COUNT_OF(worst_first); level++)
        for (size_t i = 0; i < COUNT_OF(directories); i++)
            if (report_disk(s, images, &directories[i], worst_first[level]))
                return;
    check_tell(s, FINDING_GREEN, "", "the disks have enough free space");
}

int host_check_disk(struct exec_ctx *ctx, struct err *err)
{
    struct finding found = {.level = FINDING_GREEN};

    look_disk(&(struct check_run){.ctx = ctx, .member = true, .findings = &found, .check = &check_disk});
    if (found.level != FINDING_RED)
        return 0;
    err_set(err, KPEER_EPREFLIGHT, "%s", found.detail);
    return err_hint(err, "%s", found.next);
}

const struct check check_disk = {
    .name = "disk",
    .why = "the kubelet evicts pods when a disk is full",
    .look = look_disk,
};
