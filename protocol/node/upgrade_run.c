/*
 * An upgrade, led by the master: all hosts are asked whether they are fit, and fetch what they need; then one
 * after the other is drained, upgraded and proven. What is done is read from the cluster each time, so an
 * upgrade that broke off, for whatever reason, goes on when it is asked for again.
 */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"
#include "protocol/node/state.h"

#define AGAIN_MS 2000

/* ---- what is told ---- */

static void tell_asker(struct node *n)
{
    struct upgrade_run *r = &n->upgrade_run;
    struct member *asker = node_member(n, &r->asker);
    struct upgrade_news news = r->news;
    if (asker)
        upgrade_tell(n, asker, r->order.number, &news);
}

void upgrade_say(struct node *n, const char *fmt, ...)
{
    struct upgrade_run *r = &n->upgrade_run;
    char text[sizeof r->news.text];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    if (strcmp(r->news.text, text) == 0)
        return;
    memcpy(r->news.text, text, sizeof text);
    tell_asker(n);
}

void upgrade_say_of(struct node *n, const char *host, const char *line)
{
    static const char phase[] = "upgrade: "; /* which every line is about */
    upgrade_say(n, "%s: %s", host, line + (strncmp(line, phase, strlen(phase)) == 0 ? strlen(phase) : 0));
}

void upgrade_blame(struct upgrade_news *why, const char *host, const char *cause)
{
    snprintf(why->text, sizeof why->text, "%s: ", host);
    size_t used = strlen(why->text);
    mem_clip_text(why->text + used, sizeof why->text - used, cause);
}

/* The next step after a failure ends with the command that resumes the upgrade. It has the version that the
 * user asked for: without it the upgrade would continue to the newest. */
static void advise_resuming(struct upgrade_run *r, const char *hint)
{
    char command[sizeof GO_ON + STEP_VERSION_BYTES + sizeof " --dry-run"],
        first[ERR_HINT_BYTES - sizeof command - 2];
    const char *resume = strstr(hint, "; " GO_ON);
    if (!resume)
        resume = strstr(hint, "; then: sudo kpeer upgrade"); /* from an older member */
    if (!resume && strstr(hint, "kpeer upgrade"))
        return; /* it advises another upgrade */
    mem_clip_text(first, sizeof first, hint[0] ? hint : "fix the cause");
    if (resume && (size_t)(resume - hint) < sizeof first)
        first[resume - hint] = '\0';
    snprintf(command, sizeof command, "then: `sudo kpeer upgrade%s%s%s`", r->order.version[0] ? " " : "",
             r->order.version, r->order.kind == UPGRADE_PLAN ? " --dry-run" : "");
    snprintf(r->news.hint, sizeof r->news.hint, "%s; %s", first, command);
}

void upgrade_finish(struct node *n, int code, const char *text, const char *hint)
{
    struct upgrade_run *r = &n->upgrade_run;
    bool touched = r->stage >= UPGRADE_DRAINS && r->stage <= UPGRADE_RETURNS;
    free(r->nodes_blob);
    r->nodes_blob = NULL;
    r->news = upgrade_news_end(code, text, hint);
    if (code)
        advise_resuming(r, hint);
    if (code == 0 && r->nodes && nodes_encode(r->nodes, &r->nodes_blob, &r->news.nodes_bytes, NULL) == 0)
        r->news.nodes = r->nodes_blob;
    if (code && touched) { /* what did not change anything is told to whoever asked, and is over */
        memcpy(r->error, r->news.text, sizeof r->error);
        memcpy(r->hint, r->news.hint, sizeof r->hint);
    }
    free(r->nodes);
    r->nodes = NULL;
    r->stage = UPGRADE_IDLE;
    r->task.number = 0;
    tell_asker(n);
}

void upgrade_fail(struct node *n, int code, const char *hint, const char *fmt, ...)
{
    char text[256];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    upgrade_finish(n, code, text, hint);
}

static void upgrade_run_free(struct node *n)
{
    free(n->upgrade_run.nodes);
    free(n->upgrade_run.nodes_blob);
}

/* ---- what was found ---- */

static const struct member *member_named(const struct node *n, const char *name)
{
    for (size_t i = 0; i < n->member_count; i++)
        if (node_in_cluster(n, n->member[i]) && strcmp(n->member[i]->profile.name, name) == 0)
            return n->member[i];
    return NULL;
}

