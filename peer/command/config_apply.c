#include "peer/command/config_apply.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/command/kubeconfig.h"
#include "peer/command/local.h"
#include "peer/command/rollout.h"
#include "protocol/base/mem.h"
#include "protocol/wire/config_task.h"

struct applying {
    struct rollout r;
    json_t *changes;         /* lines */
    size_t planes, kubelets; /* how many of the hosts were asked to change these */
    bool uploaded;
};

static void release_applying(struct applying *a)
{
    rollout_fini(&a->r);
    json_decref(a->changes);
}

static const json_t *host_at(const struct applying *a, size_t host)
{
    return json_array_get(a->r.hosts, host);
}

static int ask_host(const struct applying *a, size_t host, const char *task, struct err *err)
{
    return rollout_ask(&a->r, host_at(a, host), task, ROLLOUT_HOST_MS, NULL, err);
}

/* ---- before anything changes ---- */

static int check_hosts(const struct applying *a, struct err *err)
{
    char old[160] = "";
    for (size_t i = 0; i < json_array_size(a->r.hosts); i++) {
        int code = ask_host(a, i, CONFIG_TASK_CHECK, err);
        if (code && code != KPEER_EVERSION)
            return code;
        if (code)
            snprintf(old + strlen(old), sizeof old - strlen(old), "%s%s", old[0] ? ", " : "",
                     writer_text(host_at(a, i), "name"));
    }
    if (!old[0])
        return 0;
    err_set(err, KPEER_EVERSION, "an older kpeer runs on %s", old);
    return err_hint(err, "`sudo kpeer upgrade --kpeer`; " ROLLOUT_AGAIN);
}

static int stage_changes(struct applying *a, const char *file, bool dry_run, struct err *err)
{
    json_auto_t *answer = NULL;
    struct step step = {.kind = STEP_CONFIG_STAGE};
    cleanup_step struct step_result res = {0};
    int code = kubeconfig_fetch(a->r.call, &answer, err);
    const struct executor_staging staging = {file, writer_text(answer, "kubeconfig"), dry_run};
    mem_clip_text(step.endpoint, sizeof step.endpoint, writer_text(a->r.cluster, "endpoint"));
    mem_clip_text(step.pod_cidr, sizeof step.pod_cidr, writer_text(a->r.cluster, "pod_cidr"));
    mem_clip_text(step.service_cidr, sizeof step.service_cidr, writer_text(a->r.cluster, "service_cidr"));
    if (code == 0)
        code = local_step(&a->r.call->cfg, &step, &staging, &res, err);
    json_decref(a->changes);
    a->changes = code ? NULL : json_loadb((const char *)res.blob, res.blob_bytes, 0, NULL);
    return code;
}

static void show_changes(const struct applying *a)
{
    for (size_t i = 0; i < json_array_size(a->changes); i++) {
        char line[400];
        writer_safe(line, sizeof line, json_string_value(json_array_get(a->changes, i)));
        rollout_say(&a->r, NULL, line);
    }
}

/* ---- from host to host ---- */

static bool changes_kind(const struct applying *a, const char *kind)
{
    for (size_t i = 0; i < json_array_size(a->changes); i++)
        if (strncmp(json_string_value(json_array_get(a->changes, i)) + 2, kind, strlen(kind)) == 0)
            return true;
    return false;
}

static int upload_config(const struct applying *a, struct err *err)
{
    int code = ask_host(a, 0, CONFIG_TASK_UPLOAD, err);
    if (code == 0 && changes_kind(a, "KubeletConfiguration."))
        code = ask_host(a, 0, CONFIG_TASK_UPLOAD_KUBELET, err);
    if (code == 0 && changes_kind(a, "KubeProxyConfiguration."))
        code = ask_host(a, 0, CONFIG_TASK_UPLOAD_PROXY, err);
    return code;
}

/* The workers first move to another master's API server. One that cannot does so at its next health check. */
static int change_master(const struct applying *a, size_t master, struct err *err)
{
    char task[STEP_VERSION_BYTES];
    struct err ignored = {0};
    snprintf(task, sizeof task, CONFIG_TASK_AVOID "%s",
             writer_text(json_array_get(a->r.hosts, master), "address"));
    for (size_t i = a->r.masters; a->r.masters > 1 && i < json_array_size(a->r.hosts); i++)
        if (ask_host(a, i, task, &ignored) == KPEER_ECANCELED)
            return err_set(err, KPEER_ECANCELED, "%s", ignored.text);
    return ask_host(a, master, CONFIG_TASK_PLANE, err);
}

