/*
 * A master that was lost for good. A user restores a backup on another member, which becomes the master of
 * the same cluster: it holds the cluster's own authority by then, and signs that it is the master with it.
 * The others have their root side check that, and lead this host's way to the API there; from then on they go
 * by the new master in all that they asked the old one for.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/masters/masters_state.h"

#define TELL_MS  5000
#define RETRY_MS 10000
#define RIVAL_MS 20000 /* whoever restores says so every TELL_MS */

/* ---- who it is ---- */

void succeed_apply(struct node *n)
{
    struct succession s;
    if (!n->committed || !n->master->blob ||
        succession_decode(n->master->blob, n->master->blob_bytes, &s, NULL) != 0 ||
        strcmp(s.cluster_id, n->record.cluster_id) != 0)
        return;
    n->master->number = s.number;
    n->acting.id = n->master->id = s.master;
    memcpy(n->acting.name, s.name, sizeof n->acting.name);
    memcpy(n->master->address, s.address, sizeof n->master->address);
    masters_begin(n);
}

/* Takes it in for good; `blob` was proven by the executor of this host. */
static void adopt_succession(struct node *n, const uint8_t *blob, size_t bytes)
{
    struct master *m = n->master;
    struct pack_writer w;
    uint8_t *copy = node_copy(n, blob, bytes);
    if (!copy)
        return;
    free(m->blob);
    m->blob = copy;
    m->blob_bytes = bytes;
    succeed_apply(n);
    pack_writer_init(&w, SUCCESSION_MAX);
    pack_put_raw(&w, blob, bytes);
    node_persist(n, STORE_MASTER, &w);
    out_text(out_event(n, EVENT_MASTER, &n->acting.id), "%s is the master now, at %s", n->acting.name,
             m->address);
    n->formation_stale = true;
    net_stir(n);
}

int succeed_load(struct node *n, const struct stored *s, struct err *err)
{
    struct succession v;
    if (!s->bytes)
        return 0;
    int rc = succession_decode(s->bytes, s->n, &v, err);
    if (rc)
        return err_wrap(err, "the stored master");
    n->master->blob = node_copy(n, s->bytes, s->n);
    if (!n->master->blob)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    n->master->blob_bytes = s->n;
    succeed_apply(n);
    return 0;
}

static void succeed_free(struct node *n)
{
    free(n->master->blob);
    free(n->master->next);
}

/* ---- restoring ---- */

const char *succeed_why_not(const struct node *n, char hint[static ERR_HINT_BYTES])
{
    text_format(hint, ERR_HINT_BYTES, "to see what it is waiting for: `sudo kpeer status`");
    if (!n->committed || !work_is_member(n))
        return "this host is not part of a cluster";
    if (!n->address[0])
        return "this host has no verified address";
    if (node_is_acting(n)) {
        text_format(hint, ERR_HINT_BYTES,
                    "to roll the running cluster back: `sudo kpeer restore --to latest`");
        return "this host is the master";
    }
    if (masters_live(n)) {
        text_format(hint, ERR_HINT_BYTES,
                    "a restore is for a master that is lost; if it is, switch it off, and wait until kpeer "
                    "members shows failed");
        return n->masters.list.count > 1 ? "a majority of the masters is alive" : "the master is alive";
    }
    if (succeed_rival(n)) {
        text_format(hint, ERR_HINT_BYTES, "to see when %.64s is the master: `sudo kpeer members`",
                    succeed_rival(n)->name);
        return "another member is restoring the cluster";
    }
    return NULL;
}

const struct member *succeed_rival(const struct node *n)
{
    const struct master *o = n->master;
    const struct member *m =
        o->rival_ms && n->now_ms < o->rival_ms + RIVAL_MS ? node_member(n, &o->rival) : NULL;
    return m && m->state == STATE_ALIVE ? m : NULL;
}

