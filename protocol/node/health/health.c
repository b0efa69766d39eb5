/*
 * Whether this host's Node still is what it was proven to be. The host looks at itself for as long as it is a
 * member, tells what is wrong in the words of that look, and has mended what can be.
 */
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/check/check.h"
#include "protocol/check/probe.h"
#include "protocol/node/health/health_state.h"

#define AGAIN_TIMES    16 /* sooner, while something is wrong: so many looks in the usual time */
#define LASTING_TIMES  4  /* … or so many, once a fault of Services or DNS is reported */
#define STARTING_TIMES 15 /* usual times for Services and DNS to start, on a slow host … */
#define FAILING_TIMES  6  /* … or where a pod fails: it may only have started before what it needs */
#define ETCD_TIMES     2  /* … or where etcd has logged an error */
#define RESTARTS_MAX   3  /* of outdated pods, without an hour's pause */
#define CLOCK_SET_MS   1000
#define REPAIR_MS      30000 /* after a repair that did not help; doubles … */
#define REPAIR_MAX_MS  ((uint64_t)3600 * 1000)

bool health_is_disturbed(const struct node *n)
{
    for (size_t i = 0; i < RUNNING_MAX; i++)
        if (n->running[i].id && step_has(n->running[i].kind, STEP_DISRUPTIVE))
            return true;
    return operation_suspends(n);
}

static bool is_watched(const struct node *n)
{
    return n->cfg.health_ms && !n->stopped && n->committed && work_has_joined(n) && n->address[0] &&
           work_leaving(n) == LEAVE_NONE && !n->evicted;
}

static uint64_t soon_ms(const struct node *n)
{
    return n->now_ms + n->cfg.health_ms / AGAIN_TIMES;
}

/* ---- what is wrong ---- */

bool health_is_pending(const struct node *n)
{
    return is_watched(n) && (!n->health->passed || n->health->is_deferred);
}

static bool is_of_apps(const char *check)
{
    return (probe_find(check)->flags & PROBE_APPS) != 0;
}

bool health_spares_node(const struct node *n)
{
    return !n->health->check[0] || is_of_apps(n->health->check);
}

/* A restart of pods does not help one that fails for a reason of its own. */
static bool can_mend(const struct health *h)
{
    return probe_find(h->check)->flags & PROBE_AUTOMATIC && !h->cause[0];
}

/* An adopted host renews its kubelet's certificate even if it fixes nothing else. */
static bool may_fix(const struct node *n)
{
    return n->cfg.fix || (work_is_adopted(n) && probe_is(n->health->check, PROBE_CERTIFICATE));
}

static bool is_cause_known(const struct node *n)
{
    struct health_report report;
    for (EACH_MEMBER(m, n))
        if (node_lives(m) && health_report_of(n, m, &report) && report.cause[0])
            return true;
    return n->health->cause[0];
}

/* How long the present fault may last before this host has failed. */
static uint64_t tolerance_ms(const struct node *n)
{
    const struct health *h = n->health;
    uint64_t usual_ms = n->cfg.health_ms;
    if (!h->passed && is_of_apps(h->check))
        return usual_ms * (is_cause_known(n) ? FAILING_TIMES : STARTING_TIMES);
    if (!h->passed && probe_is(h->check, PROBE_ETCD))
        return usual_ms * (h->cause[0] ? ETCD_TIMES : STARTING_TIMES);
    if (probe_is(h->check, PROBE_API) && !node_is_master(n))
        return usual_ms * 3 / 2; /* until the master has checked itself: the fault is usually there */
    if (probe_is(h->check, PROBE_POD_TRAFFIC))
        return usual_ms * 2; /* until Kubernetes has listed the new pods of a host that has rebooted */
    bool is_pod = probe_is(h->check, PROBE_SYSTEM_POD);
    /* A host that was a Node before its agent started may just have booted, and its services restart. */
    bool may_be_starting = !h->passed && (h->of_proven || work_is_adopted(n));
    return is_pod || may_be_starting ? usual_ms / 2 : 0;
}

/* Hosts restart their pods in the order of their IDs. Each first waits for the others' reports, and does not
 * wait for ever for a host whose restart has not helped. */
static bool has_turn(struct node *n)
{
    struct health *h = n->health;
    struct health_report report;
    size_t turn = h->needs_turn && h->seen >= SURE_LOOKS;
    for (EACH_MEMBER(m, n))
        turn += turn && node_lives(m) && memcmp(&m->id, &n->me->id, sizeof m->id) < 0 &&
                health_report_of(n, m, &report) && strcmp(report.check, h->check) == 0;
    if (mem_put(&h->turn, &turn, sizeof turn) && turn)
        h->turn_ms = n->now_ms + n->cfg.health_ms / 2 + (turn - 1) * 3 * n->cfg.health_ms;
    return turn && n->now_ms >= h->turn_ms;
}

