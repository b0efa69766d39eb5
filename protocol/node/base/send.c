#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/base/state.h"

#define RECORD_AGAIN_MS 10000 /* how often a host of another cluster is told of ours */

void net_begin(struct node *n, struct pack_writer *w, enum message type, size_t fields)
{
    pack_writer_init(w, NET_MESSAGE_MAX);
    pack_put_array(w, 5 + fields);
    pack_put_uint(w, type);
    pack_put_bin(w, n->me->id.b, PEER_ID_BYTES);
    pack_put_uint(w, n->boot);
    pack_put_uint(w, n->instance);
    pack_put_uint(w, ++n->message_counter);
}

static void send_sealed(struct node *n, const struct pack_writer *w, const struct member *to)
{
    uint8_t nonce[SEAL_NONCE_BYTES];
    uint8_t *sealed = out_alloc(n, w->used + SEAL_OVERHEAD_BYTES);
    if (!sealed)
        return;
    node_random_bytes(n, nonce, sizeof nonce);
    const struct seal *seal = keyring_for(&n->ring, to->key_epoch)->seal;
    size_t bytes = seal_close(seal, SEAL_MESSAGE, nonce, w->bytes, w->used, sealed);
    struct action *a = out_action(n, ACT_SEND);
    a->peer = to->id;
    a->bytes = sealed;
    a->n = bytes;
}

void net_post(struct node *n, struct pack_writer *w, const struct member *to)
{
    int rc = pack_writer_end(w, NULL);
    if (rc == KPEER_ENOMEM)
        n->no_memory = true;
    else if (rc == 0 && to && !to->self)
        send_sealed(n, w, to);
    pack_writer_fini(w);
}

void net_send_fields(struct node *n, const struct member *to, enum message type,
                     const struct net_field *field)
{
    struct pack_writer w;
    size_t count = 0;
    while (field[count].kind)
        count++;
    net_begin(n, &w, type, count);
    for (const struct net_field *f = field; f->kind; f++) {
        if (f->kind == NET_UINT)
            pack_put_uint(&w, f->number);
        else if (f->kind == NET_INT)
            pack_put_int(&w, (int64_t)f->number);
        else if (f->kind == NET_BOOL)
            pack_put_bool(&w, f->number);
        else if (f->kind == NET_TEXT)
            pack_put_str(&w, f->bytes);
        else if (f->kind == NET_RAW)
            pack_put_raw(&w, f->bytes, f->number);
        else
            pack_put_bin(&w, f->bytes, f->number);
    }
    net_post(n, &w, to);
}

static void send_items(struct node *n, const struct member *to, const struct gossip_item *const *item,
                       size_t count, bool record)
{
    struct pack_writer w;
    net_begin(n, &w, MSG_PUSH, 2);
    pack_put_array(&w, count);
    for (size_t i = 0; i < count; i++)
        pack_put_raw(&w, item[i]->wire, item[i]->wire_bytes);
    if (record && n->committed)
        pack_put_bin(&w, n->cluster_blob, n->cluster_bytes);
    else
        pack_put_nil(&w);
    net_post(n, &w, to);
}

/* News goes to those with whom a connection is kept, at once: in a small group to everybody, in a large one
 * they pass it on. */
static bool is_told(const struct member *m)
{
    return m->kept && net_reachable(m);
}

void net_push(struct node *n, const struct gossip_item *item, bool record)
{
    for (EACH_MEMBER(m, n))
        if (is_told(m))
            send_items(n, m, &item, item ? 1 : 0, record);
}

