/* The controllers that kubelet limits pods with, and what switches one of them off. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/platform.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse.h"
#include "peer/executor/base/system/look.h"
#include "peer/executor/checks/preflight/check.h"
#include "protocol/base/hint.h"
#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"

#define CONTROLLERS_V2 "/sys/fs/cgroup/cgroup.controllers"
#define SWITCH_OFF     "cgroup_disable=memory"
#define SWITCH_ON      "cgroup_enable=memory"
#define V2_ALONE                                                                                             \
    "add systemd.unified_cgroup_hierarchy=1 to GRUB_CMDLINE_LINUX in /etc/default/grub, `sudo "              \
    "update-grub`, and restart"
#define V2_PARENT "boot the parent host with systemd.unified_cgroup_hierarchy=1"
#define V2_WSL                                                                                               \
    "in Windows, add kernelCommandLine=cgroup_no_v1=all to [wsl2] in .wslconfig, then: `wsl --shutdown`"
#define V2_GRUBBY "`sudo grubby --update-kernel=ALL --args=systemd.unified_cgroup_hierarchy=1`, and restart"

static const char *const controllers[] = {"cpu", "cpuset", "memory", "pids"};

/* The names of those that are missing: "memory, pids". */
static void list_missing(const char *unified, const char *legacy, char out[static 48])
{
    out[0] = 0;
    for (size_t i = 0; i < COUNT_OF(controllers); i++) {
        if (unified ? !parse_has_word(unified, controllers[i])
                    : !legacy || !parse_cgroup_enabled(legacy, controllers[i]))
            text_append(out, 48, ", ", "%s", controllers[i]);
    }
}

/* The Raspberry Pi's firmware switches the memory controller off, which a later word takes back; elsewhere a
 * word that somebody wrote has to go. */
static void say_memory(const struct exec_ctx *ctx, char *next, size_t bytes)
{
    /* From Ubuntu 25.10 on the firmware reads the first one; another one may still lie beside it. */
    static const char *const one_line[] = {"/boot/firmware/current/cmdline.txt", "/boot/firmware/cmdline.txt",
                                           "/boot/cmdline.txt"};
    static const char *const others[] = {"/etc/default/grub", "/boot/armbianEnv.txt", "/etc/kernel/cmdline",
                                         "/boot/extlinux/extlinux.conf"};
    const char *has = NULL;

    for (size_t i = 0; i < COUNT_OF(others); i++) {
        cleanup_free char *text = files_text(ctx, others[i]);

        if (text && strstr(text, SWITCH_OFF)) {
            text_format(next, bytes, "take %s out of %s%s, and restart this host", SWITCH_OFF, others[i],
                        i == 0 ? ", `sudo update-grub`" : "");
            return;
        }
    }
    for (size_t i = 0; i < COUNT_OF(one_line); i++) {
        cleanup_free char *text = files_text(ctx, one_line[i]);

        /* From Debian 12 on the last is a note that points to the one before. */
        if (!text || !strstr(text, "root="))
            continue;
        if (!strstr(text, SWITCH_ON)) {
            text_format(next, bytes, "`sudo sed -i '1s/\\s*$/ %s/' %s && sudo reboot`", SWITCH_ON,
                        HINT_WORD(one_line[i]));
            return;
        }
        if (!look_older_than_start(ctx, one_line[i])) {
            text_format(next, bytes, "`sudo reboot`  # %s is in %s already", SWITCH_ON, one_line[i]);
            return;
        }
        has = one_line[i]; /* the kernel was started since and has not got it: another file is read */
    }
    if (has)
        text_format(next, bytes, "add %s to the file that the firmware reads: not %s (see config.txt there)",
                    SWITCH_ON, has);
    else
        text_format(next, bytes,
                    "add %s to the kernel's command line (Raspberry Pi: to the one line of %s), and restart",
                    SWITCH_ON, one_line[1]);
}

