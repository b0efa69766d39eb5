#include "peer/command/backup/restore_kept.h"

#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/copies.h"
#include "peer/command/backup/volumes_list.h"
#include "protocol/base/hint.h"

int restore_kept_run(struct restoring *r, json_t *rows, struct err *err)
{
    command_stop_by_signals();
    while (json_array_size(rows) > 0) {
        struct migration m = {.only = true, .missing = true};
        for (size_t i = json_array_size(rows); i-- > 0;)
            if (copies_add(&m, json_array_get(rows, i)))
                json_array_remove(rows, i);
        int code = restoring_run(r, m, err);
        if (code == KPEER_ECANCELED || code == KPEER_ESTATE || command_stopped())
            return code;
        if (code) {
            restoring_say(r, err->text);
            r->failure = *err;
        }
    }
    return 0;
}

static void mention_copy(const struct restoring *r, const json_t *row)
{
    restoring_say(r, TEXTF("%s keeps the data that claim %s had when it was deleted at %s (%s); to use that: "
                           "sudo kpeer volumes restore %s --from %s",
                           jpath_text(row, "host"), jpath_text(row, "claim"), jpath_text(row, "deleted"),
                           TEXT_SIZE(jpath_number(row, "used_bytes")), HINT_WORD(jpath_text(row, "claim")),
                           HINT_WORD(jpath_text(row, "name"))));
}

static bool is_newest_copy(const json_t *volumes, const json_t *row)
{
    return row == copies_find_newest(volumes, jpath_text(row, "claim"));
}

void restore_kept_select_all(struct restoring *r, const json_t *volumes, json_t *rows)
{
    json_each (row, json_object_get(volumes, "volumes")) {
        if (!is_newest_copy(volumes, row) || copies_is_claim_served(volumes, jpath_text(row, "claim")))
            continue;
        if (copies_check_choice(volumes, row, NULL, &r->doubt) == 0)
            json_array_append(rows, row);
        else
            restoring_say(r, TEXTF("skipping %s", r->doubt.text));
    }
}

void restore_kept_prefer(const struct restoring *r, const json_t *volumes, json_t *claims, json_t *rows)
{
    for (size_t i = json_array_size(claims); i-- > 0;) {
        const json_t *claim = json_array_get(claims, i);
        const json_t *row = copies_find_since(volumes, jpath_text(claim, "claim"),
                                              TEXTF("local-%s", jpath_text(claim, "id")), r->request.from);
        if (row && jpath_flag(claim, "deleted")) {
            json_array_append_new(rows, json_deep_copy(row));
            json_array_remove(claims, i);
        }
    }
}

void restore_kept_mention_others(const struct restoring *r, const json_t *volumes, const json_t *answer)
{
    json_each (older, json_object_get(answer, "older"))
        if (!copies_find_newest(volumes, jpath_text(older, "claim")))
            restoring_say(
                r, TEXTF("the newest backup lacks a deleted claim; to restore it: sudo kpeer volumes "
                         "restore %s --only --from %s",
                         HINT_WORD(jpath_text(older, "claim")), HINT_WORD(jpath_text(older, "backup"))));
    json_each_while (row, json_object_get(volumes, "volumes"), !r->follows_cluster) {
        const char *claim = jpath_text(row, "claim");
        if (is_newest_copy(volumes, row) && !copies_is_claim_served(volumes, claim) &&
            !jpath_find(json_object_get(answer, "claims"), "claim", claim))
            mention_copy(r, row);
    }
}

int restore_kept_wanted(struct restoring *r, const char *made, struct err *err)
{
    json_auto_t *volumes = NULL, *rows = json_array();

    if (volumes_ask(r->call, false, &volumes, err))
        return err->code;
    json_each_member (claim, name, r->wanted) {
        const json_t *row = copies_find_since(volumes, claim, json_string_value(name), made);
        if (row && copies_is_claim_served(volumes, claim))
            mention_copy(r, row);
        else if (row)
            json_array_append_new(rows, json_deep_copy(row));
    }
    json_each (row, rows)
        json_object_del(r->wanted, jpath_text(row, "claim"));
    return restore_kept_run(r, rows, err);
}

static void warn_of_unlisted_hosts(const struct restoring *r, const json_t *volumes)
{
    json_each (host, json_object_get(volumes, "hosts"))
        if (!jpath_is(host, "state", "listed"))
            restoring_say(r, TEXTF("%s does not list its volumes, and may keep newer data of %s",
                                   jpath_text(host, "name"), r->request.claim));
}

