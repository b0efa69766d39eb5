/*
 * Keys that restic opens at once. Its own keys take half a second in each run, to protect weak passwords.
 * These have random passwords, so they need no such protection.
 *
 * restic has no option for that, so kpeer writes the key file itself, as restic's doc/design.rst specifies
 * it. That is possible only if the repository is a directory.
 */
#ifndef KPEER_BACKUP_RESTIC_FAST_KEY_H
#define KPEER_BACKUP_RESTIC_FAST_KEY_H

#include "peer/executor/backup/restic/restic.h"

/* Makes `hosts` of the settings (settings.h) such a key. The built-in repository gets one for its own
 * password too. After a failure, the settings keep their keys. */
void fast_key_add(struct exec_ctx *ctx, json_t *settings);

/* Whether `hosts` is such a key that the repository lacks, for example on another drive. */
bool fast_key_is_missing(const json_t *settings);

#endif
