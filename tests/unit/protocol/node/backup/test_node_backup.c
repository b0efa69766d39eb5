/*
 * Backups by themselves and on demand, copies on members, which open them together, and a member that becomes
 * the master of a cluster whose founder is lost.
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
#include "protocol/node/backup/backup.h"
#include "protocol/node/backup/backup_state.h"
#include "protocol/node/base/state.h"
#include "protocol/node/joining/joining_state.h"
#include "protocol/node/masters/masters_state.h"
#include "tests/unit/node_world.h"

#define READY_MS  60000
#define HOUR_MS   3600000
#define SILENT_MS 150000 /* the master is lost, and not only away for a moment */

struct seen {
    size_t runs[STEP_KIND_COUNT][WORLD_PEERS];
    struct step step[WORLD_PEERS]; /* the last of ours */
    size_t replies[WORLD_PEERS];
    int code[WORLD_PEERS];
    char text[WORLD_PEERS][256];
    struct step_backup backup[WORLD_PEERS];
    bool with_key[WORLD_PEERS];
    char said[WORLD_PEERS][ERR_TEXT_BYTES]; /* the last progress of a step */
    uint8_t blob[SUCCESSION_MAX];           /* of the last one that had any */
    size_t blob_bytes;
    uint8_t next[WORLD_PEERS][SUCCESSION_MAX]; /* of the last restore of each */
    size_t next_bytes[WORLD_PEERS];
};

static bool is_ours(enum step_kind kind)
{
    return kind >= STEP_BACKUP && kind <= STEP_LEAD_TO_SUCCESSOR;
}

static void watch(struct world *w, size_t who, const struct action *a)
{
    struct seen *s = w->ctx;
    if (a->kind == ACT_REPLY) {
        s->replies[who]++;
        s->code[who] = a->code;
        mem_clip_text(s->text[who], sizeof s->text[who], a->text);
        if (a->backup)
            s->backup[who] = *a->backup;
        s->with_key[who] = a->backup && a->n == SHARES_KEY_BYTES;
    }
    if (a->kind == ACT_EVENT && a->event == EVENT_STEP_PROGRESS)
        mem_clip_text(s->said[who], sizeof s->said[who], a->text);
    s->runs[STEP_LEAD_TO_MASTER][who] += a->kind == ACT_RUN && a->step->kind == STEP_LEAD_TO_MASTER;
    if (a->kind != ACT_RUN || !is_ours(a->step->kind))
        return;
    assert_int_equal(step_check(a->step, NULL), 0);
    s->runs[a->step->kind][who]++;
    s->step[who] = *a->step;
    if (a->step->blob_bytes) {
        memcpy(s->blob, a->step->blob, a->step->blob_bytes);
        s->blob_bytes = a->step->blob_bytes;
    }
    if (a->step->kind == STEP_RESTORE) {
        memcpy(s->next[who], a->step->blob, a->step->blob_bytes);
        s->next_bytes[who] = a->step->blob_bytes;
    }
}

static struct world *formed(struct seen *s, size_t count)
{
    struct world *w = world_new(count, (uint32_t)count);
    memset(s, 0, sizeof *s);
    w->ctx = s;
    w->on_action = watch;
    for (size_t i = 0; i < w->count; i++) {
        w->peer[i].cfg.upkeep = true;
        w->peer[i].cfg.backup_ms = HOUR_MS;
        world_start(w, i);
    }
    assert_true(world_run_ready(w, READY_MS));
    return w;
}

static size_t master_of(const struct world *w)
{
    for (size_t i = 0; i < w->count; i++)
        if (w->peer[i].node && node_is_acting(w->peer[i].node))
            return i;
    fail_msg("there is no master");
    return 0;
}

static size_t total(const struct seen *s, enum step_kind kind)
{
    size_t n = 0;
    for (size_t i = 0; i < WORLD_PEERS; i++)
        n += s->runs[kind][i];
    return n;
}

static void feed_end(struct world *w, size_t who, int code, const struct step_backup *b)
{
    struct seen *s = w->ctx;
    struct step_result r = {
        .id = s->step[who].id, .kind = s->step[who].kind, .code = code, .text = "the disk is full"};
    if (b)
        r.backup = *b;
    if (r.kind == STEP_RESTORE && code == 0) {
        r.blob = s->next[who];
        r.blob_bytes = s->next_bytes[who];
    }
    w->slow_step = 0;
    world_feed(w, who, &(struct node_event){.kind = EV_STEP_DONE, .result = &r});
}

/* The step of this host ends so. */
static void end(struct world *w, size_t who, int code, const struct step_backup *b)
{
    feed_end(w, who, code, b);
    world_run(w, 100);
}

