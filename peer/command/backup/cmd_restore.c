#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/base/text.h"
#include "peer/base/timestamp.h"
#include "peer/command/backup/restore_file.h"
#include "peer/command/base/awaited.h"
#include "peer/base/backup_lock.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/restore_anew.h"
#include "peer/command/backup/restore_kept.h"
#include "peer/command/backup/restore_lost.h"
#include "peer/command/backup/restore_namespace.h"
#include "peer/command/backup/volumes_list.h"
#include "peer/command/backup/volumes_restore.h"
#include "peer/command/base/command.h"
#include "peer/command/base/local.h"
#include "peer/command/base/operate.h"
#include "peer/command/base/sources.h"
#include "peer/command/base/unmanaged.h"
#include "peer/config/keysource.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/wire/content.h"

#define CHECK_MS   300000
#define RESTORE_MS 1800000
#define STATUS_MS  5000

/* A file that the user named. */
struct source {
    char digest[CONTENT_NAME_BYTES]; /* of the backup in it; empty: he named none */
    uint8_t lock[BACKUP_LOCK_BYTES];
    char key[2 * BACKUP_LOCK_KEY_BYTES + 1]; /* in hex; empty: not known */
    uint64_t made_s;                         /* as the file says */
    char fetched[32];                        /* its time, if it is from the repository */
};

static int copy_in(const struct call *call, const char *path, struct source *s, struct err *err)
{
    struct restore_file file = {0};

    if (restore_file_copy(call->cfg.state_dir, path, *s->fetched, &file, err))
        return err->code;
    memcpy(s->digest, file.digest, sizeof s->digest);
    memcpy(s->lock, file.lock, sizeof s->lock);
    s->made_s = file.made_s;
    return 0;
}

/* If the password was changed after the backup, the user is asked for the earlier one. */
static int fetch_source(const struct call *call, const char *made, struct source *s, struct err *err)
{
    json_auto_t *answer = NULL;
    uint8_t key[BACKUP_LOCK_KEY_BYTES];

    fputs("Fetching the backup from the repository.\n", stderr);
    if (backup_repository_ask(call, json_pack("{s:s,s:s}", "query", "cluster", "made", made), &answer, err))
        return err->code;
    mem_clip_text(s->fetched, sizeof s->fetched, jpath_text(answer, "made"));
    int code = copy_in(call, jpath_text(answer, "file"), s, err);
    if (!code && backup_lock_open(s->lock, jpath_text(answer, "password"), key, NULL) == 0)
        mem_hex(s->key, key, sizeof key);
    sodium_memzero(key, sizeof key);
    return code;
}

/* ---- the code ---- */

static int ask_words(struct source *s, struct err *err)
{
    bool is_code = backup_lock_of(s->lock) == BACKUP_CODE;
    char *words = secret_alloc(KEYSOURCE_LINE_BYTES);
    uint8_t key[BACKUP_LOCK_KEY_BYTES];
    int code = words ? keysource_line(is_code ? "the code of this backup" : "the passphrase of this backup",
                                      words, err)
                     : err_set(err, KPEER_ENOMEM, "out of guarded memory");

    if (!code)
        code = backup_lock_open(s->lock, words, key, err);
    if (!code)
        mem_hex(s->key, key, sizeof key);
    sodium_memzero(key, sizeof key);
    secret_release(words);
    return code;
}

/* What the agent sees of the masters. */
struct situation {
    bool lost; /* no majority of them is heard */
    bool needs_force;
    bool is_master;               /* this host is one that is left … */
    char master[STEP_NAME_BYTES]; /* … or this one is; empty: none */
};

