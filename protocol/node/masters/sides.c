/*
 * A minority of the hosts may restore the cluster if its user forces that. The others may only be cut off, so
 * the two sides can meet again, and then one has to give way. The masters of the old side decide: if they
 * have kept running with a majority, they overrule the restore. If they were off, they follow it.
 *
 * No wall clock is involved. A restored master announces itself every few seconds. So masters have run apart
 * from it if they have had a majority for a minute when they first hear of it, or had one for a minute
 * without that host before they restarted. A forced restore waits longer than that for the masters.
 */
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/mem.h"
#include "protocol/node/masters/masters_state.h"

#define STORE_VERSION 1
#define LOOK_MS       5000
#define MINUTE_LOOKS  12
#define PAUSED_MS     30000 /* a host that has not checked for so long was suspended */
#define HOLD_MS       9000  /* for another master to overrule a restore, or for the masters to be heard */

/* ---- the hosts ---- */

static bool is_host(const struct node *n, const struct member *m)
{
    return m->self || (node_in_cluster(n, m) && view_shows(n, m));
}

static bool is_seen(const struct member *m)
{
    return m->self || node_lives(m);
}

bool sides_has_vote(const struct node *n, const struct member *m)
{
    return is_host(n, m) && (n->masters.list.count > 1 || !masters_has(n, &m->id));
}

struct sides_votes sides_count_votes(const struct node *n)
{
    struct sides_votes votes = {0};

    for (const EACH_MEMBER(m, n)) {
        if (!sides_has_vote(n, m))
            continue;
        votes.all++;
        votes.seen += is_seen(m);
    }
    votes.needed = votes.all / 2 + 1;
    return votes;
}

void sides_name_unseen(const struct node *n, char *out, size_t room)
{
    out[0] = '\0';
    for (const EACH_MEMBER(m, n))
        if (is_host(n, m) && !is_seen(m))
            mem_clip_words(out, room, TEXTF("%s%s%s", out, out[0] ? ", " : "", m->name));
}

/* This host, if it is one. */
static const struct member *find_surviving_master(const struct node *n)
{
    if (masters_has_own_data(n))
        return n->self;
    for (const EACH_MEMBER(m, n))
        if (masters_has(n, &m->id) && node_lives(m) && !masters_has_resigned(n, m))
            return m;
    return NULL;
}

void sides_advise(const struct node *n, struct restore_advice *out)
{
    const struct member *master = find_surviving_master(n);
    const struct sides_votes votes = sides_count_votes(n);

    *out = (struct restore_advice){.needs_force = votes.seen < votes.needed};
    if (master)
        mem_clip_text(out->master, sizeof out->master, master->profile.name);
    text_format(out->hint, sizeof out->hint, "on %.64s: `sudo kpeer restore%s`",
                master ? out->master : "a worker", out->needs_force ? " --force" : "");
}

/* ---- a master's memory of running without a host ---- */

static void persist_outlived(struct node *n)
{
    struct pack_writer w;
    size_t count = 0;

    if (FAULT(OUTLIVED_NOT_STORED))
        return;
    for (const EACH_MEMBER(m, n))
        count += m->is_outlived;
    pack_writer_init(&w, (size_t)MEMBERS_MAX * 2 * PEER_ID_BYTES);
    pack_put_array(&w, 2);
    pack_put_uint(&w, STORE_VERSION);
    pack_put_array(&w, count);
    for (const EACH_MEMBER(m, n))
        if (m->is_outlived)
            pack_put_bin(&w, m->id.b, sizeof m->id.b);
    node_persist(n, STORE_OUTLIVED, &w);
}

void sides_load(struct node *n, const struct stored *s)
{
    struct pack_reader r;

    if (!node_open_stored(&r, s, 2, STORE_VERSION))
        return;
    uint32_t count = pack_array(&r, 0, MEMBERS_MAX);
    for (uint32_t i = 0; i < count && !pack_bad(&r); i++) {
        struct peer_id id = {0};

        pack_bin_copy(&r, id.b, sizeof id.b);
        struct member *m = node_member(n, &id);
        if (m)
            m->is_outlived = true;
    }
    (void)pack_close(&r, NULL);
}

