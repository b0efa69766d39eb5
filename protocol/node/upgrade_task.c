/* What this host does for an upgrade that the master leads, or to take another kpeer; and the messages. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/state.h"
#include "protocol/wire/config_task.h"
#include "protocol/wire/field.h"
#include "protocol/wire/power_task.h"
#include "protocol/wire/program_order.h"

#define READY_MS      360000 /* after its start a host may take so long until it is ready again */
#define READY_LOOK_MS 60000  /* … and where it is only asked whether it can take another kpeer, so long */

static bool is_of_program(enum upgrade_kind kind)
{
    return kind == UPGRADE_PROGRAM_LOOK || kind == UPGRADE_PROGRAM_TAKE;
}

/* ---- messages ---- */

void upgrade_post_order(struct node *n, const struct member *to, const struct upgrade_order *order)
{
    if (net_reachable(to))
        net_send(n, to, MSG_UPGRADE_ORDER, SEND_UINT(order->number), SEND_UINT(order->kind),
                 SEND_TEXT(order->version),
                 order->program ? SEND_BIN(order->program, order->program_bytes) : SEND_NOTHING);
}

void upgrade_tell(struct node *n, struct member *to, uint64_t number, const struct upgrade_news *news)
{
    if (to->self)
        upgrade_told(n, to, number, news);
    else
        net_send(n, to, MSG_UPGRADE_NEWS, SEND_UINT(number), SEND_BOOL(news->done), SEND_INT(news->code),
                 SEND_TEXT(news->text), SEND_TEXT(news->hint), SEND_BIN(news->nodes, news->nodes_bytes));
}

void upgrade_told(struct node *n, struct member *m, uint64_t number, const struct upgrade_news *news)
{
    if (number && number == n->upgrade_ask.order.number && m == upgrade_ask_whom(n))
        upgrade_ask_news(n, news);
    else if (number && number == n->upgrade_run.task.number && m->upgrade.asked && !m->upgrade.done)
        upgrade_run_news(n, m, news);
}

void upgrade_on_order(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    (void)type;
    struct upgrade_order order = {.number = pack_uint(r, UINT64_MAX)};
    order.kind = (enum upgrade_kind)pack_uint(r, 255);
    pack_str(r, order.version, sizeof order.version);
    if (is_of_program(order.kind))
        order.program = pack_bin(r, 1, PROGRAM_ORDER_MAX, &order.program_bytes);
    if (!pack_bad(r) && order.number && node_has_joined(n, m) && !m->evicted)
        upgrade_ordered(n, m, &order);
}

void upgrade_on_news(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    (void)type;
    struct upgrade_news news = {.done = false};
    uint64_t number = pack_uint(r, UINT64_MAX);
    news.done = pack_bool(r);
    news.code = (int)pack_int(r, -64, 0);
    pack_str(r, news.text, sizeof news.text);
    pack_str(r, news.hint, sizeof news.hint);
    news.nodes = pack_bin(r, 0, STEP_BLOB_MAX, &news.nodes_bytes);
    if (!news.nodes_bytes)
        news.nodes = NULL;
    if (!pack_bad(r))
        upgrade_told(n, m, number, &news);
}

/* ---- tasks ---- */

struct upgrade_news upgrade_news_end(int code, const char *text, const char *hint)
{
    struct upgrade_news news = {.done = true, .code = code};
    mem_clip_text(news.text, sizeof news.text, text);
    mem_clip_text(news.hint, sizeof news.hint, hint);
    return news;
}

static void check_fitness(struct node *n, struct upgrade_news *news)
{
    struct node_status now = {.error = ""};
    status_own_error(n, &now);
    bool of_apps = now.wrong == MATTER_HEALTH && health_spares_node(&n->health); /* an upgrade may fix it */
    if (now.error[0] && now.wrong != MATTER_UPGRADE && !of_apps)
        *news = upgrade_news_end(KPEER_EPREFLIGHT, now.error, now.hint);
    else if (!n->work.ready_told || n->work.leaving)
        *news = upgrade_news_end(KPEER_ESTATE, "it is not ready",
                                 "to see what it is waiting for, there: `kpeer status`");
    else
        *news = upgrade_news_end(0, "", "");
}

