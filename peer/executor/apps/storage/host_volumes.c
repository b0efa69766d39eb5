/*
 * The PersistentVolume decides which host has the live copy, and each order brings the records and marks into
 * line with that. The host's record decides who gets a directory and when it is deleted, because the API may
 * have been rolled back. The API's word counts where its stamp shows that it knows the present record
 * (protocol/wire/volumes.h).
 */
#include "peer/executor/apps/storage/host_volumes.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/mounts.h"
#include "peer/base/text.h"
#include "peer/executor/apps/storage/tree_size.h"
#include "peer/executor/apps/storage/volume_expiry.h"
#include "peer/executor/apps/storage/volume_install.h"
#include "peer/executor/base/files.h"
#include "protocol/base/mem.h"

#define CA_CERT    "/etc/kubernetes/pki/ca.crt"
#define CLAIMED    (VOLUME_BOUND | VOLUME_RELEASED)
#define OWED_MAX   32 /* in one report; the next one has the rest */
#define MIB_SHIFT  20
#define CUT_LENGTH 79   /* of a claim in the records of kpeer 0.2 */
#define SEARCH_MS  1500 /* for changed files, in one order: the master waits only briefly for a report */
#define FULL_MIB   16   /* with less free space, a host creates no volumes */

struct sync {
    struct exec_ctx *ctx;
    struct volume_store store;
    char *mounts; /* NULL: unknown */
    const char *node;
    const char *abandoned; /* the token of a move whose marks no longer count */
    char cluster[VOLUME_CLUSTER_BYTES];
    uint64_t search_until_ms;
    struct apps_report *report;
    struct volume_note *found;
};

/* ---- the disk ---- */

static void refuse_new(struct sync *s, const char *reason)
{
    if (!s->found->refusal[0])
        mem_clip_words(s->found->refusal, sizeof s->found->refusal, reason);
}

static void measure_disk(struct sync *s)
{
    struct statvfs disk;
    if (fstatvfs(s->store.fd, &disk) != 0)
        return;
    s->report->disk_mb = (uint32_t)(disk.f_blocks * disk.f_frsize >> MIB_SHIFT);
    if (disk.f_flag & ST_RDONLY)
        refuse_new(s, "the disk of " VOLUMES_DIR " is read-only: repair it");
    if (disk.f_bavail * disk.f_frsize >> MIB_SHIFT < FULL_MIB || (disk.f_files && !disk.f_favail))
        refuse_new(s, "the disk of " VOLUMES_DIR " is full: free up space");
}

/* ---- records ---- */

/* Every restore keeps the CA, and no other cluster has it. */
static void read_cluster(const struct exec_ctx *ctx, char out[static VOLUME_CLUSTER_BYTES])
{
    uint8_t digest[32];
    uint64_t bytes = 0;
    out[0] = '\0';
    if (file_measure(exec_at(ctx, CA_CERT), digest, &bytes, NULL) == 0)
        mem_hex(out, digest, (VOLUME_CLUSTER_BYTES - 1) / 2);
}

static bool has_data(const struct sync *s, const char *id)
{
    return !volumes_is_empty(&s->store, id) || (s->mounts && volumes_is_mounted(s->mounts, id));
}

static bool is_cut(const struct volume *v)
{
    return !v->uid[0] && !v->cluster[0] && !(v->flags & VOLUME_RETAIN) && strlen(v->claim) == CUT_LENGTH;
}

static bool is_same_name(const struct volume *a, const struct volume *b)
{
    return strncmp(a->claim, b->claim, is_cut(a) || is_cut(b) ? CUT_LENGTH : sizeof a->claim) == 0;
}

static bool is_known_to_api(const struct volume *record, const struct volume *api)
{
    char stamp[VOLUME_STAMP_BYTES];
    volume_stamp(record, stamp);
    return strcmp(stamp, api->stamp) == 0;
}

/* Data that was written under another host name may be a clone's stale copy. */
static bool is_owed(const struct sync *s, const struct volume *record)
{
    return strchr(record->claim, '/') && !is_cut(record) &&
           !(record->flags & (VOLUME_RELEASED | VOLUME_DELETING)) &&
           (!record->node[0] || strcmp(record->node, s->node) == 0) &&
           (!record->cluster[0] || strcmp(record->cluster, s->cluster) == 0);
}

