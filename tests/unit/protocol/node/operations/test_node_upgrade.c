/*
 * An upgrade as a group does it: asked for on any member, led by the master, one host after the other; hosts
 * that fail, go away or know nothing of upgrades; and that typed again it goes on. And how a host takes
 * another kpeer, whose agent ends meanwhile.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"
#include "protocol/check/upgrade.h"
#include "protocol/node/base/state.h"
#include "protocol/node/health/health_state.h"
#include "protocol/node/operations/operations_state.h"
#include "tests/unit/node_world.h"

#define READY_MS 60000
#define SOON_MS  30000

/* The cluster, as kubectl would tell it, and what the hosts did to it, a word each. */
struct cluster {
    struct nodes nodes;
    uint8_t *blob; /* as they were told last */
    char log[4096];
    struct step step[WORLD_PEERS][4]; /* the last few that run there */
    enum step_kind fails;             /* the next one of this kind */
    size_t fails_at;                  /* on that host */
    enum step_kind pulls;             /* … and here its result is lost, as the host is switched off */
    size_t pulls_at;
    size_t replies[WORLD_PEERS];
    int code[WORLD_PEERS];
    char text[WORLD_PEERS][256];
    char version[WORLD_PEERS][STEP_VERSION_BYTES]; /* as the answer tells it */
    size_t way[WORLD_PEERS];
    char hint[WORLD_PEERS][ERR_HINT_BYTES];
    char progress[WORLD_PEERS][256];
    size_t aligned[WORLD_PEERS];
    const char *addons;           /* that are outdated */
    const char *old;              /* a host whose kpeer cannot align */
    uint32_t awaits[WORLD_PEERS]; /* the plan that a command follows */
    size_t source;                /* of another kpeer */
    char kpeer[8];                /* the version that hosts say they have */
};

static void note(struct cluster *c, const char *word, const char *name, const char *version)
{
    size_t n = strlen(c->log);
    snprintf(c->log + n, sizeof c->log - n, "%s%s%s%s%s%s", n ? "; " : "", word, *name ? " " : "", name,
             *version ? " " : "", version);
}

static void watch(struct world *w, size_t who, const struct action *a)
{
    struct cluster *c = w->ctx;
    if (a->kind == ACT_RUN && (a->step->kind >= STEP_UPGRADE_LOOK || a->step->kind == STEP_BACKUP)) {
        assert_int_equal(step_check(a->step, NULL), 0);
        memmove(&c->step[who][1], &c->step[who][0], 3 * sizeof c->step[who][0]);
        c->step[who][0] = *a->step;
    }
    if (a->kind == ACT_EVENT && a->event == EVENT_STEP_PROGRESS && strcmp(a->name, "upgrade") == 0)
        mem_clip_text(c->progress[who], sizeof c->progress[who], a->text);
    const struct operation_plan *p = w->peer[who].node ? w->peer[who].node->operation->plan : NULL;
    bool refused = a->kind == ACT_REPLY && a->code;
    if (a->kind == ACT_REPLY && !refused && c->awaits[who]) /* the command reads the plan next */
        assert_true(p && p->id == c->awaits[who]);
    if (!refused && !(p && p->id == c->awaits[who] && p->state == OPERATION_ENDED))
        return;
    static struct nodes nodes;
    c->awaits[who] = 0;
    c->replies[who]++;
    c->code[who] = refused ? a->code : p->code;
    mem_clip_text(c->text[who], sizeof c->text[who], refused ? a->text : p->error);
    memcpy(c->hint[who], refused ? a->hint : p->hint, sizeof a->hint);
    c->version[who][0] = '\0';
    if (!refused && nodes_decode(p->data, p->data_bytes, &nodes, NULL) == 0) {
        memcpy(c->version[who], nodes.version, sizeof c->version[who]);
        c->way[who] = nodes.way_count;
    }
}

static struct operation_host *host_in_plan(struct world *w, size_t who, const char *name)
{
    struct operation_host *h = w->peer[who].node->operation->plan->host;
    while (strcmp(h->name, name) != 0)
        h++;
    return h;
}

