/* The health check's probes of what a user expects from the cluster: it stores objects, admits pods and
 * mounts their volumes. Used by this directory. */
#ifndef KPEER_HEALTH_CLUSTER_H
#define KPEER_HEALTH_CLUSTER_H

#include "peer/executor/checks/health/health.h"

/* On a master: renews the canary, and adds the finding "api-write" or "admission". */
void cluster_check_writes(struct health *h);

/* On a master: warns of an APIService that is unavailable, and of namespaces that stay Terminating. */
void extensions_check(struct health *h, time_t now);

/* On the acting master: notes the Nodes that the step does not list as members. */
void unmanaged_check(struct health *h);

/* Warns if a pending pod of this host has a volume that the host is not prepared to mount. */
void mounts_check(struct health *h);

/* Adds the finding "storage-server" for each server of a mounted volume that does not respond, and gives the
 * pods that hang a condition. */
void storage_servers_check(struct health *h);

/* Adds the finding "volume-outdated" while this host has a released copy that is ahead of its claim's. */
void newer_copies_check(struct health *h);

#endif
