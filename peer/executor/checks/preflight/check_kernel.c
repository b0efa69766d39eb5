/* Kernel modules and settings: now, and after the next start. */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/platform.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse_boot.h"
#include "peer/executor/base/system/look.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/packages/packages.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define MODULES_FILE "/etc/modules-load.d/kpeer.conf"
#define MODULES_TEXT                                                                                         \
    "# Written by kpeer; \"kpeer leave\" takes it away.\n"                                                   \
    "overlay\n"                                                                                              \
    "br_netfilter\n"
#define SYSCTL_FILE "/etc/sysctl.d/99-kpeer.conf"
#define SYSCTL_TEXT                                                                                          \
    "# Written by kpeer; \"kpeer leave\" takes it away.\n"                                                   \
    "net.bridge.bridge-nf-call-iptables = 1\n"                                                               \
    "net.bridge.bridge-nf-call-ip6tables = 1\n"                                                              \
    "net.ipv4.ip_forward = 1\n"

#define MODPROBE   "`sudo modprobe -a overlay br_netfilter`"
#define IP_FORWARD "/proc/sys/net/ipv4/ip_forward"
#define BRIDGE_4   "/proc/sys/net/bridge/bridge-nf-call-iptables"
#define BRIDGE_6   "/proc/sys/net/bridge/bridge-nf-call-ip6tables"

static const char *const modules[] = {"overlay", "br_netfilter"};

/* kpeer prepares its own hosts for any pod network. An adopted host needs only what its network uses. */
static bool needs_bridge(const struct check_run *s)
{
    return !s->ctx->cfg->is_adopted || !cni_is_routed(s->ctx);
}

static size_t count_modules(const struct check_run *s)
{
    return needs_bridge(s) ? COUNT_OF(modules) : 1;
}

/* Loaded, or built into the kernel: what it brings is there. */
static bool module_works(const struct exec_ctx *ctx, const char *module)
{
    cleanup_free char *known = NULL;

    if (strcmp(module, "br_netfilter") == 0)
        return files_exists(ctx, "/proc/sys/net/bridge");
    known = files_text(ctx, "/proc/filesystems");
    return known && parse_filesystem_known(known, module);
}

/* modprobe knows of no module where the kernel's are not here, as in a container. */
static bool is_not_installed(struct exec_ctx *ctx, const char *module)
{
    const char *const argv[] = {"", "-n", "--", module, NULL};
    cleanup_result struct spawn_result res = {0};

    return mend_run(ctx, TOOL_MODPROBE, argv, true, &res, NULL) && res.errout &&
           strstr(res.errout, TEXTF("%s not found", module)) &&
           (!strstr(res.errout, "in directory") || files_exists(ctx, "/lib/modules"));
}

static bool is_unavailable(struct exec_ctx *ctx, const char *module)
{
    return !module_works(ctx, module) && is_not_installed(ctx, module);
}

/* Flannel's tunnel is made by it, long after the cluster was founded. */
static bool lacks_vxlan(struct exec_ctx *ctx)
{
    struct cni_tunnel tunnel;

    cni_tunnel(ctx, &tunnel);
    return strcmp(tunnel.backend, "vxlan") == 0 && !files_exists(ctx, "/sys/module/vxlan") &&
           is_not_installed(ctx, "vxlan");
}

