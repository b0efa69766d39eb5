#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/node/main/main_state.h"

/* What this host is, for what it takes from others. */
enum mode { FORMING = 1, MEMBER = 2, LEAVING = 4, ALWAYS = FORMING | MEMBER | LEAVING };
enum { CURRENT = 8 }; /* see messages.def */

#define CONFLICT_MS 60000

static enum mode current_mode(const struct node *n)
{
    return work_leaving(n) ? LEAVING : n->committed ? MEMBER : FORMING;
}

/* Another cluster in our group: each side keeps its own, and says so for as long as the other is met. */
static void second_cluster(struct node *n, const struct member *from, const uint8_t *blob, size_t bytes)
{
    const struct record *ours = n->committed ? &n->record : &n->formation.mine.record;
    const char *master = n->committed ? n->acting.name : ours->founder_name;
    if (record_verify(blob, bytes, &n->dispatch->other, NULL) != 0)
        return;
    n->dispatch->conflict_ms = n->now_ms;
    out_text(out_event(n, EVENT_CONFLICT, &from->id),
             "two clusters in one group: %s created by %s, and %s created by %s; nothing is merged",
             ours->cluster_id, master, n->dispatch->other.cluster_id, n->dispatch->other.founder_name);
}

static void take_record(struct node *n, const struct member *from, const uint8_t *blob, size_t bytes)
{
    if (n->committed && bytes == n->cluster_bytes && memcmp(blob, n->cluster_blob, bytes) == 0)
        return;
    if (n->committed && n->dispatch->conflict_ms && n->now_ms < n->dispatch->conflict_ms + CONFLICT_MS)
        return; /* it was told just now; signatures cost time */
    int rc = node_adopt(n, blob, bytes);
    if (rc == 1)
        net_push(n, NULL, true);
    else if (rc == KPEER_ESTATE &&
             !(n->dispatch->conflict_ms && n->now_ms < n->dispatch->conflict_ms + CONFLICT_MS))
        second_cluster(n, from, blob, bytes);
    else if (rc < 0 && rc != KPEER_ESTATE)
        n->dropped[DROP_FORGED]++;
}

/* ---- messages that come in ---- */

static void on_pull(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    (void)type;
    n->dispatch->is_news = true;
    bool has_record = pack_bool(r);
    bool ahead = net_give(n, m, r, has_record);
    if (pack_bad(r))
        return;
    if ((ahead || (has_record && !n->committed)) && n->now_ms >= m->pulled_ms + NET_PULL_AGAIN_MS / 10)
        net_pull(n, m);
}

static void on_push(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    (void)type;
    n->dispatch->is_news = true;
    struct pack_reader whole = *r; /* nothing is taken before all of it was read once without a fault */
    uint32_t count = pack_array(&whole, 0, NET_ITEMS_MAX);
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++)
        pack_raw(&whole, &bytes);
    const uint8_t *blob = pack_nil(&whole) ? NULL : pack_bin(&whole, 1, STEP_RECORD_MAX, &bytes);
    if (pack_close(&whole, NULL) != 0) {
        pack_fail(r, KPEER_EINVAL, "push");
        return;
    }
    if (blob)
        take_record(n, m, blob, bytes);
    count = pack_array(r, 0, count);
    for (uint32_t i = 0; i < count; i++) {
        const uint8_t *wire = pack_raw(r, &bytes);
        net_take(n, wire, bytes, false);
    }
    *r = whole;
}

static void on_lease(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    uint8_t set_id[SET_ID_BYTES];
    pack_bin_copy(r, set_id, sizeof set_id);
    uint64_t term = pack_uint(r, UINT64_MAX);
    uint64_t round = pack_uint(r, UINT64_MAX);
    if (pack_bad(r))
        return;
    if (type == MSG_LEASE_GRANT)
        formation_lease_granted(&n->formation, &m->id, set_id, term, round, n->cfg.lease_ms);
    else if (formation_lease_asked(&n->formation, &m->id, set_id, term, n->now_ms, n->cfg.lease_ms))
        net_send(n, m, MSG_LEASE_GRANT, SEND_BIN(set_id, SET_ID_BYTES), SEND_UINT(term), SEND_UINT(round));
}

/* "Is `target` there?", asked by `origin`: by itself, or through a member that asks for it. A member never
 * answers from memory: what it heard a moment ago may have died since. */
static void on_probe(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    struct peer_id target, origin;
    pack_bin_copy(r, target.b, sizeof target.b);
    pack_bin_copy(r, origin.b, sizeof origin.b);
    if (pack_bad(r))
        return;
    struct member *t = node_member(n, &target);
    const struct member *o = node_member(n, &origin);
    if (type == MSG_PROBE && t == n->self)
        net_probe(n, MSG_PROBE_ACK, m, &target, &origin);
    else if (type == MSG_PROBE && t && net_reachable(t) && o == m)
        net_probe(n, MSG_PROBE, t, &target, &origin);
    else if (type == MSG_PROBE_ACK && o == n->self && t && t->heard)
        alive_heard(n, t);
    else if (type == MSG_PROBE_ACK && o && net_reachable(o) && t == m)
        net_probe(n, MSG_PROBE_ACK, o, &target, &origin);
}

