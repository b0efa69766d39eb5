/*
 * Certificates that last: a control plane renews its own when less than a third of their life is left.
 * Elsewhere the kubeconfigs that were installed follow the master's.
 */
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/health/health_state.h"

#define FIRST_MS 20000 /* not while a host is busy with its start */
#define LOOK_MS  ((uint64_t)6 * 3600 * 1000)
#define RETRY_MS ((uint64_t)10 * 60 * 1000)
#define SOON_MS  3000 /* after the kubeconfig was asked for, as the file is written only then */

static bool is_due(const struct node *n)
{
    const struct upkeep *u = n->upkeep;
    return u->renew_s && n->wall_ms > 0 && (uint64_t)n->wall_ms / 1000 >= u->renew_s;
}

static bool is_able(const struct node *n)
{
    return n->cfg.upkeep && n->committed && work_is_member(n) && !n->evicted;
}

/* A look first, since somebody may have renewed them by hand. */
static void upkeep_tick(struct node *n)
{
    struct upkeep *u = n->upkeep;
    struct step s = {.kind = STEP_CERTIFICATES};
    if (n->stopped || !is_able(n) || u->step)
        return;
    if (!u->look_ms) /* An adopted host may have expired certificates. */
        u->look_ms = n->now_ms + (work_is_adopted(n) ? SOON_MS : FIRST_MS);
    if (n->now_ms < u->look_ms)
        return;
    u->look_ms = n->now_ms + LOOK_MS;
    u->step = out_run(n, &part_upkeep, &s, &n->me->id, 0);
}

/* The timer is not exact to the second: the look that finds them due comes just after they are. */
static void plan_look(struct node *n)
{
    struct upkeep *u = n->upkeep;
    uint64_t now_s = n->wall_ms > 0 ? (uint64_t)n->wall_ms / 1000 : 0;
    u->look_ms = n->now_ms + LOOK_MS;
    if (u->renew_s > now_s && (u->renew_s - now_s) * 1000 < LOOK_MS)
        u->look_ms = n->now_ms + (u->renew_s - now_s + 1) * 1000;
}

static void note_failure(struct node *n, int code, const char *text, const char *hint)
{
    struct upkeep *u = n->upkeep;
    u->code = code;
    u->look_ms = n->now_ms + RETRY_MS;
    mem_clip_words(u->error, sizeof u->error, text);
    mem_clip_words(u->hint, sizeof u->hint, hint);
}

static void renew_certificates(struct node *n)
{
    struct upkeep *u = n->upkeep;
    struct step s = {.kind = STEP_RENEW};
    if (node_is_master(n)) {
        u->step = out_run(n, &part_upkeep, &s, &n->me->id, 0);
        return;
    }
    u->asked_ms = n->now_ms;
    u->look_ms = n->now_ms + RETRY_MS;
    forward_kubeconfig(n, out_request(n, &part_upkeep));
}

void upkeep_kubeconfig(struct node *n, int code, const uint8_t *bytes, size_t bytes_n)
{
    struct upkeep *u = n->upkeep;
    struct step s = {.kind = STEP_FOLLOW, .blob = bytes, .blob_bytes = bytes_n};
    if (!u->asked_ms || u->step)
        return;
    u->asked_ms = 0;
    if (code == KPEER_EREFUSED)
        u->look_ms = n->now_ms + LOOK_MS; /* it is to have none: what it has may end */
    else if (code == 0 && bytes_n)
        u->step = out_run(n, &part_upkeep, &s, &n->me->id, 0);
}

static void upkeep_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct upkeep *u = n->upkeep;
    if (run->id != u->step)
        return;
    u->step = 0;
    if (r->code == KPEER_ECANCELED)
        return;
    if (r->code) {
        note_failure(n, r->code, r->text, r->hint);
        return;
    }
    if (run->kind == STEP_CERTIFICATES)
        mem_clip_words(u->kept, sizeof u->kept, r->finding_count ? r->findings[0].detail : "");
    u->until_s = r->certificates.until_s;
    u->renew_s = r->certificates.renew_s;
    plan_look(n);
    /* The other hosts would not accept certificates with a wrong date. */
    if (run->kind == STEP_CERTIFICATES && is_due(n) && !own_clock_has_wrong_date(n)) {
        renew_certificates(n);
        return;
    }
    u->code = 0;
    u->error[0] = u->hint[0] = '\0';
    if (is_due(n)) /* the date is wrong, or the master has not renewed its own yet */
        u->look_ms = n->now_ms + RETRY_MS;
}

void upkeep_retry(struct node *n)
{
    if (n->upkeep->look_ms)
        n->upkeep->look_ms = n->now_ms;
}

void upkeep_look_soon(struct node *n)
{
    struct upkeep *u = n->upkeep;
    u->look_ms = MIN(u->look_ms, n->now_ms + SOON_MS);
}

static uint64_t upkeep_wake(struct node *n)
{
    const struct upkeep *u = n->upkeep;
    return is_able(n) && !u->step && u->look_ms ? u->look_ms : UINT64_MAX;
}

/* ---- what is shown ---- */

/* Days are counted, since a date would need the calendar of whoever reads it. */
void upkeep_show_error(const struct node *n, struct node_status *out)
{
    const struct upkeep *u = n->upkeep;
    int64_t left_s = (int64_t)u->until_s - n->wall_ms / 1000;
    if (u->code && u->until_s && left_s > 0)
        status_error(out, MATTER_CERTIFICATES, u->hint,
                     "the certificates expire in %lld days and cannot be renewed: %s",
                     (long long)(left_s / 86400), u->error);
    else if (u->code)
        status_error(out, MATTER_CERTIFICATES, u->hint, "the certificates %s cannot be renewed: %s",
                     u->until_s ? "have expired and" : "", u->error);
}

void upkeep_show(const struct node *n, struct node_status *out)
{
    out->certificates_s = n->upkeep->until_s;
    out->renewal_s = n->upkeep->renew_s;
    memcpy(out->hand_edits, n->upkeep->edited, sizeof out->hand_edits);
    memcpy(out->etcd_kept, n->upkeep->kept, sizeof out->etcd_kept);
}

const struct part part_upkeep = {.tick = upkeep_tick, .wake = upkeep_wake, .result = upkeep_result};
