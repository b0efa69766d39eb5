/* A worker becomes a master when the acting master says so, and a former master a worker again. */
#include <sodium.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/acting/acting_state.h"

#define FRESH_MS    2000   /* a master repeats its order within this time */
#define REJOIN_MS   120000 /* after a demotion, the host verifies its Node again */
#define STRAY_MS    60000  /* a control plane that no list names for so long is taken away */
#define STRAY_SHIFT 6      /* … and after failures, doubled with each one in a row */

static bool open_key(const struct node *n, const struct rpc *o, uint8_t key[static SHARES_KEY_BYTES])
{
    uint8_t share[1][SHARES_SHARE_BYTES];
    struct shares_list list;
    bool opened = shares_decode(o->promote.key, o->promote.key_bytes, &list, NULL) == 0 && list.count == 1 &&
                  list.needed == 1 && shares_open(n->me, list.holder[0].box, share[0]) == 0 &&
                  shares_join(&list, (const uint8_t(*)[SHARES_SHARE_BYTES])share, key) == 0;
    sodium_memzero(share, sizeof share);
    return opened;
}

/* With an order: become a master by it. */
static uint32_t run_with_planes(struct node *n, enum step_kind kind, const struct rpc *order)
{
    uint8_t blob[PLANES_BYTES];
    struct step s = work_step(n, kind);
    struct planes planes;
    masters_planes(n, &planes);
    s.blob = blob;
    s.blob_bytes = planes_encode(&planes, blob);
    if (order) {
        s.backup = order->promote.backup;
        if (!open_key(n, order, s.backup_key))
            return 0;
    }
    return out_run(n, &part_masters_order, &s, &n->me->id, 0);
}

static bool has_backup(const struct node *n, const struct masters_task *t)
{
    return memcmp(backup_latest(n), &t->order.promote.backup, sizeof(struct step_backup)) == 0;
}

static void begin_promotion(struct node *n, struct masters_task *t)
{
    t->news = (struct rpc_reply){0};
    t->copies = false;
    if (n->now_ms < t->rejoin_ms && !health_node_works(n, n->self)) {
        mem_copy_text(t->news.text, sizeof t->news.text, "rejoins as a worker first");
    } else if (!health_node_works(n, n->self) || !n->address[0] || !n->cfg.upkeep) {
        t->news =
            rpc_done(KPEER_ESTATE,
                     n->cfg.upkeep ? "it is not ready" : "it keeps no backups, which a new master needs", "");
    } else if (masters_has_plane(n)) {
        if (!t->demote_step)
            t->demote_step = run_with_planes(n, STEP_DEMOTE, NULL);
        mem_copy_text(t->news.text, sizeof t->news.text, "removes its former control plane");
    } else if (!has_backup(n, t)) {
        backup_copy(n, &t->order.promote.backup);
        t->copies = true;
        mem_copy_text(t->news.text, sizeof t->news.text, "copies the cluster's backup");
    } else if (!work_running(n) && !succeed_is_busy(n)) {
        masters_keep_plane(n, NULL);
        memcpy(t->address, n->address, sizeof t->address);
        t->list = n->masters.list.number;
        t->step = run_with_planes(n, STEP_PROMOTE, &t->order);
    }
}

void masters_serve_promote(struct node *n, struct member *m, const struct rpc *rpc)
{
    struct masters_task *t = n->masters_task;
    if (!rpc->number || !work_has_joined(n) || !peer_id_equal(&m->id, &n->acting.id) || work_leaving(n))
        return;
    if (node_is_master(n) && !masters_share_row(n, m))
        return; /* this host's control plane is not of the cluster that asks */
    if (t->order.number != rpc->number) {
        if (t->step || t->demote_step)
            return; /* what another master began ends first */
        *t = (struct masters_task){.order = *rpc, .asker = m->id, .rejoin_ms = t->rejoin_ms};
    }
    t->ordered_ms = n->now_ms;
    if (masters_has(n, &n->me->id) && !t->step)
        t->news = (struct rpc_reply){.done = true};
    else if (!t->step && !t->news.done)
        begin_promotion(n, t);
    rpc_answer(n, m, RPC_PROMOTE, rpc->number, &t->news);
}

