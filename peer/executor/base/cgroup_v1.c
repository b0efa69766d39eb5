#include "peer/executor/base/cgroup_v1.h"

#include <fcntl.h>
#include <glob.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "protocol/base/mem.h"

#define DEVICES    "/sys/fs/cgroup/devices"
#define SYSTEMD    ":name=systemd:"
#define TEXT_BYTES 65536

static void move_to_scope(const char *root, const char *pid)
{
    cleanup_free char *groups = file_text(TEXTF("%s/proc/%s/cgroup", root, pid), TEXT_BYTES);
    char *scope = groups ? strstr(groups, SYSTEMD) : NULL;

    if (!scope)
        return;
    scope += strlen(SYSTEMD);
    scope[strcspn(scope, "\n")] = '\0';
    if (!strstr(scope, "/cri-containerd-"))
        return;
    cleanup_fd int fd = open(TEXTF("%s" DEVICES "%s/cgroup.procs", root, scope), O_WRONLY | O_CLOEXEC);
    if (fd >= 0)
        (void)file_write_all(fd, pid, strlen(pid));
}

void cgroup_v1_prepare_restart(const char *root, const char *unit)
{
    glob_t slices = {0};

    if (!text_after(unit, "containerd"))
        return;
    (void)glob(TEXTF("%s" DEVICES "/kubepods.slice/{,*.slice/,*.slice/*.slice/}cgroup.procs", root),
               GLOB_BRACE, NULL, &slices);
    for (size_t i = 0; i < slices.gl_pathc; i++) {
        cleanup_free char *pids = file_text(slices.gl_pathv[i], TEXT_BYTES);

        for (char *rest = pids; rest && *rest;)
            move_to_scope(root, strsep(&rest, "\n"));
    }
    globfree(&slices);
}
