#include "peer/executor/base/turn.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#define LOOK_MS 50

/* Whose turn it is, for those who wait: the step and its process. */
static void write_holder(const struct exec_ctx *ctx, int fd)
{
    char text[64];
    int n = snprintf(text, sizeof(text), "%s %d\n", step_word(ctx->kind), (int)getpid());

    if (ftruncate(fd, 0) == 0)
        (void)!pwrite(fd, text, (size_t)n, 0);
}

static void say_holder(struct exec_ctx *ctx, int fd)
{
    char text[64] = "", word[32];
    unsigned minutes = exec_left_ms(ctx) / 60000 + 1;
    int pid;

    if (pread(fd, text, sizeof(text) - 1, 0) > 0 && sscanf(text, "%31s %9d", word, &pid) == 2)
        exec_say(ctx, "turn", -1,
                 "waiting for the step of an earlier agent to finish: %s, for %u min at most; to end it now: "
                 "kill %d",
                 word, minutes, pid);
    else
        exec_say(ctx, "turn", -1, "waiting for the step of an earlier agent to finish, for %u min at most",
                 minutes);
}

/* Not a blocking lock: the wait is to end with the step's time, and at once when the step is stopped. */
static int await_lock(struct exec_ctx *ctx, int fd, const char *path, struct err *err)
{
    for (unsigned looks = 0;; looks++) {
        int code;

        if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
            write_holder(ctx, fd);
            return 0;
        }
        if (errno != EWOULDBLOCK && errno != EINTR)
            return err_errno(err, errno, "cannot lock %s", path);
        if (looks == 1) /* by now the holder has written who it is */
            say_holder(ctx, fd);
        code = exec_pause(ctx, LOOK_MS, err);
        if (code)
            return err_wrap(err, "waiting for the step of an earlier agent to finish");
    }
}

int turn_take(struct exec_ctx *ctx, int *fd, struct err *err)
{
    char path[PATH_MAX];
    int own, code;

    snprintf(path, sizeof(path), "%s/executor/turn", ctx->cfg->state_dir);
    own = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (own < 0)
        return err_errno(err, errno, "cannot open %s", path);
    code = await_lock(ctx, own, path, err);
    if (code)
        close(own);
    else
        *fd = own;
    return code;
}
