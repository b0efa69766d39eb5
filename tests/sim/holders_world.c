#include <stdlib.h>
#include <string.h>

#include "tests/sim/holders.h"

#define DEVICE_GAP_MS 2000
#define BEACON_MS     1000
#define CLIENT        99
#define LAST          (HOLDER_MAC_BYTES - 1)

unsigned world_draw(struct world *w, size_t limit)
{
    w->random = w->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return limit ? (unsigned)((w->random >> 33) % limit) : 0;
}

static void put_frame(struct world *w, const struct holder_frame *frame, unsigned island)
{
    if (w->frames == FRAMES_MAX)
        abort(); /* a storm */
    w->wire[w->frames++] = (struct sent){*frame, island};
}

void world_send(void *host, const struct holder_frame *frame)
{
    struct host *h = host;
    struct world *w = h->world;
    uint64_t *oldest_ms = &h->sent_ms[h->sent++ % RATE_MAX];
    size_t k = frame->address - FIRST_ADDRESS;

    w->has_flooded |= *oldest_ms && w->now_ms <= *oldest_ms + 1000;
    *oldest_ms = w->now_ms;
    if (h->island == 0 && ((frame->word == HOLDER_CLAIM && !frame->host) || frame->word == HOLDER_ANSWER)) {
        w->cache_changes += w->cache[k] != h;
        w->cache[k] = h;
    }
    if (frame->word != HOLDER_ANSWER)
        put_frame(w, frame, h->island);
}

static void send_use(struct world *w, uint32_t address, uint8_t sender, unsigned island)
{
    put_frame(w,
              &(struct holder_frame){.word = HOLDER_USE, .address = address, .mac = {2, 0, 0, 0, 0, sender}},
              island);
}

void world_start_host(struct world *w, struct host *h)
{
    uint8_t number = (uint8_t)(h - w->host);

    h->holder = (struct holder){.mac = {2, 0, 0, 0, 0, number},
                                .host = number + 1U,
                                .epoch = (uint16_t)world_draw(w, UINT16_MAX),
                                .send = world_send,
                                .arg = h};
    memset(h->sent_ms, 0, sizeof h->sent_ms);
    h->world = w;
    h->runs = true;
    h->wake_ms = 0;
    holder_set(&h->holder, h->wish, w->addresses, w->now_ms);
}

bool world_holds(const struct host *h, size_t k)
{
    return h->holder.address[k].state == HOLDER_HOLDING;
}

static void deliver_frame(struct world *w, const struct sent *s, struct host *h)
{
    if (h->island != s->island || world_draw(w, 100) < w->loss || s->frame.mac[LAST] == h->holder.mac[LAST])
        return;
    if ((h->runs || h->kernel_runs) && s->frame.word == HOLDER_PROBE && s->frame.address == h->holder.host)
        send_use(w, h->holder.host, h->holder.mac[LAST], h->island);
    if (h->runs)
        holder_hear(&h->holder, &s->frame, w->now_ms);
    h->wake_ms = 0;
}

static void deliver_frames(struct world *w)
{
    static struct sent arrived[FRAMES_MAX];
    size_t count = w->frames;

    memcpy(arrived, w->wire, count * sizeof *arrived);
    w->frames = 0;
    for (const struct sent *s = arrived; s < arrived + count; s++) {
        if (s->island == 0 && s->frame.word < HOLDER_USE && s->frame.address == w->device &&
            (s->frame.host || s->frame.word == HOLDER_PROBE))
            send_use(w, w->device, CLIENT + 1, 0);
        for (struct host *h = w->host; h < w->host + w->hosts; h++)
            deliver_frame(w, s, h);
    }
}

/* The agents' beacons, and the client's requests. */
static void deliver_traffic(struct world *w)
{
    for (struct host *from = w->host; w->now_ms % BEACON_MS == 0 && from < w->host + w->hosts; from++)
        for (struct host *h = w->host; h < w->host + w->hosts; h++)
            if (h != from && h->runs && from->runs && h->island == from->island)
                holder_note_traffic(&h->holder, h->holder.host, w->now_ms);
    for (size_t k = 0; w->client_gap_ms && w->now_ms % w->client_gap_ms == 0 && k < w->addresses; k++)
        if (w->cache[k] && w->cache[k]->runs && w->cache[k]->island == 0)
            holder_note_traffic(&w->cache[k]->holder, FIRST_ADDRESS + (uint32_t)k, w->now_ms);
    if (w->client_asks)
        put_frame(w,
                  &(struct holder_frame){.word = HOLDER_QUESTION,
                                         .address = FIRST_ADDRESS + world_draw(w, w->addresses),
                                         .host = CLIENT,
                                         .mac = {2, 0, 0, 0, 0, CLIENT}},
                  0);
}

void world_step(struct world *w)
{
    w->now_ms += STEP_MS;
    deliver_frames(w);
    deliver_traffic(w);
    if (w->device && w->now_ms % DEVICE_GAP_MS == 0)
        send_use(w, w->device, CLIENT + 1, 0);
    for (struct host *h = w->host; h < w->host + w->hosts; h++) {
        if (h->runs && w->now_ms >= h->wake_ms)
            h->wake_ms = holder_tick(&h->holder, w->now_ms);
    }
}
