/*
 * Several masters: the node's part of protocol/formation/masters.h and acting.h.
 *
 * Each master tells its ballot as a further statement, so whoever hears them sees who acts and what was
 * decided; the lists themselves, with their proof, go along with the message that carries such statements.
 * Whoever acts is in `node.acting` for all other parts of the core. A cluster with one master has list 0, and
 * nothing of this is said or stored.
 */
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/masters/masters_state.h"

#define STORE_VERSION 1
#define ROUNDS_MAX    4 /* a vote may elect at once, and its list be decided at once */

/* ---- what lasts ---- */

void masters_persist(struct node *n)
{
    const struct masters *m = &n->masters;
    struct pack_writer w;
    pack_writer_init(&w, MASTERS_PROOF_MAX + 4096);
    pack_put_array(&w, 6);
    pack_put_uint(&w, STORE_VERSION);
    pack_put_uint(&w, n->control->plane);
    pack_put_str(&w, n->control->plane_at);
    pack_put_uint(&w, m->base.succession);
    schema_put(&w, &master_ballot_schema, &m->acting.mine);
    if (m->proof)
        pack_put_bin(&w, m->proof, m->proof_bytes);
    else
        pack_put_nil(&w);
    node_persist(n, STORE_MASTERS, &w);
}

void masters_set_plane(struct node *n, enum plane_state plane)
{
    n->control->plane = plane;
    n->self->lacks_plane = plane == PLANE_GONE || plane == PLANE_RETIRED;
}

bool masters_is_retired(const struct node *n)
{
    return n->control->plane == PLANE_RETIRED;
}

void masters_retire_plane(struct node *n)
{
    bool has_founded = n->control->plane == PLANE_FOUNDED && work_is_founder(n);
    if (!has_founded && n->control->plane != PLANE_MADE)
        return;
    masters_set_plane(n, PLANE_RETIRED);
    masters_persist(n);
}

bool masters_has_plane(const struct node *n)
{
    return n->control->plane == PLANE_MADE || masters_is_retired(n) ||
           (n->control->plane == PLANE_FOUNDED && work_is_founder(n) && n->masters.list.number > 0);
}

void masters_keep_plane(struct node *n, const char *address)
{
    masters_set_plane(n, PLANE_MADE);
    mem_clip_text(n->control->plane_at, sizeof n->control->plane_at, address ? address : "");
    masters_persist(n);
}

bool masters_is_unlisted(const struct node *n)
{
    return n->control->plane == PLANE_MADE && !n->control->plane_at[0];
}

uint32_t masters_end_demotion(struct node *n, const struct step_result *r)
{
    struct control_plane *c = n->control;
    uint32_t failures = c->demote_failures;
    c->demote_failures = r->code ? failures + 1 : 0;
    mem_clip_words(c->demote_error, sizeof c->demote_error, r->code ? r->text : "");
    if (r->code == 0) {
        masters_set_plane(n, PLANE_GONE);
        c->plane_at[0] = '\0';
        masters_persist(n);
        work_verify_again(n);
        n->master->steered = false; /* as a worker, it is led to the master */
    }
    return failures;
}

static bool keep_proof(struct node *n, const uint8_t *bytes, size_t size)
{
    uint8_t *copy = size ? node_copy(n, bytes, size) : NULL;
    if (size && !copy)
        return false;
    free(n->masters.proof);
    n->masters.proof = copy;
    n->masters.proof_bytes = size;
    return true;
}

/* The row of lists begins with the record, and anew with each restored backup. */
static struct master_base base_of(const struct node *n)
{
    struct master_base b = {.succession = n->master->held.row, .master = n->decided.founder};
    if (b.succession)
        b.master = n->master->held.master;
    memcpy(b.group_id, n->group_id, sizeof b.group_id);
    memcpy(b.cluster_id, n->record.cluster_id, sizeof b.cluster_id);
    return b;
}

void masters_begin(struct node *n)
{
    struct masters *m = &n->masters;
    struct master_base base = base_of(n);
    if (m->base.succession == base.succession && strcmp(m->base.cluster_id, base.cluster_id) == 0)
        return;
    m->base = base;
    masters_first(&m->base, &m->list);
    (void)keep_proof(n, NULL, 0);
    acting_move(&m->acting, &m->base, &m->list, n->now_ms, n->cfg.lease_ms);
}

