/* Causes that lie between the hosts: who hears whom, and on which interface. */
#include "discovery/places.h"
#include "peer/command/why/why_state.h"
#include "protocol/base/hint.h"

/* What multicast does not bring has been tried by datagrams to that very host. */
#define OPEN_PORT                                                                                            \
    "let UDP 7373 through %s; to see what drops it: `sudo nft list ruleset`, `sudo iptables -S INPUT`"

/* Whoever is at an address: the members that are known there, else the address alone. */
static json_t *hosts_at(const struct why *w, const char *address)
{
    json_t *hosts = why_select(w->present, "address", address, true);

    if (json_array_size(hosts) == 0)
        json_array_append_new(hosts, json_pack("{s:s}", "address", address));
    return hosts;
}

/* Where this host listens: "eth0 (10.0.2.15) and eth1 (192.168.56.11)". */
static const char *list_places(const struct why *w, char out[static WHY_TEXT_BYTES])
{
    return json_array_size(w->listens) ? why_list(w->listens, "interface", out) : "any interface";
}

/* ---- who hears whom ---- */

/* Other hosts show which address serves. Where none is to come, a person has to say. */
void why_find_lone(struct why *w)
{
    const char *name = jpath_text(json_array_get(w->listens, json_array_size(w->listens) - 1), "interface");
    char where[WHY_TEXT_BYTES];

    w->lone = w->expect == 1 && json_array_size(w->alive) == 1 && !w->cluster &&
              !*jpath_text(w->status, "address") && json_array_size(w->listens) > 1;
    if (w->lone)
        why_add(w, "interface", w->here,
                TEXTF("choose the interface that other hosts should use: `sudo kpeer up --interface %s`",
                      HINT_WORD(name)),
                "this host is a single-host cluster, and has several addresses: %s", list_places(w, where));
}

/* Who is away for longer than `key_overlap` hears the others no more, and they are not off. */
static void find_changed_key(struct why *w, const char *at)
{
    json_auto_t *others = why_select(w->present, "id", jpath_text(w->self, "id"), false);

    if (!w->own || json_array_size(w->alive) > 1 || !why_first(others, "address", at))
        return;
    w->cut_off = true;
    why_add(w, "key", w->here,
            "copy the key file from there (to compare keys: `sudo kpeer key show`), then here: " UP_AGAIN,
            "the host at %s, a member of this host's cluster, has another key now: it was changed while this "
            "host was away",
            at);
}

/* Another group beside a whole one of ours is nobody's fault. */
void why_find_other_key(struct why *w)
{
    const char *at = why_sign(w, "other-group");
    json_auto_t *hosts = hosts_at(w, at);

    if (!*at || w->ready || !w->members || w->lone)
        return;
    if (w->cluster)
        find_changed_key(w, at);
    else if (json_array_size(w->alive) > 1)
        why_add(w, "key", hosts,
                "if it should join, this prints the command to run there: `sudo kpeer up --invite`",
                "the host at %s has a different key than this group", at);
    else
        why_add(
            w, "key", w->here,
            TEXTF(
                "to join it, on %.45s: `sudo kpeer up --invite`; for a group of your own, here: `sudo kpeer "
                "up --invite`",
                at),
            "the host at %s has a different key than this one, and no host with the key of this one is found",
            at);
}

/* The member among those at an address that has it as a Node; NULL: none. A copy of it knows the cluster as
 * well, and never gets ready there. */
static const json_t *find_node(const json_t *hosts)
{
    json_auto_t *nodes = why_select(hosts, "cluster", "", false);
    const json_t *ready = why_first(nodes, "phase", "ready");

    return ready ? ready : json_array_get(nodes, 0);
}

/* What to call it. A copy that had its identity for a moment has told its own name for it; but never that it
 * is ready. */
static const char *name_of_node(const struct why *w, const json_t *node)
{
    json_auto_t *others = why_select(w->members, "id", jpath_text(node, "id"), false);

    return jpath_is(node, "phase", "ready") && !why_find_host(others, node) ? jpath_text(node, "name")
                                                                            : "one of them";
}

/* A Node that took another address would be lost to its cluster. */
void why_find_clash(struct why *w)
{
    const char *at = why_sign(w, "conflict");
    json_auto_t *hosts = hosts_at(w, at);
    const json_t *node = find_node(hosts);
    const char *step =
        node ? TEXTF("%.70s is a Node and keeps it: give the other machine", name_of_node(w, node))
             : "give one of them";

    if (why_first(w->listens, "address", at) && node != w->self && !*jpath_text(w->self, "cluster"))
        step = "give this host";
    if (*at)
        why_add(w, "address", hosts, TEXTF("%s another address; kpeer continues automatically", step),
                "two hosts claim the address %s: neither is reached there", at);
}

