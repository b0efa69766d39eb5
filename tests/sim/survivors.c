/*
 *   20  never two clusters: soon after the hosts meet, all control planes have the same data, and in the end
 * all hosts are ready in that cluster 21  a majority that has kept running keeps its data; hosts that were
 * off do not undo the restore
 */
#include "tests/sim/survivors.h"

#include "protocol/node/base/state.h"
#include "tests/sim/data.h"

#define LOOK_MS    500
#define NOTICE_MS  20000 /* until the survivors miss the others */
#define RETRY_MS   5000
#define OUTAGE_MS  40000
#define DECIDED_MS 90000 /* after the meeting */
#define HEALED_MS  900000
#define SURELY_MS  80000 /* a cluster that has run for so long has kept running … */
#define BRIEFLY_MS 30000 /* … and one that has run for less has not */

static bool is_survivor(const struct world *w, const struct host *h)
{
    return w->survivors->minority >> h->slot & 1;
}

static uint32_t data_of(const struct world *w, const struct host *h)
{
    return w->survivors->host[h->slot].data;
}

bool survivors_have_evicted(const struct world *w)
{
    return w->survivors && w->survivors->has_evicted;
}

/* ---- the loss ---- */

static bool is_protected(const struct world *w)
{
    for (const EACH_HOST(h, w))
        if (h->node->masters.list.count < w->s->masters ||
            !(h->kube.serves || w->survivors->host[h->slot].shares))
            return false;
    return true;
}

/* Fewer than half of the hosts, with fewer than half of the masters. The user restores on a master if one is
 * left. */
static bool choose_minority(struct world *w)
{
    struct survivors *s = w->survivors;
    uint32_t masters = 0;
    uint32_t masters_left = 0;

    s->minority = 1 + pick(w, (1U << w->slots) - 1);
    s->restorer = NULL;
    for (EACH_HOST(h, w)) {
        masters += h->kube.serves;
        masters_left += h->kube.serves && is_survivor(w, h);
        if (is_survivor(w, h) && (!s->restorer || h->kube.serves))
            s->restorer = h;
    }
    return 2 * (uint32_t)__builtin_popcountll(s->minority) < w->slots && 2 * masters_left < masters;
}

static void switch_off(struct world *w, struct host *h, uint64_t return_ms)
{
    host_crash(w, h, (uint64_t)100 * HEALED_MS); /* survivors_tick starts it earlier */
    w->survivors->host[h->slot].return_ms = return_ms;
}

static void lose_hosts(struct world *w)
{
    struct survivors *s = w->survivors;

    while (!choose_minority(w))
        ;
    s->is_cut_off = pick(w, 2);
    tell(w, s->restorer, "will restore; the survivors are %" PRIx64 ", and the others are %s", s->minority,
         s->is_cut_off ? "cut off" : "off");
    w->parting[0] = (struct parting){.until_ms = FOREVER_MS, .sides = s->minority};
    for (EACH_HOST(h, w))
        if (!s->is_cut_off && !is_survivor(w, h))
            switch_off(w, h, FOREVER_MS);
}

/* ---- the user ---- */

void survivors_hear_reply(struct world *w, const struct action *a)
{
    if (!w->survivors || !a->request || a->request != w->survivors->request)
        return;
    w->survivors->request = 0;
    w->survivors->code = a->code;
}

static void type_restore(struct world *w, bool force)
{
    static const struct step_backup newest;
    struct survivors *s = w->survivors;

    s->request = w->now_ms;
    host_feed(
        w, s->restorer,
        &(struct node_event){.kind = EV_RESTORE, .request = s->request, .backup = &newest, .force = force});
}

static void evict_lost_hosts(struct world *w)
{
    w->survivors->has_evicted = true;
    for (const EACH_HOST(h, w))
        if (!is_survivor(w, h))
            host_feed(w, w->survivors->restorer,
                      &(struct node_event){.kind = EV_EVICT, .request = 1, .who = h->name, .keep_key = true});
}

/* Hosts that were off may run for a while before the network is back. Those that were cut off may be
 * restarted. */
static void plan_return(struct world *w)
{
    struct survivors *s = w->survivors;
    bool restarts = !s->is_cut_off || pick(w, 2);
    uint64_t connect_ms = w->now_ms + (!s->is_cut_off && pick(w, 2) ? pick(w, 200000) : 0);

    w->parting[0].until_ms = connect_ms;
    s->meet_ms = MAX(connect_ms, w->now_ms + OUTAGE_MS);
    for (EACH_HOST(h, w))
        if (restarts && !is_survivor(w, h))
            switch_off(w, h, w->now_ms + 1 + pick(w, OUTAGE_MS));
}

/* ---- what has really happened ---- */

