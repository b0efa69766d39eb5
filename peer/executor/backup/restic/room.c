#include "peer/executor/backup/restic/room.h"

#include <string.h>
#include <sys/param.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"

static json_int_t size_before(const json_t *previous, const json_t *claim)
{
    const json_t *saved = jpath_find(previous, "uid", jpath_text(claim, "uid"));
    json_int_t on_disk = jpath_number(saved, "disk_bytes");

    return on_disk ? on_disk : jpath_number(saved, "bytes");
}

/* NULL: its host is down, or lacks the data. */
static const json_t *measured_size(const json_t *hosts, const json_t *claim)
{
    const json_t *host = json_object_get(hosts, jpath_text(claim, "host"));

    return json_object_get(json_object_get(host, "sizes"), jpath_text(claim, "id"));
}

static void sort_by_size(json_t *claims)
{
    json_auto_t *unsorted = json_copy(claims);

    json_array_clear(claims);
    json_each (claim, unsorted) {
        size_t at = json_array_size(claims);
        while (at > 0 && jpath_number(json_array_get(claims, at - 1), "size") > jpath_number(claim, "size"))
            at--;
        json_array_insert(claims, at, claim);
    }
}

static bool may_keep(const char *name, const json_t *host, const char *server)
{
    return strcmp(name, server) != 0 && jpath_flag(host, "trusted");
}

/* Negative: no other host may have a copy. */
static json_int_t largest_capacity(json_t *hosts, const char *server)
{
    json_int_t largest = -1;

    json_each_member (name, host, hosts)
        if (may_keep(name, host, server))
            largest = MAX(largest, jpath_number(host, "capacity"));
    return largest;
}

bool room_has_other_host(json_t *hosts, const char *server)
{
    return largest_capacity(hosts, server) >= 0;
}

static void leave_out(json_t *claim, json_int_t room_bytes, const char *where)
{
    json_object_set_new(claim, "left_out",
                        json_sprintf("its %s do not fit: %s has room for %s of backups",
                                     TEXT_SIZE(jpath_number(claim, "size")), where,
                                     TEXT_SIZE(MAX(room_bytes, 0))));
}

/* A claim on the master counts as backed up only with a copy elsewhere, and a copy is of the whole
 * repository. So once such a claim is admitted, the other hosts' room limits the larger claims too. */
struct room_plan room_admit(json_t *claims, const json_t *previous, json_t *hosts, const char *server)
{
    struct room_plan plan = {.limit_bytes = jpath_number(json_object_get(hosts, server), "capacity")};
    const json_int_t elsewhere = largest_capacity(hosts, server);

    json_each (claim, claims) {
        const json_t *size = measured_size(hosts, claim);
        json_object_set_new(claim, "size",
                            json_integer(size ? json_integer_value(size) : size_before(previous, claim)));
        if (!size) /* its backup may be all that is left, so it stays */
            plan.claim_bytes += size_before(previous, claim);
    }
    sort_by_size(claims);
    json_each (claim, claims) {
        const bool is_on_master = jpath_is(claim, "host", server);
        const json_int_t size = jpath_number(claim, "size");
        const json_int_t limit = is_on_master ? MIN(plan.limit_bytes, elsewhere) : plan.limit_bytes;
        if (!measured_size(hosts, claim))
            continue;
        if (is_on_master && elsewhere < 0) {
            json_object_set_new(claim, "left_out",
                                json_string("no other host that may store its backup is up"));
        } else if (plan.claim_bytes + size > limit) {
            leave_out(claim, limit - plan.claim_bytes,
                      limit == elsewhere ? "the largest other host" : "the master");
        } else {
            plan.limit_bytes = limit;
            plan.claim_bytes += size;
            plan.growth_bytes += MAX(size - size_before(previous, claim), 0);
        }
    }
    return plan;
}

/* A copy that exists costs no transfer, and a master may need one at any time. */
static bool is_better(const json_t *host, const json_t *best)
{
    if (!best)
        return true;
    if (jpath_flag(host, "master") != jpath_flag(best, "master"))
        return jpath_flag(host, "master");
    if (jpath_flag(host, "active") != jpath_flag(best, "active"))
        return jpath_flag(host, "active");
    return jpath_number(host, "capacity") > jpath_number(best, "capacity");
}

json_t *room_choose_keepers(json_t *hosts, const char *server, json_int_t bytes)
{
    json_t *keepers = json_array();

    for (int i = 0; i < ROOM_KEEPERS; i++) {
        const char *best = NULL;
        json_each_member (name, host, hosts) {
            if (!may_keep(name, host, server) || jpath_contains(keepers, name) ||
                jpath_number(host, "capacity") < bytes)
                continue;
            if (is_better(host, best ? json_object_get(hosts, best) : NULL))
                best = name;
        }
        if (best)
            json_array_append_new(keepers, json_string(best));
    }
    return keepers;
}
