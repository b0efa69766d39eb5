#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "protocol/node/base/state.h"

/* What the last step's actions pointed to may have held secrets. */
void out_begin(struct node *n)
{
    for (size_t i = 0; i < n->owned_count; i++)
        mem_free_secret(n->owned[i].p, n->owned[i].n);
    n->owned_count = 0;
    n->action_count = 0;
}

void out_free(struct node *n)
{
    out_begin(n);
    free(n->owned);
    free(n->action);
}

struct action *out_action(struct node *n, enum action_kind kind)
{
    /* Without memory the caller writes to a spare and the step fails as a whole. */
    struct action *list = mem_grow(n->action, n->action_count, &n->action_room, sizeof *list);
    if (!list) {
        n->no_memory = true;
        return &n->spare;
    }
    n->action = list;
    struct action *a = &n->action[n->action_count++];
    memset(a, 0, sizeof *a);
    a->kind = kind;
    return a;
}

bool out_own(struct node *n, void *p, size_t bytes_n)
{
    void *owned = mem_grow(n->owned, n->owned_count, &n->owned_room, sizeof *n->owned);
    if (!owned) {
        n->no_memory = true;
        mem_free_secret(p, bytes_n);
        return false;
    }
    n->owned = owned;
    n->owned[n->owned_count].p = p;
    n->owned[n->owned_count++].n = bytes_n;
    return true;
}

void *node_alloc(struct node *n, size_t bytes_n)
{
    void *p = calloc(1, bytes_n ? bytes_n : 1);
    n->no_memory |= !p;
    return p;
}

void *node_copy(struct node *n, const void *bytes, size_t bytes_n)
{
    void *p = node_alloc(n, bytes_n);
    if (p && bytes_n)
        memcpy(p, bytes, bytes_n);
    return p;
}

void *out_alloc(struct node *n, size_t bytes_n)
{
    void *p = node_alloc(n, bytes_n);
    return p && out_own(n, p, bytes_n) ? p : NULL;
}

void *out_copy(struct node *n, const void *bytes, size_t bytes_n)
{
    void *p = node_copy(n, bytes, bytes_n);
    return p && out_own(n, p, bytes_n) ? p : NULL;
}

struct action *out_event(struct node *n, enum event_kind kind, const struct peer_id *member)
{
    struct action *a = out_action(n, ACT_EVENT);
    a->event = kind;
    if (member) {
        a->peer = *member;
        mem_copy_text(a->name, sizeof a->name, node_name_of(n, member));
    }
    return a;
}

void out_text(struct action *a, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    text_vformat(a->text, sizeof a->text, fmt, ap);
    va_end(ap);
}

struct action *out_progress(struct node *n, const char *name, const char *text)
{
    struct action *a = out_event(n, EVENT_STEP_PROGRESS, NULL);
    mem_copy_text(a->name, sizeof a->name, name);
    out_text(a, "%s", text);
    return a;
}

uint64_t out_request(const struct node *n, const struct part *by)
{
    for (size_t i = 0; i < n->part_count; i++)
        if (n->parts[i] == by)
            return UINT64_MAX - 1 - i;
    return 0;
}

const struct part *out_requester(const struct node *n, uint64_t request)
{
    uint64_t i = UINT64_MAX - 1 - request;
    return i < n->part_count ? n->parts[i] : NULL;
}

struct action *out_reply(struct node *n, uint64_t request, int code, const char *text, const char *hint)
{
    const struct part *by = out_requester(n, request);
    if (by && by->reply)
        by->reply(n, code, text, hint);
    if (request == 0 || by)
        return &n->spare;
    struct action *a = out_action(n, ACT_REPLY);
    a->request = request;
    a->code = code;
    mem_clip_words(a->text, sizeof a->text, text);
    mem_clip_words(a->hint, sizeof a->hint, hint);
    return a;
}

void out_no_master(struct node *n, uint64_t request)
{
    out_reply(n, request, KPEER_EIO, TEXTF("the master %s is unreachable", n->acting.name),
              "check that it is running: `sudo kpeer members`; if it is permanently lost: `sudo kpeer "
              "restore`");
}

static struct running *free_slot(struct node *n)
{
    for (size_t i = 0; i < RUNNING_MAX; i++)
        if (n->running[i].id == 0)
            return &n->running[i];
    return NULL;
}