static struct node_at *find_node(struct cluster *c, const char *name)
{
    for (size_t i = 0; i < c->nodes.count; i++)
        if (strcmp(c->nodes.node[i].name, name) == 0)
            return &c->nodes.node[i];
    fail_msg("there is no Node %s", name);
    return NULL;
}

static void look(struct cluster *c, const struct step *s, struct step_result *r)
{
    struct err err = {0};
    r->code = upgrade_way(&c->nodes, s->wanted[0] ? s->wanted : "v1.22.2", &err);
    memcpy(r->text, err.text, sizeof r->text);
    for (size_t i = 0; i < c->nodes.way_count; i++)
        if (!wanted_is_exact(c->nodes.way[i]))
            strcat(c->nodes.way[i], ".2");
    free(c->blob);
    c->blob = NULL;
    if (r->code == 0)
        assert_int_equal(nodes_encode(&c->nodes, &c->blob, &r->blob_bytes, NULL), 0);
    r->blob = c->blob;
    mem_clip_text(r->hint, sizeof r->hint, c->addons ? c->addons : "");
}

static void change(struct cluster *c, const struct step *s, struct step_result *r)
{
    struct node_at *a = find_node(c, s->node_name);
    assert_string_equal(a->begun, s->kubernetes_version);
    if (a->master)
        memcpy(c->nodes.version, s->kubernetes_version, sizeof c->nodes.version);
    memcpy(a->version, s->kubernetes_version, sizeof a->version);
    memcpy(r->host.facts.kubernetes_version, s->kubernetes_version, sizeof r->host.facts.kubernetes_version);
    r->host.have_facts = true;
}

static void end_step(struct world *w, size_t who, struct step_result *r)
{
    struct cluster *c = w->ctx;
    const struct step *s = &c->step[who][0];
    for (size_t i = 0; i < 4 && s->id != r->id; i++)
        s = &c->step[who][i];
    if (s->id != r->id)
        return;
    if (r->kind == c->fails && who == c->fails_at) {
        c->fails = STEP_NONE;
        r->code = KPEER_EIO;
        strcpy(r->text, "the disk is full");
        strcpy(r->hint, "free up space");
        note(c, "failed", step_word(r->kind), "");
        return;
    }
    if (r->kind == STEP_UPGRADE_LOOK && c->old)
        host_in_plan(w, who, c->old)->checked.can_align = false;
    if (r->kind == STEP_UPGRADE_LOOK)
        look(c, s, r);
    else if (r->kind == STEP_BACKUP)
        note(c, "backup", "", "");
    else if (r->kind == STEP_UPGRADE_FETCH)
        note(c, "fetch", w->peer[who].cfg.name, s->kubernetes_version);
    else if (r->kind == STEP_UPGRADE_OPEN)
        strcpy(find_node(c, s->node_name)->begun, s->kubernetes_version);
    else if (r->kind == STEP_UPGRADE_HOST)
        change(c, s, r);
    else if (r->kind == STEP_UPGRADE_CLOSE)
        find_node(c, s->node_name)->begun[0] = '\0';
    else if (r->kind == STEP_UPGRADE_ALIGN)
        c->aligned[who]++;
    else if (r->kind == STEP_ADDONS)
        note(c, (const char *[]){"announce", "images", "roll"}[s->task - TASK_ADDONS_ANNOUNCE], "", "");
    else if (s->task == TASK_DRAIN_CHECK || (r->kind == STEP_PROGRAM_LOOK && who != c->source))
        *r = (struct step_result){.id = r->id, .kind = r->kind, .blob = (uint8_t *)c->kpeer, .blob_bytes = 5};
    else if (r->kind == STEP_PROGRAM_TAKE)
        note(c, "takes", w->peer[who].cfg.name, "");
    if (r->kind == STEP_UPGRADE_HOST)
        note(c, w->peer[who].cfg.name, s->kubernetes_version, "");
    if (r->kind == c->pulls && who == c->pulls_at) {
        c->pulls = STEP_NONE;
        world_stop(w, who);
    }
    assert_string_equal(r->kind == STEP_UPGRADE_HOST ? w->peer[who].cfg.name : s->node_name, s->node_name);
}