/* Where no agent runs, this host was no member; KPEER_ESTATE: its agent is in no cluster. */
static int look_at_agent(struct call *call, bool *runs, struct situation *now, struct err *err)
{
    json_auto_t *status = NULL;
    int code = command_ask(call, "status", NULL, STATUS_MS, &status, err);

    *runs = code != KPEER_ENOAGENT;
    if (!*runs)
        return 0;
    const json_t *masters = json_object_get(status, "masters");
    now->lost = 2 * jpath_number(masters, "alive") <= jpath_number(masters, "count");
    now->needs_force = jpath_flag(masters, "restore.force");
    mem_clip_text(now->master, sizeof now->master, jpath_text(masters, "restore.master"));
    now->is_master = now->master[0] && jpath_is(status, "name", now->master);
    if (!code && !json_is_object(json_object_get(status, "cluster"))) {
        code = err_set(err, KPEER_ESTATE, "this host is not in a cluster");
        err_hint(
            err,
            "to create the cluster from a file: `sudo kpeer leave --force`, then `sudo kpeer restore FILE`");
    }
    return code;
}

/* ---- restoring ---- */

static int report_dry_run(struct call *call, uint64_t made_s, struct err *err)
{
    const char *made = made_s ? BACKUP_NAME(made_s) : NULL;

    if (writer_is_data(&call->out))
        return writer_value_new(&call->out, json_pack("{s:s?,s:b}", "made", made, "dry_run", true), err);
    fprintf(call->out.to, "%s would be restored; nothing was changed\n",
            made ? TEXTF("the backup %s", made) : "this master's data");
    return 0;
}

static void name_source(struct step *step, const struct source *s)
{
    sodium_hex2bin(step->backup.digest, sizeof step->backup.digest, s->digest, strlen(s->digest), NULL, NULL,
                   NULL);
    sodium_hex2bin(step->backup_key, sizeof step->backup_key, s->key, strlen(s->key), NULL, NULL, NULL);
}

/* Runs a step about the source in an executor of this command, and notes which backup it has opened. */
static int open_locally(const struct call *call, struct step step, struct source *s, bool only_checks,
                        struct err *err)
{
    const struct executor_staging staging = {.dry_run = only_checks,
                                             .force = command_flag(call, "force") != NULL};
    cleanup_step struct step_result res = {0};
    struct config cfg = call->cfg;

    cfg.dry_run = false; /* it has to read the real cluster */
    name_source(&step, s);
    int code = local_step(&cfg, &step, &staging, &res, err);
    sodium_memzero(&step, sizeof step);
    if (code)
        return code;
    mem_hex(s->digest, res.backup.digest, sizeof res.backup.digest);
    s->made_s = res.backup.made_s;
    return 0;
}

/* What the backup holds, and what is lost with it. */
static int ask_user(const struct call *call, int64_t made_s, const char *question, struct err *err)
{
    const char *made = BACKUP_NAME(made_s);
    time_t at = (time_t)made_s, now = time(NULL);
    char age[32];

    writer_duration(age, sizeof age, (json_int_t)(now > at ? now - at : 0) * 1000);
    if (at > now)
        fprintf(stderr, "The backup is from %s, by a clock that was ahead.", made);
    else
        fprintf(stderr, "The backup is %s old (%s).", age, made);
    fprintf(stderr, " Later changes to the cluster %s be lost.\n", call->cfg.dry_run ? "would" : "will");
    fputs("Data on the remaining hosts stays bound to its claims. Claims on lost hosts get their last "
          "backup.\n",
          stderr);
    if (call->cfg.dry_run)
        return 0;
    const char *hint =
        command_flag(call, "to") ? "add --yes" : "to skip the question: `sudo kpeer restore --yes`";
    if (command_confirm(call, question, "nothing was changed", hint, err))
        return err->code;
    restore_file_keep();
    return 0;
}

