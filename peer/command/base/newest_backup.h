/*
 * The newest backup of the cluster on this host, and the members that have a share of its key. Commands use
 * it to find out whether a lost master could be restored. It needs root.
 */
#ifndef KPEER_COMMAND_NEWEST_BACKUP_H
#define KPEER_COMMAND_NEWEST_BACKUP_H

#include "peer/command/base/command.h"
#include "protocol/trust/shares.h"

struct newest_backup {
    uint64_t made_s;
    struct shares_list shares;
};

/* `members` is the agent's answer to "members". False: this host has no readable backup of that cluster. */
bool newest_backup_read(const struct call *call, const json_t *members, struct newest_backup *out);

/* Whether this member of that answer has a share, and has neither left nor been evicted. */
bool newest_backup_is_shared_with(const struct newest_backup *backup, const json_t *member);

/* The number of such members. With `only_alive`, failed members do not count. */
size_t newest_backup_count_shares(const struct newest_backup *backup, const json_t *members, bool only_alive);

#endif
