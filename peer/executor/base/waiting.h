/* A wait with a time limit of its own, within a step. Any step may use it. */
#ifndef KPEER_WAITING_H
#define KPEER_WAITING_H

#include "peer/executor/base/context.h"

#define WAITING_KUBELET_HINT "to see why: `sudo journalctl -u kubelet -n 50`"

struct waiting {
    uint64_t began_ms, until_ms;
    uint32_t every_ms; /* 0: the pause grows, and the reason is reported */
    const char *hint;  /* of a timeout */
    char reported[ERR_TEXT_BYTES];
};

/* A long wait. Its reason is reported when it changes, and each minute, which keeps the step alive. */
struct waiting waiting_begin(unsigned seconds);

/* A wait that reports no progress, and checks at a fixed interval. `hint` may be NULL. */
struct waiting waiting_quietly(uint32_t limit_ms, uint32_t every_ms, const char *hint);

/* Pauses between two checks. The reason is a sentence, such as "pod a/b is still running". KPEER_ETIMEOUT has
 * it as its text. */
int waiting_pause(struct exec_ctx *ctx, struct waiting *wait, struct err *err, const char *reason, ...)
    __attribute__((format(printf, 4, 5)));

/* The same for a caller that needs no error. False: `until_ms` has passed, or the step has to end. */
bool waiting_until(struct exec_ctx *ctx, uint64_t until_ms, uint32_t pause_ms);

#endif
