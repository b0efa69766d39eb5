/* Why there are fewer masters than are wanted: the one that acts knows it, and the others ask it. */
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "protocol/node/acting/acting_state.h"

#define NEWCOMER_MS 30000
#define ASK_MS      15000

static bool is_asking(const struct node *n)
{
    return n->committed && !n->stopped && !n->cfg.dry_run && work_has_joined(n) && !node_is_acting(n) &&
           n->masters.list.count < n->masters.list.wanted;
}

static void ask_why(struct node *n)
{
    struct masters_word *w = n->masters_word;
    struct member *acting = node_member(n, &n->acting.id);
    w->again_ms = n->now_ms + ASK_MS;
    if (!acting || !acting->further)
        return;
    w->number = node_random(n) | 1;
    rpc_send(n, acting, &(struct rpc){.number = w->number, .kind = RPC_MASTERS_MISSING});
}

void masters_word_serve(struct node *n, struct member *m, const struct rpc *rpc)
{
    struct rpc_reply reply;
    if (!work_has_joined(n) || !node_is_acting(n))
        return;
    masters_plan_word(n, &reply);
    rpc_answer(n, m, rpc->kind, rpc->number, &reply);
}

void masters_word_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply)
{
    if (number && number == n->masters_word->number && peer_id_equal(&m->id, &n->acting.id))
        n->masters_word->news = rpc_done(reply->code, reply->text, reply->hint);
}

static void masters_word_tick(struct node *n)
{
    struct masters_word *w = n->masters_word;
    if (is_asking(n) && n->now_ms >= w->again_ms)
        ask_why(n);
}

static uint64_t masters_word_wake(struct node *n)
{
    return is_asking(n) ? n->masters_word->again_ms : UINT64_MAX;
}

static void masters_word_show(const struct node *n, struct node_status *out)
{
    struct rpc_reply own, *news = &own;
    masters_plan_word(n, &own);
    if (!node_is_acting(n))
        own = n->masters_word->news;
    if (n->masters.list.count >= n->masters.list.wanted)
        return;
    mem_clip_words(out->masters_missing, sizeof out->masters_missing, news->text);
    mem_copy_text(out->masters_hint, sizeof out->masters_hint, news->code ? news->hint : "");
}

void masters_show(const struct node *n, struct node_status *out)
{
    const struct master_list *l = &n->masters.list;
    size_t here = masters_alive(n);
    if (!n->committed)
        return;
    out->masters = l->count;
    out->masters_wanted = l->wanted;
    out->masters_alive = (uint8_t)here;
    masters_word_show(n, out);
    if (!masters_live(n))
        sides_advise(n, &out->restore);
    if (l->number > 0 && l->count == 1 && !here)
        mem_copy_text(out->masters_missing, sizeof out->masters_missing, "the only one is unreachable");
    else if (l->number > 0 && here < masters_majority(l))
        text_format(out->masters_missing, sizeof out->masters_missing,
                    "%zu of %u masters are reachable, which is not a majority: start the others again", here,
                    l->count);
}

/* Such a host may be about to become a master. */
static bool has_newcomer(const struct node *n)
{
    for (const EACH_MEMBER(m, n)) {
        bool is_settled = m->profile.phase == PHASE_FAILED ||
                          (m->profile.phase == PHASE_READY && n->now_ms >= m->phase_since_ms + NEWCOMER_MS);
        if ((m->self || node_lives(m)) && !is_settled)
            return true;
    }
    return false;
}

/* Without a hint, more masters are on their way. */
static void list_conditions(const struct node *n, struct conditions *list)
{
    struct node_status s = {.masters = 0};
    masters_show(n, &s);
    struct condition_type type = probe_condition(PROBE_TOO_FEW_MASTERS);
    type.severity = s.masters_hint[0] && !has_newcomer(n) ? SEVERITY_WARNING : SEVERITY_INFO;
    if (s.masters < s.masters_wanted)
        conditions_add(list, type,
                       type.severity == SEVERITY_WARNING ? s.masters_hint : "`sudo kpeer masters`",
                       "the cluster has %u of %u masters%s%s", s.masters, s.masters_wanted,
                       s.masters_missing[0] ? ": " : "", s.masters_missing);
}

const struct part part_masters_word = {
    .conditions = list_conditions, .tick = masters_word_tick, .wake = masters_word_wake};
