#include "peer/command/backup/volumes_restore.h"

#include <sodium.h>

#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/restore_pods.h"
#include "peer/command/backup/volumes_list.h"
#include "peer/command/backup/volumes_move.h"
#include "peer/command/base/operate.h"
#include "peer/command/base/progress.h"
#include "protocol/base/hint.h"
#include "protocol/wire/field.h"

#define ANSWER_MS 10000
#define HOSTS_MS  1800000
#define POLL_MS   2000

struct restoring {
    struct call *call;
    struct migration request;
    uint32_t options;
    bool awaits_hosts;
    bool by_application;  /* else by host */
    bool confirmed;       /* after a dry run of all batches */
    bool follows_cluster; /* whose objects are restored from the same backup */
    json_t *wanted;       /* {CLAIM: true}; NULL: all */
    struct err failure;   /* of a claim; the others are restored all the same */
    struct err doubt;     /* about the backup of a claim; likewise */
    json_t *done;         /* for -o json, one entry for each operation; may be NULL */
    json_t *restored;     /* {CLAIM: true}, also in a dry run; may be NULL */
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
           backup_name_matches(running.from, wanted->from);
}

static int ask_user(struct call *call, struct err *err)
{
    return command_confirm(call, "Restore the data?", "these claims were not changed", "add --yes", err);
}

static int confirm_restore(struct operating *op, struct err *err)
{
    operate_show_notes(op);
    return op->order.options & OPTION_ASK ? ask_user(op->call, err) : 0;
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
    say_line(r, TEXTF("the data of %zu claim%s is on %s", m->volume_count, m->volume_count == 1 ? "" : "s",
                      targets));
    if (sources[0])
        say_line(
            r, TEXTF("any replaced data is kept on %s until you delete it: see sudo kpeer volumes", sources));
}

static int run_restore(const struct restoring *r, struct migration m, struct err *err)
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
    size_t wanted = m.volume_count;
    m = volumes_planned(&op);
    if (code && code != KPEER_EREFUSED)
        backup_repository_hold(r->call, m.from, true); /* for the next attempt */
    if (code)
        return code;
    if (m.volume_count < wanted) /* kpeer 0.3 on the master creates one deleted claim at a time */
        return err_set(err, KPEER_ESTATE,
                       "the master has selected only %zu of %zu claims: repeat this command", m.volume_count,
                       wanted);
    report_restore(r, &m);
    return 0;
}

/* ---- many claims: one operation for those of each application, or for the missing ones of each host ---- */

static const json_t *find_row(const json_t *report, const char *list, const char *name,
                              const char *unless_state)
{
    const json_t *row;

    for (size_t i = 0; (row = json_array_get(json_object_get(report, list), i)) != NULL; i++)
        if (jpath_is(row, "name", name) && !jpath_is(row, "state", unless_state))
            break;
    return row;
}

/* Whether the claim is restored. If the user may expect that and it is not, prints why. */
static bool select_claim(struct restoring *r, const json_t *claim, const json_t *volumes)
{
    const char *name = jpath_text(claim, "claim"), *host = jpath_text(claim, "host");
    bool deleted = jpath_flag(claim, "deleted"), checks_data = r->request.missing && !deleted;

    if (r->wanted ? !jpath_flag(r->wanted, name) : deleted && r->follows_cluster)
        return false;
    if (checks_data && find_row(volumes, "volumes", TEXTF("local-%s", jpath_text(claim, "id")), "missing")) {
        if (jpath_flag(claim, "recreated"))
            say_line(r, TEXTF("claim %s was recreated, and keeps its data; to replace that: sudo kpeer "
                              "volumes restore %s --only --from %s",
                              name, name, r->request.from));
        return false;
    }
    if (checks_data && !r->awaits_hosts && find_row(volumes, "hosts", host, "listed")) {
        say_line(r, TEXTF("%s may still have the data of %s; if it is lost: sudo kpeer volumes restore %s "
                          "--only",
                          host, name, name));
        return false;
    }
    if (jpath_flag(claim, "saved"))
        return true;
    say_line(r, TEXTF("claim %s is not in this backup", name));
    if (r->request.missing) {
        err_set(&r->failure, KPEER_ENOTFOUND, "the backup has no data of claim %s", name);
        err_hint(&r->failure, "to list its backups: `sudo kpeer backup --list %s`", name);
    }
    return false;
}

static int select_claims(struct restoring *r, json_t *claims, struct err *err)
{
    json_auto_t *volumes = NULL;

    if (volumes_ask(r->call, false, &volumes, err))
        return err->code;
    for (size_t i = json_array_size(claims); i-- > 0;)
        if (!select_claim(r, json_array_get(claims, i), volumes))
            json_array_remove(claims, i);
    return 0;
}

