#include "peer/report/conditions.h"

#include <string.h>
#include <time.h>

#include "peer/base/text.h"
#include "peer/report/report.h"
#include "peer/report/writer.h"

enum { MS_PER_S = 1000, US_PER_S = 1000000, TIME_BYTES = 32 };

static json_t *report_condition(const struct condition *c, const struct member_view *host)
{
    int64_t now_s = time(NULL);
    int64_t since_s = c->since_s < (uint64_t)now_s ? (int64_t)c->since_s : now_s;
    char since[TIME_BYTES];

    report_time(since_s * US_PER_S, since);
    return json_pack("{s:o, s:o, s:o, s:s, s:s, s:o, s:o, s:s, s:I}", "name", report_text(c->name), "host",
                     c->of_cluster ? json_null() : report_text(host->name), "address",
                     c->of_cluster ? json_null() : report_text(host->address), "severity",
                     severity_word(c->severity), "source", condition_source_word(c->source), "cause",
                     report_text(c->cause), "next", report_text(c->next), "since", since, "age_s",
                     (json_int_t)(now_s - since_s));
}

static bool is_of_cluster(const struct conditions *list, const char *start)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->item[i].of_cluster && text_after(list->item[i].cause, start))
            return true;
    return false;
}

static bool has_name(const struct conditions *list, const char *name)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->item[i].name, name) == 0)
            return true;
    return false;
}

/* A member with an older kpeer sends no list, only its first error and the state of its disk. */
static void list_older_member(const struct member_view *m, const struct conditions *own,
                              struct conditions *out)
{
    if (m->fault.check[0] && m->phase == PHASE_FAILED)
        conditions_add(out, HOST_CONDITION(m->fault.check, CONDITION_HEALTH, SEVERITY_ERROR), m->fault.next,
                       "%s", m->fault.cause[0] ? m->fault.cause : m->fault.text);
    else if (m->note[0] && !is_of_cluster(own, m->note))
        conditions_add(out, HOST_CONDITION("unhealthy", CONDITION_AGENT, SEVERITY_ERROR), "`sudo kpeer why`",
                       "%s", m->note);
    disk_list_warning(out, m->disk_warning);
}

static void list_member(const struct node *node, const struct member_view *m, const struct conditions *own,
                        struct conditions *out)
{
    bool is_lost = m->state == STATE_FAILED;
    bool is_master = node_acting(node) && peer_id_equal(&node_acting(node)->id, &m->id);

    out->count = 0;
    if (is_master && (is_lost || m->state == STATE_LEFT) && !has_name(own, "masters-down"))
        conditions_add(out, CLUSTER_CONDITION("masters-down", CONDITION_AGENT, SEVERITY_ERROR),
                       is_lost ? "switch it on; if it is permanently lost, on a worker: `sudo kpeer restore`"
                               : "`sudo kpeer why`",
                       "the master %s %s", m->name, is_lost ? "is unreachable" : "has left the group");
    else if (is_lost)
        conditions_add(out, HOST_CONDITION("unreachable", CONDITION_AGENT, SEVERITY_ERROR),
                       "on that host, once it is on and connected: `sudo kpeer why`",
                       "off or disconnected, or its agent has exited");
    else if (m->state == STATE_LEFT || node_conditions_of(node, &m->id, out))
        return;
    else
        list_older_member(m, own, out);
    for (size_t i = 0; i < out->count; i++)
        out->item[i].since_s = (uint64_t)time(NULL) - (is_lost ? m->last_heard_ms : m->phase_ms) / MS_PER_S;
}

json_t *report_conditions(const struct node *node, const struct conditions *own, uint64_t now_ms)
{
    json_auto_t *all = json_array();
    json_t *sorted = json_array();
    struct conditions theirs;
    struct member_view m;

    for (size_t i = 0; i < node_member_count(node); i++) {
        node_member_view(node, i, now_ms, &m);
        if (!m.self)
            list_member(node, &m, own, &theirs);
        const struct conditions *list = m.self ? own : &theirs;
        for (size_t k = 0; k < list->count; k++)
            json_array_append_new(all, report_condition(&list->item[k], &m));
    }
    for (int severity = SEVERITY_ERROR; severity >= SEVERITY_INFO; severity--)
        for (size_t i = 0; i < json_array_size(all); i++)
            if (writer_is(json_array_get(all, i), "severity", severity_word((enum severity)severity)))
                json_array_append(sorted, json_array_get(all, i));
    return sorted;
}

void report_put_conditions(json_t *status, json_t *conditions)
{
    json_t *preflight = json_array();
    json_t *disks = json_array();
    json_t *warning = NULL;

    for (size_t i = 0; i < json_array_size(conditions); i++) {
        const json_t *c = json_array_get(conditions, i);
        const char *name = writer_text(c, "name");
        const char *cause = writer_text(c, "cause");
        bool is_own = writer_is(c, "host", writer_text(status, "name")) && !writer_is(c, "severity", "error");

        if (strcmp(name, "volume-disk") == 0)
            json_array_append_new(disks,
                                  json_pack("{s:s, s:s}", "host", writer_text(c, "host"), "text", cause));
        else if (is_own && writer_is(c, "source", "preflight"))
            json_array_append_new(preflight, json_pack("{s:s, s:s, s:s, s:s}", "check", name, "level", "warn",
                                                       "detail", cause, "next", writer_text(c, "next")));
        else if (is_own && writer_is(c, "source", "health") && !warning)
            warning =
                json_pack("{s:s, s:s, s:s}", "check", name, "text", cause, "next", writer_text(c, "next"));
    }
    json_object_update_new(status,
                           json_pack("{s:O, s:o?, s:o, s:o}", "conditions", conditions, "warning", warning,
                                     "preflight_warnings", preflight, "filling_disks", disks));
}
