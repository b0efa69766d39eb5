#include "peer/executor/host/firewall/parse_firewall.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "peer/base/text.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/address.h"
#include "protocol/base/mem.h"

#define JUMPS_MAX 32 /* followed from one chain to another */

bool parse_ufw_active(const char *text)
{
    for (struct text_lines l = {.rest = text}; text_next_line(&l);)
        if (strcasecmp(l.line, "Status: active") == 0)
            return true;
    return false;
}

bool parse_ufw_has(const char *text, const char *rule)
{
    for (struct text_lines l = {.rest = text}; text_next_line(&l);)
        if (text_after(l.line, "ufw ") && strcmp(l.line + 4, rule) == 0)
            return true;
    return false;
}

/* ---- iptables-save ---- */

/* What a rule "-A CHAIN ..." asks and does; NULL: it is one of another chain. */
static const char *rule_of(const char *line, const char *chain)
{
    size_t n = strlen(chain);

    return text_after(line, "-A ") && strncmp(line + 3, chain, n) == 0 && line[3 + n] == ' ' ? line + 4 + n
                                                                                             : NULL;
}

/* The end of a word, or of a text in quotes. */
static const char *skip_argument(const char *at)
{
    if (*at != '"')
        return at + strcspn(at, " ");
    for (at++; *at && *at != '"'; at++)
        if (at[0] == '\\' && at[1])
            at++;
    return *at ? at + 1 : at;
}

bool parse_jump(const char *line, struct parse_jump *out)
{
    const char *at = text_after(line, "-A ");

    *out = (struct parse_jump){0};
    if (!at || !text_next_word(&at, " ", out->chain, sizeof out->chain))
        return false;
    at += strspn(at, " ");
    out->conditions = at;
    while (*at && !text_after(at, "-j ") && !text_after(at, "-g ")) {
        if (text_after(at, "--comment "))
            at += strlen("--comment ");
        at = skip_argument(at);
        at += strspn(at, " ");
    }
    out->conditions_length = (int)(at - out->conditions);
    out->is_goto = text_after(at, "-g ") != NULL;
    if (*at) {
        at += strlen("-j ");
        (void)text_next_word(&at, " ", out->target, sizeof out->target);
    }
    return true;
}

/* The target of a rule that asks nothing; NULL: it asks something. */
static const char *target_of_all(const char *rule)
{
    if (text_after(rule, "-m comment --comment ")) {
        rule += strlen("-m comment --comment ");
        rule += *rule == '"' ? strcspn(rule + 1, "\"") + 2 : strcspn(rule, " ");
        rule += *rule == ' ';
    }
    return text_after(rule, "-j ") || text_after(rule, "-g ") ? rule + 3 : NULL;
}

/* Whether a target drops all that comes to it: DROP, REJECT, or a chain of the user's own that does. */
static bool target_drops(const char *text, const char *target, unsigned *jumps)
{
    char name[32];
    const char *rule, *next;

    snprintf(name, sizeof(name), "%.*s", (int)strcspn(target, " "), target);
    if (strcmp(name, "DROP") == 0 || strcmp(name, "REJECT") == 0)
        return true;
    for (struct text_lines l = {.rest = text};
         *jumps && text_next_line(&l) && strcmp(l.line, "COMMIT") != 0;) {
        rule = rule_of(l.line, name);
        next = rule ? target_of_all(rule) : NULL;
        if (next && (*jumps)-- && target_drops(text, next, jumps))
            return true;
    }
    return false;
}

/* Unlike target_drops, this takes a chain that returns some packets for one that does not drop all. */
static bool drops_rest(const char *saved, const struct parse_jump *rule,
                       unsigned *jumps) /* NOLINT(misc-no-recursion) */
{
    struct parse_jump inner;

    if (!target_of_all(rule->conditions) || *jumps == 0)
        return false;
    if (strcmp(rule->target, "DROP") == 0 || strcmp(rule->target, "REJECT") == 0)
        return true;
    (*jumps)--;
    for (struct text_lines l = {.rest = saved}; text_next_line(&l);) {
        if (!rule_of(l.line, rule->target) || !parse_jump(l.line, &inner))
            continue;
        if (drops_rest(saved, &inner, jumps))
            return true;
        if (inner.is_goto || strcmp(inner.target, "RETURN") == 0)
            return false;
    }
    return false;
}

bool parse_drops_rest(const char *saved, const char *line)
{
    unsigned jumps = JUMPS_MAX;
    struct parse_jump rule;

    return parse_jump(line, &rule) && drops_rest(saved, &rule, &jumps);
}

