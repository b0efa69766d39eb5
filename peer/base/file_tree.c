/*
 * Removing directory trees without crossing a mount.
 *
 * Device numbers do not reveal a bind mount of the same file system. rmdir(2) does, on every kernel and
 * without /proc: it fails with EBUSY on a mount point before it checks whether the directory is empty. So the
 * walk enters a directory only after rmdir has reported "not empty". unlink(2) refuses a mounted file
 * likewise.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "protocol/base/clock.h"
#include "protocol/base/hint.h"

#define DEPTH_MAX 512 /* each level holds a file descriptor */

struct removal {
    bool keep_files;
    uint64_t until_ms; /* 0: no limit */
    bool is_late;
    dev_t device;
    int errnum; /* of the first failure */
    char where[320];
};

static void note_failure(struct removal *r, int errnum, const char *path)
{
    if (errnum == ENOENT || r->errnum != 0)
        return;
    r->errnum = errnum;
    snprintf(r->where, sizeof r->where, "%s", path);
}

static const char *next_name(DIR *d)
{
    for (const struct dirent *e; (e = readdir(d)) != NULL;)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
            return e->d_name;
    return NULL;
}

/* Removes the open directory if it is empty. ENOTEMPTY: it is not, and it may be entered. */
static int try_rmdir(const struct removal *r, int parent, const char *name, const struct stat *opened)
{
    struct stat now;
    if (unlinkat(parent, name, AT_REMOVEDIR) == 0)
        return 0;
    if (errno != ENOTEMPTY && errno != EEXIST)
        return errno;
    if (fstatat(parent, name, &now, AT_SYMLINK_NOFOLLOW) != 0)
        return errno;
    /* A mount may have come or gone since the open. A btrfs subvolume has a device number of its own. */
    bool same = now.st_dev == opened->st_dev && now.st_ino == opened->st_ino;
    return same && now.st_dev == r->device ? ENOTEMPTY : EBUSY;
}

static void remove_entry(struct removal *r, int parent, const char *name, const char *path, unsigned depth,
                         bool itself)
{
    struct stat opened;
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        bool is_file = errno == ENOTDIR || errno == ELOOP;
        if (!is_file || (itself && !r->keep_files && unlinkat(parent, name, 0) != 0 && errno != ENOTDIR))
            note_failure(r, errno, path);
        return;
    }
    cleanup_dir DIR *d = fstat(fd, &opened) == 0 ? fdopendir(fd) : NULL;
    if (!d) {
        note_failure(r, errno, path);
        close(fd);
        return;
    }
    if (depth == 0)
        r->device = opened.st_dev;
    const char *child = next_name(d);
    int errnum = child || itself ? try_rmdir(r, parent, name, &opened) : 0;
    if (errnum != ENOTEMPTY || depth == DEPTH_MAX) {
        if (errnum != 0)
            note_failure(r, errnum == ENOTEMPTY ? ENAMETOOLONG : errnum, path);
        return;
    }
    for (; child && !r->is_late; child = next_name(d)) {
        char below[sizeof r->where];
        snprintf(below, sizeof below, "%.250s/%.68s", path, child); /* only for the error message */
        remove_entry(r, fd, child, below, depth + 1, true);
        r->is_late = r->until_ms && clock_ms() > r->until_ms;
    }
    if (itself && !r->is_late && unlinkat(parent, name, AT_REMOVEDIR) != 0)
        note_failure(r, errno, path);
}

static int remove_tree(struct removal r, const char *path, bool itself, struct err *err)
{
    remove_entry(&r, AT_FDCWD, path, path, 0, itself);
    if (r.is_late)
        return err_set(err, KPEER_ETIMEOUT, "%s is not completely removed yet", path);
    if (r.errnum != EBUSY)
        return r.errnum ? err_errno(err, r.errnum, "cannot remove %s", r.where) : 0;
    err_set(err, KPEER_EREFUSED, "%s is a mount point: nothing in it was deleted", r.where);
    return err_hint(err, "to see what is mounted there: `findmnt %s`", HINT_WORD(r.where));
}

int file_remove_tree(const char *path, bool itself, struct err *err)
{
    return remove_tree((struct removal){.until_ms = 0}, path, itself, err);
}

int file_remove_tree_until(const char *path, uint64_t until_ms, struct err *err)
{
    return remove_tree((struct removal){.until_ms = until_ms}, path, true, err);
}

void file_remove_empty_dirs(const char *path)
{
    struct removal r = {.keep_files = true};
    remove_entry(&r, AT_FDCWD, path, path, 0, true);
}
