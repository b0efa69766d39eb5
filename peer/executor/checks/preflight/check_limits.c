/* Kernel limits that all pods of a host share. They must suffice for the kubelet's default of 110 pods. */
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/checks/preflight/check.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define INSTANCES     "fs.inotify.max_user_instances"
#define HEADER        "# Written by kpeer; \"kpeer leave\" removes it.\n"
#define NEW_INSTANCES 32 /* what the kubelet, the runtime and a few pods open */

static const struct limit {
    const char *check, *key;
    unsigned long long least, raised;
} limits[] = {
    {"inotify", INSTANCES, 1024, 8192},
    {"inotify", "fs.inotify.max_user_watches", 262144, 524288},
    {"limits", "fs.file-max", 131072, 1048576},
    {"limits", "kernel.pid_max", 32768, 4194304},
    /* The network namespaces of all pods share one ARP table. */
    {"limits", "net.ipv4.neigh.default.gc_thresh2", 2048, 8192},
    {"limits", "net.ipv4.neigh.default.gc_thresh3", 4096, 16384},
};

static const char *dots_to_slashes(char *path)
{
    for (char *dot = strchr(path, '.'); dot; dot = strchr(dot, '.'))
        *dot = '/';
    return path;
}
#define PATH_OF(limit) dots_to_slashes(TEXTF("/proc/sys/%s", (limit)->key))

static bool are_instances_used_up(const struct exec_ctx *ctx)
{
    int fds[NEW_INSTANCES];
    unsigned count = 0;

    if (!ctx->is_root || ctx->cfg->root[0])
        return false;
    while (count < NEW_INSTANCES && (fds[count] = inotify_init1(IN_CLOEXEC)) >= 0)
        count++;
    for (unsigned i = 0; i < count; i++)
        close(fds[i]);
    return count < NEW_INSTANCES;
}

/* The value to set. 0: the limit is high enough, does not exist, or belongs to the other check. */
static unsigned long long choose_value(const struct check_run *s, const struct limit *l)
{
    char text[24];

    if (strcmp(l->check, s->check->name) != 0 || !files_line(s->ctx, PATH_OF(l), text, sizeof(text)))
        return 0;
    unsigned long long now = strtoull(text, NULL, 10);
    if (now < l->least)
        return l->raised;
    return strcmp(l->key, INSTANCES) == 0 && are_instances_used_up(s->ctx) ? now + l->raised : 0;
}

static void look_limits(struct check_run *s)
{
    char settings[ERR_HINT_BYTES] = "";
    const char *first = NULL;

    for (const struct limit *l = limits; l < limits + COUNT_OF(limits); l++) {
        unsigned long long value = choose_value(s, l);

        if (!value)
            continue;
        first = first ? first : l->key;
        text_append(settings, sizeof(settings), " ", "%s=%llu", l->key, value);
    }
    if (first)
        check_tell(s, FINDING_WARN,
                   TEXTF("%s`sudo sysctl -w %s`  # the same in /etc/sysctl.d",
                         check_platform_hint(s, "", CHECK_ON_PARENT, ""), HINT_SYNTAX(settings)),
                   "%s is too low for 110 pods", first);
    else
        check_tell(s, FINDING_GREEN, "", "the limits are high enough for 110 pods");
}

/* The file lists only raised limits, so that it lowers none at boot. Its last line for a key counts. */
static int raise_limit(struct exec_ctx *ctx, const struct limit *l, const char *value, struct err *err)
{
    const char *file = TEXTF("/etc/sysctl.d/99-kpeer-%s.conf", l->check);
    const char *line = TEXTF("%s = %s\n", l->key, value);
    cleanup_free char *old = files_text(ctx, file);
    const char *text = TEXTF("%s%s", old ? old : HEADER, line);
    int code = mend_sysctl(ctx, PATH_OF(l), value, err);

    if (code || (old && (strstr(old, line) || !journal_owns(ctx->journal, exec_at(ctx, file)))))
        return code;
    return mend_file(ctx, file, text, strlen(text), 0644, err);
}

static int fix_limits(struct check_run *s, struct err *err)
{
    int code = 0;

    for (const struct limit *l = limits; l < limits + COUNT_OF(limits) && code == 0; l++) {
        unsigned long long value = choose_value(s, l);

        if (value)
            code = raise_limit(s->ctx, l, TEXTF("%llu", value), err);
    }
    return code;
}

const struct check check_inotify = {
    .name = "inotify",
    .why = "the kubelet and pods exit with \"too many open files\"",
    .mend = "raise fs.inotify.max_user_instances and max_user_watches, now and at boot",
    .look = look_limits,
    .fix = fix_limits,
};

const struct check check_limits = {
    .name = "limits",
    .why = "all pods share this limit",
    .mend = "raise the limits on open files, processes and ARP entries, now and at boot",
    .look = look_limits,
    .fix = fix_limits,
};
