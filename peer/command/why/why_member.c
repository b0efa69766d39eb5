/* What all rules use: queries of the picture, members in words, and how a cause is told. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "peer/command/why/why_state.h"
#include "protocol/base/hint.h"
#include "protocol/check/probe.h"

/* ---- objects ---- */

const json_t *why_first(const json_t *list, const char *key, const char *word)
{
    return *word ? jpath_find(list, key, word) : NULL;
}

json_t *why_select(const json_t *list, const char *key, const char *word, bool wanted)
{
    json_t *found = json_array();

    json_each (item, list)
        if (jpath_is(item, key, word) == wanted)
            json_array_append(found, item);
    return found;
}

/* ---- members ---- */

bool why_absent(const json_t *member)
{
    return jpath_is(member, "state", "failed") || jpath_is(member, "state", "suspect");
}

bool why_left(const json_t *member)
{
    return jpath_is(member, "state", "left");
}

bool why_evicted(const json_t *member)
{
    return why_left(member) && jpath_is(member, "note", "evicted");
}

/* How a member that is none any more went. */
const char *why_parting(const json_t *member)
{
    return why_evicted(member) ? "was evicted from the group" : "has left the group";
}

bool why_alive(const json_t *member)
{
    return jpath_is(member, "state", "alive");
}

const char *why_name(const json_t *member, char out[static WHY_HOST_BYTES])
{
    const char *name = jpath_text(member, "name"), *address = jpath_text(member, "address");

    if (*name && *address)
        snprintf(out, WHY_HOST_BYTES, "%.70s (%.50s)", name, address);
    else
        snprintf(out, WHY_HOST_BYTES, "%.120s", *name ? name : address);
    return out;
}

const char *why_list(const json_t *list, const char *key, char out[static WHY_TEXT_BYTES])
{
    size_t n = json_array_size(list);

    out[0] = '\0';
    for (size_t i = 0; i < n && strlen(out) < WHY_TEXT_BYTES / 2; i++)
        text_append(out, WHY_TEXT_BYTES, i + 1 < n ? ", " : " and ", "%.70s (%.50s)",
                    jpath_text(json_array_get(list, i), key), jpath_text(json_array_get(list, i), "address"));
    return out;
}

static bool is_condition_of(const json_t *condition, const json_t *member)
{
    return jpath_is(condition, "host", jpath_text(member, "name")) &&
           jpath_is(condition, "address", jpath_text(member, "address"));
}

const json_t *why_primary(const struct why *w, const json_t *member)
{
    json_each (c, json_object_get(w->status, "conditions"))
        if (jpath_flag(c, "primary") &&
            (*jpath_text(c, "host") ? is_condition_of(c, member) : member == w->self))
            return c;
    return NULL;
}

/* The condition then has the cause as its text, and only the member's report has the symptom. */
static bool has_known_cause(const json_t *member, const json_t *condition)
{
    return *jpath_text(member, "fault.cause") &&
           jpath_is(member, "fault.check", jpath_text(condition, "name"));
}

bool why_is_repeat(const struct why *w, const json_t *member)
{
    return jpath_flag(w->picture, "brief") && json_object_get(w->quoted, jpath_text(member, "name"));
}

const char *why_member_text(const struct why *w, const json_t *member, char out[static WHY_TEXT_BYTES])
{
    char name[WHY_HOST_BYTES], ago[32];
    const char *note = why_is_repeat(w, member) ? "" : why_error(w, member);

    writer_duration(ago, sizeof ago, jpath_number(member, "last_heard_ms"));
    snprintf(out, WHY_TEXT_BYTES, "%s%s", why_name(member, name), member == w->master ? ", the master," : "");
    if (why_absent(member) && json_is_false(json_object_get(member, "heard")))
        text_append(out, WHY_TEXT_BYTES, " ", "has not been seen since the agent here started");
    else if (why_absent(member))
        text_append(out, WHY_TEXT_BYTES, " ", "was last seen %s ago", ago);
    else if (why_left(member))
        text_append(out, WHY_TEXT_BYTES, " ", "%s", why_parting(member));
    else
        text_append(out, WHY_TEXT_BYTES, " ", "is %s%s%s", jpath_text(member, "phase"), *note ? ": " : "",
                    note);
    return out;
}

/* A member's note has little room, so its condition has more of the text. */
const char *why_error(const struct why *w, const json_t *member)
{
    const json_t *primary = why_primary(w, member);

    if (member == w->self)
        return jpath_text(w->status, "error");
    if (why_left(member) || !*jpath_text(member, "note"))
        return "";
    if (has_known_cause(member, primary))
        return jpath_text(member, "fault.text");
    return primary ? jpath_text(primary, "cause") : jpath_text(member, "note");
}

const char *why_sign(const struct why *w, const char *word)
{
    return jpath_text(json_object_get(w->status, "signs"), word);
}

const json_t *why_find_host(const json_t *list, const json_t *host)
{
    json_each_while (each, list, host)
        if (jpath_is(each, "name", jpath_text(host, "name")) &&
            jpath_is(each, "address", jpath_text(host, "address")))
            return each;
    return NULL;
}

