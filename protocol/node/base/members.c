#include <sodium.h>
#include <string.h>

#include "protocol/wire/field.h"
#include "protocol/check/check.h"
#include "protocol/base/fault.h"
#include "protocol/base/mem.h"
#include "protocol/node/base/state.h"

/* A rehearsal needs no kubeadm, but its documents name a version. */
#define REHEARSED_VERSION "v1.31.0"

void node_random_bytes(struct node *n, uint8_t *out, size_t bytes)
{
    uint8_t nonce[crypto_stream_chacha20_NONCEBYTES] = {0};
    uint64_t count = n->rng_count++;
    memcpy(nonce, &count, sizeof count);
    crypto_stream_chacha20(out, bytes, nonce, n->rng_key);
}

uint64_t node_random(struct node *n)
{
    uint64_t v = 0;
    node_random_bytes(n, (uint8_t *)&v, sizeof v);
    return v;
}

/* ---- members ---- */

static int order_member(const void *id, const void *element)
{
    return peer_id_compare(id, &(*(struct member *const *)element)->id);
}

struct member *node_member(const struct node *n, const struct peer_id *id)
{
    size_t i;
    return mem_search(id, n->member, n->member_count, sizeof n->member[0], order_member, &i) ? n->member[i]
                                                                                             : NULL;
}

struct member *node_member_add(struct node *n, const struct peer_id *id)
{
    size_t i;
    if (mem_search(id, n->member, n->member_count, sizeof n->member[0], order_member, &i))
        return n->member[i];
    if (n->member_count == MEMBERS_MAX)
        return NULL;
    struct member *m = n->new_member();
    n->no_memory |= !m;
    if (!m)
        return NULL;
    m->id = *id;
    m->state = STATE_FAILED; /* until heard */
    m->discovered_ms = m->phase_since_ms = n->now_ms;
    memmove(&n->member[i + 1], &n->member[i], (n->member_count - i) * sizeof n->member[0]);
    n->member[i] = m;
    n->member_count++;
    return m;
}

const char *node_name_of(struct node *n, const struct peer_id *id)
{
    const struct member *m = node_member(n, id);
    if (peer_id_equal(id, &n->me->id))
        return n->cfg.name;
    return m ? m->name : "";
}

/* The largest number that anybody alive was told to wait for: raised at once, and counted anew when it may
 * fall. */
static void count_expected(struct node *n, const struct outline *was, const struct member *m)
{
    if (m->state == STATE_ALIVE && m->outline.expect >= n->expected) {
        n->expected = m->outline.expect;
        return;
    }
    if (was->expect < n->expected || n->expected == n->cfg.expect)
        return;
    n->expected = n->cfg.expect;
    for (size_t i = 0; i < n->member_count; i++)
        if (n->member[i]->state == STATE_ALIVE && n->member[i]->outline.expect > n->expected)
            n->expected = n->member[i]->outline.expect;
}

void node_set_state(struct node *n, struct member *m, enum member_state state)
{
    if (m->state == state)
        return;
    n->alive_count -= state_lives(m->state);
    n->alive_count += state_lives(state);
    enum member_state was = m->state;
    m->state = state;
    PARTS_CALL(n, member_changed, n, m, was);
    n->group_checked = false;
    n->formation_stale = true;
    count_expected(n, &m->outline, m);
}

uint64_t node_pause_ms(const struct node *n, uint64_t ms)
{
    return ms * n->alive_count / 32;
}

bool node_has_joined(const struct node *n, const struct member *m)
{
    return m->has_profile && n->committed && strcmp(m->profile.cluster_id, n->record.cluster_id) == 0;
}

bool node_in_cluster(const struct node *n, const struct member *m)
{
    return node_has_joined(n, m) && !m->evicted && m->state != STATE_LEFT;
}

int node_refuse_too_old(const struct node *n, const struct member *m, struct err *err)
{
    const char *version = m->has_profile ? m->profile.version : "0.7.0 or earlier";

    err_set(err, KPEER_EVERSION, "%s has kpeer %s, which is too old for the other hosts", m->name, version);
    return err_hint(err, "install kpeer %s on %s; then on that host: `sudo systemctl restart kpeer`",
                    n->self->profile.version, m->name);
}

/* The version that this host would found or join with; empty: no kubeadm was found and none was asked for. */
const char *node_kubernetes_version(const struct node *n)
{
    if (n->cfg.kubernetes_version[0])
        return n->cfg.kubernetes_version;
    if (n->facts.kubernetes_version[0] || !n->cfg.dry_run)
        return n->facts.kubernetes_version;
    return REHEARSED_VERSION;
}

/* ---- formation's view of the group ---- */

static uint32_t rank_of(const struct profile *p)
{
    uint32_t not_pinned = p->role != ROLE_MASTER;
    uint32_t unfit = CHECK_AMOUNT(p->facts.cpus) < CHECK_MASTER_CPUS ||
                     CHECK_AMOUNT(p->facts.memory_mb) < CHECK_MASTER_MEMORY_MB;
    return not_pinned << 1 | unfit;
}

static bool is_presentable(const struct node *n, const struct profile *p)
{
    return p->address[0] && p->has_facts && p->rehearse == n->cfg.dry_run && p->cluster_id[0] == '\0' &&
           p->phase != PHASE_LEAVING && p->phase != PHASE_LEFT;
}

void node_profile_taken(struct node *n, struct member *m)
{
    const struct profile *p = &m->profile;
    struct outline was = m->outline;
    m->outline =
        (struct outline){.presentable = is_presentable(n, p),
                         .able = p->able,
                         .hopeful = check_fit_for_master(p) && p->phase != PHASE_FAILED,
                         .awaited = p->role == ROLE_MASTER && !p->note[0] && p->phase != PHASE_FAILED,
                         .rank = rank_of(p),
                         .expect = p->expect};
    n->formation_stale |= memcmp(&was, &m->outline, sizeof was) != 0;
    PARTS_CALL(n, profile_changed, n);
    count_expected(n, &was, m);
}

/* A later start of the same peer: what its earlier start said counts no more. */
static void new_instance(struct member *m, uint64_t boot, uint64_t instance)
{
    m->boot = boot;
    m->instance = instance;
    m->hello_counter = m->pulse_counter = 0;
    m->every_ms = 0;
    m->message_counter = m->message_window = 0;
    m->further = false;
}

bool net_of_this_start(struct member *m, uint64_t boot, uint64_t instance)
{
    if (boot > m->boot)
        new_instance(m, boot, instance);
    return (boot == m->boot && (instance == m->instance || FAULT(INSTANCE_IGNORED))) ||
           (boot < m->boot && FAULT(EARLIER_START_HEARD));
}

/* What this host's administrator has settled. Root of this very host reads the file anyway. What has the form
 * of an id is one: a member calls itself as it likes. */
bool serve_may_be_console(const struct node *n, const struct member *m)
{
    char id[PEER_ID_TEXT];
    peer_id_text(&m->id, id);
    for (size_t i = 0; i < n->cfg.console_count; i++)
        if (strcmp(n->cfg.console[i], field_cluster_id(n->cfg.console[i]) ? id : m->profile.name) == 0)
            return true;
    return !n->cfg.console_set;
}
