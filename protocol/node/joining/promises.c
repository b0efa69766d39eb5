/* Stores and loads this host's ballot, and the cluster that it has created or joined. */
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/node/joining/joining_state.h"

#define PROMISES_VERSION 2
#define PROMISES_FIELDS  8

/* How a leave is stored: 0: there is none; 1, 2 (by force): it has begun to take things away; 3: the master
 * was asked to delete our Node, and may have. */
#define WORK_LEAVE_STORED_MAX 3

static uint64_t work_leave_stored(const struct node *n)
{
    bool begun = n->work->leaving == LEAVE_RESET || n->work->leaving == LEAVE_UNDO;
    if (n->work->leaving == LEAVE_REMOVAL)
        return WORK_LEAVE_STORED_MAX;
    return begun ? 1 + (uint64_t)n->work->leave_force : 0;
}

static void work_leave_load(struct node *n, uint64_t stored)
{
    n->work->leaving = stored == WORK_LEAVE_STORED_MAX ? LEAVE_REMOVAL : stored ? LEAVE_RESET : LEAVE_NONE;
    n->work->leave_force = stored == 2;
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
    pack_put_str(&w, n->work->founding);
    pack_put_bool(&w, n->work->proposed);
    pack_put_str(&w, n->work->joined);
    pack_put_uint(&w, work_leave_stored(n));
    node_persist(n, STORE_PROMISES, &w);
}

void net_outbid(struct node *n, uint64_t boot)
{
    if (boot < n->boot || boot >= UINT32_MAX)
        return;
    n->boot = boot + 1;
    n->self->boot = n->boot;
    n->work->profile_told_bytes = 0; /* told anew, under the new number */
    node_persist_promises(n);
    net_publish_ballot(n);
    net_answer(n);
}

int node_load_promises(struct node *n, const struct stored *s, struct err *err)
{
    struct pack_reader r;
    if (!node_open_stored(&r, s, PROMISES_FIELDS, PROMISES_VERSION))
        return 0;
    n->boot = pack_uint(&r, UINT32_MAX);
    n->formation.constituted = pack_bool(&r);
    schema_read(&r, &ballot_schema, &n->formation.mine);
    pack_str(&r, n->work->founding, sizeof n->work->founding);
    n->work->proposed = pack_bool(&r);
    pack_str(&r, n->work->joined, sizeof n->work->joined);
    work_leave_load(n, pack_uint(&r, WORK_LEAVE_STORED_MAX));
    if (FAULT(PROMISES_FORGOTTEN))
        memset(&n->formation.mine, 0, sizeof n->formation.mine);
    return pack_close(&r, err) ? err_wrap(err, "stored promises") : 0;
}
