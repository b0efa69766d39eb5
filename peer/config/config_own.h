/*
 * The values that an agent's own configuration has for settings of the cluster, and what follows from them.
 * They win on this host. One from a flag or variable lapses once the cluster has had it, because `kpeer up`
 * keeps those for good. STATE/settings/own.json has the values of the previous start.
 */
#ifndef KPEER_CONFIG_OWN_H
#define KPEER_CONFIG_OWN_H

#include <jansson.h>

#include "peer/config/config.h"

#define CONFIG_DIGEST_BYTES 17

struct config_own {
    struct config *cfg;
    json_t *values; /* {KEY: {value, origin, lapsed}} */
    /* As in struct node_config. */
    char stored[SETTINGS_BYTES], offer[SETTINGS_BYTES], edits[SETTINGS_BYTES], digests[SETTINGS_BYTES];
};

/* As root. `cfg` is borrowed, and follows the cluster's settings from now on. */
void config_own_init(struct config_own *own, struct config *cfg);
void config_own_follow(struct config_own *own, const char *text);

/* The user has typed this flag again, so it counts again. */
void config_own_forget(const struct config *cfg, const struct config_key *key);

/* The hooks of struct executor_settings; `own` is a struct config_own. */
int config_own_store(void *own, const char *text, bool records, struct err *err);
void config_own_refresh(void *own, struct executor_config *out);

/* [{key, text, next}] for each value that contradicts the cluster's. */
json_t *config_own_conflicts(const struct config_own *own, const char *text);

const char *config_digest(const char *value, char out[static CONFIG_DIGEST_BYTES]);

#endif
