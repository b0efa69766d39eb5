/*
 * A backup's file: named parts, one after the other, sealed with a key of its own, which is split among
 * members.
 *
 * It begins with what anybody may read (struct sealed_head), which is authenticated with the rest. After that
 * come pieces of 64 kB, each sealed for its place, the last one marked as such: a file that is damaged, cut
 * or joined together is told from a whole one. Parts with names that a reader does not know are passed over,
 * so that later versions may add some. Used by this folder.
 */
#ifndef KPEER_SEALED_H
#define KPEER_SEALED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/err.h"
#include "protocol/trust/shares.h"
#include "protocol/wire/step.h"

#define SEALED_NAME_BYTES 64

struct sealed_head {
    uint64_t made_s;                /* Unix seconds */
    char cluster_id[STEP_ID_BYTES]; /* 32 hex digits */
    struct shares_list holders;     /* of shares of the key */
    uint16_t keep_days;             /* the master's number of daily backups, for members with copies */
    uint8_t keep_last;              /* its backup.keep; 0: unknown */
    bool customized; /* it has patches or mounted files: a reader that would skip them must refuse it */
};

struct sealed;

/* Writes to `fd`, which stays the caller's. */
int sealed_create(struct sealed **out, int fd, const uint8_t key[static SHARES_KEY_BYTES],
                  const struct sealed_head *head, struct err *err);
int sealed_add(struct sealed *s, const char *name, const void *bytes, size_t n, struct err *err);
int sealed_add_file(struct sealed *s, const char *name, const char *path, struct err *err);
/* Writes what is left and the end, and frees; so does sealed_free, without an end. */
int sealed_finish(struct sealed *s, struct err *err);
void sealed_free(struct sealed *s);

/* The head alone, of which nothing is proven. KPEER_EINVAL: no backup; KPEER_EVERSION: of a newer kpeer. */
int sealed_read_head(int fd, struct sealed_head *head, struct err *err);

/* Reads all of it from the beginning. `part` is told each part's name and size and says where it goes: a
 * descriptor, or negative, to pass it over. 0: it was whole; anything else: what was written is worth
 * nothing. KPEER_EAUTH: damaged, cut, or under another key. */
int sealed_read(int fd, const uint8_t key[static SHARES_KEY_BYTES], struct sealed_head *head,
                int (*part)(void *arg, const char *name, uint64_t size), void *arg, struct err *err);

#endif
