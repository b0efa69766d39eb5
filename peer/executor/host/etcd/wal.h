/*
 * etcd's write-ahead log, as far as a rebuild needs it. A member stores that an entry is committed only
 * together with a later entry, and `etcd --force-new-cluster` discards what is not stored as committed. That
 * would lose the last acknowledged writes. etcd has no tool that keeps them.
 */
#ifndef KPEER_ETCD_WAL_H
#define KPEER_ETCD_WAL_H

#include "protocol/base/err.h"

/* Appends a record that marks every entry as committed. `directory` is a copy of a member's "wal". A log that
 * is damaged anywhere but in its last write is left as it is, for etcd to judge. */
int wal_commit_all(const char *directory, struct err *err);

#endif