uint32_t out_run(struct node *n, const struct part *by, struct step *step, const struct peer_id *subject,
                 uint64_t request)
{
    struct running *run = free_slot(n);
    struct step *copy = run ? out_copy(n, step, sizeof *step) : NULL;
    sodium_memzero(step->token, sizeof step->token);
    sodium_memzero(step->group_key, sizeof step->group_key);
    sodium_memzero(step->backup_key, sizeof step->backup_key);
    if (!copy)
        return 0;
    n->last_step_id = n->last_step_id >= 0x7fffffffu ? 1 : n->last_step_id + 1;
    copy->id = step->id = n->last_step_id;
    PARTS_CALL(n, prepare, n, copy);
    if (step->record_bytes > 0)
        copy->record = out_copy(n, step->record, step->record_bytes);
    if (step->blob_bytes > 0)
        copy->blob = out_copy(n, step->blob, step->blob_bytes);
    *run = (struct running){.id = step->id,
                            .kind = step->kind,
                            .task = step->task,
                            .by = by,
                            .started_ms = n->now_ms,
                            .request = request};
    if (subject)
        run->subject = *subject;
    if (!step_has(step->kind, STEP_BACKGROUND)) {
        struct action *e = out_event(n, EVENT_STEP_STARTED, subject);
        mem_copy_text(e->name, sizeof e->name, step_word(step->kind));
    }
    struct action *a = out_action(n, ACT_RUN);
    a->step = copy;
    return step->id;
}

const struct running *out_find_run(const struct node *n, enum step_kind kind)
{
    for (const struct running *run = n->running; run < n->running + RUNNING_MAX; run++)
        if (run->id && run->kind == kind)
            return run;
    return NULL;
}

void out_cancel(struct node *n, uint32_t id)
{
    struct step step = {.id = id};
    const struct step *copy = out_copy(n, &step, sizeof step);
    if (copy)
        out_action(n, ACT_CANCEL)->step = copy;
}

void net_drop_statement(struct node *n, int rc)
{
    n->no_memory |= rc == KPEER_ENOMEM;
    n->dropped[rc == KPEER_EAUTH ? DROP_FORGED : rc == KPEER_EINVAL ? DROP_MALFORMED : DROP_LIMIT]++;
}

/* An error of the health check is missing here: it is named after its probe. */
static const enum probe_id faults[MATTER_COUNT] = {
    [MATTER_STEP] = PROBE_STEP_FAILED,         [MATTER_CHECK] = PROBE_GROUP_CHECK,
    [MATTER_ADDRESS] = PROBE_ADDRESS_LOST,     [MATTER_MASTER] = PROBE_MASTERS_DOWN,
    [MATTER_TICKET] = PROBE_JOIN_TOKEN,        [MATTER_EVICTED] = PROBE_EVICTED,
    [MATTER_FORMER] = PROBE_FORMER_MEMBER,     [MATTER_CLUSTERS] = PROBE_TWO_CLUSTERS,
    [MATTER_MOVED] = PROBE_ADDRESS_CHANGED,    [MATTER_FULL] = PROBE_MEMBER_LIMIT,
    [MATTER_TWIN] = PROBE_CLONED_HOST,         [MATTER_CERTIFICATES] = PROBE_CERTIFICATES,
    [MATTER_UPGRADE] = PROBE_UPGRADE_STOPPED,  [MATTER_BACKUP] = PROBE_BACKUP_NOT_COPIED,
    [MATTER_REPLACED] = PROBE_MASTER_REPLACED, [MATTER_FIREWALL] = PROBE_FIREWALL,
    [MATTER_DEMOTION] = PROBE_FORMER_MASTER,   [MATTER_MANIFESTS] = PROBE_MANIFESTS,
};

void status_error(struct node_status *out, enum matter matter, const char *hint, const char *fmt, ...)
{
    char text[sizeof out->error];
    va_list ap;
    va_start(ap, fmt);
    text_vformat(text, sizeof text, fmt, ap);
    va_end(ap);
    struct condition_type type = probe_condition(faults[matter]);
    type.is_primary = !out->error[0];
    if (faults[matter])
        conditions_add(out->conditions, type, hint, "%s", text);
    if (out->error[0])
        return;
    mem_copy_text(out->error, sizeof out->error, text);
    mem_copy_text(out->hint, sizeof out->hint, hint);
    out->wrong = matter;
}

void status_waiting(struct node_status *out, enum matter matter, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    text_vformat(out->waiting, sizeof out->waiting, fmt, ap);
    va_end(ap);
    out->waiting_for = matter;
}
