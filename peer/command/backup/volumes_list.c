#include "peer/command/backup/volumes_list.h"

#include <string.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/copies.h"
#include "peer/command/base/local.h"
#include "peer/command/base/progress.h"
#include "peer/report/volumes.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/wire/field.h"

#define ASK_MS     40000
#define RESERVE_MS 90000
#define POLL_MS    1000

enum column { HOST, NAME, CLAIM, USED, STATE, BACKUP, REQUESTED, POLICY, PATH, EXPIRES, COLUMNS };

#define DELETED_SHOWN 5 /* claims whose restore is advised */

int volumes_ask(const struct call *call, bool recheck, json_t **out, struct err *err)
{
    return command_ask(call, "volumes", json_pack("{s:b}", "recheck", recheck), ASK_MS, out, err);
}

/* A host that has left its cluster keeps its data. */
static int list_without_agent(const struct call *call, json_t **out, struct err *err)
{
    cleanup_step struct step_result result = {0};
    struct volumes_host host = {.answer = VOLUMES_LISTED};
    struct step step = {.kind = STEP_VOLUMES};
    mem_clip_text(host.name, sizeof host.name, call->cfg.name);
    if (!host.name[0] && (gethostname(host.name, sizeof host.name - 1) != 0 || !field_name(host.name)))
        mem_clip_text(host.name, sizeof host.name, "localhost");
    memcpy(step.node_name, host.name, sizeof step.node_name);
    int code = local_step(&call->cfg, &step, NULL, &result, err);
    if (code)
        return code;
    host.note = result.blob;
    host.note_bytes = result.blob_bytes;
    fputs("No agent runs here, so only this host's volumes are listed.\n", stderr);
    *out = report_volumes(&host, 1);
    return *out ? 0 : err_set(err, KPEER_ENOMEM, "out of memory");
}

int volumes_find(const struct call *call, bool recheck, json_t **out, struct err *err)
{
    int code = volumes_ask(call, recheck, out, err);
    return code == KPEER_ENOAGENT && geteuid() == 0 ? list_without_agent(call, out, err) : code;
}

/* ---- the table ---- */

static bool has_claim(const json_t *volume)
{
    return jpath_is(volume, "state", "bound") || jpath_is(volume, "state", "missing");
}

static void add_backups(const struct call *call, const json_t *volumes)
{
    json_auto_t *repository = backup_repository_status(call);

    json_each (volume, volumes) {
        json_object_set_new(volume, "backup", json_null());
        json_each (claim, json_object_get(repository, "claims"))
            if (has_claim(volume) && jpath_is(claim, "claim", jpath_text(volume, "claim")))
                json_object_set(volume, "backup", claim);
    }
}

static void format_used(const json_t *volume, char *out, size_t room)
{
    if (jpath_is(volume, "state", "missing") || jpath_is(volume, "state", "unused"))
        snprintf(out, room, "-");
    else
        snprintf(out, room, "%s%s", jpath_flag(volume, "used_is_complete") ? "" : ">",
                 TEXT_SIZE(jpath_number(volume, "used_bytes")));
}

static enum writer_tint tint_of(const json_t *volume)
{
    if (jpath_is(volume, "state", "bound"))
        return TINT_GOOD;
    if (jpath_is(volume, "state", "unused") || jpath_is(volume, "state", "deleted"))
        return TINT_DIM;
    return jpath_is(volume, "state", "missing") ? TINT_BAD : TINT_WARN;
}

