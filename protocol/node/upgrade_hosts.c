/* What the master has all hosts do for an upgrade, or one: asked for until each has done it. */
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/state.h"

#define AGAIN_MS  2000
#define OLD_MS    20000  /* whoever is alive and says nothing so long does not know what is asked */
#define SILENT_MS 600000 /* a host that went down may come back */
#define LATE_MS   10000  /* … and is told to be missed */

void upgrade_order_all(struct node *n, enum upgrade_kind kind, const char *version, const char *name)
{
    struct upgrade_run *r = &n->upgrade_run;
    r->task = (struct upgrade_order){.number = node_random(n) | 1, .kind = kind};
    mem_copy_text(r->task.version, sizeof r->task.version, version);
    r->again_ms = n->now_ms;
    for (size_t i = 0; i < n->member_count; i++) {
        struct member *m = n->member[i];
        bool asked = node_in_cluster(n, m) && (!name || strcmp(m->profile.name, name) == 0);
        if (asked && kind == UPGRADE_FETCH)
            asked = upgrade_lacks(r->nodes, m->profile.name, version);
        bool can_align = kind != UPGRADE_GREET && m->upgrade.can_align;
        m->upgrade = (struct upgrade_part){.asked = asked && (kind != UPGRADE_ALIGN || can_align),
                                           .can_align = can_align,
                                           .heard_ms = n->now_ms};
    }
}

static void show_progress(struct node *n, struct member *m, const char *text)
{
    uint32_t hash = 2166136261u; /* FNV-1a */
    for (const char *at = text; *at; at++)
        hash = (hash ^ (uint8_t)*at) * 16777619u;
    if (*text && hash != m->upgrade.line)
        upgrade_say_of(n, m->profile.name, text);
    m->upgrade.line = hash;
}

void upgrade_run_news(struct node *n, struct member *m, const struct upgrade_news *news)
{
    struct upgrade_run *r = &n->upgrade_run;
    struct upgrade_news why = *news;
    m->upgrade.begun = true;
    m->upgrade.heard_ms = n->now_ms;
    if (!news->done) {
        show_progress(n, m, news->text);
        return;
    }
    m->upgrade.done = true;
    if (news->code && r->task.kind == UPGRADE_GREET)
        mem_clip_text(m->upgrade.unfit, sizeof m->upgrade.unfit, news->text);
    else if (r->task.kind == UPGRADE_GREET)
        m->upgrade.can_align = strcmp(news->text, UPGRADE_CAN_ALIGN) == 0;
    if (news->code == 0 || r->task.kind == UPGRADE_GREET)
        return; /* the tick sees whether all are done */
    upgrade_blame(&why, m->profile.name, news->text);
    if (r->task.kind == UPGRADE_HOST)
        upgrade_host_failed(n, &why);
    else
        upgrade_finish(n, why.code, why.text, why.hint);
}

/* Those who are here and say nothing do not know what they are asked. */
static bool are_old(struct node *n)
{
    char names[160] = "";
    size_t used = 0;
    for (size_t i = 0; i < n->member_count; i++) {
        const struct member *m = n->member[i];
        if (m->upgrade.asked && !m->upgrade.begun && !m->self && net_reachable(m) &&
            n->now_ms > m->upgrade.heard_ms + OLD_MS && used < sizeof names)
            used += (size_t)snprintf(names + used, sizeof names - used, "%s%s", used ? ", " : "",
                                     m->profile.name);
    }
    if (names[0])
        upgrade_fail(n, KPEER_EVERSION, "install this kpeer there too, restart it (`sudo kpeer up`), " GO_ON,
                     "an older kpeer, which cannot upgrade, runs on %s", names);
    return names[0];
}

/* False: the upgrade ended over it. */
static bool ask_host(struct node *n, struct member *m)
{
    struct upgrade_run *r = &n->upgrade_run;
    uint64_t silent_ms = n->now_ms - m->upgrade.heard_ms;
    bool gone = !m->self && !node_lives(m);
    if ((gone && r->task.kind == UPGRADE_GREET) || silent_ms > SILENT_MS) {
        upgrade_fail(n, KPEER_ETIMEOUT, "switch it on, or remove it: `sudo kpeer evict HOST`; " GO_ON,
                     "%s does not answer", m->profile.name);
        return false;
    }
    if (gone && silent_ms > LATE_MS)
        upgrade_say(n, "waiting for %s, which does not answer", m->profile.name);
    if (m->self)
        upgrade_ordered(n, m, &r->task);
    else
        upgrade_post_order(n, m, &r->task);
    return r->task.number != 0;
}

void upgrade_hosts_tick(struct node *n)
{
    struct upgrade_run *r = &n->upgrade_run;
    uint64_t number = r->task.number;
    size_t open = 0;
    if (n->now_ms >= r->again_ms) {
        r->again_ms = n->now_ms + AGAIN_MS;
        for (size_t i = 0; i < n->member_count && r->task.number == number; i++)
            if (n->member[i]->upgrade.asked && !n->member[i]->upgrade.done && !ask_host(n, n->member[i]))
                return;
        if (r->task.number == number && are_old(n))
            return;
    }
    for (size_t i = 0; i < n->member_count; i++)
        open += n->member[i]->upgrade.asked && !n->member[i]->upgrade.done;
    if (r->task.number != number || open)
        return;
    r->task.number = 0;
    upgrade_go_on(n);
}
