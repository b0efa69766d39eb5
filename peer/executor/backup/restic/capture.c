#include "peer/executor/backup/restic/capture.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/base/spawn.h"
#include "protocol/base/clock.h"
#include "protocol/base/mem.h"

#define COLD_WEIGHT ((uint64_t)32 << 20) /* above PostgreSQL's WAL segments, which it reuses */
#define FILE_WEIGHT 65536
#define INODE_BYTES 4096
#define CHUNK_BYTES 65536
#define CHECK_BYTES (1 << 24)
#define KEY_BYTES   48
#define REFLINK     _IOW(0x94, 9, int) /* FICLONE: linux/fs.h conflicts with sys/mount.h */
#define CANARY      "/.kpeer-canary"
#define BY_FD(fd)   TEXTF("/proc/self/fd/%d", fd)

struct capture_entry {
    char *path; /* in the view */
    char key[KEY_BYTES];
    bool is_directory;
    int cold_fd;  /* -1: it is copied */
    DIR *listing; /* of the overlay */
    struct timespec modified;
};

struct subtree {
    uint64_t digest, weight, disk_bytes, copy_bytes, hot_bytes;
    dev_t device;
    int64_t newest_ns;
};

static uint64_t digest_inode(const struct stat *st)
{
    static const uint8_t no_key[crypto_shorthash_KEYBYTES];
    const int64_t stamp[] = {changes_time(st), st->st_size};
    uint64_t digest;

    crypto_shorthash((uint8_t *)&digest, (const uint8_t *)stamp, sizeof stamp, no_key);
    return digest;
}

/* Copies are kept by inode, so a rename costs nothing and hard links stay. */
static char *name_inode(char key[static KEY_BYTES], const struct stat *st)
{
    snprintf(key, KEY_BYTES, "%jx-%jx-%x", (uintmax_t)st->st_dev, (uintmax_t)st->st_ino,
             st->st_mode & S_IFMT);
    return key;
}

static int report_error(int error, struct err *err)
{
    if (error == ETIMEDOUT || error == ECANCELED)
        return err_set(err, error == ETIMEDOUT ? KPEER_ETIMEOUT : KPEER_ECANCELED, "the copy was stopped");
    return error ? err_errno(err, error, "cannot copy its files") : 0;
}

/* ---- what is cold; the functions from here on return an errno ---- */

static void record_cold(struct capture *c, const struct stat *st, bool is_root, struct subtree *own)
{
    json_auto_t *digest = json_integer((json_int_t)own->digest);
    char key[KEY_BYTES];

    if (is_root && own->newest_ns < c->quiet_ns && c->since_ns < c->quiet_ns)
        c->since_ns = c->quiet_ns;
    if (own->newest_ns >= c->since_ns)
        return;
    own->hot_bytes = 0;
    if (S_ISDIR(st->st_mode))
        json_object_set(c->unchanged, name_inode(key, st), digest);
    if ((own->weight >= COLD_WEIGHT || is_root) && !json_object_set(c->cold, name_inode(key, st), digest))
        own->copy_bytes = 0;
}

/* Adds to *total. `c` NULL: it records nothing. */
static int survey_tree(struct capture *c, int parent, const char *name, unsigned depth, struct subtree *total)
{
    struct stat st;

    if (fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH))
        return errno;
    const uint64_t bytes = (uint64_t)st.st_blocks * S_BLKSIZE;
    const uint64_t share = S_ISDIR(st.st_mode) || !st.st_nlink ? bytes : bytes / st.st_nlink;
    struct subtree own = {digest_inode(&st),   bytes + FILE_WEIGHT, share,
                          share + INODE_BYTES, share + INODE_BYTES, st.st_dev,
                          changes_time(&st)};
    if (S_ISDIR(st.st_mode)) {
        cleanup_dir DIR *directory = changes_open_directory(parent, name, depth);
        for (const char *child; directory && (child = changes_next_name(directory)) != NULL;) {
            int error =
                spawn_canceled() ? ECANCELED : survey_tree(c, dirfd(directory), child, depth + 1, &own);
            if (error && error != ENOENT)
                return error;
        }
        if (errno)
            return errno;
    }
    if (c) {
        c->has_mounts |= depth > 0 && S_ISDIR(st.st_mode) && own.device != total->device;
        record_cold(c, &st, depth == 0, &own);
    }
    total->digest += own.digest;
    total->weight += own.weight;
    total->disk_bytes += own.disk_bytes;
    total->copy_bytes += own.copy_bytes;
    total->hot_bytes += own.hot_bytes;
    total->newest_ns = MAX(total->newest_ns, own.newest_ns);
    return 0;
}

