#include "peer/control/executor_link.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"

#define SEND_WAIT_MS 5000 /* the executor's loop never blocks: longer than that means it hangs */
#define REAP_POLL_MS 20

int executor_link_send(int fd, uint8_t *frame, size_t n, struct err *err)
{
    struct pollfd p = {.fd = fd, .events = POLLOUT};
    int code = 0;

    while (!code && send(fd, frame, n, MSG_DONTWAIT | MSG_NOSIGNAL) != (ssize_t)n) {
        if (errno != EAGAIN && errno != EINTR)
            code = err_errno(err, errno, "cannot reach the executor");
        else if (poll(&p, 1, SEND_WAIT_MS) == 0)
            code = err_set(err, KPEER_ETIMEOUT, "the executor accepts no requests");
    }
    mem_free_secret(frame, n); /* it may hold a token */
    return code;
}

int executor_link_run(int fd, const struct step *step, struct err *err)
{
    uint8_t *frame = NULL;
    size_t n = 0;
    int code = step_encode(step, &frame, &n, err);

    return code ? code : executor_link_send(fd, frame, n, err);
}

int executor_link_cancel(int fd, uint32_t id, struct err *err)
{
    uint8_t *frame = NULL;
    size_t n = 0;
    int code = step_cancel_encode(id, &frame, &n, err);

    return code ? code : executor_link_send(fd, frame, n, err);
}

bool executor_link_reap(pid_t pid, int timeout_ms, int *status)
{
    for (int waited_ms = 0; waited_ms < timeout_ms; waited_ms += REAP_POLL_MS) {
        pid_t got = waitpid(pid, status, WNOHANG);

        if (got == pid || (got < 0 && errno == ECHILD))
            return true;
        poll(NULL, 0, REAP_POLL_MS);
    }
    return false;
}

bool executor_link_close(int fd, pid_t pid)
{
    file_close(&fd);
    if (pid <= 0 || executor_link_reap(pid, EXECUTOR_LINK_STOP_MS, NULL))
        return true;
    /* An agent that has dropped root may not; init then reaps the executor. */
    if (kill(pid, SIGKILL) == 0)
        waitpid(pid, NULL, 0);
    return false;
}
