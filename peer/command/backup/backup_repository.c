#include "peer/command/backup/backup_repository.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/command/base/kubeconfig.h"
#include "peer/command/base/local.h"
#include "peer/command/base/operate.h"
#include "peer/config/keysource.h"
#include "protocol/base/mem.h"

#define ANSWER_MS 10000
#define NAMES_MAX 5 /* in one line */

json_t *backup_repository_status(const struct call *call)
{
    json_auto_t *status = NULL;

    (void)command_ask(call, "status", NULL, ANSWER_MS, &status, &(struct err){0});
    json_t *repository = json_object_get(status, "repository");
    return json_is_object(repository) ? json_incref(repository) : NULL;
}

const char *backup_repository_age(char out[static 64], const json_t *claim)
{
    long long age_s = jpath_number(claim, "age_s");
    long long unit = age_s < 120 ? 1 : age_s < 7200 ? 60 : age_s < 172800 ? 3600 : 86400;

    snprintf(out, 64, "%lld %s ago%s", age_s / unit,
             unit == 1      ? "s"
             : unit == 60   ? "min"
             : unit == 3600 ? "h"
                            : "days",
             *jpath_text(claim, "warning") ? ", inconsistent" : "");
    return *jpath_text(claim, "made") ? out : "never";
}

const char *backup_repository_lacking(char out[static ERR_TEXT_BYTES], const json_t *group)
{
    const json_t *claims = json_object_get(group, "claims");
    long long count = jpath_number(group, "count"), shown = 0;
    const char *reason = " yet";
    char names[ERR_TEXT_BYTES] = "";

    if (jpath_is(group, "reason", "no-repository"))
        reason = ", because no backup repository is set";
    else if (jpath_is(group, "reason", "other-provisioner"))
        reason = ", because kpeer backs up only its own volumes";
    for (; shown < NAMES_MAX && json_array_get(claims, (size_t)shown); shown++)
        text_append(names, sizeof names, ", ", "%s", jpath_item_text(claims, (size_t)shown));
    if (shown && count > shown)
        text_append(names, sizeof names, " ", "and %lld more", count - shown);
    text_format(out, ERR_TEXT_BYTES, "%lld %s no backup%s%s%s", count,
                count == 1 ? "claim has" : "claims have", reason, shown ? ": " : "", names);
    return out;
}

const char *backup_repository_place(char out[static ERR_TEXT_BYTES], const json_t *repository)
{
    const json_t *hosts = jpath_at(repository, "builtin.hosts");
    char names[ERR_TEXT_BYTES] = "";

    json_each (host, hosts)
        text_append(names, sizeof names, ", ", "%s", json_string_value(host));
    if (hosts)
        text_format(out, ERR_TEXT_BYTES, "the built-in repository on %s", names);
    else
        text_format(out, ERR_TEXT_BYTES, "%s", jpath_text(repository, "location"));
    return out;
}

/* ---- queries ---- */

static bool is_rescue(const struct operating *op)
{
    return jpath_number(op->plan, "options") & OPTION_RESCUE;
}

int backup_repository_rescue(const struct call *call, struct err *err)
{
    static bool is_done;
    json_auto_t *status = is_done ? NULL : backup_repository_status(call);
    struct call own = *call;
    cleanup_operating struct operating op = {&own,
                                             {.kind = OPERATION_BACKUP, .options = OPTION_RESCUE},
                                             .is_same = is_rescue,
                                             .only_detaches = true};

    if (!json_is_false(jpath_at(status, "builtin.is_on_master")))
        return 0;
    if (operate_run(&op, err))
        return err_wrap(err, "the new master cannot fetch the backups of volumes");
    is_done = true;
    return 0;
}

/* A dry run of `restore` reads the real repository. */
static int run_step(const struct call *call, struct step *step, const struct executor_staging *staging,
                    struct step_result *res, struct err *err)
{
    struct config cfg = call->cfg;

    cfg.dry_run = false;
    return local_step(&cfg, step, staging, res, err);
}

static int run_query(const struct call *call, struct executor_staging staging, const json_t *request,
                     json_t **out, struct err *err)
{
    cleanup_step struct step_result res = {0};
    char *text = json_dumps(request, JSON_COMPACT);
    struct step step = {
        .kind = STEP_REPOSITORY_QUERY, .blob = (uint8_t *)text, .blob_bytes = text ? strlen(text) : 0};
    cleanup_fd int answer = memfd_create("answer", MFD_CLOEXEC);

    staging.file = TEXTF("/proc/%d/fd/%d", getpid(), answer);
    int code = run_step(call, &step, &staging, &res, err);
    mem_free_secret(text, step.blob_bytes);
    if (!code)
        *out = json_load_file(staging.file, 0, NULL);
    return code;
}

