#include "protocol/formation/holder.h"

#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/mem.h"
#include "protocol/formation/holder_contest.h"

#define BEAT_MS       400
#define QUIET_BEAT_MS 2000 /* only a quiet claim has the sender's own address */
#define REFRESH_MS    2000 /* between two announcements at rest */
#define REPEATS       3U   /* of a probe, and of a release */
#define SPREAD_MS     300
#define IMPAIRED_MS   600 /* the head start of better hosts */
#define RECHECK_MS    500 /* of a kernel whose agent is silent */
#define SERIES_MS     2000
#define FOREIGN_MS    3000
#define WAKE_MS       250 /* traffic is sampled that often */

/* The pauses between the first announcements. The last outlasts a virtual IP that a killed holder has left.
 */
static const uint32_t repeat_ms[] = {300, 2000, 4000};

static size_t find_index(const struct holder *h, uint32_t address)
{
    size_t i = 0;

    while (i < h->count && h->address[i].wish.address != address)
        i++;
    return i;
}

bool holder_holds(const struct holder *h, uint32_t address)
{
    size_t i = find_index(h, address);

    return i < h->count && h->address[i].state == HOLDER_HOLDING;
}

static bool is_same_mac(const uint8_t *one, const uint8_t *other)
{
    return memcmp(one, other, HOLDER_MAC_BYTES) == 0;
}

static struct holder_peer *find_peer(struct holder *h, const uint8_t *mac)
{
    for (size_t i = 0; i < h->peers_seen && i < HOLDER_PEERS_MAX; i++)
        if (is_same_mac(h->peer[i].mac, mac))
            return &h->peer[i];
    return NULL;
}

/* ---- states ---- */

/* Differs by host and by address, which spreads the addresses over the hosts. */
static uint64_t spread_ms(const struct holder *h, uint32_t address)
{
    uint64_t hash = address;

    for (size_t i = 0; i < HOLDER_MAC_BYTES; i++)
        hash = (hash ^ h->mac[i]) * UINT64_C(0x9e3779b97f4a7c15);
    return (hash >> 32) % SPREAD_MS;
}

static bool is_waiting(const struct holder_address *a)
{
    return a->state == HOLDER_STANDBY || a->state == HOLDER_PROBING;
}

static void enter_state(struct holder *h, struct holder_address *a, enum holder_state state, uint64_t due_ms)
{
    if (a->state == HOLDER_HOLDING && !FAULT(HOLDER_EPOCH_KEPT))
        h->epoch++;
    a->state = state;
    a->sent = 0;
    a->due_ms = due_ms + (is_waiting(a) ? spread_ms(h, a->wish.address) : 0);
}

static void begin_holding(struct holder *h, struct holder_address *a, uint64_t now_ms)
{
    if (!h->took_ms || now_ms > h->took_ms + SERIES_MS)
        h->takeover_ms = now_ms;
    h->took_ms = now_ms;
    *a = (struct holder_address){
        .wish = a->wish, .state = HOLDER_HOLDING, .since_ms = now_ms, .due_ms = now_ms + repeat_ms[0]};
}

/* Probes that were sent before a pause say nothing about the present. */
static void advance_clock(struct holder *h, uint64_t now_ms)
{
    if (!contest_advance(h, now_ms))
        return;
    for (struct holder_peer *peer = h->peer; peer < h->peer + HOLDER_PEERS_MAX; peer++)
        peer->unanswered = 0;
    for (struct holder_address *a = h->address; a < h->address + h->count; a++) {
        a->owes_claim = true;
        a->owes_announcement = false;
        a->asked_ms = 0;
        if (is_waiting(a))
            enter_state(h, a, HOLDER_STANDBY, now_ms + BEAT_MS);
    }
}

static void set_wish(struct holder *h, struct holder_address *a, struct holder_wish wish, uint64_t now_ms)
{
    enum holder_fitness before = a->wish.fitness;

    a->wish = wish;
    if (wish.fitness == before)
        return;
    a->owes_claim = true;
    if (a->state == HOLDER_HOLDING && wish.fitness == HOLDER_BARRED)
        enter_state(h, a, HOLDER_RELEASING, now_ms);
    if (wish.fitness < HOLDER_IMPAIRED)
        a->foreign = 0;
    if (is_waiting(a) && before < HOLDER_IMPAIRED && a->due_ms <= now_ms)
        memset(a->other, 0, sizeof a->other); /* that was long ago */
    if (is_waiting(a) && (a->state == HOLDER_PROBING || a->due_ms <= now_ms))
        enter_state(h, a, HOLDER_STANDBY, now_ms);
}

