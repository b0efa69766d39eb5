#include "peer/command/base/inspect.h"

#include <string.h>

#include "peer/command/base/awaited.h"
#include "peer/command/base/local.h"
#include "peer/report/survey.h"
#include "protocol/base/mem.h"
#include "protocol/check/check.h"

void inspect_init(struct inspect *in, struct call *call)
{
    *in = (struct inspect){.call = call};
    progress_init(&in->progress, &call->out);
}

/* ---- this host ---- */

bool inspect_has_left_other_network(const struct config *cfg)
{
    return config_has_state(cfg, "executor/former-network") && !config_has_state(cfg, "agent/identity");
}

static void on_progress(void *ctx, const struct step_progress *p)
{
    struct inspect *in = ctx;

    if (!p) {
        progress_draw(&in->progress, NULL);
        return;
    }
    progress_set(&in->progress, p->phase[0] ? p->phase : step_word(in->kind), p->line,
                 progress_now_ms() - in->begun_ms);
    if (in->line)
        in->line(in, p);
}

int inspect_run(struct inspect *in, enum step_kind kind, enum step_role role, struct step_result *res,
                struct err *err)
{
    struct step step = {
        .kind = kind, .role = role, .other_network = inspect_has_left_other_network(&in->call->cfg)};
    const struct local_options options = {.watch = on_progress, .ctx = in};
    int code;

    in->kind = kind;
    in->begun_ms = progress_now_ms();
    progress_set(&in->progress, step_word(kind), "", 0);
    code = local_run(&in->call->cfg, &step, &options, res, err);
    progress_end(&in->progress);
    return code;
}

int inspect_role(struct inspect *in, enum step_role *role, struct err *err)
{
    enum role_pref pref = in->call->cfg.role;
    cleanup_step struct step_result res = {0};

    *role = pref == ROLE_WORKER ? STEP_ROLE_WORKER : STEP_ROLE_MASTER;
    if (pref != ROLE_AUTO)
        return 0;
    int code = inspect_run(in, STEP_INSPECT, *role, &res, err);
    if (code == 0)
        code = local_outcome(&res, err);
    if (code == 0 &&
        !check_fit_for_master(&(struct profile){.has_facts = res.host.have_facts, .facts = res.host.facts}))
        *role = STEP_ROLE_WORKER;
    return code;
}

/* Red checks are an answer; one that did not come to its end is none. */
static int run_checks(struct inspect *in, enum step_role role, struct step_result *res, struct err *err)
{
    int code = inspect_run(in, STEP_PREFLIGHT, role, res, err);

    if (code == 0 && res->code != KPEER_EPREFLIGHT)
        code = local_outcome(res, err);
    return code;
}

/* The checks that fail only for a master stay visible, as warnings. */
static void keep_masters_findings(const struct step_result *master, struct step_result *worker)
{
    for (const struct finding *red = master->findings; red < master->findings + master->finding_count; red++)
        for (struct finding *f = worker->findings; f < worker->findings + worker->finding_count; f++) {
            if (red->level != FINDING_RED || strcmp(f->check, red->check) != 0)
                continue;
            *f = *red;
            f->level = FINDING_WARN;
            text_format(f->detail, sizeof f->detail, "only as a master: %s", red->detail);
            break;
        }
}

int inspect_host(struct inspect *in, enum step_role *role, struct step_result *res, struct err *err)
{
    int code = run_checks(in, *role, res, err);

    if (code || res->code != KPEER_EPREFLIGHT || in->call->cfg.role != ROLE_AUTO || *role == STEP_ROLE_WORKER)
        return code;
    if (in->call->cfg.expect == 1 && !config_has_state(&in->call->cfg, "agent/cluster"))
        return 0; /* a cluster of one host needs it as the master */
    struct step_result other;

    code = run_checks(in, STEP_ROLE_WORKER, &other, err);
    if (code || other.code)
        return code;
    keep_masters_findings(res, &other);
    *role = STEP_ROLE_WORKER;
    step_result_fini(res);
    *res = other;
    return 0;
}

/* ---- the group ---- */

int inspect_group(struct inspect *in, json_t **out, struct err *err)
{
    cleanup_awaited struct awaited a = {.progress = &in->progress};
    enum control_kind kind = CONTROL_NOTHING;
    struct err none = {0};

    if (command_connect(in->call, &a.asks, &none) != 0)
        return 0;
    progress_set(&in->progress, "group", "running the checks between hosts", 0);
    int code = control_request(a.asks, "survey", NULL, err);
    if (!code)
        code = awaited_next(&a, progress_now_ms() + REPORT_SURVEY_MS, &kind, out, err);
    progress_end(&in->progress);
    if (!code && kind == CONTROL_NOTHING)
        return err_set(err, KPEER_EIO, "the agent did not report the group's state");
    if (!code && kind != CONTROL_DATA)
        return err_set(err, KPEER_EINVAL, "the agent's answer is malformed");
    return code;
}