void sides_forget(struct node *n)
{
    bool is_stored = false;

    *n->sides = (struct sides){0};
    for (EACH_MEMBER(m, n)) {
        is_stored |= m->is_outlived;
        m->is_outlived = false;
        m->contrary_looks = 0;
    }
    if (is_stored)
        persist_outlived(n);
}

/* An only master also runs on a repair bench, without any network. That must not overrule a restore. */
static bool has_majority(const struct node *n)
{
    size_t hosts = 0;
    size_t seen = 0;

    if (!masters_has_own_data(n) || !masters_live(n))
        return false;
    for (const EACH_MEMBER(m, n)) {
        hosts += is_host(n, m);
        seen += is_host(n, m) && is_seen(m);
    }
    return n->masters.list.count > 1 || 2 * seen >= hosts;
}

/* True if `is_outlived` has changed. It does so after a minute, in both directions. */
static bool look_at_member(const struct node *n, struct member *m)
{
    bool is_absent = node_has_joined(n, m) && !is_seen(m);

    if (is_absent == m->is_outlived || n->sides->running_looks == 1)
        m->contrary_looks = 0;
    else
        m->contrary_looks++;
    if (m->contrary_looks < MINUTE_LOOKS)
        return false;
    m->contrary_looks = 0;
    m->is_outlived = is_absent;
    return true;
}

/* Needs no timer: each beacon is followed by a tick. */
static void sides_tick(struct node *n)
{
    struct sides *s = n->sides;
    bool has_changed = false;

    if (n->stopped || n->now_ms < s->looked_ms + LOOK_MS)
        return;
    if (n->now_ms > s->looked_ms + PAUSED_MS)
        s->running_looks = 0;
    s->looked_ms = n->now_ms;
    if (!has_majority(n)) {
        s->running_looks = 0;
        return;
    }
    s->running_looks++;
    for (EACH_MEMBER(m, n))
        has_changed |= look_at_member(n, m);
    if (has_changed)
        persist_outlived(n);
}

/* ---- the meeting ---- */

static bool has_run_without(const struct node *n, const struct peer_id *id)
{
    const struct member *m = node_member(n, id);

    if (FAULT(MAJORITY_YIELDS))
        return false;
    if (FAULT(RETURNED_OVERRULE) || (m && m->is_outlived))
        return true;
    return n->sides->running_looks > MINUTE_LOOKS && n->now_ms <= n->sides->looked_ms + PAUSED_MS;
}

static enum sides_verdict judge_as_master(struct node *n, const struct succession *s)
{
    struct sides *sides = n->sides;

    if (has_run_without(n, &s->master))
        return SIDES_OVERRULE;
    if (n->masters.list.count == 1)
        return SIDES_FOLLOW;
    if (!sides->contested_ms || n->now_ms > sides->contested_ms + PAUSED_MS)
        sides->contested_ms = n->now_ms;
    return n->now_ms >= sides->contested_ms + HOLD_MS ? SIDES_FOLLOW : SIDES_WAIT;
}

/* A worker that changed sides twice would lose its pods, so it stays with its masters until one follows. */
static enum sides_verdict judge_as_worker(struct node *n, const struct succession *s)
{
    if (n->now_ms >= n->master->heard_ms + HOLD_MS && !masters_live(n))
        return SIDES_FOLLOW;
    for (EACH_MEMBER(m, n)) {
        if (!masters_has(n, &m->id) || !net_reachable(m) || peer_id_equal(&m->id, &s->master))
            continue;
        if (m->masters_row >> 32 == s->row)
            return SIDES_FOLLOW;
        further_send(n, m, NULL, 0, false); /* it answers if it has a later row */
    }
    return SIDES_WAIT;
}

enum sides_verdict sides_judge(struct node *n, const struct succession *s)
{
    /* With a higher number, a majority had replaced this host's masters before that restore. */
    if (!succession_is_by_minority(s) || s->number > n->master->held.number || !work_has_joined(n))
        return SIDES_FOLLOW;
    return masters_has_own_data(n) ? judge_as_master(n, s) : judge_as_worker(n, s);
}

const struct part part_sides = {.tick = sides_tick};
