/* What becomes of a step that fails: it is told until the host has come past it, and tried more and more
 * slowly.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/node/base/state.h"
#include "protocol/node/joining/joining_state.h"
#include "tests/unit/node_world.h"

#define MOST_MS 600000

/* Lets time go by until the step that the test ends itself is under way; the time that it took. */
static uint64_t until_begun(struct world *w)
{
    uint64_t began_ms = w->now_ms;
    while (!w->slow_step && w->now_ms - began_ms < MOST_MS)
        world_run(w, 100);
    assert_int_not_equal(w->slow_step, 0);
    return w->now_ms - began_ms;
}

static void end_slow(struct world *w, size_t who, int code)
{
    struct step_result r = {.id = w->slow_step, .kind = w->slow, .code = code};
    if (code)
        strcpy(r.text, "the control plane does not start");
    w->slow_step = 0;
    world_feed(w, who, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
}

static struct node_status status_of(const struct world *w, size_t who)
{
    struct node_status s;
    node_status_view(w->peer[who].node, w->now_ms, &s);
    return s;
}

/* Each time the host is reset, mended and looked at anew, all of which ends well. */
static void test_an_init_that_always_fails(void **state)
{
    struct world *w = world_new(1, 1);
    uint64_t pause = 0;
    w->slow = STEP_INIT;
    world_start(w, 0);
    until_begun(w);
    for (int i = 1; i <= 5; i++) {
        end_slow(w, 0, KPEER_EIO);
        assert_int_equal(status_of(w, 0).phase == PHASE_FAILED, i >= 3);
        uint64_t waited = until_begun(w);
        assert_true(waited > pause + pause / 2);
        pause = waited;
        assert_string_equal(status_of(w, 0).error, "the control plane does not start");
    }
    end_slow(w, 0, 0);
    assert_string_equal(status_of(w, 0).error, "");
    w->slow = STEP_NONE;
    assert_true(world_run_ready(w, MOST_MS));
    world_free(w);
}

static size_t whose_slow(const struct world *w)
{
    size_t i = 0;
    while (i < w->count && w->peer[i].node->work->main_step != w->slow_step)
        i++;
    assert_true(i < w->count);
    return i;
}

/* Ends the step under way; from then on the test ends those of kind `next`. */
static void end_then(struct world *w, int code, enum step_kind next)
{
    size_t who = whose_slow(w);
    struct step_result r = {
        .id = w->slow_step, .kind = w->slow, .code = code, .host.have_facts = w->slow == STEP_PREFLIGHT};
    if (step_family(r.kind) == STEP_FAMILY_HOST)
        r.host.facts = w->peer[who].node->facts;
    strcpy(r.text, code ? "it failed" : "");
    w->slow_step = 0;
    w->slow = next;
    world_feed(w, who, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
}

/* What fails on the way back to it, and then ends well, does not make an init that always fails forgotten. */
static void test_an_earlier_step_fails_as_well(void **state)
{
    static const enum step_kind early[] = {STEP_RESET, STEP_FIX, STEP_PREFLIGHT};
    for (size_t k = 0; k < 3; k++) {
        struct world *w = world_new(1, 1);
        w->peer[0].cfg.role = ROLE_MASTER;
        w->slow = STEP_INIT;
        world_start(w, 0);
        for (int i = 1; i <= 4; i++) {
            until_begun(w);
            end_then(w, KPEER_EIO, early[k]);
            until_begun(w);
            end_then(w, early[k] == STEP_PREFLIGHT ? KPEER_EPREFLIGHT : KPEER_EIO, early[k]);
            until_begun(w);
            end_then(w, 0, STEP_INIT);
        }
        until_begun(w);
        assert_string_equal(status_of(w, 0).error, ""); /* what was told last is mended */
        end_then(w, KPEER_EIO, STEP_INIT);
        assert_int_equal(status_of(w, 0).phase, PHASE_FAILED);
        assert_string_equal(status_of(w, 0).error, "it failed");
        world_free(w);
    }
}

/* Neither can found for a while; then one does, and the other one's failures are over with it. */
static void test_another_one_founds(void **state)
{
    struct world *w = world_new(2, 2);
    w->slow = STEP_INIT;
    world_start(w, 0);
    world_start(w, 1);
    while (w->peer[0].node->work->failures < 4 || w->peer[1].node->work->failures < 4) {
        until_begun(w);
        end_then(w, KPEER_EIO, STEP_INIT);
    }
    until_begun(w);
    end_then(w, 0, STEP_JOIN);
    until_begun(w);
    size_t who = whose_slow(w);
    assert_int_equal(status_of(w, who).phase, PHASE_JOINING);
    assert_string_equal(status_of(w, who).error, "");
    end_then(w, KPEER_EIO, STEP_JOIN);
    assert_true(until_begun(w) < 6000);
    world_free(w);
}

/* Whoever starts Kubernetes may be slow to speak, however often that failed before. */
static void test_a_retried_init_has_its_time(void **state)
{
    struct world *w = world_new(2, 2);
    w->peer[0].cfg.role = ROLE_MASTER;
    w->peer[1].cfg.role = ROLE_WORKER;
    w->slow = STEP_INIT;
    world_start(w, 0);
    world_start(w, 1);
    for (int i = 0; i < 3; i++) {
        until_begun(w);
        end_then(w, KPEER_EIO, STEP_INIT);
    }
    until_begun(w);
    world_run(w, 3000);
    struct node *n = w->peer[0].node;
    const struct member *m = node_member(w->peer[1].node, &w->peer[0].me->id);
    w->peer[0].node = NULL; /* silent */
    world_run(w, 3000);
    assert_int_not_equal(m->state, STATE_FAILED);
    w->peer[0].node = n;
    world_free(w);
}

/* A step that was stopped because this host has another address is no failure. */
static void test_a_join_that_was_stopped(void **state)
{
    struct world *w = world_new(2, 2);
    struct node_event ev = {.kind = EV_ADDRESS, .interface = "eth1", .address = "192.168.56.99"};
    w->peer[0].cfg.role = ROLE_MASTER;
    w->peer[1].cfg.role = ROLE_WORKER;
    w->slow = STEP_JOIN;
    world_start(w, 0);
    world_start(w, 1);
    until_begun(w);
    memcpy(w->peer[1].address, ev.address, sizeof ev.address);
    w->slow_step = 0;
    uint32_t id = w->peer[1].node->work->main_step;
    world_feed(w, 1, &ev);
    struct step_result r = {.id = id, .kind = STEP_JOIN, .code = KPEER_ECANCELED, .text = "stopped"};
    world_feed(w, 1, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
    assert_string_equal(status_of(w, 1).error, "");
    assert_int_equal(w->peer[1].node->work->failures, 0);
    world_free(w);
}

static void retry(struct world *w, size_t who)
{
    world_feed(w, who, &(struct node_event){.kind = EV_RETRY});
}

/* A port was in use when it was looked at as a master, so it is a worker, and there is no other host. */
static void test_a_master_that_was_not_fit(void **state)
{
    for (int asked = 0; asked < 2; asked++) {
        struct world *w = world_new(1, 0);
        w->peer[0].cfg.pinned = true;
        w->peer[0].cfg.settle_ms = 100;
        w->slow = STEP_PREFLIGHT;
        world_start(w, 0);
        until_begun(w);
        end_then(w, KPEER_EPREFLIGHT, STEP_PREFLIGHT);
        until_begun(w);
        end_then(w, 0, STEP_PREFLIGHT);
        world_run(w, 1000);
        assert_string_equal(status_of(w, 0).waiting, "a host that can be the master; here, it failed");
        if (asked)
            retry(w, 0);
        assert_true(until_begun(w) < (asked ? 1000 : 31000));
        end_then(w, 0, STEP_NONE);
        assert_true(world_run_ready(w, 1000));
        world_free(w);
    }
}

/* The executor refuses the step, so the result has no facts. */
static void refuse_step(enum step_kind kind)
{
    struct world *w = world_new(1, 1);
    if (kind == STEP_RENAME) {
        strcpy(w->peer[0].cfg.name, "localhost");
        w->peer[0].cfg.rename_clones = true;
    }
    w->slow = kind;
    world_start(w, 0);
    until_begun(w);
    end_then(w, KPEER_EPREFLIGHT, kind);
    assert_int_equal(status_of(w, 0).phase, PHASE_FAILED);
    assert_int_equal(status_of(w, 0).step, STEP_PREFLIGHT);
    assert_true(until_begun(w) > 20000);
    retry(w, 0);
    end_then(w, KPEER_EPREFLIGHT, kind); /* This step began before the retry. */
    assert_int_not_equal(status_of(w, 0).phase, PHASE_FAILED);
    assert_true(until_begun(w) < 1000);
    end_then(w, 0, STEP_NONE);
    assert_true(world_run_ready(w, 1000));
    world_free(w);
}

static void test_a_refused_step_fails_the_host_at_once(void **state)
{
    refuse_step(STEP_FIX);
    refuse_step(STEP_RENAME);
}

/* What the user mended while it was looked at is no fault: `kpeer up` would tell it once more. */
static void test_a_look_that_began_before_it_was_mended(void **state)
{
    struct world *w = world_new(1, 1);
    w->peer[0].cfg.role = ROLE_MASTER;
    w->slow = STEP_PREFLIGHT;
    world_start(w, 0);
    until_begun(w);
    end_then(w, KPEER_EPREFLIGHT, STEP_PREFLIGHT);
    assert_int_equal(status_of(w, 0).phase, PHASE_FAILED);
    until_begun(w);
    retry(w, 0);
    end_then(w, KPEER_EPREFLIGHT, STEP_PREFLIGHT);
    assert_int_not_equal(status_of(w, 0).phase, PHASE_FAILED);
    assert_true(until_begun(w) < 1000);
    end_then(w, KPEER_EPREFLIGHT, STEP_PREFLIGHT);
    assert_int_equal(status_of(w, 0).phase, PHASE_FAILED); /* nothing was mended */
    retry(w, 0);
    until_begun(w);
    end_then(w, 0, STEP_NONE);
    assert_true(world_run_ready(w, 1000));
    world_free(w);
}

/* An interface flaps while the network is set up: without an address there is no endpoint to propose. */
static void test_a_founder_without_an_address(void **state)
{
    struct world *w = world_new(1, 1);
    struct node_event ev = {.kind = EV_ADDRESS};
    w->slow = STEP_APPLY;
    world_start(w, 0);
    until_begun(w);
    world_feed(w, 0, &ev);
    end_then(w, 0, STEP_NONE);
    world_run(w, 1000);
    assert_null(node_record(w->peer[0].node));
    strcpy(ev.interface, "eth1");
    memcpy(ev.address, w->peer[0].address, sizeof ev.address);
    world_feed(w, 0, &ev);
    assert_true(world_run_ready(w, 1000));
    assert_string_equal(node_record(w->peer[0].node)->endpoint, "192.168.56.11:6443");
    world_free(w);
}

/* After a power cut the first one to be on again is heard by nobody: its address is not proven. */
static void test_a_member_that_starts_alone(void **state)
{
    struct world *w = world_new(2, 2);
    world_start(w, 0);
    world_start(w, 1);
    assert_true(world_run_ready(w, MOST_MS));
    for (size_t i = 0; i < 2; i++) {
        world_stop(w, 0);
        world_stop(w, 1);
        w->peer[i].address[0] = '\0';
        world_start(w, i);
        world_run(w, 60000);
        assert_int_not_equal(status_of(w, i).phase, PHASE_READY);
        assert_string_equal(status_of(w, i).waiting, "another host to verify this host's address");
        assert_string_not_equal(status_of(w, i).hint, "");
    }
    world_free(w);
}

/* A restart may have undone what was mended before the host joined: swap is on again, its old name is back.
 */
static void test_a_member_is_mended_at_each_start(void **state)
{
    struct world *w = world_new(2, 2);
    world_start(w, 0);
    world_start(w, 1);
    assert_true(world_run_ready(w, MOST_MS));
    for (size_t i = 0; i < 2; i++) {
        struct step_result r = {.kind = STEP_FIX, .host.have_facts = true};
        world_stop(w, i);
        w->peer[i].cfg.name[0] = 'x';
        w->slow = STEP_FIX;
        world_start(w, i);
        until_begun(w);
        r.id = w->slow_step;
        r.host.facts = w->peer[i].node->facts;
        w->slow_step = 0;
        w->slow = STEP_PROVE;
        world_feed(w, i, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
        assert_string_equal(w->peer[i].node->cfg.name, r.host.facts.hostname);
        until_begun(w);
        end_then(w, KPEER_ETIMEOUT, STEP_FIX); /* its reason may be on this host */
        until_begun(w);
        end_then(w, KPEER_EIO, STEP_NONE); /* what cannot be mended keeps no Node from being proven */
        assert_true(world_run_ready(w, MOST_MS));
    }
    world_stop(w, 0);
    w->peer[0].cfg.fix = false;
    w->slow = STEP_FIX;
    world_start(w, 0);
    assert_true(world_run_ready(w, MOST_MS));
    world_free(w);
}

static void count_proofs(struct world *w, size_t who, const struct action *a)
{
    if (a->kind == ACT_RUN && a->step->kind == STEP_PROVE)
        ((unsigned *)w->ctx)[who]++;
}

/* The master may have gone back to a snapshot from before a worker joined: each sees whether its Node is
 * still there, and is ready meanwhile. */
static void test_a_master_that_starts_again_is_asked_for_the_nodes(void **state)
{
    struct world *w = world_new(3, 3);
    unsigned proofs[3] = {0};
    size_t master = 0;
    for (size_t i = 0; i < 3; i++)
        world_start(w, i);
    assert_true(world_run_ready(w, MOST_MS));
    while (!peer_id_equal(&node_acting(w->peer[0].node)->id, &w->peer[master].me->id))
        master++;
    w->ctx = proofs;
    w->on_action = count_proofs;
    world_run(w, 60000);
    world_stop(w, master);
    world_run(w, 60000);
    assert_int_equal(proofs[0] + proofs[1] + proofs[2], 0);
    world_start(w, master);
    for (int i = 0; i < 600; i++) {
        world_run(w, 100);
        for (size_t k = 0; k < 3; k++)
            assert_true(k == master || status_of(w, k).phase == PHASE_READY);
    }
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(proofs[i], 1);
    world_free(w);
}

static void count_mints(struct world *w, size_t who, const struct action *a)
{
    if (a->kind == ACT_RUN && a->step->kind == STEP_TOKEN_MINT)
        ++*(unsigned *)w->ctx;
}

/* On a slow master: whoever waits for the token asks again each minute, and the token is for that request. */
static void test_a_token_that_takes_minutes(void **state)
{
    struct world *w = world_new(2, 2);
    unsigned mints = 0;
    w->ctx = &mints;
    w->on_action = count_mints;
    w->slow = STEP_TOKEN_MINT;
    world_start(w, 0);
    world_start(w, 1);
    until_begun(w);
    world_run(w, 200000);
    size_t founder = node_is_acting(w->peer[0].node) ? 0 : 1;
    struct step_result r = {
        .id = w->slow_step, .kind = STEP_TOKEN_MINT, .credentials.token = "abcdef.0123456789abcdef"};
    world_feed(w, founder, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
    assert_true(world_run_ready(w, 60000));
    assert_int_equal(mints, 1);
    world_free(w);
}

/* Whoever looks at a host sees what its step said last. */
static void test_what_a_step_waits_for(void **state)
{
    struct world *w = world_new(1, 1);
    w->slow = STEP_INIT;
    world_start(w, 0);
    until_begun(w);
    struct step_progress p = {.id = w->slow_step, .kind = STEP_INIT, .line = "waiting: etcd", .percent = -1};
    world_feed(w, 0, &(struct node_event){.kind = EV_STEP_PROGRESS, .progress = &p});
    assert_string_equal(status_of(w, 0).waiting, "kubeadm-init on this host: waiting: etcd");
    p = (struct step_progress){w->slow_step, STEP_INIT, STEP_PHASE_OUTPUT, "[certs] Generating",
                               .percent = -1};
    world_feed(w, 0, &(struct node_event){.kind = EV_STEP_PROGRESS, .progress = &p});
    assert_string_equal(status_of(w, 0).waiting, "kubeadm-init on this host: waiting: etcd");
    world_free(w);
}

struct late_images {
    uint32_t rest[2]; /* the last STEP_PREPARE_REST of each host */
    unsigned begun[STEP_KIND_COUNT], canceled;
    size_t founder;
};

static void leave_images(struct world *w, size_t who, struct step_result *r)
{
    static uint8_t answer[] = "{}";
    if (r->kind == STEP_PREPARE) {
        r->blob = answer;
        r->blob_bytes = sizeof answer - 1;
    }
}

static void count_steps(struct world *w, size_t who, const struct action *a)
{
    struct late_images *seen = w->ctx;
    seen->canceled += a->kind == ACT_CANCEL && a->step->id == seen->rest[who];
    if (a->kind != ACT_RUN)
        return;
    seen->begun[a->step->kind]++;
    if (a->step->kind == STEP_PREPARE_REST)
        seen->rest[who] = a->step->id;
    if (a->step->kind == STEP_INIT) {
        assert_true(a->step->force);
        seen->founder = who;
    }
}

static struct world *start_with_late_images(struct late_images *seen)
{
    struct world *w = world_new(2, 2);
    w->slow = STEP_PREPARE_REST;
    w->on_result = leave_images;
    w->on_action = count_steps;
    w->ctx = seen;
    world_start(w, 0);
    world_start(w, 1);
    world_run(w, 20000);
    return w;
}

static void end_rest(struct world *w, size_t who, int code)
{
    w->slow_step = ((struct late_images *)w->ctx)->rest[who];
    end_slow(w, who, code);
    world_run(w, 20000);
}

/* kubeadm init runs beside the last download. The pod network and a join wait for it, also after a failure.
 */
static void test_images_that_come_late(void **state)
{
    struct late_images seen = {0};
    struct world *w = start_with_late_images(&seen);
    assert_int_equal(seen.begun[STEP_INIT], 1);
    assert_int_equal(status_of(w, seen.founder).step, STEP_PREPARE_REST);
    end_rest(w, seen.founder, KPEER_EIO);
    assert_int_equal(seen.begun[STEP_PREPARE_REST], 3);
    assert_int_equal(seen.begun[STEP_APPLY] + seen.begun[STEP_RESET], 0);
    end_rest(w, seen.founder, 0);
    assert_int_equal(seen.begun[STEP_APPLY], 1);
    end_rest(w, !seen.founder, KPEER_EIO);
    assert_int_equal(seen.begun[STEP_TOKEN_MINT] + seen.begun[STEP_JOIN], 0);
    end_rest(w, !seen.founder, 0);
    assert_true(world_run_ready(w, MOST_MS));
    world_free(w);
}

static void test_leaving_stops_the_last_download(void **state)
{
    struct late_images seen = {0};
    struct world *w = start_with_late_images(&seen);
    world_feed(w, !seen.founder, &(struct node_event){.kind = EV_LEAVE, .request = 1, .force = true});
    world_run(w, 5000);
    assert_int_equal(seen.canceled, 1);
    assert_int_equal(seen.begun[STEP_UNDO], 1);
    world_free(w);
}

struct preparations {
    unsigned of_role[3][STEP_ROLE_MASTER + 1], rests[3], inits[3];
};

static void count_preparations(struct world *w, size_t who, const struct action *a)
{
    struct preparations *seen = w->ctx;
    if (a->kind != ACT_RUN)
        return;
    if (a->step->kind == STEP_PREPARE)
        seen->of_role[who][a->step->role]++;
    seen->rests[who] += a->step->kind == STEP_PREPARE_REST;
    seen->inits[who] += a->step->kind == STEP_INIT;
    if (a->step->kind == STEP_INIT)
        assert_true(seen->of_role[who][STEP_ROLE_MASTER] > 0);
}

static struct world *start_until(struct preparations *seen, enum step_kind slow)
{
    struct world *w = world_new(2, 2);
    w->slow = slow;
    w->on_result = leave_images;
    w->on_action = count_preparations;
    w->ctx = seen;
    world_start(w, 0);
    world_start(w, 1);
    world_run(w, 20000);
    return w;
}

static void test_only_the_founder_waits_for_a_masters_images(void **state)
{
    struct preparations seen = {0};
    struct world *w = start_until(&seen, STEP_NONE);
    assert_true(world_run_ready(w, MOST_MS));
    world_run(w, 300000);
    size_t worker = seen.inits[0] ? 1 : 0;
    assert_int_equal(seen.of_role[worker][STEP_ROLE_WORKER], 1);
    assert_int_equal(seen.of_role[worker][STEP_ROLE_MASTER], 0);
    assert_int_equal(seen.of_role[!worker][STEP_ROLE_MASTER], 1);
    world_free(w);
}

static void note_early_downloads(struct world *w, size_t who, const struct action *a)
{
    bool *may_download = w->ctx;
    if (a->kind == ACT_RUN && a->step->kind == STEP_FIX)
        may_download[who] = may_download[who] || a->step->force;
}

static void test_only_a_possible_founder_may_download_layers_with_its_packages(void **state)
{
    static const struct {
        enum role_pref roles[2];
        bool may_download[2];
    } cases[] = {
        {{ROLE_AUTO, ROLE_AUTO}, {true, true}},
        {{ROLE_AUTO, ROLE_WORKER}, {true, false}},
        {{ROLE_MASTER, ROLE_AUTO}, {true, false}},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        bool may_download[2] = {false, false};
        struct world *w = world_new(2, 2);
        w->on_action = note_early_downloads;
        w->ctx = may_download;
        for (size_t who = 0; who < 2; who++) {
            w->peer[who].cfg.role = cases[i].roles[who];
            w->peer[who].cfg.fix = true;
            w->peer[who].cfg.choose_version = true;
            w->peer[who].kubernetes[0] = '\0';
            world_start(w, who);
        }
        assert_true(world_run_ready(w, MOST_MS));
        assert_memory_equal(may_download, cases[i].may_download, sizeof may_download);
        world_free(w);
    }
}

static void test_a_workers_last_images_wait_for_kubeadm_init(void **state)
{
    struct preparations seen = {0};
    struct world *w = start_until(&seen, STEP_CA);
    size_t founder = seen.of_role[0][STEP_ROLE_MASTER] ? 0 : 1;
    assert_int_equal(seen.rests[founder], 1);
    assert_int_equal(seen.rests[!founder], 0);
    world_free(w);
}

static void test_a_candidate_gets_a_masters_images_if_init_hangs(void **state)
{
    struct preparations seen = {0};
    struct world *w = start_until(&seen, STEP_INIT);
    size_t other = seen.inits[0] ? 1 : 0;
    assert_int_equal(seen.rests[other], 1);
    assert_int_equal(seen.of_role[other][STEP_ROLE_MASTER], 0);
    world_run(w, 200000);
    assert_int_equal(seen.of_role[other][STEP_ROLE_MASTER], 1);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_init_that_always_fails),
        cmocka_unit_test(test_an_earlier_step_fails_as_well),
        cmocka_unit_test(test_another_one_founds),
        cmocka_unit_test(test_images_that_come_late),
        cmocka_unit_test(test_leaving_stops_the_last_download),
        cmocka_unit_test(test_a_retried_init_has_its_time),
        cmocka_unit_test(test_a_join_that_was_stopped),
        cmocka_unit_test(test_a_master_that_was_not_fit),
        cmocka_unit_test(test_a_refused_step_fails_the_host_at_once),
        cmocka_unit_test(test_a_look_that_began_before_it_was_mended),
        cmocka_unit_test(test_a_founder_without_an_address),
        cmocka_unit_test(test_a_member_that_starts_alone),
        cmocka_unit_test(test_a_member_is_mended_at_each_start),
        cmocka_unit_test(test_a_token_that_takes_minutes),
        cmocka_unit_test(test_what_a_step_waits_for),
        cmocka_unit_test(test_only_the_founder_waits_for_a_masters_images),
        cmocka_unit_test(test_only_a_possible_founder_may_download_layers_with_its_packages),
        cmocka_unit_test(test_a_workers_last_images_wait_for_kubeadm_init),
        cmocka_unit_test(test_a_candidate_gets_a_masters_images_if_init_hangs),
        cmocka_unit_test(test_a_master_that_starts_again_is_asked_for_the_nodes),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
