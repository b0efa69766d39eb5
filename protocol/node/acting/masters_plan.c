/*
 * How many masters there are to be: what the one that acts does about it, one thing at a time.
 *
 * A worker that is fit is made a master in place; once its control plane stands, and not before, it is put on
 * the list. So the list never counts on more hosts than etcd does. A master that stays away is taken off the
 * list first and out of etcd then. Healthy masters change nothing but when a user wants fewer.
 */
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/mem.h"
#include "protocol/check/check.h"
#include "protocol/check/probe.h"
#include "protocol/node/acting/acting_state.h"

#define LOOK_MS    1000
#define LOST_MS    20000  /* a promotion fails if the host is unreachable this long … */
#define SILENT_MS  120000 /* … or does not reply */
#define RETRY_MS   60000  /* after a failure, doubled with each one in a row */
#define RETRY_MAX  8
#define RETURN_MS  60000 /* hosts that were cut off together return within this time of each other */
#define CHECKED_MS 10000 /* how long the result of a check of etcd counts */
#define TIDY_MS    30000
#define LIMIT_MS   ((uint64_t)30 * 60 * 1000) /* for all of one promotion, whatever is said of it */
#define TOO_OLD    "its kpeer is too old for this cluster's configuration; run kpeer upgrade --kpeer"

/* ---- who is fit, and who is gone ---- */

/* What a control plane is made from holds the cluster's keys: it goes to those alone who may have its
 * kubeconfig. */
static bool is_fit(const struct node *n, const struct member *m)
{
    if (m->kept && !masters_share_row(n, m)) /* rows are reported over kept links only */
        return false;
    return !m->self && m->state == STATE_ALIVE && m->further && !m->is_too_old && node_in_cluster(n, m) &&
           !masters_has(n, &m->id) && health_node_works(n, m) && check_fit_for_master(&m->profile) &&
           serve_may_be_console(n, m) &&
           strcmp(m->profile.facts.kubernetes_version, n->facts.kubernetes_version) == 0;
}

/* Those who are to be masters by their configuration first, and whoever failed lately last. */
static struct member *choose_next_master(const struct node *n)
{
    struct member *best = NULL;
    for (EACH_MEMBER(m, n)) {
        if (!is_fit(n, m))
            continue;
        bool pinned = m->profile.role == ROLE_MASTER, best_pinned = best && best->profile.role == ROLE_MASTER;
        if (!best || m->master_failures < best->master_failures ||
            (m->master_failures == best->master_failures && pinned && !best_pinned))
            best = m;
    }
    return best;
}

static size_t count_fit(const struct node *n)
{
    size_t count = 0;
    for (EACH_MEMBER(m, n))
        count += is_fit(n, m);
    return count;
}

/* Of two masters neither may be lost: one alone is better off. So the first is made when a second can follow.
 */
static bool makes_weaker(const struct node *n)
{
    return n->masters.list.count == 1 && count_fit(n) < 2;
}

/* Since this host acts, or later: an earlier start of it heard whom it heard. */
static uint64_t silent_ms(const struct node *n, const struct member *m)
{
    uint64_t since = m->heard_ms > n->plan->acts_ms ? m->heard_ms : n->plan->acts_ms;
    since = m->etcd_up_ms > since ? m->etcd_up_ms : since;
    return node_lives(m) || n->now_ms < since ? 0 : n->now_ms - since;
}

/* Gone for good, as it said itself or as its silence is taken; or it asks to leave. */
static bool is_gone(const struct node *n, const struct member *m)
{
    if (masters_has_resigned(n, m) && !FAULT(RESIGNED_STAYS))
        return true;
    return m->evicted || m->state == STATE_LEFT || silent_ms(n, m) >= n->cfg.master_away_ms ||
           (m->self ? work_leaving(n) == LEAVE_REMOVAL : m->has_profile && m->profile.leave_nonce);
}

/* A worker that has just returned may have been cut off with the master, whose port comes up next. */
static bool has_replacement(const struct node *n)
{
    return n->plan->spare_ms && n->now_ms - n->plan->spare_ms >= RETURN_MS;
}

