#include "peer/command/backup/volumes_move.h"

#include <sodium.h>

#include "peer/base/text.h"
#include "peer/command/backup/volumes_list.h"
#include "peer/command/base/operate.h"
#include "protocol/base/hint.h"
#include "protocol/wire/field.h"
#include "protocol/wire/migration.h"

struct migration volumes_planned(const struct operating *op)
{
    static uint8_t data[STEP_BLOB_MAX];
    struct migration m;

    (void)schema_decode(&migration_schema, data, operate_data(op, data), &m, NULL);
    return m;
}

/* A request with a source is from `leave`, for which any move away from that host will do. */
static bool is_same_move(const struct operating *op)
{
    const struct migration running = volumes_planned(op), *wanted = op->ctx;

    return wanted->source[0]
               ? strcmp(running.source, wanted->source) == 0
               : strcmp(running.claim, wanted->claim) == 0 && strcmp(running.target, wanted->target) == 0;
}

static int confirm_move(struct operating *op, struct err *err)
{
    if (!(op->order.options & OPTION_DRY_RUN) || command_flag(op->call, "dry-run"))
        operate_show_notes(op);
    return op->order.options & OPTION_ASK && volumes_planned(op).volume_count
               ? command_confirm(op->call, "Move the data?", "nothing was changed", "add --yes", err)
               : 0;
}

/* Replaces *m with the move as planned. *rejected: it failed its checks. */
static int run_move(struct call *call, struct migration *m, uint32_t options, bool *rejected, struct err *err)
{
    uint8_t data[MIGRATION_BYTES];
    cleanup_operating struct operating op = {call,
                                             {.kind = OPERATION_MOVE, .options = options, .data = data},
                                             .review = confirm_move,
                                             .is_same = is_same_move,
                                             .only_detaches = true,
                                             .ctx = m};

    m->id = randombytes_random();
    op.order.data_bytes = schema_encode_into(&migration_schema, m, data, sizeof data);
    int code = operate_run(&op, err);
    *rejected = code && code != KPEER_ECANCELED && jpath_number(op.plan, "id") == op.order.id &&
                json_is_false(json_object_get(op.plan, "checked"));
    if (code)
        return code;
    *m = volumes_planned(&op);
    if (!m->volume_count || !(options & OPTION_DRY_RUN))
        operate_say(&op, TEXTF("claim %s is %s on %s%s", m->claim, m->volume_count ? "now" : "already",
                               m->target, m->pods_unready ? ", but its pods are not ready yet" : ""));
    return 0;
}

int volumes_move_claim(struct call *call, const char *claim, const char *target, struct err *err)
{
    struct migration m = {0};
    bool dry_run = command_flag(call, "dry-run"), rejected;
    uint32_t options = operate_options(call) | (dry_run || command_flag(call, "yes") ? 0U : OPTION_ASK);

    mem_clip_text(m.claim, sizeof m.claim, claim);
    if (mem_copy_text(m.target, sizeof m.target, target) || !field_name(target)) {
        err_set(err, KPEER_EINVAL, "invalid host name \"%.100s\"", target);
        return err_hint(err, "to list the hosts: `sudo kpeer members`");
    }
    if (operate_need_root(call, err) || run_move(call, &m, options, &rejected, err))
        return err->code;
    if (!writer_is_data(&call->out)) {
        if (dry_run && m.volume_count)
            fputs("nothing was changed; repeat it without --dry-run\n", call->out.to);
        return 0;
    }
    json_t *names = json_array();
    for (size_t i = 0; i < m.volume_count; i++)
        json_array_append_new(names, json_sprintf("local-%s", m.volume[i]));
    return writer_value_new(&call->out,
                            json_pack("{s:s,s:s,s:s,s:o,s:I,s:b}", "claim", m.claim, "source", m.source,
                                      "target", m.target, "volumes", names, "used_bytes",
                                      (json_int_t)m.used_bytes, "dry_run", dry_run),
                            err);
}

/* ---- all volumes of a host ---- */

static long long bytes_on(const json_t *volumes, const char *host)
{
    long long bytes = 0;

    json_each (volume, volumes)
        if (jpath_is(volume, "host", host) && !jpath_is(volume, "state", "deleted"))
            bytes += jpath_number(volume, "used_bytes");
    return bytes;
}

