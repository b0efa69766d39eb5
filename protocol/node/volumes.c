/* Collects the volumes of all hosts for a user. A host acknowledges at once and then lists, which takes time.
 */
#include <stdlib.h>
#include <string.h>

#include "protocol/node/state.h"
#include "protocol/wire/apps.h"

#define AGAIN_MS       1000
#define ACKNOWLEDGE_MS 5000
#define LIST_MS        30000

static void set_answer(struct member *m, enum volumes_answer answer)
{
    free(m->volumes.note);
    m->volumes.note = NULL;
    m->volumes.note_bytes = 0;
    m->volumes.answer = answer;
}

/* An empty note acknowledges the question. */
static void take_answer(struct node *n, struct member *m, uint64_t number, const uint8_t *note, size_t bytes)
{
    if (!n->volumes.waiting_count || number != n->volumes.number || m->volumes.answer == VOLUMES_LISTED)
        return;
    set_answer(m, VOLUMES_SLOW);
    m->volumes.note = bytes ? node_copy(n, note, bytes) : NULL;
    if (m->volumes.note) {
        m->volumes.note_bytes = bytes;
        m->volumes.answer = VOLUMES_LISTED;
    }
}

/* ---- the host that is asked ---- */

static void send_answer(struct node *n, struct member *asker, const uint8_t *note, size_t bytes)
{
    if (asker->self)
        take_answer(n, asker, asker->volumes.asked, note, bytes);
    else
        net_send(n, asker, MSG_VOLUMES_TELL, SEND_UINT(asker->volumes.asked), SEND_BIN(note, bytes));
}

static void take_question(struct node *n, struct member *asker, uint64_t number, bool recheck)
{
    struct step s = work_step(n, STEP_VOLUMES);
    s.timeout_ms = LIST_MS;
    if (recheck)
        apps_recheck(n, asker);
    asker->volumes.asked = number;
    if (!asker->volumes.step)
        asker->volumes.step = out_run(n, &part_volumes, &s, &asker->id, 0);
    if (asker->volumes.step)
        send_answer(n, asker, (const uint8_t *)"", 0);
}

static void volumes_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct member *asker = node_member(n, &run->subject);
    if (!asker)
        return;
    asker->volumes.step = 0;
    if (r->code == 0 && r->blob_bytes && r->blob_bytes <= APPS_VOLUME_NOTE_BYTES)
        send_answer(n, asker, r->blob, r->blob_bytes);
}

void volumes_message(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    size_t bytes = 0;
    uint64_t number = pack_uint(r, UINT64_MAX);
    const uint8_t *note = type == MSG_VOLUMES_TELL ? pack_bin(r, 0, APPS_VOLUME_NOTE_BYTES, &bytes) : NULL;
    bool recheck = type == MSG_VOLUMES_ASK && pack_bool(r);
    if (pack_bad(r) || !node_in_cluster(n, m))
        return;
    if (type == MSG_VOLUMES_TELL)
        take_answer(n, m, number, note, bytes);
    else
        take_question(n, m, number, recheck);
}

/* ---- the host that asks ---- */

void volumes_request(struct node *n, uint64_t request, bool recheck)
{
    struct volumes *v = &n->volumes;
    if (v->waiting_count == VOLUMES_WAITING_MAX) {
        out_reply(n, request, KPEER_ELIMIT, "too many users are listing volumes", "try again");
        return;
    }
    v->waiting[v->waiting_count++] = request;
    if (v->waiting_count > 1 && !recheck) /* else a volume may have changed since the hosts were asked */
        return;
    v->recheck = recheck;
    v->number = v->number < n->now_ms ? n->now_ms : v->number + 1;
    v->began_ms = v->again_ms = n->now_ms;
    for (size_t i = 0; i < n->member_count; i++)
        set_answer(n->member[i], VOLUMES_SILENT);
}

static bool is_awaited(const struct node *n, const struct member *m)
{
    uint64_t waited_ms = n->now_ms - n->volumes.began_ms;
    if (!m->self && !(node_in_cluster(n, m) && node_lives(m)))
        return false;
    return (m->volumes.answer == VOLUMES_SILENT && waited_ms < ACKNOWLEDGE_MS) ||
           (m->volumes.answer == VOLUMES_SLOW && waited_ms < LIST_MS);
}

static void ask_silent_hosts(struct node *n)
{
    n->volumes.again_ms = n->now_ms + AGAIN_MS;
    for (size_t i = 0; i < n->member_count; i++) {
        struct member *m = n->member[i];
        if (m->volumes.answer != VOLUMES_SILENT || !is_awaited(n, m))
            continue;
        if (m->self)
            take_question(n, m, n->volumes.number, n->volumes.recheck);
        else if (net_reachable(m))
            net_send(n, m, MSG_VOLUMES_ASK, SEND_UINT(n->volumes.number), SEND_BOOL(n->volumes.recheck));
    }
}

static struct volumes_host describe_host(struct node *n, const struct member *m)
{
    struct volumes_host host = {.answer = m->volumes.answer};
    memcpy(host.name, m->self ? n->cfg.name : m->profile.name, sizeof host.name);
    host.checked = m->apps.checked && node_is_acting(n);
    host.note = m->volumes.note ? out_copy(n, m->volumes.note, m->volumes.note_bytes) : NULL;
    host.note_bytes = host.note ? m->volumes.note_bytes : 0;
    if (host.answer != VOLUMES_LISTED && !m->self && !node_lives(m))
        host.answer = VOLUMES_DOWN;
    return host;
}

/* A lost machine stays a member when a new one takes its name. */
static bool is_replaced(const struct node *n, const struct member *m)
{
    for (size_t i = 0; i < n->member_count && !node_lives(m); i++) {
        const struct member *other = n->member[i];
        if ((other->self || node_lives(other)) && node_in_cluster(n, other) &&
            strcmp(other->profile.name, m->profile.name) == 0)
            return true;
    }
    return false;
}

static void answer_users(struct node *n)
{
    struct volumes_report *report = out_alloc(n, sizeof *report + n->member_count * sizeof report->host[0]);
    for (size_t i = 0; i < n->member_count; i++) {
        struct member *m = n->member[i];
        if (report && (m->self || (node_in_cluster(n, m) && !is_replaced(n, m))))
            report->host[report->count++] = describe_host(n, m);
        set_answer(m, VOLUMES_SILENT);
    }
    for (size_t i = 0; i < n->volumes.waiting_count; i++)
        out_reply(n, n->volumes.waiting[i], report ? 0 : KPEER_ENOMEM, report ? "" : "out of memory", "")
            ->volumes = report;
    n->volumes.waiting_count = 0;
}

static void volumes_tick(struct node *n)
{
    if (!n->volumes.waiting_count)
        return;
    if (n->now_ms >= n->volumes.again_ms)
        ask_silent_hosts(n);
    for (size_t i = 0; i < n->member_count; i++)
        if (is_awaited(n, n->member[i]))
            return;
    answer_users(n);
}

static uint64_t volumes_wake(struct node *n)
{
    return n->volumes.waiting_count ? n->volumes.again_ms : UINT64_MAX;
}

static void volumes_free(struct node *n)
{
    for (size_t i = 0; i < n->member_count; i++)
        set_answer(n->member[i], VOLUMES_SILENT);
}

const struct part part_volumes = {.tick = volumes_tick,
                                  .wake = volumes_wake,
                                  .evicted = true,
                                  .free = volumes_free,
                                  .result = volumes_result};
