/*
 * Starts STEP_FAILOVER when a member fails or returns, and when this host begins to act, since another master
 * may have left something to undo. A member fails only after other members have tried to reach it too
 * (alive.c). That says nothing about its pods yet, since only the agent may be gone: the step finds that out.
 */
#include <string.h>

#include "protocol/node/apps/apps_state.h"
#include "protocol/wire/apps.h"

#define RETRY_MS    500 /* doubled after each failure; the API may be failing over */
#define RETRY_SHIFT 6

static bool is_acting(const struct node *n)
{
    return n->cfg.apps && !n->stopped && n->committed && node_is_acting(n) && work_is_ready(n) &&
           work_leaving(n) == LEAVE_NONE && !succeed_is_busy(n);
}

static bool is_node(const struct node *n, const struct member *m)
{
    return node_in_cluster(n, m) && view_shows(n, m) && m->profile.address[0] && m->profile.leave_nonce == 0;
}

static size_t put_hosts(const struct node *n, struct pack_writer *w, bool failed)
{
    size_t count = 0;

    for (size_t i = 0; i < n->member_count; i++)
        count += is_node(n, n->member[i]) && (n->member[i]->state == STATE_FAILED) == failed;
    pack_put_array(w, count);
    for (const EACH_MEMBER(m, n)) {
        struct apps_host host = {.note = NULL};

        if (!is_node(n, m) || (m->state == STATE_FAILED) != failed)
            continue;
        memcpy(host.name, m->profile.name, sizeof host.name);
        memcpy(host.address, m->profile.address, sizeof host.address);
        apps_put_host(w, &host);
    }
    return count;
}

static void begin_check(struct node *n)
{
    struct failover *f = n->failover;
    struct pack_writer w;

    f->check_ms = UINT64_MAX;
    pack_writer_init(&w, STEP_BLOB_MAX);
    pack_put_array(&w, 3);
    size_t failed = put_hosts(n, &w, true);
    bool has_majority = put_hosts(n, &w, false) > failed;
    if (!has_majority || !f->has_majority)
        f->majority_ms = n->now_ms;
    f->has_majority = has_majority;
    pack_put_uint(&w, (n->now_ms - f->majority_ms) / 1000);
    if (pack_writer_end(&w, NULL) == 0) {
        struct step s = {.kind = STEP_FAILOVER, .blob = w.bytes, .blob_bytes = w.used};

        f->step = out_run(n, &part_failover, &s, &n->me->id, 0);
        if (!f->step)
            f->check_ms = n->now_ms + RETRY_MS;
    }
    pack_writer_fini(&w);
}

static void failover_recheck(struct node *n)
{
    n->failover->check_ms = 0;
    n->failover->failures = 0;
}

static void failover_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct failover *f = n->failover;
    uint64_t pause_ms = r->code ? (uint64_t)RETRY_MS << f->failures : (uint64_t)r->repeat.again_s * 1000;

    (void)run;
    f->step = 0;
    f->failures = r->code ? f->failures + (f->failures < RETRY_SHIFT) : 0;
    if (pause_ms && n->now_ms + pause_ms < f->check_ms)
        f->check_ms = n->now_ms + pause_ms;
}

static void failover_tick(struct node *n)
{
    if (!is_acting(n)) {
        failover_recheck(n); /* once this host acts */
        n->failover->has_majority = false;
    } else if (!n->failover->step && n->now_ms >= n->failover->check_ms) {
        begin_check(n);
    }
}

static uint64_t failover_wake(struct node *n)
{
    return is_acting(n) && !n->failover->step ? n->failover->check_ms : UINT64_MAX;
}

static void follow_member(struct node *n, const struct member *m, enum member_state was)
{
    if (was == STATE_FAILED || m->state == STATE_FAILED)
        failover_recheck(n);
}

const struct part part_failover = {
    .tick = failover_tick, .wake = failover_wake, .result = failover_result, .member_changed = follow_member};
