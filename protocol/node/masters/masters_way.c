/*
 * This host's way to the API of a cluster with several masters. The endpoint stays what it is; one rule in
 * this host's own kernel leads it to a master that lives. A master uses its own API server, but not while
 * that is upgraded or reconfigured. The others stay with theirs for as long as it is heard and its API server
 * answers, and take another one when not.
 */
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/formation/lead.h"
#include "protocol/node/masters/masters_state.h"

#define RETRY_MS 2000

/* The one master is where every host looks for it. */
static bool is_default(const struct node *n)
{
    char at[STEP_ADDRESS_BYTES];
    const struct member *m = node_member(n, &n->masters.base.master);
    masters_default_address(n, at);
    return n->masters.list.number == 0 && (!m || !m->has_profile || !m->profile.address[0] ||
                                           strcmp(m->profile.address, at) == 0 || !m->profile.cluster_id[0]);
}

static bool is_member(const struct node *n)
{
    return n->committed && (work_has_joined(n) || work_has_ticket(n)) &&
           (work_leaving(n) == LEAVE_NONE || work_leaving(n) == LEAVE_REMOVAL) && /* its kubelet ends pods */
           !n->cfg.dry_run && !n->stopped;
}

/* A master that is back where every host looks for it is led to as well: the rule to where it was goes. */
static bool is_used(const struct node *n)
{
    return is_member(n) && (!is_default(n) || n->way->led[0] || n->way->unsure);
}

bool masters_way_is_there(const struct node *n)
{
    return !is_member(n) || is_default(n) || n->way->led[0];
}

static bool is_there(const struct node *n, const struct peer_id *id)
{
    const struct member *m = node_member(n, id);
    if (!m || !masters_has(n, id) || masters_has_resigned(n, m) || !m->has_profile || !m->profile.address[0])
        return false;
    if (m->self)
        return n->address[0] != '\0';
    /* A busy master is often suspect for a moment, and each change resets the connections. */
    return peer_id_equal(id, &n->way->to) ? node_lives(m) : m->state == STATE_ALIVE;
}

/* Its own API server is away for most of a minute, and kubeadm, which upgrades it, asks one all the time. */
static bool is_upgraded(const struct node *n)
{
    for (const struct running *r = n->running; r < n->running + RUNNING_MAX; r++)
        if (r->id && (r->task == TASK_UPGRADE_HOST || r->task == TASK_CONFIG_PLANE))
            return true;
    return false;
}

void masters_way_avoid(struct node *n, const char *address)
{
    n->way->deaf |= !address || strcmp(address, n->way->led) == 0;
}

/* The one after that in the list, so that each has its turn. */
static const struct peer_id *choose_next_master(const struct node *n)
{
    const struct master_list *l = &n->masters.list;
    size_t at = 0;
    while (at < l->count && !peer_id_equal(&l->member[at], &n->way->to))
        at++;
    for (size_t i = 1; i <= l->count; i++) {
        const struct peer_id *id = &l->member[(at + i) % l->count];
        if (!peer_id_equal(id, &n->me->id) && is_there(n, id))
            return id;
    }
    return NULL;
}

/* The first as long as it lives, since hosts lead there without any rule; then spread by the ids of both. */
static const struct peer_id *choose_other_master(const struct node *n)
{
    const struct masters *m = &n->masters;
    const struct peer_id *best = NULL, *me = &n->me->id;
    uint8_t least = UINT8_MAX;
    if (n->way->deaf && m->list.number)
        return choose_next_master(n);
    if (!peer_id_equal(&n->way->to, me) && is_there(n, &n->way->to))
        return &n->way->to;
    if (!peer_id_equal(&m->base.master, me) && is_there(n, &m->base.master))
        return &m->base.master;
    for (size_t i = 0; i < m->list.count; i++) {
        uint8_t distance = m->list.member[i].b[0] ^ n->me->id.b[0];
        if (!peer_id_equal(&m->list.member[i], me) && is_there(n, &m->list.member[i]) &&
            (!best || distance < least)) {
            best = &m->list.member[i];
            least = distance;
        }
    }
    return best;
}

static const struct peer_id *choose_master(const struct node *n)
{
    bool own = is_there(n, &n->me->id);
    if (!own && node_is_master(n) && !n->self->lacks_plane)
        return NULL; /* its address is verified in a moment, and each change resets the connections */
    const struct peer_id *other = own && !is_upgraded(n) ? NULL : choose_other_master(n);
    return other || !own ? other : &n->me->id;
}

static void lead_to_master(struct node *n, const struct peer_id *to)
{
    struct way *w = n->way;
    const struct gossip_item *profile = gossip_find(&n->gossip, to, STATEMENT_PROFILE, NULL);
    cleanup_free uint8_t *blob = NULL;
    size_t bytes = 0;
    if (!profile)
        return;
    const struct lead l = {.succession = n->master->held.row ? n->master->blob : NULL,
                           .succession_bytes = n->master->blob_bytes,
                           .proof = n->masters.proof,
                           .proof_bytes = n->masters.proof_bytes,
                           .profile = profile->wire,
                           .profile_bytes = profile->wire_bytes};
    if (lead_encode(&l, &blob, &bytes, NULL) != 0) {
        n->no_memory = true;
        return;
    }
    struct step s = work_step(n, STEP_LEAD_TO_MASTER);
    s.blob = blob;
    s.blob_bytes = bytes;
    w->step = out_run(n, &part_masters_way, &s, &n->me->id, 0);
    w->asked = *to;
    memcpy(w->address, node_member(n, to)->profile.address, sizeof w->address);
}

static void masters_way_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct way *w = n->way;
    if (run->id != w->step)
        return;
    w->step = 0;
    if (r->code) {
        w->retry_ms = n->now_ms + RETRY_MS;
        return;
    }
    if (!peer_id_equal(&w->to, &w->asked) && !is_default(n))
        out_text(out_event(n, EVENT_MASTERS_CHANGED, &w->asked), "this host reaches the API through %s",
                 node_name_of(n, &w->asked));
    w->to = w->asked;
    w->unsure = w->deaf = false;
    memcpy(w->led, w->address, sizeof w->led);
}

static void masters_way_tick(struct node *n)
{
    struct way *w = n->way;
    if (!is_used(n) || w->step || n->now_ms < w->retry_ms)
        return;
    const struct peer_id *to = choose_master(n);
    const struct member *m = to ? node_member(n, to) : NULL;
    if (m && (!peer_id_equal(to, &w->to) || strcmp(w->led, m->profile.address) != 0))
        lead_to_master(n, to);
}

static uint64_t masters_way_wake(struct node *n)
{
    return is_used(n) && !n->way->step && n->way->retry_ms > n->now_ms ? n->way->retry_ms : UINT64_MAX;
}

void masters_way_refresh(struct node *n)
{
    if (!is_default(n))
        n->way->led[0] = n->way->address[0] = '\0'; /* a running step may have written it earlier, too */
}

void masters_way_doubt(struct node *n)
{
    n->way->unsure = true;
    n->way->led[0] = n->way->address[0] = '\0';
}

void masters_way_reset(struct node *n)
{
    n->master->steered = false; /* its rule went with the others */
    *n->way = (struct way){0};
}

const struct part part_masters_way = {
    .tick = masters_way_tick, .wake = masters_way_wake, .result = masters_way_result};