void holder_set(struct holder *h, const struct holder_wish *wishes, size_t count, uint64_t now_ms)
{
    advance_clock(h, now_ms);
    for (size_t i = 0; i < h->count; i++)
        h->address[i].retired = true;
    for (size_t k = 0; k < count; k++) {
        size_t i = find_index(h, wishes[k].address);

        if (i == HOLDER_ADDRESSES_MAX)
            continue;
        if (i == h->count)
            h->address[h->count++] = (struct holder_address){0};
        h->address[i].retired = false;
        set_wish(h, &h->address[i], wishes[k], now_ms);
    }
    for (struct holder_address *a = h->address; a < h->address + h->count; a++)
        if (a->retired)
            set_wish(h, a, (struct holder_wish){.address = a->wish.address}, now_ms);
}

void holder_resume(struct holder *h, uint32_t address, uint64_t now_ms)
{
    size_t i = find_index(h, address);

    if (i == h->count || h->address[i].wish.fitness == HOLDER_BARRED)
        return;
    begin_holding(h, &h->address[i], now_ms);
    h->address[i].owes_claim = true;
    h->announced_ms = now_ms;
    contest_note_pause(h, now_ms > HOLDER_GRACE_MS ? now_ms - HOLDER_GRACE_MS : 0, now_ms);
}

void holder_note_traffic(struct holder *h, uint32_t address, uint64_t now_ms)
{
    advance_clock(h, now_ms);
    h->received_ms = now_ms;
    if (!h->client_ms && now_ms > h->paused_ms + WAKE_MS && holder_holds(h, address))
        h->client_ms = now_ms;
}

/* ---- what this host sends ---- */

static void send_frame(struct holder *h, struct holder_frame *frame, uint64_t now_ms)
{
    h->slot_ms = now_ms + (FAULT(HOLDER_FLOODS) ? 1 : HOLDER_GAP_MS);
    h->send(h->arg, frame);
}

static void send_word(struct holder *h, enum holder_word word, uint32_t address, uint32_t host,
                      uint64_t now_ms)
{
    struct holder_frame frame = {.word = word, .address = address, .host = host, .epoch = h->epoch};

    for (struct holder_address *a = h->address; a < h->address + h->count; a++)
        if (contest_same_block(a->wish.address, address)) {
            a->owes_claim = false;
            a->summarized_ms = now_ms;
        }
    frame.summary = contest_summarize(h, address, now_ms);
    memcpy(frame.mac, h->mac, sizeof frame.mac);
    send_frame(h, &frame, now_ms);
}

static void send_announcement(struct holder *h, struct holder_address *a, uint64_t now_ms)
{
    a->owes_announcement = false;
    a->announced_ms = h->announced_ms = now_ms;
    h->beat_ms = now_ms + BEAT_MS;
    send_word(h, HOLDER_CLAIM, a->wish.address, 0, now_ms);
}

static void send_quiet_claim(struct holder *h, const struct holder_address *a, uint64_t now_ms)
{
    h->beat_ms = now_ms + BEAT_MS;
    h->quiet_beat_ms = now_ms + QUIET_BEAT_MS;
    send_word(h, HOLDER_CLAIM, a->wish.address, h->host, now_ms);
}

/* ---- what others send ---- */

static void repeat_announcements(struct holder_address *a, uint64_t now_ms)
{
    a->sent = 0;
    a->due_ms = now_ms + repeat_ms[0];
}

/* Clients believe the last announcement, so it has to be the winner's. The loser's release asks for one. */
static void hear_rival(struct holder *h, struct holder_address *a, const struct holder_frame *frame,
                       uint64_t now_ms)
{
    if (!contest_is_won(h, a, frame, now_ms)) {
        enter_state(h, a, HOLDER_RELEASING, now_ms);
        return;
    }
    a->owes_claim = true;
    a->owes_announcement |= frame->word == HOLDER_CLAIM && !frame->host && frame->address == a->wish.address;
    repeat_announcements(a, now_ms);
}

static void hear_claim(struct holder *h, struct holder_address *a, const struct holder_frame *frame,
                       uint64_t now_ms)
{
    if (a->state == HOLDER_HOLDING)
        hear_rival(h, a, frame, now_ms);
    if (a->state == HOLDER_HOLDING)
        return;
    memcpy(a->other, frame->mac, HOLDER_MAC_BYTES);
    a->other_epoch = frame->epoch;
    a->foreign = 0;
    if (a->state == HOLDER_RELEASING)
        return;
    if (!(frame->summary.offered & contest_bit(a->wish.address)) || a->wish.fitness != HOLDER_ABLE) {
        enter_state(h, a, HOLDER_STANDBY, now_ms + HOLDER_SILENCE_MS);
    } else if (a->state == HOLDER_STANDBY) {
        enter_state(h, a, HOLDER_PROBING, now_ms);
        a->sent = REPEATS + 1; /* it needs no probe, and no answer to one is awaited */
    }
}

