#include "peer/executor/backup/move/restore_copies.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/apps/storage/deleted_claims.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/base/files.h"

#define LIST_HINT "to list the volumes: `sudo kpeer volumes`"

/* ---- the master ---- */

static bool share_pod(const json_t *pods, const char *claim, const char *other)
{
    json_auto_t *one = json_pack("[{s:s}]", "claim", claim);
    json_auto_t *two = json_pack("[{s:s}]", "claim", other);

    json_each (pod, pods)
        if (volume_is_used_by(one, pod) && volume_is_used_by(two, pod))
            return true;
    return false;
}

/* Sizes are not enforced, and a claim can only grow, so the user's manifest can still be applied. */
static json_t *default_manifest(void)
{
    return json_pack("{s:{},s:{s:[s],s:{s:{s:s}},s:s}}", "metadata", "spec", "accessModes", "ReadWriteOnce",
                     "resources", "requests", "storage", "1Mi", "storageClassName", VOLUME_CLASS);
}

static int add_copy(struct exec_ctx *ctx, const char *host, const struct migration_copy *copy,
                    const json_t *volumes, json_t *saved, struct err *err)
{
    const json_t *volume = jpath_find(volumes, "metadata.name", TEXTF(VOLUME_PREFIX "%s", copy->id));
    json_auto_t *known = NULL;
    struct volume v = {0};

    if (volume_read(volume, &v) && (v.flags & VOLUME_BOUND) && strcmp(volume_host_of(volume), host) == 0) {
        err_set(err, KPEER_EREFUSED, VOLUME_PREFIX "%s is bound to the claim %s", copy->id, v.claim);
        return err_hint(err, LIST_HINT);
    }
    if (deleted_claims_find(ctx, copy->id, &known, err))
        return err->code;
    json_t *entry = json_pack("{s:s,s:s,s:s,s:s,s:b,s:s*,s:o}", "claim", copy->claim, "copy", copy->id,
                              "snapshot", "", "host", host, "retain", (v.flags & VOLUME_RETAIN) != 0, "id",
                              volume ? NULL : copy->id, "manifest", default_manifest());
    json_object_update(entry, known);
    return json_array_append_new(saved, entry) ? err_set(err, KPEER_ENOMEM, "out of memory") : 0;
}

int restore_copies_select(struct exec_ctx *ctx, struct migration *m, const json_t *volumes,
                          const json_t *pods, json_t *saved, struct err *err)
{
    size_t count = 0;

    for (size_t i = 0; i < m->copy_count; i++) {
        const struct migration_copy copy = m->copy[i];
        if (i > 0 && !m->only && !share_pod(pods, m->claim, copy.claim))
            continue;
        if (add_copy(ctx, m->target, &copy, volumes, saved, err))
            return err->code;
        m->copy[count++] = copy;
    }
    m->copy_count = count;
    return 0;
}

/* ---- the target ---- */

int restore_copies_check(const struct exec_ctx *ctx, const struct volume_store *store, const char *id,
                         const char *claim, struct err *err)
{
    const struct volume *record = volume_find(&store->records, id);
    cleanup_free char *mounts = files_text(ctx, "/proc/1/mountinfo");

    if (!record || !volume_find(&store->directories, id) || strcmp(record->claim, claim) != 0)
        err_set(err, KPEER_EREFUSED, "it has no volume " VOLUME_PREFIX "%s with data of claim %s", id, claim);
    else if ((record->flags & VOLUME_BOUND) || !mounts || volumes_is_mounted(mounts, id))
        err_set(err, KPEER_EREFUSED, VOLUME_PREFIX "%s is still in use", id);
    else
        return 0;
    return err_hint(err, LIST_HINT);
}

int restore_copies_link(const struct exec_ctx *ctx, const json_t *volumes, struct err *err)
{
    const char *scratch = TEXTF("%s", exec_at(ctx, VOLUMES_DIR "/" VOLUMES_SCRATCH));

    json_each (entry, volumes) {
        const char *copy = jpath_text(entry, "copy");
        const char *link = TEXTF("%s/%s", scratch, jpath_text(entry, "id"));
        if (jpath_is(entry, "id", copy))
            continue;
        if (file_make_dirs(scratch, S_IRWXU, err))
            return err->code;
        if (symlink(copy, link) != 0 && errno != EEXIST)
            return err_errno(err, errno, "cannot create %s", link);
        if (file_sync_folder(link, err) || file_sync_folder(scratch, err))
            return err->code;
    }
    return 0;
}