static void watch_original(struct world *w, uint64_t passed_ms)
{
    struct survivors *s = w->survivors;
    uint32_t hosts = 0;
    uint64_t masters = 0;
    uint32_t wanted = MAX(w->s->masters, 1);

    for (const EACH_HOST(h, w)) {
        hosts += h->up && !is_survivor(w, h);
        if (h->up && !is_survivor(w, h) && data_of(w, h) == ORIGINAL_DATA)
            masters |= 1U << h->slot;
    }
    bool has_quorum = 2 * (uint32_t)__builtin_popcountll(masters) > wanted;
    bool runs = has_quorum && (wanted > 1 || 2 * hosts >= w->slots);
    s->apart_ms = runs && w->now_ms < w->parting[0].until_ms ? s->apart_ms + passed_ms : 0;
    if (s->apart_ms >= SURELY_MS && !s->running_masters)
        s->running_masters = masters;
    s->longest_apart_ms = MAX(s->longest_apart_ms, s->apart_ms);
}

/* The data of the control planes that run; 0: none does. */
static uint32_t check_one_cluster(struct world *w)
{
    const struct survivors *s = w->survivors;
    uint32_t data = 0;

    for (const EACH_HOST(h, w)) {
        if (s->running_masters >> h->slot & 1 && data_of(w, h) != ORIGINAL_DATA)
            broken(w, 21, "%s has kept running with a majority, and has given up its data", h->name);
        if (data && data_of(w, h) && data_of(w, h) != data)
            broken(w, 20, "%s still runs a second cluster", h->name);
        data = data_of(w, h) ? data_of(w, h) : data;
    }
    if (s->longest_apart_ms < BRIEFLY_MS && data != s->newest_data)
        broken(w, 21, "hosts that were off have undone the restore");
    if (!data)
        broken(w, 20, "both sides have given way");
    return data;
}

/* After an eviction, only the winning side is owed a cluster, without those that had followed the other. */
static const struct host *find_unhealed(const struct world *w, uint32_t data)
{
    const struct node *first = NULL;

    for (const EACH_HOST(h, w)) {
        if (w->survivors->has_evicted && is_survivor(w, h) == (data == ORIGINAL_DATA))
            continue;
        if (h->up && h->node->evicted && !(w->survivors->running_masters >> h->slot & 1))
            continue;
        if (!h->up || !h->ready || node_is_master(h->node) != (data_of(w, h) == data))
            return h;
        first = first ? first : h->node;
        if (masters_row(h->node) != masters_row(first))
            return h;
    }
    return NULL;
}

/* False when all is well. */
static bool await_healing(struct world *w)
{
    const struct host *unhealed = find_unhealed(w, check_one_cluster(w));

    if (unhealed && w->now_ms >= w->survivors->meet_ms + HEALED_MS)
        broken(w, 20, "%s has not found its place in the one cluster", unhealed->name);
    return unhealed != NULL;
}

/* ---- the story ---- */

static void enter_stage(struct world *w, enum stage stage, uint64_t after_ms)
{
    w->survivors->stage = stage;
    w->survivors->next_ms = w->now_ms + after_ms;
}

static void continue_restoring(struct world *w)
{
    struct survivors *s = w->survivors;

    if (s->code) {
        enter_stage(w, STAGE_RESTORING, RETRY_MS);
        type_restore(w, true);
        return;
    }
    if (pick(w, 4) == 0)
        evict_lost_hosts(w);
    if (pick(w, 4) == 0)
        switch_off(w, s->restorer, w->now_ms + RETRY_MS);
    enter_stage(w, STAGE_RESTORED, 2 * RETRY_MS + pick(w, 120000));
}

static bool continue_story(struct world *w, uint64_t *faults_ms)
{
    struct survivors *s = w->survivors;

    switch (s->stage) {
    case STAGE_BACKUP:
        if (!is_protected(w))
            break;
        lose_hosts(w);
        enter_stage(w, STAGE_LOST, NOTICE_MS + pick(w, 200000));
        break;
    case STAGE_LOST:
        type_restore(w, false);
        enter_stage(w, STAGE_REFUSED, 0);
        break;
    case STAGE_REFUSED:
        if (s->code != KPEER_EREFUSED)
            broken(w, 20, "a minority's restore without --force was not refused");
        enter_stage(w, STAGE_RESTORING, 0);
        break;
    case STAGE_RESTORING:
        continue_restoring(w);
        break;
    case STAGE_RESTORED:
        plan_return(w);
        *faults_ms = s->meet_ms + OUTAGE_MS;
        enter_stage(w, STAGE_RETURNED, s->meet_ms + DECIDED_MS - w->now_ms);
        break;
    case STAGE_RETURNED:
        return await_healing(w);
    }
    return true;
}

bool survivors_tick(struct world *w, uint64_t *faults_ms)
{
    struct survivors *s = w->survivors;
    uint64_t passed_ms = w->now_ms - s->looked_ms;

    if (w->slots < 3 || w->slots < w->s->masters) /* a cut has left too few hosts */
        return false;
    if (passed_ms < LOOK_MS)
        return true;
    s->looked_ms = w->now_ms;
    for (EACH_HOST(h, w))
        if (!h->up && w->now_ms >= s->host[h->slot].return_ms)
            host_start(w, h);
    if (s->stage < STAGE_RESTORED && w->now_ms > (uint64_t)2 * HEALED_MS)
        broken(w, 20, "the last survivors cannot restore the cluster");
    if (s->stage != STAGE_BACKUP)
        watch_original(w, passed_ms);
    return s->request || w->now_ms < s->next_ms || continue_story(w, faults_ms);
}