/* A master that stays away is replaced, not dropped: it may still come back where nobody can take its place.
 */
static const struct member *choose_master_to_remove(const struct node *n)
{
    const struct member *last = NULL;
    for (size_t i = 0; i < n->masters.list.count; i++) {
        const struct member *m = node_member(n, &n->masters.list.member[i]);
        if (!m)
            continue;
        bool leaves = is_gone(n, m) && silent_ms(n, m) < n->cfg.master_away_ms;
        if (leaves ||
            (is_gone(n, m) && (has_replacement(n) || n->masters.list.count > n->masters.list.wanted)))
            return m;
        if (!m->self && !peer_id_equal(&m->id, &n->masters.base.master))
            last = m;
    }
    return n->masters.list.count > n->masters.list.wanted ? last : NULL;
}

static uint8_t count_configured(const struct node *n)
{
    uint8_t most = n->cfg.masters;
    for (EACH_MEMBER(m, n))
        if (node_lives(m) && m->masters_wanted > most)
            most = m->masters_wanted;
    return most < MASTERS_WANTED_MAX ? most : MASTERS_WANTED_MAX;
}

/* ---- what the root side is told of them ---- */

static bool knows_all(const struct node *n)
{
    struct planes p;
    masters_planes(n, &p);
    for (size_t i = 0; i < p.count; i++)
        if (!p.host[i].address[0])
            return false;
    return p.count == n->masters.list.count;
}

/* Nobody stays in etcd who is no master: not one whose promotion failed, and not one that was lost. */
static void tidy_etcd(struct node *n)
{
    struct plan *p = n->plan;
    uint8_t blob[PLANES_BYTES];
    struct planes planes;
    p->tidy |=
        n->masters.list.count < p->tidy_count; /* a removal was accepted after the last attempt began */
    if (!p->tidy || p->step || n->now_ms < p->tidy_ms || !knows_all(n))
        return;
    masters_planes(n, &planes);
    struct step s = {.kind = STEP_ETCD_TIDY, .blob = blob, .blob_bytes = planes_encode(&planes, blob)};
    p->step = out_run(n, &part_masters_plan, &s, &n->me->id, 0);
    p->tidy_ms = n->now_ms + TIDY_MS;
    p->tidy_count = n->masters.list.count;
}

/* Only its agent may be silent: stopped, or starved. Its kubelet uses its own API server, so without etcd its
 * Node would become NotReady and lose its pods. Starts the check, and returns true until it has passed. */
static bool may_be_running(struct node *n, const struct member *m)
{
    uint8_t blob[PLANES_BYTES];
    struct planes all, one = {.count = 1};
    masters_planes(n, &all);
    const struct plane *its = planes_find(&all, m->profile.name);
    if (silent_ms(n, m) < n->cfg.master_away_ms || m->evicted || m->state == STATE_LEFT ||
        n->masters.list.count > n->masters.list.wanted || !its || !its->address[0] ||
        (m->etcd_down_ms && n->now_ms < m->etcd_down_ms + CHECKED_MS))
        return false;
    for (size_t i = 0; i < all.count; i++)
        if (&all.host[i] != its && strcmp(all.host[i].address, its->address) == 0)
            return false; /* another master has its address now, and would answer */
    one.host[0] = *its;
    struct step s = {.kind = STEP_ETCD_DOWN, .blob = blob, .blob_bytes = planes_encode(&one, blob)};
    if (!n->plan->check_step)
        n->plan->check_step = out_run(n, &part_masters_plan, &s, &m->id, 0);
    return true;
}

static void note_etcd_check(struct node *n, const struct running *run, const struct step_result *r)
{
    struct member *m = node_member(n, &run->subject);
    n->plan->check_step = 0;
    if (m && r->code)
        m->etcd_up_ms = n->now_ms;
    else if (m)
        m->etcd_down_ms = n->now_ms;
}

