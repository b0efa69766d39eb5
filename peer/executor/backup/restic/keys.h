/* The repository's passwords in the settings (settings.h), and its keys. Errors as of restic_run. */
#ifndef KPEER_BACKUP_RESTIC_KEYS_H
#define KPEER_BACKUP_RESTIC_KEYS_H

#include "peer/executor/backup/restic/restic.h"

/* Adds the password of `other`, which may be NULL or the settings themselves, to the known ones. */
void keys_remember(json_t *settings, const json_t *other);

/* Whether a password other than the current one is offered or known. */
bool keys_have_choice(const json_t *settings);

/* Makes the first password that opens the repository the current one: an offered one, the current one, or a
 * known one. No other function replaces the password. It does not write to the repository. */
int keys_choose_password(struct exec_ctx *ctx, json_t *settings, struct err *err);

/* Sets `hosts`. It writes to the repository only if that lacks the hosts' key. */
int keys_admit_hosts(struct exec_ctx *ctx, json_t *settings, struct err *err);

/* Sets the IDs of both keys. Older versions of restic lock the repository for that. */
int keys_find_ids(struct exec_ctx *ctx, json_t *settings, struct err *err);

/* A copy of the settings for restic_run, with the key that may be faster. The caller releases it. */
json_t *keys_use_hosts_key(const json_t *settings);

#endif