/* The new agent is asked as the old one was. When it gets as far as the step, this host is heard and ready.
 */
static void begin_program(struct node *n, struct upgrade_task *t)
{
    struct step s = {.kind = t->order.kind == UPGRADE_PROGRAM_LOOK ? STEP_PROGRAM_LOOK : STEP_PROGRAM_TAKE,
                     .blob = t->order.program,
                     .blob_bytes = t->order.program_bytes};
    uint64_t most = t->order.kind == UPGRADE_PROGRAM_TAKE ? READY_MS : READY_LOOK_MS;
    t->order.program = NULL; /* it lies in the message, which is gone after this */
    check_fitness(n, &t->news);
    if (t->news.code == 0 && n->upgrade_run.stage != UPGRADE_IDLE)
        t->news = upgrade_news_end(KPEER_ESTATE, "Kubernetes is being upgraded",
                                   "wait for it to finish, then repeat this command");
    if (t->news.code && n->now_ms >= n->start_ms + most)
        return;
    t->step = t->news.code ? 0 : out_run(n, &part_upgrade_task, &s, &n->me->id, 0);
    t->news = (struct upgrade_news){.done = false};
    mem_copy_text(t->news.text, sizeof t->news.text, t->step ? "begins" : "waiting until it is ready");
    if (!t->step)
        t->order.number = 0; /* asked again, it is tried again */
}

/* False: the task names a member that is not known here. */
static bool name_power_target(struct node *n, const char *task, struct step *s)
{
    const char *id = strchr(task, '@');
    size_t found = 1;
    const struct member *m = id ? node_member_named(n, id + 1, false, &found) : n->self;
    if (!m || found != 1)
        return false;
    memcpy(s->node_name, m->self ? n->cfg.name : m->profile.name, sizeof s->node_name);
    return true;
}

/* A host with a fault takes part too: the new configuration may be the fix. */
static void begin_configure(struct node *n, struct upgrade_task *t)
{
    bool of_power = strncmp(t->order.version, POWER_TASK, strlen(POWER_TASK)) == 0;
    struct step s = work_step(n, of_power ? STEP_POWER : STEP_CONFIGURE);
    s.blob = (const uint8_t *)t->order.version;
    s.blob_bytes = strlen(t->order.version);
    if (n->upgrade_run.stage != UPGRADE_IDLE || n->plan.order.number) {
        t->news = upgrade_news_end(KPEER_ESTATE, "an upgrade or a change of masters is in progress",
                                   "wait for it to finish, then repeat this command");
        return;
    }
    if (strncmp(t->order.version, CONFIG_TASK_AVOID, strlen(CONFIG_TASK_AVOID)) == 0) {
        if (strcmp(t->order.version + strlen(CONFIG_TASK_AVOID), n->way.led) == 0)
            masters_way_avoid(n);
        t->news = upgrade_news_end(0, "", "");
        return;
    }
    if (of_power && !name_power_target(n, t->order.version, &s)) {
        t->news = upgrade_news_end(KPEER_ENOTFOUND, "there is no such member", "`kpeer members`");
        return;
    }
    if (n->address[0] && n->work.joined[0] && !n->work.leaving)
        t->step = out_run(n, &part_upgrade_task, &s, &n->me->id, 0);
    if (!t->step)
        t->news = upgrade_news_end(KPEER_ESTATE, "it is not ready", "on that host: `sudo kpeer why`");
}

