/*
 * A member's report of a fault that a note cannot hold: the probe that failed, the cause and the next step.
 * With it any host can explain a fault of the whole cluster, and knows whose Node still works.
 */
#include <string.h>

#include "protocol/node/membership/membership_state.h"
#include "protocol/wire/schema.h"

static const struct schema_field report_fields[] = {
    SCHEMA_FIELD(health_report, check),      SCHEMA_FIELD(health_report, text),
    SCHEMA_FIELD(health_report, cause),      SCHEMA_FIELD(health_report, next),
    SCHEMA_FIELD(health_report, node_works),
};
static const struct schema report_schema =
    SCHEMA(health_report, report_fields, .depth = PACK_DEPTH_MAX, .fields_max = 32);

void health_publish(struct node *n, const struct health_report *report)
{
    further_publish(n, STATEMENT_HEALTH, &report_schema, report);
}

bool health_report_decode(const uint8_t *payload, size_t bytes, struct health_report *out)
{
    return schema_decode(&report_schema, payload, bytes, out, NULL) == 0;
}

bool health_report_of(const struct node *n, const struct member *m, struct health_report *out)
{
    enum phase phase = m->self ? work_phase(n) : m->profile.phase;

    memset(out, 0, sizeof *out);
    if (phase != PHASE_INITIALISING && phase != PHASE_JOINING && phase != PHASE_FAILED)
        return false;
    const struct gossip_item *item = further_current(n, m, STATEMENT_HEALTH);
    if (!item || !health_report_decode(item->payload, item->payload_bytes, out))
        memset(out, 0, sizeof *out);
    return out->check[0] != '\0';
}

bool health_node_works(const struct node *n, const struct member *m)
{
    struct health_report report;

    return (m->self ? work_phase(n) : m->profile.phase) == PHASE_READY ||
           (health_report_of(n, m, &report) && report.node_works);
}
