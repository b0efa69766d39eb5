#include <sodium.h>
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/mem.h"
#include "protocol/base/wake.h"
#include "protocol/node/acting/acting_state.h"
#include "protocol/node/base/namesake.h"

#define RETRY_MS     2000
#define REACH_MS     45000 /* then its error is shown, and it runs again */
#define JOIN_ENDS_MS 10000 /* who was let in just before its token was taken back is a Node by then */

static bool is_serving(const struct node *n)
{
    return node_is_acting(n) && work_is_member(n);
}

/* Another master acts by now, and this one can still take back the tokens that it made. */
static bool has_served(const struct node *n)
{
    return node_is_master(n) && masters_live(n) && work_is_member(n);
}

static size_t side_steps(const struct node *n)
{
    size_t count = 0;
    for (size_t i = 0; i < RUNNING_MAX; i++)
        count += n->running[i].id != 0;
    return count - (work_running(n) != STEP_NONE);
}

/* Starts a step on a member's behalf, or leaves it for later when too many run. */
static uint32_t run_for_member(struct node *n, struct step *s, const struct member *m)
{
    return side_steps(n) < SIDE_MAX ? out_run(n, &part_serve, s, &m->id, 0) : 0;
}

/* Another host, now gone or here under another identity, may have left a Node of this name. */
static bool name_was_used(const struct node *n, const struct member *m)
{
    if (m->job->served_nonce)
        return true; /* it joined, or tried to, before */
    for (const EACH_MEMBER(o, n))
        if (o != m && o->has_profile && strcmp(o->profile.name, m->profile.name) == 0)
            return true;
    return false;
}

/* A living member of the cluster has this name: letting another in would take its Node over. */
static const struct member *name_holder(const struct node *n, const struct member *m)
{
    for (const EACH_MEMBER(o, n))
        if (o != m && o->has_profile && (o->self || o->state == STATE_ALIVE || o->state == STATE_SUSPECT) &&
            (o->self || o->profile.cluster_id[0]) && strcmp(o->profile.name, m->profile.name) == 0)
            return o;
    return NULL;
}

static void refuse_ticket(struct member *m, const char *text)
{
    struct job *j = m->job;
    j->served_nonce = j->grant.ticket_nonce = m->profile.ticket_nonce;
    j->grant.ticket_bytes = 0;
    mem_clip_words(j->grant.refused, sizeof j->grant.refused, text);
    j->changed = true;
}

/* A token lives for whole seconds, and its ticket no longer. */
static uint64_t ttl_ms(const struct node *n)
{
    return n->cfg.ticket_ttl_ms / 1000 * 1000;
}

/* What was asked of an earlier start of ours was served then, as like as not: whoever asked has joined since,
 * and its Node, deleted for a new one, would be missed. */
static bool asks_us(const struct node *n, const struct member *m)
{
    return m->profile.asked_start == n->boot || FAULT(EARLIER_REQUEST_SERVED);
}

static void serve_ticket(struct node *n, struct member *m)
{
    struct job *j = m->job;
    struct step s = {0};
    if (!asks_us(n, m) || m->profile.ticket_nonce == 0 || m->profile.ticket_nonce == j->served_nonce ||
        j->mint_step || j->stale_step || j->revoke_step ||
        (m->profile.cluster_id[0] && !node_has_joined(n, m)))
        return;
    if (side_steps(n) >= SIDE_MAX)
        return; /* the names of all need no look before it is this one's turn */
    if (name_holder(n, m)) {
        refuse_ticket(m, "a member of this name is in the cluster already; give this host another name");
        return;
    }
    if (!node_has_joined(n, m) && m->is_too_old) {
        refuse_ticket(m, rpc_too_old(n, m).text);
        return;
    }
    if (!node_has_joined(n, m) && !network_has_answered(n, m))
        return;
    /* A member's kubelet needs another certificate for the Node that it is. */
    if (!node_has_joined(n, m) && !j->stale_gone && name_was_used(n, m)) {
        s.kind = namesake_find_absent(n, m) ? STEP_REPLACE_NODE : STEP_DELETE_NODE;
        memcpy(s.node_name, m->profile.name, sizeof s.node_name);
        j->stale_step = run_for_member(n, &s, m);
        return;
    }
    s.kind = STEP_TOKEN_MINT;
    j->renews = node_has_joined(n, m);
    s.force = j->renews;
    s.ttl_s = (uint32_t)(ttl_ms(n) / 1000);
    memcpy(s.node_name, m->profile.name, sizeof s.node_name);
    j->mint_nonce = m->profile.ticket_nonce;
    memcpy(j->mint_name, s.node_name, sizeof j->mint_name);
    j->mint_step = run_for_member(n, &s, m);
}

