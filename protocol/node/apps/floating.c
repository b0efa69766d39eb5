#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "protocol/node/apps/apps_state.h"

#define RETRY_MS 5000

static bool is_member(const struct node *n)
{
    return n->cfg.apps && !n->cfg.dry_run && !n->stopped && !n->evicted && n->committed &&
           work_is_member(n) && n->address[0];
}

static bool is_wanted(const struct node *n)
{
    return is_member(n) && (n->floating->published || (n->cfg.floating && node_is_master(n)));
}

static void begin_step(struct node *n)
{
    struct floating *f = n->floating;
    struct step s = work_step(n, STEP_FLOATING);

    memcpy(f->address, n->address, sizeof f->address);
    f->canceled = false;
    f->retry_ms = n->now_ms + RETRY_MS;
    f->step = out_run(n, &part_floating, &s, &n->me->id, 0);
}

static void floating_tick(struct node *n)
{
    struct floating *f = n->floating;

    if (!f->step) {
        if (is_wanted(n) && n->now_ms >= f->retry_ms)
            begin_step(n);
    } else if (!f->canceled && (!is_member(n) || strcmp(f->address, n->address) != 0)) {
        f->canceled = true;
        out_cancel(n, f->step);
    }
}

static uint64_t floating_wake(struct node *n)
{
    return !n->floating->step && is_wanted(n) ? n->floating->retry_ms : UINT64_MAX;
}

/* The text is "PHASE: value", or the phase alone. */
static void take_field(const char *text, const char *phase, char *field, size_t room)
{
    size_t length = strlen(phase);

    if (strncmp(text, phase, length) == 0)
        mem_clip_text(field, room, text + length + strspn(text + length, ": "));
}

static void floating_progress(struct node *n, const struct step_progress *p, const char *text)
{
    struct floating_status *s = &n->floating->status;

    (void)p;
    take_field(text, FLOATING_PHASE_VIRTUAL_IP, s->virtual_ip, sizeof s->virtual_ip);
    take_field(text, FLOATING_PHASE_HELD, s->held, sizeof s->held);
    take_field(text, FLOATING_PHASE_PROBLEM, s->problem, sizeof s->problem);
}

static void floating_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct floating *f = n->floating;

    (void)run;
    f->step = 0;
    f->published &= r->code != 0;
    memset(&f->status, 0, sizeof f->status);
    if (r->code && r->code != KPEER_ECANCELED)
        mem_clip_words(f->status.problem, sizeof f->status.problem, r->text);
}

void floating_show(const struct node *n, struct node_status *out)
{
    out->floating = n->floating->status;
}

static void list_conditions(const struct node *n, struct conditions *list)
{
    if (n->floating->status.problem[0])
        conditions_add(list, probe_condition(PROBE_FLOATING_ADDRESSES),
                       "for details: `sudo journalctl -u kpeer -n 50`", "%s", n->floating->status.problem);
}

/* A master publishes the addresses when its step starts. */
static void follow_settings(struct node *n, const char *keys)
{
    struct floating *f = n->floating;

    if (!f->step || !node_is_master(n) || (!strstr(keys, "virtual_ip") && !strstr(keys, "load_balancer_ips")))
        return;
    f->canceled = f->published = true;
    f->retry_ms = 0;
    out_cancel(n, f->step);
}

void floating_note(struct node *n, const struct step_result *r)
{
    n->floating->published |= r->floating;
}

const struct part part_floating = {.settings_changed = follow_settings,
                                   .conditions = list_conditions,
                                   .tick = floating_tick,
                                   .wake = floating_wake,
                                   .progress = floating_progress,
                                   .result = floating_result};