/* The doubtful claim of that claim's application, or NULL. */
static const json_t *find_doubtful_relative(const json_t *doubtful, const json_t *claim)
{
    json_each (other, doubtful)
        if (jpath_number(other, "application") == jpath_number(claim, "application"))
            return other;
    return NULL;
}

/* Removes the claims whose newest backup may be the wrong one. With --all, the rest of such a claim's
 * application keeps its data too: half of a database must not go back in time. */
static void skip_doubtful(struct restoring *r, json_t *claims)
{
    json_auto_t *doubtful = json_array();
    char names[ERR_TEXT_BYTES] = "";

    for (size_t i = json_array_size(claims); i-- > 0;) {
        json_t *claim = json_array_get(claims, i);
        if (!*jpath_text(claim, "doubt"))
            continue;
        json_array_insert(doubtful, 0, claim);
        json_array_remove(claims, i);
    }
    json_each (claim, doubtful) {
        char hint[ERR_HINT_BYTES];
        hint_plain(hint, sizeof hint, jpath_text(claim, "hint"));
        say_line(r, TEXTF("skipping %s", jpath_text(claim, "doubt")));
        say_line(r, hint);
        text_append(names, sizeof names, ", ", "%s", jpath_text(claim, "claim"));
    }
    for (size_t i = json_array_size(claims); !r->request.missing && i-- > 0;) {
        const char *name = jpath_text(json_array_get(claims, i), "claim");
        const json_t *relative = find_doubtful_relative(doubtful, json_array_get(claims, i));
        if (!relative)
            continue;
        say_line(
            r,
            TEXTF("skipping %s, which belongs with %s; to restore it: sudo kpeer volumes restore %s --only",
                  name, jpath_text(relative, "claim"), name));
        text_append(names, sizeof names, ", ", "%s", name);
        json_array_remove(claims, i);
    }
    const json_t *first = json_array_get(doubtful, 0);
    if (!first)
        return;
    err_set(&r->doubt, KPEER_EREFUSED, "skipped %s. %s", names, jpath_text(first, "doubt"));
    err_hint(&r->doubt, "%s", jpath_text(first, "hint"));
}

static bool can_place(const json_t *members, const char *host, long long hosts_before)
{
    json_each (m, json_object_get(members, "members"))
        if (jpath_is(m, "state", "alive") && jpath_is(m, "phase", "ready") &&
            (jpath_is(m, "name", host) || --hosts_before <= 0))
            return true;
    return false;
}

/* Moves the claims of one operation from the answer into `batch`. The request has no volumes if all are
 * waiting.
 */
static int take_batch(struct restoring *r, const json_t *answer, json_t *batch, struct migration *m,
                      struct err *err)
{
    json_t *claims = json_object_get(answer, "claims");
    json_auto_t *members = NULL;
    const char *key = r->by_application ? "application" : "host";

    if (command_ask(r->call, "members", NULL, ANSWER_MS, &members, err) || select_claims(r, claims, err))
        return err->code;
    for (size_t i = json_array_size(claims); i-- > 0;) {
        const json_t *claim = json_array_get(claims, i);
        if (m->volume_count
                ? !json_equal(json_object_get(claim, key), json_object_get(json_array_get(batch, 0), key))
                : r->awaits_hosts &&
                      !can_place(members, jpath_text(claim, "host"), jpath_number(answer, "hosts")))
            continue;
        if (m->volume_count == MIGRATION_VOLUMES_MAX) {
            if (r->by_application)
                say_line(r, TEXTF("warning: only %d claims are restored at a time, so scale the application "
                                  "of %s to 0 first",
                                  MIGRATION_VOLUMES_MAX, m->claim));
            break;
        }
        mem_clip_text(m->source, sizeof m->source, jpath_text(claim, "host"));
        mem_clip_text(m->claim, sizeof m->claim, jpath_text(claim, "claim"));
        mem_clip_text(m->volume[m->volume_count++], APPS_VOLUME_BYTES, jpath_text(claim, "id"));
        json_array_append(batch, json_array_get(claims, i));
        json_array_remove(claims, i);
    }
    return 0;
}

/* If one claim's backup is damaged, its application keeps its data, or the other claims of its host return to
 * `claims`. */
static int run_batch(struct restoring *r, const struct migration *m, json_t *batch, json_t *claims,
                     struct err *err)
{
    int code = run_restore(r, *m, err);

