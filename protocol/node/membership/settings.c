#include <inttypes.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/base/wake.h"
#include "protocol/check/probe.h"
#include "protocol/check/ranges.h"
#include "protocol/node/membership/membership_state.h"

enum { RETRY_MS = 5000, CALL_MS = 20000, AWAIT_MS = 30000, FIELDS_MAX = 16, MS_PER_S = 1000 };

static const struct schema_field stated_fields[] = {
    SCHEMA_FIELD(stated_settings, is_offer), SCHEMA_BLOB(stated_settings, text, text_bytes, SETTINGS_BYTES),
    SCHEMA_BLOB(stated_settings, own, own_bytes, SETTINGS_OWN_BYTES)};
static const struct schema stated_schema =
    SCHEMA(stated_settings, stated_fields, .depth = PACK_DEPTH_MAX, .fields_max = FIELDS_MAX);

static bool is_text(const uint8_t *bytes, size_t size)
{
    return size && bytes[size - 1] == '\0';
}

static const char *or_empty(const char *text)
{
    return text ? text : "";
}

bool node_settings_of(const struct node *n, const struct peer_id *id, struct stated_settings *out)
{
    const struct gossip_item *item = gossip_find(&n->further.gossip, id, STATEMENT_SETTINGS, NULL);

    return item && schema_decode(&stated_schema, item->payload, item->payload_bytes, out, NULL) == 0 &&
           is_text(out->text, out->text_bytes) && is_text(out->own, out->own_bytes);
}

const char *node_settings(const struct node *n)
{
    return n->settings->stored;
}

static uint64_t serial_of(const struct node *n, const char *text)
{
    return n->committed ? settings_serial(text, n->record.cluster_id) : 0;
}

/* In a group without settings nothing is sent. The beacon says whether there is a statement to wait for. */
static void publish_settings(struct node *n)
{
    const char *text = n->committed ? n->settings->stored : or_empty(n->cfg.settings.offer);
    const char *own = or_empty(n->cfg.settings.own);
    const struct stated_settings stated = {!n->committed, (const uint8_t *)text, (const uint8_t *)own,
                                           strlen(text) + 1, strlen(own) + 1};

    if (!*text && !*own && !n->settings->stored[0])
        return;
    n->self->hello_counter = n->hello_counter |= (uint64_t)STATES_SETTINGS << CAPABILITY_SHIFT;
    further_publish(n, STATEMENT_SETTINGS, &stated_schema, &stated);
}

void settings_start(struct node *n)
{
    mem_copy_text(n->settings->stored, SETTINGS_BYTES, or_empty(n->cfg.settings.stored));
    n->settings->masters = masters_row(n) + n->committed;
    publish_settings(n);
}

/* ---- which settings this host should have ---- */

static bool is_silent(const struct node *n, const struct member *m)
{
    struct stated_settings stated;

    return node_lives(m) && member_can(m, STATES_SETTINGS) && !node_settings_of(n, &m->id, &stated);
}

bool settings_are_awaited(const struct node *n)
{
    const struct settings *s = n->settings;

    if (work_runs_kubernetes(n))
        return false;
    for (const EACH_MEMBER(m, n))

        if (n->now_ms < m->discovered_ms + AWAIT_MS && (!n->committed || masters_has(n, &m->id)) &&
            is_silent(n, m))
            return true;
    return s->step || s->must_prepare || s->retry_ms;
}

bool settings_may_resolve(struct node *n, const struct check_fault *fault)
{
    struct settings *s = n->settings;

    for (size_t i = 0; probe_is(fault->check, PROBE_RANGES) && i < n->member_count; i++)
        if (member_can(n->member[i], STATES_SETTINGS)) {
            s->report_ms = s->report_ms ? s->report_ms : n->now_ms + RETRY_MS;
            return n->now_ms < s->report_ms;
        }
    return false;
}

/* Replaces a default range that overlaps a host's network. All hosts come to the same result. As a setting of
 * the cluster it also reaches late hosts and backups. */
static void add_free_range(const struct node *n, const char *key, const char *usual, const char *other,
                           char out[static SETTINGS_BYTES])
{
    const struct host_nets *nets[MEMBERS_MAX];
    struct stated_settings stated;
    struct settings_line line;
    size_t count = 0;

    for (const EACH_MEMBER(m, n)) {
        if (m->state == STATE_LEFT || !m->has_profile ||
            (n->formation.constituted && electorate_index(&n->formation.mine.set, &m->id) < 0))
            continue;
        if (node_settings_of(n, &m->id, &stated) && settings_find((const char *)stated.own, key, &line))
            return;
        nets[count++] = &m->profile.nets;
    }
    const char *range = ranges_choose(usual, other, nets, count);
    if (range != usual && !settings_find(out, key, &line))
        (void)settings_add(out, SETTINGS_FILE, key, range);
}

