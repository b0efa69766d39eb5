/* The types of messages. */
#ifndef KPEER_NODE_NET_H
#define KPEER_NODE_NET_H

#include "protocol/node/node.h"

struct member;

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