    json_each_while (claim, batch, !code)
        json_object_set_new(r->restored, jpath_text(claim, "claim"), json_true());
    for (size_t i = 0; code && err->reason.kind == REASON_UNREADABLE && i < json_array_size(batch); i++)
        if (strncmp(err->reason.subject, jpath_text(json_array_get(batch, i), "claim"),
                    sizeof err->reason.subject - 1) == 0) {
            say_line(r, err->text);
            r->failure = *err;
            json_array_remove(batch, i);
            return !r->by_application && json_array_extend(claims, batch) ? code : 0;
        }
    return code;
}

static int run_batches(struct restoring *r, const json_t *answer, struct err *err)
{
    json_t *claims = json_object_get(answer, "claims");
    long long until_ms = 0;
    int code = 0;

    command_stop_by_signals();
    while (!code && json_array_size(claims)) {
        json_auto_t *batch = json_array();
        struct migration m = r->request;
        code = take_batch(r, answer, batch, &m, err);
        if (code || m.volume_count || !json_array_size(claims)) {
            code = code || !m.volume_count ? code : run_batch(r, &m, batch, claims, err);
            until_ms = 0;
            continue;
        }
        if (!until_ms) {
            until_ms = progress_now_ms() + HOSTS_MS;
            say_line(r, TEXTF("waiting for %s, or for %lld hosts in all; claims left: %zu",
                              jpath_text(json_array_get(claims, 0), "host"), jpath_number(answer, "hosts"),
                              json_array_size(claims)));
        }
        command_pause(POLL_MS);
        if (command_stopped() || progress_now_ms() > until_ms)
            code = err_set(err, command_stopped() ? KPEER_ECANCELED : KPEER_ETIMEOUT,
                           "not all hosts have joined");
    }
    return code || !r->failure.code ? code : (*err = r->failure).code;
}

static int check_batches(struct restoring r, const json_t *answer, struct err *err)
{
    json_auto_t *copy = json_deep_copy(answer);

    json_array_clear(r.done);
    r.restored = NULL;
    r.options = (r.options | OPTION_DRY_RUN) & ~(uint32_t)OPTION_ASK;
    return run_batches(&r, copy, err);
}

/* The replaced data is kept, so each host needs room for all of its claims. */
static int check_room(struct restoring r, const json_t *answer, struct err *err)
{
    r.by_application = false;
    r.confirmed = true;
    r.done = NULL;
    return check_batches(r, answer, err);
}

/* No pod stops before every application has passed its checks. */
static int run_applications(struct restoring *r, const json_t *answer, struct err *err)
{
    r->by_application = true;
    int code = check_batches(*r, answer, err);
    if (!code && json_array_size(r->done) > 1 && !(r->options & OPTION_FORCE))
        code = check_room(*r, answer, err);
    if (code && err->reason.kind == REASON_APART) {
        say_line(r, TEXTF("warning: replicas are restored one host at a time, so scale them to 0 first: %s",
                          err->text));
        r->by_application = false;
        code = check_batches(*r, answer, err);
    }
    if (r->options & OPTION_DRY_RUN || (code && code != KPEER_ESTATE)) /* that may be one to attach to */
        return code;
    r->confirmed = !code && json_array_size(r->done);
    if (r->confirmed && r->options & OPTION_ASK && ask_user(r->call, err))
        return err->code;
    if (r->confirmed)
        r->options &= ~(uint32_t)OPTION_ASK;
    json_array_clear(r->done);
    return run_batches(r, answer, err);
}

static int restore_many(struct restoring *r, const char *made, struct err *err)
{
    json_auto_t *answer = NULL;

    if (backup_repository_ask(
            r->call,
            json_pack("{s:s,s:s,s:b}", "query", "claims", "made", made, "or_earlier", r->follows_cluster),
            &answer, err))
        return err->code;
    json_each (older, json_object_get(answer, "older"))
        say_line(r, TEXTF("the newest backup lacks a deleted claim; to restore it: sudo kpeer volumes "
                          "restore %s --only --from %s",
                          jpath_text(older, "claim"), jpath_text(older, "backup")));
    r->request.only = true;
    mem_clip_text(r->request.from, sizeof r->request.from, jpath_text(answer, "made"));
    json_t *claims = json_object_get(answer, "claims");
    if (select_claims(r, claims, err))
        return err->code;
    skip_doubtful(r, claims);
    backup_repository_hold(r->call, r->request.from, true);
    if (r->request.missing ? run_batches(r, answer, err) : run_applications(r, answer, err))
        return err->code;
    backup_repository_hold(r->call, r->request.from, false);
    if (r->doubt.code)
        *err = r->doubt;
    return r->doubt.code;
}

/* ---- the result ---- */

