#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/mem.h"
#include "protocol/base/wake.h"
#include "protocol/check/check.h"
#include "protocol/node/base/note.h"
#include "protocol/node/joining/joining_state.h"
#include "protocol/node/joining/prepare.h"

bool work_able(const struct node *n)
{
    const struct work *w = n->work;
    if (w->is_adopted)
        return adoption_is_able(n);
    if (w->awaits_adoption && !n->committed)
        return false;
    return w->preflight == PREFLIGHT_GREEN && w->preflight_role == STEP_ROLE_MASTER && !w->need_reset &&
           n->now_ms >= w->able_ms && w->leaving == LEAVE_NONE && !former_is_undecided(n) &&
           (n->committed || (w->group_digest & ~n->facts.config_digest) == 0);
}

void work_start(struct node *n)
{
    struct work *w = n->work;
    w->phase_since_ms = n->now_ms;
    adoption_start(n);
    if (w->leaving == LEAVE_REMOVAL)
        work_leave_removal(n);
    if (w->founding[0] == '\0')
        return;
    /* An init was begun here. If its record was proposed, it may be the group's decision: it stays. */
    bool decided = n->committed && strcmp(n->record.cluster_id, w->founding) == 0;
    if (w->proposed || decided)
        w->inited = w->applied = w->prepared = true;
    else
        w->need_reset = !FAULT(HALF_KEPT);
}

/* ---- what comes next ---- */

static bool group_is_set(const struct node *n)
{
    return n->committed || n->formation.constituted;
}

static enum step_kind next_leaving(const struct work *w)
{
    switch (w->leaving) {
    case LEAVE_RESET:
        return w->leave_releases ? STEP_RELEASE : STEP_RESET;
    case LEAVE_UNDO:
        return STEP_UNDO;
    default:
        return STEP_NONE;
    }
}

/* The master may have gone back to a snapshot that does not have this host's Node. */
static bool is_proof_old(const struct node *n)
{
    const struct member *master = node_member(n, &n->acting.id);
    return n->work->ready_told && !n->cfg.dry_run && !node_is_master(n) && master && node_lives(master) &&
           work_acting_start(n) > n->work->proof_start;
}

static enum step_kind next_in_cluster(const struct node *n, const struct work_input *in)
{
    const struct work *w = n->work;
    if (in->awaits_new_master)
        return STEP_NONE; /* the way to the API is not there yet */
    if (w->joined[0] == '\0' && !node_is_master(n))
        return w->have_ticket && in->reaches_api ? STEP_JOIN : STEP_NONE;
    if (in->move != STEP_NONE)
        return in->move;
    return w->proved && !is_proof_old(n) ? STEP_NONE : STEP_PROVE;
}

static enum step_kind next_founding(const struct node *n)
{
    const struct work *w = n->work;
    if (!formation_may_found(&n->formation, n->now_ms) || formation_carries(&n->formation))
        return STEP_NONE;
    if (w->ca_hash[0] == '\0' && version_awaited(n))
        return STEP_NONE;
    if (w->ca_hash[0] == '\0')
        return STEP_CA;
    if (!w->inited)
        return STEP_INIT;
    return w->applied ? STEP_NONE : STEP_APPLY;
}

enum step_kind work_next(const struct node *n, const struct work_input *in)
{
    const struct work *w = n->work;
    bool runs_kubernetes = w->joined[0] || w->inited;
    if (w->leaving != LEAVE_NONE)
        return next_leaving(w);
    if (!w->have_facts || w->stale_facts)
        return STEP_INSPECT;
    if (w->need_reset && (!w->is_adopted || FAULT(ADOPTED_RESET)))
        return STEP_RESET;
    if (w->is_adopted && !w->joined[0])
        return STEP_NONE;
    if (former_is_undecided(n))
        return STEP_NONE;
    /* Before what may take long or stay red: packages, for one. */
    if (!w->is_adopted && rename_next(n) != STEP_NONE)
        return rename_next(n);
    if (version_hears(n) || network_listens(n) || in->awaits_settings)
        return STEP_NONE;
    if (!runs_kubernetes && w->preflight != PREFLIGHT_GREEN)
        return n->cfg.fix && !w->fixed ? STEP_FIX : STEP_PREFLIGHT;
    if (!runs_kubernetes && version_changed(n))
        return STEP_FIX;
    /* A restart may have undone what was mended before this host joined. */
    if (w->joined[0] && !w->proved && !w->fixed && n->cfg.fix)
        return STEP_FIX;
    if (n->address[0] == '\0')
        return STEP_NONE;
    /* With others here a cluster will come: the time in which they settle is used. */
    if (!runs_kubernetes && prepare_is_due(n) && (n->alive_count > 1 || group_is_set(n)))
        return STEP_PREPARE;
    if (prepare_is_rest_due(n))
        return STEP_PREPARE_REST;
    if (!group_is_set(n))
        return STEP_NONE;
    return n->committed ? next_in_cluster(n, in) : next_founding(n);
}

