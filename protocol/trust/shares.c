#include "protocol/trust/shares.h"

#include <sodium.h>
#include <string.h>

#include "protocol/wire/schema.h"

static const uint8_t mark[SHARES_MARK_BYTES] = {'k', 'p', 's', 'h', 'a', 'r', 'e', '1'};

/* ---- the field: bytes as polynomials over GF(2), modulo x^8 + x^4 + x^3 + x + 1 ---- */

/* Takes as long whatever it is given. */
static uint8_t times(uint8_t a, uint8_t b)
{
    unsigned x = a, product = 0;
    for (unsigned bit = 0; bit < 8; bit++) {
        product ^= x & (0U - ((unsigned)b >> bit & 1U));
        x = x << 1 ^ (0x11bU & (0U - (x >> 7 & 1U)));
    }
    return (uint8_t)product;
}

/* a^254, since a^255 is 1. */
static uint8_t inverse(uint8_t a)
{
    uint8_t power = a, out = 1;
    for (int i = 0; i < 7; i++) {
        power = times(power, power);
        out = times(out, power);
    }
    return out;
}

/* Each byte of the key is the value at 0 of a polynomial of its own, whose other coefficients are random. */
static void value_at(uint8_t x, const uint8_t *key, const uint8_t *coefficients, size_t needed,
                     uint8_t out[static SHARES_KEY_BYTES])
{
    for (size_t i = 0; i < SHARES_KEY_BYTES; i++) {
        uint8_t y = 0;
        for (size_t k = needed - 1; k > 0; k--)
            y = times((uint8_t)(y ^ coefficients[(k - 1) * SHARES_KEY_BYTES + i]), x);
        out[i] = y ^ key[i];
    }
}

/* ---- the key ---- */

static void key_mark(const uint8_t *key, uint8_t out[static 16])
{
    crypto_generichash_state st;
    crypto_generichash_init(&st, key, SHARES_KEY_BYTES, 16);
    crypto_generichash_update(&st, mark, sizeof mark);
    crypto_generichash_final(&st, out, 16);
    sodium_memzero(&st, sizeof st);
}

static int check_key(const struct shares_list *list, uint8_t key[static SHARES_KEY_BYTES])
{
    uint8_t told[16];
    key_mark(key, told);
    if (sodium_memcmp(told, list->mark, sizeof told) == 0)
        return 0;
    sodium_memzero(key, SHARES_KEY_BYTES);
    return KPEER_EAUTH;
}

int shares_seal(struct shares_list *list, const uint8_t key[static SHARES_KEY_BYTES],
                const uint8_t random[static SHARES_RANDOM_BYTES], struct err *err)
{
    const uint8_t *coefficients = random + SHARES_HOLDERS_MAX * 32;
    uint8_t share[SHARES_SHARE_BYTES];
    int rc = 0;
    memcpy(share, mark, sizeof mark);
    for (size_t i = 0; rc == 0 && i < list->count; i++) {
        struct shares_holder *h = &list->holder[i];
        share[SHARES_MARK_BYTES] = (uint8_t)(i + 1);
        value_at((uint8_t)(i + 1), key, coefficients, list->needed, share + SHARES_MARK_BYTES + 1);
        rc = seal_box(h->box_pk, random + i * 32, share, sizeof share, h->box);
    }
    sodium_memzero(share, sizeof share);
    key_mark(key, list->mark);
    return rc ? err_set(err, rc, "a member's public key is invalid") : 0;
}

int shares_open(const struct identity *me, const uint8_t box[static SHARES_BOX_BYTES],
                uint8_t share[static SHARES_SHARE_BYTES])
{
    if (seal_box_open(me, box, SHARES_BOX_BYTES, share) == 0 && memcmp(share, mark, sizeof mark) == 0)
        return 0;
    sodium_memzero(share, SHARES_SHARE_BYTES);
    return KPEER_EAUTH;
}

/* Lagrange's polynomial through all of them, at 0. In this field minus is plus. */
int shares_join(const struct shares_list *list, const uint8_t (*share)[SHARES_SHARE_BYTES],
                uint8_t key[static SHARES_KEY_BYTES])
{
    memset(key, 0, SHARES_KEY_BYTES);
    for (size_t i = 0; i < list->needed; i++) {
        uint8_t x = share[i][SHARES_MARK_BYTES], weight = 1;
        for (size_t k = 0; k < list->needed; k++) {
            uint8_t other = share[k][SHARES_MARK_BYTES];
            if (k != i)
                weight = times(weight, times(other, inverse(other ^ x)));
        }
        for (size_t b = 0; b < SHARES_KEY_BYTES; b++)
            key[b] ^= times(share[i][SHARES_MARK_BYTES + 1 + b], weight);
    }
    return check_key(list, key);
}

/* The list's mark is a hash of its random key, so it is both the nonce and the check of the result. */
static void apply_secret(const struct shares_list *list, const char *secret, const uint8_t *in, uint8_t *out)
{
    static const uint8_t domain[] = "kpeer wrapped key 1";
    uint8_t cipher_key[crypto_stream_KEYBYTES], nonce[crypto_stream_NONCEBYTES] = {0};
    crypto_generichash(cipher_key, sizeof cipher_key, (const uint8_t *)secret, strlen(secret), domain,
                       sizeof domain);
    memcpy(nonce, list->mark, sizeof list->mark);
    crypto_stream_xor(out, in, SHARES_KEY_BYTES, nonce, cipher_key);
    sodium_memzero(cipher_key, sizeof cipher_key);
}

void shares_wrap(struct shares_list *list, const uint8_t key[static SHARES_KEY_BYTES], const char *secret)
{
    apply_secret(list, secret, key, list->holder[0].box_pk);
}

int shares_unwrap(const struct shares_list *list, const char *secret, uint8_t key[static SHARES_KEY_BYTES])
{
    apply_secret(list, secret, list->holder[0].box_pk, key);
    return check_key(list, key);
}

/* ---- the list ---- */

static const char *check_needed(void *value)
{
    const struct shares_list *list = value;
    return list->needed > list->count ? "more shares are needed than there are" : NULL;
}

static const struct schema_field holder_fields[] = {
    SCHEMA_FIELD(shares_holder, id.b),
    SCHEMA_FIELD(shares_holder, box_pk),
    SCHEMA_FIELD(shares_holder, box),
};
static const struct schema holder_schema = SCHEMA(shares_holder, holder_fields);

static const struct schema_field list_fields[] = {
    SCHEMA_FIELD(shares_list, needed, .min = 1, .max = SHARES_HOLDERS_MAX),
    SCHEMA_FIELD(shares_list, mark),
    SCHEMA_LIST(shares_list, holder, count, .least = 1, .schema = &holder_schema),
};
static const struct schema list_schema = SCHEMA(shares_list, list_fields, .depth = 3, .finish = check_needed);

int shares_encode(const struct shares_list *list, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode(&list_schema, list, SHARES_LIST_MAX, out, n, err);
}

int shares_decode(const uint8_t *bytes, size_t n, struct shares_list *list, struct err *err)
{
    return schema_decode(&list_schema, bytes, n, list, err);
}
