/*
 * Further statements: what members tell each other that agents of 0.1.0 cannot read.
 *
 * Those refuse a push or a summary with a kind of statement that they do not know, so further statements have
 * a message and a digest of their own. Who does not know that message drops it; it is sent three within a
 * minute, and then one in ten minutes. Whoever has sent one knows it, and is told what is new at once; what
 * got lost is found by comparing digests, often while something changes and seldom at rest. Where nobody has
 * such a statement nothing is said.
 *
 * So that the next version can say more again: a statement of a kind that is not known here is kept and
 * passed on, and what follows the known fields of a payload, or of the message, is passed over.
 */

#include "protocol/base/mem.h"
#include "protocol/node/state.h"

#define TRY_AGAIN_MS ((uint64_t)10 * 60 * 1000)
#define OWNER_MAX    32 /* statements of one member that are kept */
#define AGAIN_MS     500
#define SOON_BEATS   10    /* after a change digests are compared at each beat for so long … */
#define AT_REST_MS   60000 /* … and then so seldom */
#define PASS_ON      4     /* in a large group news goes on to so many */
#define PUSH_BYTES   (64 * 1024)
#define FIELDS       5
#define FIELDS_MAX   32

static bool has_any(const struct node *n)
{
    return n->further.gossip.count > 0 || n->masters.list.number > 0;
}

/* With one start of a member that has not shown that it knows the message. Whatever is said over a connection
 * whose other end is gone is lost for some 15 s. */
static const uint32_t pause_ms[] = {0, 5000, 30000}; /* before each of the first ones */

static bool may_tell(const struct node *n, const struct member *m)
{
    uint64_t pause = m->further_tries < COUNT_OF(pause_ms) ? pause_ms[m->further_tries] : TRY_AGAIN_MS;
    return (m->further || n->now_ms >= m->further_ms + pause) && m->kept && net_reachable(m) && !m->evicted;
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

static void send_statements(struct node *n, struct member *to, const struct gossip_item *const *item,
                            size_t count, bool summary)
{
    struct pack_writer w;
    net_begin(n, &w, MSG_FURTHER, 1);
    pack_put_array(&w, FIELDS);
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
    to->further_ms = n->now_ms;
    if (!to->further && to->further_tries < COUNT_OF(pause_ms))
        to->further_tries++;
}

static void note_change(struct node *n)
{
    struct further *f = &n->further;
    f->moved_ms = n->now_ms;
    if (f->compare_ms > n->now_ms + n->cfg.beat_ms)
        f->compare_ms = n->now_ms + n->cfg.beat_ms;
}

/* ---- our own ---- */

static void push_statement(struct node *n, const struct gossip_item *item, const struct member *except,
                           size_t most)
{
    size_t from = node_random(n) % n->member_count, told = 0;
    for (size_t i = 0; i < n->member_count && told < most; i++) {
        struct member *m = n->member[(from + i) % n->member_count];
        if (m == except || !may_tell(n, m))
            continue;
        send_statements(n, m, &item, 1, false);
        told++;
    }
}

void further_state(struct node *n, enum statement_kind kind, const struct peer_id *subject,
                   const uint8_t *payload, size_t bytes)
{
    const struct gossip_item *item = net_state(n, kind, subject, payload, bytes);
    if (!item)
        return;
    note_change(n);
    push_statement(n, item, NULL, MEMBERS_MAX);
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
    note_change(n);
    PARTS_CALL(n, statement, n, &s);
    if (n->alive_count > SMALL_GROUP)
        push_statement(n, gossip_find(&n->further.gossip, &s.owner, s.kind, &s.subject), from, PASS_ON);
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
        send_statements(n, m, l.item, l.count, ask);
}

void further_message(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    (void)type; /* there is one */
    struct pack_reader summary;
    size_t bytes = 0;
    uint32_t fields = pack_array(r, FIELDS, FIELDS_MAX);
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
    for (uint32_t i = FIELDS; i < fields; i++)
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

/* ---- comparing ---- */

void further_push(struct node *n)
{
    note_change(n);
    for (size_t i = 0; i < n->member_count; i++)
        if (may_tell(n, n->member[i]))
            send_statements(n, n->member[i], NULL, 0, false);
}

void further_introduce(struct node *n, struct member *m)
{
    if (has_any(n) && may_tell(n, m))
        send_statements(n, m, NULL, 0, false);
}

static bool is_able(const struct node *n)
{
    return has_any(n) && !n->stopped && !n->keys.evicted &&
           (n->work.leaving == LEAVE_NONE || n->work.leaving == LEAVE_REMOVAL);
}

/* Anybody; but who has not answered yet may know of nothing at all. */
static struct member *next_to_tell(struct node *n)
{
    size_t from = node_random(n) % n->member_count;
    struct member *found = NULL;
    for (size_t i = 0; i < n->member_count; i++) {
        struct member *m = n->member[(from + i) % n->member_count];
        if (may_tell(n, m) && (!found || (found->further && !m->further)))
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
        send_statements(n, m, NULL, 0, false);
}

static uint64_t further_wake(struct node *n)
{
    return is_able(n) ? n->further.compare_ms : UINT64_MAX;
}

const struct part part_further = {.tick = further_tick, .wake = further_wake};
