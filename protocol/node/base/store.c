
#include "protocol/node/base/state.h"

#define SNAPSHOT_MAX (4 * 1024 * 1024)
#define SNAPSHOT_MS  5000 /* a changed member list is stored this much later */

void node_store(struct node *n, enum store_key key, const uint8_t *bytes, size_t size)
{
    struct action *a = out_action(n, ACT_PERSIST);
    a->store = key;
    a->bytes = bytes;
    a->n = size;
}

void node_persist(struct node *n, enum store_key key, struct pack_writer *w)
{
    uint8_t *bytes = NULL;
    size_t bytes_n = 0;
    if (pack_writer_take(w, &bytes, &bytes_n, NULL) != 0)
        n->no_memory = true;
    else if (out_own(n, bytes, bytes_n))
        node_store(n, key, bytes, bytes_n);
}

bool node_open_stored(struct pack_reader *r, const struct stored *s, uint32_t fields, uint32_t version)
{
    if (!s->bytes)
        return false;
    (void)pack_open(r, s->bytes, s->n, 4, NULL);
    uint32_t found = pack_array(r, 1, 16); /* another version may have other fields */
    if (pack_uint(r, UINT32_MAX) != version)
        pack_fail(r, KPEER_EVERSION, "version");
    if (found != fields)
        pack_fail(r, KPEER_EINVAL, "fields");
    return true;
}

void node_put_statements(const struct node *n, struct pack_writer *w, enum statement_kind kind)
{
    size_t count = 0;
    for (size_t i = 0; i < n->gossip.count; i++)
        count += n->gossip.item[i].kind == kind;
    pack_put_array(w, count);
    for (size_t i = 0; i < n->gossip.count; i++)
        if (n->gossip.item[i].kind == kind)
            pack_put_raw(w, n->gossip.item[i].wire, n->gossip.item[i].wire_bytes);
}

void node_persist_members(struct node *n)
{
    struct pack_writer w;
    pack_writer_init(&w, SNAPSHOT_MAX);
    pack_put_array(&w, 2);
    pack_put_uint(&w, MEMBERS_VERSION);
    node_put_statements(n, &w, STATEMENT_PROFILE);
    node_persist(n, STORE_MEMBERS, &w);
    n->members_dirty_ms = 0;
}

static void store_tick(struct node *n)
{
    if (n->members_dirty_ms && n->now_ms >= n->members_dirty_ms + SNAPSHOT_MS)
        node_persist_members(n);
}

static uint64_t store_wake(struct node *n)
{
    return n->members_dirty_ms ? n->members_dirty_ms + SNAPSHOT_MS : UINT64_MAX;
}

const struct part part_store = {.tick = store_tick, .wake = store_wake, .evicted = true};
