/* input_copy.h for iptables, and so for ufw. */
#include <fnmatch.h>
#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/host/firewall/firewall_rules.h"
#include "peer/executor/host/firewall/input_copy.h"
#include "peer/executor/host/firewall/parse_firewall.h"
#include "protocol/base/mem.h"

#define ENTRY          "KPEER-PREROUTING"
#define BALANCED       "KPEER-BALANCED"
#define JUDGE          "KPEER-JUDGE"
#define DENY           "KPEER-DENY"
#define COPY           "KPEER-COPY-%d"
#define OPEN           "KPEER-OPEN-%d"
#define UFW_USER_RULES "ufw-user-input"

/* The conditions of kpeer's own rules in ufw and iptables: network, protocol and ports. */
#define OWN_RULE "-d %s -i +([! ]) -p %s -m +([a-z]) --dport?(s) %s ?(-m comment --comment kpeer )-j ACCEPT"

/* The chains of Kubernetes and its pod networks. ufw-not-local would drop packets for floating addresses. */
static bool is_left_out(const char *chain)
{
    static const char *const prefixes[] = {"KUBE-", "KPEER-", "FLANNEL-",     "CNI-",
                                           "cali-", "CILIUM", "ufw-not-local"};

    for (size_t i = 0; i < COUNT_OF(prefixes); i++)
        if (text_after(chain, prefixes[i]))
            return true;
    return false;
}

static bool is_denial(const char *target)
{
    return strcmp(target, "DROP") == 0 || strcmp(target, "REJECT") == 0;
}

static bool has_drop_policy(const char *saved)
{
    return strstr(saved, "\n:INPUT DROP ") != NULL;
}

/* The user's chains that INPUT leads to. Each name has the number of its copy; INPUT has 0. */
static json_t *find_chains(const char *saved)
{
    json_auto_t *declared = json_object();
    json_t *found = json_pack("{s:i}", "INPUT", 0);
    struct parse_jump jump;

    for (struct text_lines l = {.rest = saved}; text_next_line(&l);) {
        (void)text_split(l.line, ' ');
        if (l.line[0] == ':' && !is_left_out(l.line + 1))
            json_object_set_new_nocheck(declared, l.line + 1, json_true());
    }
    for (size_t known = 0; known < json_object_size(found);) {
        known = json_object_size(found);
        for (struct text_lines l = {.rest = saved}; text_next_line(&l);) {
            if (!parse_jump(l.line, &jump) || !json_object_get(found, jump.chain))
                continue;
            if (json_object_get(declared, jump.target) && !json_object_get(found, jump.target))
                json_object_set_new_nocheck(found, jump.target,
                                            json_integer((json_int_t)json_object_size(found)));
        }
    }
    return found;
}

bool input_copy_can_drop(const char *saved)
{
    struct parse_jump jump;

    if (!saved)
        return false;
    json_auto_t *chains = find_chains(saved);
    for (struct text_lines l = {.rest = saved}; text_next_line(&l);)
        if (parse_jump(l.line, &jump) && json_object_get(chains, jump.chain) && is_denial(jump.target))
            return true;
    return has_drop_policy(saved);
}

static void print_rule(FILE *out, const json_t *chains, const struct parse_jump *jump)
{
    const json_t *chain = json_object_get(chains, jump->chain);
    const json_t *called = json_object_get(chains, jump->target);
    char target[PARSE_CHAIN_BYTES];

    if (!chain)
        return;
    if (called)
        text_format(target, sizeof target, COPY, (int)json_integer_value(called));
    else if (is_denial(jump->target))
        text_format(target, sizeof target, DENY);
    else if (strcmp(jump->target, "ACCEPT") == 0 || strcmp(jump->target, "RETURN") == 0)
        text_format(target, sizeof target, "%s", jump->target);
    else
        return;
    (void)fprintf(out, "-A " COPY " %.*s%s %s\n", (int)json_integer_value(chain), jump->conditions_length,
                  jump->conditions, jump->is_goto ? "-g" : "-j", target);
}

static bool is_guarded(const struct input_scope *scope, const struct parse_jump *jump)
{
    json_each (ports, scope->guarded) {
        const char *pattern =
            TEXTF(OWN_RULE, scope->network, jpath_text(ports, "protocol"), INPUT_SCOPE_PORTS(ports));

        if (fnmatch(pattern, jump->conditions, FNM_EXTMATCH) == 0)
            return true;
    }
    return false;
}

/* If the rule accepts all node ports, returns its list of ports, which ends at a blank. */
static const char *find_node_ports(const struct parse_jump *jump)
{
    const char *option = strstr(jump->conditions, " --dport");

    if (!option || option[-1] == '!' || strcmp(jump->target, "ACCEPT") != 0)
        return NULL;
    const char *ports = option + 1 + strcspn(option + 1, " ");
    ports += strspn(ports, " ");
    if (ports >= jump->conditions + jump->conditions_length)
        return NULL;
    const char *list = TEXTF("%.*s", (int)strcspn(ports, " "), ports);
    return parse_names_ports(list, NODE_PORT_FIRST, NODE_PORT_LAST) ? ports : NULL;
}

/* The chains OPEN have the structure of the user's chains, but only the rules that accept all node ports. */
static void print_opening(FILE *out, const json_t *chains, const struct parse_jump *jump, const char *network)
{
    const json_t *called = json_object_get(chains, jump->target);
    const char *ports = find_node_ports(jump);
    int chain = (int)json_integer_value(json_object_get(chains, jump->chain));

    if (called)
        (void)fprintf(out, "-A " OPEN " %.*s%s " OPEN "\n", chain, jump->conditions_length, jump->conditions,
                      jump->is_goto ? "-g" : "-j", (int)json_integer_value(called));
    else if (ports)
        (void)fprintf(out, "-A " OPEN " -m conntrack --ctorigdst %s %.*s1:65535%s\n", chain, network,
                      (int)(ports - jump->conditions), jump->conditions, ports + strcspn(ports, " "));
    else if (strcmp(jump->target, "RETURN") == 0)
        (void)fprintf(out, "-A " OPEN " %s\n", chain, jump->conditions);
}