/* The copy of the backup has come: no need to wait until the order is repeated. */
static void promote_when_copied(struct node *n)
{
    struct masters_task *t = n->masters_task;
    if (!t->copies || !has_backup(n, t))
        return;
    t->copies = false;
    if (n->now_ms < t->ordered_ms + FRESH_MS && peer_id_equal(&t->asker, &n->acting.id) && !work_leaving(n))
        begin_promotion(n, t);
}

static void masters_task_progress(struct node *n, const struct step_progress *p, const char *text)
{
    if (p->id == n->masters_task->step)
        mem_clip_words(n->masters_task->news.text, sizeof n->masters_task->news.text, text);
}

static void masters_task_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct masters_task *t = n->masters_task;
    struct member *asker = node_member(n, &t->asker);
    if (run->kind == STEP_DEMOTE) {
        uint32_t failures = masters_end_demotion(n, r);
        t->demote_step = 0;
        t->rejoin_ms = r->code ? 0 : n->now_ms + REJOIN_MS;
        t->stray_ms = n->now_ms + ((uint64_t)STRAY_MS << (failures < STRAY_SHIFT ? failures : STRAY_SHIFT));
        upkeep_look_soon(n); /* for what is kept of its data */
        /* A promotion that waited for it fails too. Otherwise it would block the repair of the cause. */
        if (r->code && t->order.number && !t->news.done)
            t->news = rpc_done(r->code, r->text, r->hint);
        return;
    }
    if (run->id != t->step)
        return;
    t->step = 0;
    t->stray_ms = n->now_ms + STRAY_MS;
    upkeep_look_soon(n); /* for what is kept of its data */
    t->news = rpc_done(r->code, r->text, r->hint);
    if (asker)
        rpc_answer(n, asker, RPC_PROMOTE, t->order.number, &t->news);
}

/* Fewer are wanted by now, or another one was made a master by who acts since. */
static void cancel_vain_promotion(struct node *n)
{
    const struct master_list *l = &n->masters.list;
    struct masters_task *t = n->masters_task;
    if (!t->step || l->number <= t->list || l->count < l->wanted || masters_has(n, &n->me->id))
        return;
    t->list = l->number;
    out_cancel(n, t->step);
}

/* A promotion that nobody waited for, or a master that was replaced: what is here is no part of the cluster.
 * The list may have been decided without this host's hearing of it, so it asks around for a while first. */
static void take_away_stray(struct node *n)
{
    struct masters_task *t = n->masters_task;
    bool stray = masters_has_plane(n) && !masters_has(n, &n->me->id) && !t->step && !t->demote_step &&
                 (work_leaving(n) == LEAVE_NONE || work_leaving(n) == LEAVE_REMOVAL) && work_has_joined(n);
    if (!stray || !n->address[0] || n->alive_count < 2) {
        t->stray_ms = 0;
        return;
    }
    if (!t->stray_ms) /* whoever was on the list knows that it was taken off */
        t->stray_ms = n->now_ms + (masters_ever_had(n, &n->me->id) || masters_is_retired(n) ? 0 : STRAY_MS);
    if (n->now_ms >= t->stray_ms && !work_running(n))
        t->demote_step = run_with_planes(n, STEP_DEMOTE, NULL);
}

static void masters_order_tick(struct node *n)
{
    if (n->stopped || !n->committed)
        return;
    if (masters_is_unlisted(n) && node_is_master(n) && n->address[0])
        masters_keep_plane(n, n->masters_task->address[0] ? n->masters_task->address : n->address);
    promote_when_copied(n);
    cancel_vain_promotion(n);
    take_away_stray(n);
}

static uint64_t masters_order_wake(struct node *n)
{
    return n->masters_task->stray_ms ? n->masters_task->stray_ms : UINT64_MAX;
}

bool masters_role_is_changing(const struct node *n)
{
    return n->masters_task->step || n->masters_task->demote_step;
}

const struct part part_masters_order = {.tick = masters_order_tick,
                                        .wake = masters_order_wake,
                                        .progress = masters_task_progress,
                                        .result = masters_task_result};
