/* The master's part in copies.h. */
#include "peer/executor/backup/restic/copies.h"

#include <sys/param.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/backup/restic/builtin.h"
#include "peer/executor/backup/restic/inventory.h"
#include "peer/executor/backup/restic/ledger.h"
#include "peer/executor/backup/restic/mirror.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/room.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/host/node/node_name.h"

/* The columns of a claim in the report. */
enum { ROW_CLAIM, ROW_MADE, ROW_ERROR = 5 };

/* ---- the order ---- */

static json_t *list_readers(json_t *members)
{
    json_t *readers = json_object();

    json_each_member (name, member, members)
        json_object_set(readers, name, json_object_get(member, "trusted"));
    return readers;
}

/* A restore may fill the disk further than a backup. */
static json_t *describe_disk(const struct exec_ctx *ctx, enum backup_pass pass)
{
    const char *directory = TEXTF("%s", exec_at(ctx, BACKUP_STORE));
    const uint64_t reserve = pass == PASS_RESCUE ? space_guard_of(directory).reserve_bytes
                                                 : backup_store_measure(ctx).reserve_bytes;

    return json_pack("{s:I,s:I}", "reserve", (json_int_t)reserve, "room",
                     (json_int_t)space_available(directory) - (json_int_t)reserve);
}

static void prepare_repair(struct exec_ctx *ctx)
{
    json_auto_t *ledger = NULL;

    (void)ledger_read(ctx, &ledger, &(struct err){0});
    if (json_object_get(ledger, "damage") && chdir(exec_at(ctx, BACKUP_STORE)) == 0)
        mirror_remove_damaged();
}

int copies_begin(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    json_auto_t *settings = NULL;
    json_auto_t *claims = json_array();
    char name[STEP_NAME_BYTES];

    (void)result;
    if (builtin_load(ctx, &settings, err) || builtin_make_directory(ctx, err) ||
        inventory_list(ctx, claims, err))
        return err->code;
    node_name_read(ctx, name);
    backup_store_mark(ctx, BACKUP_STORE_RETIRED, false);
    if (step->pass != PASS_BUILTIN)
        prepare_repair(ctx);
    if (step->pass == PASS_RESCUE)
        backup_store_mark(ctx, BACKUP_STORE_NEEDED, true);
    json_object_set_new(settings, "server", json_string(name));
    json_object_set_new(settings, "members", inventory_read_members(step));
    if (step->pass == PASS_BUILTIN)
        json_object_set_new(settings, "keepers",
                            room_choose_keepers(json_object_get(settings, "survey"), name,
                                                (json_int_t)backup_store_measure(ctx).held_bytes));
    if (settings_store(ctx, settings, err))
        return err->code;
    json_t *order = describe_disk(ctx, step->pass);
    json_object_set(order, "keepers", json_object_get(settings, "keepers"));
    json_object_set_new(order, "made_s", json_integer(builtin_read_time(ctx)));
    json_object_set_new(order, "needed", json_boolean(backup_store_is_marked(ctx, BACKUP_STORE_NEEDED)));
    json_object_set_new(settings, "order", order);
    json_auto_t *readers = list_readers(json_object_get(settings, "members"));
    return settings_write_order(ctx, settings, readers, claims, err);
}

/* ---- the results ---- */

/* From the lines "HOST JSON" after the first line. A host whose task has failed is left out. */
static json_t *read_survey(const char *data, json_t *members)
{
    json_t *survey = json_object();

    for (const char *at = strchr(data, '\n'); at; at = strchr(at + 1, '\n')) {
        const size_t name_bytes = strcspn(at + 1, " \n");
        const char *name = TEXTF("%.*s", (int)name_bytes, at + 1);
        const char *answer = at + 1 + name_bytes;
        json_auto_t *host = json_loadb(answer, strcspn(answer, "\n"), 0, NULL);
        if (json_object_update(host, json_object_get(members, name)) == 0)
            json_object_set(survey, name, host);
    }
    return survey;
}

/* The master's repository is now as new as any copy that it has received. */
static int finish_gathering(struct exec_ctx *ctx, json_t *settings, json_t *survey, bool is_rescue,
                            struct err *err)
{
    json_int_t made_s = builtin_read_time(ctx);

    json_each_member (name, host, survey)
        if (jpath_flag(host, "active") && !json_object_get(host, "error"))
            made_s = MAX(made_s, jpath_number(host, "made_s"));
    json_object_set(settings, "survey", survey);
    if (builtin_write_time(ctx, made_s, err) || settings_store(ctx, settings, err))
        return err->code;
    json_each_member_while (name, host, survey, is_rescue) {
        if (!json_object_get(host, "error") || jpath_number(host, "made_s") <= made_s)
            continue;
        err_set(err, KPEER_EIO, "cannot fetch the newest backup from %s: %s", name,
                jpath_text(host, "error"));
        return err_hint(err, "fix that, then repeat this command");
    }
    return 0;
}

