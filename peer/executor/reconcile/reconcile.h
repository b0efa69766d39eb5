/* The steps that keep Services, volumes, DNS and Nodes up to date: the master's, and each host's. */
#ifndef KPEER_RECONCILE_RECONCILE_H
#define KPEER_RECONCILE_RECONCILE_H

#include "peer/executor/base/context.h"

/* On a control plane: gives Services their addresses, by the hosts in step->blob. Answers in
 * blob what hosts have to say or do before the rest can be given (protocol/wire/apps.h); none: nothing is
 * missing. */
step_function kube_apps;

/* Tells as progress whenever kube_apps may have something to do, and ends within the hour. */
step_function kube_apps_watch;

/* Carries out an order of the acting master's, step->blob, and answers with a report in blob
 * (protocol/wire/apps.h). */
step_function host_apps;

#endif
