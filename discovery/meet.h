/*
 * Looking for the host that invites: a guest that was told a code finds it on the subnet and takes the
 * group's key from it (protocol/trust/invite.h). `kpeer up --code` calls this, before any agent runs.
 */
#ifndef KPEER_MEET_H
#define KPEER_MEET_H

#include <stdint.h>

#include "protocol/base/address.h"
#include "discovery/early.h"
#include "protocol/base/err.h"
#include "protocol/trust/invite.h"
#include "protocol/base/secret.h"

/* Asks there for `ms` milliseconds. 0: *key, to be freed by secret_free, came from the host at *from.
 * KPEER_EAUTH: somebody invites, with another code; KPEER_ENOTFOUND: nobody does; KPEER_ETIMEOUT: the host
 * that does, at *from, gave no key in that time. *bundled: the group installs from a bundle. */
int discovery_meet(const struct early_where *where, const uint8_t code[static INVITE_CODE_BYTES], uint32_t ms,
                   struct secret **key, struct address *from, bool *bundled, struct err *err);

#endif