json_t *why_concerned(const struct why *w)
{
    const json_t *ids = json_object_get(w->facts, "hosts");
    json_t *found = json_array();

    json_each (item, ids) {
        const char *id = json_string_value(item);

        json_array_append_new(found, json_deep_copy(why_first(w->members, "id", id ? id : "")));
    }
    return found;
}

/* ---- causes ---- */

const char *why_step_on(char out[static WHY_TEXT_BYTES], const char *host, const char *next)
{
    const char *rest = text_after(next, PROBE_REPAIR);
    const char *by_hand = text_after(next, PROBE_REPAIR "; or: ");

    if (by_hand)
        snprintf(out, WHY_TEXT_BYTES, "`sudo kpeer repair %s`; or on %s: %s", HINT_WORD(host), host, by_hand);
    else if (rest)
        snprintf(out, WHY_TEXT_BYTES, "`sudo kpeer repair %s`%s", HINT_WORD(host), rest);
    else
        snprintf(out, WHY_TEXT_BYTES, HINT_ON "%s: %s", host, next);
    return hint_names_host(next) ? next : out;
}

json_t *why_make_cause(const char *kind, const json_t *who, const char *next, const char *text)
{
    size_t count = json_is_object(who) ? 1 : json_array_size(who);
    json_t *hosts = json_array();
    char safe[WHY_TEXT_BYTES];

    for (size_t i = 0; i < count; i++) {
        const json_t *host = json_is_object(who) ? who : json_array_get(who, i);

        json_array_append_new(hosts, json_pack("{s:s, s:s}", "name", jpath_text(host, "name"), "address",
                                               jpath_text(host, "address")));
    }
    writer_safe(safe, sizeof safe, text); /* it may have been cut within a character */
    return json_pack("{s:s, s:o, s:s, s:s}", "kind", kind, "hosts", hosts, "text", safe, "next", next);
}

json_t *why_add(struct why *w, const char *kind, const json_t *who, const char *next, const char *fmt, ...)
{
    char text[WHY_TEXT_BYTES];
    va_list ap;

    va_start(ap, fmt);
    text_vformat(text, sizeof text, fmt, ap);
    va_end(ap);
    json_auto_t *cause = why_make_cause(kind, who, next, text);
    for (size_t i = 0; i < w->before; i++)
        if (json_equal(jpath_at(json_array_get(w->causes, i), "hosts"), json_object_get(cause, "hosts")))
            return NULL;
    return json_array_append(w->causes, cause) ? NULL : cause;
}

void why_cover(struct why *w, json_t *cause, const json_t *condition)
{
    const char *host = jpath_text(condition, "host");
    const json_t *member = *host ? why_first(w->present, "name", host) : w->self;

    if (!cause || !condition)
        return;
    json_array_append_new(w->covered, json_deep_copy(condition));
    json_object_update_missing_new(cause, json_pack("{s:s, s:s, s:I}", "name", jpath_text(condition, "name"),
                                                    "severity", jpath_text(condition, "severity"), "age_s",
                                                    jpath_number(condition, "age_s")));
    if (jpath_flag(condition, "primary") && !has_known_cause(member, condition))
        json_object_set(w->quoted, jpath_text(member, "name"), cause);
}

void why_cover_all(struct why *w, json_t *cause, const char *name, bool is_error)
{
    const json_t *hosts = json_object_get(cause, "hosts");

    json_each (c, json_object_get(w->status, "conditions"))
        if (jpath_is(c, "name", name) && jpath_is(c, "severity", "error") == is_error &&
            (!*jpath_text(c, "host") || why_first(hosts, "name", jpath_text(c, "host"))))
            why_cover(w, cause, c);
}

void why_add_condition(struct why *w, const char *kind, const json_t *member, const json_t *condition)
{
    const char *name = jpath_text(member, "name");
    const char *next = jpath_text(condition, "next");
    bool is_own = member == w->here;
    bool names_host =
        has_known_cause(member, condition) || !jpath_is(condition, "severity", "error") || w->ready;

    why_cover(w,
              why_add(w, kind, member, is_own ? next : WHY_STEP_ON(name, next), "%s%s",
                      is_own || names_host ? "" : TEXTF("%s reports: ", name),
                      jpath_text(condition, "cause")),
              condition);
}

void why_add_error(struct why *w, const char *kind, const json_t *member, const json_t *who)
{
    const json_t *primary = why_primary(w, member);
    const char *next = *jpath_text(primary, "next") ? jpath_text(primary, "next") : "`sudo kpeer why`";
    char name[WHY_HOST_BYTES];
    json_t *cause = member == w->self
                        ? why_add(w, kind, who, jpath_text(w->status, "hint"), "%s", why_error(w, member))
                        : why_add(w, kind, who, WHY_STEP_ON(jpath_text(member, "name"), next), "%s says: %s",
                                  why_name(member, name), why_error(w, member));

    if (cause)
        json_object_set(w->quoted, jpath_text(member, "name"), cause);
    if (!has_known_cause(member, primary))
        why_cover(w, cause, primary);
}

json_t *why_note(struct why *w, const char *kind, const json_t *who, const char *next, const char *text)
{
    json_t *note = why_make_cause(kind, who, next, text);

    return json_array_append_new(w->notes, note) ? NULL : note;
}
