#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "protocol/node/membership/membership_state.h"
#include "protocol/trust/keytext.h"

#define KEYS_VERSION  1
#define KEYS_MAX      (4 * 1024 * 1024)
#define GRACE_MS      2000 /* for what is on its way under the older key when nobody uses it any more */
#define ROLL_MS       60000 /* whoever has not taken the newest by then is handed it like one that comes back */
#define DIRTY_MS      1000
#define EXPIRE_MS     60000 /* how often it is looked what is over */
#define FILE_AGAIN_MS 30000
#define DAY_MS        86400000.0
#define FORGOTTEN     UINT32_MAX /* in place of the epoch, which says nothing where somebody gets no key */

/* ---- what lasts ---- */

static void persist_keys(struct node *n)
{
    struct pack_writer w;
    n->keys->dirty_ms = 0;
    pack_writer_init(&w, KEYS_MAX);
    pack_put_array(&w, 4);
    pack_put_uint(&w, KEYS_VERSION);
    pack_put_bool(&w, n->evicted);
    node_put_statements(n, &w, STATEMENT_KEY);
    keyring_pack(&w, &n->ring);
    node_persist(n, STORE_KEYS, &w);
}

/* What the master told, ourselves perhaps. */
static void load_wire(struct node *n, const uint8_t *wire, size_t bytes)
{
    struct statement s;
    struct rekey k;
    int rc = statement_decode(wire, bytes, n->group_id, true, &s, NULL);
    n->no_memory |= rc == KPEER_ENOMEM;
    if (rc || s.kind != STATEMENT_KEY)
        return;
    if (!peer_id_equal(&s.owner, &n->me->id)) {
        net_take(n, wire, bytes, true);
        return;
    }
    if (rekey_decode(s.payload, s.payload_bytes, &k) != 0)
        return;
    if (gossip_put(&n->gossip, &s) == KPEER_ENOMEM)
        n->no_memory = true;
    key_told(n, &s.subject, &k);
}

int key_load(struct node *n, const struct stored *s, struct err *err)
{
    struct pack_reader r;
    if (!node_open_stored(&r, s, 4, KEYS_VERSION))
        return 0;
    bool evicted = pack_bool(&r);
    uint32_t count = pack_array(&r, 0, GOSSIP_ITEMS_MAX);
    for (uint32_t i = 0; i < count && !pack_bad(&r); i++) {
        size_t bytes = 0;
        const uint8_t *wire = pack_raw(&r, &bytes);
        if (!pack_bad(&r))
            load_wire(n, wire, bytes);
    }
    int rc = pack_bad(&r) ? 0 : keyring_unpack(&r, &n->ring, err);
    n->evicted = evicted;
    if (rc == 0)
        rc = pack_close(&r, err);
    if (rc)
        err_wrap(err, "stored keys");
    return rc;
}

int key_init(struct node *n, const struct secret *group_key, struct err *err)
{
    n->keys->filed = secret_epoch(group_key);
    return keyring_init(&n->ring, group_key, err);
}

static void key_fini(struct node *n)
{
    keyring_fini(&n->ring);
}

/* An older key that is open now has an end, and is for those who are members now. */
void key_start(struct node *n)
{
    keyring_end(&n->ring, n->wall_ms + n->cfg.key_overlap_ms);
    n->keys->taken_ms = keyring_settled(&n->ring) ? 0 : n->now_ms;
    n->keys->settled_ms = 0;
    for (EACH_MEMBER(m, n))
        m->entitled |= m->has_profile;
}

/* ---- which key for whom ---- */

void key_heard(struct member *m, uint32_t epoch)
{
    m->key_epoch = MAX(m->key_epoch, epoch);
}

bool key_accepts(const struct node *n, uint32_t epoch, const struct member *m)
{
    const struct ring_key *k = keyring_epoch(&n->ring, epoch);
    if (!k || (m && m->evicted))
        return false;
    return epoch == keyring_newest(&n->ring) || (!k->closed && m && m->entitled);
}

bool key_lives(const struct node *n, uint32_t epoch)
{
    const struct ring_key *k = keyring_epoch(&n->ring, epoch);
    return k && !k->closed;
}

