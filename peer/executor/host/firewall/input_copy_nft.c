/* input_copy.h for a table of nftables, and so for firewalld. libnftables-json(5) describes the objects. */
#include <limits.h>
#include <netinet/in.h>
#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/host/firewall/firewall_rules.h"
#include "peer/executor/host/firewall/input_copy.h"
#include "protocol/base/mem.h"

#define ENTRY    "kpeer_prerouting"
#define SELECT   "kpeer_select"
#define BALANCED "kpeer_balanced"
#define JUDGE    "kpeer_judge"
#define DENY     "kpeer_deny"

/* After connection tracking (-200) and firewalld's marks (-140), before destination NAT (-100). */
enum { ENTRY_PRIORITY = -130 };

/* Appends a copy of `value`, a chain, set or rule, that is in the table `table`. */
static void append_object(json_t *objects, const char *kind, json_t *value, const char *table)
{
    json_t *copy = json_copy(value);

    json_object_del(copy, "handle");
    json_object_set_new(copy, "family", json_string("inet"));
    json_object_set_new(copy, "table", json_string(table));
    json_array_append_new(objects, json_pack("{s:o}", kind, copy));
}

static void append_chain(json_t *objects, const char *name, const char *table)
{
    json_auto_t *chain = json_pack("{s:s}", "name", name);

    append_object(objects, "chain", chain, table);
}

/* Releases `statements`. */
static void append_rule(json_t *objects, const char *chain, json_t *statements, const char *table)
{
    json_auto_t *rule = json_pack("{s:s,s:o}", "chain", chain, "expr", statements);

    append_object(objects, "rule", rule, table);
}

static json_t *make_jump(const char *chain)
{
    return json_pack("{s:{s:s}}", "jump", "target", chain);
}

/* Also within a verdict map. The depth is limited by the JSON parser. */
static void replace_denials(json_t *value) /* NOLINT(misc-no-recursion) */
{
    if (json_object_get(value, "drop") || json_object_get(value, "reject")) {
        json_object_clear(value);
        json_object_set_new(value, "jump", json_pack("{s:s}", "target", DENY));
        return;
    }
    json_each_member (key, member, value)
        replace_denials(member);
    json_each (item, value)
        replace_denials(item);
}

/* The time that an element has left differs in each listing, which would make each copy a new one. So an
 * element stays in the copy until a listing no longer has it. */
static void remove_timeouts(json_t *set)
{
    json_object_del(set, "timeout");
    json_each (element, json_object_get(set, "elem")) {
        json_t *details = json_object_get(element, "elem");

        json_object_del(details, "timeout");
        json_object_del(details, "expires");
    }
}

/* The conditions and the verdict of a rule. NULL: it has no verdict. */
static json_t *copy_statements(const json_t *rule)
{
    static const char *const conditions[] = {"match", "limit", NULL};
    static const char *const verdicts[] = {"accept", "jump", "goto", "return", "vmap", NULL};
    json_auto_t *all = json_deep_copy(json_object_get(rule, "expr"));
    json_auto_t *kept = json_array();
    bool has_verdict = false;

    replace_denials(all);
    json_each (statement, all) {
        json_each_key (kind, statement) {
            if (text_is_one_of(kind, verdicts))
                has_verdict = true;
            else if (!text_is_one_of(kind, conditions))
                continue;
            json_array_append(kept, statement);
        }
    }
    return has_verdict ? json_incref(kept) : NULL;
}

static json_t *make_match(json_t *left, const char *relation, json_t *right)
{
    return json_pack("{s:{s:o,s:s,s:o}}", "match", "left", left, "op", relation, "right", right);
}

static json_t *make_meta(const char *key)
{
    return json_pack("{s:{s:s}}", "meta", "key", key);
}

static json_t *make_payload(const char *protocol, const char *field)
{
    return json_pack("{s:{s:s,s:s}}", "payload", "protocol", protocol, "field", field);
}

/* As nft lists them. */
static json_t *make_ports(json_int_t from, json_int_t to)
{
    return from == to ? json_integer(from) : json_pack("{s:[I,I]}", "range", from, to);
}

