#include "peer/executor/host/firewall/firewall_rules.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/host/firewall/parse_firewall.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define CHAINS_MAX  6
#define SAVE_MS     10000
#define PORTS_BYTES 80
#define NEXT_BYTES  sizeof(((struct finding *)0)->next)

/* The chains that are shut, and the listings in which they stand. */
struct rules {
    struct parse_chain chains[CHAINS_MAX];
    size_t count;
    char *iptables, *other, *nft; /* the reader's to free */
    size_t other_from, other_to;  /* which chains are of the iptables backend that is not the default */
};

const char **firewall_split(char *words, const char *argv[static FIREWALL_ARGS_MAX])
{
    for (size_t n = 1; words && n < FIREWALL_ARGS_MAX - 1; n++)
        argv[n] = strsep(&words, fnmatch("--+([a-z])-rich-rule=*", words, FNM_EXTMATCH) == 0 ? "" : " ");
    return argv;
}

/* The kernel applies the rules of both backends, and iptables-save lists only one. NULL: the other is unused.
 */
static const char *other_backend(const struct exec_ctx *ctx)
{
    cleanup_free char *legacy_tables = files_text(ctx, "/proc/net/ip_tables_names");
    char path[PATH_MAX], real[PATH_MAX];

    if (ctx->cfg->root[0] || spawn_find(exec_tool(ctx, TOOL_IPTABLES_SAVE), path, sizeof(path), NULL) ||
        !realpath(path, real))
        return NULL;
    if (strstr(real, "legacy"))
        return "iptables-nft";
    return legacy_tables && legacy_tables[0] ? "iptables-legacy" : NULL;
}

char *firewall_read_other_backend(const struct exec_ctx *ctx)
{
    const char *backend = other_backend(ctx);

    return backend ? exec_output(ctx, (const char *const[]){TEXTF("%s-save", backend), NULL}, SAVE_MS, false)
                   : NULL;
}

static void read_rules(struct exec_ctx *ctx, struct rules *r)
{
    static const char *const save[] = {"", NULL}, *const list[] = {"", "list", "ruleset", NULL};

    r->count = 0;
    r->iptables = mend_ask(ctx, TOOL_IPTABLES_SAVE, save);
    r->nft = mend_ask(ctx, TOOL_NFT, list);
    if (r->iptables)
        r->count += parse_iptables_shut(r->iptables, r->chains, CHAINS_MAX);
    r->other = firewall_read_other_backend(ctx);
    r->other_from = r->count;
    if (r->other)
        r->count += parse_other_iptables_shut(r->other, r->chains + r->count, CHAINS_MAX - r->count);
    r->other_to = r->count;
    if (r->nft)
        r->count += parse_nft_shut(r->nft, r->chains + r->count, CHAINS_MAX - r->count);
}

/* The ports that the chain keeps shut, as a rule takes them: "7373,30000:32767", or "7373, 30000-32767". */
static void list_ports(const struct check_run *s, const char *text, const struct parse_chain *c,
                       const char *protocol, char out[static PORTS_BYTES])
{
    struct firewall_need all[FIREWALL_NEEDS_MAX];
    json_auto_t *state = firewall_state_read(s->ctx);
    size_t count = firewall_needs(s->ctx, state, s->role == STEP_ROLE_MASTER, all);

    out[0] = 0;
    for (size_t i = 0; i < count; i++) {
        const struct firewall_need *n = &all[i];

        if (strcmp(n->protocol, protocol) != 0 ||
            parse_accepts(text, c, s->ctx->cfg->pod_cidr, protocol, n->from, n->to))
            continue;
        text_append(out, PORTS_BYTES, c->is_nft ? ", " : ",", "%u", n->from);
        if (n->to != n->from)
            text_append(out, PORTS_BYTES, c->is_nft ? "-" : ":", "%u", n->to);
    }
}

/* The command that adds a rule, and how it is kept over a restart. */
static void write_command(const struct check_run *s, const struct parse_chain *c, const char *rule,
                          char next[static NEXT_BYTES])
{
    const char *keep = files_has_program(s->ctx, "netfilter-persistent")
                           ? " && sudo netfilter-persistent save`"
                           : "`  # and again at each boot";

    if (c->is_nft)
        text_format(next, NEXT_BYTES,
                    "`sudo nft insert rule %s %s %s %s accept`  # add it to /etc/nftables.conf too",
                    HINT_WORD(c->family), HINT_WORD(c->table), HINT_WORD(c->chain), HINT_SYNTAX(rule));
    else
        text_format(next, NEXT_BYTES, "`sudo %s -I %s %s -j ACCEPT%s",
                    HINT_WORD(c->program ? c->program : "iptables"), HINT_WORD(c->chain), HINT_SYNTAX(rule),
                    HINT_SYNTAX(keep));
}

enum reason_kind firewall_find_reason(const struct exec_ctx *ctx, const char *rule)
{
    if (!strstr(rule, TEXTF("%u", ctx->cfg->port)))
        return REASON_NONE;
    return strstr(rule, "udp") ? REASON_SHUT_UDP : REASON_SHUT_TCP;
}