/* One of those for whose sake an older key is open. */
static bool keeps_key_open(const struct member *m)
{
    return !m->self && m->entitled && !m->evicted && (m->state == STATE_ALIVE || m->state == STATE_SUSPECT);
}

/* The newest that all who are alive have. */
uint32_t key_beacon(const struct node *n)
{
    uint32_t epoch = keyring_newest(&n->ring);
    /* Every other one is for newcomers, who have the newest alone and must not take themselves to be alone.
     */
    if (keyring_settled(&n->ring) || n->alive->beacons_sent & 1)
        return epoch;
    for (EACH_MEMBER(m, n))
        if (keeps_key_open(m) && m->key_epoch < epoch)
            epoch = m->key_epoch;
    return keyring_for(&n->ring, epoch)->epoch;
}

static int open_kind(const struct node *n, enum seal_kind kind, const uint8_t *bytes, size_t bytes_n,
                     uint8_t *out, size_t *out_n, uint32_t *epoch)
{
    const struct keyring *ring = &n->ring;
    for (size_t i = 0; i < ring->count; i++) {
        int rc = seal_open(ring->key[i].seal, kind, bytes, bytes_n, out, out_n);
        *epoch = ring->key[i].epoch;
        if (rc != KPEER_EREFUSED)
            return rc;
    }
    return KPEER_EREFUSED;
}

int key_open(const struct node *n, const uint8_t *bytes, size_t bytes_n, uint8_t *out, size_t *out_n,
             uint32_t *epoch)
{
    return open_kind(n, SEAL_MESSAGE, bytes, bytes_n, out, out_n, epoch);
}

/* ---- a newer key ---- */

/* Stored before anybody is told that it is here. */
static bool add_key(struct node *n, const uint8_t raw[static GROUP_KEY_BYTES], uint32_t epoch)
{
    if (keyring_add(&n->ring, secret_later(raw, n->group_id, epoch), NULL) != 0) {
        n->no_memory = true;
        return false;
    }
    if (!n->started)
        return true;
    key_start(n);
    return true;
}

static void be_evicted(struct node *n)
{
    if (n->evicted)
        return;
    n->evicted = true;
    if (!n->started)
        return;
    work_evicted(n);
    persist_keys(n);
    out_text(out_event(n, EVENT_EVICTED, &n->me->id), "this host was evicted by %s", n->acting.name);
}

static void take_rekey(struct node *n, const struct rekey *k)
{
    uint8_t raw[GROUP_KEY_BYTES];
    if (k->evicted) {
        n->keys->forgotten = k->epoch == FORGOTTEN;
        be_evicted(n);
        return;
    }
    if (k->epoch <= keyring_newest(&n->ring))
        return;
    if (seal_box_open(n->me, k->box, sizeof k->box, raw) != 0)
        n->dropped[DROP_FORGED]++;
    else if (add_key(n, raw, k->epoch) && n->started) {
        persist_keys(n);
        out_text(out_event(n, EVENT_KEY_ROTATED, &n->acting.id), "this host has key %u of the group",
                 k->epoch);
    }
    sodium_memzero(raw, sizeof raw);
}

void key_told(struct node *n, const struct peer_id *subject, const struct rekey *k)
{
    if (!n->keys->dirty_ms)
        n->keys->dirty_ms = n->now_ms ? n->now_ms : 1;
    if (peer_id_equal(subject, &n->me->id)) {
        take_rekey(n, k);
        return;
    }
    struct member *m = node_member_add(n, subject);
    if (!m)
        return;
    m->entitled |= !k->evicted;
    m->forgotten |= k->evicted && k->epoch == FORGOTTEN;
    if (k->evicted && !m->evicted) {
        m->evicted = true;
        alive_evicted(n, m);
    }
}

/* ---- the master rotates ---- */

/* Only the master speaks for the group, and others ask it to. */
static bool is_for_master(const struct node *n)
{
    return n->committed && !n->cfg.key_fixed && !node_is_acting(n);
}

static bool may_lead(struct node *n, uint64_t request)
{
    if (!n->committed)
        out_reply(n, request, KPEER_ESTATE,
                  "there is no cluster yet, so no host is allowed to rotate the key or to evict a host",
                  "to see what it is waiting for: `sudo kpeer status`");
    else if (work_leaving(n) != LEAVE_NONE)
        out_reply(n, request, KPEER_ESTATE, "this host is leaving", "");
    else
        return true;
    return false;
}