static void test_taken_each_hour_and_copied(void **state)
{
    static const struct step_backup made = {.made_s = 1700001000, .bytes = 5000, .digest = {1, 2}};
    struct seen s;
    struct world *w = formed(&s, 3);
    struct node_status status;
    size_t master = master_of(w);
    w->slow = STEP_BACKUP;
    world_run(w, 310000);
    assert_int_equal(s.runs[STEP_BACKUP][master], 1);
    assert_int_equal(total(&s, STEP_BACKUP), 1);
    end(w, master, 0, &made);
    world_run(w, 2000);
    assert_int_equal(total(&s, STEP_BACKUP_COPY), 2);
    assert_memory_equal(&s.step[(master + 1) % 3].backup, &made, sizeof made);
    node_status_view(w->peer[master].node, w->now_ms, &status);
    assert_int_equal(status.backup_copies, 2);
    /* A worker knows where else there is one. */
    const struct node *n = w->peer[(master + 1) % 3].node;
    assert_true(backup_is_kept_by(n, node_member(n, &w->peer[(master + 2) % 3].me->id)));
    world_run(w, HOUR_MS);
    assert_int_equal(total(&s, STEP_BACKUP), 2);
    end(w, master, KPEER_EIO, NULL);
    node_status_view(w->peer[master].node, w->now_ms, &status);
    assert_string_equal(status.backup_error, "the disk is full");
    assert_int_equal(status.backup.made_s, made.made_s);
    assert_true(status.healthy);
    world_run(w, 610000);
    assert_int_equal(total(&s, STEP_BACKUP), 3);
    world_free(w);
}

/* Who has shares of the key of the backup that is being taken. */
static struct shares_list holders(const struct seen *s)
{
    struct shares_list list;
    assert_int_equal(shares_decode(s->blob, s->blob_bytes, &list, NULL), 0);
    return list;
}

static void check_holders(bool restricts_console)
{
    static const struct step_backup made = {.made_s = 1700001000, .bytes = 5000, .digest = {1}};
    struct seen s;
    for (size_t count = 1; count < 6; count++) {
        struct world *w = formed(&s, count);
        size_t master = master_of(w), others = count - 1;
        struct node_config *cfg = &w->peer[master].node->cfg;
        cfg->console_set = restricts_console;
        cfg->console_count = 1;
        peer_id_text(&w->peer[(master + 1) % count].me->id, cfg->console[0]);
        w->slow = STEP_BACKUP;
        world_run(w, 310000);
        struct shares_list list = holders(&s);
        assert_int_equal(list.count, others ? others : 1);
        assert_int_equal(list.needed, restricts_console ? others / 2 + 1 : 1);
        for (size_t i = 0; i < list.count && others; i++)
            assert_false(peer_id_equal(&list.holder[i].id, &w->peer[master].me->id));
        end(w, master, 0, &made);
        world_run(w, 60000);
        assert_int_equal(total(&s, STEP_BACKUP_COPY), others);
        world_free(w);
    }
}

static void test_each_holder_has_the_key(void **state)
{
    check_holders(false);
}

static void test_with_roles_console_a_majority_holds_the_key(void **state)
{
    check_holders(true);
}

/* One that is alone could open it, which is as good as the admin kubeconfig. */
static void test_not_copied_to_one_who_may_have_none(void **state)
{
    static const struct step_backup made = {.made_s = 1700001000, .bytes = 5000, .digest = {1}};
    struct seen s;
    struct world *w = formed(&s, 2);
    size_t master = master_of(w);
    w->peer[master].node->cfg.console_set = true;
    w->slow = STEP_BACKUP;
    world_run(w, 310000);
    end(w, master, 0, &made);
    world_run(w, 60000);
    assert_int_equal(total(&s, STEP_BACKUP_COPY), 0);
    world_free(w);
}

/* Whoever joined since the last one has no share of its key. */
static void test_taken_soon_for_a_new_member(void **state)
{
    static const struct step_backup made = {.made_s = 1700001000, .bytes = 5000, .digest = {1}};
    struct seen s;
    struct world *w = formed(&s, 3);
    size_t master = master_of(w), late = (master + 1) % 3;
    world_stop(w, late);
    w->slow = STEP_BACKUP;
    world_run(w, 310000);
    assert_int_equal(holders(&s).count, 1);
    end(w, master, 0, &made);
    world_start(w, late);
    world_run(w, 120000);
    assert_int_equal(total(&s, STEP_BACKUP), 2);
    assert_int_equal(holders(&s).count, 2);
    end(w, master, 0, &made);
    world_run(w, 700000);
    assert_int_equal(total(&s, STEP_BACKUP), 2);
    world_stop(w, late); /* it is only away */
    world_run(w, 700000);
    assert_int_equal(total(&s, STEP_BACKUP), 2);
    world_free(w);
}

/* A host that left, or was thrown away, is there again under its old name: Kubernetes gives its pod the
 * address that it had. */
static void test_whoever_comes_back_gets_a_share(void **state)
{
    static const struct step_backup made = {.made_s = 1700001000, .bytes = 5000, .digest = {1}};
    struct seen s;
    for (size_t thrown_away = 0; thrown_away < 2; thrown_away++) {
        struct world *w = formed(&s, 4);
        size_t master = master_of(w), back = (master + 1) % 4;
        struct world_peer *p = &w->peer[back];
        w->slow = STEP_BACKUP;
        world_run(w, 310000);
        assert_int_equal(holders(&s).count, 3);
        end(w, master, 0, &made);
        if (!thrown_away) {
            world_feed(w, back, &(struct node_event){.kind = EV_LEAVE, .request = 1});
            world_run(w, 10000);
            assert_true(p->stopped);
        }
        world_stop(w, back);
        world_run(w, 100000);
        if (!thrown_away)
            end(w, master, 0, &made); /* the one without it */
        identity_free(p->me);
        assert_int_equal(identity_new(&p->me, (const uint8_t[IDENTITY_SEED_BYTES]){99}, NULL), 0);
        for (size_t i = 0; i < STORE_KEY_COUNT; i++) {
            free(p->disk[i]);
            p->disk[i] = NULL;
            p->disk_bytes[i] = 0;
        }
        world_start(w, back);
        world_run(w, 400000);
        struct shares_list list = holders(&s);
        assert_int_equal(list.count, 3);
        size_t shares = 0;
        for (size_t i = 0; i < list.count; i++)
            shares += peer_id_equal(&list.holder[i].id, &p->me->id);
        assert_int_equal(shares, 1);
        world_stop(w, back); /* the machine of before is not shown for that */
        world_run(w, 60000);
        assert_int_equal(node_member_count(w->peer[master].node), 4);
        world_free(w);
    }
}