static size_t master_of(const struct world *w)
{
    for (size_t i = 0; i < w->count; i++)
        if (w->peer[i].node && node_is_acting(w->peer[i].node))
            return i;
    fail_msg("there is no master");
    return 0;
}

static struct world *formed(struct cluster **out, size_t count)
{
    struct world *w = world_new(count, (uint32_t)count);
    struct cluster *c = calloc(1, sizeof *c);
    assert_non_null(c);
    w->ctx = *out = c;
    w->on_action = watch;
    w->on_result = end_step;
    for (size_t i = 0; i < w->count; i++)
        world_start(w, i);
    assert_true(world_run_ready(w, READY_MS));
    strcpy(c->nodes.version, "v1.20.2");
    for (size_t i = 0; i < count; i++) {
        struct node_at *a = &c->nodes.node[c->nodes.count++];
        memcpy(a->name, w->peer[i].cfg.name, sizeof a->name);
        strcpy(a->version, "v1.20.2");
        a->master = i == master_of(w);
        a->ready = true;
    }
    return w;
}

static void end_world(struct world *w)
{
    struct cluster *c = w->ctx;
    free(c->blob);
    free(c);
    world_free(w);
}

static void start(struct world *w, size_t who, struct operation_order order)
{
    static uint32_t id;
    ((struct cluster *)w->ctx)->awaits[who] = order.id = ++id;
    world_feed(w, who, &(struct node_event){.kind = EV_OPERATE, .request = id, .operation = &order});
}

static void type(struct world *w, size_t who, const char *version, bool plan)
{
    struct operation_order order = {.kind = OPERATION_UPGRADE, .options = plan ? OPTION_DRY_RUN : 0};
    strcpy(order.wanted, version);
    start(w, who, order);
}

static void restart_as(struct world *w, size_t who, bool older)
{
    world_stop(w, who);
    w->peer[who].cfg.withheld = older ? CAPABILITIES_REQUIRED : 0;
    world_start(w, who);
    world_run(w, SOON_MS);
}

static void assert_all_have(const struct cluster *c, const char *version)
{
    assert_string_equal(c->nodes.version, version);
    for (size_t i = 0; i < c->nodes.count; i++) {
        assert_string_equal(c->nodes.node[i].version, version);
        assert_string_equal(c->nodes.node[i].begun, "");
    }
}

static void test_two_versions_asked_for_on_a_worker(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 3);
    size_t master = master_of(w), worker = master == 2 ? 1 : 2;
    char wanted[sizeof c->log], *at;
    type(w, worker, "", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->replies[worker], 1);
    assert_int_equal(c->code[worker], 0);
    assert_string_equal(c->version[worker], "v1.22.2");
    assert_all_have(c, "v1.22.2");
    /* Everything is fetched and backed up before the first host is touched, and the master goes first. */
    at = strstr(c->log, "backup");
    assert_non_null(at);
    for (size_t i = 0; i < 3; i++)
        for (int minor = 21; minor <= 22; minor++) {
            const char *name = w->peer[i].cfg.name;
            snprintf(wanted, sizeof wanted, "fetch %s v1.%d.2", name, minor);
            assert_non_null(memmem(c->log, (size_t)(at - c->log), wanted, strlen(wanted)));
            /* Each host fetches again before the master's turn, and a worker also before its own. */
            const char *again = strstr(at, wanted);
            assert_non_null(again);
            snprintf(wanted, sizeof wanted, "; %s v1.%d.2", w->peer[master].cfg.name, minor);
            assert_non_null(strstr(again, wanted));
            snprintf(wanted, sizeof wanted, "fetch %s v1.%d.2; %s v1.%d.2", name, minor, name, minor);
            assert_true(i == master || strstr(at, wanted));
        }
    snprintf(wanted, sizeof wanted, "backup; fetch %s v1.21.2; ", w->peer[master].cfg.name);
    assert_int_equal(strncmp(at, wanted, strlen(wanted)), 0);
    snprintf(wanted, sizeof wanted, "; %s v1.22.2; ", w->peer[master].cfg.name);
    assert_non_null(strstr(at, wanted));
    assert_string_equal(strrchr(c->log, ';'), "; backup");
    assert_true(c->progress[worker][0]);
    /* A host that joins later gets this version. */
    assert_string_equal(node_record(w->peer[worker].node)->kubernetes_version, "v1.22.2");
    type(w, master, "", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[master], 0);
    assert_int_equal(c->way[master], 0);
    for (size_t i = 0; i < 3; i++) /* also when no host needed an upgrade */
        assert_int_equal(c->aligned[i], 2);
    end_world(w);
}