static int ask_password(json_t *request, struct err *err)
{
    char *password = secret_alloc(KEYSOURCE_LINE_BYTES);
    int code = password ? keysource_line("the repository's password", password, err)
                        : err_set(err, KPEER_ENOMEM, "out of guarded memory");

    if (!code)
        json_object_set_new(request, "password", json_string(password));
    secret_release(password);
    return code;
}

int backup_repository_ask(const struct call *call, json_t *request, json_t **out, struct err *err)
{
    json_auto_t *owned = request, *admin = NULL;
    cleanup_step struct step_result installed = {0};

    if (jpath_is(owned, "query", "local"))
        return run_query(call, (struct executor_staging){0}, owned, out, err);
    int code = command_ask(call, "kubeconfig", NULL, ANSWER_MS, &admin, err);
    const struct executor_staging staging = {.kubeconfig = code ? NULL : jpath_text(admin, "kubeconfig"),
                                             .dry_run = call->cfg.dry_run};

    if (code ? code != KPEER_ENOAGENT : kubeconfig_check(staging.kubeconfig, err) != 0)
        return err->code;
    bool reads_repository = !jpath_is(owned, "query", "password") && !jpath_is(owned, "query", "hold") &&
                            !jpath_is(owned, "query", "readiness");
    if (reads_repository &&
        (backup_repository_rescue(call, err) ||
         run_step(call, &(struct step){.kind = STEP_REPOSITORY_INSTALL}, &staging, &installed, err)))
        return err->code;
    code = run_query(call, staging, owned, out, err);
    if (code == KPEER_EAUTH && !admin && (code = ask_password(owned, err)) == 0)
        code = run_query(call, staging, owned, out, err);
    return code;
}

/* Replaces `name` with that of this cluster's newest backup that it matches in one of the two lists. */
static bool complete_name(const struct call *call, const char *query, char name[static BACKUP_NAME_BYTES])
{
    json_auto_t *list = NULL;

    (void)backup_repository_ask(call, json_pack("{s:s}", "query", query), &list, &(struct err){0});
    json_each (backup, json_object_get(list, "backups"))
        if (!json_is_false(json_object_get(backup, "past")) &&
            backup_name_matches(jpath_text(backup, "made"), name))
            return mem_copy_text(name, BACKUP_NAME_BYTES, jpath_text(backup, "made")) == 0;
    return false;
}

bool backup_repository_resolve(const struct call *call, char name[static BACKUP_NAME_BYTES])
{
    json_auto_t *status = backup_repository_status(call);

    if (status && !backup_name_time(name) && strcmp(name, BACKUP_LATEST) != 0)
        complete_name(call, "backups", name);
    bool has_objects = status && !json_is_object(json_object_get(status, "builtin"));
    return has_objects && !complete_name(call, "local", TEXTF("%s", name));
}

void backup_repository_hold(const struct call *call, const char *made, bool held)
{
    json_auto_t *answer = NULL;

    if (backup_name_time(made) && !call->cfg.dry_run && !command_flag(call, "dry-run"))
        (void)backup_repository_ask(call,
                                    json_pack("{s:s,s:s,s:b}", "query", "hold", "made", made, "held", held),
                                    &answer, &(struct err){0});
}

/* ---- kpeer backup ---- */

/* `mark` is a flag of peer/executor/backup/restic/settings.h. If it is not stored, the password is printed
 * again. */
static void mark_password(const struct call *call, const char *mark)
{
    json_auto_t *answer = NULL;

    (void)backup_repository_ask(call, json_pack("{s:s,s:s}", "query", "password", "mark", mark), &answer,
                                &(struct err){0});
}

/* A pipe or a log gets the password once, and that does not count as shown. A host that gets no admin
 * kubeconfig shows nothing, and `status` keeps asking for it. */
static int show_password(struct operating *op, struct err *err)
{
    FILE *to = writer_is_data(&op->call->out) ? stderr : op->call->out.to;
    bool is_terminal = isatty(fileno(to));
    json_auto_t *answer = NULL;

    (void)err;
    (void)backup_repository_ask(op->call, json_pack("{s:s}", "query", "password"), &answer, &(struct err){0});
    if (!*jpath_text(answer, "password") || jpath_flag(answer, "shown"))
        return 0;
    if (!is_terminal && jpath_flag(answer, "printed"))
        return 0;
    json_object_set(op->ctx, "password", json_object_get(answer, "password"));
    fprintf(
        to,
        "\nThis is the repository's password. Without it, nothing can be restored when the hosts are lost.\n"
        "Store it away from them:\n\n  %s\n\nTo see it again: sudo kpeer backup --show-password\n\n",
        jpath_text(answer, "password"));
    if (fflush(to) == 0)
        mark_password(op->call, is_terminal ? "shown" : "printed");
    return 0;
}

