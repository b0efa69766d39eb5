/* That an agent runs with the settings and the key of today. */
#include <string.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/command/base/daemon.h"
#include "peer/command/base/sources.h"
#include "peer/command/up/outcome.h"
#include "peer/command/up/rehearsal.h"
#include "peer/command/up/up.h"
#include "peer/command/up/up_change.h"
#include "peer/command/up/up_key.h"
#include "peer/config/config_check.h"
#include "peer/config/config_own.h"
#include "peer/config/keysource.h"
#include "peer/config/mirror.h"
#include "peer/report/conditions.h"
#include "protocol/base/hint.h"
#include "protocol/base/wanted.h"
#include "protocol/trust/invite.h"

/* What changes the host is not broken off for new settings. */
static bool is_busy(const struct up *up)
{
    static const char *const steps[] = {"fix", "kubeadm-init", "kubeadm-join", "kubeadm-reset", "undo", NULL};
    const json_t *step = json_object_get(up->status.last, "step");

    return jpath_flag(step, "runs") && text_is_one_of(jpath_text(step, "name"), steps);
}

static int await_step(struct up *up, struct err *err)
{
    int code = 0;

    if (is_busy(up))
        progress_say(&up->progress, TINT_NONE, "new settings take effect when this step has finished: %s",
                     step_describe(jpath_text(up->status.last, "step.name")));
    while (!code && (is_busy(up) || up->silent) && up_in_time(up) && !command_stopped()) {
        command_pause(UP_LOOK_MS);
        code = up_look(up, err);
    }
    if (!code && (is_busy(up) || up->silent))
        code = up_timed_out(up, err);
    return code;
}

/* Ends the agent, so that it is started with what has changed: KPEER_ENOAGENT. */
static int end_agent(struct up *up, json_t *runs, const struct up_change *change, struct err *err)
{
    int code = up_change_load(up->call, runs, err);

    if (!code)
        code = up_check(up->call, runs, err);
    if (code) {
        progress_say(&up->progress, TINT_WARN, "nothing was changed: the agent keeps its current settings");
        return code;
    }
    code = await_step(up, err);
    if (code)
        return code;
    progress_say(&up->progress, TINT_NONE, "restarting the agent with the changed settings: %s%s%s",
                 change->text, change->settings && change->key ? ", " : "",
                 change->key ? "the group key" : "");
    if (change->manifests && !config_has_state(&up->call->cfg, EXECUTOR_MANIFESTS))
        progress_say(&up->progress, TINT_WARN, "warning: " EXECUTOR_USE_KUBECTL);
    if (change->version) {
        const char *wanted = up->call->cfg.kubernetes;
        const char *argument = wanted_minor(wanted, &(struct version){0}) ? HINT_WORD(wanted) : "";

        progress_say(&up->progress, TINT_NONE,
                     "the installed Kubernetes stays until you run: sudo kpeer upgrade %s",
                     HINT_SYNTAX(argument));
    }
    code = up_change_stop(up->status.client, err);
    if (code)
        return code;
    up_disconnect(up);
    json_decref(up->before);
    up->before = json_incref(runs);
    return KPEER_ENOAGENT;
}

static bool is_member(const struct up *up)
{
    return json_is_object(json_object_get(up->members.last, "cluster"));
}

int up_stop_for_new_key(struct up *up, struct err *err)
{
    static const struct up_change change = {.key = true, .text = ""};
    uint8_t invited_by[INVITE_CODE_BYTES];
    json_auto_t *runs = NULL;
    int code = invite_code_parse(command_flag(up->call, "code"), invited_by, err);

    if (!code)
        code = up_look(up, err);
    if (!code && !is_member(up))
        code = await_step(up, err); /* it may be the one that makes it a member */
    if (code)
        return code;
    if (is_member(up)) {
        err_set(err, KPEER_EREFUSED, "this host is already a member: it needs no code");
        return err_hint(err, "for another group: `sudo kpeer leave`; then repeat this command");
    }
    code = control_ask(up->status.client, "settings", NULL, UP_ANSWER_MS, &runs, err);
    return code ? code : end_agent(up, runs, &change, err);
}

void up_go_back(struct up *up)
{
    char how[CONFIG_PATH_BYTES + 64];
    struct err why = {0};
    int code, turn;

    if (command_stopped() || up_connect(up, &why) == 0)
        return;
    code = up_change_undo(up->call, up->before, &why);
    turn = code ? -1 : daemon_take_turn(&up->call->cfg, &why);
    if (turn >= 0) {
        code = daemon_start(up->call, how, sizeof how, &why);
        close(turn);
    }
    if (turn >= 0 && !code)
        progress_say(&up->progress, TINT_WARN, "restarted the agent with its previous settings");
    else
        progress_say(&up->progress, TINT_BAD, "no agent is running now: %s", why.text);
}

