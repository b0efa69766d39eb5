/*
 * Further statements: the kinds from STATEMENT_FURTHER on, which have a message and a digest of their own.
 *
 * Members are told what is new at once. What got lost is found by comparing digests, often while something
 * changes and seldom at rest. Where nobody has such a statement nothing is sent.
 *
 * So that the next version can say more again: a statement of a kind that is not known here is kept and
 * passed on, and what follows the known fields of a payload, or of the message, is passed over.
 */

#include "protocol/base/mem.h"
#include "protocol/node/base/state.h"

bool further_exist(const struct node *n)
{
    return n->further.gossip.count > 0 || n->masters.list.number > 0;
}

bool further_may_send(const struct member *m)
{
    return m->kept && net_reachable(m) && !m->evicted;
}

/* The lists of masters go along to whoever has fewer. */
static void put_lists(struct node *n, struct pack_writer *w, struct member *to)
{
    uint64_t row = masters_row(n);
    pack_put_uint(w, row);
    if (!to->further || to->masters_row >= row || !n->masters.proof) {
        pack_put_nil(w);
        return;
    }
    pack_put_bin(w, n->masters.proof, n->masters.proof_bytes);
    to->masters_row = row; /* if they are lost, its next message says so */
}

void further_send(struct node *n, struct member *to, const struct gossip_item *const *item, size_t count,
                  bool summary)
{
    struct pack_writer w;
    net_begin(n, &w, MSG_FURTHER, 1);
    pack_put_array(&w, FURTHER_FIELDS);
    pack_put_uint(&w, n->further.gossip.digest);
    pack_put_array(&w, count);
    for (size_t i = 0; i < count; i++)
        pack_put_raw(&w, item[i]->wire, item[i]->wire_bytes);
    if (summary)
        gossip_summary_pack(&n->further.gossip, &w);
    else
        pack_put_nil(&w);
    put_lists(n, &w, to);
    net_post(n, &w, to);
}

void further_note_change(struct node *n)
{
    struct further *f = &n->further;
    f->moved_ms = n->now_ms;
    f->compare_ms = MIN(f->compare_ms, n->now_ms + n->cfg.beat_ms);
}

/* ---- our own ---- */

void further_spread(struct node *n, const struct gossip_item *item, const struct member *except, size_t most)
{
    size_t from = node_random(n) % n->member_count, told = 0;
    for (size_t i = 0; i < n->member_count && told < most; i++) {
        struct member *m = n->member[(from + i) % n->member_count];
        if (m == except || !further_may_send(m))
            continue;
        further_send(n, m, &item, 1, false);
        told++;
    }
}

void further_state(struct node *n, enum statement_kind kind, const struct peer_id *subject,
                   const uint8_t *payload, size_t bytes)
{
    const struct gossip_item *item = net_state(n, kind, subject, payload, bytes);
    if (!item)
        return;
    further_note_change(n);
    further_spread(n, item, NULL, MEMBERS_MAX);
}

void further_publish(struct node *n, enum statement_kind kind, const struct schema *schema, const void *value)
{
    uint8_t payload[STATEMENT_PAYLOAD_MAX];
    size_t bytes = schema_encode_into(schema, value, payload, sizeof payload);
    if (bytes)
        further_state(n, kind, NULL, payload, bytes);
}

/* ---- the others' ---- */

const struct gossip_item *further_current(const struct node *n, const struct member *m,
                                          enum statement_kind kind)
{
    const struct gossip_item *item = m ? gossip_find(&n->further.gossip, &m->id, kind, NULL) : NULL;
    return item && item->version >> 32 == (m->self ? n->boot : m->profile_boot) ? item : NULL;
}

/* ---- comparing ---- */

void further_push(struct node *n)
{
    further_note_change(n);
    for (EACH_MEMBER(m, n))
        if (further_may_send(m))
            further_send(n, m, NULL, 0, false);
}

void further_introduce(struct node *n, struct member *m)
{
    if (further_exist(n) && further_may_send(m))
        further_send(n, m, NULL, 0, false);
}
