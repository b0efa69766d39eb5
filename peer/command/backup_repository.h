/* What the commands do with the backup repository. */
#ifndef KPEER_COMMAND_BACKUP_REPOSITORY_H
#define KPEER_COMMAND_BACKUP_REPOSITORY_H

#include "peer/command/command.h"

/* The field `repository` of the agent's status (report_backups); NULL if the cluster has none. */
json_t *backup_repository_status(const struct call *call);

/* One query of peer/executor/repository/query.c. Without an agent, it asks for the password. Takes `request`.
 */
int backup_repository_ask(const struct call *call, json_t *request, json_t **out, struct err *err);

/* Whether the cluster has a repository, and this host no backup whose time starts with `made`. */
bool backup_repository_is_needed(const struct call *call, const char *made);

/* Stores the volumes and the cluster's newest backup. *out is the status, with a new password; the caller
 * releases it, also after a failure. */
int backup_repository_save(struct call *call, json_t **out, struct err *err);

/* kpeer backup --list */
int backup_repository_list(struct call *call, struct err *err);

/* "2 min 5 s ago", "never"; `claim` is an entry of the status, or NULL. */
const char *backup_repository_age(char out[static 64], const json_t *claim);

#endif
