/* The types of messages, and the reasons to drop one. */
#ifndef KPEER_NODE_NET_H
#define KPEER_NODE_NET_H

#include "protocol/node/node.h"

struct member;

enum drop {
    DROP_FOREIGN,
    DROP_MALFORMED,
    DROP_FORGED,
    DROP_REPLAYED,
    DROP_UNKNOWN,
    DROP_STALE,
    DROP_STATE,
    DROP_LIMIT
};

#define NET_MESSAGE_MAX (256 * 1024)

/* Every message is an array: [type, sender, boot, instance, counter, ...]. docs/dev/protocol.md tells the
 * rest.
 */
enum message {
#define MESSAGE(number, type, ...) type = (number),
#include "protocol/node/base/messages.def"
#undef MESSAGE
    MSG_COUNT
};

#endif