static void look_modules(struct check_run *s)
{
    char missing[48] = "", next[ERR_HINT_BYTES];
    bool has_package = packages_modules_hint(s->ctx, next);
    bool lacks_bridge = needs_bridge(s) && is_unavailable(s->ctx, "br_netfilter");

    s->installs_modules = has_package && lacks_bridge && !check_ignored(s->ctx->cfg, s->check);
    if (lacks_vxlan(s->ctx)) {
        const char *install = strstr(s->facts->os, "Ubuntu")
                                  ? "`sudo apt-get install linux-modules-extra-$(uname -r)`"
                                  : "start a kernel that has it";

        check_tell_red(
            s, s->installs_modules,
            TEXTF("%s; or on all hosts set flannel: {backend: host-gw}",
                  check_platform_hint(s, install, CHECK_ON_PARENT "`sudo modprobe vxlan`", CHECK_WSL_UPDATE)),
            "this kernel has no module vxlan, which %s's tunnel needs", cni_of(s->ctx)->name);
        return;
    }

    for (size_t i = 0; i < count_modules(s); i++) {
        if (!module_works(s->ctx, modules[i]))
            text_append(missing, sizeof(missing), ", ", "%s", modules[i]);
    }
    if (!missing[0])
        check_tell(s, FINDING_GREEN, "",
                   needs_bridge(s) ? "overlay and br_netfilter are loaded" : "overlay is loaded");
    else if (has_package && lacks_bridge)
        check_tell_red(s, true, next, "this kernel's module br_netfilter is not installed");
    else
        check_tell_red(s, !lacks_bridge && !is_unavailable(s->ctx, "overlay"),
                       check_platform_hint(s, MODPROBE, CHECK_ON_PARENT MODPROBE, MODPROBE), "not loaded: %s",
                       missing);
}

int check_load_module(struct exec_ctx *ctx, const char *module, struct err *err)
{
    struct journal_deed d = {.kind = DEED_MODULE, .before = "absent", .after = "loaded"};
    const char *const argv[] = {"", "--", module, NULL};
    int code;

    snprintf(d.name, sizeof(d.name), "%s", module);
    code = journal_note_deed(ctx->journal, &d, err);
    if (code == 0)
        code = mend_do(ctx, TOOL_MODPROBE, argv, err);
    if (code == KPEER_EIO && packages_install_modules(ctx, err))
        return err->code;
    if (code == KPEER_EIO &&
        (packages_has(ctx, "kernel-modules-extra") || packages_has(ctx, "kernel-uek-modules-extra")))
        code = mend_do(ctx, TOOL_MODPROBE, argv, err);
    if (code == KPEER_EIO)
        err_hint(err, "does this kernel have the module %s? In a container, load it on the parent host",
                 module);
    return code;
}

static int fix_modules(struct check_run *s, struct err *err)
{
    int code = 0;

    for (size_t i = 0; i < count_modules(s) && code == 0; i++) {
        if (!module_works(s->ctx, modules[i]))
            code = check_load_module(s->ctx, modules[i], err);
    }
    return code;
}

const struct check check_modules = {
    .name = "modules",
    .why = "containers and Services depend on them",
    .mend = "load overlay and br_netfilter",
    .look = look_modules,
    .fix = fix_modules,
};

/* Whether a file of any of systemd's folders, or Debian's /etc/modules, names the module. */
static bool loaded_at_boot(const struct exec_ctx *ctx, const char *module)
{
    static const char *const dirs[] = {"/etc/modules-load.d", "/run/modules-load.d",
                                       "/usr/lib/modules-load.d", NULL};
    cleanup_free char *own = files_text(ctx, "/etc/modules");
    bool named = own && parse_names_module(own, module);
    char path[PATH_MAX] = "";

    while (!named && look_next_drop_in(ctx, dirs, "", path)) {
        cleanup_free char *text = files_text(ctx, path);

        named = parse_names_module(text, module);
    }
    return named;
}

/* Works without being a loaded module: it is built in and needs nobody to load it. */
static bool built_in(const struct exec_ctx *ctx, const char *module)
{
    cleanup_free char *loaded = files_text(ctx, "/proc/modules");

    return module_works(ctx, module) && !(loaded && parse_names_module(loaded, module));
}

bool check_has_module_at_boot(const struct exec_ctx *ctx, const char *module)
{
    cleanup_free char *loaded = files_text(ctx, "/proc/modules");

    return loaded_at_boot(ctx, module) || !loaded || !parse_names_module(loaded, module);
}

