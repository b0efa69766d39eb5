#include "peer/report/operation.h"

#include "peer/base/jpath.h"
#include "peer/base/location.h"
#include "peer/base/text.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "protocol/node/operation_plan.h"

static const char *or_null(const char *text)
{
    return text[0] ? text : NULL;
}

static const char *describe_state(const struct operation_plan *p)
{
    static const char *const words[][2] = {{"checking", "checking"},
                                           {"waiting", "waiting"},
                                           {"running", "running"},
                                           {"running", "undoing"},
                                           {"finished", "failed"}};
    return words[p->state][p->code != 0];
}

static json_t *list_missed(const struct operation_plan *p)
{
    json_t *list = json_array();
    for (size_t i = 0; i < p->host_count; i++)
        for (enum operation_kind kind = OPERATION_NONE; kind < OPERATION_KIND_COUNT; kind++)
            if (p->host[i].missed & 1U << kind)
                json_array_append_new(
                    list, json_pack("{s:s, s:s}", "host", p->host[i].name, "name", operation_name(kind)));
    return list;
}

json_t *report_operation(const struct node *node)
{
    const char *doing, *host;
    const struct operation_plan *p = node_operation(node, &doing, &host);
    if (!p)
        return json_null();
    char result[ERR_TEXT_BYTES];
    node_operation_result(p, result);
    return json_pack("{s:s, s:s, s:s?, s:s?, s:b, s:s?, s:s?, s:s?, s:s?, s:s?, s:o}", "name",
                     operation_name(p->kind), "state", describe_state(p), "step", doing, "host", host,
                     "changed", p->changed, "code", p->code ? err_word(p->code) : NULL, "error",
                     or_null(location_hide(TEXTF("%s", p->error))), "hint", or_null(p->hint), "cleanup_error",
                     p->stuck ? p->cleanup_error : NULL, "result", or_null(result), "missed", list_missed(p));
}

static json_t *report_host(const struct node *node, const struct operation_host *h)
{
    char id[PEER_ID_TEXT];
    peer_id_text(&h->id, id);
    return json_pack("{s:s, s:s, s:s, s:b, s:b, s:b, s:b, s:s, s:s, s:s}", "name", h->name, "id", id, "role",
                     h->master ? "master" : "worker", "self", peer_id_equal(&h->id, node_id(node)), "skipped",
                     h->skipped, "finished", h->finished, "needed", h->checked.needs_reboot, "version",
                     h->version, "problem", h->problem, "hint", h->hint);
}

static bool has_changes(const struct operation_plan *p)
{
    for (size_t i = 0; i < p->host_count; i++)
        if (p->host[i].changes)
            return true;
    return p->cluster.changes != 0;
}

json_t *report_plan(const struct node *node, uint64_t now_ms)
{
    const char *doing, *host;
    const struct operation_plan *p = node_operation(node, &doing, &host);
    cleanup_free char *data = p ? malloc(2 * p->data_bytes + 1) : NULL;
    if (!data)
        return p ? NULL : json_object();
    json_t *plan = report_operation(node), *hosts = json_array();
    mem_hex(data, p->data, p->data_bytes);
    for (size_t i = 0; i < p->host_count; i++)
        json_array_append_new(hosts, report_host(node, &p->host[i]));
    json_object_update_new(plan,
                           json_pack("{s:I, s:I, s:s, s:b, s:b, s:b, s:s, s:s, s:o}", "id", (json_int_t)p->id,
                                     "options", (json_int_t)p->options, "wanted", p->wanted, "checked",
                                     p->checked, "over", p->state == OPERATION_ENDED || p->stuck, "stalled",
                                     node_operation_idle_ms(node, now_ms) > operation_idle_limit_ms(p),
                                     "notes", p->notes, "data", data, "hosts", hosts));
    json_object_update_new(plan,
                           json_pack("{s:i, s:s}", "reason", p->reason.kind, "subject", p->reason.subject));
    json_object_set_new(plan, "has_changes", json_boolean(has_changes(p)));
    return plan;
}

static void list_missed_operations(const struct node *node, const json_t *missed, struct conditions *list)
{
    json_each (each, missed) {
        const char *name = jpath_text(each, "name");
        const char *argument = jpath_is(each, "name", "reboot")    ? "--needed"
                               : jpath_is(each, "name", "upgrade") ? node_master_version(node)
                                                                   : "";
        conditions_add(list, probe_condition(PROBE_OPERATION_MISSED),
                       TEXTF("when it is back: `sudo kpeer %s%s%s`", HINT_WORD(name), *argument ? " " : "",
                             HINT_SYNTAX(*argument ? HINT_WORD(argument) : "")),
                       "%s has missed kpeer %s", jpath_text(each, "host"), name);
    }
}

void report_operation_conditions(const struct node *node, struct conditions *list)
{
    json_auto_t *op = report_operation(node);
    const char *name = jpath_text(op, "name"), *host = jpath_text(op, "host"), *step = jpath_text(op, "step");
    const char *result = jpath_text(op, "result");

    if (*jpath_text(op, "cleanup_error"))
        conditions_add(list, probe_condition(PROBE_OPERATION_CLEANUP),
                       "fix that, or skip the cleanup: `sudo kpeer cancel --force`",
                       "%s%skpeer %s retries its cleanup: %s", result, *result ? ", but " : "", name,
                       jpath_text(op, "cleanup_error"));
    else if (jpath_is(op, "state", "failed") && jpath_flag(op, "changed") &&
             !jpath_is(op, "code", err_word(KPEER_ECANCELED)))
        conditions_add(list, probe_condition(PROBE_OPERATION_FAILED), jpath_text(op, "hint"),
                       "the last kpeer %s failed: %s", name, jpath_text(op, "error"));
    else if (*name && !jpath_is(op, "state", "failed") && !jpath_is(op, "state", "finished"))
        conditions_add(list, probe_condition(PROBE_OPERATION_RUNNING),
                       "to follow it, repeat that command; to stop it: `sudo kpeer cancel`",
                       "kpeer %s is in progress: %s%s%s", name, host, *host ? ": " : "",
                       *step ? step : jpath_text(op, "state"));
    list_missed_operations(node, json_object_get(op, "missed"), list);
}
