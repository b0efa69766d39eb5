#include "peer/executor/checks/preflight/members_rules.h"

#include <fnmatch.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/checks/preflight/firewall_rules.h"
#include "peer/executor/checks/preflight/parse_firewall.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/mem.h"

#define PRINT(out, ...) (void)fprintf(out, __VA_ARGS__)
#define CHAINS                                                                                               \
    "*mangle\n:KPEER-INPUT - [0:0]\n:KPEER-FORWARD - [0:0]\n:KPEER-PODS - [0:0]\n:KPEER-MEMBERS - [0:0]\n"
#define REMOVAL "-X KPEER-INPUT\n-X KPEER-FORWARD\n-X KPEER-PODS\n-X KPEER-MEMBERS\n"
#define INPUT   "INPUT -j KPEER-INPUT\n"
#define FORWARD "FORWARD -j KPEER-FORWARD\n"
#define LOAD(program, file)                                                                                  \
    "ExecStartPre=-/bin/sh -c '" program " -w -t mangle -C INPUT -j KPEER-INPUT 2>/dev/null || " program     \
    "-restore -w --noflush " file "'\n"
#define UNIT                                                                                                 \
    "# Written by kpeer: only members reach etcd, the kubelet and the pod tunnel.\n[Service]\n" LOAD(        \
        "iptables", KUBE_MEMBERS_RULES) LOAD("ip6tables", KUBE_MEMBERS_RULES6)
#define NOT_INPUT "-A *([! ])@(output|forward)*"
#define ALL_INPUT "-A *([! ])input +(-[sdi] +([! ]) )?(-m comment *)-j ACCEPT"

enum { API_PORT = 6443, RUN_MS = 20000, FILE_MODE = 0644, GLOBAL_MASK = 0xe0, GLOBAL_PREFIX = 0x20 };

struct rules {
    struct exec_ctx *ctx;
    const json_t *state;
    const char *firewall; /* the rules of the user's firewall; NULL: there is none */
    bool v6;
};

static bool is_of_family(const struct rules *r, const char *network)
{
    return network[0] && (strchr(network, ':') != NULL) == r->v6;
}

/* Texts from the agent and the API become rules only as addresses. */
static void print_members(FILE *out, const struct rules *r)
{
    static const char *const lists[] = {"address", "members", "nodes"};
    json_auto_t *seen = json_object();
    char word[ADDRESS_TEXT_BYTES];
    struct address address;

    for (size_t i = 0; i < COUNT_OF(lists); i++)
        for (const char *at = jpath_text(r->state, lists[i]); text_next_word(&at, " ", word, sizeof word);)
            if (address_parse(word, &address) == 0 && is_of_family(r, word) && !json_object_get(seen, word) &&
                json_object_set_new(seen, word, json_true()) == 0)
                PRINT(out, "-A KPEER-MEMBERS -s %s -j RETURN\n", word);
    for (size_t i = 0; i < r->ctx->cfg->allowed_count; i++)
        if (is_of_family(r, r->ctx->cfg->allowed[i]))
            PRINT(out, "-A KPEER-MEMBERS -s %s -j RETURN\n", r->ctx->cfg->allowed[i]);
}

/* The source of a datagram can be forged. So the pod range does not count for a tunnel, and Flannel's takes
 * nothing that was sent to another network of this host. */
static void print_ports(FILE *out, const struct rules *r)
{
    const char *network = jpath_text(r->state, "network");
    struct firewall_need needs[FIREWALL_NEEDS_MAX];

    PRINT(out, "-A KPEER-INPUT -i lo -j RETURN\n");
    for (size_t i = 0, count = firewall_needs(r->ctx, r->state, true, needs); i < count; i++) {
        const char *rule =
            TEXTF("-A KPEER-INPUT -p %s --dport %u:%u", needs[i].protocol, needs[i].from, needs[i].to);
        bool is_tcp = strcmp(needs[i].protocol, "tcp") == 0;

        if (!needs[i].for_members)
            continue;
        if (!is_tcp && cni_of(r->ctx)->managed && is_of_family(r, network))
            PRINT(out, "%s ! -d %s -j DROP\n", rule, network);
        PRINT(out, "%s %s\n", rule, is_tcp ? "--syn -g KPEER-PODS" : "-g KPEER-MEMBERS");
    }
    if (is_of_family(r, jpath_text(r->state, "pods")))
        PRINT(out, "-A KPEER-PODS -s %s -j RETURN\n", jpath_text(r->state, "pods"));
    for (const char *const *link = firewall_links(r->ctx, r->state); *link; link++)
        PRINT(out, "-A KPEER-PODS -i %s -j RETURN\n", *link);
    PRINT(out, "-A KPEER-PODS -g KPEER-MEMBERS\n");
}

