#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/node/joining/joining_state.h"

#define BACKOFF_MS     5000 /* after the first failure; doubles */
#define BACKOFF_MAX_MS 120000
#define ALONE_MS       60000 /* a machine with our address may come later */

/* ---- founding ---- */

void work_propose(struct node *n)
{
    struct work *w = n->work;
    struct record r = {.founder = n->me->id, .term = n->formation.mine.term};
    if (!w->applied || n->committed || !formation_may_found(&n->formation, n->now_ms) ||
        n->formation.mine.accepted || n->address[0] == '\0') /* the endpoint stays what it is proposed as */
        return;
    memcpy(r.cluster_id, w->founding, sizeof r.cluster_id);
    memcpy(r.ca_hash, w->ca_hash, sizeof r.ca_hash);
    memcpy(r.pod_cidr, n->cfg.pod_cidr, sizeof r.pod_cidr);
    memcpy(r.service_cidr, n->cfg.service_cidr, sizeof r.service_cidr);
    mem_copy_text(r.kubernetes_version, sizeof r.kubernetes_version, node_kubernetes_version(n));
    memcpy(r.founder_name, n->cfg.name, sizeof r.founder_name);
    work_endpoint(n, r.endpoint);
    if (w->is_adopted) {
        text_format(r.endpoint, sizeof r.endpoint, "%s:%u", n->cfg.adoption.address, WORK_API_PORT);
        memcpy(r.kubernetes_version, n->cfg.adoption.version, sizeof r.kubernetes_version);
    }
    struct formation_input in = node_formation_input(n);
    if (formation_propose(&n->formation, &in, &r) != 0)
        return;
    w->proposed = true; /* stored in the same write as the acceptance */
    if (FAULT(TOLD_BEFORE_STORED))
        net_publish_ballot(n);
    if (!FAULT(ACCEPTANCE_NOT_STORED))
        node_persist_promises(n);
    net_publish_ballot(n);
}

/* What was begun and cannot become the group's cluster any more is undone. */
static void undo_founding(struct node *n)
{
    struct work *w = n->work;
    w->inited = w->applied = w->proved = w->proposed = false;
    w->ca_hash[0] = '\0';
    w->need_reset = true;
}

static bool founds_now(const struct work *w)
{
    return w->main_step &&
           (w->main_kind == STEP_CA || w->main_kind == STEP_INIT || w->main_kind == STEP_APPLY);
}

void work_released(struct node *n)
{
    n->work->proposed = false;
}

/* Before the proposal, losing the lease ends the founding; after it the record may be committed by the
 * others, and undoing it would break what was accepted. */
void work_lease_lost(struct node *n)
{
    struct work *w = n->work;
    bool founding = founds_now(w);
    /* Whatever we accepted since: some have accepted ours, and a later leader may carry it forward. */
    if (w->proposed)
        return;
    if (founding && !FAULT(INIT_NOT_STOPPED))
        out_cancel(n, w->main_step);
    if (w->founding[0] || w->ca_hash[0] || founding)
        undo_founding(n);
}

/* Another cluster was committed than the one that was begun here. */
void work_drop_other_founding(struct node *n)
{
    struct work *w = n->work;
    bool begun = w->founding[0] || w->ca_hash[0] || founds_now(w);
    bool decided = n->committed && strcmp(w->founding, n->record.cluster_id) == 0;
    if (!n->committed || !begun || decided || w->need_reset || FAULT(OTHER_FOUNDING_KEPT))
        return;
    if (w->main_step && w->main_kind != STEP_RESET)
        out_cancel(n, w->main_step);
    undo_founding(n);
}

/* What goes by an address that is ours no more would not end, or would build on it; a control plane that
 * nobody was asked to accept yet is built again where we are now. */
void work_address_changed(struct node *n)
{
    struct work *w = n->work;
    if (n->address[0] == '\0')
        return;
    if (w->main_step && step_has(w->main_kind, STEP_ADDRESS_BOUND) &&
        strcmp(w->step_address, n->address) != 0)
        out_cancel(n, w->main_step);
    if (w->inited && !w->proposed && !n->committed && strcmp(w->plane_address, n->address) != 0)
        undo_founding(n);
}

/* ---- results ---- */

