/* Invariants 10 and 11: of each number there is one list of masters, and of all masters one acts for the
 * cluster. Their own simulator, masters.c, tries that far harder; here the steps of Kubernetes are part of
 * it. */
#include <stdlib.h>
#include <string.h>

#include "protocol/node/base/state.h"
#include "tests/sim/world.h"

struct decided_list {
    char cluster_id[STEP_ID_BYTES];
    uint32_t row;
    struct master_list list;
};

static void check_list(struct world *w, const struct host *h)
{
    const struct node *n = h->node;
    for (size_t i = 0; i < w->list_count; i++) {
        const struct decided_list *d = w->list[i];
        if (strcmp(d->cluster_id, n->record.cluster_id) != 0 || d->row != n->masters.base.succession ||
            d->list.number != n->masters.list.number)
            continue;
        if (!masters_equal(&d->list, &n->masters.list))
            broken(w, 10, "%s goes by another list %u of the masters", h->name, d->list.number);
        return;
    }
    if (w->list_count == LISTS_MAX)
        return;
    struct decided_list *d = malloc(sizeof *d);
    if (!d)
        abort();
    d->row = n->masters.base.succession;
    d->list = n->masters.list;
    memcpy(d->cluster_id, n->record.cluster_id, sizeof d->cluster_id);
    w->list[w->list_count++] = d;
}

static bool acts(const struct world *w, const struct host *h)
{
    const struct node *n = h->node;
    return h->up && n && n->committed && w->now_ms >= h->paused_until_ms &&
           w->now_ms >= h->stopped_until_ms && peer_id_equal(&n->acting.id, &n->me->id) &&
           masters_act(n, w->now_ms);
}

void masters_after(struct world *w, struct host *h)
{
    const struct node *n = h->node;
    if (!w->s->masters || h->group != 0 || !n->committed || n->masters.list.number == 0)
        return;
    check_list(w, h);
    if (!acts(w, h))
        return;
    for (uint32_t i = 0; i < w->slots; i++) {
        const struct host *o = &w->host[i];
        if (o != h && acts(w, o) && strcmp(o->node->record.cluster_id, n->record.cluster_id) == 0 &&
            o->node->masters.base.succession == n->masters.base.succession && !h->voter->shared &&
            !o->voter->shared)
            broken(w, 11, "%s and %s both act for the cluster", h->name, o->name);
    }
}

void masters_forget(struct world *w)
{
    for (size_t i = 0; i < w->list_count; i++)
        free(w->list[i]);
}
