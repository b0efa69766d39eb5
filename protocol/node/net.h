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
    MSG_PULL = 1,
    MSG_PUSH = 2,
    MSG_LEASE_ASK = 3,
    MSG_LEASE_GRANT = 4,
    MSG_PROBE = 5,
    MSG_PROBE_ACK = 6,
    MSG_CONFIG_ASK = 7,
    MSG_CONFIG_GIVE = 8,
    MSG_SURVEY_ASK = 9,
    MSG_SURVEY_READY = 10,
    MSG_SURVEY_GO = 11,
    MSG_SURVEY_TELL = 12,
    MSG_SURVEY_END = 13,
    MSG_VERIFY_ASK = 14,
    MSG_VERIFY_TELL = 15,
    MSG_BACKUP_TELL = 16,
    MSG_BACKUP_KEPT = 17,
    MSG_MASTER = 18,
    MSG_SHARE_ASK = 19,
    MSG_SHARE_GIVE = 20,
    MSG_UPGRADE_ORDER = 21,
    MSG_UPGRADE_NEWS = 22,
    MSG_FURTHER = 23,
    MSG_ACT_ASK = 24,
    MSG_ACT_GRANT = 25,
    MSG_MASTERS_ORDER = 26,
    MSG_MASTERS_NEWS = 27,
    MSG_APPS_ORDER = 28,
    MSG_APPS_REPORT = 29,
    MSG_RESTORING = 30,
    MSG_VOLUMES_ASK = 31,
    MSG_VOLUMES_TELL = 32,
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