uint64_t capture_digest_tree(const char *source)
{
    struct subtree all = {0};

    return survey_tree(NULL, AT_FDCWD, source, 0, &all) ? 0 : all.digest;
}

int capture_survey(struct capture *c, int64_t since_ns, struct err *err)
{
    struct subtree all = {0};

    c->since_ns = MIN(since_ns, c->synced_ns - CHANGES_TICK_NS);
    c->unchanged = json_object();
    c->cold = json_object();
    c->copied = json_object();
    int error = survey_tree(c, AT_FDCWD, c->source, 0, &all);
    c->overlays =
        !c->has_mounts && all.copy_bytes > all.hot_bytes &&
        (all.copy_bytes - all.hot_bytes > c->spare_bytes || space_check(&c->space, all.copy_bytes, NULL));
    c->copy_bytes = c->overlays ? all.hot_bytes : all.copy_bytes;
    c->disk_bytes = all.disk_bytes;
    c->digest = all.newest_ns < c->synced_ns - CHANGES_TICK_NS ? all.digest : 0;
    return report_error(error, err);
}

/* The overlay must show all of both layers, except for the canary. */
static bool is_overlay_intact(const struct capture *c)
{
    struct subtree found = {0}, layers = {.digest = c->lower_digest};

    return !survey_tree(NULL, dirfd(c->entry[0].listing), "", 0, &found) &&
           !survey_tree(NULL, AT_FDCWD, TEXTF("%s/tree" CANARY, c->scratch), 0, &found) &&
           !survey_tree(NULL, AT_FDCWD, TEXTF("%s/tree", c->scratch), 0, &layers) &&
           found.digest == layers.digest;
}

bool capture_is_all_cold(const struct capture *c)
{
    return !c->overlays && c->count == 1 && c->entry[0].cold_fd >= 0;
}

bool capture_is_intact(const struct capture *c)
{
    if (c->overlays)
        return is_overlay_intact(c);
    for (size_t i = 0; i < c->count; i++) {
        const struct capture_entry *e = &c->entry[i];
        struct subtree now = {0};
        if (e->cold_fd >= 0 && (survey_tree(NULL, e->cold_fd, "", 0, &now) ||
                                (json_int_t)now.digest != jpath_number(c->cold, e->key)))
            return false;
    }
    return true;
}

/* ---- copying ---- */

static int check_limits(const struct capture *c, bool writes)
{
    if (writes && space_check(&c->space, 0, NULL))
        return ENOSPC;
    return spawn_canceled() ? ECANCELED : clock_ms() >= c->until_ms ? ETIMEDOUT : 0;
}

static off_t next_data(int fd, off_t at, off_t size)
{
    off_t found = lseek(fd, at, SEEK_DATA);

    return found >= 0 ? found : errno == ENXIO ? size : at;
}

/* The kernel copies a range without holes twice as fast. Returns how far it got. */
static off_t copy_dense(int from, int to, off_t at, off_t end)
{
    off_t hole = lseek(from, at, SEEK_HOLE);

    if (hole > at)
        (void)copy_file_range(from, &(off_t){at}, to, &at, (size_t)((hole < end ? hole : end) - at), 0);
    return at;
}

/* Writes only the chunks that differ, which also keeps holes. */
static int copy_content(const struct capture *c, int from, int to, off_t size)
{
    static char wanted[CHUNK_BYTES], present[CHUNK_BYTES];
    int error = ftruncate(to, size) ? errno : 0;

    if (!error && ioctl(to, REFLINK, from) == 0)
        return 0;
    for (off_t at = 0, check_at = 0; !error && at < size; at += CHUNK_BYTES) {
        if (at >= check_at) {
            off_t in_source = next_data(from, at, size), in_copy = next_data(to, at, size);
            at = in_source < in_copy ? in_source : in_copy;
            check_at = at + CHECK_BYTES;
            error = check_limits(c, true);
            if (!error && in_copy == size)
                at = copy_dense(from, to, at, check_at);
        }
        ssize_t n = pread(from, wanted, sizeof wanted, at);
        if (n < 0)
            return errno;
        errno = ENOSPC; /* for a short write */
        if ((pread(to, present, (size_t)n, at) != n || memcmp(wanted, present, (size_t)n) != 0) &&
            pwrite(to, wanted, (size_t)n, at) != n)
            return errno;
    }
    return error;
}

