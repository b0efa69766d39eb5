#include "protocol/formation/gossip.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/fault.h"

void gossip_fini(struct gossip *g)
{
    for (size_t i = 0; i < g->count; i++)
        free(g->item[i].wire);
    free(g->item);
    memset(g, 0, sizeof *g);
}

static int compare_items(const void *left, const void *right)
{
    const struct gossip_item *a = left, *b = right;
    int c = peer_id_compare(&a->owner, &b->owner);
    if (c == 0)
        c = (int)a->kind - (int)b->kind;
    return c ? c : peer_id_compare(&a->subject, &b->subject);
}

const struct gossip_item *gossip_find(const struct gossip *g, const struct peer_id *owner,
                                      enum statement_kind kind, const struct peer_id *subject)
{
    struct gossip_item key = {
        .owner = *owner, .kind = kind, .subject = subject ? *subject : (struct peer_id){{0}}};
    size_t i;
    return mem_search(&key, g->item, g->count, sizeof key, compare_items, &i) ? &g->item[i] : NULL;
}

bool gossip_knows(const struct gossip *g, const struct statement *s)
{
    const struct gossip_item *it = gossip_find(g, &s->owner, s->kind, &s->subject);
    return it && (FAULT(OLDER_STATEMENT_TAKEN) ? it->version == s->version : it->version >= s->version);
}

static uint64_t hash_of(const struct statement *s)
{
    uint8_t h[16];
    uint8_t tail[9] = {(uint8_t)s->kind};
    uint64_t v = 0;
    crypto_generichash_state st;
    mem_put_be(tail + 1, 8, s->version);
    crypto_generichash_init(&st, NULL, 0, sizeof h);
    crypto_generichash_update(&st, s->owner.b, sizeof s->owner.b);
    crypto_generichash_update(&st, s->subject.b, sizeof s->subject.b);
    crypto_generichash_update(&st, tail, sizeof tail);
    crypto_generichash_final(&st, h, sizeof h);
    memcpy(&v, h, sizeof v);
    return v;
}

int gossip_put(struct gossip *g, const struct statement *s)
{
    struct gossip_item item = {
        .owner = s->owner, .kind = s->kind, .subject = s->subject, .version = s->version};
    size_t i;
    if (gossip_knows(g, s))
        return 0;
    bool there = mem_search(&item, g->item, g->count, sizeof item, compare_items, &i);
    if (!there && g->count == GOSSIP_ITEMS_MAX)
        return KPEER_ELIMIT;
    struct gossip_item *items = there ? g->item : mem_grow(g->item, g->count, &g->room, sizeof item);
    if (!items)
        return KPEER_ENOMEM;
    g->item = items;
    item.wire = malloc(s->wire_bytes);
    if (!item.wire)
        return KPEER_ENOMEM;
    memcpy(item.wire, s->wire, s->wire_bytes);
    item.wire_bytes = s->wire_bytes;
    item.payload = item.wire + (s->payload - s->wire);
    item.payload_bytes = s->payload_bytes;
    item.hash = hash_of(s);
    if (there) {
        g->digest ^= g->item[i].hash;
        free(g->item[i].wire);
    } else {
        memmove(&g->item[i + 1], &g->item[i], (g->count - i) * sizeof *g->item);
        g->count++;
    }
    g->item[i] = item;
    g->digest ^= item.hash;
    return 1;
}

static const struct schema_field summary_fields[] = {
    SCHEMA_FIELD(gossip_item, owner.b),
    SCHEMA_FIELD(gossip_item, kind, .max = STATEMENT_KIND_MAX),
    SCHEMA_FIELD(gossip_item, subject.b),
    SCHEMA_FIELD(gossip_item, version),
};
static const struct schema summary_schema = SCHEMA(gossip_item, summary_fields);

void gossip_summary_pack(const struct gossip *g, struct pack_writer *w)
{
    pack_put_array(w, g->count);
    for (size_t i = 0; i < g->count; i++)
        schema_put(w, &summary_schema, &g->item[i]);
}

/* Both sides are in the same order, so one pass over both finds every difference; a summary out of order is a
 * fault. */
void gossip_compare(const struct gossip *g, struct pack_reader *r,
                    void (*lacks)(void *ctx, const struct gossip_item *item), void *ctx, bool *ahead)
{
    struct gossip_item k = {0}, last = {0};
    size_t mine = 0;
    uint32_t n = pack_array(r, 0, GOSSIP_ITEMS_MAX);
    *ahead = false;
    for (uint32_t i = 0; i < n && !pack_bad(r); i++) {
        schema_read(r, &summary_schema, &k);
        if (!g->further && k.kind > STATEMENT_KEY)
            pack_fail(r, KPEER_EINVAL, "unknown kind of statement");
        if (i > 0 && compare_items(&last, &k) >= 0)
            pack_fail(r, KPEER_EINVAL, "summary out of order");
        if (pack_bad(r))
            return;
        while (mine < g->count && compare_items(&g->item[mine], &k) < 0)
            lacks(ctx, &g->item[mine++]);
        if (mine < g->count && compare_items(&g->item[mine], &k) == 0) {
            if (g->item[mine].version > k.version)
                lacks(ctx, &g->item[mine]);
            else if (g->item[mine].version < k.version)
                *ahead = true;
            mine++;
        } else {
            *ahead = true;
        }
        last = k;
    }
    while (!pack_bad(r) && mine < g->count)
        lacks(ctx, &g->item[mine++]);
}
