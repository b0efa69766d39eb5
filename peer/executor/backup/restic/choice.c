/* Which backup a name stands for, and whether the newest one is a safe default. */
#include <string.h>

#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/history.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/cluster/archive/retention.h"
#include "protocol/base/hint.h"

#define RECENT_S                                                                                             \
    (14 * RETENTION_DAY_S) /* after that, a recreated claim that is no smaller counts as wanted */
#define LIST_HINT "to list the backups: `sudo kpeer backup --list`"

static bool is_match(const json_t *backup, const struct history_query *query)
{
    const char *made = jpath_text(backup, "made");

    if (query->needs_objects && json_object_get(backup, CATALOG_NO_OBJECTS_TAG))
        return false;
    return backup_name_matches(made, query->made) ||
           (query->or_earlier && jpath_flag(backup, "past") && strcmp(made, query->made) < 0);
}

/* Appends the newest match among this cluster's past, or else that of each other cluster. */
static int find_matches(const struct history *h, const struct history_query *query, bool past, json_t *found,
                        struct err *err)
{
    json_each_while (backup, h->backups, !(past && json_array_size(found))) {
        json_auto_t *catalog = NULL;
        if (jpath_flag(backup, "past") != past || !is_match(backup, query) ||
            jpath_find(found, "cluster", jpath_text(backup, "cluster")))
            continue;
        if (history_read(h, backup, &catalog, err))
            return err_hint(err, "%s",
                            TEXTF("%s%schoose another backup", err->hint, err->hint[0] ? "; or " : ""));
        if (query->claim ? catalog_data(catalog, "claim", query->claim) : json_object_get(catalog, "version"))
            json_array_append(found, catalog);
    }
    return 0;
}

static int report_clusters(const json_t *found, struct err *err)
{
    char names[ERR_TEXT_BYTES] = "";

    json_each (catalog, found)
        text_append(names, sizeof names, "; ", "%s of %s (claims: %zu)", jpath_text(catalog, "made"),
                    jpath_text(catalog, "cluster"), json_array_size(json_object_get(catalog, "claims")));
    err_set(err, KPEER_EREFUSED, "several clusters have such a backup: %s", names);
    return err_hint(err, "give the backup's full name; " LIST_HINT);
}

int history_find(const struct history *h, const struct history_query *query, json_t **out, struct err *err)
{
    const char *made = strcmp(query->made, BACKUP_LATEST) ? query->made : "";
    json_auto_t *found = json_array();

    if (find_matches(h, query, true, found, err) ||
        (!json_array_size(found) && find_matches(h, query, false, found, err)))
        return err->code;
    if (json_array_size(found) > 1 && !backup_name_time(made))
        return report_clusters(found, err);
    *out = json_incref(json_array_get(found, 0));
    if (*out)
        return 0;
    err_set(err, KPEER_ENOTFOUND, "the repository has no backup%s%s%s%s", query->claim ? " of claim " : "",
            query->claim ? query->claim : "", made[0] ? " from " : "", made);
    return err_hint(err, LIST_HINT);
}

json_t *history_versions(const struct history *h)
{
    json_t *versions = json_object();

    json_each (backup, h->backups) {
        json_auto_t *catalog = NULL;
        if (history_read(h, backup, &catalog, &(struct err){0}))
            continue;
        json_each (claim, json_object_get(catalog, "claims"))
            if (json_object_get(claim, "snapshot"))
                json_array_append_new(yamljson_array(versions, jpath_text(claim, "claim")),
                                      catalog_describe(catalog, claim));
    }
    return versions;
}

/* Why the user may want `other` instead; NULL if there is no reason. */
static const char *compare_versions(const json_t *newest, const json_t *other, enum history_scope scope)
{
    bool is_past = jpath_flag(other, "past"),
         is_same = jpath_is(other, "uid", jpath_text(newest, "uid")) ||
                   jpath_is(other, "origin", jpath_text(newest, "origin"));
    uint64_t bytes = (uint64_t)jpath_number(other, "bytes");
    int64_t age_s =
        backup_name_time(jpath_text(newest, "backup")) - backup_name_time(jpath_text(other, "backup"));

    if (!is_same && scope == HISTORY_SAME_CLAIM)
        return NULL;
    if (!is_same && bytes > (age_s < RECENT_S ? 0 : (uint64_t)jpath_number(newest, "bytes")))
        return is_past ? "the claim was recreated" : "another cluster has a claim of that name";
    if (!is_past || !is_same)
        return NULL;
    if (retention_has_shrunk(bytes, (uint64_t)jpath_number(newest, "bytes")))
        return "it is much smaller";
    if (jpath_text(newest, "warning")[0] && !jpath_text(other, "warning")[0])
        return "it is inconsistent";
    return !jpath_flag(newest, "signed") && jpath_flag(other, "signed") ? "no master has signed it" : NULL;
}

#define CANDIDATE(version)                                                                                   \
    TEXTF("%s (%s)", jpath_text(version, "backup"), TEXT_SIZE(jpath_number(version, "bytes")))

int history_check_choice(const json_t *versions, const json_t *catalog, const char *claim,
                         enum history_scope scope, struct err *err)
{
    json_auto_t *newest = catalog_describe(catalog, catalog_data(catalog, "claim", claim));
    const char *reason = jpath_flag(catalog, "past") ? NULL : "it is from another cluster";
    const json_t *other = NULL;

    for (size_t i = 0; !reason && (other = json_array_get(json_object_get(versions, claim), i)) != NULL; i++)
        reason = compare_versions(newest, other, scope);
    if (!reason)
        return 0;
    err_set(err, KPEER_EREFUSED, "%s: the newest backup may be the wrong one: %s. Candidates: %s%s%s", claim,
            reason, CANDIDATE(newest), other ? ", " : "", other ? CANDIDATE(other) : "");
    /* Without --only, --from would also take the other claims of the pod back to that backup. */
    return err_hint(err,
                    "restore each claim separately, and choose this one's backup: "
                    "`sudo kpeer volumes restore %s --only --from %s`",
                    HINT_WORD(claim), HINT_WORD(jpath_text(other ? other : newest, "backup")));
}

json_t *history_last_snapshots(struct exec_ctx *ctx, const json_t *settings)
{
    cleanup_history struct history h = {0};
    json_auto_t *catalog = NULL;
    json_auto_t *own = json_object();
    json_t *snapshots = json_object();
    struct err ignored = {0};

    if (history_open(&h, ctx, settings, &ignored) ||
        history_find(&h, &(struct history_query){.made = ""}, &catalog, &ignored))
        return snapshots;
    json_each_member (key, volume, h.volumes)
        if (jpath_flag(volume, "own")) /* Another cluster may delete its snapshots at any time. */
            json_object_set_new(own, jpath_text(volume, "id"), json_true());
    json_each (claim, json_object_get(catalog, "claims"))
        if (json_object_get(own, jpath_text(claim, "snapshot")))
            json_object_set(snapshots, jpath_text(claim, "claim"), json_object_get(claim, "snapshot"));
    return snapshots;
}