static void masters_plan_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct plan *p = n->plan;
    if (run->id == p->check_step)
        note_etcd_check(n, run, r);
    if (run->id != p->step)
        return;
    p->step = 0;
    p->tidy = r->code != 0 || n->masters.list.count < p->tidy_count;
    mem_clip_words(p->tidy_error, sizeof p->tidy_error, r->code && r->code != KPEER_ECANCELED ? r->text : "");
    if (r->code == 0)
        p->tidy_ms = 0; /* the pause is for what fails: who leaves next waits for none */
    masters_note_etcd(n, r->code == KPEER_ETIMEOUT);
}

/* ---- making one a master ---- */

static void pause_after_failure(struct node *n)
{
    struct plan *p = n->plan;
    p->retry_ms = n->now_ms + ((uint64_t)RETRY_MS << (p->failures < RETRY_MAX ? p->failures : RETRY_MAX));
    p->failures++;
}

static void give_promotion_up(struct node *n, const char *text)
{
    struct plan *p = n->plan;
    struct member *m = node_member(n, &p->who);
    if (m && m->master_failures < UINT8_MAX)
        m->master_failures++;
    text_format(p->error, sizeof p->error, "%s could not be made a master: %.100s", m ? m->name : "a host",
                text);
    p->order.number = 0;
    pause_after_failure(n);
    p->tidy = true;
}

void masters_plan_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply)
{
    struct plan *p = n->plan;
    struct master_list next;
    if (!p->order.number || number != p->order.number || !peer_id_equal(&m->id, &p->who))
        return;
    bool has_begun = p->heard_ms != 0;
    p->heard_ms = n->now_ms;
    mem_clip_words(p->said, sizeof p->said, reply->text);
    if (!reply->done)
        return;
    if (reply->code) {
        give_promotion_up(n, reply->code == KPEER_EVERSION && has_begun ? TOO_OLD : reply->text);
        return;
    }
    if (masters_has(n, &m->id)) {
        p->order.number = 0;
    } else if (masters_with(&n->masters.list, &m->id, &next) && masters_propose(n, &next) == 0) {
        p->order.number = 0;
        p->failures = 0;
        p->error[0] = '\0';
    } /* else it says so again */
}

/* For that member alone. */
static bool hand_key(struct node *n, const uint8_t *key, const struct member *m, struct rpc *o)
{
    struct shares_list list = {.count = 1, .needed = 1, .holder = {{.id = m->id}}};
    uint8_t random[SHARES_RANDOM_BYTES];
    cleanup_free uint8_t *bytes = NULL;
    memcpy(list.holder[0].box_pk, m->profile.box_pk, BOX_PK_BYTES);
    node_random_bytes(n, random, sizeof random);
    int rc = shares_seal(&list, key, random, NULL);
    sodium_memzero(random, sizeof random);
    if (rc || shares_encode(&list, &bytes, &o->promote.key_bytes, NULL) != 0 ||
        o->promote.key_bytes > sizeof o->promote.key)
        return false;
    memcpy(o->promote.key, bytes, o->promote.key_bytes);
    return true;
}

/* What a control plane is made from; the others keep copies. */
static void back_up(struct node *n)
{
    struct plan *p = n->plan;
    const char *error = backup_outcome(n);
    if (!error)
        return;
    if (p->backed_up) { /* it has ended, and there is none */
        text_format(p->error, sizeof p->error, "the backup for the new master fails%s%.120s",
                    error[0] ? ": " : "", error);
        pause_after_failure(n);
    } else {
        backup_now(n);
    }
    p->backed_up = !p->backed_up;
}

static void promote_member(struct node *n, const struct member *m)
{
    struct plan *p = n->plan;
    struct rpc o = {.number = node_random(n) | 1, .kind = RPC_PROMOTE, .promote.backup = *backup_latest(n)};
    const uint8_t *key = backup_fresh_key(n);
    if (!key) {
        back_up(n);
        return;
    }
    p->backed_up = false;
    if (!hand_key(n, key, m, &o))
        return;
    p->who = m->id;
    p->order = o;
    p->asked_ms = n->now_ms;
    p->look_ms = p->heard_ms = 0;
    p->said[0] = '\0';
    out_text(out_event(n, EVENT_MASTERS_CHANGED, &m->id), "promoting %s to master", m->name);
}