static const char *read_range(const char *text, const char *key, char out[static STEP_CIDR_BYTES])
{
    struct settings_line line;

    if (settings_find(text, key, &line))
        (void)snprintf(out, STEP_CIDR_BYTES, "%.*s", line.value_bytes, line.value);
    return out;
}

/* Of two values, that of a host with `role: master` wins, and then that of the lower id. */
static void merge_offers(const struct node *n, char out[static SETTINGS_BYTES])
{
    struct stated_settings stated;
    struct settings_line found;
    bool is_choosy = settings_find(n->cfg.settings.own, "roles.console", &found);

    (void)snprintf(out, SETTINGS_BYTES, "#0\n");
    for (size_t i = 0; i < 2 * n->member_count; i++) {
        const struct member *m = n->member[i % n->member_count];

        if ((m->profile.role == ROLE_MASTER) != (i < n->member_count) || m->state == STATE_LEFT ||
            !member_can(m, STATES_SETTINGS) || !node_settings_of(n, &m->id, &stated) || !stated.is_offer)
            continue;
        if (is_choosy && !m->self && !serve_may_be_console(n, m))
            continue;
        for (struct settings_line line = {.rest = (const char *)stated.text}; settings_next(&line);)
            if (!settings_find(out, line.key, &found))
                (void)settings_put(out, &line);
    }
    char pods[STEP_CIDR_BYTES] = RANGES_PODS, services[STEP_CIDR_BYTES] = RANGES_SERVICES;
    add_free_range(n, "pod_cidr", RANGES_PODS, read_range(out, "service_cidr", services), out);
    add_free_range(n, "service_cidr", RANGES_SERVICES, read_range(out, "pod_cidr", pods), out);
}

static bool may_change(const struct node *n, const struct member *m)
{
    return masters_has(n, &m->id) || (node_in_cluster(n, m) && serve_may_be_console(n, m));
}

/* A worker that has become the master may have missed a change, so it also believes those who may make one.
 */
static const char *find_newest(const struct node *n)
{
    const char *newest = serial_of(n, n->settings->stored) ? n->settings->stored : "";
    bool is_acting = node_is_acting(n);
    struct stated_settings stated;

    for (const EACH_MEMBER(m, n)) {

        if (!(is_acting ? may_change(n, m) : masters_has(n, &m->id)) || !node_settings_of(n, &m->id, &stated))
            continue;
        const char *text = (const char *)stated.text;
        uint64_t serial = serial_of(n, text), best = serial_of(n, newest);
        if (serial > best || (serial && serial == best && strcmp(text, newest) > 0))
            newest = text;
    }
    return newest;
}

/* The serial is the time, so that the later change wins even if its master had missed the earlier one. */
static void begin_version(const struct node *n, const char *body, char out[static SETTINGS_BYTES])
{
    uint64_t serial = serial_of(n, n->settings->stored) + 1, now_s = (uint64_t)n->wall_ms / MS_PER_S;

    (void)snprintf(out, SETTINGS_BYTES, "#%" PRIu64 " %s\n", now_s > serial ? now_s : serial,
                   n->record.cluster_id);
    for (struct settings_line line = {.rest = body}; settings_next(&line);)
        (void)settings_put(out, &line);
}

/* The master does so just after it has created the cluster. */
static bool may_adopt_union(const struct node *n)
{
    const struct member *master = node_member(n, &n->acting.id);
    struct stated_settings stated;

    if (!node_settings_of(n, &n->acting.id, &stated))
        return master && is_silent(n, master);
    return stated.is_offer || *settings_body((const char *)stated.text);
}

static void choose_settings(const struct node *n, char out[static SETTINGS_BYTES])
{
    const char *stored = n->settings->stored, *newest = n->committed ? find_newest(n) : "";
    bool is_union = strncmp(stored, "#0\n", 3) == 0 && *settings_body(stored);

    if (!n->committed && work_is_unbound(n))
        merge_offers(n, out);
    else if (!*newest && is_union && node_is_acting(n))
        begin_version(n, stored, out);
    else if (!n->committed || (!*newest && is_union && may_adopt_union(n)))
        mem_copy_text(out, SETTINGS_BYTES, *stored ? stored : "#0\n");
    else
        mem_copy_text(out, SETTINGS_BYTES, *newest ? newest : "#0\n");
}

/* ---- storing them ---- */

