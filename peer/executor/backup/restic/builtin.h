/*
 * The built-in repository is a directory on the acting master, BACKUP_STORE, with copies on other hosts. It
 * is used while backup.repository has no complete backup. docs/dev/backups.md has the design.
 *
 *   builtin.c          its settings and its directory
 *   builtin_backup.c   its creation, and the room for a backup, with room.c
 *   copies.h           the steps that update the copies, with mirror.c
 *
 * Its settings are like those of settings.h, in a Secret of their own, and have these fields too:
 *
 *   builtin    true
 *   members    {NAME: {trusted, master}}
 *   survey     the members that answered the last gathering, as `hosts` of room.h, with `made_s` and `error`
 *   keepers    the other hosts that have a copy, or are to get one
 *   copied     {CLAIM: time} of the newest backup of the master's claims that another host has
 *   made_s     the time of the newest backup that was copied
 *   failure    {text, hint, uploading}: why backup.repository has no complete backup
 *   replaced   it has one
 */
#ifndef KPEER_BACKUP_RESTIC_BUILTIN_H
#define KPEER_BACKUP_RESTIC_BUILTIN_H

#include "peer/executor/backup/restic/restic.h"

#define BUILTIN_SECRET "/secrets/kpeer-backup-builtin" /* in kpeer's namespace */

/* With the admin kubeconfig. A master makes up missing settings. The caller releases *out, also after a
 * failure. */
int builtin_load(struct exec_ctx *ctx, json_t **out, struct err *err);

/* Whether restores read the built-in repository. `configured` are the settings of backup.repository. */
bool builtin_is_in_use(struct exec_ctx *ctx, const json_t *configured);

/* Fails unless this host has the newest backup. */
int builtin_check(const struct exec_ctx *ctx, const json_t *settings, struct err *err);

/* Creates the directory. One of another cluster is set aside first. */
int builtin_make_directory(const struct exec_ctx *ctx, struct err *err);

/* The time of the newest backup in this host's copy; 0: unknown. */
json_int_t builtin_read_time(const struct exec_ctx *ctx);
int builtin_write_time(const struct exec_ctx *ctx, json_int_t made_s, struct err *err);

#endif