/* The cluster is gone with all its hosts. */
static int found_anew(struct call *call, struct source *s, struct err *err)
{
    uint8_t digest[crypto_hash_sha256_BYTES], key[BACKUP_LOCK_KEY_BYTES];
    int code = *s->key ? 0 : ask_words(s, err);

    if (!code)
        code = ask_user(call, (int64_t)s->made_s, "Recreate the cluster on this host from this backup?", err);
    if (code)
        return code;
    if (call->cfg.dry_run)
        return open_locally(call, (struct step){.kind = STEP_ADOPT}, s, true, err)
                   ? err->code
                   : report_dry_run(call, s->made_s, err);
    sodium_hex2bin(digest, sizeof digest, s->digest, strlen(s->digest), NULL, NULL, NULL);
    sodium_hex2bin(key, sizeof key, s->key, strlen(s->key), NULL, NULL, NULL);
    code = restore_anew(call, digest, key, *s->fetched, err);
    sodium_memzero(key, sizeof key);
    if (!code)
        cmd_users_review(call);
    if (!code && *s->fetched) {
        fputs("The original cluster's backups are all kept. If it is gone, let them expire: sudo kpeer "
              "backup --adopt\n",
              stderr);
        code = volumes_restore_missing(call, s->fetched, true, err);
    }
    if (!code)
        json_decref(volumes_after_restore(call, true, stderr));
    return code;
}

/* ---- lost masters ---- */

/* `digest`: of the backup that the check has chosen; NULL: this is the check. */
static int ask_agent(struct call *call, const struct situation *now, const char *digest,
                     const struct source *s, json_t **answer, struct err *err)
{
    bool check = digest == NULL;
    const char *backup = check ? s->digest : digest;
    json_t *args =
        json_pack("{s:b, s:b, s:s?, s:s?}", "check", check, "force", command_flag(call, "force") != NULL,
                  "digest", *backup ? backup : NULL, "key", *s->key ? s->key : NULL);
    const char *restore = now->is_master ? "rebuild" : "restore";
    const struct awaited_step step = {.name = check ? "backup-open" : restore,
                                      .timeout_ms = check ? CHECK_MS : RESTORE_MS};

    return awaited_ask(call, "restore", args, &step, answer, err);
}

/* The members who share the key open it, or the user where they are too few. */
static int open_backup(struct call *call, struct source *s, const struct situation *now, json_t **checked,
                       struct err *err)
{
    int code = ask_agent(call, now, NULL, s, checked, err);

    if (code != KPEER_EREFUSED || !now->lost || now->is_master || !backup_lock_of(s->lock))
        return code;
    fprintf(stderr, "%s; the code or passphrase of the file also opens it\n", err->text);
    code = ask_words(s, err);
    return code ? code : ask_agent(call, now, NULL, s, checked, err);
}

/* `before` is from volumes_ask before the restore, and `lost` as in restore_lost.h. */
static int finish_takeover(struct call *call, const json_t *before, const json_t *lost, json_t *answer,
                           struct err *err)
{
    bool is_data = writer_is_data(&call->out);

    cmd_users_review(call);
    if (!is_data) {
        fprintf(call->out.to, "%s; the workers follow automatically: kpeer members\n",
                jpath_text(answer, "message"));
        fflush(call->out.to);
    }
    restore_kept_moved(call, before);
    int code = restore_lost_after_takeover(call, lost, answer, err);
    json_t *volumes = volumes_after_restore(call, false, is_data ? stderr : call->out.to);
    json_object_set_new(answer, "volumes", volumes ? volumes : json_null());
    if (is_data && writer_value(&call->out, answer, err))
        return err->code;
    return code;
}

static void warn_of_minority(struct call *call)
{
    json_auto_t *members = NULL;
    char names[ERR_TEXT_BYTES] = "";

    (void)command_ask(call, "members", NULL, STATUS_MS, &members, &(struct err){0});
    json_each (member, json_object_get(members, "members"))
        if (jpath_is(member, "state", "failed") &&
            jpath_is(member, "cluster", jpath_text(members, "cluster.id")))
            text_append(names, sizeof names, ", ", "%s", jpath_text(member, "name"));
    fprintf(stderr,
            "This host cannot see %s. If the cluster is still running there, this restore is undone when "
            "the hosts meet again.\n",
            names);
}