/* That nobody is heard follows. */
void why_find_address(struct why *w)
{
    w->cut_off = jpath_is(w->facts, "error", "address");
    if (w->cut_off)
        why_add_error(w, "address", w->self, w->here);
}

/* The agents talk over any interface, but Kubernetes uses only the Nodes' addresses. */
void why_find_unreachable(struct why *w)
{
    if (!jpath_flag(json_object_get(w->picture, "members"), "unreachable"))
        return;
    w->cut_off = true;
    w->faults = NULL; /* Closed ports and different MTUs are only consequences. */
    if (!w->cluster) {
        why_add(w, "unreachable", w->here,
                TEXTF("on each other host: `sudo kpeer up --interface %s --seed %s`",
                      HINT_WORD(jpath_text(w->status, "interface")),
                      HINT_WORD(jpath_text(w->status, "address"))),
                "this host uses the VPN %s, but other hosts are on a network that this host cannot reach",
                jpath_text(w->status, "interface"));
        return;
    }
    why_add(w, "unreachable", w->here,
            TEXTF("add a route to that network; or move the cluster to this one, on each member, the master "
                  "first: `sudo kpeer up --interface %s --seed %s`; then reboot them",
                  HINT_WORD(jpath_text(w->status, "interface")), HINT_WORD(jpath_text(w->status, "address"))),
            "the cluster is on a network that this host cannot reach: its API server is at %s, and this host "
            "has %s on %s",
            jpath_text(w->cluster, "endpoint"), jpath_text(w->status, "address"),
            jpath_text(w->status, "interface"));
}

/* A refusal is a cause only while this host waits for other hosts. */
static void add_refusal(struct why *w, const char *kind, const char *next, const char *text)
{
    json_int_t here = (json_int_t)json_array_size(w->alive);
    bool waits = !w->cluster && (here == 1 || here < w->expect || !*jpath_text(w->status, "address"));

    if (waits && w->own)
        why_add(w, kind, w->here, next, "%s", text);
    else
        why_note(w, kind, NULL, next, text);
}

void why_find_refusals(struct why *w)
{
    static const char vpn[] = "the hosts need a VPN: connect them with WireGuard or Tailscale, then on each: "
                              "`sudo kpeer up --interface NAME --seed ADDRESS`, with the VPN's interface and "
                              "the first host's address in it";
    static const char widen[] =
        "to trust a larger network, on each host: `sudo kpeer up --trust-subnet --subnet "
        "CIDR`; every device in it can then control the cluster";
    const char *nat = why_sign(w, "nat"), *own_nat = why_sign(w, "own-nat");
    const char *refused = why_sign(w, "refused"), *outside = why_sign(w, "outside-subnet");

    if (*nat)
        add_refusal(w, "nat", vpn,
                    TEXTF("the host at %s is behind NAT: other hosts cannot reach its private address", nat));
    else if (*own_nat)
        add_refusal(
            w, "nat", vpn,
            TEXTF("this host is behind NAT: the host at %s cannot reach its private address", own_nat));
    if (*refused)
        add_refusal(
            w, "subnet", widen,
            TEXTF("the host at %s refuses this host, which is outside the subnet that it trusts", refused));
    if (*outside)
        why_note(w, "subnet", NULL, widen,
                 TEXTF("the host at %s was refused: it is outside the trusted subnet", outside));
}

/* Others that cannot be linked to, since one side does not hear the other, are no members as far as this host
 * knows. */
void why_find_one_way(struct why *w)
{
    const char *deaf = why_sign(w, "deaf"), *unheard = why_sign(w, "unheard");
    bool knocked = jpath_number(w->status, "heard.refused-links") > 0;
    const char *next = TEXTF(OPEN_PORT, *deaf || *unheard ? "there" : "here");
    json_auto_t *hosts = hosts_at(w, deaf);

    if (*deaf)
        why_add(w, "multicast", hosts, next,
                "the host at %s is seen here but does not see this one: UDP 7373 does not arrive there",
                deaf);
    else if (*unheard)
        why_add(w, "multicast", w->here, next,
                "hosts are seen here, but none of them sees this one: its datagrams do not get out");
    else if (knocked && !w->cluster && json_array_size(w->alive) == 1)
        why_add(w, "multicast", w->here, next,
                "other hosts connect to this one, so they see it; UDP 7373 does not arrive here");
}