static void forget_fault(struct node *n)
{
    struct health *h = n->health;
    if (health_is_lost(h))
        out_text(out_event(n, EVENT_HEALTH_BACK, &n->me->id), "%s", h->told);
    h->check[0] = h->error[0] = h->hint[0] = h->cause[0] = '\0';
    h->asked = h->repair_asked = h->tolerated = h->is_deferred = false;
    h->recovered = true;
    h->seen = 0;
}

/* `cause` and `next` may be empty. */
static void note_fault(struct node *n, const struct finding *f, const char *cause, const char *next)
{
    struct health *h = n->health;
    bool same = strcmp(h->check, f->check) == 0, told = health_is_lost(h);
    if (!h->check[0] || is_of_apps(h->check) != is_of_apps(f->check) ||
        (!same && !cause[0] && probe_is(h->check, PROBE_ETCD)) ||
        (h->turn > 1 && !h->repairs && n->now_ms < h->turn_ms))
        h->since_ms = n->now_ms;
    mem_copy_text(h->check, sizeof h->check, f->check);
    h->reason = f->reason;
    mem_clip_words(h->error, sizeof h->error, f->detail);
    mem_clip_words(h->cause, sizeof h->cause, cause);
    mem_copy_text(h->hint, sizeof h->hint, next[0] ? next : f->next);
    h->seen += h->seen < ASKED_LOOKS;
    h->tolerated = !told && n->now_ms < h->since_ms + tolerance_ms(n);
    bool expects_cure = (h->needs_turn || h->is_deferred) &&
                        n->now_ms < h->since_ms + (uint64_t)DEFERRED_TIMES * n->cfg.health_ms;
    h->is_deferred = !told && !h->asked && h->seen >= SURE_LOOKS && (!h->tolerated || h->needs_turn) &&
                     (expects_cure || health_follows_operation(n, h->check, h->since_ms));
    if (!health_is_lost(h) || (told && same))
        return;
    h->asked = false;
    struct action *a = out_event(n, EVENT_HEALTH_LOST, &n->me->id);
    memcpy(h->told, h->error, sizeof h->told);
    out_text(a, "%s%s", h->told, h->cause[0] && !strstr(h->told, h->cause) ? TEXTF("; %s", h->cause) : "");
    memcpy(a->hint, h->hint, sizeof a->hint);
}

/* Before a fault fails the host it is reported as what the host waits for, unless it is just a slow start. */
static void publish_fault(struct node *n)
{
    const struct health *h = n->health;
    struct health_report report;
    uint64_t quiet_ms = (uint64_t)n->cfg.health_ms * (h->cause[0] ? 1 : STARTING_TIMES) / 2;
    bool lasts = health_is_lost(h) || h->asked || h->is_deferred ||
                 (!h->passed && n->now_ms >= h->since_ms + quiet_ms);
    memset(&report, 0, sizeof report);
    if (h->check[0] && lasts && (h->cause[0] || is_of_apps(h->check) || probe_is(h->check, PROBE_API))) {
        mem_copy_text(report.check, sizeof report.check, h->check);
        mem_clip_words(report.text, sizeof report.text, h->error);
        mem_copy_text(report.cause, sizeof report.cause, h->cause);
        mem_clip_words(report.next, sizeof report.next,
                       h->is_deferred
                           ? "wait a minute: kpeer expects this to end, and otherwise reports an error"
                           : h->hint);
        report.node_works = is_of_apps(h->check) && work_is_ready(n) && !work_failed(n);
    }
    if (mem_put(&n->health->report, &report, sizeof report))
        health_publish(n, &report);
}

/* A fault of the whole cluster should show as one, and end as one. */
static void health_heard(struct node *n, const struct statement *s)
{
    if (s->kind == STATEMENT_HEALTH && n->health->look_ms > soon_ms(n))
        n->health->look_ms = soon_ms(n);
}

void health_clock(struct node *n, int64_t wall_ms)
{
    struct health *h = n->health;
    int64_t offset_ms = wall_ms - (int64_t)n->now_ms, moved_ms = offset_ms - h->wall_offset_ms;
    bool jumped = h->wall_offset_ms && (moved_ms > CLOCK_SET_MS || moved_ms < -CLOCK_SET_MS);
    h->wall_offset_ms = offset_ms;
    if (!jumped || !n->cfg.health_ms)
        return;
    for (EACH_MEMBER(m, n))
        if (!m->self)
            m->clock_offset_ms -= moved_ms;
    if (h->look_ms)
        h->look_ms = n->now_ms;
    upkeep_look_soon(n);
}

