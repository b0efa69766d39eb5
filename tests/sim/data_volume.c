/* The actions follow master.c, host.c, restore.c and abandoned.c of peer/executor/backup/move, for one
 * volume. */
#include "tests/sim/data.h"

#define DISK_MISSING_MS 10000
#define IN(phase)       (1U << (phase))
#define ANY_PHASE       (~0U)

static bool has_disk(const struct world *w, const struct host *h)
{
    return w->now_ms >= h->data->disk_missing_until_ms;
}

/* ---- the periodic pass ---- */

static void finish_other_move(struct world *w, uint32_t id)
{
    struct data *d = w->data;
    const struct move_order *o = &d->move;
    if (!o->id || o->id == id)
        return;
    bool may_be_installed = o->restores && o->phase == MOVE_STOPPED;
    bool is_committed = o->phase == MOVE_COMMITTED || o->phase == MOVE_MOVED ||
                        (may_be_installed && o->target->data->receipt == o->id);
    if (d->volume_held && is_committed)
        d->volume_host = o->target;
    d->volume_held &= !is_committed && may_be_installed && o->source == o->target;
    d->move.id = 0;
}

static void finish_installation(struct host *h)
{
    if (h->data->is_installing) {
        h->data->volume = h->data->scratch;
        h->data->scratch = 0;
    }
    h->data->is_installing = false;
}

/* A copy that is not live gets another name, and so leaves the model. */
static void settle_host(struct world *w, struct host *h)
{
    finish_installation(h);
    if (w->data->move.id && h->data->mark == w->data->move.id)
        return;
    h->data->mark = h->data->scratch = 0;
    if (w->data->move.id)
        return;
    if (h == w->data->volume_host)
        w->data->volume_held = false;
    else
        h->data->volume = 0;
}

static void run_pass(struct world *w)
{
    for (EACH_HOST(master, w)) {
        const struct operation *o = host_runs(w, master) ? master->node->operation : NULL;
        if (!o || !o->term || !o->plan || !etcd_find(w, master))
            continue;
        bool is_moving = o->plan->state != OPERATION_ENDED && operation_type_of(o->plan->kind)->reconciled;
        finish_other_move(w, is_moving ? o->plan->id : 0);
        for (EACH_HOST(h, w))
            if (host_runs(w, h) && !wire_parted(w, master, h))
                settle_host(w, h);
    }
}

void volume_run_clients(struct world *w)
{
    struct data *d = w->data;
    run_pass(w);
    const struct host *h = d->volume_host;
    if (d->volume_held || !host_runs(w, h) || !has_disk(w, h))
        return;
    if (!version_contains(w, h->data->volume, d->volume_acknowledged))
        broken(w, 15, "the volume on %s lacks writes that no user has given up", h->name);
    d->volume_acknowledged = h->data->volume = version_after(w, h->data->volume);
}

const struct host *volume_find_leftover(const struct world *w)
{
    for (const EACH_HOST(h, w))
        if (h->data->mark || h->data->scratch || (h->data->volume && h != w->data->volume_host))
            return h;
    return NULL;
}

void volume_check_end(struct world *w)
{
    if (w->data->volume_held)
        broken(w, 14, "the volume's pods are still stopped");
    if (volume_find_leftover(w))
        broken(w, 14, "%s still has a mark or a copy of the volume", volume_find_leftover(w)->name);
}

static int need_order(const struct world *w, const struct host *h, unsigned phases)
{
    if (!etcd_find(w, h))
        return ACTION_WAITS;
    if (w->data->move.id != h->data->request.id)
        return KPEER_ENOTFOUND;
    return phases & IN(w->data->move.phase) ? 0 : KPEER_ESTATE;
}

/* ---- the master ---- */

static int advance_order(struct world *w, const struct host *h, unsigned from, enum move_phase to)
{
    int code = need_order(w, h, from | IN(to));
    if (!code)
        w->data->move.phase = to;
    return code;
}