/* Evicted, or it said goodbye while it joined: what it was given may have made a Node of it all the same. */
static bool is_out(const struct member *m)
{
    return m->evicted || (m->state == STATE_LEFT && m->job->joins);
}

static void serve_revocation(struct node *n, struct member *m)
{
    struct job *j = m->job;
    struct step s = {.kind = STEP_TOKEN_REVOKE};
    bool asks_again = m->profile.ticket_nonce && m->profile.ticket_nonce != j->served_nonce;
    bool used = node_has_joined(n, m) && m->profile.ticket_nonce != j->served_nonce;
    j->joins &= !used;
    if (j->token_until_ms == 0 || j->revoke_step || FAULT(TOKEN_NOT_REVOKED) ||
        (!used && !asks_again && !is_out(m) && n->now_ms < j->token_until_ms))
        return;
    memcpy(s.token, j->token, sizeof s.token);
    j->revoke_step = run_for_member(n, &s, m);
    sodium_memzero(s.token, sizeof s.token);
}

static void serve_reach(struct node *n, struct member *m)
{
    struct job *j = m->job;
    struct step s = {.kind = STEP_REACH, .timeout_ms = REACH_MS};
    const char *pod = m->profile.pod_address;
    if (j->reach_step && strcmp(pod, j->reaching) != 0) { /* that pod is gone: its host was started again */
        out_cancel(n, j->reach_step);
        j->reach_step = 0;
    }
    if (pod[0] == '\0' || !node_has_joined(n, m) || j->reach_step || strcmp(pod, m->reached) == 0)
        return;
    memcpy(s.pod_address, pod, sizeof s.pod_address);
    memcpy(j->reaching, pod, sizeof j->reaching);
    j->reach_step = run_for_member(n, &s, m);
}

/* Whoever gave up leaving keeps its Node. */
static void end_removal(struct node *n, struct job *j)
{
    if (j->drain_step || j->delete_step)
        out_cancel(n, j->drain_step ? j->drain_step : j->delete_step);
    j->drain_step = j->delete_step = 0;
    j->drained = false;
}

/* What a member is called is its own word: it takes no Node along that is another member's. */
static void serve_removal(struct node *n, struct member *m)
{
    struct job *j = m->job;
    struct step s = {0};
    if (m->profile.leave_nonce == 0)
        end_removal(n, j);
    if (!asks_us(n, m) || m->profile.leave_nonce == 0 || m->profile.leave_nonce == j->left_nonce ||
        j->drain_step || j->delete_step || name_holder(n, m))
        return;
    if (masters_has(n, &m->id) || n->plan->tidy)
        return; /* its control plane goes first */
    s.kind = j->drained ? STEP_DELETE_NODE : STEP_DRAIN;
    s.force = j->drained;
    memcpy(s.node_name, m->profile.name, sizeof s.node_name);
    *(j->drained ? &j->delete_step : &j->drain_step) = run_for_member(n, &s, m);
}

/* Whoever is out asks for nothing any more: its token is taken back, and then its Node goes all the same,
 * unless another host has its name. */
static void serve_eviction(struct node *n, struct member *m)
{
    struct job *j = m->job;
    struct step s = {0};
    if (j->mint_step || j->revoke_step || j->drain_step || j->delete_step || n->now_ms < j->retry_ms)
        return;
    if (m->has_node_again)
        j->gone = m->has_node_again = false;
    if (j->token_until_ms)
        serve_revocation(n, m);
    if (j->token_until_ms || j->gone)
        return;
    if (j->renews && !m->evicted && !FAULT(RENEWAL_IS_JOIN))
        return; /* It had its Node before the token, and has not asked to remove it. */
    for (const EACH_MEMBER(o, n))
        j->gone |= o != m && !o->evicted && o->state != STATE_LEFT && o->has_profile &&
                   strcmp(o->profile.name, m->profile.name) == 0;
    j->gone |= strcmp(n->cfg.name, m->profile.name) == 0;
    if (j->gone)
        return;
    s.kind = j->drained ? STEP_DELETE_NODE : STEP_DRAIN;
    s.force = j->drained;
    memcpy(s.node_name, m->profile.name, sizeof s.node_name);
    *(j->drained ? &j->delete_step : &j->drain_step) = run_for_member(n, &s, m);
}