static void go_on(struct node *n)
{
    struct plan *p = n->plan;
    struct member *m = node_member(n, &p->who);
    uint64_t heard = p->heard_ms ? p->heard_ms : p->asked_ms;
    if (!m || m->state == STATE_LEFT || silent_ms(n, m) >= LOST_MS) /* it is busy, so it may be slow */
        give_promotion_up(n, "it is no longer reachable");
    else if (n->now_ms > heard + SILENT_MS)
        give_promotion_up(n, "it does not answer");
    else if (n->now_ms > p->asked_ms + LIMIT_MS) {
        give_promotion_up(n, TEXTF("it takes more than 30 minutes; its last message: %s", p->said));
    } else {
        rpc_send(n, m, &p->order);
    }
}

/* ---- the tick ---- */

static bool acts_for_cluster(const struct node *n)
{
    return node_is_acting(n) && work_has_joined(n) && !n->cfg.dry_run &&
           (work_leaving(n) == LEAVE_NONE || work_leaving(n) == LEAVE_REMOVAL);
}

static void next_thing(struct node *n)
{
    struct plan *p = n->plan;
    struct master_list next;
    const struct member *out = choose_master_to_remove(n), *in = choose_next_master(n);
    if (n->masters.list.number == 0 && masters_wanting(&n->masters.list, count_configured(n), &next)) {
        (void)masters_propose(n, &next);
    } else if (out && masters_without(&n->masters.list, &out->id, &next)) {
        p->tidy |= !may_be_running(n, out) && masters_propose(n, &next) == 0;
    } else if (masters_want_more(n) && in && !makes_weaker(n) && work_is_ready(n) && !p->tidy && !p->step &&
               n->now_ms >= p->retry_ms && !masters_are_final(n)) {
        promote_member(n, in);
    }
}

static void masters_plan_tick(struct node *n)
{
    struct plan *p = n->plan;
    if (n->stopped || !acts_for_cluster(n)) {
        p->acts_ms = p->spare_ms = 0;
        p->order.number = 0;
        return;
    }
    if (!p->acts_ms) {
        p->acts_ms = n->now_ms;
        p->tidy = n->masters.list.number > 0;
    }
    if (n->now_ms < p->look_ms)
        return;
    p->look_ms = n->now_ms + LOOK_MS;
    if (!choose_next_master(n))
        p->spare_ms = 0;
    else if (!p->spare_ms)
        p->spare_ms = n->now_ms;
    if (p->order.number) {
        go_on(n);
        return;
    }
    if (operation_active(n)) /* which in turn waits for a promotion that was begun */
        return;
    tidy_etcd(n);
    next_thing(n);
}

/* One master that is to stay the only one has nothing to look after. */
static uint64_t masters_plan_wake(struct node *n)
{
    const struct plan *p = n->plan;
    if (!acts_for_cluster(n) || n->stopped || (n->masters.list.number == 0 && count_configured(n) <= 1))
        return UINT64_MAX;
    return p->look_ms;
}

/* ---- what is shown ---- */

/* Why a member cannot be one; empty: it can, or is one, or is not here. */
static void explain_unfit(const struct node *n, const struct member *m, char *out, size_t room)
{
    const struct facts *f = &m->profile.facts;
    out[0] = '\0';
    if (m->self || m->state != STATE_ALIVE || m->evicted || !m->has_profile || masters_has(n, &m->id) ||
        is_fit(n, m))
        return;
    if (m->is_too_old)
        text_format(out, room, "%s has a kpeer that is too old", m->name);
    else if (!node_in_cluster(n, m) || !health_node_works(n, m) || !m->further)
        snprintf(out, room, "%s is not ready", m->name);
    else if (m->profile.role == ROLE_WORKER)
        snprintf(out, room, "%s has role: worker", m->name);
    else if (!check_fit_for_master(&m->profile))
        snprintf(out, room, "%s has %u CPUs and %u MB", m->name, CHECK_AMOUNT(f->cpus),
                 CHECK_AMOUNT(f->memory_mb));
    else if (!serve_may_be_console(n, m))
        snprintf(out, room, "%s may not have the admin kubeconfig (roles.console)", m->name);
    else
        snprintf(out, room, "%s has Kubernetes %s, and the master %s", m->name, f->kubernetes_version,
                 n->facts.kubernetes_version);
}

