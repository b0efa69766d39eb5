#include "peer/report/conditions.h"

#include <string.h>
#include <time.h>

#include "peer/base/jpath.h"
#include "peer/report/report.h"

enum { US_PER_S = 1000000, TIME_BYTES = 32 };

static json_t *report_condition(const struct condition *c, const struct member_view *host)
{
    int64_t now_s = time(NULL);
    int64_t since_s = c->since_s < (uint64_t)now_s ? (int64_t)c->since_s : now_s;
    char since[TIME_BYTES];

    report_time(since_s * US_PER_S, since);
    return json_pack("{s:o, s:o, s:o, s:s, s:s, s:o, s:o, s:s, s:I, s:s*, s:b}", "name", report_text(c->name),
                     "host", c->of_cluster ? json_null() : report_text(host->name), "address",
                     c->of_cluster ? json_null() : report_text(host->address), "severity",
                     severity_word(c->severity), "source", condition_source_word(c->source), "cause",
                     report_text(c->cause), "next", report_text(c->next), "since", since, "age_s",
                     (json_int_t)(now_s - since_s), "reason", err_reason_word(c->reason), "primary",
                     c->is_primary);
}

json_t *report_conditions(const struct node *node, const struct conditions *own, uint64_t now_ms)
{
    json_auto_t *all = json_array();
    json_t *sorted = json_array();
    struct conditions theirs;
    struct member_view m;

    for (size_t i = 0; i < node_member_count(node); i++) {
        node_member_view(node, i, now_ms, &m);
        const struct conditions *list = node_member_conditions(node, &m, own, (uint64_t)time(NULL), &theirs);
        for (size_t k = 0; k < list->count; k++)
            json_array_append_new(all, report_condition(&list->item[k], &m));
    }
    for (int severity = SEVERITY_ERROR; severity >= SEVERITY_INFO; severity--)
        json_each (item, all)
            if (jpath_is(item, "severity", severity_word((enum severity)severity)))
                json_array_append(sorted, item);
    return sorted;
}

bool report_has_error(const json_t *conditions, const char *host)
{
    json_each (c, conditions)
        if (jpath_is(c, "severity", "error") && jpath_is(c, "host", host))
            return true;
    return false;
}

bool report_is_working(const json_t *status)
{
    return jpath_flag(status, "healthy") || jpath_flag(status, "working");
}

void report_put_conditions(json_t *status, json_t *conditions)
{
    json_t *preflight = json_array();
    json_t *disks = json_array();
    json_t *warning = NULL;

    json_each (c, conditions) {
        const char *name = jpath_text(c, "name");
        const char *cause = jpath_text(c, "cause");
        bool is_own = jpath_is(c, "host", jpath_text(status, "name")) && !jpath_is(c, "severity", "error");

        if (strcmp(name, "volume-disk") == 0)
            json_array_append_new(disks,
                                  json_pack("{s:s, s:s}", "host", jpath_text(c, "host"), "text", cause));
        else if (is_own && jpath_is(c, "source", "preflight"))
            json_array_append_new(preflight, json_pack("{s:s, s:s, s:s, s:s}", "check", name, "level", "warn",
                                                       "detail", cause, "next", jpath_text(c, "next")));
        else if (is_own && jpath_is(c, "source", "health") && !warning)
            warning =
                json_pack("{s:s, s:s, s:s}", "check", name, "text", cause, "next", jpath_text(c, "next"));
    }
    json_object_set(status, "working", json_object_get(status, "healthy"));
    if (report_has_error(conditions, jpath_text(status, "name")))
        json_object_set_new(status, "healthy", json_false());
    json_object_update_new(status,
                           json_pack("{s:O, s:o?, s:o, s:o}", "conditions", conditions, "warning", warning,
                                     "preflight_warnings", preflight, "filling_disks", disks));
}
