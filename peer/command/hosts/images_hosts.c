#include "peer/command/hosts/images_hosts.h"

#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"

static bool is_running(const json_t *member)
{
    return jpath_is(member, "state", "alive") || jpath_is(member, "state", "suspect");
}

/* A lost machine stays a member when a new one takes its name. */
static const json_t *find_member(const json_t *members, const char *name)
{
    const json_t *found = NULL;
    json_each_while (member, members, !is_running(found))
        if (jpath_is(member, "name", name))
            found = member;
    return found;
}

static json_t *describe_gap(const json_t *host, const char *state, const char *reason, const char *hint)
{
    return json_pack("{s:s, s:s, s:s, s:s}", "host", jpath_text(host, "name"), "state", state, "reason",
                     reason, "hint", hint);
}

static json_t *explain_gap(const json_t *host, const json_t *member, const json_t *failure)
{
    const char *progress = jpath_text(host, "report.progress");
    const json_t *fault = json_object_get(member, "fault");

    if (!member)
        return describe_gap(host, "skipped", "this Node is not a kpeer member", "");
    if (!is_running(member))
        return describe_gap(host, "down", "the host is down, and is updated when it returns", "");
    if (failure)
        return describe_gap(host, "failed", jpath_text(failure, "error"), jpath_text(failure, "hint"));
    if (progress[0])
        return describe_gap(host, "working", progress, "");
    return json_is_object(fault)
               ? describe_gap(host, "waiting", jpath_text(fault, "text"), jpath_text(fault, "next"))
               : describe_gap(host, "waiting", "no report yet", "on that host: `sudo kpeer status`");
}

static bool has_variant(json_t *catalog, const json_t *entry, const char *architecture)
{
    json_each_member (key, other, catalog)
        if (jpath_is(other, "image", jpath_text(entry, "image")) &&
            jpath_is(other, "architecture", architecture) && !json_object_get(other, "removed"))
            return true;
    return false;
}

/* After a change, only a report about the present catalog counts. */
static json_t *describe_image(const json_t *list, const json_t *members, const char *key, bool is_changed)
{
    json_t *catalog = json_object_get(list, "images");
    const json_t *entry = json_object_get(catalog, key);
    const json_t *hosts = json_object_get(list, "hosts");
    bool is_removed = json_object_get(entry, "removed") != NULL;
    json_t *done = json_array();
    json_t *missing = json_array();

    json_each (host, hosts) {
        const json_t *report = json_object_get(host, "report");
        const char *architecture = jpath_text(host, "architecture");
        bool is_current = jpath_is(report, "revision", jpath_text(list, "revision"));
        const json_t *failure = is_current ? json_object_get(json_object_get(report, "failed"), key) : NULL;
        bool has_it = jpath_is(json_object_get(report, "have"), key, jpath_text(entry, "id"));

        if (is_removed && !report)
            continue;
        if (!jpath_is(entry, "architecture", architecture)) {
            if (!is_removed && !has_variant(catalog, entry, architecture))
                json_array_append_new(missing, describe_gap(host, "skipped",
                                                            TEXTF("%s is not loaded for its architecture, %s",
                                                                  jpath_text(entry, "image"), architecture),
                                                            ""));
        } else if ((is_current || !is_changed) && !failure && has_it != is_removed) {
            json_array_append(done, json_object_get(host, "name"));
        } else {
            json_array_append_new(missing,
                                  explain_gap(host, find_member(members, jpath_text(host, "name")), failure));
        }
    }
    return json_pack("{s:s, s:s, s:s, s:O?, s:s, s:o, s:o}", "image", jpath_text(entry, "image"),
                     "architecture", jpath_text(entry, "architecture"), "id", jpath_text(entry, "id"),
                     "bytes", json_object_get(entry, "bytes"), "from", jpath_text(entry, "from"), "hosts",
                     done, "missing", missing);
}

json_t *images_hosts_describe(const json_t *list, const json_t *members, const json_t *keys)
{
    json_t *images = json_array();

    json_each_member (key, entry, json_object_get(list, "images")) {
        size_t at = json_array_size(images);
        while (at > 0 &&
               strcmp(jpath_text(json_array_get(images, at - 1), "image"), jpath_text(entry, "image")) > 0)
            at--;
        if (keys ? json_object_get(keys, key) != NULL : !json_object_get(entry, "removed"))
            json_array_insert_new(images, at, describe_image(list, members, key, keys != NULL));
    }
    return json_pack("{s:o}", "images", images);
}
