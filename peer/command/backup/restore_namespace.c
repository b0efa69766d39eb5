#include "peer/command/backup/restore_namespace.h"

#include <fnmatch.h>
#include <sys/mman.h>
#include <unistd.h>

#include "peer/base/backup_name.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/restore_pods.h"
#include "peer/command/backup/volumes_restore.h"
#include "peer/command/base/local.h"
#include "peer/command/base/progress.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/wire/field.h"

#define CLAIM_ITEM "persistentvolumeclaims/"

struct restoration {
    struct call *call;
    const char *space, *file;
    json_t *plan;
    char made[BACKUP_NAME_BYTES];
    struct progress progress;
    struct err volumes_error;
    json_t *claims; /* {NAMESPACE/NAME: VOLUME}: those that got no data from restore_volumes */
    bool has_restored_data;
};

int restore_namespace_check(const struct call *call, struct err *err)
{
    const char *space = command_flag(call, "namespace");

    if (!space && command_flag(call, "exclude"))
        return err_set(err, KPEER_EINVAL, "--exclude needs --namespace");
    if (!space || (command_flag(call, "to") && field_name(space)))
        return 0;
    err_set(err, KPEER_EINVAL, "--namespace needs the name of one namespace, and --to");
    return err_hint(err, "`sudo kpeer restore --to BACKUP --namespace NAME`");
}

static void show_progress(void *arg, const struct step_progress *p)
{
    if (p && !p->phase[0])
        progress_say(arg, TINT_DIM, "%s", p->line);
}

static int run_step(struct restoration *r, struct step *step, struct err *err)
{
    const struct local_options options = {show_progress, &r->progress,
                                          &(struct executor_staging){.file = r->file}};
    cleanup_step struct step_result res = {0};
    struct config cfg = r->call->cfg;

    cfg.dry_run = false; /* it has to read the real cluster */
    if (json_dump_file(r->plan, r->file, JSON_COMPACT))
        return err_set(err, KPEER_ENOMEM, "out of memory");
    if (local_run(&cfg, step, &options, &res, err) || local_outcome(&res, err))
        return err->code;
    if (res.backup.made_s && !r->made[0])
        mem_clip_text(r->made, sizeof r->made, BACKUP_NAME(res.backup.made_s));
    json_auto_t *next = json_load_file(r->file, JSON_ALLOW_NUL, NULL);
    return json_object_update(r->plan, next) ? err_set(err, KPEER_ENOMEM, "out of memory") : 0;
}

static int run_stage(struct restoration *r, enum namespace_stage stage, struct err *err)
{
    json_object_set_new(r->plan, "stage", json_integer(stage));
    json_object_set_new(r->plan, "volumes_failed", json_boolean(r->volumes_error.code));
    return run_step(r, &(struct step){.kind = STEP_NAMESPACE_CREATE}, err);
}

/* A mistyped pattern must not restore what the user wants to leave out. */
static int exclude_items(const struct restoration *r, const char *patterns, struct err *err)
{
    char pattern[PATH_MAX];

    while (text_next_word(&patterns, ", ", pattern, sizeof pattern)) {
        bool found = false;
        int length = (int)strcspn(pattern, "/");
        const char *any_group = TEXTF("%.*s?(.*)%s", length, pattern, pattern + length);
        json_each (item, json_object_get(r->plan, "items"))
            if (fnmatch(any_group, jpath_text(item, "name"), FNM_LEADING_DIR | FNM_EXTMATCH) == 0)
                found = !json_object_update_new(
                    item, json_pack("{s:b,s:s,s:s}", "excluded", 1, "result", "skipped", "note", "excluded"));
        if (!found) {
            err_set(err, KPEER_EINVAL, "--exclude %s matches no object in the backup", pattern);
            return err_hint(err, "use RESOURCE or RESOURCE/NAME as --dry-run lists them");
        }
    }
    return 0;
}

static void list_claims(const struct restoration *r)
{
    json_object_clear(r->claims);
    json_each (item, json_object_get(r->plan, "items")) {
        const char *name = text_after(jpath_text(item, "name"), CLAIM_ITEM);
        if (name && !jpath_is(item, "result", "skipped") && !jpath_flag(item, "retained"))
            json_object_set_new(r->claims, TEXTF("%s/%s", r->space, name),
                                json_string(jpath_text(item, "object.spec.volumeName")));
    }
}

