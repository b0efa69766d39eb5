/* Several masters in a group of nodes: how there come to be as many as are wanted, who acts for the cluster
 * when one of them is gone, and how one is replaced. Loss and partitions are the simulator's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/check/check.h"
#include "protocol/node/acting/acting_state.h"
#include "protocol/node/backup/backup_state.h"
#include "protocol/node/base/state.h"
#include "protocol/node/joining/joining_state.h"
#include "protocol/node/masters/masters_state.h"
#include "protocol/node/operations/operation.h"
#include "protocol/node/operations/operations_state.h"
#include "tests/unit/node_world.h"

#define READY_MS 60000
#define HOSTS    5 /* the third is too small for a master */
#define WALL_S   1700000000

struct seen {
    size_t runs[STEP_KIND_COUNT][WORLD_PEERS];
    int promote_code, demote_code, backup_code, tidy_code, rejoin_code, down_code;
    struct planes rejoined[WORLD_PEERS]; /* what each host was last told to reconnect to */
    struct planes tidied;                /* who was to stay in etcd at the last STEP_ETCD_TIDY */
    size_t backups_before_promotion;
    size_t apart;                 /* messages of the lease, and further statements */
    uint8_t blob[SUCCESSION_MAX]; /* of the last restore, signed as it is */
    size_t blob_bytes;
    uint8_t key[SHARES_KEY_BYTES];   /* of the last backup */
    char silent[STEP_ADDRESS_BYTES]; /* the API server there answers no worker */
};

/* As the executor does. */
static void seal(struct world *w, const struct step *step)
{
    struct seen *s = w->ctx;
    struct shares_list list;
    uint8_t random[SHARES_RANDOM_BYTES] = {7, 8};
    assert_int_equal(shares_decode(step->blob, step->blob_bytes, &list, NULL), 0);
    assert_int_equal(shares_seal(&list, step->backup_key, random, NULL), 0);
    free(w->holders);
    assert_int_equal(shares_encode(&list, &w->holders, &w->holders_bytes, NULL), 0);
    memcpy(s->key, step->backup_key, sizeof s->key);
}

static void watch(struct world *w, size_t who, const struct action *a)
{
    struct seen *s = w->ctx;
    if (a->kind != ACT_RUN)
        return;
    assert_int_equal(step_check(a->step, NULL), 0);
    s->runs[a->step->kind][who]++;
    if (a->step->kind == STEP_ETCD_REJOIN)
        assert_int_equal(planes_decode(a->step->blob, a->step->blob_bytes, &s->rejoined[who], NULL), 0);
    if (a->step->kind == STEP_ETCD_TIDY)
        assert_int_equal(planes_decode(a->step->blob, a->step->blob_bytes, &s->tidied, NULL), 0);
    if (a->step->kind == STEP_BACKUP)
        seal(w, a->step);
    if (a->step->kind == STEP_PROMOTE && !s->backups_before_promotion)
        for (size_t i = 0; i < w->count; i++)
            s->backups_before_promotion += s->runs[STEP_BACKUP][i];
    if (a->step->kind == STEP_JOIN && who >= HOSTS) /* it comes when the endpoint's own host is gone */
        assert_int_equal(s->runs[STEP_LEAD_TO_MASTER][who], 1);
    if (a->step->kind == STEP_PROMOTE || a->step->kind == STEP_RESTORE)
        assert_memory_equal(a->step->backup_key, s->key, sizeof s->key);
    if (a->step->kind != STEP_RESTORE)
        return;
    memcpy(s->blob, a->step->blob, a->step->blob_bytes);
    s->blob_bytes = a->step->blob_bytes;
}

static void fill(struct world *w, size_t who, struct step_result *r)
{
    struct seen *s = w->ctx;
    if (r->kind == STEP_RESTORE) {
        r->blob = s->blob;
        r->blob_bytes = s->blob_bytes;
    }
    if (r->kind == STEP_BACKUP)
        r->backup = (struct step_backup){WALL_S + w->now_ms / 1000, 5000, {1, 2}};
    if (r->kind == STEP_PROMOTE)
        r->code = s->promote_code;
    if (r->kind == STEP_DEMOTE && r->code == 0)
        r->code = s->demote_code;
    if (r->kind == STEP_BACKUP && r->code == 0)
        r->code = s->backup_code;
    if (r->kind == STEP_ETCD_TIDY)
        r->code = s->tidy_code;
    if (r->kind == STEP_ETCD_REJOIN && r->code == 0)
        r->code = s->rejoin_code;
    if (r->kind == STEP_ETCD_DOWN)
        r->code = s->down_code;
    if (r->kind == STEP_MOVE_PLANE)
        s->tidy_code = 0;
    if (r->kind == STEP_HEALTH && strcmp(w->peer[who].node->way->led, s->silent) == 0)
        r->findings[r->finding_count++] =
            (struct finding){.level = FINDING_RED, .check = "api", .detail = "refused", .next = "wait"};
}

static void count_apart(struct world *w, const struct world_mail *m)
{
    struct seen *s = w->ctx;
    struct pack_reader r;
    uint8_t *plain = NULL;
    size_t n = 0;
    if (!m->bytes || m->handed)
        return;
    world_open(w, m->bytes, m->n, &plain, &n);
    assert_int_equal(pack_open(&r, plain, n, 5, NULL), 0);
    pack_array(&r, 5, 16);
    s->apart += pack_uint(&r, MSG_COUNT) >= MSG_FURTHER;
    free(plain);
}

static struct world *formed(struct seen *s, size_t count, uint8_t masters)
{
    struct world *w = world_new(count, (uint32_t)count);
    memset(s, 0, sizeof *s);
    w->ctx = s;
    w->on_action = watch;
    w->on_result = fill;
    w->on_message = count_apart;
    for (size_t i = 0; i < count; i++) {
        w->peer[i].cfg.upkeep = true;
        if (i == count - 1)
            w->peer[i].cfg.masters = masters; /* one host that is told so is enough */
        world_start(w, i);
    }
    assert_true(world_run_ready(w, READY_MS));
    return w;
}

static const struct master_list *list_of(const struct world *w, size_t who)
{
    return &w->peer[who].node->masters.list;
}

