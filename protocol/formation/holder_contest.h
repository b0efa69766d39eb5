/* Which of two holders keeps an address, and this host's evidence for that. Used by holder.c only. */
#ifndef KPEER_HOLDER_CONTEST_H
#define KPEER_HOLDER_CONTEST_H

#include "protocol/formation/holder.h"

/* Call it before anything else happens at `now_ms`. Returns whether this process has been paused. */
bool contest_advance(struct holder *h, uint64_t now_ms);

void contest_note_pause(struct holder *h, uint64_t began_ms, uint64_t now_ms);

/* Whether this host is, or has just been, cut off or paused. Other hosts may then hold its addresses. */
bool contest_is_in_doubt(const struct holder *h, uint64_t now_ms);

/* Of the block that contains `address`. */
struct holder_summary contest_summarize(const struct holder *h, uint32_t address, uint64_t now_ms);

/* Whether this host keeps `a`, which the sender of `frame` holds too. */
bool contest_is_won(const struct holder *h, struct holder_address *a, const struct holder_frame *frame,
                    uint64_t now_ms);

static inline bool contest_same_block(uint32_t one, uint32_t other)
{
    return one / HOLDER_BLOCK == other / HOLDER_BLOCK;
}

static inline uint32_t contest_bit(uint32_t address)
{
    return UINT32_C(1) << address % HOLDER_BLOCK;
}

static inline bool contest_is_offered(const struct holder_address *a)
{
    return a->wish.fitness <= HOLDER_IMPAIRED;
}

#endif
