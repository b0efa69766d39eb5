/*
 * The tasks of the source and the target in a move. A volume's directory is always complete: partial data,
 * on its way in or out, is in SCRATCH. The mark ID.moving holds the order's token, and a host deletes only
 * directories that it has marked for this order.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/backup/move/content.h"
#include "peer/executor/backup/move/migrate.h"
#include "peer/executor/backup/move/transfer.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/patience.h"
#include "peer/executor/host/node/node_name.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/kube/api/api.h"

#define SCRATCH      MIGRATE_SCRATCH
#define MARK(t, id)  exec_at((t)->ctx, TEXTF(VOLUMES_DIR "/%s" VOLUMES_MOVING, id))
#define TOKEN_MAX    64
#define MEASURE_MS   120000
#define PEER_MS      60000
#define RESERVE_PART 0.15 /* the kubelet evicts pods if less of its disk is free */

bool migrate_is_this_host(const struct migrate_task *t, const char *name)
{
    char own[STEP_NAME_BYTES];

    node_name_read(t->ctx, own);
    return own[0] && strcmp(own, name) == 0;
}

static const char *id_at(const struct migrate_task *t, size_t index)
{
    return json_string_value(json_array_get(t->order.ids, index));
}

static bool is_marked(const struct migrate_task *t, const char *id)
{
    cleanup_free char *token = file_text(MARK(t, id), TOKEN_MAX);

    return token && strcmp(token, t->order.token) == 0;
}

bool migrate_is_marked_target(const struct migrate_task *t)
{
    for (size_t i = 0; id_at(t, i); i++)
        if (migrate_is_this_host(t, order_target(&t->order, i)))
            return is_marked(t, id_at(t, i));
    return false;
}

/* Data that a restore replaces gets a name that no claim is bound to. */
static int retire_volume(const struct migrate_task *t, struct volume_store *store, size_t index,
                         struct err *err)
{
    struct volume record = {.flags = VOLUME_RELEASED | VOLUME_RETAIN};

    mem_clip_text(record.claim, sizeof record.claim,
                  jpath_text(json_array_get(t->order.volumes, index), "claim"));
    return volume_find(&store->directories, id_at(t, index))
               ? volumes_move(store, id_at(t, index), &record, err)
               : 0;
}

static int remove_scratch(const struct migrate_task *t, struct err *err)
{
    (void)unlink(exec_at(t->ctx, CONTENT_CACHE));
    return file_remove_tree(exec_at(t->ctx, VOLUMES_DIR "/" SCRATCH), true, err);
}

/* ---- checks ---- */

static int check_directory(const struct volume_store *store, const char *id, bool is_source, struct err *err)
{
    if ((volume_find(&store->directories, id) != NULL) == is_source)
        return 0;
    err_set(err, KPEER_EREFUSED, VOLUMES_DIR "/%s %s", id, is_source ? "does not exist" : "exists already");
    return err_hint(err, "to see which host has the data: `sudo kpeer volumes`");
}