static size_t acting(const struct world *w)
{
    size_t found = WORLD_PEERS;
    for (size_t i = 0; i < w->count; i++)
        if (w->peer[i].node && node_is_acting(w->peer[i].node)) {
            assert_int_equal(found, WORLD_PEERS); /* never two */
            found = i;
        }
    return found;
}

/* Everybody has the same list, of so many, and the same one acts for all. */
static void assert_agreed(const struct world *w, size_t masters)
{
    size_t who = acting(w);
    assert_in_range(who, 0, w->count - 1);
    for (size_t i = 0; i < w->count; i++) {
        if (!w->peer[i].node)
            continue;
        assert_true(masters_equal(list_of(w, i), list_of(w, who)));
        assert_int_equal(list_of(w, i)->count, masters);
        assert_true(peer_id_equal(&w->peer[i].node->acting.id, &w->peer[who].me->id));
    }
}

static bool is_master(const struct world *w, size_t who)
{
    for (size_t i = 0; i < w->count; i++)
        if (w->peer[i].node)
            return masters_has(w->peer[i].node, &w->peer[who].me->id);
    return false;
}

static size_t other_master(const struct world *w, size_t than)
{
    size_t i = 0;
    while (i == than || !is_master(w, i))
        i++;
    return i;
}

static void want(struct world *w, size_t who, uint32_t masters, int code)
{
    uint64_t replies = w->peer[who].replies;
    world_feed(w, who, &(struct node_event){.kind = EV_MASTERS, .masters = masters, .request = 9});
    world_run(w, 5000);
    assert_int_equal(w->peer[who].replies, replies + 1);
    assert_int_equal(w->peer[who].reply_code, code);
}

static void test_one_master_says_nothing_of_this(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    world_run(w, 300000);
    assert_int_equal(s.apart, 2 * (HOSTS - 1)); /* one RPC_BACKUP_STATUS of each worker, and its reply */
    assert_agreed(w, 1);
    for (size_t i = 0; i < HOSTS; i++)
        assert_null(w->peer[i].disk[STORE_MASTERS]);
    free(w->holders);
    world_free(w);
}

/* The last backup may be older than a hand edit, or than the key that encrypts Secrets. */
static void test_more_masters_are_made_from_a_new_backup(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 4, 0);
    size_t first = acting(w);
    world_feed(w, first, &(struct node_event){.kind = EV_BACKUP, .request = 8});
    world_run(w, 5000);
    assert_true(s.runs[STEP_BACKUP][first] > 0);
    size_t before = s.runs[STEP_BACKUP][first];
    want(w, first, 3, 0);
    world_run(w, 30000);
    assert_agreed(w, 3);
    assert_true(s.backups_before_promotion > before);
    free(w->holders);
    world_free(w);
}

static void test_the_host_with_the_configuration_creates_the_cluster(void **state)
{
    for (size_t holder = 0; holder < 2; holder++) {
        struct world *w = world_new(3, 3);
        w->peer[holder].config_digest = 42;
        for (size_t i = 0; i < 3; i++)
            world_start(w, i);
        assert_true(world_run_ready(w, READY_MS));
        assert_int_equal(acting(w), holder);
        world_free(w);
    }
}

static void test_three_are_made_one_at_a_time(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    struct node_status st;
    size_t promoted = 0;
    world_run(w, 30000);
    assert_agreed(w, 3);
    assert_false(is_master(w, 2));
    for (size_t i = 0; i < HOSTS; i++)
        promoted += s.runs[STEP_PROMOTE][i];
    assert_int_equal(promoted, 2);
    node_status_view(w->peer[2].node, w->now_ms, &st);
    assert_int_equal(st.masters, 3);
    assert_int_equal(st.masters_alive, 3);
    assert_int_equal(st.masters_wanted, 3);
    assert_string_equal(st.masters_missing, "");
    assert_int_equal(st.role, MEMBER_WORKER);
    free(w->holders);
    world_free(w);
}

static void test_a_user_of_any_member_wants_more_and_fewer(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    struct node_status st;
    want(w, 2, 4, KPEER_EINVAL);
    want(w, 2, 3, 0);
    world_run(w, 30000);
    assert_agreed(w, 3);
    want(w, acting(w), 5, 0);
    world_run(w, 120000);
    assert_agreed(w, 4); /* the fifth host is too small */
    node_status_view(w->peer[acting(w)].node, w->now_ms, &st);
    assert_non_null(strstr(st.masters_missing, "no other host is eligible"));
    want(w, 2, 1, 0);
    world_run(w, 200000);
    assert_agreed(w, 1);
    size_t demoted = 0;
    for (size_t i = 0; i < HOSTS; i++)
        demoted += s.runs[STEP_DEMOTE][i];
    assert_int_equal(demoted, 3);
    assert_true(world_run_ready(w, READY_MS));
    size_t master = acting(w);
    world_stop(w, master);
    world_run(w, 60000);
    node_status_view(w->peer[(master + 1) % HOSTS].node, w->now_ms, &st);
    assert_string_equal(st.error, "the master is unreachable"); /* and nothing of a majority of one */
    free(w->holders);
    world_free(w);
}

static void test_another_acts_when_one_is_gone(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    for (int round = 0; round < 4; round++) { /* the founder among them */
        size_t lost = acting(w);
        world_stop(w, lost);
        world_run(w, 12000);
        assert_agreed(w, 3);
        assert_int_not_equal(acting(w), lost);
        world_start(w, lost);
        world_run(w, 15000);
        assert_agreed(w, 3); /* it comes back, and nobody changes place */
        assert_int_not_equal(acting(w), lost);
        assert_true(world_run_ready(w, READY_MS));
    }
    free(w->holders);
    world_free(w);
}

static void test_a_kubeconfig_is_served_by_the_master_that_has_asked_for_it(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    assert_agreed(w, 3);
    size_t lost = acting(w);
    world_stop(w, lost);
    for (size_t i = 0; i < HOSTS; i++) {
        w->peer[i].replies = 0;
        if (i != lost)
            world_feed(w, i, &(struct node_event){.kind = EV_KUBECONFIG, .request = 1});
    }
    world_run(w, 60000);
    assert_int_equal(w->peer[acting(w)].replies, 1);
    assert_int_equal(w->peer[acting(w)].reply_code, 0);
    free(w->holders);
    world_free(w);
}