/* How far a host is when a step of this kind has ended well. */
static const uint8_t stage[STEP_KIND_COUNT] = {
    [STEP_RESET] = 0,       [STEP_INSPECT] = 1,    [STEP_MACHINE_ID] = 2,  [STEP_RENAME] = 2,
    [STEP_FIX] = 3,         [STEP_PREFLIGHT] = 4,  [STEP_PREPARE] = 5,     [STEP_CA] = 6,
    [STEP_INIT] = 7,        [STEP_APPLY] = 8,      [STEP_JOIN] = 9,        [STEP_PROVE] = 10,
    [STEP_MOVE] = 9,        [STEP_MOVE_PLANE] = 9, [STEP_MOVE_MEMBER] = 9, [STEP_ETCD_REJOIN] = 9,
    [STEP_PREPARE_REST] = 5};

static void tell_failure(struct node *n, const struct step_result *r)
{
    struct work *w = n->work;
    if (stage[r->kind] > stage[w->failed_kind])
        w->failed_kind = r->kind;
    w->told_kind = r->kind;
    w->told_code = r->code;
    w->told_ms = n->now_ms;
    mem_clip_words(w->error, sizeof w->error, r->text);
    memcpy(w->hint, r->hint, sizeof w->hint);
}

static void note_failure(struct node *n, const struct step_result *r)
{
    struct work *w = n->work;
    if (r->code == KPEER_ECANCELED)
        return; /* we stopped it */
    tell_failure(n, r);
    uint64_t pause = (uint64_t)BACKOFF_MS << (w->failures < 8 ? w->failures : 8);
    w->failures++;
    w->retry_ms = n->now_ms + (pause < BACKOFF_MAX_MS ? pause : BACKOFF_MAX_MS);
}

/* After a failure a host begins again from the start: what fails there each time is told, and counted, until
 * the host has come past it, whatever else failed on the way back. */
static void note_success(struct work *w, enum step_kind kind)
{
    if (stage[kind] >= stage[w->told_kind]) {
        w->told_kind = STEP_NONE;
        w->told_code = 0;
        w->error[0] = w->hint[0] = '\0';
    }
    if (stage[kind] < stage[w->failed_kind])
        return;
    w->failed_kind = STEP_NONE;
    w->failures = 0;
    w->retry_ms = 0;
}

void work_founding_over(struct node *n)
{
    struct work *w = n->work;
    w->blocked[0] = w->blocked_hint[0] = '\0';
    w->retry_ms = w->able_ms = 0;
    if (stage[w->failed_kind] >= stage[STEP_CA] && stage[w->failed_kind] <= stage[STEP_APPLY])
        note_success(w, w->failed_kind);
}

/* A host that was called otherwise after a restart was given the name of its Node again. */
static void return_to_name(struct node *n)
{
    if (!n->facts.hostname[0] || n->cfg.name_fixed || strcmp(n->cfg.name, n->facts.hostname) == 0)
        return;
    out_text(out_event(n, EVENT_RENAMED, &n->me->id), "this host was called %s", n->cfg.name);
    memcpy(n->cfg.name, n->facts.hostname, sizeof n->cfg.name);
}

static void take_rival(struct node *n, const struct step_result *r)
{
    struct work *w = n->work;
    w->rival[0] = w->rival_hint[0] = '\0';
    w->alone_ms = n->now_ms + ALONE_MS;
    for (size_t i = 0; i < r->finding_count && i < STEP_FINDINGS_MAX; i++) {
        const struct finding *f = &r->findings[i];
        if (strcmp(f->check, "address") != 0 || f->level == FINDING_GREEN)
            continue;
        mem_copy_text(w->rival, sizeof w->rival, f->detail);
        mem_copy_text(w->rival_hint, sizeof w->rival_hint, f->next);
        rename_is_clone(n); /* it is known by its address alone, and gets another one before they meet */
    }
}

/* Appends the first command of `next`, if it fits. Of "iptables -I … && netfilter-persistent save", the part
 * that opens the port is enough. */
static void add_command(char hint[static ERR_HINT_BYTES], const char *next)
{
    struct hint_step step;
    if (!hint_next(&next, &step) || !step.command)
        return;
    const char *more = strstr(step.command, " && ");
    size_t used = strlen(hint), n = more && more < next ? (size_t)(more - step.command) : step.command_bytes;
    if (used + n + sizeof "; ``" <= ERR_HINT_BYTES)
        text_format(hint + used, ERR_HINT_BYTES - used, "%s`%.*s`", used ? "; " : "", (int)n,
                    HINT_SYNTAX(step.command));
}

