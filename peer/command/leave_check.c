#include "peer/command/leave_check.h"

#include "peer/base/text.h"
#include "peer/command/kubeconfig.h"
#include "peer/command/local.h"
#include "peer/command/operate.h"
#include "protocol/base/mem.h"

#define FETCH_MS 5000
#define CHECK_MS 20000
#define ABANDON  "resolve that, or stop such pods anyway: `sudo kpeer leave --abandon-pods`"

/* An older master cannot make the check, so this host makes it with the admin kubeconfig. */
static int run_check(const struct call *call, const char *node, struct step_result *res, struct err *err)
{
    struct step step = {.kind = STEP_DRAIN_CHECK,
                        .timeout_ms = CHECK_MS,
                        .force = command_flag(call, "force") || command_flag(call, "abandon-pods")};
    json_auto_t *answer = NULL;
    int code = command_ask(call, "kubeconfig", NULL, FETCH_MS, &answer, err);
    const struct executor_staging staging = {.kubeconfig = writer_text(answer, "kubeconfig"),
                                             .moves_volumes = command_flag(call, "move-volumes")};

    mem_clip_text(step.node_name, sizeof step.node_name, node);
    if (code == 0)
        code = kubeconfig_check(staging.kubeconfig, err);
    return code ? code : local_step(&call->cfg, &step, &staging, res, err);
}

int leave_check_pods(const struct call *call, const json_t *status, struct progress *progress,
                     json_t *findings, bool *drains_first, struct err *err)
{
    bool dry_run = command_flag(call, "dry-run"), force = command_flag(call, "force");
    cleanup_step struct step_result res = {0};

    if (!json_is_object(json_object_get(status, "cluster")) || (force && !dry_run) ||
        strcmp(writer_text(status, "phase"), "leaving") == 0)
        return 0;
    if (!force && strcmp(writer_text(status, "role"), "master") == 0 &&
        json_integer_value(json_object_get(json_object_get(status, "masters"), "count")) <= 1)
        return dry_run || command_flag(call, "move-volumes")
                   ? err_set(err, KPEER_EREFUSED, "this host is the only master: it leaves only with --force")
                   : 0; /* the agent refuses */
    int code = run_check(call, writer_text(status, "name"), &res, err);
    struct text_lines lines = {.rest = TEXTF("%.*s", (int)res.blob_bytes, res.blob ? (char *)res.blob : "")};
    while (text_next_line(&lines)) {
        progress_say(progress, TINT_WARN, "%s", lines.line);
        json_array_append_new(findings, json_string(lines.line));
    }
    if (code == KPEER_EREFUSED && res.blob)
        return err_hint(err, ABANDON);
    *drains_first =
        !command_flag(call, "abandon-pods") && (code ? code == KPEER_EREFUSED : res.text[0] != '\0');
    if (code == 0 || code == KPEER_ECANCELED)
        return code;
    err_wrap(err, "cannot check which pods would be lost");
    if (!dry_run)
        progress_say(progress, TINT_WARN, "%s", err->text);
    return dry_run ? code : 0;
}

static bool is_own_drain(const struct operating *op)
{
    return writer_is(op->plan, "host", writer_text(op->ctx, "name"));
}

int leave_drain(struct call *call, json_t *status, struct err *err)
{
    cleanup_operating struct operating op = {
        call, {.kind = OPERATION_LEAVE}, .is_same = is_own_drain, .ctx = status};
    int code = operate_run(&op, err);

    if (code != KPEER_EVERSION)
        return code == KPEER_EREFUSED || code == KPEER_EIO ? err_hint(err, ABANDON) : code;
    operate_say(&op,
                "the master has an older kpeer, which waits for a disruption budget for a minute at most");
    return 0;
}
