/* The actions follow etcd_data.c and services.c of peer/executor/repair. Data that is set aside counts as
 * discarded, because no repair reads it again. */
#include "tests/sim/data.h"

#define BACKUP_NAME(d) TEXTF("%010" PRIu64, (d)->backup.made_s)
#define START_MS       5000
#define AWAY_MS        60000

/* Two of three masters keep sound data that a repair cannot check. */
static void hide_sound_data(struct world *w)
{
    uint64_t turn = pick(w, 3);
    for (EACH_HOST(h, w)) {
        turn += h->data->is_master;
        if (!h->data->is_master)
            continue;
        if (turn % 3 == 0) {
            tell(w, h, "has lost etcd's data");
            h->data->live = (struct database){0};
        } else if (turn % 3 == 1) {
            h->data->trial_fails_ms = w->now_ms + AWAY_MS;
        } else if (h->up) {
            operations_cut_power(w, h, AWAY_MS / 2);
        }
    }
}

static void damage_at_random(struct world *w)
{
    struct host *away = &w->host[pick(w, w->slots)];
    for (EACH_HOST(h, w)) {
        if (!h->data->is_master)
            continue;
        uint64_t damage = pick(w, 4);
        if (damage < 2)
            h->data->live = (struct database){0};
        h->data->live.has_bad_log |= damage == 2;
        h->data->runtime_broken |= pick(w, 4) == 0;
        if (pick(w, 4) == 0)
            h->data->trial_fails_ms = w->now_ms + pick(w, AWAY_MS);
        tell(w, h, "has etcd's revision %" PRId64 "%s%s", h->data->live.revision,
             h->data->live.has_bad_log ? ", a damaged log" : "",
             h->data->runtime_broken ? ", a broken runtime" : "");
    }
    if (away->up && away->data->is_master && pick(w, 2))
        operations_cut_power(w, away, 1000 + pick(w, AWAY_MS));
}

void damage_masters(struct world *w)
{
    if (pick(w, 3))
        damage_at_random(w);
    else
        hide_sound_data(w);
}

bool damage_lacks_check(const struct world *w)
{
    for (const EACH_HOST(h, w))
        if (h->data->is_master && (!h->up || w->now_ms < h->data->trial_fails_ms))
            return true;
    return false;
}

struct host *damage_find(const struct world *w)
{
    uint32_t newest = 0;
    for (const EACH_HOST(h, w)) {
        if (h->data->rollback)
            return NULL;
        newest = MAX(newest, h->data->live.cluster);
    }
    for (size_t i = 0; i < w->slots; i++) { /* Users try the damaged masters in turn. */
        struct host *h = &w->host[(i + w->data->order_count) % w->slots];
        const struct host_data *d = h->data;
        if (d->runtime_broken ||
            (d->is_master && (!d->live.version || d->live.has_bad_log || d->live.is_unsettled ||
                              d->live.cluster != newest || d->api_parked)))
            return h->up && d->is_master && !node_is_master(h->node) && w->data->order_count % 3
                       ? host_named(w, h->node->acting.name)
                       : h;
    }
    return NULL;
}

static const struct database *find_database(const struct host_data *d)
{
    const struct database *files = d->live.version ? &d->live : &d->staged;
    int64_t needed = files->version ? files->revision + 1 : d->backup.database.revision;
    return d->final.revision >= needed ? &d->final : files;
}

static struct etcd_verdict judge_data(const struct host_data *d)
{
    const struct database *found = find_database(d);
    struct etcd_verdict verdict = {ETCD_LOST, .revision = d->backup.database.revision};
    if (d->runtime_broken)
        return (struct etcd_verdict){0};
    if (found->version)
        return (struct etcd_verdict){found->has_bad_log || found->is_unsettled ? ETCD_PARTIAL : ETCD_SOUND,
                                     .revision = found->revision};
    mem_clip_text(verdict.backup, sizeof verdict.backup, BACKUP_NAME(d));
    return verdict;
}

static int examine_etcd(struct world *w, struct host *h, const struct task *t)
{
    struct host_data *d = h->data;
    d->verdict = w->now_ms < d->trial_fails_ms ? (struct etcd_verdict){0} : judge_data(d);
    if (etcd_has_quorum(w, h) && (strcmp(d->repair.host, h->name) != 0 || !etcd_is_damaged(d->verdict.state)))
        d->verdict = (struct etcd_verdict){ETCD_SERVING, .revision = d->live.revision};
    if (d->verdict.state != ETCD_UNKNOWN)
        d->checked_in = t->plan;
    return 0;
}

