#include "peer/executor/backup/restic/history.h"

#include <string.h>
#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/ledger.h"
#include "peer/executor/backup/restic/settings.h"

/* restic 0.14 reports only eight digits of a new snapshot's ID. Among 20,000, those are not always unique. */
#define VOLUME_KEY(id, path) TEXTF("%.8s %s", id, path)

static const char *fork_of(const struct history *h, const char *cluster)
{
    return jpath_text_or_null(h->ledger, TEXTF(LEDGER_ANCESTOR "%s", cluster));
}

static bool is_own(const struct history *h, const char *cluster, const char *made)
{
    return jpath_is(h->ledger, "cluster", cluster) ||
           (fork_of(h, cluster) && strcmp(made, jpath_text(h->ledger, "adopted")) < 0);
}

/* NAME=NUMBER becomes a field, and so does a tag without a value. */
static json_t *parse_tags(const json_t *tags)
{
    json_t *fields = json_object();

    for (size_t i = 0; json_is_string(json_array_get(tags, i)); i++) {
        char *name = TEXTF("%s", json_string_value(json_array_get(tags, i))), *value = text_split(name, '=');
        json_object_set_new(fields, name,
                            !value                      ? json_true()
                            : strcmp(name, "made") == 0 ? json_string(value)
                                                        : json_integer(strtoll(value, NULL, 10)));
    }
    return fields;
}

static int add_backup(struct history *h, const json_t *snapshot, const char *path, json_t *backup)
{
    const char *cluster = jpath_text(snapshot, "hostname"), *made = jpath_text(backup, "made"),
               *fork = fork_of(h, cluster);
    json_int_t order =
        json_object_get(backup, "order") ? jpath_number(backup, "order") : backup_name_time(made);
    size_t at = 0;

    while (at < json_array_size(h->backups) && jpath_number(json_array_get(h->backups, at), "order") > order)
        at++;
    return json_object_update_new(
               backup, json_pack("{s:s,s:s,s:s,s:I,s:b,s:b,s:b}", "snapshot", jpath_text(snapshot, "id"),
                                 "path", path, "cluster", cluster, "order", order, "own",
                                 is_own(h, cluster, made), "ancestor", fork != NULL, "past",
                                 fork ? strcmp(made, fork) <= 0 : is_own(h, cluster, made))) ||
           json_array_insert(h->backups, at, backup);
}

/* restic's copy, tag and repair give a snapshot a new ID, and record the original one. */
static int add_volume(struct history *h, const json_t *snapshot, const char *path)
{
    const char *id = jpath_text(snapshot, "id"), *original = jpath_text(snapshot, "original");
    bool own = is_own(h, jpath_text(snapshot, "hostname"), jpath_text(snapshot, "time"));
    json_auto_t *volume = json_pack("{s:s,s:s,s:b}", "id", id, "path", path, "own", own);
    const char *alias = VOLUME_KEY(original, path);

    return (original[0] && !json_object_get(h->volumes, alias) &&
            json_object_set(h->volumes, alias, volume)) ||
           json_object_set(h->volumes, VOLUME_KEY(id, path), volume);
}

static int add_snapshot(struct history *h, const json_t *snapshot)
{
    const char *path = jpath_text_or_null(snapshot, "paths.0");
    json_auto_t *tags = parse_tags(json_object_get(snapshot, "tags"));

    if (path && json_object_get(tags, RESTIC_VOLUME_TAG))
        return add_volume(h, snapshot, path);
    return path && backup_name_time(jpath_text(tags, "made")) ? add_backup(h, snapshot, path, tags) : 0;
}

/* One element of the array at a time, which takes a fraction of the memory. restic writes no blanks. */
static bool parse_snapshots(struct history *h, FILE *file)
{
    int first = getc(file), next = ungetc(getc(file), file);

    while (first == '[' && next != ']') {
        json_auto_t *snapshot = json_loadf(file, JSON_DISABLE_EOF_CHECK, NULL);
        if (!snapshot || add_snapshot(h, snapshot))
            return false;
        next = getc(file);
    }
    return first == '[' || first == 'n'; /* Go writes an empty list as null */
}

static int list_snapshots(struct history *h, struct err *err)
{
    cleanup_result struct spawn_result res = {0};
    FILE *file = fdopen(memfd_create("snapshots", MFD_CLOEXEC), "r");

    if (!file)
        return err_errno(err, errno, "cannot list the repository");
    const struct restic_call call = {RESTIC_ARGS("snapshots", "--json", "--no-lock", "--tag",
                                                 RESTIC_CLUSTER_TAG, "--tag", RESTIC_VOLUME_TAG),
                                     .out_fd = fileno(file)};
    int code = restic_run(h->ctx, h->settings, &call, &res, err);
    if (!code && (fseek(file, 0, SEEK_SET) || !parse_snapshots(h, file)))
        code = err_set(err, KPEER_EIO, "the output of restic snapshots is invalid");
    h->incomplete = !code && strstr(res.errout, "load snapshot"); /* its exit status is 0 */
    (void)fclose(file);
    return code == KPEER_ENOTFOUND ? (err->code = KPEER_EIO) : code;
}

int history_open(struct history *h, struct exec_ctx *ctx, const json_t *settings, struct err *err)
{
    *h = (struct history){ctx, settings, .backups = json_array(), .volumes = json_object()};
    if (settings_check(ctx, settings, err) || ledger_read(ctx, &h->ledger, err))
        return err->code;
    json_object_set_new(h->ledger, "cluster", json_string(restic_host(ctx, h->ledger)));
    return list_snapshots(h, err);
}

void history_close(struct history *h)
{
    json_decref(h->ledger);
    json_decref(h->backups);
    json_decref(h->volumes);
}

int history_read(const struct history *h, json_t *backup, json_t **out, struct err *err)
{
    if (catalog_load(h->ctx, h->settings, backup, out, err))
        return err->code;
    json_each (claim, json_object_get(*out, "claims")) {
        const char *path = TEXTF(RESTIC_VOLUMES "/%s", jpath_text(claim, "claim"));
        const json_t *volume = json_object_get(h->volumes, VOLUME_KEY(jpath_text(claim, "snapshot"), path));
        if (volume)
            json_object_set(claim, "snapshot", json_object_get(volume, "id"));
        else if (json_object_del(claim, "snapshot") == 0)
            json_object_set_new(claim, "lost", json_true());
    }
    return 0;
}