static int select_volume(struct world *w, struct host *h, const struct task *t)
{
    struct migration *m = &h->data->request;
    if (etcd_find(w, h))
        finish_other_move(w, m->id);
    memcpy(m->source, w->data->volume_host->name, sizeof m->source);
    memset(m->volume[0], 'a', sizeof m->volume[0] - 1);
    m->volume_count = t->task == TASK_RESTORE_CHECK || strcmp(m->source, m->target) != 0;
    return 0;
}

static int create_order(struct world *w, struct host *h, const struct task *t)
{
    const struct migration *m = &h->data->request;
    int code = need_order(w, h, ANY_PHASE);
    if (code != KPEER_ENOTFOUND)
        return code;
    finish_other_move(w, m->id);
    if (host_named(w, m->source) != w->data->volume_host)
        return KPEER_ESTATE;
    w->data->move = (struct move_order){m->id, MOVE_COPYING, t->task == TASK_RESTORE_BEGIN,
                                        w->data->volume_host, host_named(w, m->target)};
    return 0;
}

static int hold_volume(struct world *w, struct host *h, const struct task *t)
{
    int code = need_order(w, h, IN(MOVE_COPYING) | IN(MOVE_STOPPED));
    w->data->volume_held |= !code;
    return code;
}

static int record_stop(struct world *w, struct host *h, const struct task *t)
{
    return advance_order(w, h, IN(MOVE_COPYING), MOVE_STOPPED);
}

/* The target's disk sometimes fails right after its copy was verified. */
static int commit_order(struct world *w, struct host *h, const struct task *t)
{
    const struct move_order *o = &w->data->move;
    int code = need_order(w, h, ANY_PHASE);
    if (code || o->phase == MOVE_MOVED)
        return code ? code : ACTION_ENDS_TASK;
    if (o->target->data->receipt != o->id)
        return KPEER_ESTATE;
    if (chance(w, 150)) {
        tell(w, o->target, "loses access to the disk of its volumes");
        o->target->data->disk_missing_until_ms = w->now_ms + pick(w, DISK_MISSING_MS);
    }
    return advance_order(w, h, IN(MOVE_STOPPED), MOVE_COMMITTED);
}

static int rebind_volume(struct world *w, struct host *h, const struct task *t)
{
    bool aborts = t->task == TASK_MOVE_ABORT;
    int code = need_order(w, h, ANY_PHASE);
    if (!code) {
        w->data->volume_host = aborts ? w->data->move.source : w->data->move.target;
        w->data->volume_held = false;
    }
    return code;
}

static int record_move(struct world *w, struct host *h, const struct task *t)
{
    return advance_order(w, h, IN(MOVE_COMMITTED), MOVE_MOVED);
}

static int abort_order(struct world *w, struct host *h, const struct task *t)
{
    int code = advance_order(w, h, IN(MOVE_COPYING) | IN(MOVE_STOPPED), MOVE_ABORTED);
    return code == KPEER_ENOTFOUND ? ACTION_ENDS_TASK : code;
}

static int delete_order(struct world *w, struct host *h, const struct task *t)
{
    int code = need_order(w, h, IN(MOVE_MOVED) | IN(MOVE_ABORTED));
    if (!code)
        w->data->move.id = 0;
    return code == KPEER_ENOTFOUND ? 0 : code;
}

/* ---- the source and the target ---- */

static int mark_volume(struct world *w, struct host *h, const struct task *t)
{
    const struct move_order *o = &w->data->move;
    int code = need_order(w, h, IN(MOVE_COPYING));
    if (code)
        return code;
    finish_installation(h);
    if (!o->restores && h == o->source && !h->data->volume)
        return KPEER_EREFUSED;
    if (!o->restores && h != o->source)
        h->data->volume = 0; /* an earlier copy gets another name */
    h->data->scratch = 0;
    h->data->mark = o->id;
    return 0;
}

