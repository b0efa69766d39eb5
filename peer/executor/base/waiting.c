#include "peer/executor/base/waiting.h"

#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"

#define PAUSE_MIN_MS 200
#define PAUSE_MAX_MS 2000

struct waiting waiting_begin(unsigned seconds)
{
    return (struct waiting){.began_ms = clock_ms(), .until_ms = clock_ms() + seconds * UINT64_C(1000)};
}

struct waiting waiting_quietly(uint32_t limit_ms, uint32_t every_ms, const char *hint)
{
    return (struct waiting){.until_ms = clock_ms() + limit_ms, .every_ms = every_ms, .hint = hint};
}

int waiting_pause(struct exec_ctx *ctx, struct waiting *wait, struct err *err, const char *reason, ...)
{
    char text[ERR_TEXT_BYTES - 64], line[ERR_TEXT_BYTES] = "";
    uint64_t now_ms = clock_ms(), pause_ms = PAUSE_MIN_MS + (now_ms - wait->began_ms) / 8;
    int rc = KPEER_ETIMEOUT;
    va_list ap;

    va_start(ap, reason);
    text_vformat(text, sizeof text, reason, ap);
    va_end(ap);
    if (now_ms < wait->until_ms && wait->every_ms) {
        rc = exec_pause(ctx, wait->every_ms, err);
    } else if (now_ms < wait->until_ms) {
        snprintf(line, sizeof line, "waiting up to %d min: %s",
                 (int)((wait->until_ms - now_ms + 59999) / 60000), text);
        if (strcmp(line, wait->reported) != 0)
            exec_say_with_reason(ctx, REASON_WAITING, NULL, -1, line);
        memcpy(wait->reported, line, sizeof line);
        rc = exec_pause(ctx, pause_ms < PAUSE_MAX_MS ? (uint32_t)pause_ms : PAUSE_MAX_MS, err);
    }
    if (rc != KPEER_ETIMEOUT)
        return rc;
    if (!wait->every_ms)
        return err_set(err, rc, "timed out after %d s: %s", (int)((now_ms - wait->began_ms) / 1000), text);
    err_set(err, rc, "%s", text);
    return wait->hint ? err_hint(err, "%s", wait->hint) : rc;
}

bool waiting_until(struct exec_ctx *ctx, uint64_t until_ms, uint32_t pause_ms)
{
    return clock_ms() < until_ms && exec_pause(ctx, pause_ms, NULL) == 0;
}
