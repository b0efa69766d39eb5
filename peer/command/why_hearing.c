/* Causes that lie between the hosts: who hears whom, and on which interface. */
#include <stdio.h>
#include <string.h>

#include "peer/command/why_state.h"
#include "peer/report/writer.h"

/* What multicast does not bring has been tried by datagrams to that very host. */
#define OPEN_PORT                                                                                            \
    "let UDP 7373 through %s; to see what drops it: `sudo nft list ruleset`, `sudo iptables -S INPUT`"

/* Whoever is at an address: the members that are known there, else the address alone. */
static json_t *hosts_at(const struct why *w, const char *address)
{
    json_t *hosts = json_array();
    const json_t *m;
    size_t i;

    json_array_foreach(w->members, i, m)
    {
        if (why_is(m, "address", address) && !why_left(m))
            json_array_append_new(hosts, why_host(writer_text(m, "name"), address));
    }
    if (json_array_size(hosts) == 0)
        json_array_append_new(hosts, why_host("", address));
    return hosts;
}

/* Where this host listens: "eth0 (10.0.2.15) and eth1 (192.168.56.11)". */
static const char *list_places(const struct why *w, char out[static 200])
{
    const json_t *list = json_object_get(w->status, "listens"), *place;
    size_t i, n = json_array_size(list), used = 0;

    snprintf(out, 200, "any interface");
    json_array_foreach(list, i, place)
    {
        if (used < 130)
            used += (size_t)snprintf(out + used, 200 - used, "%s%.16s (%.46s)",
                                     i == 0      ? ""
                                     : i + 1 < n ? ", "
                                                 : " and ",
                                     writer_text(place, "interface"), writer_text(place, "address"));
    }
    return out;
}

/* ---- who hears whom ---- */

/* Other hosts show which address serves. Where none is to come, a person has to say. */
void why_find_lone(struct why *w)
{
    const json_t *listens = json_object_get(w->status, "listens");
    const char *name = writer_text(json_array_get(listens, json_array_size(listens) - 1), "interface");
    char where[200], next[WHY_TEXT_BYTES];

    w->lone = json_integer_value(json_object_get(json_object_get(w->status, "election"), "expect")) == 1 &&
              why_count_alive(w) == 1 && !w->cluster && !*writer_text(w->status, "address") &&
              json_array_size(listens) > 1;
    if (!w->lone)
        return;
    snprintf(next, sizeof next,
             "name the interface that other hosts are to reach it by: `sudo kpeer up --interface %.16s`",
             name);
    why_add(w, "interface", why_this_host(w), next,
            "this host is a single-host cluster, and has several addresses: %s", list_places(w, where));
}

/* Whether a member of this host's cluster was at an address. */
static bool is_members(const struct why *w, const char *address)
{
    const json_t *m;
    size_t i;

    json_array_foreach(w->members, i, m)
    {
        if (m != w->self && why_is(m, "address", address) && !why_left(m))
            return true;
    }
    return false;
}

/* Who is away for longer than `key_overlap` hears the others no more, and they are not off. */
static void find_changed_key(struct why *w, const char *at)
{
    if (!w->own || why_count_alive(w) > 1 || !is_members(w, at))
        return;
    w->cut_off = true;
    why_add(w, "key", why_this_host(w),
            "copy the key file from there (to compare keys: `sudo kpeer key show`), then here: " UP_AGAIN,
            "the host at %s, a member of this host's cluster, has another key now: it was changed while this "
            "host was away",
            at);
}

/* Another group beside a whole one of ours is nobody's fault. */
void why_find_other_key(struct why *w)
{
    const char *at = why_sign(w, "other-group");
    char next[WHY_TEXT_BYTES];

    if (!*at || w->ready || !w->members || w->lone)
        return;
    if (w->cluster) {
        find_changed_key(w, at);
        return;
    }
    if (why_count_alive(w) > 1)
        why_add(w, "key", hosts_at(w, at),
                "if it is to belong here, this shows what to type there: `sudo kpeer up --invite`",
                "the host at %s has a different key than this group", at);
    else {
        snprintf(next, sizeof next,
                 "to join it, on %.45s: `sudo kpeer up --invite`; for a group of your own, here: `sudo kpeer "
                 "up --invite`",
                 at);
        why_add(
            w, "key", why_this_host(w), next,
            "the host at %s has a different key than this one, and no host with the key of this one is found",
            at);
    }
}

/* The member that has an address as a Node; NULL: none. A copy of it knows the cluster as well, and never
 * gets ready there. */
