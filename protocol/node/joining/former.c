/* The identity that this host gave up, because another host has it as well. It comes back when this host is
 * where it is at home. Until another host is seen to be, a control plane that was built under it is left as
 * it is: it may be the only one. */
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/node/joining/joining_state.h"

#define RETURN_MS 30000 /* nobody may have spoken for so long under an identity that is taken back */
#define TELL_MS   10000 /* its holder is heard by then, if it is there */

static bool is_settled(const struct work *w)
{
    return w->joined[0] || w->inited || w->founding[0];
}

static const struct member *find_holder(const struct node *n)
{
    for (EACH_MEMBER(m, n))
        if (peer_id_equal(&m->id, &n->cfg.former.id))
            return node_lives(m) ? m : NULL;
    return NULL;
}

/* ---- it was another host's ---- */

/* Another host is where this identity is at home, and this one is not. */
static bool is_copy(const struct node *n)
{
    const struct member *m = find_holder(n);
    unsigned own = home_rank(n, &n->cfg.former.home, false);
    return m && own < HOME_HARDWARE && own + HOME_HARDWARE <= home_rank_of(m->claim);
}

static bool is_known_copy(const struct node *n)
{
    return peer_id_equal(&n->clones->home.copy_of, &n->cfg.former.id);
}

/* What Kubernetes is here belongs to the other host: two kubelets must not play one Node. */
static void take_away(struct node *n)
{
    struct work *w = n->work;
    if (!is_known_copy(n)) {
        if (!is_copy(n))
            return;
        n->clones->home.copy_of = n->cfg.former.id;
        home_keep(n);
    }
    w->need_reset |= !n->clones->copy_cleaned;
    n->clones->copy_cleaned = true;
}

bool former_is_undecided(const struct node *n)
{
    const struct former *f = &n->cfg.former;
    return !peer_id_is_zero(&f->id) && f->home.master && !is_known_copy(n) && !is_settled(n->work);
}

bool former_is_missed(const struct node *n)
{
    return former_is_undecided(n) && n->now_ms >= n->start_ms + TELL_MS;
}

/* ---- it is this host's ---- */

static bool may_return(const struct node *n)
{
    const struct home *home = &n->cfg.former.home;
    const struct member *m = find_holder(n);
    if (is_known_copy(n) || strcmp(n->address, home->address) != 0 || FAULT(HOME_IGNORED))
        return false;
    if (!m)
        return n->now_ms >= n->start_ms + RETURN_MS;
    return m->hello_counter > 0 && home_rank(n, home, false) > home_rank_of(m->claim);
}

static void former_tick(struct node *n)
{
    const struct work *w = n->work;
    bool joins = w->main_step && w->main_kind == STEP_JOIN;
    if (n->stopped || peer_id_is_zero(&n->cfg.former.id) || is_settled(w) || joins || w->leaving)
        return;
    take_away(n);
    if (!may_return(n))
        return;
    out_text(out_event(n, EVENT_CONFLICT, &n->cfg.former.id),
             "this host is at %s again: it takes its former identity back", n->address);
    home_end_life(n, ACT_RETURN);
}

static uint64_t former_wake(struct node *n)
{
    uint64_t at = n->start_ms + RETURN_MS;
    return !peer_id_is_zero(&n->cfg.former.id) && at > n->now_ms ? at : UINT64_MAX;
}

void former_show(const struct node *n, struct node_status *out)
{
    if (!former_is_missed(n))
        return;
    const char *address = n->cfg.former.home.address;
    status_error(
        out, MATTER_FORMER,
        TEXTF("if this is a copy: switch the master on; if this is the master: give it the address %s again; "
              "if that cluster is gone: `sudo kpeer leave --force`, then `sudo kpeer up`",
              address),
        "this disk was the master's at %s, or is a copy of it, and that master is unreachable", address);
}

const struct part part_former = {.tick = former_tick, .wake = former_wake, .evicted = true};
