/* The steps that update the copies of the built-in repository (builtin.h), before and after a backup. */
#ifndef KPEER_BACKUP_RESTIC_COPIES_H
#define KPEER_BACKUP_RESTIC_COPIES_H

#include <jansson.h>

#include "peer/executor/base/context.h"

/* On the master: writes the order, with `reserve` and `room` of its disk, `keepers`, `made_s` and `needed`.
 */
step_function copies_begin;

/* On each host. Answers its entry of the survey, with `made_s` of its copy. */
step_function copies_sync;

/* On the master. Before a backup it stores the survey. After one it answers the final report. */
step_function copies_end;

/* On each host, once the built-in repository is not in use. */
step_function copies_retire;

/* Completes the report of a backup (complete.c) from the survey after it. A claim on the master has only the
 * backup that another host has. `claims` are those of the order. Returns the first claim's problem, or NULL.
 * The caller releases it. Pure. */
json_t *copies_amend_report(json_t *report, json_t *settings, const json_t *claims, json_t *survey);

#endif
