/*
 * Backups. The master takes one at an interval, or when a user asks, and tells some other members, who keep
 * copies: so it outlives the master's disk. Each of them can open it. With roles.console its key is split
 * among them, so that it takes a majority.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "protocol/node/backup/backup_state.h"

#define START_MS    60000  /* after the agent's start: one that ends again and again takes none */
#define SETTLE_MS   5000   /* after the last host has joined … */
#define SETTINGS_MS 60000  /* from a change of its settings to the next backup */
#define LATEST_MS   300000 /* … but a host that does not get ready delays a backup no longer than this */
#define PAUSE_MS    60000 /* between two that changes of the members ask for; doubled after each failure … */
#define RETRY_MS    600000 /* … up to this */
#define COPIES_MAX  5
#define TELL_MS     20000 /* whoever has not said that it keeps one is told again */
#define LOOK_MS     5000  /* how often the members are looked at before the first one */
#define FRESH_S     3600

/* ---- who has a share of the key ---- */

/* Whoever says the same pod is its own as another member has none of its own. Those who left have none any
 * more, nor has a machine that another one has replaced. */
static bool has_own_pod(const struct node *n, const struct member *m)
{
    for (const EACH_MEMBER(o, n))
        if (o != m && strcmp(o->profile.pod_address, m->reached) == 0 && o->state != STATE_LEFT &&
            view_shows(n, o))
            return false;
    return m->reached[0] != '\0';
}

/* A host of this cluster whose Node runs pods: this master itself has reached the one that it made there. */
static bool may_hold(const struct node *n, const struct member *m)
{
    return !m->self && m->state == STATE_ALIVE && node_in_cluster(n, m) && has_own_pod(n, m);
}

/* Opening a backup is as good as the admin kubeconfig, which every member may have unless roles.console is
 * set. With that setting a majority opens it, and a sole holder has to be one that the setting allows. The
 * master itself is lost when a backup is needed, but of several it may be one of those that are left. */
static void list_holders(const struct node *n, struct shares_list *list)
{
    const struct member *last = NULL;
    for (size_t i = 0; i < n->member_count && list->count < SHARES_HOLDERS_MAX; i++)
        if (may_hold(n, n->member[i])) {
            last = n->member[i];
            list->holder[list->count].id = last->id;
            memcpy(list->holder[list->count++].box_pk, last->profile.box_pk, BOX_PK_BYTES);
        }
    if (list->count == 1 && !serve_may_be_console(n, last))
        list->count = 0;
    if (list->count == 0 || (n->masters.list.count > 1 && list->count < SHARES_HOLDERS_MAX)) {
        list->holder[list->count].id = n->me->id;
        memcpy(list->holder[list->count++].box_pk, n->me->box_pk, BOX_PK_BYTES);
    }
    list->needed = n->cfg.console_set ? (uint8_t)(list->count / 2 + 1) : 1;
}

static bool is_holder(const struct backup *b, const struct member *m)
{
    for (size_t i = 0; i < b->holder_count; i++)
        if (peer_id_equal(&b->holder[i], &m->id))
            return true;
    return false;
}

static bool has_left(const struct node *n, const struct peer_id *id)
{
    const struct member *m = node_member(n, id);
    return !m || m->evicted || m->state == STATE_LEFT ||
           (m->state == STATE_ALIVE && !m->self && strcmp(m->profile.cluster_id, n->record.cluster_id) != 0);
}

/* Whether other members than those of the last backup could open the next one. */
static bool is_outdated(const struct node *n)
{
    const struct backup *b = n->backup;
    struct shares_list now = {0};
    list_holders(n, &now);
    if (now.count == 1 && peer_id_equal(&now.holder[0].id, &n->me->id))
        return false; /* there is nobody to keep a copy */
    for (size_t i = 0; i < now.count && b->holder_count < SHARES_HOLDERS_MAX; i++) {
        const struct member *m = node_member(n, &now.holder[i].id);
        if (m && !is_holder(b, m))
            return true;
    }
    for (size_t i = 0; i < b->holder_count; i++)
        if (has_left(n, &b->holder[i]))
            return true;
    return false;
}

/* A host on its way into the cluster needs its processors, and is to have a share of the next backup. */
static bool somebody_joins(const struct node *n)
{
    for (const EACH_MEMBER(m, n))
        if (!m->self && m->state == STATE_ALIVE && m->has_profile && !m->evicted && !m->profile.rehearse &&
            m->profile.phase < PHASE_READY && !health_node_works(n, m))
            return true;
    return false;
}

/* ---- steps ---- */

#define MOVING_TEXT "the control plane is moving to a new address"
#define MOVING_HINT "run the command again when the master is ready: `sudo kpeer members`"