/* An operation such as an upgrade restarts the API server, and reports its own failures. */
static bool is_master_changing(const struct node *n)
{
    const struct operation_plan *p = operation_active(n);
    for (size_t i = 0; p && i < p->host_count; i++)
        if (p->host[i].master && p->host[i].changes)
            return true;
    return false;
}

/* Whether a finding is this host's to tell. Without the master no API server answers, which is told of the
 * master; and a network that never had a name server needs none. */
static bool counts_here(const struct node *n, const struct finding *f)
{
    if (f->level != FINDING_RED || probe_find(f->check)->flags & PROBE_DAMAGE)
        return false;
    if (probe_is(f->check, PROBE_ETCD))
        return node_is_master(n);
    if (probe_is(f->check, PROBE_NAME_SERVER))
        return n->health->named;
    if (probe_is(f->check, PROBE_POD_TRAFFIC))
        return health_has_working_peer(n);
    if (!probe_is(f->check, PROBE_API) || node_is_master(n))
        return true;
    const struct member *master = node_member(n, &n->acting.id);
    return master && master->state == STATE_ALIVE && health_node_works(n, master) &&
           (health_is_lost(n->health) || !is_master_changing(n));
}

/* A green finding is a probe that had no target yet. A first master has no other host to reach, and the
 * masters of early releases create no targets. */
static bool awaits_skipped(struct node *n, const struct step_result *r)
{
    struct health *h = n->health;
    const struct member *master = node_member(n, &n->acting.id);
    bool is_skipped = false;
    for (const struct finding *f = r->findings; f < r->findings + r->finding_count; f++)
        is_skipped |= f->level == FINDING_GREEN &&
                      (probe_is(f->check, PROBE_SERVICE) ||
                       (probe_is(f->check, PROBE_MTU) && (!node_is_master(n) || health_has_working_peer(n))));
    h->skipped_ms = !is_skipped || h->passed ? 0 : h->skipped_ms ? h->skipped_ms : n->now_ms;
    return h->skipped_ms && master && !master->is_too_old &&
           n->now_ms < h->skipped_ms + (uint64_t)FAILING_TIMES * n->cfg.health_ms;
}

/* The result's text and hint are the cause of its first red finding, unless that is the name server. */
static void judge_findings(struct node *n, const struct step_result *r)
{
    struct finding clock;
    bool probed = n->health->of_proven;
    bool ignores_clock = false;
    for (size_t i = 0; i < r->finding_count && i < STEP_FINDINGS_MAX; i++)
        ignores_clock |= r->findings[i].level == FINDING_GREEN && probe_is(r->findings[i].check, PROBE_CLOCK);
    if (!ignores_clock && own_clock_find_fault(n, &clock)) {
        note_fault(n, &clock, "", "");
        return;
    }
    for (size_t i = 0; i < r->finding_count && i < STEP_FINDINGS_MAX; i++)
        if (r->findings[i].level == FINDING_RED && probe_is(r->findings[i].check, PROBE_API)) {
            masters_way_avoid(n, NULL);
            probed = false;
        }
    const struct finding *first = NULL;
    for (const struct finding *f = r->findings; f < r->findings + r->finding_count; f++) {
        n->health->named |= f->level == FINDING_GREEN && probe_is(f->check, PROBE_NAME_SERVER);
        if (counts_here(n, f) && (!first || probe_id_of(f->check) < probe_id_of(first->check)))
            first = f;
    }
    if (first) {
        bool is_dns = probe_is(first->check, PROBE_NAME_SERVER);
        note_fault(n, first, is_dns ? "" : r->text, is_dns ? "" : r->hint);
        return;
    }
    forget_fault(n);
    n->health->passed |= probed && !network_find_promise(n) && !awaits_skipped(n, r);
}

/* ---- looking and mending ---- */

/* After so many repairs that did not help. */
static uint64_t pause_ms(uint32_t repairs)
{
    uint64_t pause = (uint64_t)REPAIR_MS << (repairs < 8 ? repairs : 8);
    return pause < REPAIR_MAX_MS ? pause : REPAIR_MAX_MS;
}

