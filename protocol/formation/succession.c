#include "protocol/formation/succession.h"

#include "protocol/wire/field.h"
#include "protocol/wire/schema.h"

#define DOMAIN       "kpeer succession"
#define MINORITY_ROW 0x80000000U /* above the row of any number */

#define MASTER_FIELDS                                                                                        \
    SCHEMA_FIELD(succession, cluster_id, .valid = field_cluster_id), SCHEMA_FIELD(succession, master.b),     \
        SCHEMA_FIELD(succession, name, .valid = field_name),                                                 \
        SCHEMA_FIELD(succession, address, .valid = field_address),                                           \
        SCHEMA_BLOB(succession, cert, cert_bytes, SUCCESSION_CERT_MAX),                                      \
        SCHEMA_BLOB(succession, proof, proof_bytes, SUCCESSION_PROOF_MAX)

static const char *derive_row(void *value)
{
    struct succession *s = value;

    s->row = s->number;
    return NULL;
}

/* Round 0. 0.8.0 reads only this form, so it never follows a minority. */
static const struct schema_field plain_fields[] = {
    SCHEMA_VERSION(1),
    SCHEMA_FIELD(succession, number, .min = 1),
    MASTER_FIELDS,
};
static const struct schema plain_schema = SCHEMA(succession, plain_fields, .depth = 2, .finish = derive_row);

static const struct schema_field round_fields[] = {
    SCHEMA_VERSION(2),
    SCHEMA_FIELD(succession, number),
    SCHEMA_FIELD(succession, round, .min = 1),
    SCHEMA_FIELD(succession, overrules),
    SCHEMA_FIELD(succession, overruled.b),
    SCHEMA_FIELD(succession, row),
    MASTER_FIELDS,
};
static const struct schema round_schema = SCHEMA(succession, round_fields, .depth = 2);

static const struct schema *choose_schema(const struct succession *s)
{
    return s->round ? &round_schema : &plain_schema;
}

void succession_number_restore(struct succession *s, const struct succession *held, bool by_minority)
{
    if (!by_minority) {
        s->number = held->number + 1;
        s->row = s->number;
        return;
    }
    s->number = held->number;
    s->round = held->round + 1;
    /* Two minorities may restore in the same round, and must not share a row. */
    uint32_t host = (uint32_t)mem_get_be(s->master.b, sizeof host);
    s->row = MINORITY_ROW | (host ^ s->number << 16 ^ s->round);
}

bool succession_is_by_minority(const struct succession *s)
{
    return s->round > 0 && !s->overrules;
}

bool succession_row_is_by_minority(uint32_t row)
{
    return row & MINORITY_ROW;
}

bool succession_is_later(const struct succession *s, const struct succession *held)
{
    if (s->number != held->number)
        return s->number > held->number;
    if (s->round != held->round)
        return s->round > held->round;
    if (s->overrules != held->overrules)
        return s->overrules;
    return peer_id_compare(&s->master, &held->master) < 0;
}

int succession_text(const struct succession *s, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode_signed(choose_schema(s), s, DOMAIN, SUCCESSION_MAX, out, n, err);
}

int succession_encode(const struct succession *s, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode(choose_schema(s), s, SUCCESSION_MAX, out, n, err);
}

int succession_decode(const uint8_t *bytes, size_t n, struct succession *s, struct err *err)
{
    if (schema_decode(&round_schema, bytes, n, s, NULL) == 0)
        return 0;
    return schema_decode(&plain_schema, bytes, n, s, err);
}