static void test_the_copy_of_a_host_that_left_does_not_count(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 4);
    struct node_status status;
    size_t master = master_of(w);
    w->slow = STEP_BACKUP;
    world_run(w, 310000);
    end(w, master, 0, &(struct step_backup){.made_s = 1700001000, .bytes = 5000, .digest = {1}});
    world_run(w, 2000);
    assert_int_equal(total(&s, STEP_BACKUP_COPY), 3);
    world_feed(w, (master + 1) % 4, &(struct node_event){.kind = EV_LEAVE, .request = 1});
    world_run(w, 10000);
    node_status_view(w->peer[master].node, w->now_ms, &status);
    assert_int_equal(status.backup_copies, 2);
    world_free(w);
}

/* A young cluster that loses its master can be restored. */
static void test_first_one_soon_after_all_have_joined(void **state)
{
    static const struct step_backup made = {.made_s = 1700001000, .bytes = 5000, .digest = {1}};
    struct seen s;
    struct world *w = formed(&s, 3);
    size_t master = master_of(w);
    w->slow = STEP_BACKUP;
    world_run(w, 75000);
    assert_int_equal(s.runs[STEP_BACKUP][master], 1);
    assert_int_equal(holders(&s).count, 2);
    end(w, master, 0, &made);
    world_run(w, 2000);
    assert_int_equal(total(&s, STEP_BACKUP_COPY), 2);
    world_free(w);
}

/* Its processors are for the hosts that join, but one that never gets ready does not keep it for good. */
static void test_not_beside_a_host_that_joins(void **state)
{
    struct seen s;
    struct world *w = world_new(3, 2);
    memset(&s, 0, sizeof s);
    w->ctx = &s;
    w->on_action = watch;
    for (size_t i = 0; i < 3; i++) {
        w->peer[i].cfg.upkeep = true;
        w->peer[i].cfg.backup_ms = HOUR_MS;
    }
    world_start(w, 0);
    world_start(w, 1);
    assert_true(world_run_ready(w, READY_MS));
    w->slow = STEP_JOIN;
    world_start(w, 2);
    world_run(w, 200000);
    assert_int_equal(total(&s, STEP_BACKUP), 0);
    world_run(w, 150000);
    assert_int_equal(total(&s, STEP_BACKUP), 1);
    world_free(w);
}

/* One that cannot be taken is tried again, but not all the time. */
static void test_tried_again_after_a_failure(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 2);
    size_t master = master_of(w);
    w->slow = STEP_BACKUP;
    for (size_t i = 0; i < 6; i++) {
        world_run(w, i < 4 ? 60000u << i : 610000);
        assert_int_equal(total(&s, STEP_BACKUP), i + 1);
        end(w, master, KPEER_EIO, NULL);
    }
    world_free(w);
}

static void test_on_demand(void **state)
{
    static const struct step_backup made = {.made_s = 1700001000, .bytes = 5000, .digest = {3}};
    struct seen s;
    struct world *w = formed(&s, 2);
    size_t master = master_of(w);
    w->slow = STEP_BACKUP;
    world_feed(w, !master, &(struct node_event){.kind = EV_BACKUP, .request = 5, .check = true});
    assert_int_equal(s.code[!master], KPEER_ESTATE);
    world_feed(w, master, &(struct node_event){.kind = EV_BACKUP, .request = 6, .check = true});
    assert_int_equal(s.runs[STEP_BACKUP][master], 1);
    world_feed(w, master, &(struct node_event){.kind = EV_BACKUP, .request = 7});
    world_feed(w, master, &(struct node_event){.kind = EV_BACKUP, .request = 8});
    assert_int_equal(s.replies[master], 1); /* one may wait */
    assert_int_equal(s.code[master], KPEER_ESTATE);
    end(w, master, 0, &made);
    assert_int_equal(s.code[master], 0);
    assert_memory_equal(&s.backup[master], &made, sizeof made);
    assert_true(s.with_key[master]);
    world_free(w);
}

static void test_a_worker_waits_for_the_backup_that_its_user_abandoned(void **state)
{
    static const struct step_backup first = {.made_s = 1700001000, .bytes = 5000, .digest = {3}};
    static const struct step_backup second = {.made_s = 1700001001, .bytes = 6000, .digest = {4}};
    struct seen s;
    struct world *w = formed(&s, 2);
    size_t master = master_of(w);
    w->slow = STEP_BACKUP;
    world_feed(w, !master, &(struct node_event){.kind = EV_BACKUP, .request = 5});
    world_run(w, 100);
    world_feed(w, !master, &(struct node_event){.kind = EV_BACKUP, .request = 6});
    world_run(w, 60000);
    assert_int_equal(s.replies[!master], 1);
    assert_int_equal(s.code[!master], KPEER_ECANCELED);
    end(w, master, 0, &first);
    world_run(w, 2000);
    assert_int_equal(s.runs[STEP_BACKUP][master], 2);
    end(w, master, 0, &second);
    assert_int_equal(s.replies[!master], 2);
    assert_int_equal(s.code[!master], 0);
    world_free(w);
}

