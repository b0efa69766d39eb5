/* The caller's end of the socket pair to an executor. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/control/executor_link.h"

/* A child that exits with the number of frames it received, once its socket is closed. */
static pid_t start_counter(int *fd)
{
    int pair[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair), 0);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        char byte;
        int count = 0;

        close(pair[0]);
        while (recv(pair[1], &byte, 1, 0) > 0)
            count++;
        _exit(count);
    }
    close(pair[1]);
    *fd = pair[0];
    return pid;
}

static void test_frames_arrive_and_the_exit_is_seen(void **state)
{
    struct err err = {0};
    int fd, status = 0;
    pid_t pid = start_counter(&fd);

    assert_int_equal(executor_link_send(fd, (uint8_t *)strdup("x"), 1, NULL), 0);
    assert_int_equal(executor_link_cancel(fd, 7, NULL), 0);
    assert_false(executor_link_reap(pid, 40, &status));
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    assert_true(executor_link_reap(pid, 10000, &status));
    assert_int_equal(WEXITSTATUS(status), 2);
    assert_int_equal(executor_link_cancel(fd, 7, &err), KPEER_EIO);
    assert_non_null(strstr(err.text, "cannot reach the executor"));
    assert_true(executor_link_close(fd, -1));
}

static void test_closing_waits_for_the_exit(void **state)
{
    int fd;
    pid_t pid = start_counter(&fd);

    assert_true(executor_link_close(fd, pid));
    assert_int_equal(waitpid(pid, NULL, WNOHANG), -1);
    assert_true(executor_link_close(-1, -1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_frames_arrive_and_the_exit_is_seen),
        cmocka_unit_test(test_closing_waits_for_the_exit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
