/* Every member stores the newest plan that it has seen. The driver exchanges it with each of them. */
#include <stdio.h>

#include "protocol/node/operations/operations_state.h"

#define SYNC_MS 500

static struct plan_version own_version(const struct node *n)
{
    return n->operation->plan ? n->operation->plan->at : (struct plan_version){0};
}

struct member *operation_driver(const struct node *n)
{
    return n->committed ? node_member(n, &n->acting.id) : NULL;
}

bool operation_is_synced(const struct node *n, const struct member *m)
{
    return m->self || (m->plan->instance && m->plan->instance == m->instance &&
                       plan_version_compare(m->plan->at, own_version(n)) == 0);
}

bool operation_is_committed(const struct node *n)
{
    size_t copies = 0;
    for (size_t i = 0; i < n->masters.list.count; i++) {
        const struct member *m = node_member(n, &n->masters.list.member[i]);
        copies += m && operation_is_synced(n, m);
    }
    return copies >= masters_majority(&n->masters.list);
}

/* ---- the copy on this host ---- */

/* Takes `bytes`. */
static void keep_bytes(struct node *n, uint8_t *bytes, size_t size)
{
    struct operation *o = n->operation;
    free(o->bytes);
    o->bytes = bytes;
    o->bytes_n = size;
    n->plan_stored_ms = o->sync_ms = n->now_ms;
    o->behind = true;
    node_store(n, STORE_OPERATION, bytes ? out_copy(n, bytes, size) : NULL, size);
}

void operation_store(struct node *n)
{
    struct operation_plan *p = n->operation->plan;
    uint8_t *bytes = NULL;
    size_t size = 0;
    p->at = (struct plan_version){n->operation->term, p->at.revision + 1};
    p->driver = n->me->id;
    p->written_s = (uint64_t)n->wall_ms / 1000;
    n->no_memory |= schema_encode(&operation_plan_schema, p, OPERATION_PLAN_MAX, &bytes, &size, NULL) != 0;
    keep_bytes(n, bytes, size);
}

static bool may_provide(const struct node *n, const struct member *from, const struct operation_plan *p)
{
    return p->at.term <= INT64_MAX && (masters_has(n, &from->id) || p->state == OPERATION_ENDED);
}

/* `from` NULL: from the disk. schema_decode would write to all of the plan's pages, most of which are unused.
 */
static int adopt_plan(struct node *n, const struct member *from, const uint8_t *bytes, size_t size,
                      struct err *err)
{
    struct operation *o = n->operation;
    struct operation_plan *p = node_alloc(n, sizeof *p);
    struct pack_reader r;
    if (!p)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    if (pack_open(&r, bytes, size, operation_plan_schema.depth, NULL) == 0)
        schema_read(&r, &operation_plan_schema, p);
    int rc = pack_close(&r, err);
    if (rc || plan_version_compare(p->at, own_version(n)) <= 0 || (from && !may_provide(n, from, p))) {
        free(p);
        return rc;
    }
    if (o->plan && node_operation_idle_ms(n, n->now_ms) > operation_idle_limit_ms(o->plan))
        o->expired = o->plan->id;
    free(o->plan);
    n->latest_plan = o->plan = p;
    o->term = 0;
    keep_bytes(n, node_copy(n, bytes, size), size);
    return 0;
}

int operation_load(struct node *n, const struct stored *s, struct err *err)
{
    int rc = s->bytes ? adopt_plan(n, NULL, s->bytes, s->n, err) : 0;
    if (rc)
        err_wrap(err, "the stored operation");
    const struct operation_plan *p = n->operation->plan;
    if (p && p->kind == OPERATION_LEAVE && p->state != OPERATION_ENDED &&
        peer_id_equal(&p->origin, &n->me->id))
        n->operation->leaves_after = p->id;
    return rc;
}

/* ---- the exchange ---- */

static void send_plan(struct node *n, const struct member *to, bool wants_reply)
{
    struct plan_version at = own_version(n);
    bool lacks = plan_version_compare(to->plan->at, at) < 0;
    net_send(n, to, MSG_PLAN, SEND_UINT(at.term), SEND_UINT(at.revision), SEND_BOOL(wants_reply),
             SEND_BIN(n->operation->bytes, lacks ? n->operation->bytes_n : 0));
}

static bool takes_part(const struct node *n, const struct member *m)
{
    return net_reachable(m) && member_has_announced(m) && !m->is_too_old && node_in_cluster(n, m);
}

