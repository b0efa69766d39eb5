#include <string.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/apps/loadbalancer/floating.h"
#include "peer/executor/apps/storage/hanging.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/cluster/power/power.h"
#include "protocol/wire/schema.h"

#define BOOT_ID         "/proc/sys/kernel/random/boot_id"
#define STOPPED_KUBELET "/run/kpeer-stopped-kubelet"
#define BOOT_BYTES      40
#define CALL_MS         30000

/* The operation shows the text before it asks for confirmation. */
static void note_dead_server(const struct exec_ctx *ctx, struct step_result *result)
{
    json_auto_t *dead = hanging_find_mounts(ctx, NULL);

    if (json_array_size(dead) > 0)
        text_format(result->text, sizeof result->text,
                    "%s: data that pods have not written there yet may be lost", jpath_text(dead, "0.fault"));
}

static int check_host(struct exec_ctx *ctx, const struct step *step, const char *boot,
                      struct step_result *result, struct err *err)
{
    if (!files_exists(ctx, "/run/systemd/system") || !exec_has_program("systemd-run"))
        return err_set(err, KPEER_EREFUSED, "kpeer can reboot or switch off only hosts that run systemd");
    if (files_exists(ctx, KUBE_ADMIN) && api_check_ready(ctx, step->address, CALL_MS, NULL) != 0) {
        err_set(err, KPEER_ESTATE, "its API server is not ready");
        return err_hint(err, "on that host: `sudo kpeer why`");
    }
    if (power_check_tools(ctx, &(struct err){0}) != 0) /* A reboot works without them. */
        text_format(result->text, sizeof result->text, "%s has no crictl, so poweroff cannot stop its pods",
                    step->node_name);
    note_dead_server(ctx, result);
    struct task_result checked = {.needs_reboot = packages_need_reboot(ctx)};
    memcpy(checked.boot, boot, sizeof checked.boot);
    return schema_encode(&task_result_schema, &checked, TASK_RESULT_BYTES, &result->blob, &result->blob_bytes,
                         err);
}

/* The delay lets the answer reach the command. */
static int schedule_verb(const char *verb, const char *delay, struct err *err)
{
    const char *const argv[] = {
        "systemd-run", "--quiet", "--collect", delay, "--timer-property=AccuracySec=100ms",
        "systemctl",   verb,      NULL};

    return spawn_do(&(struct spawn_request){.program = argv[0], .argv = argv, .timeout_ms = CALL_MS}, err);
}

static int reboot_host(struct exec_ctx *ctx, struct err *err)
{
    hanging_detach(ctx);
    int rc = schedule_verb("reboot", "--on-active=4s", err);

    if (rc == 0)
        floating_stand_down(ctx);
    return rc;
}

/* Masters wait longer, so they are last even if the command runs on a worker. */
static int switch_off(struct exec_ctx *ctx, struct err *err)
{
    hanging_detach(ctx);
    return schedule_verb("poweroff", files_exists(ctx, KUBE_ADMIN) ? "--on-active=12s" : "--on-active=4s",
                         err);
}

/* A running kubelet would start the containers again. */
static int stop_pods(struct exec_ctx *ctx, enum power_stage last, struct err *err)
{
    int rc = power_check_tools(ctx, err);

    if (rc == 0 && exec_systemctl(ctx, "is-active", "kubelet", NULL) == 0)
        rc = files_put(ctx, STOPPED_KUBELET, "", 0600, err);
    if (rc == 0)
        rc = exec_systemctl(ctx, "stop", "kubelet", err);
    return rc ? rc : power_stop_containers(ctx, last, err);
}

static int resume_pods(struct exec_ctx *ctx, struct err *err)
{
    int rc = files_exists(ctx, STOPPED_KUBELET) ? exec_systemctl(ctx, "start", "kubelet", err) : 0;

    return rc ? rc : file_remove(exec_at(ctx, STOPPED_KUBELET), err);
}

static int change_node(struct exec_ctx *ctx, const struct step *step, struct err *err)
{
    int rc = kube_need_admin(ctx, err);

    switch (rc ? TASK_NONE : step->task) {
    case TASK_POWER_DRAIN:
        return power_drain(ctx, step->node_name, step->force, err);
    case TASK_POWER_HOLD:
        return power_hold(ctx, step->node_name, err);
    case TASK_POWER_RELEASE:
        return power_release(ctx, step->node_name, err);
    case TASK_POWER_AWAIT:
        return power_await(ctx, step->node_name, err);
    default:
        return rc ? rc : err_set(err, KPEER_EVERSION, "this kpeer does not know that task");
    }
}

static int refuse_restarted(struct err *err)
{
    err_set(err, KPEER_ESTATE, "it has restarted in the meantime, and stays on");
    return err_hint(err, "when all hosts are ready: `sudo kpeer poweroff`");
}

int power_step(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    char boot[BOOT_BYTES];

    if (ctx->dry_run || !files_line(ctx, BOOT_ID, boot, sizeof boot))
        return err_set(err, KPEER_ESTATE, "cannot read " BOOT_ID);
    boot[TASK_BOOT_DIGITS] = 0;
    bool restarted = strcmp(step->boot, boot) != 0;
    switch (step->task) {
    case TASK_POWER_CHECK:
        return check_host(ctx, step, boot, result, err);
    case TASK_POWER_REBOOT:
        return restarted ? 0 : reboot_host(ctx, err);
    case TASK_POWER_STOP_APPLICATIONS:
        return restarted ? refuse_restarted(err) : stop_pods(ctx, POWER_APPLICATIONS, err);
    case TASK_POWER_STOP_SERVICES:
        return restarted ? refuse_restarted(err) : stop_pods(ctx, POWER_SERVICES, err);
    case TASK_POWER_STOP:
        return restarted ? refuse_restarted(err) : stop_pods(ctx, POWER_ALL, err);
    case TASK_POWER_OFF:
        return restarted ? refuse_restarted(err) : switch_off(ctx, err);
    case TASK_POWER_RESUME:
        return resume_pods(ctx, err);
    default:
        return change_node(ctx, step, err);
    }
}