static void look_modules_boot(struct check_run *s)
{
    char next[ERR_HINT_BYTES];

    for (size_t i = 0; i < count_modules(s); i++) {
        if (loaded_at_boot(s->ctx, modules[i]) || built_in(s->ctx, modules[i]))
            continue;
        text_format(next, sizeof(next), "`echo %s | sudo tee -a /etc/modules-load.d/kubernetes.conf`",
                    HINT_WORD(modules[i]));
        check_tell(s, FINDING_WARN, next, "nothing loads %s at boot", modules[i]);
        return;
    }
    check_tell(s, FINDING_GREEN, "",
               !needs_bridge(s) ? "overlay is loaded after a reboot"
               : platform_kind(s->ctx->cfg->root) == PLATFORM_CONTAINER
                   ? "the parent host must load overlay and br_netfilter at boot"
                   : "overlay and br_netfilter are loaded after a reboot");
}

static int fix_modules_boot(struct check_run *s, struct err *err)
{
    return mend_lines(s->ctx, MODULES_FILE, MODULES_TEXT, 0644, err);
}

const struct check check_modules_boot = {
    .name = "modules-boot",
    .why = "after a restart this host would not work",
    .mend = "name overlay and br_netfilter in " MODULES_FILE,
    .look = look_modules_boot,
    .fix = fix_modules_boot,
};

static bool is_set(const struct check_run *s, const char *path)
{
    char value[16];

    return files_line(s->ctx, path, value, sizeof(value)) && strcmp(value, "1") == 0;
}

static void look_switch(struct check_run *s, const char *path, const char *absent_next, const char *next)
{
    bool loads_module = s->check == &check_bridge && !check_ignored(s->ctx->cfg, &check_modules);
    char value[16];

    if (!files_line(s->ctx, path, value, sizeof(value)))
        check_tell_red(s, loads_module, absent_next, "%s is not there", path);
    else if (strcmp(value, "1") != 0)
        check_tell_red(s, access(exec_at(s->ctx, path), W_OK) == 0, next, "%s is %.15s", path, value);
    else
        check_tell(s, FINDING_GREEN, "", "%s is 1", path);
}

/* The kernel goes by the switch of the incoming interface, which a network manager may turn off. */
static bool report_interface(struct check_run *s)
{
    cleanup_dir DIR *d = opendir(exec_at(s->ctx, "/proc/sys/net/ipv4/conf"));
    char value[16];

    for (const struct dirent *e; d && (e = readdir(d)) != NULL;) {
        const char *key = TEXTF("net/ipv4/conf/%s/forwarding", e->d_name);

        if (strcmp(e->d_name, "lo") != 0 &&
            files_line(s->ctx, TEXTF("/proc/sys/%s", key), value, sizeof(value)) && strcmp(value, "0") == 0) {
            check_tell(s, FINDING_WARN,
                       TEXTF("`sudo sysctl -w %s=1`  # if pod traffic uses that interface", HINT_WORD(key)),
                       "%s is 0", key);
            return true;
        }
    }
    return false;
}

static void look_ip_forward(struct check_run *s)
{
    if (!is_set(s, IP_FORWARD) || !report_interface(s))
        look_switch(s, IP_FORWARD, "is /proc mounted?", "`sudo sysctl -w net.ipv4.ip_forward=1`");
}

static int fix_ip_forward(struct check_run *s, struct err *err)
{
    return mend_sysctl(s->ctx, IP_FORWARD, "1", err);
}

const struct check check_ip_forward = {
    .name = "ip-forward",
    .why = "pods reach other hosts only if this one forwards",
    .mend = "set net.ipv4.ip_forward to 1",
    .kubeadm = "FileContent--proc-sys-net-ipv4-ip_forward",
    .look = look_ip_forward,
    .fix = fix_ip_forward,
};

/* A kernel without IPv6 has no switch for it, and needs none. */
static void look_bridge(struct check_run *s)
{
    bool six = !files_exists(s->ctx, BRIDGE_6) || is_set(s, BRIDGE_6);

    if (!needs_bridge(s)) {
        check_tell(s, FINDING_GREEN, "", "the pod network uses no bridge");
        return;
    }
    look_switch(
        s, six || !is_set(s, BRIDGE_4) ? BRIDGE_4 : BRIDGE_6,
        check_platform_hint(s, MODPROBE, CHECK_ON_PARENT MODPROBE, MODPROBE),
        "`sudo sysctl -w net.bridge.bridge-nf-call-iptables=1 net.bridge.bridge-nf-call-ip6tables=1`");
}