/* The kubelet and runc create groups in each of these hierarchies. NULL: they can. */
static const char *find_unusable(const struct exec_ctx *ctx, bool unified, const char **problem)
{
    static const char *const v1[] = {
        "/sys/fs/cgroup/cpu",  "/sys/fs/cgroup/cpuacct", "/sys/fs/cgroup/cpuset", "/sys/fs/cgroup/memory",
        "/sys/fs/cgroup/pids", "/sys/fs/cgroup/devices", "/sys/fs/cgroup/freezer"};

    for (size_t i = 0; !ctx->cfg->root[0] && i < (unified ? 1 : COUNT_OF(v1)); i++) {
        const char *path = unified ? "/sys/fs/cgroup" : v1[i];

        if (access(TEXTF("%s/cgroup.procs", path), W_OK) && (errno == EROFS || errno == ENOENT)) {
            *problem = errno == EROFS ? "is read-only" : "is not mounted";
            return path;
        }
    }
    return NULL;
}

/* On a new host, the wanted version replaces the installed one. If none is wanted, kpeer installs a version
 * that needs cgroup v2 only where this check is ignored. NULL: the version is not known. */
static const struct kubernetes *find_version_to_run(const struct check_run *s)
{
    const struct executor_config *cfg = s->ctx->cfg;
    const char *installed = s->facts->kubernetes_version;

    if (s->member || !cfg->packages.install)
        return kubernetes_of(installed);
    if (wanted_minor(cfg->kubernetes_version, &(struct version){0}))
        return kubernetes_of(cfg->kubernetes_version);
    if (!installed[0] && check_ignored(cfg, s->check))
        return kubernetes_minor(s->ctx->minor ? s->ctx->minor : kubernetes_default());
    return kubernetes_of(installed);
}

static void look_cgroups(struct check_run *s)
{
    cleanup_free char *unified = files_text(s->ctx, CONTROLLERS_V2);
    cleanup_free char *legacy = files_text(s->ctx, "/proc/cgroups");
    const struct kubernetes *rules = find_version_to_run(s);
    char missing[48], next[200] = "enable them in the kernel";
    const char *problem = NULL, *unusable = find_unusable(s->ctx, unified, &problem);
    const char *use_v2 = check_platform_hint(
        s, files_exists(s->ctx, "/usr/sbin/grubby") ? V2_GRUBBY : V2_ALONE, V2_PARENT, V2_WSL);

    list_missing(unified, legacy, missing);
    if (unified && legacy && strstr(missing, "cpu") && parse_cgroup_is_v1(legacy, "cpu"))
        text_format(next, sizeof(next), "cgroup v1 has them: %s", use_v2);
    else if (platform_kind(s->ctx->cfg->root) != PLATFORM_MACHINE)
        text_format(next, sizeof(next), "%s",
                    check_platform_hint(s, "",
                                        "enable them on the parent host, and delegate them to this container",
                                        V2_WSL));
    else if (strstr(missing, "memory") && (unified || legacy))
        say_memory(s->ctx, next, sizeof(next));
    if (missing[0])
        check_tell(s, FINDING_RED, next, unified ? "cgroup v2 lacks %s" : "cgroup v1 lacks %s", missing);
    else if (!unified && rules && !rules->cgroup_v1)
        check_tell_red(s, s->ctx->minor && s->ctx->minor != rules->minor, use_v2,
                       "this host has cgroup v1, but this Kubernetes version requires v2");
    else if (unusable)
        check_tell(s, FINDING_RED, "mount it read-write; in a container, allow that on the parent host",
                   "%s %s", unusable, problem);
    else
        check_tell(s, FINDING_GREEN, "", "%s with all required controllers",
                   unified ? "cgroup v2" : "cgroup v1");
}

const struct check check_cgroups = {
    .name = CGROUPS_CHECK,
    .why = "the kubelet needs cgroups to enforce limits",
    .kubeadm = CGROUPS_KUBEADM,
    .look = look_cgroups,
};