/* A crash may have come between storing a restore and storing the control plane that it has made. */
static void assume_restored_plane(struct node *n)
{
    const struct succession *held = &n->master->held;
    if (!held->row || held->overrules || !peer_id_equal(&held->master, &n->me->id))
        return;
    masters_set_plane(n, PLANE_MADE);
    memcpy(n->control->plane_at, held->address, sizeof n->control->plane_at);
}

int masters_load(struct node *n, const struct stored *s, struct err *err)
{
    struct masters *m = &n->masters;
    struct pack_reader r;
    size_t bytes = 0;
    n->way->unsure = work_has_joined(n);
    if (n->committed)
        masters_begin(n);
    if (!n->committed || !node_open_stored(&r, s, 6, STORE_VERSION)) {
        assume_restored_plane(n);
        return 0;
    }
    masters_set_plane(n, (enum plane_state)pack_uint(&r, PLANE_RETIRED));
    pack_str(&r, n->control->plane_at, sizeof n->control->plane_at);
    bool holds = pack_uint(&r, UINT32_MAX) == m->base.succession;
    struct master_ballot mine = {0};
    schema_read(&r, &master_ballot_schema, &mine);
    const uint8_t *proof = pack_nil(&r) ? NULL : pack_bin(&r, 1, MASTERS_PROOF_MAX, &bytes);
    int rc = pack_close(&r, err);
    if (rc == 0 && holds)
        rc = masters_read(&m->base, proof, bytes, &m->list, err);
    if (rc)
        return err_wrap(err, "stored masters");
    if (!holds) { /* a backup was restored since: what was promised in its terms still holds */
        m->acting.mine.term = mine.term;
        assume_restored_plane(n);
        return 0;
    }
    m->acting.mine = mine;
    return keep_proof(n, proof, bytes) ? 0 : err_set(err, KPEER_ENOMEM, "out of memory");
}

static void masters_free(struct node *n)
{
    free(n->masters.proof);
    for (EACH_MEMBER(m, n))
        free(m->master_ballot);
}

/* ---- telling ---- */

static void publish_ballot(struct node *n)
{
    masters_persist(n);
    further_publish(n, STATEMENT_MASTER_BALLOT, &master_ballot_schema, &n->masters.acting.mine);
}

static void ask_lease(struct node *n)
{
    const struct masters *m = &n->masters;
    for (size_t i = 0; i < m->list.count; i++) {
        const struct member *o = node_member(n, &m->list.member[i]);
        if (o && net_reachable(o))
            net_send(n, o, MSG_ACT_ASK, SEND_UINT(m->list.number), SEND_UINT(m->acting.mine.term),
                     SEND_UINT(m->acting.round));
    }
}

void masters_message(struct node *n, struct member *from, enum message type, struct pack_reader *r)
{
    struct masters *m = &n->masters;
    uint32_t number = (uint32_t)pack_uint(r, UINT32_MAX);
    uint64_t term = pack_uint(r, UINT64_MAX);
    uint64_t round = pack_uint(r, UINT64_MAX);
    if (pack_bad(r))
        return;
    if (type == MSG_ACT_GRANT)
        acting_lease_granted(&m->acting, &m->list, &from->id, number, term, round, n->cfg.lease_ms);
    else if (masters_has(n, &n->me->id) &&
             acting_lease_asked(&m->acting, &from->id, number, term, n->now_ms, n->cfg.lease_ms))
        net_send(n, from, MSG_ACT_GRANT, SEND_UINT(number), SEND_UINT(term), SEND_UINT(round));
}

static void masters_ballot(struct node *n, const struct statement *s)
{
    struct member *owner = node_member(n, &s->owner);
    struct master_ballot b;
    if (!owner || schema_decode(&master_ballot_schema, s->payload, s->payload_bytes, &b, NULL) != 0)
        return;
    if (!owner->master_ballot)
        owner->master_ballot = node_alloc(n, sizeof b);
    if (owner->master_ballot)
        *owner->master_ballot = b;
}

void masters_default_address(const struct node *n, char out[static STEP_ADDRESS_BYTES])
{
    if (n->master->held.row)
        memcpy(out, n->master->held.address, STEP_ADDRESS_BYTES);
    else
        address_of_endpoint(n->record.endpoint, out);
}