static int add_to(struct volume_list *list, const struct volume *v, struct err *err)
{
    return volume_add(list, v) ? 0 : err_set(err, KPEER_ELIMIT, VOLUMES_DIR " has too many volumes");
}

static int set_record(struct sync *s, const struct volume *record, struct err *err)
{
    struct volume *old = volume_find(&s->store.records, record->id);
    if (old)
        *old = *record;
    return old ? 0 : add_to(&s->store.records, record, err);
}

/* Drops the records that have neither a directory nor a volume in `api`. */
static void drop_stale_records(struct volume_store *store, const struct volume_list *api)
{
    for (size_t i = store->records.count; i-- > 0;) {
        const struct volume record = store->records.item[i];
        if (!volume_find(api, record.id) && !volume_find(&store->directories, record.id) &&
            !volumes_is_moving(store, record.id))
            volume_drop(&store->records, record.id);
    }
}

static struct volume record_from(const struct sync *s, const struct volume *api)
{
    struct volume record = *api;
    record.stamp[0] = '\0';
    record.deleted_s = 0;
    record.superseded_s = 0;
    record.flags &= CLAIMED | VOLUME_RETAIN | VOLUME_DELETING;
    mem_clip_text(record.node, sizeof record.node, s->node);
    mem_clip_text(record.cluster, sizeof record.cluster, s->cluster);
    return record;
}

/* For a record that no claim is bound to. One from `kpeer volumes give` or an older agent gets its origin. */
static void unbind_record(const struct sync *s, struct volume *record)
{
    record->flags &= ~(uint32_t)(VOLUME_BOUND | VOLUME_MISSING);
    if (is_owed(s, record)) {
        mem_clip_text(record->node, sizeof record->node, s->node);
        mem_clip_text(record->cluster, sizeof record->cluster, s->cluster);
    }
}

static int report_volume(struct sync *s, const char *id, uint32_t flags, struct err *err)
{
    const struct volume *record = volume_find(&s->store.records, id);
    struct volume v = record ? *record : (struct volume){0};
    mem_clip_text(v.id, sizeof v.id, id);
    v.node[0] = '\0';
    v.flags |= flags | (record && (flags & VOLUME_DATA) && is_owed(s, record) ? VOLUME_OWED : 0);
    return add_to(&s->found->list, &v, err);
}

/* ---- marks ---- */

static bool is_moving(const struct sync *s, const char *id)
{
    char token[VOLUME_STAMP_BYTES];
    return volumes_read_mark(&s->store, id, token) && strcmp(token, s->abandoned) != 0;
}

static struct file_list list_marks(const struct sync *s)
{
    return file_list(s->store.path, "????????????" VOLUMES_MOVING);
}

static int report_moving(struct sync *s, struct err *err)
{
    cleanup_list struct file_list marks = list_marks(s);
    for (size_t i = 0; i < marks.count; i++) {
        const char *id = TEXTF("%.*s", APPS_VOLUME_BYTES - 1, marks.of[i].name);
        if (!apps_is_volume(id) || !is_moving(s, id))
            continue;
        int rc = report_volume(s, id, VOLUME_MOVING, err);
        if (rc != 0)
            return rc;
        struct volume *reported = volume_find(&s->found->list, id);
        volumes_read_mark(&s->store, id, reported->stamp);
        if (!volume_find(&s->store.records, id) && volume_find(&s->store.directories, id))
            reported->since_s = volumes_mark_time(&s->store, id); /* the move has installed it */
    }
    return 0;
}

/* A move marks its volumes before it writes to the scratch directory. The data there is never the only copy.
 */
static void remove_scratch(const struct sync *s)
{
    for (size_t i = 0; i < s->found->list.count; i++)
        if (s->found->list.item[i].flags & VOLUME_MOVING)
            return;
    (void)file_remove_tree(TEXTF("%s/" VOLUMES_SCRATCH, s->store.path), true, NULL);
}