static const json_t *node_at(const struct why *w, const char *address)
{
    const json_t *m, *found = NULL;
    size_t i;

    json_array_foreach(w->members, i, m)
    {
        if (why_is(m, "address", address) && *writer_text(m, "cluster") && !why_left(m) &&
            (!found || (why_is(m, "phase", "ready") && !why_is(found, "phase", "ready"))))
            found = m;
    }
    return found;
}

/* What to call it. A copy that had its identity for a moment has told its own name for it; but never that it
 * is ready. */
static const char *name_of_node(const struct why *w, const json_t *node)
{
    const json_t *m;
    size_t i;

    if (!why_is(node, "phase", "ready"))
        return "one of them";
    json_array_foreach(w->members, i, m)
    {
        if (m != node && why_is(m, "address", writer_text(node, "address")) &&
            why_is(m, "name", writer_text(node, "name")))
            return "one of them";
    }
    return writer_text(node, "name");
}

static bool listens_at(const struct why *w, const char *address)
{
    const json_t *place;
    size_t i;

    json_array_foreach(json_object_get(w->status, "listens"), i, place)
    {
        if (why_is(place, "address", address))
            return true;
    }
    return false;
}

/* A Node that took another address would be lost to its cluster. */
void why_find_clash(struct why *w)
{
    const char *at = why_sign(w, "conflict");
    const json_t *node = node_at(w, at);
    char next[WHY_TEXT_BYTES];

    if (!*at)
        return;
    if (listens_at(w, at) && node != w->self && !*writer_text(w->self, "cluster"))
        snprintf(next, sizeof next, "give this host another address; kpeer continues automatically");
    else if (node)
        snprintf(next, sizeof next,
                 "%.70s is a Node and keeps it: give the other machine another address; kpeer continues "
                 "automatically",
                 name_of_node(w, node));
    else
        snprintf(next, sizeof next, "give one of them another address; kpeer continues automatically");
    why_add(w, "address", hosts_at(w, at), next, "two hosts claim the address %s: neither is reached there",
            at);
}

/* That nobody is heard follows. */
void why_find_address(struct why *w)
{
    w->cut_off = why_is(w->facts, "error", "address");
    if (w->cut_off)
        why_add(w, "address", why_this_host(w), writer_text(w->status, "hint"), "%s",
                writer_text(w->status, "error"));
}

/* Others that cannot be linked to, since one side does not hear the other, are no members as far as this host
 * knows. */
void why_find_one_way(struct why *w)
{
    const char *deaf = why_sign(w, "deaf"), *unheard = why_sign(w, "unheard"), *at = *deaf ? deaf : unheard;
    bool knocked =
        json_integer_value(json_object_get(json_object_get(w->status, "heard"), "refused-links")) > 0;
    char next[WHY_TEXT_BYTES];

    snprintf(next, sizeof next, OPEN_PORT, *at ? "there" : "here");
    if (*deaf)
        why_add(w, "multicast", hosts_at(w, deaf), next,
                "the host at %s is seen here but does not see this one: UDP 7373 does not arrive there",
                deaf);
    else if (*unheard)
        why_add(w, "multicast", why_this_host(w), next,
                "hosts are seen here, but none of them sees this one: its datagrams do not get out");
    else if (knocked && !w->cluster && why_count_alive(w) == 1)
        why_add(w, "multicast", why_this_host(w), next,
                "other hosts connect to this one, so they see it; UDP 7373 does not arrive here");
}

/* The address that VirtualBox and QEMU give each machine behind a NAT of its own: all clones have it. */
static bool is_behind_own_nat(const struct why *w)
{
    const json_t *list = json_object_get(w->status, "listens"), *place;
    size_t i;

    json_array_foreach(list, i, place)
    {
        if (!why_is(place, "address", "10.0.2.15"))
            return false;
    }
    return json_array_size(list) > 0;
}

/* All wait for the largest number that anybody was told: somebody who was told another one is worth naming.
 */
static bool find_other_number(struct why *w, json_int_t most, size_t here)
{
    const json_t *m, *odd = NULL;
    json_int_t others = 0;
    char name[WHY_HOST_BYTES], next[WHY_TEXT_BYTES];
    size_t i;

    json_array_foreach(w->members, i, m)
    {
        json_int_t expect = json_integer_value(json_object_get(m, "expect"));

        if (why_alive(m) && expect == most)
            odd = m;
        else if (why_alive(m) && expect > others)
            others = expect;
    }
    if (!odd || !others)
        return false;
    snprintf(next, sizeof next, "if there are no more than %lld, on %.80s: `sudo kpeer up --expect %lld`",
             (long long)others, writer_text(odd, "name"), (long long)others);
    why_add(w, "hosts", why_hosts(odd), next, "%s expects %lld hosts, and others %lld: %zu are here",
            why_name(odd, name), (long long)most, (long long)others, here);
    return true;
}

