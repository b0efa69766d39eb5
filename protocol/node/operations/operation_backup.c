/*
 * A backup to the repository. It makes no temporary change, and a host that fails does not stop the others.
 *
 * The plan's data is text. Its first line is a JSON array that names the hosts with volumes. Each of them
 * adds a line: its name, and its results in JSON or an error. The master replaces all of it with the report,
 * a JSON object, which is empty if backups are off.
 *
 * The steps run in up to three passes (enum backup_pass):
 *
 *   1. Back up to backup.repository. If the master answers USE_BUILTIN instead, the next two follow.
 *   2. Gather: the hosts send the master what its built-in repository lacks, and report their free space.
 *   3. Back up to the built-in repository, and update its copies.
 *
 * A rescue only gathers. It prepares a new master for a restore.
 */
#include <stdio.h>

#include "protocol/node/operations/operations_state.h"

#define TIMEOUT_MS  60000
#define USE_BUILTIN "[]"

static enum backup_pass pass_of(const struct step_context *c)
{
    return backup_pass_of(c->plan->options);
}

static bool writes_backup(const struct step_context *c)
{
    return pass_of(c) == PASS_CONFIGURED || pass_of(c) == PASS_BUILTIN;
}

static int keep_answer(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    struct operation_plan *p = c->plan;
    if (reply->code || !reply->blob_bytes || reply->blob_bytes >= sizeof p->data)
        return reply->code ? reply->code : err_set(err, KPEER_EINVAL, "the master's answer is invalid");
    memcpy(p->data, reply->blob, reply->blob_bytes);
    p->data_bytes = reply->blob_bytes;
    p->data[p->data_bytes] = '\0';
    if (strcmp((const char *)p->data, USE_BUILTIN) == 0)
        p->options |= OPTION_GATHER;
    if (!reply->text[0])
        return 0;
    err_set(err, KPEER_EIO, "%s", reply->text);
    return err_hint(err, "%s",
                    reply->hint[0] ? reply->hint : "to see each claim's last backup: `sudo kpeer volumes`");
}

/* Ends the host's part, so that a new driver does not repeat it. */
static int keep_results(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    struct operation_plan *p = c->plan;
    const char *text = reply->code || !reply->blob ? reply->text : (const char *)reply->blob;
    size_t length = text == reply->text ? strlen(text) : reply->blob_bytes,
           room = sizeof p->data - p->data_bytes;
    (void)err;
    c->host->skipped = true;
    c->host->finished = !reply->code;
    if (reply->code)
        operation_say(c->n, c->host, text);
    if (length + sizeof c->host->name + 2 < room && !memchr(text, '\n', length))
        p->data_bytes += (size_t)snprintf((char *)p->data + p->data_bytes, room, "\n%s %.*s", c->host->name,
                                          (int)length, text);
    return 0;
}

static int keep_failure(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    return reply->code ? keep_results(c, reply, err) : 0;
}

static int choose_hosts(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    if (keep_answer(c, reply, err))
        return err->code;
    for (size_t i = 0; i < c->plan->host_count; i++) {
        const struct step_context host = {c->n, c->plan, &c->plan->host[i]};
        host.host->skipped = !strstr((const char *)c->plan->data, TEXTF("\"%s\"", host.host->name));
        struct rpc_reply failure = rpc_done(KPEER_ESTATE, "it is down", "");
        if (!host.host->skipped && !operation_is_alive(&host))
            keep_results(&host, &failure, err);
    }
    return 0;
}

static bool has_no_report(const struct step_context *c)
{
    return writes_backup(c) && backup_stage_of(c->plan->data, c->plan->data_bytes) == BACKUP_COLLECTING;
}

static bool is_on(const struct step_context *c)
{
    return writes_backup(c) && backup_stage_of(c->plan->data, c->plan->data_bytes) != BACKUP_OFF;
}

/* The notes take the result of the verification to every member. */
static int keep_verdict(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    c->plan->notes[c->plan->notes_bytes = 0] = '\0';
    operation_add_notes(c, (const char *)reply->blob, reply->blob_bytes);
    if (reply->code || !reply->text[0])
        return reply->code;
    err_set(err, KPEER_EIO, "the repository is damaged: %s", reply->text);
    err_reason(err, REASON_DAMAGED, "");
    return err_hint(err, REPOSITORY_DAMAGE_HINT);
}

/* ---- the built-in repository ---- */

static bool has_copies(const struct step_context *c)
{
    return pass_of(c) != PASS_CONFIGURED;
}

/* For `next`: the step runs once, on every host that is up. */
static bool include_living(const struct step_context *c)
{
    for (size_t i = 0; c->plan->round == 0 && i < c->plan->host_count; i++) {
        const struct step_context host = {c->n, c->plan, &c->plan->host[i]};
        host.host->skipped = !operation_is_alive(&host);
    }
    return c->plan->round == 0;
}

static int keep_final_report(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    if (reply->code || pass_of(c) != PASS_BUILTIN)
        return reply->code;
    c->plan->options |= OPTION_COPIED;
    return keep_answer(c, reply, err);
}

/* For `next`: after the gathering, the table starts again. */
static bool restart_for_builtin(const struct step_context *c)
{
    if (pass_of(c) != PASS_GATHER)
        return false;
    c->plan->options |= OPTION_BUILTIN;
    c->plan->step = 0;
    c->plan->round = 0;
    return true;
}

/* Backups are off, or backup.repository has them all. */
static bool needs_no_copies(const struct step_context *c)
{
    return pass_of(c) == PASS_CONFIGURED && !c->plan->code;
}

static const struct operation_step steps[] = {
    {FOR_CLUSTER, .task = TASK_RESTIC_ON_MASTER, .applies = writes_backup},
    {FOR_CLUSTER, TASK_SAVE_BEGIN, .applies = writes_backup, .judge = choose_hosts},
    {FOR_ALL, TASK_RESTIC_ON_HOST, .confirms = true, .applies = writes_backup, .judge = keep_failure},
    {FOR_ALL, TASK_SAVE_VOLUMES, "backing up the volumes", .optional = true, .applies = writes_backup,
     .judge = keep_results},
    {FOR_CLUSTER, TASK_SAVE_END, "storing the backup", .tolerant = true, .applies = has_no_report,
     .judge = keep_answer},
    {FOR_CLUSTER, TASK_SAVE_PRUNE, .applies = is_on, .judge = keep_verdict},
    {FOR_CLUSTER, TASK_COPIES_BEGIN, .applies = has_copies},
    {FOR_ALL, TASK_COPIES_SYNC, .optional = true, .applies = has_copies, .next = include_living,
     .judge = keep_results},
    {FOR_CLUSTER, TASK_COPIES_END, .applies = has_copies, .judge = keep_final_report},
    {FOR_CLUSTER, TASK_NONE, .next = restart_for_builtin},
    {FOR_ALL, TASK_COPIES_RETIRE, .optional = true, .applies = needs_no_copies, .next = include_living,
     .judge = operation_ignore_failure},
};

const struct operation_type operation_backup = {
    steps, .step_count = COUNT_OF(steps), .timeout_ms = TIMEOUT_MS, .expires = true, .spares_masters = true};

static const struct operation_step check_steps[] = {
    {FOR_CLUSTER, TASK_RESTIC_ON_MASTER, .doing = "opening the repository"},
    {FOR_CLUSTER, TASK_CHECK_BACKUPS, .confirms = true, .judge = keep_verdict},
};

const struct operation_type operation_check_backups = {check_steps, .step_count = COUNT_OF(check_steps),
                                                       .timeout_ms = TIMEOUT_MS, .expires = true,
                                                       .spares_masters = true};