/* Only ^C is an error: other failures must not stop the objects. */
static int restore_volumes(struct restoration *r, bool dry_run, struct err *err)
{
    struct call call = *r->call;

    call.cfg.dry_run = dry_run;
    list_claims(r);
    size_t count = json_object_size(r->claims);
    if (!count)
        return 0;
    r->volumes_error.code = volumes_restore_namespace(&call, r->made, r->claims, &r->volumes_error);
    r->has_restored_data = json_object_size(r->claims) < count;
    if (command_stopped())
        return err_set(err, KPEER_ECANCELED, "stopped on request");
    if (r->volumes_error.code)
        progress_say(&r->progress, TINT_WARN, "cannot restore the volumes: %s", r->volumes_error.text);
    return 0;
}

/* Prints the items by result, and returns them as {RESULT: [{name, note}]}. */
static json_t *list_items(struct restoration *r, bool is_forecast)
{
    static const char *const words[][2] = {{"skipped", "would skip"},
                                           {"kept", "would keep"},
                                           {"created", "would create"},
                                           {"failed", "cannot restore"}};
    json_t *lists = json_object();

    for (size_t w = 0; w < COUNT_OF(words); w++) {
        json_t *list = json_array();
        json_each (item, json_object_get(r->plan, "items")) {
            const char *name = jpath_text(item, "name"), *note = jpath_text(item, "note");
            if (!jpath_is(item, "result", words[w][0]))
                continue;
            json_array_append_new(list, json_pack("{s:s,s:s}", "name", name, "note", note));
            progress_say(&r->progress, TINT_NONE, "%s %s%s", words[w][is_forecast], name,
                         *note ? TEXTF(" (%s)", note) : "");
        }
        json_object_set_new(lists, words[w][0], list);
    }
    return lists;
}

static int confirm_plan(struct restoration *r, struct err *err)
{
    if (command_flag(r->call, "yes"))
        return 0;
    json_decref(list_items(r, true));
    if (restore_volumes(r, true, err))
        return err->code;
    return command_confirm(r->call, TEXTF("Restore namespace %s from the backup %s?", r->space, r->made),
                           "nothing was changed", "add --yes", err);
}

/* ---- the result ---- */

/* The claims that had a volume and are created without its data, except those that the user has excluded from
 * backups. The caller releases the list. */
static json_t *list_empty_claims(const struct restoration *r)
{
    json_t *empty = json_array();

    json_each_while (item, json_object_get(r->plan, "items"), !r->volumes_error.code) {
        const char *name = text_after(jpath_text(item, "name"), CLAIM_ITEM);
        if (!name || !jpath_is(item, "result", "created") || !json_object_get(item, "volume") ||
            jpath_is(item, "object.metadata.annotations.kpeer/backup", "false"))
            continue;
        const char *claim = TEXTF("%s/%s", r->space, name);
        if (json_object_get(r->claims, claim))
            json_array_append_new(empty, json_string(claim));
    }
    return empty;
}

/* Every namespace has these two objects, so they are no sign that the backup had what the user is missing. */
static bool has_restored_anything(const struct restoration *r)
{
    json_each (item, json_object_get(r->plan, "items"))
        if (jpath_is(item, "result", "created") && !text_after(jpath_text(item, "name"), "namespaces/") &&
            !jpath_is(item, "name", "serviceaccounts/default"))
            return true;
    return r->has_restored_data;
}

/* Replaces `earlier` if the query lists a later backup of this cluster's objects that is before r->made. */
static void find_earlier(const struct restoration *r, const char *query,
                         char earlier[static BACKUP_NAME_BYTES])
{
    json_auto_t *list = NULL;

    (void)backup_repository_ask(r->call, json_pack("{s:s}", "query", query), &list, &(struct err){0});
    json_each (backup, json_object_get(list, "backups")) {
        const char *made = jpath_text(backup, "made");
        if (json_is_false(json_object_get(backup, "past")) || json_object_get(backup, "only-volumes"))
            continue;
        if (strcmp(made, r->made) < 0 && strcmp(made, earlier) > 0)
            mem_clip_text(earlier, BACKUP_NAME_BYTES, made);
    }
}

static void report_nothing_restored(struct restoration *r)
{
    json_auto_t *repository = backup_repository_status(r->call);
    char earlier[BACKUP_NAME_BYTES] = "";

    progress_say(&r->progress, TINT_WARN,
                 "nothing to restore: the backup %s has no object that is missing in namespace %s", r->made,
                 r->space);
    find_earlier(r, "local", earlier);
    if (repository)
        find_earlier(r, "backups", earlier);
    if (!earlier[0]) {
        progress_say(&r->progress, TINT_NONE, "this host knows no earlier backup");
        return;
    }
    progress_say(
        &r->progress, TINT_NONE,
        "objects that were deleted before it may be in the previous backup: sudo kpeer restore --to %s "
        "--namespace %s --dry-run",
        HINT_WORD(earlier), HINT_WORD(r->space));
    progress_say(&r->progress, TINT_NONE, "to list all backups: sudo kpeer backup --list");
}