/* Rules that no program manages are left alone, and matter where they may be why nobody is heard. */
static void take_shut(struct node *n, const struct step_result *r)
{
    struct work *w = n->work;
    w->shut[0] = w->shut_hint[0] = '\0';
    for (size_t i = 0; i < r->finding_count && i < STEP_FINDINGS_MAX; i++) {
        const struct finding *f = &r->findings[i];
        if (f->reason != REASON_SHUT_TCP && f->reason != REASON_SHUT_UDP)
            continue;
        add_command(w->shut_hint, f->next);
        if (f->reason == REASON_SHUT_UDP)
            mem_clip_words(w->shut, sizeof w->shut, f->detail);
    }
}

/* Every view reports a failed preflight, also if the executor's checks have refused another step. */
static void note_refusal(struct node *n, const struct step_result *r)
{
    struct work *w = n->work;
    if (w->old_look)
        return; /* The user may have fixed the cause since the step began. */
    w->preflight = PREFLIGHT_RED;
    w->fixed = false;
    tell_failure(n, r);
    w->told_kind = STEP_PREFLIGHT;
    w->refused_kind = r->kind;
    w->retry_ms = n->now_ms + WORK_RECHECK_MS;
}

/* A cluster of one host needs it as the master. */
static bool may_be_worker(const struct node *n)
{
    return n->cfg.role == ROLE_AUTO && (n->cfg.expect != 1 || n->committed);
}

static void preflight_done(struct node *n, const struct step_result *r)
{
    struct work *w = n->work;
    bool old = w->old_look;
    w->old_look = false;
    if (r->host.have_facts)
        rename_take_facts(n, &r->host.facts);
    take_rival(n, r);
    take_shut(n, r);
    if (r->code == 0) {
        w->preflight = PREFLIGHT_GREEN;
        return;
    }
    if (r->code == KPEER_ECANCELED || old)
        return; /* and it is looked at anew */
    if (w->preflight_role == STEP_ROLE_MASTER && may_be_worker(n) && r->code == KPEER_EPREFLIGHT &&
        !w->master_red) {
        w->master_red = true; /* it may still do as a worker: look again at once */
        w->master_ms = n->now_ms + WORK_RECHECK_MS;
        mem_clip_words(w->unfit, sizeof w->unfit, r->text);
        mem_clip_words(w->unfit_hint, sizeof w->unfit_hint, r->hint);
        return;
    }
    note_refusal(n, r);
}

static bool has_red(const struct step_result *r)
{
    for (size_t i = 0; i < r->finding_count && i < STEP_FINDINGS_MAX; i++)
        if (r->findings[i].level == FINDING_RED)
            return true;
    return false;
}

/* What could not be mended is for the check to tell, if it matters. An installation that failed is not: it is
 * tried again. A Node is proven or not, whatever could not be mended. Mending looks at all that the check
 * looks at: where nothing red is left, that need not be seen twice. */
static void fix_done(struct node *n, const struct step_result *r)
{
    struct work *w = n->work;
    if (r->host.have_facts)
        rename_take_facts(n, &r->host.facts);
    if (w->joined[0]) {
        return_to_name(n);
        w->fixed = r->code != KPEER_ECANCELED;
        return;
    }
    if (r->code == KPEER_EPREFLIGHT && !r->host.have_facts) { /* The executor has not started the step. */
        note_refusal(n, r);
        return;
    }
    w->fixed = r->code == 0 || r->code == KPEER_EPREFLIGHT;
    if (!w->fixed) {
        note_failure(n, r);
    } else if (r->finding_count && !has_red(r)) {
        preflight_done(n, r);
        note_success(w, STEP_PREFLIGHT);
    }
}

/* Whatever went wrong in the middle is cleaned away before anything else is tried. */
static void founding_failed(struct node *n, const struct step_result *r)
{
    struct work *w = n->work;
    if (r->code != 0 || !w->need_reset) /* else it ended before it could be stopped */
        note_failure(n, r);
    w->able_ms = w->retry_ms;
    if (formation_may_found(&n->formation, n->now_ms))
        formation_resign(&n->formation, w->retry_ms);
    undo_founding(n);
}

static void end_join(struct node *n)
{
    struct work *w = n->work;
    memcpy(w->joined, n->record.cluster_id, sizeof w->joined);
    if (!FAULT(JOINED_NOT_STORED))
        node_persist_promises(n);
    out_event(n, EVENT_JOIN_FINISHED, &n->me->id);
}

