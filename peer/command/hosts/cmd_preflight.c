#include <string.h>

#include "peer/base/text.h"
#include "peer/command/base/command.h"
#include "peer/command/base/folders.h"
#include "peer/command/base/inspect.h"
#include "peer/command/base/local.h"
#include "peer/command/base/sources.h"
#include "peer/command/why/assess.h"
#include "peer/config/config_check.h"
#include "peer/report/checks.h"
#include "protocol/base/hint.h"

#define STATUS_MS   5000
#define RED_STATUS  5  /* of KPEER_EPREFLIGHT */
#define TITLE_WIDTH 19 /* as below the table of checks */
#define ANSWER_MS   5000
#define SWAP_CHECK  "runtime-package"

struct preflight {
    struct inspect in;   /* first: the lines of its steps lead back here */
    size_t back, left;   /* --undo: put back, left alone */
    struct finding swap; /* --fix: red if containerd could not be replaced */
};

/* ---- steps ---- */

/* What a fix or an undo does is worth a line each; what a check looks at is not. */
static void on_line(struct inspect *in, const struct step_progress *p)
{
    struct preflight *f = (struct preflight *)in;

    if (writer_is_data(&in->call->out) || !p->line[0])
        return;
    if (in->kind == STEP_FIX || in->kind == STEP_UNDO)
        progress_say(&in->progress, TINT_NONE, "%s%s%s", p->phase, p->phase[0] ? ": " : "", p->line);
    f->back += strcmp(p->phase, STEP_PHASE_REVERTED) == 0;
    f->left += strcmp(p->phase, STEP_PHASE_KEPT) == 0;
}

/* What this host shares with another, its agent knows and changes; where none runs, there is nothing to do.
 */
static int fix_shared(struct preflight *f, struct err *err)
{
    cleanup_client struct control_client *client = NULL;
    json_auto_t *answer = NULL;
    struct err none = {0};
    int code;

    if (command_connect(f->in.call, &client, &none) != 0)
        return 0;
    code = control_ask(client, "fix", NULL, ANSWER_MS, &answer, err);
    if (code == 0 && !writer_is_data(&f->in.call->out))
        progress_say(&f->in.progress, TINT_NONE, "group: %s", jpath_text(answer, "message"));
    return code;
}

/* ---- what is shown ---- */

static json_t *make_report(const struct preflight *f, enum step_role role, const struct step_result *res)
{
    const char *name = f->in.call->cfg.name;

    return json_pack("{s:s, s:s, s:b, s:o}", "host", name[0] ? name : res->host.facts.hostname, "role",
                     role == STEP_ROLE_MASTER ? "master" : "worker", "fit", res->code == 0, "checks",
                     report_checks(res->findings, res->finding_count));
}

/* Whether --fix is worth typing. */
static bool can_mend(const json_t *checks)
{
    json_each (x, checks)
        if (jpath_is(x, "level", "red") && executor_can_mend(jpath_text(x, "check")))
            return true;
    return false;
}

/* Its faults name their hosts, and read as the causes of `kpeer why` do. */
static void show_group(struct call *call, const json_t *group)
{
    const json_t *faults = json_object_get(group, "faults");
    size_t hosts = json_array_size(json_object_get(group, "hosts")), count = json_array_size(faults);
    char took[32];

    writer_duration(took, sizeof took, jpath_number(group, "took_ms"));
    fprintf(call->out.to, "\ngroup: %zu host%s, %s (%s)\n", hosts, hosts == 1 ? "" : "s",
            count ? TEXTF("%zu fault%s", count, count == 1 ? "" : "s") : "no problems between them", took);
    for (size_t i = 0; i < count; i++) {
        const json_t *fault = json_array_get(faults, i);
        bool red = jpath_is(fault, "level", "red");

        assess_show_one(call, TITLE_WIDTH, jpath_text(fault, "check"), red ? TINT_BAD : TINT_WARN, fault);
    }
}

static int show_report(struct preflight *f, const json_t *answer, struct err *err)
{
    struct call *call = f->in.call;
    const json_t *checks = json_object_get(answer, "checks"), *group = json_object_get(answer, "group");
    bool fit = jpath_flag(answer, "fit");
    enum writer_tint tint = fit ? TINT_GOOD : TINT_BAD;
    int code;

    if (writer_is_data(&call->out))
        return writer_value(&call->out, answer, err);
    code = report_checks_show(&call->out, checks, err);
    if (code)
        return code;
    fprintf(call->out.to, "\n%s%s is %seligible to be a %s%s\n", writer_tint_on(&call->out, tint),
            jpath_text(answer, "host"), fit ? "" : "not ", jpath_text(answer, "role"),
            writer_tint_off(&call->out, tint));
    if (inspect_has_left_other_network(&call->cfg))
        fputs("  this assumes the pod network of the cluster that this host has left\n", call->out.to);
    if (can_mend(checks) && !command_flag(call, "fix"))
        fprintf(call->out.to, "  try: sudo kpeer preflight --fix%s\n", HINT_SYNTAX(folders_flags()));
    if (json_is_object(group))
        show_group(call, group);
    return 0;
}

