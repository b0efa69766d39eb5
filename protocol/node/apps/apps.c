/*
 * What applications need of the hosts: Services get addresses, claims volumes, kubelets certificates.
 *
 * The acting master looks (STEP_APPS) when the cluster has changed, as a step that watches it tells, when
 * hosts come or go, and seldom at rest. What that step has to know of hosts, or wants to be done there, goes
 * to them as orders; their reports go into the next look.
 */
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/apps/apps_state.h"
#include "protocol/node/backup/repository.h"
#include "protocol/wire/apps.h"
#include "protocol/wire/migration.h"

#define REST_MS    600000 /* a look takes some 0.15 s of processor time: more often would show */
#define SOON_MS    300    /* changes come in bunches */
#define LOST_MS    800    /* an agent that was killed is back by then, and its host was never gone */
#define AGAIN_MS   30000  /* a kubelet that has just started asks for its certificate by then */
#define REQUEST_MS 2000   /* … and often by then */
#define REPORT_MS  2500   /* wait no longer for what hosts report */
#define RETRY_MS   5000   /* after a failure, and twice as long after each further one */
#define ROUNDS_MAX 8      /* looks that follow from reports alone, one after the other */

static bool is_able(const struct node *n)
{
    return n->cfg.apps && !n->stopped && !n->evicted && n->committed && work_is_member(n);
}

static bool is_acting(const struct node *n)
{
    return is_able(n) && node_is_acting(n) && n->self->profile.address[0] && !succeed_is_busy(n) &&
           !operation_suspends(n);
}

static void look_in(struct apps *a, uint64_t at_ms)
{
    a->look_ms = MIN(a->look_ms, at_ms);
}

/* ---- which hosts there are ---- */

static bool is_served(const struct node *n, const struct member *m)
{
    return node_in_cluster(n, m) && (m->self || node_lives(m)) && m->profile.address[0] &&
           m->profile.leave_nonce == 0;
}

/* It claims the address from which it speaks. */
static bool is_identified(const struct member *m)
{
    return m->self || strcmp(m->profile.address, m->address) == 0;
}

/* … and its pod has answered from here. */
static bool is_proven(const struct node *n, const struct member *m)
{
    if (m->self)
        return work_is_ready(n);
    return is_identified(m) && m->profile.pod_address[0] && strcmp(m->profile.pod_address, m->reached) == 0;
}

/* Of what a look gets of them, whatever their order. */
static uint64_t sum_hosts(const struct node *n)
{
    uint64_t sum = 1;
    for (const EACH_MEMBER(m, n)) {
        uint64_t one = 14695981039346656037U;
        if (!is_served(n, m))
            continue;
        for (const char *c = m->profile.address; *c; c++)
            one = (one ^ (uint8_t)*c) * 1099511628211U;
        for (const char *c = m->profile.name; *c; c++)
            one = (one ^ (uint8_t)*c) * 1099511628211U;
        /* An agent that has restarted may have requested other labels or taints. */
        sum += one + is_identified(m) + (is_proven(n, m) ? (1 + m->profile_boot) * 1099511628211U : 0);
    }
    return sum;
}

void apps_hosts_changed(struct node *n)
{
    n->apps->stale = true;
}

static void follow_member(struct node *n, const struct member *m, enum member_state was)
{
    n->apps->stale |= state_lives(was) != node_lives(m);
    if (state_lives(was) && !node_lives(m) && !n->apps->lost_ms)
        n->apps->lost_ms = n->now_ms;
}

void apps_recheck(struct node *n, struct member *m)
{
    m->apps->checked = m->apps->checking = false;
    n->apps->changed = true;
    look_in(n->apps, n->now_ms);
}

static void follow_hosts(struct node *n)
{
    struct apps *a = n->apps;
    uint64_t calm_ms = a->lost_ms + LOST_MS;
    if (!a->stale || (a->lost_ms && n->now_ms < calm_ms))
        return;
    a->stale = false;
    a->lost_ms = 0;
    uint64_t sum = sum_hosts(n);
    if (sum == a->hosts)
        return;
    a->hosts = sum;
    a->hosts_ms = n->now_ms;
    a->again = true;
    a->rounds = 0;
    look_in(a, n->now_ms);
    if (a->step)
        out_cancel(n, a->step); /* it goes by hosts that are gone */
}

