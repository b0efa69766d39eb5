#include "peer/agent/store_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"

#define MAGIC        "kpeer\n\x1a"
#define MAGIC_BYTES  8
#define VERSION      1
#define KIND_BYTES   12
#define SUM_BYTES    32
#define HEADER_BYTES (MAGIC_BYTES + 4 + KIND_BYTES + 8)
#define FILE_MAX     (HEADER_BYTES + STORE_BLOB_MAX + SUM_BYTES)
#define GIVE_DEPTH   1 /* folders below ours: stale-TIME */

int (*store_fault)(const char *step);

const char *const store_names[STORE_KEY_COUNT] = {
    [STORE_PROMISES] = "promises", [STORE_CLUSTER] = "cluster",     [STORE_MEMBERS] = "members",
    [STORE_KEYS] = "keys",         [STORE_HOME] = "home",           [STORE_MASTER] = "master",
    [STORE_MASTERS] = "masters",   [STORE_OPERATION] = "operation", [STORE_REPOSITORY] = "repository",
    [STORE_ALERTS] = "alerts",     [STORE_OUTLIVED] = "outlived"};

/* True, with errno set, when a test wants this step to fail. */
static bool is_faulty(const char *step)
{
    int e = store_fault ? store_fault(step) : 0;
    if (e)
        errno = e;
    return e != 0;
}

/* Whether the folder that holds ours is root's alone to write: then whatever it holds was put there by root,
 * and an agent whose user is another one now takes over what the one before it left. */
static bool below_roots_folder(const struct store *s)
{
    struct stat above;
    return geteuid() == 0 && fstatat(s->fd, "..", &above, 0) == 0 && above.st_uid == 0 &&
           (above.st_mode & 0022) == 0;
}

static int open_dir(struct store *s, struct err *err)
{
    struct stat st;
    if (mkdir(s->dir, 0700) && errno != EEXIST)
        return err_errno(err, errno, "cannot create the state directory %s", s->dir);
    s->fd = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    if (s->fd < 0 || fstat(s->fd, &st))
        return err_errno(err, errno, "cannot open the state directory %s", s->dir);
    if (st.st_uid != geteuid() && !below_roots_folder(s)) {
        err_set(err, KPEER_EREFUSED, "the state directory %s belongs to user %u", s->dir, st.st_uid);
        err_hint(err, "give the agent a directory of its own: --state-dir DIR");
        return KPEER_EREFUSED;
    }
    if ((st.st_mode & 0077) && fchmod(s->fd, 0700))
        return err_errno(err, errno, "cannot take ownership of the state directory %s", s->dir);
    s->owner = st.st_uid;
    return 0;
}