/* Also without the first master, which gets the key when it returns: it knows the list, and so who may change
 * it. */
static void test_any_master_rotates_the_key(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    size_t first = acting(w);
    world_stop(w, first);
    world_run(w, 12000);
    size_t who = acting(w);
    w->on_message = NULL; /* it opens with the old key alone */
    world_feed(w, who, &(struct node_event){.kind = EV_ROTATE, .request = 7});
    world_run(w, 90000);
    assert_int_equal(w->peer[who].reply_code, 0);
    uint32_t epoch = keyring_newest(&w->peer[who].node->ring);
    assert_true(epoch > 1);
    world_start(w, first);
    world_run(w, 20000);
    for (size_t i = 0; i < HOSTS; i++)
        assert_int_equal(keyring_newest(&w->peer[i].node->ring), epoch);
    assert_agreed(w, 3);
    free(w->holders);
    world_free(w);
}

static size_t add_newcomer(struct world *w)
{
    uint8_t seed[32] = {99};
    size_t new = w->count++;
    w->peer[new].cfg = w->peer[0].cfg;
    assert_int_equal(identity_new(&w->peer[new].me, seed, NULL), 0);
    strcpy(w->peer[new].cfg.name, "newcomer");
    strcpy(w->peer[new].address, "192.168.56.99");
    strcpy(w->peer[new].kubernetes, "v1.20.2");
    world_start(w, new);
    return new;
}

/* A worker is served by whoever acts, the founder or not. */
static void test_a_newcomer_joins_by_any_master(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    world_stop(w, acting(w));
    world_run(w, 12000);
    add_newcomer(w);
    assert_true(world_run_ready(w, READY_MS));
    assert_agreed(w, 3);
    free(w->holders);
    world_free(w);
}

/* While the newcomer joins, a change of the list lets the founder act again. */
static void test_who_made_a_token_revokes_it(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    size_t founder = acting(w);
    world_stop(w, founder);
    world_run(w, 12000);
    world_start(w, founder);
    assert_true(world_run_ready(w, READY_MS));
    size_t issuer = acting(w);
    assert_int_not_equal(issuer, founder);
    w->slow = STEP_JOIN;
    size_t new = add_newcomer(w);
    world_run(w, 15000);
    assert_int_equal(s.runs[STEP_JOIN][new], 1);
    want(w, issuer, 5, 0);
    world_run(w, 30000);
    assert_int_not_equal(acting(w), issuer);
    assert_int_equal(s.runs[STEP_TOKEN_REVOKE][issuer], 0);
    struct step_result joined = {.id = w->slow_step, .kind = STEP_JOIN};
    world_feed(w, new, &(struct node_event){.kind = EV_STEP_DONE, .result = &joined});
    assert_true(world_run_ready(w, READY_MS));
    assert_int_equal(s.runs[STEP_TOKEN_REVOKE][issuer], 1);
    free(w->holders);
    world_free(w);
}

/* A master is removed while the step for an earlier change of etcd is still running. */
static void test_each_removed_master_leaves_etcd(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    size_t master = acting(w);
    w->slow = STEP_ETCD_TIDY;
    want(w, master, 1, 0);
    world_run(w, 10000);
    assert_agreed(w, 1);
    assert_true(s.tidied.count > 1);
    w->slow = STEP_NONE;
    struct step_result done = {.id = w->slow_step, .kind = STEP_ETCD_TIDY};
    world_feed(w, master, &(struct node_event){.kind = EV_STEP_DONE, .result = &done});
    world_run(w, 5000);
    assert_int_equal(s.tidied.count, 1);
    free(w->holders);
    world_free(w);
}

static void test_one_that_stays_away_is_replaced(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    size_t lost = other_master(w, acting(w));
    world_stop(w, lost);
    world_run(w, 590000);
    assert_true(is_master(w, lost));
    world_run(w, 60000);
    assert_false(is_master(w, lost));
    assert_agreed(w, 3);
    assert_true(s.runs[STEP_ETCD_TIDY][acting(w)] > 0);
    world_start(w, lost); /* its control plane is of no use any more; its Node is */
    world_run(w, 100000);
    assert_int_equal(s.runs[STEP_DEMOTE][lost], 1);
    assert_true(world_run_ready(w, READY_MS));
    assert_agreed(w, 3);
    free(w->holders);
    world_free(w);
}

static void test_without_a_majority_nobody_acts(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    struct node_status st;
    world_run(w, 30000);
    size_t left = acting(w), lost[2] = {other_master(w, left)};
    lost[1] = other_master(w, left) == lost[0] ? lost[0] + 1 : 0;
    while (lost[1] == left || !is_master(w, lost[1]))
        lost[1]++;
    world_stop(w, lost[0]);
    world_stop(w, lost[1]);
    world_run(w, 700000); /* also after the time in which one would be replaced */
    assert_int_equal(acting(w), WORLD_PEERS);
    node_status_view(w->peer[left].node, w->now_ms, &st);
    assert_non_null(strstr(st.masters_missing, "not a majority"));
    assert_int_equal(st.wrong, MATTER_MASTER);
    assert_false(st.healthy);
    world_start(w, lost[0]);
    world_run(w, 20000);
    assert_in_range(acting(w), 0, HOSTS - 1);
    free(w->holders);
    world_free(w);
}

