/* Causes that lie in the group: which cluster the hosts belong to, and who is gone. */
#include <stdio.h>
#include <string.h>

#include "peer/command/why_state.h"
#include "peer/report/writer.h"

#define GO_OVER "`sudo kpeer leave --force`, then " UP_AGAIN

static bool is_only_self(const struct why *w, const json_t *hosts)
{
    const json_t *host = json_array_get(hosts, 0);

    return json_array_size(hosts) == 1 && w->self && why_is(host, "name", writer_text(w->self, "name")) &&
           why_is(host, "address", writer_text(w->self, "address"));
}

/* "on node2 and node3 only: DO": what is right there would destroy what the others have. */
static const char *only_on(const struct why *w, const json_t *hosts, const char *step, char *next,
                           size_t room)
{
    size_t i, n = json_array_size(hosts), used = 0;
    char names[WHY_TEXT_BYTES / 2 + 160] = "";
    const json_t *host;

    if (is_only_self(w, hosts)) {
        snprintf(next, room, "on this host only: %s", step);
        return next;
    }
    json_array_foreach(hosts, i, host)
    {
        if (used < WHY_TEXT_BYTES / 2)
            used += (size_t)snprintf(names + used, sizeof names - used, "%s%.70s (%.50s)",
                                     i == 0      ? ""
                                     : i + 1 < n ? ", "
                                                 : " and ",
                                     writer_text(host, "name"), writer_text(host, "address"));
    }
    snprintf(next, room, "on %s only: %s", names, step);
    return next;
}

/* ---- two clusters ---- */

/* Members that are here and belong to a cluster; this host also where it only waits to join it. */
static json_t *hosts_of_cluster(const struct why *w, const char *id)
{
    json_t *hosts = json_array();
    const json_t *m;
    size_t i;

    json_array_foreach(w->members, i, m)
    {
        bool waits = m == w->self && why_is(w->cluster, "id", id);

        if (why_alive(m) && (waits || why_is(m, "cluster", id)))
            json_array_append_new(hosts, why_host(writer_text(m, "name"), writer_text(m, "address")));
    }
    return hosts;
}

static void add_leftover(struct why *w, const json_t *gone, const char *stays, const char *master)
{
    json_t *hosts = hosts_of_cluster(w, writer_text(gone, "id"));
    char next[WHY_TEXT_BYTES];
    bool here = is_only_self(w, hosts);

    why_add(w, "cluster", hosts, only_on(w, hosts, GO_OVER, next, sizeof next),
            "%s in a cluster whose master is gone (%.8s, created by %s); the others are in %.8s%s%s",
            here                          ? "this host is still"
            : json_array_size(hosts) == 1 ? "a host is still"
                                          : "some hosts are still",
            writer_text(gone, "id"), writer_text(gone, "founder_name"), stays,
            *master ? ", whose master is " : "", master);
}

/* A cluster that somebody here belongs to, and this host does not; empty: there is none. */
static const char *foreign_cluster(const struct why *w)
{
    const json_t *m;
    size_t i;

    json_array_foreach(w->members, i, m)
    {
        if (why_alive(m) && *writer_text(m, "cluster") &&
            !why_is(m, "cluster", writer_text(w->cluster, "id")))
            return writer_text(m, "cluster");
    }
    return "";
}

/* The one whose master is here stays. */
void why_find_clusters(struct why *w)
{
    const json_t *other = json_object_get(w->facts, "other_cluster"), *theirs;
    char next[WHY_TEXT_BYTES];
    bool ours_up, theirs_up;

    if (!json_is_object(other) || !w->cluster)
        return;
    theirs = why_find_id(w, writer_text(other, "founder"));
    ours_up = w->master && why_alive(w->master);
    theirs_up = theirs && why_alive(theirs);
    if (ours_up && !theirs_up) {
        add_leftover(w, other, writer_text(w->cluster, "id"), writer_text(w->cluster, "founder_name"));
    } else if (theirs_up && !ours_up) {
        add_leftover(w, w->cluster, writer_text(other, "id"), writer_text(other, "founder_name"));
    } else if (!ours_up) {
        why_add(w, "cluster", json_array(), FORM_ANEW,
                "the hosts are in two clusters, and the masters of both are gone");
    } else {
        snprintf(next, sizeof next,
                 "choose one; on each host of the other, its master last: `sudo kpeer leave --force`, then "
                 "there: %s; to see who is where: `kpeer members`",
                 UP_AGAIN);
        why_add(w, "cluster", json_array(), next,
                "there are two clusters in this group: %.8s with the master %s at %s, and %.8s with the "
                "master %s at %s",
                writer_text(w->cluster, "id"), writer_text(w->cluster, "founder_name"),
                writer_text(w->cluster, "endpoint"), writer_text(other, "id"),
                writer_text(other, "founder_name"), writer_text(other, "endpoint"));
    }
}

/* ---- who is not there ---- */

static void add_absent(struct why *w, const char *kind, const json_t *member)
{
    char text[WHY_TEXT_BYTES], next[400];
    const char *name = writer_text(member, "name");
    bool is_master = member == w->master;

    why_member_text(w, member, text, sizeof text);
    if (!w->cluster)
        snprintf(next, sizeof next, "see that it is on and connected; there: `sudo kpeer why`, " UP_AGAIN);
    else if (is_master)
        snprintf(next, sizeof next,
                 "see that it is on and connected; there: `sudo kpeer why`, " UP_AGAIN
                 "; if it is lost, on a worker: `sudo kpeer restore`");
    else
        snprintf(next, sizeof next,
                 "see that it is on and connected; there: `sudo kpeer why`, " UP_AGAIN
                 "; if it is permanently gone: `sudo kpeer evict --keep-key %.70s`",
                 name);
    why_add(w, kind, why_hosts(member), next, "%s: it is off or disconnected, or its agent has exited", text);
}

