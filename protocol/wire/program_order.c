#include "protocol/wire/program_order.h"

#include "protocol/base/wanted.h"
#include "protocol/wire/schema.h"

#define DOMAIN "kpeer program order"

static bool is_version(const char *text)
{
    struct version version;
    return version_parse(text, &version);
}

static const struct schema_field fields[] = {
    SCHEMA_VERSION(1),
    SCHEMA_FIELD(program_order, made_s, .max = UINT32_MAX),
    SCHEMA_FIELD(program_order, version, .valid = is_version),
    SCHEMA_FIELD(program_order, program.digest.b),
    SCHEMA_FIELD(program_order, program.size, .min = 1, .max = CONTENT_SIZE_MAX),
    SCHEMA_FIELD(program_order, package.digest.b),
    SCHEMA_FIELD(program_order, package.size, .max = CONTENT_SIZE_MAX),
    SCHEMA_BLOB(program_order, cert, cert_bytes, PROGRAM_CERT_MAX),
    SCHEMA_BLOB(program_order, proof, proof_bytes, PROGRAM_PROOF_MAX),
};
static const struct schema schema = SCHEMA(program_order, fields, .depth = 2);

int program_order_text(const struct program_order *o, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode_signed(&schema, o, DOMAIN, PROGRAM_ORDER_MAX, out, n, err);
}

int program_order_encode(const struct program_order *o, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode(&schema, o, PROGRAM_ORDER_MAX, out, n, err);
}

int program_order_decode(const uint8_t *bytes, size_t n, struct program_order *o, struct err *err)
{
    return schema_decode(&schema, bytes, n, o, err);
}
