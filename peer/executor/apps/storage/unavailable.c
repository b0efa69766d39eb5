#include "peer/executor/apps/storage/unavailable.h"

#include <string.h>

#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/kube/parse.h"

enum {
    HOSTS_MAX = 16,
    ENTRY_BYTES = STEP_NAME_BYTES + 72, /* without its names */
    NAMES_BYTES = STEP_CLAIMS_BYTES / 3 - HOSTS_MAX * ENTRY_BYTES,
};

/* An ephemeral claim goes with its pod, and so do those of `kpeer verify`. */
static bool is_lasting_claim(const struct volume *v)
{
    return (v->flags & VOLUME_BOUND) && !(v->flags & VOLUME_SCRATCH) &&
           !text_after(v->claim, PROBE_NAMESPACE "/");
}

static bool is_stamped_missing(const struct volume *api)
{
    struct volume missing = *api;
    char stamp[VOLUME_STAMP_BYTES];

    missing.flags |= VOLUME_MISSING;
    volume_stamp(&missing, stamp);
    return strcmp(stamp, api->stamp) == 0;
}

static bool has_ready_node(struct apps_look *l, const char *host)
{
    json_auto_t *node = api_read_as_admin(l->ctx, API_NODE(host));

    return parse_has_condition(node, "Ready", "True");
}

/* NULL: there are too many. */
static json_t *find_entry(struct apps_look *l, json_t *entries, const char *host)
{
    json_t *entry = jpath_find(entries, "host", host);

    if (entry || json_array_size(entries) == HOSTS_MAX)
        return entry;
    bool has_agent = apps_find_host(l, host) != NULL;
    bool has_node = !has_agent && has_ready_node(l, host);

    l->again |= has_node; /* no watch reports the Node's change */
    entry = json_pack("{s:s,s:b,s:b,s:i,s:[]}", "host", host, "missing", has_agent, "has_node", has_node,
                      "count", 0, "names");
    return json_array_append_new(entries, entry) ? NULL : entry;
}

json_t *unavailable_list(struct apps_look *l)
{
    json_t *entries = json_array();
    size_t bytes = 0;

    json_each (object, l->items) {
        const char *host = volume_host_of(object);
        struct volume v;

        if (!host[0] || !volume_read(object, &v) || !is_lasting_claim(&v))
            continue;
        if (apps_find_host(l, host) && !is_stamped_missing(&v))
            continue;
        json_t *entry = find_entry(l, entries, host);

        json_object_set_new(entry, "count", json_integer(jpath_number(entry, "count") + 1));
        bytes += strlen(v.claim) + strlen("\"\",");
        if (bytes <= NAMES_BYTES)
            json_array_append_new(json_object_get(entry, "names"), json_string(v.claim));
    }
    return entries;
}
