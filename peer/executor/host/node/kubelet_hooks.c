#include "peer/executor/host/node/kubelet_hooks.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/process.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/node/kubelet_defaults.h"

#define FILE_MODE 0644

#define START_TEXT                                                                                           \
    "# Written by kpeer: reserves memory for the system, and collects images before pods are evicted.\n"     \
    "[Service]\n"                                                                                            \
    "RuntimeDirectory=" KUBELET_HOOK_DIRECTORY "\n"                                                          \
    "ExecStartPre=-\"%s\" hook prestart\n"                                                                   \
    "EnvironmentFile=-" KUBELET_HOOK_FLAGS "\n"

/* systemd stops units in the reverse of this order, so the pods still have their runtime and their storage.
 */
#define STOP_TEXT                                                                                            \
    "# Written by kpeer: a host that shuts down first stops its pods.\n"                                     \
    "[Unit]\n"                                                                                               \
    "After=containerd.service crio.service cri-docker.service dbus.service remote-fs-pre.target\n"           \
    "[Service]\n"                                                                                            \
    "ExecStopPost=-\"%s\" hook poststop\n"                                                                   \
    "TimeoutStopSec=%d\n"

/* Each container is a scope. Without this order, systemd would stop it while the kubelet is still stopping,
 * and send SIGTERM to all of its processes. */
#define SCOPE_TEXT                                                                                           \
    "# Written by kpeer: at a shutdown, the kubelet's unit stops the containers.\n"                          \
    "[Unit]\n"                                                                                               \
    "Before=kubelet.service\n"
#define SCOPE_FILE "20-kpeer-shutdown.conf"

/* Such a directory applies to all scopes whose name has its prefix. */
static const struct runtime {
    const char *socket; /* a part of its path; Docker has none up to Kubernetes 1.23 */
    const char *scopes;
} runtimes[] = {{"containerd", "/etc/systemd/system/cri-containerd-.scope.d"},
                {"crio", "/etc/systemd/system/crio-.scope.d"},
                {"", "/etc/systemd/system/docker-.scope.d"}};

static bool takes_hooks(const struct exec_ctx *ctx)
{
    return !ctx->dry_run && !ctx->cfg->is_adopted && unit_systemd(ctx);
}

/* systemd refuses a whole unit whose program has one of these characters. */
static int find_program(char out[static PATH_MAX], struct err *err)
{
    int rc = process_own_path(out, err);

    if (rc != 0 || !strpbrk(out, "\"'\\%$*?[\n"))
        return rc;
    err_set(err, KPEER_EINVAL, "systemd cannot run kpeer from the path %s", out);
    return err_hint(err, "move kpeer to /usr/local/bin, then: `sudo kpeer up`");
}

/* A reload takes as long as starting a service, so several changes share one. */
static int put_drop_in(struct exec_ctx *ctx, const char *path, const char *text, bool *needs_reload,
                       struct err *err)
{
    cleanup_free char *old = files_text(ctx, path);

    if (old && strcmp(old, text) == 0)
        return 0;
    *needs_reload = true;
    return files_put(ctx, path, text, FILE_MODE, err);
}

int kubelet_hooks_add_defaults(struct exec_ctx *ctx, struct err *err)
{
    char program[PATH_MAX];
    bool needs_reload = false;

    if (!takes_hooks(ctx))
        return 0;
    int rc = find_program(program, err);
    if (rc == 0)
        rc = put_drop_in(ctx, KUBELET_START_HOOK, TEXTF(START_TEXT, program), &needs_reload, err);
    return rc || !needs_reload ? rc : exec_systemctl(ctx, "daemon-reload", NULL, err);
}

int kubelet_hooks_remove_defaults(struct exec_ctx *ctx, struct err *err)
{
    int rc = file_remove(exec_at(ctx, KUBELET_START_HOOK), err);

    return rc ? rc : exec_systemctl(ctx, "daemon-reload", NULL, err);
}

static int order_scopes(struct exec_ctx *ctx, bool *needs_reload, struct err *err)
{
    const char *socket = kubeadm_cri_socket(ctx);
    const struct runtime *runtime = runtimes;

    while (!strstr(socket, runtime->socket))
        runtime++;
    return put_drop_in(ctx, TEXTF("%s/" SCOPE_FILE, runtime->scopes), SCOPE_TEXT, needs_reload, err);
}

void kubelet_hooks_remove_scope_order(const struct exec_ctx *ctx)
{
    for (size_t i = 0; i < COUNT_OF(runtimes); i++)
        if (unlink(exec_at(ctx, TEXTF("%s/" SCOPE_FILE, runtimes[i].scopes))) == 0)
            (void)rmdir(exec_at(ctx, runtimes[i].scopes));
}

void kubelet_hooks_keep(struct exec_ctx *ctx)
{
    char program[PATH_MAX];
    struct err why = {0};
    bool needs_reload = false;

    if (!takes_hooks(ctx))
        return;
    int rc = find_program(program, &why);
    if (rc == 0)
        rc = put_drop_in(ctx, KUBELET_STOP_HOOK, TEXTF(STOP_TEXT, program, KUBELET_STOP_S), &needs_reload,
                         &why);
    if (rc == 0)
        rc = order_scopes(ctx, &needs_reload, &why);
    if (needs_reload && exec_systemctl(ctx, "daemon-reload", NULL, &why) != 0)
        rc = why.code;
    if (rc == 0 && files_exists(ctx, KUBELET_START_HOOK))
        rc = kubelet_hooks_add_defaults(ctx, &why);
    if (rc != 0)
        exec_say(ctx, "prove", -1, "cannot update the kubelet's drop-ins: %s", why.text);
}

int kubelet_hooks_write_flags(const struct exec_ctx *ctx, const char *config_args, struct err *err)
{
    if (!config_args || strchr(config_args, '\'')) {
        err_set(err, KPEER_ESTATE, "KUBELET_CONFIG_ARGS is not set as in kubeadm's drop-in for the kubelet");
        return err_hint(err, "compare it with 10-kubeadm.conf: `systemctl cat kubelet`");
    }
    const struct kubelet_defaults defaults = kubelet_defaults_choose(ctx);
    return files_put(ctx, KUBELET_HOOK_FLAGS,
                     TEXTF("KUBELET_CONFIG_ARGS='%s %s'\n", config_args, defaults.flags), FILE_MODE, err);
}