static bool may_rotate(struct node *n, uint64_t request)
{
    if (n->cfg.key_fixed)
        out_reply(n, request, KPEER_EREFUSED, "this group trusts its subnet: its key is public",
                  "to move the cluster to a group with a key, on the master: `sudo kpeer backup FILE`; on "
                  "each host: `sudo kpeer leave --force`; on the master: `sudo kpeer restore FILE`");
    else if (!may_lead(n, request))
        return false;
    else if (n->keys->request || n->keys->taken_ms)
        out_reply(n, request, KPEER_ESTATE, "a rotation is in progress", "wait a minute, and try again");
    else
        return true;
    return false;
}

/* One member's part of it. */
static void state_key(struct node *n, const struct member *m, const uint8_t raw[static GROUP_KEY_BYTES],
                      uint32_t epoch)
{
    uint8_t payload[STATEMENT_PAYLOAD_MAX], seed[32];
    struct rekey k = {.epoch = m->forgotten ? FORGOTTEN : epoch, .evicted = m->evicted};
    node_random_bytes(n, seed, sizeof seed);
    int rc = k.evicted ? 0 : seal_box(m->profile.box_pk, seed, raw, GROUP_KEY_BYTES, k.box);
    sodium_memzero(seed, sizeof seed);
    if (rc == 0)
        net_state(n, STATEMENT_KEY, &m->id, payload, rekey_encode(&k, payload));
}

/* Who said goodbye gets none; who is away does, and finds it when it comes back. */
static void state_all(struct node *n, const uint8_t raw[static GROUP_KEY_BYTES], uint32_t epoch)
{
    for (const EACH_MEMBER(m, n))
        if (!m->self && m->has_profile && (m->evicted || m->state != STATE_LEFT))
            state_key(n, m, raw, epoch);
}

/* One master may rotate without hearing of another's last rotation, which nobody else heard of either. So
 * each but the first has numbers of its own. */
static uint32_t next_epoch(const struct node *n)
{
    uint32_t newest = keyring_newest(&n->ring);
    return masters_speak_apart(n) ? (newest | UINT8_MAX) + 1 + n->me->id.b[0] : newest + 1;
}

static void rotate_key(struct node *n, uint64_t request)
{
    uint8_t raw[GROUP_KEY_BYTES];
    uint32_t epoch = next_epoch(n);
    node_random_bytes(n, raw, sizeof raw);
    if (add_key(n, raw, epoch)) {
        state_all(n, raw, epoch);
        persist_keys(n);
        n->keys->request = request;
        out_text(out_event(n, EVENT_KEY_ROTATED, &n->me->id), "key %u of the group is being distributed",
                 epoch);
        net_push_kind(n, STATEMENT_KEY);
    }
    sodium_memzero(raw, sizeof raw);
}

void key_rotate(struct node *n, uint64_t request)
{
    if (is_for_master(n))
        forward_change(n, request, &(struct rpc){.kind = RPC_ROTATE});
    else if (may_rotate(n, request))
        rotate_key(n, request);
}

static void mark_forgotten(struct node *n, struct member *m)
{
    static const uint8_t none[GROUP_KEY_BYTES];
    m->evicted = m->forgotten = true;
    alive_evicted(n, m);
    state_key(n, m, none, 0);
}

/* They would be failed members again once `m` is evicted, and would keep its Node from being deleted. */
static void forget_predecessors(struct node *n, const struct member *m)
{
    for (EACH_MEMBER(older, n))
        if (older->has_profile && older->state != STATE_LEFT && node_member_replaces(n, m, older))
            mark_forgotten(n, older);
}

/* It is gone for good and took no secret to anybody: the key stays, which everybody else would have to get.
 */
