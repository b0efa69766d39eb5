/* A write to etcd reaches a majority of one cluster's members at once. The other members fall behind. */
#include <stdlib.h>

#include "tests/sim/data.h"

uint32_t etcd_add_cluster(struct world *w, uint32_t members)
{
    if (++w->data->cluster_count == HISTORY_MAX)
        abort();
    w->data->members[w->data->cluster_count] = members;
    return w->data->cluster_count;
}

void etcd_create(struct world *w)
{
    struct data *d = w->data;
    const struct database first = {version_after(w, 0), 1, .cluster = etcd_add_cluster(w, 0)};
    (void)pick(w, 2 * w->slots); /* Without this draw, the seeds that tests name would tell other stories. */
    d->etcd_acknowledged = first.version;
    d->backup[d->backup_count++] = (struct snapshot){1, first};
    for (EACH_HOST(h, w)) {
        h->data->backup = d->backup[0];
        h->data->is_master = h->kube.serves;
        if (h->data->is_master) {
            h->data->live = first;
            d->members[first.cluster] |= 1U << h->slot;
        }
    }
}

static bool member_runs(const struct world *w, const struct host *h)
{
    const struct host_data *d = h->data;
    return host_runs(w, h) && d->live.version && !d->live.has_bad_log && !d->etcd_parked &&
           !d->runtime_broken;
}

static bool are_peers(const struct world *w, const struct host *a, const struct host *b)
{
    return member_runs(w, a) && member_runs(w, b) && a->data->live.cluster == b->data->live.cluster &&
           !wire_parted(w, a, b) && !wire_parted(w, b, a);
}

bool etcd_has_quorum(const struct world *w, const struct host *h)
{
    int peers = 0;
    for (const EACH_HOST(other, w))
        peers += are_peers(w, h, other);
    return peers > __builtin_popcount(w->data->members[h->data->live.cluster]) / 2;
}

bool etcd_serves_api(const struct world *w, const struct host *h)
{
    return !h->data->api_parked && etcd_has_quorum(w, h);
}

struct host *etcd_find(const struct world *w, const struct host *from)
{
    for (EACH_HOST(h, w))
        if (etcd_has_quorum(w, h) && !wire_parted(w, from, h) && masters_has(from->node, &h->identity->id))
            return h;
    return NULL;
}

void etcd_join(struct world *w, struct host *h, const struct host *peer)
{
    peer->data->live.is_isolated = false; /* a later repair has chosen it after all */
    h->data->live = peer->data->live;
    h->data->live.is_unsettled = h->data->etcd_parked = false;
    w->data->members[h->data->live.cluster] |= 1U << h->slot;
}

static void replicate(const struct world *w, const struct host *from)
{
    for (EACH_HOST(h, w))
        if (are_peers(w, from, h) && h->data->live.revision < from->data->live.revision) {
            h->data->live.version = from->data->live.version;
            h->data->live.revision = from->data->live.revision;
        }
}

/* Only its own agent can stop an isolated master. Until then, the other hosts must not take it for a master.
 */
static void check_cluster(struct world *w, const struct host *h)
{
    const struct database *live = &h->data->live;
    bool is_used = !live->is_isolated;
    for (const EACH_HOST(other, w))
        is_used |= other->up && etcd_serves_api(w, other) && other->data->live.cluster > live->cluster &&
                   masters_has(other->node, &h->identity->id) && node_is_acting(other->node);
    if (is_used && live->cluster < w->data->served_cluster)
        broken(w, 17, "%s serves etcd's data from before its replacement", h->name);
}

void etcd_run_clients(struct world *w)
{
    for (const EACH_HOST(h, w))
        if (etcd_has_quorum(w, h))
            replicate(w, h);
    struct host *server = NULL;
    for (EACH_HOST(h, w)) {
        if (!etcd_serves_api(w, h))
            continue;
        check_cluster(w, h);
        if (h->data->live.is_isolated)
            continue;
        server = h;
        w->data->served_cluster = MAX(w->data->served_cluster, h->data->live.cluster);
        if (!version_contains(w, h->data->live.version, w->data->etcd_acknowledged))
            broken(w, 15, "the API server on %s lacks writes that no user has given up", h->name);
    }
    if (!server)
        return;
    w->data->etcd_acknowledged = server->data->live.version = version_after(w, server->data->live.version);
    server->data->live.revision++;
    replicate(w, server);
}

void etcd_discard(struct world *w, const struct host *h, struct database *copy, data_version needed)
{
    needed = version_shared(w, copy->version, needed);
    *copy = (struct database){0};
    for (const EACH_HOST(other, w))
        if (version_contains(w, other->data->live.version, needed) ||
            version_contains(w, other->data->staged.version, needed) ||
            version_contains(w, other->data->previous.version, needed))
            return;
    for (size_t i = 0; i < w->data->backup_count; i++)
        if (version_contains(w, w->data->backup[i].database.version, needed))
            return;
    broken(w, 16, "%s discards the last good copy of etcd's data", h->name);
}

int etcd_stop_plane(struct world *w, struct host *h, const struct task *t)
{
    h->data->etcd_parked = h->data->api_parked = true;
    return 0;
}

int etcd_start(struct world *w, struct host *h, const struct task *t)
{
    h->data->etcd_parked = false;
    return 0;
}

int etcd_await_quorum(struct world *w, struct host *h, const struct task *t)
{
    return etcd_has_quorum(w, h) ? 0 : ACTION_WAITS;
}

static int take_backup(struct world *w, struct host *h)
{
    if (!etcd_has_quorum(w, h) || w->data->backup_count == HISTORY_MAX)
        return KPEER_EIO;
    h->data->backup = (struct snapshot){(uint64_t)h->node->wall_ms / 1000, h->data->live};
    w->data->backup[w->data->backup_count++] = h->data->backup;
    return 0;
}

/* The new member has its vote. Sometimes only it keeps the next write. */
static int interrupt_promotion(struct world *w, const struct host *promoted)
{
    bool loses_data = pick(w, 2) && operations_are_idle(w);
    etcd_run_clients(w);
    for (EACH_HOST(h, w))
        if (loses_data && h != promoted && h->data->is_master) {
            tell(w, h, "loses etcd's data during the promotion of %s", promoted->name);
            h->data->live = (struct database){0};
        }
    return KPEER_EIO;
}

static int change_membership(struct world *w, struct host *h, bool joins)
{
    const struct host *peer = etcd_find(w, h);
    if (h->data->is_master == joins)
        return 0;
    if (!peer || peer->data->api_parked || (joins && h->data->runtime_broken))
        return KPEER_EIO;
    h->data->is_master = joins;
    h->data->api_parked = false;
    if (joins) {
        etcd_join(w, h, peer);
        return w->now_ms < w->s->faults_ms && pick(w, 2) ? interrupt_promotion(w, h) : 0;
    }
    w->data->members[peer->data->live.cluster] &= ~(1U << h->slot);
    etcd_discard(w, h, &h->data->live, w->data->etcd_acknowledged);
    return 0;
}

int etcd_end_step(struct world *w, struct host *h, const struct task *t)
{
    etcd_run_clients(w);
    for (size_t i = 0; t->kind == STEP_BACKUP_COPY && i < w->data->backup_count; i++)
        if (w->data->backup[i].made_s == t->backup_s)
            h->data->backup = w->data->backup[i];
    if (t->kind == STEP_PROMOTE || t->kind == STEP_DEMOTE || t->kind == STEP_RESET)
        return change_membership(w, h, t->kind == STEP_PROMOTE);
    return t->kind == STEP_BACKUP ? take_backup(w, h) : 0;
}
