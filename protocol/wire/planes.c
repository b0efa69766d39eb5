#include "protocol/wire/planes.h"

#include <string.h>

#include "protocol/wire/field.h"
#include "protocol/wire/schema.h"

static const struct schema_field plane_fields[] = {
    SCHEMA_FIELD(plane, name, .valid = field_name),
    SCHEMA_FIELD(plane, address, .valid = field_address),
};
const struct schema plane_schema = SCHEMA(plane, plane_fields);
static const struct schema_field hosts =
    SCHEMA_LIST(planes, host, count, .least = 1, .schema = &plane_schema);

size_t planes_encode(const struct planes *p, uint8_t out[static PLANES_BYTES])
{
    struct pack_writer w;
    pack_writer_into(&w, out, PLANES_BYTES); /* every field is bounded: their sum is below */
    schema_put_field(&w, &hosts, p);
    return w.used;
}

int planes_decode(const uint8_t *bytes, size_t n, struct planes *out, struct err *err)
{
    struct planes p = {0};
    struct pack_reader r;
    int rc = pack_open(&r, bytes, n, 2, err);
    if (rc)
        return rc;
    schema_read_field(&r, &hosts, &p);
    rc = pack_close(&r, err);
    if (rc == 0)
        *out = p;
    return rc;
}

const struct plane *planes_find(const struct planes *p, const char *name)
{
    for (size_t i = 0; i < p->count; i++)
        if (strcmp(p->host[i].name, name) == 0)
            return &p->host[i];
    return NULL;
}

bool planes_has(const struct planes *p, const char *name)
{
    return planes_find(p, name) != NULL;
}
