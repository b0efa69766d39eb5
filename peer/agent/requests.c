/* What users and monitors ask, and the answers. */
#include <jansson.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "peer/agent/agent_state.h"
#include "peer/base/jpath.h"
#include "peer/config/config_report.h"
#include "peer/report/conditions.h"
#include "peer/report/operation.h"
#include "protocol/base/clock.h"
#include "protocol/base/mem.h"
#include "protocol/node/operation_plan.h"
#include "protocol/wire/schema.h"

static void answer_call(struct control_call *call, json_t *data)
{
    if (data)
        control_reply(call, data);
    else
        control_fail(call, KPEER_ENOMEM, "the agent is out of memory", NULL);
}

static void add_signs(const struct agent *a, json_t *status)
{
    char address[STEP_ADDRESS_BYTES];
    for (int sign = 0; sign < SIGN_COUNT; sign++)
        if (discovery_sign(a->discovery, (enum discovery_sign)sign, clock_ms(), address))
            report_sign(status, (enum discovery_sign)sign, address);
}

/* The interfaces and addresses where others can be heard. */
static void add_listens(const struct agent *a, json_t *status)
{
    const struct evidence_place *place;
    size_t count = discovery_listens(a->discovery, &place);
    char address[STEP_ADDRESS_BYTES];
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        address_text(&place[i].net.address, address);
        json_array_append_new(list, json_pack("{s:s, s:s}", "interface", place[i].name, "address", address));
    }
    json_object_set_new(status, "listens", list);
}

static void ask_status(struct agent *a, struct control_call *call)
{
    const struct transport_stats *links = transport_stats(a->transport);
    uint64_t id = call->id;
    json_auto_t *conditions = agent_conditions(a);
    if (control_find(a->control, id) != call)
        return; /* cut off meanwhile */
    json_t *status = report_status(a->node, clock_ms());
    struct share_progress d;
    if (sharing_progress(a->sharing, clock_ms(), &d))
        json_object_set_new(status, "download",
                            json_pack("{s:I, s:I, s:I}", "done_bytes", (json_int_t)d.done_bytes,
                                      "total_bytes", (json_int_t)d.total_bytes, "for_ms",
                                      (json_int_t)d.elapsed_ms));
    if (status) {
        report_put_conditions(status, conditions);
        report_heard(status, discovery_dropped(a->discovery));
        report_links(status, links->refused, links->shut);
        json_object_set_new(status, "rehearsal", json_boolean(a->cfg->dry_run));
        json_object_set_new(status, "setting_conflicts", agent_setting_conflicts(a));
        add_signs(a, status);
        add_listens(a, status);
        json_object_set_new(
            status, "inviting",
            json_boolean(a->invitation && invitation_state(a->invitation, clock_ms()) == INVITATION_OPEN));
        json_object_set_new(status, "trust", json_string(a->cfg->trust == TRUST_SUBNET ? "subnet" : "key"));
    }
    answer_call(call, status);
}

char *agent_metrics(void *ctx, size_t *n)
{
    struct agent *a = ctx;
    struct metrics_source src = {.counted = &a->metrics, .node = a->node, .now_ms = clock_ms()};
    if (!a->node)
        return NULL;
    json_auto_t *conditions = report_conditions(a->node, &a->conditions, src.now_ms);
    src.conditions = conditions;
    for (size_t i = 0; i < a->conditions.count; i++)
        src.has_error |=
            a->conditions.item[i].severity == SEVERITY_ERROR && !a->conditions.item[i].of_cluster;
    src.links = transport_stats(a->transport);
    src.link_count = transport_link_count(a->transport, &src.links_up);
    src.heard = discovery_dropped(a->discovery);
    src.shared = sharing_stats(a->sharing);
    return metrics_page(&src, n);
}

static void ask_metrics(struct agent *a, struct control_call *call)
{
    size_t n;
    cleanup_free char *page = agent_metrics(a, &n);
    answer_call(call, page ? json_pack("{s:s%}", "metrics", page, n) : NULL);
}

static void ask_members(struct agent *a, struct control_call *call)
{
    answer_call(call, report_members(a->node, clock_ms()));
}

static void ask_plan(struct agent *a, struct control_call *call)
{
    answer_call(call, report_plan(a->node, clock_ms()));
}

static void send_event(void *ctx, json_t *event)
{
    control_send_event(ctx, json_incref(event));
}

