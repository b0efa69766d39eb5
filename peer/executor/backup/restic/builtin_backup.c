#include "peer/executor/backup/restic/builtin_backup.h"

#include <sys/param.h>

#include "peer/base/text.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/backup/restic/builtin.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/ledger.h"
#include "peer/executor/backup/restic/prune.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/room.h"
#include "peer/executor/backup/restic/settings.h"
#include "protocol/base/hint.h"

#define CHANGE_SHARE 10 /* a backup expects a tenth of the data to have changed */

/* ---- opening it ---- */

/* A new repository has another key, so it could never be merged with a copy of the old one. */
static int refuse_beside_copy(const json_t *settings, bool has_backups, struct err *err)
{
    json_t *survey = json_object_get(settings, "survey");

    json_each_member (name, host, survey) {
        if (!jpath_flag(host, "active") || !json_object_get(host, "error"))
            continue;
        err_set(err, KPEER_ESTATE, "cannot fetch the earlier backups from %s: %s", name,
                jpath_text(host, "error"));
        return err_hint(err, "fix that, or to give those backups up, on %s: `sudo rm -r " BACKUP_STORE "`",
                        name);
    }
    /* The Secret names no keepers if the master was restored from before the first backup. */
    const json_t *keepers = json_object_get(settings, "keepers");
    json_each_member (name, member, json_object_get(settings, "members")) {
        bool may_have_copy =
            keepers ? jpath_contains(keepers, name) : has_backups && jpath_flag(member, "trusted");
        if (!may_have_copy || json_object_get(survey, name))
            continue;
        err_set(err, KPEER_ESTATE, "%s may have the earlier backups, and does not respond", name);
        return err_hint(err, "switch it on, or remove it: `sudo kpeer evict %s`", HINT_WORD(name));
    }
    return 0;
}

static int replace_if_damaged(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *ledger = NULL;

    if (ledger_read(ctx, &ledger, err))
        return err->code;
    if (!json_object_get(ledger, "damage"))
        return 0;
    if (backup_store_is_marked(ctx, BACKUP_STORE_NEEDED)) {
        err_set(err, KPEER_EREFUSED, "the damaged repository has the only data of some claims");
        return err_hint(err, "restore them first: `sudo kpeer volumes restore --missing`");
    }
    return backup_store_set_aside(ctx, err) ? err->code : builtin_make_directory(ctx, err);
}

int builtin_open(struct exec_ctx *ctx, json_t *settings, const struct step *step, struct err *err)
{
    if (!backup_store_exists(ctx) && refuse_beside_copy(settings, step->has_backups, err))
        return err->code;
    if (step->force && replace_if_damaged(ctx, err))
        return err->code;
    if (!backup_store_exists(ctx)) {
        json_object_del(settings, "opened");
        json_object_del(settings, "copied");
        json_object_del(settings, "key_id");
        json_object_del(settings, "hosts");
        if (settings_store(ctx, settings, err) || settings_create(ctx, settings, err))
            return err->code;
    }
    backup_store_mark(ctx, BACKUP_STORE_COPIED, false);
    return settings_open(ctx, settings, false, err);
}

/* ---- room ---- */

/* NULL if there is none. The caller releases it. */
static json_t *read_last_catalog(struct exec_ctx *ctx, const json_t *settings)
{
    cleanup_history struct history h = {0};
    struct err ignored = {0};
    json_t *catalog = NULL;

    if (history_open(&h, ctx, settings, &ignored) == 0)
        (void)history_find(&h, &(struct history_query){.made = ""}, &catalog, &ignored);
    return catalog;
}

static bool has_room(const struct exec_ctx *ctx, const struct room_plan *plan)
{
    json_int_t held = (json_int_t)backup_store_measure(ctx).held_bytes;

    return held + plan->growth_bytes + plan->claim_bytes / CHANGE_SHARE <= plan->limit_bytes;
}

/* The master's own claims may be copied on the same disk while they are read (capture.h). That ends with the
 * backup, so it may use the reserve. */
static void set_reserve(const struct exec_ctx *ctx, json_t *settings, const json_t *claims)
{
    json_int_t reserve = (json_int_t)backup_store_measure(ctx).reserve_bytes;
    const json_int_t least =
        MIN(reserve, (json_int_t)space_guard_of(jpath_text(settings, "location")).reserve_bytes);

    json_each (claim, claims)
        if (jpath_is(claim, "host", jpath_text(settings, "server")) && !json_object_get(claim, "left_out"))
            reserve -= jpath_number(claim, "size");
    json_object_set_new(settings, "order", json_pack("{s:I}", "reserve", MAX(reserve, least)));
}

int builtin_make_room(struct exec_ctx *ctx, json_t *settings, json_t *claims, struct err *err)
{
    json_auto_t *catalog = read_last_catalog(ctx, settings);
    const json_t *previous = json_object_get(catalog, "claims");
    const struct room_plan plan =
        room_admit(claims, previous, json_object_get(settings, "survey"), jpath_text(settings, "server"));
    /* Data can change faster than expected. Then only the failure shows that the history is too long. */
    enum prune_depth least = catalog_count(previous, "full") ? PRUNE_TO_NEWEST : PRUNE_NOTHING;

    set_reserve(ctx, settings, claims);
    for (enum prune_depth depth = PRUNE_BY_POLICY; depth <= PRUNE_LEFT_OUT; depth++) {
        cleanup_history struct history h = {0};
        if (!catalog || (depth > least && has_room(ctx, &plan)))
            return 0;
        if (history_open(&h, ctx, settings, err) || prune_for_room(&h, depth, claims, err))
            return err_wrap(err, "cannot delete old backups");
    }
    return 0;
}

/* ---- beside backup.repository ---- */

int builtin_take_over(struct exec_ctx *ctx, const struct err *failure, bool is_uploading,
                      struct step_result *result, struct err *err)
{
    json_auto_t *settings = NULL;
    json_auto_t *answer = json_array();

    if (builtin_load(ctx, &settings, err))
        return err->code;
    json_object_del(settings, "replaced");
    json_object_del(settings, "failure");
    if (failure)
        json_object_set_new(settings, "failure",
                            json_pack("{s:s,s:s,s:b}", "text", failure->text, "hint", failure->hint,
                                      "uploading", is_uploading));
    return settings_store(ctx, settings, err) ? err->code : repository_answer(answer, result, err);
}

int builtin_replace(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *settings = NULL;

    if (builtin_load(ctx, &settings, err))
        return err->code;
    json_object_set_new(settings, "replaced", json_true());
    return settings_store(ctx, settings, err);
}
