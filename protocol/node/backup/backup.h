/* Backups, and their copies on other members. */
#ifndef KPEER_NODE_BACKUP_H
#define KPEER_NODE_BACKUP_H

#include "protocol/node/base/net.h"
#include "protocol/node/base/part.h"
#include "protocol/node/base/rpc.h"
#include "protocol/trust/shares.h"

extern const struct part part_backup;

/* One backup, for a user or the schedule: the master takes etcd's snapshot, and then runs OPERATION_BACKUP.
 */
struct backup_order {
    uint64_t request; /* is answered after the snapshot; 0: the backup is scheduled */
    bool with_key;    /* the answer has the snapshot's key */
    uint32_t plan;    /* the ID of that operation; 0: only the snapshot */
    bool for_builtin; /* the schedule starts that operation even if the cluster has no repository yet */
};

void backup_request(struct node *n, struct backup_order order);
#define BACKUP_ALONE_MS (3 * 3600000)
void backup_show_error(const struct node *n, struct node_status *out);
void backup_message(struct node *n, struct member *m, enum message type, struct pack_reader *r);
void backup_show(const struct node *n, struct node_status *out);
bool backup_is_kept_by(const struct node *n, const struct member *m); /* as far as it was heard */

/* Cancels a running backup or copy if the main step that has just begun moves the control plane. */
void backup_yield(struct node *n);

/* Takes one now, unless one is under way. A fresh one is of this hour and opens with the present key. */
void backup_now(struct node *n);
const uint8_t *backup_fresh_key(const struct node *n); /* of the last one; NULL: take another first */

const struct step_backup *backup_latest(const struct node *n);
/* The error of the last one, or an empty text. NULL: one is being taken. */
const char *backup_outcome(const struct node *n);
void backup_copy(struct node *n, const struct step_backup *which); /* from the master, soon */

/* ---- unseal.c. The key of a backup, which other members have. */

extern const struct part part_unseal;
/* EV_RESTORE. The other members have to agree, and send their shares unless the event has the key. Then comes
 * succeed_begin, or with `check` the user is told whether the backup is good, and of when. */
void unseal_request(struct node *n, const struct node_event *ev);
/* On a master: STEP_REPAIR_KEYS with the newest backup. */
void unseal_recover_keys(struct node *n, uint64_t request);
void unseal_serve(struct node *n, struct member *m, const struct rpc *rpc);
void unseal_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply);
bool unseal_is_busy(const struct node *n);

#endif