/* ---- the three uses ---- */

/* The agent would mend again what is put back here. */
static int refuse_with_agent(struct call *call, struct err *err)
{
    cleanup_client struct control_client *client = NULL;
    struct err none = {0};

    if (command_connect(call, &client, &none) != 0)
        return 0;
    err_set(err, KPEER_EREFUSED, "an agent is running on this host");
    return err_hint(err, "to leave the group and revert all changes: `sudo kpeer leave`");
}

static int undo_fixes(struct preflight *f, struct step_result *res, struct err *err)
{
    int code = refuse_with_agent(f->in.call, err);

    if (code == 0)
        code = inspect_run(&f->in, STEP_UNDO, STEP_ROLE_WORKER, res, err);
    if (code)
        return code;
    code = local_outcome(res, err);
    if (writer_is_data(&f->in.call->out)) {
        json_t *answer = json_pack("{s:b, s:I, s:I}", "undone", code == 0, "back", (json_int_t)f->back,
                                   "left", (json_int_t)f->left);
        int written = writer_value_new(&f->in.call->out, answer, code ? NULL : err);

        return code ? code : written;
    }
    if (code == 0)
        progress_say(&f->in.progress, TINT_GOOD,
                     "%zu reverted, %zu left unchanged: kpeer's changes are undone", f->back, f->left);
    return code;
}

static int fix_host(struct preflight *f, enum step_role role, struct err *err)
{
    cleanup_step struct step_result res = {0};
    int code;

    code = inspect_run(&f->in, STEP_FIX, role, &res, err);
    if (code == 0 && res.code != KPEER_EPREFLIGHT) /* what stays red is in the table that follows */
        code = local_outcome(&res, err);
    for (size_t i = 0; i < res.finding_count; i++)
        if (res.findings[i].level == FINDING_RED && strcmp(res.findings[i].check, SWAP_CHECK) == 0)
            f->swap = res.findings[i];
    return code;
}

static void check_manifests(struct call *call, struct step_result *res)
{
    struct finding red = {.check = "manifests", .level = FINDING_RED};
    struct err why = {0};

    if (!sources_take_manifests(call, &why) && !sources_check_manifests(call, &(size_t){0}, &why))
        return;
    mem_clip_words(red.detail, sizeof red.detail, text_after(why.text, "manifests: ") ?: why.text);
    mem_clip_words(red.next, sizeof red.next, why.hint);
    res->finding_count += res->finding_count < STEP_FINDINGS_MAX;
    res->findings[res->finding_count - 1] = red;
    res->code = KPEER_EPREFLIGHT;
}

static int check_host(struct preflight *f, struct step_result *res, struct err *err)
{
    enum step_role role;
    json_t *group = NULL;
    bool fit;
    int code = inspect_role(&f->in, &role, err);

    if (code == 0)
        code = sources_check_registries(f->in.call, true, err);
    if (code == 0 && command_flag(f->in.call, "fix"))
        code = fix_host(f, role, err);
    if (code == 0 && command_flag(f->in.call, "fix"))
        code = fix_shared(f, err);
    if (code == 0)
        code = inspect_host(&f->in, &role, res, err);
    if (code)
        return code;
    check_manifests(f->in.call, res);
    code = inspect_group(&f->in, &group, err);
    if (code)
        return code;
    for (size_t i = 0; i < res->finding_count; i++) /* a check cannot see that its fix has failed */
        if (strcmp(res->findings[i].check, f->swap.check) == 0)
            res->findings[i] = f->swap;
    fit = res->code == 0 && f->swap.level != FINDING_RED && (!group || jpath_flag(group, "green"));
    json_auto_t *answer = make_report(f, role, res);
    json_auto_t *status = NULL;
    if (command_ask(f->in.call, "status", NULL, STATUS_MS, &status, &(struct err){0}) == 0 &&
        assess_is_outdated(status, json_object_get(answer, "checks")))
        assess_recheck(f->in.call);
    folders_tree(answer);
    json_object_set_new(answer, "group", group ? group : json_null());
    code = answer ? show_report(f, answer, err) : err_set(err, KPEER_ENOMEM, "out of memory");
    return code ? code : fit ? 0 : RED_STATUS;
}

int cmd_preflight(struct call *call, struct err *err)
{
    struct preflight f = {0};
    cleanup_step struct step_result res = {0};
    int code;

    if (command_flag(call, "fix") && command_flag(call, "undo"))
        return err_set(err, KPEER_EINVAL, "--fix and --undo are mutually exclusive");
    config_choose_ranges(&call->cfg);
    inspect_init(&f.in, call);
    f.in.line = on_line;
    if (command_flag(call, "undo"))
        code = undo_fixes(&f, &res, err);
    else
        code = (code = config_check_start(&call->cfg, err)) ? code : check_host(&f, &res, err);
    progress_end(&f.in.progress);
    return code;
}