static int check_api(struct world *w, struct host *h, const struct task *t)
{
    bool may_return = t->task == TASK_REPAIR_CHECK_CLUSTER && h->data->repair.needed;
    return may_return || etcd_serves_api(w, h) ? 0 : KPEER_EIO;
}

static int fix_runtime(struct world *w, struct host *h, const struct task *t)
{
    h->data->runtime_broken = false;
    return 0;
}

static int stop_plane(struct world *w, struct host *h, const struct task *t)
{
    if (etcd_has_quorum(w, h)) {
        h->data->final = h->data->live;
        h->data->final.has_bad_log = true;
    }
    return etcd_stop_plane(w, h, t);
}

static int retire_data(struct world *w, struct host *h, const struct task *t)
{
    struct host_data *d = h->data;
    d->live.is_unsettled |= repair_rejoins_etcd(&d->repair, h->name) && d->live.version;
    return 0;
}

static int shelve_snapshot(struct world *w, struct host *h, const struct task *t)
{
    etcd_discard(w, h, &h->data->final, w->data->etcd_acknowledged);
    return 0;
}

static const struct operation_host *find_entry(const struct operation_plan *p, const struct host *h)
{
    for (size_t i = 0; i < p->host_count; i++)
        if (strcmp(p->host[i].name, h->name) == 0)
            return &p->host[i];
    return NULL;
}

/* With --force, the user declares the data of unchecked masters permanently lost. The plan warns of a host
 * that is not a master and is off: the acting master may never have learned of its promotion. */
static bool is_given_up(const struct host *source, const struct host *h)
{
    const struct operation_plan *p = source->node->operation->plan;
    const struct operation_host *entry = find_entry(p, h);
    if (h->data->checked_in == p->id || !entry)
        return false;
    return p->options & OPTION_FORCE || (entry->skipped && !entry->master);
}

/* This takes an earlier repair that was interrupted while etcd had few members. */
static void find_isolated(struct world *w, const struct host *source)
{
    uint32_t away = 0;
    bool gives_up = false;
    for (const EACH_HOST(h, w)) {
        const struct operation_host *entry = find_entry(source->node->operation->plan, h);
        away |= (uint32_t)(entry && entry->skipped) << h->slot;
        gives_up |= h->data->is_master && is_given_up(source, h);
    }
    for (EACH_HOST(h, w)) {
        uint32_t members = w->data->members[h->data->live.cluster];
        h->data->live.is_isolated |=
            away >> h->slot & 1 && __builtin_popcount(members & away) > __builtin_popcount(members) / 2;
    }
    w->out->operations.given_up += gives_up;
}

static void check_best_source(struct world *w, struct host *h, data_version chosen)
{
    for (const EACH_HOST(other, w)) {
        data_version good = version_shared(w, other->data->live.version, w->data->etcd_acknowledged);
        if (!is_given_up(h, other) && !version_contains(w, chosen, good))
            broken(w, 16, "%s replaces etcd's data although %s has a better copy", h->name, other->name);
    }
}

static int stage_data(struct world *w, struct host *h, const struct task *t)
{
    struct host_data *d = h->data;
    const struct etcd_verdict verdict = judge_data(d);
    bool restores = verdict.state == ETCD_LOST;
    const char *announced = d->repair.verdict[d->repair.source].backup;
    if (!verdict.revision ||
        (restores && (d->repair.remedy != ETCD_RESTORE || strcmp(verdict.backup, announced) < 0)))
        return KPEER_ESTATE;
    data_version chosen = restores ? d->backup.database.version : find_database(d)->version;
    check_best_source(w, h, chosen);
    find_isolated(w, h);
    if (orders_have_consent(w, t->plan,
                            restores ? TEXTF("restore the backup %s", announced)
                                     : TEXTF("the database on %s", h->name)))
        w->data->etcd_acknowledged = version_shared(w, chosen, w->data->etcd_acknowledged);
    d->staged = (struct database){chosen, verdict.revision + REVISION_BUMP,
                                  etcd_add_cluster(w, 1U << h->slot), .is_unsettled = true};
    w->out->operations.restores += restores;
    w->out->operations.rebuilds += !restores;
    w->out->operations.unlisted += !node_is_master(h->node);
    return 0;
}

static int set_aside(struct world *w, struct host *h, const struct task *t)
{
    if (t->task == TASK_REPAIR_REBUILD || h->data->rejoins)
        etcd_discard(w, h, &h->data->live, w->data->etcd_acknowledged);
    return 0;
}