/* After the records are saved: until then, only its mark may show that a directory is in use. */
static void remove_abandoned_marks(const struct sync *s)
{
    cleanup_list struct file_list marks = list_marks(s);
    for (size_t i = 0; i < marks.count; i++) {
        const char *id = TEXTF("%.*s", APPS_VOLUME_BYTES - 1, marks.of[i].name);
        if (apps_is_volume(id) && !is_moving(s, id))
            (void)file_remove(marks.of[i].path, NULL);
    }
}

/* ---- copies that another host has superseded ---- */

/* The move that has handed this copy over is abandoned. Only a PersistentVolume that was created since shows
 * that the move was undone. An older one is from a backup. */
static int settle_withheld(struct sync *s, const char *id, const struct volume *api, struct err *err)
{
    const struct volume *record = volume_find(&s->store.records, id);

    if (api && !(api->flags & VOLUME_ELSEWHERE) && api->since_s >= volumes_mark_time(&s->store, id))
        return volumes_set_withheld(&s->store, id, false, err);
    return volumes_retire(&s->store, id, record ? record->claim : api ? api->claim : "", err);
}

static bool is_unused_since(const struct sync *s, const char *id, uint64_t since_s)
{
    char path[PATH_MAX];

    volumes_path(&s->store, id, path);
    return s->mounts && !volumes_is_mounted(s->mounts, id) &&
           tree_is_unchanged(path, since_s, s->search_until_ms);
}

/* The volume of a released copy is then missing, and the master binds the claim to the newer copy. */
static int release_superseded(struct sync *s, const struct volume_list *order, struct err *err)
{
    s->search_until_ms = clock_ms() + SEARCH_MS;
    for (size_t i = 0; i < s->store.directories.count; i++) {
        const char *id = TEXTF("%s", s->store.directories.item[i].id);
        const struct volume *api = volume_find(order, id);
        int rc = 0;
        if (is_moving(s, id))
            continue;
        if (volumes_is_withheld(&s->store, id))
            rc = settle_withheld(s, id, api, err);
        else if (api && api->superseded_s && !(api->flags & VOLUME_ELSEWHERE) &&
                 is_unused_since(s, id, api->superseded_s))
            rc = volumes_retire(&s->store, id, api->claim, err);
        if (rc != 0)
            return rc;
    }
    return 0;
}

/* ---- volumes that the API has ---- */

/* For a claim that was deleted with the policy Delete. `deleted_s` is from the record before this order.
 * False: the PersistentVolume has to stay. */
static bool release_directory(struct sync *s, const struct volume *api, uint64_t deleted_s)
{
    char path[PATH_MAX];
    struct err why = {0};
    volumes_path(&s->store, api->id, path);
    if (!s->mounts || volumes_is_mounted(s->mounts, api->id)) {
        exec_say(s->ctx, "volumes", -1, VOLUMES_DIR "/%s: its claim is gone, but it is still mounted",
                 api->id);
        return false;
    }
    if (volume_expiry_applies(s->ctx, api) && has_data(s, api->id)) {
        volume_find(&s->store.records, api->id)->deleted_s = deleted_s ? deleted_s : (uint64_t)time(NULL);
        return true;
    }
    if (file_remove_tree(path, true, &why) != 0) {
        exec_say(s->ctx, "volumes", -1, VOLUMES_DIR "/%s: %s", api->id, why.text);
        return false;
    }
    volume_drop(&s->store.records, api->id);
    return true;
}

/* The API has given the directory to a claim that did not write it. That claim gets an empty one. */
static int move_data_away(struct sync *s, struct volume record, const struct volume *api, struct err *err)
{
    char id[APPS_VOLUME_BYTES];
    mem_clip_text(id, sizeof id, api->id);
    int rc = volumes_move(&s->store, id, &record, err);
    if (rc == 0)
        rc = volumes_create(&s->store, id, err);
    if (rc == 0)
        exec_say(s->ctx, "volumes", -1, "local-%s was bound to %s: the data of %s is now in local-%s", id,
                 api->claim, record.claim, record.id);
    return rc ? rc : add_to(&s->store.directories, api, err);
}

enum verdict {
    ACCEPT,  /* the API is right */
    PROTECT, /* the claim keeps the volume, but deleting the claim must not delete the data */
    MOVE,    /* the data is another claim's */
};