/* s->made_s is 0 for a master's own data. */
static int confirm_take_over(struct call *call, const struct source *s, const struct situation *now,
                             struct err *err)
{
    unmanaged_warn(call, "they cannot follow the new master until they are adopted");
    if (now->needs_force)
        warn_of_minority(call);
    if (now->master[0] && !now->is_master)
        fprintf(stderr,
                "The master %s is up, and has newer data than any backup. To keep that data, run this "
                "command there.\n",
                now->master);
    if (s->made_s)
        return ask_user(call, (int64_t)s->made_s, "Make this host the master of the cluster in this backup?",
                        err);
    fputs("This master's etcd data is intact, so no backup is needed.\n", stderr);
    if (call->cfg.dry_run)
        return 0;
    return command_confirm(call, "Make this host the only master of the cluster?", "nothing was changed",
                           "add --yes", err);
}

static int take_over(struct call *call, struct source *s, struct err *err)
{
    json_auto_t *checked = NULL, *answer = NULL, *before = NULL;
    json_auto_t *lost_hosts = restore_lost_list_hosts(call);
    struct situation now = {0};

    /* The agent itself refuses what it cannot do. */
    (void)look_at_agent(call, &(bool){0}, &now, &(struct err){0});
    int code = open_backup(call, s, &now, &checked, err);
    const json_t *b = json_object_get(checked, "backup");

    if (!code && !json_is_object(b))
        code = err_set(err, KPEER_EINVAL, "the agent's answer is malformed");
    s->made_s = (uint64_t)timestamp_parse(jpath_text(b, "made"));
    if (!code)
        code = confirm_take_over(call, s, &now, err);
    if (!code && call->cfg.dry_run)
        return report_dry_run(call, s->made_s, err);
    if (!code)
        (void)volumes_ask(call, false, &before, &(struct err){0});
    if (!code)
        code = ask_agent(call, &now, jpath_text(b, "digest"), s, &answer, err);
    if (code)
        return code;
    return finish_takeover(call, before, lost_hosts, answer, err);
}

/* ---- a running cluster ---- */

static int review_rollback(struct operating *op, struct err *err)
{
    const struct step stage = {
        .kind = STEP_ROLLBACK_STAGE, .blob = op->order.data, .blob_bytes = op->order.data_bytes};
    struct source *s = op->ctx;
    int code = open_locally(op->call, stage, s, true, err);

    if (code == KPEER_EAUTH && !*s->key && backup_lock_of(s->lock))
        code = ask_words(s, err) ? err->code : open_locally(op->call, stage, s, true, err);
    if (code)
        return code;
    fprintf(stderr, "The rollback %s stop the API for a while, and pods that are newer than the backup.\n",
            op->call->cfg.dry_run ? "would" : "will");
    unmanaged_warn(op->call, "restart their kubelets after the rollback");
    code = ask_user(op->call, (int64_t)s->made_s, "Roll the cluster back to this backup?", err);
    if (!code)
        backup_repository_hold(op->call, *s->fetched ? s->fetched : BACKUP_NAME(s->made_s), true);
    return code || op->order.options & OPTION_DRY_RUN ? code : open_locally(op->call, stage, s, false, err);
}

static bool is_same_rollback(const struct operating *op)
{
    static uint8_t data[STEP_BLOB_MAX];

    return operate_data(op, data) >= op->order.data_bytes &&
           memcmp(data, op->order.data, op->order.data_bytes) == 0;
}

/* `name` is what the user typed; it chooses one of this host's backups if the source has no digest. Unless
 * this is a dry run, `result` gets the times "made" and "undo". */
