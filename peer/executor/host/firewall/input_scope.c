#include "peer/executor/host/firewall/input_scope.h"

#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/host/firewall/firewall_state.h"
#include "protocol/base/ipset.h"
#include "protocol/base/mem.h"

/* Texts from the agent and the API become rules only as addresses. */
json_t *input_scope_list_members(const json_t *state, bool is_ipv6)
{
    static const char *const lists[] = {"address", "members", "nodes"};
    json_t *members = json_array();
    char word[ADDRESS_TEXT_BYTES];
    struct address address;

    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        for (const char *at = jpath_text(state, lists[i]); text_next_word(&at, " ", word, sizeof word);) {
            bool is_of_family = (strchr(word, ':') != NULL) == is_ipv6;

            if (is_of_family && address_parse(word, &address) == 0 && !jpath_contains(members, word))
                json_array_append_new(members, json_string(word));
        }
    }
    return members;
}

static json_t *list_floating(const json_t *state)
{
    json_t *addresses = json_array();
    char text[ADDRESS_TEXT_BYTES];
    struct ipset pool;

    if (ipset_parse(jpath_text(state, "floating"), &pool, NULL) != 0)
        return addresses;
    for (size_t i = 0; i < pool.count; i++)
        json_array_append_new(addresses, json_string(ipset_address_text(pool.address[i], text)));
    return addresses;
}

void input_scope_init(struct input_scope *scope, const json_t *state)
{
    scope->network = jpath_text(state, "network");
    scope->is_public = firewall_is_public(state);
    scope->guarded = json_object_get(state, "guarded");
    scope->balanced = json_object_get(state, "balanced");
    scope->members = json_array_size(scope->balanced) ? input_scope_list_members(state, false) : NULL;
    scope->floating = list_floating(state);
}

void input_scope_fini(struct input_scope *scope)
{
    json_decref(scope->members);
    json_decref(scope->floating);
}

bool input_scope_opens_balancers(const struct input_scope *scope)
{
    return scope->network[0] && !scope->is_public &&
           (json_array_size(scope->balanced) || json_array_size(scope->floating));
}

json_t *input_scope_new_ports(const char *protocol, unsigned from, unsigned to)
{
    return json_pack("{s:s,s:I,s:I}", "protocol", protocol, "from", (json_int_t)from, "to", (json_int_t)to);
}

char *input_scope_format_ports(char out[static sizeof "65535:65535"], const json_t *ports)
{
    unsigned from = (uint16_t)jpath_number(ports, "from");
    unsigned to = (uint16_t)jpath_number(ports, "to");

    text_format(out, sizeof "65535:65535", from == to ? "%u" : "%u:%u", from, to);
    return out;
}