void serve_publish_grant(struct node *n, struct member *m)
{
    uint8_t payload[STATEMENT_PAYLOAD_MAX];
    size_t bytes = grant_encode(&m->job->grant, payload);
    if (masters_speak_apart(n))
        further_state(n, STATEMENT_MASTER_GRANT, &m->id, payload, bytes);
    else
        net_publish(n, STATEMENT_GRANT, &m->id, &m->id, payload, bytes);
}

static bool is_heard(const struct member *m)
{
    if (m->self || !m->has_profile || m->state == STATE_FAILED || m->state == STATE_LEFT)
        return false;
    return m->profile_boot >= m->boot; /* else started anew: what it asks for now is on its way */
}

/* Whoever acts now does not know the tokens of who acted before. */
static void revoke_own_tokens(struct node *n)
{
    for (EACH_MEMBER(m, n))
        if (m->job->token_until_ms && n->now_ms >= m->job->retry_ms && (is_heard(m) || is_out(m)))
            serve_revocation(n, m);
}

static void serve_tick(struct node *n)
{
    if (n->stopped)
        return;
    if (!is_serving(n)) {
        if (has_served(n))
            revoke_own_tokens(n);
        return;
    }
    for (EACH_MEMBER(m, n)) {
        if (is_out(m) && m->has_profile)
            serve_eviction(n, m);
        if (!is_heard(m))
            continue;
        if (n->now_ms >= m->job->retry_ms) {
            serve_revocation(n, m);
            serve_ticket(n, m);
            serve_reach(n, m);
            serve_removal(n, m);
        }
        if (m->job->changed) {
            m->job->changed = false;
            m->job->grant.subject = m->id;
            serve_publish_grant(n, m);
        }
    }
}

/* ---- results ---- */

/* A token may take minutes on a slow control plane, and whoever waits asks again: the token answers the
 * latest request of the name that it was made for. Under another name it is passed over, and revoked. */
static uint64_t answered_nonce(const struct node *n, const struct member *m)
{
    bool again = m->profile.ticket_nonce && asks_us(n, m) &&
                 (!m->profile.cluster_id[0] || node_has_joined(n, m)) &&
                 strcmp(m->profile.name, m->job->mint_name) == 0;
    return again ? m->profile.ticket_nonce : m->job->mint_nonce;
}

static void issue_ticket(struct node *n, struct member *m, const struct step_result *r)
{
    struct job *j = m->job;
    uint8_t seed[32];
    struct ticket t = {
        .joiner = m->id, .issuer = n->me->id, .nonce = answered_nonce(n, m), .ttl_ms = ttl_ms(n)};
    memcpy(t.cluster_id, n->record.cluster_id, sizeof t.cluster_id);
    memcpy(t.endpoint, n->record.endpoint, sizeof t.endpoint);
    memcpy(t.ca_hash, n->record.ca_hash, sizeof t.ca_hash);
    memcpy(t.token, r->credentials.token, sizeof t.token);
    memcpy(j->token, r->credentials.token, sizeof j->token);
    j->token_until_ms = n->now_ms + ttl_ms(n);
    node_random_bytes(n, seed, sizeof seed);
    if (FAULT(TICKET_SEED_FIXED))
        memset(seed, 0, sizeof seed);
    const struct member *to = FAULT(TICKET_TO_ANOTHER) ? n->member[0] : m;
    if (t.nonce && ticket_seal(&t, to->profile.box_pk, seed, j->grant.ticket, &j->grant.ticket_bytes) == 0) {
        j->served_nonce = j->grant.ticket_nonce = t.nonce;
        j->grant.refused[0] = '\0';
        j->stale_gone = false;
        j->joins = j->changed = true;
        if (n->members_dirty_ms)
            node_persist_members(n); /* who may be a member is not forgotten: a new key is for it, too */
        out_event(n, EVENT_TICKET_ISSUED, &m->id);
    }
    sodium_memzero(&t, sizeof t);
    sodium_memzero(seed, sizeof seed);
}

