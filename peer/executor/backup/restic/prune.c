#include "peer/executor/backup/restic/prune.h"

#include <errno.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/ledger.h"
#include "peer/executor/backup/restic/mirror.h"
#include "peer/executor/cluster/archive/keep.h"
#include "protocol/base/mem.h"

#define DEFER_DAYS 14

struct pruning {
    const struct history *history;
    struct retention_backup *backups;
    size_t count;
    json_t *snapshots; /* for each backup, those of its volumes as keys */
    json_t *numbers;   /* of the claims, by UID */
    json_t *newest;    /* this cluster's newest signed catalog */
    bool has_objects;  /* one of these has the cluster's backup file */
    enum prune_depth depth;
    const json_t *claims; /* of prune_for_room */
    json_t *precious;     /* the snapshots that even PRUNE_LEFT_OUT keeps, as keys */
};

static void free_pruning(struct pruning *p)
{
    for (size_t i = 0; i < p->count; i++)
        free((void *)(uintptr_t)p->backups[i].claims);
    free(p->backups);
    json_decref(p->snapshots);
    json_decref(p->numbers);
    json_decref(p->newest);
    json_decref(p->precious);
}

/* Whether a claim's entry in a backup of that time may be the only copy of data that the user wants. */
static bool is_precious(const struct pruning *p, const json_t *entry, int64_t made_s)
{
    const json_t *claim = jpath_find(p->claims, "uid", jpath_text(entry, "uid"));

    if (!claim)
        return time(NULL) - made_s < BACKUP_STORE_DAYS * RETENTION_DAY_S;
    return !json_object_get(claim, "left_out") ||
           retention_has_shrunk((uint64_t)jpath_number(entry, "disk_bytes"),
                                (uint64_t)jpath_number(claim, "size"));
}

/* False: out of memory. */
static bool add_backup(struct pruning *p, const json_t *backup, json_t *catalog)
{
    const json_t *entries = json_object_get(catalog, "claims"), *entry;
    const struct retention_time time = catalog_time(catalog);
    struct retention_claim *claims = calloc(json_array_size(entries) + 1, sizeof *claims);
    struct retention_backup *b = &p->backups[p->count++];
    json_t *snapshots = json_object();
    bool failed = json_array_append_new(p->snapshots, snapshots) || !claims;

    *b = (struct retention_backup){
        time, .foreign = !jpath_flag(catalog, "own") || !json_object_get(catalog, "version"),
        .needed = json_object_get(p->history->ledger, TEXTF(LEDGER_HOLD "%lld", (long long)time.made_s)),
        .trusted = jpath_flag(catalog, "signed"), .claims = claims};
    while (!failed && (entry = json_array_get(entries, b->claim_count)) != NULL) {
        const char *uid = jpath_text(entry, "uid"), *snapshot = jpath_text(entry, "snapshot");
        failed = json_object_update_missing_new(p->numbers,
                                                json_pack("{s:i}", uid, (int)json_object_size(p->numbers))) ||
                 json_object_set_new(snapshots, snapshot, json_true());
        if (p->depth == PRUNE_LEFT_OUT && (b->needed || is_precious(p, entry, time.made_s)))
            json_object_set_new(p->precious, snapshot, json_true());
        claims[b->claim_count++] = (struct retention_claim){(size_t)jpath_number(p->numbers, uid),
                                                            (uint64_t)jpath_number(entry, "bytes"),
                                                            snapshot[0], !json_object_get(entry, "warning")};
    }
    if (!p->newest && b->trusted && !b->foreign)
        p->newest = json_incref(catalog);
    if (!p->has_objects && b->trusted && !b->foreign && !json_object_get(backup, CATALOG_NO_OBJECTS_TAG))
        b->needed = p->has_objects = true; /* backups of only volumes do not replace it */
    return !failed;
}

static bool is_uploading(const struct pruning *p, const json_t *volume)
{
    const char *name = text_after(jpath_text(volume, "path"), RESTIC_VOLUMES "/");
    const json_t *claim = name ? jpath_find(json_object_get(p->newest, "claims"), "claim", name) : NULL;

    return json_object_get(claim, "uploading") || (claim && !json_object_get(claim, "snapshot"));
}

/* Adds IDs as keys. The backups come first, so that an interruption leaves none without its data. */
static bool list_expired(const struct pruning *p, json_t *backups, json_t *volumes)
{
    json_auto_t *used = json_object();

    for (size_t i = 0; i < p->count; i++) {
        const char *id = jpath_text(json_array_get(p->history->backups, i), "snapshot");
        if (p->backups[i].keep ? json_object_update(used, json_array_get(p->snapshots, i))
                               : json_object_set_new(backups, id, json_true()))
            return false;
    }
    json_each_member (key, volume, p->history->volumes) {
        const char *id = jpath_text(volume, "id");
        bool is_wanted = json_object_get(used, id) || is_uploading(p, volume);
        if (p->depth == PRUNE_LEFT_OUT)
            is_wanted = json_object_get(used, id) && json_object_get(p->precious, id);
        if (jpath_flag(volume, "own") && !is_wanted)
            json_object_set_new(volumes, id, json_true());
    }
    return true;
}

