/* Kernel features that the kubelet, runc and the pod network use: namespaces, seccomp, sysctls, interfaces.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/platform.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/probe.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define CONNTRACK_MAX      "/proc/sys/net/netfilter/nf_conntrack_max"
#define CONNTRACK_PER_CORE 32768L /* kube-proxy's defaults */
#define CONNTRACK_MIN      131072L

void check_module_hint(const struct check_run *s, const char *module, char next[static ERR_HINT_BYTES])
{
    enum platform_kind kind = platform_kind(s->ctx->cfg->root);
    char release[72];

    files_line(s->ctx, "/proc/sys/kernel/osrelease", release, sizeof(release));
    if (kind == PLATFORM_CONTAINER)
        text_format(next, ERR_HINT_BYTES, CHECK_ON_PARENT "`sudo modprobe %s`", HINT_WORD(module));
    else if (kind == PLATFORM_WSL)
        text_format(next, ERR_HINT_BYTES, "`sudo modprobe %s`; if it is not found, " CHECK_WSL_UPDATE,
                    HINT_WORD(module));
    else if (files_exists(s->ctx, "/lib/modules") && !files_exists(s->ctx, TEXTF("/lib/modules/%s", release)))
        text_format(next, ERR_HINT_BYTES,
                    "the running kernel's modules are missing, as after a kernel upgrade: restart this host");
    else
        text_format(next, ERR_HINT_BYTES, "`sudo modprobe %s`  # if it is not found, %s", HINT_WORD(module),
                    strstr(s->facts->os, "Ubuntu") ? "install the package linux-modules-extra for this kernel"
                                                   : "boot a kernel that has it");
}

/* Hardening guides set these limits to 0. */
static bool report_namespaces(struct check_run *s)
{
    static const char *const kinds[] = {"mnt", "net", "pid", "ipc", "uts"};
    char limit[24], next[ERR_HINT_BYTES];

    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        if (files_exists(s->ctx, "/proc/self/ns") &&
            !files_exists(s->ctx, TEXTF("/proc/self/ns/%s", kinds[i]))) {
            check_tell(s, FINDING_RED, "boot a kernel that has them", "this kernel has no %s namespaces",
                       kinds[i]);
            return true;
        }
        const char *path = TEXTF("/proc/sys/user/max_%s_namespaces", kinds[i]);
        if (files_line(s->ctx, path, limit, sizeof(limit)) && strcmp(limit, "0") == 0) {
            text_format(next, sizeof(next),
                        "`sudo sysctl -w user.max_%s_namespaces=16384`  # the same in /etc/sysctl.d",
                        HINT_WORD(kinds[i]));
            check_tell(s, FINDING_RED, next, "user.max_%s_namespaces is 0", kinds[i]);
            return true;
        }
    }
    return false;
}

/* As containerd tests it: a kernel with filters complains about the address instead. kubeadm's control plane
 * pods have a seccomp profile. */
static bool report_seccomp(struct check_run *s)
{
    if (s->ctx->cfg->root[0] || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, NULL, 0, 0) == 0 ||
        errno != EINVAL)
        return false;
    check_tell(s, s->role == STEP_ROLE_MASTER ? FINDING_RED : FINDING_WARN,
               "boot a kernel with CONFIG_SECCOMP_FILTER",
               "this kernel has no seccomp filters, so pods with a seccomp profile cannot start");
    return true;
}

/* Whether a sysctl has another value and cannot be opened for writing. */
static bool is_stuck(const struct exec_ctx *ctx, const char *path, long wanted)
{
    char value[24];

    if (!files_line(ctx, path, value, sizeof(value)) || strtol(value, NULL, 10) == wanted)
        return false;
    cleanup_fd int fd = open(exec_at(ctx, path), O_WRONLY | O_CLOEXEC);
    return fd < 0;
}

static long conntrack_max_for(int which_cpus)
{
    long wanted = CONNTRACK_PER_CORE * sysconf(which_cpus);

    return wanted > CONNTRACK_MIN ? wanted : CONNTRACK_MIN;
}

/* The kubelet and kube-proxy exit if they cannot set these. A kubelet that systemd does not start may have
 * other mounts than kpeer, so nothing is known about it. */