static bool reset_done(struct node *n, const struct step_result *r)
{
    struct work *w = n->work;
    bool leaves = w->leaving == LEAVE_RESET;
    if (leaves && work_leave_failed(n, r))
        return false;
    if (!leaves && r->code) {
        note_failure(n, r);
        w->reset_ms = n->now_ms + BACKOFF_MS;
        return false;
    }
    w->need_reset = w->prepared = w->inited = w->applied = w->proved = false;
    w->ca_hash[0] = w->founding[0] = w->joined[0] = '\0';
    node_persist_promises(n);
    if (leaves) {
        w->leaving = LEAVE_UNDO;
        return true;
    }
    /* What failed may have had its reason on this host: it is looked at and mended anew. */
    w->preflight = PREFLIGHT_UNKNOWN;
    w->fixed = false;
    return true;
}

static void rename_ended(struct node *n, enum step_kind kind, const struct step_result *r)
{
    struct work *w = n->work;
    if (r->code == 0) {
        rename_done(n, kind);
    } else if (r->code == KPEER_EPREFLIGHT) {
        note_refusal(n, r);
    } else {
        note_failure(n, r);
        /* A Node that it was under an identity that is forgotten: it becomes another one, under its new name.
         */
        w->need_reset |= r->code == KPEER_ESTATE;
    }
}

bool work_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct work *w = n->work;
    uint32_t failures = w->failures;
    bool has_effect = r->code == 0;
    if (run->id != w->main_step && run->id != w->rest_step)
        return false;
    *(run->id == w->main_step ? &w->main_step : &w->rest_step) = 0;
    if (r->code == 0)
        network_note(n, r);
    switch (run->kind) {
    case STEP_INSPECT:
        if (r->code == 0 && r->host.have_facts) {
            rename_take_facts(n, &r->host.facts);
            w->have_facts = true;
            w->stale_facts = false;
        } else {
            note_failure(n, r);
        }
        break;
    case STEP_FIX:
        fix_done(n, r);
        break;
    case STEP_PREFLIGHT:
        preflight_done(n, r);
        break;
    case STEP_RENAME:
    case STEP_MACHINE_ID:
        rename_ended(n, run->kind, r);
        break;
    case STEP_PREPARE:
        w->prepared = r->code == 0;
        w->prepared_ms = n->now_ms;
        w->lacks_images = w->prepared && r->blob_bytes;
        if (r->code != 0)
            note_failure(n, r);
        break;
    case STEP_PREPARE_REST:
        w->prepared_ms = n->now_ms;
        w->lacks_images = r->code != 0;
        if (r->code != 0)
            note_failure(n, r);
        break;
    case STEP_CA:
        if (r->code == 0 && r->credentials.ca_hash[0])
            memcpy(w->ca_hash, r->credentials.ca_hash, sizeof w->ca_hash);
        else
            founding_failed(n, r);
        break;
    case STEP_INIT:
        if (r->code == 0 && !w->need_reset) {
            w->inited = true;
            out_event(n, EVENT_INIT_FINISHED, &n->me->id)->took_ms = (uint32_t)(n->now_ms - run->started_ms);
        } else {
            founding_failed(n, r);
        }
        break;
    case STEP_APPLY:
        if (r->code == 0 && !w->need_reset)
            w->applied = true;
        else
            founding_failed(n, r);
        break;
    case STEP_JOIN:
        if (r->code == 0) {
            end_join(n);
        } else {
            note_failure(n, r);
            w->need_reset = true;
        }
        break;
    case STEP_PROVE:
        w->proved = r->code == 0;
        memcpy(w->pod_address, r->health.pod_address, sizeof w->pod_address);
        w->fixed = w->fixed && (r->code == 0 || r->code == KPEER_ECANCELED); /* its reason may be here */
        if (r->code != 0)
            note_failure(n, r);
        break;
    case STEP_MOVE:
    case STEP_MOVE_PLANE:
    case STEP_MOVE_MEMBER:
    case STEP_ETCD_REJOIN:
        if (r->code == 0)
            w->proved = false;
        else
            note_failure(n, r);
        break;
    case STEP_RESET:
    case STEP_RELEASE:
        has_effect = reset_done(n, r);
        break;
    case STEP_UNDO:
        if (!work_leave_failed(n, r))
            work_leave_done(n);
        break;
    default:
        break;
    }
    if (r->code == 0 && w->failures == failures)
        note_success(w, run->kind);
    return has_effect;
}
