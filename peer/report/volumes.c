#include "peer/report/volumes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/backup_name.h"
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/base/volumes.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

static const struct {
    const char *state, *problem;
} answers[] = {
    [VOLUMES_SILENT] = {"older", "it is up, but does not answer: see sudo kpeer why"},
    [VOLUMES_SLOW] = {"timeout", "it did not list its volumes in time: check its disk"},
    [VOLUMES_LISTED] = {"listed", ""},
    [VOLUMES_DOWN] = {"down", "it does not answer: see sudo kpeer members"},
};

/* What the acting master has read from the API. */
struct bindings {
    bool known;
    struct volume_list list;
};

static const char *state_on_record(const struct volume *v)
{
    if (v->flags & VOLUME_MISSING)
        return "missing";
    if (v->flags & VOLUME_BOUND)
        return "bound";
    if (v->flags & VOLUME_MOVING)
        return "moving";
    if (v->deleted_s)
        return "deleted";
    if (v->flags & VOLUME_OWED)
        return "reserved";
    if (v->flags & (VOLUME_RELEASED | VOLUME_DELETING))
        return "released";
    return v->claim[0] || (v->flags & VOLUME_DATA) ? "orphaned" : "unused";
}

/* Makes the host's record say what it will after the master's next order. `api` is the PersistentVolume of
 * that name, or NULL. False: the volume is not on this host at all. */
static bool follow_binding(struct volume *v, const char *host, const struct volume *api)
{
    bool is_here = api && strcmp(api->node, host) == 0;
    bool was_in_use = (v->flags & (VOLUME_BOUND | VOLUME_OWED)) != 0;

    v->flags &= ~(uint32_t)VOLUME_BOUND;
    if (is_here && (api->flags & VOLUME_BOUND)) {
        v->flags |= VOLUME_BOUND | (api->flags & VOLUME_RETAIN);
        v->deleted_s = 0;
        v->requested_bytes = api->requested_bytes;
    } else if (v->flags & VOLUME_MISSING) {
        return false;
    } else if (is_here ? (api->flags & VOLUME_RELEASED) != 0 : api && (was_in_use || !v->claim[0])) {
        v->flags = (v->flags & ~(uint32_t)VOLUME_OWED) | VOLUME_RELEASED;
    }
    if (api && !is_here && was_in_use && volume_is_ahead(v, api))
        v->flags |= VOLUME_AHEAD;
    if (api && api->claim[0] && (!v->claim[0] || (v->flags & VOLUME_BOUND)))
        memcpy(v->claim, api->claim, sizeof v->claim);
    return true;
}

static json_t *describe_volume(const char *host, const struct volume *v, uint32_t keep_s)
{
    const char *policy = (v->flags & (VOLUME_BOUND | VOLUME_RETAIN)) == VOLUME_BOUND ? "Delete" : "Retain";
    json_t *requested = v->requested_bytes ? json_integer((json_int_t)v->requested_bytes) : json_null();
    return json_pack("{s:s,s:s+,s:s?,s:s,s:o,s:I,s:b,s:s?,s:s++,s:s?,s:s?,s:b,s:n}", "host", host, "name",
                     "local-", v->id, "claim", v->claim[0] ? v->claim : NULL, "state", state_on_record(v),
                     "requested_bytes", requested, "used_bytes", (json_int_t)v->used_bytes,
                     "used_is_complete", !(v->flags & VOLUME_PARTIAL), "reclaim_policy",
                     v->flags & (VOLUME_BOUND | VOLUME_OWED) ? policy : NULL, "path", VOLUMES_DIR, "/", v->id,
                     "deleted", v->deleted_s ? BACKUP_NAME(v->deleted_s) : NULL, "expires",
                     v->deleted_s ? BACKUP_NAME(v->deleted_s + keep_s) : NULL, "is_newer",
                     (v->flags & VOLUME_AHEAD) != 0, "commands");
}

/* ---- what to do with a volume that no claim uses ---- */

const json_t *report_live_volume(const json_t *report, const char *claim)
{
    json_each (volume, json_object_get(report, "volumes"))
        if (jpath_is(volume, "claim", claim) &&
            (jpath_is(volume, "state", "bound") || jpath_is(volume, "state", "missing")))
            return volume;
    return NULL;
}

/* A copy may be the last one until its claim's live copy was seen. Without the claims' names, any claim on a
 * host that was not listed could be that one. */
static bool may_be_needed(const json_t *report, const json_t *volume)
{
    const json_t *bindings = json_object_get(report, "bindings");
    const json_t *live = report_live_volume(report, jpath_text(volume, "claim"));

    if (!json_is_array(bindings) || live)
        return !json_is_array(bindings) || jpath_is(live, "state", "missing");
    json_each (binding, bindings) {
        const json_t *host =
            jpath_find(json_object_get(report, "hosts"), "name", jpath_text(binding, "host"));
        if (jpath_is(binding, "claim", jpath_text(volume, "claim")) ||
            (!jpath_text(binding, "claim")[0] && !jpath_is(host, "state", "listed")))
            return true;
    }
    return false;
}