static void test_a_request_waits_for_the_automatic_backup(void **state)
{
    static const struct step_backup automatic = {.made_s = 1700001000, .bytes = 5000, .digest = {3}};
    static const struct step_backup asked = {.made_s = 1700001001, .bytes = 6000, .digest = {4}};
    struct seen s;
    struct world *w = formed(&s, 2);
    size_t master = master_of(w);
    w->slow = STEP_BACKUP;
    world_run(w, 301000);
    assert_int_equal(s.runs[STEP_BACKUP][master], 1);
    world_feed(w, master, &(struct node_event){.kind = EV_BACKUP, .request = 6, .check = true});
    end(w, master, 0, &automatic);
    assert_int_equal(s.runs[STEP_BACKUP][master], 2);
    end(w, master, 0, &asked);
    assert_int_equal(s.code[master], 0);
    assert_memory_equal(&s.backup[master], &asked, sizeof asked);
    assert_true(s.with_key[master]);
    world_free(w);
}

static void test_refused_while_the_master_lives(void **state)
{
    static const struct step_backup newest;
    struct seen s;
    struct world *w = formed(&s, 2);
    size_t master = master_of(w);
    for (size_t i = 0; i < 2; i++) {
        world_feed(w, i, &(struct node_event){.kind = EV_RESTORE, .request = 5, .backup = &newest});
        assert_int_equal(s.code[i], KPEER_EREFUSED);
    }
    assert_string_equal(s.text[!master], "the master is alive");
    assert_int_equal(total(&s, STEP_RESTORE), 0);
    world_free(w);
}

static const uint8_t backup_key[SHARES_KEY_BYTES] = {4, 5, 6};

/* The key of any backup is split among these. */
static void split(struct world *w, const size_t *who, size_t count, uint8_t needed)
{
    struct shares_list list = {.count = count, .needed = needed};
    uint8_t random[SHARES_RANDOM_BYTES] = {7, 8};
    for (size_t i = 0; i < count; i++) {
        list.holder[i].id = w->peer[who[i]].me->id;
        memcpy(list.holder[i].box_pk, w->peer[who[i]].me->box_pk, BOX_PK_BYTES);
    }
    assert_int_equal(shares_seal(&list, backup_key, random, NULL), 0);
    free(w->holders);
    assert_int_equal(shares_encode(&list, &w->holders, &w->holders_bytes, NULL), 0);
}

static void test_opened_by_a_majority_alone(void **state)
{
    static const struct step_backup newest;
    struct seen s;
    struct world *w = formed(&s, 4);
    size_t lost = master_of(w), heir = (lost + 1) % 4, other = (lost + 2) % 4, third = (lost + 3) % 4;
    struct node_event look = {.kind = EV_RESTORE, .request = 5, .backup = &newest, .check = true};
    split(w, (const size_t[]){heir, other, third}, 3, 2);
    world_stop(w, lost);
    world_run(w, SILENT_MS);
    world_feed(w, heir, &look);
    world_run(w, 1000);
    assert_int_equal(s.replies[heir], 1);
    assert_int_equal(s.code[heir], 0);
    assert_int_equal(s.runs[STEP_BACKUP_OPEN][heir], 1);
    assert_memory_equal(s.step[heir].backup_key, backup_key, sizeof backup_key);
    assert_int_equal(s.runs[STEP_RESTORE][heir], 0);
    world_stop(w, other);
    world_stop(w, third);
    world_run(w, SILENT_MS);
    look.request = 6;
    look.force = true; /* it cannot replace a share */
    world_feed(w, heir, &look);
    world_run(w, 10000);
    look.request = 7;
    world_feed(w, heir, &look); /* the first one is still under way */
    assert_int_equal(s.code[heir], KPEER_ESTATE);
    world_run(w, 10000);
    assert_int_equal(s.code[heir], KPEER_EREFUSED);
    assert_string_equal(s.text[heir], "2 of 3 members have to agree to open this backup, and 1 did");
    assert_int_equal(s.runs[STEP_BACKUP_OPEN][heir], 1);
    world_start(w, other); /* one more is switched on, and it is tried again */
    world_run(w, SILENT_MS);
    look.request = 8;
    world_feed(w, heir, &look);
    world_run(w, 1000);
    assert_int_equal(s.code[heir], 0);
    assert_int_equal(s.runs[STEP_BACKUP_OPEN][heir], 2);
    free(w->holders);
    world_free(w);
}

