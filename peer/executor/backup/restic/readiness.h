/* Whether the applications of a restore run. For query.c. */
#ifndef KPEER_READINESS_H
#define KPEER_READINESS_H

#include <jansson.h>

#include "peer/executor/base/context.h"

/* `scope` is {NAMESPACE or NAMESPACE/CLAIM: true}. Adds two lists to `answer`:
 *
 *   unready  [{namespace, name: "pod/db-0", reason}]: the pods and workloads in those namespaces, or with
 * those claims, that are not ready unused   the keys of `scope` that no pod or workload belongs to
 */
int readiness_check(struct exec_ctx *ctx, json_t *scope, json_t *answer, struct err *err);

#endif
