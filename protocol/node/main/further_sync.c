/* Receives the further statements of other members, and compares digests with them. See further.c. */

#include "protocol/node/main/main_state.h"

#define OWNER_MAX  32 /* statements of one member that are kept */
#define AGAIN_MS   500
#define SOON_BEATS 10    /* after a change digests are compared at each beat for so long … */
#define AT_REST_MS 60000 /* … and then so seldom */
#define PASS_ON    4     /* in a large group news goes on to so many */
#define FIELDS_MAX 32

/* A master grants something to each member; nobody else may fill the others' memory like that. */
static bool is_full(const struct node *n, const struct statement *s)
{
    size_t count = 0;
    if (s->kind == STATEMENT_MASTER_GRANT)
        return !masters_ever_had(n, &s->owner);
    if (gossip_find(&n->further.gossip, &s->owner, s->kind, &s->subject))
        return false; /* it takes the place of an older one */
    for (size_t i = 0; i < n->further.gossip.count; i++)
        count += peer_id_equal(&n->further.gossip.item[i].owner, &s->owner);
    return count >= OWNER_MAX;
}

/* What an earlier start of ours said is kept as the others keep it; what we never said, a copy of this host
 * did, as with other statements. */
static int judge_statement(struct node *n, const struct statement *s)
{
    const struct member *owner = node_member(n, &s->owner);
    if (s->kind < STATEMENT_FURTHER)
        return KPEER_EINVAL;
    if (!owner || owner->evicted || is_full(n, s))
        return KPEER_ELIMIT;
    int rc = statement_verify(s, n->group_id, NULL);
    if (rc == 0 && owner->self && s->version >= n->boot << 32) {
        net_outbid(n, s->version >> 32);
        return KPEER_ESTATE;
    }
    return rc;
}

static void take_statement(struct node *n, const struct member *from, const uint8_t *wire, size_t bytes)
{
    struct statement s;
    int rc = statement_decode(wire, bytes, n->group_id, false, &s, NULL);
    bool needs_record = rc == 0 && !n->committed && s.kind <= STATEMENT_HEALTH;
    if (needs_record || (rc == 0 && gossip_knows(&n->further.gossip, &s)))
        return;
    if (rc == 0)
        rc = judge_statement(n, &s);
    if (rc == 0)
        rc = gossip_put(&n->further.gossip, &s);
    if (rc < 0) {
        net_drop_statement(n, rc);
        return;
    }
    further_note_change(n);
    PARTS_CALL(n, statement, n, &s);
    if (n->alive_count > SMALL_GROUP)
        further_spread(n, gossip_find(&n->further.gossip, &s.owner, s.kind, &s.subject), from, PASS_ON);
}

struct lacking {
    const struct gossip_item *item[NET_ITEMS_MAX];
    size_t count;
    size_t bytes;
};

/* What does not fit is asked for again. */
static void add_lacking(void *ctx, const struct gossip_item *item)
{
    struct lacking *l = ctx;
    if (l->count == COUNT_OF(l->item) || l->bytes + item->wire_bytes > PUSH_BYTES)
        return;
    l->item[l->count++] = item;
    l->bytes += item->wire_bytes;
}

/* Its own summary says what the other lacks; that we lack something, it or the digest does. */
static void answer_summary(struct node *n, struct member *m, uint64_t digest, struct pack_reader *summary)
{
    struct lacking l = {.count = 0};
    bool ahead = false;
    if (summary)
        gossip_compare(&n->further.gossip, summary, add_lacking, &l, &ahead);
    else
        ahead = digest != n->further.gossip.digest;
    ahead |= m->masters_row > masters_row(n);
    if (summary && pack_bad(summary))
        return;
    bool ask = ahead && n->now_ms >= m->compared_ms + AGAIN_MS;
    if (ask)
        m->compared_ms = n->now_ms;
    if (ask || l.count || m->masters_row < masters_row(n))
        further_send(n, m, l.item, l.count, ask);
}

void further_message(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    (void)type; /* there is one */
    struct pack_reader summary;
    size_t bytes = 0;
    uint32_t fields = pack_array(r, FURTHER_FIELDS, FIELDS_MAX);
    uint64_t digest = pack_uint(r, UINT64_MAX);
    struct pack_reader items = *r; /* nothing is taken before all of it was read once without a fault */
    uint32_t count = pack_array(r, 0, NET_ITEMS_MAX);
    for (uint32_t i = 0; i < count; i++)
        pack_raw(r, &bytes);
    summary = *r;
    bool asks = !pack_nil(r);
    if (asks)
        pack_raw(r, &bytes);
    uint64_t row = pack_uint(r, UINT64_MAX);
    size_t proof_bytes = 0;
    const uint8_t *proof = pack_nil(r) ? NULL : pack_bin(r, 1, MASTERS_PROOF_MAX, &proof_bytes);
    for (uint32_t i = FURTHER_FIELDS; i < fields; i++)
        pack_raw(r, &bytes);
    if (pack_bad(r))
        return;
    m->further = true;
    m->masters_row = row;
    n->further.early |= !n->committed;
    if (proof && n->committed && row > masters_row(n))
        masters_told(n, proof, proof_bytes);
    pack_array(&items, 0, count);
    for (uint32_t i = 0; i < count; i++) {
        const uint8_t *wire = pack_raw(&items, &bytes);
        take_statement(n, m, wire, bytes);
    }
    answer_summary(n, m, digest, asks ? &summary : NULL);
    if (asks && pack_bad(&summary))
        n->dropped[DROP_MALFORMED]++;
}

static bool is_able(const struct node *n)
{
    return further_exist(n) && !n->stopped && !n->evicted &&
           (work_leaving(n) == LEAVE_NONE || work_leaving(n) == LEAVE_REMOVAL);
}

/* Anybody; but who has not answered yet may know of nothing at all. */
static struct member *next_to_tell(struct node *n)
{
    size_t from = node_random(n) % n->member_count;
    struct member *found = NULL;
    for (size_t i = 0; i < n->member_count; i++) {
        struct member *m = n->member[(from + i) % n->member_count];
        if (further_may_send(m) && (!found || (found->further && !m->further)))
            found = m;
    }
    return found;
}

static void further_tick(struct node *n)
{
    struct further *f = &n->further;
    if (f->early && n->committed) {
        f->early = false;
        further_push(n);
    }
    if (!is_able(n) || n->now_ms < f->compare_ms)
        return;
    bool moves = n->now_ms < f->moved_ms + SOON_BEATS * n->cfg.beat_ms;
    f->compare_ms = n->now_ms + (moves ? n->cfg.beat_ms : AT_REST_MS);
    struct member *m = next_to_tell(n);
    if (m)
        further_send(n, m, NULL, 0, false);
}

static uint64_t further_wake(struct node *n)
{
    return is_able(n) ? n->further.compare_ms : UINT64_MAX;
}

const struct part part_further = {.tick = further_tick, .wake = further_wake};
