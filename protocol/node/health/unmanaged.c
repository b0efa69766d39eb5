/* The core's part of the note unmanaged-nodes: the health check compares the Nodes with the members. */
#include <string.h>

#include "protocol/check/probe.h"
#include "protocol/node/health/health_state.h"

/* A host has its Node before it reports that it has joined, and an evicted host until the master has drained
 * it. */
static bool is_listed(const struct member *m)
{
    return m->name[0] && (m->state != STATE_LEFT || m->evicted);
}

/* An adopted host of the same name may have left the group and kept its Node. */
static bool may_delete_node(const struct node *n, const struct member *m)
{
    for (const EACH_MEMBER(other, n))
        if (!other->evicted && strcmp(other->name, m->name) == 0 && other->state == STATE_LEFT &&
            other->is_adopted)
            return false;
    return true;
}

static size_t count_listed(const struct node *n)
{
    size_t count = 0;

    for (const EACH_MEMBER(m, n))
        if (is_listed(m))
            count++;
    return count;
}

void unmanaged_list_members(struct node *n, struct step *step)
{
    n->health->listed_members = count_listed(n);
    step->blob = (const uint8_t *)" ";
    step->blob_bytes = 1;
    if (!node_is_acting(n))
        return;
    char *names = out_alloc(n, n->member_count * (STEP_NAME_BYTES + 1) + 1);
    size_t used = 0;

    if (!names)
        return;
    names[used++] = ' ';
    for (const EACH_MEMBER(m, n)) {
        size_t length = strlen(m->name);

        if (!is_listed(m))
            continue;
        if (m->evicted && may_delete_node(n, m))
            names[used++] = '!';
        memcpy(names + used, m->name, length);
        used += length;
        names[used++] = ' ';
    }
    if (used > STEP_BLOB_MAX)
        return;
    step->blob = (const uint8_t *)names;
    step->blob_bytes = used;
}

void unmanaged_note_evicted(struct node *n, const struct step_result *result)
{
    for (size_t i = 0; i < result->finding_count && i < STEP_FINDINGS_MAX; i++) {
        const struct finding *finding = &result->findings[i];
        struct member *m =
            probe_is(finding->check, PROBE_EVICTED) ? node_member_evicted(n, finding->host) : NULL;

        if (m)
            m->has_node_again = true;
    }
}

bool unmanaged_is_outdated(const struct node *n)
{
    const struct health_warnings *list = &n->health->warnings;

    for (size_t i = 0; i < list->count; i++)
        if (probe_is(list->item[i].finding.check, PROBE_UNMANAGED_NODES))
            return count_listed(n) != n->health->listed_members;
    return false;
}
