#include "peer/base/space.h"

#include <sys/statvfs.h>

#include "peer/base/text.h"

#define SPARE_BYTES     ((uint64_t)256 << 20)
#define IMAGEFS_PERCENT 15
#define NODEFS_PERCENT  10

uint64_t space_available(const char *path)
{
    struct statvfs fs;

    return statvfs(path, &fs) ? 0 : (uint64_t)fs.f_bavail * fs.f_frsize;
}

uint64_t space_reserve(const char *path)
{
    struct statvfs fs = {0};

    (void)statvfs(path, &fs);
    uint64_t available = (uint64_t)fs.f_bavail * fs.f_frsize,
             percent = (uint64_t)fs.f_blocks * fs.f_frsize / 100;
    uint64_t threshold =
        percent * (available >= percent * IMAGEFS_PERCENT ? IMAGEFS_PERCENT : NODEFS_PERCENT);
    return available >= threshold && threshold > SPARE_BYTES ? threshold : SPARE_BYTES;
}

/* The margin is for what is written between two checks. */
struct space_guard space_guard_of(const char *path)
{
    return (struct space_guard){path, space_reserve(path) + SPARE_BYTES};
}

int space_check(const struct space_guard *guard, uint64_t bytes, struct err *err)
{
    uint64_t available = guard->path ? space_available(guard->path) : UINT64_MAX;

    if (available >= bytes && available - bytes >= guard->reserve_bytes)
        return 0;
    err_set(err, KPEER_ENOSPC, "the disk of %s is too full: %s is free, and %s is needed", guard->path,
            TEXT_SIZE(available), TEXT_SIZE(bytes + guard->reserve_bytes));
    err_hint(err, "free up space on that disk");
    return KPEER_ENOSPC;
}