/* Reads one chain of the table "filter". */
static bool read_chain(const char *text, const char *name, bool has_pod_rules, struct parse_chain *c)
{
    const char *from = strstr(text, "*filter\n"), *at = from;
    const char *policy = TEXTF(":%s DROP", name);
    const char *rule, *target;
    unsigned jumps = JUMPS_MAX;

    *c = (struct parse_chain){.family = "ip", .table = "filter", .forwards = strcmp(name, "FORWARD") == 0};
    snprintf(c->chain, sizeof(c->chain), "%s", name);
    for (struct text_lines l = {.rest = from}; text_next_line(&l) && strcmp(l.line, "COMMIT") != 0;
         at = l.rest) {
        rule = rule_of(l.line, name);
        if (text_after(l.line, policy) && !(c->forwards && has_pod_rules))
            c->why = "policy drop";
        if (rule && !c->rules)
            c->rules = at;
        target = rule && !c->end ? target_of_all(rule) : NULL;
        if (target && target_drops(from, target, &jumps)) {
            c->why = "drops the rest";
            c->end = at;
        }
        if (rule)
            c->behind = l.rest;
    }
    c->rules = c->rules ? c->rules : text;
    c->behind = c->behind ? c->behind : c->rules;
    c->end = c->end ? c->end : c->behind;
    return c->why != NULL;
}

static size_t read_chains(const char *text, bool has_pod_rules, struct parse_chain *out, size_t max)
{
    static const char *const names[] = {"INPUT", "FORWARD"};
    size_t count = 0;

    for (size_t i = 0; i < COUNT_OF(names) && count < max; i++)
        count += read_chain(text, names[i], has_pod_rules, &out[count]);
    return count;
}

size_t parse_iptables_shut(const char *text, struct parse_chain *out, size_t max)
{
    return read_chains(text, true, out, max);
}

size_t parse_other_iptables_shut(const char *text, struct parse_chain *out, size_t max)
{
    return read_chains(text, false, out, max);
}

/* ---- nft list ruleset ---- */

/* "drop", "reject with ...", also after a counter: nothing is asked before. */
static bool drops_all(const char *line)
{
    unsigned long long packets, bytes;
    int used = 0;

    if (text_after(line, "counter")) {
        if (sscanf(line, "counter packets %18llu bytes %18llu %n", &packets, &bytes, &used) < 2 || !used)
            used = (int)strspn(line, "counter ");
        line += used;
    }
    return text_after(line, "drop") || text_after(line, "reject");
}

/* The heading of a table or chain. One with a name too long to be kept is none that could be named in a rule.
 */
static bool read_heading(struct parse_chain *c, const char *line, const char *next)
{
    bool table = text_after(line, "table ");
    int used = 0;

    if (!table && !text_after(line, "chain "))
        return false;
    c->chain[0] = 0;
    if (table && (sscanf(line, "table %7s %31s {%n", c->family, c->table, &used) != 2 || !used))
        c->table[0] = 0;
    if (!table && (sscanf(line, "chain %31s {%n", c->chain, &used) != 1 || !used))
        c->chain[0] = 0;
    c->why = c->end = NULL;
    c->rules = next;
    return true;
}

/* iptables' own chains are shown by iptables-save too; those for IPv6 do not matter, as hosts and pods talk
 * over IPv4. */
static bool is_left_out(const struct parse_chain *c)
{
    return strcmp(c->family, "ip6") == 0 ||
           (strcmp(c->table, "filter") == 0 && strcmp(c->family, "ip") == 0 &&
            (strcmp(c->chain, "INPUT") == 0 || strcmp(c->chain, "FORWARD") == 0));
}

/* Whether the line ends a chain that is shut. `hooked`: packets for this host, or for pods, pass the chain.
 */
static bool read_nft_line(struct parse_chain *c, bool *hooked, const char *line, const char *at,
                          const char *next)
{
    if (read_heading(c, line, next)) {
        *hooked = false;
    } else if (text_after(line, "type filter hook ")) {
        const char *hook = line + strlen("type filter hook ");

        c->forwards = text_after(hook, "forward ");
        *hooked =
            (c->forwards || text_after(hook, "input ")) && c->table[0] && c->chain[0] && !is_left_out(c);
        c->why = strstr(line, "policy drop") ? "policy drop" : NULL;
        c->rules = next;
        c->end = NULL;
    } else if (*hooked && line[0] == '}') {
        *hooked = false;
        c->behind = at;
        c->end = c->end ? c->end : at;
        return c->why != NULL;
    } else if (*hooked && !c->end && drops_all(line)) {
        c->why = "drops the rest";
        c->end = at;
    }
    return false;
}