/* Two at once: the one with the lower id goes on. */
static void take_rival(struct node *n, const struct member *m)
{
    struct master *o = n->master;
    if (!node_has_joined(n, m) || m->evicted || masters_live(n) ||
        (o->restores && peer_id_compare(&n->me->id, &m->id) < 0))
        return;
    o->rival = m->id;
    o->rival_ms = n->now_ms;
    if (!o->restores || o->yields[0])
        return;
    mem_clip_text(o->yields, sizeof o->yields, m->name);
    out_cancel(n, o->step);
}

void succeed_begin(struct node *n, uint64_t request, const struct step_backup *which,
                   const uint8_t key[static SHARES_KEY_BYTES])
{
    struct succession next = {.number = n->master->number + 1, .master = n->me->id};
    struct step s = work_step(n, STEP_RESTORE);
    uint8_t *blob = NULL;
    memcpy(next.cluster_id, n->record.cluster_id, sizeof next.cluster_id);
    memcpy(next.name, n->cfg.name, sizeof next.name);
    memcpy(next.address, n->address, sizeof next.address);
    if (succession_encode(&next, &blob, &s.blob_bytes, NULL) != 0) {
        n->no_memory = true;
        return;
    }
    s.backup = *which;
    s.blob = blob;
    memcpy(s.backup_key, key, sizeof s.backup_key);
    work_cancel(n); /* what goes by the lost master would not end */
    n->master->step = out_run(n, &part_succeed, &s, &n->me->id, request);
    n->master->request = request;
    n->master->restores = n->master->step != 0;
    n->master->yields[0] = '\0';
    n->master->tell_ms = n->now_ms;
    if (!n->master->step)
        out_reply(n, request, KPEER_ELIMIT, "too many operations are in progress; try again", "");
    free(blob);
}

static void end_restore(struct node *n, const struct step_result *r)
{
    n->master->restores = false;
    const char *text = TEXTF(
        "%s restores the cluster at the same time: this host has stopped its own restore", n->master->yields);
    out_reply(n, n->master->request, r->code,
              !r->code               ? "this host is the master now"
              : n->master->yields[0] ? text
                                     : r->text,
              r->hint);
    n->master->request = 0;
    if (r->code)
        return;
    /* A control plane that is taken away again if another one turns out to be the master. */
    n->control->plane = PLANE_MADE;
    memcpy(n->control->plane_at, n->address, sizeof n->control->plane_at);
    if (r->blob_bytes)
        adopt_succession(n, r->blob, r->blob_bytes);
    masters_persist(n);
    work_restored(n);
    n->master->steered = true;
    n->master->tell_ms = n->now_ms;
}

/* ---- the others ---- */

static void say_restoring(struct node *n)
{
    for (EACH_MEMBER(m, n))
        if (net_reachable(m))
            net_send(n, m, MSG_RESTORING, SEND_NOTHING);
}

/* Of two that were restored at once, out of each other's sight, the one with the lower id stays. */
static bool is_later(const struct node *n, const struct succession *s)
{
    return s->number > n->master->number ||
           (s->number == n->master->number && peer_id_compare(&s->master, &n->master->id) < 0);
}

static void tell_others(struct node *n)
{
    for (size_t i = 0; i < n->member_count; i++) {
        if (net_reachable(n->member[i]))
            net_send(n, n->member[i], MSG_MASTER, SEND_BIN(n->master->blob, n->master->blob_bytes));
    }
}

static void take_succession(struct node *n, struct pack_reader *r)
{
    size_t bytes = 0;
    const uint8_t *blob = pack_bin(r, 1, SUCCESSION_MAX, &bytes);
    struct succession s;
    if (pack_bad(r) || n->master->step || succession_decode(blob, bytes, &s, NULL) != 0 ||
        strcmp(s.cluster_id, n->record.cluster_id) != 0 || !is_later(n, &s) || n->cfg.dry_run)
        return;
    uint8_t *copy = node_copy(n, blob, bytes);
    if (!copy)
        return;
    free(n->master->next);
    n->master->next = copy;
    n->master->next_bytes = bytes;
}

