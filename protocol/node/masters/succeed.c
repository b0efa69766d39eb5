/*
 * A master that was lost for good. A user restores a backup on another member, which becomes the master of
 * the same cluster: it holds the cluster's own authority by then, and signs that it is the master with it.
 * The others have their root side check that, and lead this host's way to the API there; from then on they go
 * by the new master in all that they asked the old one for. The last of several masters does the same with
 * its own data. sides.c decides what happens if masters that were believed lost meet such a cluster.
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
    n->master->held = s;
    n->masters.overruled = s.overruled;
    if (s.overrules && s.row == n->masters.base.succession)
        return;
    n->acting.id = s.master;
    memcpy(n->acting.name, s.name, sizeof n->acting.name);
    masters_begin(n);
}

static void report_succession(struct node *n, bool changes_row)
{
    const struct succession *s = &n->master->held;
    struct action *event = out_event(n, EVENT_MASTER, &n->acting.id);
    if (!s->overrules)
        out_text(event, "%s is the master now, at %s", s->name, s->address);
    else if (changes_row)
        out_text(event, "the forced restore is undone, because the original cluster has kept running");
    else
        out_text(event, "a forced restore on another host is undone, because this cluster has kept running");
}

/* Takes it in for good; `blob` was proven by the executor of this host. */
static void adopt_succession(struct node *n, const uint8_t *blob, size_t bytes)
{
    struct master *m = n->master;
    struct pack_writer w;
    uint32_t row = m->held.row;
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
    report_succession(n, m->held.row != row);
    if (m->held.row != row) {
        sides_forget(n);
        masters_hear_grant(n);
        further_push(n); /* its workers wait for its new row, and the new masters send their lists */
    }
    m->tell_ms = n->now_ms;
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

void succeed_begin(struct node *n, const struct succeed_order *order)
{
    struct succession next = {.master = n->me->id};
    struct step s = work_step(n, masters_has_own_data(n) ? STEP_REBUILD : STEP_RESTORE);
    uint64_t request = order->request;
    uint8_t *blob = NULL;
    succession_number_restore(&next, &n->master->held, order->by_minority);
    memcpy(next.cluster_id, n->record.cluster_id, sizeof next.cluster_id);
    memcpy(next.name, n->cfg.name, sizeof next.name);
    memcpy(next.address, n->address, sizeof next.address);
    if (succession_encode(&next, &blob, &s.blob_bytes, NULL) != 0) {
        n->no_memory = true;
        return;
    }
    s.backup = order->backup;
    s.blob = blob;
    if (s.kind == STEP_RESTORE)
        memcpy(s.backup_key, order->key, sizeof s.backup_key);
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
    masters_set_plane(n, PLANE_MADE);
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

/* The masters of an overruling side may have lost their majority since, and then none of them acts. */
static bool has_to_tell(const struct node *n)
{
    return n->master->blob && (node_is_acting(n) || (n->master->held.overrules && masters_has_own_data(n)));
}

static void tell_others(struct node *n)
{
    for (size_t i = 0; i < n->member_count; i++) {
        if (net_reachable(n->member[i]))
            net_send(n, n->member[i], MSG_MASTER, SEND_BIN(n->master->blob, n->master->blob_bytes));
    }
}

void succeed_take(struct node *n, const uint8_t *blob, size_t bytes)
{
    struct succession s;
    if (n->master->step || succession_decode(blob, bytes, &s, NULL) != 0 ||
        strcmp(s.cluster_id, n->record.cluster_id) != 0 || !succession_is_later(&s, &n->master->held) ||
        n->cfg.dry_run)
        return;
    enum sides_verdict verdict = sides_judge(n, &s);
    uint8_t *copy = verdict == SIDES_WAIT ? NULL : node_copy(n, blob, bytes);
    if (!copy)
        return;
    free(n->master->next);
    n->master->next = copy;
    n->master->next_bytes = bytes;
    n->master->overrules_next = verdict == SIDES_OVERRULE;
}

void succeed_message(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    size_t bytes = 0;
    if (type == MSG_RESTORING) {
        take_rival(n, m);
        return;
    }
    const uint8_t *blob = pack_bin(r, 1, SUCCESSION_MAX, &bytes);
    if (!pack_bad(r))
        succeed_take(n, blob, bytes);
}

static void run_with_succession(struct node *n, enum step_kind kind, const uint8_t *blob, size_t bytes)
{
    struct step s = work_step(n, kind);
    s.blob = blob;
    s.blob_bytes = bytes;
    n->master->step = out_run(n, &part_succeed, &s, &n->me->id, 0);
}

/* All zeros if there is none. */
static struct succession read_next(const struct node *n)
{
    struct succession s = {0};
    if (n->master->next)
        (void)succession_decode(n->master->next, n->master->next_bytes, &s, NULL);
    return s;
}

static void drop_next(struct node *n)
{
    free(n->master->next);
    n->master->next = NULL;
}

static void begin_steering(struct node *n)
{
    const struct master *m = n->master;
    const struct succession next = read_next(n);
    if (!m->next)
        run_with_succession(n, STEP_LEAD_TO_SUCCESSOR, m->blob, m->blob_bytes);
    else if (m->overrules_next || (next.overrules && next.row == m->held.row))
        run_with_succession(n, STEP_SUCCESSION_VERIFY, m->next, m->next_bytes);
    else if (next.overrules)
        run_with_succession(n, STEP_RETURN_TO_MAJORITY, m->next, m->next_bytes);
    else
        run_with_succession(n, STEP_LEAD_TO_SUCCESSOR, m->next, m->next_bytes);
}

static void end_steering(struct node *n, const struct step_result *r)
{
    struct master *m = n->master;
    bool is_verified = r->code == 0 || r->blob_bytes > 0;
    if (is_verified && read_next(n).round)
        masters_retire_plane(n); /* it may be on the list of the side that wins in the end */
    if (is_verified && m->next)
        adopt_succession(n, m->next, m->next_bytes);
    drop_next(n);
    masters_way_refresh(n);
    if (m->held.overrules)
        masters_way_doubt(n); /* the rule may still lead to the overruled master */
    m->steered = r->code == 0;
    m->retry_ms = n->now_ms + RETRY_MS;
    if (r->code == 0 && work_has_joined(n))
        work_end_backoff(n); /* its proof may have waited for the lost master */
}

/* ---- overruling a restore ---- */

static void begin_overruling(struct node *n, const struct succession *restore)
{
    const struct succession *held = &n->master->held;
    struct succession answer = {.number = held->number,
                                .round = restore->round + 1,
                                .overrules = true,
                                .overruled = restore->master,
                                .row = held->row,
                                .master = n->masters.base.master};
    cleanup_free uint8_t *blob = NULL;
    size_t bytes = 0;
    memcpy(answer.cluster_id, n->record.cluster_id, sizeof answer.cluster_id);
    memcpy(answer.name, held->row ? held->name : n->record.founder_name, sizeof answer.name);
    masters_default_address(n, answer.address);
    if (succession_encode(&answer, &blob, &bytes, NULL) != 0) {
        n->no_memory = true;
        return;
    }
    run_with_succession(n, STEP_OVERRULE, blob, bytes);
}

static void end_verifying(struct node *n, const struct step_result *r)
{
    struct master *m = n->master;
    const struct succession next = read_next(n);
    if (r->code)
        m->retry_ms = n->now_ms + RETRY_MS;
    else if (m->overrules_next)
        begin_overruling(n, &next);
    else
        adopt_succession(n, m->next, m->next_bytes);
    drop_next(n);
}

static void end_overruling(struct node *n, const struct step_result *r)
{
    if (r->code == 0 && r->blob_bytes)
        adopt_succession(n, r->blob, r->blob_bytes);
    else if (r->code == KPEER_ENOTFOUND) /* it had set its data aside, and crashed before it stored that */
        masters_retire_plane(n);
    else
        n->master->retry_ms = n->now_ms + RETRY_MS;
}

static void succeed_result(struct node *n, const struct running *run, const struct step_result *r)
{
    if (run->id != n->master->step)
        return;
    n->master->step = 0;
    if (run->kind == STEP_RESTORE || run->kind == STEP_REBUILD)
        end_restore(n, r);
    else if (run->kind == STEP_SUCCESSION_VERIFY)
        end_verifying(n, r);
    else if (run->kind == STEP_OVERRULE)
        end_overruling(n, r);
    else
        end_steering(n, r);
}

/* ---- the tick ---- */

/* A rule that a restart, or a firewall's, took away is put back at each start of the agent. */
static bool has_to_steer(const struct node *n)
{
    const struct master *m = n->master;
    if (n->masters.list.number > 0 && !m->next)
        return false; /* masters_way.c does, to any of several */
    return !m->step && (m->next || (m->held.row && !m->steered && !node_is_acting(n))) &&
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
        begin_steering(n);
    if (has_to_tell(n) && n->now_ms >= m->tell_ms) {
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
    return has_to_tell(n) ? m->tell_ms : UINT64_MAX;
}

/* The founder comes back: what it has is the cluster as it was when it was lost. */
bool succeed_is_replaced(const struct node *n)
{
    return n->master->held.row && work_is_founder(n) && n->control->plane == PLANE_FOUNDED &&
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
    return n->master->held.row && !n->master->steered && !node_is_master(n) && n->masters.list.number == 0;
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