/* By the probe pod's address, or this host's own until the Node was proven. */
static void run_step(struct node *n, enum step_kind kind)
{
    struct health *h = n->health;
    struct step s = {.kind = kind, .force = kind == STEP_REPAIR && h->needs_turn};
    const char *pod = h->pod_address[0] ? h->pod_address : work_pod_address(n);
    memcpy(s.node_name, n->cfg.name, sizeof s.node_name);
    memcpy(s.address, n->address, sizeof s.address);
    memcpy(s.pod_address, work_is_ready(n) && pod[0] ? pod : n->address, sizeof s.pod_address);
    if (kind == STEP_HEALTH)
        unmanaged_list_members(n, &s);
    h->of_proven = work_is_ready(n);
    h->began_ms = n->now_ms;
    h->step = out_run(n, &part_health, &s, &n->me->id, 0);
}

/* What comes behind the colon may be of the moment, such as an address. */
static bool is_other_fault(const struct health *h)
{
    return strncmp(h->repaired, h->error, strcspn(h->repaired, ":")) != 0;
}

/* A repair cancels an import of images, which then starts over. The import's own load can fail the health
 * check each time, so automatic repairs wait for the second attempt. */
static bool is_import_repeated(const struct node *n)
{
    return n->images->step && !n->images->is_standby && n->images->attempts;
}

static void ask_repair(struct node *n)
{
    struct health *h = n->health;
    mem_clip_text(h->repaired, sizeof h->repaired, h->error);
    h->recovered = false;
    h->repair_asked = false;
    h->repair_ms = n->now_ms + pause_ms(h->repairs++);
    h->restarts += h->needs_turn;
    h->relapse_ms = h->needs_turn ? n->now_ms + REPAIR_MAX_MS : h->relapse_ms;
    run_step(n, STEP_REPAIR);
}

/* Registries that have changed are no fault. They are updated before the check counts, so that a new host has
 * them when it is ready. True: the step has begun. */
static bool update_registries(struct node *n, const struct step_result *r)
{
    struct health *h = n->health;
    struct step s = {.kind = STEP_CONFIGURE,
                     .record = n->cluster_blob,
                     .record_bytes = n->cluster_bytes,
                     .task = TASK_CONFIG_REGISTRIES};
    bool differ = false;
    for (size_t i = 0; i < r->finding_count && i < STEP_FINDINGS_MAX; i++)
        differ |= probe_is(r->findings[i].check, PROBE_REGISTRIES);
    if (!differ)
        h->update_ms = h->updates = 0;
    if (!differ || !n->cfg.fix || n->now_ms < h->update_ms)
        return false;
    memcpy(s.node_name, n->cfg.name, sizeof s.node_name);
    memcpy(s.address, n->address, sizeof s.address);
    h->update_ms = n->now_ms + pause_ms(h->updates++);
    h->step = out_run(n, &part_health, &s, &n->me->id, 0);
    return h->step != 0;
}

/* The request stands until the step has ended: the master takes the token back when it does not. */
static uint32_t certify_run(struct node *n)
{
    if (!work_has_ticket(n) || !work_has_joined(n))
        return 0;
    struct step s = work_step(n, STEP_CERTIFY);
    work_use_ticket(n, &s);
    return out_run(n, &part_health, &s, &n->me->id, 0);
}

static void health_tick(struct node *n)
{
    struct health *h = n->health;
    if (!work_is_ready(n)) {
        h->passed = h->of_proven = false;
        h->pod_address[0] = '\0';
    }
    bool is_restored = mem_put(&h->succession, &n->masters.base.succession, sizeof h->succession);
    if ((is_restored && n->now_ms > n->start_ms + n->cfg.health_ms / AGAIN_TIMES) ||
        operation_restarts_pods(n) ||
        (n->now_ms < h->settled_ms && (health_is_disturbed(n) || !is_watched(n))))
        h->settled_ms = n->now_ms + 2 * (uint64_t)n->cfg.health_ms;
    if (h->step)
        return;
    if ((health_is_lost(h) || h->asked) && probe_is(h->check, PROBE_CERTIFICATE) &&
        n->now_ms >= h->certify_ms) {
        certify_ask(n);
        h->step = certify_run(n);
        if (h->step)
            return;
    }
    if (!is_watched(n)) {
        *h = (struct health){.named = h->named,
                             .wall_offset_ms = h->wall_offset_ms,
                             .passed = h->passed,
                             .report = h->report,
                             .succession = h->succession,
                             .settled_ms = h->settled_ms};
        publish_fault(n);
        return;
    }
    if (work_is_ready(n) && !h->of_proven && !health_is_disturbed(n))
        h->look_ms = n->now_ms; /* `kpeer up` waits for this check */
    if (unmanaged_is_outdated(n) && !health_is_disturbed(n))
        h->look_ms = n->now_ms;
    if (!h->look_ms)
        h->look_ms = soon_ms(n);
    if (n->now_ms < h->look_ms)
        return;
    if (health_is_disturbed(n)) {
        h->look_ms = soon_ms(n);
        return;
    }
    h->look_ms = n->now_ms + n->cfg.health_ms;
    if (h->repair_asked)
        ask_repair(n);
    else
        run_step(n, STEP_HEALTH);
}

