#include "peer/executor/cluster/archive/parts.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/cluster/archive/keep.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/tls/ca.h"
#include "protocol/base/mem.h"
#include "protocol/formation/record.h"

#define PARTS_MAX 32

const char *const parts_pki[] = {
    "ca.crt",      "ca.key",      "sa.key", "sa.pub", "front-proxy-ca.crt", "front-proxy-ca.key",
    "etcd/ca.crt", "etcd/ca.key", NULL};

int parts_make(struct exec_ctx *ctx, struct parts_folder *f, struct err *err)
{
    mem_clip_text(f->path, sizeof f->path, FILES_STATE(ctx, "backup"));
    int rc = file_remove_tree(f->path, true, err);
    return rc ? rc : file_make_dirs(f->path, 0700, err);
}

void parts_close(struct parts_folder *f)
{
    if (f->path[0])
        (void)file_remove_tree(f->path, true, NULL);
}

char *parts_flatten(char *name)
{
    for (char *slash = name; (slash = strchr(slash, '/')) != NULL;)
        *slash = '-';
    return name;
}

static bool is_known(const char *name)
{
    for (size_t i = 0; parts_pki[i]; i++)
        if (strcmp(parts_pki[i], name) == 0)
            return true;
    return strcmp(name, PARTS_ETCD) == 0 || strcmp(name, PARTS_CONFIG) == 0 ||
           strcmp(name, PARTS_CUSTOM) == 0 || strcmp(name, PARTS_SETTINGS) == 0;
}

struct opening {
    struct parts_folder *f;
    int fd[PARTS_MAX]; /* open until the end, so that a disk that is full is seen */
    size_t count;
    int errnum;
};

static int on_part(void *arg, const char *name, uint64_t size)
{
    struct opening *o = arg;
    (void)size;
    if (!is_known(name) || o->count == PARTS_MAX)
        return -1;
    int fd = open(PARTS_PATH(o->f, name), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        o->errnum = errno;
    else
        o->fd[o->count++] = fd;
    return fd;
}

static int check_ca(const struct parts_folder *f, const struct record *record, struct err *err)
{
    char hash[STEP_HASH_BYTES] = "";
    if (ca_examine(f->path, hash, err) != 0)
        return err_wrap(err, "the backup");
    return !record || strcmp(hash, record->ca_hash) == 0
               ? 0
               : err_set(err, KPEER_EREFUSED, "the backup is from another cluster: its CA is different");
}

int parts_head(const char *path, const char *cluster_id, struct sealed_head *head, struct err *err)
{
    cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return err_errno(err, errno, "cannot read the backup");
    int rc = sealed_read_head(fd, head, err);
    if (rc == 0 && cluster_id && strcmp(head->cluster_id, cluster_id) != 0)
        rc = err_set(err, KPEER_EREFUSED, "the backup is from another cluster, %.8s", head->cluster_id);
    return rc;
}

int parts_open(struct exec_ctx *ctx, const struct step *step, const struct record *record,
               struct parts_folder *f, struct step_backup *which, struct err *err)
{
    struct opening o = {.f = f};
    struct step_backup b = step->backup;
    struct sealed_head head;
    char path[PATH_MAX];
    int rc = keep_find(ctx, &b, path, err);
    if (rc == 0)
        rc = parts_head(path, record ? record->cluster_id : NULL, &head, err);
    if (rc == 0)
        rc = parts_make(ctx, f, err);
    if (rc)
        return rc;
    cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return err_errno(err, errno, "cannot read the backup");
    rc = sealed_read(fd, step->backup_key, &head, on_part, &o, err);
    for (size_t i = 0; i < o.count; i++)
        if (close(o.fd[i]) && !o.errnum)
            o.errnum = errno;
    if (rc == 0 && o.errnum)
        rc = err_errno(err, o.errnum, "cannot unpack the backup");
    if (rc == 0)
        rc = check_ca(f, record, err);
    if (rc == 0)
        rc = etcd_check(PARTS_PATH(f, PARTS_ETCD), err);
    if (rc == 0 && which) {
        *which = b;
        which->made_s = head.made_s;
    }
    return rc;
}

int parts_open_kept(struct exec_ctx *ctx, struct step_backup backup, const struct record *record,
                    struct parts_folder *f, struct err *err)
{
    struct step step = {.backup = backup};
    char path[PATH_MAX];
    bool failed = keep_find(ctx, &step.backup, path, err) ||
                  keep_read_key(ctx, &step.backup, step.backup_key, err) ||
                  parts_open(ctx, &step, record, f, NULL, err);
    sodium_memzero(step.backup_key, sizeof step.backup_key);
    return failed ? err->code : 0;
}