const struct gossip_item *net_state(struct node *n, enum statement_kind kind, const struct peer_id *subject,
                                    const uint8_t *payload, size_t bytes)
{
    cleanup_free uint8_t *wire = NULL;
    size_t wire_bytes = 0;
    struct statement s;
    struct gossip *g = kind >= STATEMENT_FURTHER ? &n->further.gossip : &n->gossip;
    uint64_t version = n->boot << 32 | ++n->statement_count;
    if (!g->further) {
        n->formation_stale = true;
        net_stir(n);
    }
    if (bytes == 0 || statement_encode(n->me, n->group_id, kind, subject, version, payload, bytes, &wire,
                                       &wire_bytes, NULL) != 0) {
        n->no_memory = true;
        return NULL;
    }
    int rc = statement_decode(wire, wire_bytes, n->group_id, false, &s, NULL);
    if (rc == 0)
        rc = gossip_put(g, &s);
    n->no_memory |= rc == KPEER_ENOMEM;
    return rc == 1 ? gossip_find(g, &n->me->id, kind, subject) : NULL;
}

/* In a large group a vote for another one goes to that one alone, and the others pull it in time: else all
 * are busy with signatures while the candidate waits. */
static bool is_vote(const struct node *n, const struct peer_id *owner, enum statement_kind kind)
{
    const struct member *m = node_member(n, owner);
    const struct ballot *b = m->self ? &n->formation.mine : m->ballot;
    return kind == STATEMENT_BALLOT && n->alive_count > SMALL_GROUP && b->bound && b->floor < b->set.number &&
           !peer_id_is_zero(&b->vote) && !peer_id_equal(&b->vote, owner);
}

/* `waiting`, who may be NULL, is told directly: by way of others it takes several pauses. */
void net_publish(struct node *n, enum statement_kind kind, const struct peer_id *subject,
                 const struct peer_id *waiting, const uint8_t *payload, size_t bytes)
{
    const struct gossip_item *item = net_state(n, kind, subject, payload, bytes);
    if (!item)
        return;
    const struct member *m = waiting ? node_member(n, waiting) : NULL;
    bool direct = m && net_reachable(m), alone = direct && is_vote(n, &n->me->id, kind);
    if (alone || (direct && !is_told(m)))
        send_items(n, m, &item, 1, false);
    if (!alone)
        net_push(n, item, false);
}

void net_publish_ballot(struct node *n)
{
    uint8_t payload[STATEMENT_PAYLOAD_MAX];
    const struct ballot *b = &n->formation.mine;
    net_publish(n, STATEMENT_BALLOT, NULL, &b->vote, payload, ballot_encode(b, payload));
}

void net_ask_lease(struct node *n)
{
    const struct electorate *set = &n->formation.mine.set;
    uint8_t set_id[SET_ID_BYTES];
    electorate_id(set, set_id);
    for (size_t i = 0; i < set->count; i++) {
        const struct member *m = node_member(n, &set->member[i]);
        if (m && net_reachable(m))
            net_send(n, m, MSG_LEASE_ASK, SEND_BIN(set_id, sizeof set_id), SEND_UINT(n->formation.mine.term),
                     SEND_UINT(n->formation.round));
    }
}

void net_probe(struct node *n, enum message type, const struct member *to, const struct peer_id *target,
               const struct peer_id *origin)
{
    net_send(n, to, type, SEND_BIN(target->b, PEER_ID_BYTES), SEND_BIN(origin->b, PEER_ID_BYTES));
}

/* ---- what another lacks ---- */

struct batch {
    struct node *n;
    const struct member *to;
    const struct gossip_item *item[NET_ITEMS_MAX];
    size_t count;
    size_t bytes;
};

static void flush_batch(struct batch *b, bool record)
{
    if (b->count == 0 && !record)
        return;
    send_items(b->n, b->to, b->item, b->count, record);
    b->count = b->bytes = 0;
}

static void add_to_batch(void *ctx, const struct gossip_item *item)
{
    struct batch *b = ctx;
    if (b->count == COUNT_OF(b->item) || b->bytes + item->wire_bytes > PUSH_BYTES)
        flush_batch(b, false);
    b->item[b->count++] = item;
    b->bytes += item->wire_bytes;
}