/* A host that fails has rolled itself back, so it is not counted. */
static int roll_out(struct applying *a, struct err *err)
{
    size_t kubelets = changes_kind(a, "KubeletConfiguration.") ? json_array_size(a->r.hosts) : 0;
    for (; a->planes < a->r.masters; a->planes++) {
        if (change_master(a, a->planes, err))
            return err->code;
        rollout_say(&a->r, host_at(a, a->planes), "the control plane has the new configuration");
    }
    a->uploaded = true;
    if (upload_config(a, err))
        return err->code;
    for (; a->kubelets < kubelets; a->kubelets++) {
        if (ask_host(a, a->kubelets, CONFIG_TASK_KUBELET, err))
            return err->code;
        rollout_say(&a->r, host_at(a, a->kubelets), "the kubelet has the new configuration");
    }
    return 0;
}

static int roll_back(const struct applying *a, struct err *err)
{
    int code = ask_host(a, 0, CONFIG_TASK_REVERT, err);
    if (code == 0 && a->uploaded)
        code = upload_config(a, err);
    for (size_t i = 0; code == 0 && i < a->kubelets; i++)
        code = ask_host(a, i, CONFIG_TASK_KUBELET, err);
    for (size_t i = 0; code == 0 && i < a->planes; i++)
        code = change_master(a, i, err);
    return code ? code : ask_host(a, 0, CONFIG_TASK_END, err);
}

static int apply_changes(struct applying *a, struct err *err)
{
    struct err why = {0};
    int code = roll_out(a, err);
    if (code == 0)
        return ask_host(a, 0, CONFIG_TASK_END, err);
    if (code == KPEER_ECANCELED)
        return err_hint(err, "the hosts may differ now: repeat this command to finish");
    if (roll_back(a, &why) != 0) {
        err_wrap(&why, "the rollback failed");
        rollout_say(&a->r, NULL, why.text);
        return err_hint(err, "`sudo kpeer why`; fix the cause, " ROLLOUT_AGAIN);
    }
    rollout_say(&a->r, NULL, "all hosts have the old configuration");
    if (!err->hint[0])
        err_hint(err, "correct the configuration, " ROLLOUT_AGAIN);
    return code;
}

static int plan_and_apply(struct applying *a, const char *file, bool dry_run, struct err *err)
{
    struct err ignored = {0};
    int code = ask_host(a, 0, CONFIG_TASK_BEGIN, err);
    if (code == 0)
        code = stage_changes(a, file, true, err);
    show_changes(a);
    if (code == 0 && !dry_run)
        code = rollout_take_backup(&a->r, err);
    if (code == 0 && !dry_run)
        code = stage_changes(a, file, false, err);
    if (code == 0 && !dry_run)
        return apply_changes(a, err);
    (void)ask_host(a, 0, CONFIG_TASK_CANCEL, &ignored);
    return code;
}

int config_apply(struct call *call, struct err *err)
{
    __attribute__((cleanup(release_applying))) struct applying a = {.r.call = call};
    bool dry_run = call->cfg.dry_run;
    char file[PATH_MAX];
    call->cfg.dry_run = false; /* the agent's setting has the same flag */
    if (geteuid() != 0) {
        err_set(err, KPEER_EREFUSED, "only root can change the cluster's configuration");
        return err_hint(err, "`sudo kpeer config apply`");
    }
    if (call->arg_count > 1 && !realpath(call->args[1], file))
        return err_errno(err, errno, "cannot read %s", call->args[1]);
    int code = rollout_list(&a.r, err);
    if (code == KPEER_ESTATE)
        return err_hint(err, "a new cluster takes /etc/kpeer/kubeadm.yaml: `sudo kpeer up`");
    if (code == 0)
        code = rollout_need_all(&a.r, err);
    if (code == 0)
        code = check_hosts(&a, err);
    if (code == 0)
        code = plan_and_apply(&a, call->arg_count > 1 ? file : NULL, dry_run, err);
    if (code)
        return code;
    if (writer_is_data(&call->out))
        return writer_value_new(&call->out,
                                json_pack("{s:O, s:b}", "changes", a.changes, "applied", !dry_run), err);
    rollout_say(&a.r, NULL,
                !dry_run                     ? "all hosts have this configuration"
                : json_array_size(a.changes) ? "nothing was changed; repeat it without --dry-run to apply it"
                                             : "there are no differences");
    return 0;
}
