#include "peer/executor/apps/storage/volume_expiry.h"

#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/apps/storage/tree_size.h"
#include "peer/executor/base/files.h"
#include "peer/executor/kube/manifest.h"
#include "protocol/base/mem.h"

#define RUN_MS     2000
#define MEASURE_MS 60000
#define SMALL_PART 10                    /* less than a tenth of a shortage does not help */
#define KEPT_MAX   (VOLUME_LIST_MAX / 2) /* the other half is for volumes in use */

bool volume_expiry_applies(const struct exec_ctx *ctx, const struct volume *api)
{
    return ctx->cfg->keep_deleted_ms && !(api->flags & VOLUME_SCRATCH) &&
           !text_after(api->claim, PROBE_NAMESPACE "/");
}

/* A pod may have it mounted after the API was restored, before the master's order arrives. */
static bool is_deletable(const struct volume_store *store, const char *mounts, const struct volume *record)
{
    return record->deleted_s && mounts && volume_find(&store->directories, record->id) &&
           !volumes_is_moving(store, record->id) && !volumes_is_mounted(mounts, record->id);
}

static int compare_deletions(const void *a, const void *b)
{
    const struct volume *one = a;
    const struct volume *other = b;

    return (one->deleted_s > other->deleted_s) - (one->deleted_s < other->deleted_s);
}

/* Oldest first. The caller releases the list. */
static struct volume_list list_deletable(const struct exec_ctx *ctx, const struct volume_store *store)
{
    cleanup_free char *mounts = NULL;
    struct volume_list list = {0};

    for (size_t i = 0; i < store->records.count; i++) {
        const struct volume *record = &store->records.item[i];
        if (record->deleted_s && !mounts)
            mounts = files_text(ctx, "/proc/1/mountinfo");
        if (is_deletable(store, mounts, record))
            (void)volume_add(&list, record);
    }
    if (list.count > 1)
        qsort(list.item, list.count, sizeof *list.item, compare_deletions);
    return list;
}

/* False: the time is over. */
static bool empty_trash(struct exec_ctx *ctx, const struct volume_store *store, uint64_t until_ms)
{
    cleanup_list struct file_list trash = file_list(store->path, "????????????" VOLUMES_TRASH);

    for (size_t i = 0; i < trash.count; i++) {
        struct err why = {0};
        int rc = file_remove_tree_until(trash.of[i].path, until_ms, &why);
        if (rc == KPEER_ETIMEOUT)
            return false;
        if (rc != 0)
            exec_say(ctx, "volumes", -1, "%s", why.text);
    }
    return true;
}

/* Returns the bytes that this will free. Some file systems count them as available only later. */
static uint64_t move_to_trash(struct exec_ctx *ctx, struct volume_store *store, const struct volume *record,
                              const char *reason)
{
    char path[PATH_MAX];
    struct err why = {0};
    uint64_t bytes = 0;

    if (volumes_discard(store, record->id, path, &why) != 0) {
        exec_say(ctx, "volumes", -1, "%s", why.text);
        return 0;
    }
    exec_say(ctx, "volumes", -1, "deleting local-%s, the data of the deleted claim %s: %s", record->id,
             record->claim, reason);
    (void)tree_size(path, clock_ms() + RUN_MS / 2, &bytes);
    return bytes;
}

/* How much kept data makes no difference: to the room that is wanted, to evictions, and to a full disk. */
static uint64_t negligible_bytes(const struct volume_room *room, uint64_t wanted_bytes)
{
    if (room->lacks_inodes || room->available >= wanted_bytes)
        return 0;
    uint64_t from_eviction = MAX(room->available, room->reserve) - MIN(room->available, room->reserve);
    uint64_t shortage = wanted_bytes - room->available;
    return MIN(MIN(shortage, from_eviction), room->available) / SMALL_PART;
}

/* Whether the volume fits in *allowance, which is then reduced. One that takes too long to measure does not.
 */
static bool spare_volume(const struct volume_store *store, const char *id, uint64_t *allowance,
                         uint64_t until_ms)
{
    uint64_t bytes = 0;

    if (*allowance == 0 || !tree_size(TEXTF("%s/%s", store->path, id), until_ms, &bytes) ||
        bytes > *allowance)
        return false;
    *allowance -= bytes;
    return true;
}

/* `allowance` bytes of kept data may stay although the disk has less than `wanted_bytes`. */
static void delete_due(struct exec_ctx *ctx, struct volume_store *store, uint64_t wanted_bytes,
                       uint64_t allowance, uint64_t until_ms)
{
    if (!empty_trash(ctx, store, until_ms))
        return;
    cleanup_volumes struct volume_list kept = list_deletable(ctx, store);
    uint64_t expected = volume_disk_room(ctx).available;
    uint64_t measure_until_ms = clock_ms() + RUN_MS / 2;

    for (size_t i = 0; i < kept.count && clock_ms() <= until_ms; i++) {
        const struct volume_room room = volume_disk_room(ctx);
        const char *reason = NULL;
        bool lacks_room = (room.available < wanted_bytes && expected < wanted_bytes) || room.lacks_inodes;
        if (kept.item[i].deleted_s + ctx->cfg->keep_deleted_ms / 1000 <= (uint64_t)time(NULL))
            reason = "it has expired";
        else if (kept.count - i > KEPT_MAX)
            reason = "the host keeps too many";
        else if (!lacks_room)
            return;
        else if (spare_volume(store, kept.item[i].id, &allowance, measure_until_ms))
            continue;
        else
            reason = "the disk needs the room";
        expected += move_to_trash(ctx, store, &kept.item[i], reason);
        if (!empty_trash(ctx, store, until_ms))
            return;
    }
}

void volume_expiry_run(struct exec_ctx *ctx, struct volume_store *store)
{
    const struct volume_room room = volume_disk_room(ctx);

    delete_due(ctx, store, room.comfortable, negligible_bytes(&room, room.comfortable), clock_ms() + RUN_MS);
}

/* A disk that is not mounted has no records here, and so nothing to delete. */
void volume_expiry_check(struct exec_ctx *ctx)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};

    if (ctx->dry_run || volume_disk_open(ctx, false, &store, NULL) != 0)
        return;
    size_t before = store.records.count;
    volume_expiry_run(ctx, &store);
    if (store.records.count != before)
        (void)volumes_save(&store, NULL);
}

int volume_expiry_make_room(struct exec_ctx *ctx, struct volume_store *store, uint64_t bytes, struct err *err)
{
    const struct volume_room room = volume_disk_room(ctx);

    delete_due(ctx, store, bytes, negligible_bytes(&room, bytes), UINT64_MAX);
    delete_due(ctx, store, bytes, 0, UINT64_MAX); /* if the small ones are needed after all */
    return volumes_save(store, err);
}

uint64_t volume_expiry_measure(const struct exec_ctx *ctx, const struct volume_store *store)
{
    cleanup_volumes struct volume_list kept = list_deletable(ctx, store);
    uint64_t until_ms = clock_ms() + MEASURE_MS;
    uint64_t total = 0;

    for (size_t i = 0; i < kept.count; i++) {
        uint64_t bytes = 0;
        (void)tree_size(TEXTF("%s/%s", store->path, kept.item[i].id), until_ms, &bytes);
        total += bytes;
    }
    return total;
}
