#include "peer/command/backup/restoring.h"

#include <sodium.h>

#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/volumes_move.h"
#include "peer/command/base/operate.h"
#include "peer/command/base/progress.h"
#include "protocol/wire/field.h"

void restoring_say(const struct restoring *r, const char *text)
{
    progress_say(&(struct progress){.out = &r->call->out}, TINT_NONE, "%s", text);
}

static bool is_same_claim(const struct operating *op)
{
    const struct migration running = volumes_planned(op), *wanted = op->ctx;

    return strcmp(running.claim, wanted->claim) == 0 &&
           (!wanted->target[0] || strcmp(running.target, wanted->target) == 0) &&
           backup_name_matches(running.from, wanted->from);
}

int restoring_ask(struct call *call, struct err *err)
{
    return command_confirm(call, "Restore the data?", "these claims were not changed", "add --yes", err);
}

static int confirm_restore(struct operating *op, struct err *err)
{
    operate_show_notes(op);
    return op->order.options & OPTION_ASK ? restoring_ask(op->call, err) : 0;
}

static void report_restore(const struct restoring *r, const struct migration *m)
{
    char targets[ERR_TEXT_BYTES] = "", sources[ERR_TEXT_BYTES] = "";
    json_t *hosts = json_array();
    uint64_t bytes = 0;

    for (size_t i = 0; i <= m->more_count; i++) {
        const struct migration_part part = migration_part(m, i);
        bytes += part.used_bytes;
        json_array_append_new(hosts, json_string(part.target));
        text_append(targets, sizeof targets, ", ", "%s", part.target);
        if (part.source[0] && !m->missing && !part.source_down)
            text_append(sources, sizeof sources, ", ", "%s", part.source);
    }
    json_array_append_new(r->done, json_pack("{s:s,s:i,s:s,s:s,s:o,s:I}", "claim", m->claim, "volumes",
                                             (int)m->volume_count, "backup", m->from, "host", m->target,
                                             "hosts", hosts, "bytes", (json_int_t)bytes));
    if (r->options & OPTION_DRY_RUN)
        return;
    restoring_say(r, TEXTF("the data of %zu claim%s is on %s", m->volume_count,
                           m->volume_count == 1 ? "" : "s", targets));
    if (sources[0])
        restoring_say(
            r, TEXTF("any replaced data is kept on %s until you delete it: see sudo kpeer volumes", sources));
}

static int run_operation(const struct restoring *r, struct migration m, struct err *err)
{
    uint8_t data[MIGRATION_BYTES];
    cleanup_operating struct operating op = {
        r->call,
        {.kind = OPERATION_RESTORE_VOLUMES, .options = r->options, .data = data},
        r->confirmed ? NULL : confirm_restore,
        is_same_claim,
        .only_detaches = true,
        .ctx = &m};

    m.id = randombytes_random();
    op.order.data_bytes = schema_encode_into(&migration_schema, &m, data, sizeof data);
    int code = operate_run(&op, err);
    m = volumes_planned(&op);
    if (code && code != KPEER_EREFUSED && !m.copy_count)
        backup_repository_hold(r->call, m.from, true); /* for the next attempt */
    if (code)
        return code;
    report_restore(r, &m);
    for (size_t i = 0; i < m.copy_count; i++)
        json_object_set_new(r->restored, m.copy[i].claim, json_true());
    return 0;
}

int restoring_run(const struct restoring *r, struct migration m, struct err *err)
{
    struct err first = {0};

    if (!m.copy_count && backup_repository_rescue(r->call, err))
        return err->code;
    for (;;) {
        int code = run_operation(r, m, err);
        if (!code || err->reason.kind != REASON_NO_ROOM || m.target[0])
            return code;
        if (!first.code)
            first = *err;
        if (!field_name(err->reason.subject) || m.full_count == MIGRATION_FULL_MAX)
            break;
        restoring_say(r, TEXTF("%s; trying another host", err->text));
        mem_clip_text(m.full[m.full_count++], STEP_NAME_BYTES, err->reason.subject);
    }
    *err = first;
    return err_wrap(err, "no host that can run the pods has room");
}