void operation_on_plan(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    (void)type;
    struct plan_copy copy = {.at.term = pack_uint(r, UINT64_MAX), .instance = m->instance};
    copy.at.revision = pack_uint(r, UINT64_MAX);
    bool wants_reply = pack_bool(r);
    size_t size = 0;
    const uint8_t *bytes = pack_bin(r, 0, OPERATION_PLAN_MAX, &size);
    if (pack_bad(r) || !node_in_cluster(n, m))
        return;
    *m->plan = copy;
    if (size && plan_version_compare(copy.at, own_version(n)) > 0 && adopt_plan(n, m, bytes, size, NULL))
        n->dropped[DROP_MALFORMED]++;
    if (wants_reply)
        send_plan(n, m, false);
}

static void sync_tick(struct node *n)
{
    struct operation *o = n->operation;
    if ((!o->plan && !o->wanted) || (!o->behind && n->now_ms < o->sync_ms))
        return;
    const struct member *driver = operation_driver(n);
    bool due = n->now_ms >= o->sync_ms;
    o->behind = false;
    for (size_t i = 0; driver && i < n->member_count; i++) {
        const struct member *m = n->member[i];
        if ((!driver->self && m != driver) || !takes_part(n, m) || operation_is_synced(n, m))
            continue;
        o->behind = true;
        if (due)
            send_plan(n, m, true);
    }
    if (due)
        o->sync_ms = n->now_ms + SYNC_MS;
}

static uint64_t sync_wake(struct node *n)
{
    return n->operation->behind ? n->operation->sync_ms : UINT64_MAX;
}

static void sync_free(struct node *n)
{
    free(n->operation->plan);
    free(n->operation->bytes);
}

const struct part part_operation_sync = {.tick = sync_tick, .wake = sync_wake, .free = sync_free};

/* ---- what users see ---- */

/* Scripts know these events under the step "upgrade", whatever the operation. */
static void show_progress(struct node *n, const struct peer_id *host, const char *line)
{
    const struct operation_plan *plan = n->operation->plan;
    struct action *event = out_progress(n, "upgrade", line);

    event->peer = *host;
    event->operation = plan ? operation_name(plan->kind) : "operation";
}

void operation_say(struct node *n, const struct operation_host *host, const char *text)
{
    char line[OPERATION_TEXT_BYTES];
    (void)snprintf(line, sizeof line, "%s%s", host->name, host->name[0] ? ": " : "");
    mem_clip_text(line + strlen(line), sizeof line - strlen(line), text);
    show_progress(n, &host->id, line);
    for (EACH_MEMBER(m, n))
        if (takes_part(n, m))
            net_send(n, m, MSG_PLAN_PROGRESS, SEND_BIN(host->id.b, sizeof host->id.b), SEND_TEXT(line));
}

void operation_on_progress(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    (void)type;
    struct peer_id host;
    char line[OPERATION_TEXT_BYTES];
    pack_bin_copy(r, host.b, sizeof host.b);
    pack_str(r, line, sizeof line);
    if (!pack_bad(r) && m == operation_driver(n))
        show_progress(n, &host, line);
}

struct rpc_reply operation_refusal(const struct operation_plan *p)
{
    struct rpc_reply reply =
        rpc_done(KPEER_ESTATE, "",
                 p->stuck ? "fix that, or skip the cleanup: `sudo kpeer cancel --force`"
                          : "wait for it to finish (`sudo kpeer status`), or stop it: `sudo kpeer cancel`");
    text_format(reply.text, sizeof reply.text, "kpeer %s %s", operation_name(p->kind),
                p->stuck ? "has not finished its cleanup: " : "is in progress");
    size_t used = strlen(reply.text);
    mem_clip_words(reply.text + used, sizeof reply.text - used, p->stuck ? p->cleanup_error : "");
    return reply;
}

bool operation_refuses(struct node *n, uint64_t request)
{
    const struct operation_plan *p = operation_active(n);
    if (!p || p->id == n->operation->dismissed)
        return false;
    struct rpc_reply refusal = operation_refusal(p);
    out_reply(n, request, refusal.code, refusal.text, refusal.hint);
    return true;
}

void operation_show_errors(const struct node *n, struct node_status *out)
{
    status_own_error(n, &n->operation->stopped_upgrade, out);
}