static int measure_volumes(struct migrate_task *t, struct err *err)
{
    cleanup_volumes struct volume_list list = {0};
    uint64_t bytes = 0;
    bool partial = false;

    for (size_t i = 0; i < t->request.volume_count; i++) {
        struct volume v = {.flags = VOLUME_DATA};
        mem_clip_text(v.id, sizeof v.id, t->request.volume[i]);
        if (!volume_add(&list, &v))
            return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    host_volumes_measure(t->ctx, &list, MEASURE_MS);
    for (size_t i = 0; i < list.count; i++) {
        bytes += list.item[i].used_bytes;
        partial |= (list.item[i].flags & VOLUME_PARTIAL) != 0;
    }
    text_append(t->notes, sizeof t->notes, "\n", "%s%s to copy", partial ? "at least " : "",
                TEXT_SIZE(bytes));
    t->request.used_bytes += bytes;
    return 0;
}

int migrate_check_space(const struct migrate_task *t, struct volume_store *store, struct err *err)
{
    struct statvfs disk, kubelet;
    struct volume added = {0};

    if (!t->ctx->cfg->volumes)
        return err_set(err, KPEER_EREFUSED, "it has the setting volumes: false");
    mem_clip_text(added.claim, sizeof added.claim, t->request.claim);
    for (size_t i = 0; i < t->request.volume_count; i++)
        if (!volume_has_room(&store->records, added.claim) || !volume_add(&store->records, &added))
            return err_set(err, KPEER_EREFUSED, "it has too many volumes");
    if (fstatvfs(store->fd, &disk))
        return err_errno(err, errno, "cannot measure the disk of " VOLUMES_DIR);
    bool shared =
        statvfs(exec_at(t->ctx, "/var/lib/kubelet"), &kubelet) == 0 && kubelet.f_fsid == disk.f_fsid;
    double reserve = shared && !t->force ? RESERVE_PART * (double)(disk.f_blocks * disk.f_frsize) : 0;
    double available = (double)(disk.f_bavail * disk.f_frsize), needed = (double)t->request.used_bytes;
    if (needed + reserve < available)
        return 0;
    err_set(err, KPEER_EREFUSED, "%s is free in " VOLUMES_DIR ", but the data needs %s%s",
            TEXT_SIZE(available), TEXT_SIZE(needed),
            reserve > 0 ? TEXTF(" and the kubelet %s", TEXT_SIZE(reserve)) : "");
    return err_hint(err, "free up space there, or choose another host");
}

int migrate_check_host(struct migrate_task *t, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    bool is_source = migrate_is_this_host(t, t->request.source);
    int code = host_volumes_open(t->ctx, &store, err);

    for (size_t i = 0; !code && i < t->request.volume_count; i++)
        code = check_directory(&store, t->request.volume[i], is_source, err);
    if (!code && !exec_has_program("rsync")) {
        code = packages_check_program(t->ctx, "rsync", err);
        text_append(t->notes, sizeof t->notes, "\n", "rsync will be installed");
    }
    if (code || !is_source)
        return code ? code : migrate_check_space(t, &store, err);
    volumes_close(&store);
    return measure_volumes(t, err);
}

/* ---- copying ---- */

/* The host's record, not the API, decides whose data a directory holds. */
static int mark_volume(const struct migrate_task *t, const struct volume_store *store, size_t index,
                       struct err *err)
{
    const char *id = id_at(t, index);
    const struct volume *record = volume_find(&store->records, id);
    int code =
        t->order.restores ? 0 : check_directory(store, id, migrate_is_this_host(t, t->order.source), err);

    if (!code && record && record->uid[0] &&
        !jpath_is(json_array_get(t->order.volumes, index), "uid", record->uid))
        code = err_set(err, KPEER_EREFUSED, VOLUMES_DIR "/%s holds the data of another claim, %s", id,
                       record->claim);
    return code ? code : file_put_text(MARK(t, id), t->order.token, S_IRUSR, err);
}

static bool takes_part(const struct migrate_task *t, size_t index)
{
    return migrate_is_this_host(t, order_source(&t->order, index)) ||
           migrate_is_this_host(t, order_target(&t->order, index));
}

int migrate_prepare(struct migrate_task *t, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};

    if (!order_is(&t->order, ORDER_COPYING) || (!t->order.restores && !takes_part(t, 0)))
        return order_refuse(&t->order, err);
    int code =
        t->order.restores || exec_has_program("rsync") ? 0 : packages_install_program(t->ctx, "rsync", err);
    if (!code)
        code = remove_scratch(t, err);
    if (!code)
        code = host_volumes_open(t->ctx, &store, err);
    for (size_t i = 0; !code && id_at(t, i); i++)
        code = takes_part(t, i) ? mark_volume(t, &store, i, err) : 0;
    return code;
}

/* The copies get no record yet, so those of an abandoned move are never given to a claim. */
int migrate_install(const struct migrate_task *t, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    json_auto_t *receipt =
        json_pack("{s:{s:{s:s}}}", "metadata", "annotations", ORDER_RECEIPT, t->order.token);
    int code = host_volumes_open(t->ctx, &store, err);
    char own[STEP_NAME_BYTES];

    node_name_read(t->ctx, own);
    for (size_t i = 0; !code && id_at(t, i); i++) {
        const char *copy = TEXTF(SCRATCH "/%s", id_at(t, i));
        if (strcmp(own, order_target(&t->order, i)) != 0)
            continue;
        if (t->order.restores && faccessat(store.fd, copy, F_OK, 0) &&
            volume_find(&store.directories, id_at(t, i)))
            continue; /* the task is repeated */
        code = t->order.restores ? retire_volume(t, &store, i, err) : 0;
        if (!code && (renameat2(store.fd, copy, store.fd, id_at(t, i), RENAME_NOREPLACE) || fsync(store.fd)))
            code = err_errno(err, errno, "cannot create " VOLUMES_DIR "/%s", id_at(t, i));
    }
    volumes_close(&store);
    return code ? code : api_patch(t->ctx, API_KUBELET, API_NODE(own), receipt, err);
}

