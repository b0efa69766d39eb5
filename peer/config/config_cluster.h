/*
 * The cluster's settings (protocol/wire/settings.h) as a layer of the configuration, just above the defaults.
 * STATE/settings has this host's copy of them, and the files that they contain.
 */
#ifndef KPEER_CONFIG_CLUSTER_H
#define KPEER_CONFIG_CLUSTER_H

#include <jansson.h>

#include "peer/config/config.h"

/* Whether the cluster's settings can hold this key. */
static inline bool config_is_shared(const struct config_key *key)
{
    return key->scope != CONFIG_HOST && !key->instead;
}

/* The caller frees it. NULL: there is none. */
char *config_cluster_read(const struct config *cfg);
int config_cluster_write(const struct config *cfg, const char *text, struct err *err);
/* An older kpeer may have left secrets in the stored `text` readable by all users. */
void config_cluster_protect(const struct config *cfg, const char *text);

/* Replaces the layer; `text` may be NULL. Unknown keys and invalid values are skipped: they may come from a
 * newer kpeer. */
void config_cluster_apply(struct config *cfg, const char *text);

/* Gives a key its default, so that the layer can set it. */
void config_cluster_reset(struct config *cfg, const struct config_key *key);

/* The value of `key` as other hosts get it: a JSON string, or NULL with `err` set. */
json_t *config_cluster_export(const struct config *cfg, const struct config_key *key, struct err *err);

#endif
