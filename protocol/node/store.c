#include <stdlib.h>
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/node/state.h"

#define PROMISES_VERSION 2
#define PROMISES_FIELDS  8
#define SNAPSHOT_MAX     (4 * 1024 * 1024)
#define SNAPSHOT_MS      5000 /* a changed member list is stored this much later */

void node_persist(struct node *n, enum store_key key, struct pack_writer *w)
{
    uint8_t *bytes = NULL;
    size_t bytes_n = 0;
    if (pack_writer_take(w, &bytes, &bytes_n, NULL) != 0) {
        n->no_memory = true;
        return;
    }
    if (!out_own(n, bytes, bytes_n))
        return;
    struct action *a = out_action(n, ACT_PERSIST);
    a->store = key;
    a->bytes = bytes;
    a->n = bytes_n;
}

void node_open_stored(struct pack_reader *r, const struct stored *s, uint32_t fields, uint32_t version)
{
    (void)pack_open(r, s->bytes, s->n, 4, NULL);
    uint32_t found = pack_array(r, 1, 16); /* another version may have other fields */
    if (pack_uint(r, UINT32_MAX) != version)
        pack_fail(r, KPEER_EVERSION, "version");
    if (found != fields)
        pack_fail(r, KPEER_EINVAL, "fields");
}

/* How a leave is stored: 0: there is none; 1, 2 (by force): it has begun to take things away; 3: the master
 * was asked to delete our Node, and may have. */
#define WORK_LEAVE_STORED_MAX 3

static uint64_t work_leave_stored(const struct node *n)
{
    bool begun = n->work.leaving == LEAVE_RESET || n->work.leaving == LEAVE_UNDO;
    if (n->work.leaving == LEAVE_REMOVAL)
        return WORK_LEAVE_STORED_MAX;
    return begun ? 1 + (uint64_t)n->work.leave_force : 0;
}

static void work_leave_load(struct node *n, uint64_t stored)
{
    n->work.leaving = stored == WORK_LEAVE_STORED_MAX ? LEAVE_REMOVAL : stored ? LEAVE_RESET : LEAVE_NONE;
    n->work.leave_force = stored == 2;
}

void node_persist_promises(struct node *n)
{
    struct pack_writer w;
    pack_writer_init(&w, STATEMENT_WIRE_MAX + 4096);
    pack_put_array(&w, PROMISES_FIELDS);
    pack_put_uint(&w, PROMISES_VERSION);
    pack_put_uint(&w, n->boot);
    pack_put_bool(&w, n->formation.constituted);
    schema_put(&w, &ballot_schema, &n->formation.mine);
    pack_put_str(&w, n->work.founding);
    pack_put_bool(&w, n->work.proposed);
    pack_put_str(&w, n->work.joined);
    pack_put_uint(&w, work_leave_stored(n));
    node_persist(n, STORE_PROMISES, &w);
}

void net_outbid(struct node *n, uint64_t boot)
{
    if (boot < n->boot || boot >= UINT32_MAX)
        return;
    n->boot = boot + 1;
    n->self->boot = n->boot;
    n->profile_told_bytes = 0; /* told anew, under the new number */
    node_persist_promises(n);
    net_publish_ballot(n);
    net_answer(n);
}

int node_load_promises(struct node *n, const struct stored *s, struct err *err)
{
    struct pack_reader r;
    if (!s->bytes)
        return 0;
    node_open_stored(&r, s, PROMISES_FIELDS, PROMISES_VERSION);
    n->boot = pack_uint(&r, UINT32_MAX);
    n->formation.constituted = pack_bool(&r);
    schema_read(&r, &ballot_schema, &n->formation.mine);
    pack_str(&r, n->work.founding, sizeof n->work.founding);
    n->work.proposed = pack_bool(&r);
    pack_str(&r, n->work.joined, sizeof n->work.joined);
    n->way.unsure = n->work.joined[0];
    work_leave_load(n, pack_uint(&r, WORK_LEAVE_STORED_MAX));
    if (FAULT(PROMISES_FORGOTTEN))
        memset(&n->formation.mine, 0, sizeof n->formation.mine);
    return pack_close(&r, err) ? err_wrap(err, "stored promises") : 0;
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