void succeed_message(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    if (type == MSG_RESTORING)
        take_rival(n, m);
    else
        take_succession(n, r);
}

static void begin_steering(struct node *n, const uint8_t *blob, size_t bytes)
{
    struct step s = work_step(n, STEP_LEAD_TO_SUCCESSOR);
    s.blob = blob;
    s.blob_bytes = bytes;
    n->master->step = out_run(n, &part_succeed, &s, &n->me->id, 0);
}

static void end_steering(struct node *n, const struct step_result *r)
{
    struct master *m = n->master;
    uint8_t *next = m->next;
    bool is_verified = r->code == 0 || r->blob_bytes > 0;
    m->next = NULL;
    if (is_verified && next)
        adopt_succession(n, next, m->next_bytes);
    free(next);
    masters_way_refresh(n);
    m->steered = r->code == 0;
    m->retry_ms = n->now_ms + RETRY_MS;
    if (r->code == 0 && work_has_joined(n))
        work_end_backoff(n); /* its proof may have waited for the lost master */
}

static void succeed_result(struct node *n, const struct running *run, const struct step_result *r)
{
    if (run->id != n->master->step)
        return;
    n->master->step = 0;
    if (run->kind == STEP_RESTORE)
        end_restore(n, r);
    else
        end_steering(n, r);
}

/* A rule that a restart, or a firewall's, took away is put back at each start of the agent. */
static bool has_to_steer(const struct node *n)
{
    const struct master *m = n->master;
    if (n->masters.list.number > 0 && !m->next)
        return false; /* masters_way.c does, to any of several */
    return !m->step && (m->next || (m->number && !m->steered && !node_is_acting(n))) &&
           work_leaving(n) == LEAVE_NONE;
}

static void succeed_tick(struct node *n)
{
    struct master *m = n->master;
    if (n->stopped || !n->committed || n->cfg.dry_run)
        return;
    if (!m->heard_ms || masters_live(n))
        m->heard_ms = n->now_ms;
    if (m->restores && n->now_ms >= m->tell_ms) {
        m->tell_ms = n->now_ms + TELL_MS;
        say_restoring(n);
    }
    if (has_to_steer(n) && n->now_ms >= m->retry_ms)
        begin_steering(n, m->next ? m->next : m->blob, m->next ? m->next_bytes : m->blob_bytes);
    if (m->number && node_is_acting(n) && n->now_ms >= m->tell_ms) {
        m->tell_ms = n->now_ms + TELL_MS;
        tell_others(n);
    }
}

static uint64_t succeed_wake(struct node *n)
{
    const struct master *m = n->master;
    if (!n->committed)
        return UINT64_MAX;
    if (m->restores)
        return m->tell_ms;
    if (has_to_steer(n))
        return m->retry_ms;
    return m->number && node_is_acting(n) ? m->tell_ms : UINT64_MAX;
}

/* The founder comes back: what it has is the cluster as it was when it was lost. */
bool succeed_is_replaced(const struct node *n)
{
    return n->master->number && work_is_founder(n) && n->control->plane == PLANE_FOUNDED &&
           !node_is_master(n);
}

void succeed_show_error(const struct node *n, struct node_status *out)
{
    if (succeed_is_replaced(n))
        status_error(
            out, MATTER_REPLACED, "`sudo kpeer leave --force`; then, to be a worker: `sudo kpeer up`",
            "the cluster was restored on %s: the control plane on this host is out of date", n->acting.name);
}

bool succeed_is_awaited(const struct node *n)
{
    return n->master->number && !n->master->steered && !node_is_master(n) && n->masters.list.number == 0;
}

bool succeed_is_busy(const struct node *n)
{
    return n->master->step != 0;
}

bool succeed_is_restoring(const struct node *n)
{
    return n->master->step && n->master->request;
}

uint64_t succeed_master_seen_ms(const struct node *n)
{
    return n->master->heard_ms;
}

const struct part part_succeed = {
    .tick = succeed_tick, .wake = succeed_wake, .free = succeed_free, .result = succeed_result};
