/* What every check uses: the state of a run, and its findings. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/platform.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/host/node/original.h"
#include "peer/executor/host/check_run.h"
#include "protocol/check/probe.h"

#define EXPLAINED_BYTES 160 /* a finding that would be longer does not say why it matters */

bool check_ignored(const struct executor_config *cfg, const struct check *check)
{
    return exec_ignores(cfg, check->name, check->kubeadm);
}

/* A check with many findings leaves room for one finding of each later check. */
static bool has_room(const struct check_run *s)
{
    return s->count == 0 || strcmp(s->findings[s->count - 1].check, s->check->name) != 0 ||
           s->count + s->later < STEP_FINDINGS_MAX;
}

__attribute__((format(printf, 5, 0))) static void add_finding(struct check_run *s, enum finding_level level,
                                                              bool is_fixable, const char *next,
                                                              const char *fmt, va_list ap)
{
    struct finding *f;
    char detail[sizeof(f->detail)];
    enum reason_kind reason = s->reason;

    s->reason = REASON_NONE;
    if (s->count == STEP_FINDINGS_MAX || !has_room(s))
        return;
    s->is_fixable[s->count] = is_fixable && !s->ctx->cfg->never_fixes;
    f = &s->findings[s->count++];
    memset(f, 0, sizeof(*f));
    text_vformat(detail, sizeof(detail), fmt, ap);
    if (level == FINDING_RED &&
        (check_ignored(s->ctx->cfg, s->check) || (s->ctx->dry_run && !s->check->in_rehearsal)))
        level = FINDING_WARN;
    if (level != FINDING_GREEN && s->member && s->check->on_member) {
        level = FINDING_WARN;
        next = text_after(next, CHECK_FIX) ? s->check->on_member : next;
    }
    f->level = level;
    f->reason = reason;
    snprintf(f->check, sizeof(f->check), "%s", s->check->name);
    /* What was seen is told whole; why it matters, where there is room. */
    if (level == FINDING_GREEN ||
        (size_t)snprintf(f->detail, sizeof(f->detail), "%s: %s", detail, s->check->why) >= EXPLAINED_BYTES)
        text_format(f->detail, sizeof(f->detail), "%s", detail);
    if (level == FINDING_RED && s->no_packages && s->check->by_packages)
        next = s->no_packages;
    text_format(f->next, sizeof(f->next), "%s", next);
}

void check_tell(struct check_run *s, enum finding_level level, const char *next, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    add_finding(s, level, false, next, fmt, ap);
    va_end(ap);
}

void check_tell_red(struct check_run *s, bool is_fixable, const char *next, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    add_finding(s, FINDING_RED, is_fixable, next, fmt, ap);
    va_end(ap);
}

const char *check_repair_or(const struct check_run *s, const char *next)
{
    return s->member ? PROBE_REPAIR : next;
}

const char *check_platform_hint(const struct check_run *s, const char *machine, const char *container,
                                const char *wsl)
{
    enum platform_kind kind = platform_kind(s->ctx->cfg->root);

    if (kind == PLATFORM_MACHINE)
        return machine;
    return kind == PLATFORM_CONTAINER ? container : wsl;
}

struct check_run check_begin(struct exec_ctx *ctx, enum step_role role, struct facts *facts,
                             struct finding *findings)
{
    const struct journal_state *j = journal_state(ctx->journal);
    bool done = (j->init_begun && j->init_done) || (j->join_begun && j->join_done);

    if (ctx->dry_run) /* its journal is empty, though it may rehearse beside the host's own agent */
        done = files_exists(ctx, KUBE_KUBELET) &&
               (files_exists(ctx, ORIGINAL_UNIT) || files_exists(ctx, KUBE_MEMBERS_RULES));

    done |= ctx->cfg->is_adopted;
    return (struct check_run){.ctx = ctx,
                              .role = role,
                              .facts = facts,
                              .findings = findings,
                              .member = done,
                              .own_half = !done && (j->init_begun || j->join_begun)};
}
