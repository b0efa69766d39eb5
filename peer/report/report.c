#include "peer/report/report.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/base/location.h"
#include "peer/base/text.h"
#include "peer/report/backups.h"
#include "peer/report/operation.h"
#include "peer/report/unavailable.h"
#include "peer/report/writer.h"
#include "protocol/base/mem.h"
#include "protocol/node/membership/membership.h"

void report_time(int64_t wall_us, char out[static 32])
{
    time_t s = (time_t)(wall_us / 1000000);
    struct tm tm;
    char stamp[24];

    gmtime_r(&s, &tm);
    strftime(stamp, sizeof stamp, "%Y-%m-%dT%H:%M:%S", &tm);
    snprintf(out, 32, "%s.%06uZ", stamp, (unsigned)(wall_us % 1000000) % 1000000u);
}

json_t *report_text(const char *s)
{
    s = location_hide(TEXTF("%s", s)); /* an older kpeer may have written it */
    json_t *value = json_string(s);
    char safe[ERR_TEXT_BYTES];

    if (value)
        return value;
    writer_safe(safe, sizeof safe, s);
    return json_string(safe);
}

/* null where there is none. */
static json_t *text_or_null(const char *s)
{
    return *s ? report_text(s) : json_null();
}

static json_t *number_value(uint64_t n)
{
    return json_integer(n > INT64_MAX ? INT64_MAX : (json_int_t)n);
}

static json_t *id_or_null(const struct peer_id *id)
{
    char hex[PEER_ID_TEXT];

    if (peer_id_is_zero(id))
        return json_null();
    peer_id_text(id, hex);
    return json_string(hex);
}

json_t *report_record(const struct record *record)
{
    if (!record)
        return json_null();
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "id", report_text(record->cluster_id),
                     "endpoint", report_text(record->endpoint), "ca_hash", report_text(record->ca_hash),
                     "kubernetes", report_text(record->kubernetes_version), "pod_cidr",
                     report_text(record->pod_cidr), "service_cidr", report_text(record->service_cidr),
                     "founder", id_or_null(&record->founder), "founder_name",
                     report_text(record->founder_name), "term", number_value(record->term));
}

/* "founder" is the name that commands know for whoever acts as the master. */
static json_t *report_cluster(const struct node *node)
{
    const struct acting_master *acting = node_acting(node);
    json_t *cluster = report_record(node_record(node));

    if (acting) {
        json_object_set_new(cluster, "founder", id_or_null(&acting->id));
        json_object_set_new(cluster, "founder_name", report_text(acting->name));
    }
    return cluster;
}

static json_t *report_fault(const struct health_report *r)
{
    if (!r->check[0])
        return json_null();
    return json_pack("{s:o, s:o, s:o, s:o, s:b}", "check", report_text(r->check), "text",
                     report_text(r->text), "cause", text_or_null(r->cause), "next", report_text(r->next),
                     "node_works", r->node_works);
}

static json_t *report_admission(const struct peer_id *id, const struct finding *f)
{
    if (peer_id_is_zero(id))
        return json_null();
    return json_pack("{s:o, s:o, s:o, s:o}", "id", id_or_null(id), "step", report_text(f->check), "text",
                     report_text(f->detail), "next", report_text(f->next));
}

static json_t *report_member(const struct member_view *m)
{
    return json_pack("{s:o, s:o, s:o, s:s, s:s, s:s, s:o, s:o, s:b, s:o, s:o, s:o, s:s?, s:s?, s:o, s:b, "
                     "s:o, s:o, s:b, s:b}",
                     "id", id_or_null(&m->id), "name", report_text(m->name), "address",
                     report_text(m->address), "role", role_word(m->role), "state", state_word(m->state),
                     "phase", phase_word(m->phase), "version", report_text(m->version), "kubernetes",
                     text_or_null(m->kubernetes_version), "self", m->self, "last_heard_ms",
                     number_value(m->last_heard_ms), "phase_ms", number_value(m->phase_ms), "note",
                     text_or_null(m->note), "failed_step", m->step == STEP_NONE ? NULL : step_word(m->step),
                     "code", m->code ? err_word(m->code) : NULL, "cluster", text_or_null(m->cluster), "heard",
                     m->heard, "expect", number_value(m->expect), "fault", report_fault(&m->fault),
                     "loads_images", true, "was_master", m->was_master);
}

