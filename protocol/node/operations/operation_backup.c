/*
 * A backup to the repository. It makes no temporary change, and a host that fails does not stop the others.
 *
 * The plan's data is text. Its first line is a JSON array that names the hosts with volumes. Each of them
 * adds a line: its name, and its results in JSON or an error. The master replaces all of it with the report,
 * a JSON object, which is empty if backups are off.
 */
#include <stdio.h>

#include "protocol/node/operations/operations_state.h"

#define TIMEOUT_MS 60000

static int keep_answer(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    struct operation_plan *p = c->plan;
    if (reply->code || !reply->blob_bytes || reply->blob_bytes >= sizeof p->data)
        return reply->code ? reply->code : err_set(err, KPEER_EINVAL, "the master's answer is invalid");
    memcpy(p->data, reply->blob, reply->blob_bytes);
    p->data_bytes = reply->blob_bytes;
    p->data[p->data_bytes] = '\0';
    if (!reply->text[0])
        return 0;
    err_set(err, KPEER_EIO, "%s", reply->text);
    return err_hint(err, "to see each claim's last backup: `sudo kpeer volumes`");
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
    return backup_stage_of(c->plan->data, c->plan->data_bytes) == BACKUP_COLLECTING;
}

static bool is_on(const struct step_context *c)
{
    return backup_stage_of(c->plan->data, c->plan->data_bytes) != BACKUP_OFF;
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

static const struct operation_step steps[] = {
    {FOR_CLUSTER, .task = TASK_RESTIC_ON_MASTER},
    {FOR_CLUSTER, TASK_SAVE_BEGIN, .judge = choose_hosts},
    {FOR_ALL, TASK_RESTIC_ON_HOST, .confirms = true, .judge = keep_failure},
    {FOR_ALL, TASK_SAVE_VOLUMES, "backing up the volumes", .optional = true, .judge = keep_results},
    {FOR_CLUSTER, TASK_SAVE_END, "storing the cluster's backup", .tolerant = true, .applies = has_no_report,
     .judge = keep_answer},
    {FOR_CLUSTER, TASK_SAVE_PRUNE, .applies = is_on, .judge = keep_verdict},
};

const struct operation_type operation_backup = {steps, .step_count = COUNT_OF(steps),
                                                .timeout_ms = TIMEOUT_MS, .expires = true};

static const struct operation_step check_steps[] = {
    {FOR_CLUSTER, TASK_RESTIC_ON_MASTER, .doing = "opening the repository"},
    {FOR_CLUSTER, TASK_CHECK_BACKUPS, .confirms = true, .judge = keep_verdict},
};

const struct operation_type operation_check_backups = {check_steps, .step_count = COUNT_OF(check_steps),
                                                       .timeout_ms = TIMEOUT_MS, .expires = true};
