/* Whether the directories of the kubelet, the runtime and the pod network are on file systems that work. */
#include <errno.h>
#include <limits.h>
#include <linux/magic.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/mounts.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse_boot.h"
#include "peer/executor/base/system/look.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/probe.h"
#include "peer/executor/checks/preflight/runtime.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/packages/packages.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define CNI_BINS    "/opt/cni/bin"
#define KUBELET_DIR "/var/lib/kubelet"
#define SHARE_ROOT  "`sudo mount --make-rshared /`  # and at each boot, "
#define DUMP_MS     15000

/* The directory itself if it exists, else the one in which it will be created; below the root. */
static void find_existing(const struct exec_ctx *ctx, const char *path, char out[static PATH_MAX])
{
    struct stat st;

    snprintf(out, PATH_MAX, "%s", path);
    while (out[1] && lstat(exec_at(ctx, out), &st) && (errno == ENOENT || errno == ENOTDIR)) {
        char *slash = strrchr(out, '/');

        slash[slash == out] = '\0';
    }
}

static void write_remount(const char *option, const char *directory, char next[static ERR_HINT_BYTES])
{
    text_format(next, ERR_HINT_BYTES,
                "`sudo mount -o remount,%s \"$(findmnt -nfo TARGET -T %s)\"`  # the same in /etc/fstab",
                HINT_WORD(option), HINT_WORD(directory));
}

static bool report_unwritable(struct check_run *s, const char *path)
{
    char at[PATH_MAX], next[ERR_HINT_BYTES];
    struct stat st;

    find_existing(s->ctx, path, at);
    if (stat(exec_at(s->ctx, at), &st) ? errno == ENOENT : !S_ISDIR(st.st_mode)) {
        check_tell(s, FINDING_RED, "mount the disk that it points to, or move it out of the way",
                   "%.80s is a broken link or a file, not a directory", at);
        return true;
    }
    /* Other errors only say that kpeer is not root. */
    if (access(exec_at(s->ctx, at), W_OK) == 0 || (errno != EROFS && errno != EPERM))
        return false;
    bool read_only = errno == EROFS;
    if (read_only && s->member) /* it was writable, and the kernel remounts it after errors */
        text_format(next, sizeof(next),
                    "look for disk errors: `sudo dmesg -l err,crit`; then restart, which runs fsck: `sudo "
                    "systemctl reboot`");
    else if (read_only)
        write_remount("rw", at, next);
    else
        text_format(next, sizeof(next), "`sudo chattr -i %s`", HINT_WORD(at));
    check_tell(s, FINDING_RED, next, "%.80s is %s", path,
               read_only ? "on a read-only file system" : "immutable");
    return true;
}

static bool report_noexec(struct check_run *s, const char *path, enum finding_level level, const char *effect)
{
    char at[PATH_MAX], next[ERR_HINT_BYTES];
    struct statvfs fs;

    find_existing(s->ctx, path, at);
    if (s->ctx->cfg->root[0] || statvfs(at, &fs) || !(fs.f_flag & ST_NOEXEC))
        return false;
    write_remount("exec", at, next);
    check_tell(s, level, next, "%s is mounted noexec, so %s", path, effect);
    return true;
}

/* The pod network delegates to these. Whether any plugin is installed is the check "packages". */
static bool report_plugins(struct check_run *s)
{
    if (s->ctx->cfg->root[0] || s->ctx->cfg->flannel_manifest[0] ||
        !files_exists(s->ctx, CNI_BINS "/loopback"))
        return false;
    for (const char *const *plugin = cni_of(s->ctx)->delegates; *plugin; plugin++) {
        const char *path = TEXTF(CNI_BINS "/%s", *plugin);

        if (access(path, X_OK) == 0)
            continue;
        check_tell_red(s, s->installs_packages, PACKAGES_HINT(s->ctx, "reinstall", "kubernetes-cni"),
                       "the CNI plugin %s cannot be run: %s", path, strerror(errno));
        return true;
    }
    return false;
}

/* Mounts an overlay as containerd's snapshotter does. The kernel makes it read-only if the upper file system
 * lacks something. */
static void try_overlay(const struct exec_ctx *ctx, const void *arg, struct probe_result *out)
{
    (void)ctx;
    if (chdir(arg) || mkdir("lower", 0700) || mkdir("upper", 0700) || mkdir("work", 0700) ||
        mkdir("root", 0700))
        out->outcome = PROBE_NOT_RUN;
    else if (mount("overlay", "root", "overlay", 0, "lowerdir=lower,upperdir=upper,workdir=work") ||
             mkdir("root/file", 0700))
        out->outcome = PROBE_FAILS;
    if (out->outcome != PROBE_WORKS)
        text_format(out->reason, sizeof(out->reason), "%s", strerror(errno));
}

static bool uses_other_snapshotter(const struct exec_ctx *ctx)
{
    static const char *const argv[] = {"containerd", "config", "dump", NULL};
    cleanup_free char *text = exec_output(ctx, argv, DUMP_MS, false);
    char name[32];

    for (const char *at = text; at && (at = strstr(at, "snapshotter")) != NULL; at++)
        if (sscanf(at, "snapshotter = %*['\"]%31[a-z-]", name) == 1 && strcmp(name, "overlayfs") != 0)
            return true;
    return false;
}

/* Whether containerd's snapshotter is using the directory, or a file system was mounted there for it. */
static bool is_in_use(const char *root)
{
    struct stat own, top;

    return access(TEXTF("%s/io.containerd.snapshotter.v1.overlayfs", root), F_OK) == 0 ||
           (stat(root, &own) == 0 && stat("/", &top) == 0 && own.st_dev != top.st_dev);
}