static json_t *group_text(const struct node *node)
{
    char hex[2 * GROUP_ID_BYTES + 1];

    mem_hex(hex, node_group_id(node), GROUP_ID_BYTES);
    return json_string(hex);
}

json_t *report_members(const struct node *node, uint64_t now_ms)
{
    json_t *members = json_array();

    for (size_t i = 0; i < node_member_count(node); i++) {
        struct member_view view;

        memset(&view, 0, sizeof view);
        node_member_view(node, i, now_ms, &view);
        json_array_append_new(members, report_member(&view));
    }
    return json_pack("{s:o, s:o, s:o}", "group", group_text(node), "cluster", report_cluster(node), "members",
                     members);
}

static bool has_member_named(const struct node *node, const char *name, uint64_t now_ms)
{
    json_auto_t *group = report_members(node, now_ms);

    json_each (member, json_object_get(group, "members"))
        if (jpath_is(member, "name", name) && !jpath_is(member, "state", "left"))
            return true;
    return false;
}

static void drop_former_members(const struct node *node, json_t *names, uint64_t now_ms)
{
    for (size_t i = json_array_size(names); i-- > 0;)
        if (!has_member_named(node, jpath_item_text(names, i), now_ms))
            json_array_remove(names, i);
}

json_t *report_unavailable_claims(const struct node *node, uint64_t now_ms)
{
    struct claim_summary summary;

    if (!node_claims(node, &summary))
        return json_null();
    json_auto_t *published = json_loads(summary.json, 0, NULL);
    const json_t *listed = json_object_get(published, "unavailable");

    if (json_array_size(listed) == 0)
        return json_array();
    json_each (entry, listed) /* an evicted host's Node is about to be deleted */
        if (node_member_evicted(node, jpath_text(entry, "host")))
            json_object_del(entry, "has_node");
    const struct repository_status status = node_repository(node);
    json_auto_t *repository = report_backups(&status);
    json_auto_t *group = report_members(node, now_ms);

    return unavailable_report(listed, json_object_get(group, "members"), repository);
}

static json_t *report_election(const struct node_status *s)
{
    return json_pack("{s:i, s:b, s:i, s:o, s:o, s:o, s:o}", "electorate", (int)s->electorate, "constituted",
                     s->constituted, "expect", (int)s->expect, "term", number_value(s->term), "leader",
                     id_or_null(&s->leader), "leader_name", text_or_null(s->leader_name), "lease_left_ms",
                     number_value(s->lease_left_ms));
}

static json_t *report_dropped(const struct node_status *s)
{
    json_t *dropped = json_object();

    for (size_t i = 0; i < COUNT_OF(s->dropped); i++)
        if (s->dropped[i])
            json_object_set_new(dropped, node_drop_word(i), number_value(s->dropped[i]));
    return dropped;
}

/* The step under way, or the last one that failed; null: none. */
static json_t *report_step(const struct node_status *s)
{
    if (s->step == STEP_NONE)
        return json_null();
    return json_pack("{s:s, s:b, s:s?, s:o, s:o, s:o}", "name", step_word(s->step), "runs", s->step_runs,
                     "code", s->code ? err_word(s->code) : NULL, "for_ms", number_value(s->step_ms),
                     "quiet_ms", number_value(s->quiet_ms), "last", text_or_null(s->step_line));
}