static const char *upgrade_addons(struct world *w, uint32_t options)
{
    struct cluster *c = w->ctx;
    size_t master = master_of(w);
    c->log[0] = '\0';
    c->addons = "Flannel v1 -> v2";
    start(w, master,
          (struct operation_order){.kind = OPERATION_UPGRADE, .options = options, .wanted = "v1.20.2"});
    world_run(w, SOON_MS);
    return w->peer[master].node->operation->plan->notes;
}

static void test_addons_roll_out_only_when_every_host_has_their_images(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 3);
    size_t master = master_of(w), worker = master == 2 ? 1 : 2;

    assert_string_equal(upgrade_addons(w, OPTION_DRY_RUN),
                        "these add-ons will be upgraded: Flannel v1 -> v2");
    assert_string_equal(c->log, "");
    upgrade_addons(w, 0);
    assert_string_equal(c->log, "announce; images; images; images; roll");
    assert_true(c->code[master] == 0 && w->peer[master].node->operation->plan->changed);

    c->fails = STEP_ADDONS;
    c->fails_at = worker;
    upgrade_addons(w, 0);
    assert_int_equal(c->code[master], KPEER_EIO);
    assert_null(strstr(c->log, "roll"));

    world_stop(w, worker);
    world_run(w, SOON_MS);
    assert_non_null(
        strstr(upgrade_addons(w, OPTION_SKIP), TEXTF("until %s is back", w->peer[worker].cfg.name)));
    assert_true(c->code[master] == 0 && !c->log[0]);
    end_world(w);
}

static void test_a_node_without_kpeer_is_skipped_for_one_minor_version(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 3);
    size_t master = master_of(w);
    struct node_at *other = &c->nodes.node[c->nodes.count++];
    struct operation_order order = {.kind = OPERATION_UPGRADE, .options = OPTION_SKIP, .wanted = "v1.22.2"};

    *other = (struct node_at){.name = "other", .version = "v1.20.2", .ready = true};
    assert_non_null(strstr(upgrade_addons(w, OPTION_SKIP), "until every Node has kpeer"));
    assert_true(c->code[master] == 0 && !c->log[0]);

    start(w, master, order);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[master], KPEER_EREFUSED);
    assert_non_null(strstr(c->text[master], "other cannot be skipped"));

    strcpy(order.wanted, "v1.21.2");
    start(w, master, order);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[master], 0);
    assert_string_equal(other->version, "v1.20.2");
    c->nodes.count--;
    assert_all_have(c, "v1.21.2");
    end_world(w);
}

static void test_a_plan_changes_nothing(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 3);
    size_t master = master_of(w);
    strcpy(c->kpeer, "claim"); /* what the drain check finds */
    for (size_t who = 0; who < 3; who++) {
        type(w, who, "v1.22.2", true);
        world_run(w, SOON_MS);
        assert_non_null(strstr(w->peer[who].node->operation->plan->notes, "node2: claim"));
        assert_int_equal(c->replies[who], 1);
        assert_int_equal(c->code[who], 0);
        assert_int_equal(c->way[who], 2);
    }
    assert_string_equal(c->log, "");
    assert_int_equal(c->aligned[master], 0);
    assert_all_have(c, "v1.20.2");
    end_world(w);
}

