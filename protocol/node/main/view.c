#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/base/note.h"
#include "protocol/node/main/main_state.h"
#include "protocol/node/roster.h"

static const char *const event_words[EVENT_KIND_COUNT] = {
#define EVENT(kind, word) [kind] = (word),
#include "protocol/node/events.def"
#undef EVENT
};
static const char *const drop_words[] = {"foreign", "malformed", "forged", "replayed",
                                         "unknown", "stale",     "state",  "limit"};

const char *event_word(enum event_kind kind)
{
    return (size_t)kind < COUNT_OF(event_words) ? event_words[kind] : "unknown";
}

const char *node_drop_word(size_t i)
{
    return i < COUNT_OF(drop_words) ? drop_words[i] : "unknown";
}

size_t node_member_count(const struct node *n)
{
    size_t count = 0;
    for (EACH_MEMBER(m, n))
        count += view_shows(n, m);
    return count;
}

static bool shows_before(const struct member *a, const struct member *b)
{
    if (a->self != b->self)
        return a->self;
    int c = strcmp(a->name, b->name);
    return c ? c < 0 : peer_id_compare(&a->id, &b->id) < 0;
}

/* The i-th to be shown: ourselves, then by name. Selection, since a table is drawn rarely and groups are
 * small. */
static const struct member *find_shown(const struct node *n, size_t i)
{
    const struct member *last = NULL, *best = NULL;
    for (size_t k = 0; k <= i; k++) {
        best = NULL;
        for (size_t j = 0; j < n->member_count; j++) {
            const struct member *m = n->member[j];
            /* What costs most comes last. */
            if ((!last || shows_before(last, m)) && (!best || shows_before(m, best)) && view_shows(n, m))
                best = m;
        }
        last = best;
        if (!best)
            break;
    }
    return best;
}

static enum member_role role_of(const struct node *n, const struct member *m)
{
    if (!n->committed)
        return MEMBER_UNDECIDED;
    if (masters_has(n, &m->id))
        return MEMBER_MASTER;
    return m->has_profile && m->profile.cluster_id[0] ? MEMBER_WORKER : MEMBER_UNDECIDED;
}

static bool was_master(const struct node *n, const struct member *m)
{
    if (!n->committed || masters_has(n, &m->id))
        return false;
    return masters_ever_had(n, &m->id) || peer_id_equal(&m->id, &n->record.founder);
}

void node_member_view(const struct node *n, size_t i, uint64_t now_ms, struct member_view *out)
{
    view_member(n, find_shown(n, i), now_ms, out);
}

void view_member(const struct node *n, const struct member *m, uint64_t now_ms, struct member_view *out)
{
    struct note note;
    memset(out, 0, sizeof *out);
    if (!m)
        return;
    out->id = m->id;
    memcpy(out->name, m->self ? n->cfg.name : m->name, sizeof out->name);
    memcpy(out->address, m->profile.address, sizeof out->address);
    if (out->address[0] == '\0')
        memcpy(out->address, m->address, sizeof out->address);
    out->role = role_of(n, m);
    out->was_master = was_master(n, m);
    out->state = m->state;
    out->phase = m->profile.phase;
    memcpy(out->version, m->profile.version, sizeof out->version);
    memcpy(out->kubernetes_version, m->profile.facts.kubernetes_version, sizeof out->kubernetes_version);
    memcpy(out->runtime, m->profile.facts.runtime, sizeof out->runtime);
    out->self = m->self;
    uint64_t heard_ms = m->heard_ms ? m->heard_ms : n->start_ms;
    out->last_heard_ms = m->self || now_ms < heard_ms ? 0 : now_ms - heard_ms;
    out->phase_ms = now_ms > m->phase_since_ms ? now_ms - m->phase_since_ms : 0;
    memcpy(out->cluster, m->profile.cluster_id, sizeof out->cluster);
    out->heard = m->self || m->heard_ms;
    out->expect = m->self ? n->cfg.expect : m->outline.expect;
    note_read(m->profile.note, &note);
    memcpy(out->note, note.text, sizeof out->note);
    out->step = note.step;
    out->code = note.code;
    health_report_of(n, m, &out->fault);
    if (m->evicted)
        mem_copy_text(out->note, sizeof out->note, "evicted");
}

