/* Collects the volumes of all hosts for a user. A host acknowledges at once and then lists, which takes time.
 */
#include <stdlib.h>
#include <string.h>

#include "protocol/node/apps/apps_state.h"
#include "protocol/wire/apps.h"

#define ACKNOWLEDGE_MS 5000
#define LIST_MS        30000

static void set_answer(struct member *m, enum volumes_answer answer)
{
    free(m->volumes->note);
    m->volumes->note = NULL;
    m->volumes->note_bytes = 0;
    m->volumes->answer = answer;
}

void volumes_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply)
{
    if (!rpc_awaits(&n->volumes->call, number) || m->volumes->answer == VOLUMES_LISTED ||
        reply->blob_bytes > APPS_VOLUME_NOTE_BYTES || m->is_too_old)
        return;
    set_answer(m, VOLUMES_SLOW);
    m->volumes->note = reply->blob_bytes ? node_copy(n, reply->blob, reply->blob_bytes) : NULL;
    if (m->volumes->note) {
        m->volumes->note_bytes = reply->blob_bytes;
        m->volumes->answer = VOLUMES_LISTED;
    }
}

/* ---- the host that is asked ---- */

void volumes_serve(struct node *n, struct member *asker, const struct rpc *rpc)
{
    struct step s = work_step(n, STEP_VOLUMES);
    s.timeout_ms = LIST_MS;
    if (!asker->self && !node_in_cluster(n, asker))
        return;
    if (rpc->recheck)
        apps_recheck(n, asker);
    asker->volumes->asked = rpc->number;
    if (!asker->volumes->step)
        asker->volumes->step = out_run(n, &part_volumes, &s, &asker->id, 0);
    if (asker->volumes->step)
        rpc_answer(n, asker, RPC_VOLUMES, rpc->number, &(struct rpc_reply){.done = false});
}

static void volumes_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct member *asker = node_member(n, &run->subject);
    if (!asker)
        return;
    asker->volumes->step = 0;
    if (r->code == 0 && r->blob_bytes && r->blob_bytes <= APPS_VOLUME_NOTE_BYTES)
        rpc_answer(n, asker, RPC_VOLUMES, asker->volumes->asked,
                   &(struct rpc_reply){.done = true, .blob = r->blob, .blob_bytes = r->blob_bytes});
}

/* ---- the host that asks ---- */

void volumes_request(struct node *n, uint64_t request, bool recheck)
{
    struct volumes *v = n->volumes;
    if (v->waiting_count == VOLUMES_WAITING_MAX) {
        out_reply(n, request, KPEER_ELIMIT, "too many users are listing volumes", "run the command again");
        return;
    }
    v->waiting[v->waiting_count++] = request;
    if (v->waiting_count > 1 && !recheck) /* else a volume may have changed since the hosts were asked */
        return;
    rpc_begin(n, &v->call, &(struct rpc){.kind = RPC_VOLUMES, .recheck = recheck}, 0, LIST_MS);
    for (EACH_MEMBER(m, n))
        set_answer(m, VOLUMES_SILENT);
}

static bool is_awaited(const struct node *n, const struct member *m)
{
    uint64_t waited_ms = n->now_ms + LIST_MS - n->volumes->call.until_ms;
    if (!m->self && !(node_in_cluster(n, m) && node_lives(m)))
        return false;
    return (m->volumes->answer == VOLUMES_SILENT && waited_ms < ACKNOWLEDGE_MS) ||
           (m->volumes->answer == VOLUMES_SLOW && waited_ms < LIST_MS);
}

static struct volumes_host describe_host(struct node *n, const struct member *m)
{
    struct volumes_host host = {.answer = m->volumes->answer};
    memcpy(host.name, m->self ? n->cfg.name : m->profile.name, sizeof host.name);
    host.acting = peer_id_equal(&m->id, &n->acting.id);
    host.checked = m->apps->checked && node_is_acting(n);
    host.note = m->volumes->note ? out_copy(n, m->volumes->note, m->volumes->note_bytes) : NULL;
    host.note_bytes = host.note ? m->volumes->note_bytes : 0;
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
    for (EACH_MEMBER(m, n)) {
        if (report && (m->self || (node_in_cluster(n, m) && !is_replaced(n, m))))
            report->host[report->count++] = describe_host(n, m);
        set_answer(m, VOLUMES_SILENT);
    }
    for (size_t i = 0; i < n->volumes->waiting_count; i++)
        out_reply(n, n->volumes->waiting[i], report ? 0 : KPEER_ENOMEM, report ? "" : "out of memory", "")
            ->volumes = report;
    n->volumes->waiting_count = 0;
    rpc_end(&n->volumes->call);
}

static void volumes_tick(struct node *n)
{
    if (!n->volumes->waiting_count)
        return;
    bool due = rpc_is_due(n, &n->volumes->call);
    for (size_t i = 0; due && i < n->member_count; i++)
        if (n->member[i]->volumes->answer == VOLUMES_SILENT && is_awaited(n, n->member[i]))
            rpc_send(n, n->member[i], &n->volumes->call.rpc);
    for (EACH_MEMBER(m, n))
        if (is_awaited(n, m))
            return;
    answer_users(n);
}

static uint64_t volumes_wake(struct node *n)
{
    return rpc_wake(&n->volumes->call);
}

static void volumes_free(struct node *n)
{
    for (EACH_MEMBER(m, n))
        set_answer(m, VOLUMES_SILENT);
}

const struct part part_volumes = {.tick = volumes_tick,
                                  .wake = volumes_wake,
                                  .evicted = true,
                                  .free = volumes_free,
                                  .result = volumes_result};
