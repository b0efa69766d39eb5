/* Formats the progress of a long copy. Commands and steps may use it. */
#ifndef KPEER_RATE_H
#define KPEER_RATE_H

#include <stdint.h>

#define RATE_BYTES 96
#define RATE_UNIT  "iB/s" /* in every result, so that a display can recognize such lines */

/* "1.0 GiB of 4.0 GiB, 35.0 MiB/s, 88 s left". The total and the time are left out unless the total is larger
 * than `done_bytes`; 0 is an unknown total. The result lives until the end of the caller's block. */
#define RATE_TEXT(done, total, elapsed_ms) rate_text((char[RATE_BYTES]){0}, done, total, elapsed_ms)
const char *rate_text(char out[static RATE_BYTES], uint64_t done_bytes, uint64_t total_bytes,
                      uint64_t elapsed_ms);

#endif
