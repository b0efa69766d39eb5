/*
 * The tasks of the source and the target in a move. A volume's directory is always complete: partial data,
 * on its way in or out, is in SCRATCH. The mark ID.moving holds the order's token, and a host deletes only
 * directories that it has marked for this order.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/apps/storage/volume_expiry.h"
#include "peer/executor/apps/storage/volume_install.h"
#include "peer/executor/backup/move/content.h"
#include "peer/executor/backup/move/migrate.h"
#include "peer/executor/backup/move/restore_copies.h"
#include "peer/executor/backup/move/transfer.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/patience.h"
#include "peer/executor/host/node/node_name.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/kube/api/api.h"

#define SCRATCH     VOLUMES_SCRATCH
#define MARK(t, id) exec_at((t)->ctx, TEXTF(VOLUMES_DIR "/%s" VOLUMES_MOVING, id))
#define TOKEN_MAX   64
#define MEASURE_MS  120000
#define PEER_MS     60000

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

/* The volume on this host that a restore takes its data from; "": there is none. */
static const char *copy_at(const struct migrate_task *t, size_t index)
{
    const char *id = jpath_text(json_array_get(t->order.volumes, index), "copy");

    return apps_is_volume(id) && migrate_is_this_host(t, order_target(&t->order, index)) ? id : "";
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

/* Data that is not the live copy gets a name that no claim is bound to. */
static int retire_volume(const struct migrate_task *t, struct volume_store *store, size_t index,
                         struct err *err)
{
    const char *claim = jpath_text(json_array_get(t->order.volumes, index), "claim");

    if (!volume_find(&store->directories, id_at(t, index)))
        return 0;
    return volumes_retire(store, id_at(t, index), claim, err);
}

static int remove_scratch(const struct migrate_task *t, struct err *err)
{
    (void)unlink(exec_at(t->ctx, CONTENT_CACHE));
    return file_remove_tree(exec_at(t->ctx, VOLUMES_DIR "/" SCRATCH), true, err);
}

/* ---- checks ---- */

static int need_directory(const struct volume_store *store, const char *id, struct err *err)
{
    if (volume_find(&store->directories, id))
        return 0;
    err_set(err, KPEER_EREFUSED, VOLUMES_DIR "/%s does not exist", id);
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

uint64_t migrate_count_bytes(const struct migrate_task *t)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i <= t->request.more_count; i++)
        if (migrate_is_this_host(t, migration_part(&t->request, i).target))
            bytes += migration_part(&t->request, i).used_bytes;
    return bytes;
}

static uint64_t reserve_of(const struct migrate_task *t)
{
    const struct volume_room room = volume_disk_room(t->ctx);

    return t->force ? room.least : room.reserve;
}

/* Only volumes that have a PersistentVolume count toward the limit. */
static bool can_take_volumes(const struct migrate_task *t, const struct volume_store *store)
{
    cleanup_volumes struct volume_list counted = {0};
    struct volume added = {0};

    for (size_t i = 0; i < store->records.count; i++)
        if (!store->records.item[i].deleted_s && !volume_add(&counted, &store->records.item[i]))
            return false;
    mem_clip_text(added.claim, sizeof added.claim, t->request.claim);
    for (size_t i = 0; i < t->request.volume_count; i++)
        if (!volume_has_room(&counted, added.claim) || !volume_add(&counted, &added))
            return false;
    return true;
}

static int check_room(const struct migrate_task *t, const struct volume_store *store, uint64_t bytes,
                      struct err *err)
{
    uint64_t available = volume_disk_room(t->ctx).available, reserve = reserve_of(t);

    if (!t->ctx->cfg->volumes)
        return err_set(err, KPEER_EREFUSED, "it has the setting volumes: false");
    if (!can_take_volumes(t, store))
        return err_set(err, KPEER_EREFUSED, "it has too many volumes");
    if (bytes + reserve <= available || bytes + reserve <= available + volume_expiry_measure(t->ctx, store))
        return 0;
    err_set(err, KPEER_EREFUSED,
            "%s is free in " VOLUMES_DIR ", but the data needs %s, and %s must stay free",
            TEXT_SIZE(available), TEXT_SIZE(bytes), TEXT_SIZE(reserve));
    return err_hint(err, "free up space there, or choose another host");
}