static void forget_member(struct node *n, uint64_t request, struct member *m)
{
    if (node_lives(m)) {
        out_reply(n, request, KPEER_ESTATE, "this member is alive",
                  "there: `sudo kpeer leave`; or, if it is not trusted: `sudo kpeer evict HOST`, without "
                  "--keep-key");
        return;
    }
    forget_predecessors(n, m);
    mark_forgotten(n, m);
    persist_keys(n);
    net_push_kind(n, STATEMENT_KEY);
    out_reply(n, request, 0, TEXTF("%s is forgotten; the group's key stays", m->name), "");
}

void key_evict(struct node *n, uint64_t request, const char *who, bool keep_key)
{
    size_t found = 0;
    struct member *m = node_member_named(n, who, keep_key, &found);
    bool elsewhere = is_for_master(n);
    if (!m) { /* the command is repeated */
        m = node_member_evicted(n, who);
        found = m != NULL;
    }
    if (!elsewhere && (keep_key ? !may_lead(n, request) : !may_rotate(n, request)))
        return;
    if (found != 1)
        out_reply(n, request, found ? KPEER_EINVAL : KPEER_ENOTFOUND,
                  found ? "several members have this name" : "there is no such member",
                  "use a name or an id from: `sudo kpeer members -o wide`");
    else if (m->self || peer_id_equal(&m->id, &n->acting.id)) {
        out_reply(n, request, KPEER_EREFUSED,
                  m->self && elsewhere ? "this host cannot evict itself" : "the master cannot be evicted",
                  TEXTF("on %s: `sudo kpeer leave`", m->name));
    } else if (elsewhere)
        forward_change(n, request, &(struct rpc){.kind = keep_key ? RPC_FORGET : RPC_EVICT, .member = m->id});
    else if (!m->has_profile)
        out_reply(n, request, KPEER_ESTATE, "only the id of this member is known so far", "");
    else if (keep_key)
        forget_member(n, request, m);
    else {
        forget_predecessors(n, m);
        m->evicted = true;
        alive_evicted(n, m);
        rotate_key(n, request);
    }
}

/* ---- members that come back: what key_stray.c hands them ---- */

/* Whoever stole an older key can send this, too: only what the master signed for us counts. */
void key_take_handed(struct node *n, const uint8_t *statement, size_t bytes)
{
    struct statement s;
    if (statement_decode(statement, bytes, n->group_id, false, &s, NULL) != 0)
        n->dropped[DROP_MALFORMED]++;
    else if (s.kind != STATEMENT_KEY || !peer_id_equal(&s.subject, &n->me->id) ||
             peer_id_equal(&s.owner, &n->me->id))
        n->dropped[DROP_UNKNOWN]++;
    else
        net_take(n, statement, bytes, false);
}

void key_handed(struct node *n, const struct node_event *ev)
{
    uint8_t plain[STATEMENT_WIRE_MAX];
    size_t bytes = 0;
    uint32_t epoch;
    if (ev->n < SEAL_OVERHEAD_BYTES || ev->n > sizeof plain ||
        open_kind(n, SEAL_KEY, ev->bytes, ev->n, plain, &bytes, &epoch) != 0) {
        n->dropped[DROP_MALFORMED]++;
        return;
    }
    key_take_handed(n, plain, bytes);
    PARTS_CALL(n, handed, n, epoch, plain, bytes);
}

/* ---- the end of a rotation ---- */

static void tell_closed(struct node *n)
{
    size_t have = 0, away = 0, strange = 0;
    char text[300], more[100] = "";
    uint32_t epoch = keyring_newest(&n->ring);
    for (const EACH_MEMBER(m, n)) {
        if (m->self || m->evicted || m->state == STATE_LEFT || !m->entitled)
            continue;
        have += m->key_epoch >= epoch;
        away += m->key_epoch < epoch;
        /* What proves the key's sender is the record, and that comes under the key alone. */
        strange += m->key_epoch < epoch && strcmp(m->profile.cluster_id, n->record.cluster_id) != 0;
    }
    if (strange)
        snprintf(more, sizeof more, "; %zu of those know of no cluster yet: copy the key file to them",
                 strange);
    if (!away)
        text_format(text, sizeof text,
                    "key %u: all %zu hosts have it, and the old one is refused from now on", epoch, have + 1);
    else
        text_format(text, sizeof text,
                    "key %u: %zu other members have it, and the old one is refused from now on; %zu are away "
                    "and get "
                    "it when they come back within %.1f days%s",
                    epoch, have, away, n->cfg.key_overlap_ms / DAY_MS, more);
    out_text(out_event(n, EVENT_KEY_CLOSED, &n->me->id), "%s", text);
    out_reply(n, n->keys->request, 0, text, "");
    n->keys->request = 0;
}

