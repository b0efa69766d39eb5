/*
 * Open connections are in the holder's connection tracking table, so they break when an address moves. Both
 * holders compare the same two summaries. The first difference decides for the one that
 *
 *   1. can serve the address,
 *   2. has had traffic from clients while both held it,
 *   3. was not cut off or paused in that time,
 *   4. has held it for longer,
 *   5. has the lower MAC address.
 */
#include "protocol/formation/holder_contest.h"

#include <string.h>

#include "protocol/base/fault.h"

#define PAUSE_MS     1000 /* a longer time between two calls means that this process did not run */
#define DOUBT_MS     1000
#define EVIDENCE_MS  500 /* traffic that arrives just after a partition has healed proves nothing */
#define LISTEN_MS    500 /* for a successor, after a long pause */
#define SAME_AGE_MS  300
#define CONTESTS_MAX 10
#define SETTLED_MS   3000

void contest_note_pause(struct holder *h, uint64_t began_ms, uint64_t now_ms)
{
    h->pause_began_ms = began_ms;
    h->paused_ms = h->absent_ms = now_ms;
    if (now_ms > began_ms + HOLDER_SILENCE_MS + LISTEN_MS)
        h->slot_ms = now_ms + LISTEN_MS;
}

bool contest_advance(struct holder *h, uint64_t now_ms)
{
    bool was_paused = h->ran_ms && now_ms > h->ran_ms + PAUSE_MS;

    if (was_paused)
        contest_note_pause(h, h->ran_ms, now_ms);
    h->ran_ms = now_ms;
    if (now_ms > h->received_ms + HOLDER_SILENCE_MS)
        h->absent_ms = now_ms;
    if (h->client_ms && now_ms >= h->client_ms + EVIDENCE_MS) {
        h->served_ms = h->client_ms;
        h->client_ms = 0;
    }
    return was_paused;
}

static uint32_t age_ms(uint64_t then_ms, uint64_t now_ms)
{
    return then_ms && now_ms - then_ms < HOLDER_LONG_AGO ? (uint32_t)(now_ms - then_ms) : HOLDER_LONG_AGO;
}

bool contest_is_in_doubt(const struct holder *h, uint64_t now_ms)
{
    return age_ms(h->absent_ms, now_ms) < DOUBT_MS;
}

struct holder_summary contest_summarize(const struct holder *h, uint32_t address, uint64_t now_ms)
{
    struct holder_summary s = {.took_ms = age_ms(h->takeover_ms, now_ms),
                               .served_ms = age_ms(h->served_ms, now_ms),
                               .absent_ms = age_ms(h->absent_ms, now_ms)};

    for (const struct holder_address *a = h->address; a < h->address + h->count; a++) {
        uint32_t bit = contest_same_block(a->wish.address, address) ? contest_bit(a->wish.address) : 0;
        bool holds = a->state == HOLDER_HOLDING;

        s.owes |= holds && a->owes_claim;
        s.held |= holds ? bit : 0;
        s.offered |= holds && contest_is_offered(a) ? bit : 0;
        s.changed |= (holds ? a->since_ms >= h->takeover_ms : a->state == HOLDER_RELEASING) ? bit : 0;
    }
    return s;
}

static uint64_t held_for_ms(const struct holder_summary *s, uint32_t bit)
{
    return s->changed & bit ? s->took_ms : HOLDER_LONG_AGO;
}

static int score_holder(const struct holder_summary *s, uint32_t bit, uint64_t both_ms)
{
    return (s->offered & bit ? 0 : 4) + (s->served_ms < both_ms && !FAULT(HOLDER_IGNORES_CLIENTS) ? 2 : 0) +
           (s->absent_ms < both_ms ? 0 : 1);
}

/* Positive: `own` is better. */
static int compare_holders(const struct holder_summary *own, const struct holder_summary *rival, uint32_t bit)
{
    uint64_t own_ms = held_for_ms(own, bit);
    uint64_t rival_ms = held_for_ms(rival, bit);
    uint64_t both_ms = own_ms < rival_ms ? own_ms : rival_ms;

    if (both_ms == HOLDER_LONG_AGO)
        both_ms = own->took_ms < rival->took_ms ? own->took_ms : rival->took_ms;
    int lead = score_holder(own, bit, both_ms) - score_holder(rival, bit, both_ms);
    return lead ? lead : (own_ms > rival_ms + SAME_AGE_MS) - (rival_ms > own_ms + SAME_AGE_MS);
}

bool contest_is_won(const struct holder *h, struct holder_address *a, const struct holder_frame *frame,
                    uint64_t now_ms)
{
    bool has_lower_mac = memcmp(h->mac, frame->mac, HOLDER_MAC_BYTES) < 0;

    if (FAULT(HOLDER_NEVER_YIELDS))
        return true;
    /* A successor's frame may have waited during the pause, so that its summary is outdated. */
    if (age_ms(h->paused_ms, now_ms) < DOUBT_MS && frame->summary.took_ms < now_ms - h->pause_began_ms)
        return false;
    /* The two may disagree about an age that is at a limit. A rival that is cut off merely does not hear. */
    a->contests =
        now_ms < a->contested_ms + SETTLED_MS && frame->summary.absent_ms >= DOUBT_MS ? a->contests + 1 : 0;
    a->contested_ms = now_ms;
    const struct holder_summary own = contest_summarize(h, a->wish.address, now_ms);
    int lead = compare_holders(&own, &frame->summary, contest_bit(a->wish.address));
    return lead && a->contests < CONTESTS_MAX ? lead > 0 : has_lower_mac;
}
