/* Verifies and keeps the statements of other members, from the network or from disk. */
#include <stdlib.h>
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/node/membership/membership_state.h"

/* False if all that changed is what the group's check does not look at. What is not named here counts, so a
 * field that is forgotten costs a check and no more. */
static bool matters_to_check(const struct profile *was, const struct profile *now)
{
    uint8_t before[STATEMENT_PAYLOAD_MAX], after[STATEMENT_PAYLOAD_MAX];
    struct profile p = *now;
    if (p.phase < PHASE_LEAVING && was->phase < PHASE_LEAVING)
        p.phase = was->phase;
    p.able = was->able;
    p.ticket_nonce = was->ticket_nonce;
    p.asked_start = was->asked_start;
    memcpy(p.pod_address, was->pod_address, sizeof p.pod_address);
    memcpy(p.note, was->note, sizeof p.note);
    size_t bytes = profile_encode(was, before);
    return profile_encode(&p, after) != bytes || memcmp(after, before, bytes) != 0;
}

static void take_profile(struct node *n, struct member *m, const struct profile *p)
{
    bool first = !m->has_profile;
    if (first || m->profile.phase != p->phase)
        m->phase_since_ms = n->now_ms;
    if (first || matters_to_check(&m->profile, p))
        n->group_checked = false;
    m->profile = *p;
    m->has_profile = true;
    key_heard(m, p->key_epoch);
    n->formation_stale |= first;
    if (first)
        pulse_soon(n); /* it may be the next one on the ring */
    node_profile_taken(n, m);
    memcpy(m->box_pk, p->box_pk, sizeof m->box_pk);
    if (!n->members_dirty_ms)
        n->members_dirty_ms = n->now_ms;
    if (p->phase == PHASE_LEFT && !m->evicted) {
        memcpy(m->name, p->name, sizeof m->name);
        alive_left(n, m);
    } else {
        node_named(n, m, p->name);
    }
}

/* What a statement carries, decoded. */
struct payload {
    struct profile profile;
    struct grant grant;
    struct rekey rekey;
    struct ballot *ballot; /* owned */
};

/* A payload that does not decode is never kept, so it is not passed on either. */
static int decode_payload(struct node *n, const struct statement *s, struct payload *p)
{
    if (s->kind == STATEMENT_PROFILE)
        return profile_decode(s->payload, s->payload_bytes, &p->profile);
    if (s->kind == STATEMENT_GRANT) {
        int rc = grant_decode(s->payload, s->payload_bytes, &p->grant);
        return rc == 0 && !peer_id_equal(&p->grant.subject, &s->subject) ? KPEER_EINVAL : rc;
    }
    if (s->kind == STATEMENT_KEY)
        return rekey_decode(s->payload, s->payload_bytes, &p->rekey);
    int rc = ballot_decode(s->payload, s->payload_bytes, &n->statements->told);
    if (rc)
        return rc;
    p->ballot = node_copy(n, &n->statements->told, ballot_bytes(&n->statements->told));
    return p->ballot ? 0 : KPEER_ENOMEM;
}

static void take_payload(struct node *n, struct member *m, const struct statement *s, struct payload *p,
                         bool stored)
{
    memcpy(m->sign_pk, s->sign_pk, sizeof m->sign_pk);
    m->keyed = true;
    if (s->kind == STATEMENT_PROFILE) {
        take_profile(n, m, &p->profile);
        m->profile_boot = s->version >> 32;
    } else if (s->kind == STATEMENT_BALLOT) {
        free(m->ballot);
        m->ballot = p->ballot;
        p->ballot = NULL;
        n->formation_stale = true;
    } else if (s->kind == STATEMENT_KEY) {
        key_told(n, &s->subject, &p->rekey);
    } else if (!stored && peer_id_equal(&s->subject, &n->me->id) && n->committed &&
               (peer_id_equal(&s->owner, &n->acting.id) || FAULT(GRANT_FROM_ANYBODY))) {
        work_grant(n, &p->grant);
    }
}

/* Keeps a statement that is new to us, or says why not. */
static int keep_statement(struct node *n, const struct statement *s, bool stored)
{
    struct payload p = {.ballot = NULL};
    int rc = decode_payload(n, s, &p);
    struct member *m = rc == 0 ? node_member_add(n, &s->owner) : NULL;
    if (rc == 0 && !m)
        rc = KPEER_ELIMIT;
    if (rc == 0)
        rc = gossip_put(&n->gossip, s);
    if (rc == 1) {
        take_payload(n, m, s, &p, stored);
        net_stir(n);
    }
    free(p.ballot);
    return rc < 0 ? rc : 0;
}

/* What we said ourselves before a restart is no news, but kept as the others keep it: or our digests would
 * differ for good. What we never said, a copy of this host said, which may be gone or out of hearing. */
static void take_back(struct node *n, const struct statement *s)
{
    int rc = statement_verify(s, n->group_id, NULL);
    if (rc == 0 && s->version < n->boot << 32)
        rc = gossip_put(&n->gossip, s);
    else if (rc == 0)
        net_outbid(n, s->version >> 32);
    if (rc < 0)
        net_drop_statement(n, rc);
}

/* Only the control plane grants, and rotates the key: nobody else may fill the others' memory with words to
 * whomever. */
static bool may_say(const struct node *n, const struct statement *s)
{
    return s->kind < STATEMENT_GRANT || FAULT(GRANT_FROM_ANYBODY) ||
           (n->committed &&
            (peer_id_equal(&s->owner, &n->acting.id) || peer_id_equal(&s->owner, &n->decided.founder) ||
             masters_ever_had(n, &s->owner))); /* what they said stays known */
}

void net_take(struct node *n, const uint8_t *wire, size_t bytes, bool stored)
{
    struct statement s;
    int rc = statement_decode(wire, bytes, n->group_id, false, &s, NULL);
    if (rc || s.kind >= STATEMENT_FURTHER) { /* those have their own message */
        net_drop_statement(n, rc ? rc : KPEER_EINVAL);
        return;
    }
    if (gossip_knows(&n->gossip, &s))
        return;
    if (peer_id_equal(&s.owner, &n->me->id)) {
        take_back(n, &s);
        return;
    }
    if (!may_say(n, &s)) {
        n->dropped[DROP_STATE]++;
        return;
    }
    rc = FAULT(SIGNATURE_IGNORED) ? 0 : statement_verify(&s, n->group_id, NULL);
    if (rc == 0)
        rc = keep_statement(n, &s, stored);
    if (rc) {
        net_drop_statement(n, rc);
        return;
    }
    if (!stored && n->alive_count > SMALL_GROUP)
        net_pass_on(n, &s);
}

int node_load_members(struct node *n, const struct stored *s, struct err *err)
{
    struct pack_reader r;
    if (!node_open_stored(&r, s, 2, MEMBERS_VERSION))
        return 0;
    uint32_t count = pack_array(&r, 0, GOSSIP_ITEMS_MAX);
    for (uint32_t i = 0; i < count && !pack_bad(&r); i++) {
        size_t bytes = 0;
        const uint8_t *wire = pack_raw(&r, &bytes);
        if (!pack_bad(&r))
            net_take(n, wire, bytes, true);
    }
    return pack_close(&r, err) ? err_wrap(err, "stored members") : 0;
}
