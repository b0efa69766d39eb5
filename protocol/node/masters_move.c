/*
 * One of several masters has a new address. It stays a master: it restarts its control plane there, and
 * reconnects its etcd to the others. Each master does that on its own, because no master may be able to act.
 */
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/state.h"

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

enum step_kind masters_move_next(const struct node *n)
{
    if (n->masters.list.count == 1)
        return masters_plane_moved(n) || masters_is_stuck(n) ? STEP_MOVE_PLANE : STEP_NONE;
    if (!masters_plane_moved(n))
        return STEP_NONE;
    return strcmp(n->masters.move.restarted_at, n->address) == 0 ? STEP_ETCD_REJOIN : STEP_MOVE_MEMBER;
}

/* A worker's move leaves the address of a new control plane alone: it is about to become a master. */
static void store_address(struct node *n, enum step_kind kind, const char *address)
{
    if ((kind == STEP_MOVE && n->masters.plane == PLANE_MADE) || strcmp(n->masters.plane_at, address) == 0)
        return;
    mem_clip_text(n->masters.plane_at, sizeof n->masters.plane_at, address);
    masters_persist(n);
}

void masters_move_begin(struct node *n, struct step *s)
{
    struct masters_move *m = &n->masters.move;
    if (s->kind == STEP_ETCD_REJOIN) {
        m->planes_bytes = encode_living(n, m->planes);
        s->blob = m->planes;
        s->blob_bytes = m->planes_bytes;
    } else if (s->kind == STEP_MOVE || s->kind == STEP_MOVE_PLANE || s->kind == STEP_MOVE_MEMBER) {
        n->work.moved_to[0] = m->restarted_at[0] = '\0';
        store_address(n, s->kind, MOVING);
    }
}

void masters_move_done(struct node *n, enum step_kind kind)
{
    struct work *w = &n->work;
    w->proved = false;
    if (kind == STEP_MOVE_MEMBER) {
        memcpy(n->masters.move.restarted_at, w->step_address, sizeof w->step_address);
        return;
    }
    memcpy(w->moved_to, w->step_address, sizeof w->moved_to);
    store_address(n, kind, w->step_address);
    n->plan.stuck_ms = 0;
}

/* Another master came, went or moved: the step starts again with the current addresses, at once. */
void masters_move_tick(struct node *n)
{
    struct masters_move *m = &n->masters.move;
    struct work *w = &n->work;
    uint8_t planes[PLANES_BYTES];
    if (w->main_kind != STEP_ETCD_REJOIN || !masters_plane_moved(n))
        return;
    size_t bytes = encode_living(n, planes);
    if (bytes == m->planes_bytes && memcmp(planes, m->planes, bytes) == 0)
        return;
    memcpy(m->planes, planes, bytes);
    m->planes_bytes = bytes;
    w->retry_ms = 0;
    if (w->main_step)
        out_cancel(n, w->main_step);
}