static int print_table(const struct call *call, const json_t *volumes, struct err *err)
{
    static const char *const fields[COLUMNS] = {"host", "name", "claim",          "",     "state",
                                                "",     "",     "reclaim_policy", "path", "expires"};
    const struct writer_column columns[COLUMNS] = {
        {"HOST", false},      {"VOLUME", false},
        {"CLAIM", false},     {"USED", false},
        {"STATE", false},     {"BACKUP", false},
        {"REQUESTED", false}, {"POLICY", true},
        {"PATH", true},       {"EXPIRES", !jpath_find(volumes, "state", "deleted")}};
    size_t rows = json_array_size(volumes);
    cleanup_free struct writer_cell *cells = calloc(rows * COLUMNS + 1, sizeof *cells);
    if (!cells)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    for (size_t i = 0; i < rows; i++) {
        const json_t *volume = json_array_get(volumes, i);
        struct writer_cell *row = &cells[i * COLUMNS];
        for (size_t k = 0; k < COLUMNS; k++) {
            const char *text = jpath_text(volume, fields[k]);
            writer_safe(row[k].text, sizeof row[k].text, text[0] ? text : "-");
        }
        format_used(volume, row[USED].text, sizeof row[USED].text);
        if (jpath_number(volume, "requested_bytes"))
            text_size(row[REQUESTED].text, (double)jpath_number(volume, "requested_bytes"));
        if (has_claim(volume))
            mem_clip_words(row[BACKUP].text, sizeof row[BACKUP].text,
                           backup_repository_age((char[64]){0}, json_object_get(volume, "backup")));
        row[STATE].tint = tint_of(volume);
    }
    return writer_table(&call->out, columns, COLUMNS, cells, rows, err);
}

/* ---- what to do ---- */

static const json_t *find_copy(const json_t *report, const char *claim)
{
    json_each (volume, json_object_get(report, "volumes"))
        if (jpath_is(volume, "claim", claim) && jpath_text(volume, "commands.restore")[0])
            return volume;
    return NULL;
}

static void mention_absent_hosts(FILE *to, const json_t *report, const char *claim)
{
    char names[ERR_TEXT_BYTES] = "";

    json_each (host, json_object_get(report, "hosts"))
        if (jpath_is(host, "state", "down"))
            text_append(names, sizeof names, ", ", "%s", jpath_text(host, "name"));
    if (names[0])
        fprintf(to,
                "\nThe claim %s may have moved, after a restored backup, to a host that is down (%s).\n"
                "Switch that host on first: the claim then gets its data automatically.\n",
                claim, names);
}

/* A copy on another host has its own advice. */
static void advise_on_missing(FILE *to, const json_t *report, const json_t *volume)
{
    const char *claim = jpath_text(volume, "claim");
    const char *host = jpath_text(volume, "host");
    if (jpath_flag(find_copy(report, claim), "is_newer"))
        return;
    mention_absent_hosts(to, report, claim);
    if (*jpath_text(volume, "backup.made"))
        fprintf(to, "\nThe claim %s has no data on %s. To restore it:\n  sudo kpeer volumes restore %s\n",
                claim, host, HINT_WORD(claim));
    else if (!find_copy(report, claim) && json_is_array(json_object_get(report, "bindings")))
        fprintf(to,
                "\nThe claim %s has no data: %s does not exist on %s.\nRestore that directory, or delete the "
                "claim and apply it again.\n",
                claim, jpath_text(volume, "path"), host);
}