/* Only rules for incoming traffic count. One for all traffic from a source or interface opens all ports. */
static void print_exception(FILE *out, const char *line, const char *network)
{
    struct parse_rule rule;
    unsigned from, to;

    parse_rule(line, &rule);
    bool is_for_all = !rule.has_ports && fnmatch(ALL_INPUT, line, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
    const char *at = is_for_all ? TEXTF("%u:%u", NODE_PORT_FIRST, NODE_PORT_LAST) : strstr(line, "dport");
    if (!rule.accepts || !at || strcmp(rule.destination, network) == 0 ||
        fnmatch(NOT_INPUT, line, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
        return;
    while (parse_next_ports(&at, &from, &to))
        for (int udp = !rule.tcp; udp <= rule.udp && from <= NODE_PORT_LAST && to >= NODE_PORT_FIRST; udp++)
            PRINT(out,
                  "-A KPEER-FORWARD -i %s -s %s -p %s -m conntrack --ctorigdst %s --ctorigdstport %u:%u -j "
                  "RETURN\n",
                  rule.link[0] ? rule.link : "+", rule.source, udp ? "udp" : "tcp", rule.destination, from,
                  to);
}

/* A rule of a firewalld zone holds for the interfaces and sources that lead to that zone. */
static void print_zone_exception(FILE *out, const struct rules *r, const char *zone, const char *line)
{
    const char *rule = strcmp(line, "accept") == 0 ? TEXTF("dport 1-%u accept", UINT16_MAX) : line;

    for (struct text_lines l = {.rest = r->firewall}; text_next_line(&l);)
        if (fnmatch(TEXTF("*@(goto|jump) filter_IN_%s", zone), l.line, FNM_EXTMATCH) == 0)
            print_exception(out, TEXTF("%s %s", rule, l.line), jpath_text(r->state, "network"));
}

/* kube-proxy redirects a node port before a firewall sees it. Outside the cluster's network, only the ones
 * that the user has opened are let through. */
static void print_node_ports(FILE *out, const struct rules *r)
{
    const char *network = jpath_text(r->state, "network"), *pods = jpath_text(r->state, "pods");
    char zone[STEP_NAME_BYTES] = "";

    if (!r->firewall || r->v6 || !is_of_family(r, network) || !is_of_family(r, pods))
        return;
    for (struct text_lines l = {.rest = r->firewall}; text_next_line(&l);) {
        if (sscanf(l.line, "chain filter_IN_%63s {", zone) == 1 && strstr(zone, "_allow"))
            *strstr(zone, "_allow") = '\0';
        if (!zone[0])
            print_exception(out, l.line, network);
        else if (strstr(l.line, "accept"))
            print_zone_exception(out, r, zone, l.line);
        if (strcmp(l.line, "}") == 0)
            zone[0] = '\0';
    }
    for (const char *const *to = (const char *const[]){pods, network, NULL}; *to; to++) /* or hostNetwork */
        PRINT(
            out,
            "-A KPEER-FORWARD -d %s -m conntrack --ctstate NEW -m conntrack --ctstate DNAT ! --ctorigdst %s "
            "--ctorigdstport %u:%u -g KPEER-PODS\n",
            *to, network, NODE_PORT_FIRST, NODE_PORT_LAST);
}

/* The last rule has a hash of the others, by which the kernel's copy is recognized. */
static char *render_rules(const struct rules *r, char hex[static 2 * crypto_generichash_BYTES_MIN + 1])
{
    uint8_t hash[crypto_generichash_BYTES_MIN];
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    if (!out)
        return NULL;
    PRINT(out, CHAINS);
    print_ports(out, r);
    print_node_ports(out, r);
    print_members(out, r);
    (void)fflush(out);
    crypto_generichash(hash, sizeof hash, (const uint8_t *)text, size, NULL, 0);
    mem_hex(hex, hash, sizeof hash);
    PRINT(out, "-A KPEER-MEMBERS -m comment --comment %s -j DROP\n-I " INPUT "-I " FORWARD "COMMIT\n", hex);
    (void)fclose(out);
    return text;
}

static int restore_rules(const struct rules *r, const char *text, struct err *err)
{
    const char *program = r->v6 ? "ip6tables-restore" : exec_tool(r->ctx, TOOL_IPTABLES_RESTORE);
    const char *const argv[] = {program, "-w", "--noflush", NULL};

    return spawn_do(&(struct spawn_request){.program = program,
                                            .argv = argv,
                                            .input = text,
                                            .input_bytes = strlen(text),
                                            .timeout_ms = RUN_MS},
                    err);
}

static int put_file(struct exec_ctx *ctx, const char *path, const char *text, struct err *err)
{
    cleanup_free char *present = files_text(ctx, path);

    return present && strcmp(present, text) == 0 ? 0 : files_put(ctx, path, text, FILE_MODE, err);
}

/* Naming a chain empties it, and all of the input takes effect at once. */
static int load_family(const struct rules *r, bool is_on, struct err *err)
{
    const char *save = r->v6 ? "ip6tables-save" : exec_tool(r->ctx, TOOL_IPTABLES_SAVE);
    const char *path = r->v6 ? KUBE_MEMBERS_RULES6 : KUBE_MEMBERS_RULES;
    cleanup_free char *live =
        exec_output(r->ctx, (const char *const[]){save, "-t", "mangle", NULL}, RUN_MS, false);
    bool has_input = live && strstr(live, "-A " INPUT), has_forward = live && strstr(live, "-A " FORWARD);
    char hash[2 * crypto_generichash_BYTES_MIN + 1];

    if (!is_on) {
        const char *removal = TEXTF(CHAINS "%s%s" REMOVAL "COMMIT\n", has_input ? "-D " INPUT : "",
                                    has_forward ? "-D " FORWARD : "");
        int code = live && strstr(live, ":KPEER-INPUT ") ? restore_rules(r, removal, err) : 0;

        return code ? code : file_remove(path, err);
    }
    cleanup_free char *text = render_rules(r, hash);
    int code = text ? put_file(r->ctx, path, text, err) : err_set(err, KPEER_ENOMEM, "out of memory");
    if (!text || (has_input && has_forward && strstr(live, hash)))
        return code;
    char *jumps = strstr(text, "-I " INPUT);
    (void)snprintf(jumps, strlen(jumps) + 1, "%s%sCOMMIT\n", has_input ? "" : "-I " INPUT,
                   has_forward ? "" : "-I " FORWARD);
    int loaded = restore_rules(r, text, err); /* also if the disk is full */
    return loaded ? loaded : code;
}

/* The rules of ufw, firewalld or iptables; NULL if they let everything in. */
static char *read_firewall(struct exec_ctx *ctx)
{
    char *text = mend_ask(ctx, TOOL_IPTABLES_SAVE, FIREWALL_ARGV("-t filter"));
    struct parse_chain chain;

    if (text && parse_iptables_shut(text, &chain, 1) && !chain.forwards)
        return text;
    free(text);
    return files_exists(ctx, "/etc/firewalld")
               ? mend_ask(ctx, TOOL_NFT, FIREWALL_ARGV("list table inet firewalld"))
               : NULL;
}

/* The cluster's own address comes first, and IPv4 before IPv6. */
static bool find_public_address(const struct rules *r, char out[static ADDRESS_TEXT_BYTES])
{
    struct firewall_place p;
    struct address best = {0};

    if (address_parse(jpath_text(r->state, "address"), &best) != 0 || !address_is_public(&best))
        best.n = 0;
    for (size_t at = 0; best.n != 4 && firewall_next_address(r->ctx, &at, &p);)
        if (p.net.address.n == 4 ? address_is_public(&p.net.address)
                                 : (p.net.address.b[0] & GLOBAL_MASK) == GLOBAL_PREFIX)
            best = p.net.address;
    address_text(&best, out);
    return best.n != 0;
}

/* An older kpeer's rule ends at this port. A wider one is the user's, perhaps for another zone. */
static bool is_open_to_all(const struct rules *r, unsigned port, bool by_kpeer)
{
    for (struct text_lines l = {.rest = r->firewall}; text_next_line(&l);)
        if (parse_opens_to_all(l.line, port) && !(by_kpeer && parse_names_ports(l.line, port, port + 1)) &&
            fnmatch(NOT_INPUT, l.line, FNM_EXTMATCH | FNM_CASEFOLD) != 0)
            return true;
    return false;
}

static json_t *describe_exposure(const struct rules *r, bool is_on)
{
    char address[ADDRESS_TEXT_BYTES];

    if (!find_public_address(r, address))
        return json_string("");
    bool is_own = jpath_is(r->state, "address", address);
    bool may_be_open = is_open_to_all(r, API_PORT, false) || is_open_to_all(r, r->ctx->cfg->port, false);
    /* An older kpeer has opened these two, among others, on any interface. */
    if (r->firewall && !is_own &&
        !(is_open_to_all(r, r->ctx->cfg->port, true) && is_open_to_all(r, NODE_PORT_LAST, true)))
        return is_on ? json_sprintf("kpeer has opened no port on the public address %s%s", address,
                                    may_be_open ? ", but your own rules may expose the API or kpeer" : "")
                     : json_sprintf("on the public address %s, anyone can reach node ports", address);
    return json_sprintf(
        "on the public address %s, anyone can reach the API (TCP 6443 on masters), kpeer (%u), %s%s"
        "node ports (%u-%u)%s; %s",
        address, r->ctx->cfg->port, r->firewall ? "" : "kube-proxy's health check (TCP 10256), ",
        jpath_is(r->state, "plugin", "calico") ? "BGP (TCP 179), " : "", NODE_PORT_FIRST, NODE_PORT_LAST,
        is_own ? " and load balancers" : "",
        is_on ? "only members reach etcd, the kubelet and the pod tunnel"
              : "etcd, the kubelet and the pod tunnel are open too");
}

int members_rules_load(struct exec_ctx *ctx, json_t *state, bool is_on, struct err *err)
{
    cleanup_free char *firewall = files_lexists(ctx, KUBE_KUBELET) || is_on ? read_firewall(ctx) : NULL;
    struct rules r = {.ctx = ctx, .state = state, .firewall = firewall};
    cleanup_free char *addresses6 = files_text(ctx, "/proc/net/if_inet6");
    bool has_unit = files_lexists(ctx, KUBE_MEMBERS_UNIT);

    json_object_set_new(state, "filtered", json_boolean(firewall));
    json_object_set_new(state, "exposure", describe_exposure(&r, is_on));
    if (!is_on && !files_lexists(ctx, KUBE_MEMBERS_RULES) && !has_unit &&
        ctx->cfg->members_only != POLICY_SETTING_OFF) /* Rules that the user has saved can come back. */
        return 0;
    int code = load_family(&r, is_on, err);
    r.v6 = true; /* The kubelet also listens on IPv6. */
    if (code == 0 && addresses6 && (addresses6[0] || files_lexists(ctx, KUBE_MEMBERS_RULES6)))
        code = load_family(&r, is_on, err);
    if (code || has_unit == is_on)
        return code;
    code =
        is_on ? files_put(ctx, KUBE_MEMBERS_UNIT, UNIT, FILE_MODE, err) : file_remove(KUBE_MEMBERS_UNIT, err);
    return code || !unit_systemd(ctx) ? code : exec_systemctl(ctx, "daemon-reload", NULL, err);
}
