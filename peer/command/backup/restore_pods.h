/* The end of a restore: it is complete only when the pods run. */
#ifndef KPEER_RESTORE_PODS_H
#define KPEER_RESTORE_PODS_H

#include "peer/command/base/command.h"

/* Waits up to two minutes, or until ^C, for the pods of `scope`, and prints those that are not ready. Both
 * `scope` and the result are as in peer/executor/backup/restic/readiness.h. The result also has `ready`,
 * which is false if the API could not be asked. The caller releases it. */
json_t *restore_pods_await(struct call *call, json_t *scope);

/* Sets `pods_ready` and `unready` in a command's output. */
void restore_pods_report(const json_t *pods, json_t *output);

#endif