/* For a directory with data. `record` may be NULL. */
static enum verdict judge_binding(const struct volume *record, const struct volume *api)
{
    if (!record)
        return api->flags & VOLUME_RELEASED ? PROTECT : ACCEPT;
    if (record->deleted_s && is_same_name(record, api))
        return ACCEPT; /* its restore was interrupted, and the data would expire otherwise */
    bool is_owner = record->uid[0] ? strcmp(record->uid, api->uid) == 0 : is_same_name(record, api);
    if (is_known_to_api(record, api))
        return is_owner || !(api->flags & VOLUME_RELEASED) ? ACCEPT : PROTECT;
    if (is_owner)
        return record->flags & VOLUME_RETAIN ? PROTECT : ACCEPT;
    bool owned_it_once = api->uid[0] && strncmp(api->stamp, api->uid, strlen(api->uid)) == 0;
    return is_same_name(record, api) || owned_it_once || !record->uid[0] ? PROTECT : MOVE;
}

static int sync_claimed(struct sync *s, const struct volume *api, struct err *err)
{
    const struct volume *old = volume_find(&s->store.records, api->id);
    uint64_t deleted_s = old ? old->deleted_s : 0;
    struct volume record = record_from(s, api);
    if (old && volume_is_ahead(old, api))
        record.since_s = old->since_s; /* for the next restore of a backup */
    enum verdict verdict = has_data(s, api->id) ? judge_binding(old, api) : ACCEPT;
    uint32_t flags = verdict == MOVE ? VOLUME_MOVED : 0;
    int rc = verdict == MOVE ? move_data_away(s, *old, api, err) : 0;
    if (verdict == PROTECT && !(api->flags & VOLUME_RETAIN)) {
        record.flags |= VOLUME_RETAIN;
        flags |= VOLUME_PROTECT;
    }
    if (rc == 0)
        rc = set_record(s, &record, err);
    if ((record.flags & (VOLUME_RELEASED | VOLUME_RETAIN)) == VOLUME_RELEASED && rc == 0 &&
        release_directory(s, api, deleted_s))
        flags = VOLUME_MISSING;
    return rc ? rc : report_volume(s, api->id, flags | (api->flags & VOLUME_NEW), err);
}

/* The owner is on record before the PersistentVolume exists, and so before a pod can write. The directory
 * exists already if the order is repeated or the API was rolled back. */
static int sync_new(struct sync *s, struct volume wanted, struct err *err)
{
    struct err why = {0};
    if (!volume_find(&s->store.directories, wanted.id) &&
        (s->found->refusal[0] || volumes_create(&s->store, wanted.id, &why) != 0)) {
        refuse_new(s, why.text);
        return 0;
    }
    wanted.flags |= VOLUME_BOUND;
    return sync_claimed(s, &wanted, err);
}

static int sync_missing(struct sync *s, const struct volume *api, struct err *err)
{
    struct volume record = record_from(s, api);
    record.flags |= VOLUME_MISSING;
    volume_drop(&s->store.records, api->id);
    int rc = api->flags & VOLUME_BOUND ? set_record(s, &record, err) : 0;
    return rc ? rc : report_volume(s, api->id, VOLUME_MISSING, err);
}

static int sync_unclaimed(struct sync *s, const struct volume *api, struct err *err)
{
    struct volume *record = volume_find(&s->store.records, api->id);
    if (record && api->claim[0] && !api->stamp[0] && is_same_name(record, api))
        return 0; /* a restore has just created it, and Kubernetes is about to bind it */
    if (record)
        unbind_record(s, record);
    if (has_data(s, api->id))
        return report_volume(s, api->id, VOLUME_DATA, err);
    if (!api->claim[0])
        volume_drop(&s->store.records, api->id);
    return 0;
}

/* The claim is about to get this copy back. Until now, only its mark may have shown whose data it is. */
static int record_newer_copy(struct sync *s, const struct volume *api, struct err *err)
{
    const struct volume record = record_from(s, api);
    int rc = set_record(s, &record, err);

    return rc ? rc : report_volume(s, api->id, VOLUME_DATA, err);
}

