#include "peer/base/text.h"
#include "peer/executor/base/shared_state.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/space.h"
#include "protocol/base/mem.h"

#define FILES_MAX   4096
#define FRESH_BYTES (CONTENT_NAME_BYTES + 4)

/* The agent's own state is on this disk, and usually the pods are too. */
bool store_has_room(const struct exec_ctx *ctx, uint64_t bytes)
{
    const struct space_guard guard = {ctx->cfg->state_dir, space_reserve(ctx->cfg->state_dir)};
    return space_check(&guard, bytes, NULL) == 0;
}

/* Never through a symbolic link: what is below the agent's folder is the agent's to change. */
static int open_folder(int at, const char *name)
{
    return openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static int open_checked(const struct exec_ctx *ctx, struct err *err)
{
    int fd = open_folder(AT_FDCWD, TEXTF("%s/" CONTENT_CHECKED, ctx->cfg->state_dir));

    if (fd < 0)
        err_errno(err, errno, "cannot open %s/" CONTENT_CHECKED, ctx->cfg->state_dir);
    return fd;
}

/* Where a file belongs in the directory of checked files. */
struct slot {
    int folder; /* negative: it cannot be opened */
    char name[CONTENT_NAME_BYTES];
    char fresh[FRESH_BYTES]; /* its name until it is checked */
};

static void close_slot(const struct slot *slot)
{
    file_close(&slot->folder);
}
#define cleanup_slot __attribute__((cleanup(close_slot)))

static struct slot open_slot(const struct exec_ctx *ctx, const struct content_item *item, struct err *err)
{
    struct slot slot = {.folder = open_checked(ctx, err)};

    content_name(&item->digest, slot.name);
    snprintf(slot.fresh, sizeof slot.fresh, "%s.new", slot.name);
    return slot;
}

static int open_incoming(const struct exec_ctx *ctx, const char *name)
{
    char path[] = CONTENT_INCOMING, *rest = strchr(path, '/');
    cleanup_fd int state = open(ctx->cfg->state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    *rest++ = '\0';
    cleanup_fd int agents = state < 0 ? -1 : open_folder(state, path);
    cleanup_fd int folder = agents < 0 ? -1 : open_folder(agents, rest);
    return folder < 0 ? -1 : openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
}

uint64_t store_received_bytes(const struct exec_ctx *ctx, const struct content_item *item)
{
    char name[CONTENT_NAME_BYTES];
    struct stat st;
    content_name(&item->digest, name);
    cleanup_fd int fd = open_incoming(ctx, name);
    return fd >= 0 && fstat(fd, &st) == 0 && (uint64_t)st.st_size <= item->size ? (uint64_t)st.st_size : 0;
}

bool shared_has(const struct exec_ctx *ctx, const struct content_item *item)
{
    struct stat st;
    cleanup_slot struct slot slot = open_slot(ctx, item, NULL);
    return slot.folder >= 0 && fstatat(slot.folder, slot.name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISREG(st.st_mode) && (uint64_t)st.st_size == item->size;
}

/* Hashes what it writes, not what it might read another time. `to` negative: hashes alone. */
static int copy_checked(int from, int to, const struct content_item *item, struct err *err)
{
    struct content_digest d;
    int64_t n = file_copy(from, to, item->size + 1, d.b); /* one more, to see that it ends there */
    if (n < 0)
        return err_errno(err, errno, "cannot keep it");
    if ((uint64_t)n != item->size || content_compare(&d, &item->digest) != 0)
        return err_set(err, KPEER_EAUTH, "it is not the file that was asked for");
    /* A file that a power cut emptied would be offered to others. */
    return fdatasync(to >= 0 ? to : from) ? err_errno(err, errno, "cannot keep it") : 0;
}

bool shared_is_whole(const struct exec_ctx *ctx, const struct content_item *item)
{
    cleanup_fd int fd = shared_open(ctx, item);
    cleanup_slot struct slot slot = open_slot(ctx, item, NULL);
    if (fd < 0 || slot.folder < 0)
        return false;
    if (copy_checked(fd, -1, item, NULL) == 0)
        return true;
    if (!ctx->dry_run)
        unlinkat(slot.folder, slot.name, 0);
    return false;
}

int shared_create(struct exec_ctx *ctx, const struct content_item *item, struct err *err)
{
    cleanup_slot struct slot slot = open_slot(ctx, item, err);
    if (slot.folder < 0)
        return KPEER_EIO;
    if (!store_has_room(ctx, item->size))
        return err_set(err, KPEER_ELIMIT, "%s has too little free space", ctx->cfg->state_dir);
    unlinkat(slot.folder, slot.fresh, 0);
    int fd = openat(slot.folder, slot.fresh, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0644);
    return fd < 0 ? err_errno(err, errno, "cannot keep it") : fd;
}

/* Gives it its name, and tells the agent; or leaves nothing of it. */
static int settle_name(struct exec_ctx *ctx, const struct content_item *item, int code, struct err *err)
{
    cleanup_slot struct slot slot = open_slot(ctx, item, NULL);
    if (code == 0 && renameat(slot.folder, slot.fresh, slot.folder, slot.name))
        code = err_errno(err, errno, "cannot keep it");
    /* also after a rename: it does nothing where both are one file already */
    unlinkat(slot.folder, slot.fresh, 0);
    return code ? code : shared_say(ctx, CONTENT_HAVE, "", item, err);
}

int shared_finish(struct exec_ctx *ctx, const struct content_item *item, int fd, struct err *err)
{
    int rc = lseek(fd, 0, SEEK_SET) < 0 ? err_errno(err, errno, "cannot read it")
                                        : copy_checked(fd, -1, item, err);
    return settle_name(ctx, item, rc, err);
}

int shared_link(struct exec_ctx *ctx, const char *path, const struct content_item *item, bool or_copy,
                struct err *err)
{
    struct stat st;
    cleanup_slot struct slot slot = open_slot(ctx, item, err);
    if (slot.folder < 0 || lstat(path, &st) || !S_ISREG(st.st_mode) || (uint64_t)st.st_size != item->size)
        return err_set(err, KPEER_ENOTFOUND, "there is no such file");
    unlinkat(slot.folder, slot.fresh, 0);
    if (linkat(AT_FDCWD, path, slot.folder, slot.fresh, 0) == 0)
        return settle_name(ctx, item, 0, err);
    if (shared_has(ctx, item))
        return shared_say(ctx, CONTENT_HAVE, "", item, err);
    return or_copy ? shared_add(ctx, path, item, err) : err_errno(err, errno, "cannot share %s", path);
}

static int keep_file(struct exec_ctx *ctx, int from, const struct content_item *item, struct err *err)
{
    struct stat st;
    if (from < 0 || fstat(from, &st) || !S_ISREG(st.st_mode))
        return err_set(err, KPEER_ENOTFOUND, "there is no such file");
    cleanup_fd int to = shared_create(ctx, item, err);
    return to < 0 ? to : settle_name(ctx, item, copy_checked(from, to, item, err), err);
}

int store_name_list(struct exec_ctx *ctx, const char *name, const struct content_item *item, struct err *err)
{
    cleanup_slot struct slot slot = open_slot(ctx, item, err);
    cleanup_list struct file_list lists =
        file_list(TEXTF("%s/" CONTENT_CHECKED, ctx->cfg->state_dir), TEXTF("%s*", name));
    const char *list = TEXTF("%s%s", name, slot.name);
    struct content_digest d;

    for (size_t i = 0; i < lists.count; i++)
        if (content_parse(lists.of[i].name + strlen(name), &d) && strcmp(lists.of[i].name, list) != 0)
            unlinkat(slot.folder, lists.of[i].name, 0);
    return linkat(slot.folder, slot.name, slot.folder, list, 0) && errno != EEXIST
               ? err_errno(err, errno, "cannot keep a list")
               : 0;
}

int store_take(struct exec_ctx *ctx, const struct content_item *item, struct err *err)
{
    char name[CONTENT_NAME_BYTES];
    content_name(&item->digest, name);
    cleanup_fd int from = open_incoming(ctx, name);
    return keep_file(ctx, from, item, err);
}

int shared_add(struct exec_ctx *ctx, const char *path, const struct content_item *item, struct err *err)
{
    cleanup_fd int from = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    return keep_file(ctx, from, item, err);
}

int shared_open(const struct exec_ctx *ctx, const struct content_item *item)
{
    cleanup_slot struct slot slot = open_slot(ctx, item, NULL);
    return slot.folder < 0 ? -1 : openat(slot.folder, slot.name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
}

/* A second name for it, where both are on one file system. */
int shared_put(struct exec_ctx *ctx, const struct content_item *item, const char *path, struct err *err)
{
    cleanup_slot struct slot slot = open_slot(ctx, item, err);
    if (slot.folder < 0 || !shared_has(ctx, item))
        return err_set(err, KPEER_ENOTFOUND, "it is not a shared file");
    if (unlink(path) && errno != ENOENT)
        return err_errno(err, errno, "cannot replace %s", path);
    if (linkat(slot.folder, slot.name, AT_FDCWD, path, 0) == 0)
        return 0;
    cleanup_fd int from = openat(slot.folder, slot.name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    cleanup_fd int to = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    int rc = from < 0 || to < 0 ? err_errno(err, errno, "cannot make %s", path)
                                : copy_checked(from, to, item, err);
    if (rc && to >= 0)
        unlink(path);
    return rc;
}

/* ---- no more than may be kept ---- */

struct kept {
    char name[CONTENT_NAME_BYTES + 16];
    uint64_t bytes;
    struct timespec at;
};

static int compare_age(const void *a, const void *b)
{
    const struct kept *x = a, *y = b;
    if (x->at.tv_sec != y->at.tv_sec)
        return x->at.tv_sec < y->at.tv_sec ? -1 : 1;
    return (x->at.tv_nsec > y->at.tv_nsec) - (x->at.tv_nsec < y->at.tv_nsec);
}

static size_t list_kept(const struct exec_ctx *ctx, int folder, struct kept *kept, uint64_t *bytes)
{
    cleanup_list struct file_list list = file_list(TEXTF("%s/" CONTENT_CHECKED, ctx->cfg->state_dir), "*");
    struct stat st;
    size_t n = 0;

    for (size_t i = 0; i < list.count && n < FILES_MAX; i++) {
        if (mem_copy_text(kept[n].name, sizeof kept[n].name, list.of[i].name) ||
            fstatat(folder, kept[n].name, &st, AT_SYMLINK_NOFOLLOW) || !S_ISREG(st.st_mode))
            continue;
        kept[n].bytes = st.st_nlink > 1 ? 0 : (uint64_t)st.st_size; /* else it is somebody else's room */
        kept[n].at = st.st_mtim;
        *bytes += kept[n++].bytes;
    }
    return n;
}

/* The agent offers these to nobody any more. */
static void say_gone(struct exec_ctx *ctx, const char *name)
{
    struct content_item item = {0};
    if (shared_is_on(ctx) && content_parse(name, &item.digest))
        (void)shared_say(ctx, CONTENT_GONE, "", &item, NULL);
}

/* The oldest go until the rest is no more than `most_bytes` and the disk takes `room_bytes`. */
static void remove_oldest(struct exec_ctx *ctx, bool all, uint64_t most_bytes, uint64_t room_bytes)
{
    cleanup_free struct kept *kept = calloc(FILES_MAX, sizeof *kept);
    cleanup_fd int folder = open_checked(ctx, NULL);
    uint64_t bytes = 0;
    if (!kept || folder < 0 || ctx->dry_run)
        return;
    size_t n = list_kept(ctx, folder, kept, &bytes);
    qsort(kept, n, sizeof *kept, compare_age);
    for (size_t i = 0; i < n && (all || bytes > most_bytes || !store_has_room(ctx, room_bytes)); i++)
        if ((all || kept[i].bytes) && unlinkat(folder, kept[i].name, 0) == 0) {
            bytes -= kept[i].bytes;
            if (!all)
                say_gone(ctx, kept[i].name);
        }
}

void shared_prune(struct exec_ctx *ctx, bool all)
{
    remove_oldest(ctx, all, ctx->cfg->share_bytes, 0);
}

bool shared_make_room(struct exec_ctx *ctx, uint64_t bytes)
{
    remove_oldest(ctx, false, UINT64_MAX, bytes);
    return store_has_room(ctx, bytes);
}

void shared_remove(struct exec_ctx *ctx, const struct content_item *item)
{
    cleanup_slot struct slot slot = open_slot(ctx, item, NULL);
    if (slot.folder >= 0 && unlinkat(slot.folder, slot.name, 0) == 0)
        say_gone(ctx, slot.name);
}
