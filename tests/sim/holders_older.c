/* The rules of agents that send no summaries, without devices. They share clusters with today's agents. */
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/holders.h"

#define LAST (HOLDER_MAC_BYTES - 1)

static void send_word(struct host *h, enum holder_word word, size_t k)
{
    struct holder_frame frame = {.word = word, .address = h->wish[k].address, .epoch = h->holder.epoch};

    memcpy(frame.mac, h->holder.mac, sizeof frame.mac);
    world_send(h, &frame);
}

static void enter_state(struct host *h, struct older_address *a, enum holder_state state, uint64_t in_ms)
{
    if (a->state == HOLDER_HOLDING && state != HOLDER_HOLDING)
        h->holder.epoch++;
    a->state = state;
    a->sent = 0;
    a->due_ms = h->world->now_ms + in_ms + (state == HOLDER_STANDBY ? world_draw(h->world, 300) : 0);
}

static void hear_beat(struct host *h, const struct holder_frame *frame)
{
    uint64_t *claimed_ms = &h->older.claimed_ms[frame->mac[LAST]];

    for (struct older_address *a = h->older.address; a < h->older.address + h->world->addresses; a++) {
        if (a->state == HOLDER_HOLDING && h->world->now_ms > *claimed_ms + HOLDER_SILENCE_MS)
            enter_state(h, a, HOLDER_HOLDING, 0);
        if (a->state == HOLDER_STANDBY && a->other == frame->mac[LAST] && a->other_epoch == frame->epoch)
            enter_state(h, a, HOLDER_STANDBY, HOLDER_SILENCE_MS);
    }
    *claimed_ms = h->world->now_ms;
}

void older_hear(struct host *h, const struct holder_frame *frame)
{
    size_t k = frame->address - FIRST_ADDRESS;
    bool outranks = h->holder.mac[LAST] < frame->mac[LAST];

    if (frame->word == HOLDER_CLAIM)
        hear_beat(h, frame);
    if (k >= h->world->addresses || frame->word >= HOLDER_USE)
        return;
    struct older_address *a = &h->older.address[k];
    if (frame->word == HOLDER_CLAIM && a->state == HOLDER_HOLDING && outranks) {
        enter_state(h, a, HOLDER_HOLDING, 0);
    } else if (frame->word == HOLDER_CLAIM) {
        a->other = frame->mac[LAST];
        a->other_epoch = frame->epoch;
        enter_state(h, a, HOLDER_STANDBY, HOLDER_SILENCE_MS);
    } else if (a->state == HOLDER_HOLDING) {
        send_word(h, HOLDER_CLAIM, k);
    } else if (frame->word == HOLDER_RELEASE && a->state == HOLDER_STANDBY) {
        enter_state(h, a, HOLDER_STANDBY, 0);
    } else if (frame->word == HOLDER_PROBE && a->state == HOLDER_PROBING && !outranks) {
        enter_state(h, a, HOLDER_STANDBY, 300);
    }
}

static void advance_address(struct host *h, size_t k)
{
    static const uint32_t burst_ms[] = {100, 200, 700, 2000, 2000, 2000};
    struct older_address *a = &h->older.address[k];

    if (a->state == HOLDER_STANDBY)
        enter_state(h, a, HOLDER_PROBING, 0);
    if (a->state == HOLDER_PROBING && a->sent == 3)
        enter_state(h, a, HOLDER_HOLDING, 0);
    send_word(h, a->state == HOLDER_HOLDING ? HOLDER_CLAIM : HOLDER_PROBE, k);
    if (a->state == HOLDER_PROBING)
        a->due_ms = h->world->now_ms + 100;
    else
        a->due_ms = a->sent < COUNT_OF(burst_ms) ? h->world->now_ms + burst_ms[a->sent] : UINT64_MAX;
    a->sent++;
}

void older_tick(struct host *h)
{
    struct older *o = &h->older;
    size_t held = 0;

    for (size_t k = 0; k < h->world->addresses; k++) {
        if (h->wish[k].fitness > HOLDER_UNABLE && h->world->now_ms >= o->address[k].due_ms)
            advance_address(h, k);
        held += world_holds(h, k);
    }
    if (!held || h->world->now_ms < o->beat_ms)
        return;
    for (size_t left = (held + 24) / 25; left > 0;) {
        o->turn = (o->turn + 1) % h->world->addresses;
        if (world_holds(h, o->turn)) {
            send_word(h, HOLDER_CLAIM, o->turn);
            left--;
        }
    }
    o->beat_ms = h->world->now_ms + 400;
}
