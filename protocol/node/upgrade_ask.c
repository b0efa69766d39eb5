/* `kpeer upgrade`, typed on this host: the master does it, and tells how it goes. With --kpeer, a host does.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/state.h"

#define AGAIN_MS  2000
#define OLD_MS    20000  /* whoever says nothing so long, and is alive, does not know what is asked */
#define SILENT_MS 900000 /* a master that restarts takes its time */
#define TAKES_MS  480000 /* a host that tries another kpeer has the old one again by then */

static void answer_user(struct node *n, const struct upgrade_news *news)
{
    struct upgrade_ask *a = &n->upgrade_ask;
    uint64_t request = a->ask.request;
    struct nodes *nodes = NULL;
    a->ask.request = a->order.number = 0;
    if (news->code == 0 && news->nodes) {
        nodes = out_alloc(n, sizeof *nodes);
        if (nodes && nodes_decode(news->nodes, news->nodes_bytes, nodes, NULL) != 0)
            nodes = NULL;
    }
    out_reply(n, request, news->code, news->text, news->hint)->nodes = nodes;
}

static void give_up(struct node *n, int code, const char *text, const char *hint)
{
    struct upgrade_news news = upgrade_news_end(code, text, hint);
    answer_user(n, &news);
}

/* False: this host cannot ask for anything. */
static bool begin_request(struct node *n, uint64_t request, enum upgrade_kind kind)
{
    struct upgrade_ask *a = &n->upgrade_ask;
    if (!n->committed || !n->work.joined[0] || n->work.leaving || n->cfg.dry_run) {
        out_reply(n, request, KPEER_ESTATE, "this host is not part of a cluster",
                  "to see what it is waiting for: `kpeer status`");
        return false;
    }
    if (a->ask.request)
        give_up(n, KPEER_ESTATE, "another user on this host has since requested an upgrade",
                "it continues anyway");
    free(a->program);
    *a = (struct upgrade_ask){.ask = {request, n->now_ms, UINT64_MAX}, .begun_ms = n->now_ms};
    a->order.number = node_random(n) | 1;
    a->order.kind = kind;
    return true;
}

void upgrade_request(struct node *n, uint64_t request, const char *wanted, bool rehearse)
{
    struct upgrade_order *order = &n->upgrade_ask.order;
    if (begin_request(n, request, rehearse ? UPGRADE_PLAN : UPGRADE_CLUSTER))
        mem_clip_text(order->version, sizeof order->version, wanted);
}

static void address_host(struct node *n, const char *who)
{
    if (peer_id_parse(who, &n->upgrade_ask.host) || !node_member(n, &n->upgrade_ask.host))
        give_up(n, KPEER_ENOTFOUND, "there is no such member", "to see who is there: `kpeer members`");
}

static bool asks_host(const struct upgrade_ask *a)
{
    return a->order.program || a->order.kind == UPGRADE_CONFIGURE;
}

void upgrade_program_request(struct node *n, const struct node_event *ev)
{
    struct upgrade_ask *a = &n->upgrade_ask;
    if (!begin_request(n, ev->request, ev->check ? UPGRADE_PROGRAM_LOOK : UPGRADE_PROGRAM_TAKE))
        return;
    a->program = node_copy(n, ev->bytes, ev->n);
    if (!a->program)
        return;
    a->order.program = a->program;
    a->order.program_bytes = ev->n;
    address_host(n, ev->who);
}

void upgrade_configure_request(struct node *n, const struct node_event *ev)
{
    struct upgrade_order *order = &n->upgrade_ask.order;
    if (!begin_request(n, ev->request, UPGRADE_CONFIGURE))
        return;
    snprintf(order->version, sizeof order->version, "%.*s", (int)ev->n, (const char *)ev->bytes);
    address_host(n, ev->who);
}

struct member *upgrade_ask_whom(const struct node *n)
{
    const struct upgrade_ask *a = &n->upgrade_ask;
    return n->committed ? node_member(n, asks_host(a) ? &a->host : &n->acting.id) : NULL;
}

void upgrade_ask_news(struct node *n, const struct upgrade_news *news)
{
    struct upgrade_ask *a = &n->upgrade_ask;
    a->heard_ms = n->now_ms;
    if (news->done) {
        answer_user(n, news);
        return;
    }
    if (strcmp(a->line, news->text) == 0)
        return;
    mem_clip_text(a->line, sizeof a->line, news->text);
    out_progress(n, "upgrade", news->text);
}

/* Whoever waits has gone; the master goes on. A host that takes another kpeer is asked until it has it, or it
 * would take the old one back. */
void upgrade_gone(struct node *n, uint64_t request)
{
    if (n->upgrade_ask.order.kind == UPGRADE_PROGRAM_TAKE)
        return;
    if (request && n->upgrade_ask.ask.request == request)
        n->upgrade_ask.ask.request = n->upgrade_ask.order.number = 0;
}

/* As below, of a host that is to take another kpeer. */
static void check_host(struct node *n, const struct member *host)
{
    const struct upgrade_ask *a = &n->upgrade_ask;
    if (!a->heard_ms && host && net_reachable(host) && n->now_ms > a->begun_ms + OLD_MS)
        give_up(n, KPEER_EVERSION, "its kpeer is too old to be upgraded from here",
                "install the new one there: `sudo apt install ./kpeer_VERSION.deb`, or copy the program of "
                "this host and restart the agent; until then old and new work together");
    else if (n->now_ms > (a->heard_ms ? a->heard_ms : a->begun_ms) + TAKES_MS)
        give_up(n, KPEER_ETIMEOUT, "it does not answer any more",
                "see there: `sudo kpeer status`; then repeat this command: it resumes where it stopped");
}

static void check_silence(struct node *n, const struct member *master)
{
    const struct upgrade_ask *a = &n->upgrade_ask;
    char text[200];
    if (!a->heard_ms && master && net_reachable(master) && n->now_ms > a->begun_ms + OLD_MS) {
        snprintf(text, sizeof text, "the master %s has an older kpeer, which cannot upgrade", master->name);
        give_up(n, KPEER_EVERSION, text, "install this kpeer there too, then repeat this command");
    } else if (n->now_ms > (a->heard_ms ? a->heard_ms : a->begun_ms) + SILENT_MS) {
        snprintf(text, sizeof text, "the master %s does not answer any more", n->acting.name);
        give_up(n, KPEER_ETIMEOUT, text, "check that the master is alive: `kpeer members`; " GO_ON);
    }
}

static void upgrade_ask_tick(struct node *n)
{
    struct upgrade_ask *a = &n->upgrade_ask;
    struct member *whom = upgrade_ask_whom(n);
    if (question_next(&a->ask, n->now_ms, AGAIN_MS) != QUESTION_ASK)
        return;
    if (n->work.leaving)
        give_up(n, KPEER_ESTATE, "this host is leaving the group", "");
    else if (whom && whom->self)
        upgrade_ordered(n, whom, &a->order);
    else if (whom)
        upgrade_post_order(n, whom, &a->order);
    if (a->ask.request && asks_host(a))
        check_host(n, whom);
    else if (a->ask.request)
        check_silence(n, whom);
}

static uint64_t upgrade_ask_wake(struct node *n)
{
    return question_wake(&n->upgrade_ask.ask);
}

static void upgrade_ask_free(struct node *n)
{
    free(n->upgrade_ask.program);
}

const struct part part_upgrade_ask = {
    .tick = upgrade_ask_tick, .wake = upgrade_ask_wake, .evicted = true, .free = upgrade_ask_free};
