#include "peer/base/backup_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"
#include "protocol/base/typed.h"

#define MAGIC      "KPEERBAK"
#define VERSION    2
#define PASSES     crypto_pwhash_OPSLIMIT_MODERATE
#define MEMORY_MIB (crypto_pwhash_MEMLIMIT_MODERATE >> 20)
#define PASSES_MAX 16
#define MIB_MAX    1024
#define WORDS_MAX  1024

#define OFF_PASSES 12
#define OFF_MIB    16
#define OFF_SALT   20
#define OFF_NONCE  (OFF_SALT + crypto_pwhash_SALTBYTES)
#define OFF_BOX    (OFF_NONCE + crypto_secretbox_NONCEBYTES)

_Static_assert(OFF_BOX + crypto_secretbox_MACBYTES + BACKUP_LOCK_KEY_BYTES == BACKUP_LOCK_BYTES, "all of it");

static const char symbols[] = "0123456789abcdefghjkmnpqrstvwxyz"; /* as in invitations */

void backup_lock_code(char out[static BACKUP_CODE_BYTES])
{
    for (size_t i = 0; i < BACKUP_CODE_BYTES - 1; i++)
        out[i] = i % 5 == 4 ? '-' : symbols[randombytes_uniform(sizeof symbols - 1)];
    out[BACKUP_CODE_BYTES - 1] = '\0';
}

/* Only what tells one code from another. */
static void strip_code(char *text)
{
    char *to = text;
    typed_value(text);
    for (const char *from = text; *from; from++) {
        char c = *from >= 'A' && *from <= 'Z' ? (char)(*from - 'A' + 'a') : *from;
        c = c == 'o' ? '0' : c == 'i' || c == 'l' ? '1' : c;
        if (strchr(symbols, c))
            *to++ = c;
    }
    *to = '\0';
}

static void put_number(uint8_t *at, uint32_t value)
{
    for (int i = 0; i < 4; i++)
        at[i] = (uint8_t)(value >> (24 - 8 * i));
}

static uint32_t get_number(const uint8_t *at)
{
    return (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3];
}

static int derive_key(const uint8_t *head, const char *words, uint8_t key[static crypto_secretbox_KEYBYTES],
                      struct err *err)
{
    char plain[WORDS_MAX] = "";
    int failed = mem_copy_text(plain, sizeof plain, words);
    if (backup_lock_of(head) == BACKUP_CODE)
        strip_code(plain);
    if (!failed)
        failed = crypto_pwhash(key, crypto_secretbox_KEYBYTES, plain, strlen(plain), head + OFF_SALT,
                               get_number(head + OFF_PASSES), (size_t)get_number(head + OFF_MIB) << 20,
                               crypto_pwhash_ALG_ARGON2ID13);
    sodium_memzero(plain, sizeof plain);
    return failed ? err_set(err, KPEER_ENOMEM, "deriving a backup's key needs %u MiB of memory",
                            get_number(head + OFF_MIB))
                  : 0;
}

static int close_lock(enum backup_lock lock, uint32_t passes, uint32_t mib, const char *words,
                      const uint8_t key[static BACKUP_LOCK_KEY_BYTES], uint8_t out[static BACKUP_LOCK_BYTES],
                      struct err *err)
{
    uint8_t own[crypto_secretbox_KEYBYTES];
    memset(out, 0, BACKUP_LOCK_BYTES);
    memcpy(out, MAGIC, 8);
    out[8] = VERSION;
    out[9] = (uint8_t)lock;
    put_number(out + OFF_PASSES, passes);
    put_number(out + OFF_MIB, mib);
    randombytes_buf(out + OFF_SALT, OFF_BOX - OFF_SALT);
    int rc = derive_key(out, words, own, err);
    if (rc == 0)
        crypto_secretbox_easy(out + OFF_BOX, key, BACKUP_LOCK_KEY_BYTES, out + OFF_NONCE, own);
    sodium_memzero(own, sizeof own);
    return rc;
}

int backup_lock_close(enum backup_lock lock, const char *words,
                      const uint8_t key[static BACKUP_LOCK_KEY_BYTES], uint8_t out[static BACKUP_LOCK_BYTES],
                      struct err *err)
{
    return close_lock(lock, PASSES, MEMORY_MIB, words, key, out, err);
}

int backup_lock_close_quickly(const char *words, const uint8_t key[static BACKUP_LOCK_KEY_BYTES],
                              uint8_t out[static BACKUP_LOCK_BYTES], struct err *err)
{
    return close_lock(BACKUP_PASSPHRASE, crypto_pwhash_OPSLIMIT_INTERACTIVE,
                      crypto_pwhash_MEMLIMIT_INTERACTIVE >> 20, words, key, out, err);
}

enum backup_lock backup_lock_of(const uint8_t head[static BACKUP_LOCK_BYTES])
{
    bool known = memcmp(head, MAGIC, 8) == 0 && head[8] == VERSION &&
                 (head[9] == BACKUP_CODE || head[9] == BACKUP_PASSPHRASE);
    return known ? (enum backup_lock)head[9] : BACKUP_UNLOCKED;
}

int backup_lock_open(const uint8_t head[static BACKUP_LOCK_BYTES], const char *words,
                     uint8_t key[static BACKUP_LOCK_KEY_BYTES], struct err *err)
{
    uint8_t own[crypto_secretbox_KEYBYTES];
    if (get_number(head + OFF_PASSES) > PASSES_MAX || get_number(head + OFF_MIB) > MIB_MAX)
        return err_set(err, KPEER_EINVAL, "the backup is damaged");
    int rc = derive_key(head, words, own, err);
    if (rc == 0 &&
        crypto_secretbox_open_easy(key, head + OFF_BOX, crypto_secretbox_MACBYTES + BACKUP_LOCK_KEY_BYTES,
                                   head + OFF_NONCE, own))
        rc = err_set(err, KPEER_EAUTH, "this is not the %s of this backup",
                     backup_lock_of(head) == BACKUP_CODE ? "code" : "passphrase");
    sodium_memzero(own, sizeof own);
    return rc;
}

/* The file is whole or not there at all. The folder may be one that others write to: whatever they prepared
 * there is not written to. */
int backup_lock_export(const char *from, const char *to, const uint8_t lock[static BACKUP_LOCK_BYTES],
                       struct err *err)
{
    char fresh[PATH_MAX];
    uint8_t digest[32];
    cleanup_fd int in = open(from, O_RDONLY | O_CLOEXEC);

    if (in < 0)
        return err_errno(err, errno, "%s", from);
    if (snprintf(fresh, sizeof fresh, "%s.XXXXXX", to) >= (int)sizeof fresh)
        return err_set(err, KPEER_EINVAL, "the path of the file is too long");
    cleanup_fd int out = mkostemp(fresh, O_CLOEXEC);
    if (out < 0)
        return err_errno(err, errno, "%s", fresh);
    if (!file_write_all(out, lock, BACKUP_LOCK_BYTES) || file_copy(in, out, INT64_MAX, digest) < 0 ||
        fsync(out) || rename(fresh, to)) {
        int code = err_errno(err, errno, "%s", to);

        unlink(fresh);
        return code;
    }
    return file_sync_folder(to, err);
}
