#include "peer/command/why/assess.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/command/why/why.h"
#include "peer/report/advice.h"

#define NAMED_MAX  4
#define RECHECK_MS 20000

json_t *assess_judge(const json_t *status, const json_t *members, bool own)
{
    json_auto_t *picture = json_pack("{s:s, s:O?, s:O?, s:b}", "host", jpath_text(status, "name"), "status",
                                     status, "members", members, "brief", true);
    json_t *answer = NULL;

    if (picture)
        why_judge(picture, own ? jpath_text(status, "id") : NULL, &answer, NULL);
    return answer;
}

json_t *assess_causes_of(const json_t *answer)
{
    json_t *causes = json_array(), *cause = json_object_get(answer, "cause");

    if (json_is_object(cause))
        json_array_append(causes, cause);
    json_array_extend(causes, json_object_get(answer, "also"));
    return causes;
}

json_t *assess_causes(const json_t *status, const json_t *members, bool own)
{
    json_auto_t *answer = assess_judge(status, members, own);

    return assess_causes_of(answer);
}

void assess_line(struct call *call, int width, const char *title, enum writer_tint tint, const char *text)
{
    char safe[900];

    if (!*text)
        return;
    writer_safe(safe, sizeof safe, text);
    fprintf(call->out.to, "%-*s%s", width, title, writer_tint_on(&call->out, tint));
    (strcmp(title, ASSESS_TRY) == 0 ? advice_put : advice_put_text)(call->out.to, writer_columns(&call->out),
                                                                    (size_t)width, safe);
    fprintf(call->out.to, "%s\n", writer_tint_off(&call->out, tint));
}

void assess_append_text(char *out, size_t room, const json_t *cause)
{
    long long age_s = jpath_number(cause, "age_s");
    char age[32];

    writer_duration(age, sizeof age, age_s * 1000);
    text_append(out, room, ": ", "%s", jpath_text(cause, "text"));
    if (*jpath_text(cause, "name"))
        text_append(out, room, " ", "[%s, for %s]", jpath_text(cause, "name"),
                    age_s < 60 ? TEXTF("%lld s", age_s) : age);
}

void assess_show_one(struct call *call, int width, const char *title, enum writer_tint tint,
                     const json_t *cause)
{
    char text[ASSESS_TEXT_BYTES] = "";

    assess_append_text(text, sizeof text, cause);
    assess_line(call, width, title, tint, text);
    assess_line(call, width, ASSESS_TRY, tint == TINT_BAD ? TINT_BOLD : TINT_NONE, jpath_text(cause, "next"));
}

void assess_show(struct call *call, const json_t *causes, const char *first, int title_width, size_t most)
{
    for (size_t i = 0; i < json_array_size(causes) && i < most; i++)
        assess_show_one(call, title_width, i ? "also" : first, i ? TINT_WARN : TINT_BAD,
                        json_array_get(causes, i));
}

struct assess_note assess_describe(const json_t *note)
{
    const json_t *hosts = json_object_get(note, "hosts");
    struct assess_note out = {"note", TINT_NONE, ""};

    if (jpath_is(note, "severity", "error"))
        out = (struct assess_note){"error", TINT_BAD, ""};
    else if (jpath_is(note, "severity", "warning"))
        out = (struct assess_note){"warning", TINT_WARN, ""};
    for (size_t i = 0; i < json_array_size(hosts) && i < NAMED_MAX; i++)
        text_append(out.text, sizeof out.text, ", ", "%s", jpath_text(json_array_get(hosts, i), "name"));
    if (json_array_size(hosts) > NAMED_MAX)
        text_append(out.text, sizeof out.text, " and ", "%zu more", json_array_size(hosts) - NAMED_MAX);
    if (jpath_is(note, "kind", "pod-limits")) /* its text starts with the host */
        out.text[0] = '\0';
    assess_append_text(out.text, sizeof out.text, note);
    return out;
}

void assess_show_notes(struct call *call, const json_t *notes, int title_width)
{
    json_each (item, notes) {
        struct assess_note note = assess_describe(item);

        assess_line(call, title_width, note.title, note.tint, note.text);
        assess_line(call, title_width, ASSESS_TRY, TINT_NONE, jpath_text(item, "next"));
    }
}

void assess_recheck(struct call *call)
{
    json_auto_t *answer = NULL;
    struct err ignored = {0}; /* the agent refuses a user who is not root */

    (void)command_ask(call, "recheck", NULL, RECHECK_MS, &answer, &ignored);
}

bool assess_is_outdated(const json_t *status, const json_t *checks)
{
    const json_t *conditions = json_object_get(status, "conditions");
    json_auto_t *listed = json_object(), *found = json_object();

    json_each (each, conditions)
        if (jpath_is(each, "source", "preflight") && jpath_is(each, "host", jpath_text(status, "name")))
            json_object_set_new(listed, jpath_text(each, "cause"), json_true());
    json_each (each, checks)
        if (!jpath_is(each, "level", "ok"))
            json_object_set_new(found, jpath_text(each, "detail"), json_true());
    return conditions && !json_equal(listed, found);
}
