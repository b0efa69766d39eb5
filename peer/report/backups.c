#include "peer/report/backups.h"

#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "peer/base/backup_name.h"
#include "peer/base/jpath.h"
#include "peer/base/location.h"
#include "peer/base/text.h"
#include "protocol/check/probe.h"

#define OVERDUE_INTERVALS 3

enum column { CLAIM, MADE, BYTES, PAUSE, WARNING, ERROR };

static json_t *add_time(json_t *object, json_int_t made_s)
{
    time_t at = (time_t)made_s, now = time(NULL);

    json_object_update_new(object, made_s > 0
                                       ? json_pack("{s:s,s:I,s:I}", "made", BACKUP_NAME(made_s), "made_s",
                                                   made_s, "age_s", (json_int_t)(now > at ? now - at : 0))
                                       : json_pack("{s:n,s:n,s:n}", "made", "made_s", "age_s"));
    return object;
}

/* Null for backup.repository. */
static json_t *describe_builtin(const json_t *report, const char *master)
{
    if (!json_object_get(report, "server"))
        return json_null();
    json_t *hosts = json_pack("[O]", json_object_get(report, "server"));
    json_array_extend(hosts, json_object_get(report, "copies"));
    return json_pack("{s:o,s:b,s:b}", "hosts", hosts, "alone", jpath_flag(report, "alone"), "is_on_master",
                     master && jpath_is(report, "server", master));
}

json_t *report_backups(const struct repository_status *status)
{
    if (!status->report && !status->error[0] && !status->configured)
        return json_null();
    json_auto_t *report = json_loadb((const char *)status->report, status->report_bytes, 0, NULL);
    json_t *claims = json_array();
    const char *location = location_hide(TEXTF("%s", jpath_text(report, "location")));

    json_each (row, json_object_get(report, "claims"))
        json_array_append_new(
            claims,
            add_time(json_pack("{s:O,s:O,s:O,s:O,s:O}", "claim", json_array_get(row, CLAIM), "bytes",
                               json_array_get(row, BYTES), "pause_ms", json_array_get(row, PAUSE), "warning",
                               json_array_get(row, WARNING), "error", json_array_get(row, ERROR)),
                     json_integer_value(json_array_get(row, MADE))));
    json_t *all = add_time(json_pack("{s:s?,s:O?,s:s?,s:s?,s:o}", "location", *location ? location : NULL,
                                     "password_shown", json_object_get(report, "password_shown"), "error",
                                     status->error[0] ? location_hide(TEXTF("%s", status->error)) : NULL,
                                     "hint", status->hint[0] ? status->hint : NULL, "claims", claims),
                           jpath_number(report, "made_s"));
    json_object_set(all, "uploading", json_object_get(report, "uploading"));
    json_object_set_new(all, "builtin", describe_builtin(report, status->master));
    long long interval_s = jpath_number(report, "interval_s");
    json_object_set_new(
        all, "overdue",
        json_boolean(interval_s && jpath_number(all, "age_s") / OVERDUE_INTERVALS > interval_s));
    json_auto_t *verdict = json_loads(status->verdict, 0, NULL);
    long long checked_s = jpath_number(verdict, "checked_s");
    json_object_update_new(
        all, json_pack("{s:O?,s:s?,s:O?,s:I}", "settings_warning", json_object_get(report, "warning"),
                       "checked", checked_s ? BACKUP_NAME(checked_s) : NULL, "damage",
                       json_object_get(verdict, "damage"), "inherited", jpath_number(verdict, "inherited")));
    return all;
}

/* Takes `names`. */
static void add_group(json_t *groups, const char *reason, json_int_t count, json_t *names, const char *hint)
{
    json_t *group =
        json_pack("{s:s,s:I,s:o,s:s}", "reason", reason, "count", count, "claims", names, "hint", hint);

    if (count > 0)
        json_array_append(groups, group);
    json_decref(group);
}

