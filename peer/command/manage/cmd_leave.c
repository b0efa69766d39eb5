#include <errno.h>
#include <unistd.h>

#include "peer/base/kubeconfigs.h"
#include "peer/base/mounts.h"
#include "peer/base/volumes.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/volumes_move.h"
#include "peer/command/base/awaited.h"
#include "peer/command/base/command.h"
#include "peer/command/base/daemon.h"
#include "peer/command/base/inspect.h"
#include "peer/command/base/progress.h"
#include "peer/command/manage/leave_alone.h"
#include "peer/command/manage/leave_check.h"
#include "peer/command/manage/losses.h"

#define DEFAULT_MS   600000
#define STOP_MS      15000
#define ANSWER_MS    5000
#define CLAIMS_BYTES 300

struct leaving {
    bool unit;     /* what leaves is systemd's unit */
    bool releases; /* the host is adopted, and keeps its Node */
    bool told;     /* that this host has left the group */
    struct progress progress;
    long long begun_ms, until_ms;
    struct kubeconfigs kubeconfigs; /* that this host wrote */
};

static void show_event(void *ctx, const json_t *event)
{
    struct leaving *l = ctx;
    const char *word = jpath_text(event, "event");
    char text[512];

    if (strcmp(word, "step-started") == 0 || progress_is_own_line(event)) {
        progress_event_text(event, text, sizeof text);
        progress_report(&l->progress, "leaving", text, progress_now_ms() - l->begun_ms);
    }
    progress_milestone(&l->progress, event, NULL);
    l->told |= strcmp(word, "left") == 0;
}

/* The answer to `leave` comes when all is done, or cannot be. Then the agent stops by itself. */
static int await_end(struct leaving *l, struct awaited *a, struct err *err)
{
    enum control_kind kind = CONTROL_DATA;
    json_auto_t *data = NULL;
    int code = 0;

    while (!code && kind != CONTROL_DONE && kind != CONTROL_NOTHING) {
        json_decref(data);
        code = awaited_next(a, l->until_ms, &kind, &data, err);
    }
    if (code)
        return code;
    if (kind == CONTROL_NOTHING) {
        err_set(err, KPEER_ETIMEOUT, "timed out while leaving; the agent continues in the background");
        return err_hint(
            err, "to resume: `sudo kpeer leave`; or, to reset only this host: `sudo kpeer leave --force`");
    }
    if (awaited_next(a, progress_now_ms() + STOP_MS, &kind, &data, NULL) == 0)
        return err_set(err, KPEER_ETIMEOUT, "this host has left, but its agent does not stop");
    return 0;
}

/* Its folder stays: where there is none, no agent of this state folder has ever been. */
static bool has_left(const struct config *cfg)
{
    return config_has_state(cfg, "agent") && !config_has_state(cfg, "agent/identity") && errno == ENOENT;
}

/* Nobody answers. */
static int leave_without_agent(struct call *call, struct leaving *l, struct err *err)
{
    /* A `leave` before this one did not see its end: the agent has left and stopped, and its unit would start
     * another one, as a new member, at the next boot. */
    if (l->unit && daemon_is_set_up(&call->cfg) && has_left(&call->cfg) && !daemon_runs(&call->cfg))
        return 0;
    if (!leave_alone_can(&call->cfg))
        return err_hint(err, "use the same --state-dir and --run-dir that the agent was started with");
    if (l->releases && !config_has_state(&call->cfg, "agent/cluster")) /* The adoption was interrupted. */
        return leave_alone(call, err);
    if (!command_flag(call, "force") && l->releases)
        return err_hint(err, "`sudo kpeer up`, then: `sudo kpeer leave`; or, without the other hosts: `sudo "
                             "kpeer leave --force`");
    if (!command_flag(call, "force"))
        return err_hint(err, "`sudo kpeer up`, then: `sudo kpeer leave`; or, to reset only this host: `sudo "
                             "kpeer leave --force`");
    progress_say(&l->progress, TINT_WARN,
                 "no agent is running here: the other hosts are not notified that this host leaves");
    return leave_alone(call, err);
}

