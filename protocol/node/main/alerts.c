#include <stdio.h>

#include "protocol/check/incident.h"
#include "protocol/check/probe.h"
#include "protocol/node/main/main_state.h"

enum { ROUND_MS = 4000, MINUTE_MS = 60000, MS_PER_S = 1000 };
enum { DOUBLINGS_MAX = 4, SENDERS_MAX = 3, FIELDS_MAX = 16 };
enum { PLANNED_SLOWDOWN = 10 }; /* of the timers, while an operation takes hosts down */
enum channel_kind { MESSAGE, HEARTBEAT, INSTALL, CHANNELS };
enum channel_state { OFF, WORKS, FAILS };

struct alerts {
    struct incidents incidents;
    struct channel {
        uint32_t step, failures;
        uint64_t due_ms;
        char error[ERR_TEXT_BYTES], hint[ERR_HINT_BYTES];
    } channel[CHANNELS];
    uint64_t round_ms;
    bool is_cut_off;
};

/* STATEMENT_ALERTS and STORE_ALERTS. */
struct stated {
    uint8_t state[INSTALL];
    struct incident_log log;
};

static const struct schema_field incident_fields[] = {
    SCHEMA_FIELD(incident, name), SCHEMA_FIELD(incident, host), SCHEMA_FIELD(incident, reported),
    SCHEMA_FIELD(incident, sent_s, .max = INT64_MAX), SCHEMA_FIELD(incident, relapses)};
static const struct schema incident_schema = SCHEMA(incident, incident_fields, .fields_max = FIELDS_MAX);
static const struct schema_field stated_fields[] = {
    SCHEMA_FIELD(stated, state), SCHEMA_LIST(stated, log.item, log.count, .schema = &incident_schema)};
static const struct schema stated_schema =
    SCHEMA(stated, stated_fields, .depth = PACK_DEPTH_MAX, .fields_max = FIELDS_MAX);

static bool make_state(struct node *n)
{
    n->alerts = n->alerts ? n->alerts : node_alloc(n, sizeof *n->alerts);
    return n->alerts;
}

static void free_state(struct node *n)
{
    free(n->alerts);
}

bool alerts_load(struct node *n, const struct stored *s)
{
    struct stated stated;

    return s->bytes && schema_decode(&stated_schema, s->bytes, s->n, &stated, NULL) == 0 && make_state(n) &&
           incidents_merge(&n->alerts->incidents, &stated.log);
}

static void store_log(struct node *n)
{
    struct pack_writer w;

    pack_writer_init(&w, STATEMENT_PAYLOAD_MAX);
    schema_put(&w, &stated_schema, &(struct stated){.log = n->alerts->incidents.log});
    node_persist(n, STORE_ALERTS, &w);
}

static void take_statement(struct node *n, const struct statement *s)
{
    if (s->kind == STATEMENT_ALERTS && alerts_load(n, &(struct stored){s->payload, s->payload_bytes}))
        store_log(n);
}

/* No member waits for one that has stated nothing. */
static enum channel_state read_state(const struct node *n, const struct member *m, enum channel_kind kind)
{
    const struct gossip_item *item = further_current(n, m, STATEMENT_ALERTS);
    struct stated stated;

    return item && !schema_decode(&stated_schema, item->payload, item->payload_bytes, &stated, NULL)
               ? stated.state[kind]
               : OFF;
}

static bool is_on(const struct node *n, enum channel_kind kind)
{
    return node_record(n) && node_in_cluster(n, n->self) &&
           ((kind != HEARTBEAT && n->cfg.notifies) || (kind != MESSAGE && n->cfg.sends_heartbeat));
}

static void publish_state(struct node *n, bool has_news)
{
    struct stated stated = {.log = n->alerts->incidents.log};

    for (enum channel_kind kind = MESSAGE; kind < INSTALL; kind++) {
        stated.state[kind] = !is_on(n, kind) ? OFF : n->alerts->channel[kind].failures ? FAILS : WORKS;
        has_news |= stated.state[kind] != read_state(n, n->self, kind);
    }
    if (has_news)
        further_publish(n, STATEMENT_ALERTS, &stated_schema, &stated);
}

static bool has_turn(const struct node *n, enum channel_kind kind)
{
    const struct member *master = node_member(n, &node_acting(n)->id);
    size_t failing = 0;

    for (size_t i = 0; master != n->self && i < n->member_count; i++) {
        const struct member *m = n->member[i];
        bool precedes = m == master || peer_id_compare(&m->id, node_id(n)) < 0;
        enum channel_state state =
            precedes && node_lives(m) && node_in_cluster(n, m) ? read_state(n, m, kind) : OFF;

        if (state == WORKS || (state == FAILS && ++failing == SENDERS_MAX))
            return false;
    }
    return true;
}

