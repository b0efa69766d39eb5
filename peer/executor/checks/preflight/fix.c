/* Mending a host: each check looks, mends what can be mended and looks again. */
#include <stdio.h>
#include <string.h>

#include "peer/executor/host/node/kubelet.h"
#include "peer/executor/host/images/images.h"
#include "peer/executor/host/packages/last_failure.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/host.h"
#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"

static enum finding_level worst_since(const struct check_run *s, size_t at)
{
    enum finding_level worst = FINDING_GREEN;

    for (size_t i = at; i < s->count; i++)
        worst = s->findings[i].level > worst ? s->findings[i].level : worst;
    return worst;
}

static int refuse_stopped(struct exec_ctx *ctx, struct err *err)
{
    if (spawn_canceled())
        return err_set(err, KPEER_ECANCELED, "stopped on request");
    if (exec_left_ms(ctx) == 0)
        return err_set(err, KPEER_ETIMEOUT, "timed out while fixing this host");
    return 0;
}

/* After a repair that did not fail: what is wrong all the same. */
static void say_what_is_left(struct check_run *s, size_t at, int32_t percent)
{
    for (size_t i = at; i < s->count; i++) {
        if (s->findings[i].level == FINDING_GREEN)
            continue;
        exec_say(s->ctx, "fix", percent, "%s: still failing after the fix: %s", s->check->name,
                 s->findings[i].detail);
        exec_say(s->ctx, "fix", percent, "%s: try: %s", s->check->name, s->findings[i].next);
    }
}

/* One that could not be mended does not keep the others from being mended: the second look tells of it. */
static bool mend_one(struct check_run *s, int32_t percent, struct err *e)
{
    const struct check *c = s->check;

    exec_say_with_reason(s->ctx, c->weakens_host ? REASON_WEAKENS : REASON_NONE, "fix", percent,
                         TEXTF("%s: %s", c->name, c->mend));
    if (c->fix(s, e) == 0)
        return true;
    exec_say(s->ctx, "fix", percent, "%s: %s", c->name, e->text);
    if (e->hint[0])
        exec_say(s->ctx, "fix", percent, "%s: %s", c->name, e->hint);
    return false;
}

/* What was just tried is no advice any more: the cause takes its place. */
static void replace_advice(struct check_run *s, size_t at, const struct err *e)
{
    for (size_t i = at; i < s->count; i++) {
        char *next = s->findings[i].next;

        if (strncmp(next, CHECK_FIX, strlen(CHECK_FIX)) != 0)
            continue;
        if (e->hint[0])
            text_format(next, sizeof(s->findings[i].next), "%s", e->hint);
        else
            text_format(next, sizeof(s->findings[i].next), "fix this first: %s",
                        e->text[0] ? e->text : s->findings[i].detail);
    }
}

static int fix_one(struct check_run *s, int32_t percent, struct err *err)
{
    size_t at = s->count;
    struct err e = {0};
    bool done;
    int code = refuse_stopped(s->ctx, err);

    if (code)
        return code;
    s->check->look(s);
    if (worst_since(s, at) == FINDING_GREEN || !s->check->fix || check_ignored(s->ctx->cfg, s->check) ||
        (s->member && s->check->on_member))
        return 0;
    if (s->ctx->dry_run) {
        exec_say(s->ctx, "fix", percent, "%s: would %s", s->check->name, s->check->mend);
        return 0;
    }
    done = mend_one(s, percent, &e);
    code = refuse_stopped(s->ctx, err);
    if (code == 0 && s->stale)
        code = host_facts(s->ctx, s->facts, err);
    s->stale = false;
    s->count = at;
    /* The old runtime is only a warning, but the user has asked for its replacement. */
    if (!done && s->check == &check_runtime_package && s->ctx->cfg->by_command)
        check_tell(s, FINDING_RED, e.hint, "%s", e.text);
    else if (code == 0)
        s->check->look(s);
    replace_advice(s, at, &e);
    if (code == 0 && done)
        say_what_is_left(s, at, percent);
    return code;
}

int host_fix(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct check_run s;
    int code = host_facts(ctx, &result->host.facts, err);

    if (code)
        return code;
    result->host.have_facts = true;
    ctx->newest = kubernetes_newest_for(result->host.facts.runtime);
    s = check_begin(ctx, step->role, &result->host.facts, result->findings);
    if (s.member) {
        cni_remove_empty_notes(ctx);
        kubelet_drop_empty_certificate(ctx);
    }
    /* Other hosts must reach this one while it installs. The check runs again in its place, and reports
     * there. */
    if (!s.member && !ctx->dry_run && !ctx->cfg->tell_firewall) {
        s.check = &check_firewall;
        code = fix_one(&s, 0, err);
        s.count = 0;
    }
    if (code || (ctx->cfg->staging && ctx->cfg->staging->only_firewall))
        return code;
    /* The check of the packages reports the failure. */
    if (!s.member && !ctx->dry_run && !result->host.facts.kubernetes_version[0] &&
        ((ctx->cfg->packages.install && packages_check_system(ctx, err)) ||
         (!ctx->cfg->by_command && images_check_sources(ctx, false, err)))) {
        last_failure_keep(ctx, err);
        return err->code;
    }
    if (!s.member && step->force)
        prefetch_begin(ctx);
    for (size_t i = 0; i < check_count && code == 0; i++) {
        s.check = check_table[i];
        if (s.check == &check_extra_packages) /* only one process may ask the agent for files */
            prefetch_end(ctx);
        s.later = check_count - 1 - i;
        code = fix_one(&s, (int32_t)(i * 100 / check_count), err);
    }
    prefetch_end(ctx);
    result->finding_count = s.count;
    return code;
}

int host_fix_extra(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    static const struct check *const checks[] = {&check_extra_packages, &check_initiator};
    struct facts facts = {.hostname = ""};
    struct finding findings[STEP_FINDINGS_MAX];
    struct check_run s = check_begin(ctx, STEP_ROLE_WORKER, &facts, findings);

    (void)step;
    (void)result;
    for (size_t i = 0; i < COUNT_OF(checks); i++) {
        size_t at = s.count;

        s.check = checks[i];
        if (fix_one(&s, -1, err) != 0)
            return err->code;
        if (worst_since(&s, at) != FINDING_GREEN && !check_ignored(ctx->cfg, s.check))
            return err_set(err, KPEER_EIO, "%s", findings[at].detail);
    }
    return 0;
}
