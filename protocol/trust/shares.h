/*
 * A key that no member has alone: it is split in shares, one for each holder, and so many of them together
 * give it back (Shamir's scheme, over GF(256)). Fewer tell nothing of it.
 *
 * Each share lies in a box that its holder alone can open, and the list of these boxes lies beside what the
 * key seals. A holder opens its own and gives the share to whoever it finds right. Pure.
 */
#ifndef KPEER_SHARES_H
#define KPEER_SHARES_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/base/err.h"
#include "protocol/trust/identity.h"
#include "protocol/trust/seal.h"

#define SHARES_KEY_BYTES   32
#define SHARES_HOLDERS_MAX 32
#define SHARES_MARK_BYTES  8
/* A mark, which tells it from whatever else is boxed to a peer; its number; its value. */
#define SHARES_SHARE_BYTES (SHARES_MARK_BYTES + 1 + SHARES_KEY_BYTES)
#define SHARES_BOX_BYTES   (SHARES_SHARE_BYTES + SEAL_BOX_OVERHEAD_BYTES)
/* Random bytes that shares_seal uses up: coefficients, and a seed for each box. */
#define SHARES_RANDOM_BYTES (2 * SHARES_HOLDERS_MAX * 32)
#define SHARES_LIST_MAX     (SHARES_HOLDERS_MAX * (PEER_ID_BYTES + BOX_PK_BYTES + SHARES_BOX_BYTES + 8) + 64)

struct shares_holder {
    struct peer_id id;
    uint8_t box_pk[BOX_PK_BYTES];
    uint8_t box[SHARES_BOX_BYTES]; /* zeros until shares_seal */
};

struct shares_list {
    uint8_t needed; /* so many shares give the key; at least 1 */
    size_t count;
    uint8_t mark[16]; /* by which the key is told from a wrong one */
    struct shares_holder holder[SHARES_HOLDERS_MAX];
};

/* Splits the key among the holders that the list names. KPEER_EINVAL: a holder's public key is none. */
int shares_seal(struct shares_list *list, const uint8_t key[static SHARES_KEY_BYTES],
                const uint8_t random[static SHARES_RANDOM_BYTES], struct err *err);

/* Opens this peer's own box. KPEER_EAUTH: it holds no share for it. The caller wipes what came out. */
int shares_open(const struct identity *me, const uint8_t box[static SHARES_BOX_BYTES],
                uint8_t share[static SHARES_SHARE_BYTES]);

/* The key, out of `needed` shares. KPEER_EAUTH: one of them is wrong. */
int shares_join(const struct shares_list *list, const uint8_t (*share)[SHARES_SHARE_BYTES],
                uint8_t key[static SHARES_KEY_BYTES]);

/* Also stores the key of a sealed list under `secret`. It takes the place of the first holder's public key,
 * which no version reads after shares_seal, so older versions still accept the list. */
void shares_wrap(struct shares_list *list, const uint8_t key[static SHARES_KEY_BYTES], const char *secret);

/* KPEER_EAUTH: the key was not stored under this secret. */
int shares_unwrap(const struct shares_list *list, const char *secret, uint8_t key[static SHARES_KEY_BYTES]);

/* The caller frees *out. */
int shares_encode(const struct shares_list *list, uint8_t **out, size_t *n, struct err *err);
int shares_decode(const uint8_t *bytes, size_t n, struct shares_list *list, struct err *err);

#endif