/* Appends the keepers that have this backup. Returns why the others lack it; the caller releases that. */
static json_t *check_keepers(const json_t *settings, const json_t *survey, json_int_t made_s, json_t *current)
{
    char reasons[ERR_TEXT_BYTES] = "";

    json_each (keeper, json_object_get(settings, "keepers")) {
        const char *name = json_string_value(keeper);
        const json_t *host = json_object_get(survey, name);
        if (host && jpath_number(host, "made_s") == made_s && !json_object_get(host, "error"))
            json_array_append(current, keeper);
        else
            text_append(reasons, sizeof reasons, "; ", "%s: %s", name,
                        host ? jpath_text(host, "error") : "it did not respond");
    }
    return json_sprintf("no other host has its last backup: %s", reasons[0] ? reasons : "none has room");
}

json_t *copies_amend_report(json_t *report, json_t *settings, const json_t *claims, json_t *survey)
{
    json_auto_t *earlier = json_incref(json_object_get(settings, "copied"));
    json_t *current = yamljson_array(report, "copies");
    json_auto_t *reason = check_keepers(settings, survey, jpath_number(report, "made_s"), current);
    const bool is_alone = json_object_size(json_object_get(settings, "members")) == 1;
    json_t *copied = json_object();
    json_t *first = NULL;

    json_object_set(report, "server", json_object_get(settings, "server"));
    json_object_set_new(report, "alone", json_boolean(is_alone));
    json_each (row, json_object_get(report, "claims")) {
        const char *name = jpath_item_text(row, ROW_CLAIM);
        if (jpath_is(jpath_find(claims, "claim", name), "host", jpath_text(settings, "server"))) {
            json_t *elsewhere = is_alone ? NULL : json_object_get(earlier, name);
            if (json_array_size(current) == 0)
                json_array_set(row, ROW_MADE, elsewhere ? elsewhere : json_null());
            if (is_alone)
                json_array_set(row, ROW_ERROR, json_null());
            else if (json_array_size(current) == 0 && json_is_null(json_array_get(row, ROW_ERROR)))
                json_array_set(row, ROW_ERROR, reason);
            json_object_set(copied, name, json_array_get(row, ROW_MADE));
        }
        if (!first && jpath_item_text(row, ROW_ERROR)[0])
            first = json_sprintf("%s: %s", name, jpath_item_text(row, ROW_ERROR));
    }
    json_object_set_new(settings, "copied", copied);
    return first;
}

static size_t count_failures(const json_t *rows)
{
    size_t count = 0;

    json_each (row, rows)
        count += jpath_item_text(row, ROW_ERROR)[0] != '\0';
    return count;
}

static void report_failure(const json_t *report, const json_t *settings, const json_t *problem,
                           struct step_result *result)
{
    const json_t *rows = json_object_get(report, "claims");

    if (json_object_get(settings, "failure")) {
        mem_clip_words(
            result->text, sizeof result->text,
            TEXTF("backup.repository has no complete backup yet, so the hosts keep the backups: %s",
                  jpath_text(settings, "failure.text")));
        mem_clip_words(result->hint, sizeof result->hint, jpath_text(settings, "failure.hint"));
    } else if (problem) {
        mem_clip_words(result->text, sizeof result->text,
                       TEXTF("the backup failed for %zu of %zu claims; %s", count_failures(rows),
                             json_array_size(rows), json_string_value(problem)));
    }
    if (json_object_get(settings, "failure") || !jpath_flag(report, "lacks_room"))
        return;
    const char *remedy =
        room_has_other_host(json_object_get(settings, "survey"), jpath_text(settings, "server"))
            ? "free up disk space, or use a larger repository"
            : "switch on or add another host, or use a repository";
    mem_clip_words(result->hint, sizeof result->hint,
                   TEXTF("%s: `sudo kpeer config set backup.repository=LOCATION`", remedy));
}

static int finish_backup(struct exec_ctx *ctx, json_t *settings, const char *data, json_t *survey,
                         struct step_result *result, struct err *err)
{
    json_auto_t *report = json_loadb(data, strcspn(data, "\n"), 0, NULL);
    json_auto_t *order = NULL;

    if (!json_is_object(report))
        return err_set(err, KPEER_ESTATE, "the backup was not completed");
    if (settings_read_order(ctx, &order, err))
        return err->code;
    json_auto_t *problem = copies_amend_report(report, settings, json_object_get(order, "claims"), survey);
    backup_store_mark(ctx, BACKUP_STORE_COPIED, json_array_size(json_object_get(report, "copies")) > 0);
    json_object_set(settings, "made_s", json_object_get(report, "made_s"));
    if (jpath_flag(settings, "failure.uploading"))
        json_object_set_new(report, "uploading", json_true());
    report_failure(report, settings, problem, result);
    return settings_store(ctx, settings, err) ? err->code : repository_answer_report(report, 0, result, err);
}

int copies_end(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    cleanup_free char *data = strndup(step->blob ? (const char *)step->blob : "", step->blob_bytes);
    json_auto_t *settings = NULL;

    if (!data)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    if (builtin_load(ctx, &settings, err))
        return err->code;
    json_auto_t *survey = read_survey(data, json_object_get(settings, "members"));
    if (step->pass == PASS_BUILTIN)
        return finish_backup(ctx, settings, data, survey, result, err);
    return finish_gathering(ctx, settings, survey, step->pass == PASS_RESCUE, err);
}