/* The steps of a move would wait for a backup, and the backup for the etcd that they bring back. */
static bool is_moving(const struct node *n)
{
    return work_running(n) && step_has(work_running(n), STEP_RESTORES_API);
}

void backup_yield(struct node *n)
{
    if (!n->backup->step || !is_moving(n))
        return;
    n->backup->canceled = true;
    out_cancel(n, n->backup->step);
}

static uint32_t take_one(struct node *n, struct backup_order order)
{
    struct backup *b = n->backup;
    struct step s = work_step(n, STEP_BACKUP);
    struct shares_list list = {0};
    uint8_t *blob = NULL;
    list_holders(n, &list);
    uint8_t *key = secret_alloc(SHARES_KEY_BYTES);
    if (!key || shares_encode(&list, &blob, &s.blob_bytes, NULL) != 0) {
        secret_release(key);
        n->no_memory = true;
        return 0;
    }
    s.blob = blob;
    node_random_bytes(n, key, SHARES_KEY_BYTES);
    memcpy(s.backup_key, key, sizeof s.backup_key);
    b->taking_count = list.count;
    for (size_t i = 0; i < list.count; i++)
        b->taking[i] = list.holder[i].id;
    b->step = out_run(n, &part_backup, &s, &n->me->id, order.request);
    b->order = order;
    secret_release(b->taking_key);
    b->taking_key = key;
    free(blob);
    return b->step;
}

static void copy_one(struct node *n)
{
    struct backup *b = n->backup;
    struct step s = {.kind = STEP_BACKUP_COPY, .backup = b->offered};
    b->copying = b->offered;
    memset(&b->offered, 0, sizeof b->offered);
    b->step = out_run(n, &part_backup, &s, &n->me->id, 0);
}

static void answer_user(struct node *n, const struct step_result *r)
{
    uint64_t request = n->backup->order.request;
    n->backup->order.request = 0;
    if (out_requester(n, request) && r->code == 0) { /* a user of another member gets only a text */
        out_reply(n, request, 0,
                  TEXTF("backed up on %s: %.1f MB of Kubernetes objects%s%.140s", n->cfg.name,
                        (double)r->backup.bytes / 1e6, r->text[0] ? "; warning: " : "", r->text),
                  r->hint);
        return;
    }
    const struct step_backup *kept = r->code || !request ? NULL : out_copy(n, &r->backup, sizeof r->backup);
    const uint8_t *key =
        kept && n->backup->order.with_key ? out_copy(n, n->backup->key, SHARES_KEY_BYTES) : NULL;
    struct action *a = out_reply(n, request, r->code, r->text, r->hint);
    a->backup = kept;
    a->bytes = key;
    a->n = key ? SHARES_KEY_BYTES : 0;
}

static bool is_busy(const struct node *n)
{
    return n->backup->step || succeed_is_busy(n) || unseal_is_busy(n);
}

void backup_request(struct node *n, struct backup_order order)
{
    uint64_t request = order.request;
    if (!n->committed || !work_is_member(n)) {
        out_reply(n, request, KPEER_ESTATE, "this host is not part of a cluster",
                  "to see what it is waiting for: `sudo kpeer status`");
    } else if (!node_is_acting(n) && order.with_key) {
        out_reply(n, request, KPEER_ESTATE, "only the master can write a backup to a file",
                  TEXTF("on %s: `sudo kpeer backup FILE`", n->acting.name));
    } else if (!node_is_acting(n)) {
        forward_change(n, request, &(struct rpc){.kind = RPC_BACKUP, .plan = order.plan});
    } else if (is_moving(n)) {
        out_reply(n, request, KPEER_ESTATE, MOVING_TEXT, MOVING_HINT);
    } else if (n->backup->step && !n->backup->queued.request) {
        n->backup->queued = order; /* the running one may lack the user's latest changes */
    } else if (is_busy(n)) {
        out_reply(n, request, KPEER_ESTATE, "a backup is being taken or read",
                  "run the command again in a moment");
    } else if (!take_one(n, order)) {
        out_reply(n, request, KPEER_ELIMIT, "too many operations are in progress; try again", "");
    }
}

void backup_now(struct node *n)
{
    if (!is_busy(n) && !is_moving(n))
        (void)take_one(n, repository_scheduled(n));
}

const uint8_t *backup_fresh_key(const struct node *n)
{
    const struct backup *b = n->backup;
    return b->last.made_s + FRESH_S > (uint64_t)n->wall_ms / 1000 ? b->key : NULL;
}

const struct step_backup *backup_latest(const struct node *n)
{
    return &n->backup->last;
}

const char *backup_outcome(const struct node *n)
{
    return n->backup->step ? NULL : n->backup->error;
}

/* ---- copies ---- */

void backup_copy(struct node *n, const struct step_backup *which)
{
    n->backup->offered = *which;
}