static void advise_on_unused(FILE *to, const json_t *report, const json_t *volume)
{
    const char *claim = jpath_text(volume, "claim");
    const char *name = jpath_text(volume, "name");
    const char *host = jpath_text(volume, "host");
    const char *remove = jpath_text(volume, "commands.remove");
    const json_t *live = report_live_volume(report, claim);
    if (*jpath_text(volume, "commands.restore") && jpath_is(live, "state", "bound")) {
        fprintf(to,
                "\nThe claim %s uses outdated data on %s: it had moved to %s after the backup that was "
                "restored.\n"
                "To use the data on %s, and keep the other as a released volume:\n  %s\n"
                "To keep the claim as it is, give %s to another claim there, or delete it: see "
                "kpeer-volumes(1).\n",
                claim, jpath_text(live, "host"), host, host, jpath_text(volume, "commands.restore"), name);
    } else if (*jpath_text(volume, "commands.restore")) {
        const json_t *bound = live ? live : jpath_find(json_object_get(report, "bindings"), "claim", claim);
        fprintf(to, "\nThe claim %s has no data on %s, but %s has a copy. To use that copy:\n  %s\n", claim,
                jpath_text(bound, "host"), host, jpath_text(volume, "commands.restore"));
    } else if (jpath_is(volume, "state", "reserved")) {
        fprintf(to, "\n%s is reserved for %s: apply that claim again to get its data back.\n", name, claim);
        fprintf(to, VOLUMES_CLAIM_EXISTS, HINT_WORD(claim), HINT_WORD(name));
        if (remove[0])
            fprintf(to, "To delete the reserved data instead, on %s:\n  %s\n", host, remove);
    } else if (live && remove[0]) {
        fprintf(to,
                "\n%s on %s has other data of %s, whose live copy is on %s. It may have writes that the live "
                "copy lacks.\nTo use that data, see --from in kpeer-volumes(1). If you do not need it, run "
                "on %s:\n  %s\n",
                name, host, claim, jpath_text(live, "host"), host, remove);
    } else if (remove[0]) {
        fprintf(to,
                "\nNo claim uses the data in %s on %s. To give it to a claim or delete it, run there:\n  "
                "%s\n  %s\n",
                name, host, jpath_text(volume, "commands.give"), remove);
    } else if (json_is_array(json_object_get(report, "bindings"))) {
        fprintf(to, "\nKeep %s on %s: the host with the live copy of its claim does not answer.\n", name,
                host);
    }
}

static void print_advice(FILE *to, const json_t *report, const json_t *volume)
{
    if (jpath_is(volume, "state", "missing"))
        advise_on_missing(to, report, volume);
    else if (json_is_object(json_object_get(volume, "commands")) && !jpath_is(volume, "state", "deleted"))
        advise_on_unused(to, report, volume);
}

static void advise_on_deleted(FILE *to, const json_t *report)
{
    size_t count = 0;
    json_each (volume, json_object_get(report, "volumes")) {
        const char *claim = jpath_text(volume, "claim");
        if (volume != copies_find_newest(report, claim) || count++ >= DELETED_SHOWN)
            continue;
        if (count == 1)
            fputs(
                "\nThe data of a deleted claim is kept until it expires, or until its disk needs the room.\n",
                to);
        if (*jpath_text(volume, "commands.restore")) /* without --from, a doubtful choice is refused */
            fprintf(to, "To get %s back:\n  sudo kpeer volumes restore %s\n", claim, HINT_WORD(claim));
        else if (report_live_volume(report, claim))
            fprintf(to,
                    "%s was created again. To see what would give it its earlier data:\n"
                    "  sudo kpeer volumes restore %s --from %s --dry-run\n",
                    claim, HINT_WORD(claim), HINT_WORD(jpath_text(volume, "name")));
    }
    if (count > DELETED_SHOWN)
        fprintf(to,
                "There are %zu more. To get back all claims of a namespace, with its other objects, choose a "
                "backup\n"
                "from before the deletion, and see \"Restore a namespace\" in kpeer's docs/restore.md:\n  "
                "sudo kpeer backup --list\n",
                count - DELETED_SHOWN);
}