size_t parse_nft_shut(const char *text, struct parse_chain *out, size_t max)
{
    struct parse_chain c = {.is_nft = true};
    bool hooked = false;
    size_t count = 0;

    for (struct text_lines l = {.rest = text}; count < max && text_next_line(&l); text = l.rest) {
        if (read_nft_line(&c, &hooked, l.line, text, l.rest))
            out[count++] = c;
    }
    return count;
}

/* ---- what their rules let through ---- */

/* Finds the next number or range of two that is no part of a word or an address, and advances *at. */
static bool parse_next_ports(const char **at, unsigned *from, unsigned *to)
{
    char word[TEXT_LINE_BYTES], *end;

    while (text_next_word(at, " ,{}=\"", word, sizeof word)) {
        *from = *to = (unsigned)strtoul(word, &end, 10);
        if (*end == ':' || *end == '-')
            *to = (unsigned)strtoul(end + 1, &end, 10);
        if (isdigit((unsigned char)word[0]) && (!*end || *end == '/') && *from <= *to && *to <= UINT16_MAX)
            return true;
    }
    return false;
}

static bool has_any(const char *line, const char *words)
{
    char word[32];

    while (text_next_word(&words, "|", word, sizeof word))
        if (strstr(line, word))
            return true;
    return false;
}

/* The word after the first of the keys that the line has; empty: it has none. */
static char *find_value(const char *line, const char *keys, char out[static TEXT_LINE_BYTES])
{
    char key[32];

    out[0] = '\0';
    while (!out[0] && text_next_word(&keys, "|", key, sizeof key)) {
        const char *at = strstr(line, key);

        if (at && (at += strlen(key)))
            (void)text_next_word(&at, " \"", out, TEXT_LINE_BYTES);
    }
    return out;
}

static bool read_network(const char *line, const char *keys, char out[static 20])
{
    char word[TEXT_LINE_BYTES];
    const char *text = find_value(line, keys, word)[0] && strcmp(word, "any") != 0 ? word : PARSE_ANY;
    struct network net;

    return mem_copy_text(out, 20, strchr(text, '/') ? text : TEXTF("%s/32", text)) == 0 &&
           network_parse(out, &net, NULL) == 0 && net.address.n == 4;
}

/* A comment can contain any of the words that parse_rule looks for. */
static void copy_without_comments(const char *text, char line[static TEXT_LINE_BYTES])
{
    static const char option[] = "-m comment --comment ";
    char *at;

    mem_clip_text(line, TEXT_LINE_BYTES, text);
    at = strstr(line, " comment '"); /* ufw's ends the rule */
    if (at)
        *at = '\0';
    while ((at = strstr(line, option)) != NULL) {
        const char *rest = skip_argument(at + strlen(option));

        memmove(at, rest, strlen(rest) + 1);
    }
}

bool parse_names_ports(const char *text, unsigned from, unsigned to)
{
    char line[TEXT_LINE_BYTES];
    const char *at = line;

    copy_without_comments(text, line);
    for (unsigned a, b; parse_next_ports(&at, &a, &b);)
        if (a <= from && to <= b)
            return true;
    return false;
}

static bool has_twice(const char *line, const char *words)
{
    char word[32];

    while (text_next_word(&words, "|", word, sizeof word)) {
        const char *first = strstr(line, word);

        if (first && strstr(first + 1, word))
            return true;
    }
    return false;
}

/* Whether the rule has only the options of iptables that struct parse_rule describes. */
static bool has_known_options(const char *line)
{
    static const char *const known[] = {"-A",          "-s",        "-d",      "-i",       "-p",
                                        "-m",          "-j",        "--dport", "--dports", "--syn",
                                        "--tcp-flags", "--ctstate", "--state", NULL};
    char word[TEXT_LINE_BYTES];
    const char *at = strstr(line, "-A ");

    while (at && text_next_word(&at, " ", word, sizeof word))
        if (word[0] == '-' && !text_is_one_of(word, known))
            return false;
    if (has_any(line, "--ctstate |--state ") && !strstr(find_value(line, "--ctstate |--state ", word), "NEW"))
        return false;
    return !has_twice(line, " -s | -d | -i |--dport");
}