/* ---- looking ---- */

static void free_report(struct member *m)
{
    free(m->apps->report);
    m->apps->report = NULL;
    m->apps->report_bytes = 0;
    m->apps->used = false;
}

static bool is_missed(const struct node *n, const struct member *m)
{
    return node_in_cluster(n, m) && m->state == STATE_FAILED && m->profile.leave_nonce == 0;
}

/* Their hosts may still run, and serve. */
static void put_missed(const struct node *n, struct pack_writer *w)
{
    size_t count = 0;
    for (EACH_MEMBER(m, n))
        count += count < APPS_MISSED_MAX && is_missed(n, m);
    pack_put_array(w, count);
    for (size_t i = 0; count > 0; i++)
        if (is_missed(n, n->member[i])) {
            pack_put_str(w, n->member[i]->profile.address);
            count--;
        }
}

/* The id of the move or restore of volumes that an operation still works on; 0: none. */
static uint32_t current_move(const struct node *n)
{
    const struct operation_plan *p = n->latest_plan;
    struct migration m;
    if (!p || p->state == OPERATION_ENDED || p->succession != n->masters.base.succession ||
        (p->kind != OPERATION_MOVE && p->kind != OPERATION_RESTORE_VOLUMES))
        return 0;
    return schema_decode(&migration_schema, p->data, p->data_bytes, &m, NULL) == 0 ? m.id : 0;
}

/* Hosts beyond what fits have no part in it; their names and addresses are short as a rule. */
static void begin_look(struct node *n)
{
    struct apps *a = n->apps;
    struct pack_writer w;
    size_t count = 0;
    bool is_joining = false;
    for (size_t i = 0; i < n->member_count; i++)
        count += is_served(n, n->member[i]);
    pack_writer_init(&w, STEP_BLOB_MAX);
    pack_put_array(&w, 5);
    pack_put_bool(&w, a->waited);
    pack_put_array(&w, count);
    for (EACH_MEMBER(m, n)) {
        m->apps->checked &= is_served(n, m) && m->apps->boot == m->profile_boot;
        m->apps->boot = m->profile_boot;
        struct apps_host h = {
            .identified = is_identified(m), .proven = is_proven(n, m), .due = !m->apps->checked};
        if (!is_served(n, m))
            continue;
        is_joining |= !h.proven;
        memcpy(h.name, m->profile.name, sizeof h.name);
        memcpy(h.address, m->profile.address, sizeof h.address);
        m->apps->used = m->apps->report && !a->limited &&
                        w.used + m->apps->report_bytes + (count + APPS_MISSED_MAX) * 96 < STEP_BLOB_MAX;
        h.note = m->apps->used ? m->apps->report : NULL;
        h.note_bytes = m->apps->used ? m->apps->report_bytes : 0;
        apps_put_host(&w, &h);
    }
    put_missed(n, &w);
    pack_put_uint(&w, a->move);
    pack_put_bool(&w, a->limited);
    /* A look without some reports asks no host anything: the next one does. */
    a->look_ms = n->now_ms + (!a->waited ? REST_MS : a->changed ? SOON_MS : AGAIN_MS);
    if (is_joining) /* No watch reports its kubelet's request. The pauses double. */
        look_in(a, n->now_ms + MAX(REQUEST_MS, n->now_ms - a->hosts_ms));
    a->waited = a->changed = false;
    if (pack_writer_end(&w, NULL) == 0) {
        struct step s = {.kind = STEP_APPS, .blob = w.bytes, .blob_bytes = w.used};
        a->step = out_run(n, &part_apps, &s, &n->me->id, 0);
    }
    pack_writer_fini(&w);
}

static void run_order(struct node *n, const struct peer_id *asker, uint64_t number, const uint8_t *order,
                      size_t bytes)
{
    struct apps *a = n->apps;
    struct step s = {.kind = STEP_APPS_HOST, .blob = order, .blob_bytes = bytes};
    if (a->host_step) /* whoever asked asks again */
        return;
    a->host_step = out_run(n, &part_apps, &s, asker, number);
}

static void send_note(struct node *n, const struct member *to, enum message type, uint64_t number,
                      const uint8_t *joined, size_t bytes)
{
    const struct apps_parts parts = apps_split(joined, bytes);
    net_send(n, to, type, SEND_UINT(number), SEND_BIN(parts.note, parts.note_bytes),
             parts.volumes ? SEND_BIN(parts.volumes, parts.volumes_bytes) : SEND_NOTHING);
}