static bool report_sysctls(struct check_run *s)
{
    static const struct {
        const char *name;
        long value;
    } tunables[] = {{"vm/overcommit_memory", 1},
                    {"vm/panic_on_oom", 0},
                    {"kernel/panic", 10},
                    {"kernel/panic_on_oops", 1},
                    {"kernel/keys/root_maxkeys", 1000000},
                    {"kernel/keys/root_maxbytes", 25000000}};
    cleanup_free char *flags = files_text(s->ctx, "/etc/default/kubelet");
    flags = flags ? flags : files_text(s->ctx, "/etc/sysconfig/kubelet");
    bool tolerated = flags && strstr(flags, "KubeletInUserNamespace=true");
    long conntrack = conntrack_max_for(_SC_NPROCESSORS_ONLN);
    char init[32], next[ERR_HINT_BYTES];

    if (!s->ctx->is_root || !files_line(s->ctx, "/proc/1/comm", init, sizeof(init)) ||
        strcmp(init, "systemd") != 0)
        return false;
    for (size_t i = 0; i < COUNT_OF(tunables) && !tolerated && !s->member; i++) {
        const char *path = TEXTF("/proc/sys/%s", tunables[i].name);
        if (!is_stuck(s->ctx, path, tunables[i].value))
            continue;
        text_format(next, sizeof(next),
                    "make /proc/sys writable; or on the parent host: `sudo sysctl -w %s=%ld`",
                    HINT_WORD(tunables[i].name), tunables[i].value);
        check_tell(s, FINDING_RED, next, "the kubelet cannot set %s to %ld", path, tunables[i].value);
        return true;
    }
    if (s->member || !is_stuck(s->ctx, CONNTRACK_MAX, conntrack) ||
        !is_stuck(s->ctx, CONNTRACK_MAX, conntrack_max_for(_SC_NPROCESSORS_CONF)))
        return false;
    text_format(next, sizeof(next), "on the parent host: `sudo sysctl -w net.netfilter.nf_conntrack_max=%ld`",
                conntrack);
    check_tell(s, FINDING_WARN, next, "kube-proxy cannot set nf_conntrack_max to %ld, and may exit",
               conntrack);
    return true;
}

static const char *const link_types[] = {"bridge", "veth", "vxlan", "wireguard"};

static void try_links(const struct exec_ctx *ctx, const void *arg, struct probe_result *out)
{
    const char *ip = exec_tool(ctx, TOOL_IP), *backend = arg;
    const char *const commands[][12] = {
        {ip, "link", "add", "probe0", "type", "bridge", NULL},
        {ip, "link", "add", "probe1", "type", "veth", "peer", "name", "probe2", NULL},
        {ip, "link", "add", "probe3", "type", "vxlan", "id", "1", "dstport", "8472", NULL},
        {ip, "link", "add", "probe4", "type", "wireguard", NULL},
    };

    for (out->item = 0; out->item < COUNT_OF(commands); out->item++) {
        bool is_needed = out->item < 2 || strcmp(link_types[out->item], backend) == 0;

        if (is_needed && !probe_program(commands[out->item], NULL, out))
            return;
    }
}

static bool report_links(struct check_run *s, struct probe_result *result)
{
    struct cni_tunnel tunnel;
    char next[ERR_HINT_BYTES];

    cni_tunnel(s->ctx, &tunnel);
    probe_isolated(s->ctx, CLONE_NEWNET, try_links, tunnel.backend, result);
    if (result->outcome != PROBE_FAILS)
        return false;
    check_module_hint(s, link_types[result->item], next);
    if (strcmp(link_types[result->item], tunnel.backend) == 0)
        text_append(next, sizeof(next), "; ", "or on all hosts set flannel: {backend: host-gw}");
    check_tell_red(s, s->installs_modules, next, "cannot create a %s interface: %s", link_types[result->item],
                   result->reason);
    return true;
}

static void look_kernel(struct check_run *s)
{
    struct probe_result links;

    if (report_namespaces(s) || report_links(s, &links) || report_seccomp(s) || report_sysctls(s))
        return;
    if (links.outcome == PROBE_WORKS)
        check_tell(s, FINDING_GREEN, "", "namespaces, seccomp and the pod network's interfaces work");
    else
        check_tell(s, FINDING_GREEN, "", "creating interfaces was not tried: %s", links.reason);
}

const struct check check_kernel = {
    .name = "kernel",
    .why = "pods need that",
    .look = look_kernel,
};
