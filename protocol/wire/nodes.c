#include "protocol/wire/nodes.h"

#include "protocol/wire/field.h"
#include "protocol/wire/schema.h"

static const struct schema_field node_fields[] = {
    SCHEMA_FIELD(node_at, name, .valid = field_name),
    SCHEMA_FIELD(node_at, version, .valid = field_version),
    SCHEMA_FIELD(node_at, begun, .valid = field_version, .optional = true),
    SCHEMA_FIELD(node_at, master),
    SCHEMA_FIELD(node_at, ready),
};
static const struct schema node_schema = SCHEMA(node_at, node_fields);

static const struct schema_field nodes_fields[] = {
    SCHEMA_VERSION(1),
    SCHEMA_FIELD(nodes, version, .valid = field_version),
    SCHEMA_LIST(nodes, way, way_count, .valid = field_version),
    SCHEMA_LIST(nodes, node, count, .schema = &node_schema),
};
static const struct schema nodes_schema = SCHEMA(nodes, nodes_fields, .depth = 5);

int nodes_encode(const struct nodes *nodes, uint8_t **out, size_t *out_bytes, struct err *err)
{
    return schema_encode(&nodes_schema, nodes, STEP_BLOB_MAX, out, out_bytes, err);
}

int nodes_decode(const uint8_t *bytes, size_t n, struct nodes *out, struct err *err)
{
    return schema_decode(&nodes_schema, bytes, n, out, err);
}
