#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/hint.h"
#include "protocol/check/check.h"
#include "protocol/check/probe.h"
#include "protocol/node/base/namesake.h"
#include "protocol/node/joining/joining_state.h"

static bool may_found(const struct ballot *b)
{
    return b && b->bound && b->floor < b->set.number;
}

/* Of two that are to join, those who founded the cluster keep what they share with others, whoever came
 * later. */
static bool comes_before(const struct node *n, const struct member *m)
{
    bool theirs = may_found(m->ballot), mine = may_found(&n->formation.mine);
    return theirs != mine ? theirs : peer_id_compare(&m->id, &n->me->id) < 0;
}

bool work_depends_on(const struct node *n, const struct member *m)
{
    return node_lives(m) && m->has_profile && (!n->committed || peer_id_equal(&m->id, &n->acting.id));
}

const struct member *work_find_too_old(const struct node *n)
{
    for (const EACH_MEMBER(m, n))
        if (m->is_too_old && work_depends_on(n, m))
            return m;
    return NULL;
}

bool work_check_versions(const struct node *n, struct check_fault *fault)
{
    const struct member *old = work_find_too_old(n);
    struct err why = {0};

    if (!old)
        return true;
    node_refuse_too_old(n, old, &why);
    *fault = (struct check_fault){.level = FINDING_RED};
    mem_copy_text(fault->check, sizeof fault->check, probes[PROBE_TOO_OLD].check);
    text_format(fault->text, sizeof fault->text, "cannot %s: %s",
                n->committed ? "join" : "create the cluster", why.text);
    mem_clip_words(fault->hint, sizeof fault->hint, why.hint);
    return false;
}

/* False: it is no news. */
static bool work_block(struct node *n, const struct check_fault *fault, bool green)
{
    if (strcmp(fault->text, n->work->blocked) == 0)
        return false;
    memcpy(n->work->blocked, fault->text, sizeof n->work->blocked);
    memcpy(n->work->blocked_hint, fault->hint, sizeof n->work->blocked_hint);
    memcpy(n->work->blocked_check, fault->check, sizeof n->work->blocked_check);
    if (!green) {
        struct action *a = out_event(n, EVENT_BLOCKED, NULL);
        out_text(a, "%s", fault->text);
        memcpy(a->hint, fault->hint, sizeof a->hint);
    }
    return true;
}

void work_take_group_check(struct node *n, const struct check_fault *fault, bool green,
                           const struct peer_id *const *hosts, uint32_t config_digest)
{
    struct work *w = n->work;
    struct check_fault adoption;
    w->group_digest = config_digest;
    if (w->is_adopted) /* Its cluster exists, whatever the checks think of it. */
        return;
    w->awaits_adoption = adoption_is_awaited(n, &adoption);
    if (w->awaits_adoption) {
        fault = &adoption;
        green = false;
    }
    if (!work_block(n, fault, green))
        return;
    n->formation_stale = true;
    w->blocked_count = 0;
    for (size_t i = 0; i < fault->host_count && i < CHECK_NAMED_MAX && i < STATUS_HOSTS_MAX; i++)
        w->blocked_host[w->blocked_count++] = *hosts[fault->host[i]];
}

/* Checks ourselves against the cluster that is there, before we ask to be let in. */
static bool may_join(struct node *n)
{
    struct check_host host[MEMBERS_MAX];
    struct check_fault fault;
    const struct member *self = n->self;
    size_t count = 0;
    if (!self->has_profile)
        return false;
    host[count++] = (struct check_host){&self->profile, 0, true, false};
    for (const EACH_MEMBER(m, n)) {
        if (!m->self && m->has_profile && m->state != STATE_FAILED && m->state != STATE_LEFT &&
            (m->profile.cluster_id[0] || comes_before(n, m)))
            host[count++] = (struct check_host){&m->profile, m->clock_offset_ms, m->heard,
                                                peer_id_equal(&m->id, &n->acting.id)};
    }
    bool green = check_newcomer(host, count, &n->record, &fault) && work_check_versions(n, &fault);
    if (work_block(n, &fault, green)) {
        n->work->blocked_host[0] = n->me->id;
        n->work->blocked_count = 1;
    }
    return green && !n->network->unanswered;
}

/* Which of its starts the acting master speaks in, as far as it was heard; 0: not at all. A request is made
 * to one start: another one may know it from memory, or from others' memory, when it was served long ago. */
uint32_t work_acting_start(const struct node *n)
{
    const struct gossip_item *said = gossip_find(&n->gossip, &n->acting.id, STATEMENT_PROFILE, NULL);
    return said ? (uint32_t)(said->version >> 32) : 0;
}

