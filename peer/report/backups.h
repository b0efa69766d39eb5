/* The state of backups to the repository, as `status`, `volumes`, `backup` and the metrics show it. */
#ifndef KPEER_REPORT_BACKUPS_H
#define KPEER_REPORT_BACKUPS_H

#include <jansson.h>

#include "protocol/node/backup/repository.h"

/* {location, made, made_s, age_s, overdue, password_shown, error, hint, claims}, or null if backups are off.
 * Each claim has claim, made, made_s, age_s, bytes, pause_ms, warning and error. */
json_t *report_backups(const struct repository_status *status);

/* Adds what is wrong with the backups in the repository. */
void report_backup_conditions(const struct node *node, struct conditions *list);

#endif