static void print_openings(FILE *out, const char *saved, const json_t *chains, const char *network)
{
    struct parse_jump jump;

    for (struct text_lines l = {.rest = saved}; text_next_line(&l);) {
        if (!parse_jump(l.line, &jump) || !json_object_get(chains, jump.chain))
            continue;
        print_opening(out, chains, &jump, network);
        if (parse_drops_rest(saved, l.line))
            (void)fprintf(out, "-A " OPEN " -j RETURN\n",
                          (int)json_integer_value(json_object_get(chains, jump.chain)));
    }
}

static bool is_called_once(const char *saved, const char *chain)
{
    struct parse_jump jump;
    size_t count = 0;

    for (struct text_lines l = {.rest = saved}; text_next_line(&l);)
        if (parse_jump(l.line, &jump) && strcmp(jump.target, chain) == 0)
            count++;
    return count == 1;
}

/* Returns the end of the line with the rule that denies whatever no other rule has decided, or NULL. A chain
 * with several callers, such as one that logs and drops, also serves explicit denials. */
static const char *find_default_denial(const char *saved, const json_t *chains)
{
    char chain[PARSE_CHAIN_BYTES] = "INPUT";
    struct text_lines l = {.rest = saved};
    struct parse_jump jump;

    while (text_next_line(&l)) {
        if (!parse_jump(l.line, &jump) || strcmp(jump.chain, chain) != 0 || !parse_drops_rest(saved, l.line))
            continue;
        if (!json_object_get(chains, jump.target) || strcmp(jump.target, "INPUT") == 0 ||
            !is_called_once(saved, jump.target))
            return l.rest;
        memcpy(chain, jump.target, sizeof chain);
        l.rest = saved;
    }
    return NULL;
}

static void print_call_of_openings(FILE *out, const json_t *chains, const char *name)
{
    const json_t *chain = json_object_get(chains, name);

    if (chain)
        (void)fprintf(out, "-A " COPY " -j " OPEN "\n", (int)json_integer_value(chain), 0);
}

static void print_copies(FILE *out, const char *saved, const struct input_scope *scope)
{
    json_auto_t *chains = find_chains(saved);
    bool opens = input_scope_opens_balancers(scope);
    const char *denial = opens ? find_default_denial(saved, chains) : NULL;
    struct parse_jump jump;

    for (size_t i = 0; i < json_object_size(chains); i++) {
        (void)fprintf(out, ":" COPY " - [0:0]\n", (int)i);
        if (opens)
            (void)fprintf(out, ":" OPEN " - [0:0]\n", (int)i);
    }
    for (struct text_lines l = {.rest = saved}; text_next_line(&l);) {
        if (!parse_jump(l.line, &jump) || is_guarded(scope, &jump))
            continue;
        if (denial && l.rest == denial)
            print_call_of_openings(out, chains, jump.chain);
        print_rule(out, chains, &jump);
    }
    (void)fprintf(out, "-A " JUDGE " -j " COPY "\n", 0);
    if (!opens)
        return;
    /* After the user's rules, ufw applies its policy early to some ports, such as Samba's. */
    print_call_of_openings(out, chains, UFW_USER_RULES);
    print_call_of_openings(out, chains, "INPUT");
    print_openings(out, saved, chains, scope->network);
}

/* Sends the packets in the scope to the chain JUDGE. */
static void print_selection(FILE *out, const struct input_scope *scope)
{
    (void)fprintf(out,
                  "-A " ENTRY " -m conntrack ! --ctstate NEW -j RETURN\n"
                  "-A " ENTRY " -i lo -j RETURN\n"
                  "-A " ENTRY " -m conntrack --ctorigdstport %u:%u -m addrtype --dst-type LOCAL -g " JUDGE
                  "\n",
                  NODE_PORT_FIRST, NODE_PORT_LAST);
    json_each (ports, scope->guarded)
        (void)fprintf(out,
                      "-A " ENTRY
                      " -p %s -m conntrack --ctorigdstport %s -m addrtype --dst-type LOCAL -g " JUDGE "\n",
                      jpath_text(ports, "protocol"), INPUT_SCOPE_PORTS(ports));
    json_each (address, scope->floating)
        (void)fprintf(out, "-A " ENTRY " -d %s -g " JUDGE "\n", json_string_value(address));
    json_each (address, scope->members)
        (void)fprintf(out, "-A " ENTRY " -d %s -g " BALANCED "\n", json_string_value(address));
    json_each (ports, scope->balanced)
        (void)fprintf(out, "-A " BALANCED " -p %s -m conntrack --ctorigdstport %s -g " JUDGE "\n",
                      jpath_text(ports, "protocol"), INPUT_SCOPE_PORTS(ports));
}

void input_copy_iptables(FILE *out, const char *saved, const struct input_scope *scope)
{
    (void)fprintf(out,
                  ":" BALANCED " - [0:0]\n"
                  ":" JUDGE " - [0:0]\n"
                  ":" DENY " - [0:0]\n"
                  "-A " DENY " -j MARK --or-mark %#x\n"
                  "-A " DENY " -j ACCEPT\n",
                  INPUT_COPY_MARK);
    print_selection(out, scope);
    if (saved)
        print_copies(out, saved, scope);
    if (!saved || has_drop_policy(saved))
        (void)fprintf(out, "-A " JUDGE " -j " DENY "\n");
}