/* Nobody is forgotten, and a host that left and came back is another member. */
static void show_full(const struct node *n, struct node_status *out)
{
    if (n->member_count == MEMBERS_MAX && n->alive_count < MEMBERS_MAX)
        status_error(out, MATTER_FULL,
                     "on all hosts: `sudo systemctl stop kpeer`; then on each: remove agent/members from its "
                     "state directory (/var/lib/kpeer), `sudo kpeer up`",
                     "%d members are known, including those that are gone: no more hosts can join",
                     MEMBERS_MAX);
}

void status_trouble(const struct node *n, struct node_status *out)
{
    health_show(n, out);
    work_show(n, out);
    serve_show(n, out);
    key_show(n, out);
    former_show(n, out);
    operation_show_errors(n, out);
    work_show_blocked(n, out);
    net_show_conflict(n, out);
    show_full(n, out);
}

void node_status_view(const struct node *n, uint64_t now_ms, struct node_status *out)
{
    const struct formation *f = &n->formation;
    memset(out, 0, sizeof *out);
    out->phase = work_phase(n);
    for (EACH_MEMBER(m, n))
        if (m->self)
            out->role = role_of(n, m);
    memcpy(out->address, n->address, sizeof out->address);
    memcpy(out->interface, n->interface, sizeof out->interface);
    memcpy(out->lost_address, n->lost_address, sizeof out->lost_address);
    memcpy(out->lost_interface, n->lost_interface, sizeof out->lost_interface);
    status_trouble(n, out);
    version_show(n, out->kubernetes, sizeof out->kubernetes, out->kubernetes_why, sizeof out->kubernetes_why);
    upkeep_show(n, out);
    floating_show(n, out);
    backup_show(n, out);
    masters_show(n, out);
    out->healthy = work_phase(n) == PHASE_READY && !out->error[0] && n->address[0];
    out->electorate = f->mine.bound ? f->mine.set.count : 0;
    out->constituted = f->constituted;
    out->expect = n->expected;
    out->term = f->mine.term;
    out->leader = n->committed ? n->acting.id : f->mine.vote;
    const struct member *leader = node_member(n, &out->leader);
    if (leader)
        memcpy(out->leader_name, leader->self ? n->cfg.name : leader->name, sizeof out->leader_name);
    if (formation_may_found(f, now_ms)) {
        uint64_t left_ms = f->lease_until_ms - now_ms;
        out->lease_left_ms = left_ms < n->cfg.lease_ms ? left_ms : n->cfg.lease_ms;
    }
    memcpy(out->dropped, n->dropped, sizeof out->dropped);
    for (size_t i = 0; i < RUNNING_MAX; i++)
        out->steps_running += n->running[i].id != 0 && !step_has(n->running[i].kind, STEP_BACKGROUND);
}

const struct record *node_record(const struct node *n)
{
    return n->committed ? &n->record : NULL;
}

bool node_has_member_at(const struct node *n, const struct peer_id *id, const char *address)
{
    for (const EACH_MEMBER(m, n))
        if ((!id || peer_id_equal(id, &m->id)) && node_in_cluster(n, m) &&
            strcmp(m->profile.address[0] ? m->profile.address : m->address, address) == 0)
            return true;
    return false;
}

const struct acting_master *node_acting(const struct node *n)
{
    return n->committed ? &n->acting : NULL;
}

const char *node_master_version(const struct node *n)
{
    const struct member *master = n->committed ? node_member(n, &n->acting.id) : NULL;
    return master ? master->profile.facts.kubernetes_version : "";
}

const uint8_t *node_group_id(const struct node *n)
{
    return n->group_id;
}

const struct keyring *node_keyring(const struct node *n)
{
    return &n->ring;
}

const struct peer_id *node_giver(const struct node *n)
{
    const struct peer_id *source = images_source(n);
    return source ? source : task_source(n);
}

const struct peer_id *node_id(const struct node *n)
{
    return &n->me->id;
}
