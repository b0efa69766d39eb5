/*
 * Notifications and the heartbeat. Every member follows the incidents (protocol/check/incident.h), and one
 * sends: the acting master, else the member with the lowest id. If its request fails, the next one tries too.
 */
#ifndef KPEER_NODE_ALERTS_H
#define KPEER_NODE_ALERTS_H

#include "protocol/node/part.h"

extern const struct part part_alerts;

/* Merges a log, and returns whether it had news. One that cannot be read is ignored. */
bool alerts_load(struct node *n, const struct stored *s);
/* EV_CONDITIONS, which is also this part's clock. */
void alerts_update(struct node *n, const struct conditions *own);

#endif