static int install_staged(struct world *w, struct host *h, const struct task *t)
{
    h->data->live = h->data->staged;
    h->data->staged = (struct database){0};
    return 0;
}

/* A member that does not start also gets the data from the other masters. */
static int start_member(struct world *w, struct host *h, const struct task *t)
{
    struct host_data *d = h->data;
    if (!repair_verdict_of(&d->repair, h->name))
        return ACTION_ENDS_TASK;
    d->rejoins = repair_rejoins_etcd(&d->repair, h->name) ||
                 (d->repair.remedy == ETCD_KEEP && d->repair.masters.count > 1 && d->live.is_unsettled &&
                  !etcd_has_quorum(w, h));
    if (!d->rejoins) {
        d->etcd_parked = false;
        if (etcd_has_quorum(w, h))
            return 0;
        if (w->now_ms < t->action_ms + START_MS)
            return ACTION_WAITS;
        d->rejoins = etcd_find(w, h) != NULL;
    }
    return d->rejoins ? stop_plane(w, h, t) : KPEER_EIO;
}

static int await_peers(struct world *w, struct host *h, const struct task *t)
{
    return etcd_find(w, h) ? 0 : ACTION_WAITS;
}

static int rejoin_etcd(struct world *w, struct host *h, const struct task *t)
{
    const struct host *peer = etcd_find(w, h);
    if (peer && h->data->rejoins) {
        etcd_join(w, h, peer);
        w->out->operations.rejoins++;
    }
    return peer ? 0 : ACTION_WAITS;
}

/* Other hosts would use the API server of such a master when it returns. */
static void check_absent_masters(struct world *w, const struct task *t)
{
    for (const EACH_HOST(driver, w)) {
        const struct operation *o = driver->up ? driver->node->operation : NULL;
        const struct operation_plan *p = o && o->term && host_runs(w, driver) ? o->plan : NULL;
        for (size_t i = 0; p && p->id == t->plan && i < p->host_count; i++)
            if (p->host[i].skipped && masters_has(driver->node, &p->host[i].id))
                broken(w, 17, "%s was given up, and is still a master", p->host[i].name);
    }
}

static int start_api(struct world *w, struct host *h, const struct task *t)
{
    if (h->data->repair.remedy != ETCD_KEEP)
        check_absent_masters(w, t);
    h->data->api_parked = false;
    return etcd_await_quorum(w, h, t);
}

static int settle_data(struct world *w, struct host *h, const struct task *t)
{
    h->data->live.is_unsettled = false;
    return 0;
}

static int resume_plane(struct world *w, struct host *h, const struct task *t)
{
    struct host_data *d = h->data;
    const struct etcd_verdict *verdict = repair_verdict_of(&d->repair, h->name);
    if (verdict && verdict->state != ETCD_LOST && d->live.version && !d->live.is_unsettled)
        d->etcd_parked = d->api_parked = false;
    return 0;
}

task_actions repair_actions = {
    [TASK_REPAIR_EXAMINE] = {examine_etcd},
    [TASK_REPAIR_CHECK_CLUSTER] = {check_api},
    [TASK_REPAIR_HOST] = {fix_runtime},
    [TASK_REPAIR_STOP] = {stop_plane, retire_data},
    [TASK_REPAIR_REBUILD] = {stop_plane, stage_data, set_aside, install_staged, etcd_start},
    [TASK_REPAIR_START] = {start_member, await_peers, set_aside, rejoin_etcd, start_api, settle_data},
    [TASK_REPAIR_RESUME] = {resume_plane},
    [TASK_REPAIR_CLUSTER] = {check_api},
    [TASK_REPAIR_PODS] = {shelve_snapshot},
};

size_t repair_encode_answer(const struct world *w, const struct host *h, const struct task *t, uint8_t *out)
{
    static const char finding[] = "the simulated control plane needs a repair";
    const struct etcd_verdict *verdict = repair_verdict_of(&h->data->repair, h->name);
    struct repair_answer answer = {.report = (const uint8_t *)finding};
    if (t->task == TASK_REPAIR_EXAMINE)
        answer.verdict = h->data->verdict;
    if (t->task == TASK_REPAIR_CHECK &&
        (h->data->runtime_broken || (verdict && (etcd_is_damaged(verdict->state) || !etcd_serves_api(w, h)))))
        answer.report_bytes = strlen(finding);
    return schema_encode_into(&repair_answer_schema, &answer, out, STEP_BLOB_MAX);
}
