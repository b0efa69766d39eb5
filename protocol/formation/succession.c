#include "protocol/formation/succession.h"

#include "protocol/wire/field.h"
#include "protocol/wire/schema.h"

#define DOMAIN "kpeer succession"

static const struct schema_field fields[] = {
    SCHEMA_VERSION(1),
    SCHEMA_FIELD(succession, number, .min = 1),
    SCHEMA_FIELD(succession, cluster_id, .valid = field_cluster_id),
    SCHEMA_FIELD(succession, master.b),
    SCHEMA_FIELD(succession, name, .valid = field_name),
    SCHEMA_FIELD(succession, address, .valid = field_address),
    SCHEMA_BLOB(succession, cert, cert_bytes, SUCCESSION_CERT_MAX),
    SCHEMA_BLOB(succession, proof, proof_bytes, SUCCESSION_PROOF_MAX),
};
static const struct schema schema = SCHEMA(succession, fields, .depth = 2);

int succession_text(const struct succession *s, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode_signed(&schema, s, DOMAIN, SUCCESSION_MAX, out, n, err);
}

int succession_encode(const struct succession *s, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode(&schema, s, SUCCESSION_MAX, out, n, err);
}

int succession_decode(const uint8_t *bytes, size_t n, struct succession *s, struct err *err)
{
    return schema_decode(&schema, bytes, n, s, err);
}
