/* Causes that lie in the group: which cluster the hosts belong to, and who is gone. */
#include <string.h>

#include "peer/command/why/why_state.h"
#include "peer/report/unavailable.h"
#include "protocol/base/hint.h"
#include "protocol/check/probe.h"

#define GO_OVER "`sudo kpeer leave --force`, then " UP_AGAIN
/* A host that comes up while another still has the old cluster gets that cluster from it. */
#define LEAVE_ALL "on each host: `sudo kpeer leave --force`; when all have left, "

/* Without root, only the agent's last copy is known, and not who has its key. */
static bool is_restorable(const struct why *w)
{
    const json_t *checked = json_object_get(w->picture, "restorable");

    if (*jpath_text(w->status, "masters.restore.master"))
        return true; /* it needs no backup */
    return checked ? json_is_true(checked) : *jpath_text(w->status, "backup.made") != '\0';
}

static const char *restore_flags(const struct why *w)
{
    return jpath_flag(w->status, "masters.restore.force") ? " --force" : "";
}

static const char *advise_restore(const struct why *w, char out[static WHY_TEXT_BYTES])
{
    const char *master = jpath_text(w->status, "masters.restore.master");

    text_format(out, WHY_TEXT_BYTES, "on %.64s: `sudo kpeer restore%s`", *master ? master : "a worker",
                HINT_SYNTAX(restore_flags(w)));
    return out;
}
#define RESTORE(w) advise_restore(w, (char[WHY_TEXT_BYTES]){0})

/* The next step for a cluster without a master. Another host may have a backup that this one lacks. */
static const char *advise_without_backup(const struct why *w)
{
    if (is_restorable(w))
        return "";
    if (*jpath_text(w->status, "repository.made"))
        return "; if no worker can: " LEAVE_ALL "on one: `sudo kpeer restore --backup-repository LOCATION`";
    return "; without a backup: " LEAVE_ALL "on each host: " UP_AGAIN;
}
#define RECOVERY(w) TEXTF("%s%s", RESTORE(w), advise_without_backup(w))

static bool is_only_self(const struct why *w, const json_t *hosts)
{
    return json_array_size(hosts) == 1 && why_find_host(hosts, w->self);
}

/* "on node2 and node3 only: DO": what is right there would destroy what the others have. */
static void add_go_over(struct why *w, const char *kind, const json_t *hosts, const char *text)
{
    char names[WHY_TEXT_BYTES];

    why_add(
        w, kind, hosts,
        TEXTF("on %s only: " GO_OVER, is_only_self(w, hosts) ? "this host" : why_list(hosts, "name", names)),
        "%s", text);
}

/* ---- two clusters ---- */

/* About the members that are here and belong to a cluster; this host also where it only waits to join it. */
static void add_leftover(struct why *w, const json_t *gone, const char *stays, const char *master)
{
    const char *id = jpath_text(gone, "id");
    json_auto_t *hosts = json_array();

    json_each (m, w->alive)
        if (jpath_is(m, "cluster", id) || (m == w->self && jpath_is(w->cluster, "id", id)))
            json_array_append(hosts, m);
    const char *who = json_array_size(hosts) == 1 ? "a host is" : "some hosts are";
    const char *text =
        TEXTF("%s still in a cluster whose master is gone (%.8s, created by %s); the others are in %.8s%s%s",
              is_only_self(w, hosts) ? "this host is" : who, id, jpath_text(gone, "founder_name"), stays,
              *master ? ", whose master is " : "", master);
    if (jpath_is(w->cluster, "id", id) && is_restorable(w))
        why_add(w, "cluster", hosts,
                TEXTF("to get that cluster back, on this host: `sudo kpeer restore%s`; then, to choose one "
                      "of the two: "
                      "`sudo kpeer why`",
                      HINT_SYNTAX(restore_flags(w))),
                "%s", text);
    else
        add_go_over(w, "cluster", hosts, text);
}

/* A cluster that somebody here belongs to, and this host does not; empty: there is none. */
static const char *foreign_cluster(const struct why *w)
{
    json_each (item, w->alive) {
        const char *id = jpath_text(item, "cluster");

        if (*id && !jpath_is(w->cluster, "id", id))
            return id;
    }
    return "";
}

/* The one whose master is here stays. */
void why_find_clusters(struct why *w)
{
    const json_t *other = json_object_get(w->facts, "other_cluster");
    bool ours_up = why_alive(w->master), theirs_up = why_first(w->alive, "id", jpath_text(other, "founder"));

    if (!json_is_object(other) || !w->cluster)
        return;
    if (ours_up && !theirs_up)
        add_leftover(w, other, jpath_text(w->cluster, "id"), jpath_text(w->cluster, "founder_name"));
    else if (theirs_up && !ours_up)
        add_leftover(w, w->cluster, jpath_text(other, "id"), jpath_text(other, "founder_name"));
    else if (!ours_up)
        why_add(w, "cluster", NULL, RECOVERY(w),
                "the hosts are in two clusters, and the masters of both are gone");
    else
        why_add(w, "cluster", NULL,
                "choose one; on each host of the other, its master last: `sudo kpeer leave --force`, then "
                "there: " UP_AGAIN "; to see who is where: `sudo kpeer members`",
                "there are two clusters in this group: %.8s with the master %s at %s, and %.8s with the "
                "master %s at %s",
                jpath_text(w->cluster, "id"), jpath_text(w->cluster, "founder_name"),
                jpath_text(w->cluster, "endpoint"), jpath_text(other, "id"),
                jpath_text(other, "founder_name"), jpath_text(other, "endpoint"));
}

/* ---- who is not there ---- */