/* One probe finds out whether it went to another host. */
static void hear_release(struct holder *h, struct holder_address *a, uint64_t now_ms)
{
    memset(a->other, 0, sizeof a->other);
    enter_state(h, a, HOLDER_STANDBY, now_ms);
    a->sent = REPEATS - 1;
}

/* A probe or a release by a host that does not hold the address. */
static void hear_request(struct holder *h, struct holder_address *a, const struct holder_frame *frame,
                         uint64_t now_ms)
{
    bool is_probe = frame->word == HOLDER_PROBE;

    if (a->state == HOLDER_HOLDING)
        a->owes_claim |= is_probe;
    else if (a->state == HOLDER_PROBING && is_probe && memcmp(frame->mac, h->mac, HOLDER_MAC_BYTES) < 0)
        enter_state(h, a, HOLDER_STANDBY, now_ms + (uint64_t)REPEATS * HOLDER_GAP_MS);
}

static void apply_word(struct holder *h, struct holder_address *a, const struct holder_frame *frame,
                       uint64_t now_ms)
{
    const struct holder_summary *s = &frame->summary;
    bool is_named = a->wish.address == frame->address;
    uint32_t bit = contest_same_block(a->wish.address, frame->address) ? contest_bit(a->wish.address) : 0;
    bool was_senders = is_waiting(a) && is_same_mac(a->other, frame->mac);

    if (s->held & bit || (is_named && frame->word == HOLDER_CLAIM)) {
        hear_claim(h, a, frame, now_ms);
        return;
    }
    if (a->state == HOLDER_HOLDING && s->changed & bit)
        repeat_announcements(a, now_ms);
    else if (was_senders && bit)
        hear_release(h, a, now_ms);
    else if (was_senders && a->other_epoch == frame->epoch &&
             (a->state == HOLDER_STANDBY || a->sent < REPEATS))
        enter_state(h, a, HOLDER_STANDBY, now_ms + HOLDER_SILENCE_MS);
    if (is_named)
        hear_request(h, a, frame, now_ms);
}

/* A holder that was silent may have been cut off, and have taken any address meanwhile. */
static void hear_word(struct holder *h, const struct holder_frame *frame, uint64_t now_ms)
{
    struct holder_peer *peer = find_peer(h, frame->mac);
    bool returns = (!peer || now_ms > peer->heard_ms + HOLDER_SILENCE_MS) &&
                   (frame->summary.held || frame->word == HOLDER_CLAIM);
    uint32_t host = peer && !frame->host ? peer->host : frame->host;

    if (!peer)
        peer = &h->peer[h->peers_seen++ % HOLDER_PEERS_MAX];
    *peer = (struct holder_peer){.host = host, .heard_ms = now_ms};
    memcpy(peer->mac, frame->mac, HOLDER_MAC_BYTES);
    if (frame->summary.owes)
        h->patient_ms = now_ms + (uint64_t)REPEATS * HOLDER_GAP_MS;
    h->is_awaited |= frame->word == HOLDER_PROBE && frame->address == h->host && h->count > 0;
    for (struct holder_address *a = h->address; a < h->address + h->count; a++) {
        if (frame->word == HOLDER_RELEASE && frame->address == host && is_waiting(a) &&
            is_same_mac(a->other, frame->mac))
            hear_release(h, a, now_ms);
        a->owes_claim |= returns;
        apply_word(h, a, frame, now_ms);
    }
}

static bool is_in_grace(const struct holder_peer *peer, uint64_t now_ms)
{
    return peer && peer->host && now_ms >= peer->heard_ms + HOLDER_SILENCE_MS &&
           now_ms < peer->heard_ms + HOLDER_GRACE_MS && !FAULT(HOLDER_NO_GRACE);
}

static void hear_kernel(struct holder *h, struct holder_peer *peer, uint64_t now_ms)
{
    for (struct holder_address *a = h->address; a < h->address + h->count; a++)
        if (is_waiting(a) && is_same_mac(a->other, peer->mac) && !(a->wish.local && peer->kernel_answers))
            enter_state(h, a, HOLDER_STANDBY, now_ms + RECHECK_MS);
    peer->unanswered = 0;
    peer->kernel_answers = true;
}