static void tell_others(struct node *n)
{
    const struct step_backup *last = &n->backup->last;
    size_t count = 0;
    for (size_t i = 0; i < n->member_count && count < COPIES_MAX; i++) {
        const struct member *m = n->member[i];
        if (!may_hold(n, m) || !is_holder(n->backup, m))
            continue;
        count++;
        if (m->backup_s != last->made_s && net_reachable(m))
            net_send(n, m, MSG_BACKUP_TELL, SEND_UINT(last->made_s), SEND_UINT(last->bytes),
                     SEND_BIN(last->digest, sizeof last->digest));
    }
}

static void on_tell(struct node *n, const struct member *m, struct pack_reader *r)
{
    struct backup *b = n->backup;
    struct step_backup told = {.made_s = pack_uint(r, UINT32_MAX)};
    told.bytes = pack_uint(r, (uint64_t)1 << 40);
    pack_bin_copy(r, told.digest, sizeof told.digest);
    if (pack_bad(r) || !peer_id_equal(&m->id, &n->acting.id) || !work_has_joined(n) || !n->cfg.upkeep)
        return;
    if (memcmp(&b->last, &told, sizeof told) == 0)
        net_send(n, m, MSG_BACKUP_KEPT, SEND_UINT(b->last.made_s));
    else
        b->offered = told;
}

void backup_message(struct node *n, struct member *m, enum message type, struct pack_reader *r)
{
    if (type == MSG_BACKUP_TELL) {
        on_tell(n, m, r);
        return;
    }
    uint64_t made_s = pack_uint(r, UINT32_MAX);
    if (!pack_bad(r))
        m->backup_s = made_s;
}

bool backup_is_kept_by(const struct node *n, const struct member *m)
{
    return !m->self && node_lives(m) && m->backup_s && node_has_joined(n, m);
}

/* ---- results ---- */

static void note_try(struct node *n, int code)
{
    struct backup *b = n->backup;
    b->pause_ms = code && b->pause_ms ? MIN(2 * b->pause_ms, RETRY_MS) : PAUSE_MS;
    b->tried_ms = n->now_ms;
}

static void end_backup(struct node *n, const struct step_result *r)
{
    struct backup *b = n->backup;
    note_try(n, r->code);
    b->due_ms = n->now_ms + (r->code ? b->pause_ms : n->cfg.backup_ms);
    mem_clip_words(b->error, sizeof b->error, r->code ? r->text : "");
    secret_release(r->code ? b->taking_key : b->key);
    if (r->code == 0)
        b->key = b->taking_key;
    b->taking_key = NULL;
    if (!r->code || (b->order.plan && (b->order.request || n->now_ms >= b->upload_ms))) {
        b->upload = b->order; /* volumes do not depend on etcd's snapshot */
        b->upload_ms = n->now_ms + n->cfg.backup_ms;
    }
    if (r->code)
        return;
    b->last = r->backup;
    b->holder_count = b->taking_count;
    memcpy(b->holder, b->taking, sizeof b->holder);
    b->tell_ms = n->now_ms;
}

static void end_copy(struct node *n, const struct step_result *r)
{
    struct backup *b = n->backup;
    note_try(n, r->code);
    if (r->code) {
        b->copy_ms = n->now_ms + b->pause_ms;
        return;
    }
    b->last = b->copying;
    for (size_t i = 0; i < n->member_count; i++) /* who has none is told where to restore one */
        if (!n->member[i]->self && net_reachable(n->member[i]))
            net_send(n, n->member[i], MSG_BACKUP_KEPT, SEND_UINT(b->last.made_s));
}

static void backup_result(struct node *n, const struct running *run, const struct step_result *r)
{
    const struct step_result moved = {.code = KPEER_ESTATE, .text = MOVING_TEXT, .hint = MOVING_HINT};
    if (run->id != n->backup->step)
        return;
    if (n->backup->canceled && r->code)
        r = &moved;
    n->backup->canceled = false;
    n->backup->step = 0;
    if (run->kind == STEP_BACKUP)
        end_backup(n, r);
    else if (run->kind == STEP_BACKUP_COPY)
        end_copy(n, r);
    answer_user(n, r);
    const struct backup_order queued = n->backup->queued;
    n->backup->queued.request = 0;
    if (queued.request)
        backup_request(n, queued);
}

/* ---- the tick ---- */

static bool is_able(const struct node *n)
{
    return n->cfg.upkeep && !n->stopped && n->committed && work_is_ready(n) && !n->evicted &&
           !succeed_is_busy(n) && !operation_suspends(n) && !is_moving(n);
}