int migrate_copy(struct migrate_task *t, struct err *err)
{
    const struct order *o = &t->order;
    bool is_source = migrate_is_this_host(t, o->source);
    const struct transfer transfer = {
        .ctx = t->ctx,
        .route = {.own_address = is_source ? o->source_address : o->target_address,
                  .peer_address = is_source ? o->target_address : o->source_address,
                  .peer_name = is_source ? o->target : o->source,
                  .port = (uint16_t)o->port,
                  .wait_ms = PEER_MS},
        .directory = TEXTF("%s", exec_at(t->ctx, is_source ? VOLUMES_DIR : VOLUMES_DIR "/" SCRATCH)),
        .ids = o->ids,
        .final = order_is(o, ORDER_STOPPED),
        .total_bytes = t->request.used_bytes};

    if (o->restores || (!transfer.final && !order_is(o, ORDER_COPYING)))
        return order_refuse(o, err);
    for (size_t i = 0; id_at(t, i); i++)
        if (!is_marked(t, id_at(t, i)) ||
            (!is_source && files_exists(t->ctx, TEXTF(VOLUMES_DIR "/%s", id_at(t, i)))))
            return err_set(err, KPEER_ESTATE, "the copy of " VOLUMES_DIR "/%s was interrupted", id_at(t, i));
    if (is_source)
        return strcmp(o->source, o->target) == 0 ? 0 : transfer_serve(&transfer, err);
    int code = file_make_dirs(transfer.directory, S_IRWXU, err);
    if (!code)
        code = transfer_fetch(&transfer, err);
    patience_begin(t->ctx, 0); /* the copy has no time limit */
    return code || !transfer.final ? code : migrate_install(t, err);
}

/* ---- cleaning up ---- */

static int record_owner(const struct migrate_task *t, struct volume_store *store, size_t index,
                        struct err *err)
{
    const json_t *entry = json_array_get(t->order.volumes, index);
    struct volume record = {.flags = VOLUME_BOUND | (jpath_flag(entry, "retain") ? VOLUME_RETAIN : 0)};
    int code = check_directory(store, id_at(t, index), true, err);

    mem_clip_text(record.id, sizeof record.id, id_at(t, index));
    mem_clip_text(record.claim, sizeof record.claim, jpath_text(entry, "claim"));
    mem_clip_text(record.uid, sizeof record.uid, jpath_text(entry, "uid"));
    mem_clip_text(record.node, sizeof record.node, order_target(&t->order, index));
    volume_drop(&store->records, record.id);
    if (!code && !volume_add(&store->records, &record))
        code = err_set(err, KPEER_ELIMIT, VOLUMES_DIR " has too many volumes");
    return code ? code : volumes_save(store, err);
}

/* The rename keeps a power cut from leaving a part of the data under the volume's name. */
static int discard_volume(const struct migrate_task *t, const char *id, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    int code = transfer_check_unmounted(t->ctx, t->order.ids, err);

    if (!code)
        code = host_volumes_open(t->ctx, &store, err);
    if (!code && volume_find(&store.directories, id) &&
        (renameat(store.fd, id, store.fd, SCRATCH) || fsync(store.fd)))
        code = err_errno(err, errno, "cannot delete " VOLUMES_DIR "/%s", id);
    volume_drop(&store.records, id);
    if (!code)
        code = volumes_save(&store, err);
    volumes_close(&store);
    return code ? code : remove_scratch(t, err);
}

/* The store is opened first, because a missing disk would hide the mark. */
static int clean_volume(const struct migrate_task *t, size_t index, bool moved, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    const char *id = id_at(t, index);
    int code = host_volumes_open(t->ctx, &store, err);

    if (code || !is_marked(t, id))
        return code;
    if (migrate_is_this_host(t, moved ? order_target(&t->order, index) : order_source(&t->order, index))) {
        code = moved ? record_owner(t, &store, index, err) : 0;
    } else if (t->order.restores) {
        code = moved ? retire_volume(t, &store, index, err) : 0;
    } else if (migrate_is_this_host(t, moved ? t->order.source : t->order.target)) {
        volumes_close(&store);
        code = discard_volume(t, id, err);
    } else {
        code = err_set(err, KPEER_ESTATE, "the kubelet's certificate is for neither %s nor %s",
                       t->order.source, t->order.target);
    }
    return code ? code : file_remove(MARK(t, id), err);
}

int migrate_clean(struct migrate_task *t, struct err *err)
{
    bool moved = order_is(&t->order, ORDER_MOVED);
    int code =
        moved || order_is(&t->order, ORDER_ABORTED) ? remove_scratch(t, err) : order_refuse(&t->order, err);

    for (size_t i = 0; !code && id_at(t, i); i++)
        code = clean_volume(t, i, moved, err);
    return code;
}