static void health_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct health *h = n->health;
    if (run->id != h->step)
        return;
    h->step = 0;
    if (run->kind == STEP_CERTIFY) {
        certify_end(n);
        h->certify_ms = n->now_ms + pause_ms(h->certified++);
    }
    if (run->kind == STEP_HEALTH && r->code && r->code != KPEER_ECANCELED)
        warnings_note_unchecked(h, r->text);
    if (!is_watched(n) || run->kind != STEP_HEALTH || r->code || health_is_disturbed(n)) {
        h->look_ms = soon_ms(n);
        return;
    }
    if (update_registries(n, r))
        return;
    if (r->health.pod_address[0])
        memcpy(h->pod_address, r->health.pod_address, sizeof h->pod_address);
    snprintf(n->upkeep->edited, sizeof n->upkeep->edited, "%.*s", (int)r->blob_bytes,
             r->blob ? (const char *)r->blob : "");
    if (h->of_proven)
        network_note(n, r);
    if (network_is_awaited(n) && (r->network == STEP_NETWORK_OTHER || r->network == STEP_NETWORK_FLANNEL))
        work_verify_again(n); /* a pod network has been installed: verify it */
    h->needs_turn = r->health.needs_turn && n->cfg.fix && h->restarts < RESTARTS_MAX;
    judge_findings(n, r);
    h->judged_ms = h->began_ms;
    new_pod_note(n, r);
    bool has_new_warning = warnings_note(n, r);
    n->disk->usage = r->health.disk;
    images_note(n, r);
    unmanaged_note_evicted(n, r);
    publish_fault(n);
    if (h->damage.count)
        h->look_ms = n->now_ms + n->cfg.health_ms / LASTING_TIMES;
    if (health_is_lost(h) && is_of_apps(h->check))
        h->look_ms = n->now_ms + n->cfg.health_ms / LASTING_TIMES;
    else if (h->of_proven && !h->passed)
        h->look_ms = h->began_ms + n->cfg.health_ms / AGAIN_TIMES;
    else if (h->check[0] || has_new_warning)
        h->look_ms = soon_ms(n);
    if (!h->check[0] && n->now_ms >= h->relapse_ms)
        h->restarts = 0;
    if (!h->check[0] && n->now_ms >= h->repair_ms)
        h->repairs = 0; /* it has lasted */
    bool is_due = has_turn(n) || ((health_is_lost(h) || h->is_deferred) && can_mend(h));
    if ((is_due || health_is_lost(h)) && h->recovered && is_other_fault(h)) {
        h->repairs = 0;
        h->repair_ms = 0;
    }
    if (is_due && n->now_ms >= h->repair_ms && may_fix(n) && !is_import_repeated(n))
        ask_repair(n);
}

void health_retry(struct node *n)
{
    struct health *h = n->health;
    work_retry(n);
    upkeep_retry(n);
    manifests_retry(n);
    n->tests->retry_ms = 0;
    if (health_is_lost(h)) {
        h->asked = true;
        h->repair_asked = may_fix(n) && can_mend(h);
        h->seen = 0;
    }
    if (network_is_awaited(n))
        h->passed = false; /* the user may just have installed one */
    h->repairs = 0;
    h->repair_ms = h->certify_ms = h->update_ms = 0;
    if (h->look_ms)
        h->look_ms = n->now_ms;
}

static uint64_t health_wake(struct node *n)
{
    return is_watched(n) && !n->health->step && n->health->look_ms ? n->health->look_ms : UINT64_MAX;
}

static void follow_settings(struct node *n, const char *keys)
{
    (void)keys;
    n->health->update_ms = 0;
    if (n->health->look_ms)
        n->health->look_ms = n->now_ms;
}

const struct part part_health = {.settings_changed = follow_settings,
                                 .conditions = warnings_list,
                                 .tick = health_tick,
                                 .wake = health_wake,
                                 .result = health_result,
                                 .statement = health_heard};