/* A backup begins a new row of lists; what is left of the old masters is of no use to it. */
static void test_restored_where_a_majority_is_lost(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    static const struct step_backup newest;
    world_run(w, 150000); /* so long the holders of shares wait for it themselves */
    size_t left = acting(w), heir = 0;
    while (is_master(w, heir) || heir == 2)
        heir++;
    world_feed(w, heir, &(struct node_event){.kind = EV_RESTORE, .backup = &newest, .request = 3});
    world_run(w, 1000);
    assert_int_equal(w->peer[heir].reply_code, KPEER_EREFUSED); /* they are alive */
    for (size_t i = 0; i < HOSTS; i++)
        if (i != left && masters_has(w->peer[heir].node, &w->peer[i].me->id))
            world_stop(w, i);
    world_run(w, 20000);
    world_feed(w, heir, &(struct node_event){.kind = EV_RESTORE, .backup = &newest, .request = 4});
    world_run(w, 200000);
    assert_int_equal(w->peer[heir].reply_code, 0);
    assert_int_equal(acting(w), heir);
    assert_int_equal(w->peer[left].node->masters.base.succession, 1);
    assert_int_equal(s.runs[STEP_DEMOTE][left], 1);
    assert_true(masters_equal(list_of(w, left), list_of(w, heir)));

    /* A founder that becomes a master again has no outdated control plane. */
    struct node_status status;
    assert_true(work_is_founder(w->peer[left].node));
    for (size_t i = 0; i < HOSTS; i++)
        if (!w->peer[i].node)
            world_start(w, i);
    world_run(w, 200000);
    want(w, heir, 5, 0);
    world_run(w, 200000);
    assert_true(is_master(w, left));
    assert_int_not_equal(acting(w), left);
    node_status_view(w->peer[left].node, w->now_ms, &status);
    assert_string_equal(status.error, "");
    assert_true(status.healthy);
    free(w->holders);
    world_free(w);
}

static void test_a_master_leaves_like_a_worker(void **state)
{
    struct seen s;
    for (int which = 0; which < 2; which++) {
        struct world *w = formed(&s, HOSTS, 3);
        while (list_of(w, 0)->count < 3)
            world_run(w, 1000);
        world_run(w, 3000); /* etcd was tidied a moment ago */
        size_t who = which ? acting(w) : other_master(w, acting(w));
        world_feed(w, who, &(struct node_event){.kind = EV_LEAVE, .request = 5});
        world_run(w, 15000);
        assert_int_equal(w->peer[who].reply_code, 0);
        assert_true(w->peer[who].stopped);
        world_stop(w, who);
        world_run(w, 60000);
        assert_false(is_master(w, who));
        assert_agreed(w, 3); /* another one is there for it */
        free(w->holders);
        world_free(w);
    }
}

static void test_all_start_again(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    uint32_t number = list_of(w, 0)->number;
    for (size_t i = 0; i < HOSTS; i++)
        world_stop(w, i);
    for (size_t i = 0; i < HOSTS; i++)
        world_start(w, i);
    assert_true(world_run_ready(w, READY_MS));
    world_run(w, 15000);
    assert_agreed(w, 3);
    assert_int_equal(list_of(w, 0)->number, number);
    free(w->holders);
    world_free(w);
}

static void readdress(struct world *w, size_t who, const char *network)
{
    struct node_event ev = {.kind = EV_ADDRESS, .interface = "eth1"};
    snprintf(ev.address, sizeof ev.address, "%s.%zu", network, 11 + who);
    memcpy(w->peer[who].address, ev.address, sizeof ev.address);
    world_feed(w, who, &ev);
}

/* Each host reaches the API at an address that a master has now, a master at its own. */
static void assert_led(const struct world *w)
{
    for (size_t i = 0; i < w->count; i++) {
        const struct node *n = w->peer[i].node;
        size_t to = 0;
        while (to < w->count && strcmp(w->peer[to].address, n->way->led) != 0)
            to++;
        assert_in_range(to, 0, w->count - 1);
        assert_true(is_master(w, to));
        if (is_master(w, i))
            assert_int_equal(to, i);
    }
}

static void test_a_master_that_is_upgraded_uses_another_one(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    size_t who = acting(w);
    struct node *n = w->peer[who].node;
    n->running[RUNNING_MAX - 1] = (struct running){.id = UINT32_MAX, .task = TASK_UPGRADE_HOST};
    world_run(w, 3000);
    assert_string_not_equal(n->way->led, w->peer[who].address);
    n->running[RUNNING_MAX - 1].id = 0;
    world_run(w, 3000);
    assert_led(w);
    free(w->holders);
    world_free(w);
}

static void test_a_worker_avoids_a_master_that_is_reconfigured(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    size_t who = 0;
    world_run(w, 30000);
    while (is_master(w, who))
        who++;
    const struct node *n = w->peer[who].node;
    char before[STEP_ADDRESS_BYTES];
    memcpy(before, n->way->led, sizeof before);
    struct operation_plan *plan = calloc(1, sizeof *plan);
    assert_non_null(plan);
    plan->at = (struct plan_version){1, 1};
    plan->id = 1;
    plan->state = OPERATION_ENDED;
    n->operation->plan = plan;
    for (int own = 0; own <= 1; own++) {
        const struct rpc avoid = {
            8 + (uint64_t)own, RPC_TASK,
            .task = {TASK_CONFIG_AVOID, plan->at, .host = own ? n->way->to : n->me->id}};
        task_serve(w->peer[who].node, operation_driver(n), &avoid);
        world_run(w, 3000);
        assert_int_equal(strcmp(n->way->led, before) != 0, own);
    }
    free(w->holders);
    world_free(w);
}

static void test_a_worker_leaves_a_master_whose_api_is_silent(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    size_t who = 0;
    world_run(w, 30000);
    while (is_master(w, who))
        who++;
    const struct node *n = w->peer[who].node;
    w->peer[who].node->cfg.health_ms = 20000;
    for (size_t i = 0; i < 3; i++) {
        memcpy(s.silent, n->way->led, sizeof s.silent);
        world_run(w, 25000);
        assert_string_not_equal(n->way->led, s.silent);
        assert_led(w);
    }
    free(w->holders);
    world_free(w);
}

static size_t runs_of(const struct seen *s, enum step_kind kind)
{
    size_t sum = 0;
    for (size_t i = 0; i < WORLD_PEERS; i++)
        sum += s->runs[kind][i];
    return sum;
}

static void assert_well(struct world *w, size_t masters)
{
    assert_agreed(w, masters);
    assert_true(world_run_ready(w, READY_MS));
    for (size_t i = 0; i < w->count; i++) {
        struct node_status st;
        node_status_view(w->peer[i].node, w->now_ms, &st);
        assert_string_equal(st.error, "");
    }
    assert_led(w);
}

