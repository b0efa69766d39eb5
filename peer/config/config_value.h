/*
 * Values as people write them, each read by the one type that its key has. Used by what reads a source of the
 * configuration, and for values of flags that are no settings.
 */
#ifndef KPEER_CONFIG_VALUE_H
#define KPEER_CONFIG_VALUE_H

#include "peer/config/config.h"

/* Sets one key that is not a map from text; lists: `append` adds, else the list starts anew, and commas
 * separate. The error text says what is wrong with the value, without naming where it came from. */
int config_set_plain(struct config *cfg, const struct config_key *key, const char *text, bool append,
                     struct err *err);

/* "500ms", "10s", "5 min", "1h30m" -> milliseconds; and back, in the largest unit that has them whole. */
#define CONFIG_DURATION_BYTES 24
int config_duration(const char *text, uint32_t *out_ms, struct err *err);
int config_long_duration(const char *text, uint64_t *out_ms, struct err *err); /* also beyond 49 days */
void config_duration_text(uint32_t ms, char out[static CONFIG_DURATION_BYTES]);

/* true, yes, on, 1; false, no, off, 0; in any case. */
int config_truth(const char *text, bool *out, struct err *err);

#endif