void parse_rule(const char *text, struct parse_rule *out)
{
    char line[TEXT_LINE_BYTES], link[TEXT_LINE_BYTES];

    copy_without_comments(text, line);
    *out = (struct parse_rule){.tcp = strstr(line, "tcp") || !strstr(line, "udp"),
                               .udp = strstr(line, "udp") || !strstr(line, "tcp")};
    out->has_ports = has_any(line, "port| app |service|proto| -p |icmp") ||
                     !has_any(line, " from | on | -s | -i |saddr |source address");
    bool has_source = read_network(line, " from | -s |saddr |source address=", out->source);
    bool has_destination = read_network(line, " to | -d |daddr |destination address=", out->destination);
    out->accepts =
        mem_copy_text(out->link, sizeof out->link, find_value(line, " on | -i |iifname ", link)) == 0 &&
        has_source && has_destination && has_any(line, "ACCEPT|accept|ufw allow |ufw limit |--add-port=") &&
        has_known_options(line) &&
        !has_any(line, " ! | != | NOT | out |ipv6|ip6|ipset|mac=|sport|source-port");
}

bool parse_opens_to_all(const char *line, unsigned port)
{
    struct parse_rule rule;

    parse_rule(line, &rule);
    return rule.accepts && !rule.link[0] && strcmp(rule.source, PARSE_ANY) == 0 &&
           strcmp(rule.destination, PARSE_ANY) == 0 && parse_names_ports(line, port, port);
}

static bool is_accepting(const char *line)
{
    return strstr(line, "ACCEPT") || strstr(line, "accept");
}

/* Everything that comes from a network, or in by a network card: "-s 192.168.1.0/24 -j ACCEPT". */
static bool accepts_network(const char *line, const char *pods)
{
    static const char *const narrower[] = {"dport", " -p ", "icmp", "stablished", "STABLISHED",
                                           "mark",  " -o ", "oif",  "-A FORWARD"};
    static const char *const wide[] = {"-s 10.",     "-s 172.",        "-s 192.168.",  "saddr 10.",
                                       "saddr 172.", "saddr 192.168.", "-i e",         "-i wl",
                                       "-i bond",    "iifname \"e",    "iifname \"wl", "iifname \"bond",
                                       "iif \"e",    "iif \"wl",       "iif \"bond",   "saddr @"};

    if (strstr(line, pods))
        return false;
    for (size_t i = 0; i < COUNT_OF(narrower); i++) {
        if (strstr(line, narrower[i]))
            return false;
    }
    for (size_t i = 0; i < COUNT_OF(wide); i++) {
        if (strstr(line, wide[i]))
            return true;
    }
    return false;
}

bool parse_accepts(const char *text, const struct parse_chain *c, const char *pods, const char *protocol,
                   uint16_t from, uint16_t to)
{
    for (struct text_lines l = {.rest = text}; text_next_line(&l); text = l.rest) {
        const char *line = l.line, *ports = strstr(line, "dport");

        if ((text >= c->end && text < c->behind) || !is_accepting(line) || text_after(line, "-A KPEER-"))
            continue;
        if (ports ? strstr(line, protocol) && parse_names_ports(ports, from, to)
                  : accepts_network(line, pods))
            return true;
    }
    return false;
}

/* The interfaces and addresses in a rule are quoted or not, and end in a blank. */
static bool has_value(const char *line, const char *key, const char *value)
{
    size_t n = strlen(value);

    for (const char *at = line; (at = strstr(at, key)) != NULL;) {
        at += strlen(key);
        at += strspn(at, " \"{");
        if (strncmp(at, value, n) == 0 && !isalnum((unsigned char)at[n]))
            return true;
    }
    return false;
}

bool parse_accepts_pods(const struct parse_chain *c, const char *pods, bool to_them)
{
    static const char *const networks[2][2] = {{"-s ", "saddr "}, {"-d ", "daddr "}},
                             *const interfaces[2][2] = {{"-i ", "iif"}, {"-o ", "oif"}};

    for (struct text_lines l = {.rest = c->rules}; l.rest < c->end && text_next_line(&l);) {
        const char *line = l.line, *interface = strstr(line, interfaces[to_them][c->is_nft]);

        if (has_value(line, "-j ", TEXTF("%sFWD", cni_builtin.chain_prefix)) ||
            has_value(line, "-j ", "cali-FORWARD") || has_value(line, "-j ", "CILIUM_FORWARD"))
            return true;
        if (is_accepting(line) && (has_value(line, networks[to_them][c->is_nft], pods) ||
                                   (interface && strstr(interface, CNI_BRIDGE))))
            return true;
    }
    return false;
}