static int leave_cluster(struct call *call, struct leaving *l, struct err *err)
{
    cleanup_awaited struct awaited a = {.progress = &l->progress, .on_event = show_event, .ctx = l};
    json_t *args = json_pack("{s:b,s:b}", "force", command_flag(call, "force") != NULL, "remove_node",
                             command_flag(call, "remove-node") != NULL);
    int code = awaited_open(&a, call, "leave", args, err);

    progress_set(&l->progress, "leaving", "", 0);
    if (code == KPEER_ENOAGENT)
        return leave_without_agent(call, l, err);
    command_stop_by_signals();
    if (!code)
        code = await_end(l, &a, err);
    awaited_events(&a);
    progress_end(&l->progress);
    if (!command_stopped())
        return code == KPEER_EIO && has_left(&call->cfg) ? 0 : code; /* it stopped before it could answer */
    progress_say(&l->progress, TINT_WARN, "detached: the agent continues to leave the group");
    progress_advise(&l->progress, "  ", "to resume, and to remove its unit: `sudo kpeer leave`");
    return COMMAND_DETACHED;
}

/* Fails if claims have data on this host, or if that cannot be checked. */
static int check_volumes(struct err *err)
{
    char claims[CLAIMS_BYTES];

    if (mounts_check_path("", VOLUMES_DIR, err) != 0)
        return err_hint(err, "start that server, or leave without the volumes: `sudo kpeer leave "
                             "--abandon-volumes`");
    size_t count = volumes_in_use(VOLUMES_DIR, claims, sizeof claims);
    if (!count)
        return 0;
    err_set(err, KPEER_EREFUSED, "this host has the data of %zu claim%s: %s", count, count > 1 ? "s" : "",
            claims);
    return err_hint(err, "list them: `sudo kpeer volumes`; move those that are bound: `sudo kpeer leave "
                         "--move-volumes`; or leave "
                         "without them: `sudo kpeer leave --abandon-volumes`");
}

/* With --force, confirm_reset asks instead. The directories stay in any case. */
static int refuse_volumes(const struct call *call, struct err *err)
{
    if (command_flag(call, "force") || command_flag(call, "abandon-volumes"))
        return 0;
    return check_volumes(err);
}

static void add_volume_loss(json_t *losses)
{
    char claims[CLAIMS_BYTES];
    struct err why = {0};

    if (mounts_check_path("", VOLUMES_DIR, &why) != 0) {
        json_array_append_new(losses, json_sprintf("access to any volumes on this host: %s", why.text));
        return;
    }
    size_t count = volumes_in_use(VOLUMES_DIR, claims, sizeof claims);
    if (count == 0)
        return;
    json_array_append_new(
        losses,
        json_sprintf(
            "access to the data of %zu claim%s (%s) while this host is out of "
            "the cluster. The files stay in " VOLUMES_DIR
            ", and are used again if it rejoins under the same name before you restore them elsewhere",
            count, count > 1 ? "s" : "", claims));
}

/* A dry run only prints the losses, and appends them to `findings`. */
static int confirm_reset(const struct call *call, const json_t *status, bool releases, json_t *findings,
                         struct err *err)
{
    json_auto_t *losses = json_array();

    /* A released host keeps its control plane and its volumes, but not its share of the backups' key. */
    if (!releases || jpath_is(status, "role", "worker"))
        losses_of_reset(call, status, losses);
    if (!releases && !command_flag(call, "abandon-volumes"))
        add_volume_loss(losses);
    if (!command_flag(call, "dry-run"))
        return losses_confirm(call, losses, "Leave anyway?", err);
    losses_print(losses);
    json_array_extend(findings, losses);
    return 0;
}

/* Data without a bound claim stays, and so does that of a claim that was bound meanwhile. */
static int move_volumes(struct call *call, const json_t *status, struct err *err)
{
    int code =
        jpath_is(status, "phase", "leaving") ? 0 : volumes_move_all(call, jpath_text(status, "name"), err);

    return code || command_flag(call, "dry-run") ? code : refuse_volumes(call, err);
}

