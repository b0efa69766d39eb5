/*
 * One of several masters has a new address. It stays a master: it restarts its control plane there, and
 * reconnects its etcd to the others. Each master does that on its own, because no master may be able to act.
 */
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/masters/masters_state.h"

/* Stored as plane_at during a move. It equals no address, so an interrupted move is repeated even if the host
 * gets its old address back. */
#define MOVING "moving"

static size_t encode_living(const struct node *n, uint8_t out[static PLANES_BYTES])
{
    struct planes planes = {0};
    for (size_t i = 0; i < n->masters.list.count && planes.count < PLANES_MAX; i++) {
        const struct member *m = node_member(n, &n->masters.list.member[i]);
        if (!m || !(m->self || node_lives(m)) || !m->has_profile || !m->profile.name[0])
            continue;
        struct plane *p = &planes.host[planes.count];
        memcpy(p->name, m->profile.name, sizeof p->name);
        memcpy(p->address, m->self ? n->address : m->profile.address, sizeof p->address);
        planes.count += p->address[0] != '\0';
    }
    return planes_encode(&planes, out);
}

/* A copy may have the same hardware addresses, so home stays where it is: this host moves once in each run.
 */
static bool home_has_moved(const struct node *n)
{
    const char *last = n->control->plane_at; /* it may have returned to its home address from there */
    return work_has_joined(n) && !node_is_master(n) && home_address(n)[0] && n->address[0] &&
           (strcmp(n->address, home_address(n)) != 0 || (last[0] && strcmp(n->address, last) != 0)) &&
           strcmp(n->address, n->control->move.moved_to) != 0 && home_is_same_host(n) && !n->cfg.dry_run;
}

/* As long as a master that is silent may still come back: whoever has the other half of etcd may, too. */
static bool masters_is_stuck(const struct node *n)
{
    return n->control->stuck_ms && node_is_acting(n) &&
           n->now_ms - n->control->stuck_ms >= n->cfg.master_away_ms;
}

void masters_note_etcd(struct node *n, bool lacks_quorum)
{
    if (!lacks_quorum || n->masters.list.count != 1)
        n->control->stuck_ms = 0;
    else if (!n->control->stuck_ms)
        n->control->stuck_ms = n->now_ms;
}

enum step_kind masters_move_next(const struct node *n)
{
    if (!n->committed)
        return STEP_NONE;
    if (home_has_moved(n))
        return STEP_MOVE;
    if (n->masters.list.count == 1)
        return masters_plane_moved(n) || masters_is_stuck(n) ? STEP_MOVE_PLANE : STEP_NONE;
    if (!masters_plane_moved(n))
        return STEP_NONE;
    return strcmp(n->control->move.restarted_at, n->address) == 0 ? STEP_ETCD_REJOIN : STEP_MOVE_MEMBER;
}

/* A worker's move leaves the address of a new control plane alone: it is about to become a master. */
static void store_address(struct node *n, enum step_kind kind, const char *address)
{
    if ((kind == STEP_MOVE && n->control->plane == PLANE_MADE) || strcmp(n->control->plane_at, address) == 0)
        return;
    mem_clip_text(n->control->plane_at, sizeof n->control->plane_at, address);
    masters_persist(n);
}

void masters_move_begin(struct node *n, struct step *s)
{
    struct masters_move *m = &n->control->move;
    m->rejoins = s->kind == STEP_ETCD_REJOIN;
    memcpy(m->address, n->address, sizeof m->address);
    if (m->rejoins) {
        m->planes_bytes = encode_living(n, m->planes);
        s->blob = m->planes;
        s->blob_bytes = m->planes_bytes;
    } else if (s->kind == STEP_MOVE || s->kind == STEP_MOVE_PLANE || s->kind == STEP_MOVE_MEMBER) {
        m->moved_to[0] = m->restarted_at[0] = '\0';
        store_address(n, s->kind, MOVING);
    }
}

void masters_move_done(struct node *n, enum step_kind kind)
{
    struct masters_move *m = &n->control->move;
    if (kind == STEP_MOVE_MEMBER)
        memcpy(m->restarted_at, m->address, sizeof m->address);
    if (kind != STEP_MOVE && kind != STEP_MOVE_PLANE && kind != STEP_ETCD_REJOIN)
        return;
    memcpy(m->moved_to, m->address, sizeof m->moved_to);
    store_address(n, kind, m->address);
    n->control->stuck_ms = 0;
}