/* Without --from, the kept data of a deleted claim comes before an older backup. *out stays NULL for a
 * backup. */
static int choose_copy(const struct restoring *r, const json_t *volumes, const json_t **out, struct err *err)
{
    const struct migration *m = &r->request;
    json_auto_t *repository = backup_repository_status(r->call);
    const json_t *backup = jpath_find(json_object_get(repository, "claims"), "claim", m->claim);
    bool is_named = copies_is_name(m->from);
    const json_t *row =
        is_named ? copies_find_named(volumes, m->claim, m->from, err) : copies_find_newest(volumes, m->claim);

    if (!row && !is_named && !copies_is_claim_served(volumes, m->claim))
        warn_of_unlisted_hosts(r, volumes);
    if (!row)
        return is_named ? err->code : 0;
    bool is_elsewhere = m->target[0] && !jpath_is(row, "host", m->target);
    bool is_older = strcmp(jpath_text(backup, "made"), jpath_text(row, "deleted")) > 0;
    if (!is_named && repository && (is_elsewhere || is_older)) {
        mention_copy(r, row);
        return 0;
    }
    if (is_elsewhere) {
        err_set(err, KPEER_EREFUSED, "the data of claim %s is on %s", m->claim, jpath_text(row, "host"));
        return err_hint(err, "restore it without naming a host, then: `sudo kpeer volumes move %s %s`",
                        HINT_WORD(m->claim), HINT_WORD(m->target));
    }
    *out = row;
    return is_named ? 0 : copies_check_choice(volumes, row, backup, err);
}

int restore_kept_choose(struct restoring *r, struct err *err)
{
    json_auto_t *volumes = NULL;
    const json_t *row = NULL;

    if (r->request.from[0] && !copies_is_name(r->request.from))
        return 0;
    if (volumes_ask(r->call, false, &volumes, err) || choose_copy(r, volumes, &row, err))
        return err->code;
    if (!row)
        return 0;
    json_each_while (other, json_object_get(volumes, "volumes"), !r->request.from[0])
        if (other != row && jpath_is(other, "state", "deleted") && jpath_is(other, "claim", r->request.claim))
            mention_copy(r, other);
    (void)copies_add(&r->request, row);
    if (!r->request.only)
        copies_add_neighbors(&r->request, volumes, row);
    return 0;
}

static bool was_live(const json_t *before, const json_t *row)
{
    json_each (earlier, json_object_get(before, "volumes"))
        if (jpath_is(earlier, "state", "bound") && jpath_is(earlier, "claim", jpath_text(row, "claim")) &&
            jpath_is(earlier, "host", jpath_text(row, "host")))
            return true;
    return false;
}

void restore_kept_moved(struct call *call, const json_t *before)
{
    json_auto_t *volumes = NULL;
    json_auto_t *rows = json_array();
    struct restoring r = {.call = call};
    struct err why = {0};

    if (!jpath_find(json_object_get(before, "volumes"), "state", "bound") ||
        volumes_await_check(call, false, &volumes, &why))
        return;
    json_each (row, json_object_get(volumes, "volumes")) {
        if (!jpath_flag(row, "is_newer") || !*jpath_text(row, "commands.restore") || !was_live(before, row))
            continue;
        restoring_say(&r, TEXTF("claim %s had moved to %s after the backup", jpath_text(row, "claim"),
                                jpath_text(row, "host")));
        json_array_append(rows, row);
    }
    if (json_array_size(rows) > 0 && restore_kept_run(&r, rows, &why))
        restoring_say(&r, why.text);
}

void restore_kept_mention_neighbors(const struct restoring *r)
{
    char names[ERR_TEXT_BYTES] = "";
    const char *first = NULL;

    for (size_t i = 0; i < r->request.copy_count; i++) {
        const char *claim = r->request.copy[i].claim;
        if (json_object_get(r->restored, claim))
            continue;
        text_append(names, sizeof names, ", ", "%s", claim);
        first = first ? first : claim;
    }
    if (!first)
        return;
    restoring_say(r, TEXTF("not restored, but deleted at about the same time: %s", names));
    restoring_say(r, TEXTF("if the application uses them too, restore each before you start it: sudo kpeer "
                           "volumes restore %s",
                           HINT_WORD(first)));
}