/* What conclusions are drawn from: see enum matter. */
static void add_facts(json_t *status, const struct node_status *s)
{
    json_t *hosts = json_array();

    for (size_t i = 0; i < s->host_count; i++)
        json_array_append_new(hosts, id_or_null(&s->host[i]));
    json_object_set_new(status, "step", report_step(s));
    json_object_set_new(status, "facts",
                        json_pack("{s:s*, s:s, s:s, s:o, s:o, s:o, s:o}", "check", s->check, "waiting",
                                  matter_word(s->waiting_for), "error", matter_word(s->wrong), "hosts", hosts,
                                  "other_cluster", report_record(s->other), "lost_address",
                                  text_or_null(s->lost_address), "lost_interface",
                                  text_or_null(s->lost_interface)));
}

/* The time as text; null: none. */
static json_t *time_or_null(uint64_t s)
{
    char t[32];

    if (!s)
        return json_null();
    report_time((int64_t)s * 1000000, t);
    return json_string(t);
}

/* How this host looks among the members: its name and how long it is in its phase. */
static void self_view(const struct node *node, uint64_t now_ms, struct member_view *view)
{
    memset(view, 0, sizeof *view);
    if (node_member_count(node))
        node_member_view(node, 0, now_ms, view);
}

/* How many members there are in each state. */
static json_t *report_counts(const struct node *node, uint64_t now_ms)
{
    int count[STATE_LEFT + 1] = {0};

    for (size_t i = 0; i < node_member_count(node); i++) {
        struct member_view view;

        node_member_view(node, i, now_ms, &view);
        if ((size_t)view.state < COUNT_OF(count))
            count[view.state]++;
    }
    return json_pack("{s:i, s:i, s:i, s:i}", "alive", count[STATE_ALIVE], "suspect", count[STATE_SUSPECT],
                     "failed", count[STATE_FAILED], "left", count[STATE_LEFT]);
}

static json_t *report_restore(const struct restore_advice *advice)
{
    if (!advice->hint[0])
        return json_null();
    return json_pack("{s:o, s:b}", "master", text_or_null(advice->master), "force", advice->needs_force);
}

json_t *report_status(const struct node *node, uint64_t now_ms)
{
    struct node_status s;
    struct member_view self;
    json_t *status;

    memset(&s, 0, sizeof s);
    node_status_view(node, now_ms, &s);
    self_view(node, now_ms, &self);
    status = json_pack(
        "{s:o, s:o, s:o, s:s, s:s, s:o, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:i, s:o, "
        "s:o, s:o, s:{}}",
        "id", id_or_null(node_id(node)), "name", report_text(self.name), "group", group_text(node), "phase",
        phase_word(s.phase), "role", role_word(s.role), "phase_ms", number_value(self.phase_ms), "healthy",
        s.healthy, "address", text_or_null(s.address), "interface", text_or_null(s.interface), "waiting",
        text_or_null(s.waiting), "error", text_or_null(s.error), "hint", text_or_null(s.hint), "election",
        report_election(&s), "cluster", report_cluster(node), "members", report_counts(node, now_ms),
        "steps_running", (int)s.steps_running, "dropped", report_dropped(&s), "kubernetes",
        text_or_null(s.kubernetes), "kubernetes_why", text_or_null(s.kubernetes_why), "signs");
    if (!status)
        return NULL;
    add_facts(status, &s);
    const struct repository_status repository = node_repository(node);
    json_object_set_new(status, "repository", report_backups(&repository));
    drop_former_members(node, jpath_at(status, "repository.builtin.hosts"), now_ms);
    struct claim_summary claims;
    json_object_set_new(status, "claims_without_backup",
                        node_claims(node, &claims)
                            ? report_claims_without_backup(&claims, json_object_get(status, "repository"),
                                                           repository.expects_builtin)
                            : json_null());
    json_object_set_new(status, "unavailable_claims", report_unavailable_claims(node, now_ms));
    json_object_set_new(status, "operation", report_operation(node));
    json_object_set_new(
        status, "certificates",
        json_pack("{s:o, s:o}", "end", time_or_null(s.certificates_s), "renewal", time_or_null(s.renewal_s)));
    json_object_set_new(status, "backup",
                        json_pack("{s:o, s:o, s:i, s:o}", "made", time_or_null(s.backup.made_s), "bytes",
                                  number_value(s.backup.bytes), "copies", (int)s.backup_copies, "error",
                                  text_or_null(s.backup_error)));
    json_object_set_new(status, "masters",
                        json_pack("{s:i, s:i, s:i, s:o, s:o}", "count", (int)s.masters, "alive",
                                  (int)s.masters_alive, "wanted", (int)s.masters_wanted, "missing",
                                  text_or_null(s.masters_missing), "hint", text_or_null(s.masters_hint)));
    json_object_set_new(json_object_get(status, "masters"), "restore", report_restore(&s.restore));
    json_object_set_new(status, "fault", report_fault(&self.fault));
    json_object_set_new(status, "admission_error", report_admission(&s.unadmitted, s.admission_error));
    json_object_set_new(status, "floating",
                        json_pack("{s:o, s:o, s:o}", "virtual_ip", text_or_null(s.floating.virtual_ip),
                                  "held", text_or_null(s.floating.held), "problem",
                                  text_or_null(s.floating.problem)));
    json_object_set_new(status, "hand_edits", text_or_null(s.hand_edits));
    json_object_set_new(status, "etcd_kept", text_or_null(s.etcd_kept));
    return status;
}

