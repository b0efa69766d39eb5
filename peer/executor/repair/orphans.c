/* Containers outlive containerd. If it has forgotten them, the kubelet starts each a second time. */
#include <fnmatch.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/repair/node.h"
#include "protocol/base/mem.h"

#define POLL_MS  500
#define GRACE_MS 30000 /* Kubernetes' default */
#define CALL_MS  20000
#define ID_BYTES 65

/* If containerd stops while it creates a container, `runc init` can stay behind. It never starts anything. */
#define NO_APPLICATION "Name:\t@(pause|runc|runc:?[0-2]:+([A-Z])?)\n*"

/* Whether the process is a shim of this containerd's pods. `id` gets its sandbox. */
static bool is_shim(const struct exec_ctx *ctx, long pid, char id[static ID_BYTES])
{
    cleanup_free char *line = NULL;
    size_t n = 0;

    if (files_read(ctx, TEXTF("/proc/%ld/cmdline", pid), FILES_TEXT_MAX, &line, &n, NULL) ||
        !strstr(line, "containerd-shim"))
        return false;
    for (size_t i = 0; i < n; i++)
        if (!line[i])
            line[i] = ' ';
    cleanup_free char *status = files_text(ctx, TEXTF("/proc/%ld/status", pid));
    return status && strstr(status, TEXTF("NSpid:\t%ld\n", pid)) && /* not of a cluster in a container */
           strstr(line, "/run/containerd/containerd.sock") &&
           sscanf(line, "%*s -namespace k8s.io -id %64s", id) == 1;
}

static bool is_in_pod(const struct exec_ctx *ctx, long pid)
{
    cleanup_free char *groups = files_text(ctx, TEXTF("/proc/%ld/cgroup", pid));
    return groups && strstr(groups, ":/kubepods");
}

enum process_kind {
    PROCESS_MAIN = 1,  /* of a container */
    PROCESS_OTHER = 2, /* their children, and pause, whose exit kills all that share its PID namespace */
    PROCESS_SHIM = 4,
};

static unsigned classify_process(const struct exec_ctx *ctx, long pid, char id[static ID_BYTES])
{
    cleanup_free char *status = files_text(ctx, TEXTF("/proc/%ld/status", pid));
    const char *field = status ? strstr(status, "\nPPid:") : NULL;

    if (!field || (strstr(status, "\nState:\tZ") && strstr(status, "\nThreads:\t1\n")))
        return 0;
    long parent = strtol(strchr(field, ':') + 1, NULL, 10);
    if (is_shim(ctx, pid, id))
        return PROCESS_SHIM;
    bool has_shim = is_shim(ctx, parent, id);
    if (!has_shim && (!is_in_pod(ctx, pid) || is_in_pod(ctx, getpid())))
        return 0;
    return (has_shim || parent == 1) && fnmatch(NO_APPLICATION, status, FNM_EXTMATCH) != 0 ? PROCESS_MAIN
                                                                                           : PROCESS_OTHER;
}

/* Signals the processes of these kinds, except those of `known` sandboxes. Returns one of them, or 0. */
static long signal_processes(const struct exec_ctx *ctx, unsigned kinds, int number, const char *known)
{
    cleanup_list struct file_list all = file_list(exec_at(ctx, "/proc"), "[1-9]*");
    long found = 0;

    for (size_t i = 0; i < all.count; i++) {
        long pid = strtol(all.of[i].name, NULL, 10);
        char id[ID_BYTES] = "";
        if ((classify_process(ctx, pid, id) & kinds) && !(known && strstr(known, id)) &&
            !kill((pid_t)pid, number))
            found = pid;
    }
    return found;
}

bool orphans_exist(const struct exec_ctx *ctx, const char *known)
{
    return signal_processes(ctx, PROCESS_MAIN, 0, known) != 0;
}

static int wait_for_exit(struct exec_ctx *ctx, unsigned kinds, int number, struct err *err)
{
    struct waiting wait = waiting_quietly(GRACE_MS, POLL_MS, "reboot that host, then: `sudo kpeer repair`");
    int code = 0;

    for (long pid; code == 0 && (pid = signal_processes(ctx, kinds, number, NULL)) != 0;)
        code = waiting_pause(ctx, &wait, err, "process %ld of a pod is still running", pid);
    return code;
}

/* An old rule for a hostPort would hide the new one. portmap deletes by ID, but only if it gets a mapping. */
static void release_address(const struct exec_ctx *ctx, const char *reservation)
{
    static const char config[] =
        "{\"cniVersion\":\"0.3.1\",\"name\":\"cbr0\",\"runtimeConfig\":{\"portMappings\":"
        "[{\"hostPort\":1,\"containerPort\":1,\"protocol\":\"tcp\"}]}}";
    cleanup_free char *id = file_text(reservation, PATH_MAX);
    const char *const env[] = {"CNI_COMMAND=DEL", "CNI_IFNAME=eth0", "CNI_PATH=/opt/cni/bin",
                               TEXTF("CNI_CONTAINERID=%.64s", id ? id : ""), NULL};
    const struct spawn_request request = {exec_at(ctx, "/opt/cni/bin/portmap"),
                                          (const char *const[]){"portmap", NULL},
                                          config,
                                          strlen(config),
                                          .env = env,
                                          .timeout_ms = CALL_MS};

    (void)spawn_do(&request, NULL);
    (void)unlink(reservation);
}

int orphans_stop(struct exec_ctx *ctx, struct err *err)
{
    exec_say(ctx, "repair", -1, "stopping the pods on this host");
    (void)signal_processes(ctx, PROCESS_MAIN, SIGTERM, NULL);
    if (wait_for_exit(ctx, PROCESS_MAIN, 0, NULL) == KPEER_ECANCELED)
        return err_set(err, KPEER_ECANCELED, "canceled");
    if (wait_for_exit(ctx, (unsigned)PROCESS_MAIN | PROCESS_OTHER, SIGKILL, err) ||
        wait_for_exit(ctx, PROCESS_SHIM, SIGKILL, err))
        return err->code;
    if (!cni_of(ctx)->managed)
        return 0;
    cleanup_list struct file_list links =
        file_list(exec_at(ctx, "/sys/class/net/" CNI_BRIDGE "/brif"), "veth*");
    cleanup_list struct file_list addresses = file_list(exec_at(ctx, POD_ADDRESSES), "[0-9]*");
    for (size_t i = 0; i < links.count; i++)
        (void)exec_do(ctx, TOOL_IP, (const char *const[]){"", "link", "delete", links.of[i].name, NULL},
                      CALL_MS, NULL);
    for (size_t i = 0; i < addresses.count; i++)
        release_address(ctx, addresses.of[i].path);
    return 0;
}