/* The host with the least data that is not a key of `tried`, or NULL. */
static json_t *choose_target(const json_t *report, const json_t *tried)
{
    const json_t *volumes = json_object_get(report, "volumes");
    json_t *best = NULL;

    json_each (host, json_object_get(report, "hosts")) {
        const char *name = jpath_text(host, "name");
        if (jpath_is(host, "state", "listed") && !json_object_get(tried, name) &&
            (!best || bytes_on(volumes, name) < bytes_on(volumes, jpath_text(best, "name"))))
            best = host;
    }
    return best;
}

static void update_report(const json_t *report, const struct migration *m)
{
    json_each (volume, json_object_get(report, "volumes"))
        for (size_t k = 0; k < m->volume_count; k++)
            if (jpath_is(volume, "name", TEXTF("local-%s", m->volume[k])))
                json_object_set_new(volume, "host", json_string(m->target));
}

/* Each row of the report's hosts gets the bytes that the dry runs have planned for it. */
static int move_anywhere(struct call *call, const json_t *report, const char *claim, const char *source,
                         uint32_t options, struct err *err)
{
    json_auto_t *tried = json_pack("{s:b}", source, true);
    struct err why = {0};
    char reasons[ERR_TEXT_BYTES] = "";

    for (json_t *host; (host = choose_target(report, tried)) != NULL;) {
        const char *target = jpath_text(host, "name");
        struct migration m = {.used_bytes = (uint64_t)jpath_number(host, "planned"), .source_leaves = true};
        bool rejected;
        mem_clip_text(m.claim, sizeof m.claim, claim);
        mem_clip_text(m.source, sizeof m.source, source);
        mem_clip_text(m.target, sizeof m.target, target);
        int code = run_move(call, &m, options, &rejected, err);
        update_report(report, &m);
        if (options & OPTION_DRY_RUN)
            json_object_set_new(host, "planned", json_integer((json_int_t)m.used_bytes));
        if (!rejected || json_object_set_new(tried, target, json_true()))
            return code;
        why = *err;
        if (!strstr(reasons, why.text))
            text_append(reasons, sizeof reasons, "; ", "%s", why.text);
    }
    err_set(err, KPEER_EREFUSED, "no host can take claim %s: %s", claim,
            why.code ? reasons : "no other host is up");
    return err_hint(err, "%s", why.hint);
}

static int refuse_unbound(const json_t *volume, struct err *err)
{
    if (!*jpath_text(volume, "claim") || jpath_is(volume, "state", "missing") ||
        jpath_is(volume, "state", "deleted"))
        return 0;
    err_set(err, KPEER_EREFUSED, "volume %s has data of claim %s, but is %s, and cannot move",
            jpath_text(volume, "name"), jpath_text(volume, "claim"), jpath_text(volume, "state"));
    if (!*jpath_text(volume, "commands.remove"))
        return err_hint(err,
                        "see why it is needed: `sudo kpeer volumes`; or leave it on this disk: `sudo kpeer "
                        "leave --move-volumes --abandon-volumes`");
    return err_hint(err,
                    "delete it: `sudo kpeer volumes remove %s`; or leave it on this disk: `sudo kpeer leave "
                    "--move-volumes --abandon-volumes`",
                    HINT_WORD(jpath_text(volume, "name")));
}

static int move_each(struct call *call, const char *host, uint32_t options, struct err *err)
{
    json_auto_t *report = NULL;
    int code = volumes_ask(call, false, &report, err);

    json_each_while (volume, json_object_get(report, "volumes"), !code)
        if (jpath_is(volume, "host", host) && jpath_is(volume, "state", "bound"))
            code = move_anywhere(call, report, jpath_text(volume, "claim"), host, options, err);
        else if (jpath_is(volume, "host", host) && !command_flag(call, "abandon-volumes"))
            code = refuse_unbound(volume, err);
    return code;
}

/* All moves are checked before the first one. KPEER_ESTATE: one may be in progress, to attach to. */
int volumes_move_all(struct call *call, const char *host, struct err *err)
{
    int code = move_each(call, host, OPTION_DRY_RUN, err);

    return command_flag(call, "dry-run") || (code && code != KPEER_ESTATE) ? code
                                                                           : move_each(call, host, 0, err);
}
