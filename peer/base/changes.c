#include "peer/base/changes.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <time.h>

#define DEPTH_MAX 128

int64_t changes_clock(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec * CHANGES_SECOND_NS + now.tv_nsec;
}

int64_t changes_time(const struct stat *st)
{
    return st->st_ctim.tv_sec * CHANGES_SECOND_NS + st->st_ctim.tv_nsec;
}

bool changes_is_settled(const struct stat *st, int64_t synced_ns)
{
    return changes_time(st) < synced_ns - CHANGES_TICK_NS;
}

DIR *changes_open_directory(int parent, const char *name, unsigned depth)
{
    errno = ELOOP;
    int fd =
        depth < DEPTH_MAX ? openat(parent, *name ? name : ".", O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) : -1;
    return fd < 0 ? NULL : fdopendir(fd);
}

const char *changes_next_name(DIR *directory)
{
    const struct dirent *entry;

    errno = 0;
    while ((entry = readdir(directory)) &&
           (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0))
        ;
    return entry ? entry->d_name : NULL;
}