/* As nft lists it. */
static json_t *match_network(const char *text)
{
    struct network network = {0};
    char address[ADDRESS_TEXT_BYTES];

    (void)network_parse(text, &network, NULL);
    address_text(&network.address, address);
    if (network.prefix == sizeof(struct in_addr) * CHAR_BIT)
        return make_match(make_payload("ip", "daddr"), "==", json_string(address));
    return make_match(make_payload("ip", "daddr"), "==",
                      json_pack("{s:{s:s,s:i}}", "prefix", "addr", address, "len", (int)network.prefix));
}

static json_t *match_local(void)
{
    json_t *destination = json_pack("{s:{s:s,s:[s]}}", "fib", "result", "type", "flags", "daddr");

    return make_match(destination, "==", json_string("local"));
}

/* `ports` is an element of a list in input_scope.h. */
static json_t *match_ports(const json_t *ports)
{
    return make_match(make_payload(jpath_text(ports, "protocol"), "dport"),
                      "==", make_ports(jpath_number(ports, "from"), jpath_number(ports, "to")));
}

static json_t *make_goto(const char *chain)
{
    return json_pack("{s:{s:s}}", "goto", "target", chain);
}

static void append_address_rule(json_t *objects, json_t *addresses, const char *target, const char *table)
{
    if (!json_array_size(addresses))
        return;
    json_t *match = make_match(make_payload("ip", "daddr"), "==", json_pack("{s:O}", "set", addresses));
    append_rule(objects, SELECT, json_pack("[o,o]", match, make_goto(target)), table);
}

/* Sends new IPv4 connections from outside to the chain JUDGE, if they are in the scope. */
static void append_selection(json_t *objects, const struct input_scope *scope, const char *table)
{
    json_t *state = json_pack("{s:{s:s}}", "ct", "key", "state");
    json_t *protocols = json_pack("{s:[s,s,s]}", "set", "tcp", "udp", "sctp");
    json_t *node_ports = make_ports(NODE_PORT_FIRST, NODE_PORT_LAST);

    append_rule(objects, ENTRY,
                json_pack("[o,o,o,o]", make_match(state, "in", json_string("new")),
                          make_match(make_meta("nfproto"), "==", json_string("ipv4")),
                          make_match(make_meta("iifname"), "!=", json_string("lo")), make_goto(SELECT)),
                table);
    append_rule(objects, SELECT,
                json_pack("[o,o,o,o]", make_match(make_meta("l4proto"), "==", protocols),
                          make_match(make_payload("th", "dport"), "==", node_ports), match_local(),
                          make_goto(JUDGE)),
                table);
    json_each (ports, scope->guarded)
        append_rule(objects, SELECT,
                    json_pack("[o,o,o]", match_ports(ports), match_local(), make_goto(JUDGE)), table);
    append_address_rule(objects, scope->floating, JUDGE, table);
    append_address_rule(objects, scope->members, BALANCED, table);
    json_each (ports, scope->balanced)
        append_rule(objects, BALANCED, json_pack("[o,o]", match_ports(ports), make_goto(JUDGE)), table);
}

static void append_own_chains(json_t *objects, const json_t *input, const char *table)
{
    static const char *const chains[] = {SELECT, BALANCED, JUDGE, DENY};
    json_auto_t *entry = json_pack("{s:s,s:s,s:s,s:i}", "name", ENTRY, "type", "filter", "hook", "prerouting",
                                   "prio", ENTRY_PRIORITY);
    json_t *mark = json_pack("{s:{s:o,s:{s:[o,i]}}}", "mangle", "key", make_meta("mark"), "value", "|",
                             make_meta("mark"), INPUT_COPY_MARK);

    append_object(objects, "chain", entry, table);
    for (size_t i = 0; i < COUNT_OF(chains); i++)
        append_chain(objects, chains[i], table);
    append_rule(objects, DENY, json_pack("[o,{s:n}]", mark, "accept"), table);
    append_rule(objects, JUDGE, json_pack("[o]", make_jump(jpath_text(input, "name"))), table);
    if (jpath_is(input, "policy", "drop"))
        append_rule(objects, JUDGE, json_pack("[o]", make_jump(DENY)), table);
}