static void give_order(struct node *n, struct member *m, const struct apps_host *h)
{
    free_report(m);
    m->apps->awaited = n->apps->number;
    m->apps->checking = h->due;
    if (m->self)
        run_order(n, &m->id, n->apps->number, h->note, h->note_bytes);
    else
        send_note(n, m, MSG_APPS_ORDER, n->apps->number, h->note, h->note_bytes);
}

static struct member *find_host(const struct node *n, const struct apps_host *h)
{
    for (EACH_MEMBER(m, n))
        if (is_served(n, m) && strcmp(m->profile.name, h->name) == 0 &&
            strcmp(m->profile.address, h->address) == 0)
            return m;
    return NULL;
}

/* What the look wants to know before it can go on. */
static void give_orders(struct node *n, const struct step_result *r)
{
    struct apps *a = n->apps;
    struct pack_reader in;
    if (!r->blob_bytes || a->rounds >= ROUNDS_MAX || pack_open(&in, r->blob, r->blob_bytes, 3, NULL)) {
        a->rounds = 0;
        return;
    }
    a->rounds++;
    a->number++;
    a->until_ms = n->now_ms + REPORT_MS;
    uint32_t count = pack_array(&in, 0, MEMBERS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct apps_host h;
        apps_read_host(&in, &h);
        struct member *m = pack_bad(&in) || !h.note ? NULL : find_host(n, &h);
        if (m && (m->self || net_reachable(m)) && !m->is_too_old)
            give_order(n, m, &h);
        else if (m)
            m->apps->awaited = a->number; /* it counts as a host that does not answer */
    }
}

static void take_look(struct node *n, const struct step_result *r)
{
    struct apps *a = n->apps;
    a->step = 0;
    if (r->code == KPEER_ECANCELED) {
        look_in(a, n->now_ms);
        return;
    }
    repository_publish_claims(n, &r->repeat);
    for (EACH_MEMBER(m, n)) {
        m->apps->checked |= m->apps->used && m->apps->checking && r->code == 0 &&
                            r->repeat.apps_left != APPS_LEFT_RESERVATIONS;
        if (m->apps->used)
            free_report(m);
    }
    if (r->code) {
        a->failures += a->failures < 7;
        look_in(a, n->now_ms + ((uint64_t)RETRY_MS << a->failures));
        give_orders(n, r); /* a part of it may have gone well */
        return;
    }
    a->failures = 0;
    if (a->again || r->repeat.apps_left)
        look_in(a, n->now_ms + AGAIN_MS);
    a->again = false;
    give_orders(n, r);
}

/* ---- reports ---- */

static void take_report(struct node *n, struct member *m, uint64_t number, const uint8_t *bytes,
                        size_t bytes_n)
{
    if (m->apps->awaited != number || number == 0)
        return;
    m->apps->awaited = 0;
    free_report(m);
    m->apps->report = bytes_n ? node_copy(n, bytes, bytes_n) : NULL;
    m->apps->report_bytes = m->apps->report ? bytes_n : 0;
    if (!n->apps->until_ms) { /* late: the others' reports have been used */
        n->apps->waited = true;
        look_in(n->apps, n->now_ms);
    }
}

static void send_report(struct node *n, const struct running *run, const struct step_result *r)
{
    struct member *m = node_member(n, &run->subject);
    if (!m || r->code || !r->blob_bytes || r->blob_bytes > APPS_JOINED_BYTES)
        return;
    if (m->self)
        take_report(n, m, run->request, r->blob, r->blob_bytes);
    else
        send_note(n, m, MSG_APPS_REPORT, run->request, r->blob, r->blob_bytes);
}

void apps_message(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    size_t bytes = 0;
    uint64_t number = pack_uint(r, UINT64_MAX);
    struct apps_parts parts = {.note = NULL};
    cleanup_free uint8_t *note = NULL;
    parts.note = pack_bin(r, 1, APPS_NOTE_BYTES, &parts.note_bytes);
    if (!pack_bad(r) && r->at < r->end)
        parts.volumes = pack_bin(r, 1, APPS_VOLUME_NOTE_BYTES, &parts.volumes_bytes);
    if (pack_bad(r) || !is_able(n) || apps_join(&parts, &note, &bytes, NULL) != 0)
        return;
    if (type == MSG_APPS_REPORT)
        take_report(n, m, number, note, bytes);
    else if (peer_id_equal(&m->id, &n->acting.id))
        run_order(n, &m->id, number, note, bytes);
}