/* The copy gets another name, so that it blocks no move back, and no restored API makes it live again. */
static int sync_elsewhere(struct sync *s, const struct volume *api, struct err *err)
{
    if (!volume_find(&s->store.directories, api->id))
        return 0;
    if ((api->flags & (VOLUME_AHEAD | VOLUME_RELEASED)) == VOLUME_AHEAD)
        return record_newer_copy(s, api, err);
    struct volume released = {.flags = api->flags & (VOLUME_RELEASED | VOLUME_RETAIN | VOLUME_AHEAD)};
    memcpy(released.claim, api->claim, sizeof released.claim);
    if (has_data(s, api->id))
        return volumes_move(&s->store, api->id, &released, err);
    if (unlinkat(s->store.fd, api->id, AT_REMOVEDIR) == 0)
        volume_drop(&s->store.records, api->id);
    return 0;
}

/* ---- directories that the API does not have ---- */

/* An empty one is deleted, not offered again: an older backup or a clone may have a volume of that name. */
static int sync_unlisted(struct sync *s, const struct volume_list *api, struct err *err)
{
    size_t owed = 0;
    int rc = 0;
    drop_stale_records(&s->store, api);
    for (size_t i = 0; rc == 0 && i < s->store.directories.count; i++) {
        const char *id = s->store.directories.item[i].id;
        struct volume *record = volume_find(&s->store.records, id);
        if (volume_find(api, id) || is_moving(s, id))
            continue;
        if (!has_data(s, id) && unlinkat(s->store.fd, id, AT_REMOVEDIR) == 0) {
            volume_drop(&s->store.records, id);
        } else if (record) {
            unbind_record(s, record);
            if (is_owed(s, record) && owed++ < OWED_MAX)
                rc = report_volume(s, id, VOLUME_DATA, err);
        }
    }
    return rc;
}

static int sync_all(struct sync *s, const struct volume_list *api, struct err *err)
{
    int rc = release_superseded(s, api, err);
    for (size_t i = 0; rc == 0 && i < api->count; i++) {
        const struct volume *v = &api->item[i];
        if (is_moving(s, v->id))
            continue;
        if (v->flags & VOLUME_ELSEWHERE)
            rc = sync_elsewhere(s, v, err);
        else if (v->flags & VOLUME_NEW)
            rc = sync_new(s, *v, err);
        else if (!volume_find(&s->store.directories, v->id))
            rc = sync_missing(s, v, err);
        else
            rc = v->flags & CLAIMED ? sync_claimed(s, v, err) : sync_unclaimed(s, v, err);
    }
    return rc ? rc : sync_unlisted(s, api, err);
}

/* ---- the order ---- */

/* A full disk must not keep the master from learning which directories were deleted. */
static void create_spares(struct sync *s, uint32_t spare)
{
    struct err why = {0};
    while (s->report->spare.count < spare) {
        char id[APPS_VOLUME_BYTES] = "";
        if (volumes_create(&s->store, id, &why) != 0) {
            exec_say(s->ctx, "volumes", -1, "%s", why.text);
            break;
        }
        (void)apps_add_volume(&s->report->spare, id);
    }
}

static int sync_store(struct sync *s, const struct apps_order *order, const struct volume_note *from_api,
                      struct err *err)
{
    uint32_t spare = s->ctx->cfg->volumes ? order->spare : 0;
    bool needed = spare > 0 || from_api->list.count > 0;
    if (!s->ctx->cfg->volumes)
        refuse_new(s, VOLUMES_DISABLED);
    int rc = volume_disk_open(s->ctx, needed, &s->store, err);
    if (rc != 0)
        return rc == KPEER_ENOTFOUND && !needed ? 0 : rc;
    if (volume_install_finish(&s->store, err) != 0 || report_moving(s, err) != 0)
        return err->code;
    remove_scratch(s);
    volume_expiry_run(s->ctx, &s->store);
    measure_disk(s);
    if (sync_all(s, &from_api->list, err) != 0)
        return err->code;
    volume_expiry_run(s->ctx, &s->store); /* on a full disk, this makes room for the records */
    if (volumes_save(&s->store, err) != 0)
        return err->code;
    remove_abandoned_marks(s);
    if (!from_api->dynamic)
        create_spares(s, spare);
    return 0;
}

