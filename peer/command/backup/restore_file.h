/*
 * The file that `kpeer restore` was given. Executors read backups only from STATE_DIR/backups, so this module
 * checks the file and copies it there. cmd_restore.c calls it.
 */
#ifndef KPEER_RESTORE_FILE_H
#define KPEER_RESTORE_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include "peer/base/backup_lock.h"
#include "protocol/wire/content.h"

struct restore_file {
    char digest[CONTENT_NAME_BYTES]; /* of the backup in it */
    uint8_t lock[BACKUP_LOCK_BYTES]; /* all zero if it has none */
    uint64_t made_s;                 /* as its head says */
};

/* From here on, a signal that ends this process first removes the copy. */
void restore_file_catch_signals(void);

/* Copies the backup at `path`, as the oldest of this host's backups. Writes nothing if it is no backup, or if
 * the disk has no room for it. With `is_temporary`, also removes `path`. */
int restore_file_copy(const char *state_dir, const char *path, bool is_temporary, struct restore_file *out,
                      struct err *err);

/* The restore begins. It can outlive this process, so the copy stays after a signal. */
void restore_file_keep(void);

/* Whether the copy is kept, or was there before: another restore may then be using it. */
bool restore_file_is_kept(void);

/* Removes the copy, if there is one. */
void restore_file_remove(void);

#endif
