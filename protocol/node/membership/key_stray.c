/*
 * A member that comes back after a rotation speaks under an older key: whoever hears it hands it what a
 * master told it.
 */
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/membership/membership_state.h"

#define HAND_AGAIN_MS 500

/* What a master told this member last: of several, the one whose key is the newest. */
static const struct gossip_item *find_key(const struct node *n, const struct peer_id *id)
{
    const struct gossip_item *best = NULL;
    uint32_t newest = 0;
    for (size_t i = 0; i < n->gossip.count; i++) {
        const struct gossip_item *it = &n->gossip.item[i];
        struct rekey k;
        if (it->kind != STATEMENT_KEY || !peer_id_equal(&it->subject, id) ||
            rekey_decode(it->payload, it->payload_bytes, &k) != 0 || (best && k.epoch <= newest))
            continue;
        best = it;
        newest = k.epoch;
    }
    return best;
}

void key_hand(struct node *n, const char *address, uint32_t epoch, const uint8_t *bytes, size_t size)
{
    const struct ring_key *k = keyring_epoch(&n->ring, epoch);
    uint8_t *sealed = k ? out_alloc(n, size + SEAL_OVERHEAD_BYTES) : NULL;
    uint8_t nonce[SEAL_NONCE_BYTES];
    if (!sealed)
        return;
    node_random_bytes(n, nonce, sizeof nonce);
    size_t sealed_bytes = seal_close(k->seal, SEAL_KEY, nonce, bytes, size, sealed);
    struct action *a = out_action(n, ACT_HAND);
    mem_clip_text(a->address, sizeof a->address, address);
    a->bytes = sealed;
    a->n = sealed_bytes;
}

/* Of all who hear it one answers, as a rule: it speaks every second until it is heard. What it gets only it
 * can open. */
void key_stray(struct node *n, const struct node_event *ev, struct member *m)
{
    const struct hello *h = ev->hello;
    const struct ring_key *k = keyring_epoch(&n->ring, h->epoch);
    uint64_t alive = n->alive_count;
    n->dropped[DROP_UNKNOWN]++;
    const struct gossip_item *it = k && m && n->committed ? find_key(n, &h->id) : NULL;
    /* Who is heard under the newest has it: this is its old beacon, sent again by somebody. */
    bool has_it = m && !m->evicted && m->state == STATE_ALIVE && m->heard_epoch == keyring_newest(&n->ring);
    if (!it || has_it || (m->handed_ms && n->now_ms < m->handed_ms + HAND_AGAIN_MS) ||
        (alive > 1 && node_random(n) % alive != 0))
        return;
    m->handed_ms = n->now_ms;
    /* A minority must not evict the hosts of a cluster that has kept running, before or after it gives way.
     */
    if (m->evicted && peer_id_equal(&it->owner, &n->masters.overruled))
        return;
    if (m->evicted)
        PARTS_CALL(n, stray, n, ev, it);
    if (!m->evicted || !succession_row_is_by_minority(n->masters.base.succession))
        key_hand(n, ev->address, h->epoch, it->wire, it->wire_bytes);
}
