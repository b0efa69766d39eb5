/* Collects the actions that the finders propose, and decides whether each may run. */
#include "peer/base/diff.h"
#include "peer/base/jpath.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/repair/repair.h"

/* The word "all" is meant for preflight, and would turn the whole repair off. */
bool repair_ignores(const struct repair *r, enum probe_id check)
{
    return health_ignores_by_name(r->ctx, check);
}

void repair_propose(struct repair *r, enum repair_kind kind, const char *subject, const char *evidence)
{
    repair_propose_change(r, kind, subject, evidence, NULL, NULL);
}

/* A damaged file's name and lines may not be UTF-8. */
void repair_propose_change(struct repair *r, enum repair_kind kind, const char *subject, const char *evidence,
                           const char *from, const char *to)
{
    char diff[REPAIR_DIFF_BYTES] = "";

    if (from && to)
        diff_lines(from, to, diff, sizeof diff);
    if (!r->proposed)
        r->proposed = json_array();
    json_array_append_new(
        r->proposed, json_pack("{s:i, s:o, s:o, s:o}", "kind", kind, "subject", json_string_nocheck(subject),
                               "evidence", json_string_nocheck(evidence), "diff", json_string_nocheck(diff)));
}

bool repair_has_found(const struct repair *r)
{
    return r->proposed || r->report[0];
}

static struct repair_action make_action(const struct repair *r, const json_t *proposal)
{
    bool is_of_cluster = r->step->task == TASK_REPAIR_CHECK_CLUSTER || r->step->task == TASK_REPAIR_CLUSTER;
    struct repair_action action = repair_action_make(
        (enum repair_kind)jpath_number(proposal, "kind"), is_of_cluster ? "" : r->step->node_name,
        jpath_text(proposal, "subject"), jpath_text(proposal, "evidence"));

    mem_clip_text(action.diff, sizeof action.diff, jpath_text(proposal, "diff"));
    action.diff_bytes = strlen(action.diff);
    return action;
}

static void report_action(struct repair *r, const struct repair_action *action)
{
    char line[ERR_TEXT_BYTES];

    if (!repair_actions_have(&r->actions, action) && !repair_actions_have(&r->order.actions, action))
        repair_note(r, "%s", repair_action_line(action, line));
    repair_actions_add(&r->actions, action);
}

void repair_add_to_plan(struct repair *r)
{
    json_auto_t *proposed = r->proposed;

    r->proposed = NULL;
    json_each (item, proposed) {
        const struct repair_action action = make_action(r, item);
        report_action(r, &action);
    }
}

json_t *repair_confirm(struct repair *r)
{
    json_auto_t *proposed = r->proposed;
    json_t *confirmed = json_object();

    r->proposed = NULL;
    json_each (each, proposed) {
        const struct repair_action action = make_action(r, each);

        if (!repair_order_allows(&r->order, &action)) {
            repair_action_remedy(&action, r->unconfirmed);
            continue;
        }
        report_action(r, &action);
        json_object_set_nocheck(confirmed, jpath_text(each, "subject"), json_object_get(each, "kind"));
    }
    return confirmed;
}

bool repair_confirm_any(struct repair *r)
{
    json_auto_t *confirmed = repair_confirm(r);

    return json_object_size(confirmed) > 0;
}