/* Takes what was changed since the agent was started. KPEER_ENOAGENT: it has ended for that. */
static int take_changes(struct up *up, struct err *err)
{
    struct up_change change = {.text = ""};
    json_auto_t *runs = NULL;
    int code = control_ask(up->status.client, "settings", NULL, UP_ANSWER_MS, &runs, NULL);

    if (code == 0)
        up_change_find(up->call, runs, up->members.last, &change);
    else if (up->call->setting_count)
        progress_say(&up->progress, TINT_WARN,
                     "the agent does not respond, and keeps the settings it was started with");
    if (change.kept[0]) {
        progress_say(&up->progress, TINT_WARN, "%s", change.kept);
        progress_advise(&up->progress, "  try: ", change.next);
    } else if ((change.settings || change.key) && geteuid() != 0 && !up->call->cfg.dry_run) {
        progress_say(&up->progress, TINT_WARN, "these changes are not applied yet: %s",
                     *change.text ? change.text : "the group key");
    } else if (change.settings || change.key) {
        return end_agent(up, runs, &change, err);
    }
    return 0;
}

/* An agent runs: what failed is tried again. KPEER_ENOAGENT: it was just ending, and is gone without a word.
 */
int up_resume(struct up *up, struct err *err)
{
    json_auto_t *answer = NULL;
    bool ready;
    int code;

    do
        code = up_look(up, err);
    while (!code && up->silent && up_in_time(up));
    if (code == KPEER_EIO && !up->members.last) {
        up_disconnect(up);
        return KPEER_ENOAGENT;
    }
    if (!code && up->silent)
        code = up_timed_out(up, err);
    if (code == 0)
        code = rehearsal_same(&up->call->cfg, up->status.last, err);
    up->established |= strcmp(up_phase(up), "ready") == 0 && !outcome_lacks_network(up->status.last);
    if (!code)
        code = take_changes(up, err);
    if (code == KPEER_ENOAGENT)
        return code;
    ready = strcmp(up_phase(up), "ready") == 0 && report_is_working(up->status.last) &&
            !outcome_lacks_network(up->status.last);
    up->stood = !code && ready;
    if (!code && !ready)
        progress_say(&up->progress, TINT_NONE, "the agent is already running: resuming");
    if (!code && !ready)
        code = control_ask(up->status.client, "retry", NULL, UP_ANSWER_MS, &answer, err);
    up->looked_ms = 0; /* what was seen before it is over */
    return code;
}

/* Any other host may get a mirror from its group, so its agent checks the sources. */
static bool starts_group(const struct call *call)
{
    return call->cfg.trust == TRUST_KEY && access(call->cfg.key_file, F_OK) != 0 &&
           !command_flag(call, "code") && !command_flag(call, "ask-key") && !keysource_from_environment();
}

/* An invitation must work as soon as it is printed. The agent repeats this fix, and reports a failure. */
static void open_firewall(struct call *call)
{
    cleanup_step struct step_result res = {0};
    struct err ignored = {0};

    if (command_flag(call, "invite") && call->cfg.fix && !call->cfg.dry_run)
        (void)sources_run_step(call, &(struct step){.kind = STEP_FIX},
                               &(struct executor_staging){.only_firewall = true}, &res, &ignored);
}

/* Starts an agent, unless another `kpeer up` has done so meanwhile. */
static int start_agent(struct up *up, struct err *err)
{
    char how[CONFIG_PATH_BYTES + 64];
    struct err none = {0};
    int code;

    if (up_connect(up, &none) == 0)
        return up_resume(up, err);
    if (rehearsal_own(&up->call->cfg))
        progress_say(
            &up->progress, TINT_NONE,
            "an agent is running here: this dry run uses port %u, and only finds hosts that use it too",
            up->call->cfg.port);
    up->restores = config_has_state(&up->call->cfg, "executor/adopted");
    up->established |= up->restores || config_has_state(&up->call->cfg, "agent/cluster");
    config_warn(&up->call->cfg);
    code = config_check_start(&up->call->cfg, err);
    bool is_first = starts_group(up->call);
    if (!code && is_first && up->call->cfg.fix && !up->call->cfg.dry_run)
        code = sources_check_registries(up->call, false, err);
    if (!code && mirrors[up->call->cfg.mirror].trusts)
        progress_say(&up->progress, TINT_NONE, "packages and images come from mirrors of %s",
                     mirrors[up->call->cfg.mirror].trusts);
    if (!code)
        code = up_key(up->call, &up->progress, err);
    if (!code)
        up_choose_interface(up->call, &up->progress, is_first);
    if (!code)
        open_firewall(up->call);
    for (size_t i = 0; !code && !up->call->cfg.dry_run && i < up->call->setting_count; i++)
        config_own_forget(&up->call->cfg, up->call->setting[i].key);
    command_stop_by_signals(); /* from here on ^C leaves an agent behind, and says so */
    if (!code)
        code = daemon_start(up->call, how, sizeof how, err);
    if (!code)
        progress_say(&up->progress, TINT_NONE, "started the agent (%s)", how);
    return code;
}

int up_start(struct up *up, struct err *err)
{
    int turn, code;

    if (geteuid() != 0 && !up->call->cfg.dry_run) {
        err_set(err, KPEER_EREFUSED, "only root can make this host a member");
        return err_hint(err, "`sudo kpeer up`; or do a dry run without root: `kpeer up --dry-run --state-dir "
                             "DIR --run-dir DIR`");
    }
    turn = daemon_take_turn(&up->call->cfg, err);
    if (turn < 0)
        return turn;
    code = start_agent(up, err);
    close(turn);
    return code;
}
