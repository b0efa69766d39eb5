/* The files that the releases stored: data/releases/README.md. */
#ifndef KPEER_TESTS_RECORDING_H
#define KPEER_TESTS_RECORDING_H

#include <jansson.h>
#include <stddef.h>

#include "protocol/trust/identity.h"

#define RECORDING_STATE "/var/lib/kpeer"
#define RECORDING_MARK  "THROWAWAY-TEST-KEY-" /* at the start of each key */

/* `release` is the name of the recording's directory, such as "0.4.0". */
typedef void recording_check(const char *release, const json_t *facts);

/* Calls `check` for each release that has the recording `name`, with its files in a new root (temp_root.h).
 * Fails if there are fewer than `least`. */
void recording_check_each(const char *name, size_t least, recording_check *check);

/* Adds the files of another recording to the root. The caller releases the facts. */
json_t *recording_unpack(const char *release, const char *name);

/* Opens the identity in the root, on the lab's host of that name. The caller frees it. */
struct identity *recording_open_identity(const char *host);

#endif