int migrate_check_space(const struct migrate_task *t, const struct volume_store *store, uint64_t bytes,
                        struct err *err)
{
    char own[STEP_NAME_BYTES];

    if (check_room(t, store, bytes, err) == 0)
        return 0;
    node_name_read(t->ctx, own);
    return err_reason(err, REASON_NO_ROOM, own);
}

int migrate_check_host(struct migrate_task *t, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    bool is_source = migrate_is_this_host(t, t->request.source);
    int code = host_volumes_open(t->ctx, &store, err);

    for (size_t i = 0; !code && is_source && i < t->request.volume_count; i++)
        code = need_directory(&store, t->request.volume[i], err);
    if (!code && !exec_has_program("rsync")) {
        code = packages_check_program(t->ctx, "rsync", err);
        text_append(t->notes, sizeof t->notes, "\n", "rsync will be installed");
    }
    if (code || !is_source)
        return code ? code : migrate_check_space(t, &store, t->request.used_bytes, err);
    volumes_close(&store);
    return measure_volumes(t, err);
}

/* ---- copying ---- */

static int write_mark(const struct migrate_task *t, const char *id, struct err *err)
{
    const struct timespec ordered = {.tv_sec = (time_t)t->order.created_s};

    if (file_put_text(MARK(t, id), t->order.token, S_IRUSR, err))
        return err->code;
    if (utimensat(AT_FDCWD, MARK(t, id), (const struct timespec[]){ordered, ordered}, 0) != 0)
        return err_errno(err, errno, "cannot set the time of " VOLUMES_DIR "/%s" VOLUMES_MOVING, id);
    return 0;
}

/* The host's record, not the API, decides whose data a directory holds. The target of a move may still have a
 * copy from an earlier one. */
static int mark_volume(const struct migrate_task *t, struct volume_store *store, size_t index,
                       struct err *err)
{
    const char *id = id_at(t, index);
    const char *copy = copy_at(t, index);
    const json_t *entry = json_array_get(t->order.volumes, index);
    const struct volume *record = volume_find(&store->records, id);

    if (copy[0] && (restore_copies_check(t->ctx, store, copy, jpath_text(entry, "claim"), err) ||
                    write_mark(t, copy, err)))
        return err->code;
    if (record && record->uid[0] && !jpath_is(entry, "uid", record->uid) && strcmp(copy, id) != 0)
        return err_set(err, KPEER_EREFUSED, VOLUMES_DIR "/%s holds the data of another claim, %s", id,
                       record->claim);
    if (volumes_set_withheld(store, id, false, err))
        return err->code;
    if (!t->order.restores) {
        bool is_source = migrate_is_this_host(t, t->order.source);
        if (is_source ? need_directory(store, id, err) : retire_volume(t, store, index, err))
            return err->code;
    }
    return write_mark(t, id, err);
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
    if (!code)
        code = volume_install_finish(&store, err);
    for (size_t i = 0; !code && id_at(t, i); i++)
        code = takes_part(t, i) ? mark_volume(t, &store, i, err) : 0;
    if (code || migrate_count_bytes(t) == 0)
        return code;
    return volume_expiry_make_room(t->ctx, &store, migrate_count_bytes(t) + reserve_of(t), err);
}

/* A task that is repeated finds the copies installed already. */
static int check_copies(const struct migrate_task *t, const struct volume_store *store, struct err *err)
{
    for (size_t i = 0; id_at(t, i); i++) {
        struct stat st;
        if (migrate_is_this_host(t, order_target(&t->order, i)) &&
            fstatat(store->fd, TEXTF(SCRATCH "/%s", id_at(t, i)), &st, AT_SYMLINK_NOFOLLOW) != 0 &&
            need_directory(store, id_at(t, i), err))
            return err->code;
    }
    return 0;
}

