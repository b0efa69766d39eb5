/*
 * The consent to a restore, and the key of its backup. A member agrees, and sends its share of the key, as
 * long as it does not hear the master, which is the only time when a backup is needed. A restore needs a
 * majority of the hosts, or --force and all that are left.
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
/* Consent alone gives nothing away. So it comes sooner, unless a master has announced that it stops. */
#define VANISHED_MS 10000

static void forget_request(struct node *n)
{
    struct unseal *o = n->unseal;
    secret_release(o->share);
    secret_release(o->key);
    free(o->list);
    *o = (struct unseal){0};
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

static void begin_asking(struct node *n)
{
    struct unseal *o = n->unseal;
    rpc_begin(n, &o->ask, &(struct rpc){.kind = RPC_SHARE}, o->ask.request, LIMIT_MS);
    o->is_asking = true;
    o->last_ms = n->now_ms + SILENT_MS + LIMIT_MS;
    n->self->agreed_to = o->ask.rpc.number;
}

static void refuse_minority(struct node *n, uint64_t request)
{
    char unseen[ERR_TEXT_BYTES / 2];
    sides_name_unseen(n, unseen, sizeof unseen);
    out_reply(
        n, request, KPEER_EREFUSED,
        TEXTF("this host cannot see %s: the cluster may still be running there, and only this host cut off",
              unseen),
        "switch them on, or reconnect this host; if they are permanently lost: `sudo kpeer restore --force`");
}

void unseal_request(struct node *n, const struct node_event *ev)
{
    struct unseal *o = n->unseal;
    char hint[ERR_HINT_BYTES];
    const char *why = succeed_why_not(n, hint);
    if (why) {
        out_reply(n, ev->request, KPEER_EREFUSED, why, hint);
        return;
    }
    if (o->ask.request || n->backup->step || succeed_is_busy(n)) {
        out_reply(n, ev->request, KPEER_ESTATE, "a backup is being read",
                  "run the command again in a moment");
        return;
    }
    const struct sides_votes votes = sides_count_votes(n);
    bool is_forced = ev->force || ev->n == SHARES_KEY_BYTES; /* a file's code is asked for after a refusal */
    if (votes.seen < votes.needed && !is_forced) {
        refuse_minority(n, ev->request);
        return;
    }
    *o = (struct unseal){
        .ask.request = ev->request, .restores = !ev->check, .is_forced = is_forced, .backup = *ev->backup};
    if (ev->n == SHARES_KEY_BYTES) {
        o->key = secret_alloc(SHARES_KEY_BYTES);
        n->no_memory |= !o->key;
    }
    if (o->key)
        memcpy(o->key, ev->bytes, SHARES_KEY_BYTES);
    if (o->key || masters_has_own_data(n)) /* a master opens a backup with the CA's key */
        begin_asking(n);
    else
        run_step(n, STEP_BACKUP_LOOK, NULL);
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

/* ---- the consent and the key ---- */

static size_t holder_of(const struct shares_list *list, const struct peer_id *id)
{
    size_t i = 0;
    while (i < list->count && !peer_id_equal(&list->holder[i].id, id))
        i++;
    return i;
}

static size_t count_agreed(const struct node *n)
{
    size_t agreed = 0;
    for (const EACH_MEMBER(m, n))
        agreed += sides_has_vote(n, m) && m->agreed_to == n->unseal->ask.rpc.number;
    return agreed;
}

static bool lacks_shares(const struct unseal *o)
{
    return o->list && o->have < o->list->needed;
}

static bool has_consent_of_majority(const struct node *n)
{
    return n->unseal->recovers_keys || count_agreed(n) >= sides_count_votes(n).needed;
}

static bool has_consent_of_survivors(const struct node *n)
{
    for (const EACH_MEMBER(m, n))
        if (sides_has_vote(n, m) && node_lives(m) && m->agreed_to != n->unseal->ask.rpc.number)
            return false;
    return true;
}

static bool may_be_rebooting(const struct node *n)
{
    return n->now_ms < succeed_master_seen_ms(n) + SILENT_MS;
}

static uint64_t consent_due_ms(const struct node *n)
{
    for (const EACH_MEMBER(m, n))
        if (masters_has(n, &m->id) && m->stopping)
            return succeed_master_seen_ms(n) + SILENT_MS;
    return succeed_master_seen_ms(n) + VANISHED_MS;
}

static int join_key(struct node *n)
{
    struct unseal *o = n->unseal;
    o->key = secret_alloc(SHARES_KEY_BYTES);
    n->no_memory |= !o->key;
    if (!o->key)
        return KPEER_ENOMEM;
    return shares_join(o->list, (const uint8_t(*)[SHARES_SHARE_BYTES])o->share, o->key);
}

static void go_on(struct node *n, bool by_minority)
{
    struct unseal *o = n->unseal;
    o->is_asking = false;
    if (o->list && join_key(n) != 0) {
        end_request(n, KPEER_EAUTH, "cannot reconstruct the backup's key: a member sent an invalid share",
                    "");
    } else if (o->recovers_keys) {
        run_step(n, STEP_REPAIR_KEYS, o->key);
    } else if (!o->key && !masters_has_own_data(n)) {
        end_request(n, KPEER_ESTATE, "this host is no longer a master", "`sudo kpeer why`");
    } else if (o->restores) {
        succeed_begin(n, &(struct succeed_order){o->ask.request, o->backup, o->key, by_minority});
        forget_request(n);
    } else if (masters_has_own_data(n)) {
        run_step(n, STEP_REBUILD_CHECK, NULL);
    } else {
        run_step(n, STEP_BACKUP_OPEN, o->key);
    }
}

/* False: this member should have a share, and the box does not hold one. */
static bool take_share(struct node *n, const struct peer_id *from, const uint8_t *box)
{
    struct unseal *o = n->unseal;
    if (!lacks_shares(o))
        return true;
    size_t holder = holder_of(o->list, from);
    if (holder == o->list->count || o->gave[holder])
        return true;
    if (!box || shares_open(n->me, box, o->share[o->have]) != 0)
        return false;
    o->gave[holder] = true;
    o->have++;
    return true;
}

/* A member whose share is not needed gets a box of zeros, and its answer tells only whether it agrees. */
static void ask_members(struct node *n)
{
    struct unseal *o = n->unseal;
    for (EACH_MEMBER(m, n)) {
        size_t holder = o->list ? holder_of(o->list, &m->id) : 0;
        bool is_holder = lacks_shares(o) && holder < o->list->count;
        bool votes = !o->recovers_keys && sides_has_vote(n, m);
        if (m->self || m->agreed_to == o->ask.rpc.number || !(is_holder || votes))
            continue;
        memset(o->ask.rpc.box, 0, SHARES_BOX_BYTES);
        if (is_holder)
            memcpy(o->ask.rpc.box, o->list->holder[holder].box, SHARES_BOX_BYTES);
        rpc_send(n, m, &o->ask.rpc);
    }
}

static void take_list(struct node *n, const struct step_result *r)
{
    struct unseal *o = n->unseal;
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
    begin_asking(n);
    size_t own = holder_of(o->list, &n->me->id);
    if (own < o->list->count)
        (void)take_share(n, &n->me->id, o->list->holder[own].box);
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
static int may_give(const struct node *n, const struct member *m, bool wants_share)
{
    const struct member *rival = succeed_rival(n);
    bool lives = node_is_acting(n) || masters_live(n);
    if (lives && masters_has(n, &m->id) && node_in_cluster(n, m))
        return 0;
    if (lives || !node_has_joined(n, m) || m->evicted)
        return KPEER_EREFUSED;
    if (rival && rival != m)
        return KPEER_ESTATE;
    bool is_early = wants_share ? may_be_rebooting(n) : n->now_ms < consent_due_ms(n);
    return is_early ? KPEER_ETIMEOUT : 0;
}

void unseal_serve(struct node *n, struct member *m, const struct rpc *rpc)
{
    uint8_t box[SHARES_BOX_BYTES], share[SHARES_SHARE_BYTES], seed[32];
    int code = may_give(n, m, !sodium_is_zero(rpc->box, SHARES_BOX_BYTES));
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

static void give_up(struct node *n)
{
    struct unseal *o = n->unseal;
    const struct sides_votes votes = sides_count_votes(n);
    const char *why = TEXTF("%s%s", o->why[0] ? ": " : "", o->why);
    if (lacks_shares(o))
        end_request(n, KPEER_EREFUSED,
                    TEXTF("%u of %zu members have to agree to open this backup, and %zu did%s",
                          o->list->needed, o->list->count, o->have, why),
                    "switch more hosts on; to see which are missing: `sudo kpeer members`");
    else
        end_request(
            n, KPEER_EREFUSED,
            TEXTF("only %zu of %zu members have agreed to a restore%s", count_agreed(n), votes.all, why),
            "to see which hosts are up: `sudo kpeer members`");
}

/* Extends the request. The user who waits learns for what, and how long that may take. */
static void await_silence(struct node *n, bool takes_long)
{
    struct unseal *o = n->unseal;
    uint64_t end = takes_long ? succeed_master_seen_ms(n) + SILENT_MS : consent_due_ms(n);
    uint32_t left_ms = end > n->now_ms ? (uint32_t)(end - n->now_ms) : SILENT_MS;
    if (o->ask.until_ms < o->last_ms)
        o->ask.until_ms = n->now_ms + LIMIT_MS;
    if (o->waits)
        return;
    o->waits = true;
    out_text(out_progress(n, step_word(STEP_BACKUP_OPEN), ""),
             "waiting whether the master returns, since it may only be rebooting: up to %u s",
             left_ms / 1000 + 1);
}

void unseal_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply)
{
    struct unseal *o = n->unseal;
    int code = reply->code;
    if (!o->is_asking || !rpc_awaits(&o->ask, number) || m->agreed_to == number)
        return;
    if (code == 0 || code == KPEER_EAUTH) { /* the latter: it agrees, but cannot open the box */
        m->agreed_to = number;
        if (peer_id_equal(&o->why_member, &m->id))
            o->why[0] = '\0';
        if (take_share(n, &m->id, reply->blob_bytes == SHARES_BOX_BYTES ? reply->blob : NULL))
            return;
    }
    if (code == KPEER_ETIMEOUT) /* it will agree before long */
        await_silence(n, lacks_shares(o));
    o->why_member = m->id;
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
    if (!o->is_asking)
        return;
    if (!lacks_shares(o) && has_consent_of_majority(n)) {
        go_on(n, false);
        return;
    }
    bool is_forced = o->is_forced && !lacks_shares(o) && has_consent_of_survivors(n);
    if (is_forced && !may_be_rebooting(n)) {
        go_on(n, true);
        return;
    }
    if (is_forced && !masters_live(n))
        await_silence(n, true);
    if (n->now_ms >= o->ask.until_ms)
        give_up(n);
    else if (rpc_is_due(n, &o->ask))
        ask_members(n);
}

static uint64_t unseal_wake(struct node *n)
{
    return n->unseal->is_asking ? rpc_wake(&n->unseal->ask) : UINT64_MAX;
}

const struct part part_unseal = {.tick = unseal_tick,
                                 .wake = unseal_wake,
                                 .evicted = true,
                                 .free = forget_request,
                                 .result = unseal_result};
