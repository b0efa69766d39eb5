#include "peer/executor/apps/storage/volume_install.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "protocol/base/mem.h"

#define INSTALLING "installing"

static int retire_replaced(struct volume_store *store, const char *id, struct err *err)
{
    const struct volume *record = volume_find(&store->records, id);

    if (!volume_find(&store->directories, id))
        return 0;
    if (volumes_is_empty(store, id) && unlinkat(store->fd, id, AT_REMOVEDIR) == 0) {
        volume_drop(&store->directories, id);
        return 0;
    }
    return volumes_retire(store, id, record ? record->claim : "", err);
}

/* The volume gets its record when its PersistentVolume is on this host. So the copy of an abandoned move is
 * never given to a claim. */
static int install_volume(struct volume_store *store, const char *id, struct err *err)
{
    const char *entry = TEXTF(INSTALLING "/%s", id);
    char linked[APPS_VOLUME_BYTES] = "";
    bool is_link = readlinkat(store->fd, entry, linked, sizeof linked - 1) > 0;
    struct volume installed = {0};

    if (is_link && !volume_find(&store->directories, linked))
        return 0; /* an earlier attempt has renamed it */
    if (retire_replaced(store, id, err) != 0)
        return err->code;
    if (renameat2(store->fd, is_link ? linked : entry, store->fd, id, RENAME_NOREPLACE) || fsync(store->fd))
        return err_errno(err, errno, "cannot create %s/%s", store->path, id);
    volume_drop(&store->directories, linked);
    volume_drop(&store->records, linked);
    mem_clip_text(installed.id, sizeof installed.id, id);
    if (!volume_add(&store->directories, &installed))
        return err_set(err, KPEER_ELIMIT, "%s has too many volumes", store->path);
    return 0;
}

int volume_install_finish(struct volume_store *store, struct err *err)
{
    const char *path = TEXTF("%s/" INSTALLING, store->path);
    cleanup_list struct file_list entries = file_list(path, "*");

    if (entries.error == ENOENT)
        return 0;
    if (entries.error)
        return err_errno(err, entries.error, "cannot read %s", path);
    for (size_t i = 0; i < entries.count; i++)
        if (apps_is_volume(entries.of[i].name) && install_volume(store, entries.of[i].name, err) != 0)
            return err->code;
    if (file_remove_tree(path, true, err) != 0)
        return err->code;
    return volumes_save(store, err);
}

int volume_install_all(struct volume_store *store, struct err *err)
{
    if (volume_install_finish(store, err) != 0)
        return err->code;
    if (renameat(store->fd, VOLUMES_SCRATCH, store->fd, INSTALLING) != 0)
        return errno == ENOENT ? 0 : err_errno(err, errno, "cannot rename %s/" VOLUMES_SCRATCH, store->path);
    if (fsync(store->fd) != 0)
        return err_errno(err, errno, "cannot write to %s", store->path);
    return volume_install_finish(store, err);
}
