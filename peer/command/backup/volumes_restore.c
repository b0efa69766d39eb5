#include "peer/command/backup/volumes_restore.h"

#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/copies.h"
#include "peer/command/backup/restore_kept.h"
#include "peer/command/backup/restore_pods.h"
#include "peer/command/backup/volumes_list.h"
#include "peer/command/base/operate.h"
#include "peer/command/base/progress.h"
#include "peer/report/volumes.h"
#include "protocol/base/hint.h"
#include "protocol/wire/field.h"

#define ANSWER_MS 10000
#define HOSTS_MS  1800000
#define POLL_MS   2000

/* ---- many claims: one operation for those of each application, or for the missing ones of each host ---- */

static bool is_unlisted(const json_t *volumes, const char *host)
{
    const json_t *row = jpath_find(json_object_get(volumes, "hosts"), "name", host);

    return row && !jpath_is(row, "state", "listed");
}

/* A copy on another host than the PersistentVolume's does not count. */
static bool has_live_copy(const json_t *volumes, const json_t *claim)
{
    json_each (row, json_object_get(volumes, "volumes"))
        if (jpath_is(row, "name", TEXTF("local-%s", jpath_text(claim, "id"))) &&
            jpath_is(row, "host", jpath_text(claim, "host")) && !jpath_is(row, "state", "missing"))
            return true;
    return false;
}