/* The joining host sees only that it waits. */
static void note_admission(struct admission *w, const struct running *run, const struct step_result *r)
{
    struct finding *f = &w->admission_error;
    if (r->code == 0 && peer_id_equal(&w->unadmitted, &run->subject))
        w->unadmitted = (struct peer_id){0};
    if (r->code == 0 || r->code == KPEER_ECANCELED)
        return;
    w->unadmitted = run->subject;
    mem_clip_text(f->check, sizeof f->check, step_word(run->kind));
    mem_clip_words(f->detail, sizeof f->detail, r->text);
    mem_clip_words(f->next, sizeof f->next, r->hint);
}

static void member_result(struct node *n, struct member *m, const struct running *run,
                          const struct step_result *r)
{
    struct job *j = m->job;
    if (r->code && r->code != KPEER_ECANCELED)
        j->retry_ms = n->now_ms + RETRY_MS;
    if (run->id == j->mint_step || run->id == j->stale_step || run->id == j->reach_step)
        note_admission(n->admission, run, r);
    if (run->id == j->mint_step) {
        j->mint_step = 0;
        if (r->code == 0)
            issue_ticket(n, m, r);
    } else if (run->id == j->stale_step) {
        j->stale_step = 0;
        j->stale_gone = r->code == 0;
        if (run->kind == STEP_REPLACE_NODE && r->code == KPEER_EREFUSED)
            refuse_ticket(m, r->text);
    } else if (run->id == j->revoke_step) {
        j->revoke_step = 0;
        if (r->code == 0) {
            j->token_until_ms = 0;
            sodium_memzero(j->token, sizeof j->token);
            if (j->joins && is_out(m))
                j->retry_ms = n->now_ms + JOIN_ENDS_MS;
        }
    } else if (run->id == j->reach_step) {
        j->reach_step = 0;
        if (r->code == 0) {
            memcpy(m->reached, j->reaching, sizeof m->reached);
            memcpy(j->grant.reached, m->reached, sizeof j->grant.reached);
            j->changed = true;
            apps_hosts_changed(n);
        }
    } else if (run->id == j->drain_step) {
        j->drain_step = 0;
        j->drained =
            true; /* a drain that failed does not keep a host from leaving: its Node goes all the same */
        j->retry_ms = 0;
    } else if (run->id == j->delete_step) {
        j->delete_step = 0;
        if (r->code == 0) {
            j->drained = false;
            j->gone = is_out(m);
            j->left_nonce = j->grant.leave_nonce = m->profile.leave_nonce;
            m->reached[0] = j->grant.reached[0] = '\0';
            j->changed = true;
        }
    }
}

static void give_kubeconfig(struct node *n, struct member *to, uint64_t number, int code,
                            const uint8_t *bytes, size_t size)
{
    uint8_t seed[32];
    uint8_t *box = out_alloc(n, size + SEAL_BOX_OVERHEAD_BYTES);
    struct rpc_reply reply = {
        .done = true, .code = code, .blob = box, .blob_bytes = size + SEAL_BOX_OVERHEAD_BYTES};
    node_random_bytes(n, seed, sizeof seed);
    if (box && seal_box(to->profile.box_pk, seed, bytes, size, box) == 0)
        rpc_answer(n, to, RPC_KUBECONFIG, number, &reply);
    sodium_memzero(seed, sizeof seed);
}

static void console_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct member *m = node_member(n, &run->subject);
    if (!peer_id_is_zero(&run->subject)) {
        if (m && !m->self && r->code == 0)
            out_event(n, EVENT_CONSOLE_SERVED, &m->id);
        if (m)
            give_kubeconfig(n, m, run->request, r->code, r->blob, r->blob_bytes);
        return;
    }
    const uint8_t *copy = r->code == 0 && r->blob_bytes ? out_copy(n, r->blob, r->blob_bytes) : NULL;
    struct action *a = out_reply(n, run->request, r->code, r->text, r->hint);
    a->bytes = copy;
    a->n = copy ? r->blob_bytes : 0;
}

static void serve_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct member *m = node_member(n, &run->subject);
    if (run->kind == STEP_KUBECONFIG)
        console_result(n, run, r);
    else if (m)
        member_result(n, m, run, r);
}

