#include "discovery/pulse.h"

#include "protocol/wire/schema.h"

#define PLAIN_MAX (PULSE_MAX_BYTES - SEAL_OVERHEAD_BYTES)

static const struct schema_field pulse_fields[] = {
    SCHEMA_FIELD(pulse, instance), SCHEMA_FIELD(pulse, boot),
    SCHEMA_FIELD(pulse, counter),  SCHEMA_FIELD(pulse, to),
    SCHEMA_FIELD(pulse, digest),   SCHEMA_FIELD(pulse, every_ms),
    SCHEMA_FIELD(pulse, next_ms),  SCHEMA_FIELD(pulse, wish, .max = PULSE_WISHES - 1),
};
static const struct schema pulse_schema = SCHEMA(pulse, pulse_fields);

int pulse_encode(const struct seal *seal, const uint8_t nonce[static SEAL_NONCE_BYTES],
                 const struct pulse *pulse, uint8_t out[static PULSE_MAX_BYTES], size_t *n, struct err *err)
{
    uint8_t plain[PLAIN_MAX];
    struct pack_writer w;
    pack_writer_into(&w, plain, sizeof plain);
    schema_put(&w, &pulse_schema, pulse);
    int rc = pack_writer_end(&w, err);
    if (rc == 0)
        *n = seal_close(seal, SEAL_PULSE, nonce, plain, w.used, out);
    return rc;
}

int pulse_decode(const struct seal *seal, const uint8_t *bytes, size_t n, struct pulse *out, struct err *err)
{
    uint8_t plain[PLAIN_MAX];
    size_t plain_bytes = 0;
    if (n > PULSE_MAX_BYTES)
        return err_set(err, KPEER_ELIMIT, "a pulse of %zu bytes", n);
    int rc = seal_open(seal, SEAL_PULSE, bytes, n, plain, &plain_bytes);
    if (rc)
        return err_set(err, rc, "not a pulse of this group (%s)", err_word(rc));
    struct pulse p;
    rc = schema_decode(&pulse_schema, plain, plain_bytes, &p, err);
    if (rc == 0)
        *out = p;
    return rc;
}