/* False: the upgrade ended over it. */
static bool check_nodes(struct node *n)
{
    const struct nodes *nodes = n->upgrade_run.nodes;
    const char *target = nodes->way_count ? nodes->way[nodes->way_count - 1] : nodes->version;
    for (size_t i = 0; i < nodes->count; i++) {
        const struct node_at *a = &nodes->node[i];
        const struct member *m = member_named(n, a->name);
        if (!m)
            upgrade_fail(n, KPEER_EREFUSED, "if that host is gone: `kubectl delete node NAME`; " GO_ON,
                         "the Node %s is not a member of this group", a->name);
        else if ((!a->ready || m->upgrade.unfit[0]) && !a->begun[0]) /* that is what the upgrade mends */
            upgrade_fail(n, KPEER_EREFUSED, "on that host: `sudo kpeer why`; " GO_ON,
                         "%s is not eligible: %s", a->name,
                         m->upgrade.unfit[0] ? m->upgrade.unfit : "its Node is not Ready");
        else if (!wanted_fits(m->profile.wanted_version, target))
            upgrade_fail(n, KPEER_EREFUSED,
                         "set kubernetes there to the new version, then: `sudo kpeer up`; " GO_ON,
                         "the configuration of %s asks for Kubernetes %s, not %s", a->name,
                         m->profile.wanted_version, target);
        else
            continue;
        return false;
    }
    return true;
}

/* Their pods run on that host alone. */
static void tell_claims(const struct node *n, char *out, size_t room)
{
    size_t used = 0;
    out[0] = '\0';
    for (size_t i = 0; i < n->member_count && used < room; i++)
        if (node_in_cluster(n, n->member[i]) && n->member[i]->apps.claims[0])
            used += (size_t)snprintf(out + used, room - used, "%s%s (%s)",
                                     used ? ", " : "unavailable while their host is upgraded: ",
                                     n->member[i]->apps.claims, n->member[i]->profile.name);
}

/* Every host has the version. An earlier kpeer upgraded kubeadm, the kubelet and kubectl only. */
static void align_hosts(struct node *n)
{
    n->upgrade_run.stage = UPGRADE_ALIGNS;
    upgrade_order_all(n, UPGRADE_ALIGN, n->upgrade_run.nodes->version, NULL);
}

static void end_look(struct node *n, const struct step_result *s)
{
    struct upgrade_run *r = &n->upgrade_run;
    struct upgrade_next next;
    struct err err = {0};
    char claims[sizeof r->news.text] = "";
    r->nodes = node_alloc(n, sizeof *r->nodes);
    if (!r->nodes)
        return;
    if (nodes_decode(s->blob, s->blob_bytes, r->nodes, &err) != 0) {
        upgrade_fail(n, err.code, "", "%s: %s", n->cfg.name, err.text);
        return;
    }
    if (!check_nodes(n))
        return;
    if (r->order.kind == UPGRADE_PLAN) {
        char warnings[sizeof r->news.text];
        mem_clip_text(warnings, sizeof warnings, s->text);
        if (r->nodes->way_count)
            tell_claims(n, claims, sizeof claims);
        mem_append_text(warnings, sizeof warnings, "; ", warnings[0] && claims[0] ? 2 : 0);
        mem_append_text(warnings, sizeof warnings, claims, strlen(claims));
        upgrade_finish(n, 0, warnings, "");
        return;
    }
    if (!upgrade_next(r->nodes, &next)) {
        align_hosts(n);
        return;
    }
    r->fetched = 0;
    r->stage = UPGRADE_FETCHES;
    upgrade_go_on(n);
}

/* ---- the stages ---- */

static void run_own(struct node *n, struct step *s)
{
    struct upgrade_run *r = &n->upgrade_run;
    r->step = out_run(n, &part_upgrade_run, s, &n->me->id, 0);
    if (!r->step)
        upgrade_fail(n, KPEER_ELIMIT, "wait a minute", "%s runs too many steps", n->cfg.name);
}

/* One of the master's own steps for the host at hand. */
static void run_for_host(struct node *n, enum step_kind kind)
{
    const struct upgrade_run *r = &n->upgrade_run;
    struct step s = {.kind = kind};
    memcpy(s.node_name, r->nodes->node[r->next.node].name, sizeof s.node_name);
    if (kind == STEP_UPGRADE_OPEN)
        memcpy(s.kubernetes_version, r->nodes->way[r->next.way], sizeof s.kubernetes_version);
    run_own(n, &s);
}