/* A sliding window of 64: links keep order, the simulator's world does not. */
static bool is_fresh(uint64_t *top, uint64_t *window, uint64_t counter)
{
    if (counter > *top) {
        uint64_t ahead = counter - *top;
        *window = ahead < 64 ? *window << ahead | 1 : 1;
        *top = counter;
        return true;
    }
    uint64_t behind = *top - counter;
    if (behind >= 64 || (*window >> behind & 1))
        return false;
    *window |= (uint64_t)1 << behind;
    return true;
}

/* The sender, `m`, if what the message begins with agrees. */
static struct member *read_head(struct node *n, const struct node_event *ev, struct member *m,
                                struct pack_reader *r, int *type, uint32_t epoch)
{
    struct peer_id sender;
    pack_array(r, 5, 16);
    *type = (int)pack_uint(r, MSG_COUNT - 1);
    pack_bin_copy(r, sender.b, sizeof sender.b);
    uint64_t boot = pack_uint(r, UINT32_MAX);
    uint64_t instance = pack_uint(r, UINT64_MAX);
    uint64_t counter = pack_uint(r, UINT64_MAX);
    m = FAULT(SENDER_IGNORED) ? node_member(n, &sender) : m;
    if (pack_bad(r) || *type == 0) {
        n->dropped[DROP_MALFORMED]++;
        return NULL;
    }
    if (!peer_id_equal(&sender, &ev->peer) && !FAULT(SENDER_IGNORED)) {
        n->dropped[DROP_FORGED]++;
        return NULL;
    }
    if (!m || !m->heard || m->self || !key_accepts(n, epoch, m)) {
        n->dropped[DROP_UNKNOWN]++;
        return NULL;
    }
    if (!net_of_this_start(m, boot, instance)) {
        n->dropped[DROP_STALE]++;
        return NULL;
    }
    if (!is_fresh(&m->message_counter, &m->message_window, counter) && !FAULT(REPLAY_TAKEN)) {
        n->dropped[DROP_REPLAYED]++;
        return NULL;
    }
    return m;
}

static const struct {
    unsigned modes;
    void (*take)(struct node *n, struct member *m, enum message type, struct pack_reader *r);
} messages[MSG_COUNT] = {
#define MESSAGE(number, type, modes, take) [type] = {modes, take},
#include "protocol/node/base/messages.def"
#undef MESSAGE
};

void net_message(struct node *n, const struct node_event *ev, struct member *m)
{
    int type = 0;
    struct pack_reader r;
    size_t bytes = 0;
    if (ev->n > NET_MESSAGE_MAX + SEAL_OVERHEAD_BYTES || ev->n < SEAL_OVERHEAD_BYTES) {
        n->dropped[DROP_LIMIT]++;
        return;
    }
    uint8_t *plain = out_alloc(n, ev->n);
    if (!plain)
        return;
    uint32_t epoch = 0;
    int rc = key_open(n, ev->bytes, ev->n, plain, &bytes, &epoch);
    if (rc == 0)
        rc = pack_open(&r, plain, bytes, 5, NULL) ? KPEER_EINVAL : 0;
    if (rc) {
        n->dropped[rc == KPEER_EREFUSED ? DROP_FOREIGN : rc == KPEER_EAUTH ? DROP_FORGED : DROP_MALFORMED]++;
        return;
    }
    m = read_head(n, ev, m, &r, &type, epoch);
    if (!m)
        return;
    key_heard(m, epoch);
    bool is_refused = m->is_too_old && messages[type].modes & CURRENT;
    if (is_refused || !(messages[type].modes & current_mode(n))) {
        n->dropped[DROP_STATE]++;
        return;
    }
    alive_heard(n, m);
    messages[type].take(n, m, (enum message)type, &r);
    if (pack_bad(&r))
        n->dropped[DROP_MALFORMED]++;
}

/* A second cluster is an error for as long as a host of it is met. */
void net_show_conflict(const struct node *n, struct node_status *out)
{
    const struct record *ours = n->committed ? &n->record : &n->formation.mine.record;
    const char *master = n->committed ? n->acting.name : ours->founder_name;
    if (!n->dispatch->conflict_ms)
        return;
    for (const EACH_MEMBER(m, n)) {
        if (m->self || !node_lives(m) || !m->has_profile ||
            strcmp(m->profile.cluster_id, n->dispatch->other.cluster_id) != 0)
            continue;
        out->other = &n->dispatch->other;
        status_error(
            out, MATTER_CLUSTERS, "to see which hosts must leave: `sudo kpeer why`",
            "two clusters in one group: %.8s, whose master is %s at %s, and %.8s, whose master is %s at %s",
            ours->cluster_id, master, ours->endpoint, n->dispatch->other.cluster_id,
            n->dispatch->other.founder_name, n->dispatch->other.endpoint);
        return;
    }
}
