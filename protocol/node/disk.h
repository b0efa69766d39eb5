/* Filling disks: each member publishes its warning, so that `kpeer status` shows it on every host. */
#ifndef KPEER_NODE_DISK_H
#define KPEER_NODE_DISK_H

#include "protocol/node/members.h"

/* Takes the result of this host's health check. */
void disk_note(struct node *n, const struct disk_usage *usage);

/* Empty if the member has no warning, or does not run. */
void disk_warning_of(const struct node *n, const struct member *m, char out[static DISK_WARNING_BYTES]);
#endif