static void begin_task(struct node *n, struct upgrade_task *t)
{
    struct step s = work_step(n, t->order.kind == UPGRADE_FETCH   ? STEP_UPGRADE_FETCH
                                 : t->order.kind == UPGRADE_ALIGN ? STEP_UPGRADE_ALIGN
                                                                  : STEP_UPGRADE_HOST);
    if (is_of_program(t->order.kind)) {
        begin_program(n, t);
        return;
    }
    if (t->order.kind == UPGRADE_CONFIGURE) {
        begin_configure(n, t);
        return;
    }
    if (t->order.kind == UPGRADE_GREET) {
        check_fitness(n, &t->news);
        if (t->news.code == 0)
            mem_copy_text(t->news.text, sizeof t->news.text, UPGRADE_CAN_ALIGN);
        return;
    }
    if (t->order.kind == UPGRADE_FETCH) {
        s.role = node_is_master(n) ? STEP_ROLE_MASTER : STEP_ROLE_WORKER;
        snprintf(t->news.text, sizeof t->news.text, "downloading Kubernetes %s", t->order.version);
    } else if (s.kind == STEP_UPGRADE_HOST) {
        snprintf(t->news.text, sizeof t->news.text, "upgrading to %s", t->order.version);
    }
    memcpy(s.kubernetes_version, t->order.version, sizeof s.kubernetes_version);
    t->step = n->address[0] ? out_run(n, &part_upgrade_task, &s, &n->me->id, 0) : 0;
    if (t->step)
        return;
    mem_copy_text(t->news.text, sizeof t->news.text, "waiting for an address");
    t->order.number = 0; /* asked again, it is tried again */
}

static void take_task(struct node *n, struct member *master, const struct upgrade_order *order)
{
    struct upgrade_task *t = &n->upgrade_task;
    uint64_t number = order->number;
    bool known = t->order.number == number && peer_id_equal(&t->master, &master->id);
    if (!known && t->step) {
        static const struct upgrade_news busy = {.text = "finishing the previous operation"};
        upgrade_tell(n, master, number, &busy);
        return;
    }
    if (!known) {
        *t = (struct upgrade_task){.master = master->id, .order = *order};
        begin_task(n, t);
    }
    struct upgrade_news news = t->news;
    upgrade_tell(n, master, number, &news);
}

/* Another kpeer is taken at any member's word: the root side looks who has signed for it. */
static bool may_order(const struct node *n, const struct member *m, const struct upgrade_order *order)
{
    if (is_of_program(order->kind))
        return true;
    if (order->kind == UPGRADE_CONFIGURE)
        return order->version[0] != '\0';
    return order->kind < UPGRADE_KINDS && peer_id_equal(&m->id, &n->acting.id) &&
           (order->kind == UPGRADE_GREET || field_version(order->version));
}

void upgrade_ordered(struct node *n, struct member *m, const struct upgrade_order *order)
{
    bool of_master = order->kind == UPGRADE_CLUSTER || order->kind == UPGRADE_PLAN;
    if (of_master && node_is_acting(n))
        upgrade_run_ordered(n, m, order);
    else if (!of_master && may_order(n, m, order))
        take_task(n, m, order);
}

static void upgrade_task_progress(struct node *n, uint32_t step, const char *text)
{
    struct upgrade_task *t = &n->upgrade_task;
    struct member *master = t->step && t->step == step ? node_member(n, &t->master) : NULL;
    if (!master)
        return;
    mem_clip_text(t->news.text, sizeof t->news.text, text);
    struct upgrade_news news = t->news;
    upgrade_tell(n, master, t->order.number, &news);
}

static void upgrade_task_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct upgrade_task *t = &n->upgrade_task;
    struct member *master = node_member(n, &t->master);
    if (run->id != t->step)
        return;
    t->step = 0;
    if (r->have_facts) /* others learn which version is here */
        memcpy(n->facts.kubernetes_version, r->facts.kubernetes_version, sizeof n->facts.kubernetes_version);
    t->news = upgrade_news_end(r->code, r->text, r->hint);
    if (r->code == 0 && r->kind == STEP_PROGRAM_LOOK && r->blob_bytes < sizeof t->news.text)
        memcpy(t->news.text, r->blob_bytes ? r->blob : (const uint8_t *)"", r->blob_bytes);
    struct upgrade_news news = t->news;
    if (master)
        upgrade_tell(n, master, t->order.number, &news);
}

const struct part part_upgrade_task = {.progress = upgrade_task_progress, .result = upgrade_task_result};