static void store_settings(struct node *n)
{
    struct settings *s = n->settings;
    struct step step = {.kind = STEP_SETTINGS,
                        .force = !*or_empty(n->cfg.settings.edits),
                        .blob = (const uint8_t *)s->storing,
                        .blob_bytes = strlen(s->storing) + 1};

    s->step = out_run(n, &part_settings, &step, &n->me->id, 0);
    s->must_record &= !s->step;
    s->is_current = false;
    s->retry_ms = s->step ? 0 : n->now_ms + RETRY_MS;
}

static void follow_settings(struct node *n)
{
    struct settings *s = n->settings;

    choose_settings(n, s->storing);
    s->is_current = true;
    s->retry_ms = 0;
    if (s->must_record || strcmp(s->storing, s->stored[0] ? s->stored : "#0\n") != 0)
        store_settings(n);
}

void settings_take_config(struct node *n, const struct node_config *cfg)
{
    const struct node_config old = n->cfg;

    n->cfg = *cfg;
    memcpy(n->cfg.name, old.name, sizeof old.name);
    n->cfg.former = old.former;
    n->cfg.home_here = old.home_here;
    n->cfg.settings = old.settings;
}

static void announce_change(struct node *n, const char *before, const char *after)
{
    struct settings_line other;
    char keys[ERR_TEXT_BYTES] = "";
    bool is_news = false; /* a value that this host has itself is not */

    for (int pass = 0; pass < 2; pass++)
        for (struct settings_line line = {.rest = pass ? before : after}; settings_next(&line);) {
            bool found = settings_find(pass ? after : before, line.key, &other);

            if (found && (pass || settings_equal(&line, &other)))
                continue;
            is_news |= !settings_find(n->cfg.settings.own, line.key, &other);
            (void)snprintf(keys + strlen(keys), sizeof keys - strlen(keys), "%s%s", *keys ? ", " : "",
                           line.key);
        }
    if (!*keys)
        return;
    if (is_news)
        out_text(out_event(n, EVENT_SETTINGS_CHANGED, &n->me->id), "%s", keys);
    n->settings->must_prepare = !work_runs_kubernetes(n);
    if (work_running(n) == STEP_PREPARE_REST || (!work_runs_kubernetes(n) && work_running(n) == STEP_PREPARE))
        work_cancel(n); /* its registry may never answer */
    PARTS_CALL(n, settings_changed, n, keys);
}

static struct rpc_reply report_serial(const struct node *n)
{
    struct rpc_reply reply = {.done = true};

    text_format(reply.text, sizeof reply.text, "%" PRIu64, serial_of(n, n->settings->stored));
    return reply;
}

static void settings_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct settings *s = n->settings;
    uint64_t number = s->number;

    (void)run;
    s->step = 0;
    s->number = 0;
    s->retry_ms = r->code ? n->now_ms + RETRY_MS : 0;
    if (r->code == 0) {
        announce_change(n, s->stored, s->storing);
        memcpy(s->stored, s->storing, strlen(s->storing) + 1);
        publish_settings(n);
    }
    const struct rpc_reply reply = r->code ? rpc_done(r->code, r->text, r->hint) : report_serial(n);
    if (number)
        rpc_answer(n, node_member(n, &s->asker), RPC_SETTINGS, number, &reply);
}

/* ---- changing them ---- */

void settings_serve(struct node *n, struct member *from, const struct rpc *rpc)
{
    struct settings *s = n->settings;
    bool fits = is_text(rpc->edits.text, rpc->edits.bytes);

    if (!node_is_acting(n) || !work_has_joined(n) || s->step || !s->is_current)
        return;
    if (!may_change(n, from)) {
        rpc_finish(n, from, rpc, KPEER_EREFUSED, "roles.console does not allow this host to change settings",
                   "run the same command on a master");
        return;
    }
    begin_version(n, s->stored, s->storing);
    for (struct settings_line edit = {.rest = (const char *)rpc->edits.text}; fits && settings_next(&edit);)
        fits = settings_put(s->storing, &edit);
    const struct rpc_reply reply =
        fits ? report_serial(n) : rpc_done(KPEER_ELIMIT, "the cluster's settings would exceed 12 KiB", "");
    if (!fits || strcmp(settings_body(s->storing), settings_body(s->stored)) == 0) {
        rpc_answer(n, from, rpc->kind, rpc->number, &reply);
        return;
    }
    s->asker = from->id;
    s->number = rpc->number;
    store_settings(n);
}

static void begin_call(struct node *n, uint64_t request)
{
    struct settings *s = n->settings;
    const struct rpc rpc = {.kind = RPC_SETTINGS, .edits = {(const uint8_t *)s->edits, strlen(s->edits) + 1}};

    rpc_begin(n, &s->call, &rpc, request, CALL_MS);
}

