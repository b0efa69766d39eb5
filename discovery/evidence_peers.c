#include "discovery/evidence_peers.h"

#include <string.h>

struct peer *evidence_peers_find(struct evidence *ev, const struct peer_id *id)
{
    for (size_t i = 0; i < ev->peer_count; i++) {
        size_t at = (ev->found + i) % ev->peer_count;
        if (peer_id_equal(&ev->peer[at].id, id)) {
            ev->found = at;
            return &ev->peer[at];
        }
    }
    return NULL;
}

/* A slot for a new peer: an unused one, or that of the peer silent longest if its evidence has expired. */
struct peer *evidence_peers_add(struct evidence *ev, const struct hello *h, uint64_t now_ms)
{
    struct peer *slot = NULL;
    if (ev->peer_count < EVIDENCE_PEERS_MAX) {
        slot = &ev->peer[ev->peer_count++];
    } else {
        for (size_t i = 0; i < ev->peer_count; i++)
            if (!slot || ev->peer[i].last_ms < slot->last_ms)
                slot = &ev->peer[i];
        if (within(slot->last_ms, now_ms, expiry_ms(ev, slot->slow_ms)))
            return NULL;
    }
    *slot = (struct peer){
        .id = h->id, .boot = h->boot, .instance = h->instance, .first_ms = now_ms, .last_ms = now_ms};
    return slot;
}

/* A peer that restarted counts from the beginning, has to hear us anew, and is where it is heard now. What
 * comes of an earlier start is replayed; two instances of one start are copies of one disk, which the core
 * sorts out. */
bool evidence_peers_start(struct peer *p, uint64_t boot, uint64_t instance, uint64_t now_ms)
{
    if (boot < p->boot)
        return false;
    if (p->boot == boot && p->instance == instance)
        return true;
    p->boot = boot;
    p->instance = instance;
    p->first_ms = now_ms;
    p->counter = p->heard = 0;
    p->left = false;
    memset(p->claim, 0, sizeof p->claim);
    return true;
}

static void widen(struct span *s, uint16_t at)
{
    if (s->to == 0 || at < s->from)
        s->from = at;
    if (at >= s->to)
        s->to = (uint16_t)(at + 1);
}

/* The claim on this address as heard on this interface; a new one in the slot unused longest. */
struct claim *evidence_peers_claim(struct evidence *ev, struct peer *p, const struct address *a,
                                   uint32_t index, uint64_t now_ms)
{
    struct claim *slot = &p->claim[0];
    for (size_t i = 0; i < CLAIMS_MAX; i++) {
        struct claim *c = &p->claim[i];
        if (c->index == index && address_equal(&c->address, a)) {
            /* Back after a long silence is a new beginning: others may have had the address since. */
            if (!heard_lately(ev, c, now_ms))
                c->first_ms = now_ms;
            return c;
        }
        if (c->last_ms < slot->last_ms)
            slot = c;
    }
    widen(&ev->claimed[address_end(a)], (uint16_t)(p - ev->peer));
    *slot = (struct claim){.address = *a, .index = index, .first_ms = now_ms};
    return slot;
}
