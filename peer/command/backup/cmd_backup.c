#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/command/base/awaited.h"
#include "peer/base/backup_lock.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/base/command.h"
#include "peer/command/base/passphrase.h"
#include "peer/config/keysource.h"
#include "peer/report/advice.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define LIMIT_MS  900000
#define ANSWER_MS 10000

/* The number before the digest is not always the time: peer/executor/cluster/archive/keep.h. */
static int find_kept(const struct call *call, const char *digest, char out[static PATH_MAX], struct err *err)
{
    const char *dir = TEXTF("%s/backups", call->cfg.state_dir);
    cleanup_list struct file_list kept = file_list(dir, "*-*");

    for (size_t i = 0; i < kept.count; i++)
        if (strcmp(strchr(kept.of[i].name, '-') + 1, digest) == 0 &&
            mem_copy_text(out, PATH_MAX, kept.of[i].path) == 0)
            return 0;
    return kept.error ? err_errno(err, kept.error, "%s", dir)
                      : err_set(err, KPEER_ENOTFOUND, "the backup is no longer in %s", dir);
}

/* What the user is to keep, and the file's lock, which it opens. */
struct words {
    char *text; /* KEYSOURCE_LINE_BYTES */
    enum backup_lock lock;
};

static int choose_words(const struct call *call, struct words *w, struct err *err)
{
    w->text = secret_alloc(KEYSOURCE_LINE_BYTES);
    if (!w->text)
        return err_set(err, KPEER_ENOMEM, "out of guarded memory");
    w->lock = command_flag(call, "passphrase") ? BACKUP_PASSPHRASE : BACKUP_CODE;
    if (w->lock == BACKUP_PASSPHRASE)
        return passphrase_ask(w->text, false, err);
    backup_lock_code(w->text);
    return 0;
}

static int write_file(const char *kept, const char *file, const char *hex, const struct words *w,
                      struct err *err)
{
    uint8_t key[BACKUP_LOCK_KEY_BYTES], lock[BACKUP_LOCK_BYTES];
    size_t n = 0;
    int code = 0;

    if (sodium_hex2bin(key, sizeof key, hex, strlen(hex), NULL, &n, NULL) || n != sizeof key)
        return err_set(err, KPEER_EINVAL, "the agent sent no key for the backup");
    code = backup_lock_close(w->lock, w->text, key, lock, err);
    sodium_memzero(key, sizeof key);
    return code ? code : backup_lock_export(kept, file, lock, err);
}

static void tell_words(const struct call *call, const char *file, const struct words *w)
{
    if (w->lock == BACKUP_CODE)
        fprintf(
            call->out.to,
            "Write this code down, and store it separately from the file. It is shown only once:\n\n  %s\n\n",
            w->text);
    fputs("The data in volumes is not in this file. It survives the loss of all hosts only in a "
          "backup.repository "
          "outside the cluster.\n",
          call->out.to);
    fprintf(call->out.to, "If all hosts are lost, on a new one:\n  sudo kpeer restore %s\n", HINT_WORD(file));
}

static int back_up(struct call *call, const char *file, uint32_t plan, struct words *w, json_t **out,
                   struct err *err)
{
    char kept[PATH_MAX];
    json_auto_t *answer = NULL;
    int code =
        awaited_ask(call, "backup", json_pack("{s:b,s:I}", "key", file != NULL, "plan", (json_int_t)plan),
                    &(struct awaited_step){.name = "backup", .timeout_ms = LIMIT_MS}, &answer, err);
    json_t *b = json_object_get(answer, "backup");

    *out = json_incref(b ? b : answer);
    if (!code && !b && !file) /* the master has it */
        return writer_is_data(&call->out) ? 0 : command_tell(call, answer, err);
    if (!code && !json_is_object(b))
        code = err_set(err, KPEER_EINVAL, "the agent's answer is malformed");
    if (!code)
        code = find_kept(call, jpath_text(b, "digest"), kept, err);
    if (!code && file)
        code = write_file(kept, file, jpath_text(answer, "key"), w, err);
    if (!code)
        json_object_set_new(b, "file", json_string(file ? file : kept));
    if (!code && w->lock == BACKUP_CODE)
        json_object_set_new(b, "code", json_string(w->text));
    if (code || writer_is_data(&call->out))
        return code;
    fprintf(call->out.to, "backed up: %.1f MB of Kubernetes objects in %s (backup %.19sZ)\n",
            (double)jpath_number(b, "bytes") / 1e6, jpath_text(b, "file"), jpath_text(b, "made"));
    if (*jpath_text(b, "warning"))
        fprintf(call->out.to, "warning: %s\n", jpath_text(b, "warning"));
    if (file)
        tell_words(call, file, w);
    return 0;
}

