/* Messages that come in. */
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
#include "protocol/node/messages.def"
#undef MESSAGE
    MSG_COUNT
};

void net_message(struct node *n, const struct node_event *ev, struct member *m);
/* Counts a statement that was refused with this code. */
void net_drop_statement(struct node *n, int rc);
void net_take(struct node *n, const uint8_t *wire, size_t bytes, bool stored);
/* False for what an earlier start of a peer said. A later start makes what the earlier one said count no
 * more. */
bool net_of_this_start(struct member *m, uint64_t boot, uint64_t instance);

#endif
