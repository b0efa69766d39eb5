#include "peer/command/volumes_restore.h"

#include <sodium.h>

#include "peer/base/text.h"
#include "peer/command/backup_repository.h"
#include "peer/command/operate.h"
#include "peer/command/progress.h"
#include "peer/command/volumes_list.h"
#include "peer/command/volumes_move.h"
#include "protocol/wire/field.h"

#define ANSWER_MS 10000
#define HOSTS_MS  1800000
#define POLL_MS   2000

struct restoring {
    struct call *call;
    struct migration request;
    uint32_t options;
    bool awaits_hosts;
    json_t *done; /* for -o json; may be NULL */
};

static void say_line(const struct restoring *r, const char *text)
{
    progress_say(&(struct progress){.out = &r->call->out}, TINT_NONE, "%s", text);
}

static bool is_same_claim(const struct operating *op)
{
    const struct migration running = volumes_planned(op), *wanted = op->ctx;

    return strcmp(running.claim, wanted->claim) == 0 &&
           (!wanted->target[0] || strcmp(running.target, wanted->target) == 0) &&
           (strcmp(wanted->from, "latest") == 0 || text_after(running.from, wanted->from));
}

static int confirm_restore(struct operating *op, struct err *err)
{
    operate_show_notes(op);
    return op->order.options & OPTION_ASK ? command_confirm(op->call, "Restore the data?",
                                                            "these claims were not changed", "add --yes", err)
                                          : 0;
}

static int run_restore(const struct restoring *r, struct migration m, struct err *err)
{
    uint8_t data[MIGRATION_BYTES];
    cleanup_operating struct operating op = {
        r->call,
        {.kind = OPERATION_RESTORE_VOLUMES, .options = r->options, .data = data},
        confirm_restore,
        is_same_claim,
        .only_detaches = true,
        .ctx = &m};

    m.id = randombytes_random();
    op.order.data_bytes = schema_encode_into(&migration_schema, &m, data, sizeof data);
    int code = operate_run(&op, err);
    if (code)
        return code;
    m = volumes_planned(&op);
    json_array_append_new(r->done,
                          json_pack("{s:s,s:i,s:s,s:s,s:I}", "claim", m.claim, "volumes", (int)m.volume_count,
                                    "backup", m.from, "host", m.target, "bytes", (json_int_t)m.used_bytes));
    if (r->options & OPTION_DRY_RUN)
        return 0;
    say_line(r, TEXTF("restored %zu claim%s on %s%s", m.volume_count, m.volume_count == 1 ? "" : "s",
                      m.target, m.pods_unready ? ", but the pods are not ready yet" : ""));
    if (m.source[0] && !m.missing && !m.source_down)
        say_line(r, TEXTF("any replaced data is kept on %s until you delete it: see sudo kpeer volumes",
                          m.source));
    return 0;
}

/* ---- many claims: one operation for those of each host ---- */

static const json_t *find_row(const json_t *report, const char *list, const char *name,
                              const char *unless_state)
{
    const json_t *row;

    for (size_t i = 0; (row = json_array_get(json_object_get(report, list), i)) != NULL; i++)
        if (writer_is(row, "name", name) && !writer_is(row, "state", unless_state))
            break;
    return row;
}

/* Removes the claims that need no restore or cannot get one. A host that is down may still have the data. */
static void drop_settled(const struct restoring *r, json_t *claims, const json_t *volumes)
{
    for (size_t i = json_array_size(claims); i-- > 0;) {
        const json_t *claim = json_array_get(claims, i);
        const char *name = writer_text(claim, "claim"), *host = writer_text(claim, "host");
        bool present = r->request.missing &&
                       find_row(volumes, "volumes", TEXTF("local-%s", writer_text(claim, "id")), "missing");
        if (!present && !json_is_true(json_object_get(claim, "saved")))
            say_line(r, TEXTF("claim %s is not in this backup", name));
        else if (!present && r->request.missing && !r->awaits_hosts &&
                 find_row(volumes, "hosts", host, "listed"))
            say_line(r,
                     TEXTF("%s may still have the data of %s; if it is lost: sudo kpeer volumes restore %s",
                           host, name, name));
        else if (!present)
            continue;
        json_array_remove(claims, i);
    }
}

static bool can_place(const json_t *members, const char *host, long long hosts_before)
{
    const json_t *m;

    for (size_t i = 0; (m = json_array_get(json_object_get(members, "members"), i)) != NULL; i++)
        if (writer_is(m, "state", "alive") && writer_is(m, "phase", "ready") &&
            (writer_is(m, "name", host) || --hosts_before <= 0))
            return true;
    return false;
}

