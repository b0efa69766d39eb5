#include "protocol/wire/repair.h"

static const struct schema_field verdict_fields[] = {
    SCHEMA_FIELD(etcd_verdict, state, .max = ETCD_SERVING),
    SCHEMA_FIELD(etcd_verdict, revision, .max = INT64_MAX),
    SCHEMA_FIELD(etcd_verdict, backup),
};
static const struct schema verdict_schema =
    SCHEMA(etcd_verdict, verdict_fields, .fields_max = REPAIR_FIELDS_MAX);

static const struct schema_field order_fields[] = {
    SCHEMA_VERSION(1),
    SCHEMA_FIELD(repair_order, host),
    SCHEMA_FIELD(repair_order, started_s, .max = UINT32_MAX),
    SCHEMA_FIELD(repair_order, needed),
    SCHEMA_FIELD(repair_order, restarts),
    SCHEMA_FIELD(repair_order, joins),
    SCHEMA_FIELD(repair_order, keyless),
    SCHEMA_FIELD(repair_order, may_reset_runtime),
    SCHEMA_FIELD(repair_order, edit),
    SCHEMA_FIELD(repair_order, remedy, .max = ETCD_RESTORE),
    SCHEMA_FIELD(repair_order, source, .max = PLANES_MAX - 1),
    SCHEMA_LIST(repair_order, masters.host, masters.count, .schema = &plane_schema),
    SCHEMA_LIST(repair_order, verdict, masters.count, .schema = &verdict_schema, .same_count = true),
    SCHEMA_FIELD(repair_order, pods),
    SCHEMA_FIELD(repair_order, consent, .max = CONSENT_ALL),
    SCHEMA_LIST(repair_order, actions.item, actions.count, .schema = &repair_action_schema),
    SCHEMA_FIELD(repair_order, unlisted),
    SCHEMA_FIELD(repair_order, unlisted_verdict, .schema = &verdict_schema),
};
const struct schema repair_order_schema =
    SCHEMA(repair_order, order_fields, .depth = 3, .fields_min = 14, .fields_max = REPAIR_FIELDS_MAX);

static const struct schema_field answer_fields[] = {
    SCHEMA_FIELD(repair_answer, verdict, .schema = &verdict_schema),
    SCHEMA_FIELD(repair_answer, joins),
    SCHEMA_FIELD(repair_answer, is_keyless),
    SCHEMA_FIELD(repair_answer, resets_runtime),
    SCHEMA_FIELD(repair_answer, edit),
    SCHEMA_BLOB(repair_answer, report, report_bytes, REPAIR_PODS_MAX),
    SCHEMA_FIELD(repair_answer, pods),
    SCHEMA_BLOB(repair_answer, actions, actions_bytes, sizeof(struct repair_actions)),
};
const struct schema repair_answer_schema =
    SCHEMA(repair_answer, answer_fields, .depth = 2, .fields_min = 7, .fields_max = REPAIR_FIELDS_MAX);

struct etcd_verdict *repair_verdict_of(struct repair_order *order, const char *host)
{
    const struct plane *master = planes_find(&order->masters, host);

    return master ? &order->verdict[master - order->masters.host] : NULL;
}

/* A member with a quorum has every acknowledged write. A backup wins only over the data of a member that had
 * stopped before it was taken. */
static bool is_newer(const struct etcd_verdict *a, const struct etcd_verdict *b)
{
    if (a->revision != b->revision && (a->state == ETCD_SERVING) == (b->state == ETCD_SERVING))
        return a->revision > b->revision;
    return a->state != b->state ? a->state > b->state : strcmp(a->backup, b->backup) > 0;
}

void repair_choose_remedy(struct repair_order *order)
{
    size_t sound = 0, serving = 0, damaged = 0, members = order->masters.count;

    order->source = 0;
    for (uint32_t i = 0; i < order->masters.count; i++) {
        sound += order->verdict[i].state >= ETCD_SOUND;
        serving += order->verdict[i].state == ETCD_SERVING;
        damaged += etcd_is_damaged(order->verdict[i].state);
        if (is_newer(&order->verdict[i], &order->verdict[order->source]))
            order->source = i;
    }
    if (!serving && etcd_is_damaged(order->unlisted_verdict.state)) { /* the quorum may need it */
        members++;
        damaged++;
    }
    /* The others would form a second cluster: earlier releases did not mark data that a repair has replaced.
     */
    bool is_split = serving && sound - serving > members / 2;
    if (!is_split && (!damaged || sound > members / 2))
        order->remedy = ETCD_KEEP;
    else
        order->remedy = order->verdict[order->source].state == ETCD_LOST ? ETCD_RESTORE : ETCD_REBUILD;
}

bool repair_prefers_unlisted(const struct repair_order *order)
{
    const struct etcd_verdict *source = &order->verdict[order->source];

    return order->remedy != ETCD_KEEP && source->state != ETCD_SERVING &&
           order->unlisted_verdict.state > ETCD_LOST && order->unlisted_verdict.revision > source->revision;
}

bool repair_rejoins_etcd(struct repair_order *order, const char *host)
{
    const struct etcd_verdict *verdict = repair_verdict_of(order, host);

    return verdict && (order->remedy == ETCD_KEEP ? etcd_is_damaged(verdict->state)
                                                  : verdict != &order->verdict[order->source]);
}
