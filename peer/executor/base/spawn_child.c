#include "peer/executor/base/spawn_child.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define ENV_FIXED 3 /* PATH, HOME, LANG */
#define FAULT_FD  3 /* in the child, until the program takes its place */

/* The descriptors become 0, 1 and 2, wherever they were, and nothing else stays but the one for faults. */
static int take_descriptors(const int fds[static 3], int fault)
{
    int high[3];

    fault = fcntl(fault, F_DUPFD_CLOEXEC, FAULT_FD);
    for (int i = 0; i < 3; i++) {
        high[i] = fcntl(fds[i], F_DUPFD_CLOEXEC, FAULT_FD);
        if (fault < 0 || high[i] < 0)
            return -1;
    }
    for (int i = 0; i < 3; i++)
        if (dup2(high[i], i) < 0)
            return -1;
    if (fault != FAULT_FD && dup3(fault, FAULT_FD, O_CLOEXEC) < 0)
        return -1;
    return close_range(FAULT_FD + 1, UINT_MAX, 0);
}

/* In the child, where only async-signal-safe calls belong: there may be threads. It dies with whoever started
 * it, since nobody else would end a kubeadm whose executor was killed. */
static void become_program(const char *path, char *const *argv, char *const *envp, const int fds[static 3],
                           int fault, pid_t parent)
{
    const struct sigaction usual = {.sa_handler = SIG_DFL};
    sigset_t none;
    int e;

    sigemptyset(&none);
    for (int number = 1; number < NSIG; number++)
        sigaction(number, &usual, NULL);
    if (setpgid(0, 0) == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent &&
        sigprocmask(SIG_SETMASK, &none, NULL) == 0 && chdir("/") == 0 && take_descriptors(fds, fault) == 0) {
        fault = FAULT_FD;
        execve(path, argv, envp);
    }
    e = errno;
    if (write(fault, &e, sizeof(e)) != (ssize_t)sizeof(e))
        _exit(126);
    _exit(127);
}

/* What the child says of its start: an errno, or 0 when the program runs. */
static int await_exec(int fd, pid_t pid)
{
    int e = 0;
    ssize_t n;

    do
        n = read(fd, &e, sizeof(e));
    while (n < 0 && errno == EINTR);
    if (n == 0)
        return 0;
    waitpid(pid, NULL, 0);
    return n == (ssize_t)sizeof(e) && e ? e : EIO;
}

int spawn_child(const struct spawn_request *req, const char *path, const int fds[static 3], pid_t *pid)
{
    char kubeconfig[PATH_MAX + 16];
    char *envp[] = {(char[]){"PATH=" SPAWN_PATH}, (char[]){"HOME=/root"}, (char[]){"LANG=C.UTF-8"},
                    [ENV_FIXED + SPAWN_ENV_MAX + 1] = NULL};
    int fault[2], e, used;
    pid_t parent = getpid();
    sigset_t all, before;

    used = snprintf(kubeconfig, sizeof(kubeconfig), "KUBECONFIG=%s", req->kubeconfig ? req->kubeconfig : "");
    if (used < 0 || (size_t)used >= sizeof(kubeconfig))
        return ENAMETOOLONG;
    used = ENV_FIXED;
    if (req->kubeconfig)
        envp[used++] = kubeconfig;
    for (size_t i = 0; req->env && req->env[i]; i++) {
        if (i == SPAWN_ENV_MAX)
            return E2BIG;
        envp[used++] = (char *)(uintptr_t)req->env[i];
    }
    if (pipe2(fault, O_CLOEXEC))
        return errno;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before); /* the child must not run our handlers */
    *pid = fork();
    if (*pid == 0)
        become_program(path, (char *const *)(uintptr_t)req->argv, envp, fds, fault[1], parent);
    e = *pid < 0 ? errno : 0;
    sigprocmask(SIG_SETMASK, &before, NULL);
    close(fault[1]);
    if (e == 0)
        e = await_exec(fault[0], *pid);
    close(fault[0]);
    return e;
}