static enum step_role role_to_check(const struct node *n)
{
    struct profile p = {.has_facts = true, .role = n->cfg.role, .facts = n->facts};
    if (n->cfg.role == ROLE_MASTER || (n->committed && node_is_master(n)))
        return STEP_ROLE_MASTER;
    return check_fit_for_master(&p) && !n->work->master_red && !n->committed ? STEP_ROLE_MASTER
                                                                             : STEP_ROLE_WORKER;
}

/* Images and checks are those of the version that is installed. */
static void choose_version(struct node *n, struct step *s)
{
    struct work *w = n->work;
    if (!n->cfg.choose_version || w->joined[0] || w->inited)
        return;
    w->chosen_minor = version_choose(n).minor;
    s->minor = version_is_open(n) ? 0 : w->chosen_minor;
    w->chosen_ms = n->now_ms;
    w->preflight = PREFLIGHT_UNKNOWN;
    w->prepared = false;
}

struct step work_begin(struct node *n, enum step_kind kind)
{
    struct work *w = n->work;
    w->old_look = false;
    if (kind == w->refused_kind)
        w->refused_kind = STEP_NONE;
    if (kind == STEP_FIX || kind == STEP_PREFLIGHT)
        w->preflight_role = role_to_check(n);
    if (kind == STEP_INIT && w->founding[0] == '\0')
        work_new_cluster_id(n);
    struct step s = work_step(n, kind);
    s.role = w->preflight_role;
    if (kind == STEP_RESET) /* only a master may remove its etcd member, and never a copy of it */
        s.role = w->leaving && w->joined[0] && home_is_same_host(n) ? STEP_ROLE_MASTER : STEP_ROLE_WORKER;
    s.force = kind == STEP_INIT && w->lacks_images;
    if (kind == STEP_FIX)
        s.force = prepare_may_found(n);
    if (kind == STEP_PREPARE || kind == STEP_PREPARE_REST)
        prepare_begin(n, &s);
    if (kind == STEP_RESET)
        s.force = w->is_adopted && w->leaving;
    if (kind == STEP_RELEASE) {
        s.role = node_is_master(n) && adoption_count_others(n) == 0 ? STEP_ROLE_MASTER : STEP_ROLE_WORKER;
        s.force = w->leave_force;
    }
    if (kind != STEP_INIT && step_has(kind, STEP_DISRUPTIVE) && w->rest_step) {
        out_cancel(n, w->rest_step);
        w->rest_step = 0;
    }
    if (kind == STEP_FIX)
        choose_version(n, &s);
    if (kind == STEP_RENAME || kind == STEP_MACHINE_ID)
        w->ticket_nonce = 0; /* whoever was let in under a name that is shared must ask again */
    if (kind == STEP_RENAME) {
        rename_new_name(n, w->new_name);
        memcpy(s.node_name, w->new_name, sizeof s.node_name);
    }
    if (kind == STEP_JOIN)
        work_use_ticket(n, &s);
    if (kind == STEP_INIT)
        out_event(n, EVENT_INIT_STARTED, &n->me->id)->term = n->formation.mine.term;
    if (kind == STEP_JOIN)
        out_event(n, EVENT_JOIN_STARTED, &n->me->id);
    memcpy(w->step_address, n->address, sizeof w->step_address);
    if (kind == STEP_INIT)
        memcpy(w->plane_address, n->address, sizeof w->plane_address);
    if (kind == STEP_PROVE) {
        memcpy(w->proven_address, n->address, sizeof w->proven_address);
        w->proof_start = work_acting_start(n);
    }
    w->missing[0] = w->step_line[0] = '\0';
    w->step_since_ms = w->moved_ms = n->now_ms;
    return s;
}

/* The pod network and a join need all images, so from then on their download is the main step. */
static void await_images(struct node *n)
{
    struct work *w = n->work;
    if (!w->rest_step || w->main_step || !(w->inited || n->committed) || w->leaving || w->need_reset)
        return;
    w->main_kind = STEP_PREPARE_REST;
    w->main_step = w->rest_step;
    w->rest_step = 0;
    w->missing[0] = w->step_line[0] = '\0';
    w->step_since_ms = w->moved_ms = n->now_ms;
}

void work_run(struct node *n, const struct part *by, struct step *s)
{
    struct work *w = n->work;
    w->main_kind = s->kind;
    *(s->kind == STEP_PREPARE_REST ? &w->rest_step : &w->main_step) = out_run(n, by, s, NULL, 0);
    await_images(n);
}

/* ---- the tick, and what the others are told ---- */