/* {"since_ms": N|null, "follow": BOOL} */
static void ask_events(struct agent *a, struct control_call *call)
{
    const json_t *since = json_object_get(call->args, "since_ms");
    if (since && !json_is_null(since) && (!json_is_integer(since) || json_integer_value(since) < 0)) {
        control_fail(call, KPEER_EINVAL, "since_ms is not a number of milliseconds", NULL);
        return;
    }
    uint64_t id = call->id;
    if (json_is_integer(since)) {
        uint64_t ago_ms = (uint64_t)json_integer_value(since), now_ms = clock_ms();
        event_ring_replay(a->events, ago_ms < now_ms ? (now_ms - ago_ms) * 1000 : 0, send_event, call);
    }
    if (control_find(a->control, id) != call)
        return; /* cut off meanwhile */
    if (jpath_flag(call->args, "follow"))
        control_subscribe(call);
    else
        control_reply(call, NULL);
}

/* ---- requests that the core answers ---- */

/* An event, and the memory that it points to. */
struct order {
    struct node_event ev;
    struct step_backup backup;
    uint8_t key[STEP_BACKUP_KEY_BYTES], encoded[OPERATION_ORDER_MAX];
    struct operation_order operation;
};

/* Each of the following reads the arguments of one request, and returns what is wrong with them, or NULL. */

/* {"force": BOOL, "remove_node": BOOL} */
static const char *read_leave(const json_t *args, struct order *o)
{
    o->ev.removes_node = jpath_flag(args, "remove_node");
    o->ev.force = jpath_flag(args, "force");
    return NULL;
}

/* {"member": NAME or ID, "keep_key": BOOL} */
static const char *read_evict(const json_t *args, struct order *o)
{
    o->ev.who = jpath_text_or_null(args, "member");
    o->ev.keep_key = jpath_flag(args, "keep_key");
    return o->ev.who && *o->ev.who ? NULL : "no member was specified";
}

/* {"timeout_ms": N} */
static const char *read_verify(const json_t *args, struct order *o)
{
    json_int_t ms = jpath_number(args, "timeout_ms");

    o->ev.timeout_ms = (uint32_t)ms;
    return ms < NODE_VERIFY_MIN_MS || ms > NODE_VERIFY_MAX_MS ? "timeout_ms is out of range" : NULL;
}

/* {"check": BOOL, "digest": TEXT|null, "key": TEXT|null}: one of the backups on this host, or the newest */
static const char *read_restore(const json_t *args, struct order *o)
{
    const char *digest = jpath_text_or_null(args, "digest"), *key = jpath_text_or_null(args, "key");
    struct content_digest d = {0};

    if (digest && !content_parse(digest, &d))
        return "the digest is malformed";
    memcpy(o->backup.digest, d.b, sizeof o->backup.digest);
    o->ev.backup = &o->backup;
    o->ev.force = jpath_flag(args, "force");
    if (key && sodium_hex2bin(o->key, sizeof o->key, key, strlen(key), NULL, &o->ev.n, NULL) == 0)
        o->ev.bytes = o->key;
    return NULL;
}

/* {"order": HEX} */
static const char *read_operate(const json_t *args, struct order *o)
{
    const char *hex = jpath_text_or_null(args, "order");
    size_t size = 0;

    o->ev.operation = &o->operation;
    if (!hex || sodium_hex2bin(o->encoded, sizeof o->encoded, hex, strlen(hex), NULL, &size, NULL) ||
        schema_decode(&operation_order_schema, o->encoded, size, &o->operation, NULL))
        return "the order is malformed";
    return NULL;
}

static const char *read_host(const json_t *args, struct order *o)
{
    o->ev.who = jpath_text_or_null(args, "host");
    return NULL;
}

/* {"masters": N} */
static const char *read_masters(const json_t *args, struct order *o)
{
    json_int_t masters = jpath_number(args, "masters");

    o->ev.masters = (uint32_t)masters;
    return masters < 1 || masters > UINT8_MAX ? "masters is out of range" : NULL;
}

static const char *read_backup(const json_t *args, struct order *o)
{
    o->ev.plan = (uint32_t)jpath_number(args, "plan");
    return NULL;
}

/* {"edits": TEXT} */
static const char *read_set(const json_t *args, struct order *o)
{
    o->ev.bytes = (const uint8_t *)jpath_text_or_null(args, "edits");
    return o->ev.bytes ? NULL : "no setting was specified";
}

/* ---- the other requests, and the table ---- */

static void ask_retry(struct agent *a, struct control_call *call)
{
    uint64_t id = call->id;
    agent_feed(a, &(struct node_event){.kind = EV_RETRY});
    call = control_find(a->control, id);
    if (call)
        answer_call(call, json_object());
}