int migrate_install(const struct migrate_task *t, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    json_auto_t *receipt =
        json_pack("{s:{s:{s:s}}}", "metadata", "annotations", ORDER_RECEIPT, t->order.token);
    char own[STEP_NAME_BYTES];

    if (host_volumes_open(t->ctx, &store, err) || volume_install_finish(&store, err) ||
        check_copies(t, &store, err) || volume_install_all(&store, err))
        return err->code;
    volumes_close(&store);
    node_name_read(t->ctx, own);
    return api_patch(t->ctx, API_KUBELET, API_NODE(own), receipt, err);
}

static int set_all_withheld(const struct migrate_task *t, bool withheld, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    int code = host_volumes_open(t->ctx, &store, err);

    for (size_t i = 0; !code && id_at(t, i); i++)
        code = volumes_set_withheld(&store, id_at(t, i), withheld, err);
    return code;
}

/* After the final copy, the target's may become live without this host's knowledge. A restored API that lacks
 * the move must not start a pod on the old data. */
static int serve_copy(const struct migrate_task *t, const struct transfer *transfer, struct err *err)
{
    if (set_all_withheld(t, false, err) || transfer_serve(transfer, err))
        return err->code;
    return set_all_withheld(t, transfer->final, err);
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
        .reserve_bytes = reserve_of(t),
        .total_bytes = t->request.used_bytes};

    if (o->restores || (!transfer.final && !order_is(o, ORDER_COPYING)))
        return order_refuse(o, err);
    for (size_t i = 0; id_at(t, i); i++)
        if (!is_marked(t, id_at(t, i)) ||
            (!is_source && files_exists(t->ctx, TEXTF(VOLUMES_DIR "/%s", id_at(t, i)))))
            return err_set(err, KPEER_ESTATE, "the copy of " VOLUMES_DIR "/%s was interrupted", id_at(t, i));
    if (is_source)
        return serve_copy(t, &transfer, err);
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
    struct volume record = {.flags = VOLUME_BOUND | (jpath_flag(entry, "retain") ? VOLUME_RETAIN : 0),
                            .since_s = t->order.created_s};
    int code = need_directory(store, id_at(t, index), err);

    mem_clip_text(record.id, sizeof record.id, id_at(t, index));
    mem_clip_text(record.claim, sizeof record.claim, jpath_text(entry, "claim"));
    mem_clip_text(record.uid, sizeof record.uid, jpath_text(entry, "uid"));
    mem_clip_text(record.node, sizeof record.node, order_target(&t->order, index));
    volume_drop(&store->records, record.id);
    if (!code && !volume_add(&store->records, &record))
        code = err_set(err, KPEER_ELIMIT, VOLUMES_DIR " has too many volumes");
    return code ? code : volumes_save(store, err);
}

static int discard_volume(const struct migrate_task *t, const char *id, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    char path[PATH_MAX] = "";

    if (transfer_check_unmounted(t->ctx, t->order.ids, err) || host_volumes_open(t->ctx, &store, err))
        return err->code;
    if (volume_find(&store.directories, id) && volumes_discard(&store, id, path, err))
        return err->code;
    volume_drop(&store.records, id);
    (void)volumes_save(&store, NULL); /* on a full disk, the next order drops the record */
    volumes_close(&store);
    return path[0] ? file_remove_tree(path, true, err) : 0;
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
        code = moved ? record_owner(t, &store, index, err) : volumes_set_withheld(&store, id, false, err);
    } else if (t->order.restores) {
        code = moved ? retire_volume(t, &store, index, err) : 0;
    } else if (migrate_is_this_host(t, moved ? t->order.source : t->order.target)) {
        volumes_close(&store);
        code = discard_volume(t, id, err);
    } else {
        code = err_set(err, KPEER_ESTATE, "the kubelet's certificate is for neither %s nor %s",
                       t->order.source, t->order.target);
    }
    if (!code && copy_at(t, index)[0])
        code = file_remove(MARK(t, copy_at(t, index)), err);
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
