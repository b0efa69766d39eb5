#include "peer/command/base/local.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <sys/socket.h>

#include "peer/base/log.h"
#include "peer/control/executor_link.h"
#include "protocol/base/mem.h"

#define IDLE_MS 100
#define STEP_ID 1

static volatile sig_atomic_t interrupted;

static void on_signal(int number)
{
    interrupted = number;
}

/* Returns 1 once *res holds the result. */
static int receive_frame(int fd, uint8_t *frame, const struct local_options *o, struct step_result *res,
                         struct err *err)
{
    ssize_t n = recv(fd, frame, STEP_FRAME_MAX + 1, MSG_DONTWAIT);
    struct step_progress p;
    enum step_frame type = STEP_FRAME_RESULT;

    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return 0;
    if (n <= 0)
        return err_set(err, KPEER_EIO, "the executor (the root side) exited without a response");
    int code = step_frame_type(frame, (size_t)n, &type, err);
    bool is_progress = type == STEP_FRAME_PROGRESS;

    if (!code)
        code = is_progress ? step_progress_decode(frame, (size_t)n, &p, err)
                           : step_result_decode(frame, (size_t)n, res, err);
    sodium_memzero(frame, (size_t)n);
    if (code)
        return err_wrap(err, "the executor's answer is unreadable");
    if (is_progress && strcmp(p.phase, STEP_PHASE_OUTPUT) == 0)
        log_info("%s", p.line);
    else if (is_progress && o->watch)
        o->watch(o->ctx, &p);
    return !is_progress;
}

static int await_result(int fd, const struct local_options *o, struct step_result *res, struct err *err)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};
    cleanup_free uint8_t *frame = malloc(STEP_FRAME_MAX + 1);
    bool canceled = false;
    int code = frame ? 0 : err_set(err, KPEER_ENOMEM, "out of memory");

    while (code == 0) {
        if (interrupted && !canceled) {
            canceled = true;
            code = executor_link_cancel(fd, STEP_ID, err);
        }
        if (o->watch && poll(&p, 1, 0) == 0)
            o->watch(o->ctx, NULL);
        if (code == 0 && poll(&p, 1, IDLE_MS) > 0)
            code = receive_frame(fd, frame, o, res, err);
    }
    return code < 0 ? code : 0;
}

int local_run(const struct config *cfg, struct step *step, const struct local_options *o,
              struct step_result *res, struct err *err)
{
    cleanup_free struct executor_config *own = calloc(1, sizeof *own);
    struct sigaction act = {.sa_handler = on_signal}, on_int, on_term;
    pid_t pid = -1;
    int fd = -1;

    memset(res, 0, sizeof *res);
    if (!own)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    config_for_executor(cfg, own);
    own->by_command = true;
    own->staging = o->staging;
    answers_open();
    int code = executor_start(own, &fd, &pid, err);
    if (code)
        return code;
    step->id = STEP_ID;
    interrupted = 0;
    sigaction(SIGINT, &act, &on_int);
    sigaction(SIGTERM, &act, &on_term);
    code = executor_link_run(fd, step, err);
    if (code == 0)
        code = await_result(fd, o, res, err);
    sigaction(SIGINT, &on_int, NULL);
    sigaction(SIGTERM, &on_term, NULL);
    executor_link_close(fd, pid);
    /* A step can finish before it sees the request. The signal then stops the command, as it would have a
     * moment later. A command with its own handler learns of every signal. */
    bool has_handler = (interrupted == SIGINT ? on_int : on_term).sa_handler != SIG_DFL;
    if (interrupted && (has_handler || (code == 0 && res->code == 0)))
        raise(interrupted);
    return code;
}

int local_outcome(const struct step_result *res, struct err *err)
{
    if (res->code == 0)
        return 0;
    err_set(err, res->code, "%s", res->text);
    return err_hint(err, "%s", res->hint);
}

int local_step(const struct config *cfg, struct step *step, const struct executor_staging *staging,
               struct step_result *res, struct err *err)
{
    int code = local_run(cfg, step, &(struct local_options){.staging = staging}, res, err);

    return code ? code : local_outcome(res, err);
}