static void test_the_last_worker_needs_force(void **state)
{
    static const struct step_backup newest;
    struct node_event restore = {.kind = EV_RESTORE, .request = 5, .backup = &newest};
    struct seen s;
    struct world *w = formed(&s, 3);
    size_t lost = master_of(w), heir = (lost + 1) % 3, other = (lost + 2) % 3;
    struct node_status status;
    struct succession told;
    split(w, (const size_t[]){heir, other}, 2, 1);
    world_stop(w, lost);
    world_run(w, 10000);
    node_status_view(w->peer[heir].node, w->now_ms, &status);
    assert_string_equal(status.restore.hint, "on a worker: `sudo kpeer restore`");
    world_stop(w, other);
    world_run(w, 10000);
    node_status_view(w->peer[heir].node, w->now_ms, &status);
    assert_string_equal(status.restore.hint, "on a worker: `sudo kpeer restore --force`");
    world_feed(w, heir, &restore);
    assert_int_equal(s.code[heir], KPEER_EREFUSED);
    assert_non_null(strstr(s.text[heir], w->peer[lost].cfg.name));
    assert_non_null(strstr(s.text[heir], w->peer[other].cfg.name));

    restore.force = true;
    world_feed(w, heir, &restore);
    world_run(w, 90000);
    assert_int_equal(s.runs[STEP_RESTORE][heir], 0); /* they may only be rebooting */
    world_run(w, 20000);
    assert_int_equal(s.runs[STEP_RESTORE][heir], 1);
    assert_memory_equal(s.step[heir].backup_key, backup_key, sizeof backup_key);
    assert_int_equal(succession_decode(s.next[heir], s.next_bytes[heir], &told, NULL), 0);
    assert_true(succession_is_by_minority(&told));
    free(w->holders);
    world_free(w);
}

static void test_force_overrides_no_member_that_sees_the_master(void **state)
{
    static const struct step_backup newest;
    struct seen s;
    struct world *w = formed(&s, 3);
    size_t master = master_of(w), heir = (master + 1) % 3, other = (master + 2) % 3;
    split(w, (const size_t[]){heir, other}, 2, 1);
    world_stop(w, master);
    world_run(w, SILENT_MS);
    world_feed(w, heir,
               &(struct node_event){.kind = EV_RESTORE, .request = 5, .backup = &newest, .force = true});
    for (int i = 0; i < 200; i++) {
        alive_heard(w->peer[other].node, node_member(w->peer[other].node, &w->peer[master].me->id));
        world_run(w, 100);
    }
    assert_int_equal(s.code[heir], KPEER_EREFUSED);
    assert_non_null(strstr(s.text[heir], "sees the master"));
    assert_int_equal(s.runs[STEP_RESTORE][heir], 0);
    free(w->holders);
    world_free(w);
}

static void test_the_worker_of_two_hosts_needs_no_force(void **state)
{
    static const struct step_backup newest;
    struct seen s;
    struct world *w = formed(&s, 2);
    size_t lost = master_of(w), heir = !lost;
    split(w, &heir, 1, 1);
    world_stop(w, lost);
    world_run(w, 10000);
    world_feed(w, heir, &(struct node_event){.kind = EV_RESTORE, .request = 5, .backup = &newest});
    world_run(w, 1000);
    assert_int_equal(s.runs[STEP_RESTORE][heir], 1);
    free(w->holders);
    world_free(w);
}

/* The master may be starting again. Who has waited for it already need not do so again. */
static void test_waits_for_a_silent_master_once(void **state)
{
    static const struct step_backup newest;
    struct seen s;
    for (int late = 0; late < 2; late++) {
        struct world *w = formed(&s, 3);
        size_t lost = master_of(w), heir = (lost + 1) % 3, other = (lost + 2) % 3;
        split(w, (const size_t[]){heir, other}, 2, 2);
        world_stop(w, lost);
        world_run(w, late ? 120000 : 30000);
        world_feed(w, heir, &(struct node_event){.kind = EV_RESTORE, .request = 5, .backup = &newest});
        world_run(w, 1000);
        assert_int_equal(s.runs[STEP_RESTORE][heir], late);
        assert_int_equal(strstr(s.said[heir], "waiting whether the master returns") != NULL, !late);
        world_run(w, 92000);
        assert_int_equal(s.runs[STEP_RESTORE][heir], 1);
        free(w->holders);
        world_free(w);
    }
}

static void test_a_majority_waits_long_only_for_a_master_that_said_goodbye(void **state)
{
    static const struct step_backup newest;
    struct seen s;
    for (int said_goodbye = 0; said_goodbye < 2; said_goodbye++) {
        struct world *w = formed(&s, 3);
        size_t lost = master_of(w), heir = (lost + 1) % 3, other = (lost + 2) % 3;
        split(w, (const size_t[]){heir, other}, 2, 1);
        world_stop(w, lost);
        struct node *asked = w->peer[other].node;
        alive_stopping(asked, node_member(asked, &w->peer[lost].me->id), said_goodbye);
        world_run(w, said_goodbye ? 30000 : 6000);
        world_feed(w, heir, &(struct node_event){.kind = EV_RESTORE, .request = 5, .backup = &newest});
        world_run(w, 2000);
        assert_int_equal(s.runs[STEP_RESTORE][heir], 0);
        world_run(w, 10000);
        assert_int_equal(s.runs[STEP_RESTORE][heir], !said_goodbye);
        world_run(w, 100000);
        assert_int_equal(s.runs[STEP_RESTORE][heir], 1);
        free(w->holders);
        world_free(w);
    }
}

static void test_a_member_that_agreed_late_is_not_blamed(void **state)
{
    static const struct step_backup newest;
    struct seen s;
    struct world *w = formed(&s, 3);
    size_t lost = master_of(w), heir = (lost + 1) % 3, other = (lost + 2) % 3;
    split(w, (const size_t[]){lost, other}, 2, 2);
    world_stop(w, lost);
    world_run(w, 30000);
    world_feed(w, heir, &(struct node_event){.kind = EV_RESTORE, .request = 5, .backup = &newest});
    world_run(w, SILENT_MS);
    assert_string_equal(s.text[heir], "2 of 2 members have to agree to open this backup, and 1 did");
    free(w->holders);
    world_free(w);
}