static void begin_look(struct node *n)
{
    struct step s = {.kind = STEP_UPGRADE_LOOK, .minor = version_newest(n)};
    memcpy(s.wanted, n->upgrade_run.order.version, sizeof s.wanted);
    upgrade_say(n, "checking which versions are available");
    run_own(n, &s);
}

static void next_host(struct node *n)
{
    struct upgrade_run *r = &n->upgrade_run;
    if (!upgrade_next(r->nodes, &r->next)) {
        align_hosts(n);
        return;
    }
    r->stage = UPGRADE_DRAINS;
    r->failed = (struct upgrade_news){.code = 0};
    const char *name = r->nodes->node[r->next.node].name;
    const struct member *m = member_named(n, name);
    bool holds = m && m->apps.claims[0];
    upgrade_say(n, "%s: draining for %s%s%s", name, r->nodes->way[r->next.way],
                holds ? "; unavailable until it is back: " : "", holds ? m->apps.claims : "");
    run_for_host(n, STEP_UPGRADE_OPEN);
}

/* Begins what the stage is for; each ends by setting the next one and coming back here. */
void upgrade_go_on(struct node *n)
{
    struct upgrade_run *r = &n->upgrade_run;
    switch (r->stage) {
    case UPGRADE_IDLE:
    case UPGRADE_LOOKS:
        break;
    case UPGRADE_GREETS:
        r->stage = UPGRADE_LOOKS;
        begin_look(n);
        break;
    case UPGRADE_FETCHES:
        if (r->fetched < r->nodes->way_count) {
            upgrade_order_all(n, UPGRADE_FETCH, r->nodes->way[r->fetched++], NULL);
            break;
        }
        r->stage = UPGRADE_BACKS_UP;
        upgrade_say(n, "taking a backup");
        break; /* by the tick, as soon as no other one is taken */
    case UPGRADE_BACKS_UP:
        next_host(n);
        break;
    case UPGRADE_DRAINS:
        r->stage = UPGRADE_CHANGES;
        upgrade_order_all(n, UPGRADE_HOST, r->nodes->way[r->next.way], r->nodes->node[r->next.node].name);
        break;
    case UPGRADE_CHANGES:
    case UPGRADE_RETURNS:
        r->stage = UPGRADE_RETURNS;
        run_for_host(n, STEP_UPGRADE_CLOSE);
        break;
    case UPGRADE_ALIGNS:
        upgrade_finish(n, 0, "", "");
        break;
    }
}

/* The host at hand broke off: pods come back to it all the same, unless it is not there. */
void upgrade_host_failed(struct node *n, const struct upgrade_news *why)
{
    struct upgrade_run *r = &n->upgrade_run;
    r->failed = *why;
    r->failed.nodes = NULL;
    r->task.number = 0;
    r->stage = UPGRADE_RETURNS;
    upgrade_go_on(n);
}

static void end_return(struct node *n)
{
    struct upgrade_run *r = &n->upgrade_run;
    if (r->failed.code) {
        upgrade_finish(n, r->failed.code, r->failed.text, r->failed.hint);
        return;
    }
    upgrade_done(r->nodes, &r->next);
    upgrade_say(n, "%s: upgraded to %s", r->nodes->node[r->next.node].name, r->nodes->way[r->next.way]);
    next_host(n);
}

/* The host that the master's own step is about. */
static const char *host_at_hand(const struct node *n)
{
    const struct upgrade_run *r = &n->upgrade_run;
    bool of_node = r->stage == UPGRADE_DRAINS || r->stage == UPGRADE_RETURNS;
    return of_node ? r->nodes->node[r->next.node].name : n->cfg.name;
}

static void upgrade_run_result(struct node *n, const struct running *run, const struct step_result *s)
{
    struct upgrade_run *r = &n->upgrade_run;
    struct upgrade_news why = {.code = s->code};
    if (run->id != r->step)
        return;
    r->step = 0;
    upgrade_blame(&why, host_at_hand(n), s->text);
    mem_clip_text(why.hint, sizeof why.hint, s->hint);
    if (s->code && r->stage == UPGRADE_DRAINS)
        upgrade_host_failed(n, &why);
    else if (s->code && !r->failed.code) /* else the first failure is reported */
        upgrade_finish(n, why.code, why.text, why.hint);
    else if (r->stage == UPGRADE_LOOKS)
        end_look(n, s);
    else if (r->stage == UPGRADE_RETURNS)
        end_return(n);
    else
        upgrade_go_on(n);
}

