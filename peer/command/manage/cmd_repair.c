/* kpeer repair. */
#include "peer/base/text.h"
#include "peer/command/base/operate.h"
#include "protocol/wire/repair.h"

struct repairing {
    struct repair_order order; /* as the user asked, and later as in the plan */
    size_t shown_bytes;        /* of the notes */
    size_t shown_actions;
};

static void read_order(const struct operating *op, struct repair_order *order)
{
    uint8_t data[STEP_BLOB_MAX];

    (void)schema_decode(&repair_order_schema, data, operate_data(op, data), order, NULL);
}

static bool is_same_host(const struct operating *op)
{
    const struct repairing *r = op->ctx;
    const json_t *hosts = json_object_get(op->plan, "hosts");
    const char *wanted = r->order.host;
    struct repair_order running;

    read_order(op, &running);
    json_each_while (host, hosts, !*wanted)
        if (jpath_flag(host, "self"))
            wanted = jpath_text(host, "name");
    return strcmp(running.host, wanted) == 0;
}

static const char *name_action(const struct repair_action *action, char out[static PATH_MAX + 1])
{
    return text_print(out, "%s%s%s", action->host, action->host[0] ? ": " : "",
                      repair_action_line(action, (char[ERR_TEXT_BYTES]){0}));
}

/* The notes repeat each action: they are the field "message" of the JSON output. */
static bool is_action(const struct repair_actions *actions, const char *note)
{
    for (size_t i = 0; i < actions->count; i++)
        if (text_after(name_action(&actions->item[i], (char[PATH_MAX + 1]){0}), note))
            return true;
    return false;
}

static void show_action(const struct operating *op, const struct repair_action *action)
{
    const char *undo = repair_type_of(action->kind)->undo;
    char line[PATH_MAX + 1];

    operate_say(op, name_action(action, line));
    for (struct text_lines l = {.rest = TEXTF("%.*s", (int)action->diff_bytes, action->diff)};
         text_next_line(&l);) {
        text_escape(line, sizeof line, l.line, strlen(l.line));
        operate_say(op, TEXTF("    %s", line));
    }
    if (undo && repair_needs_consent(action->kind))
        operate_say(op, TEXTF("    Undo: %s", undo));
}

static void show_new_notes(const struct operating *op)
{
    struct repairing *r = op->ctx;
    const char *notes = jpath_text(op->plan, "notes");

    read_order(op, &r->order);
    if (r->shown_bytes && strlen(notes) > r->shown_bytes)
        operate_say(op, "during the repair:");
    for (struct text_lines l = {.rest = notes + strnlen(notes, r->shown_bytes)}; text_next_line(&l);)
        if (l.line[0] && !is_action(&r->order.actions, l.line))
            operate_say(op, l.line);
    r->shown_bytes = strlen(notes);
    while (r->shown_actions < r->order.actions.count)
        show_action(op, &r->order.actions.item[r->shown_actions++]);
}

static json_t *list_actions(const struct repair_actions *actions)
{
    json_t *list = json_array();

    for (const struct repair_action *a = actions->item; a < actions->item + actions->count; a++) {
        const struct repair_type *type = repair_type_of(a->kind);
        json_array_append_new(list, json_pack("{s:s?, s:s, s:s, s:s, s:s, s:s?, s:s?, s:o?}", "host",
                                              a->host[0] ? a->host : NULL, "kind", type->name, "subject",
                                              a->subject, "evidence", a->evidence, "remedy",
                                              repair_action_remedy(a, (char[ERR_TEXT_BYTES]){0}), "loss",
                                              type->loss, "undo", type->undo, "diff",
                                              a->diff_bytes ? json_stringn(a->diff, a->diff_bytes) : NULL));
    }
    return list;
}

static int confirm_repair(struct operating *op, struct err *err)
{
    const struct repairing *r = op->ctx;

    show_new_notes(op);
    if (!r->order.needed || !(op->order.options & OPTION_ASK))
        return 0;
    return command_confirm(op->call, "Make these repairs?", "nothing was changed", "add --yes", err);
}

int cmd_repair(struct call *call, struct err *err)
{
    bool dry_run = command_flag(call, "dry-run");
    struct repairing r = {0};
    uint8_t data[PLANES_BYTES];
    cleanup_operating struct operating op = {
        call,
        {.kind = OPERATION_REPAIR, .options = operate_options(call), .data = data},
        confirm_repair,
        is_same_host,
        .only_detaches = !dry_run,
        .ctx = &r};

    mem_clip_text(r.order.host, sizeof r.order.host, call->arg_count ? call->args[0] : "");
    op.order.data_bytes = schema_encode_into(&repair_order_schema, &r.order, data, sizeof data);
    op.order.options |= dry_run || command_flag(call, "yes") ? 0U : OPTION_ASK;
    int rc = operate_need_root(call, err) ? err->code : operate_run(&op, err);
    if (rc == 0 || r.shown_bytes)
        show_new_notes(&op);
    if (rc)
        return rc;
    if (!r.order.host[0])
        return err_set(err, KPEER_EVERSION,
                       "cannot read the result: the master has another version of kpeer");
    if (writer_is_data(&call->out))
        return writer_value_new(
            &call->out,
            json_pack("{s:s, s:b, s:b, s:s?, s:s, s:o}", "host", r.order.host, "needed", r.order.needed,
                      "dry_run", dry_run, "backup",
                      r.order.remedy == ETCD_RESTORE ? r.order.verdict[r.order.source].backup : NULL,
                      "message", jpath_text(op.plan, "notes"), "actions", list_actions(&r.order.actions)),
            err);
    operate_say(&op, !r.order.needed ? TEXTF("%s is healthy: nothing to repair", r.order.host)
                     : dry_run       ? "nothing was changed; repeat it without --dry-run"
                                     : TEXTF("%s is repaired", r.order.host));
    if (r.order.remedy == ETCD_RESTORE && !dry_run)
        operate_say(
            &op, "apply newer objects again; a newer claim then gets its data back (`sudo kpeer volumes`)");
    return 0;
}
