/*
 * Opening a backup: its key is split among members, and so many of them have to agree. Each one does so by
 * itself as long as it does not hear the master, which is the only time when a backup is needed.
 */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/node/backup/backup_state.h"

#define LIMIT_MS 15000
/* The master may be starting again, or be upgraded: a share is given two minutes after it was heard last.
 * Some seconds of that are over when it counts as failed. */
#define SILENT_MS 115000

static void forget_request(struct node *n)
{
    struct unseal *o = n->unseal;
    secret_release(o->share);
    free(o->list);
    o->share = NULL;
    o->list = NULL;
    rpc_end(&o->ask);
    o->step = 0;
    o->recovers_keys = false;
}

static struct action *end_request(struct node *n, int code, const char *text, const char *hint)
{
    struct action *a = out_reply(n, n->unseal->ask.request, code, text, hint);
    forget_request(n);
    return a;
}

bool unseal_is_busy(const struct node *n)
{
    return n->unseal->ask.request != 0;
}

static void run_step(struct node *n, enum step_kind kind, const uint8_t *key)
{
    struct unseal *o = n->unseal;
    struct step s = work_step(n, kind);
    s.backup = o->backup;
    if (key)
        memcpy(s.backup_key, key, sizeof s.backup_key);
    o->step = out_run(n, &part_unseal, &s, &n->me->id, o->ask.request);
    if (!o->step)
        end_request(n, KPEER_ELIMIT, "too many operations are in progress; try again", "");
}

void unseal_request(struct node *n, uint64_t request, const struct step_backup *which, bool restores,
                    const uint8_t *key)
{
    struct unseal *o = n->unseal;
    char hint[ERR_HINT_BYTES];
    const char *why = succeed_why_not(n, hint);
    if (why) {
        out_reply(n, request, KPEER_EREFUSED, why, hint);
        return;
    }
    if (o->ask.request || n->backup->step || succeed_is_busy(n)) {
        out_reply(n, request, KPEER_ESTATE, "a backup is being read", "run the command again in a moment");
        return;
    }
    if (key && restores) {
        succeed_begin(n, request, which, key);
        return;
    }
    o->ask.request = request;
    o->restores = restores;
    o->backup = *which;
    run_step(n, key ? STEP_BACKUP_OPEN : STEP_BACKUP_LOOK, key);
}

void unseal_recover_keys(struct node *n, uint64_t request)
{
    if (unseal_is_busy(n)) {
        out_reply(n, request, KPEER_ESTATE, "a backup is being read", "");
        return;
    }
    *n->unseal = (struct unseal){.ask.request = request, .recovers_keys = true};
    run_step(n, STEP_BACKUP_LOOK, NULL);
}

/* ---- the key ---- */

static void go_on(struct node *n)
{
    struct unseal *o = n->unseal;
    uint8_t *key = secret_alloc(SHARES_KEY_BYTES);
    n->no_memory |= !key;
    if (!key)
        return;
    if (shares_join(o->list, (const uint8_t(*)[SHARES_SHARE_BYTES])o->share, key) != 0) {
        end_request(n, KPEER_EAUTH, "cannot reconstruct the backup's key: a member sent an invalid share",
                    "");
    } else if (o->restores) {
        uint64_t request = o->ask.request;
        forget_request(n);
        succeed_begin(n, request, &o->backup, key);
    } else {
        free(o->list);
        o->list = NULL;
        run_step(n, o->recovers_keys ? STEP_REPAIR_KEYS : STEP_BACKUP_OPEN, key);
    }
    secret_release(key);
}

static void take_share(struct node *n, const uint8_t share[static SHARES_SHARE_BYTES], size_t holder)
{
    struct unseal *o = n->unseal;
    o->gave[holder] = true;
    if (o->why_holder == holder)
        o->why[0] = '\0';
    memcpy(o->share[o->have++], share, SHARES_SHARE_BYTES);
    if (o->have == o->list->needed)
        go_on(n);
}

static void ask_holders(struct node *n)
{
    struct unseal *o = n->unseal;
    for (size_t i = 0; i < o->list->count; i++) {
        struct member *m = node_member(n, &o->list->holder[i].id);
        memcpy(o->ask.rpc.box, o->list->holder[i].box, SHARES_BOX_BYTES);
        if (!o->gave[i] && m != n->self)
            rpc_send(n, m, &o->ask.rpc);
    }
}

static void take_list(struct node *n, const struct step_result *r)
{
    struct unseal *o = n->unseal;
    uint8_t own[SHARES_SHARE_BYTES];
    o->backup = r->backup;
    o->list = calloc(1, sizeof *o->list);
    o->share = secret_alloc(SHARES_HOLDERS_MAX * SHARES_SHARE_BYTES);
    if (!o->list || !o->share) {
        n->no_memory = true;
        return;
    }
    if (shares_decode(r->blob, r->blob_bytes, o->list, NULL) != 0) {
        end_request(n, KPEER_EINVAL, "the backup is damaged", "");
        return;
    }
    rpc_begin(n, &o->ask, &(struct rpc){.kind = RPC_SHARE}, o->ask.request, LIMIT_MS);
    o->have = 0;
    o->waits = false;
    o->why[0] = '\0';
    memset(o->gave, 0, sizeof o->gave);
    o->last_ms = n->now_ms + SILENT_MS + LIMIT_MS;
    for (size_t i = 0; o->list && i < o->list->count; i++)
        if (peer_id_equal(&o->list->holder[i].id, &n->me->id) &&
            shares_open(n->me, o->list->holder[i].box, own) == 0)
            take_share(n, own, i);
    sodium_memzero(own, sizeof own);
}