/* Whether the claim is restored. If the user may expect that and it is not, prints why. */
static bool select_claim(struct restoring *r, const json_t *claim, const json_t *volumes)
{
    const char *name = jpath_text(claim, "claim"), *host = jpath_text(claim, "host");
    bool deleted = jpath_flag(claim, "deleted"), checks_data = r->request.missing && !deleted;

    if (r->wanted ? !json_object_get(r->wanted, name) : deleted && r->follows_cluster)
        return false;
    if (r->hosts_are_lost && jpath_is(report_live_volume(volumes, name), "state", "bound")) {
        json_object_set_new(r->restored, name, json_true()); /* by the operation of an interrupted command */
        return false;
    }
    if (checks_data && has_live_copy(volumes, claim)) {
        if (jpath_flag(claim, "recreated"))
            restoring_say(r, TEXTF("claim %s was recreated, and keeps its data; to replace that: sudo kpeer "
                                   "volumes restore %s --only --from %s",
                                   name, HINT_WORD(name), HINT_WORD(r->request.from)));
        return false;
    }
    if (checks_data && !r->awaits_hosts && !r->hosts_are_lost && is_unlisted(volumes, host)) {
        restoring_say(r,
                      TEXTF("%s may still have the data of %s; if it is lost: sudo kpeer volumes restore %s "
                            "--only",
                            host, name, HINT_WORD(name)));
        return false;
    }
    if (jpath_flag(claim, "saved"))
        return true;
    restoring_say(r, TEXTF("claim %s is not in this backup", name));
    if (r->request.missing) {
        err_set(&r->failure, KPEER_ENOTFOUND, "the backup has no data of claim %s", name);
        err_hint(&r->failure, "to list its backups: `sudo kpeer backup --list %s`", HINT_WORD(name));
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
        restoring_say(r, TEXTF("skipping %s", jpath_text(claim, "doubt")));
        restoring_say(r, hint);
        text_append(names, sizeof names, ", ", "%s", jpath_text(claim, "claim"));
    }
    for (size_t i = json_array_size(claims); !r->request.missing && i-- > 0;) {
        const char *name = jpath_text(json_array_get(claims, i), "claim");
        const json_t *relative = find_doubtful_relative(doubtful, json_array_get(claims, i));
        if (!relative)
            continue;
        restoring_say(
            r,
            TEXTF("skipping %s, which belongs with %s; to restore it: sudo kpeer volumes restore %s --only",
                  name, jpath_text(relative, "claim"), HINT_WORD(name)));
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

static bool share_field(const json_t *one, const json_t *other, const char *key)
{
    return json_equal(json_object_get(one, key), json_object_get(other, key));
}

/* Each application of a lost host gets its own target: no other host may be able to run them all. */
static bool share_operation(const struct restoring *r, const json_t *one, const json_t *other)
{
    if (r->by_application)
        return share_field(one, other, "application");
    return share_field(one, other, "host") && (!r->hosts_are_lost || share_field(one, other, "application"));
}

/* Moves the claims of one operation from the answer into `batch`. The request has no volumes if all are
 * waiting.
 */
static int take_batch(struct restoring *r, const json_t *answer, json_t *batch, struct migration *m,
                      struct err *err)
{
    json_t *claims = json_object_get(answer, "claims");
    json_auto_t *members = NULL;

    if (command_ask(r->call, "members", NULL, ANSWER_MS, &members, err) || select_claims(r, claims, err))
        return err->code;
    for (size_t i = json_array_size(claims); i-- > 0;) {
        const json_t *claim = json_array_get(claims, i);
        if (m->volume_count ? !share_operation(r, claim, json_array_get(batch, 0))
                            : r->awaits_hosts && !can_place(members, jpath_text(claim, "host"),
                                                            jpath_number(answer, "hosts")))
            continue;
        if (m->volume_count == MIGRATION_VOLUMES_MAX) {
            if (r->by_application)
                restoring_say(
                    r, TEXTF("warning: only %d claims are restored at a time, so scale the application "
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
    int code = restoring_run(r, *m, err);

    json_each_while (claim, batch, !code)
        json_object_set_new(r->restored, jpath_text(claim, "claim"), json_true());
    for (size_t i = 0; code && err->reason.kind == REASON_UNREADABLE && i < json_array_size(batch); i++)
        if (strncmp(err->reason.subject, jpath_text(json_array_get(batch, i), "claim"),
                    sizeof err->reason.subject - 1) == 0) {
            restoring_say(r, err->text);
            r->failure = *err;
            json_array_remove(batch, i);
            return !r->by_application && json_array_extend(claims, batch) ? code : 0;
        }
    if (code && r->hosts_are_lost && err->reason.kind == REASON_NO_ROOM) { /* a smaller application may fit */
        restoring_say(r, err->text);
        r->failure = *err;
        return 0;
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
            restoring_say(r, TEXTF("waiting for %s, or for %lld hosts in all; claims left: %zu",
                                   jpath_text(json_array_get(claims, 0), "host"),
                                   jpath_number(answer, "hosts"), json_array_size(claims)));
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
        restoring_say(r,
                      TEXTF("warning: replicas are restored one host at a time, so scale them to 0 first: %s",
                            err->text));
        r->by_application = false;
        code = check_batches(*r, answer, err);
    }
    if (r->options & OPTION_DRY_RUN || (code && code != KPEER_ESTATE)) /* that may be one to attach to */
        return code;
    r->confirmed = !code && json_array_size(r->done);
    if (r->confirmed && r->options & OPTION_ASK && restoring_ask(r->call, err))
        return err->code;
    if (r->confirmed)
        r->options &= ~(uint32_t)OPTION_ASK;
    json_array_clear(r->done);
    return run_batches(r, answer, err);
}

static int first_problem(const struct restoring *r, struct err *err)
{
    const struct err *problem = r->failure.code ? &r->failure : &r->doubt;

    if (problem->code)
        *err = *problem;
    return problem->code;
}

static int restore_many(struct restoring *r, const char *made, struct err *err)
{
    json_auto_t *answer = NULL, *volumes = NULL, *rows = json_array();
    json_auto_t *repository = backup_repository_status(r->call);
    bool prefers_copies = r->request.missing && !made[0] && !r->hosts_are_lost;

    if (volumes_ask(r->call, false, &volumes, err))
        return err->code;
    if (prefers_copies && !repository && !r->call->cfg.executor.backup_repository[0])
        restore_kept_select_all(r, volumes, rows);
    if (json_array_size(rows) || r->doubt.code)
        return restore_kept_run(r, rows, err) ? err->code : first_problem(r, err);
    if (backup_repository_ask(r->call,
                              json_pack("{s:s,s:s,s:b,s:b}", "query", "claims", "made", made, "or_earlier",
                                        r->follows_cluster, "missing", r->request.missing),
                              &answer, err))
        return err->code;
    if (!r->hosts_are_lost)
        restore_kept_mention_others(r, volumes, answer);
    r->request.only = true;
    mem_clip_text(r->request.from, sizeof r->request.from, jpath_text(answer, "made"));
    json_t *claims = json_object_get(answer, "claims");
    if (prefers_copies)
        restore_kept_prefer(r, volumes, claims, rows);
    if (restore_kept_run(r, rows, err) || select_claims(r, claims, err))
        return err->code;
    skip_doubtful(r, claims);
    backup_repository_hold(r->call, r->request.from, true);
    if (r->request.missing ? run_batches(r, answer, err) : run_applications(r, answer, err))
        return err->code;
    backup_repository_hold(r->call, r->request.from, false);
    return first_problem(r, err);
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
        restoring_say(r, "the data is back, but not all pods are known to be ready");
        return;
    }
    json_each (entry, r->done) {
        json_int_t count = jpath_number(entry, "volumes");
        join_texts(json_object_get(entry, "hosts"), names);
        restoring_say(r, TEXTF("restored %lld claim%s on %s", count, count == 1 ? "" : "s", names));
    }
    join_texts(json_object_get(pods, "unused"), names);
    if (names[0])
        restoring_say(r, TEXTF("no pod uses %s: if the application was deleted, apply its manifests", names));
}

/* Whether the run has reached its end, even if some claims were left out. */
static bool is_finished(const struct restoring *r, int code)
{
    return !code || code == r->failure.code || code == r->doubt.code;
}

int volumes_restore_namespace(struct call *call, const char *made, json_t *claims, struct err *err)
{
    json_auto_t *restored = json_object(), *wanted = json_copy(claims);
    json_auto_t *repository = backup_repository_status(call);
    struct restoring r = {call,
                          {.missing = true},
                          call->cfg.dry_run ? OPTION_DRY_RUN : 0,
                          .follows_cluster = true,
                          .wanted = wanted,
                          .restored = restored};
    int code = restore_kept_wanted(&r, made, err);

    if (!code)
        code = repository && json_object_size(wanted) ? restore_many(&r, made, err) : first_problem(&r, err);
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
        HINT_WORD(made));
}

int volumes_restore_wanted(struct restoring *r, json_t *output, struct err *err)
{
    int code = json_object_size(r->wanted) ? restore_many(r, "", err) : first_problem(r, err);

    if (is_finished(r, code) && json_object_size(r->restored))
        await_pods(r, output);
    return code;
}

static int restore_one(struct restoring *r, struct err *err)
{
    if (restore_kept_choose(r, err))
        return err->code;
    if (restoring_run(r, r->request, err))
        return err->code;
    json_object_set_new(r->restored, jpath_text(r->done, "0.claim"), json_true());
    restore_kept_mention_neighbors(r);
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
    if (from && claim && copies_is_name(from)) {
        mem_clip_text(r.request.from, sizeof r.request.from, from);
    } else if (from && !backup_name_parse(from, r.request.from)) {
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
        restoring_say(&r, "there is nothing to restore");
    else if (dry_run)
        restoring_say(&r, "nothing was changed; repeat it without --dry-run");
    else
        await_pods(&r, output);
    if (writer_is_data(&call->out) && writer_value(&call->out, output, err))
        return err->code;
    return code;
}