static void look_ports(struct check_run *s, const char *text, const struct parse_chain *c,
                       const char *protocol)
{
    char ports[PORTS_BYTES], rule[PORTS_BYTES + 48], next[NEXT_BYTES];

    list_ports(s, text, c, protocol, ports);
    if (!ports[0])
        return;
    snprintf(rule, sizeof(rule), c->is_nft ? "%s dport { %s }" : "-p %s -m multiport --dports %s", protocol,
             ports);
    write_command(s, c, rule, next);
    s->reason = firewall_find_reason(s->ctx, rule);
    check_tell(s, FINDING_WARN, next, "the chain %.24s (%s) blocks incoming %s %s", c->chain, c->why,
               protocol, ports);
}

static void look_pods(struct check_run *s, const struct parse_chain *c, bool to_them)
{
    static const char *const words[2][2] = {{"-s", "ip saddr"}, {"-d", "ip daddr"}};
    const char *pods = s->ctx->cfg->pod_cidr;
    char rule[64], next[NEXT_BYTES];

    if (parse_accepts_pods(c, pods, to_them))
        return;
    snprintf(rule, sizeof(rule), "%s %.40s", words[to_them][c->is_nft], pods);
    write_command(s, c, rule, next);
    check_tell(s, FINDING_WARN, next,
               to_them ? "the chain %.24s (%s) blocks all traffic to pods"
                       : "the chain %.24s (%s) blocks all traffic from pods",
               c->chain, c->why);
}

bool firewall_leads_to(const struct parse_chain *c, const char *manager)
{
    const char *at = strstr(c->rules, strcmp(manager, "ufw") == 0 ? "-j ufw-" : "_ZONES");

    return c->is_nft ? strcmp(c->table, manager) == 0 : at && at < c->end;
}

static bool is_unreadable(const char *table, const char *chain)
{
    const char *const argv[] = {"iptables", "-t", table, "-S", chain, NULL};
    const struct spawn_request req = {.program = argv[0], .argv = argv, .timeout_ms = SAVE_MS};
    cleanup_result struct spawn_result res = {0};

    return spawn_check(&req, &res, NULL) && res.errout &&
           (strstr(res.errout, "is incompatible") || strstr(res.errout, "Parsing nftables rule failed"));
}

/* iptables cannot read every rule that nft adds to its tables. iptables-save then omits the table, or fails.
 * On a member only the built-in chains count: kube-proxy fills its own chains with a newer iptables. */
static void look_unreadable(struct check_run *s, const char *saved)
{
    static const char *const tables[] = {"filter", "nat", "mangle"};
    static const char *const chains[] = {"INPUT", "FORWARD", "OUTPUT", "PREROUTING", "POSTROUTING", NULL};

    if (s->ctx->cfg->root[0] || !s->ctx->is_root || (saved && !strstr(saved, "is incompatible")))
        return;
    for (size_t i = 0; i < COUNT_OF(tables); i++) {
        const char *const *chain = chains;

        if (!is_unreadable(tables[i], NULL))
            continue;
        while (*chain && !is_unreadable(tables[i], *chain))
            chain++;
        if (*chain || !s->member)
            check_tell(
                s, FINDING_WARN,
                TEXTF(
                    "move the rules that nft added to a table with another name, also in /etc/nftables.conf; "
                    "to list them: `sudo nft list table ip %s`",
                    HINT_WORD(tables[i])),
                "iptables cannot read %s%s in the table \"ip %s\" because of a rule added with nft, so "
                "kube-proxy may fail",
                *chain ? "the chain " : "a chain", *chain ? *chain : "", tables[i]);
    }
}

void firewall_look_rules(struct check_run *s, const char *managers)
{
    struct rules r;
    size_t before = s->count;

    read_rules(s->ctx, &r);
    look_unreadable(s, r.iptables);
    for (size_t i = 0; i < r.count; i++) {
        struct parse_chain *c = &r.chains[i];
        bool is_other = i >= r.other_from && i < r.other_to;
        const char *text = c->is_nft ? r.nft : is_other ? r.other : r.iptables;

        c->program = is_other ? other_backend(s->ctx) : NULL;
        if ((strstr(managers, "ufw") && firewall_leads_to(c, "ufw")) ||
            (strstr(managers, "firewalld") && firewall_leads_to(c, "firewalld")) ||
            (strstr(managers, "iptables") && text == r.iptables))
            continue;
        if (!c->forwards) {
            look_ports(s, text, c, "tcp");
            look_ports(s, text, c, "udp");
        }
        look_pods(s, c, false);
        if (c->forwards)
            look_pods(s, c, true);
    }
    if (s->count == before && !managers[0])
        check_tell(s, FINDING_GREEN, "",
                   r.count ? "the firewall " FIREWALL_HAS_RULES : "no firewall blocks traffic by default");
    free(r.iptables);
    free(r.other);
    free(r.nft);
}
