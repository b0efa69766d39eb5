#include "peer/command/backup/restore_file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sodium.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/space.h"
#include "protocol/base/mem.h"

#define SPARE_BYTES ((uint64_t)64 << 20)

/* The start of a sealed backup: peer/executor/cluster/archive/sealed.c. The executor checks the rest. */
#define MAGIC       "KPEERBAK"
#define MADE_OFFSET 16
#define MADE_BYTES  8

static char copy_path[PATH_MAX];
static volatile sig_atomic_t removes_copy;
static pid_t owner; /* executors are forked, and inherit the handler */

static void on_signal(int number)
{
    if (removes_copy && getpid() == owner)
        unlink(copy_path);
    signal(number, SIG_DFL);
    raise(number);
}

void restore_file_catch_signals(void)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};

    owner = getpid();
    for (size_t i = 0; i < COUNT_OF(signals); i++)
        if (signal(signals[i], on_signal) == SIG_IGN) /* as under nohup */
            signal(signals[i], SIG_IGN);
}

/* Reads the lock and the head, and leaves `fd` at the start of the sealed backup. */
static int read_head(int fd, struct restore_file *out, struct err *err)
{
    uint8_t head[MADE_OFFSET + MADE_BYTES];

    if (file_read_up_to(fd, out->lock, sizeof out->lock) != (ssize_t)sizeof out->lock ||
        !backup_lock_of(out->lock))
        memset(out->lock, 0, sizeof out->lock);
    off_t start = backup_lock_of(out->lock) ? BACKUP_LOCK_BYTES : 0;
    ssize_t bytes = pread(fd, head, sizeof head, start);
    if (bytes < 0 || lseek(fd, start, SEEK_SET) < 0)
        return err_errno(err, errno, "cannot read it");
    if (bytes < (ssize_t)sizeof head || memcmp(head, MAGIC, strlen(MAGIC)) != 0)
        return err_set(err, KPEER_EINVAL, "this is not a backup made by kpeer");
    out->made_s = mem_get_be(head + MADE_OFFSET, MADE_BYTES);
    return 0;
}

/* The copy has no name until it is complete, so no ending leaves a part of it. */
static int write_copy(int from, const char *directory, struct restore_file *out, struct err *err)
{
    uint8_t hash[crypto_hash_sha256_BYTES];
    cleanup_fd int to = open(directory, O_TMPFILE | O_WRONLY | O_CLOEXEC, S_IRUSR | S_IWUSR);

    if (to < 0 || file_copy(from, to, INT64_MAX, hash) < 0 || fsync(to))
        return err_errno(err, errno, "cannot copy the backup to %s", directory);
    mem_hex(out->digest, hash, sizeof hash);
    mem_clip_text(copy_path, sizeof copy_path, TEXTF("%s/1-%s", directory, out->digest));
    removes_copy = unlink(copy_path) != 0;
    if (linkat(AT_FDCWD, TEXTF("/proc/self/fd/%d", to), AT_FDCWD, copy_path, AT_SYMLINK_FOLLOW))
        return err_errno(err, errno, "cannot create %s", copy_path);
    return 0;
}

int restore_file_copy(const char *state_dir, const char *path, bool is_temporary, struct restore_file *out,
                      struct err *err)
{
    const char *directory = TEXTF("%s/backups", state_dir);
    cleanup_fd int from = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat st;

    if (from < 0 || fstat(from, &st))
        return err_errno(err, errno, "%s", path);
    if (is_temporary)
        unlink(path);
    if (!S_ISREG(st.st_mode))
        return err_set(err, KPEER_EINVAL, "%s is not a file", path);
    if (read_head(from, out, err))
        return err_wrap(err, "%s", path);
    if (file_make_dirs(directory, S_IRWXU, err))
        return err->code;
    if (space_check(&(struct space_guard){directory, SPARE_BYTES}, (uint64_t)st.st_size, err))
        return err_wrap(err, "cannot copy %s", path);
    return write_copy(from, directory, out, err);
}

void restore_file_keep(void)
{
    removes_copy = false;
}

bool restore_file_is_kept(void)
{
    return !removes_copy;
}

void restore_file_remove(void)
{
    if (copy_path[0])
        unlink(copy_path);
}
