#include "protocol/formation/lead.h"

#include <string.h>

#include "protocol/formation/statement.h"

#define LEAD_MAX STEP_BLOB_MAX

static const struct schema_field fields[] = {
    SCHEMA_VERSION(1),
    SCHEMA_BLOB(lead, succession, succession_bytes, LEAD_MAX, .least = 1, .optional = true),
    SCHEMA_BLOB(lead, proof, proof_bytes, LEAD_MAX, .least = 1, .optional = true),
    SCHEMA_BLOB(lead, profile, profile_bytes, LEAD_MAX, .least = 1),
};
static const struct schema schema = SCHEMA(lead, fields);

int lead_encode(const struct lead *l, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode(&schema, l, LEAD_MAX, out, n, err);
}

int lead_decode(const uint8_t *bytes, size_t n, struct lead *out, struct err *err)
{
    return schema_decode(&schema, bytes, n, out, err);
}

int lead_address(const struct lead *l, const struct committed *c, const struct succession *succession,
                 char out[static STEP_ADDRESS_BYTES], struct err *err)
{
    struct master_base base = {.master = succession ? succession->master : c->record.founder,
                               .succession = succession ? succession->row : 0};
    struct master_list list;
    struct statement s;
    struct profile p;
    memcpy(base.group_id, c->group_id, sizeof base.group_id);
    memcpy(base.cluster_id, c->record.cluster_id, sizeof base.cluster_id);
    int rc = masters_read(&base, l->proof, l->proof_bytes, &list, err);
    if (rc == 0)
        rc = statement_decode(l->profile, l->profile_bytes, c->group_id, true, &s, err);
    if (rc)
        return rc;
    if (s.kind != STATEMENT_PROFILE || profile_decode(s.payload, s.payload_bytes, &p) != 0 || !p.address[0])
        return err_set(err, KPEER_EINVAL, "a master's profile is malformed");
    if (masters_index(&list, &s.owner) < 0)
        return err_set(err, KPEER_EAUTH, "%s is not a master of this cluster", p.name);
    memcpy(out, p.address, STEP_ADDRESS_BYTES);
    return 0;
}