/* At an agent's start, the step with the address of the restore may be the last to write the rule. */
static void test_a_restored_master_is_reached_at_its_new_address(void **state)
{
    static const struct step_backup newest;
    struct seen s;
    struct world *w = formed(&s, 3);
    size_t lost = master_of(w), heir = (lost + 1) % 3, other = (lost + 2) % 3;
    split(w, (const size_t[]){heir, other}, 2, 2);
    world_stop(w, lost);
    world_run(w, SILENT_MS);
    w->slow = STEP_RESTORE;
    world_feed(w, heir, &(struct node_event){.kind = EV_RESTORE, .request = 5, .backup = &newest});
    world_run(w, 1000);
    end(w, heir, 0, NULL);
    world_run(w, 20000);
    world_stop(w, heir);
    memcpy(w->peer[heir].address, w->peer[lost].address, sizeof w->peer[heir].address);
    world_start(w, heir);
    world_stop(w, other);
    w->slow = STEP_LEAD_TO_SUCCESSOR;
    world_start(w, other);
    world_run(w, 30000);
    assert_string_equal(w->peer[other].node->way->led, w->peer[heir].address);
    size_t before = s.runs[STEP_LEAD_TO_MASTER][other];
    end(w, other, 0, NULL);
    world_run(w, 5000);
    assert_int_equal(s.runs[STEP_LEAD_TO_MASTER][other], before + 1);
    free(w->holders);
    world_free(w);
}

/* A member that asks while the master lives gets nothing, whatever it says of itself. */
static void test_no_share_while_the_master_is_heard(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 3);
    size_t master = master_of(w), thief = (master + 1) % 3, other = (master + 2) % 3;
    struct unseal *o = w->peer[thief].node->unseal;
    split(w, (const size_t[]){master, other}, 2, 1);
    *o = (struct unseal){.list = calloc(1, sizeof *o->list)};
    o->is_asking = true;
    rpc_begin(w->peer[thief].node, &o->ask, &(struct rpc){.kind = RPC_SHARE}, 5, 15000);
    o->share = secret_alloc(SHARES_HOLDERS_MAX * SHARES_SHARE_BYTES);
    assert_int_equal(shares_decode(w->holders, w->holders_bytes, o->list, NULL), 0);
    world_run(w, 20000);
    assert_int_equal(s.code[thief], KPEER_EREFUSED);
    assert_non_null(strstr(s.text[thief], "and 0 did: "));
    assert_non_null(strstr(s.text[thief], "sees the master"));
    free(w->holders);
    world_free(w);
}

static void test_a_worker_takes_over(void **state)
{
    static const struct step_backup newest;
    struct seen s;
    struct world *w = formed(&s, 3);
    size_t lost = master_of(w), heir = (lost + 1) % 3, other = (lost + 2) % 3;
    struct node_status status;
    struct succession told;
    split(w, (const size_t[]){heir, other}, 2, 2);
    world_stop(w, lost);
    world_run(w, SILENT_MS);
    w->slow = STEP_RESTORE;
    world_feed(w, heir, &(struct node_event){.kind = EV_RESTORE, .request = 5, .backup = &newest});
    world_run(w, 1000);
    assert_int_equal(s.runs[STEP_RESTORE][heir], 1);
    assert_memory_equal(s.step[heir].backup_key, backup_key, sizeof backup_key);
    assert_int_equal(succession_decode(s.blob, s.blob_bytes, &told, NULL), 0);
    assert_int_equal(told.number, 1);
    assert_string_equal(told.address, w->peer[heir].address);
    end(w, heir, KPEER_EAUTH, NULL); /* nothing was changed */
    assert_false(node_is_acting(w->peer[heir].node));
    world_feed(w, heir, &(struct node_event){.kind = EV_RESTORE, .request = 6, .backup = &newest});
    world_run(w, 1000);
    end(w, heir, 0, NULL);
    assert_int_equal(s.code[heir], 0);
    w->slow = STEP_NONE;
    world_run(w, 20000);
    assert_true(node_is_acting(w->peer[heir].node));
    assert_int_equal(s.runs[STEP_LEAD_TO_SUCCESSOR][other], 1);
    assert_true(peer_id_equal(&w->peer[other].node->acting.id, &w->peer[heir].me->id));
    for (size_t i = 0; i < 3; i++) {
        struct member_view member;
        node_member_view(w->peer[other].node, i, w->now_ms, &member);
        assert_int_equal(member.was_master, peer_id_equal(&member.id, &w->peer[lost].me->id));
    }
    node_status_view(w->peer[heir].node, w->now_ms, &status);
    assert_true(status.healthy);
    node_status_view(w->peer[other].node, w->now_ms, &status);
    assert_true(status.healthy);
    /* It is remembered, and the way is set again at a start. */
    world_stop(w, heir);
    world_start(w, heir);
    assert_int_equal(w->peer[heir].node->control->plane, PLANE_MADE);
    world_stop(w, other);
    world_start(w, other);
    world_run(w, 20000);
    assert_int_equal(s.runs[STEP_LEAD_TO_SUCCESSOR][other], 2);
    /* The old master comes back: it serves nobody, and says what to do. */
    world_start(w, lost);
    world_run(w, SILENT_MS);
    assert_false(node_is_acting(w->peer[lost].node));
    assert_true(node_is_acting(w->peer[heir].node));
    node_status_view(w->peer[lost].node, w->now_ms, &status);
    assert_int_equal(status.wrong, MATTER_REPLACED);
    assert_int_equal(status.phase, PHASE_FAILED);
    assert_non_null(strstr(status.hint, "kpeer leave --force"));
    free(w->holders);
    world_free(w);
}

