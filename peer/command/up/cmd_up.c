#include "peer/base/text.h"
#include "peer/command/base/sources.h"
#include "peer/command/up/up.h"
#include "peer/command/up/up_adopt.h"
#include "protocol/base/hint.h"

/* What a host without kpeer types in place of that; `line` is empty where the agent's program would not run
 * there. */
static void tell_install_line(struct progress *p, const char *line)
{
    if (*line) {
        progress_say(p, TINT_NONE, "or, if kpeer is not installed, download it from this host:");
        progress_type(p, "%s", line);
    } else {
        progress_say(
            p, TINT_NONE,
            "kpeer must be installed there; the portable program prints a command that also installs it");
    }
}

int up_invite(struct call *call, struct progress *p, struct err *err)
{
    json_auto_t *answer = NULL;
    int code = command_ask(call, "invite", NULL, UP_ANSWER_MS, &answer, err);

    if (code)
        return code;
    if (writer_is_data(p->out)) {
        json_auto_t *line = json_pack("{s:O}", "invitation", answer);

        writer_line(p->out, line, NULL);
    }
    if (jpath_flag(answer, "replaced"))
        progress_say(p, TINT_NONE, "the previous code is no longer valid");
    progress_say(
        p, TINT_GOOD, "on each other host, within %d minutes%s:", (int)jpath_number(answer, "seconds") / 60,
        config_has_state(&call->cfg, "agent/cluster") ? "" : " (not counting this host's installation)");
    progress_type(p, "sudo kpeer up %s", HINT_SYNTAX(jpath_text(answer, "flags")));
    tell_install_line(p, jpath_text(answer, "install"));
    return 0;
}

static int check_flags(const struct call *call, struct err *err)
{
    bool invites = command_flag(call, "invite") != NULL, invited = command_flag(call, "code") != NULL;

    if (command_flag(call, "adopt") && (command_flag(call, "bundle") || command_flag(call, "manifests")))
        return err_set(err, KPEER_EINVAL, "--adopt cannot be used with --bundle or --manifests");
    if (invited && (invites || command_flag(call, "ask-key")))
        return err_set(err, KPEER_EINVAL, "--code cannot be used with --%s", invites ? "invite" : "ask-key");
    if ((invites || invited) && call->cfg.trust == TRUST_SUBNET) {
        err_set(err, KPEER_EINVAL, "--%s cannot be used with --trust-subnet", invites ? "invite" : "code");
        return err_hint(err, "such a group has no key, so it needs no code");
    }
    return 0;
}

int cmd_up(struct call *call, struct err *err)
{
    struct up up = {.call = call, .started_ms = progress_now_ms()};
    json_int_t since_ms = 1;
    int code;

    progress_init(&up.progress, &call->out);
    code = check_flags(call, err);
    bool is_done = false;
    if (!code && command_flag(call, "adopt"))
        code = up_adopt(&up, &is_done, err);
    if (is_done)
        return code;
    up.established = call->cfg.executor.is_adopted;
    if (!code && command_flag(call, "bundle"))
        code = sources_use_bundle(call, command_flag(call, "bundle"), err);
    if (!code)
        code = sources_stage_manifests(call, err);
    if (code)
        return code;
    code = up_connect(&up, err);
    if (!code)
        code = command_flag(call, "code") ? up_stop_for_new_key(&up, err) : up_resume(&up, err);
    /* Again where another `up` had just started one that has to take changes. */
    for (int tries = 0; code == KPEER_ENOAGENT && tries < 2; tries++) {
        code = up_start(&up, err);
        since_ms = progress_now_ms() - up.started_ms + 1000;
    }
    if (code && up.before)
        up_go_back(&up);
    if (!code && command_flag(call, "invite") && !command_stopped())
        code = up_invite(call, &up.progress, err);
    command_stop_by_signals();
    if (!code)
        code = command_stopped() ? up_detached(&up) : up_watch(&up, since_ms, err);
    if (!code && up.adopts)
        up_adopt_print_next(&up);
    progress_end(&up.progress);
    control_close(up.events);
    up_disconnect(&up);
    json_decref(up.causes);
    json_decref(up.warned);
    json_decref(up.before);
    return code;
}
