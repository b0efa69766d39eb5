/*
 * Whether etcd's data is sound. etcd itself decides: it runs on a copy, without a network and without the
 * flags of the manifest. So a wrong flag, a missing certificate or a lost quorum cannot look like damage.
 */
#ifndef KPEER_ETCD_TRIAL_H
#define KPEER_ETCD_TRIAL_H

#include "peer/executor/host/etcd/etcd.h"

#define TRIAL_DIR ETCD_DATA "/kpeer-trial"

/* The revision of a running member (NULL: this host's), if it has a quorum and the cluster's data; else 0. */
int64_t trial_live_revision(const struct exec_ctx *ctx, const char *address);

/* The revision of this host's member, without a write. 0: it is empty. -1: no response, or no quorum. */
int64_t trial_live_read(const struct exec_ctx *ctx);

/* These set *revision to 0 if the data is damaged or is not a cluster's; an error says nothing about the
 * data. Afterwards TRIAL_DIR/etcd.db is a snapshot of it. trial_end is due. */

/* Members are compared by what is committed: a deposed leader has entries that the others have replaced. The
 * member whose data is then used keeps all that it has logged, because its last writes may be acknowledged.
 */
enum trial_log { TRIAL_COMMITTED, TRIAL_LOGGED };

/* A member's directory. If only its log is damaged, that snapshot may still be sound. */
int trial_member(struct exec_ctx *ctx, const char *member, enum trial_log log, int64_t *revision,
                 struct err *err);

/* `directory`/etcd.db. */
int trial_snapshot(struct exec_ctx *ctx, const char *directory, int64_t *revision, struct err *err);

void trial_end(const struct exec_ctx *ctx);

/* A missing file is no error. `as_snapshot` appends the checksum, in place of any that it has. */
int trial_copy_file(const char *from, const char *to, bool as_snapshot, struct err *err);

#endif
