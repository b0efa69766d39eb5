#include "peer/command/backup/restore_lost.h"

#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/volumes_list.h"
#include "peer/command/backup/volumes_restore.h"
#include "peer/command/base/progress.h"
#include "peer/report/volumes.h"

#define ANSWER_MS 5000
#define API_MS    120000
#define BUSY_MS   300000
#define POLL_MS   2000
#define NAMES_MAX 5 /* in the error */

json_t *restore_lost_list_hosts(const struct call *call)
{
    json_auto_t *group = NULL;
    json_t *hosts = json_object();

    (void)command_ask(call, "members", NULL, ANSWER_MS, &group, &(struct err){0});
    json_each (member, json_object_get(group, "members"))
        if (!jpath_is(member, "state", "alive") &&
            (jpath_is(member, "role", "master") || command_flag(call, "force")))
            json_object_set_new(hosts, jpath_text(member, "name"), json_true());
    return hosts;
}

/* The API pauses while etcd removes a lost master. */
static int await_bindings(const struct call *call, json_t **out, struct err *err)
{
    long long until_ms = progress_now_ms() + API_MS;

    command_stop_by_signals();
    for (;;) {
        json_auto_t *volumes = NULL;

        if (volumes_ask(call, false, &volumes, err))
            return err->code;
        if (json_is_array(json_object_get(volumes, "bindings"))) {
            *out = json_incref(volumes);
            return 0;
        }
        if (command_stopped())
            return err_set(err, KPEER_ECANCELED, "stopped waiting for the Kubernetes API");
        if (progress_now_ms() >= until_ms)
            return err_set(err, KPEER_ETIMEOUT, "the Kubernetes API does not list the volumes");
        command_pause(POLL_MS);
    }
}

/* A new host with a lost one's name may have got the data already. */
static void want_claims_of_hosts(json_t *wanted, const json_t *volumes, const json_t *hosts)
{
    json_each (binding, json_object_get(volumes, "bindings")) {
        const char *claim = jpath_text(binding, *jpath_text(binding, "claim") ? "claim" : "name");

        if (json_object_get(hosts, jpath_text(binding, "host")) && !jpath_flag(binding, "is_ephemeral") &&
            !jpath_is(report_live_volume(volumes, claim), "state", "bound"))
            json_object_set(wanted, claim, json_object_get(binding, "name"));
    }
}

static bool are_other_hosts_listed(const json_t *volumes, const json_t *lost)
{
    json_each (host, json_object_get(volumes, "hosts"))
        if (!jpath_is(host, "state", "listed") && !json_object_get(lost, jpath_text(host, "name")))
            return false;
    return true;
}

/* Such a claim may have moved to a lost host after the cluster's backup. */
static void want_missing_claims(const struct call *call, json_t *wanted, const json_t *volumes)
{
    json_auto_t *repository = backup_repository_status(call);

    json_each (row, json_object_get(volumes, "volumes")) {
        const char *claim = jpath_text(row, "claim");
        const json_t *backup = jpath_find(json_object_get(repository, "claims"), "claim", claim);

        if (jpath_is(row, "state", "missing") && *jpath_text(backup, "made"))
            json_object_set(wanted, claim, json_object_get(row, "name"));
    }
}

/* A claim that has moved after the cluster's backup gets that copy again, which is newer than any backup. */
static void spare_moved_claims(json_t *wanted, const json_t *volumes)
{
    json_each (row, json_object_get(volumes, "volumes"))
        if (jpath_flag(row, "is_newer"))
            json_object_del(wanted, jpath_text(row, "claim"));
}

static bool is_busy(int code, const struct err *err)
{
    return code == KPEER_ESTATE && err->reason.kind != REASON_NO_BACKUPS;
}

/* The loss of a host may have started other work, such as the promotion of another master. */
static int restore_when_idle(struct restoring *r, json_t *output, struct err *err)
{
    int code = volumes_restore_wanted(r, output, err);
    long long until_ms = progress_now_ms() + BUSY_MS;

    if (is_busy(code, err))
        restoring_say(r, TEXTF("waiting: %s", err->text));
    while (is_busy(code, err) && !command_stopped() && progress_now_ms() < until_ms) {
        command_pause(POLL_MS);
        code = volumes_restore_wanted(r, output, err);
    }
    return code;
}

/* `err` has the cause, unless the claims were only left out. */
static int report_unrestored(const struct restoring *r, int code, struct err *err)
{
    char names[ERR_TEXT_BYTES] = "";
    size_t count = 0;

    json_each_key (claim, r->wanted)
        if (!json_object_get(r->restored, claim) && count++ < NAMES_MAX)
            text_append(names, sizeof names, ", ", "%s", claim);
    if (count == 0)
        return code;
    if (count > NAMES_MAX)
        text_append(names, sizeof names, " ", "and %zu more", count - NAMES_MAX);
    if (!code)
        err_set(err, KPEER_ENOTFOUND, "there is no backup");
    err_wrap(err, "cannot restore %s", names);
    json_auto_t *repository = backup_repository_status(r->call);
    if (err->code == KPEER_ENOTFOUND || !repository)
        return err_hint(err, "to see what you can do with claims that have no backup: `sudo kpeer why`");
    return err->code;
}

static int restore_claims(struct call *call, json_t *wanted, const json_t *volumes, json_t *output,
                          struct err *err)
{
    json_auto_t *done = json_array();
    json_auto_t *restored = json_object();
    struct restoring r = {.call = call,
                          .request = {.missing = true},
                          .hosts_are_lost = true,
                          .wanted = wanted,
                          .done = done,
                          .restored = restored};

    json_object_set(output, "restored", done);
    spare_moved_claims(wanted, volumes);
    int code = restore_when_idle(&r, output, err);
    return code == KPEER_ECANCELED ? code : report_unrestored(&r, code, err);
}

int restore_lost_after_eviction(struct call *call, const json_t *hosts, json_t *output, struct err *err)
{
    json_auto_t *volumes = NULL;
    json_auto_t *wanted = json_object();

    if (await_bindings(call, &volumes, err))
        return err_hint(err, "to restore the host's claims, repeat this command");
    want_claims_of_hosts(wanted, volumes, hosts);
    if (json_object_size(wanted) == 0)
        progress_say(&(struct progress){.out = &call->out}, TINT_NONE, "there is no claim to restore");
    return restore_claims(call, wanted, volumes, output, err);
}

static int restore_after_takeover(struct call *call, const json_t *hosts, json_t *output, struct err *err)
{
    json_auto_t *checked = NULL;
    json_auto_t *volumes = NULL;
    json_auto_t *wanted = json_object();

    if (volumes_await_check(call, false, &checked, err) || await_bindings(call, &volumes, err))
        return err->code;
    want_claims_of_hosts(wanted, volumes, hosts);
    if (are_other_hosts_listed(volumes, hosts)) /* else a host that is only down may have their data */
        want_missing_claims(call, wanted, volumes);
    return restore_claims(call, wanted, volumes, output, err);
}

/* The restore of the cluster cannot be repeated. */
int restore_lost_after_takeover(struct call *call, const json_t *hosts, json_t *output, struct err *err)
{
    int code = restore_after_takeover(call, hosts, output, err);

    if (!code)
        return 0;
    err_wrap(err, "the cluster is restored, but not all of its claims");
    return err_hint(err, "to see which claims have no data, and what to do: `sudo kpeer why`");
}