void settings_request(struct node *n, uint64_t request, const char *edits)
{
    if (!n->committed || !work_is_member(n))
        out_reply(n, request, KPEER_ESTATE, "this host is not part of a cluster",
                  "put the settings into /etc/kpeer/kpeer.yaml: a new cluster takes them from there");
    else if (n->settings->call.request || mem_copy_text(n->settings->edits, SETTINGS_BYTES, edits))
        out_reply(n, request, KPEER_ESTATE, "another change of the settings is in progress",
                  "repeat the command");
    else
        begin_call(n, request);
}

static void finish_edits(struct node *n)
{
    n->cfg.settings.edits = NULL;
    n->settings->must_record = true;
    n->settings->is_current = false;
}

void settings_reply(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply)
{
    if (!rpc_awaits(&n->settings->call, number) || !peer_id_equal(&from->id, &n->acting.id) || !reply->done)
        return;
    uint64_t request = rpc_end(&n->settings->call);
    if (!request && (reply->code == 0 || reply->code == KPEER_ELIMIT))
        finish_edits(n);
    out_reply(n, request, reply->code, reply->text, reply->hint);
}

/* Whether another master's configuration has a different value. */
static bool is_disputed(const struct node *n, const char *key)
{
    struct stated_settings stated;
    struct settings_line mine, theirs;

    for (size_t i = 0; i < n->masters.list.count; i++)
        if (node_settings_of(n, &n->masters.list.member[i], &stated) &&
            settings_find(n->cfg.settings.own, key, &mine) &&
            settings_find((const char *)stated.own, key, &theirs) && !settings_equal(&mine, &theirs))
            return true;
    return false;
}

/* A master passes on what has changed in its configuration. A cluster that an older kpeer created gets its
 * settings that way, once all masters can say whether they agree. */
static void submit_edits(struct node *n)
{
    struct settings *s = n->settings;

    s->edit_ms = n->now_ms + RETRY_MS;
    for (size_t i = 0; i < n->masters.list.count && !serial_of(n, s->stored); i++) {
        const struct member *m = node_member(n, &n->masters.list.member[i]);

        if (!m || !member_has_announced(m) || m->is_too_old || is_silent(n, m))
            return;
    }
    s->edits[0] = '\0';
    for (struct settings_line edit = {.rest = n->cfg.settings.edits}; settings_next(&edit);)
        if (edit.mark != SETTINGS_FILL || !is_disputed(n, edit.key))
            mem_append_text(s->edits, SETTINGS_BYTES, edit.value - strlen(edit.key) - 2,
                            strlen(edit.key) + (size_t)edit.value_bytes + 3);
    begin_call(n, 0);
}

/* ---- the part ---- */

static bool has_edits(const struct node *n)
{
    return *or_empty(n->cfg.settings.edits) && n->committed && work_is_member(n) &&
           !n->settings->call.rpc.number;
}

static void settings_tick(struct node *n)
{
    struct settings *s = n->settings;
    uint64_t masters = masters_row(n) + n->committed;

    if (n->stopped || n->evicted || work_leaving(n))
        return;
    if (mem_put(&s->masters, &masters, sizeof masters)) {
        s->is_current = false;
        publish_settings(n);
    }
    if (s->report_ms > 1 && n->now_ms >= s->report_ms && !n->committed) {
        s->report_ms = 1;
        work_check_group_again(n);
    }
    if (has_edits(n) && !node_is_master(n))
        finish_edits(n);
    if (!s->is_current && !s->step && n->now_ms >= s->retry_ms)
        follow_settings(n);
    if (has_edits(n) && n->now_ms >= s->edit_ms)
        submit_edits(n);
    if (s->call.rpc.number && !rpc_repeat(n, &s->call, node_member(n, &n->acting.id)))
        out_no_master(n, rpc_end(&s->call));
    if (s->must_prepare && !work_running(n)) {
        s->must_prepare = false;
        work_prepare_again(n);
    }
}

static uint64_t settings_wake(struct node *n)
{
    const struct settings *s = n->settings;
    uint64_t at = work_leaving(n) ? UINT64_MAX : rpc_wake(&s->call);

    wake_at(&at, s->retry_ms, n->now_ms);
    if (has_edits(n))
        wake_at(&at, s->edit_ms, n->now_ms);
    return at;
}

static void compare_again(struct node *n)
{
    n->settings->is_current = false;
}

static void take_statement(struct node *n, const struct statement *s)
{
    if (s->kind == STATEMENT_SETTINGS)
        compare_again(n);
}

const struct part part_settings = {.tick = settings_tick,
                                   .wake = settings_wake,
                                   .result = settings_result,
                                   .statement = take_statement,
                                   .profile_changed = compare_again};
