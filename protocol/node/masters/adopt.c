/* Adopts the cluster's committed record. */
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/mem.h"
#include "protocol/node/masters/masters_state.h"

/* Stored before anybody is told, and before anything is done with it. */
static void tell_commit(struct node *n, const struct committed *c)
{
    const struct ballot *mine = &n->formation.mine;
    node_store(n, STORE_CLUSTER, n->cluster_blob, n->cluster_bytes);
    if (FAULT(RECORD_NOT_STORED))
        n->action_count--;
    /* The rest of our set elected and decided before we heard of either: at most we stood in vain. */
    bool unaware =
        peer_id_is_zero(&mine->vote) || (peer_id_equal(&mine->vote, &n->me->id) && !n->formation.leading);
    if (unaware && !node_is_acting(n) && electorate_equal(&mine->set, &c->set))
        out_event(n, EVENT_ELECTED, &n->acting.id)->term = c->term;
    struct action *a = out_event(n, EVENT_RECORD_COMMITTED, &n->acting.id);
    a->term = c->term;
    out_text(a, "cluster %s at %s, created by %s", n->record.cluster_id, n->record.endpoint, n->acting.name);
    if (node_is_acting(n))
        node_persist_members(n); /* a new key is for each of them, also if the power fails now */
}

/* Our own set may have decided what we accepted: another set's record is then a second cluster, not an
 * answer. */
static bool second_cluster(const struct node *n, const struct committed *c)
{
    const struct ballot *mine = &n->formation.mine;
    return n->committed || (mine->accepted && !record_equal(&mine->record, &c->record) &&
                            !electorate_equal(&mine->set, &c->set));
}

/* Nothing is decided under our own set by us any more, so those who still count on us there must know. */
static void leave_other_set(struct node *n, const struct committed *c)
{
    if (!n->started || electorate_equal(&n->formation.mine.set, &c->set) || !formation_leave(&n->formation))
        return;
    node_persist_promises(n);
    net_publish_ballot(n);
}

static int keep_record(struct node *n, const struct committed *c, const uint8_t *blob, size_t bytes)
{
    uint8_t hash[32];
    leave_other_set(n, c);
    n->cluster_blob = node_copy(n, blob, bytes);
    if (!n->cluster_blob)
        return KPEER_ENOMEM;
    n->cluster_bytes = bytes;
    n->record = n->decided = c->record;
    n->acting.id = c->record.founder;
    memcpy(n->acting.name, c->record.founder_name, sizeof n->acting.name);
    record_hash(&n->record, hash);
    memcpy(&n->record_digest, hash, sizeof n->record_digest);
    n->committed = true;
    masters_begin(n);
    succeed_apply(n);
    /* What kept the group from founding, and what failed when this host tried to, are over with it. */
    work_founding_over(n);
    if (n->started)
        tell_commit(n, c);
    return 1;
}

int node_adopt(struct node *n, const uint8_t *blob, size_t bytes)
{
    cleanup_free struct committed *c = node_alloc(n, sizeof *c);
    if (!c)
        return KPEER_ENOMEM;
    int rc = committed_read(blob, bytes, c, NULL);
    if (rc == 0 && memcmp(c->group_id, n->group_id, sizeof n->group_id) != 0)
        rc = KPEER_EREFUSED;
    /* The same record with other signatures changes nothing, so they need no look. */
    bool known = rc == 0 && n->committed && record_equal(&n->decided, &c->record);
    if (rc == 0 && !known && !FAULT(RECORD_UNVERIFIED))
        rc = committed_verify(c, NULL);
    if (rc == 0 && !known)
        rc = second_cluster(n, c) ? KPEER_ESTATE : keep_record(n, c, blob, bytes);
    return rc;
}