bool masters_plane_moved(const struct node *n)
{
    char at[STEP_ADDRESS_BYTES];
    masters_default_address(n, at);
    if (n->control->plane_at[0])
        memcpy(at, n->control->plane_at, sizeof at);
    return node_is_master(n) && work_has_joined(n) && n->address[0] && at[0] && strcmp(at, n->address) != 0 &&
           home_is_same_host(n) && !n->cfg.dry_run && !masters_is_unlisted(n) && !n->self->lacks_plane;
}

struct wish {
    uint8_t wanted;
    bool moved; /* unused: it keeps its place on the wire */
    bool is_unlisted;
    bool lacks_plane;
};
static const struct schema_field wish_fields[] = {
    SCHEMA_FIELD(wish, wanted, .max = MASTERS_WANTED_MAX),
    SCHEMA_FIELD(wish, moved),
    SCHEMA_FIELD(wish, is_unlisted),
    SCHEMA_FIELD(wish, lacks_plane),
};
static const struct schema wish_schema =
    SCHEMA(wish, wish_fields, .depth = 2, .fields_min = 2, .fields_max = 32);

static void masters_wish_told(struct node *n, const struct statement *s)
{
    struct member *owner = node_member(n, &s->owner);
    struct wish wish;
    if (!owner || schema_decode(&wish_schema, s->payload, s->payload_bytes, &wish, NULL) != 0)
        return;
    owner->masters_wanted = wish.wanted;
    owner->is_unlisted = wish.is_unlisted;
    owner->wish_boot = s->version >> 32;
    if (!owner->self)
        owner->lacks_plane = wish.lacks_plane;
}

/* Told once there is a cluster: whoever founded it may be configured for one master, as by default. */
static void tell_wish(struct node *n)
{
    uint8_t wanted = n->cfg.masters > 1 ? n->cfg.masters : 0;
    const struct wish wish = {wanted, .is_unlisted = masters_is_unlisted(n),
                              .lacks_plane = masters_has_resigned(n, n->self)};
    if (n->control->told_wanted == wanted && n->control->told_unlisted == wish.is_unlisted &&
        n->control->told_lacking == wish.lacks_plane)
        return;
    n->control->told_lacking = wish.lacks_plane;
    n->control->told_wanted = wanted;
    n->control->told_unlisted = wish.is_unlisted;
    further_publish(n, STATEMENT_MASTERS_WISH, &wish_schema, &wish);
}

/* Nobody may have heard what we promised before we went down. */
void masters_start(struct node *n)
{
    struct masters *m = &n->masters;
    acting_start(&m->acting, n->me, n->now_ms, n->cfg.lease_ms);
    if (n->committed && m->list.number > 0 && node_is_master(n))
        publish_ballot(n);
}

/* ---- another list ---- */

static void tell_change(struct node *n, const struct master_list *was)
{
    const struct master_list *now = &n->masters.list;
    for (size_t i = 0; i < now->count; i++)
        if (masters_index(was, &now->member[i]) < 0)
            out_text(out_event(n, EVENT_MASTERS_CHANGED, &now->member[i]), "%s is now a master, %u of %u",
                     node_name_of(n, &now->member[i]), now->count, now->wanted);
    for (size_t i = 0; i < was->count; i++)
        if (masters_index(now, &was->member[i]) < 0)
            out_text(out_event(n, EVENT_MASTERS_CHANGED, &was->member[i]),
                     "%s is no longer a master, %u of %u are left", node_name_of(n, &was->member[i]),
                     now->count, now->wanted);
    if (was->wanted != now->wanted)
        out_text(out_event(n, EVENT_MASTERS_CHANGED, NULL), "%u masters are requested, %u exist", now->wanted,
                 now->count);
}

/* Stored before anything follows from it. */
static void install_master_list(struct node *n, const uint8_t *proof, size_t bytes,
                                const struct master_list *l)
{
    struct masters *m = &n->masters;
    struct master_list was = m->list;
    if (!keep_proof(n, proof, bytes))
        return;
    m->list = *l;
    acting_move(&m->acting, &m->base, &m->list, n->now_ms, n->cfg.lease_ms);
    if (masters_has(n, &n->me->id))
        publish_ballot(n);
    else
        masters_persist(n);
    if (n->started)
        tell_change(n, &was);
    further_push(n);
}