/* ext4 and btrfs always work, so nothing is written to them. Mounting would load the module, which is up to
 * the check "modules". */
static void probe_overlay(struct check_run *s, const char *root, struct probe_result *out)
{
    cleanup_free char *known = files_text(s->ctx, "/proc/filesystems");
    char scratch[PATH_MAX];
    struct statfs fs;

    *out = (struct probe_result){.outcome = PROBE_WORKS};
    if (s->ctx->cfg->root[0] || s->member || !is_in_use(root) || statfs(root, &fs) ||
        fs.f_type == EXT4_SUPER_MAGIC || (unsigned)fs.f_type == BTRFS_SUPER_MAGIC)
        return;
    *out = (struct probe_result){.outcome = PROBE_NOT_RUN, .reason = "it needs root and the module overlay"};
    snprintf(scratch, sizeof(scratch), "%s/.kpeer-probe-XXXXXX", root);
    if (s->ctx->dry_run || !known || !parse_filesystem_known(known, "overlay") || !mkdtemp(scratch))
        return;
    probe_isolated(s->ctx, CLONE_NEWNS, try_overlay, scratch, out);
    (void)file_remove_tree(scratch, true, NULL);
}

/* systemd makes the root mount shared at boot, except in a container and on WSL. The last mount on / counts.
 */
static bool is_root_private(const struct exec_ctx *ctx)
{
    json_auto_t *mounts = mounts_read(exec_at(ctx, "/proc/1/mountinfo"));
    bool is_private = false;

    json_each (mount, mounts)
        if (jpath_is(mount, "point", "/"))
            is_private = !jpath_flag(mount, "is_shared");
    return is_private;
}

static void look_filesystems(struct check_run *s)
{
    const char *runtime = look_runtime(s->ctx);
    bool is_containerd = !runtime_is_docker(s) && (!runtime || strcmp(runtime, "containerd") == 0);
    struct probe_result overlay = {.outcome = PROBE_WORKS};
    char root[256], next[ERR_HINT_BYTES];

    host_containerd_root(s->ctx, root, sizeof(root));
    const char *const written[] = {KUBELET_DIR,
                                   "/etc/kubernetes",
                                   CNI_FOLDER,
                                   CNI_BINS,
                                   "/var/lib/cni",
                                   "/var/log/pods",
                                   "/run",
                                   is_containerd ? root : NULL,
                                   s->role == STEP_ROLE_MASTER ? "/var/lib/etcd" : NULL};
    for (size_t i = 0; i < COUNT_OF(written); i++)
        if (written[i] && report_unwritable(s, written[i]))
            return;
    if (report_noexec(s, CNI_BINS, FINDING_RED, "the CNI plugins cannot run") || report_plugins(s))
        return;
    if (is_containerd)
        probe_overlay(s, root, &overlay);
    if (overlay.outcome == PROBE_FAILS && !uses_other_snapshotter(s->ctx)) {
        text_format(next, sizeof(next),
                    "mount an ext4 or XFS file system at %.100s, or set another snapshotter in "
                    "/etc/containerd/config.toml",
                    root);
        check_tell(s, FINDING_RED, next, "cannot mount an overlay in %.60s: %.40s", root, overlay.reason);
    } else if (report_noexec(s, KUBELET_DIR, FINDING_WARN,
                             "pods cannot run programs from emptyDir volumes")) {
        return;
    } else if (is_root_private(s->ctx)) {
        check_tell(
            s, FINDING_WARN,
            check_platform_hint(s, SHARE_ROOT "in /etc/rc.local", SHARE_ROOT "in /etc/rc.local",
                                SHARE_ROOT "as the [boot] command in /etc/wsl.conf"),
            "/ is not a shared mount, so pods with mount propagation, such as CSI drivers, cannot start");
    } else if (overlay.outcome == PROBE_NOT_RUN) {
        check_tell(s, FINDING_GREEN, "", "an overlay mount was not tried: %s", overlay.reason);
    } else {
        check_tell(s, FINDING_GREEN, "", "the directories of the kubelet, the runtime and CNI are usable");
    }
}

static void look_writable(struct check_run *s)
{
    char root[256];

    host_containerd_root(s->ctx, root, sizeof(root));
    const char *const written[] = {KUBELET_DIR, root, "/var/log/pods", "/var/lib/etcd"};
    for (size_t i = 0; i < COUNT_OF(written); i++)
        if (access(exec_at(s->ctx, written[i]), W_OK) && errno == EROFS && report_unwritable(s, written[i]))
            return;
}

const struct check check_writable = {
    .name = "filesystems",
    .why = "pods need these directories",
    .look = look_writable,
};

const struct check check_filesystems = {
    .name = "filesystems",
    .why = "pods need these directories",
    .look = look_filesystems,
};

/* The kubelet rejects a line with more than six fields. Docker Desktop adds such a line on WSL 2. */
static void look_mounts(struct check_run *s)
{
    cleanup_free char *table = files_text(s->ctx, "/proc/mounts");
    char path[TEXT_LINE_BYTES];

    for (struct text_lines l = {.rest = table}; text_next_line(&l);)
        if (sscanf(l.line, "%*s %4095s %*s %*s %*s %*s %c", path, &(char){0}) == 2)
            check_tell(s, s->member ? FINDING_WARN : FINDING_RED,
                       strchr(path, '\\') ? "unmount it"
                                          : TEXTF("unmount it: `sudo umount %s`", HINT_WORD(path)),
                       "the mount %s has a space in its options", path);
}

const struct check check_mounts = {"mounts", "the kubelet cannot parse /proc/mounts, so it cannot start",
                                   .look = look_mounts};