/* In each kind of step, on each host that does it. */
static void test_a_failure_stops_it_and_typed_again_it_goes_on(void **state)
{
    static const enum step_kind kinds[] = {STEP_UPGRADE_LOOK, STEP_UPGRADE_FETCH, STEP_BACKUP,
                                           STEP_UPGRADE_OPEN, STEP_UPGRADE_HOST,  STEP_UPGRADE_CLOSE};
    for (size_t k = 0; k < COUNT_OF(kinds); k++)
        for (size_t who = 0; who < 3; who++) {
            struct cluster *c;
            struct world *w = formed(&c, 3);
            struct node_status status;
            size_t master = master_of(w);
            bool everywhere = kinds[k] == STEP_UPGRADE_FETCH || kinds[k] == STEP_UPGRADE_HOST;
            c->fails = kinds[k];
            c->fails_at = everywhere ? who : master;
            type(w, who, "v1.22.2", false);
            world_run(w, SOON_MS);
            assert_int_equal(c->replies[who], 1);
            assert_int_equal(c->code[who], KPEER_EIO);
            assert_non_null(strstr(c->text[who], "the disk is full"));
            assert_non_null(strstr(c->text[who], w->peer[c->fails_at].cfg.name));
            assert_string_equal(c->hint[who], "free up space; then: `sudo kpeer upgrade v1.22.2`");
            node_status_view(w->peer[master].node, w->now_ms, &status);
            assert_int_equal(status.wrong == MATTER_UPGRADE, kinds[k] >= STEP_UPGRADE_OPEN);
            type(w, master, "v1.22.2", true); /* a plan mends nothing */
            world_run(w, SOON_MS);
            assert_int_equal(c->code[master], 0);
            node_status_view(w->peer[master].node, w->now_ms, &status);
            assert_int_equal(status.wrong == MATTER_UPGRADE, kinds[k] >= STEP_UPGRADE_OPEN);
            c->replies[who] = 1;
            type(w, who, "v1.22.2", false);
            world_run(w, SOON_MS);
            assert_int_equal(c->replies[who], 2);
            assert_int_equal(c->code[who], 0);
            assert_all_have(c, "v1.22.2");
            node_status_view(w->peer[master].node, w->now_ms, &status);
            assert_int_equal(status.wrong, MATTER_NONE);
            end_world(w);
        }
}

/* The plug of one host is pulled as this ends there, and put in again. */
static void pull_plug(enum step_kind during, bool of_master)
{
    struct cluster *c;
    struct world *w = formed(&c, 3);
    size_t master = master_of(w), asker = master == 0 ? 1 : 0, other = 3 - master - asker;
    c->pulls = during;
    c->pulls_at = of_master ? master : other;
    type(w, asker, "v1.22.2", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->pulls, STEP_NONE);
    assert_null(w->peer[c->pulls_at].node);
    world_start(w, c->pulls_at);
    world_run(w, 180000);
    if (c->code[asker] || !c->replies[asker]) {
        type(w, asker, "v1.22.2", false);
        world_run(w, 60000);
    }
    assert_int_equal(c->code[asker], 0);
    assert_all_have(c, "v1.22.2");
    end_world(w);
}

static void test_a_host_that_goes_down_comes_back_to_it(void **state)
{
    for (enum step_kind kind = STEP_UPGRADE_LOOK; kind <= STEP_UPGRADE_CLOSE; kind++)
        pull_plug(kind, true);
    pull_plug(STEP_BACKUP, true);
    pull_plug(STEP_UPGRADE_FETCH, false);
    pull_plug(STEP_UPGRADE_HOST, false);
}

static void test_a_broken_dns_does_not_block_it(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 2);
    for (size_t i = 0; i < w->count; i++) {
        w->peer[i].node->cfg.health_ms = SOON_MS;
        *w->peer[i].node->health =
            (struct health){.check = "cluster-dns", .error = "no", .seen = 2, .step = UINT32_MAX};
    }
    type(w, 0, "v1.21.2", false);
    world_run(w, SOON_MS);
    assert_all_have(c, "v1.21.2");
    end_world(w);
}

