/* Carrying out what the core wants done, in the order in which it wants it. */
#include <jansson.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/agent/agent_state.h"
#include "peer/agent/fields.h"
#include "peer/base/log.h"
#include "peer/report/checks.h"
#include "peer/report/volumes.h"
#include "peer/report/survey.h"
#include "protocol/base/clock.h"
#include "protocol/base/mem.h"
#include "protocol/wire/content.h"

int64_t agent_wall_ms(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_REALTIME, &ts);
    return (int64_t)ts.tv_sec * 1000 + ts.tv_nsec / 1000000;
}

void agent_fail(struct agent *a, const struct err *why)
{
    a->stop = true;
    if (a->code)
        return;
    a->code = why->code ? why->code : KPEER_EIO;
    a->fault = *why;
}

static int persist_bytes(struct agent *a, const struct action *act, struct err *err)
{
    struct timespec before, after;
    clock_gettime(CLOCK_MONOTONIC, &before);
    int rc = store_put(a->store, act->store, act->bytes, act->n, err);
    clock_gettime(CLOCK_MONOTONIC, &after);
    metrics_write(
        &a->metrics, act->store,
        (uint64_t)((after.tv_sec - before.tv_sec) * 1000000 + (after.tv_nsec - before.tv_nsec) / 1000));
    if (rc == KPEER_ENOSPC)
        err_hint(err, "free up space on the disk of %s, then: `sudo kpeer up`", a->cfg->state_dir);
    /* These are no promises to other hosts, so a full disk must not stop the agent. */
    return act->store == STORE_ALERTS || act->store == STORE_OUTLIVED ? 0 : rc;
}

static int run_step(struct agent *a, const struct step *step, struct err *err)
{
    int rc = executor_link_run(a->executor_fd, step, err);
    if ((rc != KPEER_EINVAL && rc != KPEER_ELIMIT) || a->refused_count == AGENT_REFUSED_MAX)
        return rc;
    /* Not a step that any executor would take: the step failed, the agent did not. */
    struct agent_refused *r = &a->refused[a->refused_count++];
    *r = (struct agent_refused){.id = step->id, .kind = step->kind, .why = *err};
    return 0;
}

static enum log_level level_of(enum event_kind kind)
{
    switch (kind) {
    case EVENT_STEP_PROGRESS:
        return LOG_LEVEL_DEBUG;
    case EVENT_STEP_FAILED:
    case EVENT_CONFLICT:
    case EVENT_BLOCKED:
    case EVENT_LEASE_LOST:
    case EVENT_EVICTED:
    case EVENT_INVITATION_SPOILED:
    case EVENT_CONSOLE_REFUSED:
    case EVENT_MASTER:
    case EVENT_BACKUP_OPENED:
    case EVENT_ADDRESS_LOST:
    case EVENT_HEALTH_LOST:
    case EVENT_MEMBER_FAILED:
        return LOG_LEVEL_WARN;
    default:
        return LOG_LEVEL_INFO;
    }
}

void agent_event(struct agent *a, const struct action *act)
{
    struct timespec mono, wall;
    struct node_status now = {0};
    struct fields fields;
    clock_gettime(CLOCK_BOOTTIME, &mono);
    clock_gettime(CLOCK_REALTIME, &wall);
    enum log_level level = level_of(act->event);
    metrics_event(&a->metrics, act, level <= LOG_LEVEL_WARN, agent_wall_ms());
    node_status_view(a->node, clock_ms(), &now);
    fields_of_event(act, &now, &fields);
    const char *name = act->operation ? act->operation : act->name;
    log_fields(level, fields.field, fields.count, "%s%s%s%s%s", event_word(act->event), name[0] ? " " : "",
               name, act->text[0] ? ": " : "", act->text);
    json_t *event = report_event(act, (int64_t)wall.tv_sec * 1000000 + wall.tv_nsec / 1000,
                                 (uint64_t)mono.tv_sec * 1000000 + (uint64_t)mono.tv_nsec / 1000);
    if (!event)
        return; /* without memory for a report the work still goes on */
    if (a->cfg->dry_run)
        json_object_set_new(event, "rehearsal", json_true());
    event_ring_push(a->events, event);
    control_broadcast_event(a->control, event);
}

/* {"passed": BOOL, "checks": report_checks} */
static json_t *report_verify(const struct verify_report *r)
{
    bool passed = true;
    for (size_t i = 0; i < r->count; i++)
        passed = passed && r->finding[i].level != FINDING_RED;
    return json_pack("{s:b, s:o}", "passed", passed, "checks", report_checks(r->finding, r->count));
}

/* {"backup": {"made": TIME, "bytes": N, "digest": TEXT, "file": PATH}} */
static json_t *report_backup(const struct agent *a, const struct step_backup *b)
{
    char made[32], digest[CONTENT_NAME_BYTES], file[PATH_MAX];
    report_time((int64_t)b->made_s * 1000000, made);
    mem_hex(digest, b->digest, sizeof b->digest);
    snprintf(file, sizeof file, "%s/backups/%llu-%s", a->cfg->state_dir, (unsigned long long)b->made_s,
             digest);
    return json_pack("{s:{s:s, s:I, s:I, s:s, s:s}}", "backup", "made", made, "age_s",
                     (json_int_t)(agent_wall_ms() / 1000 - (int64_t)b->made_s), "bytes", (json_int_t)b->bytes,
                     "digest", digest, "file", file);
}

