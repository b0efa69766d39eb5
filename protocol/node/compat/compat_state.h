/* The private state of protocol/node/compat. */
#ifndef KPEER_NODE_COMPAT_STATE_H
#define KPEER_NODE_COMPAT_STATE_H

#include "protocol/node/base/state.h"
#include "protocol/node/compat/released.h"
#include "protocol/node/operations/operation.h"

struct compat {
    struct rpc_call probe; /* of an older member */
    struct peer_id probed;
    uint64_t watcher; /* the number of an older member's `kpeer upgrade` … */
    uint32_t watched; /* … and the plan that it follows */
};

#endif
