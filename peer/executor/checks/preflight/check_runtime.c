/* The container runtime and the kubelet: there, running, started at boot. */
#include "peer/base/platform.h"
#include "peer/base/text.h"
#include "peer/executor/base/system/look.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/cri.h"
#include "peer/executor/checks/preflight/runtime.h"
#include "peer/executor/host/packages/packages.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define START_MS 20000
#define LOOK_MS  100

/* The units of the runtimes that kubelet can use. */
static const char *const units[] = {"containerd.service", "crio.service", "cri-docker.service"};

/* A socket stays when its runtime is killed, and is there when the runtime's CRI is off: so it is asked. */
static void look_container_runtime(struct check_run *s)
{
    const char *name = look_runtime(s->ctx);
    struct cri_status status;
    struct parse_unit unit;

    cri_ask(s, &status);
    if (status.state == CRI_OFF)
        check_tell_red(s, runtime_is_containerd(s) && !check_ignored(s->ctx->cfg, &check_containerd),
                       check_repair_or(s, CHECK_FIX), "%s runs, but not for Kubernetes: %s", name,
                       status.reason[0] ? status.reason : "its CRI is off, or too old");
    else if (status.state == CRI_SILENT)
        check_tell_red(s, true, check_repair_or(s, CHECK_FIX), "%s does not answer, though its socket exists",
                       name);
    else if (name && unit_find(s->ctx, units, COUNT_OF(units), &unit) < COUNT_OF(units) && unit_runs(&unit) &&
             !unit_enabled(&unit))
        check_tell(s, FINDING_WARN, check_repair_or(s, CHECK_FIX),
                   "the container runtime does not start at boot");
    else if (name)
        check_tell(s, FINDING_GREEN, "", "%s answers for containers", name);
    else if (unit_find(s->ctx, units, COUNT_OF(units), &unit) < COUNT_OF(units))
        check_tell_red(s, true, check_repair_or(s, CHECK_FIX),
                       "the container runtime does not run: no socket of containerd, CRI-O or cri-dockerd");
    else
        check_tell_red(s, s->installs_packages,
                       check_repair_or(s, s->ctx->cfg->packages.install
                                              ? "`sudo kpeer preflight --fix`"
                                              : PACKAGES_HINT(s->ctx, "install", "containerd")),
                       "there is no container runtime");
}

/* The first of these units that there is, is started; its socket comes a moment later. */
static int fix_container_runtime(struct check_run *s, struct err *err)
{
    const char *name = NULL;
    int code = KPEER_ENOTFOUND;

    for (size_t i = 0; i < COUNT_OF(units) && code == KPEER_ENOTFOUND; i++) {
        name = units[i];
        code = unit_set(s->ctx, name, UNIT_STARTED, err);
    }
    if (code == KPEER_ENOTFOUND)
        return err_set(err, code, "there is no container runtime to start");
    struct waiting wait =
        waiting_quietly(START_MS, LOOK_MS, TEXTF("see why: `sudo journalctl -u %s`", HINT_WORD(name)));
    while (code == 0 && !look_runtime(s->ctx))
        code = waiting_pause(s->ctx, &wait, err, "%s runs, but does not answer", name);
    s->stale = true;
    return code;
}

const struct check check_runtime = {
    .name = "runtime",
    .why = "kubelet starts containers through it",
    .mend = "start the container runtime, now and at boot",
    .kubeadm = "CRI ContainerRuntimeVersion",
    .by_packages = true, /* where there is none to start */
    .look = look_container_runtime,
    .fix = fix_container_runtime,
};

static void look_kubelet_enabled(struct check_run *s)
{
    struct parse_unit u;

    if (!unit_systemd(s->ctx) && platform_kind(s->ctx->cfg->root) == PLATFORM_WSL)
        check_tell(s, FINDING_RED,
                   "`printf '[boot]\\nsystemd=true\\n' | sudo tee -a /etc/wsl.conf`  # then in Windows: wsl "
                   "--shutdown",
                   "WSL runs this host without systemd, so nothing starts the kubelet");
    else if (!unit_systemd(s->ctx))
        check_tell(s, FINDING_GREEN, "", "no systemd here: kubelet is started by something else");
    else if (unit_read(s->ctx, "kubelet.service", &u, NULL))
        check_tell(s, FINDING_WARN, check_repair_or(s, "install the package kubelet"),
                   "there is no unit kubelet");
    else if (unit_enabled(&u))
        check_tell(s, FINDING_GREEN, "", "kubelet starts at boot");
    else
        check_tell(s, FINDING_WARN, check_repair_or(s, "`sudo systemctl enable kubelet`"),
                   "kubelet does not start at boot");
}

/* A kubelet without a configuration only starts over and over: init and join start it. */
static int fix_kubelet_enabled(struct check_run *s, struct err *err)
{
    return unit_set(s->ctx, "kubelet.service", UNIT_ENABLED, err);
}

const struct check check_kubelet_enabled = {
    .name = "kubelet-enabled",
    .why = "after a restart this Node would stay offline",
    .mend = "enable kubelet",
    .kubeadm = "Service-Kubelet",
    .look = look_kubelet_enabled,
    .fix = fix_kubelet_enabled,
};