static void tell_unfit(const struct node *n, struct rpc_reply *out)
{
    char each[160];
    size_t fit = count_fit(n), used;
    if (fit)
        text_format(out->text, sizeof out->text, "only %s is eligible, and two masters tolerate no failure",
                    choose_next_master(n)->name);
    else
        text_format(out->text, sizeof out->text,
                    "no other host is eligible: a master needs %d CPUs and %d MB", CHECK_MASTER_CPUS,
                    CHECK_MASTER_MEMORY_MB);
    if (n->masters.list.count == 2)
        mem_clip_words(out->text, sizeof out->text,
                       "no other host is eligible, and if one of these two is lost, the API stops");
    for (size_t i = 0; i < n->member_count && (used = strlen(out->text)) < 120; i++) {
        explain_unfit(n, n->member[i], each, sizeof each);
        if (each[0])
            text_format(out->text + used, sizeof out->text - used, "; %s", each);
    }
    text_format(
        out->hint, sizeof out->hint,
        "let another host join that has %d CPUs and %d MB: `sudo kpeer up`; or: `sudo kpeer masters 1`",
        CHECK_MASTER_CPUS, CHECK_MASTER_MEMORY_MB);
    out->code = KPEER_ESTATE;
}

void masters_plan_word(const struct node *n, struct rpc_reply *out)
{
    const struct plan *p = n->plan;
    const struct member *who = p->order.number ? node_member(n, &p->who) : NULL;
    *out = (struct rpc_reply){.done = true};
    if (n->masters.list.count >= n->masters.list.wanted)
        return;
    if (masters_are_final(n)) {
        *out = rpc_done(KPEER_ELIMIT, MASTERS_FINAL, "to start over, on a worker: `sudo kpeer restore`");
    } else if (who) {
        text_format(out->text, sizeof out->text, "promoting %s%s%s", who->name, p->said[0] ? ": " : "",
                    p->said);
    } else if (p->error[0] && n->now_ms < p->retry_ms) {
        out->code = KPEER_EIO;
        mem_copy_text(out->text, sizeof out->text, p->error);
        text_format(out->hint, sizeof out->hint,
                    "it is retried in %llu min; on %s: `sudo journalctl -u kpeer -n 50`",
                    (unsigned long long)(p->retry_ms - n->now_ms) / 60000 + 1, n->cfg.name);
    } else if (operation_active(n)) {
        text_format(out->text, sizeof out->text, "after the %s that is in progress",
                    operation_name(n->latest_plan->kind));
    } else if (!choose_next_master(n) || makes_weaker(n)) {
        tell_unfit(n, out);
    }
}

static void list_conditions(const struct node *n, struct conditions *list)
{
    if (n->plan->tidy && n->plan->tidy_error[0] && node_is_acting(n))
        conditions_add(list, probe_condition(PROBE_ETCD_MEMBERS),
                       "kpeer retries; check etcd: `kubectl -n kube-system get pods -l component=etcd`",
                       "etcd's list of members cannot be updated: %s", n->plan->tidy_error);
}

bool masters_is_promoting(const struct node *n, const struct member *m)
{
    return n->plan->order.number && peer_id_equal(&n->plan->who, &m->id);
}

const struct part part_masters_plan = {.conditions = list_conditions,
                                       .tick = masters_plan_tick,
                                       .wake = masters_plan_wake,
                                       .result = masters_plan_result};