void report_heard(json_t *status, const uint64_t *dropped)
{
    json_t *heard = json_object();

    for (int why = 0; why < DROP_COUNT; why++)
        if (dropped[why])
            json_object_set_new(heard, discovery_drop_word((enum discovery_drop)why),
                                number_value(dropped[why]));
    json_object_set_new(status, "heard", heard);
    if (jpath_is(status, "phase", "looking") && dropped[DROP_GROUP])
        json_object_set_new(status, "waiting",
                            json_string("hosts of this group: only a group with another key is found here; "
                                        "is the key file the same on all hosts?"));
}

void report_links(json_t *status, uint64_t refused, uint64_t shut)
{
    json_t *heard = json_object_get(status, "heard");

    if (refused)
        json_object_set_new(heard, "refused-links", number_value(refused));
    if (shut)
        json_object_set_new(heard, "shut-out", number_value(shut));
}

void report_sign(json_t *status, enum discovery_sign sign, const char *address)
{
    json_object_set_new(json_object_get(status, "signs"), discovery_sign_word(sign), json_string(address));
}

static void add_text(json_t *object, const char *key, const char *value)
{
    if (*value)
        json_object_set_new(object, key, report_text(value));
}

bool report_is_step(enum event_kind kind)
{
    return kind == EVENT_STEP_STARTED || kind == EVENT_STEP_PROGRESS || kind == EVENT_STEP_FINISHED ||
           kind == EVENT_STEP_FAILED;
}

json_t *report_event(const struct action *act, int64_t wall_us, uint64_t mono_us)
{
    char t[32];
    json_t *event;

    report_time(wall_us, t);
    event = json_pack("{s:s, s:o, s:s}", "t", t, "mono_us", number_value(mono_us), "event",
                      event_word(act->event));
    if (!event)
        return NULL;
    if (!peer_id_is_zero(&act->peer))
        json_object_set_new(event, "member", id_or_null(&act->peer));
    add_text(event, report_is_step(act->event) ? "step" : "name", act->name);
    if (act->operation)
        add_text(event, "operation", act->operation);
    add_text(event, "address", act->address);
    add_text(event, "text", act->text);
    add_text(event, "hint", act->hint);
    if (act->condition) {
        add_text(event, "condition", act->condition->name);
        add_text(event, "severity", severity_word(act->condition->severity));
    }
    if (act->reason)
        json_object_set_new(event, "reason", json_string(err_reason_word(act->reason)));
    if (act->term)
        json_object_set_new(event, "term", number_value(act->term));
    if (act->took_ms)
        json_object_set_new(event, "took_ms", number_value(act->took_ms));
    if (act->code)
        json_object_set_new(event, "code", json_string(err_word(act->code)));
    return event;
}
