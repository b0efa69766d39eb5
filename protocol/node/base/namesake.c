#include "protocol/node/base/namesake.h"

#include <sodium.h>
#include <string.h>

static size_t count_common_macs(const struct host_nets *one, const struct host_nets *other)
{
    size_t count = 0;
    for (size_t i = 0; i < one->mac_count; i++) {
        bool found = false;
        for (size_t k = 0; k < other->mac_count; k++)
            found |= memcmp(one->mac[i], other->mac[k], sizeof one->mac[i]) == 0;
        count += found;
    }
    return count;
}

/* A Raspberry Pi has no product UUID, and some boards and hypervisors use one UUID for all machines. Cloned
 * VMs share the MAC address of their NAT adapter. So all MAC addresses must match, except those of network
 * cards that were only added or only removed. The machine-id does not help: a reinstallation changes it. */
static bool is_same_machine(const struct profile *one, const struct profile *other)
{
    bool have_uuids = !sodium_is_zero(one->facts.product_uuid, FACTS_ID_BYTES) &&
                      !sodium_is_zero(other->facts.product_uuid, FACTS_ID_BYTES);
    if (have_uuids && memcmp(one->facts.product_uuid, other->facts.product_uuid, FACTS_ID_BYTES) != 0)
        return false;
    if (one->nets.mac_count == 0 || other->nets.mac_count == 0)
        return have_uuids;
    return count_common_macs(&one->nets, &other->nets) == one->nets.mac_count ||
           count_common_macs(&other->nets, &one->nets) == other->nets.mac_count;
}

static bool is_stranger(const struct member *m, const struct member *newcomer)
{
    return !m->evicted && m->state != STATE_LEFT && !is_same_machine(&m->profile, &newcomer->profile);
}

/* A replaced machine stays a member, so several can have one name. The Node is that of the last one heard. A
 * restarted agent has heard none of them, and then lets any of those machines return. */
const struct member *namesake_find_absent(const struct node *n, const struct member *newcomer)
{
    const struct member *stranger = NULL;
    const struct member *predecessor = NULL;
    for (const EACH_MEMBER(m, n)) {
        if (m == newcomer || node_lives(m) || !node_has_joined(n, m) ||
            strcmp(m->profile.name, newcomer->profile.name) != 0)
            continue;
        const struct member **last = is_stranger(m, newcomer) ? &stranger : &predecessor;
        if (!*last || m->heard_ms > (*last)->heard_ms)
            *last = m;
    }
    if (!stranger || !predecessor)
        return stranger;
    if (stranger->heard_ms == predecessor->heard_ms)
        return is_same_machine(&predecessor->profile, &newcomer->profile) ? NULL : stranger;
    return stranger->heard_ms > predecessor->heard_ms ? stranger : NULL;
}