static int forget_snapshots(const struct history *h, json_t *ids, struct err *err)
{
    for (void *at = json_object_iter(ids); at;) {
        const char *args[RESTIC_ARGS_MAX + 1] = {"forget"};
        for (size_t count = 1; at && count < RESTIC_ARGS_MAX; at = json_object_iter_next(ids, at))
            args[count++] = json_object_iter_key(at);
        if (restic_run(h->ctx, h->settings, &(struct restic_call){args, .doing = "deleting"}, NULL, err))
            return err->code;
    }
    return 0;
}

static void clean_cache(const struct history *h)
{
    cleanup_list struct file_list files = file_list(CATALOG_CACHE(h->ctx), "*");
    json_auto_t *listed = json_object();

    json_each (backup, h->backups)
        json_object_set_new(listed, TEXTF("%.8s", jpath_text(backup, "snapshot")), json_true());
    for (size_t i = 0; i < files.count; i++)
        if (!json_object_get(listed, files.of[i].name))
            (void)unlink(files.of[i].path);
}

/* restic's prune deletes what an upload has sent since its last snapshot. A full repository needs the space.
 */
static bool should_await_upload(const struct pruning *p)
{
    const json_t *claims = json_object_get(p->newest, "claims");

    if (catalog_count(claims, "full") || p->depth > PRUNE_BY_POLICY)
        return false;
    return catalog_count(claims, "uploading") && !json_object_get(p->history->ledger, "began");
}

/* restic writes the used parts of a pack again before it deletes the pack. */
static json_int_t room_for_repacking(const struct history *h)
{
    const struct space_guard guard = space_guard_of(jpath_text(h->settings, "location"));
    json_int_t bytes = (json_int_t)space_available(guard.path) - (json_int_t)guard.reserve_bytes;

    return MAX(bytes / 2, 1);
}

static int delete_expired(const struct pruning *p, struct err *err)
{
    const struct history *h = p->history;
    const char *limit =
        jpath_flag(h->settings, "builtin") ? TEXTF("--max-repack-size=%lld", room_for_repacking(h)) : NULL;
    const struct restic_call prune = {RESTIC_ARGS("prune", "--cleanup-cache", limit), .doing = "deleting"};
    json_auto_t *backups = json_object(), *volumes = json_object();
    long days = strtol(jpath_text(h->ledger, "unpruned"), NULL, 10);

    if (!list_expired(p, backups, volumes))
        return err_set(err, KPEER_ENOMEM, "out of memory");
    /* An upload that ran out of room has left data that is in no snapshot. */
    bool has_remains =
        p->depth != PRUNE_NOTHING && catalog_count(json_object_get(p->newest, "claims"), "full");
    if (!days && !has_remains && !json_object_size(backups) && !json_object_size(volumes))
        return 0;
    exec_say(h->ctx, NULL, -1, "deleting old backups");
    if (ledger_update(h->ctx, json_pack("{s:s}", "unpruned", TEXTF("%ld", days + 1)), err) ||
        forget_snapshots(h, backups, err) || forget_snapshots(h, volumes, err))
        return err->code;
    if (days < DEFER_DAYS && should_await_upload(p))
        return 0;
    return restic_run(h->ctx, h->settings, &prune, NULL, err)
               ? err->code
               : ledger_update(h->ctx, json_pack("{s:n}", "unpruned"), err);
}

/* The hosts' copies follow the list of deleted files. */
static int delete_from_builtin(const struct pruning *p, struct err *err)
{
    if (chdir(jpath_text(p->history->settings, "location")) != 0)
        return err_errno(err, errno, "cannot open " BACKUP_STORE);
    json_auto_t *before = mirror_list();
    int code = delete_expired(p, err);
    (void)mirror_record_deleted(before, &(struct err){0}); /* otherwise the files return, and expire again */
    return code;
}

int prune_for_room(const struct history *h, enum prune_depth depth, const json_t *claims, struct err *err)
{
    __attribute__((cleanup(free_pruning))) struct pruning p = {
        h,
        calloc(json_array_size(h->backups) + 1, sizeof *p.backups),
        .snapshots = json_array(),
        .numbers = json_object(),
        .depth = depth,
        .claims = claims,
        .precious = json_object()};
    const bool is_builtin = jpath_flag(h->settings, "builtin");
    struct retention_policy policy;

    if (h->incomplete) {
        err_set(err, KPEER_EIO, "restic cannot read all snapshots");
        return err_hint(err, "`sudo kpeer backup --check`");
    }
    clean_cache(h);
    json_each (backup, h->backups) {
        json_auto_t *catalog = NULL;
        if (history_read(h, backup, &catalog, err))
            return err->code;
        if (!p.backups || !add_backup(&p, backup, catalog))
            return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    if (!catalog_policy(p.newest, &policy))
        return 0;
    if (is_builtin)
        policy.keep[KEEP_WEEKLY] = policy.keep[KEEP_MONTHLY] = 0;
    keep_apply_settings(h->ctx->cfg, &policy); /* a full repository cannot store a shorter policy first */
    if (depth >= PRUNE_TO_NEWEST)
        policy = (struct retention_policy){{[KEEP_LAST] = 1}};
    retention_decide(p.backups, p.count, &policy, time(NULL));
    return is_builtin ? delete_from_builtin(&p, err) : delete_expired(&p, err);
}

int prune_run(const struct history *h, struct err *err)
{
    return prune_for_room(h, PRUNE_NOTHING, NULL, err);
}