static void hear_use(struct holder *h, struct holder_address *a, const struct holder_frame *frame,
                     uint64_t now_ms)
{
    bool is_leftover = a->wish.local && find_peer(h, frame->mac);

    if (a->wish.shared || a->state == HOLDER_STANDBY || a->state == HOLDER_RELEASING)
        return; /* the next probe finds out */
    if (a->state == HOLDER_HOLDING && (is_leftover || FAULT(HOLDER_FIGHTS_DEVICE))) {
        repeat_announcements(a, now_ms);
        return;
    }
    memcpy(a->other, frame->mac, HOLDER_MAC_BYTES);
    a->foreign = is_leftover ? 0 : a->foreign + !holder_is_foreign(a);
    enter_state(h, a, HOLDER_STANDBY, now_ms + (holder_is_foreign(a) ? FOREIGN_MS : HOLDER_SILENCE_MS));
}

/* One announcement serves all further clients, and a prober that is not of this cluster. */
static void hear_question(struct holder *h, struct holder_address *a, const struct holder_frame *frame,
                          uint64_t now_ms)
{
    holder_note_traffic(h, frame->host ? frame->address : 0, now_ms);
    if (a->asked_ms && !is_same_mac(a->client_mac, frame->mac))
        a->due_ms = a->due_ms < now_ms ? a->due_ms : now_ms;
    a->asked_ms = a->asked_ms ? a->asked_ms : now_ms;
    a->client = frame->host;
    memcpy(a->client_mac, frame->mac, HOLDER_MAC_BYTES);
}

void holder_hear(struct holder *h, const struct holder_frame *frame, uint64_t now_ms)
{
    struct holder_peer *peer = find_peer(h, frame->mac);
    size_t i = find_index(h, frame->address);

    holder_note_traffic(h, 0, now_ms);
    if (frame->word < HOLDER_USE)
        hear_word(h, frame, now_ms);
    else if (frame->word == HOLDER_USE && is_in_grace(peer, now_ms) && frame->address == peer->host)
        hear_kernel(h, peer, now_ms);
    else if (frame->word == HOLDER_USE && i < h->count)
        hear_use(h, &h->address[i], frame, now_ms);
    else if (frame->word == HOLDER_QUESTION && holder_holds(h, frame->address))
        hear_question(h, &h->address[i], frame, now_ms);
}

/* ---- the next frame ---- */

/* What an address may need the next slot for, the most urgent first. */
enum task { DEFEND, CLAIM, RELEASE, ANSWER, TAKE, REPEAT, REFRESH, TASKS };

#define NEVER UINT64_MAX

static bool is_due(struct holder *h, uint64_t due_ms, uint64_t now_ms)
{
    if (due_ms > now_ms && due_ms < h->wake_ms)
        h->wake_ms = due_ms;
    return due_ms <= now_ms;
}

/* Whether the probes for its holder stand for its own. */
static bool is_orphan(struct holder *h, const struct holder_address *a)
{
    const struct holder_peer *peer = find_peer(h, a->other);

    return peer && peer->unanswered >= REPEATS && !a->foreign && !(a->wish.local && peer->kernel_answers);
}

static uint64_t rank_take(struct holder *h, const struct holder_address *a, uint64_t now_ms)
{
    if (!is_waiting(a) || a->wish.fitness < HOLDER_IMPAIRED ||
        !is_due(h,
                a->due_ms +
                    (a->wish.fitness == HOLDER_IMPAIRED && a->state == HOLDER_STANDBY ? IMPAIRED_MS : 0),
                now_ms))
        return NEVER;
    if (a->sent == REPEATS && !is_orphan(h, a) && !is_due(h, h->patient_ms, now_ms))
        return NEVER;
    if (a->state == HOLDER_PROBING || a->wish.local)
        return a->state == HOLDER_PROBING ? spread_ms(h, a->wish.address) : SPREAD_MS;
    return a->due_ms + (find_peer(h, a->other) ? 0 : now_ms); /* those that were in use come first */
}

/* The address with the lowest rank gets the slot. */
static uint64_t rank_task(struct holder *h, const struct holder_address *a, enum task task, uint64_t now_ms)
{
    bool in_doubt = contest_is_in_doubt(h, now_ms);

    if (task == TAKE)
        return rank_take(h, a, now_ms);
    if (a->state != (task == RELEASE ? HOLDER_RELEASING : HOLDER_HOLDING))
        return NEVER;
    switch (task) {
    case DEFEND:
        return a->owes_announcement ? a->announced_ms : NEVER;
    case CLAIM:
        if (a->owes_claim || is_due(h, h->beat_ms < h->quiet_beat_ms ? h->beat_ms : h->quiet_beat_ms, now_ms))
            return a->summarized_ms + (a->owes_claim ? 0 : now_ms);
        return NEVER;
    case ANSWER:
        return a->asked_ms && now_ms > h->paused_ms + BEAT_MS ? a->asked_ms : NEVER;
    case REPEAT:
        return !in_doubt && is_due(h, a->due_ms, now_ms) ? a->due_ms : NEVER;
    case REFRESH:
        return !in_doubt && now_ms >= h->announced_ms + REFRESH_MS ? a->announced_ms : NEVER;
    default:
        return a->sent;
    }
}

