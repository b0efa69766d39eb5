#include "peer/executor/backup/restic/freeze.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/spawn_child.h"
#include "peer/executor/kube/pod_usage.h"
#include "protocol/base/mem.h"

#define SCRIPT_BYTES 32768
#define STATE_BYTES  256
#define POLL_MS      2

struct freezer {
    const char *root, *control, *freeze, *thaw, *state, *frozen;
};

/* Built-in commands of the shell, because starting a program would prolong the pause. */
struct commands {
    char freeze[SCRIPT_BYTES], thaw[SCRIPT_BYTES];
};

static const struct freezer version_1 = {"/sys/fs/cgroup/freezer", "freezer.state", "FROZEN", "THAWED",
                                         "freezer.state",          "FROZEN"};
static const struct freezer version_2 = {"/sys/fs/cgroup", "cgroup.freeze", "1", "0",
                                         "cgroup.events",  "frozen 1"};

static bool is_frozen(const struct freeze *f, size_t index)
{
    cleanup_free char *state =
        file_text(TEXTF("%s/%s", f->cgroups.gl_pathv[index], f->kind->state), STATE_BYTES);

    return state && strstr(state, f->kind->frozen);
}

bool freeze_holds(const struct freeze *f)
{
    for (size_t i = 0; i < f->cgroups.gl_pathc; i++)
        if (!is_frozen(f, i))
            return false;
    return true;
}

static int find_cgroup(struct freeze *f, const struct exec_ctx *ctx, const char *uid, struct err *err)
{
    char pattern[PATH_MAX + 1];
    size_t before = f->cgroups.gl_pathc;

    (void)glob(TEXTF("%s/%s", exec_at(ctx, f->kind->root), pod_usage_cgroup_pattern(pattern, uid)),
               GLOB_BRACE | (before ? GLOB_APPEND : 0), NULL, &f->cgroups);
    return f->cgroups.gl_pathc > before
               ? 0
               : err_set(err, KPEER_ESTATE, "the cgroup of pod %s was not found", uid);
}

/* The subshell outlives its parent, which is killed with this process. */
static int start_guard(struct freeze *f, const struct exec_ctx *ctx, const struct commands *commands,
                       uint32_t limit_ms, struct err *err)
{
    char script[3 * SCRIPT_BYTES], program[PATH_MAX], reply[SPAWN_LINE_BYTES] = "";
    const char *const scoped[] = {
        "systemd-run", "--scope", "--quiet", "--collect", "--description=kpeer backup pause",
        "sh",          "-c",      script,    NULL};
    const char *const *argv =
        files_exists(ctx, "/run/systemd/system") ? scoped : &scoped[COUNT_OF(scoped) - 4];
    int pair[2];

    snprintf(script, sizeof script,
             "trap '' HUP INT PIPE TERM; (%s; echo; timeout -s KILL %.3f cat; exec 2>/dev/null; %s); exit",
             commands->freeze, limit_ms / 1000.0, commands->thaw);
    if (spawn_find(argv[0], program, sizeof program, err))
        return err->code;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
        return err_errno(err, errno, "cannot create a socket");
    f->socket = pair[0];
    int error = spawn_child(&(struct spawn_request){.argv = argv}, program,
                            (int[]){pair[1], pair[1], pair[1]}, &f->guard);
    close(pair[1]);
    if (error)
        return err_errno(err, error, "cannot start %s", program);
    if (read(f->socket, reply, sizeof reply - 1) <= 0 || reply[0] != '\n')
        return err_set(err, KPEER_EIO, "cannot pause its pods: %.*s", (int)strcspn(reply, "\n"), reply);
    f->began_ms = clock_ms();
    return 0;
}

static void add_commands(const struct freeze *f, const char *cgroup, struct commands *commands)
{
    const char *file = TEXTF("%s/%s", cgroup, f->kind->control);

    text_append(commands->freeze, sizeof commands->freeze, "; ", "echo %s >'%s'", f->kind->freeze, file);
    text_append(commands->thaw, sizeof commands->thaw, "; ", "echo %s >'%s'", f->kind->thaw, file);
}

int freeze_begin(struct freeze *f, const struct exec_ctx *ctx, json_t *pods, uint32_t limit_ms,
                 struct err *err)
{
    struct commands commands = {0};
    int code = 0;

    *f = (struct freeze){.kind = files_exists(ctx, version_1.root) ? &version_1 : &version_2, .socket = -1};
    json_each_member_while (pod, value, pods, !code)
        code = find_cgroup(f, ctx, pod, err);
    for (size_t i = 0; i < f->cgroups.gl_pathc; i++)
        if (!is_frozen(f, i) &&
            !strchr(f->cgroups.gl_pathv[i], '\'')) /* a pod that the user paused stays so */
            add_commands(f, f->cgroups.gl_pathv[i], &commands);
    if (!code && commands.freeze[0])
        code = limit_ms ? start_guard(f, ctx, &commands, limit_ms, err)
                        : err_set(err, KPEER_EREFUSED, "backup.pause or a liveness probe allows no pause");
    while (!code && !freeze_holds(f))
        code = clock_ms() < f->began_ms + limit_ms
                   ? spawn_pause(POLL_MS, err)
                   : err_set(err, KPEER_ETIMEOUT, "its pods did not pause in time");
    return code;
}

uint64_t freeze_end(struct freeze *f)
{
    (void)shutdown(f->socket, SHUT_WR);
    while (f->guard > 0 && waitpid(f->guard, NULL, 0) < 0 && errno == EINTR)
        ;
    file_close(&f->socket);
    globfree(&f->cgroups);
    return f->began_ms ? clock_ms() - f->began_ms : 0;
}