static void test_masters_stay_masters_at_new_addresses(void **state)
{
    struct seen s;
    for (size_t count = 1; count <= 3; count++) {
        struct world *w = formed(&s, HOSTS, 3);
        world_run(w, 30000);
        uint32_t list = list_of(w, 0)->number;
        for (size_t i = 0, moved = 0; moved < count; i++)
            if (is_master(w, i) && ++moved)
                readdress(w, i, "192.168.99");
        world_run(w, 700000);
        assert_well(w, 3);
        assert_int_equal(list_of(w, 0)->number, list);
        assert_int_equal(runs_of(&s, STEP_MOVE_MEMBER), count);
        assert_true(runs_of(&s, STEP_ETCD_REJOIN) >= count);
        assert_int_equal(runs_of(&s, STEP_MOVE_PLANE) + runs_of(&s, STEP_DEMOTE), 0);
        free(w->holders);
        world_free(w);
    }
}

/* The laptop with all of them moves to another network. */
static void test_all_addresses_change_at_once(void **state)
{
    struct seen s;
    for (uint8_t masters = 1; masters <= 3; masters += 2) {
        struct world *w = formed(&s, HOSTS, masters);
        world_run(w, 15000);
        for (size_t i = 0; i < HOSTS; i++)
            readdress(w, i, "172.20.7");
        world_run(w, 20000);
        assert_well(w, masters);
        assert_int_equal(runs_of(&s, masters == 1 ? STEP_MOVE_PLANE : STEP_MOVE_MEMBER), masters);
        free(w->holders);
        world_free(w);
    }
}

static void test_a_master_learns_of_one_that_moves_later(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    size_t first = acting(w), later = other_master(w, first);
    w->slow = STEP_ETCD_REJOIN;
    readdress(w, first, "192.168.99");
    world_run(w, 10000);
    w->peer[later].node->work->retry_ms = w->now_ms + 60000; /* the world has one slow step at a time */
    readdress(w, later, "192.168.99");
    world_run(w, 3000);
    assert_string_equal(planes_find(&s.rejoined[first], w->peer[later].cfg.name)->address,
                        w->peer[later].address);
    assert_int_equal(s.runs[STEP_MOVE_MEMBER][first], 1);
    free(w->holders);
    world_free(w);
}

static void test_a_move_cancels_a_backup(void **state)
{
    struct seen s;
    for (uint8_t masters = 1; masters <= 3; masters += 2) {
        struct world *w = formed(&s, HOSTS, masters);
        world_run(w, 30000);
        size_t who = acting(w);
        w->slow = STEP_BACKUP;
        world_feed(w, who, &(struct node_event){.kind = EV_BACKUP, .request = 8});
        readdress(w, who, "192.168.99");
        world_run(w, 3000);
        assert_int_equal(w->peer[who].reply_code, KPEER_ESTATE);
        assert_non_null(strstr(w->peer[who].reply, "new address"));
        free(w->holders);
        world_free(w);
    }
}

static void test_no_backup_starts_during_a_move(void **state)
{
    static const enum step_kind kinds[] = {STEP_MOVE_PLANE, STEP_MOVE_MEMBER, STEP_ETCD_REJOIN};
    struct seen s;
    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        struct world *w = formed(&s, HOSTS, kinds[i] == STEP_MOVE_PLANE ? 1 : 3);
        world_run(w, 30000);
        size_t who = acting(w), before = runs_of(&s, STEP_BACKUP);
        w->peer[who].node->cfg.backup_ms = 3600000;
        w->peer[who].node->backup->due_ms = w->now_ms + 1000;
        w->slow = kinds[i];
        readdress(w, who, "192.168.99");
        world_run(w, 10000);
        world_feed(w, who, &(struct node_event){.kind = EV_BACKUP, .request = 8});
        assert_non_null(strstr(w->peer[who].reply, "new address"));
        assert_int_equal(runs_of(&s, STEP_BACKUP), before);
        const struct step_result done = {.id = w->slow_step, .kind = kinds[i]};
        w->slow = STEP_NONE;
        world_feed(w, who, &(struct node_event){.kind = EV_STEP_DONE, .result = &done});
        world_run(w, 10000);
        assert_int_equal(runs_of(&s, STEP_BACKUP), before + 1);
        free(w->holders);
        world_free(w);
    }
}

/* Its files name the address that it had for a moment. */
static void test_a_host_moves_back_after_a_restart(void **state)
{
    static const enum step_kind kinds[] = {STEP_MOVE_PLANE, STEP_MOVE_MEMBER, STEP_MOVE};
    struct seen s;
    for (size_t i = 0; i < 2 * COUNT_OF(kinds); i++) {
        enum step_kind kind = kinds[i / 2];
        struct world *w = formed(&s, HOSTS, kind == STEP_MOVE_MEMBER ? 3 : 1);
        char old[STEP_ADDRESS_BYTES];
        world_run(w, 30000);
        size_t who = (acting(w) + (kind == STEP_MOVE)) % HOSTS;
        memcpy(old, w->peer[who].address, sizeof old);
        w->slow = i % 2 ? kind : STEP_NONE; /* interrupted, or not */
        readdress(w, who, "192.168.99");
        world_run(w, 10000);
        if (w->slow == STEP_MOVE_PLANE || w->slow == STEP_MOVE_MEMBER)
            assert_int_equal(w->peer[who].node->self->profile.phase, PHASE_INITIALISING);
        world_stop(w, who);
        w->slow = STEP_NONE;
        memcpy(w->peer[who].address, old, sizeof old);
        world_start(w, who);
        world_run(w, 30000);
        assert_int_equal(s.runs[kind][who], 2);
        free(w->holders);
        world_free(w);
    }
}

/* Its hosts may only be overloaded, and a new etcd cluster could lack the last writes. */
static void test_masters_that_are_slow_to_move_stay(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    s.rejoin_code = KPEER_ETIMEOUT;
    for (size_t i = 0; i < HOSTS; i++)
        readdress(w, i, "192.168.99");
    world_run(w, 900000);
    s.rejoin_code = 0;
    world_run(w, 130000);
    assert_well(w, 3);
    assert_int_equal(runs_of(&s, STEP_MOVE_PLANE) + runs_of(&s, STEP_DEMOTE), 0);
    free(w->holders);
    world_free(w);
}

/* ---- no needless replacement ---- */

