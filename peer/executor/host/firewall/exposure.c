#include "peer/executor/host/firewall/exposure.h"

#include <netinet/in.h>
#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/host/firewall/firewall_rules.h"
#include "peer/executor/host/firewall/input_copy.h"
#include "peer/executor/host/firewall/nftables.h"
#include "peer/executor/host/firewall/parse_firewall.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/base/ports.h"

enum { RUN_MS = 20000, GLOBAL_MASK = 0xe0, GLOBAL_PREFIX = 0x20 };
enum { API_PORT = 6443, FIRST_APP_PORT = 8080 };

/* How much of the incoming traffic the user's rules can block. */
enum filter { FILTER_NONE, FILTER_SOME, FILTER_BY_DEFAULT };

struct public_address {
    char text[ADDRESS_TEXT_BYTES];
    bool is_ipv6;
    bool is_clusters; /* the cluster uses it */
    enum filter filter;
    enum filter uncopied; /* the part of it that input_copy.h does not apply to node ports */
};

const char *exposure_members_only(const struct exec_ctx *ctx, const json_t *state)
{
    if (cni_of(ctx)->managed)
        return "only members reach etcd, the kubelet and the pod tunnel";
    if (firewall_links(ctx, state)[0])
        return "only members reach etcd, the kubelet and the pod tunnel on its default port, which `ip -d "
               "link` "
               "shows";
    return "only members reach etcd and the kubelet; kpeer does not know the pod network's tunnel, which "
           "`ip -d link` shows";
}

static bool is_public(const struct address *address, bool is_ipv6)
{
    if (is_ipv6)
        return address->n == sizeof(struct in6_addr) && (address->b[0] & GLOBAL_MASK) == GLOBAL_PREFIX;
    return address->n == sizeof(struct in_addr) && address_is_public(address);
}

/* The cluster's own address comes first. */
static bool find_address(const struct exec_ctx *ctx, const json_t *state, struct public_address *out)
{
    struct firewall_place place;
    struct address own;

    if (address_parse(jpath_text(state, "address"), &own) == 0 && is_public(&own, out->is_ipv6)) {
        address_text(&own, out->text);
        out->is_clusters = true;
        return true;
    }
    for (size_t at = 0; firewall_next_address(ctx, &at, &place);) {
        if (is_public(&place.net.address, out->is_ipv6)) {
            address_text(&place.net.address, out->text);
            return true;
        }
    }
    return false;
}

static enum filter rate_iptables(const char *saved)
{
    struct parse_chain chain;

    if (saved && parse_iptables_shut(saved, &chain, 1) && !chain.forwards)
        return FILTER_BY_DEFAULT;
    return input_copy_can_drop(saved) ? FILTER_SOME : FILTER_NONE;
}

static bool is_of_iptables(const json_t *chain)
{
    static const char *const tables[] = {"filter", "mangle", "security", NULL};

    return !jpath_is(chain, "family", "inet") && jpath_is(chain, "name", "INPUT") &&
           text_is_one_of(jpath_text(chain, "table"), tables);
}

static enum filter rate_nft_chain(const json_t *chain, bool is_ipv6)
{
    static const char *const kubernetes[] = {"kube-proxy", "calico", "kube-network-policies", NULL};
    bool is_of_family = jpath_is(chain, "family", is_ipv6 ? "ip6" : "ip") && !is_of_iptables(chain);

    if (!jpath_is(chain, "hook", "input") || !jpath_is(chain, "type", "filter") ||
        text_is_one_of(jpath_text(chain, "table"), kubernetes))
        return FILTER_NONE;
    if (!is_of_family && !jpath_is(chain, "family", "inet"))
        return FILTER_NONE;
    if (jpath_is(chain, "policy", "drop") || jpath_is(chain, "table", "firewalld"))
        return FILTER_BY_DEFAULT;
    return FILTER_SOME;
}

static enum filter stricter_of(enum filter one, enum filter other)
{
    return one > other ? one : other;
}

static void rate_firewall(struct exec_ctx *ctx, const struct exposure_facts *facts, struct public_address *a)
{
    static const char *const save6[] = {"ip6tables-save", "-t", "filter", NULL};
    cleanup_free char *saved =
        a->is_ipv6 ? exec_output(ctx, save6, RUN_MS, false) : firewall_read_other_backend(ctx);
    enum filter copied = a->is_ipv6 ? FILTER_NONE : rate_iptables(facts->iptables);

    a->uncopied = rate_iptables(saved);
    json_each (chain, facts->chains) {
        enum filter filter = rate_nft_chain(chain, a->is_ipv6);

        if (jpath_is(chain, "table", "firewalld"))
            copied = stricter_of(copied, filter);
        else
            a->uncopied = stricter_of(a->uncopied, filter);
    }
    a->filter = stricter_of(copied, a->uncopied);
}

static bool bypasses_firewall(const struct exposure_facts *facts, const struct public_address *a)
{
    return !a->is_ipv6 && a->filter != FILTER_NONE && !facts->has_copy;
}

/* kpeer itself, BGP and the Services use only IPv4. */
static void list_open_ports(const struct exec_ctx *ctx, const struct exposure_facts *facts,
                            const struct public_address *a, char out[static TEXT_LINE_BYTES])
{
    text_append(out, TEXT_LINE_BYTES, ", ", "the API (TCP 6443 on masters)");
    if (!a->is_ipv6)
        text_append(out, TEXT_LINE_BYTES, ", ", "kpeer (%u)", ctx->cfg->port);
    if (a->filter != FILTER_BY_DEFAULT)
        text_append(out, TEXT_LINE_BYTES, ", ", "kube-proxy's health check (TCP 10256)");
    if (!a->is_ipv6 && jpath_is(facts->state, "plugin", "calico"))
        text_append(out, TEXT_LINE_BYTES, ", ", "BGP (TCP 179)");
    if (!a->is_ipv6)
        text_append(out, TEXT_LINE_BYTES, ", ", "node ports (%u-%u)", NODE_PORT_FIRST, NODE_PORT_LAST);
    if (a->is_clusters)
        text_append(out, TEXT_LINE_BYTES, " and ", "load balancers");
    if (a->filter != FILTER_NONE)
        text_append(out, TEXT_LINE_BYTES, ", ", "unless your own rules block them");
}

