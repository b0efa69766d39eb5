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

/* A host's own ignore_preflight adds to the cluster's, so the two never conflict. */
#define config_is_ignore_list(key) ((key)->offset == offsetof(struct config, executor.ignore))

/* The other setting among a host's `own` that makes it ignore `key` of the `shared` ones; NULL: none. */
const char *config_cluster_rival(const char *key, const char *own, const char *shared);

/* The caller frees it. NULL: there is none. */
char *config_cluster_read(const struct config *cfg);
bool config_cluster_has_secret(const char *text);
int config_cluster_write(const struct config *cfg, const char *text, struct err *err);

/* Replaces the layer; `text` may be NULL. Unknown keys and invalid values are skipped: they may come from a
 * newer kpeer. */
void config_cluster_apply(struct config *cfg, const char *text);

/* Gives a key its default, so that the layer can set it. */
void config_cluster_reset(struct config *cfg, const struct config_key *key);

/* The value of `key` as other hosts get it: a JSON string, or NULL with `err` set. */
json_t *config_cluster_export(const struct config *cfg, const struct config_key *key, struct err *err);

#endif