static json_t *commands_for(const json_t *report, const json_t *volume)
{
    const char *name = jpath_text(volume, "name"), *claim = jpath_text(volume, "claim");
    const json_t *live = report_live_volume(report, claim);
    bool is_newer = jpath_flag(volume, "is_newer");
    bool is_bound = live || jpath_find(json_object_get(report, "bindings"), "claim", claim);
    bool is_needed = may_be_needed(report, volume) || (live && is_newer);
    const char *restore = TEXTF("sudo kpeer volumes restore %s --from %s", HINT_WORD(claim), HINT_WORD(name));

    if (jpath_is(volume, "state", "deleted")) {
        bool replaces_nothing = live ? jpath_is(live, "state", "missing") : !is_needed;
        return json_pack("{s:n,s:n,s:s?}", "give", "remove", "restore", replaces_nothing ? restore : NULL);
    }
    if (!jpath_is(volume, "state", "reserved") && !jpath_is(volume, "state", "released") &&
        !jpath_is(volume, "state", "orphaned"))
        return json_null();
    return json_pack("{s:s,s:s?,s:s?}", "give",
                     TEXTF("sudo kpeer volumes give %s %s", HINT_WORD(name),
                           HINT_WORD(claim[0] ? claim : "NAMESPACE/CLAIM")),
                     "remove", is_needed ? NULL : TEXTF("sudo kpeer volumes remove %s", HINT_WORD(name)),
                     "restore",
                     jpath_is(live, "state", "missing") || (is_bound && is_newer) ? restore : NULL);
}

/* ---- the report ---- */

static int compare_hosts(const void *a, const void *b)
{
    return strcmp(((const struct volumes_host *)a)->name, ((const struct volumes_host *)b)->name);
}

/* Volumes with a claim come first. */
static int compare_volumes(const void *a, const void *b)
{
    const struct volume *one = a;
    const struct volume *other = b;
    int order = !one->claim[0] - !other->claim[0];
    if (order == 0)
        order = strcmp(one->claim, other->claim);
    return order ? order : strcmp(one->id, other->id);
}

static void add_host(const struct volumes_host *host, const struct bindings *api, json_t *hosts,
                     json_t *volumes)
{
    cleanup_volume_note struct volume_note note = {.node = ""};
    const char *state = answers[host->answer].state;
    if (!host->note || volume_note_decode(host->note, host->note_bytes, &note, NULL) != 0)
        mem_clip_words(note.problem, sizeof note.problem,
                       host->answer == VOLUMES_LISTED ? "its answer is invalid"
                                                      : answers[host->answer].problem);
    if (host->answer == VOLUMES_LISTED && note.problem[0])
        state = "problem";
    json_array_append_new(hosts, json_pack("{s:s,s:s,s:s?,s:I,s:b}", "name", host->name, "state", state,
                                           "problem", note.problem[0] ? note.problem : NULL, "unlisted",
                                           (json_int_t)note.unlisted, "checked", host->checked));
    if (note.list.count > 1)
        qsort(note.list.item, note.list.count, sizeof note.list.item[0], compare_volumes);
    for (size_t i = 0; i < note.list.count; i++) {
        struct volume *v = &note.list.item[i];
        if (!api->known || follow_binding(v, host->name, volume_find(&api->list, v->id)))
            json_array_append_new(volumes, describe_volume(host->name, v, note.keep_s));
    }
}

/* Another master may have been cut off, or replaced by a restore. The caller releases the list. */
static struct bindings read_bindings(const struct volumes_host *hosts, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        cleanup_volume_note struct volume_note note = {.node = ""};
        if (!hosts[i].acting || !hosts[i].note ||
            volume_note_decode(hosts[i].note, hosts[i].note_bytes, &note, NULL) != 0)
            continue;
        const struct bindings api = {note.has_bindings, note.bindings};
        note.bindings = (struct volume_list){0};
        if (api.list.count > 1)
            qsort(api.list.item, api.list.count, sizeof api.list.item[0], compare_volumes);
        return api;
    }
    return (struct bindings){.known = false};
}

static json_t *describe_bindings(const struct bindings *api)
{
    json_t *rows = api->known ? json_array() : json_null();

    for (size_t i = 0; i < api->list.count; i++) {
        const struct volume *v = &api->list.item[i];
        if (v->flags & VOLUME_BOUND)
            json_array_append_new(rows, json_pack("{s:s+,s:s?,s:s,s:b}", "name", "local-", v->id, "claim",
                                                  v->claim[0] ? v->claim : NULL, "host", v->node,
                                                  "is_ephemeral", (v->flags & VOLUME_SCRATCH) != 0));
    }
    return rows;
}

json_t *report_volumes(const struct volumes_host *hosts, size_t count)
{
    cleanup_free struct volumes_host *sorted = calloc(count + 1, sizeof *sorted);
    json_t *report = sorted ? json_pack("{s:[],s:[]}", "hosts", "volumes") : NULL;
    if (!report)
        return NULL;
    memcpy(sorted, hosts, count * sizeof *sorted);
    qsort(sorted, count, sizeof *sorted, compare_hosts);
    struct bindings api = read_bindings(hosts, count);
    for (size_t i = 0; i < count; i++)
        add_host(&sorted[i], &api, json_object_get(report, "hosts"), json_object_get(report, "volumes"));
    json_object_set_new(report, "bindings", describe_bindings(&api));
    volume_list_fini(&api.list);
    json_each (volume, json_object_get(report, "volumes"))
        if (!jpath_is(volume, "state", "bound"))
            json_object_set_new(volume, "commands", commands_for(report, volume));
    return report;
}