/* Whether these are the statements of kpeer's own rich rule for a guarded port. */
static bool is_guarded(const struct input_scope *scope, const json_t *statements)
{
    json_auto_t *essential = json_array();

    json_each (statement, statements)
        if (!jpath_is(statement, "match.left.ct.key", "state")) /* Some versions of firewalld add that. */
            json_array_append(essential, statement);
    json_each (ports, scope->guarded) {
        json_auto_t *own =
            json_pack("[o,o,{s:n}]", match_network(scope->network), match_ports(ports), "accept");

        if (json_equal(own, essential))
            return true;
    }
    return false;
}

static bool has_all_node_ports(const json_t *statement)
{
    const json_t *range = jpath_at(statement, "match.right.range");

    return jpath_is(statement, "match.left.payload.field", "dport") &&
           jpath_is(statement, "match.op", "==") && jpath_number(range, "0") <= NODE_PORT_FIRST &&
           jpath_number(range, "1") >= NODE_PORT_LAST;
}

/* The statements that repeat a rule which accepts all node ports. NULL: it is another rule. */
static json_t *make_opening(const json_t *rule, const char *network)
{
    json_auto_t *statements = copy_statements(rule);

    if (!json_object_get(json_array_get(statements, json_array_size(statements) - 1), "accept"))
        return NULL;
    json_each (statement, statements) {
        if (!has_all_node_ports(statement))
            continue;
        json_object_set_new(json_object_get(statement, "match"), "right", make_ports(1, UINT16_MAX));
        json_array_insert_new(statements, 0, match_network(network));
        return json_incref(statements);
    }
    return NULL;
}

/* firewalld runs a zone's chain ZONE_post after ZONE_allow. It has the rules with a positive priority. A
 * policy can come before the zone's denials, so its rules are not repeated. */
static void append_openings(json_t *objects, const json_t *listed, const char *network, const char *table)
{
    json_each (object, listed) {
        const char *chain = jpath_text(object, "rule.chain");
        const char *suffix = strrchr(chain, '_');

        if (text_after(chain, "filter_IN_policy_"))
            continue;
        json_t *statements = make_opening(json_object_get(object, "rule"), network);
        if (!statements)
            continue;
        const char *post = TEXTF("%.*s_post", suffix ? (int)(suffix - chain) : 0, chain);
        append_rule(objects, jpath_find(listed, "chain.name", post) ? post : chain, statements, table);
    }
}

static const json_t *find_input_chain(const json_t *listed)
{
    json_each (object, listed)
        if (jpath_is(object, "chain.hook", "input") && jpath_is(object, "chain.type", "filter"))
            return json_object_get(object, "chain");
    return NULL;
}

/* All chains become regular ones, so only those that the input chain calls are ever run. */
json_t *input_copy_nft(const json_t *listing, const char *table, const struct input_scope *scope)
{
    const json_t *listed = json_object_get(listing, "nftables");
    const json_t *input = find_input_chain(listed);

    if (!input)
        return NULL;
    json_t *objects = json_array();
    json_each (object, listed)
        if (json_object_get(object, "chain"))
            append_chain(objects, jpath_text(object, "chain.name"), table);
    append_own_chains(objects, input, table);
    append_selection(objects, scope, table);
    json_each (object, listed) {
        json_each_member (kind, value, object) {
            json_auto_t *statements = strcmp(kind, "rule") == 0 ? copy_statements(value) : NULL;

            if (statements && !is_guarded(scope, statements))
                append_rule(objects, jpath_text(value, "chain"), json_incref(statements), table);
            if (strcmp(kind, "set") == 0 || strcmp(kind, "map") == 0) {
                json_auto_t *set = json_deep_copy(value);

                replace_denials(set);
                remove_timeouts(set);
                append_object(objects, kind, set, table);
            }
        }
    }
    if (input_scope_opens_balancers(scope))
        append_openings(objects, listed, scope->network, table);
    return objects;
}
