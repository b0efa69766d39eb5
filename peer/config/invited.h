/*
 * Records that this host got its group key with an invitation code. `kpeer up` writes the record, the agent
 * reads it, and `kpeer leave` removes it. It names the group, so it does not apply to another key.
 */
#ifndef KPEER_CONFIG_INVITED_H
#define KPEER_CONFIG_INVITED_H

#include "peer/config/config.h"
#include "protocol/base/secret.h"

/* Errors as of file_put. A dry run stores nothing. */
int invited_store(const struct config *cfg, const struct secret *key, struct err *err);

bool invited_is_stored(const struct config *cfg, const struct secret *key);

#endif
