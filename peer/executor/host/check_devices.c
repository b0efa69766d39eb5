/* What kubelet opens when it starts, and ends where it cannot: the kernel's log, and watches of files. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/host/check.h"
#include "peer/executor/host/look.h"
#include "peer/executor/host/mend.h"
#include "protocol/base/mem.h"

#define INSTANCES   "/proc/sys/fs/inotify/max_user_instances"
#define WATCHES     "/proc/sys/fs/inotify/max_user_watches"
#define SYSCTL_FILE "/etc/sysctl.d/99-kpeer-inotify.conf"
#define SYSCTL_TEXT                                                                                          \
    "# Written by kpeer; \"kpeer leave\" takes it away.\n"                                                   \
    "fs.inotify.max_user_instances = 1024\n"                                                                 \
    "fs.inotify.max_user_watches = 524288\n"
#define NEW_INSTANCES 32 /* what kubelet, the runtime and a few pods open */

static void look_kmsg(struct check_run *s)
{
    cleanup_fd int fd = open(exec_at(s->ctx, "/dev/kmsg"), O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd >= 0)
        check_tell(s, FINDING_GREEN, "", "kubelet can read /dev/kmsg");
    else if (errno == ENOENT)
        check_tell(s, FINDING_RED,
                   "on the parent host, in /etc/pve/lxc/ID.conf: lxc.mount.entry: /dev/kmsg dev/kmsg none "
                   "bind,create=file",
                   "/dev/kmsg does not exist: this is a container");
    else
        check_tell(s, s->ctx->is_root ? FINDING_RED : FINDING_WARN,
                   s->ctx->is_root ? "use a privileged container, or a virtual machine"
                                   : "start kpeer as root",
                   "/dev/kmsg cannot be read");
}

const struct check check_kmsg = {
    .name = "kmsg",
    .why = "kubelet does not start without it",
    .look = look_kmsg,
};

/* Which of the kernel's limits leaves no room. The kernel's own defaults are enough; somebody may have
 * lowered them, or other programs may have used them up. */
static const struct {
    const char *path;
    unsigned long least;
    const char *mended;
} limits[] = {{INSTANCES, 128, "1024"}, {WATCHES, 8192, "524288"}};

static bool is_low(const struct exec_ctx *ctx, size_t i)
{
    char value[24];

    return look_line(ctx, limits[i].path, value, sizeof(value)) && strtoul(value, NULL, 10) < limits[i].least;
}

/* How many watchers can still be opened by this user, who is kubelet's. */
static unsigned count_free(unsigned most)
{
    int fds[NEW_INSTANCES];
    unsigned count = 0;

    while (count < most && (fds[count] = inotify_init1(IN_CLOEXEC)) >= 0)
        count++;
    for (unsigned i = 0; i < count; i++)
        close(fds[i]);
    return count;
}

static bool is_used_up(const struct exec_ctx *ctx)
{
    return ctx->is_root && !ctx->cfg->root[0] && count_free(NEW_INSTANCES) < NEW_INSTANCES;
}

static void look_inotify(struct check_run *s)
{
    static const char next[] = "`sudo sysctl -w fs.inotify.max_user_instances=1024 "
                               "fs.inotify.max_user_watches=524288`  # the same in /etc/sysctl.d";

    if (is_low(s->ctx, 0) || is_low(s->ctx, 1))
        check_tell(s, FINDING_WARN, next, "%s is too low", limits[is_low(s->ctx, 0) ? 0 : 1].path);
    else if (is_used_up(s->ctx))
        check_tell(s, FINDING_WARN, next, "other programs have used up fs.inotify.max_user_instances");
    else
        check_tell(s, FINDING_GREEN, "", "files can be watched");
}

static int fix_inotify(struct check_run *s, struct err *err)
{
    int code = mend_file(s->ctx, SYSCTL_FILE, SYSCTL_TEXT, sizeof(SYSCTL_TEXT) - 1, 0644, err);

    for (size_t i = 0; i < COUNT_OF(limits) && code == 0; i++) {
        if (is_low(s->ctx, i) || (i == 0 && is_used_up(s->ctx)))
            code = mend_sysctl(s->ctx, limits[i].path, limits[i].mended, err);
    }
    return code;
}

const struct check check_inotify = {
    .name = "inotify",
    .why = "kubelet exits with \"too many open files\"",
    .mend = "raise fs.inotify.max_user_instances and max_user_watches, now and at boot",
    .look = look_inotify,
    .fix = fix_inotify,
};