/* What is the user's, or may still be of use: each by its path. */
static void tell_what_stays(struct leaving *l, const struct call *call)
{
    if (access(call->cfg.key_file, F_OK) == 0)
        progress_say(&l->progress, TINT_NONE, "keeping the group key: %s", call->cfg.key_file);
    for (size_t i = 0; i < l->kubeconfigs.count; i++)
        progress_say(&l->progress, TINT_NONE, "keeping this kubeconfig of the cluster: %s",
                     l->kubeconfigs.file[i].path);
    if (!l->releases && inspect_has_left_other_network(&call->cfg)) {
        progress_say(&l->progress, TINT_NONE, "keeping your pod network's files: /etc/cni/net.d");
        progress_advise(&l->progress, "  ", "to remove its interfaces, routes and rules: `sudo reboot`");
    }
}

static void tell_left(struct leaving *l)
{
    if (writer_is_data(l->progress.out)) {
        json_auto_t *line = json_pack("{s:b}", "left", 1);

        writer_line(l->progress.out, line, NULL);
    }
    if (!l->told) /* the agent had stopped before this command could see the event */
        progress_say(&l->progress, TINT_GOOD, "this host has left the group");
    progress_say(&l->progress, TINT_GOOD,
                 l->releases ? "kpeer no longer manages this host; its Node keeps running"
                             : "kpeer's changes to this host are reverted");
}

static int end_dry_run(struct leaving *l, json_t *findings, struct err *err)
{
    if (writer_is_data(l->progress.out))
        return writer_value_new(l->progress.out, json_pack("{s:b, s:O}", "left", 0, "findings", findings),
                                err);
    progress_say(&l->progress, TINT_NONE,
                 "this host would leave%s; nothing was changed; repeat it without --dry-run to leave",
                 l->releases ? " the group, and keep its Node" : "");
    return 0;
}

int cmd_leave(struct call *call, struct err *err)
{
    uint32_t timeout_ms = DEFAULT_MS;
    struct leaving l = {0};
    json_auto_t *status = NULL, *findings = json_array();
    int code = command_duration(call, "timeout", &timeout_ms, err);

    if (code)
        return code;
    bool moves = command_flag(call, "move-volumes"), drains_first = false;
    l.releases = call->cfg.executor.is_adopted && !command_flag(call, "remove-node");
    if (l.releases && moves)
        return err_set(err, KPEER_EINVAL, "this host is adopted: --move-volumes needs --remove-node");
    if (moves && command_flag(call, "force"))
        return err_set(err, KPEER_EINVAL, "--move-volumes cannot be combined with --force");
    code = command_ask(call, "status", NULL, ANSWER_MS, &status, err);
    if (code && command_flag(call, "dry-run"))
        return code;
    /* Whatever directories were named, the agent that answers knows whether it runs with --dry-run. */
    bool rehearsal = jpath_flag(status, "rehearsal");
    progress_init(&l.progress, &call->out);
    bool has_volumes = !rehearsal && !l.releases && !has_left(&call->cfg);
    code = has_volumes && !moves ? refuse_volumes(call, err) : 0;
    if (!code && !rehearsal && !l.releases)
        code = leave_check_pods(call, status, &l.progress, findings, &drains_first, err);
    if (!code && has_volumes && moves)
        code = move_volumes(call, status, err);
    if (!code && command_flag(call, "force") && !rehearsal && !has_left(&call->cfg))
        code = confirm_reset(call, status, l.releases, findings, err);
    if (code || command_flag(call, "dry-run"))
        return code ? code : end_dry_run(&l, findings, err);
    /* A new master may lack the backups that this host is about to delete. */
    bool has_new_master = json_is_false(jpath_at(status, "repository.builtin.is_on_master"));
    if (has_new_master && !command_flag(call, "force") && !*jpath_text(status, "facts.error") &&
        backup_repository_rescue(call, err))
        return err->code;
    l.begun_ms = progress_now_ms();
    l.until_ms = l.begun_ms + timeout_ms;
    l.unit = !rehearsal && daemon_owns(&call->cfg);
    (void)kubeconfigs_read(call->cfg.state_dir, &l.kubeconfigs, NULL); /* the list goes */
    code = drains_first ? leave_drain(call, status, err) : 0;
    if (!code)
        code = leave_cluster(call, &l, err);
    if (!code && l.unit)
        code = daemon_remove(&call->cfg, err);
    if (!code) {
        tell_left(&l);
        tell_what_stays(&l, call);
    }
    return code;
}
