#include "peer/executor/checks/health/inside.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/mounts.h"
#include "peer/base/text.h"
#include "peer/executor/base/system/dial.h"
#include "protocol/base/mem.h"

static ino_t namespace_of(int process, const char *path)
{
    struct stat st;

    return fstatat(process, path, &st, 0) == 0 ? st.st_ino : 0;
}

/* The kubelet mounts a pod's /etc/hosts from its directory pods/UID into each container, but not into the
 * sandbox. */
static bool has_hosts_file(int process, const char *uid)
{
    json_auto_t *mounts = mounts_read(TEXTF("/proc/self/fd/%d/mountinfo", process));
    const char *pattern = TEXTF("*/%s/etc-hosts", uid);

    json_each (mount, mounts)
        if (jpath_is(mount, "point", "/etc/hosts") && fnmatch(pattern, jpath_text(mount, "root"), 0) == 0)
            return true;
    return false;
}

bool inside_open(const struct exec_ctx *ctx, const char *uid, struct inside *in)
{
    DIR *processes = opendir(exec_at(ctx, "/proc"));

    *in = (struct inside)INSIDE_CLOSED;
    if (!processes)
        return false;
    ino_t net = namespace_of(dirfd(processes), "self/ns/net");
    ino_t user = namespace_of(dirfd(processes), "self/ns/user");
    for (const struct dirent *e; in->root < 0 && (e = readdir(processes)) != NULL;) {
        cleanup_fd int process = isdigit((unsigned char)e->d_name[0])
                                     ? openat(dirfd(processes), e->d_name, O_PATH | O_DIRECTORY | O_CLOEXEC)
                                     : -1;

        /* In a user namespace of their own, any user could imitate the mount. */
        if (process < 0 || namespace_of(process, "ns/net") == net ||
            namespace_of(process, "ns/user") != user || !has_hosts_file(process, uid))
            continue;
        struct stat st;
        in->user = fstat(process, &st) == 0 ? st.st_uid : 0;
        in->root = openat(process, "root", O_PATH | O_DIRECTORY | O_CLOEXEC);
        in->netns = in->root < 0 ? DIAL_HOST : openat(process, "ns/net", O_RDONLY | O_CLOEXEC);
    }
    closedir(processes);
    if (in->netns >= 0 && !dial_can_enter(in->netns)) {
        close(in->netns);
        in->netns = DIAL_HOST;
    }
    return in->root >= 0;
}

void inside_close(struct inside *in)
{
    if (in->netns >= 0)
        close(in->netns);
    if (in->root >= 0)
        close(in->root);
    *in = (struct inside)INSIDE_CLOSED;
}

int inside_file(const struct inside *in, const char *directory, const char *name, int flags)
{
    cleanup_fd int parent = openat(in->root, directory, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    return parent < 0 ? -1 : openat(parent, name, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
}

void inside_read_resolver(int fd, struct inside_resolver *out)
{
    static char text[64 * 1024];
    char *rest = NULL;
    ssize_t n = fd < 0 ? 0 : read(fd, text, sizeof text - 1);

    if (fd >= 0)
        close(fd);
    text[n > 0 ? n : 0] = '\0';
    memset(out, 0, sizeof *out);
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        const char *domain = strncmp(line, "search", strlen("search")) == 0 ? strstr(line, " svc.") : NULL;

        if (domain)
            sscanf(domain, "%199s", out->services);
        else if (out->servers < INSIDE_SERVERS_MAX)
            out->servers += sscanf(line, "nameserver %45s", out->server[out->servers]) == 1;
    }
}