/* The members have changed: the next one is taken once they are at rest. */
static void bring_forward(struct node *n)
{
    struct backup *b = n->backup;
    uint64_t soon = n->now_ms + SETTLE_MS;
    if (!is_outdated(n)) {
        b->outdated_ms = 0;
        return;
    }
    if (!b->outdated_ms)
        b->outdated_ms = n->now_ms;
    if (somebody_joins(n) && n->now_ms < b->outdated_ms + LATEST_MS)
        return;
    soon = MAX(soon, n->start_ms + START_MS);
    soon = MAX(soon, b->tried_ms + b->pause_ms);
    b->due_ms = MIN(b->due_ms, soon);
}

/* How many others keep the newest one; *could: how many there are that could. */
static size_t count_copies(const struct node *n, size_t *could)
{
    size_t copies = 0;
    *could = 0;
    for (size_t i = 0; i < n->member_count; i++) {
        copies += n->backup->last.made_s && n->member[i]->backup_s == n->backup->last.made_s &&
                  !has_left(n, &n->member[i]->id);
        *could += may_hold(n, n->member[i]) && is_holder(n->backup, n->member[i]);
    }
    return copies;
}

static bool backup_is_alone(const struct node *n)
{
    return node_is_acting(n) && n->backup->copied_ms && n->now_ms >= n->backup->copied_ms + BACKUP_ALONE_MS;
}

/* There is one to tell of, or there are to be some. */
static bool has_to_look(const struct node *n)
{
    return n->backup->last.made_s || n->cfg.backup_ms;
}

static void tick_master(struct node *n)
{
    struct backup *b = n->backup;
    size_t could;
    if (count_copies(n, &could) || !could)
        b->copied_ms = n->now_ms;
    if (!b->due_ms)
        b->due_ms = n->now_ms + LATEST_MS;
    if (n->cfg.backup_ms && !b->step && n->now_ms >= b->due_ms)
        (void)take_one(n, repository_scheduled(n));
    if (has_to_look(n) && n->now_ms >= b->tell_ms) {
        b->tell_ms = n->now_ms + (b->tried_ms ? TELL_MS : LOOK_MS);
        if (b->last.made_s)
            tell_others(n);
        bring_forward(n);
    }
}

static void backup_free(struct node *n)
{
    secret_release(n->backup->taking_key);
    secret_release(n->backup->key);
}

static void backup_tick(struct node *n)
{
    struct backup *b = n->backup;
    if (b->key && !(node_is_acting(n) && masters_want_more(n))) {
        secret_release(b->key);
        b->key = NULL;
    }
    if (!is_able(n))
        return;
    if (node_is_acting(n)) {
        tick_master(n);
    } else if (b->offered.made_s && !b->step && n->now_ms >= b->copy_ms) {
        copy_one(n);
    }
}

static uint64_t backup_wake(struct node *n)
{
    const struct backup *b = n->backup;
    uint64_t at = UINT64_MAX;
    if (!is_able(n))
        return at;
    if (!node_is_acting(n))
        return b->offered.made_s && !b->step ? b->copy_ms : at;
    if (n->cfg.backup_ms && !b->step)
        at = b->due_ms;
    return has_to_look(n) && b->tell_ms < at ? b->tell_ms : at;
}

void backup_show(const struct node *n, struct node_status *out)
{
    out->backup = n->backup->last;
    memcpy(out->backup_error, n->backup->error, sizeof out->backup_error);
    size_t could;
    if (node_is_acting(n))
        out->backup_copies = count_copies(n, &could);
}

static void list_conditions(const struct node *n, struct conditions *list)
{
    if (n->backup->error[0] && node_is_acting(n))
        conditions_add(list, probe_condition(PROBE_ETCD_BACKUP_FAILED), "`sudo kpeer backup`",
                       "the last backup of the cluster failed: %s", n->backup->error);
}

static void follow_settings(struct node *n, const char *keys)
{
    struct backup *b = n->backup;
    if (!strstr(keys, "backup.") && !strstr(keys, "user.") && !strstr(keys, "roles."))
        return;
    b->upload.plan = 0; /* the last one lacks these settings, and a new repository's password */
    b->upload_ms = 0;
    b->due_ms = MIN(b->due_ms, n->now_ms + SETTINGS_MS);
}

void backup_show_error(const struct node *n, struct node_status *out)
{
    if (backup_is_alone(n))
        status_error(
            out, MATTER_BACKUP,
            "see why on another member: `sudo kpeer events --since 1h`; until then: `sudo kpeer backup "
            "FILE`, and copy FILE off this host",
            "no other member has had a copy of the cluster's backup for %d hours", BACKUP_ALONE_MS / 3600000);
}

const struct part part_backup = {.settings_changed = follow_settings,
                                 .conditions = list_conditions,
                                 .tick = backup_tick,
                                 .wake = backup_wake,
                                 .free = backup_free,
                                 .result = backup_result};