static int fail_for_empty_claims(const struct restoration *r, const json_t *empty, struct err *err)
{
    json_auto_t *repository = backup_repository_status(r->call);
    const char *verb = r->call->cfg.dry_run ? "would be" : "is";
    char names[ERR_TEXT_BYTES] = "";

    json_each (claim, empty)
        text_append(names, sizeof names, ", ", "%s", json_string_value(claim));
    err_set(err, KPEER_ENOTFOUND,
            "namespace %s %s incomplete: the backup %s has no data for the empty claim%s %s", r->space, verb,
            r->made, json_array_size(empty) == 1 ? "" : "s", names);
    if (repository)
        return err_hint(err, "to look for the data in other backups: `sudo kpeer backup --list %s`",
                        HINT_WORD(jpath_item_text(empty, 0)));
    return err_hint(err,
                    "copy the data from a backup of your own; to back up volumes from now on: `sudo kpeer "
                    "config set backup.repository=LOCATION`");
}

static int report_result(struct restoration *r, struct err *err)
{
    bool dry_run = r->call->cfg.dry_run;
    json_auto_t *result =
        json_pack("{s:s,s:s,s:b}", "namespace", r->space, "made", r->made, "dry_run", dry_run);

    json_object_update_new(result, list_items(r, dry_run));
    size_t failed = json_array_size(json_object_get(result, "failed"));
    if (dry_run && restore_volumes(r, true, err))
        return err->code;
    json_auto_t *empty = list_empty_claims(r), *scope = json_pack("{s:b}", r->space, true);
    bool is_complete = !failed && !r->volumes_error.code && !json_array_size(empty);
    json_auto_t *pods = is_complete && !dry_run ? restore_pods_await(r->call, scope) : NULL;
    json_object_set(result, "empty", empty);
    restore_pods_report(pods, result);
    if (writer_is_data(&r->call->out) && writer_value(&r->call->out, result, err))
        return err->code;
    if (failed || r->volumes_error.code) {
        err_set(err, KPEER_EIO, "namespace %s %s incomplete: %s", r->space, dry_run ? "would be" : "is",
                r->volumes_error.code ? r->volumes_error.text : TEXTF("%zu of its objects failed", failed));
        return err_hint(err, "fix the cause, then repeat this command");
    }
    if (json_array_size(empty))
        return fail_for_empty_claims(r, empty, err);
    if (!has_restored_anything(r))
        report_nothing_restored(r);
    else if (pods && !jpath_flag(pods, "ready"))
        progress_say(&r->progress, TINT_WARN,
                     "the objects of namespace %s are back, but not all pods are known to be ready",
                     r->space);
    else
        progress_say(&r->progress, TINT_GOOD, "namespace %s %s restored from the backup %s%s", r->space,
                     dry_run ? "would be" : "is", r->made, dry_run ? "; nothing was changed" : "");
    return 0;
}

int restore_namespace(struct call *call, struct step *read, const char *fetched, struct err *err)
{
    const char *space = command_flag(call, "namespace");
    json_auto_t *plan = json_pack("{s:s}", "namespace", space), *claims = json_object();
    cleanup_fd int memory = memfd_create("plan", MFD_CLOEXEC);
    struct restoration r = {call,
                            space,
                            TEXTF("/proc/%d/fd/%d", getpid(), memory),
                            plan,
                            .progress = {.out = &call->out},
                            .claims = claims};

    mem_clip_text(r.made, sizeof r.made, fetched);
    if (run_step(&r, read, err))
        return err->code;
    for (size_t i = 0; i < call->own_count; i++)
        if (strcmp(call->own[i].name, "exclude") == 0 && exclude_items(&r, call->own[i].value, err))
            return err->code;
    if (run_stage(&r, NAMESPACE_CHECK, err))
        return err->code;
    if (call->cfg.dry_run)
        return report_result(&r, err);
    if (confirm_plan(&r, err))
        return err->code;
    if (run_stage(&r, NAMESPACE_PREPARE, err) || restore_volumes(&r, false, err) ||
        run_stage(&r, NAMESPACE_FINISH, err))
        return err_hint(err, "to complete the restore, repeat this command");
    return report_result(&r, err);
}