/* Somebody with the group's key has agents that say they are in the cluster, and that another one's pod is
 * theirs. */
static void test_invented_members_get_no_share(void **state)
{
    struct seen s;
    struct world *w = world_new(6, 3);
    memset(&s, 0, sizeof s);
    w->ctx = &s;
    w->on_action = watch;
    for (size_t i = 0; i < 6; i++) {
        w->peer[i].cfg.upkeep = true;
        w->peer[i].cfg.backup_ms = HOUR_MS;
        if (i < 3)
            world_start(w, i);
    }
    assert_true(world_run_ready(w, READY_MS));
    size_t master = master_of(w);
    w->slow = STEP_JOIN;
    for (size_t i = 3; i < 6; i++)
        world_start(w, i);
    world_run(w, 2000);
    for (size_t i = 3; i < 6; i++)
        memcpy(w->peer[i].node->work->joined, w->peer[master].node->record.cluster_id,
               sizeof w->peer[i].node->work->joined);
    w->slow = STEP_BACKUP;
    world_run(w, 310000);
    struct shares_list list = holders(&s);
    assert_int_equal(list.count, 2);
    for (size_t i = 0; i < list.count; i++)
        for (size_t k = 3; k < 6; k++)
            assert_false(peer_id_equal(&list.holder[i].id, &w->peer[k].me->id));
    world_free(w);
}

static void test_nobody_has_a_copy(void **state)
{
    static const struct step_backup made = {.made_s = 1700001000, .bytes = 5000, .digest = {1}};
    struct seen s;
    struct world *w = formed(&s, 2);
    struct node_status status;
    size_t master = master_of(w);
    w->slow = STEP_BACKUP;
    world_run(w, 310000);
    w->slow = STEP_BACKUP_COPY; /* it never ends */
    end(w, master, 0, &made);
    world_run(w, HOUR_MS);
    node_status_view(w->peer[master].node, w->now_ms, &status);
    assert_true(status.healthy);
    world_run(w, 3 * HOUR_MS);
    node_status_view(w->peer[master].node, w->now_ms, &status);
    assert_int_equal(status.wrong, MATTER_BACKUP);
    assert_non_null(strstr(status.hint, "see why on another member"));
    world_free(w);
}

/* Somebody loses patience and types it on another worker, too. */
static void test_of_two_restores_one_stays(void **state)
{
    static const struct step_backup newest;
    struct seen s;
    struct world *w = formed(&s, 4);
    size_t lost = master_of(w), one = (lost + 1) % 4, two = (lost + 2) % 4, other = (lost + 3) % 4;
    split(w, (const size_t[]){one, two, other}, 3, 2);
    world_stop(w, lost);
    world_run(w, SILENT_MS);
    w->slow = STEP_RESTORE;
    world_feed(w, one, &(struct node_event){.kind = EV_RESTORE, .request = 5, .backup = &newest});
    world_run(w, 10000);
    assert_int_equal(s.runs[STEP_RESTORE][one], 1);
    world_feed(w, two, &(struct node_event){.kind = EV_RESTORE, .request = 6, .backup = &newest});
    assert_int_equal(s.code[two], KPEER_EREFUSED);
    assert_string_equal(s.text[two], "another member is restoring the cluster");
    assert_int_equal(s.runs[STEP_RESTORE][two], 0);
    end(w, one, 0, NULL);
    world_run(w, 20000);
    assert_true(node_is_acting(w->peer[one].node));
    assert_true(peer_id_equal(&w->peer[two].node->acting.id, &w->peer[one].me->id));
    free(w->holders);
    world_free(w);
}

/* Typed on two workers in the same moment: the one with the lower id goes on, also where both are done before
 * they hear of each other. */
static void test_two_restores_in_the_same_moment(void **state)
{
    static const struct step_backup newest;
    struct node_event ev = {.kind = EV_RESTORE, .request = 5, .backup = &newest};
    struct seen s;
    for (int both = 0; both < 2; both++) {
        struct world *w = formed(&s, 4);
        size_t lost = master_of(w), one = (lost + 1) % 4, two = (lost + 2) % 4, other = (lost + 3) % 4;
        split(w, (const size_t[]){one, two, other}, 3, 2);
        world_stop(w, lost);
        world_run(w, SILENT_MS);
        w->slow = STEP_RESTORE;
        world_feed(w, one, &ev);
        world_feed(w, two, &ev);
        world_run(w, 1000);
        assert_int_equal(s.runs[STEP_RESTORE][one] + s.runs[STEP_RESTORE][two], 2);
        bool first = peer_id_compare(&w->peer[one].me->id, &w->peer[two].me->id) < 0;
        size_t stays = first ? one : two, yields = first ? two : one;
        assert_string_equal(w->peer[yields].node->master->yields, w->peer[stays].cfg.name);
        assert_string_equal(w->peer[stays].node->master->yields, "");
        feed_end(w, yields, both ? 0 : KPEER_ECANCELED, NULL);
        feed_end(w, stays, 0, NULL);
        w->slow = STEP_NONE;
        world_run(w, 60000);
        if (!both)
            assert_non_null(strstr(s.text[yields], "restores the cluster at the same time"));
        for (size_t i = 0; i < 4; i++)
            if (i != lost)
                assert_true(peer_id_equal(&w->peer[i].node->acting.id, &w->peer[stays].me->id));
        free(w->holders);
        world_free(w);
    }
}

