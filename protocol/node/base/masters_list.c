/* Queries about the masters, for all parts. Nothing here changes the node. */

#include <string.h>

#include "protocol/node/base/state.h"

uint64_t masters_row(const struct node *n)
{
    return (uint64_t)n->masters.base.succession << 32 | n->masters.list.number;
}

bool masters_share_row(const struct node *n, const struct member *m)
{
    return m->masters_row >> 32 == n->masters.base.succession;
}

bool masters_has(const struct node *n, const struct peer_id *id)
{
    return n->committed && masters_index(&n->masters.list, id) >= 0;
}

/* What a former master said stays known. */
bool masters_ever_had(const struct node *n, const struct peer_id *id)
{
    const struct masters *m = &n->masters;
    return peer_id_equal(id, &m->base.master) || masters_name(m->proof, m->proof_bytes, id);
}

struct acting_input masters_input(const struct node *n)
{
    const struct masters *m = &n->masters;
    struct acting_input in = {
        .now_ms = n->now_ms, .lease_ms = n->cfg.lease_ms, .me = n->me, .base = &m->base, .list = &m->list};
    for (size_t i = 0; i < m->list.count; i++) {
        const struct member *o = node_member(n, &m->list.member[i]);
        if (o && o->self)
            in.peer[i] = (struct acting_peer){true, n->me->sign_pk, &m->acting.mine};
        else if (o)
            in.peer[i] = (struct acting_peer){node_lives(o), o->keyed ? o->sign_pk : NULL, o->master_ballot};
    }
    return in;
}

bool node_is_master(const struct node *n)
{
    return masters_has(n, &n->me->id);
}

bool masters_speak_apart(const struct node *n)
{
    return n->masters.list.number > 0 && !peer_id_equal(&n->masters.base.master, &n->me->id);
}

bool masters_act(const struct node *n, uint64_t now_ms)
{
    struct acting_input in = masters_input(n);
    in.now_ms = now_ms;
    if (n->masters.list.number == 0) /* a host that has resigned may not have the later lists yet */
        return !n->self->lacks_plane;
    return acting_acts(&n->masters.acting, &in);
}

bool node_is_acting(const struct node *n)
{
    return n->committed && peer_id_equal(&n->acting.id, &n->me->id) && masters_act(n, n->now_ms);
}

bool masters_has_own_data(const struct node *n)
{
    return node_is_master(n) && !n->self->lacks_plane;
}

bool masters_has_resigned(const struct node *n, const struct member *m)
{
    if (!m->lacks_plane || !masters_has(n, &m->id))
        return false;
    return m->self || m->wish_boot == m->profile_boot;
}

size_t masters_alive(const struct node *n)
{
    size_t here = 0;
    for (size_t i = 0; i < n->masters.list.count; i++) {
        const struct member *m = node_member(n, &n->masters.list.member[i]);
        here += m && (m->self || node_lives(m)) && !masters_has_resigned(n, m);
    }
    return here;
}

bool masters_live(const struct node *n)
{
    return masters_alive(n) >= masters_majority(&n->masters.list);
}

bool masters_want_more(const struct node *n)
{
    return n->masters.list.count < n->masters.list.wanted;
}

void masters_planes(const struct node *n, struct planes *out)
{
    memset(out, 0, sizeof *out);
    for (size_t i = 0; i < n->masters.list.count && out->count < PLANES_MAX; i++) {
        const struct member *m = node_member(n, &n->masters.list.member[i]);
        if (!m || !m->has_profile || !m->profile.name[0])
            continue;
        struct plane *p = &out->host[out->count++];
        memcpy(p->name, m->profile.name, sizeof p->name);
        memcpy(p->address, m->profile.address[0] ? m->profile.address : m->address, sizeof p->address);
    }
}