/* Only what is new counts as a movement. */
void work_progress(struct node *n, const struct step_progress *p, const char *text)
{
    struct work *w = n->work;
    char now[sizeof w->step_line] = "";
    if (p->id != w->main_step)
        return;
    bool is_output = strcmp(p->phase, STEP_PHASE_OUTPUT) == 0; /* it only shows where the step stalls */
    if (!is_output && p->line[0])
        mem_clip_words(w->missing, sizeof w->missing, p->line);
    mem_clip_words(now, sizeof now, is_output ? p->line : text);
    if (mem_put(w->step_line, now, sizeof now))
        w->moved_ms = n->now_ms;
}

void work_retry(struct node *n)
{
    struct work *w = n->work;
    w->failures = 0;
    w->retry_ms = w->able_ms = w->master_ms = 0;
    if (w->preflight == PREFLIGHT_RED)
        w->preflight = PREFLIGHT_UNKNOWN;
    w->old_look =
        w->main_step && (w->main_kind == STEP_PREFLIGHT || step_has(w->main_kind, STEP_PREPARES_HOST));
    w->fixed = false;
    w->stale_facts |= w->have_facts && !w->joined[0]; /* the user may have changed this host */
}

void work_prepare_again(struct node *n)
{
    struct work *w = n->work;
    if (w->joined[0] || w->inited || (!w->fixed && w->preflight == PREFLIGHT_UNKNOWN && !w->failures))
        return;
    work_retry(n);
    w->preflight = PREFLIGHT_UNKNOWN;
    w->prepared = false;
}

/* What kept this host from being the master may be mended by now, and the group may have no other one. */
static void look_again(struct node *n)
{
    struct work *w = n->work;
    if (!w->master_red || n->committed || w->main_step || n->now_ms < w->master_ms)
        return;
    w->master_red = false;
    if (w->preflight == PREFLIGHT_GREEN)
        w->preflight = PREFLIGHT_UNKNOWN;
}

/* Another machine with our address is not heard, only seen by a look at this host. */
static void look_alone(struct node *n)
{
    struct work *w = n->work;
    if (w->preflight == PREFLIGHT_GREEN && !w->main_step && !n->committed && !n->formation.mine.bound &&
        n->alive_count == 1 && n->now_ms >= w->alone_ms)
        w->preflight = PREFLIGHT_UNKNOWN;
}

static enum phase phase_now(const struct node *n, bool is_unhealthy, bool awaits_health)
{
    const struct work *w = n->work;
    if (w->leaving == LEAVE_DONE)
        return PHASE_LEFT;
    if (w->leaving)
        return PHASE_LEAVING;
    if (work_failed(n) || former_is_missed(n) || is_unhealthy || w->adoption_obstacle)
        return PHASE_FAILED;
    bool plane_moves = w->main_step && (w->main_kind == STEP_MOVE_PLANE || w->main_kind == STEP_MOVE_MEMBER);
    if (w->ready_told && w->proved && !plane_moves && !awaits_health)
        return PHASE_READY;
    if (n->committed) {
        if (node_is_master(n))
            return PHASE_INITIALISING;
        return w->prepared || w->joined[0] ? PHASE_JOINING : PHASE_PREPARING;
    }
    if (w->main_kind == STEP_INIT || w->inited)
        if (w->main_step || w->inited)
            return PHASE_INITIALISING;
    if (n->formation.constituted)
        return peer_id_is_zero(&n->formation.mine.vote) || n->work->blocked[0] ? PHASE_ELECTING
                                                                               : PHASE_PREPARING;
    return n->alive_count > 1 && n->address[0] ? PHASE_SETTLING : PHASE_LOOKING;
}

void work_update_phase(struct node *n, bool is_unhealthy, bool awaits_health)
{
    struct work *w = n->work;
    enum phase p = phase_now(n, is_unhealthy, awaits_health);
    if (p == w->phase)
        return;
    struct action *a = out_event(n, EVENT_PHASE, &n->me->id);
    out_text(a, "%s", phase_word(p));
    a->took_ms = (uint32_t)(n->now_ms - w->phase_since_ms);
    w->phase = p;
    w->phase_since_ms = n->now_ms;
}

/* A worker is ready when its proven pod has answered from another host; the master, when its own proof is
 * there. */
static void check_ready(struct node *n)
{
    struct work *w = n->work;
    bool reached = node_is_master(n) || (w->pod_address[0] && strcmp(w->pod_address, w->reached) == 0);
    if (!w->proved || !n->committed || !reached || w->leaving) {
        w->ready_told = false;
        return;
    }
    if (w->ready_told)
        return;
    w->ready_told = true;
    struct action *a = out_event(n, EVENT_NODE_READY, &n->me->id);
    a->took_ms = (uint32_t)(n->now_ms - n->start_ms);
    a->reason = network_is_awaited(n) ? REASON_NO_NETWORK : REASON_NONE;
    if (n->cfg.dry_run)
        out_text(a, "nothing was started on this host");
    else if (network_is_awaited(n))
        out_text(a, "verified: identity and address; no pod network is installed yet");
    else
        out_text(a, "verified: identity, address, pod network%s",
                 node_is_master(n) ? "" : ", and a pod here answers from another host");
}

