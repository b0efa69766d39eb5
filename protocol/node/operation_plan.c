#include "protocol/node/operation_plan.h"

#include "protocol/wire/schema.h"

#define FIELDS_MAX 64 /* a newer kpeer may append some */

static const struct schema_field order_fields[] = {
    SCHEMA_FIELD(operation_order, verb, .max = ORDER_ATTEND),
    SCHEMA_FIELD(operation_order, id, .min = 1),
    SCHEMA_FIELD(operation_order, kind),
    SCHEMA_FIELD(operation_order, options),
    SCHEMA_FIELD(operation_order, timeout_ms),
    SCHEMA_FIELD(operation_order, wanted),
    SCHEMA_BLOB(operation_order, data, data_bytes, STEP_BLOB_MAX),
};
const struct schema operation_order_schema = SCHEMA(operation_order, order_fields, .fields_max = FIELDS_MAX);

static const struct schema_field task_fields[] = {
    SCHEMA_FIELD(task_order, kind, .min = 1), SCHEMA_FIELD(task_order, at.term, .min = 1),
    SCHEMA_FIELD(task_order, at.revision),    SCHEMA_FIELD(task_order, host.b),
    SCHEMA_FIELD(task_order, version),        SCHEMA_FIELD(task_order, boot),
    SCHEMA_FIELD(task_order, force),          SCHEMA_BLOB(task_order, data, data_bytes, STEP_BLOB_MAX),
};
const struct schema task_order_schema = SCHEMA(task_order, task_fields, .fields_max = FIELDS_MAX);

static const struct schema_field host_fields[] = {
    SCHEMA_FIELD(operation_host, id.b),
    SCHEMA_FIELD(operation_host, name),
    SCHEMA_FIELD(operation_host, master),
    SCHEMA_FIELD(operation_host, skipped),
    SCHEMA_FIELD(operation_host, finished),
    SCHEMA_FIELD(operation_host, changes),
    SCHEMA_FIELD(operation_host, checked, .schema = &task_result_schema),
    SCHEMA_FIELD(operation_host, version),
    SCHEMA_FIELD(operation_host, problem),
    SCHEMA_FIELD(operation_host, hint),
    SCHEMA_FIELD(operation_host, absent),
    SCHEMA_FIELD(operation_host, missed),
};
static const struct schema host_schema =
    SCHEMA(operation_host, host_fields, .fields_min = 10, .fields_max = FIELDS_MAX);

static const struct schema_field plan_fields[] = {
    SCHEMA_VERSION(1),
    SCHEMA_FIELD(operation_plan, at.term, .min = 1),
    SCHEMA_FIELD(operation_plan, at.revision),
    SCHEMA_FIELD(operation_plan, driver.b),
    SCHEMA_FIELD(operation_plan, origin.b),
    SCHEMA_FIELD(operation_plan, written_s),
    SCHEMA_FIELD(operation_plan, succession),
    SCHEMA_FIELD(operation_plan, id),
    SCHEMA_FIELD(operation_plan, kind),
    SCHEMA_FIELD(operation_plan, options),
    SCHEMA_FIELD(operation_plan, timeout_ms),
    SCHEMA_FIELD(operation_plan, wanted),
    SCHEMA_FIELD(operation_plan, state, .max = OPERATION_ENDED),
    SCHEMA_FIELD(operation_plan, checked),
    SCHEMA_FIELD(operation_plan, changed),
    SCHEMA_FIELD(operation_plan, step),
    SCHEMA_FIELD(operation_plan, round),
    SCHEMA_FIELD(operation_plan, current, .max = NODES_MAX - 1),
    SCHEMA_FIELD(operation_plan, code, .min = -100),
    SCHEMA_FIELD(operation_plan, error),
    SCHEMA_FIELD(operation_plan, hint),
    SCHEMA_FIELD(operation_plan, stuck),
    SCHEMA_FIELD(operation_plan, cleanup_error),
    SCHEMA_PACKED(operation_plan, notes, notes_bytes),
    SCHEMA_FIELD(operation_plan, cluster, .schema = &host_schema),
    SCHEMA_LIST(operation_plan, host, host_count, .schema = &host_schema),
    SCHEMA_PACKED(operation_plan, data, data_bytes),
    SCHEMA_FIELD(operation_plan, reason.kind),
    SCHEMA_FIELD(operation_plan, reason.subject),
};

static const char *check_plan(void *value)
{
    const struct operation_plan *p = value;
    return p->notes_bytes < sizeof p->notes ? NULL : "its notes are too long";
}

const struct schema operation_plan_schema =
    SCHEMA(operation_plan, plan_fields, .depth = 6, .finish = check_plan, .fields_min = 27,
           .fields_max = FIELDS_MAX);

const char *operation_name(enum operation_kind kind)
{
    static const char *const names[OPERATION_KIND_COUNT] = {
#define OPERATION(kind, name, type) [kind] = (name),
#include "protocol/node/operations.def"
#undef OPERATION
    };
    return kind && kind < OPERATION_KIND_COUNT ? names[kind] : "(unknown operation)";
}

int plan_version_compare(struct plan_version a, struct plan_version b)
{
    if (a.term != b.term)
        return a.term < b.term ? -1 : 1;
    return (a.revision > b.revision) - (a.revision < b.revision);
}

uint64_t operation_idle_limit_ms(const struct operation_plan *p)
{
    return p->timeout_ms + 2 * (uint64_t)OPERATION_HEARTBEAT_MS;
}
