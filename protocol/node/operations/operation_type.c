#include <stdio.h>

#include "protocol/node/operations/operations_state.h"

#define DETAILED_HOSTS 200 /* keeps a plan below OPERATION_PLAN_MAX */

bool operation_never_applies(const struct step_context *c)
{
    (void)c;
    return false;
}

bool operation_is_master(const struct step_context *c)
{
    return c->host->master;
}

bool operation_is_alive(const struct step_context *c)
{
    const struct member *m = node_member(c->n, &c->host->id);
    return m && node_lives(m);
}

int operation_need_host(const struct step_context *c, int code, struct err *err)
{
    static const char skipped[] = "does not respond, and is skipped";

    if (operation_is_alive(c))
        return 0;
    if (c->plan->options & OPTION_SKIP && !c->host->master) {
        c->host->skipped = c->host->absent = true;
        operation_add_notes(c, skipped, strlen(skipped));
        return 0;
    }
    err_set(err, code, "%s does not respond", c->host->name);
    return err_hint(err, "switch it on, or remove it: `sudo kpeer evict HOST`; " OPERATION_REPEAT "%s",
                    c->host->master ? ". A master cannot be skipped" : ". Or add --skip-unreachable");
}

void operation_record_missed(const struct step_context *c, bool absent_have_missed)
{
    struct operation_plan *p = c->plan;

    for (size_t i = 0; p->state == OPERATION_RUNNING && i < p->host_count; i++)
        if (p->host[i].absent && absent_have_missed)
            p->host[i].missed |= 1U << p->kind;
        else if (!p->host[i].absent && !p->code)
            p->host[i].missed &= ~(1U << p->kind);
}

void operation_set_problem(const struct step_context *c, const char *text, const char *hint)
{
    size_t known = 0;
    for (size_t i = 0; i < c->plan->host_count; i++)
        known += c->plan->host[i].problem[0] != '\0';
    mem_clip_words(c->host->problem, sizeof c->host->problem, known < DETAILED_HOSTS ? text : "failed");
    mem_clip_words(c->host->hint, sizeof c->host->hint, known < DETAILED_HOSTS ? hint : "");
}

void operation_add_notes(const struct step_context *c, const char *text, size_t length)
{
    struct operation_plan *p = c->plan;
    for (size_t at = 0, end = 0; at < length && p->notes_bytes + 2 < sizeof p->notes; at = ++end) {
        char line[ERR_TEXT_BYTES];
        while (end < length && text[end] != '\n')
            end++;
        (void)snprintf(line, sizeof line, "%s%s%.*s", c->host->name, c->host->name[0] ? ": " : "",
                       (int)(end - at), text + at);
        if (strstr(p->notes, line)) /* the step was repeated */
            continue;
        mem_append_text(p->notes, sizeof p->notes, "\n", p->notes_bytes > 0);
        mem_clip_text(strchr(p->notes, '\0'), sizeof p->notes - strlen(p->notes), line);
        p->notes_bytes = strlen(p->notes);
    }
}

int operation_keep_result(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    return reply->code
               ? reply->code
               : schema_decode(&task_result_schema, reply->blob, reply->blob_bytes, &c->host->checked, err);
}

int operation_keep_power_check(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    if (!reply->code)
        operation_add_notes(c, reply->text, strlen(reply->text));
    return operation_keep_result(c, reply, err);
}

int operation_keep_notes(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    (void)err;
    operation_add_notes(c, (const char *)reply->blob, reply->blob_bytes);
    return reply->code;
}

int operation_ignore_failure(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    (void)c, (void)reply, (void)err;
    return 0;
}
