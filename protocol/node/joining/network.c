#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/base/wake.h"
#include "protocol/node/joining/joining_state.h"

#define LISTEN_MS  3000
#define FIELDS_MAX 32 /* a newer kpeer may send more */

enum stated { STATED_NOTHING = 0, STATED_DEFAULT = 1, STATED_OTHER = 2, STATED_PROMISE = 4 };

static unsigned stated_by(const struct node *n, const struct peer_id *id)
{
    const struct gossip_item *item = gossip_find(&n->further.gossip, id, STATEMENT_NETWORK, NULL);
    struct pack_reader r;

    if (!item || pack_open(&r, item->payload, item->payload_bytes, PACK_DEPTH_MAX, NULL) != 0)
        return STATED_NOTHING;
    size_t fields = pack_array(&r, 1, FIELDS_MAX);
    unsigned stated = pack_bool(&r) && !pack_bad(&r) ? STATED_OTHER : STATED_DEFAULT;
    return fields > 1 && pack_bool(&r) ? stated | STATED_PROMISE : stated;
}

static bool has_anybody_stated_other(const struct node *n)
{
    for (size_t i = 0; i < n->further.gossip.count; i++) {
        const struct gossip_item *item = &n->further.gossip.item[i];
        const struct member *m = item->kind == STATEMENT_NETWORK ? node_member(n, &item->owner) : NULL;

        if (m && !m->self && node_lives(m) && stated_by(n, &m->id) & STATED_OTHER)
            return true;
    }
    return false;
}

static bool has_seen_other(const struct node *n)
{
    return n->network->seen == STEP_NETWORK_OTHER || n->network->seen == STEP_NETWORK_NONE;
}

bool network_is_other(const struct node *n)
{
    if (n->cfg.cni_none || has_seen_other(n))
        return true;
    if (n->network->seen == STEP_NETWORK_FLANNEL)
        return false;
    return n->committed ? (stated_by(n, &n->acting.id) & STATED_OTHER) != 0 : has_anybody_stated_other(n);
}

void network_note(struct node *n, const struct step_result *r)
{
    if (r->kind == STEP_INSPECT)
        n->network->listen_ms =
            r->network == STEP_NETWORK_OTHER && !n->cfg.dry_run ? n->start_ms + LISTEN_MS : 0;
    else if (r->kind == STEP_RESET || r->network != STEP_NETWORK_UNKNOWN)
        n->network->seen = r->network;
}

bool network_listens(const struct node *n)
{
    return n->now_ms < n->network->listen_ms && !n->work->joined[0] && !network_is_other(n);
}

bool network_is_awaited(const struct node *n)
{
    const struct work *w = n->work;

    return w->proved && !n->cfg.dry_run && strcmp(w->pod_address, w->proven_address) == 0;
}

void network_promise(struct node *n, bool is_promised)
{
    n->network->is_promised = is_promised;
}

const struct member *network_find_promise(const struct node *n)
{
    for (size_t i = 0; network_is_awaited(n) && i < n->member_count; i++)
        if (n->member[i]->state != STATE_LEFT && stated_by(n, &n->member[i]->id) & STATED_PROMISE)
            return n->member[i];
    return NULL;
}

bool network_has_answered(const struct node *n, const struct member *m)
{
    return m->self || !network_is_other(n) || stated_by(n, &m->id) != STATED_NOTHING;
}

/* After a restart a member's earlier statement stands until it has seen its Node again. */
static void publish_network(struct node *n)
{
    bool other = n->cfg.cni_none || has_seen_other(n);
    bool promises = n->network->is_promised && network_is_other(n);
    unsigned before = stated_by(n, &n->me->id);
    uint8_t payload[8];
    struct pack_writer w;

    if (before == ((other ? STATED_OTHER : STATED_DEFAULT) | (promises ? STATED_PROMISE : 0U)) ||
        (!other && n->work->joined[0] && n->network->seen == STEP_NETWORK_UNKNOWN) ||
        (!other && before == STATED_NOTHING && !has_anybody_stated_other(n)))
        return;
    pack_writer_into(&w, payload, sizeof payload);
    pack_put_array(&w, 2);
    pack_put_bool(&w, other);
    pack_put_bool(&w, promises);
    if (pack_writer_end(&w, NULL) == 0)
        further_state(n, STATEMENT_NETWORK, NULL, payload, w.used);
}

static void network_tick(struct node *n)
{
    struct pod_network *p = n->network;
    bool asks = !n->work->joined[0] && network_is_other(n), unanswered = false;

    if (n->stopped)
        return;
    publish_network(n);
    for (size_t i = 0; asks && i < n->member_count; i++)
        unanswered |= work_depends_on(n, n->member[i]) && !network_has_answered(n, n->member[i]);
    if (unanswered == p->unanswered)
        return;
    p->unanswered = unanswered;
    n->formation_stale = true;
}

static uint64_t network_wake(struct node *n)
{
    uint64_t at = UINT64_MAX;

    wake_at(&at, n->network->listen_ms, n->now_ms);
    return at;
}

static void network_prepare(const struct node *n, struct step *step)
{
    step->other_network = network_is_other(n);
}

const struct part part_network = {.tick = network_tick, .wake = network_wake, .prepare = network_prepare};