/* The root side finds that the cluster's authority has not signed it. */
/* A new host has no iptables until its packages are installed. */
static void test_a_verified_master_is_known_before_its_route(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 2);
    size_t other = !master_of(w);
    struct node *worker = w->peer[other].node;
    struct succession heir = {.number = 1, .name = "node9", .address = "192.168.56.99", .master = {{7}}};

    memcpy(heir.cluster_id, worker->record.cluster_id, sizeof heir.cluster_id);
    assert_int_equal(succession_encode(&heir, &worker->master->next, &worker->master->next_bytes, NULL), 0);
    w->slow = STEP_LEAD_TO_SUCCESSOR;
    world_run(w, 20000);
    struct step_result failed = {.id = s.step[other].id,
                                 .kind = STEP_LEAD_TO_SUCCESSOR,
                                 .code = KPEER_ENOTFOUND,
                                 .text = "there is no program iptables-restore",
                                 .blob = s.blob,
                                 .blob_bytes = s.blob_bytes};
    w->slow_step = 0;
    world_feed(w, other, &(struct node_event){.kind = EV_STEP_DONE, .result = &failed});
    assert_string_equal(worker->acting.name, "node9");
    assert_true(succeed_is_awaited(worker));
    world_run(w, 20000);
    assert_int_equal(s.runs[STEP_LEAD_TO_SUCCESSOR][other], 2);
    end(w, other, 0, NULL);
    assert_false(succeed_is_awaited(worker));
    world_free(w);
}

static void test_a_false_master(void **state)
{
    struct seen s;
    struct world *w = formed(&s, 2);
    size_t master = master_of(w);
    struct node *worker = w->peer[!master].node;
    struct succession lie = {.number = 9, .name = "node9", .address = "192.168.56.99", .master = {{7}}};
    uint8_t *blob = NULL;
    size_t n = 0;
    memcpy(lie.cluster_id, worker->record.cluster_id, sizeof lie.cluster_id);
    assert_int_equal(succession_encode(&lie, &blob, &n, NULL), 0);
    w->slow = STEP_LEAD_TO_SUCCESSOR;
    worker->master->next = blob;
    worker->master->next_bytes = n;
    world_run(w, 20000);
    assert_int_equal(s.runs[STEP_LEAD_TO_SUCCESSOR][!master], 1);
    end(w, !master, KPEER_EAUTH, NULL);
    world_run(w, 20000);
    assert_int_equal(s.runs[STEP_LEAD_TO_SUCCESSOR][!master], 1);
    assert_true(node_is_acting(w->peer[master].node));
    assert_true(peer_id_equal(&worker->record.founder, &w->peer[master].me->id));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_taken_each_hour_and_copied),
        cmocka_unit_test(test_each_holder_has_the_key),
        cmocka_unit_test(test_with_roles_console_a_majority_holds_the_key),
        cmocka_unit_test(test_the_last_worker_needs_force),
        cmocka_unit_test(test_force_overrides_no_member_that_sees_the_master),
        cmocka_unit_test(test_the_worker_of_two_hosts_needs_no_force),
        cmocka_unit_test(test_not_copied_to_one_who_may_have_none),
        cmocka_unit_test(test_taken_soon_for_a_new_member),
        cmocka_unit_test(test_whoever_comes_back_gets_a_share),
        cmocka_unit_test(test_first_one_soon_after_all_have_joined),
        cmocka_unit_test(test_not_beside_a_host_that_joins),
        cmocka_unit_test(test_tried_again_after_a_failure),
        cmocka_unit_test(test_opened_by_a_majority_alone),
        cmocka_unit_test(test_waits_for_a_silent_master_once),
        cmocka_unit_test(test_a_majority_waits_long_only_for_a_master_that_said_goodbye),
        cmocka_unit_test(test_a_restored_master_is_reached_at_its_new_address),
        cmocka_unit_test(test_a_member_that_agreed_late_is_not_blamed),
        cmocka_unit_test(test_the_copy_of_a_host_that_left_does_not_count),
        cmocka_unit_test(test_no_share_while_the_master_is_heard),
        cmocka_unit_test(test_on_demand),
        cmocka_unit_test(test_a_request_waits_for_the_automatic_backup),
        cmocka_unit_test(test_a_worker_waits_for_the_backup_that_its_user_abandoned),
        cmocka_unit_test(test_refused_while_the_master_lives),
        cmocka_unit_test(test_a_worker_takes_over),
        cmocka_unit_test(test_invented_members_get_no_share),
        cmocka_unit_test(test_nobody_has_a_copy),
        cmocka_unit_test(test_of_two_restores_one_stays),
        cmocka_unit_test(test_two_restores_in_the_same_moment),
        cmocka_unit_test(test_a_verified_master_is_known_before_its_route),
        cmocka_unit_test(test_a_false_master),
    };
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