static void test_a_master_whose_etcd_is_healthy_stays(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    size_t silent = other_master(w, acting(w));
    s.down_code = KPEER_ESTATE;
    world_stop(w, silent);
    world_run(w, 1300000);
    assert_true(is_master(w, silent));
    assert_int_equal(runs_of(&s, STEP_ETCD_DOWN), 2);
    s.down_code = 0;
    world_run(w, 600000);
    assert_false(is_master(w, silent));
    free(w->holders);
    world_free(w);
}

/* A switch is off for a quarter of an hour, with all hosts or with all but two masters. The workers' ports
 * return first. */
static void test_hosts_return_port_by_port(void **state)
{
    struct seen s;
    for (int whole = 0; whole <= 1; whole++) {
        struct world *w = formed(&s, HOSTS, 3);
        world_run(w, 30000);
        size_t last = other_master(w, acting(w));
        uint32_t list = list_of(w, 0)->number;
        for (size_t i = 0; i < HOSTS; i++)
            w->peer[i].cut = whole || i == last || !is_master(w, i);
        world_run(w, 900000);
        for (size_t i = 0; i < HOSTS; i++)
            w->peer[i].cut = i == last;
        world_run(w, 45000);
        w->peer[last].cut = false;
        world_run(w, 120000);
        assert_agreed(w, 3);
        assert_int_equal(list_of(w, 0)->number, list);
        free(w->holders);
        world_free(w);
    }
}

static void test_a_master_without_an_address_keeps_its_api_server(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    size_t who = acting(w), before = s.runs[STEP_LEAD_TO_MASTER][who];
    world_feed(w, who, &(struct node_event){.kind = EV_ADDRESS});
    world_run(w, 1000);
    assert_int_equal(s.runs[STEP_LEAD_TO_MASTER][who], before);
    free(w->holders);
    world_free(w);
}

static void test_a_worker_stays_with_a_master_that_is_only_suspect(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    size_t who = 0, master = 0;
    world_run(w, 30000);
    while (is_master(w, who))
        who++;
    const struct node *n = w->peer[who].node;
    while (strcmp(w->peer[master].address, n->way->led) != 0)
        master++;
    w->peer[master].cut = true;
    for (int i = 0; i < 1000 && node_member(n, &w->peer[master].me->id)->state == STATE_ALIVE; i++)
        world_run(w, 10);
    assert_int_equal(node_member(n, &w->peer[master].me->id)->state, STATE_SUSPECT);
    assert_string_equal(n->way->led, w->peer[master].address);
    world_run(w, 1000);
    assert_string_not_equal(n->way->led, w->peer[master].address);
    free(w->holders);
    world_free(w);
}

/* Otherwise a control plane would be started on one busy host after the other. */
static void test_a_promotion_survives_a_brief_silence(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    w->slow = STEP_PROMOTE;
    want(w, 0, 3, 0);
    world_run(w, 10000);
    const struct plan *p = w->peer[acting(w)].node->plan;
    uint64_t order = p->order.number;
    size_t who = 0;
    while (!s.runs[STEP_PROMOTE][who])
        who++;
    w->peer[who].cut = true;
    world_run(w, 10000);
    assert_true(order && p->order.number == order);
    world_run(w, 15000);
    assert_int_equal(p->order.number, 0);
    free(w->holders);
    world_free(w);
}

static void test_a_promotion_that_fails_is_tried_elsewhere(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    size_t tried = 0;
    struct node_status st;
    s.promote_code = KPEER_EIO;
    want(w, 0, 3, 0);
    world_run(w, 600000);
    assert_agreed(w, 1);
    for (size_t i = 0; i < HOSTS; i++)
        tried += s.runs[STEP_PROMOTE][i] > 0;
    assert_int_equal(tried, 3);
    node_status_view(w->peer[acting(w)].node, w->now_ms, &st);
    assert_non_null(strstr(st.masters_missing, "could not be made a master"));
    s.promote_code = 0;
    world_run(w, 3600000);
    assert_agreed(w, 3);
    free(w->holders);
    world_free(w);
}

/* An interrupted promotion has left a control plane. After its removal, the host verifies its Node again. */
static void test_a_promotion_waits_for_a_demoted_host(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    size_t master = acting(w), demoted = HOSTS;

    for (size_t i = 0; i < HOSTS; i++)
        if (i != master)
            masters_keep_plane(w->peer[i].node, NULL);
    w->slow = STEP_PROVE;
    want(w, master, 3, 0);
    world_run(w, 20000);
    for (size_t i = 0; i < HOSTS; i++)
        demoted = s.runs[STEP_DEMOTE][i] ? i : demoted;
    assert_int_not_equal(demoted, HOSTS);
    assert_string_equal(w->peer[master].node->plan->error, "");
    const struct step_result proven = {
        .id = w->slow_step, .kind = STEP_PROVE, .health.pod_address = "10.244.9.2"};
    w->slow = STEP_NONE;
    world_feed(w, demoted, &(struct node_event){.kind = EV_STEP_DONE, .result = &proven});
    world_run(w, 30000);
    assert_agreed(w, 3);
    assert_true(is_master(w, demoted));
    free(w->holders);
    world_free(w);
}

/* A promotion blocks all operations, also the repair that the demotion needs. */
static void test_a_promotion_ends_if_the_former_control_plane_stays(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    size_t master = acting(w);
    const struct plan *plan = w->peer[master].node->plan;

    for (size_t i = 0; i < HOSTS; i++)
        if (i != master)
            masters_keep_plane(w->peer[i].node, NULL);
    s.demote_code = KPEER_EIO;
    want(w, master, 3, 0);
    world_run(w, 20000);
    assert_int_equal(plan->order.number, 0);
    assert_non_null(strstr(plan->error, "could not be made a master"));
    free(w->holders);
    world_free(w);
}