int backup_repository_show_password(struct call *call, struct err *err)
{
    json_auto_t *answer = NULL, *status = NULL;

    if (operate_need_root(call, err) || command_ask(call, "status", NULL, ANSWER_MS, &status, err) ||
        backup_repository_ask(call, json_pack("{s:s}", "query", "password"), &answer, err))
        return err->code;
    const char *password = jpath_text(answer, "password");
    if (!*password) {
        err_set(err, KPEER_ENOTFOUND, "this cluster has no backup repository with a password yet");
        return err_hint(err, "`sudo kpeer config set backup.repository=LOCATION`, then: `sudo kpeer backup`");
    }
    if (writer_is_data(&call->out)) {
        if (writer_value_new(&call->out, json_pack("{s:s}", "password", password), err))
            return err->code;
    } else if (fprintf(call->out.to, "%s\n", password) < 0 || fflush(call->out.to)) {
        return err_errno(err, errno, "cannot print the password");
    }
    if (!jpath_flag(answer, "shown"))
        mark_password(call, "shown");
    return 0;
}

/* A scheduled backup may lack the user's latest changes. */
static bool is_manual(const struct operating *op)
{
    return !(jpath_number(op->plan, "options") & (OPTION_SCHEDULED | OPTION_RESCUE));
}

static void show_claims(const struct operating *op, const json_t *claims)
{
    json_each (c, claims) {
        const char *name = jpath_text(c, "claim");
        double pause_s = (double)jpath_number(c, "pause_ms") / 1000;
        if (*jpath_text(c, "error"))
            operate_say(op, TEXTF("%s: failed: %s", name, jpath_text(c, "error")));
        else if (*jpath_text(c, "warning"))
            operate_say(
                op, TEXTF("%s: warning: the copy may be inconsistent: %s", name, jpath_text(c, "warning")));
        else
            operate_say(op, TEXTF("%s: %s, %s", name, TEXT_SIZE(jpath_number(c, "bytes")),
                                  pause_s > 0 ? TEXTF("paused for %.2f s", pause_s) : "not paused"));
    }
}

int backup_repository_save(struct call *call, uint32_t plan, json_t **out, struct err *err)
{
    uint8_t data[STEP_BLOB_MAX];
    bool creates = command_flag(call, "init");
    cleanup_operating struct operating op = {
        call,
        {.kind = OPERATION_BACKUP, .options = (creates ? OPTION_FORCE : 0) | (plan ? 0 : OPTION_ASK)},
        show_password,
        is_manual,
        .only_detaches = true,
        .ordered = plan,
        .ctx = *out = json_object()};
    int code = operate_run(&op, err);

    json_auto_t *after = backup_repository_status(call);
    json_object_update(*out, after);
    if (!code && jpath_flag(after, "builtin.alone")) {
        operate_say(&op, "no claim was backed up: " BACKUP_NEEDS_SECOND_HOST);
        return 0;
    }
    if (jpath_number(op.plan, "id") == op.order.id &&
        backup_stage_of(data, operate_data(&op, data)) == BACKUP_REPORTED)
        show_claims(&op, json_object_get(*out, "claims"));
    if (!code && op.attached && op.order.id != plan)
        operate_say(&op, "warning: that backup began before this command, and may lack the latest changes");
    if (!code && *jpath_text(*out, "made")) {
        operate_say(&op, TEXTF("stored backup %s in %s", jpath_text(*out, "made"),
                               backup_repository_place((char[ERR_TEXT_BYTES]){0}, *out)));
    } else if (!code && (after || call->cfg.executor.backup_repository[0] || creates)) {
        err_set(err, KPEER_ESTATE, "the master's agent has no backup.repository, so no volume was backed up");
        return err_hint(err, "`sudo kpeer config set backup.repository=LOCATION`");
    }
    return code;
}

int backup_repository_check(struct call *call, struct err *err)
{
    cleanup_operating struct operating op = {call, {.kind = OPERATION_CHECK_BACKUPS}, .only_detaches = true};

    if (backup_repository_rescue(call, err) || operate_run(&op, err))
        return err->code;
    operate_say(&op, "the repository is intact: all of its data was read");
    return writer_is_data(&call->out)
               ? writer_value_new(&call->out,
                                  json_pack("{s:o?}", "repository", backup_repository_status(call)), err)
               : 0;
}

int backup_repository_adopt(struct call *call, struct err *err)
{
    json_auto_t *answer = NULL;

    if (operate_need_root(call, err) ||
        backup_repository_ask(call, json_pack("{s:s}", "query", "adopt"), &answer, err))
        return err->code;
    if (writer_is_data(&call->out))
        return writer_value(&call->out, answer, err);
    if (jpath_number(answer, "adopted"))
        fprintf(call->out.to,
                "adopted %lld backups: from the next backup on, they expire like this cluster's own\n",
                jpath_number(answer, "adopted"));
    else
        fputs("there is nothing to adopt: no other cluster in the repository is this one's original\n",
              call->out.to);
    return 0;
}
