#include "peer/command/backup/copies.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/backup_name.h"
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/report/volumes.h"
#include "protocol/base/hint.h"

#define PREFIX      "local-"
#define TOGETHER_S  600
#define NAMES_BYTES 2048      /* of the claims in one request, which must leave room for the notes */
#define TINY_BYTES  (1 << 20) /* below this, a directory's own blocks decide its size */

bool copies_is_name(const char *text)
{
    const char *id = text_after(text, PREFIX);

    return id && apps_is_volume(id);
}

const json_t *copies_find_named(const json_t *report, const char *claim, const char *name, struct err *err)
{
    json_each (row, json_object_get(report, "volumes"))
        if (jpath_is(row, "name", name) && jpath_is(row, "claim", claim) &&
            json_is_object(json_object_get(row, "commands")))
            return row;
    err_set(err, KPEER_ENOTFOUND, "no host lists %s as unused data of claim %s", name, claim);
    err_hint(err, "to list the volumes: `sudo kpeer volumes`");
    return NULL;
}

static bool is_deleted_claim(const json_t *row, const char *claim)
{
    return jpath_is(row, "state", "deleted") && jpath_is(row, "claim", claim);
}

static bool is_later(const json_t *row, const json_t *other)
{
    return strcmp(jpath_text(row, "deleted"), jpath_text(other, "deleted")) > 0;
}

const json_t *copies_find_newest(const json_t *report, const char *claim)
{
    const json_t *newest = NULL;

    json_each (row, json_object_get(report, "volumes"))
        if (is_deleted_claim(row, claim) && (!newest || is_later(row, newest)))
            newest = row;
    return newest;
}

/* The name does not depend on the hosts' clocks. It changes if the claim was restored in between. */
const json_t *copies_find_since(const json_t *report, const char *claim, const char *name, const char *made)
{
    const json_t *first = NULL;

    json_each (row, json_object_get(report, "volumes")) {
        if (!is_deleted_claim(row, claim))
            continue;
        if (jpath_is(row, "name", name))
            return row;
        if (strcmp(jpath_text(row, "deleted"), made) >= 0 && (!first || is_later(first, row)))
            first = row;
    }
    return first;
}

bool copies_is_claim_served(const json_t *report, const char *claim)
{
    const json_t *live = report_live_volume(report, claim);

    if (live)
        return jpath_is(live, "state", "bound");
    return jpath_find(json_object_get(report, "bindings"), "claim", claim) != NULL;
}

static bool is_much_smaller(const json_t *row, json_int_t bytes)
{
    return bytes > TINY_BYTES && jpath_flag(row, "used_is_complete") &&
           jpath_number(row, "used_bytes") < bytes / 2;
}

static int refuse_smaller(const json_t *row, const char *other, json_int_t bytes, struct err *err)
{
    const char *claim = jpath_text(row, "claim");

    err_set(err, KPEER_EREFUSED,
            "%s: the data that was deleted last may be the wrong one: it is much smaller. Candidates: %s "
            "(%s), %s (%s)",
            claim, jpath_text(row, "name"), TEXT_SIZE(jpath_number(row, "used_bytes")), other,
            TEXT_SIZE(bytes));
    return err_hint(err, "choose one: `sudo kpeer volumes restore %s --only --from %s`", HINT_WORD(claim),
                    HINT_WORD(other));
}

int copies_check_choice(const json_t *report, const json_t *row, const json_t *backup, struct err *err)
{
    json_each (other, json_object_get(report, "volumes"))
        if (is_deleted_claim(other, jpath_text(row, "claim")) &&
            is_much_smaller(row, jpath_number(other, "used_bytes")))
            return refuse_smaller(row, jpath_text(other, "name"), jpath_number(other, "used_bytes"), err);
    if (is_much_smaller(row, jpath_number(backup, "bytes")))
        return refuse_smaller(row, BACKUP_LATEST, jpath_number(backup, "bytes"), err);
    return 0;
}

bool copies_add(struct migration *m, const json_t *row)
{
    const char *claim = jpath_text(row, "claim");
    size_t bytes = strlen(claim);

    for (size_t i = 0; i < m->copy_count; i++) {
        bytes += strlen(m->copy[i].claim);
        if (strcmp(m->copy[i].claim, claim) == 0)
            return false;
    }
    if (m->copy_count == 0) {
        mem_clip_text(m->claim, sizeof m->claim, claim);
        mem_clip_text(m->target, sizeof m->target, jpath_text(row, "host"));
        mem_clip_text(m->from, sizeof m->from, jpath_text(row, "name"));
    }
    if (m->copy_count == MIGRATION_COPIES_MAX || bytes > NAMES_BYTES || !jpath_is(row, "host", m->target))
        return false;
    struct migration_copy *copy = &m->copy[m->copy_count++];
    mem_clip_text(copy->id, sizeof copy->id, jpath_text(row, "name") + strlen(PREFIX));
    mem_clip_text(copy->claim, sizeof copy->claim, claim);
    return true;
}

static int64_t seconds_between(const json_t *row, const json_t *other)
{
    return llabs(backup_name_time(jpath_text(row, "deleted")) -
                 backup_name_time(jpath_text(other, "deleted")));
}

/* Of several copies of a neighbor, the one that was deleted at the closest time. */
static bool is_neighbor(const json_t *report, const json_t *row, const json_t *other)
{
    const char *claim = jpath_text(row, "claim");

    if (!jpath_is(other, "state", "deleted") || seconds_between(row, other) > TOGETHER_S ||
        strncmp(claim, jpath_text(other, "claim"), strcspn(claim, "/") + 1) != 0)
        return false;
    json_each (rival, json_object_get(report, "volumes"))
        if (is_deleted_claim(rival, jpath_text(other, "claim")) &&
            seconds_between(row, rival) < seconds_between(row, other))
            return false;
    return true;
}

void copies_add_neighbors(struct migration *m, const json_t *report, const json_t *row)
{
    json_each (other, json_object_get(report, "volumes"))
        if (is_neighbor(report, row, other))
            (void)copies_add(m, other);
}
