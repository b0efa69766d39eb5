/* The latest operation as JSON, or null if there has been none. */
#ifndef KPEER_REPORT_OPERATION_H
#define KPEER_REPORT_OPERATION_H

#include <jansson.h>

#include "protocol/node/node.h"

/* For `kpeer status`. */
json_t *report_operation(const struct node *node);

/* For the command that follows it: also its hosts, notes and data. */
json_t *report_plan(const struct node *node, uint64_t now_ms);

/* Adds the operation that runs, has failed, or was missed by a host. */
void report_operation_conditions(const struct node *node, struct conditions *list);

#endif