static void test_hosts_that_are_not_fit(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 3);
    size_t master = master_of(w), worker = master == 2 ? 1 : 2;
    find_node(c, w->peer[worker].cfg.name)->ready = false;
    type(w, master, "v1.21.2", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[master], KPEER_EREFUSED);
    assert_non_null(strstr(c->text[master], w->peer[worker].cfg.name));
    find_node(c, w->peer[worker].cfg.name)->ready = true;
    strcpy(c->nodes.node[c->nodes.count].name, "stranger");
    strcpy(c->nodes.node[c->nodes.count++].version, "v1.20.2");
    type(w, master, "v1.21.2", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[master], KPEER_EREFUSED);
    assert_non_null(strstr(c->text[master], "stranger"));
    c->nodes.count--;
    type(w, worker, "v1.19.0", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[worker], KPEER_EREFUSED);
    assert_non_null(strstr(c->text[worker], "v1.19.0"));
    world_stop(w, worker);
    world_run(w, 60000);
    type(w, master, "v1.21.2", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[master], KPEER_ETIMEOUT);
    assert_non_null(strstr(c->text[master], w->peer[worker].cfg.name));
    assert_string_equal(c->log, "");
    world_start(w, worker); /* switched on, as it is told */
    world_run(w, 60000);
    type(w, master, "v1.21.2", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[master], 0);
    assert_all_have(c, "v1.21.2");
    end_world(w);
}

/* Whoever set a version wants to be asked before there is another one. */
static void test_a_configuration_that_names_a_version(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 3);
    size_t master = master_of(w), worker = master == 2 ? 1 : 2;
    world_stop(w, worker);
    strcpy(w->peer[worker].cfg.wanted_version, "v1.20");
    world_start(w, worker);
    world_run(w, SOON_MS);
    type(w, master, "v1.21.2", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[master], KPEER_EREFUSED);
    assert_non_null(strstr(c->text[master], w->peer[worker].cfg.name));
    assert_string_equal(c->log, "");
    world_stop(w, worker);
    strcpy(w->peer[worker].cfg.wanted_version, "v1.21");
    world_start(w, worker);
    world_run(w, SOON_MS);
    type(w, master, "v1.21.2", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[master], 0);
    assert_all_have(c, "v1.21.2");
    end_world(w);
}

static void test_a_kpeer_that_is_too_old_is_named(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 3);
    size_t master = master_of(w), worker = master == 2 ? 1 : 2;
    restart_as(w, worker, true);
    type(w, master, "v1.21.2", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[master], KPEER_EVERSION);
    assert_non_null(strstr(c->text[master], w->peer[worker].cfg.name));
    restart_as(w, worker, false);
    restart_as(w, master, true);
    type(w, worker, "v1.21.2", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->code[worker], KPEER_EVERSION);
    assert_non_null(strstr(c->text[worker], w->peer[master].cfg.name));
    assert_string_equal(c->log, "");
    end_world(w);
}

static void test_a_host_that_cannot_align_is_not_asked(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 3);
    size_t master = master_of(w), worker = master == 2 ? 1 : 2;
    c->old = w->peer[worker].cfg.name;
    type(w, master, "v1.21.2", false);
    world_run(w, SOON_MS);
    assert_int_equal(c->replies[master], 1);
    assert_int_equal(c->code[master], 0);
    assert_int_equal(c->aligned[master], 1);
    assert_int_equal(c->aligned[worker], 0);
    end_world(w);
}

/* ---- another kpeer ---- */

static void order_kpeer(struct world *w, size_t who, bool look)
{
    struct cluster *c = w->ctx;
    c->source = who;
    strcpy(c->kpeer, "0.1.0");
    start(w, who,
          (struct operation_order){.kind = OPERATION_PROGRAM,
                                   .options = look ? OPTION_DRY_RUN : 0,
                                   .data = (const uint8_t *)"order",
                                   .data_bytes = 5});
}

static void type_kpeer(struct world *w, size_t who, bool look)
{
    order_kpeer(w, who, look);
    world_run(w, SOON_MS);
}