void masters_told(struct node *n, const uint8_t *proof, size_t bytes)
{
    struct master_list l;
    masters_begin(n);
    if (masters_read(&n->masters.base, proof, bytes, &l, NULL) != 0 ||
        (l.number > n->masters.list.number && !masters_goes_on(proof, bytes, &n->masters.list))) {
        n->dropped[DROP_FORGED]++; /* or of a backup that we have not heard of yet */
        return;
    }
    if (l.number > n->masters.list.number)
        install_master_list(n, proof, bytes, &l);
}

static bool take_decision(struct node *n, const struct acting_input *in)
{
    struct masters *m = &n->masters;
    struct master_change c;
    cleanup_free uint8_t *proof = NULL;
    size_t bytes = 0;
    if (!acting_decided(in, &c))
        return false;
    int rc = masters_append(m->proof, m->proof_bytes, &c, &proof, &bytes, NULL);
    n->no_memory |= rc == KPEER_ENOMEM;
    if (rc)
        return false;
    install_master_list(n, proof, bytes, &c.list);
    return true;
}

bool masters_are_final(const struct node *n)
{
    return n->masters.proof_bytes + MASTERS_CHANGE_MAX > MASTERS_PROOF_MAX;
}

/* What could not be kept must not be decided: nobody would act any more. */
int masters_propose(struct node *n, const struct master_list *next)
{
    struct acting_input in = masters_input(n);
    if (masters_are_final(n))
        return KPEER_ELIMIT;
    int rc = acting_propose(&n->masters.acting, &in, next);
    if (rc == 0)
        publish_ballot(n);
    return rc;
}

/* ---- who acts ---- */

void masters_hear_grant(struct node *n)
{
    const struct peer_id *who = &n->acting.id, *me = &n->me->id;
    const struct gossip_item *item = gossip_find(&n->further.gossip, who, STATEMENT_MASTER_GRANT, me);
    struct grant g;
    if (!item)
        item = gossip_find(&n->gossip, who, STATEMENT_GRANT, me);
    if (item && grant_decode(item->payload, item->payload_bytes, &g) == 0 && peer_id_equal(&g.subject, me))
        work_grant(n, &g);
}

static void follow_leader(struct node *n)
{
    struct masters *m = &n->masters;
    struct acting_input in = masters_input(n);
    const struct peer_id *leader = acting_leader(&in);
    if (m->list.number == 0 || !leader || peer_id_equal(leader, &n->acting.id))
        return;
    n->acting.id = *leader;
    mem_copy_text(n->acting.name, sizeof n->acting.name, node_name_of(n, leader));
    out_text(out_event(n, EVENT_MASTERS_CHANGED, leader), "%s is now the acting master", n->acting.name);
    masters_hear_grant(n);
}

static void masters_tick(struct node *n)
{
    struct masters *m = &n->masters;
    if (n->stopped || !n->committed)
        return;
    masters_begin(n);
    masters_move_tick(n);
    tell_wish(n);
    if (m->list.number == 0 && !m->acting.mine.accepted_term)
        return;
    for (int i = 0; i < ROUNDS_MAX; i++) {
        struct acting_input in = masters_input(n);
        uint32_t done = acting_tick(&m->acting, &in);
        if (done & ACTING_PROMISED)
            publish_ballot(n);
        if (done & ACTING_ASK_LEASE)
            ask_lease(n);
        in = masters_input(n);
        if (!take_decision(n, &in) && !done)
            break;
    }
    follow_leader(n);
}

static uint64_t masters_wake(struct node *n)
{
    struct acting_input in = masters_input(n);
    return n->committed && n->masters.list.number > 0 ? acting_wake(&n->masters.acting, &in) : UINT64_MAX;
}

static void take_statement(struct node *n, const struct statement *s)
{
    if (s->kind == STATEMENT_MASTER_BALLOT)
        masters_ballot(n, s);
    else if (s->kind == STATEMENT_MASTERS_WISH)
        masters_wish_told(n, s);
    else if (s->kind == STATEMENT_MASTER_GRANT && peer_id_equal(&s->subject, &n->me->id) &&
             peer_id_equal(&s->owner, &n->acting.id))
        masters_hear_grant(n);
}

const struct part part_masters = {
    .tick = masters_tick, .wake = masters_wake, .free = masters_free, .statement = take_statement};
