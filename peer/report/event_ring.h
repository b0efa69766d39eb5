/* The last events, for replay. */
#ifndef KPEER_EVENT_RING_H
#define KPEER_EVENT_RING_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

struct event_ring;
int event_ring_new(struct event_ring **out, size_t capacity);
void event_ring_free(struct event_ring *ring);

/* Keeps a copy, where there is memory for it; the oldest makes room. */
void event_ring_push(struct event_ring *ring, const json_t *event);

/* Calls `fn` for each event with mono_us at or after `from_us`, oldest first; `event` is borrowed. */
void event_ring_replay(const struct event_ring *ring, uint64_t from_us, void (*fn)(void *ctx, json_t *event),
                       void *ctx);

#endif
