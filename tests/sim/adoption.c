/*
 * Hosts that are Nodes of one cluster before kpeer starts, and two invariants:
 *
 *   18  an adopted host is not reset and its Node is not removed, unless the user asks for that
 *   19  the adopted hosts become members of one cluster, which has their CA
 *
 * The executor's own guards are not modeled, so the core has to keep both without them.
 */
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/base/state.h"
#include "protocol/node/health/health.h"
#include "protocol/node/joining/joining_state.h"
#include "tests/sim/data.h"
#include "tests/sim/promises.h"

#define CLUSTER "adopted"
#define CA_HASH "sha256:adadadadadadadadadadadadadadadadadadadadadadadadadadadadadadadad"

enum { NODE_KEPT = 18, ONE_CLUSTER = 19 };
enum { MOVED_ONE_IN = 6, EVICTION_MS = 4000 };

/* ---- the hosts ---- */

static void store_plan(struct host *h)
{
    struct node_adoption *plan = &h->adopted.plan;

    *plan = (struct node_adoption){.ca_hash = CA_HASH, .is_master = h->kube.serves, .version = "v1.20.2"};
    memcpy(plan->address, h->address, sizeof plan->address);
}

/* `up --adopt` refuses one of several masters. */
static bool is_refused(const struct world *w, const struct host *h)
{
    return h->kube.serves && w->s->masters;
}

void adopted_make(struct world *w, struct host *h)
{
    if (h->slot >= w->s->adopted)
        return;
    h->adopted.has_node = true;
    h->kube.serves = h->slot == 0;
    mem_copy_text(h->kube.serves ? h->kube.built : h->kube.joined, STEP_ID_BYTES, CLUSTER);
    store_plan(h);
    if (draw_below(&w->host_rng, MOVED_ONE_IN) == 0)
        host_readdress(w, h);
}

/* The settings that peer/executor/cluster/adoption writes into a plan. */
void adopted_configure(const struct host *h, struct node_config *cfg)
{
    if (!h->adopted.plan.ca_hash[0])
        return;
    cfg->adoption = h->adopted.plan;
    cfg->role = h->adopted.plan.is_master ? ROLE_MASTER : ROLE_AUTO;
    if (h->adopted.plan.is_master && !cfg->expect)
        cfg->expect = 1;
    cfg->name_fixed = true;
    cfg->pinned = true;
    cfg->cni_none = true;
    cfg->fix = false;
}

const char *adopted_cluster_of(const struct record *r)
{
    return strcmp(r->ca_hash, CA_HASH) == 0 ? CLUSTER : r->cluster_id;
}

void adopted_end_step(struct host *h, enum step_kind kind)
{
    if (kind == STEP_RESET || kind == STEP_RELEASE)
        h->adopted.plan = (struct node_adoption){0};
    if (kind == STEP_RESET)
        h->adopted.has_node = false;
}

void adopted_stop(const struct world *w, struct host *h)
{
    if (!h->adopted.has_node)
        return;
    if (is_refused(w, h))
        h->back_ms = FOREVER_MS;
    else
        store_plan(h);
}

/* ---- incidents ---- */

static void lose_state(struct world *w, struct host *h, const struct incident *in)
{
    if (is_refused(w, h))
        return;
    host_crash(w, h, in->ms);
    tell(w, h, "loses its agent's state");
    disk_wipe(&h->disk);
    h->own = (struct peer_id){0};
    h->former = (struct former){0};
    host_identity(w, h);
    store_plan(h);
}

static void plan_eviction(struct world *w, struct host *h, const struct incident *in)
{
    host_crash(w, h, EVICTION_MS + in->ms);
    queue_put(&w->queue, (struct item){.at_ms = w->now_ms + EVICTION_MS, .kind = H_EVICT, .host = h->slot});
}

/* The simulated hosts run no health checks, so this is the request that a failed check makes. */
static void request_renewal(struct world *w, struct host *h)
{
    h->adopted.needs_certificate = true;
    tell(w, h, "needs a new certificate for its kubelet");
    certify_ask(h->node);
    host_feed(w, h, &(struct node_event){.kind = EV_TICK});
}

void adopted_strike(struct world *w, struct host *h, const struct incident *in)
{
    if (!h->adopted.has_node)
        return;
    if (in->kind == INCIDENT_LOST_STATE)
        lose_state(w, h, in);
    else if (in->kind == INCIDENT_EVICTION)
        plan_eviction(w, h, in);
    else if (in->kind == INCIDENT_RENEWAL && h->ready)
        request_renewal(w, h);
}

/* The health check's result outlasts the order to leave, so its request is repeated. */
void adopted_after_leave(struct world *w, struct host *h)
{
    if (h->up && h->adopted.needs_certificate)
        request_renewal(w, h);
}