void host_volumes_sync(struct exec_ctx *ctx, const struct apps_order *order,
                       const struct volume_note *from_api, struct apps_report *report,
                       struct volume_note *found)
{
    struct sync s = {.ctx = ctx,
                     .store.fd = -1,
                     .node = from_api->node,
                     .abandoned = from_api->abandoned,
                     .report = report};
    struct err why = {0};
    found->dynamic = true;
    if (!from_api->node[0])
        return;
    mem_clip_text(found->node, sizeof found->node, s.node);
    s.found = found;
    s.mounts = files_text(ctx, "/proc/1/mountinfo");
    read_cluster(ctx, s.cluster);
    if (volume_disk_check(ctx, &why) != 0 || sync_store(&s, order, from_api, &why) != 0) {
        exec_say(ctx, "volumes", -1, "%s", why.text);
        mem_clip_words(found->problem, sizeof found->problem, why.text);
        volume_list_fini(&found->list);
        report->spare.count = 0;
    }
    volumes_close(&s.store);
    free(s.mounts);
}

/* ---- kpeer volumes ---- */

static int list_store(struct sync *s, struct err *err)
{
    int rc = volumes_open(&s->store, exec_at(s->ctx, VOLUMES_DIR), err);
    if (rc == KPEER_ENOTFOUND)
        return 0;
    for (size_t i = 0; rc == 0 && i < s->store.directories.count; i++) {
        const char *id = s->store.directories.item[i].id;
        struct volume *record = volume_find(&s->store.records, id);
        if (record)
            record->flags &= ~(uint32_t)VOLUME_MISSING;
        uint32_t flags = volumes_is_moving(&s->store, id) ? VOLUME_MOVING : 0;
        rc = report_volume(s, id, flags | (record || has_data(s, id) ? VOLUME_DATA : 0), err);
    }
    for (size_t i = 0; rc == 0 && i < s->store.records.count; i++) {
        const struct volume *record = &s->store.records.item[i];
        if ((record->flags & VOLUME_BOUND) && !volume_find(&s->store.directories, record->id))
            rc = report_volume(s, record->id, VOLUME_MISSING, err);
    }
    return rc;
}

void host_volumes_find(struct exec_ctx *ctx, struct volume_note *found)
{
    struct sync s = {.ctx = ctx, .store.fd = -1, .node = found->node, .found = found};
    struct err why = {0};
    s.mounts = files_text(ctx, "/proc/1/mountinfo");
    read_cluster(ctx, s.cluster);
    if (volume_disk_check(ctx, &why) != 0 || list_store(&s, &why) != 0)
        mem_clip_words(found->problem, sizeof found->problem, why.text);
    volumes_close(&s.store);
    free(s.mounts);
}

/* ---- leaving ---- */

/* A claim's directory stays even if it is empty: its PersistentVolume stays too, and the host may return. */
void host_tidy_volumes(struct exec_ctx *ctx)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    size_t kept = 0;
    if (ctx->dry_run)
        return;
    volume_disk_forget(ctx);
    if (mounts_check_path(ctx->cfg->root, VOLUMES_DIR, NULL) != 0)
        return;
    (void)file_remove_tree(exec_at(ctx, VOLUMES_BACKUP), true, NULL);
    if (volumes_open(&store, exec_at(ctx, VOLUMES_DIR), NULL) != 0)
        return;
    drop_stale_records(&store, &(struct volume_list){0});
    for (size_t i = 0; i < store.records.count; i++)
        store.records.item[i].flags &= ~(uint32_t)VOLUME_BOUND;
    for (size_t i = 0; i < store.directories.count; i++) {
        const char *id = store.directories.item[i].id;
        kept += volume_find(&store.records, id) || unlinkat(store.fd, id, AT_REMOVEDIR) != 0;
    }
    (void)volumes_save(&store, NULL);
    if (kept > 0)
        exec_say(ctx, "volumes", -1, "kept %zu volume%s in " VOLUMES_DIR, kept, kept == 1 ? "" : "s");
    else
        (void)rmdir(store.path);
}