/* A repository in a directory can be read only on the hosts that have it. */
static bool has_backups_here(const struct why *w)
{
    return w->self == w->master || !w->master ||
           jpath_contains(jpath_at(w->status, "repository.builtin.hosts"), jpath_text(w->self, "name"));
}

static bool has_majority_of_masters(const struct why *w)
{
    json_int_t count = jpath_number(w->status, "masters.count");

    return count > 2 && 2 * jpath_number(w->status, "masters.alive") > count;
}

static bool is_rebooting(const struct why *w, const json_t *member)
{
    json_auto_t *reboots =
        why_select(json_object_get(w->status, "conditions"), "name", probes[PROBE_REBOOTING].check, true);

    return why_first(reboots, "host", jpath_text(member, "name")) != NULL;
}

/* A host that `kpeer reboot` restarts has its own condition, and is not lost. */
static void add_absent(struct why *w, const char *kind, const json_t *member)
{
    if (is_rebooting(w, member))
        return;
    char text[WHY_TEXT_BYTES];
    char names[ERR_TEXT_BYTES];
    const char *name = jpath_text(member, "name");
    json_auto_t *claims = why_select(json_object_get(w->status, "unavailable_claims"), "host", name, true);
    bool restores = unavailable_may_have_backup(claims);
    const char *place =
        restores && !has_backups_here(w) ? TEXTF(", on %.64s", jpath_text(w->master, "name")) : "";
    const char *evict = TEXTF("; if it is permanently gone%s: `sudo kpeer evict --keep-key %s%s`", place,
                              restores ? "--restore " : "", HINT_WORD(name));
    const char *lost = member == w->master ? TEXTF("; if it is lost, %s", RESTORE(w)) : evict;

    if (member == w->master && has_majority_of_masters(w))
        lost = "; another master takes over within a minute, then here: `sudo kpeer why`";
    why_add(w, kind, member,
            TEXTF("check that it is on and connected; there: `sudo kpeer why`, " UP_AGAIN "%s",
                  w->cluster ? lost : ""),
            "%s: it is off or disconnected, or its agent has exited%s%s", why_member_text(w, member, text),
            json_array_size(claims) ? ". It has the data of " : "", unavailable_name_claims(claims, names));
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
    const char *name = jpath_text(w->subject, "name");

    if (w->own || w->subject == w->master || !why_left(w->subject))
        return;
    if (why_evicted(w->subject))
        why_add(
            w, "evicted", w->subject,
            TEXTF(
                "to use it again: on %.80s: `sudo kpeer leave --force`; with the current key file: " UP_AGAIN,
                name),
            "%s is no longer a member: a user ran kpeer evict", name);
    else
        why_add(w, "left", w->subject, TEXTF("to add it again: on %.80s: " UP_AGAIN, name),
                "%s is no longer a member: a user ran kpeer leave", name);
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
    json_each (m, w->alive)
        if (m != w->master && !jpath_is(m, "cluster", jpath_text(w->cluster, "id")) &&
            (is_endpoint(jpath_text(w->cluster, "endpoint"), jpath_text(m, "address")) ||
             jpath_is(m, "name", jpath_text(w->cluster, "founder_name"))))
            return m;
    return NULL;
}

/* There is one control plane, and it went with its host. */
void why_find_master(struct why *w)
{
    const char *name = jpath_text(w->cluster, "founder_name");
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
        why_add(
            w, "master", heir,
            TEXTF("if its state directory was moved or replaced: restore it; if it is lost, %s", RECOVERY(w)),
            "the master %s has returned as a new host: this cluster no longer has a control plane", name);
    else if (w->master && why_left(w->master))
        why_add(w, "master", w->master, RECOVERY(w),
                "the master %s has left: this cluster has no control plane", name);
    else if (w->master)
        add_absent(w, "master", w->master);
    else
        why_add(w, "master", NULL, "start it; there: " UP_AGAIN, "the master %s is unreachable", name);
}

/* Whether that host is here as another member: at the same address, or under the same name. */
static bool is_replaced(const struct why *w, const json_t *old)
{
    json_auto_t *others = why_select(w->alive, "id", jpath_text(old, "id"), false);

    return why_first(others, "name", jpath_text(old, "name")) ||
           why_first(others, "address", jpath_text(old, "address"));
}

static bool all_replaced(const struct why *w, const json_t *known)
{
    size_t replaced = 0;

    json_each (item, known)
        replaced += is_replaced(w, item);
    return replaced > 0 && replaced == json_array_size(json_object_get(w->facts, "hosts"));
}

/* A set of hosts decides, and most of them are gone: those that are left keep waiting for them, and everybody
 * else for those. */
void why_find_quorum(struct why *w)
{
    json_auto_t *hosts = why_concerned(w);

    if (w->cluster || !w->self)
        return;
    if (jpath_is(w->facts, "waiting", "deadlock"))
        add_go_over(w, "quorum", hosts, "a host still waits to create a cluster with hosts that are gone");
    else if (jpath_is(w->facts, "waiting", "quorum") && all_replaced(w, hosts))
        why_add(w, "quorum", w->here, "on this host only: " GO_OVER,
                "this host waits to create a cluster with hosts that now have new identities");
    else if (jpath_is(w->facts, "waiting", "quorum"))
        why_add(
            w, "quorum", hosts,
            "start those that are missing; if they are permanently gone, on each host that is left: " GO_OVER,
            "no election is possible without %s", jpath_text(w->status, "waiting"));
}

void why_add_absent_members(struct why *w)
{
    json_each (m, w->members)
        if (why_absent(m) && !is_replaced(w, m) &&
            !why_first(w->causes, "hosts.0.name", jpath_text(m, "name")))
            add_absent(w, "absent", m);
}

/* A host that formation waits for. */
void why_find_absent(struct why *w)
{
    if (!w->cluster && !w->ready)
        why_add_absent_members(w);
}