void adopted_evict(struct world *w, struct host *h)
{
    struct host *master = &w->host[0];
    struct node_event event = {.kind = EV_EVICT, .request = 1, .who = h->name, .keep_key = true};

    if (h->up || h == master || !host_runs(w, master))
        return;
    tell(w, master, "is told to evict %s", h->name);
    h->adopted.is_evicted = true;
    host_feed(w, master, &event);
}

/* ---- invariant 18 ---- */

/* A host and its copies have one Node. The user can ask for its removal on any of them. */
static bool must_keep_node(const struct world *w, const char *name)
{
    bool is_adopted = false;

    for (const EACH_HOST(h, w)) {
        if (strcmp(h->name, name) != 0)
            continue;
        if (h->adopted.may_reset || h->adopted.is_evicted)
            return false;
        is_adopted |= h->adopted.has_node;
    }
    return is_adopted;
}

static bool rebuilds_host(enum step_kind kind)
{
    return kind == STEP_CA || kind == STEP_INIT || kind == STEP_JOIN || kind == STEP_PREPARE ||
           kind == STEP_RENAME || kind == STEP_MACHINE_ID;
}

void adopted_watch_step(struct world *w, const struct host *h, const struct step *s)
{
    bool resets_unasked = s->kind == STEP_RESET && !h->adopted.may_reset;
    bool removes_node = s->kind == STEP_DRAIN || s->kind == STEP_DELETE_NODE || s->kind == STEP_REPLACE_NODE;

    if (h->adopted.has_node && (resets_unasked || rebuilds_host(s->kind)))
        broken(w, NODE_KEPT, "%s is adopted, and begins %s", h->name, step_word(s->kind));
    if (removes_node && strcmp(h->kube.built, CLUSTER) == 0 && must_keep_node(w, s->node_name))
        broken(w, NODE_KEPT, "%s begins %s for the adopted %s", h->name, step_word(s->kind), s->node_name);
}

/* ---- invariant 19 ---- */

static bool knows_adopted_host(const struct world *w, const struct host *h)
{
    for (const EACH_HOST(other, w))
        if (other->adopted.plan.ca_hash[0] && other->fate == FATE_COMES &&
            peer_id_equal(&h->heard[other->slot].beacon.id, &other->identity->id))
            return true;
    return false;
}

void adopted_watch_event(struct world *w, struct host *h, enum event_kind event)
{
    if (event == EVENT_ELECTION_STARTED && w->s->adopted)
        h->voter->stood_unaware |= !knows_adopted_host(w, h);
}

/* A host that was evicted before it had the record never learns of it. */
static bool is_evicted(const struct world *w, const struct host *h)
{
    for (const EACH_HOST(other, w)) {
        const struct member *m = other->up ? node_member(other->node, &h->identity->id) : NULL;

        if (m && m->evicted)
            return true;
    }
    return h->node->evicted;
}

/* Of two hosts with one Node, one reports an error and waits for the user. Invariant 9 checks which one. */
static bool is_idle_copy(const struct world *w, const struct host *h)
{
    if (h->node->work->adoption_obstacle && !peer_id_is_zero(&h->former.id))
        return true;
    for (const EACH_HOST(other, w))
        if (other != h && other->ready && strcmp(other->name, h->name) == 0)
            return true;
    return false;
}

uint32_t adopted_count_excluded(const struct world *w)
{
    uint32_t count = 0;

    if (!w->s->adopted)
        return 0;
    for (const EACH_HOST(h, w))
        if (h->up && !h->ready && (is_evicted(w, h) || is_idle_copy(w, h)))
            count++;
    return count;
}

static bool has_master(const struct world *w)
{
    for (const EACH_HOST(h, w))
        if (h->exists && h->fate == FATE_COMES && h->adopted.plan.is_master)
            return true;
    return false;
}

/* A record of another cluster, whose first master is as given. */
static const struct record *find_other_cluster(const struct world *w, bool stood_unaware)
{
    for (size_t i = 0; i < w->record_count; i++) {
        const struct record *r = &w->record[i]->record;

        if (strcmp(r->ca_hash, CA_HASH) != 0 &&
            promises_voter(w, &r->founder)->stood_unaware == stood_unaware)
            return r;
    }
    return NULL;
}

enum excuse adopted_find_excuse(const struct world *w)
{
    if (!w->s->adopted)
        return EXCUSE_NONE;
    if (find_other_cluster(w, true))
        return EXCUSE_UNAWARE;
    return w->record_count == 0 && !has_master(w) ? EXCUSE_MASTER : EXCUSE_NONE;
}

void adopted_check_end(struct world *w)
{
    const struct record *other = w->s->adopted ? find_other_cluster(w, false) : NULL;

    if (other)
        broken(w, ONE_CLUSTER, "%s created a cluster although it knew of an adopted host",
               other->founder_name);
    for (const EACH_HOST(h, w))
        if (h->up && h->adopted.has_node && h->joined[0] && strcmp(h->node->record.ca_hash, CA_HASH) != 0)
            broken(w, ONE_CLUSTER, "%s is a member of a cluster with another CA", h->name);
}