/* After a failed promotion, the host's cleanup and the master's next order are due at the same time. */
static void test_a_new_order_waits_for_a_demoted_host(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    size_t master = acting(w), who = HOSTS;
    const struct plan *plan = w->peer[master].node->plan;

    for (size_t i = 0, candidates = 0; i < HOSTS; i++)
        if (i != master && check_fit_for_master(&w->peer[i].node->self->profile) && ++candidates > 2)
            world_stop(w, i);
    want(w, master, 3, 0);
    world_run(w, 30000);
    want(w, master, 1, 0);
    world_run(w, 300000);
    assert_agreed(w, 1);

    w->slow = STEP_PROMOTE;
    memset(s.runs, 0, sizeof s.runs);
    want(w, master, 3, 0);
    world_run(w, 10000);
    for (size_t i = 0; i < HOSTS; i++)
        who = s.runs[STEP_PROMOTE][i] ? i : who;
    struct step_result done = {.id = w->slow_step, .kind = STEP_PROMOTE};
    w->slow = STEP_NONE;
    world_feed(w, who, &(struct node_event){.kind = EV_STEP_DONE, .result = &done});
    s.promote_code = KPEER_EIO; /* the second promotion fails once */
    for (int i = 0; i < 600 && !plan->error[0]; i++)
        world_run(w, 100);
    for (size_t i = 0; i < HOSTS; i++)
        who = w->peer[i].node && peer_id_equal(&w->peer[i].me->id, &plan->who) ? i : who;
    assert_int_equal(plan->failures, 1);

    s.promote_code = 0;
    w->slow = STEP_DEMOTE;
    w->slow_step = 0;
    for (int i = 0; i < 2000 && !w->slow_step; i++)
        world_run(w, 100);
    world_run(w, 10000);
    done = (struct step_result){.id = w->slow_step, .kind = STEP_DEMOTE};
    w->slow = STEP_PROVE;
    world_feed(w, who, &(struct node_event){.kind = EV_STEP_DONE, .result = &done});
    world_run(w, 5000);
    assert_int_equal(w->peer[who].node->masters_task->order.number, plan->order.number);
    assert_int_equal(plan->failures, 1);
    free(w->holders);
    world_free(w);
}

/* The new master goes on saying that it is at it: that, too, has an end. */
static void test_a_promotion_that_never_ends_is_given_up(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    w->slow = STEP_PROMOTE;
    want(w, 0, 3, 0);
    world_run(w, 25 * 60000);
    assert_int_equal(w->peer[acting(w)].node->plan->failures, 0);
    world_run(w, 10 * 60000);
    assert_int_equal(w->peer[acting(w)].node->plan->failures, 1);
    assert_non_null(strstr(w->peer[acting(w)].node->plan->error, "it takes more than 30 minutes"));
    free(w->holders);
    world_free(w);
}

static void test_a_promotion_that_nobody_wants_any_more_ends(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    size_t under_way = 0;
    w->slow = STEP_PROMOTE;
    want(w, 0, 3, 0);
    world_run(w, 60000);
    for (size_t i = 0; i < HOSTS; i++)
        under_way += w->peer[i].node->masters_task->step != 0;
    assert_int_equal(under_way, 1);
    want(w, 0, 1, 0);
    for (size_t i = 0; i < HOSTS; i++)
        assert_int_equal(w->peer[i].node->masters_task->step, 0);
    world_run(w, 600000);
    assert_agreed(w, 1);
    free(w->holders);
    world_free(w);
}

/* Its order comes while it still copies the backup. */
static void test_a_promotion_begins_when_the_copy_is_there(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    size_t who = HOSTS;
    w->slow = STEP_BACKUP_COPY;
    want(w, 0, 3, 0);
    world_run(w, 5000);
    for (size_t i = 0; i < HOSTS; i++)
        who = w->peer[i].node->masters_task->order.number ? i : who;
    assert_true(who < HOSTS);
    assert_int_equal(s.runs[STEP_PROMOTE][who], 0);
    const struct node *n = w->peer[who].node;
    const struct step_result copied = {
        .id = n->backup->step, .kind = STEP_BACKUP_COPY, .backup = n->masters_task->order.promote.backup};
    world_feed(w, who, &(struct node_event){.kind = EV_STEP_DONE, .result = &copied});
    assert_int_equal(s.runs[STEP_PROMOTE][who], 1);
    free(w->holders);
    world_free(w);
}

/* Two masters are worse than one: neither may be lost. */
static void test_one_more_alone_is_none(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 3, 0); /* the third is too small */
    struct node_status st;
    want(w, 2, 3, 0);
    world_run(w, 120000);
    assert_agreed(w, 1);
    for (size_t i = 0; i < 3; i++) { /* each host tells why */
        node_status_view(w->peer[i].node, w->now_ms, &st);
        assert_int_equal(st.masters_wanted, 3);
        assert_non_null(strstr(st.masters_missing, "is eligible, and two masters"));
        assert_non_null(strstr(st.masters_missing, "CPUs")); /* and what the other one lacks */
        assert_non_null(strstr(st.masters_hint, "let another host join"));
    }
    free(w->holders);
    world_free(w);
}

/* What a master is made from cannot be had: that is told, and tried again after a while. */
static void test_a_backup_that_fails_is_not_repeated_each_second(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    struct node_status st;
    s.backup_code = KPEER_EIO;
    want(w, 0, 3, 0);
    world_run(w, 600000);
    assert_in_range(s.runs[STEP_BACKUP][acting(w)], 2, 12);
    node_status_view(w->peer[2].node, w->now_ms, &st);
    assert_non_null(strstr(st.masters_missing, "backup"));
    s.backup_code = 0;
    world_run(w, 3600000);
    assert_agreed(w, 3);
    free(w->holders);
    world_free(w);
}

/* etcd counts on a host that was never a master and is gone for good: the only master goes on by itself. */
static void test_the_only_master_gets_its_etcd_back(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    s.tidy_code = KPEER_ETIMEOUT;
    want(w, 0, 1, 0);
    world_run(w, 500000);
    size_t who = acting(w);
    assert_int_equal(s.runs[STEP_MOVE_PLANE][who], 0);
    world_run(w, 200000);
    assert_int_equal(s.runs[STEP_MOVE_PLANE][who], 1);
    free(w->holders);
    world_free(w);
}

