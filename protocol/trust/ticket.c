#include "protocol/trust/ticket.h"

#include <sodium.h>

#include "protocol/trust/seal.h"
#include "protocol/wire/schema.h"

#define PLAIN_MAX (TICKET_BOX_MAX - SEAL_BOX_OVERHEAD_BYTES)

static const struct schema_field fields[] = {
    SCHEMA_FIELD(ticket, joiner.b), SCHEMA_FIELD(ticket, issuer.b),   SCHEMA_FIELD(ticket, nonce),
    SCHEMA_FIELD(ticket, ttl_ms),   SCHEMA_FIELD(ticket, cluster_id), SCHEMA_FIELD(ticket, endpoint),
    SCHEMA_FIELD(ticket, ca_hash),  SCHEMA_FIELD(ticket, token),
};
static const struct schema schema = SCHEMA(ticket, fields);

int ticket_seal(const struct ticket *t, const uint8_t box_pk[static BOX_PK_BYTES],
                const uint8_t seed[static 32], uint8_t out[static TICKET_BOX_MAX], uint16_t *out_bytes)
{
    uint8_t plain[PLAIN_MAX];
    size_t n = schema_encode_into(&schema, t, plain, sizeof plain);
    int rc = n ? seal_box(box_pk, seed, plain, n, out) : KPEER_ELIMIT;
    if (rc == 0)
        *out_bytes = (uint16_t)(n + SEAL_BOX_OVERHEAD_BYTES);
    sodium_memzero(plain, sizeof plain);
    return rc;
}

int ticket_open(const struct identity *me, const uint8_t *box, size_t n, struct ticket *out)
{
    uint8_t plain[PLAIN_MAX];
    struct ticket t = {0};
    if (n < SEAL_BOX_OVERHEAD_BYTES || n > TICKET_BOX_MAX)
        return KPEER_EINVAL;
    int rc = seal_box_open(me, box, n, plain);
    if (rc == 0)
        rc = schema_decode(&schema, plain, n - SEAL_BOX_OVERHEAD_BYTES, &t, NULL);
    if (rc == 0 && (!peer_id_equal(&t.joiner, &me->id) || t.nonce == 0))
        rc = KPEER_EAUTH;
    if (rc == 0)
        *out = t;
    sodium_memzero(plain, sizeof plain);
    sodium_memzero(&t, sizeof t);
    return rc;
}
