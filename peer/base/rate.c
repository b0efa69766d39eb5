#include "peer/base/rate.h"

#include "peer/base/text.h"

#define SECOND_MS 1000.0
#define MINUTE_S  60
#define HOUR_S    3600

const char *rate_text(char out[static RATE_BYTES], uint64_t done_bytes, uint64_t total_bytes,
                      uint64_t elapsed_ms)
{
    double per_second = elapsed_ms ? (double)done_bytes * SECOND_MS / (double)elapsed_ms : 0;

    out[0] = '\0';
    text_append(out, RATE_BYTES, "", "%s", TEXT_SIZE(done_bytes));
    if (total_bytes > done_bytes)
        text_append(out, RATE_BYTES, " of ", "%s", TEXT_SIZE(total_bytes));
    text_append(out, RATE_BYTES, ", ", "%s/s", TEXT_SIZE(per_second));
    if (total_bytes <= done_bytes || per_second < 1)
        return out;
    double left_s = (double)(total_bytes - done_bytes) / per_second;
    if (left_s < 2 * MINUTE_S)
        text_append(out, RATE_BYTES, ", ", "%.0f s left", left_s);
    else if (left_s < 2 * HOUR_S)
        text_append(out, RATE_BYTES, ", ", "%.0f min left", left_s / MINUTE_S);
    else
        text_append(out, RATE_BYTES, ", ", "%.1f h left", left_s / HOUR_S);
    return out;
}
