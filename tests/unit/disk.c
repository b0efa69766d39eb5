/* Stand-ins that keep the machine's disk from deciding a unit test's time or result. */
#include <fcntl.h>
#include <stdbool.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Unit tests cut no power: what they write need not reach the disk, which takes a fifth of their time. */
int fsync(int fd)
{
    return fcntl(fd, F_GETFD) < 0 ? -1 : 0;
}

int fdatasync(int fd)
{
    return fsync(fd);
}

static bool is_on_the_disk_of_tmp(int fd)
{
    struct stat file, tmp;

    return fstat(fd, &file) == 0 && stat("/tmp", &tmp) == 0 && file.st_dev == tmp.st_dev;
}

/* The disk of /tmp is half empty, because kpeer refuses to write just above the kubelet's eviction
 * thresholds. File systems that a test mounts keep their true sizes. */
int statvfs(const char *restrict path, struct statvfs *restrict out)
{
    int fd = open(path, O_PATH | O_CLOEXEC);

    if (fd < 0)
        return -1;
    int code = fstatvfs(fd, out);
    if (code == 0 && is_on_the_disk_of_tmp(fd)) {
        out->f_bfree = out->f_bavail;
        out->f_blocks = 2 * out->f_bavail;
    }
    close(fd);
    return code;
}
