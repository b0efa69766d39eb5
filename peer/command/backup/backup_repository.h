/* What the commands do with the backup repository. */
#ifndef KPEER_COMMAND_BACKUP_REPOSITORY_H
#define KPEER_COMMAND_BACKUP_REPOSITORY_H

#include "peer/base/backup_name.h"
#include "peer/command/base/command.h"

/* For the built-in repository of a cluster that has shrunk to one host. */
#define BACKUP_NEEDS_SECOND_HOST                                                                             \
    "the built-in repository needs a second host, and until then only keeps the earlier backups"

/* The field `repository` of the agent's status (report_backups); NULL if the cluster has none. */
json_t *backup_repository_status(const struct call *call);

/* One query of peer/executor/backup/restic/query.c. Without an agent, it asks for the password. Takes
 * `request`.
 */
int backup_repository_ask(const struct call *call, json_t *request, json_t **out, struct err *err);

/* Completes a partial name from the repository, so that objects and data are of one backup. True: this host
 * lacks that backup, and the repository may have it. The built-in one has only volumes. */
bool backup_repository_resolve(const struct call *call, char name[static BACKUP_NAME_BYTES]);

/* Protects a backup from deletion until its restore has succeeded, or for a month. */
void backup_repository_hold(const struct call *call, const char *made, bool held);

/* Follows the upload `plan`. With 0, starts one that waits
 * for the password to be shown. *out is the status, with that password; release it also after a failure. */
int backup_repository_save(struct call *call, uint32_t plan, json_t **out, struct err *err);

/* kpeer backup --check, --adopt and --list */
/* Before a restore: if the master has changed since the last backup, it fetches the hosts' copies of the
 * built-in repository. backup_repository_ask does this too. */
int backup_repository_rescue(const struct call *call, struct err *err);

/* Where the backups of a backup_repository_status are. Returns `out`. */
const char *backup_repository_place(char out[static ERR_TEXT_BYTES], const json_t *repository);

int backup_repository_check(struct call *call, struct err *err);
int backup_repository_adopt(struct call *call, struct err *err);
int backup_repository_show_password(struct call *call, struct err *err);
int backup_repository_list(struct call *call, struct err *err);

/* "2 claims have no backup yet: a/b, a/c"; `group` is an entry of the status' claims_without_backup. */
const char *backup_repository_lacking(char out[static ERR_TEXT_BYTES], const json_t *group);

/* "2 min 5 s ago", "never"; `claim` is an entry of the status, or NULL. */
const char *backup_repository_age(char out[static 64], const json_t *claim);

#endif