/* Where other hosts reach this one, as far as that is known: not at what each machine has behind a NAT. */
static const char *reached_at(const struct why *w)
{
    const json_t *list = json_object_get(w->status, "listens"), *place;
    const char *found = writer_text(w->status, "address");
    size_t i;

    json_array_foreach(list, i, place)
    {
        if (!*found && !why_is(place, "address", "10.0.2.15"))
            found = writer_text(place, "address");
    }
    return found;
}

void why_find_too_few(struct why *w)
{
    json_int_t expect = json_integer_value(json_object_get(json_object_get(w->status, "election"), "expect"));
    size_t here = why_count_alive(w);
    char where[200], next[WHY_TEXT_BYTES];
    bool inviting = json_is_true(json_object_get(w->status, "inviting"));
    bool keyed = !inviting && here == 1 && why_is(w->status, "trust", "key");

    /* In a cloud, and wherever multicast and broadcast do not pass, one address is enough for all. */
    snprintf(next, sizeof next,
             "on the others: `sudo kpeer up%s --seed %.45s`%s%s; a firewall between them has to let UDP and "
             "TCP 7373 "
             "through",
             inviting ? " --code CODE" : "", reached_at(w),
             keyed ? "; if they lack the group's key, here: `sudo kpeer up --invite`" : "",
             expect > 1 ? "; if there are no more, on all: `sudo kpeer up --expect NUMBER`" : "");
    if (!w->status || w->cluster || w->ready || (expect <= (json_int_t)here && (here != 1 || expect == 1)))
        return;
    if (json_is_array(json_object_get(w->status, "listens")) &&
        json_array_size(json_object_get(w->status, "listens")) == 0)
        why_add(w, "interface", why_this_host(w),
                "list the interfaces: `ip address`; name another one: `sudo kpeer up --interface NAME`",
                "no interface of this host can be used: none is up with an address%s",
                *why_sign(w, "interface") ? " and matches the settings" : "");
    else if (is_behind_own_nat(w))
        why_add(
            w, "interface", why_this_host(w),
            "give each machine a second network adapter, host-only or bridged, then on each: " UP_AGAIN,
            "no other host is found on %s: VirtualBox and QEMU give each machine such a network for itself",
            list_places(w, where));
    else if (expect > 1 && !find_other_number(w, expect, here))
        why_add(w, "hosts", json_array(), next,
                "%zu of %lld expected hosts are here, and no other is found on %s", here, (long long)expect,
                list_places(w, where));
    else if (expect <= 1)
        why_add(w, "hosts", json_array(), next, "no other host is found on %s", list_places(w, where));
}

/* ---- neighbours ---- */

static void add_note(struct why *w, const char *kind, const char *next, const char *text)
{
    json_array_append_new(
        w->notes, json_pack("{s:s, s:[], s:s, s:s}", "kind", kind, "hosts", "text", text, "next", next));
}

/* Whoever took this group's key a moment ago was heard with another one. */
static bool is_member_at(const struct why *w, const char *address)
{
    const json_t *m;
    size_t i;

    json_array_foreach(w->members, i, m) if (why_alive(m) && why_is(m, "address", address)) return true;
    return false;
}

/* On a network that several people share. */
void why_find_notes(struct why *w)
{
    json_int_t expect = json_integer_value(json_object_get(json_object_get(w->status, "election"), "expect"));
    size_t here = why_count_alive(w);
    const char *at = why_sign(w, "other-group");
    char text[WHY_TEXT_BYTES];

    if (why_is(w->status, "trust", "subnet") && expect > 0 && (json_int_t)here > expect) {
        snprintf(
            text, sizeof text,
            "%zu hosts are here, %lld were expected: with --trust-subnet every host on this network that "
            "runs kpeer so is in the same group",
            here, (long long)expect);
        add_note(w, "crowd",
                 "for a group of your own, on each of your hosts: `sudo kpeer leave --force`; then on one: "
                 "`sudo kpeer key generate`; copy the key as it explains; then on each: " UP_AGAIN,
                 text);
    }
    if (*at && json_array_size(w->causes) == 0 && !is_member_at(w, at)) {
        snprintf(text, sizeof text,
                 "another group is on this network too, seen from %.50s: it has another key, and the two do "
                 "not mix",
                 at);
        add_note(w, "neighbour", "", text);
    }
}