/* Another member that has one. */
static void tell_keeper(struct node *n, const struct step_result *r)
{
    char hint[ERR_HINT_BYTES];
    memcpy(hint, r->hint, sizeof hint);
    for (EACH_MEMBER(m, n))
        if (backup_is_kept_by(n, m)) {
            text_format(hint, sizeof hint, "on %s, which has one: `sudo kpeer restore`", m->name);
            break;
        }
    end_request(n, r->code, r->text, hint);
}

static void unseal_result(struct node *n, const struct running *ran, const struct step_result *r)
{
    struct unseal *o = n->unseal;
    if (ran->id != o->step)
        return;
    o->step = 0;
    if (r->code == KPEER_ENOTFOUND && ran->kind == STEP_BACKUP_LOOK) {
        tell_keeper(n, r);
    } else if (r->code) {
        end_request(n, r->code, r->text, r->hint);
    } else if (ran->kind == STEP_BACKUP_LOOK) {
        take_list(n, r);
    } else {
        const struct step_backup *kept = out_copy(n, &r->backup, sizeof r->backup);
        end_request(n, 0, "", "")->backup = kept;
    }
}

/* ---- the holders ---- */

/* Whoever hears the master gives nothing: a backup then serves nobody but a thief. But a
 * current master has had the keys in it, and needs them for a repair. */
static int may_give(const struct node *n, const struct member *m)
{
    const struct member *rival = succeed_rival(n);
    bool lives = node_is_acting(n) || masters_live(n);
    if (lives && masters_has(n, &m->id) && node_in_cluster(n, m))
        return 0;
    if (lives || !node_has_joined(n, m) || m->evicted)
        return KPEER_EREFUSED;
    if (rival && rival != m)
        return KPEER_ESTATE;
    return n->now_ms < succeed_master_seen_ms(n) + SILENT_MS ? KPEER_ETIMEOUT : 0;
}

void unseal_serve(struct node *n, struct member *m, const struct rpc *rpc)
{
    uint8_t box[SHARES_BOX_BYTES], share[SHARES_SHARE_BYTES], seed[32];
    int code = may_give(n, m);
    if (code == 0)
        code = shares_open(n->me, rpc->box, share);
    if (code == 0) {
        node_random_bytes(n, seed, sizeof seed);
        code = seal_box(m->profile.box_pk, seed, share, sizeof share, box);
        out_event(n, EVENT_BACKUP_OPENED, &m->id);
    }
    rpc_answer(
        n, m, RPC_SHARE, rpc->number,
        &(struct rpc_reply){.done = true, .code = code, .blob = box, .blob_bytes = code ? 0 : sizeof box});
    sodium_memzero(share, sizeof share);
    sodium_memzero(seed, sizeof seed);
}

static size_t holder_of(const struct shares_list *list, const struct peer_id *id)
{
    size_t i = 0;
    while (i < list->count && !peer_id_equal(&list->holder[i].id, id))
        i++;
    return i;
}

static void give_up(struct node *n)
{
    struct unseal *o = n->unseal;
    end_request(n, KPEER_EREFUSED,
                TEXTF("%u of %zu members have to agree to open this backup, and %zu did%s%s", o->list->needed,
                      o->list->count, o->have, o->why[0] ? ": " : "", o->why),
                "switch more hosts on; to see which are missing: `sudo kpeer members`");
}

/* The user who waits learns for what, and how long that may take. */
static void tell_wait(struct node *n)
{
    struct unseal *o = n->unseal;
    uint64_t end = succeed_master_seen_ms(n) + SILENT_MS;
    uint32_t left_ms = end > n->now_ms ? (uint32_t)(end - n->now_ms) : SILENT_MS;
    if (o->waits)
        return;
    o->waits = true;
    out_text(out_progress(n, step_word(STEP_BACKUP_OPEN), ""),
             "waiting until no host has seen the master for two minutes, since it may only be rebooting: up "
             "to %u s",
             left_ms / 1000 + 1);
}

void unseal_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply)
{
    struct unseal *o = n->unseal;
    uint8_t share[SHARES_SHARE_BYTES];
    int code = reply->code;
    size_t i = o->list ? holder_of(o->list, &m->id) : 0;
    if (!o->list || !rpc_awaits(&o->ask, number) || i == o->list->count || o->gave[i])
        return;
    if (code == 0 && reply->blob_bytes == SHARES_BOX_BYTES && shares_open(n->me, reply->blob, share) == 0) {
        take_share(n, share, i);
        sodium_memzero(share, sizeof share);
        return;
    }
    if (code == KPEER_ETIMEOUT && o->ask.until_ms < o->last_ms) { /* it will, before long */
        o->ask.until_ms = n->now_ms + LIMIT_MS;
        tell_wait(n);
    }
    o->why_holder = i;
    text_format(o->why, sizeof o->why, "%.64s %s", m->name,
                code == KPEER_EREFUSED   ? "sees the master"
                : code == KPEER_ETIMEOUT ? "saw the master a moment ago"
                : code == KPEER_ESTATE   ? "helps another member that restores the cluster"
                : code == KPEER_EVERSION ? "has a kpeer that is too old"
                                         : "has no share of its key any more");
}

static void unseal_tick(struct node *n)
{
    struct unseal *o = n->unseal;
    if (!o->list)
        return;
    if (n->now_ms >= o->ask.until_ms)
        give_up(n);
    else if (rpc_is_due(n, &o->ask))
        ask_holders(n);
}

static uint64_t unseal_wake(struct node *n)
{
    return n->unseal->list ? rpc_wake(&n->unseal->ask) : UINT64_MAX;
}

const struct part part_unseal = {.tick = unseal_tick,
                                 .wake = unseal_wake,
                                 .evicted = true,
                                 .free = forget_request,
                                 .result = unseal_result};