static void founder_joins(struct node *n)
{
    struct work *w = n->work;
    if (!node_is_master(n) || w->joined[0] || strcmp(w->founding, n->record.cluster_id) != 0)
        return;
    memcpy(w->joined, n->record.cluster_id, sizeof w->joined);
    node_persist_promises(n);
}

/* Cleaning up does not wait for the pause that follows a failure, and is tried for as long as it takes. Facts
 * and names do not wait after a failure of something else. */
bool work_may_begin(const struct node *n, enum step_kind kind)
{
    const struct work *w = n->work;
    if (kind == STEP_RESET || w->leaving)
        return n->now_ms >= w->reset_ms;
    bool has_failed = kind == w->told_kind || kind == w->refused_kind;
    if ((kind == STEP_INSPECT || kind == STEP_RENAME || kind == STEP_MACHINE_ID) && !has_failed)
        return true;
    return n->now_ms >= w->retry_ms;
}

bool work_advance(struct node *n, bool in_survey)
{
    work_leave_tick(n);
    if (n->stopped || (n->evicted && n->work->leaving == LEAVE_NONE))
        return false;
    work_drop_other_founding(n);
    founder_joins(n);
    adoption_tick(n);
    await_images(n);
    work_propose(n);
    check_ready(n);
    work_ask_ticket(n);
    if (!n->work->is_adopted)
        rename_tick(n, in_survey);
    look_again(n);
    look_alone(n);
    return true;
}

static bool put_note(const struct node *n, const struct node_status *now, struct profile *p)
{
    const struct work *w = n->work;
    struct note own = {.step = STEP_NONE};
    char note[sizeof p->note] = "";
    if (now->wrong == MATTER_STEP && w->told_code) {
        own.step = w->told_kind;
        own.code = w->told_code;
    }
    mem_clip_words(own.text, sizeof own.text, work_failed(n) || !w->blocked[0] ? now->error : w->blocked);
    note_write(&own, note, sizeof note);
    return mem_put(p->note, note, sizeof note);
}

bool work_put_profile(struct node *n, const struct node_status *own, struct profile *p)
{
    static const char no_pod[STEP_ADDRESS_BYTES];
    const struct work *w = n->work;
    bool able = work_able(n) && (w->is_adopted || check_fit_for_master(p));
    uint64_t leave_nonce = w->leaving == LEAVE_REMOVAL ? w->leave_nonce : 0;
    uint32_t start = leave_nonce ? work_acting_start(n) : w->ticket_nonce ? w->ticket_start : 0;
    bool changed = put_note(n, own, p);
    changed |= mem_put(&p->phase, &w->phase, sizeof p->phase);
    changed |= mem_put(&p->able, &able, sizeof p->able);
    changed |= mem_put(p->cluster_id, w->joined, sizeof p->cluster_id);
    changed |= mem_put(&p->ticket_nonce, &w->ticket_nonce, sizeof p->ticket_nonce);
    changed |= mem_put(&p->leave_nonce, &leave_nonce, sizeof p->leave_nonce);
    changed |= mem_put(&p->asked_start, &start, sizeof p->asked_start);
    changed |= mem_put(p->pod_address, w->proved ? w->pod_address : no_pod, sizeof p->pod_address);
    return changed;
}

uint64_t work_wake(struct node *n)
{
    const struct work *w = n->work;
    uint64_t at = UINT64_MAX;
    if (n->evicted && w->leaving == LEAVE_NONE)
        return at;
    if (w->leaving == LEAVE_REMOVAL || w->leaving == LEAVE_DONE)
        at = w->leave_until_ms;
    if (version_hears(n))
        at = version_heard_ms(n);
    wake_at(&at, w->retry_ms, n->now_ms);
    wake_at(&at, w->reset_ms, n->now_ms);
    wake_at(&at, w->able_ms, n->now_ms);
    wake_at(&at, prepare_patience_end(n), n->now_ms);
    if (w->master_red)
        wake_at(&at, w->master_ms, n->now_ms);
    if (w->ticket_nonce && w->ticket_asked_ms + WORK_TICKET_WAIT_MS < at)
        at = w->ticket_asked_ms + WORK_TICKET_WAIT_MS;
    if (n->committed && w->blocked[0] && n->now_ms + 1000 < at)
        at = n->now_ms + 1000;
    return at;
}
