#include "peer/executor/checks/preflight/routes.h"

#include <fnmatch.h>
#include <jansson.h>
#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/base/formats/parse_net.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

struct search {
    const struct exec_ctx *ctx;
    const json_t *rules, *routes; /* as `ip -json` lists them */
    const char *cidr;
    struct parse_net net, source;
    bool is_pods;
};

/* /proc/net/route has "*" for a blackhole route, which Calico adds for each address block of the host. */
bool routes_is_of_users_network(const struct exec_ctx *ctx, const char *link)
{
    return !cni_of(ctx)->managed &&
           fnmatch("@([*]|cali*|*.cali*|tunl0|cilium_*|lxc[0-9a-f][0-9a-f][0-9a-f]*)", link, FNM_EXTMATCH) ==
               0;
}

static json_t *ask_ip(struct exec_ctx *ctx, const char *const *argv)
{
    cleanup_free char *text = mend_ask(ctx, TOOL_IP, argv);

    return text ? json_loads(text, 0, NULL) : NULL;
}

/* A rule has the prefix length in a field of its own. "all", "default" and no value mean 0.0.0.0/0. */
static struct parse_net net_of(const json_t *entry, const char *key)
{
    const json_t *bits = json_object_get(entry, TEXTF("%slen", key));
    const char *text = jpath_text(entry, key);
    struct parse_net net = {0};

    if (!parse_cidr(text, &net))
        (void)parse_cidr(TEXTF("%s/%d", text, bits ? (int)json_integer_value(bits) : 32), &net);
    return net;
}

static bool net_covers(struct parse_net outer, struct parse_net inner)
{
    return outer.mask <= inner.mask && parse_nets_overlap(&outer, &inner);
}

/* Whether a rule selects ordinary packets from the source to the network. */
static bool rule_applies(const struct search *q, const json_t *rule)
{
    static const char *const special[] = {"fwmark",  "iif",   "oif",   "uid_start", "tos",
                                          "ipproto", "sport", "dport", "l3mdev"};
    struct parse_net from = net_of(rule, "src");
    struct parse_net to = net_of(rule, "dst");
    bool matches = parse_nets_overlap(&from, &q->source) && parse_nets_overlap(&to, &q->net);

    for (size_t i = 0; i < COUNT_OF(special); i++)
        matches = matches && !json_object_get(rule, special[i]);
    return matches != (json_object_get(rule, "not") != NULL);
}

/* A route inside the network, or else the narrowest one around it. The latter does not affect Services, whose
 * addresses are translated before routing. A "throw" route continues with the next rule. */
static const json_t *find_route(const struct search *q, const json_t *rule)
{
    const json_t *suppress = json_object_get(rule, "suppress_prefixlen");
    const json_t *around = NULL;

    json_each (route, q->routes) {
        struct parse_net to = net_of(route, "dst");
        const char *link = jpath_text(route, "dev");

        if (!jpath_is(route, "table", jpath_text(rule, "table")) || strcmp(link, CNI_BRIDGE) == 0 ||
            strcmp(link, "kube-ipvs0") == 0 || cni_builtin.owns_link(link) ||
            (q->is_pods && routes_is_of_users_network(q->ctx, link)) ||
            (suppress && __builtin_popcount(to.mask) <= json_integer_value(suppress)))
            continue;
        if (net_covers(q->net, to) && !jpath_is(route, "type", "throw"))
            return route;
        if (q->is_pods && net_covers(to, q->net) && (!around || to.mask > net_of(around, "dst").mask))
            around = route;
    }
    return jpath_is(around, "type", "throw") ? NULL : around;
}

static void report_route(struct check_run *s, const struct search *q, const json_t *rule, const json_t *route)
{
    long long priority = jpath_number(rule, "priority");
    bool is_certain = !s->member && !s->own_half && cni_of(s->ctx)->managed && q->is_pods &&
                      net_covers(q->net, net_of(route, "dst"));
    const char *bypass = TEXTF("`sudo ip rule add to %s lookup main pref %lld`  # and again at each boot; "
                               "or use other networks (pod_cidr, service_cidr)",
                               HINT_WORD(q->cidr), priority - 1);
    const char *link = jpath_text(route, *jpath_text(route, "dev") ? "dev" : "type");

    check_tell(s, is_certain ? FINDING_RED : FINDING_WARN,
               priority ? bypass
                        : "remove that address, or choose another pod_cidr or service_cidr on all hosts",
               "the route to %s by %s in table %s overlaps the %s network %s", jpath_text(route, "dst"),
               *link ? link : "several interfaces", jpath_text(rule, "table"), q->is_pods ? "pod" : "Service",
               q->cidr);
}

static bool check_network(struct check_run *s, struct search *q, const char *cidr)
{
    q->cidr = cidr;
    q->is_pods = cidr == s->ctx->cfg->pod_cidr;
    if (!parse_cidr(cidr, &q->net))
        return false;
    json_each (rule, q->rules) {
        bool is_own = (s->member || s->own_half) && jpath_is(rule, "table", "local"); /* a DNS cache, say */

        if (is_own || !*jpath_text(rule, "table") || !rule_applies(q, rule))
            continue;
        if (jpath_is(rule, "table", "main") && net_covers(net_of(rule, "dst"), q->net))
            break;
        const json_t *route = find_route(q, rule);
        if (route) {
            report_route(s, q, rule, route);
            return true;
        }
    }
    return false;
}

/* The API server and the kubelet reply to pods from the host's address. Rules for multihoming, such as those
 * of an old nm-cloud-setup, select by that source. `ip route get` sends no packet. */
static bool check_replies(struct check_run *s, struct search *q)
{
    json_auto_t *routed =
        ask_ip(s->ctx, (const char *const[]){"", "-4", "-json", "route", "get", "192.0.2.1", NULL});

    q->source = net_of(json_array_get(routed, 0), "prefsrc");
    return q->source.mask && check_network(s, q, s->ctx->cfg->pod_cidr);
}

bool routes_check_tables(struct check_run *s)
{
    json_auto_t *rules = ask_ip(s->ctx, (const char *const[]){"", "-4", "-json", "rule", NULL});
    json_auto_t *routes =
        ask_ip(s->ctx, (const char *const[]){"", "-4", "-json", "route", "show", "table", "all", NULL});
    struct search q = {.ctx = s->ctx, .rules = rules, .routes = routes};

    return parse_cidr(s->ctx->cfg->pod_cidr, &q.source) &&
           (check_network(s, &q, s->ctx->cfg->pod_cidr) || check_network(s, &q, s->ctx->cfg->service_cidr) ||
            check_replies(s, &q));
}