json_t *report_claims_without_backup(const struct claim_summary *summary, const json_t *repository,
                                     bool expects_builtin)
{
    json_auto_t *claims = json_loads(summary->json, 0, NULL), *saved = json_object();
    const json_t *local = jpath_at(claims, "local.names");
    json_t *groups = json_array(), *lacking = json_array();

    json_each (claim, json_object_get(repository, "claims"))
        if (*jpath_text(claim, "made"))
            json_object_set_new(saved, jpath_text(claim, "claim"), json_true());
    json_each (name, local)
        if (json_is_string(name) && json_object_del(saved, json_string_value(name)) != 0)
            json_array_append(lacking, name);
    /* The backups that are left may be those of the claims whose names did not fit. */
    json_int_t unnamed = jpath_number(claims, "local.count") - (json_int_t)json_array_size(local);
    json_int_t count =
        (json_int_t)json_array_size(lacking) + MAX(0, unnamed - (json_int_t)json_object_size(saved));
    if (expects_builtin || (json_is_object(repository) && !jpath_flag(repository, "builtin.alone")))
        add_group(groups, "not-yet", count, lacking, "back up now: `sudo kpeer backup`");
    else
        add_group(
            groups, "no-repository", count, lacking,
            "on the master: `sudo kpeer config set backup.repository=LOCATION` and `sudo kpeer backup`");
    add_group(
        groups, "other-provisioner", jpath_number(claims, "other.count"),
        json_incref(jpath_at(claims, "other.names")),
        "use that storage system's own backups, then exclude each claim: `kubectl -n NAMESPACE annotate pvc "
        "NAME kpeer/backup=false`");
    return groups;
}

static void list_claims(const json_t *claims, struct conditions *list)
{
    const json_t *first = NULL;
    size_t count = 0;

    json_each (c, claims)
        if ((*jpath_text(c, "error") || *jpath_text(c, "warning")) && count++ == 0)
            first = c;
    if (first)
        conditions_add(list, probe_condition(PROBE_VOLUME_BACKUP), "when that is fixed: `sudo kpeer backup`",
                       "the backup of %s%s: %s", jpath_text(first, "claim"),
                       count > 1 ? TEXTF(" (and of %zu more)", count - 1) : "",
                       jpath_text(first, *jpath_text(first, "error") ? "error" : "warning"));
}

void report_backup_conditions(const struct node *node, struct conditions *list)
{
    const struct repository_status status = node_repository(node);
    json_auto_t *r = report_backups(&status);
    const char *next = "on the master: `sudo kpeer backup`";

    if (*jpath_text(r, "damage"))
        conditions_add(list, probe_condition(PROBE_REPOSITORY_DAMAGED), REPOSITORY_DAMAGE_HINT,
                       "the repository is damaged: %s", jpath_text(r, "damage"));
    if (status.error[0] && !(*jpath_text(r, "damage") && status.reason == REASON_DAMAGED))
        conditions_add(list, probe_condition(PROBE_BACKUP_FAILED), status.hint[0] ? status.hint : next,
                       "the last backup to the repository failed: %s", status.error);
    else if (jpath_flag(r, "overdue"))
        conditions_add(list, probe_condition(PROBE_BACKUP_OVERDUE), next,
                       "the repository has had no backup since %s", jpath_text(r, "made"));
    else if (json_is_object(r) && !*jpath_text(r, "made") && node_record(node))
        conditions_add(list, probe_condition(PROBE_BACKUP_PENDING), next,
                       "the repository has no backup of this cluster yet");
    if (!status.error[0])
        list_claims(json_object_get(r, "claims"), list);
    if (*jpath_text(r, "settings_warning"))
        conditions_add(list, probe_condition(PROBE_BACKUP_SETTINGS),
                       "correct the file, then: `sudo kpeer config set backup.credentials_file=FILE` and "
                       "`sudo kpeer backup`",
                       "%s", jpath_text(r, "settings_warning"));
    if (json_is_false(json_object_get(r, "password_shown")))
        conditions_add(
            list, probe_condition(PROBE_BACKUP_PASSWORD), next,
            "the repository's password has not been shown yet, and a restore on new hosts needs it");
}