static void test_an_upgrade_and_a_new_master_wait_for_each_other(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 0);
    world_run(w, 1000);
    size_t first = acting(w);
    struct node *n = w->peer[first].node;
    struct operation_order order = {ORDER_START, 1, .kind = OPERATION_UPGRADE};
    const struct node_event operate = {.kind = EV_OPERATE, .operation = &order, .request = 8};
    w->slow = STEP_UPGRADE_LOOK;
    world_feed(w, first, &operate);
    world_run(w, 5000);
    want(w, first, 3, KPEER_ESTATE);
    n->operation->dismissed = order.id; /* as if an older member asked */
    want(w, first, 3, 0);
    world_run(w, 60000);
    assert_agreed(w, 1);
    order.verb = ORDER_CANCEL;
    world_feed(w, first, &operate);
    for (int i = 0; i < 1000 && !n->plan->order.number; i++)
        world_run(w, 10);
    assert_true(n->plan->order.number != 0);
    order = (struct operation_order){ORDER_START, 2, .kind = OPERATION_UPGRADE};
    world_feed(w, first, &operate);
    world_run(w, 10);
    assert_int_equal(w->peer[first].reply_code, KPEER_ESTATE);
    world_run(w, 60000);
    assert_agreed(w, 3);
    free(w->holders);
    world_free(w);
}

/* The proof of their lists has an end; before it is reached, nothing is begun that could not be ended. */
static void test_masters_that_changed_too_often_stay(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    int code = 0;
    world_run(w, 30000);
    for (uint32_t i = 0; i < 600 && code != KPEER_ELIMIT; i++) {
        size_t who = other_master(w, WORLD_PEERS);
        world_feed(w, who, &(struct node_event){.kind = EV_MASTERS, .masters = i % 2 ? 3 : 5, .request = 9});
        world_run(w, 3000);
        code = w->peer[who].reply_code;
    }
    assert_int_equal(code, KPEER_ELIMIT);
    uint32_t number = list_of(w, 0)->number;
    assert_in_range(number, 100, 400);
    world_run(w, 60000);
    assert_int_equal(list_of(w, 0)->number, number);
    assert_in_range(acting(w), 0, HOSTS - 1);
    assert_true(world_run_ready(w, READY_MS));
    free(w->holders);
    world_free(w);
}

static void restart_with_withheld(struct world *w, size_t who, uint32_t capabilities)
{
    world_stop(w, who);
    w->peer[who].cfg.withheld = capabilities;
    world_start(w, who);
}

static void test_masters_that_are_too_old_keep_their_place_until_their_upgrade(void **state)
{
    struct seen s;
    struct world *w = formed(&s, HOSTS, 3);
    world_run(w, 30000);
    const uint32_t number = list_of(w, 0)->number;
    assert_int_equal(list_of(w, 0)->count, 3);
    for (size_t i = 0; i < HOSTS; i++)
        restart_with_withheld(w, i, CAPABILITIES_REQUIRED);
    for (size_t i = 0; i < HOSTS; i++) {
        restart_with_withheld(w, i, 0);
        world_run(w, 30000);
        assert_true(acting(w) < HOSTS);
    }
    assert_int_equal(list_of(w, 0)->number, number);
    assert_int_equal(runs_of(&s, STEP_DEMOTE), 0);
    free(w->holders);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_master_says_nothing_of_this),
        cmocka_unit_test(test_more_masters_are_made_from_a_new_backup),
        cmocka_unit_test(test_the_host_with_the_configuration_creates_the_cluster),
        cmocka_unit_test(test_three_are_made_one_at_a_time),
        cmocka_unit_test(test_a_user_of_any_member_wants_more_and_fewer),
        cmocka_unit_test(test_another_acts_when_one_is_gone),
        cmocka_unit_test(test_a_kubeconfig_is_served_by_the_master_that_has_asked_for_it),
        cmocka_unit_test(test_any_master_rotates_the_key),
        cmocka_unit_test(test_a_newcomer_joins_by_any_master),
        cmocka_unit_test(test_who_made_a_token_revokes_it),
        cmocka_unit_test(test_each_removed_master_leaves_etcd),
        cmocka_unit_test(test_one_that_stays_away_is_replaced),
        cmocka_unit_test(test_without_a_majority_nobody_acts),
        cmocka_unit_test(test_restored_where_a_majority_is_lost),
        cmocka_unit_test(test_a_master_leaves_like_a_worker),
        cmocka_unit_test(test_all_start_again),
        cmocka_unit_test(test_a_master_that_is_upgraded_uses_another_one),
        cmocka_unit_test(test_a_worker_avoids_a_master_that_is_reconfigured),
        cmocka_unit_test(test_masters_that_are_too_old_keep_their_place_until_their_upgrade),
        cmocka_unit_test(test_a_worker_leaves_a_master_whose_api_is_silent),
        cmocka_unit_test(test_masters_stay_masters_at_new_addresses),
        cmocka_unit_test(test_a_master_learns_of_one_that_moves_later),
        cmocka_unit_test(test_a_move_cancels_a_backup),
        cmocka_unit_test(test_no_backup_starts_during_a_move),
        cmocka_unit_test(test_a_host_moves_back_after_a_restart),
        cmocka_unit_test(test_masters_that_are_slow_to_move_stay),
        cmocka_unit_test(test_a_master_whose_etcd_is_healthy_stays),
        cmocka_unit_test(test_hosts_return_port_by_port),
        cmocka_unit_test(test_a_worker_stays_with_a_master_that_is_only_suspect),
        cmocka_unit_test(test_a_master_without_an_address_keeps_its_api_server),
        cmocka_unit_test(test_a_promotion_survives_a_brief_silence),
        cmocka_unit_test(test_all_addresses_change_at_once),
        cmocka_unit_test(test_a_promotion_that_fails_is_tried_elsewhere),
        cmocka_unit_test(test_a_promotion_waits_for_a_demoted_host),
        cmocka_unit_test(test_a_promotion_ends_if_the_former_control_plane_stays),
        cmocka_unit_test(test_a_new_order_waits_for_a_demoted_host),
        cmocka_unit_test(test_a_promotion_that_never_ends_is_given_up),
        cmocka_unit_test(test_a_promotion_that_nobody_wants_any_more_ends),
        cmocka_unit_test(test_a_promotion_begins_when_the_copy_is_there),
        cmocka_unit_test(test_one_more_alone_is_none),
        cmocka_unit_test(test_a_backup_that_fails_is_not_repeated_each_second),
        cmocka_unit_test(test_the_only_master_gets_its_etcd_back),
        cmocka_unit_test(test_an_upgrade_and_a_new_master_wait_for_each_other),
        cmocka_unit_test(test_masters_that_changed_too_often_stay),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