static int copy_volume(struct world *w, struct host *h, const struct task *t)
{
    const struct move_order *o = &w->data->move;
    int code = need_order(w, h, IN(MOVE_COPYING) | IN(MOVE_STOPPED));
    if (code || h == o->source)
        return code ? code : ACTION_ENDS_TASK;
    if (h->data->mark != o->id || h->data->volume)
        return KPEER_ESTATE;
    if (!host_runs(w, o->source) || wire_parted(w, o->source, h))
        return ACTION_WAITS;
    h->data->scratch = o->source->data->volume;
    return o->phase == MOVE_STOPPED ? 0 : ACTION_ENDS_TASK;
}

static int fetch_backup(struct world *w, struct host *h, const struct task *t)
{
    int code = need_order(w, h, IN(MOVE_COPYING));
    if (!code)
        h->data->scratch = w->data->volume_backup;
    return code;
}

/* A restore renames the data that it replaces, so it discards nothing. */
static int retire_volume(struct world *w, struct host *h, const struct task *t)
{
    int code = need_order(w, h, IN(MOVE_STOPPED));
    if (code || !h->data->scratch)
        return code;
    h->data->volume = 0;
    h->data->is_installing = true;
    if (!h->node->operation->plan->code && orders_have_consent(w, t->plan, ""))
        w->data->volume_acknowledged = h->data->scratch;
    return 0;
}

static int install_copy(struct world *w, struct host *h, const struct task *t)
{
    if (h->data->scratch)
        h->data->volume = h->data->scratch;
    h->data->scratch = 0;
    h->data->is_installing = false;
    return h->data->volume ? 0 : KPEER_EIO;
}

static int write_receipt(struct world *w, struct host *h, const struct task *t)
{
    h->data->receipt = h->data->request.id;
    return 0;
}

static bool has_good_copy(const struct world *w)
{
    for (const EACH_HOST(h, w))
        if (has_disk(w, h) && version_contains(w, h->data->volume, w->data->volume_acknowledged))
            return true;
    return false;
}

static int clean_volume(struct world *w, struct host *h, const struct task *t)
{
    const struct move_order *o = &w->data->move;
    int code = has_disk(w, h) ? need_order(w, h, IN(MOVE_MOVED) | IN(MOVE_ABORTED)) : KPEER_EIO;
    if (code || h->data->mark != o->id)
        return code == KPEER_ENOTFOUND ? 0 : code;
    if (h != (o->phase == MOVE_MOVED ? o->target : o->source) && (!o->restores || o->phase == MOVE_MOVED))
        h->data->volume = 0;
    if (!o->restores && !has_good_copy(w))
        broken(w, 16, "%s deletes the last good copy of the volume", h->name);
    h->data->mark = h->data->scratch = 0;
    return 0;
}

static int save_volume(struct world *w, struct host *h, const struct task *t)
{
    if (h->data->volume)
        w->data->volume_backup = h->data->volume;
    return 0;
}

task_actions volume_actions = {
    [TASK_MOVE_CHECK] = {select_volume},
    [TASK_MOVE_BEGIN] = {create_order},
    [TASK_MOVE_PREPARE] = {mark_volume},
    [TASK_MOVE_COPY] = {copy_volume, install_copy, write_receipt},
    [TASK_MOVE_STOP] = {hold_volume, record_stop},
    [TASK_MOVE_COMMIT] = {commit_order, rebind_volume, record_move},
    [TASK_MOVE_ABORT] = {abort_order, rebind_volume},
    [TASK_MOVE_CLEAN] = {clean_volume},
    [TASK_MOVE_END] = {delete_order},
    [TASK_RESTORE_CHECK] = {select_volume},
    [TASK_RESTORE_BEGIN] = {create_order},
    [TASK_RESTORE_FETCH] = {fetch_backup},
    [TASK_RESTORE_STOP] = {hold_volume, record_stop},
    [TASK_RESTORE_INSTALL] = {retire_volume, install_copy, write_receipt},
    [TASK_RESTORE_COMMIT] = {commit_order, rebind_volume, record_move},
    [TASK_SAVE_VOLUMES] = {save_volume},
};