static void observe_cluster(struct node *n, const struct conditions *own, uint64_t elapsed_ms)
{
    struct alerts *a = n->alerts;
    const char *doing, *host;
    const struct operation_plan *p = node_operation(n, &doing, &host);
    bool is_overdue = n->latest_plan && n->latest_plan->kind == OPERATION_REBOOT && !operation_active(n);
    bool is_planned = !is_overdue && p && p->state != OPERATION_ENDED && p->checked && !p->code &&
                      p->kind != OPERATION_BACKUP && p->kind != OPERATION_CHECK_BACKUPS;
    struct conditions theirs;
    struct member_view m;
    int majority = 0;

    incidents_begin(&a->incidents);
    for (size_t i = 0; i < n->member_count; i++) {
        if (!view_shows(n, n->member[i]))
            continue;
        view_member(n, n->member[i], n->now_ms, &m);
        majority += state_lives(m.state) - (m.state == STATE_FAILED);
        const struct conditions *list = node_member_conditions(n, &m, own, 0, &theirs);
        for (const struct condition *c = list->item; c < list->item + list->count; c++)
            incidents_see(&a->incidents, c->of_cluster ? "" : m.name, c);
    }
    incidents_advance(&a->incidents, is_planned ? elapsed_ms / PLANNED_SLOWDOWN : elapsed_ms);
    /* A host that reached neither the members nor the receiver has only seen its own loose cable. */
    for (size_t i = 0; a->is_cut_off && majority > 0 && i < a->incidents.log.count; i++)
        a->incidents.timer[i].lasted_ms = 0;
    a->is_cut_off = majority <= 0 && a->channel[MESSAGE].failures;
}

static void run_channel(struct node *n, enum channel_kind kind, bool has_work, struct step *step)
{
    struct channel *c = &n->alerts->channel[kind];

    if (c->step)
        return;
    if (!has_work || !is_on(n, kind) || (kind != INSTALL && !has_turn(n, kind)))
        *c = (struct channel){0};
    else if (n->now_ms >= c->due_ms)
        c->step = out_run(n, &part_alerts, step, NULL, 0);
}

static void send_message(struct node *n)
{
    char text[INCIDENTS_TEXT_BYTES] = "";
    bool is_due = incidents_compose(&n->alerts->incidents, (uint64_t)n->wall_ms / MS_PER_S, text);

    /* A phone shows only the first line, so the sender comes last. Each line starts with a newline. */
    text_format(text + strlen(text), sizeof text - strlen(text), "\nkpeer cluster %.8s, reported by %s",
                node_record(n)->cluster_id, n->cfg.name);
    struct step step = {.kind = STEP_NOTIFY, .blob = (uint8_t *)text + 1, .blob_bytes = strlen(text + 1)};
    run_channel(n, MESSAGE, is_due, &step);
}

void alerts_update(struct node *n, const struct conditions *own)
{
    if (!node_record(n) || (!n->alerts && !is_on(n, INSTALL)) || !make_state(n) ||
        n->now_ms < n->alerts->round_ms + ROUND_MS)
        return;
    struct alerts *a = n->alerts;
    uint64_t elapsed_ms = n->now_ms - a->round_ms;

    a->round_ms = n->now_ms;
    observe_cluster(n, own, elapsed_ms < MINUTE_MS ? elapsed_ms : 0);
    if (!a->channel[INSTALL].step && a->channel[INSTALL].due_ms)
        run_channel(n, HEARTBEAT, incidents_are_over(&a->incidents), &(struct step){.kind = STEP_HEARTBEAT});
    run_channel(n, INSTALL, true, &(struct step){.kind = STEP_CURL_INSTALL});
    if (!a->channel[MESSAGE].step)
        send_message(n);
    publish_state(n, false);
}

static void take_result(struct node *n, const struct running *run, const struct step_result *r)
{
    enum channel_kind kind = run->kind == STEP_HEARTBEAT      ? HEARTBEAT
                             : run->kind == STEP_CURL_INSTALL ? INSTALL
                                                              : MESSAGE;
    struct channel *c = &n->alerts->channel[kind];
    bool has_failed = r->code || r->text[0];

    c->step = 0;
    c->due_ms = n->now_ms + ((uint64_t)MINUTE_MS << (has_failed && kind != HEARTBEAT ? c->failures : 0));
    c->failures = has_failed ? c->failures + (c->failures < DOUBLINGS_MAX) : 0;
    memcpy(c->error, r->text, sizeof c->error);
    memcpy(c->hint, r->hint, sizeof c->hint);
    if (kind == INSTALL && !has_failed)
        c->due_ms = UINT64_MAX;
    if (kind == MESSAGE && !has_failed) {
        incidents_sent(&n->alerts->incidents, (uint64_t)n->wall_ms / MS_PER_S);
        store_log(n);
        publish_state(n, true);
    }
}

static void retry_now(struct node *n, const char *keys)
{
    for (size_t i = 0; n->alerts && strstr(keys, "notify.") && i < INSTALL; i++)
        n->alerts->channel[i].due_ms = 0;
}

static void list_conditions(const struct node *n, struct conditions *list)
{
    for (enum channel_kind kind = MESSAGE; n->alerts && kind < CHANNELS; kind++)
        if (n->alerts->channel[kind].failures && is_on(n, kind))
            conditions_add(list,
                           probe_condition(kind == HEARTBEAT ? PROBE_HEARTBEAT_FAILED : PROBE_NOTIFY_FAILED),
                           n->alerts->channel[kind].hint, "%s", n->alerts->channel[kind].error);
}

const struct part part_alerts = {.free = free_state,
                                 .result = take_result,
                                 .statement = take_statement,
                                 .settings_changed = retry_now,
                                 .conditions = list_conditions};