static void join_texts(const json_t *texts, char out[static ERR_TEXT_BYTES])
{
    out[0] = '\0';
    json_each (text, texts)
        text_append(out, ERR_TEXT_BYTES, ", ", "%s", json_string_value(text));
}

/* Waits once for the pods of all operations: a replica may need another one that is restored later. `output`
 * may be NULL. */
static void await_pods(const struct restoring *r, json_t *output)
{
    json_auto_t *pods = restore_pods_await(r->call, r->restored);
    char names[ERR_TEXT_BYTES];

    restore_pods_report(pods, output);
    if (!jpath_flag(pods, "ready")) {
        say_line(r, "the data is back, but not all pods are known to be ready");
        return;
    }
    json_each (entry, r->done) {
        json_int_t count = jpath_number(entry, "volumes");
        join_texts(json_object_get(entry, "hosts"), names);
        say_line(r, TEXTF("restored %lld claim%s on %s", count, count == 1 ? "" : "s", names));
    }
    join_texts(json_object_get(pods, "unused"), names);
    if (names[0])
        say_line(r, TEXTF("no pod uses %s: if the application was deleted, apply its manifests", names));
}

/* Whether the run has reached its end, even if some claims were left out. */
static bool is_finished(const struct restoring *r, int code)
{
    return !code || code == r->failure.code || code == r->doubt.code;
}

int volumes_restore_namespace(struct call *call, const char *made, json_t *claims, struct err *err)
{
    json_auto_t *restored = json_object();
    struct restoring r = {call,
                          {.missing = true},
                          call->cfg.dry_run ? OPTION_DRY_RUN : 0,
                          .follows_cluster = true,
                          .wanted = claims,
                          .restored = restored};
    int code = restore_many(&r, made, err);

    json_each_key (name, restored)
        json_object_del(claims, name);
    return code;
}

int volumes_restore_missing(struct call *call, const char *made, bool awaits_hosts, struct err *err)
{
    json_auto_t *done = json_array(), *restored = json_object();
    struct restoring r = {
        call,         {.missing = true},   .awaits_hosts = awaits_hosts, .follows_cluster = true,
        .done = done, .restored = restored};
    int code = restore_many(&r, made, err);

    if (is_finished(&r, code) && json_object_size(restored))
        await_pods(&r, NULL);
    if (!code)
        return 0;
    err_wrap(err, "the cluster is restored, but not all of its volumes");
    if (err->code == r.failure.code)
        return err->code;
    return err_hint(
        err, "to restore them on the hosts that are there: `sudo kpeer volumes restore --missing --from %s`",
        made);
}

static int restore_one(struct restoring *r, struct err *err)
{
    if (run_restore(r, r->request, err))
        return err->code;
    json_object_set_new(r->restored, jpath_text(r->done, "0.claim"), json_true());
    return 0;
}

int volumes_restore(struct call *call, const char *claim, const char *target, struct err *err)
{
    const char *from = command_flag(call, "from");
    bool dry_run = command_flag(call, "dry-run");
    json_auto_t *done = json_array(), *restored = json_object();
    struct restoring r = {call,
                          {.only = command_flag(call, "only"), .missing = command_flag(call, "missing")},
                          operate_options(call) | (dry_run || command_flag(call, "yes") ? 0U : OPTION_ASK),
                          .done = done,
                          .restored = restored};

    if (mem_copy_text(r.request.target, sizeof r.request.target, target) ||
        (target[0] && !field_name(target)))
        return err_set(err, KPEER_EINVAL, "invalid host name \"%.100s\"", target);
    if (from && !backup_name_parse(from, r.request.from)) {
        err_set(err, KPEER_ENOTFOUND, "\"%.100s\" is not the name of a backup", from);
        return err_hint(err, "to list the backups: `sudo kpeer backup --list`");
    }
    mem_clip_text(r.request.claim, sizeof r.request.claim, claim ? claim : "");
    if (operate_need_root(call, err))
        return err->code;
    int code = claim ? restore_one(&r, err) : restore_many(&r, r.request.from, err);
    bool has_result = dry_run ? json_array_size(done) : json_object_size(restored);
    if (code && !(has_result && is_finished(&r, code)))
        return code;
    json_auto_t *output = json_pack("{s:O,s:b}", "restored", done, "dry_run", dry_run);
    if (!has_result)
        say_line(&r, "there is nothing to restore");
    else if (dry_run)
        say_line(&r, "nothing was changed; repeat it without --dry-run");
    else
        await_pods(&r, output);
    if (writer_is_data(&call->out) && writer_value(&call->out, output, err))
        return err->code;
    return code;
}