/* Takes the claims of one host out of the answer. The request has no volumes if all are waiting. */
static int take_batch(const struct restoring *r, const json_t *answer, struct migration *m, struct err *err)
{
    json_t *claims = json_object_get(answer, "claims");
    json_auto_t *members = NULL, *volumes = NULL;

    if (command_ask(r->call, "members", NULL, ANSWER_MS, &members, err) ||
        volumes_ask(r->call, false, &volumes, err))
        return err->code;
    drop_settled(r, claims, volumes);
    mem_clip_text(m->from, sizeof m->from, writer_text(answer, "made"));
    for (size_t i = json_array_size(claims); i-- > 0 && m->volume_count < MIGRATION_VOLUMES_MAX;) {
        const json_t *claim = json_array_get(claims, i);
        if (m->source[0] ? !writer_is(claim, "host", m->source)
                         : r->awaits_hosts && !can_place(members, writer_text(claim, "host"),
                                                         writer_number(answer, "hosts")))
            continue;
        mem_clip_text(m->source, sizeof m->source, writer_text(claim, "host"));
        mem_clip_text(m->claim, sizeof m->claim, writer_text(claim, "claim"));
        mem_clip_text(m->volume[m->volume_count++], APPS_VOLUME_BYTES, writer_text(claim, "id"));
        json_array_remove(claims, i);
    }
    return 0;
}

static int restore_many(struct restoring *r, bool or_earlier, struct err *err)
{
    json_auto_t *answer = NULL;
    long long until_ms = 0;
    int code = backup_repository_ask(
        r->call,
        json_pack("{s:s,s:s,s:b}", "query", "claims", "made", r->request.from, "or_earlier", or_earlier),
        &answer, err);
    const json_t *claims = json_object_get(answer, "claims");

    r->request.only = true;
    command_stop_by_signals();
    while (!code && json_array_size(claims)) {
        struct migration m = r->request;
        code = take_batch(r, answer, &m, err);
        if (code || m.volume_count || !json_array_size(claims)) {
            code = code || !m.volume_count ? code : run_restore(r, m, err);
            until_ms = 0;
            continue;
        }
        if (!until_ms) {
            until_ms = progress_now_ms() + HOSTS_MS;
            say_line(r, TEXTF("waiting for %s, or for %lld hosts in all; claims left: %zu",
                              writer_text(json_array_get(claims, 0), "host"), writer_number(answer, "hosts"),
                              json_array_size(claims)));
        }
        command_pause(POLL_MS);
        if (command_stopped() || progress_now_ms() > until_ms)
            code = err_set(err, command_stopped() ? KPEER_ECANCELED : KPEER_ETIMEOUT,
                           "not all hosts have joined");
    }
    return code == KPEER_ENOTFOUND && or_earlier && !answer ? 0 : code;
}

int volumes_restore_missing(struct call *call, const char *made, bool awaits_hosts, struct err *err)
{
    struct restoring r = {call, {.missing = true}, .awaits_hosts = awaits_hosts};

    mem_clip_text(r.request.from, sizeof r.request.from, made);
    if (restore_many(&r, true, err) == 0)
        return 0;
    err_wrap(err, "the cluster is restored, but not all of its volumes");
    return err_hint(
        err, "to restore them on the hosts that are there: `sudo kpeer volumes restore --missing --from %s`",
        made);
}

int volumes_restore(struct call *call, const char *claim, const char *target, struct err *err)
{
    const char *from = command_flag(call, "from");
    bool dry_run = command_flag(call, "dry-run");
    json_auto_t *done = json_array();
    struct restoring r = {call,
                          {.only = command_flag(call, "only"), .missing = command_flag(call, "missing")},
                          operate_options(call) | (dry_run || command_flag(call, "yes") ? 0U : OPTION_ASK),
                          .done = done};

    if (mem_copy_text(r.request.target, sizeof r.request.target, target) ||
        (target[0] && !field_name(target)))
        return err_set(err, KPEER_EINVAL, "invalid host name \"%.100s\"", target);
    mem_clip_text(r.request.from, sizeof r.request.from, from ? from : "latest");
    mem_clip_text(r.request.claim, sizeof r.request.claim, claim ? claim : "");
    if (operate_need_root(call, err) ||
        (claim ? run_restore(&r, r.request, err) : restore_many(&r, false, err)))
        return err->code;
    if (dry_run || !json_array_size(done))
        say_line(&r, json_array_size(done) ? "nothing was changed; repeat it without --dry-run"
                                           : "there is nothing to restore");
    return writer_is_data(&call->out)
               ? writer_value_new(&call->out, json_pack("{s:O,s:b}", "restored", done, "dry_run", dry_run),
                                  err)
               : 0;
}