static void close_older(struct node *n)
{
    bool used = false;
    uint32_t newest = keyring_newest(&n->ring);
    for (size_t i = 0; i < n->member_count && !used; i++) {
        const struct member *m = n->member[i];
        used = keeps_key_open(m) && (m->key_epoch < newest || m->heard_epoch < newest);
    }
    if (used)
        n->keys->settled_ms = 0;
    else if (n->keys->settled_ms == 0)
        n->keys->settled_ms = n->now_ms;
    if (n->now_ms < n->keys->taken_ms + ROLL_MS && (used || n->now_ms < n->keys->settled_ms + GRACE_MS))
        return;
    keyring_close(&n->ring);
    n->keys->taken_ms = n->keys->settled_ms = 0;
    persist_keys(n);
    tell_closed(n);
}

static void expire_keys(struct node *n)
{
    n->keys->expire_ms = n->now_ms + EXPIRE_MS;
    if (keyring_expire(&n->ring, n->wall_ms))
        persist_keys(n);
}

/* ---- the key file, which is root's ---- */

static void put_in_file(struct node *n)
{
    struct step s = {.kind = STEP_REKEY};
    n->keys->filing = keyring_newest(&n->ring);
    n->keys->file_ms = n->now_ms + FILE_AGAIN_MS;
    keytext_pack(n->ring.key[0].secret, s.group_key);
    n->keys->file_step = out_run(n, &part_key, &s, &n->me->id, 0);
}

static void key_filed(struct node *n, const struct running *run, const struct step_result *r)
{
    if (run->id != n->keys->file_step)
        return;
    n->keys->file_step = 0;
    if (r->code)
        return;
    n->keys->filed = n->keys->filing;
    n->keys->file_ms = 0;
}

static bool is_unfiled(const struct node *n)
{
    return n->keys->filed < keyring_newest(&n->ring) && !n->keys->file_step && work_leaving(n) == LEAVE_NONE;
}

static void key_tick(struct node *n)
{
    if (n->keys->taken_ms && !n->evicted)
        close_older(n);
    if (n->ring.count > 1 && n->now_ms >= n->keys->expire_ms)
        expire_keys(n);
    if (is_unfiled(n) && n->now_ms >= n->keys->file_ms)
        put_in_file(n);
    if (n->keys->dirty_ms && n->now_ms >= n->keys->dirty_ms + DIRTY_MS)
        persist_keys(n);
}

static uint64_t key_wake(struct node *n)
{
    const struct keys *k = n->keys;
    uint64_t at = n->ring.count > 1 ? k->expire_ms : UINT64_MAX;
    if (k->taken_ms && !n->evicted && k->taken_ms + ROLL_MS < at)
        at = k->taken_ms + ROLL_MS;
    if (k->taken_ms && !n->evicted && k->settled_ms && k->settled_ms + GRACE_MS < at)
        at = k->settled_ms + GRACE_MS;
    if (k->dirty_ms && k->dirty_ms + DIRTY_MS < at)
        at = k->dirty_ms + DIRTY_MS;
    if (is_unfiled(n) && k->file_ms < at)
        at = k->file_ms;
    return at;
}

void key_show(const struct node *n, struct node_status *out)
{
    if (!n->evicted || work_leaving(n) != LEAVE_NONE)
        return;
    if (n->keys->forgotten)
        status_error(out, MATTER_EVICTED, "`sudo kpeer leave --force`, then `sudo kpeer up`",
                     "this host was declared permanently gone: the master %s has forgotten it",
                     n->acting.name);
    else
        status_error(
            out, MATTER_EVICTED,
            "to revert this host: `sudo kpeer leave --force`; to rejoin it needs the group's current key",
            "this host was evicted from the group by its master %s", n->acting.name);
}

const struct part part_key = {
    .tick = key_tick, .wake = key_wake, .evicted = true, .free = key_fini, .result = key_filed};