static void add_own(struct batch *b, enum statement_kind kind)
{
    const struct gossip_item *item = gossip_find(&b->n->gossip, &b->n->me->id, kind, NULL);
    if (item)
        add_to_batch(b, item);
}

/* Our ballot as well while we are free, so that whoever sees us can count on us. Once it names a set, it goes
 * with the ballots of that set's others, to whoever asks: alone it does not say whether they decide already.
 */
void net_introduce(struct node *n, const struct member *to)
{
    struct batch b = {.n = n, .to = to};
    if (!is_told(to))
        return;
    add_own(&b, STATEMENT_PROFILE);
    if (!n->committed && !n->formation.mine.bound)
        add_own(&b, STATEMENT_BALLOT);
    flush_batch(&b, false);
}

void net_pass_on(struct node *n, const struct statement *s)
{
    uint64_t next_ms = n->passed_ms + node_pause_ms(n, NEWS_MS);
    if (n->news_ms == 0)
        n->news_ms = next_ms > n->now_ms ? next_ms : n->now_ms;
    if (n->news_count < NEWS_MAX)
        n->news[n->news_count++] = (struct gossip_key){s->owner, s->kind, s->subject};
}

void net_push_kind(struct node *n, enum statement_kind kind)
{
    for (size_t i = 0; i < n->member_count; i++) {
        struct batch b = {.n = n, .to = n->member[i]};
        for (size_t k = 0; is_told(b.to) && k < n->gossip.count; k++)
            if (n->gossip.item[k].kind == kind && peer_id_equal(&n->gossip.item[k].owner, &n->me->id))
                add_to_batch(&b, &n->gossip.item[k]);
        flush_batch(&b, false);
    }
}

void net_news_tick(struct node *n)
{
    const struct gossip_item *item[NEWS_MAX];
    size_t count = 0;
    if (n->news_ms == 0 || n->now_ms < n->news_ms)
        return;
    for (size_t i = 0; i < n->news_count; i++) {
        const struct gossip_key *k = &n->news[i];
        item[count] = gossip_find(&n->gossip, &k->owner, k->kind, &k->subject);
        count += item[count] && !is_vote(n, &k->owner, k->kind);
    }
    size_t from = node_random(n) % n->member_count, told = 0;
    for (size_t i = 0; i < n->member_count && told < NEWS_SOME; i++) {
        struct batch b = {.n = n, .to = n->member[(from + i) % n->member_count]};
        if (!is_told(b.to))
            continue;
        for (size_t k = 0; k < count; k++)
            add_to_batch(&b, item[k]);
        flush_batch(&b, false);
        told++;
    }
    n->news_count = 0;
    n->news_ms = 0;
    n->passed_ms = n->now_ms;
}

void net_pull(struct node *n, struct member *m)
{
    struct pack_writer w;
    m->pulled_ms = n->now_ms;
    net_begin(n, &w, MSG_PULL, 2);
    pack_put_bool(&w, n->committed);
    gossip_summary_pack(&n->gossip, &w);
    net_post(n, &w, m);
}

/* Whoever has none gets our record; whoever is in another cluster does now and then, so that both sides know.
 */
static bool record_is_due(const struct node *n, struct member *to, bool has_record)
{
    if (!n->committed || !has_record)
        return n->committed;
    if (!to->has_profile || !to->profile.cluster_id[0] ||
        strcmp(to->profile.cluster_id, n->record.cluster_id) == 0 ||
        (to->record_given_ms && n->now_ms < to->record_given_ms + RECORD_AGAIN_MS))
        return false;
    to->record_given_ms = n->now_ms;
    return true;
}

bool net_give(struct node *n, struct member *to, struct pack_reader *summary, bool has_record)
{
    struct batch b = {.n = n, .to = to};
    bool ahead = false;
    gossip_compare(&n->gossip, summary, add_to_batch, &b, &ahead);
    if (!pack_bad(summary))
        flush_batch(&b, record_is_due(n, to, has_record));
    return ahead;
}