static void test_a_host_takes_another_kpeer(void **state)
{
    for (size_t who = 0; who < 3; who++) {
        struct cluster *c;
        struct world *w = formed(&c, 3);
        const char *other = w->peer[(who + 1) % 3].cfg.name;
        type_kpeer(w, who, true);
        assert_int_equal(c->replies[who], 1);
        assert_int_equal(c->code[who], 0);
        assert_string_equal(host_in_plan(w, who, other)->version, "0.1.0");
        assert_string_equal(c->log, "");
        type_kpeer(w, who, false);
        assert_int_equal(c->replies[who], 2);
        assert_int_equal(c->code[who], 0);
        for (size_t i = 0; i < 3; i++)
            assert_int_equal(strstr(c->log, w->peer[i].cfg.name) != NULL, i != who);
        end_world(w);
    }
}

/* The master's agent exits in the step. The new one takes the plan over, and asks itself again. */
static void test_the_next_agent_says_that_it_is_there(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 2);
    size_t master = master_of(w), worker = 1 - master;
    c->pulls = STEP_PROGRAM_TAKE;
    c->pulls_at = master;
    order_kpeer(w, worker, false);
    world_run(w, 10000);
    assert_null(w->peer[master].node);
    assert_int_equal(c->replies[worker], 0);
    world_start(w, master);
    world_run(w, 60000);
    assert_int_equal(c->replies[worker], 1);
    assert_int_equal(c->code[worker], 0);
    assert_non_null(strstr(c->log, "; takes")); /* the second time */
    end_world(w);
}

/* As after the new one was installed there by hand. */
static void test_one_that_has_just_started_is_waited_for(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 3);
    for (size_t who = 0; who < 3; who++) {
        world_stop(w, who);
        world_start(w, who);
        type_kpeer(w, who, true);
        assert_int_equal(c->replies[who], 1);
        assert_int_equal(c->code[who], 0);
        assert_string_equal(host_in_plan(w, who, w->peer[(who + 1) % 3].cfg.name)->version, "0.1.0");
    }
    end_world(w);
}

static void test_who_cannot_take_it(void **state)
{
    struct cluster *c;
    struct world *w = formed(&c, 3);
    assert_int_not_equal(master_of(w), 1);
    restart_as(w, 1, true);
    type_kpeer(w, 0, true);
    assert_non_null(strstr(host_in_plan(w, 0, "node2")->problem, "too old"));
    restart_as(w, 1, false); /* installed by hand, as it is told */
    type_kpeer(w, 0, true);
    assert_string_equal(host_in_plan(w, 0, "node2")->problem, "");
    c->fails = STEP_PROGRAM_TAKE;
    c->fails_at = 1;
    type_kpeer(w, 0, false);
    assert_int_equal(c->code[0], KPEER_EIO);
    assert_string_equal(c->text[0], "node2: the disk is full");
    end_world(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_two_versions_asked_for_on_a_worker),
        cmocka_unit_test(test_addons_roll_out_only_when_every_host_has_their_images),
        cmocka_unit_test(test_a_node_without_kpeer_is_skipped_for_one_minor_version),
        cmocka_unit_test(test_a_plan_changes_nothing),
        cmocka_unit_test(test_a_failure_stops_it_and_typed_again_it_goes_on),
        cmocka_unit_test(test_a_host_that_goes_down_comes_back_to_it),
        cmocka_unit_test(test_a_broken_dns_does_not_block_it),
        cmocka_unit_test(test_hosts_that_are_not_fit),
        cmocka_unit_test(test_a_configuration_that_names_a_version),
        cmocka_unit_test(test_a_kpeer_that_is_too_old_is_named),
        cmocka_unit_test(test_a_host_that_cannot_align_is_not_asked),
        cmocka_unit_test(test_a_host_takes_another_kpeer),
        cmocka_unit_test(test_the_next_agent_says_that_it_is_there),
        cmocka_unit_test(test_one_that_has_just_started_is_waited_for),
        cmocka_unit_test(test_who_cannot_take_it),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
