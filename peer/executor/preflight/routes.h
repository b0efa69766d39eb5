/*
 * Policy routing: tables that the kernel consults before the main one, as VPNs add them. Used by the check
 * "cidr".
 */
#ifndef KPEER_PREFLIGHT_ROUTES_H
#define KPEER_PREFLIGHT_ROUTES_H

#include "peer/executor/preflight/check.h"

/* Adds a finding if a route in such a table overlaps the pod or Service network, and returns whether it did.
 */
bool routes_check_tables(struct check_run *s);

#endif
