/*
 * A backup's file that a person can open: the key of the sealed backup lies before it, locked by a code that
 * kpeer made, or by a passphrase. Without either the backup opens as any other, by the members who share its
 * key.
 *
 * "KPEERBAK", 2, which of the two it is, two zeros; Argon2id's passes and MiB, 4 bytes each; its salt; a
 * nonce; the key in a secret box. The sealed backup follows as it is.
 */
#ifndef KPEER_BACKUP_LOCK_H
#define KPEER_BACKUP_LOCK_H

#include <stdint.h>

#include "protocol/base/err.h"

#define BACKUP_LOCK_BYTES     108
#define BACKUP_LOCK_KEY_BYTES 32
#define BACKUP_CODE_BYTES     25 /* "4k7x-2m9q-9qpa-0vzt-h3re" */

enum backup_lock { BACKUP_UNLOCKED = 0, BACKUP_CODE = 1, BACKUP_PASSPHRASE = 2 };

/* 100 bits of chance. */
void backup_lock_code(char out[static BACKUP_CODE_BYTES]);

/* Fills in what comes before the backup. KPEER_ENOMEM: Argon2id takes 256 MiB. */
int backup_lock_close(enum backup_lock lock, const char *words,
                      const uint8_t key[static BACKUP_LOCK_KEY_BYTES], uint8_t out[static BACKUP_LOCK_BYTES],
                      struct err *err);

/* With a repository's password, and 64 MiB: restic's key file has the same password and a similar cost. */
int backup_lock_close_quickly(const char *words, const uint8_t key[static BACKUP_LOCK_KEY_BYTES],
                              uint8_t out[static BACKUP_LOCK_BYTES], struct err *err);

/* Writes the lock and the sealed backup `from` to the file `to`. */
int backup_lock_export(const char *from, const char *to, const uint8_t lock[static BACKUP_LOCK_BYTES],
                       struct err *err);

/* What the first bytes of a file say. */
enum backup_lock backup_lock_of(const uint8_t head[static BACKUP_LOCK_BYTES]);

/* A code may be typed in any case, with or without its dashes. KPEER_EAUTH: these are not the words. */
int backup_lock_open(const uint8_t head[static BACKUP_LOCK_BYTES], const char *words,
                     uint8_t key[static BACKUP_LOCK_KEY_BYTES], struct err *err);

#endif