static int take_lock(struct store *s, struct err *err)
{
    s->lock = openat(s->fd, "lock", O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (s->lock < 0)
        return err_errno(err, errno, "cannot open %s/lock", s->dir);
    if (flock(s->lock, LOCK_EX | LOCK_NB) == 0)
        return 0;
    if (errno != EWOULDBLOCK)
        return err_errno(err, errno, "cannot lock %s", s->dir);
    err_set(err, KPEER_ESTATE, "another agent uses the state directory %s", s->dir);
    err_hint(err, "stop it first, or give this one a directory of its own (--state-dir)");
    return KPEER_ESTATE;
}

int store_open(struct store **out, const char *dir, struct err *err)
{
    struct store *s = calloc(1, sizeof *s);
    if (!s)
        return err_set(err, KPEER_ENOMEM, "no memory for the store");
    *s = (struct store){.dir = strdup(dir), .fd = -1, .lock = -1};
    int rc = s->dir ? open_dir(s, err) : err_set(err, KPEER_ENOMEM, "no memory for the store");
    if (!rc)
        rc = take_lock(s, err);
    if (rc) {
        store_close(s);
        return rc;
    }
    *out = s;
    return 0;
}

uid_t store_owner(const struct store *s)
{
    return s->owner;
}

static bool is_entry(const char *name)
{
    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

/* Only what is here and nowhere else: the user before may have linked somebody's file into the folder. */
static bool may_give(const struct stat *st)
{
    return S_ISDIR(st->st_mode) || (S_ISREG(st->st_mode) && st->st_nlink == 1);
}

/* Gives a folder and what it holds to a user; errno tells why not. `fd` is closed. */
static int give_folder(int fd, uid_t uid, gid_t gid, int depth)
{
    DIR *folder = fdopendir(fd);
    const struct dirent *entry;
    int bad = folder ? fchown(fd, uid, gid) : -1;
    while (!bad && (entry = readdir(folder)) != NULL) {
        struct stat st;
        int in = is_entry(entry->d_name)
                     ? openat(fd, entry->d_name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY)
                     : -1;
        if (in < 0)
            continue; /* a link, or nothing of ours */
        bool ours = fstat(in, &st) == 0 && may_give(&st);
        if (ours && S_ISDIR(st.st_mode) && depth > 0) {
            bad = give_folder(in, uid, gid, depth - 1);
            continue;
        }
        bad = ours ? fchown(in, uid, gid) : 0;
        close(in);
    }
    if (folder)
        closedir(folder);
    else
        close(fd);
    return bad;
}

int store_give(struct store *s, uid_t uid, gid_t gid, struct err *err)
{
    int fd = uid == (uid_t)-1 ? -1 : openat(s->fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (uid == (uid_t)-1)
        return 0;
    if (fd < 0 || give_folder(fd, uid, gid, GIVE_DEPTH))
        return err_errno(err, errno, "cannot change the owner of the state directory %s", s->dir);
    return 0;
}

void store_close(struct store *s)
{
    if (!s)
        return;
    file_close(&s->lock);
    file_close(&s->fd);
    free(s->dir);
    free(s);
}

static void put_le(uint8_t *out, uint64_t value, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++)
        out[i] = (uint8_t)(value >> (8 * i));
}

static uint64_t get_le(const uint8_t *in, size_t bytes)
{
    uint64_t value = 0;
    for (size_t i = bytes; i > 0; i--)
        value = value << 8 | in[i - 1];
    return value;
}

static void put_header(uint8_t *out, const char *kind, size_t n)
{
    memset(out, 0, HEADER_BYTES);
    memcpy(out, MAGIC, strlen(MAGIC));
    put_le(out + MAGIC_BYTES, VERSION, 4);
    memcpy(out + MAGIC_BYTES + 4, kind, strnlen(kind, KIND_BYTES - 1));
    put_le(out + MAGIC_BYTES + 4 + KIND_BYTES, n, 8);
}

/* Writes `n` bytes (header and sum included) as `name`.new and makes it `name`; errno tells why not. */
static int replace_file(struct store *s, const char *name, const uint8_t *bytes, size_t n)
{
    char fresh[32];
    snprintf(fresh, sizeof fresh, "%s.new", name);
    int fd = is_faulty("open")
                 ? -1
                 : openat(s->fd, fresh, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return -1;
    int bad = is_faulty("write") || !file_write_all(fd, bytes, n) || is_faulty("fsync") || fsync(fd);
    int saved = errno;
    if (close(fd) && !bad) {
        bad = -1;
        saved = errno;
    }
    if (!bad && !is_faulty("rename") && renameat(s->fd, fresh, s->fd, name) == 0)
        return is_faulty("fsync-dir") || fsync(s->fd) ? -1 : 0;
    if (!bad)
        saved = errno;
    unlinkat(s->fd, fresh, 0);
    errno = saved;
    return -1;
}

int store_put_file(struct store *s, const char *name, const uint8_t *bytes, size_t n, struct err *err)
{
    if (n > STORE_BLOB_MAX)
        return err_set(err, KPEER_ELIMIT, "%s/%s would be %zu bytes long", s->dir, name, n);
    size_t total = HEADER_BYTES + n + SUM_BYTES;
    uint8_t *file = malloc(total);
    if (!file)
        return err_set(err, KPEER_ENOMEM, "no memory to write %s/%s", s->dir, name);
    put_header(file, name, n);
    if (n)
        memcpy(file + HEADER_BYTES, bytes, n);
    crypto_generichash(file + HEADER_BYTES + n, SUM_BYTES, file, HEADER_BYTES + n, NULL, 0);
    int rc =
        replace_file(s, name, file, total) ? err_errno(err, errno, "cannot write %s/%s", s->dir, name) : 0;
    mem_free_secret(file, total);
    return rc;
}

/* The whole file, judged on its open descriptor; *out NULL when there is none. */
static int read_file(struct store *s, const char *name, uint8_t **out, size_t *n, struct err *err)
{
    struct stat st;
    cleanup_fd int fd = openat(s->fd, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    *out = NULL;
    *n = 0;
    if (fd < 0)
        return errno == ENOENT ? 0 : err_errno(err, errno, "cannot open %s/%s", s->dir, name);
    if (fstat(fd, &st))
        return err_errno(err, errno, "cannot check %s/%s", s->dir, name);
    if (!S_ISREG(st.st_mode) || st.st_size > (off_t)FILE_MAX)
        return err_set(err, KPEER_EINVAL, "%s/%s is not a kpeer file", s->dir, name);
    cleanup_free uint8_t *bytes = malloc((size_t)st.st_size + 1);
    if (!bytes)
        return err_set(err, KPEER_ENOMEM, "no memory to read %s/%s", s->dir, name);
    ssize_t got = file_read_up_to(fd, bytes, (size_t)st.st_size);
    if (got < 0)
        return err_errno(err, errno, "cannot read %s/%s", s->dir, name);
    *out = bytes;
    *n = (size_t)got;
    bytes = NULL;
    return 0;
}

static int check_file(const struct store *s, const char *name, const uint8_t *file, size_t total,
                      struct err *err)
{
    uint8_t header[HEADER_BYTES], sum[SUM_BYTES];
    if (total < MAGIC_BYTES + 4 || memcmp(file, MAGIC, strlen(MAGIC) + 1) != 0)
        return err_set(err, KPEER_EIO, "%s/%s is not a kpeer file, or is truncated", s->dir, name);
    uint64_t version = get_le(file + MAGIC_BYTES, 4);
    if (version != VERSION)
        return err_set(err, KPEER_EVERSION, "%s/%s has version %llu, this kpeer reads %d", s->dir, name,
                       (unsigned long long)version, VERSION);
    if (total < HEADER_BYTES + SUM_BYTES)
        return err_set(err, KPEER_EIO, "%s/%s is torn", s->dir, name);
    size_t n = total - HEADER_BYTES - SUM_BYTES;
    put_header(header, name, n);
    if (memcmp(file, header, HEADER_BYTES) != 0)
        return err_set(err, KPEER_EIO, "%s/%s is truncated, or was replaced by another file", s->dir, name);
    crypto_generichash(sum, sizeof sum, file, HEADER_BYTES + n, NULL, 0);
    if (memcmp(sum, file + HEADER_BYTES + n, sizeof sum) != 0)
        return err_set(err, KPEER_EIO, "%s/%s is damaged: its checksum does not match", s->dir, name);
    return 0;
}

/* What helps depends on what is lost with the file. */
void store_hint_damaged(const struct store *s, const char *name, struct err *err)
{
    if (strcmp(name, store_names[STORE_MEMBERS]) == 0 || strcmp(name, store_names[STORE_OPERATION]) == 0 ||
        strcmp(name, store_names[STORE_REPOSITORY]) == 0 || strcmp(name, store_names[STORE_ALERTS]) == 0 ||
        strcmp(name, store_names[STORE_OUTLIVED]) == 0)
        err_hint(err, "move that file away, then: `sudo kpeer up`; it is recreated");
    else if (strcmp(name, store_names[STORE_CLUSTER]) == 0)
        err_hint(err, "restore it from a copy; or move that file away, then: `sudo kpeer up`; the other "
                      "hosts send it again");
    else if (strcmp(name, store_names[STORE_KEYS]) == 0)
        err_hint(err, "restore it from a copy; or copy the current key file from another host, move that "
                      "file away, then: `sudo kpeer up`");
    else
        err_hint(err,
                 "restore it from a copy; or, but not on the master, move %s away, then: `sudo kpeer up`; "
                 "this host joins again, as a new member",
                 s->dir);
}

int store_get_file(struct store *s, const char *name, uint8_t **out, size_t *n, struct err *err)
{
    uint8_t *file = NULL;
    size_t total = 0;
    int rc = read_file(s, name, &file, &total, err);
    if (rc)
        return rc;
    if (file) {
        rc = check_file(s, name, file, total, err);
        if (rc) {
            mem_free_secret(file, total);
            store_hint_damaged(s, name, err);
            return rc;
        }
        total -= HEADER_BYTES + SUM_BYTES;
        memmove(file, file + HEADER_BYTES, total);
    }
    *out = file;
    *n = total;
    return 0;
}

int store_put(struct store *s, enum store_key key, const uint8_t *bytes, size_t n, struct err *err)
{
    return store_put_file(s, store_names[key], bytes, n, err);
}

int store_get(struct store *s, enum store_key key, uint8_t **out, size_t *n, struct err *err)
{
    return store_get_file(s, store_names[key], out, n, err);
}

int store_copy_file(struct store *from, struct store *to, const char *name, struct err *err)
{
    uint8_t *file = NULL;
    size_t n = 0;
    int rc = read_file(from, name, &file, &n, err);
    if (rc || !file)
        return rc;
    if (replace_file(to, name, file, n))
        rc = err_errno(err, errno, "cannot write %s/%s", to->dir, name);
    mem_free_secret(file, n);
    return rc;
}
