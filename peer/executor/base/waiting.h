/* A long wait within a step, with its reason as progress. Any step may use it. */
#ifndef KPEER_WAITING_H
#define KPEER_WAITING_H

#include "peer/executor/base/context.h"

struct waiting {
    uint64_t began_ms, until_ms;
    char reported[ERR_TEXT_BYTES];
};

struct waiting waiting_begin(unsigned seconds);

/* Pauses between two checks. The reason is a sentence, such as "pod a/b is still running"; it is reported
 * when it changes, and each minute, which keeps the step alive. KPEER_ETIMEOUT has it as its text. */
int waiting_pause(struct exec_ctx *ctx, struct waiting *wait, struct err *err, const char *reason, ...)
    __attribute__((format(printf, 4, 5)));

#endif
