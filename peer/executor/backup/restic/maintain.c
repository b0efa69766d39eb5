/*
 * Verifies the repository, and then deletes old backups. Both tasks answer {checked_s, damage, inherited} for
 * every member's status, and the damage as their text.
 *
 * kpeer does not repair a repository. Once a damaged pack is removed from the index, restic restores nothing
 * of the snapshots that use it, and before 0.16 it cannot rewrite them.
 */
#include <time.h>

#include "peer/base/text.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/ledger.h"
#include "peer/executor/backup/restic/prune.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/base/formats/yamljson.h"
#include "protocol/base/mem.h"

#define SHARES 30 /* one a day */

static long long number_in(const json_t *ledger, const char *key)
{
    return strtoll(YAMLJSON_SHOW(json_object_get(ledger, key)), NULL, 10);
}

static int read_identity(struct exec_ctx *ctx, const json_t *settings, json_t **config, struct err *err)
{
    cleanup_result struct spawn_result res = {0};
    int code = restic_run(
        ctx, settings, &(struct restic_call){.args = RESTIC_ARGS("cat", "config", "--no-lock")}, &res, err);

    *config = code ? NULL : json_loads(strchrnul(res.out, '{'), 0, NULL);
    return code;
}

/* `share` 0 reads all data. Damage goes into the ledger, and is no error. */
static int check_data(struct exec_ctx *ctx, const json_t *settings, long long share, struct err *err)
{
    const struct restic_call call = {
        RESTIC_ARGS("check", share ? TEXTF("--read-data-subset=%lld/%d", share, SHARES) : "--read-data"),
        .doing = "verifying"};
    cleanup_result struct spawn_result res = {0};
    json_auto_t *config = NULL;
    char cause[160];

    exec_say(ctx, NULL, -1, "verifying the repository");
    if (restic_run(ctx, settings, &call, &res, err) == 0)
        return ledger_update(ctx,
                             json_pack("{s:s,s:s*,s:n,s:n}", "checked", TEXTF("%lld", (long long)time(NULL)),
                                       "share", share ? TEXTF("%lld", share) : NULL, "damage", "damaged"),
                             err);
    if (res.exit_status <= 0 || spawn_canceled() ||
        !(strstr(res.errout, "contains errors") || strstr(res.errout, "LoadIndex returned errors")))
        return err_wrap(err, "cannot verify the repository");
    text_escape(cause, sizeof cause, res.errout, strcspn(res.errout, "\n"));
    if (read_identity(ctx, settings, &config, err)) /* restic reports a lost connection as damage too */
        return err->code;
    return ledger_update(ctx,
                         json_pack("{s:s,s:s}", "damage", cause[0] ? cause : "see restic check", "damaged",
                                   jpath_text(config, "id")),
                         err);
}

/* Damage is remembered until a full check passes, or the repository is another one. The copies of the
 * built-in one may have repaired it. */
static int check_daily(struct exec_ctx *ctx, const json_t *settings, struct err *err)
{
    json_auto_t *ledger = NULL, *config = NULL;

    if (ledger_read(ctx, &ledger, err) ||
        (json_object_get(ledger, "damage") && read_identity(ctx, settings, &config, err)))
        return err->code;
    if (json_object_get(ledger, "damage") && jpath_flag(settings, "builtin"))
        return check_data(ctx, settings, 0, err);
    bool is_due = json_object_get(ledger, "damage")
                      ? !jpath_is(ledger, "damaged", jpath_text(config, "id"))
                      : number_in(ledger, "checked") / RETENTION_DAY_S != time(NULL) / RETENTION_DAY_S;
    return is_due ? check_data(ctx, settings, number_in(ledger, "share") % SHARES + 1, err) : 0;
}

/* restic cannot know that a snapshot is missing. The built-in repository drops some on purpose. */
static int check_catalogs(const struct history *h, struct err *err)
{
    json_each (backup, h->backups) {
        json_auto_t *catalog = NULL;
        if (jpath_flag(backup, "own") && history_read(h, backup, &catalog, err))
            return err->code;
        size_t lost = catalog_count(json_object_get(catalog, "claims"), "lost");
        if (!lost)
            continue;
        err_set(err, KPEER_EIO, "backup %s lacks the snapshots of %zu of its claims",
                jpath_text(backup, "made"), lost);
        return err_hint(err, "take a new one: `sudo kpeer backup`; to drop this one, let restic forget %.8s",
                        jpath_text(backup, "snapshot"));
    }
    return 0;
}

/* Holds count days down, so a clock that jumps does not end them. */
static json_t *age_holds(json_t *ledger)
{
    json_t *changes = json_object();

    json_each_key (key, ledger) {
        long long days = number_in(ledger, key) - 1;
        if (text_after(key, LEDGER_HOLD))
            json_object_set_new(changes, key, days > 0 ? json_sprintf("%lld", days) : json_null());
    }
    return changes;
}

/* Also when the settings have changed. */
static int prune_daily(struct exec_ctx *ctx, const json_t *settings, struct err *err)
{
    cleanup_history struct history h = {0};
    json_auto_t *ledger = NULL;
    size_t inherited = 0;

    if (ledger_read(ctx, &ledger, err))
        return err->code;
    const struct executor_config *cfg = ctx->cfg;
    long long day = time(NULL) / RETENTION_DAY_S;
    const char *today = TEXTF("%lld %u %u %u %u", day, cfg->backup_keep, cfg->backup_keep_daily,
                              cfg->backup_keep_weekly, cfg->backup_keep_monthly);
    if (json_object_get(ledger, "damage") || jpath_is(ledger, "pruned", today))
        return 0;
    if (history_open(&h, ctx, settings, err) || prune_run(&h, err))
        return err_wrap(err, "cannot delete old backups");
    json_each (backup, h.backups)
        inherited += jpath_flag(backup, "ancestor") && !jpath_flag(backup, "own");
    json_t *changes = number_in(ledger, "pruned") == day ? json_object() : age_holds(ledger);
    json_object_update_new(changes,
                           json_pack("{s:s,s:s}", "pruned", today, "inherited", TEXTF("%zu", inherited)));
    return ledger_update(ctx, changes, err);
}

static int report_state(struct exec_ctx *ctx, struct step_result *result, struct err *err)
{
    json_auto_t *ledger = NULL;

    if (ledger_read(ctx, &ledger, err))
        return err->code;
    json_auto_t *state =
        json_pack("{s:I,s:O?,s:I}", "checked_s", number_in(ledger, "checked"), "damage",
                  json_object_get(ledger, "damage"), "inherited", number_in(ledger, "inherited"));
    mem_clip_words(result->text, sizeof result->text, jpath_text(ledger, "damage"));
    return repository_answer(state, result, err);
}

int repository_prune(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    json_auto_t *settings = NULL;

    if (settings_load_for(ctx, step->pass, &settings, err) || check_daily(ctx, settings, err) ||
        prune_daily(ctx, settings, err))
        return err->code;
    return report_state(ctx, result, err);
}

int repository_check(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    cleanup_history struct history h = {0};
    json_auto_t *settings = NULL;

    (void)step;
    if (settings_load(ctx, &settings, err) || settings_check(ctx, settings, err) ||
        settings_open(ctx, settings, false, err) || check_data(ctx, settings, 0, err) ||
        history_open(&h, ctx, settings, err) ||
        (!json_object_get(h.ledger, "damage") && !jpath_flag(settings, "builtin") && check_catalogs(&h, err)))
        return err->code;
    return report_state(ctx, result, err);
}