/* Whether the backup after the status `before` has left an upload to the next one. */
static bool is_uploading(const json_t *before, const json_t *saved)
{
    return jpath_flag(saved, "uploading") && !jpath_is(before, "made", jpath_text(saved, "made"));
}

/* Whether the cluster has claims for the first backup to its built-in repository. */
static bool has_new_claims(const struct call *call)
{
    json_auto_t *status = NULL;

    (void)command_ask(call, "status", NULL, ANSWER_MS, &status, &(struct err){0});
    return jpath_find(json_object_get(status, "claims_without_backup"), "reason", "not-yet") != NULL;
}

/* Volumes are backed up even if the cluster's backup fails. Both repeat until every upload is complete. */
static int back_up_all(struct call *call, struct words *w, json_t **out, struct err *err)
{
    for (;;) {
        json_auto_t *previous = *out, *saved = NULL, *before = backup_repository_status(call);
        struct err why = {0};
        bool needs_user = command_flag(call, "init") || !jpath_flag(before, "password_shown");
        uint32_t plan = needs_user ? 0 : randombytes_random() | 1;
        int code = back_up(call, NULL, plan, w, out, err);
        json_auto_t *status = backup_repository_status(call); /* the master has just updated it */
        bool asked = call->cfg.executor.backup_repository[0] || command_flag(call, "init");
        if (code == KPEER_ECANCELED || code == KPEER_EREFUSED ||
            (!status && (code || !asked) && !has_new_claims(call)))
            return code;
        int failure = backup_repository_save(call, plan, &saved, code ? &why : err);
        json_object_update_missing(saved, json_object_get(previous, "repository")); /* a new password */
        *out = *out ? *out : json_object();
        json_object_set(*out, "repository", saved);
        if (failure == KPEER_ECANCELED || !is_uploading(before, saved))
            return code ? err_wrap(err, "%s%sthe cluster's backup failed", why.text, failure ? "; " : "")
                        : failure;
    }
}

static void report_claims_left_out(const struct call *call, json_t *answer)
{
    json_auto_t *status = NULL;
    char text[ERR_TEXT_BYTES], safe[2 * ERR_TEXT_BYTES];

    (void)command_ask(call, "status", NULL, ANSWER_MS, &status, &(struct err){0});
    json_t *groups = json_object_get(status, "claims_without_backup");
    json_object_set(answer, "claims_without_backup", groups ? groups : json_null());
    json_each_while (group, groups, !writer_is_data(&call->out)) {
        writer_safe(safe, sizeof safe, backup_repository_lacking(text, group));
        fprintf(call->out.to, "warning: %s\n  ", safe);
        advice_put(call->out.to, writer_columns(&call->out), 2, jpath_text(group, "hint"));
        fputc('\n', call->out.to);
    }
}

int cmd_backup(struct call *call, struct err *err)
{
    const char *file = call->arg_count ? call->args[0] : NULL;
    struct words w = {.lock = BACKUP_UNLOCKED};
    json_auto_t *answer = NULL;
    int code = 0;
    int modes = (file || command_flag(call, "list") || command_flag(call, "init")) +
                !!command_flag(call, "check") + !!command_flag(call, "adopt") +
                !!command_flag(call, "show-password");

    if (modes > 1 || (file && command_flag(call, "init")))
        return err_set(err, KPEER_EINVAL,
                       "give only one of a file, --list, --init, --check, --adopt and --show-password");
    if (command_flag(call, "show-password"))
        return backup_repository_show_password(call, err);
    if (command_flag(call, "list"))
        return backup_repository_list(call, err);
    if (command_flag(call, "check"))
        return backup_repository_check(call, err);
    if (command_flag(call, "adopt"))
        return backup_repository_adopt(call, err);
    if (!file && command_flag(call, "passphrase")) {
        err_set(err, KPEER_EINVAL, "--passphrase encrypts a file, but no file was given");
        return err_hint(err, "`sudo kpeer backup --passphrase FILE`");
    }
    if (file)
        code = choose_words(call, &w, err);
    if (!code)
        code = file ? back_up(call, file, 0, &w, &answer, err) : back_up_all(call, &w, &answer, err);
    secret_release(w.text);
    if (code && !json_object_get(answer, "repository"))
        return code;
    report_claims_left_out(call, answer);
    int written = writer_is_data(&call->out) ? writer_value(&call->out, answer, err) : 0;
    return code ? code : written;
}