/* In this order, because chown clears set-ID bits and capabilities. */
static int copy_attributes(const char *from, const char *to, const struct stat *st)
{
    static char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];

    for (ssize_t at = 0, n = llistxattr(to, names, sizeof names); at < n;
         at += (ssize_t)strlen(names + at) + 1)
        (void)lremovexattr(to, names + at);
    if (lchown(to, st->st_uid, st->st_gid) || (!S_ISLNK(st->st_mode) && chmod(to, st->st_mode & ALLPERMS)))
        return errno;
    for (ssize_t at = 0, n = listxattr(from, names, sizeof names); at < n;
         at += (ssize_t)strlen(names + at) + 1) {
        ssize_t size = getxattr(from, names + at, value, sizeof value);
        if (size >= 0 && lsetxattr(to, names + at, value, (size_t)size, 0))
            return errno;
    }
    return utimensat(AT_FDCWD, to, (struct timespec[]){st->st_atim, st->st_mtim}, AT_SYMLINK_NOFOLLOW) ? errno
                                                                                                       : 0;
}

static int copy_inode(struct capture *c, int fd, const struct stat *st, const char *key)
{
    const char *from = BY_FD(fd), *to = TEXTF("%s/inodes/%s", c->scratch, key);
    bool trusted = c->until_ms == UINT64_MAX && changes_is_settled(st, changes_clock());
    char target[PATH_MAX + 1] = "";
    int error = 0;

    if (S_ISREG(st->st_mode)) {
        cleanup_fd int source = open(from, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        cleanup_fd int copy = source < 0 ? -1 : open(to, O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
        if (copy < 0)
            return errno;
        if (!changes_is_settled(st, c->synced_ns)) /* comparing a small file is cheaper than a sync */
            trusted = trusted && st->st_size >= CHECK_BYTES && fdatasync(source) == 0;
        error = copy_content(c, source, copy, st->st_size);
    } else {
        (void)remove(to);
        if (S_ISDIR(st->st_mode)   ? mkdir(to, S_IRWXU)
            : S_ISLNK(st->st_mode) ? readlinkat(fd, "", target, PATH_MAX) < 0 || symlink(target, to)
                                   : mknod(to, st->st_mode, st->st_rdev))
            error = errno;
    }
    error = error ? error : copy_attributes(from, to, st);
    json_object_set_new(c->copied, key, json_integer(trusted && !error ? changes_time(st) : -1));
    return error;
}

/* True: it is cold, so the overlay shows the original. */
static bool leave_in_place(struct capture *c, int parent, const char *name)
{
    struct stat st;

    if (fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) || changes_time(&st) >= c->since_ns)
        return false;
    if (!S_ISDIR(st.st_mode)) {
        c->lower_digest += digest_inode(&st);
        return true;
    }
    const json_t *digest = json_object_get(c->unchanged, name_inode((char[KEY_BYTES]){0}, &st));
    c->lower_digest += (uint64_t)json_integer_value(digest);
    return digest != NULL;
}

static int copy_tree(struct capture *c, int parent, const char *name, const char *path, unsigned depth)
{
    cleanup_fd int fd = openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat st;

    if (fd < 0 || fstat(fd, &st))
        return errno == ENOENT && depth > 0 ? 0 : errno;
    struct capture_entry *e = mem_grow(c->entry, c->count, &c->room, sizeof *e);
    if (!e)
        return ENOMEM;
    c->entry = e;
    e += c->count++;
    *e = (struct capture_entry){strdup(path), "", S_ISDIR(st.st_mode), -1, NULL, st.st_mtim};
    if (changes_time(&st) > c->newest_ns && changes_time(&st) <= changes_clock())
        c->newest_ns = changes_time(&st);
    int error = e->path ? check_limits(c, false) : ENOMEM;
    if (json_object_get(c->cold, name_inode(e->key, &st)) && changes_time(&st) < c->since_ns) {
        e->cold_fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
        return e->cold_fd < 0 ? errno : error;
    }
    const json_t *copied = json_object_get(c->copied, e->key);
    if (!error && (!copied || json_integer_value(copied) != changes_time(&st)))
        error = copy_inode(c, fd, &st, e->key);
    if (error || !S_ISDIR(st.st_mode))
        return error;
    cleanup_dir DIR *directory = changes_open_directory(fd, "", depth);
    for (const char *child; directory && !error && (child = changes_next_name(directory)) != NULL;)
        if (!c->overlays || !leave_in_place(c, fd, child))
            error = copy_tree(c, fd, child, TEXTF("%s/%s", path, child), depth + 1);
    return error ? error : errno == ENOENT ? 0 : errno;
}

static void drop_entries(struct capture *c)
{
    while (c->count) {
        free(c->entry[--c->count].path);
        file_close(&c->entry[c->count].cold_fd);
        if (c->entry[c->count].listing)
            closedir(c->entry[c->count].listing);
    }
}

int capture_copy(struct capture *c, uint64_t until_ms, struct err *err)
{
    drop_entries(c);
    c->until_ms = until_ms;
    c->lower_digest = 0;
    int code = file_make_dirs(TEXTF("%s/inodes", c->scratch), S_IRWXU, err);
    return code ? code : report_error(copy_tree(c, AT_FDCWD, c->source, "", 0), err);
}

/* ---- the view ---- */

static int place_entry(const struct capture *c, const struct capture_entry *e)
{
    const char *copy = TEXTF("%s/inodes/%s", c->scratch, e->key),
               *place = TEXTF("%s/tree%s", c->scratch, e->path);

    if (e->cold_fd >= 0)
        return e->is_directory ? mkdir(place, S_IRWXU) : mknod(place, S_IFREG, 0);
    return e->is_directory ? renameat2(AT_FDCWD, copy, AT_FDCWD, place, RENAME_NOREPLACE) : link(copy, place);
}

static int mount_copies(const struct capture *c, const char *view, struct err *err)
{
    for (size_t i = 0; i < c->count; i++)
        if (place_entry(c, &c->entry[i]))
            return report_error(errno, err);
    const char *tree = TEXTF("%s/tree", c->scratch);
    if (c->overlays
            ? mount("view", view, "overlay", MS_RDONLY, TEXTF("lowerdir=%s:%s,xino=off", tree, c->source))
            : mount(tree, view, NULL, MS_BIND, NULL))
        return err_set(err, KPEER_ESTATE, "cannot mount its files: %s", strerror(errno));
    return 0;
}

/* While a merged directory is open, overlayfs gives every reader the same listing (ovl_cache_get). Linux does
 * not promise that, so a file that is created afterwards, the canary, verifies it. */
int capture_seal(struct capture *c, const char *view, struct err *err)
{
    if (!c->overlays)
        return 0;
    if (mount_copies(c, view, err))
        return err->code;
    for (struct capture_entry *e = c->entry; e < c->entry + c->count; e++)
        if (e->is_directory &&
            (!(e->listing = opendir(TEXTF("%s%s", view, e->path))) || !readdir(e->listing)))
            return err_set(err, KPEER_ESTATE, "cannot list its files: %s", strerror(errno));
    return report_error(mknod(TEXTF("%s/tree" CANARY, c->scratch), S_IFREG, 0) ? errno : 0, err);
}

int capture_mount(struct capture *c, const char *view, struct err *err)
{
    if (!c->overlays && mount_copies(c, view, err))
        return err->code;
    for (size_t i = 0; i < c->count; i++) {
        const struct capture_entry *e = &c->entry[i];
        const char *place = TEXTF("%s%s", view, e->path);
        if (e->is_directory)
            (void)utimensat(AT_FDCWD, TEXTF("%s/tree%s", c->scratch, e->path),
                            (struct timespec[]){e->modified, e->modified}, 0);
        if (e->cold_fd >= 0 && mount(BY_FD(e->cold_fd), place, NULL, MS_BIND | MS_REC, NULL))
            return errno == ENOENT ? err_set(err, KPEER_ESTATE, "files were deleted during the backup")
                                   : err_errno(err, errno, "cannot mount its files");
    }
    return file_remove_tree(TEXTF("%s/inodes", c->scratch), true, err);
}

void capture_fini(struct capture *c)
{
    drop_entries(c);
    free(c->entry);
    json_decref(c->cold);
    json_decref(c->unchanged);
    json_decref(c->copied);
    c->entry = NULL;
    c->cold = c->unchanged = c->copied = NULL;
    c->room = 0;
}