static bool needs_request(const struct node *n)
{
    const struct work *w = n->work;
    uint32_t start = work_acting_start(n);
    bool asked = w->ticket_nonce && start == w->ticket_start;
    return start && !w->have_ticket && !(asked && n->now_ms < w->ticket_asked_ms + WORK_TICKET_WAIT_MS);
}

static void request_ticket(struct node *n)
{
    n->work->ticket_nonce = node_random(n) | 1;
    n->work->ticket_start = work_acting_start(n);
    n->work->ticket_asked_ms = n->now_ms;
}

/* A member's token lets its kubelet request another certificate; the Node stays. A host that leaves is soon
 * no member, and the master would take its request for that of a new host with the same name. */
void certify_ask(struct node *n)
{
    if (n->work->leaving && !FAULT(RENEWS_WHILE_LEAVING))
        return;
    if (!node_is_master(n) && needs_request(n))
        request_ticket(n);
}

void certify_end(struct node *n)
{
    n->work->ticket_nonce = 0;
}

void work_ask_ticket(struct node *n)
{
    struct work *w = n->work;
    if (!n->committed || node_is_acting(n) || w->joined[0] || !w->prepared || w->lacks_images ||
        w->main_step || w->need_reset || n->now_ms < w->retry_ms || w->leaving ||
        rename_next(n) != STEP_NONE) /* a token is made for the name that joins */
        return;
    if (needs_request(n) && may_join(n))
        request_ticket(n);
}

/* It goes on by itself; who wonders meanwhile is to know. */
static void ticket_expired(struct node *n)
{
    struct work *w = n->work;
    text_format(w->error, sizeof w->error, "the join token from the master %s had expired when it arrived",
                n->acting.name);
    text_format(w->hint, sizeof w->hint, "wait: kpeer requests a new one within a minute");
    w->told_code = KPEER_ETIMEOUT;
    w->told_ms = n->now_ms;
}

static void open_ticket(struct node *n, const struct grant *g)
{
    struct work *w = n->work;
    struct ticket t;
    if (g->ticket_bytes == 0 || g->ticket_nonce == 0 || g->ticket_nonce != w->ticket_nonce ||
        w->have_ticket || g->ticket_nonce == w->ticket_used_nonce)
        return;
    if (ticket_open(n->me, g->ticket, g->ticket_bytes, &t) != 0) {
        n->dropped[DROP_FORGED]++;
        return;
    }
    bool fits = t.nonce == w->ticket_nonce && peer_id_equal(&t.issuer, &n->acting.id) &&
                strcmp(t.cluster_id, n->record.cluster_id) == 0 &&
                strcmp(t.ca_hash, n->record.ca_hash) == 0 && strcmp(t.endpoint, n->record.endpoint) == 0;
    if (fits && (n->now_ms < w->ticket_asked_ms + t.ttl_ms || FAULT(TICKET_AGE_IGNORED))) {
        w->ticket = t;
        w->have_ticket = true;
        out_event(n, EVENT_TICKET_OPENED, &n->acting.id);
    } else {
        n->dropped[fits ? DROP_STALE : DROP_FORGED]++;
        if (fits)
            ticket_expired(n);
    }
    sodium_memzero(&t, sizeof t);
}

/* The master's refusal has no room for a hint. */
static void advise_on_namesake(struct node *n)
{
    if (namesake_find_absent(n, n->self))
        text_format(n->work->blocked_hint, sizeof n->work->blocked_hint,
                    "here: `sudo kpeer leave`, then `sudo kpeer up --name NAME`; or, if the absent host is "
                    "permanently gone, on the master: `sudo kpeer evict --keep-key %s`",
                    HINT_WORD(n->cfg.name));
}

void work_grant(struct node *n, const struct grant *g)
{
    struct work *w = n->work;
    open_ticket(n, g);
    memcpy(w->reached, g->reached, sizeof w->reached);
    if (g->refused[0] && w->ticket_nonce && g->ticket_nonce == w->ticket_nonce) {
        snprintf(w->blocked, sizeof w->blocked, "the master refuses: %s", g->refused);
        advise_on_namesake(n);
        w->ticket_nonce = 0;
        w->retry_ms = n->now_ms + WORK_RECHECK_MS;
    }
    if (w->leaving == LEAVE_REMOVAL && g->leave_nonce == w->leave_nonce)
        work_leave_reset(n);
}

/* The ticket is used once, whatever comes of it. */
void work_use_ticket(struct node *n, struct step *s)
{
    struct work *w = n->work;
    memcpy(s->token, w->ticket.token, sizeof s->token);
    if (FAULT(TICKET_KEPT))
        return;
    w->ticket_used_nonce = w->ticket.nonce;
    w->have_ticket = false;
    if (s->kind == STEP_JOIN) /* else the request stands until certify_end */
        w->ticket_nonce = 0;
    sodium_memzero(&w->ticket, sizeof w->ticket);
}
