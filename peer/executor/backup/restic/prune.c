#include "peer/executor/backup/restic/prune.h"

#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/ledger.h"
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
};

static void free_pruning(struct pruning *p)
{
    for (size_t i = 0; i < p->count; i++)
        free((void *)(uintptr_t)p->backups[i].claims);
    free(p->backups);
    json_decref(p->snapshots);
    json_decref(p->numbers);
    json_decref(p->newest);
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
        if (jpath_flag(volume, "own") && !json_object_get(used, id) && !is_uploading(p, volume))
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

    if (catalog_count(claims, "full"))
        return false;
    return catalog_count(claims, "uploading") && !json_object_get(p->history->ledger, "began");
}

static int delete_expired(const struct pruning *p, struct err *err)
{
    const struct history *h = p->history;
    const struct restic_call prune = {RESTIC_ARGS("prune", "--cleanup-cache"), .doing = "deleting"};
    json_auto_t *backups = json_object(), *volumes = json_object();
    long days = strtol(jpath_text(h->ledger, "unpruned"), NULL, 10);

    if (!list_expired(p, backups, volumes))
        return err_set(err, KPEER_ENOMEM, "out of memory");
    if (!days && !json_object_size(backups) && !json_object_size(volumes))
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

int prune_run(const struct history *h, struct err *err)
{
    __attribute__((cleanup(free_pruning))) struct pruning p = {
        h, calloc(json_array_size(h->backups) + 1, sizeof *p.backups), .snapshots = json_array(),
        .numbers = json_object()};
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
    keep_apply_settings(h->ctx->cfg, &policy); /* a full repository cannot store a shorter policy first */
    retention_decide(p.backups, p.count, &policy, time(NULL));
    return delete_expired(&p, err);
}