static int roll_back(struct call *call, const char *name, struct source *s, json_t *result, struct err *err)
{
    const char *data = TEXTF("%s", name);
    char made[32] = "", undo[32] = "";
    cleanup_operating struct operating op = {
        call,
        {.kind = OPERATION_ROLLBACK,
         .options = operate_options(call) | (call->cfg.dry_run ? OPTION_DRY_RUN : OPTION_ASK),
         .data = (const uint8_t *)data,
         .data_bytes = strlen(data) + 1},
        .review = review_rollback,
        .is_same = is_same_rollback,
        .only_detaches = true,
        .ctx = s};
    int code = operate_run(&op, err);

    if (!code && sscanf(jpath_text(op.plan, "notes"), "%31s %31s", made, undo) == 2) {
        json_object_set_new(result, "made", json_string(made));
        json_object_set_new(result, "undo", json_string(undo));
        operate_say(&op, TEXTF("the cluster is rolled back to %s", made));
        operate_say(&op, TEXTF("to undo that: sudo kpeer restore --to %s", HINT_WORD(undo)));
        operate_say(&op, "Services can take up to two minutes to reach the right pods");
    }
    return code;
}

static int restore_only_namespace(struct call *call, const char *name, struct source *s, struct err *err)
{
    struct step read = {
        .kind = STEP_NAMESPACE_READ, .blob = (const uint8_t *)name, .blob_bytes = strlen(name)};

    name_source(&read, s);
    int code = restore_namespace(call, &read, s->fetched, err);
    sodium_memzero(&read, sizeof read);
    if (code == KPEER_EAUTH && !*s->key && backup_lock_of(s->lock))
        return ask_words(s, err) ? err->code : restore_only_namespace(call, name, s, err);
    return code;
}

static int restore_running(struct call *call, const char *name, struct source *s, struct err *err)
{
    json_auto_t *result = json_pack("{s:b}", "dry_run", false);
    bool is_data = writer_is_data(&call->out);

    if (roll_back(call, name, s, result, err))
        return err->code;
    if (call->cfg.dry_run)
        return report_dry_run(call, s->made_s, err);
    json_auto_t *repository = backup_repository_status(call);
    if (*jpath_text(repository, "made") &&
        volumes_restore_missing(call, *s->fetched ? s->fetched : jpath_text(result, "made"), false, err))
        return err->code;
    json_t *volumes = volumes_after_restore(call, false, is_data ? stderr : call->out.to);
    json_object_set_new(result, "volumes", volumes ? volumes : json_null());
    return is_data ? writer_value(&call->out, result, err) : 0;
}

int cmd_restore(struct call *call, struct err *err)
{
    char name[BACKUP_NAME_BYTES];
    const char *to = command_flag(call, "to");
    to = to && backup_name_parse(to, name) ? name : to;
    const char *file = call->arg_count ? call->args[0] : to == name ? NULL : to;
    struct source s = {.digest = ""};
    bool runs = true;

    if (to && call->arg_count) {
        err_set(err, KPEER_EINVAL,
                "--to takes one backup: a time such as 2026-12-28T21:23, latest, or a file");
        return err_hint(err, "`sudo kpeer restore --to BACKUP`");
    }
    if (restore_namespace_check(call, err) || (to && operate_need_root(call, err)))
        return err->code;
    if (command_flag(call, "bundle") && sources_use_bundle(call, command_flag(call, "bundle"), err))
        return err->code;
    restore_file_catch_signals();
    int code = file ? copy_in(call, file, &s, err) : 0;
    if (!code && (file ? !to && backup_lock_of(s.lock) : call->cfg.executor.backup_repository[0] != '\0'))
        code = look_at_agent(call, &runs, &(struct situation){0}, err);
    if (!code && !file && (!runs || (to && backup_repository_resolve(call, name))))
        code = operate_need_root(call, err) ? err->code : fetch_source(call, to ? to : "latest", &s, err);
    if (!code && command_flag(call, "namespace"))
        code = restore_only_namespace(call, to, &s, err);
    else if (!code)
        code = to && runs ? restore_running(call, to, &s, err)
               : runs     ? take_over(call, &s, err)
                          : found_anew(call, &s, err);
    /* After ^C, a rollback that has begun continues, and may still need the copy. */
    bool is_needed = to ? command_stopped() && restore_file_is_kept() : code == 0;
    if (call->cfg.dry_run || !is_needed)
        restore_file_remove();
    sodium_memzero(&s, sizeof s);
    return code;
}