/* Whatever else is wrong, a host that is not there has that to mend first. */
void why_find_gone(struct why *w)
{
    if (!w->cut_off && w->subject && w->subject != w->master && why_absent(w->subject))
        add_absent(w, "absent", w->subject);
}

/* The master's leaving is more than its own. */
void why_find_left(struct why *w)
{
    const char *name = writer_text(w->subject, "name");
    char next[WHY_TEXT_BYTES];

    if (w->own || w->subject == w->master || !why_left(w->subject))
        return;
    if (why_evicted(w->subject)) {
        snprintf(
            next, sizeof next,
            "to use it again: on %.80s: `sudo kpeer leave --force`; with the current key file: " UP_AGAIN,
            name);
        why_add(w, "evicted", why_hosts(w->subject), next, "%s is no longer a member: a user ran kpeer evict",
                name);
    } else {
        snprintf(next, sizeof next, "to have it back: on %.80s: " UP_AGAIN, name);
        why_add(w, "left", why_hosts(w->subject), next, "%s is no longer a member: a user ran kpeer leave",
                name);
    }
}

/* ADDRESS:PORT or [ADDRESS]:PORT */
static bool is_endpoint(const char *endpoint, const char *address)
{
    size_t n = strlen(address), skip = *endpoint == '[';

    return n && strncmp(endpoint + skip, address, n) == 0 && strchr("]:", endpoint[skip + n]);
}

/* Whoever is here in the master's place, as another member: its disk was replaced or put back. */
static const json_t *find_heir(const struct why *w)
{
    const json_t *m;
    size_t i;

    json_array_foreach(w->members, i, m)
    {
        if (m != w->master && why_alive(m) && !why_is(m, "cluster", writer_text(w->cluster, "id")) &&
            (is_endpoint(writer_text(w->cluster, "endpoint"), writer_text(m, "address")) ||
             why_is(m, "name", writer_text(w->cluster, "founder_name"))))
            return m;
    }
    return NULL;
}

/* There is one control plane, and it went with its host. */
void why_find_master(struct why *w)
{
    const char *name = writer_text(w->cluster, "founder_name");
    const json_t *heir;

    if (w->cut_off || !w->cluster || (w->master && !why_absent(w->master) && !why_left(w->master)))
        return;
    heir = find_heir(w);
    /* Whoever followed the advice to begin anew everywhere would end what the others have. */
    if (json_is_object(json_object_get(w->facts, "other_cluster")))
        return;
    if (*foreign_cluster(w))
        add_leftover(w, w->cluster, foreign_cluster(w), "");
    else if (heir)
        why_add(w, "master", why_hosts(heir),
                "if its state directory was moved or replaced: restore it; if it is lost, on a worker: `sudo "
                "kpeer restore`; without a backup: " FORM_ANEW,
                "the master %s is here as a new host: this cluster has no control plane any more", name);
    else if (w->master && why_left(w->master))
        why_add(w, "master", why_hosts(w->master), FORM_ANEW,
                "the master %s has left: this cluster has no control plane", name);
    else if (w->master)
        add_absent(w, "master", w->master);
    else
        why_add(w, "master", json_array(), "start it; there: " UP_AGAIN, "the master %s is unreachable",
                name);
}

/* Whether that host is here as another member: at the same address, or under the same name. */
static bool is_replaced(const struct why *w, const json_t *old)
{
    const json_t *m;
    size_t i;

    json_array_foreach(w->members, i, m)
    {
        if (m != old && why_alive(m) &&
            (why_is(m, "name", writer_text(old, "name")) ||
             why_is(m, "address", writer_text(old, "address"))))
            return true;
    }
    return false;
}

static bool all_replaced(const struct why *w, const json_t *ids)
{
    const json_t *id;
    size_t i, replaced = 0;

    json_array_foreach(ids, i, id)
    {
        const json_t *old = why_find_id(w, json_string_value(id));

        replaced += old && is_replaced(w, old);
    }
    return replaced > 0 && replaced == json_array_size(ids);
}

/* A set of hosts decides, and most of them are gone: those that are left keep waiting for them, and everybody
 * else for those. */
void why_find_quorum(struct why *w)
{
    const json_t *ids = json_object_get(w->facts, "hosts");
    char next[WHY_TEXT_BYTES];
    json_t *hosts;

    if (w->cluster || !w->self)
        return;
    if (why_is(w->facts, "waiting", "deadlock")) {
        hosts = why_hosts_by_id(w, ids);
        why_add(w, "quorum", hosts, only_on(w, hosts, GO_OVER, next, sizeof next),
                "a host here still waits for others that are gone, to create a cluster with them");
    } else if (why_is(w->facts, "waiting", "quorum") && all_replaced(w, ids)) {
        hosts = why_this_host(w);
        why_add(w, "quorum", hosts, only_on(w, hosts, GO_OVER, next, sizeof next),
                "this host waits for hosts that are here as new ones now, to create a cluster with them");
    } else if (why_is(w->facts, "waiting", "quorum")) {
        why_add(
            w, "quorum", why_hosts_by_id(w, ids),
            "start those that are missing; if they are permanently gone, on each host that is left: " GO_OVER,
            "nothing can be decided without %s", writer_text(w->status, "waiting"));
    }
}

void why_add_absent_members(struct why *w)
{
    const json_t *m;
    size_t i;

    json_array_foreach(w->members, i, m)
    {
        if (why_absent(m) && !is_replaced(w, m))
            add_absent(w, "absent", m);
    }
}

/* A host that formation waits for. */
void why_find_absent(struct why *w)
{
    if (!w->cluster && !w->ready)
        why_add_absent_members(w);
}
