/* The bound claims whose data no running host has, for the summary that the acting master publishes. */
#ifndef KPEER_STORAGE_UNAVAILABLE_H
#define KPEER_STORAGE_UNAVAILABLE_H

#include "peer/executor/kube/apps_look.h"

/*
 * From the PersistentVolumes in l->items, one entry for each host, for peer/report/unavailable.c:
 *
 *   host
 *   missing    its agent runs, and has reported that the directories do not exist
 *   has_node   no agent runs there, but its Node is Ready
 *   count, names   of the claims, with the names that fit
 *
 * As JSON it takes at most a third of STEP_CLAIMS_BYTES. The caller releases it.
 */
json_t *unavailable_list(struct apps_look *l);

#endif