static void upgrade_run_progress(struct node *n, uint32_t step, const char *text)
{
    if (n->upgrade_run.step && n->upgrade_run.step == step)
        upgrade_say_of(n, host_at_hand(n), text);
}

void upgrade_backed_up(struct node *n, int code, const char *text, const char *hint)
{
    struct upgrade_run *r = &n->upgrade_run;
    if (r->stage != UPGRADE_BACKS_UP)
        return;
    r->backup = false;
    if (code)
        upgrade_fail(n, code, hint, "%s: the backup failed: %s", n->cfg.name, text);
    else
        upgrade_go_on(n);
}

/* ---- begin ---- */

static void begin_upgrade(struct node *n, const struct member *asker, const struct upgrade_order *order)
{
    struct upgrade_run *r = &n->upgrade_run, before = *r;
    free(r->nodes_blob);
    *r = (struct upgrade_run){.stage = UPGRADE_GREETS, .asker = asker->id, .order = *order};
    if (order->kind == UPGRADE_PLAN) { /* which mends nothing */
        memcpy(r->error, before.error, sizeof r->error);
        memcpy(r->hint, before.hint, sizeof r->hint);
    }
    upgrade_say(n, "checking that all hosts are ready");
    upgrade_order_all(n, UPGRADE_GREET, "", NULL);
}

void upgrade_run_ordered(struct node *n, struct member *asker, const struct upgrade_order *order)
{
    struct upgrade_run *r = &n->upgrade_run;
    char form[STEP_VERSION_BYTES];
    struct upgrade_news refusal =
        upgrade_news_end(KPEER_ESTATE, "", "wait for it to finish, then repeat this command");
    bool same = order->number == r->order.number && peer_id_equal(&r->asker, &asker->id);
    if (same) {
        tell_asker(n);
    } else if (order->version[0] && !wanted_normalise(order->version, form, sizeof form)) {
        n->dropped[DROP_MALFORMED]++;
    } else if (n->plan.order.number && order->kind == UPGRADE_CLUSTER) {
        snprintf(refusal.text, sizeof refusal.text, "%s is being made a master",
                 node_name_of(n, &n->plan.who));
        upgrade_tell(n, asker, order->number, &refusal);
    } else if (r->stage == UPGRADE_IDLE) {
        begin_upgrade(n, asker, order);
    } else if (strcmp(order->version, r->order.version) == 0 && order->kind == r->order.kind) {
        /* Typed again, perhaps elsewhere: from now on it is told there. */
        struct upgrade_news shown = r->news;
        r->news = upgrade_news_end(KPEER_ESTATE, "this upgrade is now shown on another terminal", "");
        tell_asker(n);
        r->news = shown;
        r->asker = asker->id;
        r->order.number = order->number;
        tell_asker(n);
    } else {
        snprintf(refusal.text, sizeof refusal.text, "another upgrade is in progress: %.200s", r->news.text);
        upgrade_tell(n, asker, order->number, &refusal);
    }
}

/* ---- the tick ---- */

/* Another master acts by now. Whoever asked for the upgrade asks that one, which reads from the cluster how
 * far it came. */
static void hand_over(struct node *n)
{
    if (n->upgrade_run.step) /* what this host does just now ends first */
        return;
    upgrade_run_free(n);
    n->upgrade_run = (struct upgrade_run){.stage = UPGRADE_IDLE};
}

static void upgrade_run_tick(struct node *n)
{
    struct upgrade_run *r = &n->upgrade_run;
    if (r->stage == UPGRADE_IDLE || n->stopped)
        return;
    if (!peer_id_equal(&n->acting.id, &n->me->id)) {
        hand_over(n);
        return;
    }
    if (r->task.number)
        upgrade_hosts_tick(n);
    if (r->stage == UPGRADE_BACKS_UP && !r->backup)
        r->backup = backup_for_upgrade(n);
}

static uint64_t upgrade_run_wake(struct node *n)
{
    const struct upgrade_run *r = &n->upgrade_run;
    if (r->task.number)
        return r->again_ms;
    return r->stage == UPGRADE_BACKS_UP && !r->backup ? n->now_ms + AGAIN_MS : UINT64_MAX;
}

const struct part part_upgrade_run = {.tick = upgrade_run_tick,
                                      .wake = upgrade_run_wake,
                                      .evicted = true,
                                      .free = upgrade_run_free,
                                      .progress = upgrade_run_progress,
                                      .result = upgrade_run_result};