static void print_problems(FILE *to, const json_t *report)
{
    const json_t *hosts = json_object_get(report, "hosts");
    json_each (host, hosts) {
        if (!jpath_is(host, "state", "listed"))
            fprintf(to, "\nVolumes of %s are not listed: %s\n", jpath_text(host, "name"),
                    jpath_text(host, "problem"));
        if (jpath_number(host, "unlisted"))
            fprintf(to, "\nThe oldest %lld deleted claims of %s are not listed.\n",
                    jpath_number(host, "unlisted"), jpath_text(host, "name"));
    }
    const char *before = "\n";
    json_each (binding, json_object_get(report, "bindings")) {
        const char *claim = jpath_text(binding, "claim");
        if (jpath_is(jpath_find(hosts, "name", jpath_text(binding, "host")), "state", "listed"))
            continue;
        fprintf(to, "%sThe live copy of %s is on %s, which is not listed.\n", before,
                claim[0] ? claim : jpath_text(binding, "name"), jpath_text(binding, "host"));
        before = "";
    }
    if (!json_is_array(json_object_get(report, "bindings")) &&
        json_array_size(json_object_get(report, "volumes")))
        fputs("\nkpeer could not ask the Kubernetes API, so it does not know which copies are in use.\n"
              "The states above are the hosts' last records: delete nothing because of them.\n",
              to);
}

int volumes_list(struct call *call, struct err *err)
{
    json_auto_t *report = NULL;
    int code = volumes_find(call, true, &report, err);
    if (code)
        return code;
    const json_t *volumes = json_object_get(report, "volumes");
    const json_t *hosts = json_object_get(report, "hosts");
    json_each (host, hosts)
        json_object_del(host, "checked");
    add_backups(call, volumes);
    if (writer_is_data(&call->out))
        return writer_value(&call->out, report, err);
    if (json_array_size(volumes) > 0)
        code = print_table(call, volumes, err);
    else
        fputs("No volumes.\n", call->out.to);
    json_each (volume, volumes)
        print_advice(call->out.to, report, volume);
    advise_on_deleted(call->out.to, report);
    print_problems(call->out.to, report);
    return code;
}

/* ---- after a restore ---- */

/* Whether a host with data or claims has yet to be compared with the restored API. */
static bool is_unsettled(const json_t *report, bool new_host)
{
    const json_t *hosts = json_object_get(report, "hosts");
    const json_t *volumes = json_object_get(report, "volumes");
    json_each (volume, volumes) /* such a copy is about to get another name */
        if (*jpath_text(volume, "commands.restore") &&
            jpath_find(json_object_get(report, "bindings"), "name", jpath_text(volume, "name")))
            return true;
    json_each (host, hosts) {
        if (new_host && !jpath_flag(host, "checked"))
            return true;
        json_each_while (volume, volumes, !jpath_flag(host, "checked"))
            if (jpath_is(volume, "host", jpath_text(host, "name")) && !jpath_is(volume, "state", "unused"))
                return true;
    }
    return false;
}

int volumes_await_check(const struct call *call, bool new_host, json_t **out, struct err *err)
{
    long long until_ms = progress_now_ms() + RESERVE_MS;
    int code = volumes_ask(call, false, out, err);
    if (!code && is_unsettled(*out, new_host))
        fputs("Checking the hosts' volumes against the restored cluster.\n", stderr);
    while (!code && is_unsettled(*out, new_host) && progress_now_ms() < until_ms && !command_stopped()) {
        command_pause(POLL_MS);
        json_decref(*out);
        *out = NULL;
        code = volumes_ask(call, false, out, err);
    }
    return code;
}

json_t *volumes_after_restore(const struct call *call, bool new_host, FILE *to)
{
    json_auto_t *report = NULL;
    int code = volumes_await_check(call, new_host, &report, &(struct err){0});
    if (code || is_unsettled(report, new_host))
        fputs("\nNot all volumes are checked yet. Before you apply claims again, run: sudo kpeer volumes\n",
              to);
    if (code)
        return NULL;
    const json_t *volumes = json_object_get(report, "volumes");
    json_t *affected = json_array();
    json_each (volume, volumes) {
        if (jpath_is(volume, "state", "reserved") || jpath_is(volume, "state", "missing") ||
            jpath_is(volume, "state", "orphaned") ||
            (jpath_is(volume, "state", "released") && *jpath_text(volume, "commands.restore"))) {
            print_advice(to, report, volume);
            json_array_append(affected, volume);
        }
    }
    print_problems(to, report);
    return affected;
}
