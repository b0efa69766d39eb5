#include "peer/executor/apps/storage/tree_size.h"

#include <ftw.h>

#include "protocol/base/clock.h"

#define OPEN_MAX    32 /* directories at a time */
#define BLOCK_BYTES 512

static struct {
    uint64_t bytes, until_ms;
    uint64_t since_s; /* for tree_is_unchanged */
    dev_t device;
    bool partial;
} walk; /* nftw passes no argument */

/* Only a directory's device shows a mount: on overlayfs, files have that of their layer. */
static int add_entry(const char *path, const struct stat *st, int type, struct FTW *where)
{
    (void)path;
    if (type == FTW_D && where->level == 0)
        walk.device = st->st_dev;
    if (type == FTW_D && st->st_dev != walk.device)
        return FTW_SKIP_SUBTREE;
    walk.partial |= type == FTW_NS || type == FTW_DNR;
    if (type != FTW_NS) {
        uint64_t links = S_ISDIR(st->st_mode) || st->st_nlink == 0 ? 1 : st->st_nlink;
        walk.bytes += (uint64_t)st->st_blocks * BLOCK_BYTES / links;
    }
    return clock_ms() > walk.until_ms ? FTW_STOP : FTW_CONTINUE;
}

bool tree_size(const char *path, uint64_t until_ms, uint64_t *bytes)
{
    walk = (__typeof__(walk)){.until_ms = until_ms};
    int rc = nftw(path, add_entry, OPEN_MAX, FTW_PHYS | FTW_ACTIONRETVAL);
    *bytes = walk.bytes;
    return rc == 0 && !walk.partial;
}

static int check_entry(const char *path, const struct stat *st, int type, struct FTW *where)
{
    (void)path;
    (void)where;
    return type == FTW_NS || type == FTW_DNR || (uint64_t)st->st_ctime >= walk.since_s ||
           clock_ms() > walk.until_ms;
}

bool tree_is_unchanged(const char *path, uint64_t since_s, uint64_t until_ms)
{
    walk = (__typeof__(walk)){.until_ms = until_ms, .since_s = since_s};
    return nftw(path, check_entry, OPEN_MAX, FTW_PHYS) == 0;
}