static void ask_version(struct agent *a, struct control_call *call)
{
    (void)a;
    answer_call(call, json_pack("{s:s, s:i}", "version", KPEER_VERSION, "pid", (int)getpid()));
}

/* What the agent goes by, for whoever wants to know whether that has changed since. */
static void ask_settings(struct agent *a, struct control_call *call)
{
    json_t *values = config_report_origins(a->cfg);
    answer_call(call, json_pack("{s:s, s:o*, s:o, s:I, s:I}", "file", a->cfg->file, "cluster",
                                call->is_privileged ? agent_cluster_settings(a) : NULL, "settings",
                                call->is_privileged ? values : config_hide_all(values), "credentials_stamp",
                                (json_int_t)a->cfg->executor.credentials_stamp, "key_epoch",
                                (json_int_t)keyring_newest(node_keyring(a->node))));
}

/* As on SIGTERM. The end of the socket is the answer. */
static void ask_stop(struct agent *a, struct control_call *call)
{
    (void)call;
    if (!a->stop)
        agent_feed(a, &(struct node_event){.kind = EV_STOPPING});
    a->stop = true;
}

/* All that may be asked. */
static const struct request {
    const char *cmd;
    bool changes;
    enum node_event_kind event; /* where there is no `ask`: what the node is told */
    const char *check;          /* the boolean argument that sets node_event.check; may be NULL */
    const char *(*read)(const json_t *args, struct order *o); /* the other arguments; may be NULL */
    void (*ask)(struct agent *a, struct control_call *call);
} requests[] = {
    {"status", .ask = ask_status},
    {"members", .ask = ask_members},
    {"events", .ask = ask_events},
    {"metrics", .ask = ask_metrics},
    {"version", .ask = ask_version},
    {"settings", .ask = ask_settings},
    {"leave", true, .event = EV_LEAVE, .read = read_leave},
    {"evict", true, .event = EV_EVICT, .read = read_evict},
    {"verify", true, .event = EV_VERIFY, .read = read_verify},
    {"invite", true, .ask = agent_invite},
    {"retry", true, .ask = ask_retry},
    {"stop", true, .ask = ask_stop},
    {"kubeconfig", true, .event = EV_KUBECONFIG},
    {"survey", true, .event = EV_SURVEY},
    {"new-pod", true, .event = EV_NEW_POD, .read = read_host},
    {"recheck", true, .event = EV_RECHECK},
    {"fix", true, .event = EV_FIX},
    {"rotate", true, .event = EV_ROTATE},
    {"backup", true, .event = EV_BACKUP, .check = "key", .read = read_backup},
    {"restore", true, .event = EV_RESTORE, .check = "check", .read = read_restore},
    {"operate", true, .event = EV_OPERATE, .read = read_operate},
    {"plan", true, .ask = ask_plan},
    {"volumes", true, .event = EV_VOLUMES, .check = "recheck"},
    {"images", true, .event = EV_IMAGES},
    {"masters", true, .event = EV_MASTERS, .read = read_masters},
    {"set", true, .event = EV_SETTINGS, .read = read_set},
};

static const struct request *find_request(const char *cmd)
{
    for (size_t i = 0; i < COUNT_OF(requests); i++)
        if (strcmp(requests[i].cmd, cmd) == 0)
            return &requests[i];
    return NULL;
}

bool agent_knows(const char *cmd, bool *changes)
{
    const struct request *r = find_request(cmd);
    *changes = r && r->changes;
    return r;
}

void agent_gone(void *ctx, uint64_t id)
{
    struct agent *a = ctx;
    if (a->node)
        agent_feed(a, &(struct node_event){.kind = EV_GONE, .request = id});
}

static void ask_core(struct agent *a, const struct request *r, struct control_call *call)
{
    struct order o = {.ev = {.kind = r->event, .request = call->id}};
    const char *wrong = r->read ? r->read(call->args, &o) : NULL;

    o.ev.check = r->check && jpath_flag(call->args, r->check);
    if (wrong)
        control_fail(call, KPEER_EINVAL, wrong, NULL);
    else
        agent_feed(a, &o.ev);
    sodium_memzero(o.key, sizeof o.key);
}

void agent_request(void *ctx, struct control_call *call)
{
    struct agent *a = ctx;
    const struct request *r = find_request(call->cmd);
    if (!a->node)
        control_fail(call, KPEER_ESTATE, "the agent is still starting", NULL);
    else if (r->ask)
        r->ask(a, call);
    else
        ask_core(a, r, call);
}
