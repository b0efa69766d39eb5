#include "protocol/node/conditions.h"

#include <string.h>

#include "protocol/node/state.h"

enum { FIELDS_MAX = 16 };

static const struct schema_field condition_fields[] = {
    SCHEMA_FIELD(condition, name),  SCHEMA_FIELD(condition, source), SCHEMA_FIELD(condition, severity),
    SCHEMA_FIELD(condition, cause), SCHEMA_FIELD(condition, next),   SCHEMA_FIELD(condition, since_s),
};
static const struct schema condition_schema = SCHEMA(condition, condition_fields, .fields_max = FIELDS_MAX);
static const struct schema_field list_fields[] = {
    SCHEMA_LIST(conditions, item, count, .schema = &condition_schema)};
static const struct schema list_schema =
    SCHEMA(conditions, list_fields, .depth = PACK_DEPTH_MAX, .fields_max = FIELDS_MAX);

void node_conditions(const struct node *n, struct conditions *out)
{
    struct node_status status = {.conditions = out};

    out->count = 0;
    status_trouble(n, &status);
    PARTS_CALL(n, conditions, n, out);
}

bool node_conditions_of(const struct node *n, const struct peer_id *id, struct conditions *out)
{
    const struct gossip_item *item = further_current(n, node_member(n, id), STATEMENT_CONDITIONS);

    out->count = 0;
    return item && schema_decode(&list_schema, item->payload, item->payload_bytes, out, NULL) == 0;
}

/* A host that never had a condition sends nothing. */
void conditions_publish(struct node *n, const struct conditions *list)
{
    const struct gossip_item *last = further_current(n, n->self, STATEMENT_CONDITIONS);
    struct conditions own = {.count = 0};
    uint8_t payload[STATEMENT_PAYLOAD_MAX];

    for (size_t i = 0; i < list->count; i++)
        if (!list->item[i].of_cluster)
            own.item[own.count++] = list->item[i];
    size_t bytes = schema_encode_into(&list_schema, &own, payload, sizeof payload);
    bool is_new =
        last ? last->payload_bytes != bytes || memcmp(last->payload, payload, bytes) != 0 : own.count > 0;
    if (bytes && is_new)
        further_state(n, STATEMENT_CONDITIONS, NULL, payload, bytes);
}
