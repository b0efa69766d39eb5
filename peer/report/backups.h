/* The state of backups to the repository, as `status`, `volumes`, `backup` and the metrics show it. */
#ifndef KPEER_REPORT_BACKUPS_H
#define KPEER_REPORT_BACKUPS_H

#include <jansson.h>

#include "protocol/node/backup/repository.h"

/* {location, made, made_s, age_s, overdue, password_shown, error, hint, claims}, or null if backups are off.
 * The built-in repository adds builtin: {hosts, alone, is_on_master}. Each claim has claim, made, made_s,
 * age_s, bytes, pause_ms, warning and error. */
json_t *report_backups(const struct repository_status *status);

/* The claims whose data is in no backup, by reason: [{reason, count, claims, hint}]. `claims` has the names
 * that are known. `summary` is from node_claims, and `repository` from report_backups.
 * `expects_builtin` is from the status of that. */
json_t *report_claims_without_backup(const struct claim_summary *summary, const json_t *repository,
                                     bool expects_builtin);

/* Adds what is wrong with the backups in the repository. */
void report_backup_conditions(const struct node *node, struct conditions *list);

#endif
