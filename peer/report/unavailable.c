#include "peer/report/unavailable.h"

#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/report/writer.h"
#include "protocol/check/probe.h"

enum { NAMES_BYTES = 340, AGE_BYTES = 32, MS_PER_S = 1000 };

/* A wiped host is a member twice until it has joined again. */
static const json_t *find_member(const json_t *members, const char *name)
{
    const json_t *found = NULL;

    json_each (member, members)
        if (jpath_is(member, "name", name) && *jpath_text(member, "cluster") &&
            !jpath_is(member, "state", "left") && !jpath_is(found, "state", "alive"))
            found = member;
    return found;
}

/* NULL: the pods can use their data. A host without kpeer still serves its volumes. */
static const char *judge_entry(const json_t *entry, const json_t *members)
{
    const json_t *member = find_member(members, jpath_text(entry, "host"));

    if (!member)
        return jpath_flag(entry, "has_node") ? NULL : "gone";
    if (!jpath_is(member, "state", "alive"))
        return "down";
    return jpath_flag(entry, "missing") ? "missing" : NULL;
}

static json_t *describe_claims(const json_t *names, const json_t *repository)
{
    json_t *claims = json_array();

    json_each (name, names) {
        if (!json_is_string(name))
            continue;
        const json_t *backup =
            jpath_find(json_object_get(repository, "claims"), "claim", json_string_value(name));

        json_array_append_new(claims, json_pack("{s:O,s:O?,s:O?}", "claim", name, "made",
                                                json_object_get(backup, "made"), "age_s",
                                                json_object_get(backup, "age_s")));
    }
    return claims;
}

json_t *unavailable_report(const json_t *listed, const json_t *members, const json_t *repository)
{
    json_t *entries = json_array();

    json_each (entry, listed) {
        const char *state = judge_entry(entry, members);

        if (state)
            json_array_append_new(entries,
                                  json_pack("{s:s,s:s,s:I,s:o}", "host", jpath_text(entry, "host"), "state",
                                            state, "count", jpath_number(entry, "count"), "claims",
                                            describe_claims(json_object_get(entry, "names"), repository)));
    }
    return entries;
}

static json_int_t count_claims(const json_t *entries)
{
    json_int_t count = 0;

    json_each (entry, entries)
        count += jpath_number(entry, "count");
    return count;
}

/* False: there is no room. */
static bool append_claim(char out[static ERR_TEXT_BYTES], const json_t *claim)
{
    char age[AGE_BYTES];

    writer_duration(age, sizeof age, jpath_number(claim, "age_s") * MS_PER_S);
    const char *text = TEXTF("%s (%s)", jpath_text(claim, "claim"),
                             *jpath_text(claim, "made") ? TEXTF("backed up %s ago", age) : "no known backup");

    if (out[0] && strlen(out) + strlen(text) > NAMES_BYTES)
        return false;
    text_append(out, ERR_TEXT_BYTES, ", ", "%s", text);
    return true;
}

/* Returns how many fit. */
static json_int_t append_claims(char out[static ERR_TEXT_BYTES], const json_t *entries, bool with_backup)
{
    json_int_t count = 0;

    json_each (entry, entries)
        json_each (claim, json_object_get(entry, "claims"))
            if ((*jpath_text(claim, "made") != '\0') == with_backup)
                count += append_claim(out, claim);
    return count;
}

/* The claims without a backup come first: a long list is cut, and only their data would be lost. */
const char *unavailable_name_claims(const json_t *entries, char out[static ERR_TEXT_BYTES])
{
    json_int_t unnamed = count_claims(entries);

    out[0] = '\0';
    unnamed -= append_claims(out, entries, false);
    unnamed -= append_claims(out, entries, true);
    if (unnamed > 0)
        text_append(out, ERR_TEXT_BYTES, " and ", "%lld more", unnamed);
    return out;
}

bool unavailable_may_have_backup(const json_t *entries)
{
    json_int_t without = 0;

    json_each (entry, entries)
        json_each (claim, json_object_get(entry, "claims"))
            without += !*jpath_text(claim, "made");
    return without < count_claims(entries);
}

/* This host may have missed the last backup's report, so no deletion is advised before the list of backups.
 */
static const char *advise_on_lost(const json_t *lost)
{
    if (!unavailable_may_have_backup(lost))
        return "add a host that still has the data, or find a copy: `sudo kpeer volumes`, `sudo kpeer backup "
               "--list`; if there is none, start each claim empty: `kubectl -n NAMESPACE delete pvc NAME "
               "--wait=false`, delete its pods, and apply it again";
    if (jpath_find(lost, "state", "gone"))
        return "if that host still has the data, add it again; if it is lost, on the master: `sudo kpeer "
               "volumes restore --missing`";
    return "if a host is down, switch it on first, because a claim may have moved there; otherwise, on the "
           "master: `sudo kpeer volumes restore --missing`";
}

void unavailable_add_condition(const json_t *entries, struct conditions *list)
{
    json_auto_t *lost = json_array();
    char names[ERR_TEXT_BYTES];

    json_each (entry, entries)
        if (!jpath_is(entry, "state", "down"))
            json_array_append(lost, entry);
    const json_t *first = json_array_get(lost, 0);
    if (!first)
        return;
    json_int_t count = count_claims(lost);
    const char *host = jpath_text(first, "host");
    const char *cause = jpath_is(first, "state", "gone") ? TEXTF("%s is no longer a member", host)
                                                         : TEXTF("it is missing on %s", host);

    conditions_add(list, probe_condition(PROBE_LOST_CLAIMS), advise_on_lost(lost),
                   "%lld %s no data, because %s%s: %s", count, count == 1 ? "claim has" : "claims have",
                   cause, json_array_size(lost) > 1 ? " (other hosts are affected too)" : "",
                   unavailable_name_claims(lost, names));
}