/* Another master came, went or moved: the step starts again with the current addresses, at once. */
void masters_move_tick(struct node *n)
{
    struct masters_move *m = &n->control->move;
    uint8_t planes[PLANES_BYTES];
    if (!m->rejoins || !masters_plane_moved(n))
        return;
    size_t bytes = encode_living(n, planes);
    if (bytes == m->planes_bytes && memcmp(planes, m->planes, bytes) == 0)
        return;
    memcpy(m->planes, planes, bytes);
    m->planes_bytes = bytes;
    work_end_backoff(n);
    work_cancel(n);
}

/* ---- errors ---- */

#define OLD_ADDRESS "restore the master's old address and make it static; "

static const char *advise_moved_master(const struct node *n)
{
    for (const EACH_MEMBER(m, n))
        if (node_in_cluster(n, m) && !masters_has(n, &m->id))
            return OLD_ADDRESS "or switch the master off, then on a worker: `sudo kpeer restore`";
    return OLD_ADDRESS "or delete the cluster: `sudo kpeer leave --force`, then `sudo kpeer up`";
}

/* A Node and a control plane stay at the address under which they began: a host that has another one now is
 * cut off, however alive its agent is. */
static void show_moved(const struct node *n, struct node_status *out)
{
    const struct member *master = n->committed ? node_member(n, &n->acting.id) : NULL;
    if (!master || !work_has_joined(n) || !n->address[0])
        return;
    char built_at[STEP_ADDRESS_BYTES];
    address_of_endpoint(n->record.endpoint, built_at);
    const char *at = master->self ? n->address : master->profile.address;
    bool led = master->self ? strcmp(n->control->plane_at, at) == 0 || masters_plane_moved(n)
                            : n->way->led[0] != '\0';
    /* Otherwise each host's own rule leads to the master, or will in a moment. */
    bool needs_endpoint = !n->master->held.row && peer_id_equal(&master->id, &n->decided.founder) && !led;
    bool knows_master = master->self || (node_lives(master) && master->has_profile && at[0]);
    if (needs_endpoint && knows_master && strcmp(built_at, at) != 0) {
        status_error(out, MATTER_MOVED, advise_moved_master(n),
                     "the master %s is at %s now, but the cluster's endpoint is %s", n->acting.name, at,
                     n->record.endpoint);
        return;
    }
    /* The Node of a worker that may be a copy never follows it. */
    bool node_stays =
        needs_endpoint ? !master->self && !home_has_moved(n) : !node_is_master(n) && !home_is_same_host(n);
    if (node_stays && work_verified_address(n) && strcmp(work_verified_address(n), n->address) != 0)
        status_error(out, MATTER_MOVED,
                     "give it that address again; or: `sudo kpeer leave`, then `sudo kpeer up`",
                     "this host is at %s now, but its Node is at %s", n->address, work_verified_address(n));
}

/* Nothing is guessed then: what there is goes on, and nothing can be changed. */
static void show_masters(const struct node *n, struct node_status *out)
{
    const struct master_list *l = &n->masters.list;
    size_t here = masters_alive(n);
    if (!n->committed || !work_has_joined(n) || l->number == 0 ||
        here + operation_reboots(n, NULL) >= masters_majority(l))
        return;
    struct restore_advice advice;
    sides_advise(n, &advice);
    if (l->count == 1) {
        status_error(out, MATTER_MASTER, TEXTF("switch it on; if it is permanently lost, %s", advice.hint),
                     "the master is unreachable"); /* short: `members` has it in each row */
        return;
    }
    status_error(out, MATTER_MASTER,
                 TEXTF("switch the others on; if they are permanently lost, %s", advice.hint),
                 "%zu of the %u masters %s reachable, which is not a majority: the API does not answer", here,
                 l->count, here == 1 ? "is" : "are");
}

/* Nothing is taken away that etcd still counts on. */
static void show_former_master(const struct node *n, struct node_status *out)
{
    if (n->control->demote_error[0] && !masters_has(n, &n->me->id))
        status_error(
            out, MATTER_DEMOTION, "kpeer retries; check the masters, on one of them: `sudo kpeer why`",
            "this host is no longer a master, and keeps its control plane: %.180s", n->control->demote_error);
}

void masters_show_errors(const struct node *n, struct node_status *out)
{
    show_masters(n, out);
    show_former_master(n, out);
    show_moved(n, out);
}
