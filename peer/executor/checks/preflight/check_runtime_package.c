/* Whether the container runtime is the one that packages.runtime names, and one that kpeer can use. */
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/look.h"
#include "peer/executor/checks/preflight/cri.h"
#include "peer/executor/checks/preflight/runtime.h"
#include "peer/executor/host/packages/packages.h"

#define FIX           "`sudo kpeer preflight --fix`"
#define ONE_AT_A_TIME "on one host at a time: " FIX
#define START_MS      60000
#define POLL_MS       500

static bool is_swap_due(struct exec_ctx *ctx)
{
    return ctx->cfg->packages.runtime == RUNTIME_CONTAINERD_IO && packages_has(ctx, "containerd");
}

/* containerd's RELEASES.md supports upgrades from 1.6 to 1.7 and 2.0, and to 2.3 only from 1.7. */
static const char *swap_caution(const struct check_run *s)
{
    return text_after(s->facts->runtime, "containerd 1.") && !text_after(s->facts->runtime, "containerd 1.7")
               ? "; from this version, drain the host first and reboot it afterwards"
               : "";
}

static void look_runtime_package(struct check_run *s)
{
    if (is_swap_due(s->ctx))
        check_tell(s, FINDING_WARN, TEXTF(ONE_AT_A_TIME "%s", swap_caution(s)),
                   "this host has the distribution's containerd");
}

static int await_containerd(void *arg, struct err *err)
{
    const struct check_run *s = arg;
    uint64_t until_ms = clock_ms() + START_MS;
    struct cri_status status;

    exec_say(s->ctx, "fix", -1, "waiting for the new containerd");
    do {
        if (exec_pause(s->ctx, POLL_MS, err))
            return err->code;
        cri_ask(s, &status);
        /* Before a host joins, the check of containerd's configuration enables CRI. */
        if (status.state == CRI_UP || (status.state == CRI_OFF && !s->member) ||
            (status.state == CRI_UNKNOWN && look_runtime(s->ctx)))
            return 0;
    } while (status.state != CRI_OFF && clock_ms() < until_ms);
    err_set(err, KPEER_EIO, "the new containerd does not work%s%s", status.reason[0] ? ": " : "",
            status.reason);
    return err_hint(err, "see why: `sudo journalctl -u containerd`");
}

/* containerd.io has runc in /usr/bin. If a shim cannot run its runc, containerd abandons its running
 * containers. */
static int check_runc_path(const struct check_run *s, struct err *err)
{
    struct cri_config config;

    if (!cri_read_config(s, &config) ||
        (strcmp(config.runc, "/usr/sbin/runc") != 0 && strcmp(config.runc, "/sbin/runc") != 0))
        return 0;
    err_set(err, KPEER_EREFUSED, "containerd uses %s, which containerd.io does not have", config.runc);
    return err_hint(err, "remove BinaryName from containerd's configuration, and reboot this host");
}

/* Never by the agent: all hosts might do it at once, or at the first start of a newer kpeer. */
static int fix_runtime_package(struct check_run *s, struct err *err)
{
    if (!s->ctx->cfg->by_command) {
        err_set(err, KPEER_EREFUSED, "an installed runtime is not replaced automatically");
        return err_hint(err, ONE_AT_A_TIME);
    }
    s->stale = true;
    int code = runtime_check_restart(s, "containerd.service", err);
    if (code == 0)
        code = check_runc_path(s, err);
    return code ? code
                : packages_swap_runtime(s->ctx, s->facts->kubernetes_version, await_containerd, s, err);
}

const struct check check_runtime_package = {
    .name = "runtime-package",
    .why = "packages.runtime asks for containerd.io",
    .mend = "replace the package containerd by containerd.io",
    .look = look_runtime_package,
    .fix = fix_runtime_package,
};

/* The default, containerd, stands for any runtime that is installed. */
static bool is_setting_ignored(const struct check_run *s)
{
    enum packages_runtime wanted = s->ctx->cfg->packages.runtime;

    return (wanted == RUNTIME_CONTAINERD_IO && !packages_has(s->ctx, "containerd.io")) ||
           (wanted == RUNTIME_CRIO && !files_has_program(s->ctx, "crio")) ||
           (wanted == RUNTIME_DOCKER && !files_has_program(s->ctx, "dockerd"));
}

static void look_runtime_version(struct check_run *s)
{
    if (!s->facts->runtime[0] || is_swap_due(s->ctx))
        return;
    if (is_setting_ignored(s))
        check_tell(s, FINDING_WARN, "remove that setting, or uninstall the runtime before this host joins",
                   "packages.runtime has no effect, because %s is installed", s->facts->runtime);
    else if (text_after(s->facts->runtime, "containerd 2.4.0")) /* containerd#14185 */
        check_tell(s, FINDING_WARN, "install a later containerd, or 2.3",
                   "the ctr of containerd 2.4.0 cannot run etcdctl, so a master's backups and restores fail");
}

const struct check check_runtime_version = {
    .name = "runtime-version",
    .why = "kpeer keeps an installed runtime",
    .look = look_runtime_version,
};