/* All wait for the largest number that anybody was told: somebody who was told another one is worth naming.
 */
static bool find_other_number(struct why *w)
{
    const json_t *odd = NULL;
    json_int_t others = 0;
    char name[WHY_HOST_BYTES];

    json_each (m, w->alive) {
        json_int_t expect = jpath_number(m, "expect");

        if (expect == w->expect)
            odd = m;
        else if (expect > others)
            others = expect;
    }
    if (!odd || !others)
        return false;
    why_add(w, "hosts", odd,
            TEXTF("if there are no more than %lld, on %.80s: `sudo kpeer up --expect %lld`", others,
                  jpath_text(odd, "name"), others),
            "%s expects %lld hosts, and others %lld: %zu are here", why_name(odd, name), w->expect, others,
            json_array_size(w->alive));
    return true;
}

void why_find_too_few(struct why *w)
{
    size_t here = json_array_size(w->alive);
    char where[WHY_TEXT_BYTES];
    bool inviting = jpath_flag(w->status, "inviting");
    bool keyed = !inviting && here == 1 && jpath_is(w->status, "trust", "key");
    json_auto_t *shared = why_select(w->listens, "address", PLACES_NAT_ADDRESS, false);
    const char *own = jpath_text(w->status, "address");

    /* In a cloud, and wherever multicast and broadcast do not pass, one address is enough for all. */
    const char *next =
        TEXTF("on the others: `sudo kpeer up%s --seed %s`%s%s; a security group or firewall must allow all "
              "traffic between them",
              inviting ? " --code CODE" : "",
              HINT_WORD(*own ? own : jpath_text(json_array_get(shared, 0), "address")),
              keyed ? "; if they lack the group's key, here: `sudo kpeer up --invite`" : "",
              w->expect > 1 ? "; if there are no more, on all: `sudo kpeer up --expect NUMBER`" : "");
    if (!w->status || w->cluster || w->ready ||
        (w->expect <= (json_int_t)here && (here != 1 || w->expect == 1)))
        return;
    /* An adopted worker whose master has no kpeer yet has a better next step. */
    if (here == 1 && jpath_is(w->facts, "waiting", "settling") && *jpath_text(w->status, "hint"))
        return;
    if (json_is_array(w->listens) && json_array_size(w->listens) == 0)
        why_add(w, "interface", w->here,
                "list the interfaces: `ip address`; name another one: `sudo kpeer up --interface NAME`",
                "no interface of this host can be used: none is up with an address");
    else if (json_array_size(w->listens) > 0 && json_array_size(shared) == 0)
        why_add(w, "interface", w->here,
                "give each machine a second network adapter, host-only or bridged, then on each: " UP_AGAIN,
                "no other host is found on %s: VirtualBox and QEMU give each machine a private NAT network",
                list_places(w, where));
    else if (w->expect > 1 && !find_other_number(w))
        why_add(w, "hosts", NULL, next, "%zu of %lld expected hosts are here, and no other is found on %s",
                here, w->expect, list_places(w, where));
    else if (w->expect <= 1)
        why_add(w, "hosts", NULL, next, "no other host is found on %s", list_places(w, where));
}

/* ---- neighbours ---- */

/* On a network that several people share. */
void why_find_notes(struct why *w)
{
    size_t here = json_array_size(w->alive);
    const char *at = why_sign(w, "other-group");

    if (jpath_is(w->status, "trust", "subnet") && w->expect > 0 && (json_int_t)here > w->expect)
        why_note(w, "crowd", NULL,
                 "for a group of your own, on each of your hosts: `sudo kpeer leave --force`; then on one: "
                 "`sudo kpeer key generate`; copy the key as it explains; then on each: " UP_AGAIN,
                 TEXTF("%zu hosts are here, %lld were expected: with --trust-subnet all hosts on this "
                       "network that use this flag form one group",
                       here, w->expect));
    /* Whoever took this group's key a moment ago was heard with another one. */
    if (*at && json_array_size(w->causes) == 0 && !why_first(w->alive, "address", at))
        why_note(w, "neighbour", NULL, "",
                 TEXTF("another group is on this network too, seen from %.50s: it has another key, and the "
                       "two stay separate",
                       at));
}
