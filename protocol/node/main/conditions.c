#include <string.h>

#include "protocol/check/probe.h"
#include "protocol/node/main/main_state.h"

enum { MS_PER_S = 1000, LASTED_S = 30, RETRY_MS = 60000, RENEW_MS = 1800000 /* Events last an hour */ };

void node_conditions(const struct node *n, struct conditions *out)
{
    struct node_status status = {.conditions = out};

    out->count = 0;
    status_trouble(n, &status);
    PARTS_CALL(n, conditions, n, out);
}

static bool read_published(const struct node *n, const struct peer_id *id, struct conditions *out)
{
    const struct gossip_item *item = further_current(n, node_member(n, id), STATEMENT_CONDITIONS);

    out->count = 0;
    return item && schema_decode(&conditions_schema, item->payload, item->payload_bytes, out, NULL) == 0;
}

static bool has_cluster_error(const struct conditions *own)
{
    for (const struct condition *c = own->item; c < own->item + own->count; c++)
        if (c->of_cluster && c->severity == SEVERITY_ERROR)
            return true;
    return false;
}

/* For a member whose list has not arrived yet. One whose only errors are those of the cluster sends none. */
static void list_first_error(const struct member_view *m, const struct conditions *own,
                             struct conditions *out)
{
    if (m->fault.check[0] && m->phase == PHASE_FAILED)
        conditions_add(out, HOST_CONDITION(m->fault.check, CONDITION_HEALTH, SEVERITY_ERROR, REASON_NONE),
                       m->fault.next, "%s", m->fault.cause[0] ? m->fault.cause : m->fault.text);
    else if (m->note[0] && !has_cluster_error(own))
        conditions_add(out, probe_condition(PROBE_UNHEALTHY), "`sudo kpeer why`", "%s", m->note);
    if (out->count)
        out->item[0].is_primary = true;
}

static void list_too_old(const struct node *n, const struct member *m, struct conditions *out)
{
    struct err why = {0};

    node_refuse_too_old(n, m, &why);
    conditions_add(out, probe_condition(PROBE_TOO_OLD), why.hint, "%s", why.text);
}

/* Only the master can list the Nodes, and a restore needs their names when the master is lost. */
static void keep_unmanaged_nodes(const struct node *n, const struct peer_id *master, struct conditions *out)
{
    struct conditions published;

    if (!read_published(n, master, &published))
        return;
    for (const struct condition *c = published.item; c < published.item + published.count; c++)
        if (probe_is(c->name, PROBE_UNMANAGED_NODES))
            conditions_add(out, probe_condition(PROBE_UNMANAGED_NODES), c->next, "%s", c->cause);
}

static void list_absent_master(const struct node *node, const struct member_view *m, struct conditions *out)
{
    struct restore_advice advice;

    if (m->state == STATE_LEFT) {
        conditions_add(out, probe_condition(PROBE_MASTERS_DOWN), "`sudo kpeer why`",
                       "the master %s has left the group", m->name);
        return;
    }
    sides_advise(node, &advice);
    conditions_add(out, probe_condition(PROBE_MASTERS_DOWN),
                   TEXTF("switch it on; if it is permanently lost, %s", advice.hint),
                   "the master %s is unreachable", m->name);
}

const struct conditions *node_member_conditions(const struct node *node, const struct member_view *m,
                                                const struct conditions *own, uint64_t now_s,
                                                struct conditions *out)
{
    bool is_lost = m->state == STATE_FAILED;
    bool is_master = node_acting(node) && peer_id_equal(&node_acting(node)->id, &m->id);
    const struct member *member = node_member(node, &m->id);
    bool has_times = false;

    if (m->self)
        return own;
    out->count = 0;
    if (m->state != STATE_ALIVE && operation_reboots(node, &m->id))
        conditions_add(out, probe_condition(PROBE_REBOOTING),
                       "wait; if it does not return, check its console", "kpeer reboot is restarting %s",
                       m->name);
    else if (is_master && (is_lost || m->state == STATE_LEFT) && !conditions_have(own, "masters-down"))
        list_absent_master(node, m, out);
    else if (is_lost)
        conditions_add(out, probe_condition(PROBE_UNREACHABLE),
                       "on that host, once it is on and connected: `sudo kpeer why`",
                       "off or disconnected, or its agent has exited");
    else if (m->state != STATE_LEFT && member->is_too_old && !member->evicted)
        list_too_old(node, member, out);
    else if (m->state != STATE_LEFT && !read_published(node, &m->id, out))
        list_first_error(m, own, out);
    else
        has_times = true;
    if (is_master && is_lost)
        keep_unmanaged_nodes(node, &m->id, out);
    for (size_t i = 0; !has_times && i < out->count; i++)
        out->item[i].since_s = now_s - (is_lost ? m->last_heard_ms : m->phase_ms) / MS_PER_S;
    return out;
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
    size_t bytes = schema_encode_into(&conditions_schema, &own, payload, sizeof payload);
    bool is_new =
        last ? last->payload_bytes != bytes || memcmp(last->payload, payload, bytes) != 0 : own.count > 0;
    if (bytes && is_new)
        further_state(n, STATEMENT_CONDITIONS, NULL, payload, bytes);
}

static void end_recording(struct node *n, const struct running *run, const struct step_result *r)
{
    n->recorder->step = 0;
    n->recorder->again_ms = run->started_ms + (r->code || r->text[0] ? RETRY_MS : RENEW_MS);
}

void conditions_record(struct node *n, const struct conditions *list)
{
    static const struct part part_recorder = {.result = end_recording};
    struct recorder *r = n->recorder;
    struct conditions lasting = {.count = 0};
    uint8_t blob[2 * sizeof lasting];
    struct step step = {.kind = STEP_NODE_EVENTS, .blob = blob};
    /* A restore or a rollback loses the newer Events. */
    const struct operation_plan *p = n->latest_plan;
    uint64_t digest = n->masters.base.succession + (p && p->state == OPERATION_ENDED ? (uint64_t)p->id : 0);

    for (const struct condition *c = list->item; c < list->item + list->count; c++)
        if ((!c->of_cluster || node_is_acting(n)) &&
            c->since_s + LASTED_S <= (uint64_t)n->wall_ms / MS_PER_S) {
            lasting.item[lasting.count++] = *c;
            digest += c->since_s + c->severity;
        }
    if (!lasting.count || r->step || (digest == r->digest && n->now_ms < r->again_ms) || n->cfg.dry_run ||
        !node_record(n) || !node_in_cluster(n, n->self))
        return;
    step.blob_bytes = schema_encode_into(&conditions_schema, &lasting, blob, sizeof blob);
    memcpy(step.node_name, n->cfg.name, sizeof step.node_name);
    *r = (struct recorder){.digest = digest, .step = out_run(n, &part_recorder, &step, NULL, 0)};
}
