/* Runs the step that applies the user's manifests, from the moment this host has joined until it succeeds. */
#include <string.h>

#include "protocol/check/probe.h"
#include "protocol/node/health/health_state.h"

#define THEN_UP "then here: `sudo kpeer up`; to skip the rest: `sudo kpeer up --manifests none`"

enum {
    RETRY_MS = 20000,
    DOUBLINGS_MAX = 5,
    NETWORK_MS = 300000, /* An operator has created the pods of its network by then. */
    NOTICE_MS = 3600000,
};

static bool is_able(const struct node *n)
{
    return n->manifests->is_pending && !n->stopped && !n->evicted && n->committed && work_is_member(n);
}

void manifests_note(struct node *n, const struct step_result *r)
{
    n->manifests->is_pending |= r->manifests && !n->manifests->ended_ms;
}

void manifests_retry(struct node *n)
{
    struct manifests *m = n->manifests;

    if (m->step)
        out_cancel(n, m->step);
    if (m->is_pending)
        *m = (struct manifests){.is_pending = true, .step = m->step, .is_canceled = m->step != 0};
}

void manifests_run(struct node *n, const uint8_t *kubeconfig, size_t size)
{
    struct step s = {.kind = STEP_MANIFESTS_APPLY,
                     .blob = size ? kubeconfig : (const uint8_t *)"-",
                     .blob_bytes = size ? size : 1};

    if (is_able(n) && !n->manifests->step)
        n->manifests->step = out_run(n, &part_manifests, &s, &n->me->id, 0);
}

static void manifests_tick(struct node *n)
{
    struct manifests *m = n->manifests;

    if (m->network_ms && (n->now_ms >= m->network_ms || (work_is_ready(n) && !network_is_awaited(n))))
        m->network_ms = 0;
    network_promise(n, m->is_pending || m->network_ms);
    if (m->step && !m->is_canceled && !is_able(n))
        manifests_retry(n);
    if (!is_able(n) || m->step || n->now_ms < m->retry_ms)
        return;
    m->retry_ms = n->now_ms + RETRY_MS;
    if (node_is_master(n))
        manifests_run(n, NULL, 0);
    else
        forward_kubeconfig(n, out_request(n, &part_manifests));
}

static void manifests_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct manifests *m = n->manifests;
    bool is_outdated = m->is_canceled && r->code;

    (void)run;
    m->step = 0;
    m->is_canceled = false;
    if (is_outdated)
        return;
    m->is_retrying = false;
    m->code = r->code;
    mem_clip_words(m->text, sizeof m->text, r->text);
    m->retry_ms = n->now_ms + ((uint64_t)RETRY_MS << m->failures);
    m->failures += m->failures < DOUBLINGS_MAX;
    m->is_pending = r->code != 0;
    m->ended_ms = r->code ? 0 : n->now_ms;
    m->network_ms = r->text[0] || !r->manifests ? 0 : n->now_ms + NETWORK_MS;
}

static void manifests_progress(struct node *n, const struct step_progress *p, const char *text)
{
    struct manifests *m = n->manifests;

    (void)text;
    if (m->code)
        return;
    m->is_retrying = p->reason == REASON_RETRYING;
    mem_clip_words(m->text, sizeof m->text, p->line);
}

void manifests_show(const struct node *n, struct node_status *out)
{
    const struct manifests *m = n->manifests;

    if (m->code)
        status_error(out, MATTER_MANIFESTS,
                     m->code == KPEER_EAUTH
                         ? "add this host to roles.console on a master, " THEN_UP
                         : "kpeer keeps retrying; if a file is wrong, correct it, " THEN_UP,
                     "%s", m->text);
    else if (m->is_pending && m->is_retrying) /* Not an error, so that `up` keeps waiting. */
        conditions_add(out->conditions, probe_condition(PROBE_MANIFESTS),
                       "kpeer keeps retrying; if a file is wrong, correct it, " THEN_UP, "%s", m->text);
    else if (m->ended_ms && m->text[0] && n->now_ms < m->ended_ms + NOTICE_MS)
        conditions_add(out->conditions, probe_condition(PROBE_MANIFESTS_SKIPPED),
                       "to use kubectl, on a master: `sudo kpeer kubeconfig --install`", "%s", m->text);
}

/* The agent's heartbeat is frequent enough for this part's timers. */
const struct part part_manifests = {
    .tick = manifests_tick, .result = manifests_result, .progress = manifests_progress};