static void send_release(struct holder *h, uint32_t address, uint64_t now_ms)
{
    send_word(h, HOLDER_RELEASE, address, h->host, now_ms);
    for (struct holder_address *a = h->address; a < h->address + h->count; a++)
        if (a->state == HOLDER_RELEASING && contest_same_block(a->wish.address, address) &&
            ++a->sent == REPEATS)
            enter_state(h, a, HOLDER_STANDBY, now_ms + HOLDER_SILENCE_MS);
}

static void send_answer(struct holder *h, struct holder_address *a, uint64_t now_ms)
{
    struct holder_frame frame = {.word = HOLDER_ANSWER, .address = a->wish.address, .host = a->client};

    a->asked_ms = 0;
    memcpy(frame.mac, a->client_mac, sizeof frame.mac);
    if (a->client)
        send_frame(h, &frame, now_ms);
    else
        send_announcement(h, a, now_ms);
}

static void probe_or_take(struct holder *h, struct holder_address *a, uint64_t now_ms)
{
    struct holder_peer *peer = find_peer(h, a->other);
    bool asks_kernel = is_in_grace(peer, now_ms) && !(a->wish.local && peer->kernel_answers);

    if (a->sent >= REPEATS || is_orphan(h, a)) {
        begin_holding(h, a, now_ms);
        send_announcement(h, a, now_ms);
        return;
    }
    if (peer && (asks_kernel || !a->wish.local) && now_ms >= peer->heard_ms + HOLDER_SILENCE_MS)
        peer->unanswered++;
    a->state = HOLDER_PROBING;
    a->sent++;
    a->due_ms = now_ms + HOLDER_GAP_MS;
    send_word(h, HOLDER_PROBE, asks_kernel ? peer->host : a->wish.address, 0, now_ms);
}

/* False: no address has that task. */
static bool run_task(struct holder *h, enum task task, uint64_t now_ms)
{
    struct holder_address *best = NULL;
    uint64_t best_rank = NEVER;

    for (size_t k = 1; k <= h->count; k++) {
        struct holder_address *a = &h->address[(h->turn + k) % h->count];
        uint64_t rank = rank_task(h, a, task, now_ms);

        best = rank < best_rank ? a : best;
        best_rank = rank < best_rank ? rank : best_rank;
    }
    if (!best)
        return false;
    if (task == CLAIM || task == RELEASE)
        h->turn = (size_t)(best - h->address);
    if (task == ANSWER || task == TAKE)
        h->answered_last = task == ANSWER;
    if (task == REPEAT)
        best->due_ms = ++best->sent < COUNT_OF(repeat_ms) ? now_ms + repeat_ms[best->sent] : NEVER;
    if (task == CLAIM)
        send_quiet_claim(h, best, now_ms);
    else if (task == RELEASE)
        send_release(h, best->wish.address, now_ms);
    else if (task == ANSWER)
        send_answer(h, best, now_ms);
    else if (task == TAKE)
        probe_or_take(h, best, now_ms);
    else
        send_announcement(h, best, now_ms);
    return true;
}

uint64_t holder_tick(struct holder *h, uint64_t now_ms)
{
    advance_clock(h, now_ms);
    h->wake_ms = now_ms + WAKE_MS;
    for (size_t i = h->count; i-- > 0;) {
        h->is_awaited &= h->address[i].state != HOLDER_HOLDING;
        if (h->address[i].retired && is_waiting(&h->address[i]))
            h->address[i] = h->address[--h->count];
    }
    if (h->is_awaited && now_ms >= h->slot_ms) {
        h->is_awaited = false;
        send_word(h, HOLDER_RELEASE, h->host, 0, now_ms); /* of its own address: it holds none */
    }
    for (enum task task = DEFEND; task < TASKS && now_ms >= h->slot_ms; task++)
        if (task != ANSWER || !h->answered_last || !run_task(h, TAKE, now_ms)) /* these two take turns */
            (void)run_task(h, task, now_ms);
    return now_ms < h->slot_ms ? h->slot_ms : h->wake_ms;
}
