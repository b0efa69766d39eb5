#include "peer/command/manage/leave_check.h"

#include <sys/param.h>

#include "peer/base/text.h"
#include "peer/command/base/kubeconfig.h"
#include "peer/command/base/operate.h"
#include "peer/command/base/sources.h"
#include "protocol/base/mem.h"

#define FETCH_MS  5000
#define CHECK_MS  20000
#define NOTICE_MS 90000 /* in all, if the check has to wait for a silent host */
#define MASTER_MS 120000
#define ANYWAY    "to leave anyway: `sudo kpeer leave --force`"

/* The command keeps the user's choice for the volumes, or it would be refused because of them. */
static const char *advise_abandoning(const struct call *call)
{
    if (command_flag(call, "move-volumes"))
        return "or stop such pods anyway: `sudo kpeer leave --abandon-pods --move-volumes`";
    if (command_flag(call, "abandon-volumes"))
        return "or stop such pods anyway: `sudo kpeer leave --abandon-pods --abandon-volumes`";
    return "or stop such pods anyway: `sudo kpeer leave --abandon-pods`";
}

static int report_interruption(const struct operating *op, const struct err *err)
{
    operate_say(op, err->text);
    return COMMAND_DETACHED;
}

/* Whether the master would drain this host. */
static bool has_node(const json_t *status)
{
    const json_t *facts = json_object_get(status, "facts");

    return (jpath_is(status, "role", "worker") || jpath_is(status, "role", "master")) &&
           !jpath_is(facts, "error", "evicted") && !jpath_is(facts, "error", "former");
}

static uint32_t cap_by_timeout(const struct call *call, uint32_t limit_ms)
{
    uint32_t timeout_ms = limit_ms;

    (void)command_duration(call, "timeout", &timeout_ms, NULL);
    return MIN(timeout_ms, limit_ms);
}

/* With `waits`, until the master is back: its drain for an unchecked host would override budgets. */
static int fetch_kubeconfig(const struct call *call, const json_t *status, bool waits,
                            struct progress *progress, json_t **answer, struct err *err)
{
    uint32_t limit_ms = cap_by_timeout(call, MASTER_MS);
    long long until_ms = 0;

    for (;; command_pause(FETCH_MS / 5)) {
        int code = command_ask(call, "kubeconfig", NULL, FETCH_MS, answer, err);
        if (!waits || (code != KPEER_EIO && code != KPEER_ETIMEOUT))
            return code;
        if (!until_ms) {
            until_ms = progress_now_ms() + limit_ms;
            progress_say(progress, TINT_WARN, "waiting: the master %s to drain this host, for %u s at most",
                         jpath_text(status, "cluster.founder_name"), limit_ms / 1000);
            progress_advise(progress, "  ", ANYWAY);
        }
        if (progress_now_ms() > until_ms) {
            err->code = KPEER_ETIMEOUT;
            return err_hint(err, "is the master alive? `sudo kpeer members`; " ANYWAY);
        }
    }
}

static int run_check(struct call *call, const char *node, const char *kubeconfig, struct step_result *res,
                     struct err *err)
{
    struct step step = {.kind = STEP_DRAIN_CHECK,
                        .timeout_ms = CHECK_MS,
                        .force = command_flag(call, "force") || command_flag(call, "abandon-pods")};
    const struct executor_staging staging = {.kubeconfig = kubeconfig,
                                             .override_hint = advise_abandoning(call),
                                             .moves_volumes = command_flag(call, "move-volumes")};

    mem_clip_text(step.node_name, sizeof step.node_name, node);
    int code =
        kubeconfig_check(kubeconfig, err) ? err->code : sources_run_step(call, &step, &staging, res, err);
    uint32_t limit_ms = cap_by_timeout(call, NOTICE_MS);
    if (code != KPEER_ETIMEOUT || step.force || limit_ms <= CHECK_MS)
        return code;
    step_result_fini(res);
    step.timeout_ms = limit_ms - CHECK_MS;
    return sources_run_step(call, &step, &staging, res, err);
}

int leave_check_pods(struct call *call, const json_t *status, struct progress *progress, json_t *findings,
                     bool *drains_first, struct err *err)
{
    bool dry_run = command_flag(call, "dry-run"), force = command_flag(call, "force");
    bool is_careful = !force && !command_flag(call, "abandon-pods");
    const char *node = jpath_text(status, "name");
    cleanup_step struct step_result res = {0};
    json_auto_t *answer = NULL;

    if (!json_is_object(json_object_get(status, "cluster")) || !has_node(status) || (force && !dry_run) ||
        jpath_is(status, "phase", "leaving"))
        return 0;
    if (!force && jpath_is(status, "role", "master") && jpath_number(status, "masters.count") <= 1)
        return dry_run || command_flag(call, "move-volumes")
                   ? err_set(err, KPEER_EREFUSED, "this host is the only master: it leaves only with --force")
                   : 0; /* the agent refuses */
    int code = fetch_kubeconfig(call, status, is_careful && !dry_run, progress, &answer, err);
    if (is_careful && (code == KPEER_ETIMEOUT || code == KPEER_ENOAGENT))
        return code;
    if (!code)
        code = run_check(call, node, jpath_text(answer, "kubeconfig"), &res, err);
    struct text_lines lines = {.rest = TEXTF("%.*s", (int)res.blob_bytes, res.blob ? (char *)res.blob : "")};
    while (text_next_line(&lines)) {
        operate_show_note(progress, lines.line, dry_run);
        json_array_append_new(findings, json_string(lines.line));
    }
    if (code == KPEER_EREFUSED && res.blob)
        return code;
    *drains_first = is_careful && (code || res.text[0]);
    if (code == 0 || code == KPEER_ECANCELED)
        return code;
    err_wrap(err, "cannot check which pods would be lost");
    if (dry_run)
        return code;
    progress_say(progress, TINT_WARN, "%s", err->text);
    if (code != KPEER_EREFUSED)
        progress_advise(progress, "  ", ANYWAY);
    return 0;
}

static bool is_own_drain(const struct operating *op)
{
    return jpath_is(op->plan, "host", jpath_text(op->ctx, "name"));
}

int leave_drain(struct call *call, json_t *status, struct err *err)
{
    cleanup_operating struct operating op = {
        call, {.kind = OPERATION_LEAVE}, .is_same = is_own_drain, .ctx = status};
    int code = operate_run(&op, err);

    if (code == KPEER_ECANCELED && command_stopped())
        return report_interruption(&op, err);
    if (code == KPEER_EREFUSED || code == KPEER_EIO)
        return err_hint(err, "resolve that, %s", advise_abandoning(call));
    return code;
}