/* All have answered, or it is time to go on without them. */
static void await_reports(struct node *n)
{
    struct apps *a = n->apps;
    bool awaited = false;
    for (EACH_MEMBER(m, n))
        awaited |= m->apps->awaited == a->number && is_served(n, m);
    if (awaited && n->now_ms < a->until_ms)
        return;
    a->waited = awaited;
    a->until_ms = 0;
    look_in(a, n->now_ms);
}

/* ---- the step that watches ---- */

/* Something changed in the cluster. */
static void apps_progress(struct node *n, const struct step_progress *p, const char *text)
{
    (void)p;
    (void)text;
    n->apps->rounds = 0;
    n->apps->changed = true;
    look_in(n->apps, n->now_ms + SOON_MS);
}

static void apps_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct apps *a = n->apps;
    if (run->kind == STEP_APPS) {
        take_look(n, r);
    } else if (run->kind == STEP_APPS_HOST) {
        a->host_step = 0;
        send_report(n, run, r);
    } else {
        a->watch = 0;
        a->watch_ms = n->now_ms + (r->code ? RETRY_MS << 2 : RETRY_MS); /* it begins with all that is there */
    }
}

/* ---- the tick ---- */

/* A look finishes what an operation has left of a move. One that is under way would take a new move for that.
 */
static void follow_move(struct node *n)
{
    struct apps *a = n->apps;
    uint32_t before = a->move;
    a->move = current_move(n);
    if (a->move == before)
        return;
    if (a->step && a->move)
        out_cancel(n, a->step);
    if (!before)
        return;
    a->rounds = 0;
    for (EACH_MEMBER(m, n))
        apps_recheck(n, m);
}

static void apps_tick(struct node *n)
{
    struct apps *a = n->apps;
    struct step s = {.kind = STEP_APPS_WATCH};
    bool limited = !is_acting(n) || !work_is_ready(n);
    a->stale |= mem_put(&a->limited, &limited, sizeof limited);
    if (limited && a->watch && !a->ends) /* another master acts, or this host leaves */
        out_cancel(n, a->watch);
    a->ends = limited && a->watch;
    if (limited)
        a->until_ms = 0;
    if (!is_acting(n)) {
        a->hosts = 0;
        a->stale = true;
        return;
    }
    follow_hosts(n);
    follow_move(n);
    if (a->until_ms)
        await_reports(n);
    if (!limited && !a->watch && n->now_ms >= a->watch_ms) {
        for (EACH_MEMBER(m, n))
            m->apps->checked = false; /* the API may have been rolled back meanwhile */
        a->watch = out_run(n, &part_apps, &s, &n->me->id, 0);
    }
    if (!a->step && !a->until_ms && n->now_ms >= a->look_ms)
        begin_look(n);
}

static uint64_t apps_wake(struct node *n)
{
    const struct apps *a = n->apps;
    uint64_t at = UINT64_MAX;
    if (!is_acting(n))
        return at;
    if (a->stale)
        at = a->lost_ms ? a->lost_ms + LOST_MS : n->now_ms;
    if (!a->limited && !a->watch && a->watch_ms < at)
        at = a->watch_ms;
    if (a->until_ms)
        return a->until_ms < at ? a->until_ms : at;
    return !a->step && a->look_ms < at ? a->look_ms : at;
}

static void apps_free(struct node *n)
{
    for (EACH_MEMBER(m, n))
        free_report(m);
}

/* The watch and the hosts' orders depend on them too. */
static void follow_settings(struct node *n, const char *keys)
{
    (void)keys;
    for (EACH_MEMBER(m, n))
        apps_recheck(n, m);
    if (n->apps->watch)
        out_cancel(n, n->apps->watch);
}

const struct part part_apps = {.tick = apps_tick,
                               .settings_changed = follow_settings,
                               .wake = apps_wake,
                               .free = apps_free,
                               .progress = apps_progress,
                               .result = apps_result,
                               .member_changed = follow_member,
                               .profile_changed = apps_hosts_changed};
