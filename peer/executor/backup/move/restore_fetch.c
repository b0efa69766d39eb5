/* The target of a restore gets the data from restic. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/backup/move/restore.h"
#include "peer/executor/backup/move/restore_copies.h"
#include "peer/executor/backup/restic/settings.h"

#define SPARSE_MINOR 15
#define RESUME_MINOR 17 /* it downloads only what the target lacks */
#define SALVAGED     VOLUMES_SCRATCH "/salvaged"
#define UNREADABLE   "ignoring error for "

/* Another host may have written the snapshot, so no link in it is followed. */
static int open_restored(const char *partial, char *path, const char **name)
{
    int fd = open(partial, O_DIRECTORY | O_CLOEXEC), parent = -1;

    for (char *part; fd >= 0 && (part = strsep(&path, "/")) != NULL; *name = part) {
        file_close(&parent);
        parent = fd;
        fd = openat(parent, part[0] ? part : ".", O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    }
    file_close(fd < 0 ? &parent : &fd);
    return fd < 0 ? -1 : parent;
}

static int take_restored(const char *partial, const char *claim, const char *to, struct err *err)
{
    char *path = TEXTF(RESTIC_VOLUMES "/%s", claim);
    const char *name = "";
    cleanup_fd int parent = open_restored(partial, path, &name);

    if (parent < 0 || syncfs(parent) || renameat(parent, name, AT_FDCWD, to))
        return err_errno(err, errno, "cannot store the data of %s", claim);
    return file_sync_folder(to, err);
}

/* Incomplete data never replaces a claim's. It becomes a released volume, with restic's errors beside it. */
static int keep_salvaged(struct exec_ctx *ctx, const char *partial, const char *claim, const char *errors,
                         struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    struct volume record = {.flags = VOLUME_RELEASED | VOLUME_RETAIN};
    const char *first = strstr(errors, UNREADABLE) + strlen(UNREADABLE);
    const char *file = text_after(first, TEXTF(RESTIC_VOLUMES "/%s/", claim));
    struct err why = {0};
    char name[64];

    first = file ? file : first;
    text_escape(name, sizeof name, first, strcspn(first, ":\n"));
    mem_clip_text(record.claim, sizeof record.claim, claim);
    if (take_restored(partial, claim, exec_at(ctx, VOLUMES_DIR "/" SALVAGED), &why) ||
        host_volumes_open(ctx, &store, &why) || volumes_move(&store, SALVAGED, &record, &why))
        return err_wrap(err, "%s was not restored: nothing is readable", claim);
    const char *log = RESTIC_STATE(ctx, TEXTF("unreadable-%s", record.id));
    (void)file_put_text(log, errors, S_IRUSR, NULL);
    err_set(err, KPEER_EIO,
            "%s was not restored: "
            "the repository cannot supply all files, such as %s. The others are kept as volume " VOLUME_PREFIX
            "%s",
            claim, name, record.id);
    return err_hint(err,
                    "%s on that host lists the lost files. Choose another backup with --from, and check the "
                    "repository: `sudo kpeer backup --check`",
                    log);
}

/* The directory gets its name in the scratch directory only when it is complete and on disk. */
int restore_fetch_volume(struct exec_ctx *ctx, const json_t *order, const json_t *entry, struct err *err)
{
    const char *scratch = TEXTF("%s", exec_at(ctx, VOLUMES_DIR "/" VOLUMES_SCRATCH)),
               *claim = jpath_text(entry, "claim");
    const char *complete = TEXTF("%s/%s", scratch, jpath_text(entry, "id")),
               *partial = TEXTF("%s.partial", complete);
    bool keeps_holes = restic_is_from(ctx, SPARSE_MINOR);
    const struct restic_call call = {
        RESTIC_ARGS("restore", "--no-lock", "--target", partial, keeps_holes ? "--sparse" : "--quiet", "--",
                    jpath_text(entry, "snapshot")),
        claim, .target = partial, .total_bytes = (uint64_t)jpath_number(entry, "bytes")};
    cleanup_result struct spawn_result res = {0};

    if (access(complete, F_OK) == 0)
        return 0;
    if ((!restic_is_from(ctx, RESUME_MINOR) && file_remove_tree(partial, true, err)) ||
        file_make_dirs(partial, S_IRWXU, err))
        return err->code;
    int code = restic_run(ctx, order, &call, &res, err);
    if (!code)
        return take_restored(partial, claim, complete, err);
    if (code == KPEER_ENOSPC || (res.errout && strstr(res.errout, "no space left")))
        return err_hint(err, "free up space on that disk%s",
                        keeps_holes ? "" : "; sparse files need restic 0.15 or later");
    bool is_partial = code != KPEER_ECANCELED && res.errout && strstr(res.errout, UNREADABLE) &&
                      strstr(res.errout, "There were");
    return is_partial && keep_salvaged(ctx, partial, claim, res.errout, err)
               ? err_reason(err, REASON_UNREADABLE, claim)
               : code;
}

int restore_fetch(struct migrate_task *t, struct err *err)
{
    json_auto_t *order = NULL;

    if (!order_is(&t->order, ORDER_COPYING) || !migrate_is_marked_target(t))
        return order_refuse(&t->order, err);
    if (*jpath_text(t->order.volumes, "0.copy"))
        return restore_copies_link(t->ctx, t->order.volumes, err);
    int code = settings_connect(t->ctx, &order, err);
    for (size_t i = 0; !code && i < json_array_size(t->order.volumes); i++)
        if (migrate_is_this_host(t, order_target(&t->order, i)))
            code = restore_fetch_volume(t->ctx, order, json_array_get(t->order.volumes, i), err);
    return code;
}