/* An answer with bytes is the kubeconfig, one with a survey or a trial that; others are just done. */
static void answer_user(struct agent *a, const struct action *act)
{
    struct control_call *call = control_find(a->control, act->request);
    char key[2 * STEP_BACKUP_KEY_BYTES + 1];
    if (!call)
        return; /* the client went away */
    if (act->code) {
        control_fail(call, act->code, act->text, act->hint);
        return;
    }
    json_t *data = act->survey    ? report_survey(act->survey)
                   : act->verify  ? report_verify(act->verify)
                   : act->backup  ? report_backup(a, act->backup)
                   : act->volumes ? report_volumes(act->volumes->host, act->volumes->count)
                                  : json_object();
    if (data && act->backup && act->n == STEP_BACKUP_KEY_BYTES) {
        mem_hex(key, act->bytes, act->n);
        json_object_set_new(data, "key", json_string(key));
        sodium_memzero(key, sizeof key);
    } else if (data && act->bytes)
        json_object_set_new(data, "kubeconfig", json_stringn((const char *)act->bytes, act->n));
    else if (data && act->text[0] && !act->verify && !act->backup)
        json_object_set_new(data, "message", json_string(act->text));
    if (act->backup && act->text[0])
        json_object_set_new(json_object_get(data, "backup"), "warning", json_string(act->text));
    control_reply(call, data);
}

static int carry_out(struct agent *a, const struct action *act, struct err *err)
{
    struct hello hello;
    struct err why = {0};
    switch (act->kind) {
    case ACT_BEACON:
        hello = *act->hello;
        hello.wall_ms = agent_wall_ms();
        discovery_announce(a->discovery, &hello, clock_ms());
        return 0;
    case ACT_PULSE:
        discovery_pulse(a->discovery, act->address, act->port, &act->pulse);
        return 0;
    case ACT_SEND: /* dropped where there is no link or no room: the core knows that bytes get lost */
        (void)transport_send(a->transport, &act->peer, act->bytes, act->n);
        return 0;
    case ACT_PERSIST:
        return persist_bytes(a, act, err);
    case ACT_RUN:
        return run_step(a, act->step, err);
    case ACT_CANCEL:
        return executor_link_cancel(a->executor_fd, act->step->id, err);
    case ACT_LINK: /* a peer that cannot be linked to is that peer's fault, not ours */
        if (transport_link(a->transport, &act->peer, act->address, act->port, act->box_pk, act->keep, &why))
            log_warn("no link to %s port %u: %s", act->address, act->port, why.text);
        return 0;
    case ACT_UNLINK:
        transport_unlink(a->transport, &act->peer);
        discovery_gone(a->discovery, &act->peer);
        return 0;
    case ACT_KNOCK:
        transport_knock(a->transport, &act->peer);
        return 0;
    case ACT_HAND:
        discovery_hand(a->discovery, act->address, act->bytes, act->n);
        return 0;
    case ACT_EVENT:
        if (act->event == EVENT_MEMBER_LEFT)
            discovery_left(a->discovery, &act->peer);
        agent_event(a, act);
        return 0;
    case ACT_REPLY:
        answer_user(a, act);
        return 0;
    case ACT_REACH:
        reach_do(a->reach, act->reach, clock_ms());
        return 0;
    case ACT_RENEW:
        log_warn("another live host has this host's identity (a copied disk?): generating a new one");
        a->renew = a->stop = true;
        return 0;
    case ACT_RETURN:
        log_info("the previous identity belongs to this host after all: restoring it");
        a->renew = a->back = a->stop = true;
        return 0;
    case ACT_STOP:
        log_info("this host has left its group");
        a->stop = true;
        return store_leave(a->store, err); /* whoever comes up here next is a newcomer */
    }
    return 0;
}

/* One event and its actions. */
static void feed_one(struct agent *a, struct node_event *event)
{
    struct actions actions = {0};
    struct err e = {0};
    event->wall_ms = agent_wall_ms();
    if (node_step(a->node, event, clock_ms(), &actions)) {
        err_set(&e, KPEER_ENOMEM, "out of memory");
        agent_fail(a, &e);
        return;
    }
    a->wake_ms = actions.wake_ms;
    for (size_t i = 0; i < actions.count; i++)
        if (carry_out(a, &actions.list[i], &e)) {
            agent_fail(a, &e);
            return;
        }
}

static void feed_refused(struct agent *a)
{
    struct agent_refused r = a->refused[0];
    a->refused_count--;
    memmove(&a->refused[0], &a->refused[1], a->refused_count * sizeof r);
    cleanup_free struct step_result *result = calloc(1, sizeof *result);
    if (!result) {
        struct err e;
        err_set(&e, KPEER_ENOMEM, "out of memory");
        agent_fail(a, &e);
        return;
    }
    result->id = r.id;
    result->kind = r.kind;
    result->code = r.why.code;
    memcpy(result->text, r.why.text, sizeof result->text);
    memcpy(result->hint, r.why.hint, sizeof result->hint);
    feed_one(a, &(struct node_event){.kind = EV_STEP_DONE, .result = result});
}

void agent_feed(struct agent *a, struct node_event *event)
{
    if (a->code)
        return; /* after a failed promise nothing is carried out any more */
    feed_one(a, event);
    while (a->refused_count && !a->code)
        feed_refused(a);
}