static int fix_bridge(struct check_run *s, struct err *err)
{
    int code = mend_sysctl(s->ctx, BRIDGE_4, "1", err);

    if (code == 0 && files_exists(s->ctx, BRIDGE_6))
        code = mend_sysctl(s->ctx, BRIDGE_6, "1", err);
    return code;
}

const struct check check_bridge = {
    .name = "bridge-netfilter",
    .why = "Services work only if bridged packets pass iptables",
    .mend = "set net.bridge.bridge-nf-call-iptables and -ip6tables to 1",
    .kubeadm = "FileContent--proc-sys-net-bridge-bridge-nf-call-iptables "
               "FileContent--proc-sys-net-bridge-bridge-nf-call-ip6tables",
    .look = look_bridge,
    .fix = fix_bridge,
};

/* Where each setting comes from at boot. */
struct boot_value {
    char value[16];
    char file[96];
};

static void read_settings(const struct exec_ctx *ctx, const char *path, const char *key, struct boot_value *v)
{
    cleanup_free char *text = files_text(ctx, path);

    if (text && parse_sysctl_value(text, key, v->value, sizeof(v->value)))
        mem_clip_text(v->file, sizeof(v->file), path);
}

/* The value that a key has after the next start, and the file it is from: files in order of their names,
 * whatever the folder. systemd reads /etc/sysctl.conf only where a link in /etc/sysctl.d leads to it, which
 * Debian 13 no longer has; without systemd it is read last. */
static void value_at_boot(const struct exec_ctx *ctx, const char *key, struct boot_value *v)
{
    static const char *const dirs[] = {"/etc/sysctl.d", "/run/sysctl.d", "/usr/local/lib/sysctl.d",
                                       "/usr/lib/sysctl.d", NULL};
    char path[PATH_MAX] = "";

    memset(v, 0, sizeof(*v));
    while (look_next_drop_in(ctx, dirs, "", path))
        read_settings(ctx, path, key, v);
    if (!unit_systemd(ctx))
        read_settings(ctx, "/etc/sysctl.conf", key, v);
}

static void look_sysctl_boot(struct check_run *s)
{
    static const char *const keys[] = {"net.ipv4.ip_forward", "net.bridge.bridge-nf-call-iptables",
                                       "net.bridge.bridge-nf-call-ip6tables"};
    struct boot_value v;
    char next[ERR_HINT_BYTES];
    size_t count = needs_bridge(s) ? COUNT_OF(keys) : 1;

    for (size_t i = 0; i < count; i++) {
        value_at_boot(s->ctx, keys[i], &v);
        if (strcmp(v.value, "1") == 0)
            continue;
        text_format(next, sizeof(next), "`echo %s=1 | sudo tee -a /etc/sysctl.d/90-kubernetes.conf`",
                    HINT_WORD(keys[i]));
        if (v.value[0])
            check_tell(s, FINDING_WARN, "remove the line from that file: it overrides kpeer's setting",
                       "%.40s is %.8s at boot by %.40s", keys[i], v.value, v.file);
        else
            check_tell(s, FINDING_WARN, next, "nothing sets %.40s at boot", keys[i]);
        return;
    }
    check_tell(s, FINDING_GREEN, "", "the kernel settings persist after a reboot");
}

static int fix_sysctl_boot(struct check_run *s, struct err *err)
{
    /* openEuler turns forwarding off in 99-sysctl.conf, so kpeer's file must sort after that one. */
    const char *path = strstr(s->facts->os, "openEuler") ? "/etc/sysctl.d/99-sysctl.kpeer.conf" : SYSCTL_FILE;

    return mend_lines(s->ctx, path, SYSCTL_TEXT, 0644, err);
}

const struct check check_sysctl_boot = {
    .name = "sysctl-boot",
    .why = "after a reboot, pods would be unreachable",
    .mend = "write the kernel settings to /etc/sysctl.d",
    .look = look_sysctl_boot,
    .fix = fix_sysctl_boot,
};