/* ---- the admin kubeconfig ---- */

static bool is_asked(const struct node *n, const struct peer_id *asker, uint64_t request)
{
    for (size_t i = 0; i < RUNNING_MAX; i++)
        if (n->running[i].id && n->running[i].kind == STEP_KUBECONFIG && n->running[i].request == request &&
            peer_id_equal(&n->running[i].subject, asker))
            return true;
    return false;
}

/* `asker` NULL: `request` is one of this host's, and not the number of a call. */
static bool read_kubeconfig(struct node *n, const struct peer_id *asker, uint64_t request)
{
    struct step s = {.kind = STEP_KUBECONFIG};
    return side_steps(n) < SIDE_MAX && out_run(n, &part_serve, &s, asker, request);
}

void serve_kubeconfig(struct node *n, uint64_t request)
{
    upkeep_look_soon(n);
    if (!n->committed)
        out_reply(n, request, KPEER_ESTATE, "there is no cluster yet",
                  "to see what it is waiting for: `sudo kpeer status`");
    else if (!node_is_acting(n))
        forward_kubeconfig(n, request);
    else if (!read_kubeconfig(n, NULL, request))
        out_reply(n, request, KPEER_ELIMIT, "too many operations are in progress; try again", "");
}

/* Only members of the cluster get it, in a box that only they can open. This host calls itself if it has
 * begun to act since the request. */
void serve_kubeconfig_call(struct node *n, struct member *m, const struct rpc *rpc)
{
    if (!node_is_acting(n) || !node_has_joined(n, m) || is_asked(n, &m->id, rpc->number))
        return;
    if (m->self || serve_may_be_console(n, m)) {
        (void)read_kubeconfig(n, &m->id, rpc->number);
    } else {
        out_event(n, EVENT_CONSOLE_REFUSED, &m->id);
        give_kubeconfig(n, m, rpc->number, KPEER_EREFUSED, NULL, 0);
    }
}

void serve_kubeconfig_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply)
{
    uint64_t request = forward_take(n, m, number, reply);
    uint8_t *plain = request ? out_alloc(n, reply->blob_bytes) : NULL;
    size_t size = reply->blob_bytes - SEAL_BOX_OVERHEAD_BYTES; /* wraps around if the box is too short */
    int code = reply->code;
    if (!plain)
        return;
    if (code == 0 &&
        (size > STEP_BLOB_MAX || seal_box_open(n->me, reply->blob, reply->blob_bytes, plain) != 0))
        code = KPEER_EAUTH;
    if (out_requester(n, request) == &part_upkeep) {
        upkeep_kubeconfig(n, code, plain, code ? 0 : size);
    } else if (out_requester(n, request) == &part_images) {
        images_kubeconfig(n, plain, code ? 0 : size);
    } else if (out_requester(n, request) == &part_manifests) {
        if (!code || code == KPEER_EREFUSED) /* After any other failure, that part asks again. */
            manifests_run(n, plain, code ? 0 : size);
    } else if (code == KPEER_EREFUSED) {
        out_reply(n, request, code, "this host is not allowed to have the admin kubeconfig",
                  "add this host on a master: `sudo kpeer config set roles.console=NAME,NAME`");
    } else if (code == KPEER_EVERSION) {
        out_reply(n, request, code, reply->text, reply->hint);
    } else if (code) {
        out_reply(n, request, code, "the master could not provide its admin kubeconfig", "");
    } else {
        struct action *a = out_reply(n, request, 0, "", "");
        a->bytes = plain;
        a->n = size;
    }
}

static uint64_t serve_wake(struct node *n)
{
    uint64_t at = UINT64_MAX;
    if (!is_serving(n) && !has_served(n))
        return at;
    for (size_t i = 0; i < n->member_count; i++) {
        const struct job *j = n->member[i]->job;
        wake_at(&at, j->retry_ms, n->now_ms);
        wake_at(&at, j->token_until_ms, n->now_ms);
    }
    return at;
}

void serve_show(const struct node *n, struct node_status *out)
{
    out->unadmitted = n->admission->unadmitted;
    out->admission_error = &n->admission->admission_error;
}

const struct part part_serve = {.tick = serve_tick, .wake = serve_wake, .result = serve_result};