/* Whether strangers reach the API and the Services through rules that kpeer has added. */
static bool has_opened_to_all(const struct exposure_facts *facts, const struct public_address *a)
{
    return jpath_is(facts->state, "opened", "everywhere") || (a->is_clusters && !facts->is_closed);
}

static void append_opening(char out[static TEXT_LINE_BYTES], const struct exposure_facts *facts,
                           const char *what, unsigned port)
{
    const char *zone = jpath_text(facts->state, "zone");
    const char *option = zone[0] ? TEXTF(" --zone=%s", HINT_WORD(zone)) : "";
    struct parse_chain input;

    if (facts->iptables && parse_iptables_shut(facts->iptables, &input, 1) && !input.forwards) {
        if (firewall_leads_to(&input, "ufw"))
            text_append(out, TEXT_LINE_BYTES, "\n", "to open %s: `sudo ufw allow %u/tcp`", what, port);
        else
            text_append(out, TEXT_LINE_BYTES, "\n",
                        "to open %s: `sudo iptables -I INPUT -p tcp --dport %u -j ACCEPT`; add it to your "
                        "saved rules too",
                        what, port);
    }
    if (nftables_has_firewalld(facts->chains))
        text_append(out, TEXT_LINE_BYTES, "\n",
                    "to open %s: `sudo firewall-cmd%s --add-port=%u/tcp`; repeat it with --permanent", what,
                    HINT_SYNTAX(option), port);
}

/* For the cluster's address behind a firewall that blocks by default. */
static void describe_guard(const struct exec_ctx *ctx, const struct exposure_facts *facts,
                           const struct public_address *a, char out[static TEXT_LINE_BYTES])
{
    if (jpath_text(facts->state, "opened")[0])
        text_append(out, TEXT_LINE_BYTES, "\n",
                    "on the public address %s, kpeer has opened only the ports for new hosts (%u, TCP %u-%u) "
                    "to anyone; the API and Services follow your firewall's rules",
                    a->text, ctx->cfg->port, PROGRAM_PORT_FIRST, PROGRAM_PORT_LAST);
    else
        text_append(out, TEXT_LINE_BYTES, "\n", "kpeer has opened no port on the public address %s", a->text);
    append_opening(out, facts, "the API", API_PORT);
    append_opening(out, facts, TEXTF("a Service, such as one on port %d", FIRST_APP_PORT), FIRST_APP_PORT);
}

static void describe_address(const struct exec_ctx *ctx, const struct exposure_facts *facts,
                             const struct public_address *a, char out[static TEXT_LINE_BYTES])
{
    const char *services = a->is_clusters ? "node ports and load balancers" : "node ports";
    char ports[TEXT_LINE_BYTES] = "";

    list_open_ports(ctx, facts, a, ports);
    if (a->filter != FILTER_BY_DEFAULT || has_opened_to_all(facts, a))
        text_append(out, TEXT_LINE_BYTES, "\n", "on the public address %s, anyone can reach %s; %s", a->text,
                    ports,
                    facts->is_closed ? exposure_members_only(ctx, facts->state)
                                     : "etcd, the kubelet and the pod tunnel are open too");
    else if (a->is_clusters)
        describe_guard(ctx, facts, a, out);
    else if (!a->is_ipv6 && jpath_flag(facts->state, "searching"))
        text_append(out, TEXT_LINE_BYTES, "\n",
                    "kpeer has opened only its own port (%u) on the public address %s, until the cluster's "
                    "address is back",
                    ctx->cfg->port, a->text);
    else
        text_append(out, TEXT_LINE_BYTES, "\n", "kpeer has opened no port on the public address %s", a->text);
    if (bypasses_firewall(facts, a))
        text_append(out, TEXT_LINE_BYTES, "\n",
                    "on the public address %s, %s bypass your firewall's rules for incoming traffic", a->text,
                    services);
    else if (!a->is_ipv6 && a->uncopied != FILTER_NONE)
        text_append(out, TEXT_LINE_BYTES, "\n",
                    "on the public address %s, %s bypass the rules that neither `iptables -S` "
                    "nor firewalld shows",
                    a->text, services);
}

json_t *exposure_describe(struct exec_ctx *ctx, const struct exposure_facts *facts)
{
    struct public_address addresses[] = {{.is_ipv6 = false}, {.is_ipv6 = true}};
    char text[TEXT_LINE_BYTES] = "";
    char tests[TEXT_LINE_BYTES] = "";

    for (struct public_address *a = addresses; a < addresses + COUNT_OF(addresses); a++) {
        if (!find_address(ctx, facts->state, a))
            continue;
        rate_firewall(ctx, facts, a);
        describe_address(ctx, facts, a, text);
        if (a->filter != FILTER_NONE)
            text_append(tests, sizeof tests, " or ", "`nc -zv %s 6443`", HINT_WORD(a->text));
    }
    if (tests[0])
        text_append(text, sizeof text, "\n",
                    "kpeer cannot know what your own rules admit; to test a port, run %s on another machine",
                    tests);
    return json_string(text);
}
