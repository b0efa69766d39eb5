/* The members as formation sees them. */
#include "protocol/node/joining/joining_state.h"

/* Who is alive and not known yet may be in a cluster already: a moment is given to learn that. */
#define UNKNOWN_MS 15000

/* Nothing is known of it, or not yet what it is bound to, or it is in a cluster whose record we have not got
 * yet: a host that was installed anew is not let in at once where its earlier self had the address. */
static bool is_untold(const struct node *n, const struct member *m)
{
    return !m->has_profile || (!m->self && !m->ballot) ||
           (m->profile.cluster_id[0] && m->profile.rehearse == n->cfg.dry_run);
}

static bool is_in_view(const struct member *m)
{
    return m->state == STATE_ALIVE && m->has_profile && m->outline.presentable && (m->self || m->ballot);
}

bool forming_awaits_inviter(const struct node *n)
{
    if (!member_can(n->self, IS_INVITED) || n->cfg.expect || n->work->is_adopted)
        return false;
    for (const EACH_MEMBER(m, n))
        if (is_in_view(m) && member_has_announced(m) && !member_can(m, IS_INVITED))
            return false;
    return true;
}

struct formation_input node_formation_input(struct node *n)
{
    uint64_t unknown_until_ms = 0;
    for (size_t i = 0; i < n->member_count; i++) {
        const struct member *m = n->member[i];
        const struct outline *o = &m->outline;
        bool profile = m->has_profile;
        n->work->peers[i] = (struct formation_peer){
            .id = m->id,
            .alive = node_lives(m),
            .left = m->state == STATE_LEFT,
            .in_view = is_in_view(m),
            .eligible = profile && (m->self ? work_able(n) : o->able),
            .hopeful = profile && o->hopeful,
            .awaited = profile && o->awaited,
            .rank = profile ? o->rank : UINT32_MAX,
            .discovered_ms = m->discovered_ms,
            .sign_pk = m->keyed ? m->sign_pk : NULL,
            .ballot = m->ballot,
        };
        if (node_lives(m) && is_untold(n, m) && m->discovered_ms + UNKNOWN_MS > unknown_until_ms)
            unknown_until_ms = m->discovered_ms + UNKNOWN_MS;
    }
    return (struct formation_input){.now_ms = n->now_ms,
                                    .me = n->me,
                                    .group_id = n->group_id,
                                    .peer = n->work->peers,
                                    .peer_count = n->member_count,
                                    .expect = n->expected,
                                    .lone = n->cfg.pinned || n->cfg.expect == 1,
                                    .awaits_inviter = forming_awaits_inviter(n),
                                    .checks_green = n->work->blocked[0] == '\0',
                                    .abstains = n->network->unanswered || work_find_too_old(n),
                                    .unknown_until_ms = unknown_until_ms,
                                    .settle_ms = n->cfg.settle_ms,
                                    .lease_ms = n->cfg.lease_ms};
}
